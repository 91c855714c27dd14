//! The summary of a comparison: its rows, its conclusion and its layout in a terminal.

use wavetank_sim_core::{metrics::MetricRole, sanitize::sanitize};

use super::{Comparison, SettingDifference, StatisticComparison, Verdict, document, words};
use crate::{
    answers::next_steps::seeds_option,
    document::{Cell, Table},
    format::RenderOptions,
    keys,
    report::{Statistic, ThresholdVerdict},
    scorecard::{self, Change, LARGE},
    terminal::{TextPage, Tone, style},
    units::plural,
};

/// The maximum number of changed settings in the header.
const MAX_SETTINGS: usize = 3;
/// The minimum seed count to suggest.
const MIN_SEEDS: u64 = 12;
/// The maximum number of additional seeds to suggest, as a multiple of the current count (or of
/// [`MIN_SEEDS`], if that is larger).
const MAX_SEEDS_FACTOR: u64 = 4;

/// What the summary says about a metric, in the order of its sections.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Finding {
    Worse,
    PossiblyWorse,
    Better,
    PossiblyBetter,
    Unclear,
}

impl Finding {
    pub const ALL: [Self; 5] =
        [Self::Worse, Self::PossiblyWorse, Self::Better, Self::PossiblyBetter, Self::Unclear];

    pub fn title(self) -> (&'static str, Tone) {
        match self {
            Self::Worse => ("Worse", Tone::Bad),
            Self::PossiblyWorse => ("Possibly worse", Tone::Plain),
            Self::Better => ("Better", Tone::Good),
            Self::PossiblyBetter => ("Possibly better", Tone::Plain),
            Self::Unclear => ("No clear change", Tone::Plain),
        }
    }
}

/// Marks the rows of the table: the `named` metrics, the metrics of thresholds, and any other
/// result that tells something new about its topic.
pub(super) fn select_rows(
    rows: &mut [StatisticComparison],
    named: &[Statistic],
    thresholds: &[ThresholdVerdict],
) {
    for row in rows.iter_mut() {
        row.shown = named.contains(&row.spec)
            || thresholds.iter().any(|t| t.threshold().is_some_and(|t| row.spec == (&t).into()));
    }
    let mut others: Vec<usize> = (0..rows.len()).filter(|&i| !rows[i].shown).collect();
    // The largest change of each topic comes first.
    let size = |i: usize| libm::fabs(libm::log(rows[i].change().factor()));
    others.sort_by(|&i, &j| size(j).total_cmp(&size(i)));
    for i in others {
        let row = &rows[i];
        let is_notable = row.verdict == Verdict::Better || row.is_regression();
        let says_the_same = |other: &StatisticComparison| {
            other.shown
                && other.spec.metric.topic == row.spec.metric.topic
                && if row.is_regression() {
                    // A metric that goes to "never" is worse than one that only gets slower.
                    other.is_regression()
                        && (row.b.is_some() || other.b.is_none())
                        && (row.is_undecided || !other.is_undecided)
                } else {
                    other.verdict == row.verdict
                }
        };
        rows[i].shown = is_notable
            && row.spec.metric.role != MetricRole::Diagnostic
            && !rows.iter().any(says_the_same);
    }
}

impl StatisticComparison {
    /// Returns whether B is worse: significantly, or by a large factor that is still undecided.
    pub fn is_regression(&self) -> bool {
        self.verdict == Verdict::Worse || self.is_undecided && self.change().factor() >= LARGE
    }

    fn finding(&self) -> Finding {
        // The test and the interval use different methods, and a claim needs both.
        let spans_zero = matches!(self.relative_interval, [Some(a), Some(b)] if a < 0.0 && b > 0.0);
        let is_open = self.is_undecided || matches!(self.verdict, Verdict::Worse | Verdict::Better);
        match self.verdict {
            _ if self.is_worse_problem() => Finding::Worse,
            Verdict::Worse if !spans_zero => Finding::Worse,
            Verdict::Better if !spans_zero => Finding::Better,
            _ if is_open && self.change().factor() >= LARGE => Finding::PossiblyWorse,
            _ if is_open && self.change().factor() <= 1.0 / LARGE => Finding::PossiblyBetter,
            _ => Finding::Unclear,
        }
    }

    fn values(&self) -> [String; 2] {
        [self.a, self.b].map(|value| words::value(self, value))
    }

    /// Returns whether every pair of runs shows a large regression.
    fn is_always_worse(&self) -> bool {
        self.runs[0].iter().zip(&self.runs[1]).all(|(a, b)| {
            let run = Change { values: [a.1, b.1], events: None, missing: None, ..self.change() };
            a.0 == b.0 && run.factor() >= LARGE
        })
    }

    /// Returns the additional seeds needed to resolve the metric, if that number is practical.
    fn seeds_to_decide(&self) -> Option<u64> {
        let most = MAX_SEEDS_FACTOR * (self.runs[0].len() as u64).max(MIN_SEEDS);
        self.more_seeds.filter(|more| *more <= most)
    }
}

impl Comparison {
    /// Renders a terminal summary. With `full`, all metrics are listed first.
    pub fn text(&self, options: &RenderOptions) -> String {
        let mut page = TextPage::new(options.width, options.color);
        if options.full {
            page.document(&document::build(self));
        }
        page.header(&self.header());
        let skipped = self.left_out.iter().map(|why| format!("skipped {why}"));
        for warning in self.warnings.iter().cloned().chain(skipped) {
            page.paragraph(0, style::YELLOW, &format!("Warning: {warning}"));
        }
        let table = self.table(options.full);
        page.sections(&table);
        page.section(&self.threshold_table());
        let checks = self.conditions.iter().map(|check| {
            let tone = if check.passed { Tone::Good } else { Tone::Bad };
            let name = Cell::new(format!("{} {}", tone.mark().0, check.condition), tone);
            vec![name, check.why.as_str().into()]
        });
        page.section(&Table::new(&["Regression checks", ""], checks));
        let verb = if table.more == 1 { "shows" } else { "show" };
        let folded = format!("{} {verb} no clear change: --full", plural(table.more, "metric"));
        page.footnote(table.more, &folded);
        let all = plural(self.conditions.len(), "regression check");
        match self.conditions.iter().filter(|check| !check.passed).count() {
            _ if self.conditions.is_empty() => page.conclude(Tone::Plain, &self.summary),
            0 => page.conclude(Tone::Good, &format!("{} of {all} met", self.conditions.len())),
            failed => page.conclude(Tone::Bad, &format!("{failed} of {all} failed")),
        }
        if let Some(seeds) = self.more_seeds().filter(|_| !self.more_seeds_command.is_empty()) {
            page.next(&[&self.more_seeds_command[..], &["--seeds".to_owned(), seeds]].concat());
        }
        page.report_file(options.folder.as_deref(), "compare.html");
        sanitize(&page.out, options.color).into_owned()
    }

    fn header(&self) -> Vec<String> {
        let facts = [&self.facts[..], &[words::runs(&self.seeds)]].concat().join(", ");
        let mut settings = changed_settings(&self.settings);
        settings.sort_by_key(|setting| setting[0] != "preset");
        let hidden = settings.split_off(settings.len().min(MAX_SETTINGS)).len();
        let side = |i: usize, letter: &str, label: &str| {
            let each: Vec<_> = settings.iter().map(|s| format!("{}={}", s[0], s[i])).collect();
            match each.join(", ") {
                each if each.is_empty() => format!("{letter}: {label}"),
                // The label of B repeats the settings.
                each if self.b.label.starts_with(&format!("{} with ", self.a.label)) => {
                    format!("{letter}: {each}")
                }
                each => format!("{letter}: {label} ({each})"),
            }
        };
        let more = (hidden > 0).then(|| format!("{}: --full", plural(hidden, "more setting")));
        let title = format!("{}: {facts}", self.a.name);
        vec![
            title,
            self.events.clone(),
            side(1, "A", &self.a.label),
            side(2, "B", &self.b.label),
            more.unwrap_or_default(),
        ]
    }

    /// Returns the rows of the summary without repetitions: problems first, and then by finding and
    /// by size. Rows with the same numbers share their finding.
    fn findings(&self) -> Vec<(Finding, &StatisticComparison)> {
        let rows = self.rows();
        let mut found = Vec::new();
        for &row in &rows {
            let twins = rows.iter().filter(|other| {
                other.values() == row.values()
                    && (other.better, other.spec.metric.is_problem())
                        == (row.better, row.spec.metric.is_problem())
                    && (row.a.is_some() || row.b.is_some() || other.missing == row.missing)
            });
            let is_nothing = [row.a, row.b] == [Some(0.0); 2] && scorecard::hides_zero(&row.spec);
            if !is_nothing && !twins.clone().any(|t| scorecard::is_covered_by(&row.spec, &t.spec)) {
                found.extend(twins.map(|twin| twin.finding()).min().map(|finding| (finding, row)));
            }
        }
        found.sort_by_key(|(finding, row)| {
            let is_change = *finding != Finding::Unclear;
            let size = if is_change { libm::fabs(libm::log(row.change().factor())) } else { 0.0 };
            let rank = row.problem_rank();
            // The bits of positive numbers have the same order as the numbers.
            (rank.is_none(), *finding, rank, std::cmp::Reverse(size.to_bits()))
        });
        found
    }

    /// Returns the finding for any metric, which is the same as in the summary.
    pub(super) fn finding_of(&self, row: &StatisticComparison) -> Finding {
        self.findings().iter().find(|other| other.1.spec == row.spec).map_or(row.finding(), |f| f.0)
    }

    /// Returns all metrics with this finding.
    pub(super) fn with_finding(&self, wanted: Finding) -> Vec<&StatisticComparison> {
        self.statistics.iter().filter(|row| self.finding_of(row) == wanted).collect()
    }

    /// Returns the summary table, whose first column holds the titles of its sections. Unless it is
    /// `full`, it omits the metrics without a clear change that were not requested.
    pub(super) fn table(&self, full: bool) -> Table {
        let line = |statistic: &Statistic, [a, b]: [String; 2], change: Cell| {
            let label = scorecard::label(statistic);
            vec![label.into(), a.into(), b.into(), change, statistic.metric.name.into()]
        };
        let new = || Cell::new("✗ new", Tone::Bad);
        let one_sided = self.one_sided.iter().map(|change| {
            let values = change.values.map(|value| scorecard::format(&change.statistic, value));
            line(&change.statistic, values, if change.is_new_problem { new() } else { "".into() })
        });
        let (problems, mut others): (Vec<_>, Vec<_>) =
            self.findings().into_iter().partition(|(_, row)| row.problem_rank().is_some());
        let problems = problems.into_iter().map(|(finding, row)| {
            let change = match finding {
                _ if row.is_new_problem() => new(),
                Finding::Worse => Cell::new("✗ worse", Tone::Bad),
                Finding::Better => Cell::new("✓ better", Tone::Good),
                _ if row.a == row.b => "none".into(),
                _ => "unclear".into(),
            };
            line(&row.spec, row.values(), change)
        });
        let mut table = Table::new(&["", "metric", ">A", ">B", ">change", "key"], []);
        table.add_section("Problems", one_sided.chain(problems));
        let count = others.len();
        others.retain(|(finding, row)| {
            full || *finding != Finding::Unclear || self.requested.contains(&row.spec)
        });
        table.more = (count - others.len()) as u64;
        for section in Finding::ALL {
            let (title, tone) = section.title();
            let rows = others.iter().filter(|row| row.0 == section).map(|(_, row)| {
                let change = Some(row.change().relative()).filter(|_| section != Finding::Unclear);
                line(&row.spec, row.values(), Cell::new(change.unwrap_or_default(), tone))
            });
            table.add_section(title, rows);
        }
        table
    }

    /// Returns the result of each threshold on both sides.
    pub(super) fn threshold_table(&self) -> Table {
        let rows = self.thresholds.iter().map(|t| {
            let name = format!("{}: {}", t.metric, t.expression);
            vec![name.into(), Cell::passed(Some(t.a)), Cell::passed(Some(t.b))]
        });
        Table::new(&["Thresholds", ">A", ">B"], rows)
    }

    /// Returns the `--seeds` value that is likely to decide the changes that are only possible.
    fn more_seeds(&self) -> Option<String> {
        let open = self.findings().into_iter().filter(|(finding, row)| {
            matches!(finding, Finding::PossiblyWorse | Finding::PossiblyBetter) || !row.enough_runs
        });
        let more = open.filter_map(|(_, row)| row.seeds_to_decide()).max()?;
        seeds_option(self.seeds.first?, (self.seeds.a as u64 + more).max(MIN_SEEDS))
    }

    /// Returns the tone and a one-line conclusion, which names the worst regressions and the
    /// largest improvement.
    pub(super) fn conclusion(&self) -> (Tone, String) {
        let found = self.findings();
        let first = |findings: [Finding; 2]| {
            let of = |wanted| found.iter().find(|(finding, _)| *finding == wanted).copied();
            findings.into_iter().find_map(of)
        };
        let worse = first([Finding::Worse, Finding::PossiblyWorse]);
        let better = first([Finding::Better, Finding::PossiblyBetter]);
        let is_sure = |(finding, _): &(Finding, &StatisticComparison)| {
            matches!(finding, Finding::Worse | Finding::Better)
        };
        let phrase = |found: &(Finding, &StatisticComparison), words: fn(&Change) -> String| {
            format!("{}{}", if is_sure(found) { "" } else { "possibly " }, words(&found.1.change()))
        };
        // A second large regression is named if it is confirmed, or else if every seed shows it.
        let second = worse.filter(is_sure).and_then(|(_, first)| {
            found.iter().find(|(finding, row)| {
                row.spec.metric.topic != first.spec.metric.topic
                    && row.change().factor() >= LARGE
                    && (*finding == Finding::Worse
                        || *finding == Finding::PossiblyWorse && row.is_always_worse())
            })
        });
        let broken = self.thresholds.iter().find(|t| t.a && !t.b);
        let lacks_seeds = found.iter().any(|(_, row)| row.direction != 0.0 && !row.enough_runs);
        let has_worse_problem = worse.is_some_and(|(_, row)| row.is_worse_problem());
        let text = match (broken, self.lost.first(), &worse, &better) {
            _ if !self.new_problems.is_empty() => {
                format!("only in B: {}", self.new_problems.join(", "))
            }
            (Some(t), ..) if !has_worse_problem => {
                format!("only B fails {}: {}", t.metric, t.expression)
            }
            (_, Some(lost), ..) if !has_worse_problem => {
                format!("B has no data for {}", lost.metric.name)
            }
            (.., Some(worse), _) if second.is_some() => {
                let name = |found| phrase(found, Change::name);
                let both: Vec<_> = [worse].into_iter().chain(second).map(name).collect();
                let but =
                    better.as_ref().filter(|b| is_sure(b)).map(|b| format!(" but {}", name(b)));
                format!("B has {}{}", both.join(" and "), but.unwrap_or_default())
            }
            (.., Some(worse), Some(better)) => {
                format!(
                    "B has {} but {}",
                    phrase(worse, Change::name),
                    phrase(better, Change::name)
                )
            }
            (.., Some(only), _) | (.., Some(only)) => {
                format!("B has {}", phrase(only, Change::describe))
            }
            _ if self.statistics.is_empty() => "A and B have no metrics in common".to_owned(),
            // Metrics that depend on labels can differ even if the digests match.
            _ if self.identical && self.count(Verdict::Equal) == self.statistics.len() => {
                "no change: all runs are identical".to_owned()
            }
            _ if lacks_seeds => "no large change, and too few runs to show a small one".to_owned(),
            _ => "no clear change".to_owned(),
        };
        let is_better = better.is_some_and(|better| is_sure(&better));
        let is_worse = worse.filter(is_sure).is_some_and(|(_, row)| {
            !is_better || row.is_worse_problem() || row.change().factor() >= LARGE
        });
        let tone = if is_worse || !self.passed || broken.is_some() || !self.new_problems.is_empty()
        {
            Tone::Bad
        } else if is_better && worse.is_none() && self.lost.is_empty() && !self.is_unfinished {
            Tone::Good
        } else {
            Tone::Plain
        };
        (tone, text)
    }
}

/// Returns the name and both values of each setting that differs for another reason than the
/// presets.
pub fn changed_settings(settings: &[SettingDifference]) -> Vec<Vec<String>> {
    let settings: Vec<&SettingDifference> = settings.iter().filter(|s| !s.from_preset).collect();
    let paths: Vec<String> = settings.iter().map(|s| s.key.clone()).collect();
    let value = |value: &Option<String>| value.clone().unwrap_or_else(|| "unset".to_owned());
    let row = |(s, name): (&&SettingDifference, String)| vec![name, value(&s.a), value(&s.b)];
    settings.iter().zip(keys::short_names(&paths)).map(row).collect()
}
