//! Reads the `network` section: default path properties, per-link overrides and TCP settings.

use wavetank_protocol::rng::Probability;
use wavetank_sim_core::plan::{
    Action, CorrelatedProbability, Entry, Latency, LatencyShape, Link, LinkSpec, Loss, Network,
    PathFault, SlotSet, StreamSettings,
};

use super::{
    actions::Deferred,
    faults::{self, BANDWIDTH, DELAY, LOSS, PROBABILITY, REORDER},
    selector::SelectorScope,
};
use crate::{
    keys::{DURATION, FIXED_SELECTOR, Key, Keys, ValueType, keys},
    read::{Duration, Fields, Scalar, Share, Value},
    resolved::ResolvedValue,
    units,
    yaml::NodeKind,
};

/// Default one-way latency in nanoseconds, typical of a single datacenter.
const DEFAULT_LATENCY: u64 = 500_000;
/// The expected value of `between`, for error messages.
const PAIR: &str = "two selectors such as `[{zone: east}, {zone: west}]`";
/// Maximum number of links.
const MAX_LINKS: usize = 4096;
/// Maximum number of points in a latency table.
const MAX_POINTS: usize = 100_000;

/// Returns the path properties for a scenario without a `network` section.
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

/// Path properties, which the network defines and links can override.
const LINK_VALUES: &[Key] = keys! {
    "latency" default "500us": ValueType::Definition("latency"), "One-way latency.";
    "loss" default "0%": ValueType::ShortOrMap(&[PROBABILITY, LOSS]), "Packet loss in each direction.";
    "duplicate" otherwise "none": ValueType::ShortOrMap(&[PROBABILITY]), "Probability that a packet arrives twice.";
    "corrupt" otherwise "none": ValueType::ShortOrMap(&[PROBABILITY]), "Probability that a packet is corrupted. The receiver drops it.";
    "reorder" otherwise "none": ValueType::ShortOrMap(&[PROBABILITY, REORDER]), "Probability that a packet overtakes earlier ones.";
    "delay" otherwise "none": ValueType::ShortOrMap(&[DELAY]), "Extra delay on top of `latency`, with optional correlated jitter.";
    "bandwidth" otherwise "none": ValueType::ShortOrMap(&[BANDWIDTH]), "Rate limit with a bounded queue.";
    "mtu" otherwise "none": ValueType::Number(68, 1 << 30), "Largest payload in bytes that is sent without fragmentation.";
};

pub(crate) const ENDPOINTS: &[Key] = keys! {
    "between": ValueType::Definition("pair"), "Two sets of nodes. Applies in both directions.";
    "from": FIXED_SELECTOR, "Senders. Applies in one direction.";
    "to": FIXED_SELECTOR, "Receivers. Applies in one direction.";
};

pub(crate) const NETWORK: Keys = &[
    LINK_VALUES,
    keys! {
        "links" otherwise "none": ValueType::Maps(&[ENDPOINTS, LINK_VALUES]), "Overrides for the paths between two sets of nodes.";
        "streams": ValueType::Map(&[STREAMS]), "TCP behavior. On a TCP connection, loss causes retransmissions.";
    },
];

pub(crate) const STREAMS: &[Key] = keys! {
    "loss" otherwise "same": ValueType::Definition("stream-loss"), "TCP packet loss. `same` uses the UDP loss.";
    "syn_rto" default "1s": DURATION, "Initial SYN retransmission timeout. Doubles with each retry.";
    "rto_min" default "200ms": DURATION, "Initial data retransmission timeout. Doubles with each retry.";
};

pub(crate) const LATENCY: &[Key] = keys! {
    "distribution": ValueType::WordOrKey(&["uniform", "normal", "lognormal", "pareto", "exponential", "table"]), "Latency distribution.";
    "min" default "100us": DURATION, "Minimum latency, greater than 0. Also the scale of `pareto`.";
    "max" required "2ms": DURATION, "Maximum latency, for `uniform`.";
    "mean" required "1ms": DURATION, "Mean, for `normal` and `exponential`.";
    "sd" required "200us": DURATION, "Standard deviation, for `normal`.";
    "median" required "1ms": DURATION, "Median, for `lognormal`.";
    "p99" required "5ms": DURATION, "99th percentile, for `lognormal`.";
    "shape" required "2.0": ValueType::Definition("exponent"), "Tail exponent, for `pareto`.";
    "points" required "[[50%, 1ms], [100%, 5ms]]": ValueType::Definition("points"), "Pairs of percentile and latency, for `table`.";
    "file": ValueType::Text(""), "Two-column file of percentiles and latencies, inside the scenario's directory. `#` starts a comment.";
};

/// Reads the section; if it is missing, all its keys have their defaults.
pub(crate) fn read(fields: &mut Fields<'_>, scope: &SelectorScope<'_>) -> Network {
    let mut default = default_link();
    read_link_values(fields, &mut default, true);
    let links = fields.value("links").map(|list| {
        let links = list.items("a list of links");
        if links.len() > MAX_LINKS {
            list.error(format!("too many links (limit: {MAX_LINKS})"), "");
        }
        let read = |(i, node)| link(&list.item(i, node), &default, scope);
        links.iter().take(MAX_LINKS).enumerate().filter_map(read).unzip()
    });
    let (links, resolved_items) = links.unwrap_or_default();
    fields.put("links", ResolvedValue::List(resolved_items));
    Network { default, links, streams: fields.map("streams", streams) }
}

/// Warns about `reorder` when latency is constant, and about `mtu` when no packets are lost.
/// Neither has an effect in those cases.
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
        let help = "use a variable latency in `network`, such as `latency: {lognormal, median: \
            500us, p99: 2ms}`";
        let message = "`reorder` has no effect because all packets have the same latency";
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
        let help = "add `loss`, which applies to each fragment; paths that drop only large \
            packets are not simulated";
        let message = "`mtu` has no effect because fragments are never lost";
        warn_everywhere(scenario, "mtu", message, help);
    }
}

/// Reports a warning at every use of `key` in the network, its links and the timeline.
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

/// Reads [`LINK_VALUES`] for a link or, if `is_default`, for the network. The network's latency and
/// loss always appear in the resolved scenario.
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
        value.error("link does not override anything", "add a key such as `latency` or `loss`");
    }
    let (from, to, both) = ends?;
    Some((Link { from, to, both, spec: values }, resolved))
}

/// Reads a link's endpoints and whether it is bidirectional (`between`) or one-way (`from`, `to`).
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
            fields.conflict(between.span, "`between` cannot be combined with `from` or `to`")
        }
        _ => {
            let help = "add `between: [{group: a}, {group: b}]`, or both `from` and `to` for a one-way link";
            fields.whole.error_with_help("missing link endpoints", "", help);
            None
        }
    }
}

/// Reads the two selectors in `between`.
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
            let message = "retransmission timeout must be greater than 0";
            fields.at(key).error(message, "use a duration such as `200ms`");
        }
        value.max(1)
    });
    StreamSettings { loss: loss.map(Share::probability), syn_rto, rto_min }
}

/// Reads a one-way latency.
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
        value.error("latency must be greater than 0", "use a duration such as `100us`");
    }
    latency
}

/// Reads the distribution name. `file` implies `table`.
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
        fields.whole.error_with_help("missing required key `distribution`", "", help);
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
        LatencyShape::Uniform { max, .. } if max < min => ("max", "`max` is less than `min`"),
        LatencyShape::LogNormal { median, p99 } if p99 < median => {
            ("p99", "`p99` is less than `median`")
        }
        LatencyShape::LogNormal { median, .. } if median < min => {
            ("median", "`median` is less than `min`")
        }
        LatencyShape::Normal { mean, .. } | LatencyShape::Exponential { mean } if mean < min => {
            ("mean", "`mean` is less than `min`")
        }
        _ => return,
    };
    let label = format!("`min` is {}", units::write_duration(min));
    let label = if key == "p99" { "" } else { &label };
    fields.whole.with_span(fields.at(key).span).error(message, label);
}

/// Reads a latency table from `points` or a two-column file.
fn table(fields: &mut Fields<'_>) -> Option<Vec<(Probability, u64)>> {
    let (rows, value) = match (fields.value("points"), fields.value("file")) {
        (Some(points), None) => (inline_points(&points)?, points),
        (None, Some(file)) => (points_from_file(&file)?, file),
        (Some(_), Some(file)) => {
            return fields.conflict(file.span, "`points` and `file` are mutually exclusive");
        }
        (None, None) => {
            fields.missing("points");
            return None;
        }
    };
    if !rows.windows(2).all(|w| w[0].0 < w[1].0 && w[0].1 <= w[1].1) {
        return value
            .reject("percentiles and latencies must be in ascending order", "sort the points");
    }
    if rows.last().is_none_or(|last| last.0 != 1.0) {
        let message = "the last percentile must be 100%";
        return value.reject(message, "add a point `[100%, ...]`");
    }
    if rows.len() > MAX_POINTS {
        return value.reject("too many points", format!("the limit is {MAX_POINTS}"));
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
        return value.reject("`file` is not available here", "list the values in `points` instead");
    };
    let text = match files(&name) {
        Ok(text) => text,
        Err(error) => {
            let message = format!("cannot read file: {error}");
            return value.reject(message, "paths are relative to the scenario's directory");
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
            let message = format!("invalid point on line {} of the file", i + 1);
            return value.reject(message, "expected two columns, such as `50% 1ms`");
        };
        rows.push(row);
    }
    Some(rows)
}
