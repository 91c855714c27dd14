//! Imports service definitions, their checks and `dns_config` (`agent/config/builder.go`,
//! `agent/structs/check_type.go`).

use std::collections::BTreeMap;

use wavetank_protocol::{
    Nanos,
    time::{MILLISECOND, MINUTE, SECOND},
};
use wavetank_scenarios::{parse_duration, write_duration};

use crate::{
    File, NoteKind, Service, Setting, hcl,
    import_builder::ImportBuilder,
    keys::{
        self, Key,
        KeyMeaning::{Custom, Irrelevant, NotModelled, NotModelledUnless, Secret},
    },
    placeholders::resolve_placeholders,
    product_with_servers,
    source_files::{Node, NodeKind, Pair, SourceFiles, SourceSpan},
};

/// The top-level keys that this module reads.
const TOP_KEYS: [&str; 5] = ["service", "services", "check", "checks", "dns_config"];

const SERVICE: &[Key] = &[
    ("name id port check checks", Custom),
    ("token", Secret),
    ("weights", NotModelled("DNS answers have no weights")),
    ("connect proxy kind", NotModelled("the service mesh is not simulated")),
    (
        "address tags meta tagged_addresses taggedaddresses enable_tag_override \
         enabletagoverride socket_path namespace partition locality",
        Irrelevant,
    ),
];

/// Consul also accepts some keys in the spelling of its HTTP API, which has no underscores.
const CHECK: &[Key] = &[
    (
        "interval timeout ttl success_before_passing failures_before_critical \
         deregister_critical_service_after deregistercriticalserviceafter service_id serviceid \
         args script scriptargs http tcp udp grpc h2ping os_service alias_service alias_node",
        Custom,
    ),
    ("token header body", Secret),
    ("status", NotModelledUnless("critical", "a new check is always critical at first")),
    ("failures_before_warning", NotModelled("a failing check goes directly to critical")),
    (
        "id check_id checkid name notes method shell docker_container_id dockercontainerid \
         disable_redirects output_max_size tls_server_name tls_skip_verify tlsskipverify \
         tcp_use_tls grpc_use_tls h2ping_use_tls",
        Irrelevant,
    ),
];

const DNS: &[Key] = &[
    ("allow_stale only_passing service_ttl", Custom),
    ("max_stale", NotModelled("stale answers have no age limit, as with the default of 10 years")),
    ("use_cache cache_max_age", NotModelled("the agent asks a server for every query")),
    ("soa", NotModelled("resolvers never cache an empty answer")),
    (
        "a_record_limit udp_answer_limit enable_truncate",
        NotModelled("an answer always lists all healthy instances"),
    ),
    (
        "node_ttl recursor_timeout recursor_strategy disable_compression \
         enable_additional_node_meta_txt prefer_namespace",
        Irrelevant,
    ),
];

/// The keys that make a check run a script, and those of the other interval checks.
const SCRIPTS: [&str; 3] = ["args", "script", "scriptargs"];
const PROBES: [&str; 6] = ["http", "tcp", "udp", "grpc", "h2ping", "os_service"];
/// The shortest time that a scenario accepts.
const SHORTEST: Nanos = 10 * MILLISECOND;

/// Returns a top-level key that only Consul's HCL and JSON files have, if the files contain one.
pub fn evidence(files: &[File<'_>]) -> Option<&'static str> {
    (0..files.len()).find_map(|file| {
        let tree = hcl::parse_or_json(&mut SourceFiles::new(files), file)?;
        // A Compose file in JSON has a map of `services`.
        let is_compose = |key, value: &Node| {
            key == "services" && files[file].is_json() && !value.pairs().is_empty()
        };
        TOP_KEYS.into_iter().find(|key| tree.get(key).is_some_and(|value| !is_compose(*key, value)))
    })
}

/// The entries of a block that a table marks as [`Custom`].
struct Block {
    /// The block's dotted key.
    key: String,
    at: SourceSpan,
    entries: Vec<Pair>,
}

impl Block {
    /// Reads a block or a list of blocks, and adds the notes for all other entries.
    fn all(builder: &mut ImportBuilder<'_>, key: &str, entry: &Pair, table: &[Key]) -> Vec<Self> {
        let is_list = matches!(entry.value.kind, NodeKind::List(_));
        let nodes = if is_list { entry.value.children().collect() } else { vec![&entry.value] };
        let mut blocks = Vec::new();
        for node in nodes {
            if !matches!(node.kind, NodeKind::Map(_)) {
                builder.wrong_type(key, node, "a block");
                continue;
            }
            let mut entries = Vec::new();
            let custom = &mut |_: &mut ImportBuilder<'_>, _: &str, meaning, entry: &Pair| {
                entries.extend(matches!(meaning, Custom).then(|| entry.clone()));
                matches!(meaning, Custom)
            };
            keys::read(builder, node.pairs(), &format!("{key}."), table, custom);
            let at = if is_list { node.span } else { entry.key_span };
            let at = SourceSpan { to: if is_list { at.from + 1 } else { at.to }, ..at };
            blocks.push(Self { key: key.to_owned(), at, entries });
        }
        blocks
    }

    /// Returns the last value of a key in either spelling. Consul treats an empty string as unset.
    fn get(&self, name: &str) -> Option<&Node> {
        let is_meant =
            |key: &str| key.replace('_', "").eq_ignore_ascii_case(&name.replace('_', ""));
        let value = &self.entries.iter().rfind(|entry| is_meant(&entry.key))?.value;
        (value.text() != Some("")).then_some(value)
    }

    fn text(&self, builder: &mut ImportBuilder<'_>, name: &str) -> Option<String> {
        let (key, parse) = (format!("{}.{name}", self.key), |text: &str| Some(text.to_owned()));
        scalar(builder, &key, self.get(name)?, (true, "a quoted string"), parse)
    }

    fn number(&self, builder: &mut ImportBuilder<'_>, name: &str, max: u32) -> Option<u32> {
        let expected = format!("an unquoted integer from 0 to {max}");
        let parse = |text: &str| text.parse().ok().filter(|number| *number <= max);
        scalar(builder, &format!("{}.{name}", self.key), self.get(name)?, (false, &expected), parse)
    }

    /// Reads a duration, and raises it to `least` with a note. Zero means that it is unset.
    fn time(&self, builder: &mut ImportBuilder<'_>, name: &str, least: Nanos) -> Option<Nanos> {
        let (key, value) = (format!("{}.{name}", self.key), self.get(name)?);
        let time = duration(builder, &key, value).filter(|time| *time > 0)?;
        if time < least {
            let text = format!("raised to the minimum of {}", write_duration(least));
            builder.note(NoteKind::Quirk, &key, value.span, text);
        }
        Some(time.max(least))
    }

    fn reject<T>(&self, builder: &mut ImportBuilder<'_>, message: &str, help: &str) -> Option<T> {
        builder.sources.problem(self.at, format!("{}: {message}", self.key), "", Some(help));
        None
    }

    fn skip<T>(&self, builder: &mut ImportBuilder<'_>, why: &str) -> Option<T> {
        builder.note(NoteKind::NotModelled, &self.key, self.at, why);
        None
    }
}

/// Parses a scalar, or reports what was `expected`.
fn scalar<T>(
    builder: &mut ImportBuilder<'_>,
    key: &str,
    value: &Node,
    (is_quoted, expected): (bool, &str),
    parse: impl Fn(&str) -> Option<T>,
) -> Option<T> {
    let value = resolve_placeholders(builder, key, value)?;
    let Some(text) = value.text().filter(|_| value.plain().is_none() == is_quoted) else {
        builder.wrong_type(key, &value, expected);
        return None;
    };
    parse(text).or_else(|| {
        let (message, label) = (format!("{key}: invalid value"), format!("use {expected}"));
        builder.sources.problem(value.span, message, label, None);
        None
    })
}

fn duration(builder: &mut ImportBuilder<'_>, key: &str, value: &Node) -> Option<Nanos> {
    let parse = |text: &str| if text == "0" { Some(0) } else { parse_duration(text).ok() };
    scalar(builder, key, value, (true, "a quoted duration such as \"30s\""), parse)
}

/// Returns a check in scenario syntax, unless it is invalid or not modeled.
fn check(builder: &mut ImportBuilder<'_>, block: &Block) -> Option<String> {
    let has = |names: &[&str]| names.iter().any(|name| block.get(name).is_some());
    let problems = builder.sources.problem_count();
    let interval = block.time(builder, "interval", SECOND);
    let [timeout, ttl] = ["timeout", "ttl"].map(|name| block.time(builder, name, SHORTEST));
    let counts = ["success_before_passing", "failures_before_critical"]
        .map(|name| Some(format!("{name}: {}", block.number(builder, name, 1000)?)));
    let after = block.time(builder, "deregister_critical_service_after", MINUTE);
    let is_alias = has(&["alias_service", "alias_node"]);
    let mut pairs = Vec::new();
    match (interval, ttl, has(&SCRIPTS) || has(&PROBES)) {
        _ if builder.sources.problem_count() > problems || block.entries.is_empty() => return None,
        (None, None, false) if is_alias => {
            return block.skip(builder, "alias checks are not simulated");
        }
        _ if is_alias => {
            let help = "remove `interval`, `ttl` and the probe, or the alias";
            return block.reject(builder, "an alias check cannot have another type", help);
        }
        (Some(_), Some(_), _) => {
            return block.reject(
                builder,
                "a check cannot have both `interval` and `ttl`",
                "remove one",
            );
        }
        (None, _, true) => {
            return block.reject(
                builder,
                "this check needs an `interval`",
                "add `interval = \"10s\"`",
            );
        }
        (_, None, false) => {
            let help = "add `http`, `tcp`, `grpc` or `args` with an `interval`, or add `ttl`";
            return block.reject(builder, "the check has no type", help);
        }
        (Some(interval), None, true) => {
            let timeout = timeout.unwrap_or(if has(&SCRIPTS) { 30 * SECOND } else { 10 * SECOND });
            pairs.push(format!("interval: {}", write_duration(interval)));
            pairs.push(format!("timeout: {}", write_duration(timeout)));
            pairs.extend(counts.into_iter().flatten());
        }
        (None, Some(ttl), false) => {
            pairs.push(format!("ttl: {}", write_duration(ttl)));
            let text =
                "the service is assumed to report twice per TTL; set `heartbeat` to change that";
            builder.note(NoteKind::Guess, &block.key, block.at, text);
            if timeout.is_some() || counts.iter().any(Option::is_some) {
                let text = "a TTL check ignores `timeout` and the success and failure counts";
                builder.note(NoteKind::Quirk, &block.key, block.at, text);
            }
        }
    }
    pairs
        .extend(after.map(|t| format!("deregister_critical_service_after: {}", write_duration(t))));
    Some(format!("{{{}}}", pairs.join(", ")))
}

/// A service definition.
struct Definition {
    block: Block,
    name: String,
    id: String,
    port: Option<u32>,
    check: Option<String>,
}

impl Definition {
    fn read(builder: &mut ImportBuilder<'_>, block: Block) -> Option<Self> {
        if block.get("name").is_none() {
            return block.reject(builder, "the service has no name", "add `name = \"web\"`");
        }
        let (name, id) = (block.text(builder, "name"), block.text(builder, "id"));
        let port = block.number(builder, "port", u16::MAX.into());
        let mut checks = Vec::new();
        for entry in block.entries.iter().filter(|e| e.key.to_lowercase().starts_with("check")) {
            let key = format!("{}.{}", block.key, entry.key);
            checks.extend(Block::all(builder, &key, entry, CHECK));
        }
        let name = name?;
        let mut service = Self { block, id: id.unwrap_or(name.clone()), name, port, check: None };
        for block in &checks {
            service.add_check(builder, block);
        }
        Some(service)
    }

    fn add_check(&mut self, builder: &mut ImportBuilder<'_>, block: &Block) {
        let Some(check) = check(builder, block) else { return };
        if self.check.is_some() {
            block.skip::<()>(builder, "only the first check of a service is simulated");
        }
        self.check.get_or_insert(check);
    }
}

/// The top-level entries that this module reads, with their keys.
#[derive(Default)]
pub struct Entries(Vec<(String, Pair)>);

impl Entries {
    /// Keeps an entry if it is for this module, and returns whether it is.
    pub fn take(&mut self, key: &str, entry: &Pair) -> bool {
        self.0.extend(TOP_KEYS.contains(&key).then(|| (key.to_owned(), entry.clone())));
        TOP_KEYS.contains(&key)
    }

    fn blocks(&self, builder: &mut ImportBuilder<'_>, prefix: &str, table: &[Key]) -> Vec<Block> {
        let own = self.0.iter().filter(|(key, _)| key.starts_with(prefix));
        own.flat_map(|(key, entry)| Block::all(builder, key, entry, table)).collect()
    }

    /// Adds the services and the DNS settings to an import.
    pub fn apply(&self, builder: &mut ImportBuilder<'_>) {
        if product_with_servers(builder.preset).is_none() {
            for (key, entry) in &self.0 {
                let text = "only gossip is simulated for the WAN pool and for `-dev`";
                builder.note(NoteKind::NotModelled, key, entry.key_span, text);
            }
            return;
        }
        let services = self.services(builder);
        let mut ttls = self.dns(builder, !services.is_empty());
        let mut unused = ttls.clone();
        if let Some((time, at)) = ttls.remove("*") {
            let (key, origin) = ("dns_config.service_ttl".to_owned(), builder.file_origin(at));
            builder.dns.push(Setting { key, name: "ttl", value: write_duration(time), origin });
            unused.remove("*");
        }
        for Definition { block, name, port, check, .. } in services {
            // An exact name wins over the longest prefix. Queries are matched in lowercase.
            let query = name.to_lowercase();
            let prefixes = (1..=query.len()).rev().map(|len| format!("{}*", &query[..len]));
            let rule = [query.clone()].into_iter().chain(prefixes).find(|r| ttls.contains_key(r));
            let ttl = rule.map(|rule| {
                unused.remove(&rule);
                ("dns_ttl", write_duration(ttls[&rule].0))
            });
            let keys =
                [port.map(|port| ("port", port.to_string())), check.map(|c| ("check", c)), ttl];
            let (keys, origin) =
                (keys.into_iter().flatten().collect(), builder.file_origin(block.at));
            builder.services.push(Service { name, keys, origin });
            builder.servers.has_server = true;
        }
        for (rule, (_, at)) in unused {
            let key = format!("dns_config.service_ttl.{rule}");
            builder.note(
                NoteKind::NotModelled,
                &key,
                at,
                "applies to none of the imported services",
            );
        }
    }

    /// Returns the services that a scenario can have, with their checks.
    fn services(&self, builder: &mut ImportBuilder<'_>) -> Vec<Definition> {
        let mut all: Vec<Definition> = Vec::new();
        for block in self.blocks(builder, "service", SERVICE) {
            let Some(service) = Definition::read(builder, block) else { continue };
            for old in all.extract_if(.., |old| old.id == service.id) {
                old.block.skip::<()>(builder, "replaced by a later service with the same ID");
            }
            all.push(service);
        }
        for block in self.blocks(builder, "check", CHECK) {
            let id = block.text(builder, "service_id");
            if let Some(service) = all.iter_mut().find(|service| Some(&service.id) == id.as_ref()) {
                service.add_check(builder, &block);
            } else if check(builder, &block).is_some() {
                let why = match id {
                    Some(_) => "its `service_id` is not one of the imported services",
                    None => "checks of the whole node are not simulated",
                };
                block.skip::<()>(builder, why);
            }
        }
        let mut kept: Vec<Definition> = Vec::new();
        for service in all {
            let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_');
            if service.name.len() > 63 || !service.name.chars().all(is_allowed) {
                service.block.skip::<()>(builder, "skipped because its name is not a DNS label");
            } else if kept.iter().any(|other| other.name == service.name) {
                service
                    .block
                    .skip::<()>(builder, "only one instance of a service per node is simulated");
            } else {
                kept.push(service);
            }
        }
        kept
    }

    /// Reads `dns_config`, and returns the entries of `service_ttl` with their locations.
    fn dns(
        &self,
        builder: &mut ImportBuilder<'_>,
        is_used: bool,
    ) -> BTreeMap<String, (Nanos, SourceSpan)> {
        let (mut flags, mut ttls) = (BTreeMap::new(), BTreeMap::new());
        for block in self.blocks(builder, "dns_config", DNS) {
            for name in ["allow_stale", "only_passing"] {
                let (key, Some(value)) = (format!("dns_config.{name}"), block.get(name)) else {
                    continue;
                };
                let (origin, expected) =
                    (builder.file_origin(value.span), "unquoted true or false");
                let flag =
                    scalar(builder, &key, value, (false, expected), |t| t.parse::<bool>().ok());
                flags.extend(
                    flag.map(|f| (name, Setting { key, name, value: f.to_string(), origin })),
                );
            }
            for entry in block.entries.iter().filter(|e| e.key.eq_ignore_ascii_case("service_ttl"))
            {
                let key = "dns_config.service_ttl";
                let map = match &entry.value.kind {
                    NodeKind::List(items) if items.len() == 1 => &items[0],
                    _ => &entry.value,
                };
                if !matches!(map.kind, NodeKind::Map(_)) {
                    builder.wrong_type(key, map, "a map such as {\"*\" = \"5s\"}");
                }
                for Pair { key: rule, key_span, value } in map.pairs() {
                    ttls.extend(
                        duration(builder, key, value).map(|t| (rule.clone(), (t, *key_span))),
                    );
                }
            }
            if !is_used && !block.entries.is_empty() {
                block.skip::<()>(builder, "needs a service; also import the service definitions");
            }
        }
        builder.dns.extend(flags.into_values().filter(|_| is_used));
        ttls.retain(|_, _| is_used);
        ttls
    }
}
