//! The section `network`: latency, loss and other properties of the path between any two nodes,
//! links that differ, streams.

use wavetank_protocol::rng::Probability;
use wavetank_sim_core::plan::{
    Action, CorrelatedProbability, Entry, Latency, LatencyShape, Link, LinkSpec, Loss, Network,
    PathFault, SlotSet, StreamSettings,
};

use super::{
    faults::{self, BANDWIDTH, DELAY, LOSS, PROBABILITY, REORDER},
    selector::SelectorScope,
    verbs::Deferred,
};
use crate::{
    keys::{DURATION, FIXED_SELECTOR, Key, Keys, ValueType, keys},
    read::{Duration, Fields, Scalar, Share, Value},
    resolved::ResolvedValue,
    units,
    yaml::NodeKind,
};

/// One-way latency between any two nodes, in nanoseconds, if the file gives none: one data centre.
const DEFAULT_LATENCY: u64 = 500_000;
/// What `between` takes, for messages.
const PAIR: &str = "two selectors such as `[{zone: east}, {zone: west}]`";
/// Largest number of links.
const MAX_LINKS: usize = 4096;
/// Largest number of points in a table of latencies.
const MAX_POINTS: usize = 100_000;

/// The path between any two nodes in a scenario without a section `network`.
fn default_link() -> LinkSpec {
    LinkSpec {
        latency: Latency { min: DEFAULT_LATENCY, shape: LatencyShape::Fixed(DEFAULT_LATENCY) },
        loss: Loss::None,
        duplicate: CorrelatedProbability::default(),
        corrupt: CorrelatedProbability::default(),
        reorder: None,
        delay: None,
        bandwidth: None,
        mtu: None,
    }
}

/// The properties of a path, which the network has and a link may replace.
const LINK_VALUES: &[Key] = keys! {
    "latency" default "500us": ValueType::Definition("latency"), "one way";
    "loss" default "0%": ValueType::ShortOrMap(&[PROBABILITY, LOSS]), "for each datagram and direction";
    "duplicate" otherwise "none": ValueType::ShortOrMap(&[PROBABILITY]), "datagrams that arrive twice";
    "corrupt" otherwise "none": ValueType::ShortOrMap(&[PROBABILITY]), "datagrams that are corrupted, which the receiver drops";
    "reorder" otherwise "none": ValueType::ShortOrMap(&[PROBABILITY, REORDER]), "datagrams that overtake others";
    "delay" otherwise "none": ValueType::ShortOrMap(&[DELAY]), "added to the latency, with correlated jitter";
    "bandwidth" otherwise "none": ValueType::ShortOrMap(&[BANDWIDTH]), "a rate limit with a queue before it";
    "mtu" otherwise "none": ValueType::Number(68, 1 << 30), "largest payload in bytes that is not fragmented";
};

pub(crate) const ENDPOINTS: &[Key] = keys! {
    "between": ValueType::Definition("pair"), "two sets, both ways";
    "from": FIXED_SELECTOR, "one way, from these";
    "to": FIXED_SELECTOR, "one way, to these";
};

pub(crate) const NETWORK: Keys = &[
    LINK_VALUES,
    keys! {
        "links" otherwise "none": ValueType::Maps(&[ENDPOINTS, LINK_VALUES]), "values that differ between two sets of nodes";
        "streams": ValueType::Map(&[STREAMS]), "the reliable plane, where a loss is a retransmission";
    },
];

pub(crate) const STREAMS: &[Key] = keys! {
    "loss" otherwise "same": ValueType::Definition("stream-loss"), "`same` as datagrams have it, or a share of its own";
    "syn_rto" default "1s": DURATION, "first retransmission of a connection attempt; it doubles each time";
    "rto_min" default "200ms": DURATION, "first retransmission of data; it doubles each time";
};

pub(crate) const LATENCY: &[Key] = keys! {
    "distribution": ValueType::WordOrKey(&["uniform", "normal", "lognormal", "pareto", "exponential", "table"]), "its shape";
    "min" default "100us": DURATION, "the least latency, never 0; of pareto the scale";
    "max" required "2ms": DURATION, "the greatest, of uniform";
    "mean" required "1ms": DURATION, "of normal and exponential";
    "sd" required "200us": DURATION, "standard deviation, of normal";
    "median" required "1ms": DURATION, "of lognormal";
    "p99" required "5ms": DURATION, "99th percentile, of lognormal";
    "shape" required "2.0": ValueType::Definition("exponent"), "tail exponent, of pareto";
    "points" required "[[50%, 1ms], [100%, 5ms]]": ValueType::Definition("points"), "of table: shares at or below, and values";
    "file": ValueType::Text(""), "the same table from a file of two columns, in the scenario's folder or below; `#` begins a comment";
};

/// Reads the section; if it is missing, all its keys have their defaults.
pub(crate) fn read(fields: &mut Fields<'_>, scope: &SelectorScope<'_>) -> Network {
    let mut default = default_link();
    read_link_values(fields, &mut default, true);
    let links = fields.value("links").map(|list| {
        let links = list.items("a list of links");
        if links.len() > MAX_LINKS {
            list.error(format!("more than {MAX_LINKS} links"), "");
        }
        let read = |(i, node)| link(&list.item(i, node), &default, scope);
        links.iter().take(MAX_LINKS).enumerate().filter_map(read).unzip()
    });
    let (links, resolved_items) = links.unwrap_or_default();
    fields.put("links", ResolvedValue::List(resolved_items));
    Network { default, links, streams: fields.map("streams", streams) }
}

/// Warns of values that change nothing: of reordering if every path takes all datagrams the same
/// time, as then none overtakes another, and of an `mtu` if no path loses a fragment.
pub(crate) fn warn_ineffective_values(
    scenario: &Fields<'_>,
    network: &Network,
    timeline: &[(Entry, Deferred)],
) {
    let paths = || network.links.iter().map(|link| &link.spec).chain([&network.default]);
    let faults = || {
        timeline.iter().filter_map(|(entry, _)| match &entry.action {
            Action::Fault { fault, .. } => Some(fault),
            _ => None,
        })
    };
    let varies = |path: &LinkSpec| {
        path.delay.is_some() || !matches!(path.latency.shape, LatencyShape::Fixed(_))
    };
    if !paths().any(varies) && !faults().any(|fault| matches!(fault, PathFault::Delay(_))) {
        let help = "give `network` a latency that varies: \
                    `latency: {lognormal, median: 500us, p99: 2ms}`";
        let message = "no datagram overtakes another, since all take the same time";
        warn_everywhere(scenario, "reorder", message, help);
    }
    let loses = |path: &LinkSpec| {
        path.loss != Loss::None
            || path.corrupt != CorrelatedProbability::default()
            || path.bandwidth.is_some()
    };
    let is_loss = |fault: &PathFault| {
        matches!(fault, PathFault::Loss(_) | PathFault::Corrupt(_) | PathFault::Bandwidth(_))
    };
    if !paths().any(loses) && !faults().any(is_loss) {
        let help = "add a `loss`, which each fragment meets; a path that drops large datagrams and \
                    no others is not simulated";
        let message = "larger datagrams are fragmented, and no fragment is lost";
        warn_everywhere(scenario, "mtu", message, help);
    }
}

/// Warns of a key wherever the network, its links or the timeline have it.
fn warn_everywhere(scenario: &Fields<'_>, key: &str, message: &str, help: &str) {
    let network = scenario.at("network");
    let links = network.node.pair("links").map(|links| network.value_of(links));
    let mut places = vec![network];
    for list in links.into_iter().chain([scenario.at("timeline")]) {
        places.extend(list.node.children().enumerate().map(|(i, item)| list.item(i, item)));
    }
    for place in places {
        if let Some(pair) = place.node.pair(key) {
            place.value_of(pair).warn(message, help);
        }
    }
}

/// Reads [`LINK_VALUES`]. `is_default`: they are the network's own, not a link's. Latency and loss
/// of the network are always written out.
fn read_link_values(fields: &mut Fields<'_>, spec: &mut LinkSpec, is_default: bool) {
    if let Some(latency) = fields.read("latency", latency) {
        spec.latency = latency;
    } else if is_default {
        fields.put("latency", Duration(DEFAULT_LATENCY).resolved());
    }
    if let Some(loss) = fields.short_or_map("loss", faults::loss) {
        spec.loss = loss;
    } else if is_default {
        fields.put("loss", Share(0.0).resolved());
    }
    for (key, probability) in [("duplicate", &mut spec.duplicate), ("corrupt", &mut spec.corrupt)] {
        *probability =
            fields.short_or_map(key, faults::correlated_probability).unwrap_or(*probability);
    }
    spec.reorder = fields.short_or_map("reorder", faults::reorder).or(spec.reorder.take());
    spec.delay = fields.short_or_map("delay", faults::delay).or(spec.delay.take());
    let bandwidth = fields.short_or_map("bandwidth", faults::bandwidth).flatten();
    spec.bandwidth = bandwidth.or(spec.bandwidth.take());
    spec.mtu = fields.optional::<u64>("mtu").map(|bytes| bytes as u32).or(spec.mtu);
}

fn link(
    value: &Value<'_>,
    default: &LinkSpec,
    scope: &SelectorScope<'_>,
) -> Option<(Link, ResolvedValue)> {
    let what = "a link such as `{between: [...], latency: 5ms}`";
    let mut fields = value.fields(&[ENDPOINTS, LINK_VALUES], what)?;
    let ends = endpoints(&mut fields, scope);
    let without_values = fields.resolved.len();
    let mut values = default.clone();
    read_link_values(&mut fields, &mut values, false);
    let replaces_nothing = fields.resolved.len() == without_values;
    let errors_before = value.cx.error_count();
    let resolved = fields.close();
    if replaces_nothing && errors_before == value.cx.error_count() && ends.is_some() {
        value.error("the link replaces nothing", "give it `latency`, `loss` or the like");
    }
    let (from, to, both) = ends?;
    Some((Link { from, to, both, spec: values }, resolved))
}

/// The two ends of a link, and whether it leads both ways: `between` does, `from` and `to` do not.
fn endpoints(
    fields: &mut Fields<'_>,
    scope: &SelectorScope<'_>,
) -> Option<(SlotSet, SlotSet, bool)> {
    match ["between", "from", "to"].map(|key| fields.value(key)) {
        [Some(_), None, None] => {
            let ends =
                fields.read("between", |ends| endpoint_pair(ends, |end| scope.read_fixed(end)));
            ends.map(|[one, other]| (one, other, true))
        }
        [None, Some(_), Some(_)] => {
            let [from, to] =
                ["from", "to"].map(|key| fields.read(key, |end| scope.read_fixed(end)));
            Some((from?, to?, false))
        }
        [Some(between), ..] => {
            fields.conflict(between.span, "either `between`, or `from` and `to`")
        }
        _ => {
            let help = "add `between: [{group: a}, {group: b}]`, or `from` and `to` for one way";
            fields.whole.error_with_help("a link needs its two ends", "", help);
            None
        }
    }
}

/// Both ends of `between`.
pub(crate) fn endpoint_pair<T>(
    value: &Value<'_>,
    mut read: impl FnMut(&Value<'_>) -> Option<(T, ResolvedValue)>,
) -> Option<([T; 2], ResolvedValue)> {
    let NodeKind::List(ends) = &value.node.kind else {
        return value.expected(PAIR);
    };
    let [one, other] = ends.as_slice() else { return value.expected(PAIR) };
    let [one, other] = [one, other].map(|end| read(&value.with(end)));
    let ((one, one_resolved), (other, other_resolved)) = (one?, other?);
    Some(([one, other], ResolvedValue::List(vec![one_resolved, other_resolved])))
}

fn streams(fields: &mut Fields<'_>) -> StreamSettings {
    let loss = fields.value("loss").filter(|loss| loss.node.text() != Some("same"));
    if loss.is_none() {
        fields.put("loss", ResolvedValue::Plain("same".to_owned()));
    }
    let loss = loss.and_then(|_| fields.optional::<Share>("loss"));
    let [syn_rto, rto_min] = ["syn_rto", "rto_min"].map(|key| {
        let Duration(value) = fields.or_default(key);
        if value == 0 {
            let message = "a retransmission time-out cannot be 0";
            fields.at(key).error(message, "write `200ms` or so");
        }
        value.max(1)
    });
    StreamSettings { loss: loss.map(Share::probability), syn_rto, rto_min }
}

/// A one-way latency.
fn latency(value: &Value<'_>) -> Option<(Latency, ResolvedValue)> {
    if !value.is_map() {
        let fixed = Duration::read(value)?;
        let min = check_latency(value, fixed);
        return Some((Latency { min, shape: LatencyShape::Fixed(min) }, fixed.resolved()));
    }
    let errors_before = value.cx.error_count();
    let mut fields = value.fields(&[LATENCY], "a latency")?;
    let distribution = distribution(&mut fields)?;
    let min = fields.or_default("min");
    let min = check_latency(&fields.at("min"), min);
    let mut time = |key| fields.required(key).unwrap_or(Duration(0)).0;
    let shape = match distribution {
        "uniform" => LatencyShape::Uniform { min, max: time("max") },
        "normal" => LatencyShape::Normal { mean: time("mean"), sd: time("sd") },
        "lognormal" => LatencyShape::LogNormal { median: time("median"), p99: time("p99") },
        "pareto" => LatencyShape::Pareto { scale: min, shape: exponent(&mut fields) },
        "exponential" => LatencyShape::Exponential { mean: time("mean") },
        _ => LatencyShape::Table(table(&mut fields)?),
    };
    if value.cx.error_count() == errors_before {
        check_shape(&fields, min, &shape);
    }
    let resolved = fields.close();
    (value.cx.error_count() == errors_before).then_some((Latency { min, shape }, resolved))
}

/// Reports a latency of 0.
fn check_latency(value: &Value<'_>, Duration(latency): Duration) -> u64 {
    if latency == 0 {
        value.error("a latency is never 0", "write `100us` or so");
    }
    latency
}

/// The word for the distribution; with `file` it is `table`.
fn distribution(fields: &mut Fields<'_>) -> Option<&'static str> {
    let (errors_before, file) = (fields.whole.cx.error_count(), fields.has("file"));
    let distribution = fields.word_or_key("distribution");
    if fields.whole.cx.error_count() > errors_before {
        return None;
    }
    if distribution.is_none() && file {
        fields.put("distribution", ResolvedValue::Plain("table".to_owned()));
        return Some("table");
    }
    if distribution.is_none() {
        let help = "add `distribution: lognormal` (or uniform, normal, pareto, exponential, table)";
        fields.whole.error_with_help("`distribution` is missing", "", help);
    }
    distribution
}

fn exponent(fields: &mut Fields<'_>) -> f64 {
    let Some(value) = fields.required_value("shape") else { return 1.0 };
    let text = value.node.text().unwrap_or_default();
    let plain = !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit() || b == b'.');
    let exponent = text.parse::<f64>().ok().filter(|n| plain && (0.1..=1000.0).contains(n));
    let Some(exponent) = exponent else {
        return value.expected("a number from 0.1 to 1000, such as `2.0`").unwrap_or(1.0);
    };
    fields.put("shape", ResolvedValue::Plain(format!("{exponent:?}")));
    exponent
}

/// Reports parameters that contradict each other.
fn check_shape(fields: &Fields<'_>, min: u64, shape: &LatencyShape) {
    let (key, message) = match *shape {
        LatencyShape::Uniform { max, .. } if max < min => ("max", "`max` is below `min`"),
        LatencyShape::LogNormal { median, p99 } if p99 < median => {
            ("p99", "`p99` is below `median`")
        }
        LatencyShape::LogNormal { median, .. } if median < min => {
            ("median", "`median` is below `min`")
        }
        LatencyShape::Normal { mean, .. } | LatencyShape::Exponential { mean } if mean < min => {
            ("mean", "`mean` is below `min`")
        }
        _ => return,
    };
    let label = format!("`min` is {}", units::write_duration(min));
    let label = if key == "p99" { "" } else { &label };
    fields.whole.with_span(fields.at(key).span).error(message, label);
}

/// A measured table, from `points` or from a file of two columns.
fn table(fields: &mut Fields<'_>) -> Option<Vec<(Probability, u64)>> {
    let (rows, value) = match (fields.value("points"), fields.value("file")) {
        (Some(points), None) => (inline_points(&points)?, points),
        (None, Some(file)) => (points_from_file(&file)?, file),
        (Some(_), Some(file)) => return fields.conflict(file.span, "either `points` or `file`"),
        (None, None) => {
            fields.missing("points");
            return None;
        }
    };
    if !rows.windows(2).all(|w| w[0].0 < w[1].0 && w[0].1 <= w[1].1) {
        return value.reject("the table's shares and durations must rise", "sort the points");
    }
    if rows.last().is_none_or(|last| last.0 != 1.0) {
        let message = "the table's last share must be 100%";
        return value.reject(message, "add a point `[100%, ...]`");
    }
    if rows.len() > MAX_POINTS {
        return value.reject("too many points", format!("at most {MAX_POINTS}"));
    }
    let resolved = rows
        .iter()
        .map(|&(s, t)| ResolvedValue::List(vec![Share(s).resolved(), Duration(t).resolved()]));
    fields.put("points", ResolvedValue::List(resolved.collect()));
    Some(rows.into_iter().map(|(s, t)| (Share(s).probability(), t)).collect())
}

fn inline_points(value: &Value<'_>) -> Option<Vec<(f64, u64)>> {
    let errors_before = value.cx.error_count();
    let mut rows = Vec::new();
    for item in value.items("a list such as `[[50%, 1ms], [100%, 5ms]]`") {
        let item = value.with(item);
        if let NodeKind::List(cells) = &item.node.kind
            && let [share, time] = cells.as_slice()
        {
            let cells = (Share::read(&value.with(share)), Duration::read(&value.with(time)));
            rows.extend(cells.0.zip(cells.1).map(|(share, time)| (share.0, time.0)));
        } else {
            item.expected::<()>("a point such as `[50%, 1ms]`");
        }
    }
    (value.cx.error_count() == errors_before).then_some(rows)
}

fn points_from_file(value: &Value<'_>) -> Option<Vec<(f64, u64)>> {
    let name = String::read(value)?;
    let Some(files) = value.cx.files else {
        return value.reject("no files can be read here", "write the table as `points`");
    };
    let text = match files(&name) {
        Ok(text) => text,
        Err(error) => {
            let message = format!("cannot read the file: {error}");
            return value.reject(message, "the name is relative to the scenario's folder");
        }
    };
    let mut rows = Vec::new();
    for (i, line) in text.lines().enumerate() {
        let line = line.split('#').next().unwrap_or_default();
        let cells = line.split(|c: char| c == ',' || c == ';' || c.is_whitespace());
        let cells: Vec<&str> = cells.filter(|cell| !cell.is_empty()).collect();
        let row = match cells[..] {
            [] => continue,
            [share, time] => units::share(share).ok().zip(units::duration(time).ok()),
            _ => None,
        };
        let Some(row) = row else {
            let message = format!("line {} of the file is no point", i + 1);
            return value.reject(message, "two columns such as `50% 1ms`");
        };
        rows.push(row);
    }
    Some(rows)
}
