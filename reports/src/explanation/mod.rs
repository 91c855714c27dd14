//! Explanations of problems: the cause, the chain of events, and the changes that would help.
//!
//! The `wavetank` crate finds them. This module holds the results and renders them.

mod diagram;
mod text;

use serde::Serialize;
use serde_json::{Map, Value};
use wavetank_sim_core::sanitize::sanitize_json;

pub use text::list;

/// The schema identifier of the JSON output.
pub const SCHEMA: &str = "wavetank.explain/1";

/// Something that went wrong, or took time, in one run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// The seed of the run.
    pub seed: u64,
    /// The metric that counts or measures the problem.
    pub metric: &'static str,
    /// The kind of problem, such as `false positive`.
    pub kind: &'static str,
    /// The affected node, or an instance such as `web on node-3`. May be empty.
    pub subject: String,
    /// Some of the nodes that observed the problem or were involved in it.
    pub observers: Vec<String>,
    /// The timeline occurrence that the problem belongs to, or empty.
    #[serde(rename = "event")]
    pub occurrence: String,
    /// When the problem began.
    pub from_ns: u64,
    /// When the problem ended, or `None` if it lasted until the end of the run.
    pub until_ns: Option<u64>,
    /// Whether this is only a measurement, and not in the [list of problems](crate::Report::problems).
    pub is_symptom: bool,
    /// Whether this symptom is an ordinary delay, which matters only if a threshold says so.
    pub is_routine: bool,
    /// Whether the run only counts such problems, so that the subject and the times are unknown.
    pub is_only_counted: bool,
    /// The details of a period in which a health check failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<FailedCheck>,
}

/// The details of a period in which a health check failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct FailedCheck {
    /// The immediate reason, such as `no quorum`.
    pub reason: &'static str,
    /// The time that the protocol's timers need to repair such a failure.
    pub deadline_ns: u64,
    /// The number of nodes involved. [`Problem::observers`] names some of them.
    pub nodes: u64,
    /// A symptom in the same period whose cause can be traced.
    pub symptom: Option<Box<Problem>>,
}

/// One event in the chain that led to a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Step {
    /// The simulated time.
    pub time_ns: u64,
    /// The node where it happened. Empty for a timeline event.
    pub node: String,
    /// What happened, as a sentence without a subject or a final period.
    pub text: String,
    /// The message, if the event is one that `node` sent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub message: Option<Message>,
    /// Keys and values of the event's line in the run's trace.
    pub trace: Map<String, Value>,
}

/// A message between two nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Message {
    /// The recipient.
    pub to: String,
    /// Whether the recipient's process got the message.
    pub arrived: bool,
}

/// The cause of a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// The cause's name in `docs/how-to/explain.md`, such as `packet loss`.
    pub name: &'static str,
    /// The ID of the responsible timeline event, if there is one.
    pub event: Option<String>,
    /// One sentence that names the responsible fault or setting, without a final period.
    pub sentence: String,
}

/// An event, option or setting that a problem needs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Trigger {
    /// Its path for `--set`, such as `timeline.gc` or `network.loss`.
    pub path: String,
    /// Its value, or the action and time of an event. May be empty.
    pub value: String,
    /// The number of runs without it that had the problem, and the number of all such runs.
    pub without: [usize; 2],
    /// Whether the problem is significantly rarer without it.
    pub is_confirmed: bool,
}

/// Triggers that together produce a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct TriggerSet {
    /// The triggers. Empty if the problem also occurs without events and with default settings.
    pub triggers: Vec<Trigger>,
    /// The cause of the problem with only these triggers.
    pub cause: Finding,
}

/// What experiments have shown about a problem.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Proof {
    /// The kind of problem or symptom that the experiments looked for.
    pub kind: &'static str,
    /// The number of unchanged runs on fresh seeds that had it, and the number of all such runs.
    pub reproduced: [usize; 2],
    /// The sets of triggers. Each is sufficient.
    pub sets: Vec<TriggerSet>,
    /// Whether the search ended within its budget.
    pub is_complete: bool,
    /// Whether a complete search may have left out sufficient sets.
    pub may_have_more: bool,
    /// The seed of the chain of events, if it comes from a run with only the first set of triggers.
    pub reduced_seed: Option<u64>,
}

impl Proof {
    /// Returns whether the experiments have confirmed the first set of triggers.
    pub fn is_confirmed(&self) -> bool {
        let first = self.sets.first().filter(|set| !set.triggers.is_empty());
        first.is_some_and(|set| set.triggers.iter().all(|one| one.is_confirmed))
    }
}

/// An operator action that makes a problem significantly smaller.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Remedy {
    /// The overrides, each as `PATH=VALUE` for `--set` or `--with`.
    pub settings: Vec<String>,
    /// The operator's command as a timeline event, if the remedy is one.
    pub event: Option<String>,
    /// The number of runs with the problem, without and with the remedy.
    pub runs: [usize; 2],
    /// The fraction of the problem's total duration, or else of its count, that remains.
    pub remainder: f64,
    /// The largest clear regression of another metric, and the worst possible problem.
    pub cost: Option<String>,
    /// Whether the budget sufficed for all standard conditions.
    pub is_guarded: bool,
}

/// The results of testing remedies.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Remedies {
    /// The number of fresh seeds.
    pub seeds: usize,
    /// Up to three remedies, the most helpful first.
    pub changes: Vec<Remedy>,
    /// The number of candidates that did not help or caused another problem.
    pub rejected: usize,
    /// The names of these candidates.
    pub rejected_names: Vec<String>,
    /// The number of candidates for which the budget or the seeds did not suffice.
    pub untested: usize,
    /// Whether [`Remedy::remainder`] refers to a count, and not to a duration.
    pub is_counted: bool,
}

impl Remedies {
    /// Records a candidate that did not help or caused another problem.
    pub fn reject(&mut self, remedy: &Remedy) {
        self.rejected += 1;
        let name = remedy.action().map_or_else(|| remedy.change(), str::to_owned);
        if !self.rejected_names.contains(&name) {
            self.rejected_names.push(name);
        }
    }
}

/// The explanation of one problem.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Explanation {
    /// The scenario's name.
    pub scenario: String,
    /// The problem.
    pub problem: Problem,
    /// The cause.
    pub cause: Finding,
    /// The results of experiments, if there were any.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub proof: Option<Proof>,
    /// The chain of events, in time order.
    pub chain: Vec<Step>,
    /// The changes that the cause suggests, each a list of `PATH=VALUE` overrides.
    pub candidates: Vec<Vec<String>>,
    /// The results of testing these changes, if they were tested.
    pub remedies: Option<Remedies>,
}

/// How often one cause explains one kind of problem.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Share {
    /// The cause, with the sentence of the worst problem that it explains.
    pub cause: Finding,
    /// The fraction of the explained problems, from 0 to 1.
    pub fraction: f64,
    /// The worst problem with this cause.
    pub example: Problem,
}

/// The causes of all problems of one kind.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Causes {
    /// The kind of problem.
    pub kind: &'static str,
    /// The number of problems that the runs list.
    pub problems: usize,
    /// The number of them that were explained. Runs with very many are sampled.
    pub explained: usize,
    /// The causes, the most frequent first.
    pub causes: Vec<Share>,
}

/// The causes of the problems in many runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Breakdown {
    /// The scenario's name.
    pub scenario: String,
    /// The number of runs.
    pub runs: usize,
    /// One entry per kind of problem, the worst kind first.
    pub kinds: Vec<Causes>,
}

/// Renders an [`Explanation`], a [`Breakdown`] or a list of problems as JSON, under `key`.
pub fn json(key: &str, value: &impl Serialize) -> String {
    let document = serde_json::json!({ "schema": SCHEMA, key: value });
    sanitize_json(&format!("{document:#}\n")).into_owned()
}
