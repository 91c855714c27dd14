//! Runs a scenario's seeds and builds the report.

use std::{fmt::Write, ops::Deref};

use wavetank_reports::{
    Format, RenderOptions,
    answers::blame,
    plots::{self, Inputs, PlanFacts, Plot},
    report::{RunWithCurves, ThresholdVerdict},
    units,
};
use wavetank_scenarios::Property;
use wavetank_sim_core::outcome::Unit;

use crate::{
    Error, Scenario, recovery, replay,
    run::{FinishedRun, Options},
    scenario::scenario_info,
    study::{Job, Store, run_or_load},
};

/// A report together with the scenario that produced it.
///
/// Dereferences to [`wavetank_reports::Report`] and adds assertions that print how to reproduce a
/// failure.
#[derive(Clone, Debug, PartialEq)]
pub struct ScenarioReport {
    pub(crate) inner: wavetank_reports::Report,
    /// The scenario file's text, or empty if it is unknown.
    pub file: String,
    /// Values from the plan that plots display, such as suspicion timeouts.
    pub(crate) plan_facts: PlanFacts,
}

impl Scenario {
    /// Runs all seeds in parallel on all cores.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid or threads cannot be started.
    pub fn run(&self) -> Result<ScenarioReport, Error> {
        self.run_with(Options::default())
    }

    /// Runs all seeds with the given thread, progress, cancellation and memory options.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid or threads cannot be started.
    pub fn run_with(&self, options: Options<'_>) -> Result<ScenarioReport, Error> {
        self.run_resumable(options, None)
    }

    /// Runs all seeds, reusing the runs in `store` and saving new ones to it. The caller should
    /// [clear](Store::clear) the store after writing the report.
    ///
    /// # Errors
    ///
    /// Returns an error if the scenario is invalid, threads cannot be started, or a run cannot be
    /// loaded or stored.
    pub fn run_resumable(
        &self,
        options: Options<'_>,
        store: Option<&Store>,
    ) -> Result<ScenarioReport, Error> {
        let checked = self.check()?;
        let plan = &checked.plan;
        let seeds = (0..u64::from(plan.seeds)).map(|nth| plan.seed.wrapping_add(nth));
        let jobs: Vec<Job<'_>> = seeds.map(|seed| Job::new(plan, &checked.hash, seed)).collect();
        let result = |ran: FinishedRun| Ok(RunWithCurves::from(ran.outcome));
        let runs = run_or_load(&jobs, options, store, &|_, _| false, &mut Vec::new(), result)?;
        Ok(self.report_of(&checked, runs.into_iter().filter_map(|(_, run)| run).collect()))
    }

    /// Builds a report from finished runs. `checked` must be the checked form of this scenario.
    pub fn report_of(
        &self,
        checked: &wavetank_scenarios::CheckedScenario,
        runs: Vec<RunWithCurves>,
    ) -> ScenarioReport {
        let (finished, wanted) = (runs.len(), checked.plan.seeds as usize);
        let mut info = scenario_info(checked);
        if finished < wanted {
            info.facts.insert("stopped after".to_owned(), format!("{finished} of {wanted} runs"));
        }
        // A run in real time may be stopped at any moment.
        if let Some(RunWithCurves { run, .. }) = runs.iter().find(|r| r.run.real_agents.is_some()) {
            let simulated = units::human(run.simulated_ns as f64, Unit::Nanoseconds);
            info.facts.insert("simulated".to_owned(), simulated);
        }
        let inner = wavetank_reports::Report::pool(info, runs, &checked.thresholds);
        let inner = match wanted - finished {
            0 => inner,
            missing => inner.with_unfinished(format!("{missing} of {wanted} runs did not finish")),
        };
        let plan_facts = PlanFacts::from_plan(&checked.plan);
        ScenarioReport { inner, file: self.file(), plan_facts }
    }
}

impl ScenarioReport {
    /// Combines a report loaded from disk with the text of its scenario file.
    pub fn read_back(inner: wavetank_reports::Report, file: String) -> Self {
        let checked = Scenario::raw("scenario", &file).check();
        let plan_facts = checked.map(|checked| PlanFacts::from_plan(&checked.plan));
        Self { inner, file, plan_facts: plan_facts.unwrap_or_default() }
    }

    /// Renders the report in `format`. The result ends with a newline.
    pub fn render(&self, format: Format, options: &RenderOptions) -> String {
        wavetank_reports::render(&self.inner, format, options)
    }

    /// Returns all plots that the report has data for.
    pub fn plots(&self) -> Vec<Plot> {
        plots::all(&Inputs::new(&self.inner, self.plan_facts.clone()))
    }

    /// Renders the report as a single HTML page that includes `plots`.
    pub fn html(&self, plots: &[Plot]) -> String {
        let replay = replay::replay_of_worst_run(&self.inner, &self.file);
        self.inner.html(plots, &self.plan_facts, replay.as_ref())
    }

    /// Asserts that all runs finished and all thresholds passed.
    ///
    /// # Panics
    ///
    /// Panics if a run is incomplete or a threshold failed. The message includes the scenario file
    /// and the command that reproduces the failure.
    #[track_caller]
    pub fn assert_passed(&self) {
        let failed: Vec<&ThresholdVerdict> = self.thresholds.iter().filter(|t| !t.passed).collect();
        assert!(self.passed(), "{}", self.reproduction(&failed, self.thresholds.len()));
    }

    /// Asserts an additional threshold, written in scenario syntax:
    /// `report.assert("heal", "max < 60s")`.
    ///
    /// # Panics
    ///
    /// Panics if the threshold cannot be parsed, or if it fails, with a message like that of
    /// [`Self::assert_passed`].
    #[track_caller]
    pub fn assert(&self, metric: &str, expression: &str) {
        let verdict = match self.judge(metric, expression) {
            Ok(verdict) => verdict,
            Err(error) => panic!("{error}"),
        };
        assert!(verdict.passed, "{}", self.reproduction(&[&verdict], 1));
    }

    /// Asserts a built-in property of `wavetank fuzz`. It holds if the runs had nothing to measure.
    ///
    /// # Panics
    ///
    /// Panics if the property is violated, with a message like that of [`Self::assert_passed`].
    /// Also panics for [`Property::NoExtraPushPull`], which only `fuzz` can check because it takes
    /// runs of the default settings.
    #[track_caller]
    pub fn assert_property(&self, property: Property) {
        match property.threshold() {
            Some((metric, _)) if self.view(metric).why_no_data().is_some() => {}
            Some((metric, expression)) => self.assert(metric.name, expression),
            None if property == Property::Recovers => self.assert_recovers(),
            None => panic!("use `fuzz::fuzz` to check {property:?}"),
        }
    }

    /// Asserts that every health check passes again within its deadline after the timeline's last
    /// fault.
    ///
    /// # Panics
    ///
    /// Panics if a check does not, or if the report has no scenario file.
    #[track_caller]
    pub fn assert_recovers(&self) {
        let checked = Scenario::raw("scenario", &self.file).check().expect("the report's scenario");
        let horizon = checked.plan.duration.saturating_sub(checked.fuzz.settle);
        let quiet = recovery::faults_end(&checked.plan, horizon);
        if let Some(overdue) = recovery::overdue(self, quiet, &checked) {
            let verdict = self.verdict(&overdue.threshold());
            panic!("{}\n{}", overdue.describe().join("\n"), self.reproduction(&[&verdict], 1));
        }
    }

    /// Asserts that all member lists are correct at the end of every run. See
    /// [`Self::assert_property`].
    #[track_caller]
    pub fn assert_converges(&self) {
        self.assert_property(Property::Converges);
    }

    /// Asserts that all runs finished and no threshold is violated. Unlike [`Self::assert_passed`],
    /// it skips thresholds without data, which a random fault schedule need not produce.
    ///
    /// # Panics
    ///
    /// Panics if a run is incomplete or a threshold with data failed.
    #[track_caller]
    pub fn assert_no_violation(&self) {
        let failed = self.thresholds.iter().filter(|t| !t.passed && !t.by_seed.is_empty());
        let failed: Vec<&ThresholdVerdict> = failed.collect();
        let holds = failed.is_empty() && self.unfinished.is_empty();
        assert!(holds, "{}", self.reproduction(&failed, self.thresholds.len()));
    }

    /// Formats the failed thresholds (out of `total`), incomplete runs and reproduction steps.
    fn reproduction(&self, failed: &[&ThresholdVerdict], total: usize) -> String {
        let name = &self.inner.scenario.name;
        let plural = if total == 1 { "threshold" } else { "thresholds" };
        let mut out = format!("scenario `{name}`: {} of {total} {plural} failed\n", failed.len());
        for v in failed {
            let _ = writeln!(out, "  {}  {}  actual: {}", v.metric, v.expression, v.found());
            let blame = blame::find(&self.inner, v);
            let words = blame.detail.unwrap_or(blame.words);
            if !words.is_empty() {
                let _ = writeln!(out, "    {words}");
            }
        }
        for missing in &self.unfinished {
            let _ = writeln!(out, "incomplete: {missing}");
        }
        // Prefer a single failing seed. If no seed fails by itself, all seeds are needed.
        let bad = failed.iter().find_map(|v| v.by_seed.iter().find(|s| !s.passed));
        let seeds = match (bad, self.inner.runs.first(), self.inner.runs.last()) {
            (Some(bad), ..) => format!("--seed {}", bad.seed),
            (None, Some(first), Some(last)) => format!("--seeds {}..{}", first.seed, last.seed),
            _ => String::new(),
        };
        let _ = writeln!(out, "to reproduce, save the scenario below as {name}.yaml and run:");
        let _ = writeln!(out, "  wavetank run {name}.yaml {seeds}\n");
        out.push_str(&self.file);
        out
    }

    /// Fails every threshold whose verdict has low confidence, as `--strict` does.
    pub fn make_strict(&mut self) {
        self.inner.make_strict();
    }
}

impl Deref for ScenarioReport {
    type Target = wavetank_reports::Report;

    fn deref(&self) -> &Self::Target {
        &self.inner
    }
}
