//! Compares two configurations under the standard conditions.

use serde_json::json;
use wavetank::{
    Options, RenderOptions, Scenario,
    compare::{CompareOptions, Comparison, SettingDifference},
    conditions::{
        self as matrix, CompareRequest, Compared, Grade, MAX_REGRESSION, MIN_SEEDS, Results, Status,
    },
    estimate_memory,
    output_folder::{OutputFolder, WrittenFiles},
    reports::{
        Report, Statistic,
        answers::next_steps::Step,
        compare::changed_settings,
        dissemination::Curves,
        document::{Block, Document, Table, Visibility},
        format::github_annotations,
        plots::Plot,
        scorecard::{self, LARGE},
        terminal::{TextPage, Tone},
        units::plural,
    },
};

use super::{Args, Format, side::Side};
use crate::{
    conditions,
    exit::{Exit, Failure},
    interrupt, progress,
    screen::{Screen, pretty_json},
    shell,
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
    /// Whether `--max-regression` or `--fail-if-worse` was given.
    has_checks: bool,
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
    screen.problems(&a.warnings);
    screen.problems(&b.warnings);
    let has_scenario = sides[0].has_timeline;
    let is_plain =
        args.conditions.conditions.is_empty() && args.conditions.print_condition.is_none();
    let mut names = args.conditions.names(has_scenario)?;
    names.truncate(if has_scenario && is_plain && !a.plan.timeline.is_empty() {
        1
    } else {
        usize::MAX
    });
    let (first_seed, seeds) = match args.seeds.map(|seeds| seeds.resolve(a.plan.seed)) {
        Some((first, count)) => (first, Some(count as usize)),
        None => (a.plan.seed, None),
    };
    if seeds.is_some_and(|count| count < MIN_SEEDS) {
        return Err(Failure::Usage(format!(
            "this comparison needs at least {MIN_SEEDS} seeds to confirm a change; omit `--seeds`"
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
    let Some(Compared { results, reports }) = compared? else {
        screen.warning("interrupted before all conditions were compared");
        return Ok(Exit::Interrupted);
    };
    let is_measured =
        |wanted: &&Statistic| results.findings(0).any(|f| f.effect.change.statistic == **wanted);
    if let Some(statistic) = args.statistics.iter().find(|wanted| !is_measured(wanted)) {
        return Err(Failure::Usage(format!("no data for `--metric {statistic}` in any condition")));
    }
    let outcome = Outcome {
        labels: sides.each_ref().map(|side| side.label.as_str()),
        facts: conditions::facts(&a.plan, &reports[0][0].scenario),
        has_checks: args.max_regression.is_some() || !args.fail_if_worse.is_empty(),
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
        failures.extend(why.map(|why| format!("{why} (--max-regression {limit})")));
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
        failures.extend(why.map(|why| format!("{why} (--fail-if-worse {})", check.text)));
    }
    failures
}

impl Outcome<'_> {
    fn table(&self, all: bool) -> Table {
        let settings = changed_settings(&self.settings);
        self.results.table(&NAMES, settings, all)
    }

    /// Returns the tone and a one-line conclusion.
    fn conclusion(&self) -> (Tone, String) {
        let (costs, benefits) = (self.results.costs(0), self.results.benefits(0));
        let is_small = costs.iter().all(|cost| cost.effect.change.factor() < LARGE);
        let tested = plural(self.results.conditions.len(), "condition");
        match (self.failures.first(), self.results.status(0), costs.first(), benefits.first()) {
            (Some(why), ..) => (Tone::Bad, why.clone()),
            _ if self.has_checks => (Tone::Good, format!("B passes all checks in {tested}")),
            (_, Status::Failed, Some(cost), _) => {
                (Tone::Bad, format!("B is much worse: {}", cost.brief()))
            }
            (.., None, None) => (Tone::Plain, format!("no clear change in {tested}")),
            (_, Status::Confirmed, _, Some(gain)) if is_small => {
                (Tone::Good, format!("B has {}", gain.brief()))
            }
            (.., Some(cost), None) => (Tone::Plain, format!("B has {}", cost.brief())),
            (.., None, Some(gain)) => {
                (Tone::Plain, format!("B may have {} (unconfirmed)", gain.brief()))
            }
            _ => (Tone::Plain, "B has both benefits and costs".to_owned()),
        }
    }

    /// Returns the conclusion, with `PASS:` or `FAIL:` if there are checks.
    fn summary(&self) -> String {
        let (tone, text) = self.conclusion();
        if self.has_checks { tone.headline(&text) } else { text }
    }

    /// Returns the failed checks that the conclusion does not name.
    fn other_failures(&self) -> Table {
        let rows = self.failures.iter().skip(1).map(|why| vec![format!("✗ {why}").into()]);
        Table::new(&["Other failed checks"], rows)
    }

    fn text(&self, options: &RenderOptions) -> String {
        let mut page = TextPage::new(options.width, options.color);
        let ([a, b], facts) = (self.labels, self.facts.join(", "));
        // The table shows the settings of `--with`.
        let is_variant = b.starts_with(&format!("{a} with "));
        let sides = if is_variant { a.to_owned() } else { format!("{a} (A) and {b} (B)") };
        page.header(&[format!("{sides}: {facts}"), self.results.tested()]);
        conditions::add_table(&mut page, &self.table(options.full), self.limit);
        page.section(&self.other_failures());
        let (tone, conclusion) = self.conclusion();
        page.conclude(if self.has_checks { tone } else { Tone::Plain }, &conclusion);
        page.report_file(options.folder.as_deref(), "compare.html");
        page.out
    }

    /// Builds the report. With `all`, it also has the metrics that do not change.
    fn document(&self, all: bool) -> Document {
        let (tone, verdict) = self.conclusion();
        let sides = NAMES.iter().zip(self.labels).map(|(name, label)| format!("{name}: {label}"));
        let mut document = Document {
            title: format!("{} vs. {}", self.labels[1], self.labels[0]),
            // The HTML report says `PASS:` or `FAIL:` only if there are checks.
            tone: if all && !self.has_checks { Tone::Plain } else { tone },
            verdict,
            facts: sides.chain(self.facts.clone()).collect(),
            origin: vec![("wavetank", env!("CARGO_PKG_VERSION").to_owned())],
            file: "compare.json",
            sections: Vec::new(),
        };
        let mut blocks = conditions::blocks(self.table(false), &self.results, self.limit);
        blocks.push(Block::Table(self.other_failures()));
        document.add(Visibility::NotInText, scorecard::TITLE, blocks);
        let command = shell::command_without(&shell::OUTPUT_OPTIONS);
        let blocks = Block::step(&Step { why: "Reproduce:".to_owned(), command });
        document.add(Visibility::NotInText, "", blocks);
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
            "summary": self.summary(),
            "settings": self.settings,
            "conditions": self.results.json(&["a", "b"]),
        }));
        // The schema comes first, because it identifies the output directory.
        body.replacen('{', "{\n  \"schema\": \"wavetank.compare-conditions/1\",", 1)
    }

    fn github(&self) -> String {
        let costs = self.results.costs(0).iter().map(matrix::Finding::describe).collect();
        github_annotations("wavetank compare", self.failures.clone(), costs, &self.summary())
    }

    /// Writes the results directory. The plot shows the first condition.
    fn write(
        &self,
        output: &OutputFolder,
        first: &[Report; 2],
        png: bool,
    ) -> Result<WrittenFiles, Failure> {
        let curves = Curves::new(
            [0, 1].map(|i| format!("{}: {}", NAMES[i], self.labels[i])).into_iter().zip(first),
        );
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
