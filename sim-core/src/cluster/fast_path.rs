//! Optimisations of the event loop. The history is the same without them: `ReferenceModes` switches
//! off the FIFO and the probe loops, and a watcher of packets all that is handled without the node.
//!
//! The event loop takes the next event from here ([`Simulation::next_event`]), offers each datagram
//! to be handled without its node ([`Simulation::try_shortcut`]), and has each node's next wake
//! scheduled ([`Simulation::schedule_wake`]). Behind these are:
//!
//! - a FIFO of probe time-outs beside the queue, since nearly all pings are answered before;
//! - prefetching of the memory that the next events will read;
//! - the probe loops of idle nodes, and gossip that is known already, both handled without the node
//!   (`idle`).

use wavetank_protocol::{
    NEVER, Time,
    prefetch::prefetch,
    swim::{IdleProbe, Node},
};

use super::{
    Simulation, WAKE,
    addresses::Endpoint,
    block_of,
    outbox::{CONNECTION, Kernel},
    packet,
};
use crate::{
    Slot,
    arena::Block,
    queue::{Class, Event},
    watch::Watch,
};

/// How many events ahead the memory that an event will read is prefetched.
const PREFETCH_DISTANCE: usize = 12;
/// How many events ahead the host of its slot is prefetched.
const SLOT_PREFETCH_DISTANCE: usize = 28;
/// How many events ahead a node's record of an accused member is prefetched.
const RECORD_PREFETCH_DISTANCE: usize = 5;
/// So many hosts stay in the processor's cache.
const MAX_CACHED_HOSTS: usize = 2000;
/// Queues are long if they hold more broadcasts than this on average.
const LONG_QUEUE: u64 = 8;

impl<W: Watch> Simulation<'_, W> {
    /// Takes the next event before a time from the queue or the FIFO of probe time-outs.
    #[inline]
    pub(super) fn next_event(&mut self, until: Time) -> Option<Event> {
        loop {
            let next_timeout =
                self.kernel.timeout_fifo.front().copied().filter(|timeout| timeout.0 < until);
            let (end, class) =
                next_timeout.map_or((until, Class::Script), |timeout| (timeout.0, Class::Timer));
            if let Some(event) = self.kernel.queue.pop_before(end, class) {
                debug_assert!(event.time >= self.kernel.now, "popped key went backwards");
                self.prefetch_upcoming();
                return Some(event);
            }
            let (time, slot) = next_timeout?;
            self.kernel.timeout_fifo.pop_front();
            if let Some(&(_, slot)) = self.kernel.timeout_fifo.get(SLOT_PREFETCH_DISTANCE) {
                prefetch(&self.kernel.hosts, slot.index(), 1);
            }
            let host = &self.kernel.hosts[slot.index()];
            let is_due = if host.hot.idle {
                let IdleProbe { next_tick, next_other_timer, .. } = host.hot.probe;
                host.hot.awaiting_ack || next_tick.min(next_other_timer) <= time
            } else {
                host.hot.in_timeout_fifo && host.scheduled_wake == time
            };
            if is_due {
                let payload = u64::from(slot) << 32 | WAKE;
                return Some(Event { time, class: Class::Timer, payload });
            }
        }
    }

    /// Handles a datagram without its node, if that is possible; its block is freed then.
    #[inline]
    pub(super) fn try_shortcut(&mut self, slot: Slot, block: Block) -> bool {
        self.kernel.hosts[slot.index()].hot.idle && self.handle_idle_packet(slot, block)
            || self.consume_redundant_gossip(slot, block)
    }

    /// Schedules the next wake of a node and its delegate, unless an earlier one is scheduled.
    #[inline]
    pub(super) fn schedule_wake(&mut self, slot: Slot) {
        let i = slot.index();
        let Some(node) = &self.nodes[i] else { return };
        let own = node.next_wake();
        let wake = own.min(self.delegate_wake(slot));
        if wake == NEVER {
            return;
        }
        let host = &self.kernel.hosts[i];
        let at = if host.is_slow_or_drifting() { self.kernel.true_time(slot, wake) } else { wake };
        let host = &mut self.kernel.hosts[i];
        // The wake in the FIFO is for a missing ack. If the next wake is later, the probe has been
        // answered.
        if at < host.scheduled_wake || host.hot.in_timeout_fifo && at > host.scheduled_wake {
            host.scheduled_wake = at;
            let in_fifo = wake == own
                && node.next_wake_is_ack_timeout()
                && self.kernel.push_timeout(slot, at);
            self.kernel.hosts[i].hot.in_timeout_fifo = in_fifo;
            if !in_fifo {
                self.kernel.push_timer(slot, at, WAKE);
            }
        }
    }

    /// Prefetches what later events will read: first their hosts, and once these are there what
    /// they point to.
    #[inline]
    fn prefetch_upcoming(&self) {
        let queue = &self.kernel.queue;
        if queue.has_just_opened_window() && self.nodes.len() > MAX_CACHED_HOSTS {
            for event in (0..SLOT_PREFETCH_DISTANCE).map_while(|ahead| queue.upcoming(ahead)) {
                self.prefetch_host(event);
            }
        }
        let queued = self.kernel.metrics.levels.queued();
        if queued > 0 {
            if queued > LONG_QUEUE * self.nodes.len() as u64 {
                return self.prefetch_for_long_queues();
            }
            self.prefetch_accused();
        }
        if let Some(event) = queue.upcoming(SLOT_PREFETCH_DISTANCE) {
            self.prefetch_host(event);
        }
        let Some((class, payload)) = queue.upcoming(PREFETCH_DISTANCE) else { return };
        let slot = Endpoint::from_payload(payload).slot();
        let Some(host) = self.kernel.hosts.get(slot.index()) else { return };
        if host.hot.idle && class == Class::Timer {
            self.views.prefetch_member(host.hot.probe_target);
        } else if class == Class::Arrival && payload & CONNECTION == 0 {
            // Nearly all datagrams are pings, acks or gossip that is known already, and these do
            // not need the node.
            let words = self.kernel.arena.get(block_of(payload));
            if self.needs_node(slot, words) {
                self.prefetch_node(slot);
                self.kernel.metrics.levels.prefetch(slot);
            }
            if packet::first_accusation(words).is_some() {
                // Most accusations are repeated ones, which only the node's record tells.
                Node::prefetch_for_accusation(&self.nodes, slot.index());
            }
        } else {
            self.prefetch_node(slot);
        }
    }

    /// Where queues are long, each event reads much of its node and takes longer than memory does
    /// to answer. So the whole node is prefetched two events ahead, and what it points to one.
    #[inline(never)]
    fn prefetch_for_long_queues(&self) {
        let queue = &self.kernel.queue;
        let slot_of = |payload| Endpoint::from_payload(payload).slot();
        let first = (0..2).filter(|_| queue.has_just_opened_window());
        let first = first.filter_map(|ahead| Some(queue.upcoming(ahead)?.1));
        for slot in first.chain(queue.coming_soon(1)).map(slot_of) {
            prefetch(&self.kernel.hosts, slot.index(), usize::MAX);
            prefetch(&self.nodes, slot.index(), usize::MAX);
            self.kernel.metrics.levels.prefetch(slot);
            self.views.prefetch(slot);
        }
        for slot in queue.coming_soon(0).map(slot_of) {
            if let Some(Some(node)) = self.nodes.get(slot.index()) {
                node.prefetch_pointees();
            }
        }
    }

    /// Prefetches the record of the member that an upcoming packet accuses.
    #[inline]
    fn prefetch_accused(&self) {
        if let Some((Class::Arrival, payload)) =
            self.kernel.queue.upcoming(RECORD_PREFETCH_DISTANCE)
            && payload & CONNECTION == 0
            && let Some(belief) = packet::first_accusation(self.kernel.arena.get(block_of(payload)))
            && let Some(Some(node)) = self.nodes.get(Endpoint::from_payload(payload).slot().index())
        {
            node.prefetch_record(self.world.interner.belief(belief).member);
        }
    }

    /// Prefetches what is needed to tell whether an event needs its node.
    #[inline]
    fn prefetch_host(&self, (class, payload): (Class, u64)) {
        let slot = Endpoint::from_payload(payload).slot();
        prefetch(&self.kernel.hosts, slot.index(), 1);
        if class == Class::Arrival {
            self.kernel.arena.prefetch(block_of(payload));
            self.views.prefetch(slot);
        }
    }

    /// Prefetches the host, the node and the delegate of a slot.
    fn prefetch_node(&self, slot: Slot) {
        prefetch(&self.kernel.hosts[slot.index()..], 0, 2);
        Node::prefetch(&self.nodes, slot.index());
        self.prefetch_delegate(slot);
    }
}

impl Kernel {
    /// Adds the time-out of a probe to the FIFO. Returns false if there is no FIFO
    /// (`ReferenceModes::plain_queue`), or if a later time-out is in it already.
    #[inline]
    pub(super) fn push_timeout(&mut self, slot: Slot, at: Time) -> bool {
        let fits =
            self.has_timeout_fifo && self.timeout_fifo.back().is_none_or(|last| last.0 <= at);
        if fits {
            self.timeout_fifo.push_back((at, slot));
        }
        fits
    }
}
