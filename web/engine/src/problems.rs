//! Lists the problems of a report and explains them.

use serde_json::{Value, json};
use wavetank::explain::{self, Problem};
use wavetank_scenarios::{CheckedScenario, Overrides, edit, full_path};

/// The maximum number of listed problems of one kind.
const PER_KIND: usize = 3;

/// Returns the worst problems of each kind, with their numbers in `wavetank explain --list`.
pub(crate) fn list(problems: &[Problem]) -> Value {
    let (mut kinds, mut worst) = (Vec::new(), Vec::new());
    for (problem, number) in problems.iter().zip(1_usize..) {
        if kinds.iter().filter(|kind| **kind == problem.kind).count() < PER_KIND {
            kinds.push(problem.kind);
            worst.push(json!({
                "number": number,
                "seed": problem.seed,
                "metric": problem.metric,
                "text": problem.describe(),
                "is_symptom": problem.is_symptom,
                "is_routine": problem.is_routine,
            }));
        }
    }
    json!({ "count": problems.len(), "worst": worst })
}

/// Returns a problem's cause and chain of events, and the scenario text after each change that the
/// cause suggests. The changes are not tested. Those that are invalid in the scenario are left out.
pub(crate) fn explanation(text: &str, checked: &CheckedScenario, problem: &Problem) -> Value {
    let found = explain::explain(checked, problem);
    let chain = found.chain.iter();
    let chain = chain.map(|s| json!({ "time_ns": s.time_ns, "node": s.node, "text": s.text }));
    let changes = found.candidates.iter().filter_map(|settings| {
        let pairs = settings.iter().filter_map(|setting| setting.split_once('='));
        let set = pairs.map(|(path, value)| (full_path(path), value.to_owned())).collect();
        let scenario = edit::change(text, &Overrides { set, ..Overrides::default() }).ok()?;
        Some(json!({ "settings": settings, "scenario": scenario }))
    });
    json!({
        "cause": found.cause.name,
        "sentence": found.cause.sentence,
        "chain": chain.collect::<Vec<_>>(),
        "changes": changes.collect::<Vec<_>>(),
    })
}
