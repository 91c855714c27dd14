//! Detects which product a configuration file belongs to, using keywords.

use std::ops::Range;

use crate::{File, Note, NoteKind, Product, dskit::chart_evidence};

/// A detected product and the evidence for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Guess {
    /// The product.
    pub product: Product,
    /// Keys and flags of the product that were found.
    pub evidence: Vec<&'static str>,
}

/// Comma-separated keywords for each product. `server {` matches a word followed by a brace.
/// `alertmanager.yml` is detected even without route timings, so that the import can give a
/// specific error.
const PRODUCT_WORDS: [(Product, &str); 7] = [
    (
        Product::Memberlist,
        "DefaultLANConfig, DefaultWANConfig, DefaultLocalConfig, GossipInterval, GossipNodes, \
         ProbeInterval, ProbeTimeout, SuspicionMult, RetransmitMult, PushPullInterval, \
         IndirectChecks, SuspicionMaxTimeoutMult, TCPTimeout, indirect_checks, \
         suspicion_max_timeout_mult, gossip_to_the_dead_time, awareness_max_multiplier, \
         handoff_queue_depth",
    ),
    (
        Product::Serf,
        "serf agent, broadcast_timeout, start_join, reconnect_interval, tombstone_timeout, \
         rpc_addr, rpc_auth, event_handlers, user_event_size_limit, query_size_limit, \
         query_response_size_limit, profile, encrypt_key, keyring_file, tags_file, \
         replay_on_join, snapshot_path, enable_compression, retry_max_attempts, \
         disable_name_resolution, mdns, discover, tags",
    ),
    (
        Product::Consul,
        "consul agent, gossip_lan, gossip_wan, datacenter, primary_datacenter, bootstrap_expect, \
         reconnect_timeout_wan, retry_join_wan, serf_lan, serf_wan, node_meta, client_addr, \
         bind_addr, data_dir, advertise_addr, encrypt_verify_incoming, encrypt_verify_outgoing, \
         connect, ui_config, performance, extraConfig, server =, autopilot, node_name, \
         advertise_reconnect_timeout, CONSUL_LOCAL_CONFIG, image: consul, hashicorp/consul",
    ),
    (
        Product::Nomad,
        "nomad agent, server_join, heartbeat_grace, min_heartbeat_ttl, max_heartbeats_per_second, \
         failover_heartbeat_ttl, server {, client {, datacenter, data_dir, bind_addr, region, \
         bootstrap_expect, plugin, vault {, consul {, authoritative_region, num_schedulers, \
         host_volume",
    ),
    (
        Product::Dskit,
        "memberlist:, join_members, gossip_to_dead_nodes_time, retransmit_factor, \
         pull_push_interval, stream_timeout, cluster_label, rejoin_interval, \
         left_ingesters_timeout, abort_if_cluster_join_fails, -memberlist., memberlistConfig, \
         extraMemberlistConfig, memberlist.gossip-nodes, memberlist.gossip-interval, \
         memberlist.pullpush-interval, store: memberlist, structuredConfig, num_tokens, \
         schemaConfig, zoneAwareReplication",
    ),
    (
        Product::Alertmanager,
        "-cluster., alertmanager, clusterGossipInterval, clusterPeerTimeout, clusterLabel, \
         receivers:, group_wait, inhibit_rules, resolve_timeout, kind: Alertmanager",
    ),
    (
        Product::Docker,
        "network-control-plane-mtu, log-driver, storage-driver, default-address-pools, \
         registry-mirrors, insecure-registries, live-restore, exec-opts, log-opts, dockerd, \
         data-root, swarm-default-advertise-addr, live-restore-enabled",
    ),
];

/// Keywords unique to one product. A single match outweighs any number of other keywords.
const DECISIVE_WORDS: [&str; 13] = [
    "extraConfig",
    "gossip_lan",
    "gossip_wan",
    "server_join",
    "memberlist:",
    "-memberlist.",
    "store: memberlist",
    "structuredConfig",
    "-cluster.",
    "network-control-plane-mtu",
    "DefaultLANConfig",
    "DefaultWANConfig",
    "DefaultLocalConfig",
];

/// Keys that indicate Consul at the top level. Nomad has them only inside blocks.
const CONSUL_TOP_KEYS: [&str; 2] = ["retry_join", "encrypt"];

/// Returns whether `text` is Go source code.
fn is_go_source(text: &str) -> bool {
    let begins = |line: &str| ["package ", "func "].iter().any(|word| line.starts_with(word));
    // Templates in Helm values also use `:=`.
    text.lines().any(begins) || text.contains(" := ") && !text.contains("{{")
}

/// Detects the product that `files` configure.
///
/// # Errors
///
/// Returns an error if no product matches or several match equally well.
pub fn guess(files: &[File<'_>]) -> Result<Guess, String> {
    if let Some(key) = crate::consul::response_evidence(files) {
        return Ok(Guess { product: Product::Consul, evidence: vec![key] });
    }
    // Go source may contain keywords of any product.
    if files.iter().any(|file| is_go_source(file.text)) {
        return Ok(Guess { product: Product::Memberlist, evidence: vec!["func"] });
    }
    let texts: Vec<String> =
        files.iter().map(|f| normalize_spaces(&without_comments(f.text))).collect();
    // Grafana's charts bundle Alloy, whose flags have the same prefix as Alertmanager's.
    let has_alloy = texts.iter().any(|text| text.contains("-cluster.enabled"));
    // Values that only size a chart have no gossip keywords, so their structure identifies them.
    let has_operator = texts.iter().any(|text| text.contains("alertmanagerSpec"));
    let chart = (0..files.len()).filter(|_| !has_operator).find_map(|i| chart_evidence(files, i));
    let mut found: Vec<Guess> = PRODUCT_WORDS
        .iter()
        .map(|(product, words)| {
            let is_in_texts = |word: &&str| {
                !(has_alloy && *word == "-cluster.")
                    && texts.iter().any(|text| has_word(text, word))
            };
            let chart = chart.filter(|_| *product == Product::Dskit);
            let evidence = words.split(", ").filter(is_in_texts).chain(chart).collect();
            Guess { product: *product, evidence }
        })
        .filter(|guess| !guess.evidence.is_empty())
        .collect();
    let consul = found.iter().any(|g| g.product == Product::Consul);
    if consul && texts.iter().any(|text| sets_at_the_top(text, &CONSUL_TOP_KEYS)) {
        found.retain(|g| g.product != Product::Nomad);
    }
    let weight = |guess: &Guess| {
        let decisive = guess.evidence.iter().filter(|w| DECISIVE_WORDS.contains(w)).count();
        (decisive > 0 || guess.product == Product::Dskit && chart.is_some(), guess.evidence.len())
    };
    // Service definitions can contain any word, so their structure identifies them.
    if let Some(key) = crate::consul::evidence(files)
        && !found.iter().any(|guess| weight(guess).0)
    {
        let consul = found.into_iter().find(|guess| guess.product == Product::Consul);
        return Ok(consul.unwrap_or(Guess { product: Product::Consul, evidence: vec![key] }));
    }
    found.sort_by_key(|guess| std::cmp::Reverse(weight(guess)));
    match found.as_slice() {
        [] => Err(format!(
            "cannot detect the product from {}",
            files.first().map_or("empty input", |f| f.name)
        )),
        [first, second, ..] if weight(first) == weight(second) => {
            let is_tied = |g: &&Guess| weight(g) == weight(first);
            let names: Vec<String> = found
                .iter()
                .filter(is_tied)
                .map(|g| format!("{} (`{}`)", g.product, g.evidence.join("`, `")))
                .collect();
            Err(format!("ambiguous product: could be {}", names.join(" or ")))
        }
        [first, ..] => Ok(first.clone()),
    }
}

impl Guess {
    /// Converts the guess to an import note.
    pub(crate) fn into_note(self) -> Note {
        let Self { product, mut evidence } = self;
        evidence.truncate(4);
        Note {
            kind: NoteKind::Guess,
            key: String::new(),
            file: String::new(),
            line: 0,
            text: format!("detected {product} from `{}`", evidence.join("`, `")),
        }
    }
}

/// Returns the file index and byte range of the line to show when detection fails: the first line
/// with a product keyword, or else the first non-empty line.
pub(crate) fn relevant_line(files: &[File<'_>]) -> Option<(usize, Range<usize>)> {
    let mut first = None;
    for (index, file) in files.iter().enumerate() {
        let mut at = 0;
        for line in file.text.split_inclusive('\n') {
            let start = at + line.len() - line.trim_start().len();
            let range = start..(at + line.trim_end().len()).max(start);
            at += line.len();
            let text = normalize_spaces(&without_comments(line));
            if text.trim().is_empty() {
                continue;
            }
            if PRODUCT_WORDS
                .iter()
                .any(|(_, words)| words.split(", ").any(|word| has_word(&text, word)))
            {
                return Some((index, range));
            }
            first = first.or(Some((index, range)));
        }
    }
    first
}

/// Returns whether HCL or JSON `text` sets one of `keys` at the top level.
fn sets_at_the_top(text: &str, keys: &[&str]) -> bool {
    // JSON's outermost braces are not a block.
    let text = text.trim().strip_prefix('{').unwrap_or(text);
    let mut depth = 0_u32;
    let top = text.chars().filter(|c| {
        match c {
            '{' | '[' => depth += 1,
            '}' | ']' => depth = depth.saturating_sub(1),
            _ => return depth == 0,
        }
        false
    });
    let top: String = top.collect();
    keys.iter().any(|key| {
        top.match_indices(key).any(|(at, _)| {
            let before = top[..at].chars().next_back();
            before.is_none_or(|c| c == ',' || c.is_whitespace())
                && top[at + key.len()..].trim_start().starts_with(['=', ':'])
        })
    })
}

/// Removes line comments. This also truncates URLs, which is harmless here.
fn without_comments(text: &str) -> String {
    let without_comment = |line: &str| {
        let end = ["#", "//"].iter().filter_map(|mark| line.find(mark)).min();
        line[..end.unwrap_or(line.len())].to_owned() + "\n"
    };
    text.lines().map(without_comment).collect()
}

/// Collapses spaces, removes quotes, and rewrites JSON block openings in HCL style.
fn normalize_spaces(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            ' ' | '\t' if out.ends_with(' ') => {}
            '\t' => out.push(' '),
            '"' => {}
            c => out.push(c),
        }
    }
    if out.trim_start().starts_with('{') && !out.contains("{{") {
        return out.replace(":{", ": {").replace(": {", " {");
    }
    out
}

/// Returns whether `text` contains `word` at word boundaries. A block name does not match a block
/// label, such as Vault's `storage "consul" {`.
fn has_word(text: &str, word: &str) -> bool {
    let letter = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let starts = word.starts_with(letter);
    let ends = word.ends_with(letter);
    text.match_indices(word).any(|(at, _)| {
        let before = text[..at].chars().next_back();
        let after = text[at + word.len()..].chars().next();
        let is_label = word.ends_with('{') && text[..at].trim_end_matches(' ').ends_with(letter);
        !(is_label || starts && before.is_some_and(letter) || ends && after.is_some_and(letter))
    })
}
