//! Renders a document as a single HTML file that works offline and without JavaScript.
//!
//! The layout is in `template.html`. All text that comes from a scenario is escaped.

use std::borrow::Cow;

use minijinja::{Environment, Value, context, escape_formatter, value::Serde};
use wavetank_sim_core::sanitize::{sanitize_json, sanitize_plain};
use wavetank_web::{BASE_STYLE, PLAYER_STYLE};

use super::{Block, Document, Headline, Incident, Section, Visibility, table};
use crate::{
    plots::{PlanFacts, Plot},
    replay::Replay,
    report::{Report, Statistic},
    terminal::lines::words,
    vocabulary::full_name,
};

const TEMPLATE: &str = include_str!("template.html");
const STYLE: &str = include_str!("style.css");
/// The maximum number of plots between the summary of a run and its replay.
const MAX_PLOTS: usize = 3;
/// The script that shows the replay of a run.
const START_PLAYER_SCRIPT: &str = "new Player(document.getElementById(\"player\"))\
    .show(JSON.parse(document.getElementById(\"replay\").textContent));\n";

/// Renders the page with the given plots and embedded JSON. For run reports, `run` provides the
/// headline, the data of the incident and an optional replay.
pub(crate) fn render(
    document: &Document,
    plots: &[Plot],
    json: &str,
    run: Option<(&Headline, &Report, &PlanFacts, Option<&Replay>)>,
) -> String {
    let mut environment = Environment::new();
    // Text of the document is sanitized and escaped; the template's own parts are marked as safe.
    environment.set_formatter(|out, state, value| match value.as_str() {
        Some(text) if !value.is_safe() => {
            escape_formatter(out, state, &Value::from(sanitize_plain(text)))
        }
        _ => escape_formatter(out, state, value),
    });
    environment.add_filter("cell_parts", cell_parts);
    environment.add_filter("head_parts", head_parts);
    environment.add_filter("statistic_in_words", statistic_in_words);
    environment.add_filter("keep_units", keep_units);
    // The `.html` extension enables escaping.
    environment.add_template("page.html", TEMPLATE).expect("the template is valid");
    let template = environment.get_template("page.html").expect("the template was just added");
    let safe = |text: &str| Value::from_safe_string(text.to_owned());
    let plot = |plot: &&Plot| {
        context! {
            name => &plot.name,
            title => &plot.title,
            caption => &plot.caption,
            frames => &plot.frames,
            svg => safe(&plot.untitled()),
        }
    };
    // Escape JSON so that it cannot close the enclosing script element.
    let script_safe = |json: &str| safe(&sanitize_json(json).replace('<', "\\u003c"));
    let replay = run.and_then(|(.., replay)| replay);
    let incident = run.and_then(|(_, report, plan_facts, _)| Incident::new(report, plan_facts));
    // Without an incident, one plot goes next to the summary, unless a wide table needs the room.
    let is_wide = |block: &Block| matches!(block, Block::Table(table) if table.head.len() > 5);
    let summary = document.sections.iter().filter(|section| is_summary(section));
    let has_room = run.is_some() || !summary.clone().flat_map(|s| &s.blocks).any(is_wide);
    let (mut shown, mut folded): (Vec<_>, Vec<_>) = plots.iter().partition(|p| !p.is_diagnostic);
    let lead = shown.iter().position(|plot| plot.name == "dissemination").unwrap_or(0);
    let lead = (incident.is_none() && has_room && !shown.is_empty()).then(|| shown.remove(lead));
    if run.is_some() && shown.len() > MAX_PLOTS {
        folded = [shown.split_off(MAX_PLOTS), folded].concat();
    }
    let replay_json = replay.map(|r| serde_json::to_string(r).expect("a replay is plain data"));
    let mut script = wavetank_web::report_script();
    if replay.is_some() {
        script += START_PLAYER_SCRIPT;
    }
    let context = context! {
        headline => run.map(|(headline, ..)| Value::from(Serde(headline))),
        verdict => document.tone.headline(&document.verdict),
        incident => Value::from(Serde(&incident)),
        summary => Value::from(Serde(summary.collect::<Vec<_>>())),
        seed => replay.map(|replay| replay.seed),
        replay => replay_json.as_deref().map(script_safe),
        page => Value::from(Serde(document)),
        lead => lead.as_ref().map(plot),
        plots => shown.iter().map(plot).collect::<Vec<_>>(),
        folded_plots => folded.iter().map(plot).collect::<Vec<_>>(),
        data => script_safe(json),
        style => safe(&[BASE_STYLE, PLAYER_STYLE, STYLE].concat()),
        script => safe(&script),
    };
    template.render(context).expect("the template fits the page")
}

const fn is_summary(section: &Section) -> bool {
    matches!(section.visibility, Visibility::NotInText | Visibility::Everywhere)
}

/// Splits a table cell into lines: a value and its interval, or a metric's description and its
/// name.
fn cell_parts(text: Cow<'_, str>) -> Vec<String> {
    let interval = table::split_interval(&text).filter(|(_, interval)| interval.contains(".."));
    match (interval, Statistic::parse(&text)) {
        (Some((value, interval)), _) => vec![value, interval.replace("..", " to ")],
        (None, Ok(statistic)) if text.contains(':') => {
            vec![full_name(&statistic), text.into_owned()]
        }
        (None, _) => vec![text.into_owned()],
    }
}

/// Splits a column heading into lines. A heading can hold a metric and its aggregation on separate
/// lines.
fn head_parts(text: &str) -> Vec<String> {
    let text = text.trim_start_matches('>');
    let statistic = text.replacen('\n', ":", 1);
    let parts = cell_parts(Cow::Borrowed(&statistic));
    if parts.len() > 1 { parts } else { vec![text.replace('\n', " ")] }
}

/// Replaces a leading `metric:aggregation`, such as `detection.all:med`, with its description.
fn statistic_in_words(text: &str) -> String {
    let (statistic, rest) = text.split_at(text.find(',').unwrap_or(text.len()));
    Statistic::parse(statistic)
        .map_or_else(|_| text.to_owned(), |statistic| full_name(&statistic) + rest)
}

/// Puts non-breaking spaces between numbers and their units.
fn keep_units(text: Cow<'_, str>) -> String {
    let text = text.into_owned();
    let words: Vec<String> = words(&text).iter().map(|word| word.replace(' ', "\u{a0}")).collect();
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use wavetank_sim_core::threshold::Threshold;

    use crate::{
        plots::{self, Inputs, PlanFacts},
        report::{Report, ScenarioInfo},
        synthetic,
    };

    fn report(name: &str, thresholds: &[(&str, &str)]) -> Report {
        let shape = synthetic::Shape { nodes: 24, runs: 6, misses: true };
        let thresholds: Vec<_> = thresholds
            .iter()
            .map(|(m, e)| Threshold::parse(m, e).expect("the threshold is valid"))
            .collect();
        let info = ScenarioInfo { name: name.into(), ..ScenarioInfo::default() };
        Report::new(info, synthetic::outcomes(shape), &thresholds)
    }

    fn rendered(report: &Report) -> String {
        let plan_facts = PlanFacts::default();
        report.html(&plots::all(&Inputs::new(report, plan_facts.clone())), &plan_facts, None)
    }

    #[test]
    fn the_html_report_is_self_contained_and_deterministic() {
        let report = report("zone-partition", &[]);
        let page = rendered(&report);
        for reference in ["src=", "href=\"http", "url(", "@import", "fetch("] {
            assert!(!page.contains(reference), "{reference}");
        }
        assert_eq!(page, rendered(&report));
        let (open, _) = page.split_once("<details").expect("the page has collapsed parts");
        assert!((1..=4).contains(&open.matches("<svg").count()));
    }

    #[test]
    fn names_cannot_break_out_of_text_or_data() {
        let page = rendered(&report("</script><script>alert(1)</script><b title=\"", &[]));
        assert!(!page.contains("<script>alert"));
        assert!(!page.contains("<b title"));
    }

    #[test]
    fn the_verdict_and_thresholds_are_shown_with_text_and_symbols() {
        let thresholds = [("detection.first", "p(50) < 20s"), ("dissemination.t100", "max < 5s")];
        let page = rendered(&report("x", &thresholds));
        assert!(
            page.contains("FAIL: 1 of 2 thresholds failed"),
            "missing samples must fail a threshold on the maximum"
        );
        assert_eq!(
            (page.matches("✓").count(), page.matches("✗").count()),
            (1, 1),
            "expected one symbol per threshold"
        );
        let page = rendered(&report("x", &thresholds[..1]));
        assert!(page.contains("1 of 1 threshold met"));
    }
}
