//! Reads the output of the Consul, Nomad and Serf command lines.

use std::collections::BTreeMap;

use serde_json::json;
use wavetank::config_files::Product;

use super::{EXPORT_AGAIN, Row, add_members, add_statistics, json::catalog_node};
use crate::Survey;

const STATUSES: [&str; 5] = ["alive", "leaving", "left", "failed", "none"];

/// Records the facts in a command's output. Returns `false` if the text is not such output.
pub fn read(survey: &mut Survey, name: &str, text: &str) -> Result<bool, String> {
    // Pasted output often includes the command, and Nomad adds a hint.
    let is_row =
        |line: &str| !line.is_empty() && !line.starts_with("$ ") && !line.starts_with("==>");
    let lines = text.lines().zip(1..).map(|(line, number)| (number, line.trim()));
    let mut lines = lines.filter(|(_, line)| is_row(line));
    let Some((_, first)) = lines.clone().next() else { return Ok(false) };
    let first = first.replace("Raft Version", "Raft").replace("Node Pool", "Pool");
    let head: Vec<&str> = first.split_whitespace().collect();
    if let [_, address, status, ..] = head[..]
        && address.contains(':')
        && STATUSES.contains(&status)
    {
        let rows = table(lines, &["Name", "Address", "Status", "Tags"], "Status")?;
        add_members(survey, name, rows.iter().map(|row| tagged(row, "Name")))?;
        return Ok(true);
    }
    lines.next();
    let widths: Vec<usize> = lines.clone().map(|row| row.1.split_whitespace().count()).collect();
    if head.contains(&"Address") && !text.ends_with('\n') && widths.last() < widths.first() {
        return Err(format!("the last row is incomplete; {EXPORT_AGAIN}"));
    }
    match head[..] {
        ["Node", "Address", "Status", "Tags"] => {
            let rows = table(lines, &head, "Tags")?;
            add_members(survey, name, rows.iter().map(|row| tagged(row, "Node")))?;
        }
        ["Node", "Address", "Status", "Type", "Build", "Protocol", "DC", ..] => {
            // Members that are not Consul agents have the type `unknown` and no other columns.
            let rows = table(lines.filter(|(_, line)| !line.ends_with(" unknown")), &head, "DC")?;
            let rows = rows.iter().map(|row| {
                let (is_server, release) = (row["Type"] == "server", Some(row["Build"]));
                let (name, status, datacenter) = (row["Node"], row["Status"], row["DC"]);
                (Product::Consul, Row { name, status, datacenter, is_server, release })
            });
            add_members(survey, name, rows)?;
        }
        ["Name", "Address", "Port", "Status", ..]
            if head.contains(&"Build") && head.contains(&"Region") =>
        {
            let rows = table(lines, &head, "Region")?;
            let rows = rows.iter().map(|row| {
                let (name, status, datacenter) = (row["Name"], row["Status"], row["Region"]);
                let release = Some(row["Build"]);
                (Product::Nomad, Row { name, status, datacenter, is_server: true, release })
            });
            add_members(survey, name, rows)?;
        }
        ["ID", .., "Eligibility", "Status"] => {
            let rows = table(lines, &head, "Status")?;
            let rows = rows.iter().map(|row| nomad_client(row["ID"], row["Status"], None));
            add_members(survey, name, rows)?;
        }
        ["Node", "ID", "Address", "State", "Voter", ..] => {
            for row in table(lines, &head, "Voter")? {
                survey.inventory.add_peer(row["Node"], row["Voter"] == "true", name);
            }
        }
        ["Node", "ID", "Address", "DC", ..] => {
            survey.inventory.identify(Product::Consul, name)?;
            for (row, (_, line)) in table(lines.clone(), &head, "DC")?.iter().zip(lines) {
                let pairs = line.split([' ', ',']).filter_map(|pair| pair.split_once('='));
                let meta: BTreeMap<_, _> = pairs.collect();
                let item = json!({"Node": row["Node"], "Datacenter": row["DC"], "Meta": meta});
                catalog_node(survey, name, &item);
            }
        }
        ["Cluster", "Status:", _] if text.contains("\nAddress ") => {
            let peers = lines.skip_while(|(_, line)| !line.starts_with("Address ")).skip(1);
            let rows = table(peers, &["Address", "Name"], "Name")?;
            let rows = rows.iter().map(|row| {
                (
                    Product::Alertmanager,
                    Row { name: row["Name"], status: "alive", ..Row::default() },
                )
            });
            add_members(survey, name, rows)?;
        }
        // The output of `serf version`, `consul version` or `nomad version`.
        [version] | ["Serf" | "Consul" | "Nomad", version, ..]
            if head.len() > 1 && version.starts_with('v') || text.contains("Agent Protocol: ") =>
        {
            let release = version.trim_start_matches('v').to_owned();
            survey.inventory.release = Some((release, name.to_owned()));
        }
        ["agent:"] if text.contains("member_time = ") => {
            let product = if text.contains("serf_lan:") { Product::Consul } else { Product::Serf };
            survey.inventory.identify(product, name)?;
            let (mut section, mut values) = ("", BTreeMap::new());
            for (_, line) in lines {
                match line.split_once(" = ") {
                    Some((key, value)) => _ = values.insert((section, key), value),
                    None => section = line.strip_suffix(':').unwrap_or(section),
                }
            }
            add_statistics(survey, name, |section, key| {
                values.iter().find(|(place, _)| **place == (section, key)).map(|(_, value)| *value)
            });
        }
        _ => return Ok(false),
    }
    Ok(true)
}

/// Returns the row of a Nomad client. Lists of clients do not name their region.
pub fn nomad_client<'a>(id: &'a str, status: &str, release: Option<&'a str>) -> (Product, Row<'a>) {
    let status = if status == "ready" { "alive" } else { "failed" };
    // `nomad node status` shortens the ID.
    let name = id.split('-').next().unwrap_or(id);
    (Product::Nomad, Row { name, status, release, ..Row::default() })
}

type Cells<'a> = BTreeMap<&'a str, &'a str>;

/// Splits numbered lines into cells. Every line must reach the column `last`.
fn table<'a>(
    lines: impl Iterator<Item = (u32, &'a str)>,
    head: &[&'a str],
    last: &str,
) -> Result<Vec<Cells<'a>>, String> {
    let row = |(number, line): (u32, &'a str)| {
        let cells: Cells<'_> = head.iter().copied().zip(line.split_whitespace()).collect();
        let is_member = head.contains(&"Status") && !head.contains(&"Eligibility");
        if cells.contains_key(last) && (!is_member || STATUSES.contains(&cells["Status"])) {
            Ok(cells)
        } else {
            Err(format!("line {number} is not a complete row of the table; {EXPORT_AGAIN}"))
        }
    };
    lines.map(row).collect()
}

/// Converts a row whose column `Tags` has the form `dc=east,role=node`.
fn tagged<'a>(row: &Cells<'a>, name: &str) -> (Product, Row<'a>) {
    let tags = row.get("Tags").copied().unwrap_or_default();
    Row::of_tags(row[name], row["Status"], |key| {
        tags.split(',').find_map(|tag| tag.strip_prefix(key)?.strip_prefix('='))
    })
}
