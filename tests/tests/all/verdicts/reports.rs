//! All commands use the same list of problems.

use wavetank::{
    compare::{CompareOptions, Comparison},
    explain,
    reports::terminal::Tone,
};

use super::case;

#[test]
fn a_slow_wan_link_is_a_regression() {
    let [a, b] = ["40ms", "60s"].map(|latency| {
        let scenario = case("compare-omits-wan").set("duration", "5m").seeds(1..=3);
        scenario.set("timeline.slow.delay.latency", latency).run().unwrap()
    });
    let comparison = Comparison::new(&a, &b, CompareOptions::default());
    assert_eq!(comparison.tone, Tone::Bad, "{}", comparison.summary);
    let text = comparison.text(&wavetank::RenderOptions::default());
    let row = text.lines().find(|line| line.starts_with("  WAN false positives"));
    assert!(row.is_some_and(|row| row.contains("✗ new")), "{text}");
}

#[test]
fn explain_lists_the_problems_of_a_run_in_the_same_order() {
    for (name, worst, cause) in [
        ("three-leaders", "problems.leaders", "several leaders"),
        ("udp-closed-everywhere", "problems.udp", "Cause: closed UDP port"),
    ] {
        let scenario = case(name).seed(1).set("duration", "3m");
        let (checked, report) = (scenario.check().unwrap(), scenario.run().unwrap());
        let all = explain::problems(&checked.plan, &report);
        let mut listed: Vec<&str> =
            all.iter().filter(|p| !p.is_symptom).map(|p| p.metric).collect();
        listed.dedup();
        let problems = report.problems();
        assert_eq!(listed, problems.iter().map(|kind| kind.metric.name).collect::<Vec<_>>());
        assert_eq!(all[0].metric, worst);
        let text = explain::explain(&checked, &all[0]).text(200, false);
        let reason = problems[0].cases[0].reason.unwrap().text();
        assert!(text.contains(reason) && text.contains(cause), "{text}");
    }
}
