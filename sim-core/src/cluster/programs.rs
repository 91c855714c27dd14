//! Connects the programs of a run to its processes and pools.

use wavetank_applications::program::{Command, Input, Member, PoolKind};
use wavetank_protocol::{
    Time,
    member::{AddressId, AttributesId, MemberId},
    serf::{Status, event::MemberEvent, payloads::MessageBodyId},
};

use super::{Presence, Simulation};
pub use crate::consul::Agents as Programs;
use crate::{
    Slot,
    digest::hash_words,
    host::Host,
    metrics::SPLIT_CHECK,
    outcome::Problem,
    pool::outbox::{EffectKind, Kernel},
    runtime::Hosts,
    watch::{self, Detail, emit},
};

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

impl Simulation<'_> {
    /// Returns the run's programs, if it has any.
    pub fn programs(&self) -> Option<&Programs> {
        self.programs.as_deref()
    }

    /// Makes the pools report their events, and gives the servers their tags.
    pub(super) fn connect_programs(&mut self) {
        for slot in self.plan.cluster.servers.iter().flat_map(|servers| servers.slots.iter()) {
            each_pool!(self, slot, |pool| pool.reports_events = true);
            self.update_identity(slot);
        }
    }

    /// Tells the pools the node ID and tags of a slot's next process.
    pub(super) fn update_identity(&mut self, slot: Slot) {
        let Some(programs) = self.programs.as_deref() else { return };
        let member = self.lan.member(slot);
        if let Some((_, id)) = self.lan.kernel.identities.get_mut(member.index()) {
            *id = programs.id(slot).0;
        }
        if let Some(tags) = programs.tags(slot) {
            each_pool!(self, slot, |pool| pool.own_tags.insert(slot, tags.clone()));
        }
    }

    /// Calls the programs, if the run has any, and then reports their events.
    #[inline]
    pub(super) fn with_programs(&mut self, call: impl FnOnce(&mut Programs, &dyn Hosts)) {
        if let Some(programs) = self.programs.as_deref_mut() {
            call(programs, &self.lan.kernel);
            self.report_program_events();
        }
    }

    fn report_program_events(&mut self) {
        let Some(programs) = self.programs.as_deref_mut() else { return };
        programs.observe(&self.lan.kernel);
        for (slot, record) in programs.take_facts(self.lan.watcher.wants(Detail::Packets)) {
            emit!(self.lan, slot, watch::Event::Program(&record));
        }
        let mut events = std::mem::take(&mut programs.events);
        for (slot, event) in events.drain(..) {
            if let Some((kind, value)) = Programs::digest_words(&event) {
                self.lan.kernel.record_effect(slot, EffectKind::Program, kind, value);
            }
            if self.lan.watcher.wants(Detail::Messages) {
                let record = Programs::record(&self.lan.kernel, event);
                emit!(self.lan, slot, watch::Event::Program(&record));
            }
        }
        programs.events = events;
        if self.lan.watcher.wants(Detail::Packets) {
            for (slot, record) in programs.raft_views(&self.lan.kernel) {
                emit!(self.lan, slot, watch::Event::Program(&record));
            }
        }
    }

    /// Performs the programs' next step, or else their commands.
    pub(super) fn run_programs(&mut self) {
        let Some(programs) = self.programs.as_deref_mut() else { return };
        let Some((slot, command)) = programs.runtime.next_command() else {
            return self.with_programs(|programs, hosts| programs.runtime.step(hosts));
        };
        let departure = self.script.departures.get(&slot).copied();
        match (command, departure, self.wan.as_deref_mut()) {
            (Command::ForceLeave(PoolKind::Lan, member), ..) => {
                self.lan.with_agent(slot, |agent| agent.force_leave(member, false));
            }
            (Command::ForceLeave(PoolKind::Wan, member), _, Some(wan)) => {
                wan.with_agent(slot, |agent| agent.force_leave(member, false));
            }
            (Command::JoinWan(addresses), _, Some(wan)) => wan.join(slot, &addresses),
            (Command::UserEvent(name), ..) => {
                let sender = self.lan.member(slot);
                let payload = self.lan.interner().name(sender).as_bytes().to_vec();
                let body = self.intern_body(name, Some(&payload));
                self.script.announcements.insert(body, (name, sender));
                self.lan.with_agent(slot, |agent| agent.user_event(body, false));
            }
            (Command::Leave(PoolKind::Lan), Some((occurrence, _)), _) => {
                self.lan.leave(occurrence, slot, 0);
            }
            (Command::Leave(PoolKind::Wan), Some((occurrence, _)), Some(wan)) => {
                wan.leave(occurrence, slot, 0);
            }
            (Command::Leave(PoolKind::Wan), _, None) => self.leave_returned(PoolKind::Wan, slot),
            (Command::Exit, Some((_, stop_after)), _) => self.stop_later(slot, stop_after),
            _ => {}
        }
    }

    /// Passes a member event of a slot's Serf to its program.
    pub(super) fn tell_program(
        &mut self,
        pool: PoolKind,
        slot: Slot,
        kind: MemberEvent,
        name: MemberId,
        attributes: AttributesId,
    ) {
        let Some(programs) = self.programs.as_deref_mut() else { return };
        let status = match kind {
            MemberEvent::Join | MemberEvent::Update => Status::Alive,
            MemberEvent::Leave => Status::Left,
            MemberEvent::Failed => Status::Failed,
            MemberEvent::Reap => Status::None,
        };
        let world = match &self.wan {
            Some(wan) if pool == PoolKind::Wan => &wan.world,
            _ => &self.lan.world,
        };
        let attributes = world.interner.attributes(attributes);
        let tags = world.delegates.serf.payloads.tags(attributes.meta);
        let member = Member { pool, name, address: attributes.address, status, tags };
        programs.member_changed(&self.lan.kernel, slot, member);
        self.report_program_events();
    }

    /// Tells a slot's program that a member has become leaving or alive.
    pub(super) fn pass_intent(&mut self, slot: Slot, member: MemberId, status: Status) {
        self.with_programs(|programs, hosts| {
            programs.runtime.deliver(hosts, slot, Input::Intent(member, status));
        });
    }

    /// Passes a user event to a slot's program, if another program sent it.
    pub(super) fn pass_user_event(&mut self, slot: Slot, body: MessageBodyId) {
        if let Some(&(name, sender)) = self.script.announcements.get(&body) {
            self.with_programs(|programs, hosts| {
                programs.runtime.deliver(hosts, slot, Input::UserEvent(name, sender));
            });
        }
    }

    /// Ends the WAN pool and the programs, and adds their results to the LAN pool's.
    pub(super) fn finish_programs(&mut self) {
        self.with_programs(|programs, _| programs.note_end());
        let wan = self.wan.take().map(|wan| Programs::wan_outcome(self.plan, wan.into_outcome()));
        if let Some(wan) = &wan {
            let is_split = |p: &Problem| p.metric == SPLIT_CHECK.name && p.until.is_none();
            self.lan.kernel.metrics.is_incomplete |= wan.problems.iter().any(is_split);
            let words: Vec<u64> = wan.digest.bytes().map(u64::from).collect();
            self.lan.kernel.record_effect(Slot(0), EffectKind::Program, 0, hash_words(&words));
        }
        let measures = self.programs.take().map(|programs| programs.into_measures(wan));
        self.lan.kernel.metrics.delegates.programs = measures;
    }
}
