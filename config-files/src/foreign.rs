//! Refuses inputs that are not configuration files, such as API responses, metrics and logs. A
//! reader could otherwise find no settings in them and return the product's defaults.

use wavetank_scenarios::{Problems, nearest};

use crate::{
    File, hcl,
    import_builder::ImportBuilder,
    keys::{Key, KeyMeaning, each_key},
    problem,
    source_files::{Node, Pair, SourceFiles, span},
};

/// Help for data from a running cluster.
pub const IMPORT_HINT: &str = "use `wavetank import` to build a scenario from it";
const CONFIG_HINT: &str = "pass the product's configuration files";

/// The top-level keys of API responses, a description, and help. A list is identified by its first
/// item.
const RESPONSES: [(&str, &str, &str); 12] = [
    ("Name Addr", "a member list", IMPORT_HINT),
    ("Members", "a member list", IMPORT_HINT),
    ("members", "a member list", IMPORT_HINT),
    ("cluster versionInfo", "Alertmanager's status", IMPORT_HINT),
    ("Node Address", "a list of catalog nodes", IMPORT_HINT),
    ("Node Coord", "a list of network coordinates", IMPORT_HINT),
    ("Node CheckID", "a list of health checks", IMPORT_HINT),
    ("Node Services", "a catalog entry", CONFIG_HINT),
    ("Servers Index", "a list of Raft peers", IMPORT_HINT),
    ("Gauges Counters", "a metrics snapshot", IMPORT_HINT),
    ("status data", "a Prometheus API response", IMPORT_HINT),
    ("config member", "the response of Nomad's /v1/agent/self", CONFIG_HINT),
];

/// Checks that no file is recognizably something other than a configuration.
///
/// # Errors
///
/// Returns an error that says what the first such file contains.
pub fn refuse_foreign(files: &[File<'_>]) -> Result<(), Problems> {
    for (index, file) in files.iter().enumerate() {
        let Some((what, help)) = kind(files, index) else { continue };
        let message = format!("expected a configuration, but the file is {what}");
        // The content is not quoted, because it may be binary or hold secrets in any form.
        return Err(problem(&[File { text: "", ..*file }], span(0, 0..0), message, help));
    }
    Ok(())
}

/// Returns whether an import failed because a file is not a configuration at all.
pub fn is_foreign(problems: &Problems) -> bool {
    problems.0.iter().any(|one| matches!(one.help.as_deref(), Some(CONFIG_HINT | IMPORT_HINT)))
}

/// Returns a description of a file that is not a configuration, and help.
fn kind(files: &[File<'_>], index: usize) -> Option<(&'static str, &'static str)> {
    let text = files[index].text.trim_start_matches('\u{feff}').trim_start();
    if text.contains('\0') {
        return Some(("binary, such as an archive", IMPORT_HINT));
    }
    let start = text.chars().take(14).collect::<String>().to_lowercase();
    if ["<!doctype html", "<html", "<head", "<body", "<h1"].iter().any(|tag| start.starts_with(tag))
    {
        return Some(("an HTML page", "check the address and credentials, and download it again"));
    }
    if text.starts_with(['{', '['])
        && let Some(root) = hcl::json_at(&mut SourceFiles::new(files), index, 0)
    {
        let first = root.children().next().filter(|_| text.starts_with('[')).unwrap_or(&root);
        // Case matters: Consul's /v1/agent/self has `Config` and `Member`.
        let matches = |keys: &str| keys.split(' ').all(|key| first.pair(key).is_some());
        if let Some((_, what, help)) = RESPONSES.iter().find(|(keys, ..)| matches(keys)) {
            return Some((what, help));
        }
    }
    if ["version: 1", "cluster:"].iter().all(|key| text.lines().any(|line| line.starts_with(key))) {
        return Some(("a Wavetank scenario", CONFIG_HINT));
    }
    let lines = text.lines().filter(|line| !line.trim().is_empty() && !line.starts_with('#'));
    let lines: Vec<&str> = lines.take(200).collect();
    let mostly =
        |is: fn(&str) -> bool| 2 * lines.iter().filter(|line| is(line)).count() > lines.len();
    if mostly(is_log_line) || text.starts_with("==> Starting ") {
        Some(("a log", CONFIG_HINT))
    } else if mostly(is_sample) {
        Some(("a metrics scrape", IMPORT_HINT))
    } else {
        mostly(is_member).then_some(("a member list", IMPORT_HINT))
    }
}

fn is_log_line(line: &str) -> bool {
    let line = line.trim_start().trim_start_matches('[');
    let shape: String =
        line.chars().take(10).map(|c| if c.is_ascii_digit() { '0' } else { c }).collect();
    matches!(&*shape, "0000-00-00" | "0000/00/00")
        // The journal starts lines with the month.
        || shape.ends_with(" 00 00:")
        || ["ts=", "time=", "level=", "{\"@level\"", "{\"level\""]
            .iter()
            .any(|start| line.starts_with(start))
}

/// Returns whether a line is a Prometheus sample, such as `up{job="a"} 1`.
fn is_sample(line: &str) -> bool {
    let rest = line.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_');
    let value = if rest.starts_with('{') { rest.rsplit('}').next() } else { Some(rest) };
    let value = value.and_then(|value| value.strip_prefix(' '));
    let are_numbers = |words: &str| words.split(' ').all(|word| word.parse::<f64>().is_ok());
    rest.len() < line.len() && value.is_some_and(are_numbers)
}

/// Returns whether a line is a row of `consul members`, `serf members`, `nomad server members` or
/// `consul operator raft list-peers`, or the header of such a table.
fn is_member(line: &str) -> bool {
    let is_status = |word| {
        matches!(word, "Status" | "alive" | "failed" | "left" | "leaving" | "leader" | "follower")
    };
    line.starts_with(char::is_alphanumeric)
        && line.split_whitespace().skip(2).take(2).any(is_status)
}

/// Reports a file whose top-level keys do not fit `table`: either an unknown key wraps the
/// settings, or most keys are unknown and none of the others affects the simulation.
pub fn check_structure(builder: &mut ImportBuilder<'_>, root: &Node, table: &[Key]) {
    let meaning = |pair: &Pair| {
        each_key(table).find(|(name, _)| name.eq_ignore_ascii_case(&pair.key)).map(|key| key.1)
    };
    let matters = |pair: &Pair| {
        !matches!(meaning(pair), None | Some(KeyMeaning::Irrelevant | KeyMeaning::Secret))
    };
    let is_setting = |pair: &Pair| {
        use KeyMeaning::{Block, Setting, StrictBlock};
        matches!(meaning(pair), Some(Setting(_) | Block(_) | StrictBlock(_)))
    };
    let unknown: Vec<&Pair> = root.pairs().iter().filter(|pair| meaning(pair).is_none()).collect();
    let product = builder.product;
    if let Some(wrapper) = unknown.iter().find(|pair| contains(&pair.value, &is_setting)) {
        let message = format!("the {product} settings are nested under an unknown key");
        let help = Some("move the settings to the top level of the file");
        builder.sources.problem(wrapper.key_span, message, "unknown key", help);
    } else if 2 * unknown.len() > root.pairs().len() && !root.pairs().iter().any(matters) {
        let near = nearest(&unknown[0].key, each_key(table).map(|(name, _)| name));
        let label = near.map_or("unknown key".to_owned(), |near| format!("did you mean `{near}`?"));
        let amount = if unknown.len() == root.pairs().len() { "all" } else { "most" };
        let message = format!("not a {product} configuration: {amount} top-level keys are unknown");
        builder.sources.problem(unknown[0].key_span, message, label, Some(CONFIG_HINT));
    }
}

/// Returns whether any entry below `node` satisfies `is_meant`.
pub fn contains(node: &Node, is_meant: &dyn Fn(&Pair) -> bool) -> bool {
    node.pairs().iter().any(is_meant) || node.children().any(|child| contains(child, is_meant))
}
