//! Connects the programs of a run to its processes, gossip members and timeline.

use wavetank_protocol::{
    NEVER, Nanos, Time,
    belief::{AddressId, AttributesId, MemberId},
    program::{Command, Input, Member},
    serf::{Status, event::MemberEvent, payloads::Tags},
    time::MILLISECOND,
};

use super::{EffectKind, PROGRAMS, Presence, Simulation, outbox::Kernel, script::Task};
pub use crate::consul::Agents as Programs;
use crate::{Slot, host::Host, observe::Occurrence, plan::Wait, runtime::Hosts, watch::Watch};

/// How often a rollout checks whether it may continue.
const POLL_INTERVAL: Nanos = 250 * MILLISECOND;

impl Hosts for Kernel {
    fn now(&self) -> Time {
        self.now
    }

    fn host(&self, slot: Slot) -> &Host {
        &self.hosts[slot.index()]
    }

    fn resolve(&self, address: AddressId) -> (Slot, Presence) {
        let slot = self.slot_at(address);
        (slot, self.presence_at(slot, address))
    }
}

impl<W: Watch> Simulation<'_, W> {
    /// Returns the run's programs, if it has any.
    pub fn programs(&self) -> Option<&Programs> {
        self.programs.as_deref()
    }

    /// Returns whether the processes on a slot are gossip members.
    pub(super) fn is_gossip_member(&self, slot: Slot) -> bool {
        self.programs().is_none_or(|programs| programs.is_gossip_member(slot))
    }

    /// Calls the programs, if the run has any, and then reports their events and schedules them.
    #[inline]
    pub(super) fn with_programs<R>(
        &mut self,
        call: impl FnOnce(&mut Programs, &dyn Hosts) -> R,
    ) -> Option<R> {
        let result = call(self.programs.as_deref_mut()?, &self.kernel);
        self.after_programs();
        Some(result)
    }

    fn after_programs(&mut self) {
        let Some(programs) = self.programs.as_deref_mut() else { return };
        programs.observe(&self.kernel);
        for (slot, event) in programs.events.drain(..) {
            let (kind, value) = Programs::digest_words(event);
            self.kernel.record_effect(slot, EffectKind::Program, kind, value);
            if W::DETAILED
                && let Some((severity, text)) =
                    Programs::log_line(&self.kernel, &self.world.interner, event)
            {
                self.watch.program(event_context!(self, slot), severity, &text);
            }
        }
        let has_commands = !programs.runtime.commands().is_empty();
        let at = if has_commands { self.kernel.now } else { programs.runtime.next_wake() };
        if at < self.programs_wake {
            self.programs_wake = at;
            self.kernel.push_timer(Slot(0), at, PROGRAMS);
        }
    }

    /// Performs the programs' steps that are due, and then their commands.
    pub(super) fn run_programs(&mut self) {
        if self.programs_wake != self.kernel.now {
            return;
        }
        while let Some(programs) = self.programs.as_deref_mut()
            && programs.runtime.step(&self.kernel)
        {
            programs.observe(&self.kernel);
        }
        let commands = self.programs.as_mut().map(|p| std::mem::take(p.runtime.commands()));
        for (slot, command) in commands.unwrap_or_default() {
            match (command, self.script.departures.get(&slot).copied()) {
                (Command::ForceLeave(member), _) => {
                    self.with_agent(slot, |agent| agent.force_leave(member, false));
                }
                (Command::Leave, Some((occurrence, _))) => self.leave_pool(occurrence, slot, 0, 0),
                (Command::Exit, Some((_, stop_after))) => self.stop_later(slot, stop_after),
                (Command::Leave | Command::Exit, None) => {}
            }
        }
        self.programs_wake = NEVER;
        self.after_programs();
    }

    /// Tells a slot's program that its gossip member has left. Returns `false` if the program does
    /// not control the leave.
    pub(super) fn program_left_pool(&mut self, slot: Slot) -> bool {
        let is_departing = self.script.departures.contains_key(&slot);
        if is_departing {
            self.with_programs(|programs, hosts| {
                programs.runtime.deliver(hosts, slot, Input::Left);
            });
        }
        is_departing
    }

    /// Passes a member event of a slot's Serf to its program.
    pub(super) fn tell_program(
        &mut self,
        slot: Slot,
        kind: MemberEvent,
        name: MemberId,
        attributes: AttributesId,
    ) {
        let Some(programs) = self.programs.as_deref_mut() else { return };
        if programs.runtime.program(slot).is_none() {
            return;
        }
        let status = match kind {
            MemberEvent::Join | MemberEvent::Update => Status::Alive,
            MemberEvent::Leave => Status::Left,
            MemberEvent::Failed => Status::Failed,
            MemberEvent::Reap => Status::None,
        };
        let attributes = self.world.interner.attributes(attributes);
        let tags = self.world.delegates.serf.payloads.tags(attributes.meta);
        let member = Member { name, address: attributes.address, status, tags };
        programs.runtime.member_changed(&self.kernel, slot, member);
        self.after_programs();
    }

    /// Adds the tags of a slot's program to `tags`. They replace the preset's filler tag.
    pub(super) fn with_program_tags(&self, slot: Slot, mut tags: Tags) -> Tags {
        let Some(own) = self.programs().and_then(|programs| programs.tags(slot)) else {
            return tags;
        };
        tags.retain(|(key, _)| key != "meta" && own.iter().all(|tag| tag.0 != *key));
        tags.extend(own);
        tags.sort();
        tags
    }

    /// Starts a process without a gossip member.
    pub(super) fn start_without_gossip(&mut self, slot: Slot) {
        let host = &mut self.kernel.hosts[slot.index()];
        host.generation += 1;
        host.set_presence(Presence::Running);
        let member = host.member();
        self.kernel.record_effect(slot, EffectKind::Process, 1, u64::from(member.0));
        self.watch.process(event_context!(self, slot), member, "started");
        self.with_programs(|programs, hosts| programs.start(hosts, slot));
    }

    /// Continues a rolling restart once the last batch is ready, but not before `earliest`. A node
    /// that stopped for another reason blocks the rollout, as it would a real one.
    pub(super) fn await_batch(
        &mut self,
        occurrence: Occurrence,
        wait: Wait,
        batch: Vec<Slot>,
        rest: Vec<Slot>,
        earliest: Time,
    ) {
        let now = self.kernel.now;
        let is_ready = |slot: &Slot| {
            self.is_active(*slot)
                && self.programs().is_none_or(|programs| programs.is_ready(now, *slot, wait))
        };
        if batch.iter().all(is_ready) {
            self.script.unfinished.remove(&occurrence.entry);
            self.schedule(now.max(earliest), Task::RestartBatch { occurrence, rest });
        } else {
            self.script.unfinished.insert(occurrence.entry);
            self.schedule(
                now + POLL_INTERVAL,
                Task::AwaitBatch { occurrence, wait, batch, rest, earliest },
            );
        }
    }
}
