//! Timeline events that control the programs on some nodes, such as a failing service.

use wavetank_applications::consul::Control;
use wavetank_protocol::Time;

use super::{Simulation, script::Task};
use crate::{Slot, observe::Occurrence, plan::Action};

/// The occurrences that control something, oldest first, each with the state that it wants.
pub(super) type Active = Vec<(Occurrence, Control)>;

impl Simulation<'_> {
    /// Performs an occurrence of an [`Action::Control`].
    pub(super) fn begin_control(&mut self, occurrence: Occurrence) {
        let entry = &self.plan.timeline[usize::from(occurrence.entry)];
        let Action::Control { who, change } = &entry.action else { return };
        let slots = self.record_targets(occurrence, who, change.action);
        let until = Time(entry.duration.map_or(self.plan.duration, |time| self.now().0 + time));
        for &slot in &slots {
            let active = self.script.controllers.entry((slot, change.begin.target())).or_default();
            if entry.duration.is_none() {
                active.clear();
            }
            active.push((occurrence, change.begin));
        }
        self.switch_control(occurrence, slots, true, until);
    }

    /// Begins or undoes a change, and schedules the next switch. A later event for the same service
    /// or lock takes precedence while it lasts.
    pub(super) fn switch_control(
        &mut self,
        occurrence: Occurrence,
        slots: Vec<Slot>,
        begins: bool,
        until: Time,
    ) {
        let Action::Control { change, .. } = self.action(occurrence) else { return };
        let control = if begins { change.begin } else { change.undo };
        let next = match (change.flap, begins) {
            (None, true) => Some(until),
            (Some([down, _]), true) => Some(until.min(self.now() + down)),
            (Some([_, up]), false) => Some(self.now() + up).filter(|next| *next < until),
            (None, false) => None,
        };
        for &slot in &slots {
            let active = self.script.controllers.entry((slot, control.target())).or_default();
            let Some(index) = active.iter().position(|own| own.0 == occurrence) else { continue };
            let applies = index + 1 == active.len();
            active[index].1 = control;
            if next.is_none() {
                active.remove(index);
            }
            if applies {
                let control = active.last().map_or(control, |last| last.1);
                self.with_programs(|programs, hosts| programs.control(hosts, slot, control));
            }
        }
        if let Some(next) = next {
            self.schedule(next, Task::Control { occurrence, slots, begins: !begins, until });
        }
    }
}
