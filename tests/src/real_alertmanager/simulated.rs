//! Simulates the Alertmanager cases.

use rayon::prelude::*;
use wavetank::Scenario;
use wavetank_config_files::{File, Pool, Product, import};
use wavetank_sim_core::{cluster::Simulation, outcome::Outcome};

use super::case::{
    Alerts, Case, Found, GOSSIP_INTERVAL, LATE, PATIENCE, READY, SILENCES, configuration,
};

/// Returns the release in the output of `alertmanager --version`.
fn release(version: &str) -> &str {
    version.split_whitespace().skip_while(|word| *word != "version").nth(1).unwrap_or(version)
}

/// Returns the case as a scenario, without the settings from its flags.
fn scenario(case: &Case, release: &str) -> String {
    let (mut duration, mut timeline) = (180_000, String::new());
    if let Some(Alerts { from, groups, rate, takes }) = case.alerts {
        let over = 1000 * groups / rate;
        duration = from + over + PATIENCE;
        timeline += &format!("  - {{at: 0s, receiver: {{takes: {takes}ms}}}}\n");
        timeline += &format!("  - {{at: {from}ms, alert: {{groups: {groups}, over: {over}ms}}}}\n");
    } else {
        timeline +=
            &format!("  - at: {READY}ms\n    every: {{mean: 350ms}}\n    times: {SILENCES}\n");
        timeline += "    silence: {nodes: {pick: 1, repick: true}}\n";
    }
    format!(
        "version: 1
name: real-alertmanager
duration: {duration}ms
cluster:
  preset: alertmanager
  release: \"{release}\"
  nodes: {}
  start: joining
  join: {{every: {GOSSIP_INTERVAL}ms}}
network: {{latency: 100us}}
timeline:
{timeline}",
        case.peers
    )
}

/// Simulates a case for an Alertmanager version with seeds 1 to `seeds`.
pub fn runs(case: &Case, version: &str, seeds: u64) -> Result<Vec<Found>, String> {
    let (flags, routes) = (case.flags("127.84.84", 0).join(" "), configuration("127.0.0.1:80"));
    let files = [("flags", &flags), ("alertmanager.yml", &routes)];
    let files = files.map(|(name, text)| File { name, text });
    let imported = import(&files, Some(Product::Alertmanager), Pool::Lan)
        .map_err(|problems| problems.to_string())?;
    let scenario = Scenario::raw("real-alertmanager", &scenario(case, release(version)))
        .with_config(&imported);
    let plan = scenario.check().map_err(|problems| problems.to_string())?.plan;
    let run = |seed| found(case, &Simulation::run(&plan, seed));
    Ok((1..=seeds).into_par_iter().map(run).collect())
}

fn found(case: &Case, outcome: &Outcome) -> Found {
    let samples =
        |metric: &'static str| outcome.samples.iter().filter(move |s| s.metric.name == metric);
    if case.alerts.is_none() {
        let in_time = |time: &u64| *time < LATE * 1_000_000;
        let times = samples("silences.t100").map(|sample| sample.value.filter(in_time));
        return times.map(|time| Some(time? as f64 / 1e6)).collect();
    }
    let again = samples("notifications.duplicates.after").map(|sample| sample.value);
    let mut found: Found = again.map(|time| Some((time? as f64 / 1e8).round() / 10.0)).collect();
    let all = outcome.counters.iter().find(|counter| counter.metric.name == "notifications");
    found.resize(all.map_or(0, |all| all.count as usize), None);
    found
}

#[cfg(test)]
mod tests {
    use super::{super::case::CASES, *};

    #[test]
    fn each_case_can_be_simulated() {
        for case in &CASES {
            let found = runs(case, "alertmanager, version 0.25.0 (branch: x)", 1)
                .expect("a valid scenario");
            let wanted = case.alerts.map_or(SILENCES, |alerts| alerts.groups as usize);
            assert!(found.iter().all(|found| found.len() == wanted), "{}", case.name);
        }
    }
}
