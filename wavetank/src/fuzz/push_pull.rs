//! Compares how often updates need push/pull sync with a scenario's settings and with its preset's.
//!
//! Both sides send the same updates in the scenario's cluster and network, without faults.
//! Push/pull sync is turned off, so an update needs it exactly if it never reaches all nodes. A
//! deadline would also count slow gossip, and `via_pushpull` also counts syncs that win a race with
//! gossip.

use wavetank_protocol::{Nanos, time::SECOND};
use wavetank_reports::{stats::bounds::share_interval, units};
use wavetank_scenarios::{
    CONFIG_KEYS, CheckedScenario, ConfigKey, Layer, Overrides, edit, write_duration,
};
use wavetank_sim_core::{expectation::Deadline, metrics, outcome::Unit, plan::Start};

use super::{Counterexample, Fix, run_each};
use crate::{Error, Options, Scenario, strategies::Template};

/// The minimum number of updates on each side.
const UPDATES: usize = 200;
/// The most updates in one run. Each has its own node, because a node's next update would deliver
/// the previous one.
const UPDATES_PER_RUN: usize = 10;
/// The fraction of updates that may need push/pull sync with any settings. The LAN defaults
/// reach it with 9 nodes.
const TOLERATED: f64 = 0.05;
/// The settings and values that turn off periodic syncs, including the rejoins of dskit and Docker.
const NO_SYNCS: [(&str, &str); 3] =
    [("push_pull_interval", "0s"), ("rejoin_all_interval", "0s"), ("managers", "0")];

/// The result of a comparison.
pub(super) enum Verdict {
    /// Updates need push/pull sync significantly more often than with the defaults.
    Worse(Box<Counterexample>),
    /// They do not. Contains a brief description of the evidence.
    NoWorse(String),
    /// The comparison was interrupted, or no update had a recipient.
    NoData,
}

/// A setting of the cluster or a group.
struct Setting {
    path: String,
    key: &'static ConfigKey,
    value: String,
    /// The preset's value.
    default: String,
}

impl Setting {
    /// Returns the override that turns the setting off, if it causes periodic syncs.
    fn without_syncs(&self) -> Option<(String, String)> {
        let (_, off) = NO_SYNCS.iter().find(|(name, _)| *name == self.key.name)?;
        Some((self.path.clone(), (*off).to_owned()))
    }
}

/// The updates of one side.
#[derive(Clone, Copy)]
struct Updates {
    all: u64,
    /// The updates that gossip did not deliver to all nodes.
    missed: u64,
}

impl Updates {
    fn share(self) -> f64 {
        self.missed as f64 / self.all as f64
    }

    fn percent(self) -> String {
        units::brief(self.share(), Unit::Share)
    }

    /// Returns whether the 95% CI lies above that of `defaults`, and above [`TOLERATED`].
    fn is_worse_than(self, defaults: Self) -> bool {
        let [[low, _], [_, high]] = [self, defaults].map(|u| share_interval(u.missed, u.all));
        low > high.max(TOLERATED)
    }
}

/// Compares the template's settings with the defaults. `check` is the index of the check to blame.
pub(super) fn compare(
    template: &Template,
    check: usize,
    options: Options<'_>,
) -> Result<Verdict, Error> {
    let settings = settings(&template.original);
    let is_compared = |s: &Setting| s.key.layer == Layer::Memberlist && s.without_syncs().is_none();
    let changed: Vec<&Setting> =
        settings.iter().filter(|s| s.value != s.default && is_compared(s)).collect();
    if changed.is_empty() {
        return Ok(Verdict::NoWorse("same gossip settings".to_owned()));
    }
    let scenario = updates_only(template, &settings)?;
    let resets = |some: &[&Setting]| -> Vec<(String, String)> {
        some.iter().map(|setting| (setting.path.clone(), setting.default.clone())).collect()
    };
    let with_reset =
        |some: &[&Setting]| measure(&scenario.clone().with_settings(&resets(some)), options);
    let (Some(own), Some(defaults)) = (with_reset(&[])?, with_reset(&changed)?) else {
        return Ok(Verdict::NoData);
    };
    let [percent, usual] = [own, defaults].map(Updates::percent);
    if !own.is_worse_than(defaults) {
        return Ok(Verdict::NoWorse(format!("{percent} vs. {usual}")));
    }
    // A setting is not to blame if resetting only the other suspects repairs the failure.
    let mut culprits = changed.clone();
    for setting in &changed {
        let others: Vec<&Setting> =
            culprits.iter().copied().filter(|other| other.path != setting.path).collect();
        // Some settings are valid only together.
        let is_valid = scenario.clone().with_settings(&resets(&others)).check().is_ok();
        if is_valid && with_reset(&others)?.is_some_and(|rest| !rest.is_worse_than(defaults)) {
            culprits = others;
        }
    }
    let fixed = with_reset(&culprits)?.unwrap_or(defaults);
    let changes =
        culprits.iter().map(|s| format!("`{}` from {} to {}", s.key.name, s.value, s.default));
    let advice = format!("Change {}, as in the preset.", changes.collect::<Vec<_>>().join(" and "));
    // Any finite time passes, so this limits the missed fraction to halfway between the sides.
    let percentile = 100.0 * (1.0 - f64::midpoint(own.share(), fixed.share()));
    let threshold = format!("{{dissemination.t100: \"p({percentile:.1}) < 1000h\"}}");
    Ok(Verdict::Worse(Box::new(Counterexample {
        check,
        finding: vec![
            format!("Without faults, {percent} of updates need push/pull sync to reach all nodes."),
            format!(
                "With the defaults of {}, {usual} do. Each side sent {} updates.",
                template.original.preset.name, own.all
            ),
        ],
        scenario: edited(scenario.text(), vec![("thresholds".to_owned(), threshold)])?,
        faults: Vec::new(),
        original_faults: 0,
        fix: Some(Fix { advice, settings: resets(&culprits) }),
    })))
}

/// Returns the settings of the cluster, and those that its groups override.
fn settings(scenario: &CheckedScenario) -> Vec<Setting> {
    let setting = |(path, value): (String, String)| {
        let (section, name) = path.rsplit_once(".config.")?;
        let key = CONFIG_KEYS.iter().find(|key| key.name == name)?;
        let default = key.get(&scenario.preset.config)?.to_string();
        let is_initial = section == "cluster" || section.starts_with("cluster.groups");
        is_initial.then_some(Setting { path, key, value, default })
    };
    scenario.settings().into_iter().filter_map(setting).collect()
}

/// Returns the template's cluster and network without push/pull sync, and with only updates in the
/// timeline.
fn updates_only(template: &Template, settings: &[Setting]) -> Result<Scenario, Error> {
    let (original, cluster) = (&template.original, &template.original.plan.cluster);
    let senders: Vec<String> = cluster
        .each_slot()
        .filter(|(slot, group, _)| {
            cluster.is_member(*slot) && !group.stopped && group.real.is_none()
        })
        .map(|(_, group, index)| group.node_name(index))
        .collect();
    let count = senders.len().min(UPDATES_PER_RUN);
    let due = |config| Deadline::gossip(config, config.retransmit_mult, cluster.slots()).due;
    let configs = cluster.configs.iter().chain([&original.preset.config]);
    let gap = configs.map(due).fold(SECOND, Nanos::max).next_multiple_of(SECOND);
    let updates = (0..count).map(|nth| {
        let (at, node) = (gap * (nth as u64 + 1), &senders[nth * senders.len() / count]);
        format!("{{at: {}, update: \"{node}\"}}", write_duration(at))
    });
    let set = [
        ("description", "Push/pull sync is off, so updates that need it never arrive".to_owned()),
        ("seed", original.plan.seed.to_string()),
        ("seeds", UPDATES.div_ceil(count.max(1)).to_string()),
        // Gossip has long ended by then, even with a small fanout or a slow network.
        ("duration", write_duration(gap * (count as u64 + 8))),
        ("timeline", format!("[{}]", updates.collect::<Vec<_>>().join(", "))),
        ("thresholds", "{}".to_owned()),
    ];
    let mut set = set.map(|(path, value)| (path.to_owned(), value)).to_vec();
    set.extend(settings.iter().filter_map(Setting::without_syncs));
    if matches!(cluster.start, Start::Converged { .. }) {
        return edited(&template.text, set);
    }
    // Nodes need push/pull sync to find each other, and no override can remove `cluster.join`.
    set.push(("cluster.start".to_owned(), "converged".to_owned()));
    let resolved = original.resolved();
    let lines = resolved.split_inclusive('\n').filter(|line| !line.starts_with("  join: "));
    edited(&lines.collect::<String>(), set)
}

fn edited(text: &str, set: Vec<(String, String)>) -> Result<Scenario, Error> {
    Ok(Scenario::raw("updates", &edit::change(text, &Overrides { set, ..Overrides::default() })?))
}

/// Runs all seeds of a scenario. Returns `None` after an interrupt, or without any update.
fn measure(scenario: &Scenario, options: Options<'_>) -> Result<Option<Updates>, Error> {
    let mut checked = scenario.check()?;
    checked.plan.cluster.coordinates = false;
    let mut runs = vec![checked.clone(); checked.plan.seeds as usize];
    (0..).zip(&mut runs).for_each(|(nth, run)| run.plan.seed += nth);
    let reports = run_each(&runs, options)?;
    let views = || reports.iter().map(|report| report.view(&metrics::DISSEMINATION_T100));
    let (all, missed) = (views().map(|v| v.count()).sum(), views().map(|v| v.missing()).sum());
    Ok((reports.len() == runs.len() && all > 0).then_some(Updates { all, missed }))
}
