//! JUnit XML: for each threshold, one test case over all runs and one per seed.
//!
//! The verdict over all runs is the one that counts. If a threshold passes overall but fails for
//! one seed, that seed's test case is marked as skipped, so that the file agrees with the exit
//! code.

use std::fmt::Write;

use wavetank_sim_core::sanitize::sanitize;

use crate::{
    answers::blame,
    report::{Number, Report, ThresholdVerdict},
    units,
};

/// A `<testcase>` element.
struct TestCase {
    name: String,
    /// The `<failure>` or `<skipped>` element, a low-confidence label, or nothing.
    body: String,
}

pub(super) fn render(report: &Report) -> String {
    suites(&[(&report.scenario.name, report)])
}

/// Renders one JUnit document with a test suite for each report, given with its suite name.
pub fn suites(reports: &[(&str, &Report)]) -> String {
    let (mut body, mut totals) = (String::new(), [0; 4]);
    for (name, report) in reports {
        let (xml, counts) = suite(name, report);
        body += &xml;
        totals = std::array::from_fn(|i| totals[i] + counts[i]);
    }
    document(&attributes(totals), &body)
}

/// Renders one JUnit suite from named checks, each with its failure message if it failed. `details`
/// is attached to every failure.
pub fn checks(suite: &str, checks: &[(String, Option<String>)], details: &str) -> String {
    let failures = checks.iter().filter(|(_, failure)| failure.is_some()).count();
    let (suite, counts) = (escape(suite), attributes([checks.len(), failures, 0, 0]));
    let mut body = format!("  <testsuite name=\"{suite}\" {counts}>\n");
    for (name, failure) in checks {
        let failure = failure.as_deref().map_or_else(String::new, |message| {
            format!("<failure message=\"{}\">{}</failure>", escape(message), escape(details))
        });
        body += &testcase(&suite, &escape(name), &failure);
    }
    document(&counts, &(body + "  </testsuite>\n"))
}

/// Wraps test suites in a document, given the attributes with their total counts.
fn document(counts: &str, suites: &str) -> String {
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n\
         <testsuites name=\"wavetank\" {counts}>\n{}</testsuites>\n",
        sanitize(suites, false)
    )
}

/// Returns a `testcase` element. All arguments are already escaped.
fn testcase(class: &str, name: &str, body: &str) -> String {
    let start = format!("    <testcase classname=\"{class}\" name=\"{name}\"");
    if body.is_empty() {
        start + "/>\n"
    } else {
        format!("{start}>\n      {body}\n    </testcase>\n")
    }
}

/// Formats the test counts of a `<testsuite>` or `<testsuites>` element.
fn attributes([tests, failures, errors, skipped]: [usize; 4]) -> String {
    format!("tests=\"{tests}\" failures=\"{failures}\" errors=\"{errors}\" skipped=\"{skipped}\"")
}

/// Returns a report's `<testsuite>` element and its test, failure, error and skip counts.
fn suite(name: &str, report: &Report) -> (String, [usize; 4]) {
    let scenario = escape(name);
    let suites: Vec<(String, Vec<TestCase>)> = report
        .thresholds
        .iter()
        .map(|v| (format!("{scenario}.{}", escape(&v.metric)), cases(report, v)))
        .collect();
    let all = || suites.iter().flat_map(|(_, cases)| cases);
    // Missing runs are an error, not a failed threshold.
    let missing = escape(&report.unfinished.join("; "));
    let errors = usize::from(!missing.is_empty());
    let counts = [
        all().count() + errors,
        all().filter(|c| c.body.starts_with("<failure")).count(),
        errors,
        all().filter(|c| c.body.starts_with("<skipped")).count(),
    ];
    let mut out = format!("  <testsuite name=\"{scenario}\" {}>\n", attributes(counts));
    let _ = writeln!(out, "    <properties>");
    for (name, value) in [
        ("scenario.hash", &report.scenario.hash),
        ("digest", &report.digest),
        ("version", &report.version),
    ] {
        let _ = writeln!(out, "      <property name=\"{name}\" value=\"{}\"/>", escape(value));
    }
    let _ = writeln!(out, "    </properties>");
    if errors > 0 {
        let error = format!("<error type=\"unfinished\" message=\"{missing}\"/>");
        out += &testcase(&scenario, "all runs completed", &error);
    }
    for (class, cases) in &suites {
        out.extend(cases.iter().map(|case| testcase(class, &case.name, &case.body)));
    }
    out.push_str("  </testsuite>\n");
    (out, counts)
}

fn cases(report: &Report, verdict: &ThresholdVerdict) -> Vec<TestCase> {
    let condition = format!("{} {}", verdict.metric, verdict.expression);
    let expected = |found: &str| escape(&format!("expected {condition}, found {found}"));
    let failure = |found: &str, note: &str| {
        format!(
            "<failure type=\"threshold\" message=\"{}\">{}</failure>",
            expected(found),
            escape(note)
        )
    };
    let case = |name: String, body: Option<String>| TestCase {
        name: format!("{} ({name})", escape(&condition)),
        body: body.unwrap_or_default(),
    };
    let pooled = (!verdict.passed).then(|| {
        let notes = blame::find(report, verdict).in_full(verdict);
        failure(&verdict.found(), &notes.join("; "))
    });
    let label = verdict.low_confidence.as_deref().map(escape);
    let pooled = pooled.or(label.map(|label| format!("<system-out>{label}</system-out>")));
    let mut cases = vec![case("all seeds".to_owned(), pooled)];
    cases.extend(verdict.by_seed.iter().map(|seed| {
        let found = units::human_or_never(seed.actual.map(Number::value), verdict.unit());
        let body = match (seed.passed, verdict.passed) {
            (true, _) => None,
            (false, false) => Some(failure(&found, "")),
            (false, true) => {
                let message = format!("{}; the threshold passes over all seeds", expected(&found));
                Some(format!("<skipped message=\"{message}\"/>"))
            }
        };
        case(format!("seed {}", seed.seed), body)
    }));
    cases
}

/// Escapes text for XML content and attributes, dropping characters that XML 1.0 forbids.
fn escape(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => out.push_str("&amp;"),
            '<' => out.push_str("&lt;"),
            '>' => out.push_str("&gt;"),
            '"' => out.push_str("&quot;"),
            '\t' | '\n' | '\r' => {
                let _ = write!(out, "&#{};", u32::from(c));
            }
            '\u{0}'..='\u{1f}' | '\u{fffe}' | '\u{ffff}' => {}
            _ => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::escape;

    #[test]
    fn escaping_removes_characters_that_xml_forbids() {
        assert_eq!(escape("a\u{0}\u{b}<b>&\"c\"\u{fffe}\nd"), "a&lt;b&gt;&amp;&quot;c&quot;&#10;d");
    }
}
