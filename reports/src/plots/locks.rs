//! Plots the state of each contender for a lock over time in one run, with two holders shaded.

use wavetank_protocol::Nanos;
use wavetank_sim_core::{
    consul::LOCK_STATES,
    metrics::{self, Precondition},
};

use super::{
    Plot,
    lanes::{self, BAR_HEIGHT, SHADE},
    sheet::{BLUE, Rgb, SECONDARY, SKY, Sheet, Swatch, VERMILION, tint},
    steps,
    ticks::duration_text,
};
use crate::{
    replay::LockHistory,
    report::{Report, Run},
};

/// One run's contenders.
#[derive(Clone, Debug, PartialEq)]
pub struct Locks<'a> {
    run: &'a Run,
    history: LockHistory,
    /// The periods in which any lock had two holders.
    overlaps: Vec<(Nanos, Nanos)>,
}

/// Returns the color of a state's bar and its fraction of the full height.
fn style(state: usize) -> (Rgb, f64) {
    [(SECONDARY, 0.08), (tint(SKY, 0.8), 0.4), (BLUE, 1.0), (VERMILION, 1.0)][state.min(3)]
}

impl<'a> Locks<'a> {
    /// Selects the run with the most time with two holders, then with the most lost locks, then
    /// with the longest failover. Returns `None` if no node contended for a lock.
    pub fn new(report: &'a Report) -> Option<Self> {
        report.curves.get("locks.state")?;
        let runs = report.runs.iter().filter_map(|run| {
            let history = LockHistory::new(|name| {
                let curves = report.curves.get(name).into_iter().flatten();
                curves.filter(|c| c.seed == run.seed).map(|c| (&*c.subject, &*c.points)).collect()
            })?;
            let overlaps = steps::nonzero(&history.overlaps, run.simulated_ns);
            Some(Self { run, history, overlaps })
        });
        let worst = |locks: &Self, metric| locks.run.worst_value(metric).unwrap_or(0.0) as u64;
        runs.rev().max_by_key(|locks| {
            (
                locks.overlap(),
                worst(locks, &metrics::LOCKS_LOST),
                worst(locks, &metrics::LOCKS_FAILOVER_TIME),
            )
        })
    }

    fn overlap(&self) -> Nanos {
        self.overlaps.iter().map(|(from, to)| to - from).sum()
    }

    /// Returns the plot `locks`.
    pub fn plot(&self) -> Plot {
        let (mut sheet, end) = (Sheet::new(), self.run.simulated_ns);
        let title = match self.overlaps.last() {
            None if !self.run.preconditions.contains(Precondition::Lock.name()) => {
                "No lock is acquired".to_owned()
            }
            None => "No lock has two holders".to_owned(),
            Some(last) if last.1 == end => "A lock still has two holders at the end".to_owned(),
            Some(_) => "A lock has two holders".to_owned(),
        };
        let swatch = |i: usize| (Swatch::Bar(style(i).0, style(i).1), LOCK_STATES[i].to_owned());
        let mut legend: Vec<_> = (0..LOCK_STATES.len()).map(swatch).collect();
        legend.push((Swatch::Bar(SHADE, 1.0), "two holders".to_owned()));
        let LockHistory { contenders, omitted, .. } = &self.history;
        let mut subtitle = format!("Seed {}, the worst run.", self.run.seed);
        if *omitted > 0 {
            let shown = contenders.len();
            subtitle += &format!(" {shown} of {} contenders are shown.", shown + omitted);
        }
        sheet.header(&title, &subtitle, &legend);
        let names: Vec<&str> = contenders.iter().map(|(name, _)| name.as_str()).collect();
        lanes::draw(&mut sheet, &names, end, &self.overlaps, |sheet, panel, row, y| {
            for (from, to, state) in steps::periods(&contenders[row].1, end) {
                let (color, share) = style(state as usize);
                let half = share * BAR_HEIGHT / 2.0;
                let corners =
                    [(panel.at_x(from as f64), y - half), (panel.at_x(to as f64), y + half)];
                sheet.bar(corners[0], corners[1], color);
                let state = LOCK_STATES[(state as usize).min(3)];
                let [from, to] = [from, to].map(duration_text);
                let text = format!("{}: {state} from {from} to {to}", names[row]);
                sheet.tooltips.push((corners, text));
            }
        });
        let caption = "A process that is holding without a session has lost the lock in Consul but \
                       has not noticed yet. Another process can acquire the lock after the \
                       lock-delay.";
        Plot::new("locks".to_owned(), title, caption, sheet)
    }
}
