//! Presents the result of a search as text, as a document, as JSON and as files.

use serde_json::{Map, Value, json};
use wavetank::{
    RenderOptions,
    conditions::{Condition, Finding},
    config_files::Exported,
    output_folder::{OutputFolder, WrittenFiles},
    reports::{
        Statistic,
        dissemination::Curves,
        document::{Block, Cell, Document, Table, Visibility},
        plots::{
            Plot,
            front::{self, Candidate, Role},
        },
        report::ProblemKind,
        scorecard,
        stages::Stages,
        terminal::{TextPage, Tone, style},
        units::{brief, human_or_never, plural},
        vocabulary::noun,
    },
    sim_core::outcome::Unit,
    tune::{Choice, EndReason, MIN_GAIN, Status, ThresholdResult, TuneResult},
};

use crate::{conditions, exit::Failure, screen::pretty_json};

/// The result of a search, ready to be shown.
pub struct Answer<'a> {
    pub tuned: &'a TuneResult,
    /// The name of the scenario, the configuration file or the preset.
    pub name: &'a str,
    /// The size and the packet loss of the cluster.
    pub cluster: Vec<String>,
    /// Whether the user chose the values to search.
    pub has_own_values: bool,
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
        [&self.tuned.current].into_iter().chain(&self.tuned.options).collect()
    }

    fn names(&self) -> Vec<&str> {
        self.choices().iter().map(|choice| choice.name.as_str()).collect()
    }

    /// Returns the table of the changed settings, and of the metrics that change or else `all`
    /// metrics.
    fn table(&self, all: bool) -> Table {
        let choices = self.choices();
        let settings = self.tuned.knobs.iter().filter_map(|(knob, current)| {
            let new = |choice: &Choice| choice.changes.iter().find(|c| c.0 == knob.path).cloned();
            let values = choices.iter().map(|choice| new(choice).map_or(current.clone(), |c| c.1));
            let is_shown = choices.len() == 1 || choices.iter().any(|choice| new(choice).is_some());
            is_shown.then(|| [short_key(&knob.path).to_owned()].into_iter().chain(values).collect())
        });
        self.tuned.results.table(&self.names(), settings.collect(), all)
    }

    /// Returns the table of thresholds, each with its value and verdict per column.
    fn thresholds(&self) -> Table {
        let choices = self.choices();
        let place = |result: &ThresholdResult| {
            let is_standard = self.tuned.results.conditions[0].name != Condition::SCENARIO.name;
            if is_standard { format!(" [{}]", result.condition) } else { String::new() }
        };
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
            [Cell::from(threshold_text(first) + &place(first))].into_iter().chain(cells).collect()
        };
        let results = &self.tuned.current.evaluation.threshold_results;
        let mut rows: Vec<Vec<Cell>> = results.iter().enumerate().map(row).collect();
        if !rows.is_empty() {
            let seeds = choices.iter().map(|choice| choice.evaluation.seeds.to_string().into());
            rows.push([Cell::from("Seeds")].into_iter().chain(seeds).collect());
        }
        let names = choices.iter().map(|choice| format!(">{}", choice.name));
        let heading = "Thresholds".to_owned();
        Table { head: [heading].into_iter().chain(names).collect(), rows, more: 0 }
    }

    /// Describes in one line what the option at an index gains and costs, or why it was skipped.
    pub fn describe(&self, index: usize) -> String {
        let (option, results) = (&self.tuned.options[index], &self.tuned.results);
        let cost = results.costs(index).first().map(Finding::brief);
        if option.status == Status::Failed {
            let failed = option.evaluation.threshold_results.iter().find(|result| !result.passed);
            let why = failed.map(|failed| format!("fails {}", threshold_text(failed)));
            let why = why.or(cost).unwrap_or_else(|| "not confirmed on fresh seeds".to_owned());
            return format!("Skipped {}: {why}.", settings_text(&option.changes));
        }
        let goal = option.gain.filter(|gain| gain.factor() < 1.0);
        // A repair has no goal.
        let gain = match option.goal {
            Some(_) => results.findings(index).find(|found| Some(found.effect.change) == goal),
            None => results.benefits(index).first().copied(),
        };
        let gain = gain.map_or_else(|| "passes the thresholds".to_owned(), |gain| gain.brief());
        let cost = cost.map_or_else(|| "No clear cost".to_owned(), |c| format!("Worst cost: {c}"));
        format!("{}: {gain}. {cost}.", option.name)
    }

    /// Returns a line for each value that the user listed and that no column has.
    fn skipped_values(&self) -> Vec<String> {
        let tuned = self.tuned;
        let listed = tuned.objections.iter().filter(|(change, _)| {
            self.has_own_values
                && tuned.ended != EndReason::Stopped
                && tuned.options.iter().all(|option| !option.changes.contains(change))
        });
        let line = |(change, why): &((String, String), String)| {
            format!("Skipped {}: {why}.", settings_text(std::slice::from_ref(change)))
        };
        listed.map(line).collect()
    }

    /// Returns the notes below the options: rate bounds, range limits and budgets.
    fn notes(&self) -> Vec<String> {
        let (tuned, mut notes) = (self.tuned, Vec::from_iter(self.unconfirmed()));
        if tuned.recommended().any(|option| option.goal.is_none()) {
            let text = "The repair restores defaults that are far better than your values. Apply \
                        it, and then tune again.";
            notes.push(text.to_owned());
        }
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
            let mut changes = self.closest().into_iter().flat_map(|choice| &choice.changes);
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
        if tuned.answer().is_none() && tuned.ended != EndReason::Stopped {
            let advice = "Loosen a threshold or --max-regression, or vary more settings (--vary).";
            notes.push(advice.to_owned());
        }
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
        let options: Vec<&Choice> = tuned.recommended().collect();
        let ended_early = tuned.ended != EndReason::Exhausted && options.is_empty();
        let needs_change = tuned.current.status == Status::Failed;
        let mut text = match &options[..] {
            [] if ended_early => "the search ran out of budget before it found a gain".to_owned(),
            [] => format!(
                "keep the current settings; no safe change improves the goal by {}%",
                100.0 * MIN_GAIN
            ),
            // Nothing is wrong with the current settings if one of several goals can be improved.
            [only] if only.goal.is_none() || tuned.goals.len() == 1 || needs_change => {
                format!("use {}", settings_text(&only.changes))
            }
            several => {
                let names: Vec<&str> = several.iter().map(|option| option.name.as_str()).collect();
                format!("found {} ({})", plural(several.len(), "option"), names.join(", "))
            }
        };
        // The standard conditions cause problems on purpose, but the user's scenario does not.
        let is_own = tuned.results.conditions[0].name == Condition::SCENARIO.name;
        let problem = answer.report.problems().first().filter(|_| is_own).map(ProblemKind::name);
        text.extend(problem.iter().map(|name| format!("; remaining problem: {name}")));
        let is_open = self.unconfirmed().is_some();
        let is_confirmed = options.iter().chain([&answer]).any(|c| c.status == Status::Confirmed);
        let is_clean = is_confirmed && !is_open && problem.is_none() && !ended_early;
        (if is_clean { Tone::Good } else { Tone::Plain }, text)
    }

    /// Returns a note on the thresholds that pass with low confidence, if there are any.
    fn unconfirmed(&self) -> Option<String> {
        let choices = self.tuned.recommended().chain(self.tuned.answer());
        let results = choices.flat_map(|choice| &choice.evaluation.threshold_results);
        let mut open: Vec<String> = results.filter(|r| !r.is_settled).map(threshold_text).collect();
        open.sort_unstable();
        open.dedup();
        (!open.is_empty()).then(|| format!("Passed, but unconfirmed: {}.", open.join(", ")))
    }

    /// Returns the settings that come closest to passing, if nothing passes.
    fn closest(&self) -> Option<&Choice> {
        self.tuned.options.first().filter(|_| self.tuned.answer().is_none())
    }

    /// Explains why nothing passes.
    fn failure(&self) -> String {
        let closest = self.closest().unwrap_or(&self.tuned.current);
        let failed = closest.evaluation.threshold_results.iter().filter(|result| !result.passed);
        let worst = failed.max_by(|a, b| a.shortfall.total_cmp(&b.shortfall));
        let why = match (&closest.evaluation.ended_early, worst) {
            (Some(why), _) => format!("for the closest, {why}"),
            (None, Some(worst)) => {
                let why = worst.no_data.as_ref().map(|why| format!(" ({why})")).unwrap_or_default();
                format!(
                    "the closest has {} for {}{why}",
                    actual(worst),
                    worst.threshold.metric.name
                )
            }
            (None, None)
                if self.closest().is_some() && self.tuned.results.status(0) == Status::Failed =>
            {
                "the closest meets the thresholds, but exceeds --max-regression".to_owned()
            }
            (None, None) => "the closest was not confirmed on fresh seeds".to_owned(),
        };
        format!("no candidate passes; {why}")
    }

    /// Returns the facts for the heading.
    fn facts(&self) -> Vec<String> {
        let runs = plural(brief(self.tuned.runs as f64, Unit::Count), "run");
        [self.cluster.clone(), vec![plural(self.tuned.tried, "candidate"), runs]].concat()
    }

    /// Renders the terminal summary. With `full`, the candidates are listed first.
    pub fn text(&self, options: &RenderOptions) -> String {
        let mut page = TextPage::new(options.width, options.color);
        if options.full {
            page.out += &self.candidates().text(page.width, page.color);
            page.line("");
        }
        page.header(&[
            format!("{}: {}", self.name, self.facts().join(", ")),
            self.tuned.results.tested(),
        ]);
        conditions::add_table(&mut page, &self.table(options.full), self.max_regression);
        page.section(&self.thresholds());
        let mut skipped = Vec::new();
        for (i, option) in self.tuned.options.iter().enumerate() {
            if option.status == Status::Failed {
                skipped.push(self.describe(i));
                continue;
            }
            // The table has the gains and the costs.
            let doubt = if option.status == Status::Confirmed { "" } else { " (unconfirmed)" };
            page.heading(&format!("Configuration: {}{doubt}", option.name));
            self.snippets[i].text.lines().for_each(|line| page.line(&format!("  {line}")));
        }
        let notes = [skipped, self.skipped_values(), self.notes()].concat();
        if !notes.is_empty() {
            page.line("");
        }
        for note in &notes {
            page.paragraph(0, style::NONE, note);
        }
        let (tone, conclusion) = self.conclusion();
        page.conclude(tone, &conclusion);
        page.report_file(options.folder.as_deref(), "answer.html");
        page.out
    }

    /// Builds the full report.
    pub fn document(&self) -> Document {
        let (tone, verdict) = self.conclusion();
        let mut document = Document {
            title: self.name.to_owned(),
            tone,
            verdict,
            facts: self.facts(),
            origin: vec![("wavetank", env!("CARGO_PKG_VERSION").to_owned())],
            file: "answer.json",
            sections: Vec::new(),
        };
        let blocks =
            conditions::blocks(self.table(false), &self.tuned.results, self.max_regression);
        document.add(Visibility::NotInText, scorecard::TITLE, blocks);
        document.add(Visibility::NotInText, "Thresholds", vec![Block::Table(self.thresholds())]);
        let options = self.tuned.options.iter().enumerate().flat_map(|(i, option)| {
            let (mark, _) = option.status.tone().mark();
            let text = format!("{mark} {}", self.describe(i));
            let snippet = Some(&self.snippets[i].text).filter(|_| option.status != Status::Failed);
            [Block::Text(text), Block::Code(self.extension, snippet.cloned().unwrap_or_default())]
        });
        let blocks =
            options.chain([Block::Notes([self.skipped_values(), self.notes()].concat())]).collect();
        document.add(Visibility::NotInText, "Options", blocks);
        document.add(Visibility::Folded, "All metrics", vec![Block::Table(self.table(true))]);
        document.add(Visibility::Folded, "Candidates", vec![Block::Table(self.candidates())]);
        document
    }

    fn goals(&self) -> Vec<Statistic> {
        self.tuned.goals.iter().map(|goal| goal.statistic).collect()
    }

    /// Returns the table of the candidates, with their results on the search seeds.
    fn candidates(&self) -> Table {
        let goals = self.goals();
        let rows = self.tuned.candidates.iter().map(|candidate| {
            let values = goals.iter().zip(&candidate.values).map(|(goal, value)| {
                value.map(|v| Cell::number(scorecard::format(goal, Some(v)), v)).unwrap_or_default()
            });
            let ends =
                [Cell::passed(Some(candidate.passed)), settings_text(&candidate.changes).into()];
            values.chain(ends).collect()
        });
        let head =
            self.tuned.goals.iter().map(|goal| format!(">{}", scorecard::label(&goal.statistic)));
        let head = head.chain([">passes", "settings"].map(str::to_owned)).collect();
        Table { head, rows: rows.collect(), more: 0 }
    }

    /// Renders the result as JSON with the schema `wavetank.tuned/3`.
    pub fn json(&self) -> String {
        let map = |pairs: &[(String, String)]| -> Map<String, Value> {
            pairs.iter().map(|(key, value)| (key.clone(), json!(value))).collect()
        };
        let choice = |choice: &Choice| {
            let thresholds = choice.evaluation.threshold_results.iter().map(|r| {
                json!({
                    "metric": r.threshold.metric.name, "expression": r.threshold.expression,
                    "passed": r.passed, "confirmed": r.passed && r.is_settled, "actual": r.actual,
                    "rate_ci95": r.event_rate.map(|rate| rate.interval),
                })
            });
            json!({
                "name": choice.name,
                "goal": choice.goal.as_ref().map(|goal| goal.statistic.to_string()),
                "settings": map(&choice.changes),
                "status": format!("{:?}", choice.status).to_lowercase(),
                "thresholds": thresholds.collect::<Vec<_>>(),
                "threshold_seeds": choice.evaluation.seeds,
            })
        };
        let tuned = self.tuned;
        let option = |(i, option): (usize, &Choice)| {
            let costs = tuned.results.costs(i).into_iter().map(|cost| {
                let (name, statistic) = (cost.condition.name, cost.effect.change.statistic);
                json!({"condition": name, "statistic": statistic.to_string(), "text": cost.describe()})
            });
            let mut option = choice(option);
            option["costs"] = costs.collect();
            option["configuration"] = json!(self.snippets[i].text);
            option
        };
        let (rejected, options): (Vec<_>, Vec<_>) =
            tuned.options.iter().enumerate().partition(|(_, o)| o.status == Status::Failed);
        let candidates = tuned.candidates.iter().map(|candidate| {
            let goals = tuned
                .goals
                .iter()
                .zip(&candidate.values)
                .map(|(g, v)| (g.statistic.to_string(), json!(v)));
            let goals: Map<_, _> = goals.collect();
            json!({"settings": map(&candidate.changes), "goals": goals, "passed": candidate.passed})
        });
        pretty_json(&json!({
            "schema": "wavetank.tuned/3",
            "version": env!("CARGO_PKG_VERSION"),
            "found": tuned.answer().is_some(),
            "summary": self.conclusion().1,
            "settings": tuned.answer().map(|answer| map(&answer.changes)),
            "configuration": self.configuration,
            "current": choice(&tuned.current),
            "options": options.into_iter().map(option).collect::<Vec<_>>(),
            "rejected": rejected.into_iter().map(option).collect::<Vec<_>>(),
            "conditions": tuned.results.json(&self.names()),
            "candidates": candidates.collect::<Vec<_>>(),
            "ended": format!("{:?}", tuned.ended).to_lowercase(),
            "runs": tuned.runs,
            "search_runs": tuned.search_runs,
        }))
    }

    /// Plots the candidates for each pair of goals that share the first goal's condition.
    fn front_plots(&self) -> Vec<Plot> {
        let all = &self.tuned.goals;
        let shown = || (0..all.len()).filter(|&i| all[i].condition == all[0].condition);
        let candidates = self.tuned.candidates.iter().filter_map(|candidate| {
            let is_option = self.tuned.recommended().any(|o| o.changes == candidate.changes);
            let role = match is_option {
                _ if candidate.changes.is_empty() => Role::Current,
                true => Role::Recommended,
                false => Role::Other,
            };
            let values = shown().map(|i| candidate.values[i]).collect::<Option<_>>()?;
            Some(Candidate { values, passed: candidate.passed, role })
        });
        let goals: Vec<Statistic> = shown().map(|i| all[i].statistic).collect();
        front::plots(&goals, &candidates.collect::<Vec<_>>())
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

/// Strips the `cluster.config.` or `cluster.groups.` prefix from a key.
pub fn short_key(key: &str) -> &str {
    key.strip_prefix("cluster.config.").or(key.strip_prefix("cluster.groups.")).unwrap_or(key)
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
