//! The tables that the commands of an agent print (serf 13.1).

use crate::trace::{MemberStatus, Word, date};
use wavetank_applications::app::{
    Entry,
    quorum::required_replicas,
    ring::{Instance, InstanceState, write_time},
};
use wavetank_protocol::{
    member::{AddressId, AttributesId, Interner, MemberId},
    serf::{self, event::QueueName, payloads::PayloadTable},
    time::SECOND,
};
use wavetank_reports::document::{Cell, Table};
use wavetank_sim_core::{Slot, cluster::Simulation, plan::Plan};

/// Returns the lines of `serf members`: name, address, status and tags.
pub(super) fn serf_members(sim: &Simulation<'_>, slot: Slot, port: u16) -> Vec<String> {
    let (interner, payloads) = (sim.lan().interner(), sim.lan().payloads());
    let row = |(member, record): (MemberId, serf::members::Record)| {
        let status = record.status.name().to_owned();
        row(interner, port, member, record.attributes, status, |meta| tags(payloads, meta))
    };
    table(sim.lan().serf_members(slot).into_iter().map(row).collect())
}

/// Returns the lines of `operator raft list-peers -stale`, or none if the node is no server.
pub(super) fn raft_peers(sim: &Simulation<'_>, slot: Slot, port: u16) -> Vec<String> {
    let peers = sim.programs().map(|agents| agents.list_peers(slot)).unwrap_or_default();
    let row = |(slot, id, address, is_leader, is_voter): (Slot, String, AddressId, bool, bool)| {
        let name = sim.lan().interner().name(sim.lan().host(slot).member()).to_owned();
        let state = if is_leader { "leader" } else { "follower" };
        [name, id, address.text(port), state.to_owned(), is_voter.to_string()]
    };
    let head = ["Node", "ID", "Address", "State", "Voter"].map(str::to_owned);
    if peers.is_empty() {
        return Vec::new();
    }
    columns([head].into_iter().chain(peers.into_iter().map(row)).collect())
}

/// Returns the member list of a node without Serf.
pub(super) fn members(sim: &Simulation<'_>, slot: Slot, port: u16) -> Vec<String> {
    let interner = sim.lan().interner();
    let rows = (0..interner.member_count()).map(MemberId).filter_map(|member| {
        let state = sim.lan().member_state(slot, member)?;
        let status = MemberStatus::from(state.status).word().to_owned();
        Some(row(interner, port, member, state.attributes, status, |_| String::new()))
    });
    table(rows.collect())
}

/// The default gRPC port, at which ring instances receive writes.
pub(super) const GRPC_PORT: u16 = 9095;

/// Returns the lines of dskit's ring status page, or none if the node has no ring. As on that page,
/// an instance's health depends on the node's own clock (`ring/ring_http.go`). A last line gives the
/// error of writes that lack a quorum.
pub(super) fn ring(sim: &Simulation<'_>, plan: &Plan, slot: Slot) -> Vec<String> {
    let Some((config, live)) = sim.lan().config(slot).app.zip(sim.lan().live_replicas(slot)) else {
        return Vec::new();
    };
    let now = sim.lan().wall_clock(slot);
    let row = |(instance, entry): (&Instance, Entry)| {
        let heartbeat = write_time(entry.version);
        let state = if heartbeat + config.heartbeat_timeout < now {
            "UNHEALTHY"
        } else if entry.value == InstanceState::Leaving as u32 {
            "LEAVING"
        } else {
            "ACTIVE"
        };
        let age = now.checked_since(heartbeat);
        let age = age.map_or("in the future".to_owned(), |age| format!("{}s ago", age / SECOND));
        let zone = instance.zone.and_then(|group| plan.cluster.groups[group as usize].zone());
        [
            sim.lan().interner().name(instance.id).to_owned(),
            zone.unwrap_or("-").to_owned(),
            state.to_owned(),
            instance.address(entry.version).map(|ip| ip.text(GRPC_PORT)).unwrap_or_default(),
            format!("{} ({age})", date(heartbeat)),
        ]
    };
    let mut rows: Vec<_> = sim.lan().ring(slot).into_iter().map(row).collect();
    rows.sort_unstable();
    let head = ["Instance ID", "Zone", "State", "Address", "Last Heartbeat"];
    rows.insert(0, head.map(str::to_owned));
    let mut lines = columns(rows);
    let required = required_replicas(&config);
    if live < required {
        lines.push(format!(
            "# Writes fail: at least {required} live replicas required, could only find {live}"
        ));
    }
    lines
}

/// Returns a member's name, address, status and tags.
fn row(
    interner: &Interner,
    port: u16,
    member: MemberId,
    attributes: AttributesId,
    status: String,
    tags: impl Fn(u32) -> String,
) -> [String; 4] {
    let name = interner.name(member).to_owned();
    if attributes == Interner::NO_ATTRIBUTES {
        return [name, String::new(), status, String::new()];
    }
    let attributes = interner.attributes(attributes);
    [name, attributes.address.text(port), status, tags(attributes.meta)]
}

/// Returns a tag's value, or its length if it is only padding for `meta_bytes`.
fn shortened(value: &str) -> String {
    if value.len() > 8 && value.bytes().all(|byte| byte == b'x') {
        format!("({} bytes)", value.len())
    } else {
        value.to_owned()
    }
}

/// Formats tags as `k=v,k=v`.
fn tags(payloads: &PayloadTable, meta: u32) -> String {
    let shown = |(k, v): &(String, String)| format!("{k}={}", shortened(v));
    let tags: Vec<String> = payloads.tags(meta).iter().map(shown).collect();
    tags.join(",")
}

/// Formats rows as a table sorted by name.
fn table(mut rows: Vec<[String; 4]>) -> Vec<String> {
    rows.sort_unstable();
    columns(rows)
}

/// Formats rows with columns two spaces apart.
pub(super) fn columns<const N: usize>(rows: Vec<[String; N]>) -> Vec<String> {
    let rows = rows.into_iter().map(|row| row.map(Cell::from).to_vec());
    let text = Table::new(&[""; N], rows).text(usize::MAX, false);
    // A `Table` is indented by two spaces.
    text.lines().map(|line| line[2..].to_owned()).collect()
}

/// Returns the `serf info` lines that apply to a simulated agent.
pub(super) fn info(sim: &Simulation<'_>, slot: Slot, is_agent: bool) -> Vec<String> {
    let (Some(node), Some(serf)) = (sim.lan().node(slot), sim.lan().serf(slot)) else {
        return Vec::new();
    };
    let me = node.identity();
    let [member_time, event_time, query_time] = serf.clocks();
    let members = serf.members();
    let encrypted = sim.lan().config(slot).encryption.is_some();
    let depth = |queue| serf.depth(queue).to_string();
    let mut lines = Vec::new();
    if is_agent {
        lines.extend([
            "agent:".to_owned(),
            format!("\tname = {}", sim.lan().interner().name(me.me)),
        ]);
    }
    lines.push("serf:".to_owned());
    let keys = [
        ("coordinate_resets", sim.lan().coordinate_resets(slot).to_string()),
        ("encrypted", encrypted.to_string()),
        ("event_queue", depth(QueueName::Event)),
        ("event_time", event_time.to_string()),
        ("failed", members.count(serf::Status::Failed).to_string()),
        ("health_score", node.health().to_string()),
        ("intent_queue", depth(QueueName::Intent)),
        ("left", members.count(serf::Status::Left).to_string()),
        ("member_time", member_time.to_string()),
        ("members", members.len().to_string()),
        ("query_queue", depth(QueueName::Query)),
        ("query_time", query_time.to_string()),
    ];
    lines.extend(keys.iter().map(|(key, value)| format!("\t{key} = {value}")));
    let meta = sim.lan().interner().attributes(me.attributes).meta;
    let own_tags = sim.lan().payloads().tags(meta);
    if !own_tags.is_empty() {
        lines.push("tags:".to_owned());
        lines.extend(own_tags.iter().map(|(k, v)| format!("\t{k} = {}", shortened(v))));
    }
    lines
}
