//! Renders the result of a search as text, as a document and as JSON.

use serde_json::{Map, Value, json};
use wavetank::{
    RenderOptions,
    reports::{
        compare::rate_in_words,
        document::{Block, Cell, Document, Table, Visibility},
        terminal::{TextPage, Tone},
        units::{human, human_or_never, plural},
    },
    sim_core::outcome::Unit,
    tune::{EndReason, Evaluation, ThresholdResult, TrialResult},
};

use super::{
    answer::{Answer, GoalChange, ThresholdChange, judged_value, missed_by, threshold_text},
    effect, end_reason, terminal,
};
use crate::screen::pretty_json;

/// Renders the terminal summary. With `full`, the whole document is printed first.
pub fn text(answer: &Answer<'_>, options: &RenderOptions) -> String {
    let mut page = TextPage::new(options.width, options.color);
    if options.full {
        page.document(&document(answer));
    }
    terminal::write(&mut page, answer, options);
    page.out
}

/// Builds the full report.
pub fn document(answer: &Answer<'_>) -> Document {
    let tuned = answer.tuned;
    let (tone, verdict) = effect::sentence(answer);
    let label = answer_label(answer);
    let mut document = Document {
        title: answer.plan.name.clone(),
        tone,
        verdict,
        origin: vec![("wavetank", env!("CARGO_PKG_VERSION").to_owned())],
        file: "answer.json",
        ..Document::default()
    };
    if tuned.winner.is_none() && tuned.ended != EndReason::Stopped {
        let lines = failing_thresholds(answer);
        document.add(Visibility::Everywhere, "Failing thresholds", vec![Block::Notes(lines)]);
    }
    let settings = answer.settings.iter().map(|t| {
        let alone = answer.effect.as_ref().and_then(|effect| effect.single_change(&t.key));
        let tone = if t.before == t.after { Tone::Plain } else { Tone::Good };
        let (before, after) = (t.before.as_str().into(), Cell::new(&t.after, tone));
        vec![t.key.as_str().into(), before, after, alone.unwrap_or_default().into()]
    });
    let settings = Table::new(&["setting", "current", label, "effect in isolation"], settings);
    let ends = terminal::range_ends(answer).into_iter().collect();
    document.add(
        Visibility::NotInText,
        "Settings",
        vec![Block::Table(settings), Block::Notes(ends)],
    );
    let goals = answer.goals.iter().map(|c| {
        let value = |value| Cell::estimate(value, [None, None], c.figure.unit());
        vec![c.figure.to_string().into(), value(c.before), value(c.after), change(c).into()]
    });
    let heads = [format!(">{label}"), ">fresh seeds".to_owned()];
    let goals = Table::new(&["", ">current", &heads[0], ">change (95% CI)"], goals);
    document.add(
        Visibility::Everywhere,
        "Goals",
        vec![Block::Table(goals), Block::Notes(caveats(answer))],
    );
    let result_cell = |r: &ThresholdResult| {
        let passed = Cell::passed(Some(r.passed));
        Cell { text: format!("{} {}", judged_value(r), passed.text), ..passed }
    };
    let thresholds = answer.thresholds.iter().map(|t| {
        let fresh = t.fresh.as_ref().map(result_cell).unwrap_or_default();
        vec![
            threshold_text(&t.after).into(),
            result_cell(&t.before),
            result_cell(&t.after),
            fresh,
            margin(t).into(),
        ]
    });
    let head = ["", ">current", heads[0].as_str(), heads[1].as_str(), ">margin"];
    let thresholds = Block::Table(Table::new(&head, thresholds));
    let blocks = vec![thresholds, Block::Notes(rare_event_bounds(answer))];
    document.add(Visibility::Everywhere, "Thresholds", blocks);
    if let Some(configuration) = &answer.configuration {
        let code = Block::Code(answer.file_extension(), configuration.text.clone());
        document.add(Visibility::NotInText, "Configuration", vec![code]);
    }
    let environments = answer.robustness.iter().flat_map(|rows| {
        let wanted = rows.limit.as_ref().map(|(_, words)| format!(", threshold {words}"));
        let figure = format!("{}{}", rows.figure, wanted.unwrap_or_default());
        [Block::Text(figure), Block::Table(rows.table())]
    });
    let weak = Block::Notes(failing_environments(answer).into_iter().collect());
    let environments = environments.chain([weak]).collect();
    document.add(Visibility::Folded, "Robustness", environments);
    let candidates = &answer.front.candidates;
    let on_front = candidates.iter().filter(|c| c.on_front).count();
    let front = format!("{on_front} of {} candidates are on the Pareto front.", candidates.len());
    let blocks = vec![Block::Text(front), Block::Table(answer.front.table())];
    document.add(Visibility::Folded, "Pareto front", blocks);
    document.add(Visibility::Folded, "Search details", vec![Block::Notes(search_effort(answer))]);
    document
}

/// Returns the column label for the best settings.
pub fn answer_label(answer: &Answer<'_>) -> &'static str {
    match (answer.tuned.winner, answer.tuned.ended) {
        (Some(_), _) => "recommended",
        (None, EndReason::Stopped) => "best so far",
        (None, _) => "closest",
    }
}

/// Returns caveats about the winner that its metrics do not show.
pub fn caveats(answer: &Answer<'_>) -> Vec<String> {
    let (tuned, mut lines) = (answer.tuned, Vec::new());
    let Some(winner) = tuned.winner.map(|i| &tuned.tried[i]) else { return lines };
    if tuned.winner != Some(0) && tuned.tried[0].rejected && tuned.tried[0].evaluation.holds() {
        lines.push(
            "the current settings pass on the search seeds but fail on fresh seeds".to_owned(),
        );
    }
    let cheaper = |t: &&TrialResult| {
        let cost =
            |t: &TrialResult| t.evaluation.objectives(&tuned.goals).next().unwrap_or(f64::INFINITY);
        let (other, winner) = (cost(t), cost(winner));
        t.evaluation.holds() && !t.rejected && other < winner - 0.02 * winner.abs()
    };
    if let Some(defaults) = tuned.defaults.map(|i| &tuned.tried[i]).filter(cheaper) {
        let goal = &tuned.goals[0];
        lines.push(format!(
            "the {} defaults reach {} {} and pass the thresholds, but some of them are outside \
             the searched ranges (--vary)",
            answer.target.product,
            goal,
            human_or_never(goal.value_over(&defaults.runs), goal.unit())
        ));
    }
    lines
}

/// Explains why there is no winner: which thresholds fail, by how much, and what to try.
fn failing_thresholds(answer: &Answer<'_>) -> Vec<String> {
    let tuned = answer.tuned;
    let mut lines = Vec::new();
    for j in 0..tuned.thresholds.len() {
        let all = || tuned.tried.iter().map(|t| &t.evaluation.threshold_results[j]);
        let nearest = all().min_by(|a, b| a.shortfall.total_cmp(&b.shortfall));
        match (all().any(|r| r.passed), nearest, answer.thresholds.get(j)) {
            (false, Some(nearest), _) => lines.push(format!(
                "{} fails for every candidate: the best value is {}, {}",
                threshold_text(nearest),
                judged_value(nearest),
                missed_by(nearest)
            )),
            (true, _, Some(threshold)) if !threshold.after.passed => lines.push(format!(
                "{} passes {}: {}, {}",
                threshold_text(&threshold.after),
                if tuned.tried.iter().any(|t| t.evaluation.holds()) {
                    "on the search seeds but fails on fresh seeds"
                } else {
                    "only for candidates that fail another threshold"
                },
                judged_value(&threshold.after),
                missed_by(&threshold.after)
            )),
            _ => {}
        }
    }
    let failed = tuned.confirmation.as_ref().filter(|c| !c.passed && !c.stopped);
    for result in failed.into_iter().flat_map(|c| &c.evaluation.threshold_results) {
        let unsure = result.event_rate.is_some_and(|rate| rate.interval[1] > tuned.max_event_rate);
        if result.passed && !unsure {
            continue;
        }
        let what = match result.event_rate {
            Some(rate) => format!(
                "{} in {:.0} node-hours, a rate of up to {:.1e} per node-hour (limit {:.0e})",
                rate.count, rate.exposure, rate.interval[1], tuned.max_event_rate
            ),
            None => format!("{}, {}", judged_value(result), missed_by(result)),
        };
        lines.push(format!(
            "the last finalist failed on fresh seeds: {}: {what}",
            threshold_text(result)
        ));
    }
    if let Some(why) = answer.ended_early() {
        lines.push(format!("with the settings below, {why}"));
    }
    let advice = "loosen a threshold, widen a range (--vary) or search longer (--runs); the closest candidate \
                  is shown below";
    lines.push(advice.to_owned());
    lines
}

/// Describes the upper bound on the event rate for each zero-event threshold.
fn rare_event_bounds(answer: &Answer<'_>) -> Vec<String> {
    let tuned = answer.tuned;
    let line = |t: &ThresholdChange| {
        let result = t.fresh.as_ref().unwrap_or(&t.after);
        let (rate, fresh) =
            (result.event_rate?, tuned.confirmation.as_ref().filter(|_| t.fresh.is_some()));
        let runs = fresh.map_or_else(String::new, |c| format!(" ({} runs on fresh seeds)", c.runs));
        Some(format!(
            "{}: {} in {} node-hours{runs}: at most {} with 95% confidence",
            result.threshold.metric.name,
            rate.count,
            human(rate.exposure, Unit::Count),
            rate_in_words(rate.interval[1]),
        ))
    };
    answer.thresholds.iter().filter_map(line).collect()
}

/// Names the environments in which thresholds fail, or returns `None` if there are none.
pub fn failing_environments(answer: &Answer<'_>) -> Option<String> {
    let environments = &answer.tuned.robustness;
    let failing = |holds: &dyn Fn(usize) -> bool| -> Vec<String> {
        (0..environments.len())
            .filter(|i| !holds(*i))
            .map(|i| environments[i].change.name())
            .collect()
    };
    let recommended = failing(&|i| environments[i].evaluation.holds());
    let today = failing(&|i| environments[i].today.holds());
    let same = if recommended == today { "; the current settings also fail" } else { "" };
    (!recommended.is_empty())
        .then(|| format!("thresholds fail with {}{same}", recommended.join(" or ")))
}

/// How many settings and runs the search needed.
fn search_effort(answer: &Answer<'_>) -> Vec<String> {
    let tuned = answer.tuned;
    let (tried, knobs) = (tuned.tried.len() as u128, &answer.request.knobs);
    let combinations: u128 = knobs.iter().map(|knob| knob.values.len() as u128).product();
    // The current settings and the product's defaults may be outside the ranges.
    let outside = match tried.saturating_sub(combinations) {
        0 => String::new(),
        n => format!(", plus {n} outside the ranges (current or default settings),"),
    };
    let mut lines = vec![format!(
        "tried {} of {combinations} combinations of {}{outside} in {} runs ({} simulated); {}",
        tried.min(combinations),
        plural(knobs.len(), "setting"),
        tuned.search_runs,
        human(tuned.search_simulated_ns as f64, Unit::Nanoseconds),
        end_reason(tuned)
    )];
    if let Some(c) = tuned.confirmation.as_ref().filter(|c| c.passed) {
        let last = c.first_seed + c.runs as u64 - 1;
        lines.push(format!(
            "validated on seeds {}..{last} ({} runs), which the search did not use",
            c.first_seed, c.runs
        ));
    }
    match tuned.tried.iter().filter(|t| t.rejected).count() {
        0 => {}
        n => lines.push(format!(
            "{} failed on fresh seeds; the search then added a safety margin to the thresholds",
            plural(n, "earlier finalist")
        )),
    }
    lines
}

pub fn json(answer: &Answer<'_>) -> String {
    let tuned = answer.tuned;
    let has_winner = tuned.winner.is_some();
    let number = |v: f64| if v.is_finite() { json!(v) } else { Value::Null };
    let map = |pairs: &[(String, String)]| {
        Value::Object(pairs.iter().map(|(k, v)| (k.clone(), json!(v))).collect())
    };
    let threshold_json = |r: &ThresholdResult| {
        let rate = r.event_rate.map(|rate| {
            json!({"count": rate.count, "exposure_node_hours": rate.exposure, "rate_ci95": rate.interval})
        });
        json!({
            "metric": r.threshold.metric.name,
            "expression": r.threshold.expression,
            "passed": r.passed,
            "actual": r.actual.map(number),
            "margin": r.margin(),
            "zero": rate,
        })
    };
    let evaluation_json = |s: &Evaluation| {
        let goals = tuned.goals.iter().zip(&s.goals).map(|(g, v)| (g.to_string(), number(*v)));
        json!({
            "seeds": s.seeds,
            "ended_early": s.ended_early,
            "goals": goals.collect::<Map<String, Value>>(),
            "thresholds": s.threshold_results.iter().map(threshold_json).collect::<Vec<_>>(),
        })
    };
    let tried = tuned.tried.iter().enumerate().map(|(i, t)| {
        json!({
            "settings": map(&t.settings),
            "standing": evaluation_json(&t.evaluation),
            "on_front": answer.front.candidates.get(i).is_some_and(|c| c.on_front),
            "confirmed": t.confirmed,
            "rejected": t.rejected,
        })
    });
    let changes = answer.goals.iter().map(|c| {
        json!({
            "goal": c.figure.to_string(),
            "before": number(c.before),
            "after": number(c.after),
            "share": c.change.map(|(share, _)| share),
            "share_ci95": c.change.map(|(_, interval)| interval),
        })
    });
    let environments = tuned.robustness.iter().map(|e| {
        json!({
            "change": e.change.name(),
            "standing": evaluation_json(&e.evaluation),
            "today": evaluation_json(&e.today),
        })
    });
    let best = answer.best.map(|t| evaluation_json(&t.evaluation));
    let value = json!({
        "schema": "wavetank.tuned/1",
        "version": env!("CARGO_PKG_VERSION"),
        "found": has_winner,
        "summary": effect::sentence(answer).1,
        "ended": format!("{:?}", tuned.ended).to_lowercase(),
        "product": answer.target.product.name(),
        "settings": answer.best.map(|b| map(&b.settings)),
        "configuration": answer.commented_configuration,
        "today": tuned.tried.first().map(|t| evaluation_json(&t.evaluation)),
        "recommended": best.clone().filter(|_| has_winner),
        "nearest": best.filter(|_| !has_winner),
        "binding": answer.binding_threshold().map(threshold_json),
        "changes": changes.collect::<Vec<_>>(),
        "alone": answer.effect.as_ref().map(|effect| map(&effect.single_changes)),
        "edges": tuned.edges.iter().map(|e| json!({
            "key": e.key,
            "value": e.value,
            "end": if e.is_lowest { "least" } else { "greatest" },
            "wider": e.wider,
        })).collect::<Vec<_>>(),
        "confirmation": tuned.confirmation.as_ref().map(|c| json!({
            "passed": c.passed,
            "runs": c.runs,
            "first_seed": c.first_seed,
            "standing": evaluation_json(&c.evaluation),
            "today": tuned.today_on_fresh_seeds.as_ref().map(evaluation_json),
        })),
        "fp_rate": tuned.max_event_rate,
        "elsewhere": environments.collect::<Vec<_>>(),
        "tried": tried.collect::<Vec<_>>(),
        "runs": tuned.runs,
        "search_runs": tuned.search_runs,
        // As text, since a JSON number may lose digits.
        "simulated_ns": tuned.simulated_ns.to_string(),
        "search_simulated_ns": tuned.search_simulated_ns.to_string(),
        "first_seed": tuned.first_seed,
        "seeds": tuned.seeds,
    });
    pretty_json(&value)
}

/// Strips the `cluster.config.` prefix from a key.
pub fn short_key(key: &str) -> String {
    key.strip_prefix("cluster.config.").unwrap_or(key).to_owned()
}

/// Formats a relative change with its sign: `+4.5%`.
pub fn percent(share: f64) -> String {
    let sign = if share < 0.0 { "−" } else { "+" };
    let size = 100.0 * share.abs();
    if size < 9.95 { format!("{sign}{size:.1}%") } else { format!("{sign}{size:.0}%") }
}

fn change(goal: &GoalChange) -> String {
    match goal.change {
        None => String::new(),
        Some((share, [Some(a), Some(b)])) => {
            format!("{} ({}..{})", percent(share), percent(a.min(b)), percent(a.max(b)))
        }
        Some((share, _)) => percent(share),
    }
}

fn margin(threshold: &ThresholdChange) -> String {
    let result = threshold.fresh.as_ref().unwrap_or(&threshold.after);
    let margin = result.margin().map(percent).unwrap_or_default();
    if threshold.is_binding { format!("{margin} (tightest)") } else { margin }
}
