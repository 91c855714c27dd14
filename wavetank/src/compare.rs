//! Compares two scenarios or two reports.
//!
//! [`run`] runs scenarios with the same seeds, so both sides use common random numbers.
//! [`Comparison::new`] pairs the runs of two reports and compares each metric.
//!
//! ```
//! use wavetank::{Options, Scenario, compare};
//! let a = Scenario::parse("version: 1
//! name: small
//! duration: 30s
//! cluster: {preset: memberlist-local, nodes: 8}
//! timeline: [{at: 2s, crash: {nodes: {pick: 1}}}]
//! ").unwrap();
//! let b = a.clone().set("cluster.config.gossip_nodes", 1);
//! let seeds: Vec<u64> = (1..=4).collect();
//! let checked = [a.check().unwrap(), b.check().unwrap()];
//! let sides = checked.each_ref().map(|c| (c, seeds.as_slice()));
//! let reports = compare::run(&sides, Options::default()).unwrap();
//! let settings = compare::settings(&checked[0], &checked[1]);
//! assert_eq!(settings[0].key, "cluster.config.gossip_nodes");
//! let options = compare::CompareOptions { settings, ..Default::default() };
//! let comparison = compare::Comparison::new(&reports[0], &reports[1], options);
//! assert!(comparison.seeds.paired && !comparison.identical);
//! ```

use wavetank_reports::{Report, report::Run};

use crate::{
    run::Options,
    scenario::{Error, Scenario},
    study::{Job, report, run_all},
};

pub use wavetank_reports::compare::{
    CompareOptions, Comparison, Condition, ConditionResult, Pairing, SettingDifference, SideInfo,
    StatisticComparison, Verdict, default_statistics, margin,
};

/// Runs each scenario with its seeds on a shared set of threads and returns one report per
/// scenario. Runs are interleaved so that they stay paired if the comparison is interrupted.
///
/// # Errors
///
/// Returns an error if threads cannot be started or the memory limit is exceeded.
pub fn run(
    sides: &[(&wavetank_scenarios::CheckedScenario, &[u64])],
    options: Options<'_>,
) -> Result<Vec<Report>, Error> {
    let longest = sides.iter().map(|(_, seeds)| seeds.len()).max().unwrap_or(0);
    let mut jobs = Vec::new();
    let mut job_sides = Vec::new();
    for nth in 0..longest {
        for (side, (checked, seeds)) in sides.iter().enumerate() {
            let Some(&seed) = seeds.get(nth) else { continue };
            jobs.push(Job::new(&checked.plan, &checked.hash, seed));
            job_sides.push(side);
        }
    }
    let mut by_side: Vec<Vec<Run>> = sides.iter().map(|_| Vec::new()).collect();
    for (job, run) in run_all(&jobs, options, None, &mut Vec::new())? {
        by_side[job_sides[job]].push(run);
    }
    Ok(sides.iter().zip(by_side).map(|((checked, _), runs)| report(checked, runs)).collect())
}

/// Keys that have no effect on the simulation of a seed.
const IGNORED_KEYS: [&str; 4] = ["name", "description", "seed", "seeds"];

/// Returns the settings that differ between two scenarios, in the order of `a`. Settings that only
/// `b` has come last.
pub fn settings(
    a: &wavetank_scenarios::CheckedScenario,
    b: &wavetank_scenarios::CheckedScenario,
) -> Vec<SettingDifference> {
    let [of_a, of_b] = [a, b].map(|checked| {
        let mut settings = checked.settings();
        settings.retain(|(key, _)| !IGNORED_KEYS.contains(&key.as_str()));
        settings
    });
    let value = |settings: &[(String, String)], key: &str| {
        settings.iter().find(|(k, _)| k == key).map(|(_, v)| v.clone())
    };
    let presets = [&of_a, &of_b].map(|settings| preset_settings(value(settings, "cluster.preset")));
    let mut keys: Vec<&String> = of_a.iter().map(|(k, _)| k).collect();
    keys.extend(of_b.iter().map(|(k, _)| k).filter(|k| value(&of_a, k).is_none()));
    let setting = |key: &String| {
        let (a, b) = (value(&of_a, key), value(&of_b, key));
        let from_preset = key.starts_with("cluster.config.")
            && [&a, &b].into_iter().zip(&presets).all(|(own, preset)| *own == value(preset, key));
        SettingDifference { key: key.clone(), a, b, from_preset }
    };
    keys.into_iter().map(setting).filter(|s| s.a != s.b).collect()
}

/// Returns a preset's settings, or an empty list if it does not exist. [`settings`] uses them to
/// distinguish preset values from user overrides.
pub(crate) fn preset_settings(preset: Option<String>) -> Vec<(String, String)> {
    let text = "version: 1\nname: preset\nduration: 1s\ncluster: {nodes: 2}\n";
    let scenario = Scenario::parse(text).ok();
    let scenario = scenario.zip(preset).map(|(s, preset)| s.set("cluster.preset", preset));
    scenario.and_then(|s| s.check().ok()).map(|c| c.settings()).unwrap_or_default()
}
