//! The settings that a search has considered: points on the grid of the knobs' values.

use std::collections::BTreeMap;

use wavetank_applications::Config;
use wavetank_scenarios::CheckedScenario;

use super::{Knob, TuneRequest, knob::current_value};
use crate::conditions::{CURRENT, Matrix};

/// Pairs of settings that can move together. The second is scaled by the first one's factor raised
/// to this power, which keeps the length of a broadcast or of a suspicion the same.
const COUPLED: [(&str, &str, f64); 3] = [
    ("gossip_interval", "retransmit_mult", -1.0),
    ("gossip_nodes", "retransmit_mult", 1.0),
    ("probe_interval", "suspicion_mult", -1.0),
];
/// Up to this number of combinations, all of them are neighbors.
const SMALL_GRID: usize = 50;

/// Valid settings.
pub(super) struct Trial {
    /// The index of each knob's value.
    pub positions: Vec<usize>,
    /// The keys and values that differ from the current settings.
    pub changes: Vec<(String, String)>,
}

/// All trials of a search.
pub(super) struct Trials<'a> {
    pub request: &'a TuneRequest,
    /// The knobs, each with the current value among its values.
    pub knobs: Vec<Knob>,
    pub all: Vec<Trial>,
    /// The runs. Each trial is the variant with the same index.
    pub matrix: Matrix<'a>,
    /// The scenario with the current settings.
    current: CheckedScenario,
    /// The trial at each position, or `None` if those settings are invalid.
    by_positions: BTreeMap<Vec<usize>, Option<usize>>,
}

impl<'a> Trials<'a> {
    /// Creates the trial of the current settings.
    pub fn new(request: &'a TuneRequest, current: CheckedScenario, mut matrix: Matrix<'a>) -> Self {
        let (settings, mut knobs) = (current.settings(), request.knobs.clone());
        let include = |knob: &mut Knob| {
            knob.include(
                &current_value(&settings, &knob.path).unwrap_or_else(|| "unset".to_owned()),
            )
        };
        let positions: Vec<usize> = knobs.iter_mut().map(include).collect();
        matrix.add(request.base.clone());
        Self {
            request,
            knobs,
            by_positions: [(positions.clone(), Some(CURRENT))].into(),
            all: vec![Trial { positions, changes: Vec::new() }],
            matrix,
            current,
        }
    }

    /// Returns the trial at these positions. A tuned `probe_timeout` is lowered until it fits.
    pub fn near(&mut self, mut positions: Vec<usize>) -> Option<usize> {
        loop {
            if let Some(trial) = self.at(positions.clone()) {
                return Some(trial);
            }
            let timeout = self.knob("probe_timeout")?;
            positions[timeout] = positions[timeout].checked_sub(1)?;
        }
    }

    /// Returns the trial at these positions, or `None` if the settings are invalid.
    pub fn at(&mut self, positions: Vec<usize>) -> Option<usize> {
        if let Some(known) = self.by_positions.get(&positions) {
            return *known;
        }
        let origin = &self.all[CURRENT].positions;
        let moved = (0..positions.len()).filter(|&k| positions[k] != origin[k]);
        let change =
            |k: usize| (self.knobs[k].path.clone(), self.knobs[k].values[positions[k]].clone());
        let changes: Vec<(String, String)> = moved.map(change).collect();
        let scenario = self.request.base.clone().with_settings(&changes);
        let is_valid = scenario.check().is_ok_and(|c| self.leaves_time_for_indirect_probes(&c));
        let index = is_valid.then(|| {
            self.all.push(Trial { positions: positions.clone(), changes });
            self.matrix.add(scenario)
        });
        self.by_positions.insert(positions, index);
        index
    }

    /// Returns the positions that are closest to the product's defaults.
    pub fn defaults(&self) -> Vec<usize> {
        let knobs = self.knobs.iter().zip(&self.all[CURRENT].positions);
        knobs.map(|(knob, &at)| knob.toward_default(at, &self.current)).collect()
    }

    /// Returns the trials one stride away from a trial, or all trials if there are only a few. A
    /// stride is a knob's number of values divided by `divisor`. Knobs with an `ignored` name stay.
    pub fn neighbors(&mut self, trial: usize, divisor: usize, ignored: &[&str]) -> Vec<usize> {
        let sizes: Vec<usize> = self.knobs.iter().map(|knob| knob.values.len()).collect();
        let grid = sizes.iter().fold(1_usize, |all, size| all.saturating_mul(*size));
        let mut all: Vec<Vec<usize>> = Vec::new();
        if grid <= SMALL_GRID {
            let digit =
                |rest: &mut usize, size: &usize| Some(std::mem::replace(rest, *rest / size) % size);
            all.extend((0..grid).map(|index| sizes.iter().scan(index, digit).collect::<Vec<_>>()));
        } else {
            let from = &self.all[trial].positions;
            let is_free =
                |knob: usize| !ignored.iter().any(|name| self.knobs[knob].path.contains(name));
            for (knob, size) in sizes.iter().enumerate().filter(|(knob, _)| is_free(*knob)) {
                let (at, stride) = (from[knob], (size / divisor).max(1));
                let origin = self.all[CURRENT].positions[knob];
                for to in [at.saturating_sub(stride), (at + stride).min(size - 1), origin] {
                    all.push([&from[..knob], &[to], &from[knob + 1..]].concat());
                    all.extend(self.coupled_move(from, knob, to));
                }
            }
        }
        self.distinct(all)
    }

    /// Returns the positions after a knob has moved and its [partner](COUPLED) has compensated.
    fn coupled_move(&self, from: &[usize], knob: usize, to: usize) -> Option<Vec<usize>> {
        let (_, name, power) = COUPLED.iter().find(|pair| self.knob(pair.0) == Some(knob))?;
        let (moved, other) = (&self.knobs[knob], self.knob(name)?);
        let factor = libm::pow(moved.number(to)? / moved.number(from[knob])?, *power);
        let partner = &self.knobs[other];
        let wanted = factor * partner.number(from[other])?;
        let mut positions = from.to_vec();
        (positions[knob], positions[other]) =
            (to, partner.closest(0..partner.values.len(), wanted)?);
        Some(positions)
    }

    /// Returns smaller versions of a trial: without one of its changes, or with half of
    /// each.
    pub fn milder(&mut self, trial: usize) -> Vec<usize> {
        let [from, to] = [trial, CURRENT].map(|trial| &self.all[trial].positions);
        let without = |knob: usize| [&from[..knob], &[to[knob]], &from[knob + 1..]].concat();
        let half = |(&a, &b): (&usize, &usize)| {
            if a > b { a - (a - b).div_ceil(2) } else { a + (b - a).div_ceil(2) }
        };
        let halfway = from.iter().zip(to).map(half).collect();
        let mut all = self.distinct((0..from.len()).map(without).chain([halfway]).collect());
        all.retain(|other| ![trial, CURRENT].contains(other));
        all
    }

    fn distinct(&mut self, positions: Vec<Vec<usize>>) -> Vec<usize> {
        let mut trials: Vec<usize> = positions.into_iter().filter_map(|at| self.near(at)).collect();
        trials.sort_unstable();
        trials.dedup();
        trials
    }

    /// Returns the index of the knob for a setting.
    fn knob(&self, name: &str) -> Option<usize> {
        self.knobs.iter().position(|knob| knob.path.ends_with(name))
    }

    /// Returns whether `probe_timeout` leaves time for indirect probes.
    ///
    /// If the timeout is close to `probe_interval`, a single lost packet causes a suspicion.
    /// memberlist's profiles use up to three fifths of the interval, which is the limit for a tuned
    /// timeout. An untuned timeout only has to expire by the next probe.
    fn leaves_time_for_indirect_probes(&self, checked: &CheckedScenario) -> bool {
        let is_knob = self.knob("probe_timeout").is_some();
        let fifths = if is_knob { 3 } else { 5 };
        let timers = |config: &Config| (config.probe_timeout, config.probe_interval);
        let current = &self.current.plan.cluster.configs;
        checked.plan.cluster.configs.iter().map(timers).all(|(timeout, interval)| {
            let is_unchanged = current.iter().any(|config| timers(config) == (timeout, interval));
            is_unchanged || interval == 0 || 5 * timeout <= fifths * interval
        })
    }

    /// Returns each knob with its current value.
    pub fn knobs_with_current_values(&self) -> Vec<(Knob, String)> {
        let knobs = self.knobs.iter().zip(&self.all[CURRENT].positions);
        knobs.map(|(knob, &position)| (knob.clone(), knob.values[position].clone())).collect()
    }
}
