//! The summary of a sweep: one column per combination of settings, and the conclusion.

use indexmap::IndexSet;
use wavetank_sim_core::threshold::Aggregate;

use super::summary::StudySummary;
use crate::{
    document::{Cell, Table},
    format::RenderOptions,
    report::{Report, Statistic, ThresholdVerdict},
    scorecard::{self, Change},
    terminal::{TextPage, Tone, lines::columns, style},
    units::plural,
};

/// The maximum number of combinations in the summary table.
const MAX_POINTS: usize = 16;
/// The maximum number of results in the terminal summary, unless metrics were requested.
const MAX_RESULTS: usize = 6;
/// The minimum width to which labels are narrowed to save a panel.
const MIN_LABEL_WIDTH: usize = 20;
/// The width of a typical value, such as `✗ 51.9s`.
const VALUE_WIDTH: usize = 7;
/// The maximum length of a setting's value in a column.
const MAX_VALUE_CHARS: usize = 24;
/// The maximum length of the settings that the conclusion names.
const MAX_SETTINGS_CHARS: usize = 48;

impl StudySummary<'_> {
    /// Adds the summary to a page.
    pub fn write(&self, page: &mut TextPage, options: &RenderOptions) {
        let (study, shown) = (self.study, self.shown_points());
        let (facts, events) = self.facts();
        page.header(&[format!("{}: {}", study.title, facts.join(", ")), events]);
        let table = self.table(&shown, (!options.full).then_some(page.width));
        let height = |table: &Table| {
            let mut page = TextPage::plain(page.width);
            page.sections(table);
            page.out.lines().count()
        };
        let narrowed = (MIN_LABEL_WIDTH..page.width).rev().map(|width| narrow(&table, width));
        page.sections(&narrowed.min_by_key(height).unwrap_or_default());
        page.footnote(table.more, &format!("{}: --full", plural(table.more, "more metric")));
        let notes = self.notes(study.points.len() - shown.len());
        for note in &notes {
            page.paragraph(0, style::NONE, note);
        }
        let (tone, verdict) = self.conclusion();
        page.conclude(tone, &verdict);
        page.report_file(options.folder.as_deref(), "sweep.html");
    }

    /// Returns what was simulated, such as `64 nodes` and `20 runs each`, and the timeline.
    pub fn facts(&self) -> (Vec<String>, String) {
        let reports: Vec<&Report> = self.study.points.iter().map(|point| &point.report).collect();
        let counts = || reports.iter().map(|report| report.runs.len());
        let (least, most) = (counts().min().unwrap_or(0), counts().max().unwrap_or(0));
        let from = if least == most { String::new() } else { format!("{least} to ") };
        let runs = format!("{from}{} each", plural(most, "run"));
        let (facts, events) = scorecard::common_facts(&reports);
        ([facts, vec![runs]].concat(), events)
    }

    /// Returns the columns of the table. A large sweep shows the worst and the best combination for
    /// each metric, and then the first ones.
    pub fn shown_points(&self) -> Vec<usize> {
        let all = 0..self.study.points.len();
        let extremes = self.study.statistics.iter().enumerate().flat_map(|(i, statistic)| {
            let costs = all.clone().filter_map(|point| {
                Some((statistic.objective(self.results[point][i].value?), point))
            });
            let worst = costs.max_by(|a, b| a.0.total_cmp(&b.0)).map(|(_, point)| point);
            worst.into_iter().chain(self.best[i].first().copied())
        });
        let mut shown = Vec::new();
        for point in extremes.chain(all.clone()) {
            if shown.len() < MAX_POINTS && !shown.contains(&point) {
                shown.push(point);
            }
        }
        shown.sort_unstable();
        shown
    }

    /// Returns the summary table, whose first column holds the titles of its sections. With a
    /// `width`, it has only the results for one screen, and counts the others as omitted.
    pub fn table(&self, shown: &[usize], width: Option<usize>) -> Table {
        let study = self.study;
        let line = |label: String, cell: &dyn Fn(usize) -> Cell, key: &str| -> Vec<Cell> {
            let cells = shown.iter().map(|&point| cell(point));
            [label.into()].into_iter().chain(cells).chain([key.into()]).collect()
        };
        let heads: Vec<&str> = shown.iter().map(|_| ">").collect();
        let mut table = Table::new(&[&["", ""], &heads[..], &["key"]].concat(), []);
        let long = self.long_values();
        let settings = self.keys.iter().enumerate().map(|(i, key)| {
            let cell = |point: usize| {
                let value = &study.points[point].values[i];
                let number = long.iter().position(|long| *long == value);
                number.map_or_else(|| value.clone(), |n| format!("[{}]", n + 1)).into()
            };
            line(key.clone(), &cell, "")
        });
        table.add_section("Settings", settings);

        let text = |point: usize, i: usize| {
            let statistic = &study.statistics[i];
            // A combination in which an event cannot occur has none of them.
            let zero = (statistic.aggregate == Aggregate::Count).then_some(0.0);
            scorecard::format(statistic, self.results[point][i].value.or(zero))
        };
        let (mut problems, mut results) = (Vec::new(), Vec::new());
        for (i, statistic) in study.statistics.iter().enumerate() {
            let metric = statistic.metric;
            let occurs = |point: usize| {
                metric.is_problem() && study.points[point].report.occurrences(metric) > 0
            };
            let cell = |point| match text(point, i) {
                text if occurs(point) => Cell::new(text, Tone::Bad),
                text => Cell {
                    value: self.results[point][i].value.map(|v| v.min(f64::MAX)),
                    ..text.into()
                },
            };
            let repeats = |(j, other)| {
                scorecard::is_covered_by(statistic, other)
                    && self.results.iter().zip(0..).all(|(found, point)| {
                        text(point, i) == text(point, j)
                            || [i, j].iter().all(|&k| found[k].value == Some(0.0))
                    })
            };
            let is_main = scorecard::position(statistic).is_some();
            let is_nothing = scorecard::hides_zero(statistic)
                && self.results.iter().all(|found| found[i].value == Some(0.0));
            // The row of a threshold has the same values.
            let is_limited = !is_main && !self.limits(statistic).is_empty();
            let is_requested = study.requested.contains(statistic);
            let row = line(scorecard::label(statistic), &cell, metric.name);
            if (0..study.points.len()).any(occurs)
                && (is_main || !is_limited || *statistic == Statistic::default_for(metric))
            {
                problems.push(row);
            } else if is_requested
                || !(is_nothing || is_limited || study.statistics.iter().enumerate().any(repeats))
            {
                results.push((i, row));
            }
        }
        for (label, applies) in [
            ("Unfinished runs", is_unfinished as fn(&Report) -> bool),
            ("Skipped events", skips_events),
        ] {
            let cell =
                |point: usize| Cell::passed(applies(&study.points[point].report).then_some(false));
            if study.points.iter().any(|point| applies(&point.report)) {
                problems.push(line(label.to_owned(), &cell, ""));
            }
        }
        table.add_section("Problems", problems);
        if let Some(width) = width {
            let kept = self.main_results(&results, width);
            table.more = (results.len() - kept.len()) as u64;
            results.retain(|(i, _)| kept.contains(i));
        }
        table.add_section("Results", results.into_iter().map(|(_, row)| row));

        let names: IndexSet<String> = self.verdicts().map(|(_, verdict)| name(verdict)).collect();
        let thresholds = names.into_iter().map(|wanted| {
            let cell = |point: usize| {
                let report = &study.points[point].report;
                let verdict = report.thresholds.iter().find(|verdict| name(verdict) == wanted)?;
                let statistic = Statistic::from(&verdict.threshold()?);
                let value = scorecard::format(&statistic, statistic.value(report));
                let mark = Cell::passed(Some(verdict.passed));
                Some(Cell::new(format!("{} {value}", mark.text), mark.tone))
            };
            line(wanted.clone(), &|point| cell(point).unwrap_or_default(), "")
        });
        table.add_section("Thresholds", thresholds);
        table
    }

    /// Selects the requested metrics, or else those that differ most between the combinations.
    /// Each row comes with the index of its metric.
    fn main_results(&self, rows: &[(usize, Vec<Cell>)], width: usize) -> Vec<usize> {
        let (statistics, requested) = (&self.study.statistics, &self.study.requested);
        if !requested.is_empty() {
            let all = rows.iter().map(|row| row.0);
            return all.filter(|&i| requested.contains(&statistics[i])).collect();
        }
        let mut rows: Vec<_> = rows.iter().map(|(i, row)| (*i, &row[1..row.len() - 1])).collect();
        rows.sort_by_cached_key(|&(i, cells)| {
            // Wide values come last if the others fit in one panel.
            let room = ((width - MIN_LABEL_WIDTH - 2) / cells.len().max(1)).saturating_sub(2);
            let is_wide = room >= VALUE_WIDTH && cells.iter().any(|c| columns(&c.text) > room);
            // The bits of positive numbers have the same order as the numbers.
            (is_wide, std::cmp::Reverse(self.spread(i).unwrap_or(0.0).to_bits()))
        });
        let (mut metrics, mut values) = (IndexSet::new(), IndexSet::new());
        rows.retain(|(i, cells)| {
            metrics.insert(statistics[*i].metric.name)
                && values.insert(cells.iter().map(|cell| &cell.text).collect::<Vec<_>>())
        });
        rows.iter().take(MAX_RESULTS).map(|row| row.0).collect()
    }

    /// Returns the logarithm of the factor between the extremes of a metric.
    fn spread(&self, i: usize) -> Option<f64> {
        let points = self.results.iter().zip(&self.study.points);
        let values = points.filter_map(|(found, point)| Some((found[i].value?, &point.report)));
        let least = values.clone().min_by(|a, b| a.0.total_cmp(&b.0))?;
        let most = values.max_by(|a, b| a.0.total_cmp(&b.0))?;
        let change = Change::new(self.study.statistics[i], [least.1, most.1]);
        Some(libm::fabs(libm::log(change.factor())))
    }

    /// Returns the values that are too long for a column, so that the notes list them by number.
    fn long_values(&self) -> Vec<&String> {
        let all = self.study.points.iter().flat_map(|point| &point.values);
        let long: IndexSet<_> = all.filter(|value| value.len() > MAX_VALUE_CHARS).collect();
        long.into_iter().collect()
    }

    fn verdicts(&self) -> impl Iterator<Item = (&Report, &ThresholdVerdict)> {
        let reports = self.study.points.iter().map(|point| &point.report);
        reports.flat_map(|report| report.thresholds.iter().map(move |verdict| (report, verdict)))
    }

    /// Returns the lines between the table and the conclusion.
    pub fn notes(&self, hidden: usize) -> Vec<String> {
        let hidden =
            (hidden > 0).then(|| format!("{}: --full", plural(hidden, "more combination")));
        let unfinished = self.study.points.iter().find_map(|point| point.report.unfinished.first());
        let no_data = self.verdicts().find_map(|(report, verdict)| {
            let why = report.metric(&verdict.metric).why_no_data()?;
            Some(format!("No data for {}: {why}", verdict.metric))
        });
        let passing = self.verdicts().filter(|(report, _)| report.passed());
        let seeds =
            passing.filter_map(|(report, v)| Some(report.runs.len() as u64 + v.more_seeds?));
        let seeds = seeds
            .max()
            .map(|all| format!("Passed with low confidence. Use --seeds {all} to confirm."));
        let unfinished = unfinished.map(|why| format!("Warning: {why}"));
        let long =
            self.long_values().into_iter().zip(1..).map(|(value, n)| format!("[{n}] {value}"));
        long.chain([hidden, unfinished, no_data, seeds].into_iter().flatten()).collect()
    }

    /// Returns the tone and a one-line conclusion.
    pub fn conclusion(&self) -> (Tone, String) {
        let points = &self.study.points;
        let all = plural(points.len(), "combination");
        let those = |applies: &dyn Fn(usize) -> bool, verbs: [&str; 2]| {
            let some: Vec<usize> = (0..points.len()).filter(|&point| applies(point)).collect();
            let (count, verb) = (some.len(), verbs[usize::from(some.len() != 1)]);
            let settings = self.describe(&some).map(|text| format!(": {text}")).unwrap_or_default();
            (count, format!("{count} of {all} {verb}{settings}"))
        };
        let unfinished = those(&|i| is_unfinished(&points[i].report), ["did not finish"; 2]);
        let is_passing = |i: usize| points[i].passed == Some(true);
        let has_problems = |i: usize| !points[i].report.problems().is_empty();
        // Thresholds can pass because of a problem: a split cluster has no false positives.
        let doubt = match (0..points.len()).filter(|&i| is_passing(i) && has_problems(i)).count() {
            0 => String::new(),
            count => format!(" ({count} with problems)"),
        };
        let passes = those(&is_passing, [&format!("passes{doubt}"), &format!("pass{doubt}")]);
        let problems = those(&has_problems, ["has problems", "have problems"]);
        match (points.iter().any(|point| point.passed.is_some()), passes.0) {
            _ if unfinished.0 > 0 => (Tone::Bad, unfinished.1),
            (false, _) if problems.0 == 0 => (Tone::Plain, format!("no problems in {all}")),
            (false, _) => (Tone::Plain, problems.1),
            // Failed thresholds are results of a sweep, and do not make it fail.
            (true, 0) => {
                let failed = || self.verdicts().filter(|(_, v)| !v.passed).map(|(_, v)| name(v));
                let common = failed().find(|a| failed().filter(|b| a == b).count() == points.len());
                let why = common.map(|name| format!(": all fail {name}")).unwrap_or_default();
                (Tone::Plain, passes.1 + &why)
            }
            (true, count) if count < points.len() => (Tone::Plain, passes.1),
            (true, _) => (Tone::Good, passes.1),
        }
    }

    /// Describes exactly these points, as in `leave=false with down=5s or 15s`. Returns `None` if
    /// they have no short description.
    fn describe(&self, some: &[usize]) -> Option<String> {
        let points = &self.study.points;
        let (mut parts, mut matching) = (Vec::new(), Vec::from_iter(points));
        for (i, key) in self.keys.iter().enumerate() {
            let values = some.iter().map(|&point| points[point].values[i].as_str());
            let values = Vec::from_iter(values.collect::<indexmap::IndexSet<_>>());
            let before = matching.len();
            matching.retain(|point| values.contains(&point.values[i].as_str()));
            let (last, others) = values.split_last()?;
            let or = if others.is_empty() { "" } else { " or " };
            parts.extend(
                (matching.len() < before).then(|| format!("{key}={}{or}{last}", others.join(", "))),
            );
        }
        let text = parts.join(" with ");
        (matching.len() == some.len() && (1..=MAX_SETTINGS_CHARS).contains(&text.len()))
            .then_some(text)
    }
}

/// Breaks the labels that are wider than `width` into two lines. The second line has the values.
fn narrow(table: &Table, width: usize) -> Table {
    let mut rows = Vec::new();
    for mut row in table.rows.iter().cloned() {
        let label = row[1].text.clone();
        if columns(&label) > width {
            let end = label.find(": ").or_else(|| label.rfind(", ")).map(|i| i + 1);
            let (start, rest) = label.split_at(end.or(label.rfind(' ')).unwrap_or(label.len()));
            let mut first = vec![Cell::default(); row.len()];
            (first[0], first[1]) = (std::mem::take(&mut row[0]), start.into());
            row[1] = format!(" {rest}").into();
            rows.push(first);
        }
        rows.push(row);
    }
    Table { rows, ..table.clone() }
}

fn name(verdict: &ThresholdVerdict) -> String {
    format!("{}: {}", verdict.metric, verdict.expression)
}

fn is_unfinished(report: &Report) -> bool {
    !report.unfinished.is_empty()
}

fn skips_events(report: &Report) -> bool {
    report.runs.iter().any(|run| !run.unlisted.absent.is_empty())
}
