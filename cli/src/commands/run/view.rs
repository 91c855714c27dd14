//! `wavetank run --view`: prints one node's log, member list and stats instead of the report.

use wavetank::{
    operator::{Level, OperatorView, slot_of},
    protocol::Nanos,
};

use super::Args;
use crate::{
    exit::{Exit, Failure},
    screen::Screen,
};

pub(super) fn perform(
    args: &Args,
    name: Option<&str>,
    node: &str,
    screen: &Screen,
) -> Result<Exit, Failure> {
    let checked = args.source.scenario(name, screen)?.check()?;
    screen.problems(&checked.warnings);
    let plan = &checked.plan;
    let slot = slot_of(plan, node).map_err(Failure::Usage)?;
    if args.source.changes.seeds.is_some() || plan.seeds > 1 {
        let (seed, seeds) = (plan.seed, plan.seeds);
        screen.note(&format!(
            "showing seed {seed}, the first of {seeds}; use `--seed` to pick another"
        ));
    }
    let at = args.at.unwrap_or(Nanos::MAX);
    if args.at.is_some_and(|at| at > plan.duration) {
        screen.note("`--at` is after the end of the run; showing the final state");
    }
    let level = args.log_level.unwrap_or(Level::Info);
    let view = OperatorView::new(&checked, plan.seed, slot, at, level);
    screen.print(&view.to_string())?;
    Ok(Exit::Passed)
}
