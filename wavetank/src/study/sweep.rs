//! Parameter sweeps: every combination of settings, run with the same seeds.
//!
//! Runs are numbered by point, then by seed, and a [`Shard`] takes every nth run. A hash of the
//! points and seeds (`plan` in `sweep.json`) identifies the sweep across directories.

use serde::{Deserialize, Serialize};
use wavetank_reports::{
    Report, Statistic,
    report::{OrderedMap, Run},
    scorecard,
    study::{Study, StudyPoint},
};

use super::{Job, Knob, Point, Shard, SweepFolder, VERSION, points, run_all, store::checksum};
use crate::{
    estimate_memory,
    run::Options,
    scenario::{Error, Scenario},
};

/// The schema of `sweep.json`.
pub(super) const SCHEMA: &str = "wavetank.sweep/1";

/// A cross product of settings over the same seeds.
#[derive(Clone, Debug)]
pub struct Sweep {
    /// The varied keys.
    pub knobs: Vec<Knob>,
    /// All points, by index; at least one.
    pub points: Vec<Point>,
    /// The metrics to show in tables. The scorecard is always shown, and so are the metrics of
    /// thresholds if this is empty.
    pub statistics: Vec<Statistic>,
    pub(super) base: BaseScenario,
}

/// The content of `sweep.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Manifest {
    pub schema: String,
    pub version: String,
    /// Hash of everything that the runs depend on: identical across all shards of a sweep.
    #[serde(rename = "plan")]
    pub plan_hash: String,
    pub scenario: BaseScenario,
    pub keys: OrderedMap<Vec<String>>,
    pub seeds: Seeds,
    pub statistics: Vec<String>,
    pub points: Vec<PointFolder>,
}

/// The scenario that was varied.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BaseScenario {
    pub name: String,
    /// `None` if the scenario is invalid without the varied values.
    pub hash: Option<String>,
    pub text: String,
}

/// The seeds of every point.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Seeds {
    pub first: u64,
    pub count: u32,
}

/// A point and the subdirectory of its runs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct PointFolder {
    pub folder: String,
    pub settings: OrderedMap<String>,
    pub hash: String,
}

/// The runs of a sweep or of a shard.
#[derive(Debug)]
pub struct SweepRuns {
    /// Runs by number. An entry is `None` if it belongs to another shard or was canceled.
    pub runs: Vec<Option<Run>>,
    /// Number of runs in the shard.
    pub wanted: usize,
    /// Messages about corrupt files, which were rerun or, in a merge, loaded from another
    /// directory.
    pub damaged: Vec<String>,
}

impl SweepRuns {
    /// Returns the number of finished runs.
    pub fn finished(&self) -> usize {
        self.runs.iter().flatten().count()
    }

    /// Returns whether every run of the whole sweep has finished.
    pub fn is_complete(&self) -> bool {
        self.runs.iter().all(Option::is_some)
    }
}

impl Sweep {
    /// Creates a sweep over the cross product of `knobs` and the scenario's seeds, without running
    /// it.
    ///
    /// # Errors
    ///
    /// Returns the problems of all invalid points.
    pub fn new(base: &Scenario, knobs: &[Knob]) -> Result<Self, Error> {
        let points = points(base, knobs)?;
        let (text, hash) = base.check().map_or_else(
            |_| (base.text().to_owned(), None),
            |checked| (checked.resolved(), Some(checked.hash)),
        );
        let base = BaseScenario { name: points[0].checked.plan.name.clone(), hash, text };
        Ok(Self { knobs: knobs.to_vec(), points, statistics: Vec::new(), base })
    }

    /// Sets the metrics to show in tables and plots.
    #[must_use]
    pub fn with_statistics(self, statistics: Vec<Statistic>) -> Self {
        Self { statistics, ..self }
    }

    /// Returns the first seed and the number of seeds per point.
    pub fn seeds(&self) -> (u64, u32) {
        let plan = &self.points[0].checked.plan;
        (plan.seed, plan.seeds)
    }

    /// Returns the number of runs: points times seeds.
    pub fn run_count(&self) -> usize {
        self.points.len() * self.seeds().1 as usize
    }

    /// Returns the point and seed of run number `run`.
    pub fn point_and_seed(&self, run: usize) -> (&Point, u64) {
        let (first, count) = self.seeds();
        let (point, nth) = (run / count as usize, run % count as usize);
        (&self.points[point], first.wrapping_add(nth as u64))
    }

    /// Returns the job for run number `run`.
    pub(super) fn job(&self, run: usize) -> Job<'_> {
        let (point, seed) = self.point_and_seed(run);
        let (plan, hash) = (&point.checked.plan, &point.checked.hash);
        Job { plan, hash, folder: &point.folder, seed }
    }

    /// Returns the point with the highest estimated memory usage.
    pub fn largest(&self) -> &Point {
        let largest = self.points.iter().max_by_key(|p| estimate_memory(&p.checked.plan));
        largest.expect("a sweep has a point")
    }

    pub(super) fn manifest(&self) -> Manifest {
        let (first, count) = self.seeds();
        let keys = self.knobs.iter().map(|v| (v.path.clone(), v.values.clone())).collect();
        let point_folder = |p: &Point| PointFolder {
            folder: p.folder.clone(),
            settings: p.settings.iter().cloned().collect(),
            hash: p.checked.hash.clone(),
        };
        let mut manifest = Manifest {
            schema: SCHEMA.to_owned(),
            version: VERSION.to_owned(),
            plan_hash: String::new(),
            scenario: self.base.clone(),
            keys,
            seeds: Seeds { first, count },
            statistics: self.statistics.iter().map(Statistic::to_string).collect(),
            points: self.points.iter().map(point_folder).collect(),
        };
        manifest.plan_hash = manifest.hash();
        manifest
    }

    /// Runs a shard, reusing the runs in `folder` and saving new ones to it.
    ///
    /// # Errors
    ///
    /// Returns any error from [`run_all`].
    pub fn run(
        &self,
        shard: Shard,
        options: Options<'_>,
        folder: Option<&SweepFolder>,
    ) -> Result<SweepRuns, Error> {
        let mut wanted: Vec<usize> =
            (0..self.run_count()).filter(|&run| shard.holds(run)).collect();
        // Run seed by seed, so that all points have the same seeds if the sweep is interrupted.
        // Within a seed, start long runs first to keep all cores busy.
        wanted.sort_by_key(|&run| {
            let (point, seed) = self.point_and_seed(run);
            (seed.wrapping_sub(self.seeds().0), std::cmp::Reverse(run_cost(point)))
        });
        let jobs: Vec<Job<'_>> = wanted.iter().map(|&run| self.job(run)).collect();
        let store = folder.map(SweepFolder::store);
        let mut damaged = Vec::new();
        let mut runs: Vec<Option<Run>> = (0..self.run_count()).map(|_| None).collect();
        for (nth, run) in run_all(&jobs, options, store.as_ref(), &mut damaged)? {
            runs[wanted[nth]] = Some(run);
        }
        Ok(SweepRuns { runs, wanted: wanted.len(), damaged })
    }

    /// Aggregates runs into per-point results, skipping missing runs.
    pub fn study(&self, runs: Vec<Option<Run>>) -> Study {
        let seeds = self.seeds().1 as usize;
        let mut runs = runs.into_iter();
        let mut reports = Vec::with_capacity(self.points.len());
        for point in &self.points {
            let of_point: Vec<Run> = runs.by_ref().take(seeds).flatten().collect();
            reports.push(super::report(&point.checked, of_point));
        }
        let statistics = self.shown_statistics(&reports);
        let points = self.points.iter().zip(reports).map(|(point, report)| StudyPoint {
            values: point.settings.iter().map(|(_, value)| value.clone()).collect(),
            passed: (!report.thresholds.is_empty()).then(|| report.passed()),
            report,
        });
        let keys = self.knobs.iter().map(|v| v.path.clone()).collect();
        let title = self.base.name.clone();
        Study {
            title,
            keys,
            statistics,
            requested: self.statistics.clone(),
            points: points.collect(),
        }
    }

    /// Aggregates the runs of an interrupted sweep. To keep points comparable, uses only the seeds
    /// that finished for all points. If there are none, includes every point that has a run.
    pub fn study_so_far(&self, mut runs: Vec<Option<Run>>) -> Study {
        let seeds = self.seeds().1 as usize;
        let everywhere: Vec<bool> = (0..seeds)
            .map(|nth| runs.iter().skip(nth).step_by(seeds).all(Option::is_some))
            .collect();
        if everywhere.contains(&true) {
            let partial = runs.iter_mut().enumerate().filter(|(run, _)| !everywhere[run % seeds]);
            partial.for_each(|(_, run)| *run = None);
        }
        let mut study = self.study(runs);
        study.points.retain(|point| !point.report.runs.is_empty());
        study
    }

    /// Returns the scorecard, followed by the requested metrics or else those of the thresholds.
    fn shown_statistics(&self, reports: &[Report]) -> Vec<Statistic> {
        let mut statistics = scorecard::statistics(&reports.iter().collect::<Vec<_>>());
        let thresholds =
            self.points.iter().flat_map(|p| &p.checked.thresholds).map(Statistic::from);
        let is_measured =
            |statistic: &Statistic| reports.iter().any(|r| statistic.value(r).is_some());
        let thresholds =
            thresholds.filter(|statistic| self.statistics.is_empty() && is_measured(statistic));
        for statistic in self.statistics.iter().copied().chain(thresholds) {
            if !statistics.contains(&statistic) {
                statistics.push(statistic);
            }
        }
        statistics
    }
}

impl Scenario {
    /// Runs every combination of settings with the scenario's seeds, on all cores.
    ///
    /// ```
    /// # fn main() -> Result<(), wavetank::Error> {
    /// use wavetank::{Scenario, study::Knob};
    ///
    /// let study = Scenario::builtin("first-crash")?
    ///     .nodes(16)
    ///     .seeds(1..=4)
    ///     .sweep(&[Knob::new("cluster.config.suspicion_mult", [3, 6])])?;
    ///
    /// let [three, six] = &study.points[..] else { panic!("two points") };
    /// let median = |p: &wavetank::reports::study::StudyPoint| p.report.metric("detection.all").median();
    /// assert!(median(three) < median(six));
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    ///
    /// Returns an error if any combination is invalid or threads cannot be started.
    pub fn sweep(&self, knobs: &[Knob]) -> Result<Study, Error> {
        let sweep = Sweep::new(self, knobs)?;
        Ok(sweep.study(sweep.run(Shard::WHOLE, Options::default(), None)?.runs))
    }
}

/// Estimates the relative cost of one run of a point.
fn run_cost(point: &Point) -> u128 {
    let plan = &point.checked.plan;
    u128::from(plan.duration) * u128::from(plan.cluster.slots())
}

impl Manifest {
    /// Computes `plan_hash`, a hash of everything that the runs depend on.
    pub fn hash(&self) -> String {
        checksum(&(&self.version, &self.keys, self.seeds, &self.points))
    }

    /// Serializes the manifest as it appears in `sweep.json`.
    pub fn text(&self) -> String {
        serde_json::to_string_pretty(self).unwrap_or_default() + "\n"
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

    use super::*;

    #[test]
    fn a_sweep_shows_by_default_whether_partitions_heal() {
        let text = "version: 1\nname: t\nduration: 20s\ncluster: {nodes: 4}\n\
                    timeline: [{at: 5s, for: 2s, partition: {groups: [node-1, rest]}}]\n";
        let study = Scenario::raw("t", text).sweep(&[Knob::new("nodes", [4, 5])]).expect("a study");
        let statistics: Vec<String> = study.statistics.iter().map(Statistic::to_string).collect();
        assert!(statistics.contains(&"heal:p(99)".to_owned()), "{statistics:?}");
    }

    #[test]
    fn the_points_of_a_stopped_sweep_have_the_same_seeds() {
        let text = "version: 1\nname: t\nduration: 5s\nseeds: 9\ncluster: {nodes: 3}\n";
        let sweep = Sweep::new(&Scenario::raw("t", text), &[Knob::new("nodes", [3, 4, 5, 6])])
            .expect("a sweep");
        for enough in [2, 10, 31] {
            let stop = AtomicBool::new(false);
            let count = |progress: crate::Progress| {
                stop.fetch_or(progress.finished >= enough, Relaxed);
            };
            let options = Options {
                threads: 1,
                progress: Some(&count),
                stop: Some(&stop),
                ..Options::default()
            };
            let swept = sweep.run(Shard::WHOLE, options, None).expect("runs");
            let finished = swept.finished();
            assert!((enough..36).contains(&finished), "{finished}");
            let study = sweep.study_so_far(swept.runs);
            let seeds: Vec<Vec<u64>> = study
                .points
                .iter()
                .map(|point| point.report.runs.iter().map(|run| run.seed).collect())
                .collect();
            assert_eq!(seeds.len(), finished.min(4), "{seeds:?}");
            assert_eq!(seeds[0].len(), (finished / 4).max(1), "{seeds:?}");
            assert!(seeds.iter().all(|of| *of == seeds[0]), "{seeds:?}");
            assert!(study.text(&wavetank_reports::RenderOptions::default()).contains("nodes"));
        }
    }
}
