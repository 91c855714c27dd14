//! Compares two configurations under the standard conditions.

use serde_json::json;
use wavetank::{
    Options, RenderOptions, Scenario,
    compare::{CompareOptions, Comparison, SettingDifference},
    conditions::{self as matrix, CompareRequest, Grade, MAX_REGRESSION, MIN_SEEDS, Results},
    estimate_memory,
    output_folder::{OutputFolder, WrittenFiles},
    reports::{
        Report,
        compare::changed_settings,
        dissemination::Curves,
        document::{Block, Document, Table, Visibility},
        format::github_annotations,
        plots::Plot,
        scorecard::{self, LARGE},
        terminal::{TextPage, Tone, style},
        units::plural,
    },
};

use super::{Args, Format, side::Side};
use crate::{
    conditions,
    exit::{Exit, Failure},
    interrupt, progress,
    screen::{Screen, pretty_json},
};

/// The column headings.
const NAMES: [&str; 2] = ["A", "B"];

/// A finished comparison.
struct Outcome<'a> {
    labels: [&'a str; 2],
    /// The size and the packet loss of A.
    facts: Vec<String>,
    settings: Vec<SettingDifference>,
    results: Results,
    /// The largest factor by which a metric may get worse.
    limit: f64,
    /// The reason why each requested check fails.
    failures: Vec<String>,
}

pub fn perform(
    args: &Args,
    sides: &[Side; 2],
    output: Option<&OutputFolder>,
    screen: &Screen,
) -> Result<Exit, Failure> {
    let scenario = |side: &Side| {
        let why = "the standard conditions and `--max-regression` need two sides to simulate";
        side.scenario
            .clone()
            .ok_or_else(|| Failure::Usage(format!("{} is a report; {why}", side.label)))
    };
    let scenarios: [Scenario; 2] = [scenario(&sides[0])?, scenario(&sides[1])?];
    let [a, b] = [scenarios[0].check()?, scenarios[1].check()?];
    let has_scenario = sides[0].has_timeline;
    let is_plain =
        args.conditions.conditions.is_empty() && args.conditions.print_condition.is_none();
    let mut names = args.conditions.names(has_scenario)?;
    names.truncate(if has_scenario && is_plain { 1 } else { usize::MAX });
    let (first_seed, seeds) = match args.seeds.map(|seeds| seeds.resolve(a.plan.seed)) {
        Some((first, count)) => (first, Some(count as usize)),
        None => (a.plan.seed, None),
    };
    if args.max_regression.is_some() && seeds.is_some_and(|count| count < MIN_SEEDS) {
        return Err(Failure::Usage(format!(
            "`--max-regression` needs at least {MIN_SEEDS} seeds to confirm a regression; omit `--seeds`"
        )));
    }
    let request = CompareRequest {
        conditions: matrix::select(&names, &a, std::slice::from_ref(&b))?,
        sides: scenarios,
        first_seed,
        seeds,
        statistics: args.statistics.clone(),
        checks: args.fail_if_worse.iter().map(|check| check.metric).collect(),
        max_regression: args.max_regression.unwrap_or(MAX_REGRESSION),
    };
    if args.conditions.print_condition.is_some() {
        screen.print(&conditions::file(&request.sides[0], &request.conditions[0], first_seed)?)?;
        return Ok(Exit::Passed);
    }
    args.conditions.warn_of_skipped(&request.conditions, screen);
    let larger = if estimate_memory(&a.plan) > estimate_memory(&b.plan) { &a } else { &b };
    let (threads, memory) =
        args.resources.jobs_and_memory(None, &larger.plan, usize::MAX, screen)?;
    let options = Options { threads, progress: None, stop: Some(interrupt::listen()), memory };
    let bar = progress::fraction_bar(screen);
    let show =
        |i: usize| bar(request.conditions[i].label, i as f64 / request.conditions.len() as f64);
    let compared = matrix::compare(&request, options, &show);
    drop(bar);
    let Some((results, reports)) = compared? else {
        screen.warning("interrupted before all conditions were compared");
        return Ok(Exit::Interrupted);
    };
    let outcome = Outcome {
        labels: sides.each_ref().map(|side| side.label.as_str()),
        facts: conditions::facts(&reports[0][0].scenario),
        settings: wavetank::compare::settings(&a, &b),
        failures: failures(args, &results, &reports),
        results,
        limit: request.max_regression,
    };
    let written = output.map(|output| outcome.write(output, &reports[0], args.png));
    let out =
        screen.note_results(args.out.as_deref(), written.as_ref(), args.format == Format::Text);
    match args.format {
        Format::Text => screen.print(&outcome.text(&screen.render_options(args.full, out))),
        Format::Markdown => screen.print(&outcome.document(false).markdown()),
        Format::Json => screen.print(&outcome.json()),
        Format::Csv => screen.print(&outcome.results.csv()),
        Format::Github => screen.print_unsanitized(&outcome.github()),
    }?;
    written.transpose()?;
    Ok(if outcome.failures.is_empty() { Exit::Passed } else { Exit::Failed })
}

/// Returns the reasons why `--max-regression` and `--fail-if-worse` fail.
fn failures(args: &Args, results: &Results, reports: &[[Report; 2]]) -> Vec<String> {
    let mut failures = Vec::new();
    let each = || results.conditions.iter().zip(reports);
    if let Some(limit) = args.max_regression {
        let costs = results.costs(0);
        let worst = costs.iter().find(|cost| cost.effect.grade == Grade::Excessive);
        let early = each().find(|(_, [_, b])| !b.unfinished.is_empty());
        let early =
            early.map(|(condition, _)| format!("runs of B ended early {}", condition.phrase));
        let why = worst.map(matrix::Finding::describe).or(early);
        failures.extend(why.map(|why| format!("--max-regression {limit}: {why}")));
    }
    for check in &args.fail_if_worse {
        let measured = each().filter(|(_, [a, _])| a.view(check.metric).why_no_data().is_none());
        let mut verdicts = measured
            .map(|(condition, [a, b])| {
                let options = CompareOptions {
                    margin: args.margin,
                    conditions: vec![check.clone()],
                    ..CompareOptions::default()
                };
                let result = Comparison::new(a, b, options).conditions.remove(0);
                (!result.passed).then(|| format!("{} {}", result.why, condition.phrase))
            })
            .peekable();
        let why = if verdicts.peek().is_some() {
            verdicts.flatten().next()
        } else {
            Some("no data in any condition".to_owned())
        };
        failures.extend(why.map(|why| format!("--fail-if-worse {}: {why}", check.text)));
    }
    failures
}

impl Outcome<'_> {
    fn table(&self, all: bool) -> Table {
        let settings = changed_settings(&self.settings);
        conditions::table(&self.results, &NAMES, settings, all)
    }

    /// Returns the tone and the conclusion, without a final period.
    fn conclusion(&self) -> (Tone, String) {
        let costs = self.results.costs(0);
        let gains = self.results.findings(0).filter(|found| found.effect.grade == Grade::Better);
        let tested = plural(self.results.conditions.len(), "condition");
        let large = costs.iter().filter(|cost| cost.effect.grade == Grade::Excessive).count();
        let (tone, text) = match costs.first() {
            Some(worst) if large > 0 => (
                Tone::Bad,
                format!(
                    "B has {}; the worst is {}",
                    plural(large, "large regression"),
                    worst.describe()
                ),
            ),
            Some(worst) => {
                let is_small = self.results.verdict(0) == Tone::Good
                    && costs.iter().all(|cost| cost.effect.change.factor() < LARGE);
                let tone = if is_small { Tone::Good } else { Tone::Plain };
                (
                    tone,
                    format!(
                        "no clear regression above {}x; the largest cost is {}",
                        self.limit,
                        worst.describe()
                    ),
                )
            }
            None if gains.count() > 0 => {
                (Tone::Good, format!("B is better, with no clear cost in {tested}"))
            }
            None => (Tone::Plain, format!("no clear difference in {tested}")),
        };
        (if self.failures.is_empty() { tone } else { Tone::Bad }, text)
    }

    fn text(&self, options: &RenderOptions) -> String {
        let mut page = TextPage::new(options.width, options.color);
        for (letter, label) in NAMES.iter().zip(self.labels) {
            page.paragraph(0, style::NONE, &format!("{letter}\u{a0} {label}"));
        }
        page.paragraph(0, style::NONE, &self.facts.join(", "));
        conditions::add_table(&mut page, &self.table(options.full), self.limit);
        page.line("");
        page.paragraph(0, style::NONE, &self.results.tested());
        let report = options.pictures("compare.html");
        page.paragraph(0, style::FAINT, &format!("All metrics: --full. Report: {report}"));
        self.failures.iter().for_each(|why| page.paragraph(0, style::RED, &format!("✗ {why}")));
        let (tone, conclusion) = self.conclusion();
        page.verdict(tone, &conclusion);
        page.out
    }

    /// Builds the report. With `all`, it also has the metrics that do not change.
    fn document(&self, all: bool) -> Document {
        let (tone, verdict) = self.conclusion();
        let mut document = Document {
            title: format!("{} vs. {}", self.labels[1], self.labels[0]),
            tone,
            verdict,
            facts: self.facts.clone(),
            origin: vec![("wavetank", env!("CARGO_PKG_VERSION").to_owned())],
            file: "compare.json",
            sections: Vec::new(),
        };
        let table = self.table(false);
        let notes = vec![Results::legend(&table, self.limit), self.results.tested()];
        document.add(
            Visibility::NotInText,
            "Failed checks",
            vec![Block::Notes(self.failures.clone())],
        );
        document.add(
            Visibility::NotInText,
            scorecard::TITLE,
            vec![Block::Table(table), Block::Notes(notes)],
        );
        if all {
            document.add(Visibility::Folded, "All metrics", vec![Block::Table(self.table(true))]);
        }
        document
    }

    /// Renders the result as JSON with the schema `wavetank.compare-conditions/1`.
    fn json(&self) -> String {
        let body = pretty_json(&json!({
            "version": env!("CARGO_PKG_VERSION"),
            "a": self.labels[0],
            "b": self.labels[1],
            "passed": self.failures.is_empty(),
            "failures": self.failures,
            "summary": self.conclusion().1,
            "settings": self.settings,
            "conditions": self.results.json(&["a", "b"]),
        }));
        // The schema comes first, because it identifies the output directory.
        body.replacen('{', "{\n  \"schema\": \"wavetank.compare-conditions/1\",", 1)
    }

    fn github(&self) -> String {
        let costs = self.results.costs(0).iter().map(matrix::Finding::describe).collect();
        github_annotations("wavetank compare", self.failures.clone(), costs, &self.conclusion().1)
    }

    /// Writes the results directory. The plot shows the first condition.
    fn write(
        &self,
        output: &OutputFolder,
        first: &[Report; 2],
        png: bool,
    ) -> Result<WrittenFiles, Failure> {
        let curves = Curves::new(NAMES.map(str::to_owned).into_iter().zip(first));
        let plots: Vec<Plot> = curves.iter().map(Curves::plot).collect();
        let mut results = output.results();
        results.put("compare.html", self.document(true).html(&plots, &self.json()).as_bytes())?;
        results.put("compare.md", self.document(false).markdown().as_bytes())?;
        results.put("compare.csv", self.results.csv().as_bytes())?;
        results.put("compare.json", self.json().as_bytes())?;
        results.dissemination(curves.as_ref())?;
        results.plots(&plots, png)?;
        results.commit(&["compare.html", "compare.md", "plots"])
    }
}
