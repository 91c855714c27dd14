//! Converts a report to a document: the main results, followed by all metrics.

use wavetank_sim_core::{
    metrics::{self, Cases, METRICS, Metric, metric},
    outcome::Unit,
};

use super::{Overview, cases, headline, next_steps, problems::MAX_CASES, table, verdict};
use crate::{
    document::{Block, Cell, Document, Table, Visibility, html},
    plots::{PlanFacts, Plot},
    replay::Replay,
    report::{
        CounterSummary, Expectations, NO_DATA, OrderedMap, Report, Run, Summary, excuses,
        stages::{self, STAGES, Stages},
    },
    scorecard,
    stats::Interval,
    terminal::bars::{bars, bins},
    units::{capitalized, from_name, human},
};

/// The maximum number of rows in a table.
pub(super) const MAX_ROWS: usize = 200;

impl Report {
    /// Returns the report as a document. `scenario` holds the command-line arguments that identify
    /// the scenario, as in [`next_steps::steps`].
    pub fn document(&self, scenario: Option<&[String]>) -> Document {
        let Overview { header, problems, mut results, warnings, tone, verdict } =
            Overview::of(self);
        let about = &self.scenario;
        let origin =
            [("wavetank", &self.version), ("scenario", &about.hash), ("digest", &self.digest)];
        let mut document = Document {
            title: about.name.clone(),
            tone,
            verdict,
            facts: header,
            sections: Vec::new(),
            origin: origin.map(|(name, value)| (name, value.clone())).to_vec(),
            file: "report.json",
        };
        results.retain(|row| !row.is_detail);
        let worst = self.problems().first().map(|worst| format!("Worst: {}", worst.worst()));
        let mut thresholds = verdict::thresholds(self);
        thresholds.head = vec!["threshold".to_owned(), "actual".to_owned()];
        let metrics_table = |rows| {
            let mut table = table("metric", rows, true);
            table.head.pop();
            table.head.push("key".to_owned());
            table
        };
        document.add(
            Visibility::NotInText,
            "Warnings",
            warnings.into_iter().map(Block::Text).collect(),
        );
        for (title, table, note) in [
            ("Problems", metrics_table(&problems), worst),
            ("Results", metrics_table(&results), None),
            ("Thresholds", thresholds, verdict::caveat(self)),
        ] {
            let blocks = vec![Block::Table(table), Block::Notes(Vec::from_iter(note))];
            document.add(Visibility::NotInText, title, blocks);
        }
        let steps = next_steps::steps(self, scenario);
        let steps = steps.iter().flat_map(Block::step).collect();
        document.add(Visibility::NotInText, "Next steps", steps);
        document.add(Visibility::Folded, "", vec![Block::Text(about.description.clone())]);
        super::real_agents::add_tables(&mut document, self);
        let periods = self.problems().into_iter().flat_map(|kind| kind.periods());
        let incidents = METRICS.iter().map(|metric| Block::Table(incidents(self, metric)));
        document.add(Visibility::Folded, "Worst cases", periods.chain(incidents).collect());
        if let Some(stages) = Stages::new([(String::new(), self)]) {
            let stage = STAGES[stages.rows[0].largest];
            let note = format!("To shorten the {} stage: {}.", stage.name, stage.settings);
            let blocks = vec![Block::Table(stages.table()), Block::Notes(vec![note])];
            document.add(Visibility::Folded, "Stages of dns.stale_time", blocks);
        }
        metrics(&mut document, self);
        document.add(Visibility::Folded, "Expectations", vec![Block::Table(expectations(self))]);
        document.add(Visibility::TextOnly, "Distributions", vec![Block::Table(histograms(self))]);
        add_timeline(&mut document, self);
        if let Some(run) = self.runs.first().filter(|_| !self.is_real_time()) {
            let intro = "The worst sample of each run. Runs with the same digest are identical.";
            let blocks = vec![Block::Text(intro.to_owned()), Block::Table(runs(self))];
            document.add(Visibility::HtmlOnly, "Runs", blocks);
            let intro = "The scenario.yaml file next to this report includes all defaults. It reproduces the report \
                byte for byte on any machine and with any number of threads.";
            let again = format!(
                "wavetank run scenario.yaml\nwavetank run scenario.yaml --seed {0}     # repeat one run\n\
                 wavetank explain scenario.yaml --seed {0} # explain its worst problem",
                run.seed
            );
            let blocks = vec![Block::Text(intro.to_owned()), Block::Code("sh", again)];
            document.add(Visibility::HtmlOnly, "Reproduce this report", blocks);
        }
        document
    }

    /// Renders the HTML report with the given plots and an optional replay. The page embeds the
    /// report as JSON, without its curves and view histories.
    pub fn html(&self, plots: &[Plot], plan_facts: &PlanFacts, replay: Option<&Replay>) -> String {
        let mut report = self.clone();
        report.curves = OrderedMap::default();
        report.runs.iter_mut().for_each(|run| run.status_timelines.clear());
        let json = serde_json::to_string(&report).expect("a report is plain data");
        let headline = headline::choose(self);
        html::render(
            &self.document(None),
            plots,
            &json,
            Some((&headline, self, plan_facts, replay)),
        )
    }
}

/// Returns the worst incidents behind a counter.
fn incidents(report: &Report, metric: &'static Metric) -> Table {
    if report.occurrences(metric) == 0 || metric.wording().cases == Cases::Unlisted {
        return Table::default();
    }
    let row = |c: &cases::Case<'_>| {
        // `observers` names up to two nodes. Longer lists go in the help text.
        let names = abbreviated_names(&c.incident.observers, c.incident.count);
        vec![
            c.subject().into(),
            Cell::from(c.observers()).help(if c.incident.count > 2 { &names } else { "" }),
            Cell::number(c.seed.to_string(), c.seed as f64),
            Cell::number(c.time(), c.incident.from as f64),
        ]
    };
    let name = capitalized(metric.wording().noun);
    let cases = cases::find(report, metric);
    Table::new(&[&name, "observers", ">seed", "time"], cases.iter().map(row)).at_most(MAX_CASES)
}

impl Stages {
    /// Returns a table of the means, with one row per report.
    pub fn table(&self) -> Table {
        let names = STAGES.map(|stage| format!(">{}", capitalized(stage.name)));
        let head = ["Mean time".to_owned()].into_iter().chain(names).chain([">Total".to_owned()]);
        let rows = self.rows.iter().map(|row| {
            let cells = [row.label.clone()].into_iter().chain(row.means.map(stages::time));
            cells.chain([row.total.clone()]).map(Cell::from).collect()
        });
        Table { head: head.collect(), rows: rows.collect(), more: 0 }
    }
}

/// Converts an integer interval to floats.
fn floats(interval: Interval<u64>) -> Interval<f64> {
    interval.map(|bound| bound.map(|b| b as f64))
}

/// Adds one table for each kind of metric, with its notes.
fn metrics(document: &mut Document, report: &Report) {
    let mut tables = [
        Table::new(&["metric", ">n", ">median (95% CI)", ">p90", ">p99", ">max"], []),
        Table::new(&["metric", ">count", ">per node-hour (95% CI)"], []),
        Table::new(&["metric", ">mean (95% CI)", ">min", ">max"], []),
    ];
    // For each kind of metric: notes, with the metrics that have them.
    let mut notes: [OrderedMap<Vec<&str>>; 3] = Default::default();
    let (mut zeros, mut unmeasured) = (Vec::new(), Vec::new());
    for (name, summary) in &report.metrics {
        let name = name.as_str();
        let whole = |n: u64| Cell::number(n.to_string(), n as f64);
        let (kind, cells, own) = match summary {
            Summary::Trend(t) => {
                let unit = from_name(&t.unit);
                let time = |v: Option<u64>, interval| {
                    Cell::estimate(v.map_or(f64::INFINITY, |v| v as f64), interval, unit)
                };
                // A percentile needs enough samples for one to lie above it.
                let rest = [(t.p90, 10), (t.p99, 100), (t.max, 1)].map(|(value, needed)| {
                    if t.count >= needed {
                        time(value, [None, None])
                    } else {
                        Cell::number("–", -1.0)
                    }
                });
                let cells = [whole(t.count), time(t.med, floats(t.ci95.med))];
                (0, cells.into_iter().chain(rest).collect(), &t.notes[..])
            }
            Summary::Counter(_) if report.metric(name).why_no_data().is_some() => {
                unmeasured.push(name);
                continue;
            }
            // Counters that are zero share a line, except for the two most important.
            Summary::Counter(c)
                if c.count == 0 && !metric(name).is_some_and(scorecard::lists_zero) =>
            {
                zeros.push(name);
                continue;
            }
            Summary::Counter(c) => (1, counter(c), &c.notes[..]),
            Summary::Gauge(g) => {
                let unit = from_name(&g.unit);
                let cell = |v, interval| Cell::estimate(v, interval, unit);
                let ends = [g.min, g.max].map(|v| cell(v, [None, None]));
                let cells = [cell(g.mean, g.mean_ci95)].into_iter().chain(ends).collect();
                (2, cells, &[][..])
            }
        };
        let name_cell = Cell::from(name).help(metric(name).map_or("", |m| m.help));
        tables[kind].rows.push([vec![name_cell], cells].concat());
        for note in own {
            notes[kind].entry(note.clone()).or_default().push(name);
        }
    }
    let mut notes = notes.map(|of_kind| -> Vec<String> {
        of_kind.into_iter().map(|(note, names)| format!("{}: {note}", names.join(", "))).collect()
    });
    if !zeros.is_empty() {
        let most = crate::units::at_most_of_runs(report.runs.len() as u64);
        notes[1].push(format!("zero count: {} (95% CI: each in {most})", zeros.join(", ")));
    }
    if !unmeasured.is_empty() {
        notes[1].push(format!("{NO_DATA}: {}", unmeasured.join(", ")));
    }
    for ((title, table), notes) in ["Times", "Counters", "Gauges"].iter().zip(tables).zip(notes) {
        document.add(Visibility::Folded, title, vec![Block::Table(table), Block::Notes(notes)]);
    }
}

/// Returns the final states of the expectations, summed over all runs.
fn expectations(report: &Report) -> Table {
    let rows = Expectations::of(&report.runs).0.into_iter().map(|(family, t)| {
        let number = |n: u64| Cell::number(crate::units::number(n), n as f64);
        let excused = number(t.excused()).help(excuses(&t).unwrap_or_default());
        let [expected, met, missed, pending] = [t.expected, t.met, t.missed, t.pending].map(number);
        vec![family.noun.into(), expected, met, missed, excused, pending]
    });
    Table::new(&["kind", ">expected", ">met", ">missed", ">excused", ">pending"], rows)
}

fn counter(c: &CounterSummary) -> Vec<Cell> {
    let unit = from_name(&c.unit);
    // A rate of zero has no unit.
    let rate = if c.exposure_node_hours > 0.0 {
        let scale = if c.count == 0 { Unit::Count } else { unit };
        Cell::estimate(c.rate_per_node_hour, c.rate_ci95, scale)
    } else {
        "no node ran".into()
    };
    vec![Cell::number(human(c.count as f64, unit), c.count as f64), rate]
}

/// Returns a histogram for each trend that has enough samples.
fn histograms(report: &Report) -> Table {
    let row = |(name, summary): (&String, &Summary)| {
        let Summary::Trend(trend) = summary else { return None };
        let view = report.metric(name);
        let finite = view.sorted().finite();
        let (low, high) = (*finite.first()?, *finite.last()?);
        let [low, high] = [low, high].map(|v| Cell::from(human(v as f64, from_name(&trend.unit))));
        let shape = bars(finite, bins(finite.len()).min(30));
        (finite.len() >= 8 && low != high)
            .then(|| vec![name.as_str().into(), low, shape.into(), high])
    };
    Table::new(&["metric", ">min", "", "max"], report.metrics.iter().filter_map(row))
}

/// Adds the timeline as it was performed in the first run.
fn add_timeline(document: &mut Document, report: &Report) {
    let Some(run) = report.runs.first() else { return };
    let rows = run.happened.iter().map(|h| {
        let at = h.at as f64;
        let when = Cell::number(human(at, Unit::Nanoseconds), at);
        vec![
            when,
            h.occurrence.as_str().into(),
            h.action.as_str().into(),
            abbreviated_names(&h.nodes, h.count).into(),
        ]
    });
    let mut table = Table::new(&[">time", "event", "action", "nodes"], rows).at_most(MAX_ROWS);
    table.more += run.unlisted.happened;
    let intro = if report.runs.len() > 1 && !table.rows.is_empty() {
        format!("Events for seed {}. Random times and node choices vary by seed.", run.seed)
    } else {
        String::new()
    };
    document.add(Visibility::Folded, "Timeline", vec![Block::Text(intro), Block::Table(table)]);
}

/// Lists the first few names, followed by the number of remaining nodes out of `count`.
pub(crate) fn abbreviated_names(nodes: &[String], count: u64) -> String {
    const SHOWN: usize = 4;
    let shown = nodes.len().min(SHOWN);
    let more = count.saturating_sub(shown as u64);
    let list = nodes[..shown].join(", ");
    match (shown, more) {
        (_, 0) => list,
        (0, more) => format!("{more} nodes"),
        (_, more) => format!("{list} and {more} more"),
    }
}

/// Returns one row per run, with the metrics that usually vary between runs.
fn runs(report: &Report) -> Table {
    const COLUMNS: [&Metric; 7] = [
        &metrics::DETECTION_FIRST,
        &metrics::DETECTION_ALL,
        &metrics::DISSEMINATION_T100,
        &metrics::EVENT_T100,
        &metrics::QUERY_ACKS_MISSING,
        &metrics::FALSE_POSITIVES,
        &metrics::MISSED,
    ];

    let present: Vec<&Metric> =
        COLUMNS.into_iter().filter(|m| report.metrics.contains_key(m.name)).collect();
    let number = |n: u64| Cell::number(human(n as f64, Unit::Count), n as f64);
    let row = |run: &Run| {
        let worst = present.iter().map(|metric| {
            run.worst_value(metric).map_or_else(
                || Cell::number("–", -1.0),
                |worst| Cell::estimate(worst, [None, None], metric.unit),
            )
        });
        let digest = run.digest.chars().take(12).collect::<String>();
        let ends = [number(run.effects), digest.into()];
        [Cell::number(run.seed.to_string(), run.seed as f64)]
            .into_iter()
            .chain(worst)
            .chain(ends)
            .collect()
    };
    let mut table = Table::new(&[], report.runs.iter().map(row)).at_most(MAX_ROWS);
    let metrics = present.iter().map(|metric| format!(">{}", metric.name));
    table.head = [">seed".to_owned()].into_iter().chain(metrics).collect();
    table.head.extend([">effects", "digest"].map(str::to_owned));
    table
}
