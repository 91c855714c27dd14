//! Translates the response of `/v1/agent/self` into the keys of a config file
//! (`agent/config/runtime.go`). All values keep their locations in the response.

use wavetank_protocol::time::SECOND;
use wavetank_scenarios::parse_duration;

use crate::{
    NoteKind, Pool,
    import_builder::ImportBuilder,
    size::Size,
    source_files::{Node, NodeKind, Pair, SourceFiles},
};

/// The fields that follow `GossipLAN` or `GossipWAN`. A response must have all of them.
const GOSSIP: &str =
    "GossipInterval GossipNodes ProbeInterval ProbeTimeout RetransmitMult SuspicionMult";

/// Fields of all agents, as `Field=key`. The key defaults to the field's name in snake case.
const AGENT: &str = "Datacenter ServerMode=server RejoinAfterLeave DisableCoordinates \
    AdvertiseReconnectTimeout SegmentName=segment RetryJoinLAN=retry_join";
const RETRY: &str = "RetryJoinIntervalLAN=retry_interval RetryJoinMaxAttemptsLAN=retry_max";
const SERVER: &str = "BootstrapExpect RaftPreVoteDisabled=raft_prevote_disabled RaftTrailingLogs \
    RaftSnapshotThreshold RaftSnapshotInterval";
const PERFORMANCE: &str = "RPCHoldTimeout=rpc_hold_timeout LeaveDrainTime";
const AUTOPILOT: &str = "AutopilotCleanupDeadServers=cleanup_dead_servers \
    AutopilotMinQuorum=min_quorum AutopilotLastContactThreshold=last_contact_threshold \
    AutopilotServerStabilizationTime=server_stabilization_time";
const DNS: &str = "DNSOnlyPassing=only_passing DNSServiceTTL=service_ttl DNSUseCache=use_cache \
    DNSARecordLimit=a_record_limit";
const SERVICE: &str = "Name ID=id Port Kind";
const CHECK: &str = "Interval Timeout TTL=ttl SuccessBeforePassing FailuresBeforeCritical Status \
    DeregisterCriticalServiceAfter ServiceID=service_id ScriptArgs=args HTTP=http TCP=tcp UDP=udp \
    GRPC=grpc H2PING=h2ping OSService=os_service AliasService AliasNode";

/// Returns the key that identifies `tree` as a response, or as its `DebugConfig` alone.
pub fn evidence(tree: &Node) -> Option<&'static str> {
    // Nomad's response has `config` in lowercase, which `pair` does not match.
    let has_name = tree.pair("Config").is_some_and(|config| config.value.get("NodeName").is_some());
    let key = ["DebugConfig", "GossipLANProbeInterval"].into_iter().find(|k| tree.get(k).is_some());
    key.or(has_name.then_some("Config.NodeName"))
}

/// A response that has the gossip settings.
pub struct Response {
    root: Node,
    pool: Pool,
}

impl Response {
    /// Reports a problem and returns `None` if the response is incomplete.
    pub fn new(sources: &mut SourceFiles<'_>, root: Node, pool: Pool) -> Option<Self> {
        let response = Self { root, pool };
        let gossip = GOSSIP.split(' ').map(|name| format!("Gossip{}{name}", response.suffix()));
        let is_missing = |name: &String| response.config().get(name).and_then(Node::text).is_none();
        let Some(field) = gossip.chain(["ServerMode".to_owned()]).find(is_missing) else {
            return Some(response);
        };
        let at = response.root.pair("DebugConfig").or(response.root.pairs().first())?.key_span;
        let message = format!("the response of /v1/agent/self has no `DebugConfig.{field}`");
        let help = "save the whole response from Consul 1.2.2 or later, or pass the agent's \
            config files";
        sources.problem(at, message, "", Some(help));
        None
    }

    const fn suffix(&self) -> &'static str {
        if matches!(self.pool, Pool::Lan) { "LAN" } else { "WAN" }
    }

    fn config(&self) -> &Node {
        self.root.get("DebugConfig").unwrap_or(&self.root)
    }

    fn is_on(&self, field: &str) -> bool {
        self.config().get(field).and_then(Node::text) == Some("true")
    }

    /// Returns whether the agent runs with `-dev`.
    pub fn is_dev(&self) -> bool {
        self.is_on("DevMode")
    }

    fn stat(&self, section: &str, name: &str) -> Option<&Pair> {
        self.root.get("Stats")?.get(section)?.pair(name)
    }

    /// `EncryptKey` is `hidden` even without a key, so only the statistics show encryption.
    fn encrypted(&self) -> Option<&Pair> {
        self.stat("serf_lan", "encrypted")
    }

    /// Returns the equivalent config file.
    pub fn to_config(&self) -> Node {
        let (config, suffix) = (self.config(), self.suffix());
        let mut pairs = nonzero(config, AGENT);
        if pairs.iter().any(|pair| pair.key == "retry_join") {
            pairs.extend(nonzero(config, RETRY));
        }
        let field = |name| renamed(config, &format!("Gossip{suffix}{name}"), &snake_case(name));
        let gossip = GOSSIP.split(' ').filter_map(field).collect();
        pairs.extend(block(&format!("gossip_{}", suffix.to_lowercase()), gossip));
        let wan = if self.pool == Pool::Wan { "_wan" } else { "" };
        pairs.extend(nonzero(config, &format!("ReconnectTimeout{suffix}=reconnect_timeout{wan}")));
        // Consul 1.12 moved these fields.
        for owner in config.get("StaticRuntimeConfig").into_iter().chain([config]) {
            pairs.extend(fields(owner, "EncryptVerifyIncoming EncryptVerifyOutgoing"));
        }
        let encrypted = self.encrypted().filter(|pair| pair.value.text() == Some("true"));
        pairs.extend(encrypted.map(|pair| Pair { key: "encrypt".to_owned(), ..pair.clone() }));
        if self.is_on("ServerMode") {
            pairs.extend(nonzero(config, SERVER));
            let performance = fields(config, PERFORMANCE).chain(self.raft_multiplier());
            pairs.extend(block("performance", performance.collect()));
            pairs.extend(block("autopilot", fields(config, AUTOPILOT).collect()));
        }
        let mut dns = nonzero(config, DNS);
        dns.extend(renamed(config, "DNSAllowStale", "allow_stale").filter(|p| is_zero(&p.value)));
        pairs.extend(block("dns_config", dns));
        pairs.extend(list(config, "Services", |service| {
            let check = service.get("Check").and_then(|one| block("check", nonzero(one, CHECK)));
            let checks = list(service, "Checks", |check| nonzero(check, CHECK));
            nonzero(service, SERVICE).into_iter().chain(check).chain(checks).collect()
        }));
        pairs.extend(list(config, "Checks", |check| nonzero(check, CHECK)));
        Node { span: config.span, kind: NodeKind::Map(pairs) }
    }

    /// The response has only the product of the multiplier and Raft's election timeout of 1s.
    fn raft_multiplier(&self) -> Option<Pair> {
        let mut pair = renamed(self.config(), "ConsulRaftElectionTimeout", "raft_multiplier")?;
        let timeout = pair.value.text().and_then(|text| parse_duration(text).ok());
        // The reader adds a note for any other value, because it is not an integer.
        if let Some(timeout) = timeout.filter(|timeout| timeout % SECOND == 0) {
            pair.value.kind =
                NodeKind::Scalar { text: (timeout / SECOND).to_string(), plain: true };
        }
        (!self.is_dev()).then_some(pair)
    }

    /// Adds the facts that a config file has no key for: the release and the numbers of agents.
    pub fn apply(&self, builder: &mut ImportBuilder<'_>) {
        if let Some(version) = self.config().get("Version")
            && let Some(release) = version.text().and_then(super::helm::release)
        {
            builder.servers.set("version", "Version", release, version.span);
        }
        let count = |section, name| {
            let pair = self.stat(section, name)?;
            Some((pair.value.text()?.parse::<u32>().ok()?, pair.key_span))
        };
        let serf = if self.pool == Pool::Lan { "serf_lan" } else { "serf_wan" };
        if let Some((members, at)) = count(serf, "members") {
            let gone = ["failed", "left"].into_iter().filter_map(|name| count(serf, name));
            let alive = gone.fold(members, |alive, (gone, _)| alive.saturating_sub(gone));
            builder.size = Some(Size::new(alive, format!("`Stats.{serf}`"), at));
        }
        let voters = count("raft", "num_peers").map(|(peers, at)| (peers.saturating_add(1), at));
        // `num_peers` is also 0 on a server that is not a voter.
        let servers = voters.filter(|(n, _)| *n > 1).or_else(|| count("consul", "known_servers"));
        if let Some((servers, at)) = servers.filter(|(servers, _)| *servers > 0) {
            builder.servers.count(&Size::new(servers, "`Stats`", at));
        }
        let Some(mode) = self.config().pair("ServerMode") else { return };
        if !self.is_on("ServerMode") {
            let text = "this agent is a client, so the Raft, autopilot and WAN settings of the \
                servers are unknown; also import a server";
            builder.note(NoteKind::UnreadSource, &mode.key, mode.key_span, text);
        }
        if self.encrypted().is_none() {
            let text = "missing, so gossip is assumed to be unencrypted";
            builder.note(NoteKind::UnreadSource, "Stats.serf_lan.encrypted", self.root.span, text);
        }
    }
}

fn renamed(owner: &Node, field: &str, key: &str) -> Option<Pair> {
    Some(Pair { key: key.to_owned(), ..owner.pair(field)?.clone() })
}

/// Returns the entries of `owner` that a table lists, under their keys.
fn fields<'a>(owner: &'a Node, table: &'a str) -> impl Iterator<Item = Pair> + 'a {
    table.split(' ').filter_map(|row| match row.split_once('=') {
        Some((field, key)) => renamed(owner, field, key),
        None => renamed(owner, row, &snake_case(row)),
    })
}

/// Like [`fields`], for fields in which Go's zero value means that the key is unset.
fn nonzero(owner: &Node, table: &str) -> Vec<Pair> {
    fields(owner, table).filter(|pair| !is_zero(&pair.value)).collect()
}

fn is_zero(value: &Node) -> bool {
    match value.plain().or(value.text().filter(|text| matches!(*text, "" | "0s"))) {
        Some(text) => matches!(text, "" | "0" | "0s" | "false"),
        None => value.text().is_none() && value.children().next().is_none(),
    }
}

/// Returns a block at the location of its first entry, or `None` if it is empty.
fn block(key: &str, pairs: Vec<Pair>) -> Option<Pair> {
    let span = pairs.first()?.key_span;
    let value = Node { span, kind: NodeKind::Map(pairs) };
    Some(Pair { key: key.to_owned(), key_span: span, value })
}

/// Translates each item of a list, or returns `None` if the list is empty.
fn list(owner: &Node, field: &str, translate: impl Fn(&Node) -> Vec<Pair>) -> Option<Pair> {
    let mut pair = nonzero(owner, field).pop()?;
    let item = |item: &Node| Node { span: item.span, kind: NodeKind::Map(translate(item)) };
    pair.value.kind = NodeKind::List(pair.value.children().map(item).collect());
    Some(pair)
}

fn snake_case(field: &str) -> String {
    let words = field.chars().flat_map(|c| [c.is_uppercase().then_some('_'), Some(c)]);
    words.flatten().skip(1).collect::<String>().to_lowercase()
}
