//! The application's implementation of memberlist's `Delegate` and `EventDelegate`.

use wavetank_protocol::{
    formulas,
    member::{AddressId, MemberId},
    message::{Message, Packet, Purpose},
    queue::Budget,
    swim::{
        DelegateBudget, Event, Includes, JoinInitiator, Outbox, StreamAction, UserState, World,
    },
    time::Time,
};

use super::{
    App, AppOutbox, Entry, Event as AppEvent, Kind, Shared, StateLen,
    alertmanager::{SILENCES, log_gc_cutoff},
    shared, transport,
};

/// Returns the application part of the data shared by all delegates. [`shared`] is the mutable
/// version.
pub(super) fn shared_ref<D: Includes<Shared>>(data: &D) -> &Shared {
    data.part()
}

/// The application acting as its memberlist node's delegate for one call. It wraps the simulation's
/// outbox and intercepts the node's output.
#[derive(Debug)]
pub struct AppDelegate<'a, O> {
    /// The simulation's outbox, which carries out the node's actions.
    pub(super) inner: &'a mut O,
    pub(super) app: &'a mut App,
    pub(super) config: &'a super::Config,
    /// `RetransmitMult` of the application's queues.
    pub(super) broadcast_mult: u32,
    /// Whether memberlist's `queue_id_reset` quirk is enabled.
    pub(super) id_reset: bool,
    /// Whether gossip and push/pull targets are chosen by zone ([`super::Zones::routes_by_zone`]).
    pub(super) routes_by_zone: bool,
    pub(super) now: Time,
}

impl<O: AppOutbox> AppDelegate<'_, O> {
    /// Sends a packet over a new TCP connection, or drops it if no writer becomes available.
    fn send_over_connection(&mut self, to: AddressId, packet: Packet<'_>) {
        let ring = &mut self.app.ring;
        let Some(wait) = ring.writers.acquire(self.now, self.config) else {
            return self.inner.emit_app(AppEvent::PacketDropped);
        };
        let timeout = wait + transport::dial_timeout(self.config);
        let dialled = self.inner.dial_for_packet(wait, to);
        let (Ok(after) | Err(after)) = dialled;
        ring.writers.occupy(self.now + after.min(timeout));
        if dialled.is_ok() && after <= timeout {
            let len = packet.len + transport::FRAMING;
            self.inner.send_connected(after, to, Packet { len, ..packet });
        }
    }
}

impl<O: AppOutbox> Outbox for AppDelegate<'_, O> {
    type SharedData = O::SharedData;

    #[inline]
    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        if self.config.kind == Kind::Ring && packet.purpose == Purpose::Gossip {
            return self.send_over_connection(to, packet);
        }
        self.inner.send(to, packet);
    }

    #[inline]
    fn try_begin_gossip(&mut self) -> bool {
        self.config.kind != Kind::Ring || self.app.ring.writers.begin_round(self.now)
    }

    #[inline]
    fn may_select(&self, shared: &O::SharedData, member: MemberId) -> bool {
        !self.routes_by_zone || shared_ref(shared).zones.may_select(self.app.me, member)
    }

    fn preferred_members(&self, shared: &O::SharedData, out: &mut Vec<MemberId>) {
        if self.routes_by_zone && self.config.bridge {
            out.extend(shared_ref(shared).zones.bridges_elsewhere(self.app.me));
        }
    }

    #[inline]
    fn push_pull_nodes(&self) -> u32 {
        1 + u32::from(self.config.zone_aware && self.config.bridge)
    }

    #[inline]
    fn stream_action(&mut self, action: StreamAction) {
        self.inner.stream_action(action);
    }

    #[inline]
    fn emit(&mut self, event: Event) {
        match event {
            Event::UserMessage { message_id } => {
                self.app.received.push(message_id);
                return;
            }
            Event::StateChanged { .. } | Event::Merged { .. } => self.app.swim_events.push(event),
            Event::Joined { by: JoinInitiator::Reconnect | JoinInitiator::Rejoin, .. } => {
                self.app.swim_events.push(event);
                return;
            }
            Event::Joined { .. } if matches!(self.config.kind, Kind::Ring | Kind::Alertmanager) => {
                self.app.swim_events.push(event);
            }
            _ => {}
        }
        self.inner.emit(event);
    }

    #[inline]
    fn can_send(&self) -> bool {
        self.inner.can_send()
    }

    #[inline]
    fn has_broadcasts(&self) -> bool {
        self.app.has_broadcasts()
    }

    /// Takes the node's own messages first. If rebroadcasts have a separate queue, they fill the
    /// remaining space.
    fn get_broadcasts(&mut self, room: DelegateBudget, out: &mut Vec<Message>) {
        let transmit_limit = formulas::retransmit_limit(self.broadcast_mult, self.app.members);
        let mut used = 0;
        for queue in &mut self.app.queues {
            let limit = room.limit.saturating_sub(used);
            let budget = Budget { overhead: room.overhead, limit, transmit_limit };
            used += queue.fill(budget, self.id_reset, |message| out.push(message));
        }
        self.app.timers_dirty = true;
    }

    fn local_state(
        &mut self,
        world: &mut World<O::SharedData>,
    ) -> Option<UserState<O::SharedData>> {
        if !self.config.exchange_all {
            return None;
        }
        if self.config.kind == Kind::NetworkDb {
            let id = shared(&mut world.delegates).states.add(self.app.networkdb.attachments());
            let len = shared(&mut world.delegates).states.entries(id).iter().map(|e| e.len).sum();
            let len = StateLen { len, is_random: false };
            return Some(<O::SharedData as Includes<Shared>>::wrap_state(UserState { id, len }));
        }
        let Shared { keys, states, .. } = shared(&mut world.delegates);
        let gc_cutoff = match self.config.kind {
            Kind::Alertmanager => log_gc_cutoff(self.config, self.app.started, self.now),
            _ => Time::ZERO,
        };
        let is_kept = |entry: &&Entry| {
            Time(entry.version) > gc_cutoff
                || entry.version > 0 && keys[entry.key as usize].channel == SILENCES
        };
        let entries = self.app.store.iter().filter(is_kept);
        let bytes = entries.clone().map(|entry| entry.len).sum::<u32>();
        let len = match self.config.kind {
            Kind::UserProgram | Kind::Ring | Kind::NetworkDb => {
                StateLen { len: bytes, is_random: true }
            }
            Kind::Alertmanager => {
                StateLen { len: bytes + super::alertmanager::STATE_FRAMING, is_random: false }
            }
        };
        let id = states.add(entries.copied());
        Some(<O::SharedData as Includes<Shared>>::wrap_state(UserState { id, len }))
    }
}
