//! The JSON interface that the playground uses to run the simulator.
//!
//! [`answer`] is stateless, so the playground can distribute requests across web workers. The
//! `memory` module exports it from WebAssembly. `make engine` compiles this crate, and the result
//! is committed so that building Wavetank does not require a WebAssembly toolchain.

mod controls;
#[cfg(target_arch = "wasm32")]
mod memory;
mod problems;
mod settings;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use wavetank::{Scenario, ScenarioReport, estimate_memory, explain, replay};
use wavetank_protocol::{Nanos, Time, time::MILLISECOND};
use wavetank_reports::{
    Report,
    answers::{Overview, headline},
    dissemination::{Curves, Delays},
    document::MetricByRun,
    report::RunWithCurves,
    scorecard,
    stages::{STAGES, Stages},
    units::brief,
};
use wavetank_scenarios::{CheckedScenario, Overrides, edit, full_path};
use wavetank_sim_core::{
    cluster::Simulation,
    metrics,
    outcome::{Outcome, Unit},
    plan::Plan,
};

/// Maximum number of effects (such as packets sent and state changes) per run. The limit keeps the
/// playground responsive.
const MAX_EFFECTS: u64 = 30_000_000;
/// Simulated time between two checks of the number of effects.
const STEP: Nanos = 50 * MILLISECOND;
/// Maximum estimated memory per run, in bytes.
const MAX_MEMORY: u64 = 200 << 20;

/// A request from the playground.
#[derive(Debug, Deserialize)]
#[serde(tag = "ask", rename_all = "lowercase")]
enum Question {
    /// Lists the presets, settings and actions.
    About,
    /// Returns a scenario's properties and sliders.
    Open { scenario: String },
    /// Applies a change and returns the new scenario text.
    Edit { scenario: String, change: TextChange },
    /// Runs one seed. The response has two lines: the run for a [`Question::Report`] and its
    /// replay. If `packets` is set, the run is slower and the replay includes the packets' senders.
    Run {
        scenario: String,
        seed: u64,
        #[serde(default)]
        packets: bool,
    },
    /// Builds a report from the runs that follow the request, one per line. If `metric` is set,
    /// returns only that metric.
    Report {
        scenario: String,
        #[serde(default)]
        metric: Option<String>,
        /// The name of these settings in the scorecard and the curves.
        #[serde(default)]
        name: String,
        #[serde(default)]
        before: Option<Before>,
    },
    /// Explains a problem of the runs that follow the request. `number` is from their report.
    Explain { scenario: String, number: usize },
}

/// The results from before a change, which a report is compared with.
#[derive(Debug, Deserialize)]
struct Before {
    /// The name of the settings.
    name: String,
    scenario: String,
    /// The runs, one per line.
    runs: String,
}

/// A change to a scenario's text.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
enum TextChange {
    /// Sets a `--set` path to a value. The path `nodes` sets the total number of nodes.
    Set(String, String),
    /// Adds an event to the timeline.
    Add(String),
    /// Removes the timeline event at this index.
    Remove(usize),
}

/// Handles a JSON request and returns the response, or `{"error": "..."}` if the request or
/// scenario is invalid.
pub fn answer(question: &str) -> String {
    let (question, runs) = question.split_once('\n').unwrap_or((question, ""));
    let question = serde_json::from_str(question).map_err(|error| error.to_string());
    let answered = question.and_then(|question| reply(question, runs));
    answered.unwrap_or_else(|error| json!({ "error": error }).to_string())
}

fn reply(question: Question, runs: &str) -> Result<String, String> {
    Ok(match question {
        Question::About => settings::all().to_string(),
        Question::Open { scenario } => open(&scenario)?.to_string(),
        Question::Edit { scenario, change } => {
            json!({ "scenario": edited(&scenario, change)? }).to_string()
        }
        Question::Run { scenario, seed, packets } => run(&scenario, seed, packets)?,
        Question::Report { scenario, metric: Some(metric), .. } => {
            let (report, _) = pooled(&scenario, runs)?;
            let by_run = |metric| MetricByRun::of(&report, metric);
            json!({ "basis": metrics::metric(&metric).map(by_run) }).to_string()
        }
        Question::Report { scenario, name, before, .. } => {
            report(&scenario, runs, &name, before.as_ref())?.to_string()
        }
        Question::Explain { scenario, number } => {
            let (report, checked) = pooled(&scenario, runs)?;
            let all = explain::problems(&checked.plan, &report);
            let problem = all.get(number.wrapping_sub(1)).ok_or("the runs have no such problem")?;
            problems::explanation(&scenario, &checked, problem).to_string()
        }
    })
}

/// Parses and validates a scenario. Fails if it is invalid or too large for the playground.
fn checked(text: &str) -> Result<(Scenario, CheckedScenario), String> {
    let scenario = Scenario::raw("scenario", text);
    let colors = false;
    let checked = scenario.check().map_err(|problems| problems.render(colors))?;
    let members = checked.plan.cluster.slots();
    if members > replay::MAX_MEMBERS || estimate_memory(&checked.plan) > MAX_MEMORY {
        return Err(format!(
            "this scenario is too large for the playground ({} nodes); use `wavetank run` instead",
            brief(f64::from(members), Unit::Count)
        ));
    }
    Ok((scenario, checked))
}

fn open(text: &str) -> Result<Value, String> {
    let (_, checked) = checked(text)?;
    let plan = &checked.plan;
    let entries = plan.timeline.iter().map(|entry| &entry.id);
    Ok(json!({
        "name": plan.name,
        "description": checked.description,
        "preset": checked.preset.name,
        "members": plan.cluster.slots(),
        "seed": plan.seed,
        "seeds": plan.seeds,
        "duration_ns": plan.duration,
        "entries": entries.collect::<Vec<_>>(),
        "controls": controls::of(&checked),
        "warnings": checked.warnings.0.iter().map(|w| &w.message).collect::<Vec<_>>(),
    }))
}

fn edited(text: &str, change: TextChange) -> Result<String, String> {
    let changes = match change {
        TextChange::Add(entry) => return edit::add_entry(text, &entry),
        TextChange::Remove(index) => return edit::remove_entry(text, index),
        TextChange::Set(path, value) if path == "nodes" => {
            let nodes = value.parse().map_err(|_| "expected a number of nodes".to_owned())?;
            Overrides { nodes: Some(nodes), ..Overrides::default() }
        }
        TextChange::Set(path, value) => {
            let value = controls::expand(&path, value);
            Overrides { set: vec![(full_path(&path), value)], ..Overrides::default() }
        }
    };
    edit::change(text, &changes).map_err(|problems| problems.one_line())
}

fn run(text: &str, seed: u64, packets: bool) -> Result<String, String> {
    let (_, checked) = checked(text)?;
    let (outcome, recorder) = simulate(&checked.plan, seed, packets)?;
    let replay = recorder.replay(&checked.plan, &outcome);
    let RunWithCurves { mut run, curves } = outcome.into();
    run.delays = Delays::new(curves.iter().map(|(name, curve)| (name.as_str(), curve)));
    run.status_timelines.clear();
    let run = RunWithCurves { run, curves: Vec::new() };
    Ok([json(&run), json(&replay)].join("\n"))
}

fn json(value: &impl Serialize) -> String {
    serde_json::to_string(value).expect("plain data")
}

/// Runs and records one seed. Fails if the run exceeds [`MAX_EFFECTS`].
fn simulate(plan: &Plan, seed: u64, packets: bool) -> Result<(Outcome, replay::Recorder), String> {
    let mut recorder = replay::Recorder::new(plan).with_packets(packets);
    let mut simulation = Simulation::watched(plan, seed, &mut recorder);
    let end = Time(plan.duration);
    while simulation.now() < end {
        simulation.advance((simulation.now() + STEP).min(end));
        if simulation.lan().effects() > MAX_EFFECTS {
            return Err(
                "this scenario has too much activity for the playground; use `wavetank run` instead".to_owned()
            );
        }
    }
    Ok((simulation.finish(), recorder))
}

/// Pools runs, given one per line, into a report.
fn pooled(text: &str, runs: &str) -> Result<(ScenarioReport, CheckedScenario), String> {
    let (scenario, checked) = checked(text)?;
    let runs = runs.lines().map(serde_json::from_str::<RunWithCurves>);
    let runs = runs.collect::<Result<Vec<_>, _>>().map_err(|error| error.to_string())?;
    Ok((scenario.report_of(&checked, runs), checked))
}

fn report(text: &str, runs: &str, name: &str, before: Option<&Before>) -> Result<Value, String> {
    let (report, checked) = pooled(text, runs)?;
    let earlier = before.map(|before| pooled(&before.scenario, &before.runs)).transpose()?;
    let earlier = before.zip(earlier.as_ref()).map(|(before, (r, _))| (before.name.as_str(), &**r));
    let columns: Vec<(&str, &Report)> = earlier.into_iter().chain([(name, &*report)]).collect();
    let statistics =
        scorecard::statistics(&columns.iter().map(|column| column.1).collect::<Vec<_>>());
    let notes =
        [scorecard::LEGEND.to_owned()].into_iter().chain(scorecard::not_measured(&statistics));
    let Overview { problems, results, .. } = Overview::of(&report);
    let answers = problems.iter().chain(&results).filter(|row| !row.is_detail).map(|row| {
        let max = row.max.filter(|max| *max != row.median);
        let max = max.map(|max| format!(", max {}", max.text(true))).unwrap_or_default();
        let runs = row.runs.as_ref().map(|runs| format!(", in {runs} runs")).unwrap_or_default();
        json!({
            "subject": row.label,
            "metric": row.metric.name,
            "text": format!("{}{max}{runs}", row.median.text(false)),
        })
    });
    Ok(json!({
        "headline": headline::choose(&report),
        "problems": problems::list(&explain::problems(&checked.plan, &report)),
        "scorecard": scorecard::table(&statistics, &columns),
        "notes": notes.collect::<Vec<_>>(),
        "dissemination": Curves::new(columns.iter().map(|&(name, r)| (name.to_owned(), r))),
        "stages": Stages::new(columns.iter().map(|&(name, r)| (name.to_owned(), r))),
        "stage_names": STAGES,
        "answers": answers.collect::<Vec<_>>(),
        "digest": report.digest,
        "metrics": report.metrics.keys().collect::<Vec<_>>(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listed_problem_is_explained_with_changes_that_keep_comments() {
        let bare = "version: 1\nname: a\nseeds: 4\nduration: 30s\n\
                    cluster: {preset: memberlist-lan, nodes: 8} # !\n";
        let text = format!("{bare}timeline:\n  - {{at: 2s, for: 20s, id: gc, pause: node-3}}\n");
        let line = |seed| run(&text, seed, false).expect("a run").lines().next().map(str::to_owned);
        let runs = (1..=4).filter_map(line).collect::<Vec<_>>().join("\n");
        let ask = |question: Value| -> Value {
            serde_json::from_str(&answer(&format!("{question}\n{runs}"))).expect("JSON")
        };
        let report = ask(json!({ "ask": "report", "scenario": text }));
        let worst = report["problems"]["worst"].as_array().expect("a list");
        let own = worst.iter().filter(|problem| problem["metric"] == "false_positives.episodes");
        assert_eq!(own.map(|problem| &problem["number"]).collect::<Vec<_>>(), [1, 2, 3]);

        let explain = |number| ask(json!({ "ask": "explain", "scenario": text, "number": number }));
        let found = explain(1);
        assert_eq!(found["cause"], "frozen node");
        assert_eq!(found["chain"][0]["time_ns"], 2_000_000_000);
        let changes = found["changes"].as_array().expect("a list");
        assert_eq!(changes[0]["settings"], json!(["suspicion_mult=8"]));
        let mut texts = changes.iter().filter_map(|change| change["scenario"].as_str());
        assert!(changes.len() > 1 && texts.all(|new| new != text && new.contains("# !")));
        assert!(explain(0)["error"].is_string() && explain(999)["error"].is_string());
    }

    #[test]
    fn recording_packets_changes_only_the_senders() {
        for story in [
            include_str!("../../stories/dns.yaml"),
            include_str!("../../stories/lock.yaml"),
            include_str!("../../stories/silence.yaml"),
            include_str!("../../stories/update.yaml"),
        ] {
            let [mut without, mut with] = [false, true].map(|packets| {
                let answer = run(story, 1, packets).expect("a run");
                serde_json::from_str::<Value>(answer.lines().nth(1).expect("a replay"))
                    .expect("JSON")
            });
            let senders = [without["senders"].take(), with["senders"].take()];
            assert_eq!(without, with);
            assert!(senders[0] != senders[1] || !story.contains("update:"), "{story}");
        }
    }

    #[test]
    fn services_and_locks_have_sliders_a_story_and_stages() {
        let paths = |text| {
            let controls = controls::of(&checked(text).expect("a scenario").1);
            let own = controls.into_iter().filter(|control| control.section == "applications");
            own.map(|control| control.path).collect::<Vec<_>>().join(" ")
        };
        let dns = include_str!("../../stories/dns.yaml");
        assert_eq!(paths(dns), "services.web.check.interval services.web.check.timeout dns.ttl");
        assert_eq!(
            paths(include_str!("../../stories/lock.yaml")),
            "locks.job.ttl locks.job.lock_delay locks.job.renew_timeout"
        );

        let dns = &dns.replace("seeds: 20", "seeds: 1");
        let answer = run(dns, 1, false).expect("a run");
        let lines: Vec<&str> = answer.lines().collect();
        let story =
            [" fails", " is critical", " is dropped from DNS"].map(|end| lines[1].find(end));
        assert!(story[0].is_some() && story.is_sorted(), "{story:?}");
        let report = report(dns, lines[0], "current", None).expect("a report");
        assert_eq!(report["headline"]["before"], "DNS returns a dead instance for ");
        assert_eq!(report["stages"]["rows"][0]["largest"], 0);
    }
}
