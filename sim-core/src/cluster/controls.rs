//! Timeline events that control the programs on some nodes, such as a failing service.

use wavetank_protocol::Time;

use super::{Simulation, script::Task};
use crate::{Slot, observe::Occurrence, plan::Action, watch::Watch};

impl<W: Watch> Simulation<'_, W> {
    /// Performs an occurrence of an [`Action::Control`].
    pub(super) fn begin_control(&mut self, occurrence: Occurrence) {
        let entry = &self.plan.timeline[usize::from(occurrence.entry)];
        let Action::Control { who, change } = &entry.action else { return };
        let slots = self.record_targets(occurrence, who, change.verb);
        let until = Time(entry.duration.map_or(self.plan.duration, |time| self.now().0 + time));
        for &slot in &slots {
            self.script.controllers.insert((slot, change.begin.target()), occurrence);
        }
        self.switch_control(occurrence, slots, true, until);
    }

    /// Begins or undoes a change, and schedules the next switch. A later event for the same service
    /// or lock takes over a node.
    pub(super) fn switch_control(
        &mut self,
        occurrence: Occurrence,
        mut slots: Vec<Slot>,
        begins: bool,
        until: Time,
    ) {
        let Action::Control { change, .. } =
            &self.plan.timeline[usize::from(occurrence.entry)].action
        else {
            return;
        };
        let control = if begins { change.begin } else { change.undo };
        slots.retain(|slot| {
            self.script.controllers.get(&(*slot, control.target())) == Some(&occurrence)
        });
        for &slot in &slots {
            self.with_programs(|programs, hosts| programs.control(hosts, slot, control));
        }
        let next = match (change.flap, begins) {
            (None, true) => until,
            (Some([down, _]), true) => until.min(self.now() + down),
            (Some([_, up]), false) if self.now() + up < until => self.now() + up,
            (_, false) => return,
        };
        self.schedule(next, Task::Control { occurrence, slots, begins: !begins, until });
    }
}
