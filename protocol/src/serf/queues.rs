//! Serf's three broadcast queues (`serf/serf.go: broadcast, checkQueueDepth`,
//! `serf/delegate.go: GetBroadcasts`; serf 6).
//!
//! Each one is a memberlist broadcast queue, bugs included. The retransmit limit depends on the
//! number of members in Serf's table, regardless of status. Queue depths are checked every
//! `queue_check_interval`, but the model skips checks that would find nothing.

use super::{Config, event::QueueName};
use crate::{
    message::Message,
    prefetch::prefetch_all,
    queue::{BroadcastName, BroadcastQueue, Budget, Notify},
    swim::DelegateBudget,
    time::{NEVER, Time, next_tick},
};

/// The broadcast queues of one node.
///
/// The `id_reset` parameter of the methods enables the `queue_id_reset` quirk: a queue's ID counter
/// restarts when the queue becomes empty, so one message can replace another.
#[derive(Clone, Debug, Default)]
pub struct Queues {
    /// Number of messages in all queues.
    total: u32,
    /// Time of the next depth check, or `NEVER` while a check would find nothing.
    check_at: Time,
    /// Time of the first check. Later checks are a whole number of intervals after it.
    first_check: Time,
    /// Boxed, so that the fields above share a cache line with others that every event reads.
    by_name: Box<[BroadcastQueue; 3]>,
}

impl Queues {
    /// Creates empty queues whose depth checks start at `first_check`.
    pub fn new(first_check: Time) -> Self {
        Self { check_at: NEVER, first_check, ..Self::default() }
    }

    /// Returns whether all queues are empty.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.total == 0
    }

    /// Returns the number of messages in a queue.
    pub fn depth(&self, queue: QueueName) -> u32 {
        self.by_name[queue as usize].len()
    }

    /// Returns a queue, for tests and traces.
    pub fn queue(&self, queue: QueueName) -> &BroadcastQueue {
        &self.by_name[queue as usize]
    }

    /// Prefetches the queues.
    #[inline]
    pub fn prefetch(&self) {
        prefetch_all(&*self.by_name);
    }

    /// Returns the time of the next depth check.
    #[inline]
    pub fn deadline(&self) -> Time {
        self.check_at
    }

    /// Queues a message of `len` bytes. Serf messages never invalidate each other.
    pub fn push(
        &mut self,
        queue: QueueName,
        message_id: u32,
        len: u32,
        notify: Notify,
        id_reset: bool,
    ) {
        let queue = &mut self.by_name[queue as usize];
        queue.push(BroadcastName::Unique, Message::user(message_id), len, notify, id_reset);
        self.total = self.by_name.iter().map(BroadcastQueue::len).sum();
    }

    /// Schedules the first check after `after` if a queue is deep enough to trigger a warning or be
    /// pruned.
    pub fn arm(&mut self, after: Time, config: &Config) {
        let interval = config.queue_check_interval;
        if self.check_at != NEVER || self.total == 0 || interval == 0 {
            return;
        }
        let least_limit = Self::max_depth(config, 0);
        let threshold = config.queue_depth_warning.min(least_limit.saturating_add(1)).max(1);
        if self.by_name.iter().any(|queue| queue.len() >= threshold) {
            self.check_at = next_tick(self.first_check, interval, after);
        }
    }

    /// Fills the free space in a packet with intents, then queries, then user events (serf 6.3).
    /// Each message is sent `transmit_limit` times.
    pub fn fill(
        &mut self,
        room: &DelegateBudget,
        transmit_limit: u32,
        id_reset: bool,
        out: &mut Vec<Message>,
    ) {
        let mut used = 0;
        for queue in self.by_name.iter_mut() {
            if queue.is_empty() {
                continue;
            }
            let limit = room.limit.saturating_sub(used);
            let budget = Budget { overhead: room.overhead, limit, transmit_limit };
            used += queue.fill(budget, id_reset, |message| out.push(message));
        }
        self.total = self.by_name.iter().map(BroadcastQueue::len).sum();
    }

    /// Removes and returns the ID of a waiting application call ([`Notify::Call`]) whose message
    /// has reached the retransmit limit or was dropped.
    #[inline]
    pub fn take_finished_call(&mut self) -> Option<u32> {
        self.by_name.iter_mut().find_map(BroadcastQueue::take_finished_call)
    }

    /// Returns whether [`Self::take_finished_call`] would return a call.
    pub fn has_finished_call(&self) -> bool {
        self.by_name.iter().any(BroadcastQueue::has_finished_call)
    }

    /// Returns the number of silently replaced messages in each queue, and resets the counts.
    pub fn take_replaced(&mut self) -> [u32; 3] {
        self.by_name.each_mut().map(BroadcastQueue::take_replaced)
    }

    /// Drops the most transmitted messages until no queue is deeper than `limit`.
    pub fn prune(&mut self, limit: u32) {
        self.by_name.iter_mut().for_each(|queue| _ = queue.prune(limit, false));
        self.total = self.by_name.iter().map(BroadcastQueue::len).sum();
    }

    /// Returns the depth above which a queue is pruned (`getQueueMax`).
    pub fn max_depth(config: &Config, members: u32) -> u32 {
        match config.min_queue_depth {
            0 => config.max_queue_depth,
            min_depth => min_depth.max(members.saturating_mul(2)),
        }
    }

    /// Checks all queue depths (`checkQueueDepth`; serf 6.4).
    ///
    /// A queue deeper than [`Self::max_depth`] drops its most transmitted messages. For each queue
    /// that is too deep, calls `warn` with the name, the depth and, if the queue was pruned, the
    /// limit and the number of dropped messages.
    pub fn check(
        &mut self,
        now: Time,
        config: &Config,
        members: u32,
        id_reset: bool,
        mut warn: impl FnMut(QueueName, u32, Option<(u32, u32)>),
    ) {
        self.check_at = NEVER;
        let limit = Self::max_depth(config, members);
        for name in QueueName::ALL {
            let queue = &mut self.by_name[name as usize];
            let depth = queue.len();
            let pruned = (depth > limit).then(|| (limit, queue.prune(limit, id_reset)));
            if depth >= config.queue_depth_warning || pruned.is_some() {
                warn(name, depth, pruned);
            }
        }
        self.total = self.by_name.iter().map(BroadcastQueue::len).sum();
        self.arm(now, config);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn fill(queues: &mut Queues, limit: u32, transmits: u32) -> Vec<u32> {
        let mut out = Vec::new();
        let room = DelegateBudget { overhead: 3, limit };
        queues.fill(&room, transmits, true, &mut out);
        out.iter().map(|m| m.state_id().0).collect()
    }

    /// Checks which messages go into each packet (serf 6.2). Each message's ID is its length.
    #[test]
    fn packets_are_filled_in_the_same_way_as_in_go() {
        let mut queues = Queues::new(Time::ZERO);
        for len in [600, 400, 900, 1396] {
            queues.push(QueueName::Event, len, len, Notify::Call(len), true);
        }
        let expected: [&[u32]; 9] = [
            &[900, 400],
            &[600, 400],
            &[900, 400],
            &[600, 400],
            &[900],
            &[600],
            &[900],
            &[600],
            &[],
        ];
        let mut finished = Vec::new();
        for (call, messages) in expected.iter().enumerate() {
            assert_eq!(fill(&mut queues, 1398, 4), *messages, "call {call}");
            while let Some(done) = queues.take_finished_call() {
                finished.push((call, done));
            }
        }
        assert_eq!(finished, [(3, 400), (6, 900), (7, 600)]);
        assert_eq!(queues.depth(QueueName::Event), 1, "a message that never fits must stay queued");
    }

    #[test]
    fn intents_go_first_then_queries_then_events() {
        let mut queues = Queues::new(Time::ZERO);
        for (name, message_id) in
            [(QueueName::Event, 1), (QueueName::Query, 2), (QueueName::Intent, 3)]
        {
            queues.push(name, message_id, 40, Notify::None, true);
        }
        assert_eq!(fill(&mut queues, 100, 4), [3, 2]);
    }

    /// If a packet has room for only one of two messages of equal length, one of them is lost
    /// (memberlist B1, serf S30).
    #[test]
    fn surprise_30_a_new_message_replaces_one_of_equal_length() {
        for (id_reset, left) in [(true, 1), (false, 2)] {
            let mut queues = Queues::new(Time::ZERO);
            let fill = |queues: &mut Queues, limit| {
                let mut out = Vec::new();
                let room = DelegateBudget { overhead: 3, limit };
                queues.fill(&room, 8, id_reset, &mut out);
            };
            queues.push(QueueName::Intent, 1, 30, Notify::Call(1), id_reset);
            fill(&mut queues, 50);
            queues.push(QueueName::Intent, 2, 30, Notify::None, id_reset);
            fill(&mut queues, 50);
            assert_eq!(queues.depth(QueueName::Intent), left);
            assert_eq!(
                queues.take_finished_call(),
                None,
                "a call that waits for the replaced message must not be notified"
            );
        }
    }

    /// The limit is enforced only every 30s. The most transmitted messages are dropped first, and
    /// calls that wait for them succeed (serf S16).
    #[test]
    fn surprise_16_the_queue_limit_is_enforced_only_at_periodic_checks() {
        let config = Config { max_queue_depth: 130, ..Config::agent() };
        let mut queues = Queues::new(Time(30));
        for message_id in 0..127 {
            queues.push(QueueName::Intent, message_id, 20, Notify::Call(message_id), true);
        }
        queues.arm(Time(1), &config);
        assert_eq!(queues.deadline(), NEVER, "a short queue needs no check");
        for message_id in 127..200 {
            let len = 20 + message_id;
            queues.push(QueueName::Intent, message_id, len, Notify::Call(message_id), true);
        }
        queues.arm(Time(1), &config);
        assert_eq!(queues.deadline(), Time(30));
        let mut found = Vec::new();
        queues.check(Time(30), &config, 3, true, |name, depth, pruned| {
            found.push((name, depth, pruned));
        });
        let pruned = Some((130, 70));
        assert_eq!(found, [(QueueName::Intent, 200, pruned)]);
        let mut released = Vec::new();
        while let Some(call) = queues.take_finished_call() {
            released.push(call);
        }
        released.sort_unstable();
        assert_eq!(
            released,
            (0..70).collect::<Vec<_>>(),
            "the shortest and oldest messages must be dropped first"
        );
        // With `min_queue_depth`, the limit scales with the number of members.
        let config = Config { min_queue_depth: 10, ..config };
        queues.check(Time(60), &config, 50, true, |name, depth, pruned| {
            found.push((name, depth, pruned));
        });
        assert_eq!(found[1].2, Some((100, 30)));
    }
}
