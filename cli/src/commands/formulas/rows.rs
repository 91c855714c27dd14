//! The rows that `wavetank formulas` prints.

mod app;
mod serf;

use serde_json::{Value, json};
use wavetank::{
    Plan, Scenario, Slot,
    applications::{Config, app::Kind},
    protocol::{
        Nanos,
        formulas::{push_pull_scale, retransmit_limit, suspicion_limits, suspicion_timeout},
        member::{AddressId, Attributes, Interner, MemberId, MemberState, Status},
        serf::{
            self as serf_layer,
            wire::len::{COORDINATE, StateLen, status_entry},
        },
        sizes,
        time::SECOND,
        wire::len,
    },
    reports::{
        document::{Cell, Table},
        plots::{ConvergenceFormula, PlanFacts},
        units::human,
    },
    sim_core::outcome::Unit,
};

use crate::describe::duration;

/// A value with its formula.
pub struct Row {
    /// The JSON key.
    pub key: &'static str,
    /// The display label.
    pub label: String,
    /// The formatted value.
    pub text: String,
    /// The JSON value.
    pub value: Value,
    /// The formula, or a remark.
    pub formula: String,
}

/// Rows under one heading.
pub struct Section {
    pub title: &'static str,
    pub rows: Vec<Row>,
}

fn row(key: &'static str, label: &str, text: String, value: Value, formula: &str) -> Row {
    Row { key, label: label.to_owned(), text, value, formula: formula.to_owned() }
}

/// Returns a row for an integer.
fn count_row(key: &'static str, label: &str, n: u32, formula: &str) -> Row {
    row(key, label, n.to_string(), json!(n), formula)
}

/// Returns a row for a value with a unit, formatted to three significant digits.
fn measure_row(key: &'static str, label: &str, value: f64, unit: Unit, formula: &str) -> Row {
    row(key, label, human(value, unit), json!(value), formula)
}

fn duration_row(key: &'static str, label: &str, ns: Nanos, formula: &str) -> Row {
    row(key, label, duration(ns), json!(ns), formula)
}

/// Returns all sections, using the first group's settings and node names of `name_bytes` bytes.
pub fn sections(plan: &Plan, name_bytes: u32) -> Vec<Section> {
    let group = &plan.cluster.groups[0];
    let config = plan.cluster.config(Slot(0));
    let n = plan.cluster.slots();
    let address_bytes = plan.cluster.address_bytes;
    let meta_bytes = u32::from(group.meta_bytes);
    let mut all = vec![
        Section { title: "Broadcasts", rows: broadcasts(config, n) },
        Section { title: "Suspicion", rows: suspicion(config, n) },
        Section { title: "Packets", rows: packets(config, address_bytes, meta_bytes, name_bytes) },
        Section {
            title: "Idle load per node",
            rows: load(config, n, address_bytes, group.meta_bytes, name_bytes),
        },
    ];
    if let Some(serf) = &config.serf {
        all.push(Section { title: "Serf", rows: serf::rows(config, serf, n) });
    }
    if let Some(curve) = PlanFacts::from_plan(plan).convergence_formula {
        all.push(Section {
            title: "Serf convergence simulator estimate",
            rows: convergence_curve(&curve),
        });
    }
    all
}

fn broadcasts(config: &Config, n: u32) -> Vec<Row> {
    let copies = retransmit_limit(config.retransmit_mult, n);
    let formula = "retransmit_mult x ceil(log10(N+1))";
    let mut rows = vec![count_row("retransmit_limit", "retransmit limit", copies, formula)];
    if let Some(after) = time_to_send_all(config, n) {
        // Each tick sends one copy to each of its targets.
        let ticks = ticks_to_send_all(config, n);
        let formula = "limit / gossip_nodes, empty queue";
        rows.push(count_row("ticks", "gossip rounds per broadcast", ticks, formula));
        rows.push(duration_row("ticks_ns", "  duration", after, "rounds x gossip_interval"));
    }
    rows
}

/// Returns the number of gossip ticks until a message reaches its retransmit limit.
fn ticks_to_send_all(config: &Config, n: u32) -> u32 {
    let targets = config.gossip_nodes.min(n.saturating_sub(1)).max(1);
    retransmit_limit(config.retransmit_mult, n).div_ceil(targets)
}

/// Returns the time until a message reaches its retransmit limit, or `None` if gossip is disabled.
fn time_to_send_all(config: &Config, n: u32) -> Option<Nanos> {
    let gossips = config.gossip_nodes > 0 && config.gossip_interval > 0;
    gossips.then(|| u64::from(ticks_to_send_all(config, n)) * config.gossip_interval)
}

fn suspicion(config: &Config, n: u32) -> Vec<Row> {
    let limits = suspicion_limits(config, n);
    let mut rows = vec![
        duration_row(
            "suspicion_min_ns",
            "min timeout",
            limits.min,
            "mult x log10(N) x probe_interval",
        ),
        duration_row(
            "suspicion_max_ns",
            "max timeout",
            limits.longest(),
            if limits.expected == 0 { "same as min" } else { "max_timeout_mult x min" },
        ),
        count_row(
            "confirmations",
            "expected confirmations",
            limits.expected,
            "suspicion_mult - 2, if N allows",
        ),
    ];
    let times: Vec<Nanos> = (0..=limits.expected)
        .map(|confirmations| suspicion_timeout(limits, confirmations))
        .collect();
    for (confirmations, &after) in times.iter().enumerate() {
        let label = match confirmations {
            0 => "timeout with 0 confirmations".to_owned(),
            1 => "  with 1".to_owned(),
            n => format!("  with {n}"),
        };
        // One key holds the whole list.
        let formula = if confirmations == 0 && limits.expected == 0 {
            "no confirmations expected"
        } else {
            ""
        };
        rows.push(row("suspicion_timeouts_ns", &label, duration(after), json!(times), formula));
    }
    rows
}

fn packets(config: &Config, address_bytes: u8, meta_bytes: u32, name_bytes: u32) -> Vec<Row> {
    let budget = config
        .udp_buffer_size
        .saturating_sub(2 + config.label_overhead() + config.encrypt_overhead());
    let (alive, suspect) = (
        len::alive_len(1, address_bytes, meta_bytes, name_bytes),
        len::accusation_len(1, name_bytes, name_bytes),
    );
    let fit = |len: u32| budget / (len + 2);
    let count = |key, label: &str, n: u32, len: u32| {
        count_row(key, label, n, &format!("{len} B + 2 B overhead each"))
    };
    let mut rows = vec![
        row(
            "packet_budget_bytes",
            "payload budget",
            format!("{budget} B"),
            json!(budget),
            "udp_buffer_size - headers",
        ),
        count("alives_per_packet", "alive messages per packet", fit(alive), alive),
        count("suspects_per_packet", "suspect/dead per packet", fit(suspect), suspect),
    ];
    if config.gossip_interval > 0 {
        let rate = f64::from(config.gossip_nodes) * SECOND as f64 / config.gossip_interval as f64;
        rows.push(measure_row(
            "gossip_packets_per_second",
            "max gossip packet rate",
            rate,
            Unit::PacketsPerSecond,
            "gossip_nodes / gossip_interval",
        ));
    }
    rows
}

/// A typical ping sequence number.
const TYPICAL_SEQ_NO: u32 = 1000;

fn load(config: &Config, n: u32, address_bytes: u8, meta_bytes: u16, name_bytes: u32) -> Vec<Row> {
    let mut rows = Vec::new();
    if config.probe_interval > 0 {
        // The fraction of ticks that send a probe. A tick checks at most as many entries as the
        // member list has, and in a small cluster the node itself and the wraparound can use them
        // all up.
        let probing_share = match n {
            0 | 1 => 0.0,
            2 => 4.0 / 7.0,
            3 => 18.0 / 19.0,
            _ => 1.0,
        };
        let probes = probing_share * SECOND as f64 / config.probe_interval as f64;
        let ping = len::ping_len(TYPICAL_SEQ_NO, address_bytes, name_bytes, name_bytes);
        let ping = config.packet_len(ping, false);
        let coordinates = config.serf.is_some_and(|s| s.has_coordinates(config.quirks.dead_config));
        let payload = if coordinates { COORDINATE } else { 0 };
        let ack = config.packet_len(len::ack_len(TYPICAL_SEQ_NO, payload), false);
        let sent = probes * f64::from(ping + ack);
        rows.push(measure_row(
            "packets_per_second",
            "probe packets",
            2.0 * probes,
            Unit::PacketsPerSecond,
            "ping + ack per probe_interval",
        ));
        rows.push(measure_row(
            "probe_bytes_per_second",
            "probe bandwidth",
            sent,
            Unit::BytesPerSecond,
            &format!("payload: ping {ping} B, ack {ack} B"),
        ));
    }
    let state = state_len(config, n, address_bytes, meta_bytes, name_bytes);
    if config.push_pull_interval > 0 {
        let period = config.push_pull_interval * push_pull_scale(n);
        rows.push(duration_row(
            "push_pull_period_ns",
            "push/pull interval",
            period,
            "push_pull_interval, scaled by N",
        ));
        rows.push(row(
            "state_bytes",
            "push/pull state size",
            human(state as f64, Unit::Bytes),
            json!(state),
            match (&config.serf, &config.app) {
                (Some(_), _) => "one entry per member + Serf state",
                (_, Some(app)) if app::state_len(app, n) > 0 => "two entries per member",
                _ => "one entry per member",
            },
        ));
        let lists = if n > 1 { 2.0 } else { 0.0 };
        let sent = lists * state as f64 * SECOND as f64 / period as f64;
        let (key, label) = ("push_pull_bytes_per_second", "push/pull bandwidth");
        rows.push(measure_row(
            key,
            label,
            sent,
            Unit::BytesPerSecond,
            "2 x state size per interval",
        ));
    }
    if let Some(app) = &config.app {
        rows.extend(app::rows(config, app, n, state));
    }
    rows
}

/// Returns the size in bytes of the state that a node sends in a push/pull sync: its member list
/// plus any Serf or application state.
fn state_len(config: &Config, n: u32, address_bytes: u8, meta_bytes: u16, name_bytes: u32) -> u64 {
    let mut interner = Interner::new(address_bytes);
    let width = name_bytes as usize;
    for i in 0..n {
        // Use typical names: a common prefix and a number.
        let digits = format!("{i:05}");
        let prefix = &"node-node-node-node-"[..width.saturating_sub(digits.len()).min(20)];
        let text = format!("{prefix}{digits:0>w$}", w = width.saturating_sub(prefix.len()));
        let member = interner.add_member(&text);
        let attributes = Attributes {
            address: AddressId(i),
            meta: interner.new_meta(meta_bytes),
            meta_len: meta_bytes,
            protocol: config.protocol_version,
        };
        let attributes = interner.intern_attributes(attributes);
        interner.intern_state(MemberState {
            member,
            status: Status::Alive,
            incarnation: 1,
            attributes,
        });
    }
    let mut sizes = sizes::Sizes::default();
    let attributes = wavetank::protocol::member::AttributesId(0);
    let state =
        MemberState { member: MemberId(0), status: Status::Alive, incarnation: 1, attributes };
    let entries = u64::from(n) * u64::from(sizes.state_entry(&interner, state));
    let serf_state = config.serf.map(|serf| serf_state(&serf, n, name_bytes));
    let contents =
        sizes::Contents { interner: &interner, delegates: &serf_layer::Shared::default() };
    let mut app_state = config.app.map_or(0, |app| app::state_len(&app, n));
    if config.app.is_some_and(|app| app.kind == Kind::Ring) {
        // Ring tokens are random bytes, which grow when compressed.
        let sample = app_state.clamp(1, 1 << 16);
        app_state = app_state * u64::from(sizes.random_bytes(config, sample as u32)) / sample;
    }
    sizes.state(contents, config, n, entries, serf_state.as_ref()) + app_state
}

/// Returns Serf's part of the push/pull state, for a cluster whose nodes joined one by one and sent
/// no events.
fn serf_state(serf: &serf_layer::Config, n: u32, name_bytes: u32) -> StateLen {
    let member_bytes =
        (0..n).map(|member| u64::from(status_entry(name_bytes, member.into()))).sum();
    StateLen {
        members: n,
        member_bytes,
        event_buffer: serf.event_buffer,
        clock: n.into(),
        event_clock: 1,
        query_clock: 1,
        ..StateLen::default()
    }
}

fn convergence_curve(curve: &ConvergenceFormula) -> Vec<Row> {
    let shares = [(0.5, "50%"), (0.9, "90%"), (0.99, "99%"), (0.999, "99.9%"), (0.9999, "99.99%")];
    let times: Vec<Nanos> =
        shares.iter().map(|(share, _)| curve.time(*share).max(0.0) as Nanos).collect();
    let rows = shares.iter().zip(&times).enumerate().map(|(i, ((_, name), &after))| {
        let label =
            if i == 0 { format!("time to reach {name} of nodes") } else { format!("  {name}") };
        let formula = if i == 0 { "ignores latency and limits" } else { "" };
        row("old_curve_ns", &label, duration(after), json!(times), formula)
    });
    rows.collect()
}

/// The cluster sizes in the table, chosen around the points where the formulas step.
const TABLE_SIZES: [u32; 9] = [3, 4, 10, 30, 100, 300, 1_000, 10_000, 100_000];

/// Returns the scenario's values at other cluster sizes, as a table and as JSON. `plan` is the
/// scenario's plan at its own size.
pub fn at_other_sizes(scenario: &Scenario, plan: &Plan) -> (Table, Vec<Value>) {
    let head = [">nodes", ">retransmits", ">send time", ">suspicion min", ">max", ">push/pull"];
    let (mut rows, mut values) = (Vec::<Vec<Cell>>::new(), Vec::new());
    for n in TABLE_SIZES {
        // Some settings depend on the size. With overrides, the scenario may be valid only at its
        // own size.
        let resized = scenario.clone().nodes(n).check().ok();
        let config = resized.as_ref().map_or(plan, |checked| &checked.plan).cluster.config(Slot(0));
        let limits = suspicion_limits(config, n);
        let copies = retransmit_limit(config.retransmit_mult, n);
        let sent = time_to_send_all(config, n);
        let max = limits.longest();
        let period = config.push_pull_interval * push_pull_scale(n);
        let period = Some(period).filter(|period| *period > 0);
        let times = [sent, Some(limits.min), Some(max), period]
            .map(|time| time.map_or_else(|| "-".to_owned(), duration));
        let row = [n.to_string(), copies.to_string()].into_iter().chain(times);
        rows.push(row.map(Cell::from).collect());
        values.push(json!({
            "nodes": n, "retransmit_limit": copies, "ticks_ns": sent, "suspicion_min_ns": limits.min,
            "suspicion_max_ns": max, "confirmations": limits.expected, "push_pull_period_ns": period,
        }));
    }
    (Table::new(&head, rows), values)
}
