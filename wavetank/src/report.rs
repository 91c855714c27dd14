//! Runs a scenario's seeds and makes their report, with the scenario that reproduces them.

use std::{fmt::Write, ops::Deref};

use wavetank_reports::{
    Format, RenderOptions,
    answers::blame,
    plots::{self, Inputs, PlanFacts, Plot},
    report::{RunWithCurves, ThresholdVerdict},
};

use crate::{
    Error, Scenario, replay,
    run::{FinishedRun, Options},
    scenario::scenario_info,
    study::{Job, Store, run_or_load},
};

/// The report of a scenario, together with the scenario: everything of
/// [`wavetank_reports::Report`], and assertions that print how to reproduce a failure.
#[derive(Clone, Debug, PartialEq)]
pub struct ScenarioReport {
    pub(crate) inner: wavetank_reports::Report,
    /// The text of the scenario file of its runs; empty if it is not known.
    pub file: String,
    /// What plots show of the plan beside the results, such as the suspicion times.
    pub(crate) plan_facts: PlanFacts,
}

impl Scenario {
    /// Runs all seeds on all processors. Errors: invalid, no threads.
    pub fn run(&self) -> Result<ScenarioReport, Error> {
        self.run_with(Options::default())
    }

    /// Runs all seeds. Errors: invalid, no threads.
    pub fn run_with(&self, options: Options<'_>) -> Result<ScenarioReport, Error> {
        self.run_resumable(options, None)
    }

    /// The same, but finished runs are stored, and those that the store has are not made again. The
    /// caller has to [clear](Store::clear) the store when the report is written. Errors: also if a
    /// run cannot be stored.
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
        let runs = run_or_load(&jobs, options, store, None, &mut Vec::new(), result)?;
        Ok(self.report_of(&checked, runs.into_iter().filter_map(|(_, run)| run).collect()))
    }

    /// The report of runs that were already made; `checked` is this scenario.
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
    /// A report that was read from a file, and the scenario file beside it.
    pub fn read_back(inner: wavetank_reports::Report, file: String) -> Self {
        let checked = Scenario::raw("scenario", &file).check();
        let plan_facts = checked.map(|checked| PlanFacts::from_plan(&checked.plan));
        Self { inner, file, plan_facts: plan_facts.unwrap_or_default() }
    }

    /// Writes the report in a format. The result ends with a line feed.
    pub fn render(&self, format: Format, options: &RenderOptions) -> String {
        wavetank_reports::render(&self.inner, format, options)
    }

    /// All plots for which the report has data.
    pub fn plots(&self) -> Vec<Plot> {
        plots::all(&Inputs::new(&self.inner, self.plan_facts.clone()))
    }

    /// The report as one HTML page with these plots.
    pub fn html(&self, plots: &[Plot]) -> String {
        let replay = replay::replay_of_worst_run(&self.inner, &self.file, &self.plan_facts);
        self.inner.html(plots, &self.plan_facts, replay.as_ref())
    }

    /// Asserts that all runs were finished and every threshold of the scenario passed.
    ///
    /// # Panics
    ///
    /// If not, with what failed or is unfinished, the scenario file and the command that reproduces it.
    #[track_caller]
    pub fn assert_passed(&self) {
        let failed: Vec<&ThresholdVerdict> = self.thresholds.iter().filter(|t| !t.passed).collect();
        assert!(self.passed(), "{}", self.reproduction(&failed, self.thresholds.len()));
    }

    /// Asserts one more condition, written as in a scenario file:
    /// `report.assert("heal", "max < 60s")`.
    ///
    /// # Panics
    ///
    /// If it does not hold, as [`Self::assert_passed`], or if it cannot be parsed.
    #[track_caller]
    pub fn assert(&self, metric: &str, expression: &str) {
        let verdict = match self.judge(metric, expression) {
            Ok(verdict) => verdict,
            Err(error) => panic!("{error}"),
        };
        assert!(verdict.passed, "{}", self.reproduction(&[&verdict], 1));
    }

    /// The thresholds that failed, of `total` judged ones, what is unfinished, and how to reproduce that.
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
        // One seed that fails alone is enough to reproduce it; without one, all seeds are needed.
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
}

impl Deref for ScenarioReport {
    type Target = wavetank_reports::Report;

    fn deref(&self) -> &Self::Target {
        &self.inner
    }
}
