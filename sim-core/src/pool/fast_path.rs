//! Event loop optimizations. None of them changes the digest. `ReferenceModes` disables the timeout
//! FIFO and the idle probe loops, and a packet watcher disables every shortcut that bypasses the
//! node.
//!
//! The event loop uses this module to get the next event ([`Pool::next_event`]), to handle a
//! UDP packet without calling its node ([`Pool::try_shortcut`]), and to schedule each node's
//! next wakeup ([`Pool::schedule_wake`]). The optimizations are:
//!
//! - A FIFO that keeps probe timeouts out of the main queue, since nearly all pings are acked
//!   before they time out.
//! - Prefetching the memory that upcoming events will read.
//! - Handling idle nodes' probe loops and redundant gossip without calling the node (`idle`).

use wavetank_protocol::{
    NEVER, Time,
    prefetch::prefetch,
    swim::{IdleProbe, Node},
};

use super::{
    Pool, WAKE,
    addresses::Endpoint,
    block_of,
    outbox::{CONNECTION, Kernel},
    packet,
};
use crate::{
    Slot,
    arena::Block,
    queue::{Class, Event},
};

/// How many events ahead to prefetch the memory that an event will read.
const PREFETCH_DISTANCE: usize = 12;
/// How many events ahead to prefetch an event's host.
const SLOT_PREFETCH_DISTANCE: usize = 28;
/// How many events ahead to prefetch a node's record of a suspected member.
const RECORD_PREFETCH_DISTANCE: usize = 5;
/// Number of hosts that fit in the CPU cache.
const MAX_CACHED_HOSTS: usize = 2000;
/// Average number of queued broadcasts per node above which queues count as long.
const LONG_QUEUE: u64 = 8;

impl Pool<'_> {
    /// Pops the next event before `until` from the queue or the probe timeout FIFO.
    #[inline]
    pub(super) fn next_event(&mut self, until: Time) -> Option<Event> {
        loop {
            let next_timeout =
                self.kernel.timeout_fifo.front().copied().filter(|timeout| timeout.0 < until);
            let (end, class) =
                next_timeout.map_or((until, Class::Script), |timeout| (timeout.0, Class::Timer));
            if let Some(event) = self.kernel.queue.pop_before(end, class) {
                debug_assert!(event.time >= self.kernel.now, "popped key went backwards");
                self.prefetch_upcoming(event);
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

    /// Tries to handle a UDP packet without calling its node. On success, frees the packet's block
    /// and returns `true`.
    #[inline]
    pub(super) fn try_shortcut(&mut self, slot: Slot, block: Block) -> bool {
        self.kernel.hosts[slot.index()].hot.idle && self.handle_idle_packet(slot, block)
            || self.consume_redundant_gossip(slot, block)
    }

    /// Schedules the next wakeup for a node and its delegate, unless an earlier one is already
    /// scheduled.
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
        // A wakeup in the FIFO is an ack timeout. If the next wakeup is later, the probe was acked.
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

    /// Prefetches the data that upcoming events will read: first their hosts, then the data that
    /// the hosts point to.
    #[inline]
    fn prefetch_upcoming(&self, current: Event) {
        let queue = &self.kernel.queue;
        if queue.has_just_opened_window() && self.nodes.len() > MAX_CACHED_HOSTS {
            for event in (0..SLOT_PREFETCH_DISTANCE).map_while(|ahead| queue.upcoming(ahead)) {
                self.prefetch_host(event);
            }
        }
        if self.kernel.metrics.levels.queued() > 0 {
            if self.has_long_queues() {
                return self.prefetch_for_long_queues(current);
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
            // Nearly all packets are pings, acks or redundant gossip, which do not need the node.
            let words = self.kernel.arena.get(block_of(payload));
            if self.needs_node(slot, words) {
                self.prefetch_node(slot);
                self.kernel.metrics.levels.prefetch(slot);
            }
            if packet::first_accusation(words).is_some() {
                // Most suspect messages are repeats, but only the node's record can confirm that.
                Node::prefetch_for_accusation(&self.nodes, slot.index());
            }
        } else {
            self.prefetch_node(slot);
        }
    }

    /// Returns whether the average broadcast queue is long.
    #[inline]
    pub(super) fn has_long_queues(&self) -> bool {
        self.kernel.metrics.levels.queued() > LONG_QUEUE * self.nodes.len() as u64
    }

    /// Prefetches the whole node two events ahead. With long queues, each event reads much of its
    /// node and takes longer than a memory fetch.
    #[inline(never)]
    fn prefetch_for_long_queues(&self, current: Event) {
        if self.may_change_members(current) {
            self.prefetch_delegate_pointees(slot_of(current));
        }
        // No earlier event has prefetched for the first events of a window.
        let skipped = usize::from(!self.kernel.queue.has_just_opened_window());
        for event in self.kernel.queue.lookahead::<2>().into_iter().skip(skipped).flatten() {
            let slot = slot_of(event);
            prefetch(&self.nodes, slot.index(), usize::MAX);
            prefetch(&self.kernel.hosts, slot.index(), usize::MAX);
            prefetch(&self.delegates, slot.index(), 1);
            self.kernel.metrics.levels.prefetch(slot);
            self.views.prefetch(slot);
        }
    }

    /// Prefetches the data that the next event's node points to. This runs in the middle of the
    /// current event, because the CPU would drop some of a single, longer burst of prefetches.
    #[inline(never)]
    pub(super) fn prefetch_next_pointees(&self) {
        let [Some(event)] = self.kernel.queue.lookahead() else { return };
        let Some(Some(node)) = self.nodes.get(slot_of(event).index()) else { return };
        node.prefetch_pointees();
        let lines = if self.may_change_members(event) { usize::MAX } else { 1 };
        self.prefetch_delegate(slot_of(event), lines);
        if event.class == Class::Arrival && event.payload & CONNECTION == 0 {
            self.kernel.arena.prefetch(block_of(event.payload));
        }
    }

    /// Predicts whether an event changes its node's view.
    #[inline]
    fn may_change_members(&self, event: Event) -> bool {
        let node = self.nodes.get(slot_of(event).index()).and_then(Option::as_ref);
        node.is_some_and(|node| event.class == Class::Arrival || node.may_expire_by(event.time))
    }

    /// Prefetches the record of the member suspected in an upcoming packet.
    #[inline]
    fn prefetch_accused(&self) {
        if let Some((Class::Arrival, payload)) =
            self.kernel.queue.upcoming(RECORD_PREFETCH_DISTANCE)
            && payload & CONNECTION == 0
            && let Some(state) = packet::first_accusation(self.kernel.arena.get(block_of(payload)))
            && let Some(Some(node)) = self.nodes.get(Endpoint::from_payload(payload).slot().index())
        {
            node.prefetch_record(self.world.interner.state(state).member);
        }
    }

    /// Prefetches the data needed to decide whether an event needs its node.
    #[inline]
    fn prefetch_host(&self, (class, payload): (Class, u64)) {
        let slot = Endpoint::from_payload(payload).slot();
        prefetch(&self.kernel.hosts, slot.index(), 1);
        if class == Class::Arrival {
            self.kernel.arena.prefetch(block_of(payload));
            self.views.prefetch(slot);
        }
    }

    /// Prefetches a slot's host, node and delegate.
    fn prefetch_node(&self, slot: Slot) {
        prefetch(&self.kernel.hosts[slot.index()..], 0, 2);
        Node::prefetch(&self.nodes, slot.index());
        self.prefetch_delegate(slot, 4);
    }
}

/// Returns the slot that a timer or an arrival is for.
#[inline]
fn slot_of(event: Event) -> Slot {
    Endpoint::from_payload(event.payload).slot()
}

impl Kernel {
    /// Appends a probe timeout to the FIFO. Returns `false` if the FIFO is disabled
    /// (`ReferenceModes::plain_queue`) or already contains a later timeout.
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
