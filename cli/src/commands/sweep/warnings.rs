//! Collects a sweep's scenario warnings. Each is reported once, with the values that cause it.

use wavetank::{
    Problems,
    reports::units::plural,
    scenarios::{Problem, Severity},
    study::Point,
};

/// Returns the warnings from all points, in order of first appearance.
pub fn collect_warnings(points: &[Point]) -> Problems {
    let mut found: Vec<(&Problem, Vec<&Point>)> = Vec::new();
    for point in points {
        for warning in &point.checked.warnings.0 {
            match found.iter_mut().find(|(known, _)| *known == warning) {
                Some((_, affected)) => affected.push(point),
                None => found.push((warning, vec![point])),
            }
        }
    }
    let warnings = found.into_iter().map(|(warning, affected)| {
        debug_assert_eq!(warning.severity, Severity::Warning);
        let message = match origin(warning, &affected, points) {
            Some(place) => format!("{} (at {place})", warning.message),
            None => warning.message.clone(),
        };
        Problem { message, ..warning.clone() }
    });
    Problems(warnings.collect())
}

/// Returns the cause of a warning: the values unique to the affected points, or else the first
/// affected point. Returns `None` if all points are affected or the warning already quotes the
/// value.
fn origin(warning: &Problem, affected: &[&Point], all: &[Point]) -> Option<String> {
    let (first, rest) = affected.split_first()?;
    if affected.len() == all.len() {
        return None;
    }
    let write = |settings: Vec<&(String, String)>| {
        let each: Vec<String> = settings.iter().map(|(k, v)| format!("{k}={v}")).collect();
        each.join(", ")
    };
    let varies = |s: &&(String, String)| all.iter().any(|p| !p.settings.contains(s));
    let varied: Vec<&(String, String)> = first.settings.iter().filter(varies).collect();
    let shared: Vec<&(String, String)> =
        varied.iter().copied().filter(|s| rest.iter().all(|p| p.settings.contains(s))).collect();
    let has_shared = |p: &&Point| shared.iter().all(|s| p.settings.contains(s));
    if shared.is_empty() || all.iter().filter(has_shared).count() > affected.len() {
        return Some(format!("{} and {}", write(varied), plural(rest.len(), "more combination")));
    }
    let is_quoted = |(k, v): &(String, String)| warning.quoted == format!("{k}={v}");
    let further: Vec<&(String, String)> = shared.into_iter().filter(|s| !is_quoted(s)).collect();
    (!further.is_empty()).then(|| write(further))
}
