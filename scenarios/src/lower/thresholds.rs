//! Reads the `thresholds` section.

use wavetank_protocol::rng::Probability;
use wavetank_sim_core::{
    metrics::{self, METRICS, Metric, Topic, metric, suggestion},
    net::mean_loss,
    plan::{Action, Cluster, Entry, PathFault, SerfAction, Transport},
    threshold::Threshold,
};

use super::actions::Deferred;
use crate::{read::Value, resolved::ResolvedValue, spell, yaml::NodeKind};

/// Reads the section, and warns about metrics for which no timeline event produces samples.
/// Without `entries`, the timeline is unknown.
pub(crate) fn read(
    section: &Value<'_>,
    cluster: Option<&Cluster>,
    entries: Option<&[(Entry, Deferred)]>,
) -> (Vec<Threshold>, Vec<(String, ResolvedValue)>) {
    let mut thresholds = Vec::new();
    let mut resolved_items = Vec::new();
    if !matches!(section.node.kind, NodeKind::Map(_)) {
        section.expected::<()>("a map such as `detection.all: [\"p99 < 20s\"]`");
    }
    for pair in section.node.pairs() {
        let value = section.value_of(pair);
        let key = value.with_span(pair.key_span);
        let name = pair.key.as_str();
        let Some(metric) = metric(name) else {
            report_unknown_metric(&key, name);
            continue;
        };
        if metric.topic == Topic::Coordinates && cluster.is_some_and(|cluster| !cluster.coordinates)
        {
            let message = "this metric requires network coordinates";
            key.error(message, "set `coordinates: true` under `cluster`");
            continue;
        }
        if let Some((what, gives)) = sample_source(metric)
            && entries.is_some_and(|all| !all.iter().any(|(entry, _)| gives(entry)))
        {
            let message = format!("no timeline event produces samples for `{name}`");
            key.warn(message, format!("add {what} to the timeline"));
        }
        let mut written = Vec::new();
        for item in value.one_or_more() {
            let Some(expression) = item.node.text() else {
                item.expected::<()>("an expression such as `\"p99 < 20s\"`");
                continue;
            };
            match Threshold::parse(name, expression) {
                Ok(threshold) => {
                    written.push(ResolvedValue::Text(threshold.expression.clone()));
                    thresholds.push(threshold);
                }
                // The error names the metric itself.
                Err(error) => Value { path: String::new(), ..item }.error(error, ""),
            }
        }
        resolved_items.push((name.to_owned(), ResolvedValue::List(written)));
    }
    (thresholds, resolved_items)
}

fn report_unknown_metric(key: &Value<'_>, name: &str) {
    let near = suggestion(name);
    let family = name.split('.').next();
    let relatives: Vec<&str> =
        METRICS.iter().map(|m| m.name).filter(|m| m.split('.').next() == family).collect();
    let help = match (&near, relatives.is_empty()) {
        (Some(near), true) => return key.error("unknown metric", near),
        (None, true) => {
            format!(
                "run `wavetank metrics` to list all metrics; examples: {}",
                spell::list(METRICS.iter().map(|m| m.name).step_by(6))
            )
        }
        (_, false) => format!("related metrics: {}", spell::list(relatives)),
    };
    key.error_with_help("unknown metric", near.unwrap_or_default(), help);
}

/// A description of the events that produce a metric's samples, and a predicate that matches them.
type SampleSource = (&'static str, fn(&Entry) -> bool);

/// Returns the events that produce a metric's samples, or `None` if any run can produce them.
fn sample_source(metric: &Metric) -> Option<SampleSource> {
    let crashes = |e: &Entry| {
        matches!(e.action, Action::Crash { .. } | Action::RollingReplace { leave: false, .. })
    };
    let leaves = |e: &Entry| match e.action {
        Action::Leave { .. } | Action::Scale { .. } => true,
        Action::RollingRestart { leave, .. } | Action::RollingReplace { leave, .. } => leave,
        _ => false,
    };
    let changes = |e: &Entry| {
        e.action.restart().is_some()
            || matches!(
                e.action,
                Action::Update { .. }
                    | Action::Join { .. }
                    | Action::RollingReplace { .. }
                    | Action::Leave { .. }
                    | Action::Scale { .. }
                    | Action::SetConfig { live: false, .. }
                    | Action::Serf { what: SerfAction::SetTags { .. }, .. }
            )
    };
    let events =
        |e: &Entry| matches!(e.action, Action::Serf { what: SerfAction::UserEvent { .. }, .. });
    let queries = |e: &Entry| matches!(e.action, Action::Serf { what: SerfAction::Query(_), .. });
    // Any event that can partition the cluster and then heal it.
    let heals = |e: &Entry| match &e.action {
        Action::SetConfig { .. } => true,
        Action::Partition { .. } | Action::BadAddress { .. } => e.duration.is_some(),
        Action::Block { transport, .. } => {
            e.duration.is_some() && *transport != Some(Transport::Tcp)
        }
        Action::Fault { fault: PathFault::Loss(loss), .. } => {
            e.duration.is_some() && mean_loss(loss) >= 1.0
        }
        Action::Fault { fault: PathFault::Corrupt(corrupt), .. } => {
            e.duration.is_some() && corrupt.probability == Probability::ONE
        }
        _ => false,
    };
    Some(match metric.topic {
        Topic::Detection => ("a `crash`", crashes),
        Topic::Dissemination => ("an `update`", changes),
        Topic::EventDelivery | Topic::MissedEvents => ("a `user-event`", events),
        Topic::QueryDelivery | Topic::QueryReplies | Topic::MissedQueries => ("a `query`", queries),
        _ if metric == &metrics::HEAL => ("a `partition` with `for`", heals),
        _ if [&metrics::LEAVE_TIME, &metrics::LEFT_AS_FAILED].contains(&metric) => {
            ("a `leave`", leaves)
        }
        _ => return None,
    })
}
