//! The points of a sweep: the cross product of the varied keys, each checked before anything runs.

use wavetank_scenarios::{Problem, Problems, Severity};

use super::Knob;
use crate::scenario::{Error, Scenario};

/// One combination of values.
#[derive(Clone, Debug)]
pub struct Point {
    /// Index in the cross product. The last key changes fastest.
    pub index: usize,
    /// The subdirectory for this point's runs: the index, padded to at least four digits.
    pub folder: String,
    /// Keys and values, in the order of the keys.
    pub settings: Vec<(String, String)>,
    /// The scenario with these settings.
    pub checked: wavetank_scenarios::CheckedScenario,
}

/// The name of the option in messages.
const OPTION: &str = "--vary";

/// Builds and validates every point in the cross product of `knobs`. With no knobs, the only point
/// is `base`. Keys are interpreted as in [`Scenario::with_settings`].
///
/// # Errors
///
/// Returns the distinct problems of all points. A problem with a varied value points to its
/// `--vary` argument.
pub fn points(base: &Scenario, knobs: &[Knob]) -> Result<Vec<Point>, Error> {
    let mut problems: Vec<Problem> = check_keys(knobs);
    if !problems.is_empty() {
        return Err(Problems(problems).into());
    }
    let count: usize = knobs.iter().map(|v| v.values.len()).product();
    let mut points = Vec::new();
    for index in 0..count {
        let settings = settings(knobs, index);
        match check_with(base, &settings) {
            Ok(mut checked) => {
                for warning in &mut checked.warnings.0 {
                    *warning = point_at_value(warning.clone(), base, &settings);
                }
                points.push(Point { index, folder: folder(index, count), settings, checked });
            }
            Err(Problems(more)) => {
                for problem in more {
                    let problem = point_at_value(problem, base, &settings);
                    if !problems.contains(&problem) {
                        problems.push(problem);
                    }
                }
            }
        }
    }
    if problems.is_empty() { Ok(points) } else { Err(Problems(problems).into()) }
}

/// Returns the subdirectory name for point `index` out of `points`.
pub(super) fn folder(index: usize, points: usize) -> String {
    let width = points.saturating_sub(1).to_string().len().max(4);
    format!("{index:0width$}")
}

/// Returns the settings of a point. The last key changes fastest.
fn settings(knobs: &[Knob], index: usize) -> Vec<(String, String)> {
    let mut rest = index;
    let mut settings: Vec<(String, String)> = Vec::with_capacity(knobs.len());
    for knob in knobs.iter().rev() {
        let value = &knob.values[rest % knob.values.len()];
        rest /= knob.values.len();
        settings.push((knob.path.clone(), value.clone()));
    }
    settings.reverse();
    settings
}

/// Validates the scenario with `settings` applied on top of its own overrides.
fn check_with(
    base: &Scenario,
    settings: &[(String, String)],
) -> Result<wavetank_scenarios::CheckedScenario, Problems> {
    let is_node_count = |value: &str| value.parse().is_ok_and(|nodes: u32| nodes > 0);
    if let Some((path, value)) =
        settings.iter().find(|(path, v)| path == "nodes" && !is_node_count(v))
    {
        let text = format!("{path}={value}");
        let message = "nodes: expected a positive integer such as 64";
        return Err(Problems(vec![problem(&text, (path.len() + 1, text.len()), message)]));
    }
    base.clone().with_settings(settings).check()
}

/// Converts a `--vary` key to a `--set` path.
pub(super) fn key(path: &str) -> &str {
    if path == "preset" { "cluster.preset" } else { path }
}

/// Validates the varied keys themselves.
fn check_keys(knobs: &[Knob]) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (i, knob) in knobs.iter().enumerate() {
        let text = format!("{}={}", knob.path, knob.values.join(","));
        let at = (0, knob.path.len());
        if matches!(knob.path.as_str(), "seed" | "seeds") {
            let message = "seeds cannot be varied because all points share them; use --seeds";
            problems.push(problem(&text, at, message));
        }
        if knob.values.is_empty() {
            problems.push(problem(&text, at, "expected at least one value"));
        }
        if knobs[..i].iter().any(|other| other.has_same_key(knob)) {
            problems.push(problem(
                &text,
                at,
                "this key is varied twice; list all of its values in one --vary",
            ));
        }
    }
    problems
}

fn problem(text: &str, marked: (usize, usize), message: &str) -> Problem {
    Problem {
        severity: Severity::Error,
        message: message.to_owned(),
        label: String::new(),
        help: None,
        source: OPTION.to_owned(),
        line: 1,
        column: marked.0 as u32 + 1,
        quoted: text.to_owned(),
        marked,
        span: wavetank_scenarios::SourceSpan::default(),
    }
}

/// Rewrites a problem with a varied value to point to the user's `--vary` argument. Other problems
/// are returned unchanged.
fn point_at_value(problem: Problem, base: &Scenario, settings: &[(String, String)]) -> Problem {
    let own = |text: &str| base.changed_keys().iter().any(|(k, v)| text == format!("{k}={v}"));
    for (path, value) in settings {
        let shown = format!("{path}={value}");
        let set = format!("{}={value}", key(path));
        // The `--set` text can be longer than the `--vary` text, because `preset` expands to
        // `cluster.preset`.
        let extra_len = match problem.source.as_str() {
            "--set" if problem.quoted == set && !own(&set) => set.len() - shown.len(),
            // The option's text is the number alone.
            "--nodes" if path == "nodes" => {
                let by = path.len() + 1;
                let marked = (problem.marked.0 + by, problem.marked.1 + by);
                let column = problem.column + by as u32;
                let source = OPTION.to_owned();
                return Problem { source, quoted: shown, marked, column, ..problem };
            }
            _ => continue,
        };
        let marked = (
            problem.marked.0.saturating_sub(extra_len),
            problem.marked.1.saturating_sub(extra_len).max(1),
        );
        let column = marked.0 as u32 + 1;
        return Problem { source: OPTION.to_owned(), quoted: shown, marked, column, ..problem };
    }
    problem
}

#[cfg(test)]
mod tests {
    use super::*;

    fn base() -> Scenario {
        Scenario::raw("x.yaml", "version: 1\nname: x\nduration: 9s\ncluster: {nodes: 8}\n")
    }

    fn knob(text: &str) -> Knob {
        Knob::parse_list(text).expect("a key and its values")
    }

    #[test]
    fn the_last_key_changes_fastest_and_equal_settings_have_equal_hashes() {
        let knobs = [knob("nodes=8,16"), knob("cluster.config.gossip_nodes=3,4,5")];
        let points = points(&base(), &knobs).expect("points");
        let values: Vec<String> = points
            .iter()
            .map(|p| p.settings.iter().map(|(_, v)| v.as_str()).collect::<Vec<_>>().join(" "))
            .collect();
        assert_eq!(values, ["8 3", "8 4", "8 5", "16 3", "16 4", "16 5"]);
        assert_eq!(points[3].checked.plan.cluster.slots(), 16);
        // 3 is the default.
        assert_eq!(points[0].checked.hash, base().check().expect("valid").hash);
    }

    #[test]
    fn each_error_is_reported_once_and_points_at_the_value() {
        let knobs = [
            knob("preset=memberlist-lan,consul-len"),
            knob("nodes=8,none"),
            knob("cluster.config.gossip_nodes=3,x"),
        ];
        let Err(Error::Invalid(Problems(problems))) = points(&base(), &knobs) else {
            panic!("problems")
        };
        let mut found: Vec<(&str, &str, &str)> = problems
            .iter()
            .map(|p| (p.source.as_str(), p.quoted.as_str(), &p.quoted[p.marked.0..p.marked.1]))
            .collect();
        found.sort_unstable();
        assert_eq!(
            found,
            [
                ("--vary", "cluster.config.gossip_nodes=x", "x"),
                ("--vary", "nodes=none", "none"),
                ("--vary", "preset=consul-len", "consul-len"),
            ]
        );
    }

    #[test]
    fn seeds_and_repeated_keys_are_refused() {
        for (knobs, wanted) in [
            (vec![knob("seeds=1,2")], "--seeds"),
            (vec![knob("preset=consul-lan"), knob("cluster.preset=consul-wan")], "twice"),
        ] {
            let error = points(&base(), &knobs).expect_err("refused").to_string();
            assert!(error.contains(wanted) && error.contains("--vary"), "{error}");
        }
    }
}
