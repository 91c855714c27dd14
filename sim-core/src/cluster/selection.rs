//! Selects the slots that a timeline event acts on. Each event makes its random picks from its own
//! RNG stream, so they are independent of other events.

use wavetank_protocol::rng::Rng;

use super::Simulation;
use crate::{
    Slot,
    observe::Occurrence,
    plan::{Action, Candidates, EntryIndex, Pick, Selector, SerfAction},
};

impl Simulation<'_> {
    /// Returns the slots chosen by an occurrence's selector number `part`, in ascending order.
    pub(super) fn select(
        &mut self,
        occurrence: Occurrence,
        part: u8,
        selector: &Selector,
    ) -> Vec<Slot> {
        let Occurrence { entry, nth } = occurrence;
        let mut candidates: Vec<Slot> = match &selector.candidates {
            Candidates::Set(set) => set.iter().collect(),
            Candidates::Role(role, among) => {
                let all = self.programs().into_iter().flat_map(|programs| programs.select(*role));
                all.filter(|slot| among.contains(*slot)).collect()
            }
            Candidates::Picked(other) => {
                let picked =
                    [&self.script.picks, &self.plan.picks].map(|all| all.get(&(*other, 0)));
                picked[0].or(picked[1]).cloned().unwrap_or_default()
            }
        };
        if candidates.is_empty() && matches!(selector.candidates, Candidates::Role(..)) {
            self.script.unfinished.insert(entry);
        }
        if matches!(self.plan.timeline[entry as usize].action, Action::Restart { .. }) {
            candidates.retain(|&slot| self.lan.was_started(slot));
        }
        let Some(pick) = selector.pick else {
            self.script.picks.entry((entry, part)).or_insert_with(|| candidates.clone());
            return candidates;
        };
        // A role may belong to other nodes than in the earlier run.
        let has_role = matches!(selector.candidates, Candidates::Role(..));
        let pinned = self.plan.picks.get(&(entry, part)).filter(|_| !has_role);
        if !selector.repick
            && let Some(kept) = pinned.or_else(|| self.script.picks.get(&(entry, part))).cloned()
        {
            return self.script.picks.entry((entry, part)).or_insert(kept).clone();
        }
        let mut pool = candidates;
        self.retain_eligible(entry, part, selector.repick, &mut pool);
        let wanted = match pick {
            Pick::Count(count) => count as usize,
            Pick::PartsPerMillion(ppm) => {
                (pool.len() as u64 * u64::from(ppm)).div_ceil(1_000_000) as usize
            }
        };
        let draw = if selector.repick { u64::from(nth).rotate_left(40) } else { 0 };
        let mut rng = self.entry_rng(entry, 1 << 24 | u64::from(part) << 16 | draw);
        let count = wanted.min(pool.len());
        for i in 0..count {
            let j = i + rng.below((pool.len() - i) as u32) as usize;
            pool.swap(i, j);
        }
        pool.truncate(count);
        pool.sort_unstable();
        self.script.picks.insert((entry, part), pool.clone());
        pool
    }

    /// Filters `pool` down to the slots that a timeline event's selector number `part` may pick.
    fn retain_eligible(&self, entry: EntryIndex, part: u8, repick: bool, pool: &mut Vec<Slot>) {
        let selected = |part| self.script.picks.get(&(entry, part)).map_or(&[][..], Vec::as_slice);
        let action = &self.plan.timeline[entry as usize].action;
        if matches!(action, Action::Partition { .. }) {
            // A node in two groups would connect them.
            for group in (0..part).map(selected) {
                pool.retain(|slot| group.binary_search(slot).is_err());
            }
        }
        match action {
            Action::Join { .. } => pool.retain(|&slot| !self.lan.is_running(slot)),
            // The operator uses a running node that is not itself being forced to leave.
            Action::Serf { what: SerfAction::ForceLeave { .. }, .. } if part == 1 => {
                pool.retain(|slot| self.lan.is_running(*slot) && !selected(0).contains(slot));
            }
            // A node does not send to itself.
            Action::App { .. } if part == 1 => {
                pool.retain(|slot| self.lan.is_running(*slot) && *selected(0) != [*slot]);
            }
            Action::Restart { .. }
            | Action::Scale { .. }
            | Action::Serf { what: SerfAction::ForceLeave { .. }, .. }
                if !repick => {}
            // These faults may start before their nodes do.
            Action::Slow { .. }
            | Action::Starve { .. }
            | Action::BadAddress { .. }
            | Action::DiscoveryOutage { .. }
            | Action::Clock { .. }
            | Action::Fault { .. }
            | Action::Partition { .. }
            | Action::Block { .. }
                if !repick =>
            {
                let runs =
                    |slot: &Slot| self.lan.is_running(*slot) || self.lan.is_yet_to_start(*slot);
                if pool.iter().any(runs) {
                    pool.retain(runs);
                }
            }
            _ => pool.retain(|&slot| self.lan.is_running(slot)),
        }
    }

    /// Returns the running slots that an occurrence selects.
    pub(super) fn select_running(&mut self, occurrence: Occurrence, who: &Selector) -> Vec<Slot> {
        let mut slots = self.select(occurrence, 0, who);
        slots.retain(|&s| self.lan.is_running(s));
        slots
    }
}
