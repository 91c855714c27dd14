//! Presents the result of a search as text, as a document, as JSON and as files.

use serde_json::{Map, Value, json};
use wavetank::{
    RenderOptions,
    config_files::Exported,
    output_folder::{OutputFolder, WrittenFiles},
    reports::{
        Report, Statistic,
        dissemination::Curves,
        document::{Block, Cell, Document, Table, Visibility},
        plots::{
            Plot,
            front::{self, Candidate, Role},
        },
        report::ProblemKind,
        scorecard::{self, Change, LARGE},
        stages::Stages,
        terminal::{TextPage, Tone, style},
        units::{brief, human_or_never, plural},
        vocabulary::noun,
    },
    sim_core::outcome::Unit,
    sim_core::threshold::Aggregate,
    tune::{Choice, EndReason, MIN_GAIN, Status, ThresholdResult, TuneResult},
};

use crate::{exit::Failure, screen::pretty_json};

/// The result of a search, ready to be shown.
pub struct Answer<'a> {
    pub tuned: &'a TuneResult,
    /// The limit on regressions of guarded metrics, as a factor.
    pub max_regression: f64,
    /// Each option in the product's syntax.
    pub snippets: Vec<Exported>,
    /// The recommended configuration with comments, or `None` if nothing passes.
    pub configuration: Option<String>,
    /// The file extension for the product's syntax.
    pub extension: &'static str,
}

impl Answer<'_> {
    /// Returns the columns of the table, starting with the current settings.
    fn choices(&self) -> Vec<&Choice> {
        let tuned = self.tuned;
        [&tuned.current].into_iter().chain(&tuned.options).chain(&tuned.nearest).collect()
    }

    /// Returns the scorecard's metrics, followed by any other goals.
    fn statistics(&self) -> Vec<Statistic> {
        let reports: Vec<&Report> = self.choices().iter().map(|choice| &choice.report).collect();
        let mut statistics = scorecard::statistics(&reports);
        let others = self.tuned.goals.iter().filter(|goal| !statistics.contains(goal));
        statistics.extend(others.copied().collect::<Vec<_>>());
        statistics
    }

    fn change(&self, statistic: Statistic, choice: &Choice) -> Change {
        Change::new(statistic, [&self.tuned.current.report, &choice.report])
    }

    /// Returns the table of the changed settings and the scorecard.
    fn table(&self) -> Table {
        let choices = self.choices();
        let columns: Vec<_> = choices.iter().map(|c| (c.name.as_str(), &c.report)).collect();
        let mut table = scorecard::table(&self.statistics(), &columns);
        let settings = self.tuned.knobs.iter().filter_map(|(knob, current)| {
            let new = |choice: &Choice| choice.changes.iter().find(|c| c.0 == knob.path).cloned();
            let values = choices.iter().map(|choice| new(choice).map_or(current.clone(), |c| c.1));
            let is_shown = choices.len() == 1 || choices.iter().any(|choice| new(choice).is_some());
            let row = [short_key(&knob.path).to_owned()].into_iter().chain(values);
            is_shown.then(|| row.map(Cell::from).collect())
        });
        table.rows.splice(..0, settings);
        table
    }

    /// Returns the table of thresholds, each with its value and verdict per column.
    fn thresholds(&self) -> Table {
        let choices = self.choices();
        let row = |(i, first): (usize, &ThresholdResult)| {
            let cells = choices.iter().map(|choice| {
                let result = &choice.evaluation.threshold_results[i];
                let (mark, tone) = match (result.passed, result.is_settled) {
                    (false, _) => ("✗", Tone::Bad),
                    (true, true) => ("✓", Tone::Good),
                    (true, false) => ("?", Tone::Plain),
                };
                Cell::new(format!("{} {mark}", actual(result)), tone)
            });
            [Cell::from(threshold_text(first))].into_iter().chain(cells).collect()
        };
        let results = &self.tuned.current.evaluation.threshold_results;
        let mut rows: Vec<Vec<Cell>> = results.iter().enumerate().map(row).collect();
        if !rows.is_empty() {
            let seeds = choices.iter().map(|choice| choice.evaluation.seeds.to_string().into());
            rows.push([Cell::from("Seeds")].into_iter().chain(seeds).collect());
        }
        let names = choices.iter().map(|choice| format!(">{}", choice.name));
        Table { head: [String::new()].into_iter().chain(names).collect(), rows, more: 0 }
    }

    /// Returns the regressions of a choice, largest first.
    fn trade_offs(&self, choice: &Choice) -> Vec<Change> {
        let mut changes: Vec<Change> =
            self.statistics().iter().map(|f| self.change(*f, choice)).collect();
        changes.retain(Change::is_trade_off);
        changes.retain(|c| choice.worse_problems.iter().all(|p| p.statistic != c.statistic));
        changes.extend(&choice.worse_problems);
        changes.sort_by(|a, b| b.factor().total_cmp(&a.factor()));
        changes
    }

    /// Returns what an option gains, what it costs and what remains uncertain, as sentences.
    pub fn describe(&self, option: &Choice) -> String {
        let gain = option.goal.map(|goal| self.change(goal, option)).filter(|c| c.factor() < 1.0);
        let mut text = gain.map_or_else(|| "passes the thresholds".to_owned(), |c| c.describe());
        let costs: Vec<String> = self.trade_offs(option).iter().map(Change::describe).collect();
        text += &if costs.is_empty() {
            ". No trade-off on the scorecard.".to_owned()
        } else {
            format!(". Trade-off: {}.", costs.join(", "))
        };
        if !option.fragile.is_empty() {
            text += &format!(" A threshold fails with {}.", option.fragile.join(" or "));
        }
        text
    }

    /// Returns the notes below the options: rejected settings, rate bounds and range limits.
    fn notes(&self) -> Vec<String> {
        let tuned = self.tuned;
        let rejected = tuned.rejected.iter().map(|rejected| {
            format!(
                "Rejected: {} gives {} but {}, more than {}x worse (--max-regression).",
                settings_text(&rejected.changes),
                rejected.gain.describe(),
                rejected.regression.describe(),
                self.max_regression
            )
        });
        let mut notes: Vec<String> = rejected.collect();
        let results = tuned.answer().into_iter().flat_map(|c| &c.evaluation.threshold_results);
        notes.extend(results.filter_map(|result| {
            let rate = result.event_rate?;
            let [hours, most] = [rate.exposure, rate.interval[1]].map(|v| brief(v, Unit::Count));
            let (what, count) = (noun(&result.statistic()), rate.count);
            Some(format!(
                "Measured {count} {what} in {hours} node-hours: at most {most} per node-hour (95% CI)."
            ))
        }));
        for (knob, _) in tuned.knobs.iter().filter(|(knob, _)| knob.values.len() > 3) {
            let is_end =
                |value: &String| [knob.values.first(), knob.values.last()].contains(&Some(value));
            let mut changes = tuned.nearest.iter().flat_map(|choice| &choice.changes);
            if let Some((key, value)) =
                changes.find(|(key, value)| *key == knob.path && is_end(value))
            {
                let key = short_key(key);
                notes.push(format!(
                    "{key} {value} is at the end of its range; extend it with --widen."
                ));
            }
        }
        notes.extend(match tuned.ended {
            EndReason::Runs => Some("The search used up its run budget (--runs).".to_owned()),
            EndReason::Time => Some("The search used up its time budget (--time).".to_owned()),
            EndReason::Exhausted | EndReason::Stopped => None,
        });
        notes
    }

    /// Returns the tone and the conclusion, without a final period.
    pub fn conclusion(&self) -> (Tone, String) {
        let tuned = self.tuned;
        if tuned.ended == EndReason::Stopped {
            return (
                Tone::Plain,
                "interrupted; the table shows the best settings so far".to_owned(),
            );
        }
        let Some(answer) = tuned.answer() else { return (Tone::Bad, self.failure()) };
        let ended_early = tuned.ended != EndReason::Exhausted && tuned.options.is_empty();
        let is_never =
            |statistic: &Statistic| statistic.value(&answer.report).is_some_and(f64::is_infinite);
        let never = self.statistics().into_iter().find(is_never);
        let costs = tuned.options.iter().flat_map(|option| self.trade_offs(option));
        let worst = costs.rev().max_by(|a, b| a.factor().total_cmp(&b.factor()));
        let worst = worst.filter(|change| change.factor() >= LARGE);
        // A problem matters more than any measurement, however small its change is.
        let worst = tuned.options.iter().find_map(|o| o.worse_problems.first().copied()).or(worst);
        let mut text = match &tuned.options[..] {
            [] if ended_early => "the search ran out of budget before it found a gain".to_owned(),
            [] => {
                let goals: Vec<String> = tuned.goals.iter().map(noun).collect();
                let (goals, gain) = (goals.join(" or "), 100.0 * MIN_GAIN);
                format!("keep the current settings: no safe change improves {goals} by {gain}%")
            }
            [only] => format!("use {}", settings_text(&only.changes)),
            several => {
                let names: Vec<&str> = several.iter().map(|option| option.name.as_str()).collect();
                format!("found {} ({})", plural(several.len(), "option"), names.join(", "))
            }
        };
        text.extend(worst.map(|change| format!("; largest trade-off: {}", change.describe())));
        text.extend(never.map(|statistic| match statistic.aggregate {
            Aggregate::Max => format!("; {} does not always complete", statistic.metric.noun),
            _ => format!("; {} never completes", noun(&statistic)),
        }));
        let problem = answer.report.problems().first().map(ProblemKind::name);
        text.extend(problem.iter().map(|name| format!("; remaining problem: {name}")));
        if tuned.current.status == Status::Failed {
            text += "; the current settings fail a threshold";
        }
        let results =
            tuned.options.iter().chain([answer]).flat_map(|c| &c.evaluation.threshold_results);
        let mut open: Vec<String> = results.filter(|r| !r.is_settled).map(threshold_text).collect();
        open.sort_unstable();
        open.dedup();
        if !open.is_empty() {
            text += &format!("; unconfirmed (low confidence): {}", open.join(", "));
        }
        let is_clean = open.is_empty() && worst.is_none() && never.is_none() && !ended_early;
        (if is_clean && problem.is_none() { Tone::Good } else { Tone::Plain }, text)
    }

    /// Explains why nothing passes.
    fn failure(&self) -> String {
        let closest = self.tuned.nearest.as_ref().unwrap_or(&self.tuned.current);
        let failed = closest.evaluation.threshold_results.iter().filter(|result| !result.passed);
        let worst = failed.max_by(|a, b| a.shortfall.total_cmp(&b.shortfall));
        let why = match (&closest.evaluation.ended_early, worst) {
            (Some(why), _) => format!("for the closest, {why}"),
            (None, Some(worst)) => {
                let why = worst.no_data.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
                format!("the closest has {} for {}{why}", actual(worst), threshold_text(worst))
            }
            (None, None) => match self
                .trade_offs(closest)
                .iter()
                .find(|c| Some(c.statistic) != closest.goal)
            {
                Some(worst) if worst.factor() > self.max_regression => {
                    format!("the closest has {}, which --max-regression forbids", worst.describe())
                }
                _ => "the closest was not confirmed on fresh seeds".to_owned(),
            },
        };
        format!("no candidate passes; {why}")
    }

    /// Returns the facts for the heading.
    fn facts(&self) -> Vec<String> {
        let facts = &self.tuned.current.report.scenario.facts;
        let nodes = facts.get("nodes").map(|nodes| plural(nodes, "node"));
        let loss = facts.get("loss").map(|loss| format!("{loss} packet loss"));
        let runs = plural(brief(self.tuned.runs as f64, Unit::Count), "run");
        nodes.into_iter().chain(loss).chain([plural(self.tuned.tried, "candidate"), runs]).collect()
    }

    /// Renders the terminal summary. With `full`, the candidates are listed first.
    pub fn text(&self, options: &RenderOptions) -> String {
        let (mut page, current) =
            (TextPage::new(options.width, options.color), &self.tuned.current);
        if options.full {
            page.document(&self.document());
        }
        let title = format!("{}: {}", current.report.scenario.name, self.facts().join(", "));
        page.paragraph(0, style::BOLD, &title);
        for table in [self.table(), self.thresholds()].iter().filter(|table| !table.rows.is_empty())
        {
            page.line("");
            page.out += &table.text(page.width, page.color);
        }
        if let Some(note) = scorecard::not_measured(&self.statistics()) {
            page.paragraph(2, style::FAINT, &note);
        }
        for (option, snippet) in self.tuned.options.iter().zip(&self.snippets) {
            page.line("");
            page.paragraph(0, style::NONE, &format!("{}: {}", option.name, self.describe(option)));
            snippet.text.lines().for_each(|line| page.line(&format!("    {line}")));
        }
        page.line("");
        self.notes().iter().for_each(|note| page.paragraph(0, style::YELLOW, note));
        if self.tuned.answer().is_none() && self.tuned.ended != EndReason::Stopped {
            let advice =
                "Loosen a threshold, vary more settings (--vary) or search longer (--runs).";
            page.paragraph(0, style::NONE, advice);
        }
        let report = options.pictures("answer.html");
        page.paragraph(0, style::FAINT, &format!("All candidates: --full. Report: {report}"));
        let (tone, conclusion) = self.conclusion();
        page.verdict(tone, &conclusion);
        page.out
    }

    /// Builds the full report.
    pub fn document(&self) -> Document {
        let (tone, verdict) = self.conclusion();
        let mut document = Document {
            title: self.tuned.current.report.scenario.name.clone(),
            tone,
            verdict,
            facts: self.facts(),
            origin: vec![("wavetank", env!("CARGO_PKG_VERSION").to_owned())],
            file: "answer.json",
            sections: Vec::new(),
        };
        let blocks = scorecard::blocks(self.table(), &self.statistics());
        document.add(Visibility::NotInText, scorecard::TITLE, blocks);
        document.add(Visibility::NotInText, "Thresholds", vec![Block::Table(self.thresholds())]);
        let options =
            self.tuned.options.iter().zip(&self.snippets).flat_map(|(option, snippet)| {
                let text = format!("{}: {}", option.name, self.describe(option));
                [Block::Text(text), Block::Code(self.extension, snippet.text.clone())]
            });
        let blocks = options.chain([Block::Notes(self.notes())]).collect();
        document.add(Visibility::NotInText, "Options", blocks);
        let goals = &self.tuned.goals;
        let rows = self.tuned.candidates.iter().map(|candidate| {
            let values = goals.iter().zip(&candidate.values);
            let values =
                values.map(|(goal, v)| Cell::number(scorecard::format(goal, Some(*v)), *v));
            let ends =
                [Cell::passed(Some(candidate.passed)), settings_text(&candidate.changes).into()];
            values.chain(ends).collect()
        });
        let head = goals.iter().map(|goal| format!(">{}", scorecard::label(goal)));
        let head = head.chain([">passes", "settings"].map(str::to_owned)).collect();
        let table = Table { head, rows: rows.collect(), more: 0 };
        document.add(Visibility::Folded, "Candidates", vec![Block::Table(table)]);
        document
    }

    /// Renders the result as JSON with the schema `wavetank.tuned/2`.
    pub fn json(&self) -> String {
        let map = |pairs: &[(String, String)]| -> Map<String, Value> {
            pairs.iter().map(|(key, value)| (key.clone(), json!(value))).collect()
        };
        let choice = |choice: &Choice| {
            let value = |statistic: &Statistic| {
                (statistic.to_string(), json!(statistic.value(&choice.report)))
            };
            let thresholds = choice.evaluation.threshold_results.iter().map(|r| {
                json!({
                    "metric": r.threshold.metric.name, "expression": r.threshold.expression,
                    "passed": r.passed, "confirmed": r.passed && r.is_settled, "actual": r.actual,
                    "rate_ci95": r.event_rate.map(|rate| rate.interval),
                })
            });
            let trade_offs = self.trade_offs(choice).into_iter().map(|c| c.statistic.to_string());
            json!({
                "name": choice.name,
                "goal": choice.goal.map(|goal| goal.to_string()),
                "settings": map(&choice.changes),
                "status": format!("{:?}", choice.status).to_lowercase(),
                "scorecard": self.statistics().iter().map(value).collect::<Map<_, _>>(),
                "scorecard_seeds": choice.report.runs.len(),
                "trade_offs": trade_offs.collect::<Vec<_>>(),
                "thresholds": thresholds.collect::<Vec<_>>(),
                "threshold_seeds": choice.evaluation.seeds,
                "fails_with": choice.fragile,
            })
        };
        let tuned = self.tuned;
        let options = tuned.options.iter().zip(&self.snippets).map(|(option, snippet)| {
            let mut option = choice(option);
            option["configuration"] = json!(snippet.text);
            option
        });
        let rejected = tuned.rejected.iter().map(|rejected| {
            json!({"settings": map(&rejected.changes), "reason": rejected.regression.describe()})
        });
        let candidates = tuned.candidates.iter().map(|candidate| {
            let goals =
                tuned.goals.iter().zip(&candidate.values).map(|(g, v)| (g.to_string(), json!(v)));
            let goals: Map<_, _> = goals.collect();
            json!({"settings": map(&candidate.changes), "goals": goals, "passed": candidate.passed})
        });
        pretty_json(&json!({
            "schema": "wavetank.tuned/2",
            "version": env!("CARGO_PKG_VERSION"),
            "found": tuned.answer().is_some(),
            "summary": self.conclusion().1,
            "settings": tuned.answer().map(|answer| map(&answer.changes)),
            "configuration": self.configuration,
            "current": choice(&tuned.current),
            "options": options.collect::<Vec<_>>(),
            "nearest": tuned.nearest.as_ref().map(choice),
            "rejected": rejected.collect::<Vec<_>>(),
            "candidates": candidates.collect::<Vec<_>>(),
            "ended": format!("{:?}", tuned.ended).to_lowercase(),
            "runs": tuned.runs,
            "search_runs": tuned.search_runs,
        }))
    }

    /// Plots the candidates for each pair of goals.
    fn front_plots(&self) -> Vec<Plot> {
        let candidates = self.tuned.candidates.iter().map(|candidate| {
            let is_option = self.tuned.options.iter().any(|o| o.changes == candidate.changes);
            let role = match is_option {
                _ if candidate.changes.is_empty() => Role::Current,
                true => Role::Recommended,
                false => Role::Other,
            };
            Candidate { values: candidate.values.clone(), passed: candidate.passed, role }
        });
        front::plots(&self.tuned.goals, &candidates.collect::<Vec<_>>())
    }

    /// Writes all result files, replacing any earlier ones as a set.
    pub fn write(&self, output: &OutputFolder, png: bool) -> Result<WrittenFiles, Failure> {
        let reports: Vec<_> = self.choices().iter().map(|c| (c.name.clone(), &c.report)).collect();
        let (curves, stages) = (Curves::new(reports.clone()), Stages::new(reports));
        let plots = curves.iter().map(Curves::plot).chain(stages.iter().map(Stages::plot));
        let plots: Vec<Plot> = plots.chain(self.front_plots()).collect();
        let (document, json) = (self.document(), self.json());
        let mut results = output.results();
        results.put("answer.html", document.html(&plots, &json).as_bytes())?;
        results.put("answer.md", document.markdown().as_bytes())?;
        results.put("answer.json", json.as_bytes())?;
        let configuration = format!("configuration.{}", self.extension);
        if let Some(text) = &self.configuration {
            results.put(&configuration, text.as_bytes())?;
        }
        results.dissemination(curves.as_ref())?;
        results.plots(&plots, png)?;
        results.commit(&[&configuration, "answer.html", "answer.md", "answer.json", "plots"])
    }
}

/// Strips the `cluster.config.` prefix from a key.
pub fn short_key(key: &str) -> &str {
    key.strip_prefix("cluster.config.").unwrap_or(key)
}

/// Formats settings as `gossip_interval 100ms, retransmit_mult 3`.
fn settings_text(changes: &[(String, String)]) -> String {
    let each: Vec<String> =
        changes.iter().map(|(key, v)| format!("{} {v}", short_key(key))).collect();
    if each.is_empty() { "current".to_owned() } else { each.join(", ") }
}

/// Formats a threshold as it appears in a scenario.
fn threshold_text(result: &ThresholdResult) -> String {
    format!("{}: {}", result.threshold.metric.name, result.threshold.expression)
}

/// Formats the value that a threshold was checked against.
fn actual(result: &ThresholdResult) -> String {
    match (result.event_rate, result.actual) {
        (Some(rate), _) => human_or_never(Some(rate.count as f64), Unit::Count),
        (None, actual) => scorecard::format(&result.statistic(), actual),
    }
}
