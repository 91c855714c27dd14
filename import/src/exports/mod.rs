//! Recognizes member lists, API responses and scrapes by their content.

mod json;
mod tables;

use serde_json::{Deserializer, Value};
use wavetank::config_files::Product;

use crate::{Survey, inventory::Member};

/// The advice for an input that stops in the middle.
const EXPORT_AGAIN: &str = "export it again";

/// Records the facts in an export. Returns `false` if the text is not one.
pub fn read(survey: &mut Survey, name: &str, text: &str) -> Result<bool, String> {
    let start: String = text.trim_start().chars().take(40).collect::<String>().to_lowercase();
    if start.starts_with('<') {
        return Err("it is an HTML page, not API output; check the address, and request JSON \
                    with `Accept: application/json`"
            .to_owned());
    }
    if ["permission denied", "acl not found", "error retrieving", "error querying"]
        .iter()
        .any(|error| start.starts_with(error))
    {
        return Err("it is an error message; check the address and CONSUL_HTTP_TOKEN".to_owned());
    }
    if !start.starts_with(['{', '[']) {
        return Ok(tables::read(survey, name, text)?
            || survey.metrics.read_scrape(&mut survey.inventory, name, text)?);
    }
    // `consul debug` writes one object for each interval of metrics.
    let mut is_export = false;
    for value in Deserializer::from_str(text).into_iter::<Value>() {
        match value {
            Ok(value) if json::read(survey, name, text, &value)? => is_export = true,
            // The capture ends at its deadline, even in the middle of an interval.
            Err(error) if is_export && error.is_eof() && name.ends_with("metrics.json") => break,
            Err(error) if is_export || error.is_eof() => {
                return Err(format!("invalid JSON: {error}; {EXPORT_AGAIN}"));
            }
            // YAML and systemd units can start with a bracket too.
            _ => break,
        }
    }
    Ok(is_export)
}

/// A row of a member list, in any format.
#[derive(Default)]
struct Row<'a> {
    name: &'a str,
    status: &'a str,
    /// Consul's datacenter or Nomad's region.
    datacenter: &'a str,
    is_server: bool,
    release: Option<&'a str>,
}

impl<'a> Row<'a> {
    /// Builds a row from Serf tags. Returns the product whose tags they are.
    fn of_tags(
        name: &'a str,
        status: &'a str,
        tag: impl Fn(&str) -> Option<&'a str>,
    ) -> (Product, Self) {
        let (product, datacenter) = match (tag("role"), tag("vsn")) {
            (Some("consul" | "node"), Some(_)) => (Product::Consul, tag("dc")),
            (Some("nomad"), Some(_)) => (Product::Nomad, tag("region")),
            _ => return (Product::Serf, Self { name, status, ..Self::default() }),
        };
        // The tag has the release and the commit, as in `1.7.3:8b4a3d95`.
        let release = tag("build").and_then(|build| build.split(':').next());
        let is_server = tag("role") != Some("node");
        let datacenter = datacenter.unwrap_or_default();
        (product, Self { name, status, datacenter, is_server, release })
    }
}

/// Records a member list.
fn add_members<'a>(
    survey: &mut Survey,
    source: &str,
    rows: impl Iterator<Item = (Product, Row<'a>)>,
) -> Result<(), String> {
    let rows: Vec<_> = rows.collect();
    let Some(&(product, _)) = rows.first() else {
        return Err("the member list is empty; ACLs may hide the nodes".to_owned());
    };
    let inventory = &mut survey.inventory;
    inventory.identify(product, source)?;
    // In a WAN pool, each name ends with the node's datacenter.
    let local_name = |row: &Row<'_>| {
        let name = row.name.strip_suffix(row.datacenter)?.strip_suffix('.')?;
        row.is_server.then(|| name.to_owned())
    };
    let is_wan = rows.iter().all(|(_, row)| local_name(row).is_some());
    let known = inventory.members.len();
    for (_, row) in rows.iter().filter(|(_, row)| !matches!(row.status, "left" | "leaving")) {
        let name = local_name(row).filter(|_| is_wan).unwrap_or_else(|| row.name.to_owned());
        let member = Member {
            is_server: row.is_server,
            has_failed: row.status != "alive",
            release: row.release.map(|release| (release.to_owned(), source.to_owned())),
        };
        inventory.members.entry((row.datacenter.to_owned(), name)).or_insert(member);
        inventory.listed.extend((!is_wan).then(|| row.datacenter.to_owned()));
    }
    inventory.lists.extend((inventory.members.len() > known).then(|| source.to_owned()));
    Ok(())
}

/// Records the statistics of `consul info`, `serf info` or `/v1/agent/self`. `get` takes a section
/// and a key.
fn add_statistics<'a>(
    survey: &mut Survey,
    source: &str,
    get: impl Fn(&str, &str) -> Option<&'a str>,
) {
    let number = |section, key| get(section, key)?.parse::<u32>().ok();
    let live = |pool| {
        let gone = number(pool, "failed")?.saturating_add(number(pool, "left")?);
        number(pool, "members")?.checked_sub(gone)
    };
    let peers =
        get("raft", "latest_configuration").map(|peers| peers.matches("Suffrage:Voter").count());
    let servers = peers.map(|peers| peers as u32).or_else(|| number("consul", "known_servers"));
    let sourced = |count: u32| (count > 0).then(|| (count, source.to_owned()));
    let inventory = &mut survey.inventory;
    // Only Nomad's servers gossip.
    let is_nomad = get("nomad", "server").is_some();
    let size = live("serf_lan").or(live("serf")).filter(|_| !is_nomad);
    inventory.size = size.and_then(sourced).or(inventory.size.take());
    inventory.servers = servers.and_then(sourced).or(inventory.servers.take());
    if let Some(version) = get("build", "version") {
        inventory.release = Some((version.to_owned(), source.to_owned()));
    }
}
