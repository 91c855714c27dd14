//! The tables that accompany dissemination curves.

use wavetank_protocol::Nanos;
use wavetank_sim_core::{expectation::Deadline, plan::Plan};

use super::{Cell, Table};
use crate::{
    report::{
        Report,
        dissemination::{Curve, Curves, MESSAGES},
    },
    units::time,
};

impl Curves {
    /// Returns a table of the times by which fractions of all deliveries have happened.
    pub fn pooled_table(&self) -> Table {
        let row = |curve: &Curve| {
            let times = [0.5, 0.9, 0.99, 0.999].map(|fraction| {
                or_never(curve.points.iter().find(|p| p.reached >= fraction).map(|p| p.time_ns))
            });
            [curve.label.as_str().into()].into_iter().chain(times).collect()
        };
        let head = ["Deliveries completed", ">50%", ">90%", ">99%", ">99.9%"];
        Table::new(&head, self.curves.iter().map(row))
    }

    /// Returns a table of the median times in which a message reaches fractions of the nodes.
    /// `sources` has the label, the plan and the report of each setting.
    pub fn table(&self, sources: &[(String, &Plan, &Report)]) -> Table {
        let prefix = MESSAGES.iter().find(|kind| kind.1 == self.message).unwrap_or(&MESSAGES[0]).2;
        // Queries are never synced, and the other messages have further ways to catch up.
        let has_syncs = ["dissemination", "event"].contains(&prefix);
        let row = |(label, plan, report): &(String, &Plan, &Report)| {
            let views = [50, 90, 100].map(|percent| report.metric(&format!("{prefix}.t{percent}")));
            let due = |c| Deadline::gossip(c, c.retransmit_mult, plan.cluster.slots()).due;
            let silence = plan.cluster.configs.iter().map(due).max().unwrap_or(0);
            let waited = 100.0 * report.stalled(&self.message, silence);
            let digits =
                usize::from(waited > 0.0 && waited < 1.0 || waited > 99.0 && waited < 100.0);
            let mut row = vec![Cell::from(label.as_str())];
            row.extend(views.iter().map(|view| or_never(view.median())));
            row.extend(has_syncs.then(|| format!("{waited:.digits$}%").into()));
            (views[0].count() > 0).then_some(row)
        };
        let head = ["Median time to reach", ">50%", ">90%", ">100%", ">push/pull"];
        Table::new(&head[..4 + usize::from(has_syncs)], sources.iter().filter_map(row))
    }
}

fn or_never(ns: Option<Nanos>) -> Cell {
    ns.map_or_else(|| "never".to_owned(), time).into()
}
