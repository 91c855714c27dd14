//! A stacked area plot of bandwidth by traffic type, averaged over runs.

use super::{
    Plot,
    input::{Inputs, Series},
    sheet::{
        Annotations, BLUE, PAPER, Rgb, SKY, Sheet, Stroke, Swatch, VERMILION, YELLOW, left_margin,
    },
    steps,
    ticks::Axis,
};

/// Curves from the bottom up; neighbors differ in lightness.
const KINDS: [(&str, &str, Rgb); 4] = [
    ("bandwidth.probe", "probes", BLUE),
    ("bandwidth.gossip", "gossip", SKY),
    ("bandwidth.pushpull", "push/pull", YELLOW),
    ("bandwidth.stream_ping", "TCP fallback pings", VERMILION),
];

/// Returns the plot, or `None` if there are no bandwidth curves.
pub(super) fn plot(inputs: &Inputs) -> Option<Plot> {
    let present: Vec<_> = KINDS.iter().filter(|k| !inputs.curve(k.0).is_empty()).collect();
    if present.is_empty() || inputs.simulated == 0 {
        return None;
    }
    let end = inputs.simulated as f64;
    // All curves have the same sample times, up to the end of their run.
    let longest = inputs.curve(present[0].0).iter().max_by_key(|run| run.points.len())?;
    let times = longest.points.iter().map(|point| point.0 as f64);
    let times: Vec<f64> = times.filter(|time| *time < end).collect();
    let mut tops = vec![vec![0.0; times.len()]];
    for (curve, ..) in &present {
        let lower = &tops[tops.len() - 1];
        let upper = times.iter().zip(lower).map(|(at, low)| low + mean(inputs.curve(curve), *at));
        tops.push(upper.collect());
    }
    let high = tops[present.len()].iter().copied().fold(0.0, f64::max);
    let (divisor, unit) = [(1e9, "GB/s"), (1e6, "MB/s"), (1e3, "kB/s")]
        .into_iter()
        .find(|(divisor, _)| high >= *divisor)
        .unwrap_or((1.0, "B/s"));

    let mut sheet = Sheet::new();
    let swatches = present.iter().rev().map(|k| (Swatch::Bar(k.2, 0.8), k.1.to_string()));
    let subtitle = match inputs.runs {
        1 => String::new(),
        runs if inputs.has_early_end(present[0].0) => {
            format!("Mean of {runs} runs (some ended early).")
        }
        runs => format!("Mean of {runs} runs."),
    };
    let title = "Total bandwidth".to_owned();
    sheet.header(&title, &subtitle, &swatches.collect::<Vec<_>>());
    let (x, time) = Axis::time(0.0, end, 6);
    let x_title = format!("simulated time ({time})");
    let whole_ticks = false;
    let y = Axis::from_zero(high / divisor, 4, whole_ticks);
    let y_title = format!("payload sent by all nodes ({unit})");
    let annotations = Annotations { named: &inputs.common_entries, shows_words: true };
    let panel =
        sheet.panel(left_margin([&y]), (x, Some(&x_title)), (y, &y_title), &annotations, 180.0);
    let corner = |(i, v): (usize, &f64)| {
        let next = times.get(i + 1).copied().unwrap_or(end);
        panel.at(f64::midpoint(times[i], next), v / divisor)
    };
    for (i, kind) in present.iter().enumerate() {
        let upper = tops[i + 1].iter().enumerate().map(corner);
        let lower = tops[i].iter().enumerate().map(corner).rev();
        sheet.area(upper.chain(lower).collect(), kind.2);
    }
    for top in &tops[1..present.len()] {
        sheet.line(top.iter().enumerate().map(corner).collect(), Stroke::solid(PAPER, 0.75));
    }
    let caption = "UDP and TCP payload bytes, excluding UDP, TCP and IP headers.";
    Some(Plot::new("bandwidth".into(), title, caption, sheet))
}

/// The mean of the runs that had not ended at a time.
fn mean(runs: &[Series], time: f64) -> f64 {
    let values = runs.iter().filter(|r| r.end as f64 > time).map(|r| steps::at(r.points, time));
    values.clone().sum::<f64>() / values.count().max(1) as f64
}
