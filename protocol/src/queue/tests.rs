use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use super::*;
use crate::{
    member::MemberStateId,
    rng::{Rng, RngKeys},
};

fn suspect(member: u32, from: u32) -> (BroadcastName, Message) {
    (
        BroadcastName::Member(MemberId(member)),
        Message::suspect(MemberStateId(member), MemberId(from)),
    )
}

fn push(queue: &mut BroadcastQueue, (name, message): (BroadcastName, Message), len: u32) {
    queue.push(name, message, len, Notify::None, true);
}

fn fill(queue: &mut BroadcastQueue, limit: u32, transmit_limit: u32) -> Vec<Message> {
    let mut out = Vec::new();
    let budget = Budget { overhead: 2, limit, transmit_limit };
    queue.fill(budget, true, |message| out.push(message));
    out
}

#[test]
fn broadcasts_are_ordered_by_fewest_transmits_then_longest_then_newest() {
    let mut queue = BroadcastQueue::default();
    for (member, len) in [(1, 2), (2, 999), (3, 2), (4, 50)] {
        push(&mut queue, suspect(member, 9), len);
    }
    let order: Vec<_> = queue.items().map(|(_, i)| i.message.state_id().0).collect();
    assert_eq!(order, [2, 4, 3, 1]);
    // A broadcast that does not fit does not block the others.
    let sent: Vec<_> = fill(&mut queue, 58, 4).iter().map(|m| m.state_id().0).collect();
    assert_eq!(sent, [4, 3]);
    let order: Vec<_> = queue.items().map(|(t, i)| (t, i.message.state_id().0)).collect();
    assert_eq!(order, [(0, 2), (0, 1), (1, 4), (1, 3)]);
}

#[test]
fn broadcasts_above_64_kib_count_at_their_full_length() {
    let mut queue = BroadcastQueue::default();
    push(&mut queue, suspect(1, 9), 100_000);
    push(&mut queue, suspect(2, 9), 70_000);
    assert_eq!(fill(&mut queue, 150_000, 4), [suspect(1, 9).1]);
}

#[test]
fn a_broadcast_is_sent_exactly_up_to_the_transmit_limit() {
    let mut queue = BroadcastQueue::default();
    push(&mut queue, suspect(1, 9), 31);
    let sent = (0..10).map(|_| fill(&mut queue, 1398, 8).len()).sum::<usize>();
    assert_eq!((sent, queue.len()), (8, 0));
}

#[test]
fn a_new_broadcast_invalidates_an_older_one_with_the_same_name() {
    let mut queue = BroadcastQueue::default();
    push(&mut queue, suspect(1, 8), 31);
    push(&mut queue, suspect(2, 8), 31);
    push(&mut queue, suspect(1, 9), 31);
    let froms: Vec<_> =
        queue.items().map(|(_, i)| (i.message.state_id().0, i.message.from().0)).collect();
    assert_eq!(froms, [(1, 9), (2, 8)]);
}

#[test]
fn a_broadcast_is_removed_from_a_long_queue_once() {
    let mut queue = BroadcastQueue::default();
    (0..200).for_each(|member| push(&mut queue, suspect(member, 9), 31));
    for _ in 0..2 {
        queue.remove(BroadcastName::Member(MemberId(7)), true);
        assert_eq!((queue.len(), queue.items().count()), (199, 199));
    }
    push(&mut queue, suspect(7, 9), 31);
    assert_eq!((queue.len(), queue.items().count()), (200, 200));
}

#[test]
fn b1_an_id_counter_reset_lets_a_broadcast_replace_an_unrelated_one() {
    let mut queue = BroadcastQueue::default();
    push(&mut queue, suspect(1, 8), 31);
    push(&mut queue, suspect(1, 9), 31); // ID 2, and the counter resets to 0
    push(&mut queue, suspect(2, 9), 31); // ID 1
    push(&mut queue, suspect(3, 9), 31); // ID 2, which replaces the broadcast about member 1
    let left: Vec<_> = queue.items().map(|(_, i)| i.message.state_id().0).collect();
    assert_eq!(left, [3, 2]);
    assert_eq!(queue.take_replaced(), 1);
    // The stale name deletes the other item by its key.
    push(&mut queue, suspect(1, 7), 31);
    let left: Vec<_> = queue.items().map(|(_, i)| i.message.state_id().0).collect();
    assert_eq!(left, [1, 2]);
}

#[test]
fn b1_a_sent_broadcast_is_replaced_when_another_reaches_its_transmit_count() {
    let mut queue = BroadcastQueue::default();
    push(&mut queue, suspect(1, 8), 31);
    fill(&mut queue, 1398, 8); // only item: ID 1, one transmit, and the counter resets to 0
    push(&mut queue, suspect(2, 8), 31); // ID 1
    fill(&mut queue, 33, 8); // only the unsent broadcast fits
    let left: Vec<_> = queue.items().map(|(t, i)| (t, i.message.state_id().0)).collect();
    assert_eq!(left, [(1, 2)]);
}

#[test]
fn no_broadcast_is_lost_without_the_id_reset_bug() {
    let mut queue = BroadcastQueue::default();
    for (member, from) in [(1, 8), (1, 9), (2, 9), (3, 9)] {
        let (name, message) = suspect(member, from);
        queue.push(name, message, 31, Notify::None, false);
    }
    assert_eq!((queue.len(), queue.take_replaced()), (3, 0));
}

#[test]
fn a_call_is_notified_of_the_last_transmission_and_of_invalidation() {
    let mut queue = BroadcastQueue::default();
    let (name, message) = suspect(1, 1);
    queue.push(name, message, 31, Notify::Call(3), true);
    fill(&mut queue, 1398, 2);
    assert_eq!(queue.take_finished_call(), None);
    fill(&mut queue, 1398, 2);
    assert_eq!(queue.take_finished_call(), Some(3));
    queue.push(name, message, 31, Notify::Call(4), true);
    push(&mut queue, (name, message), 31);
    assert_eq!(queue.take_finished_call(), Some(4));
}

/// Go's sort key: transmits, length and ID. The smallest key is sent first.
type TreeKey = (u32, Reverse<u32>, Reverse<u32>);

/// A reference implementation of Go's algorithm: an ordered map and an index by name.
#[derive(Default)]
struct Original {
    tree: BTreeMap<TreeKey, (BroadcastName, Message, Notify)>,
    names: BTreeMap<u32, TreeKey>,
    id: u32,
    replaced: u32,
    finished: Vec<Notify>,
}

impl Original {
    fn push(
        &mut self,
        name: BroadcastName,
        message: Message,
        len: u32,
        notify: Notify,
        id_reset: bool,
    ) {
        self.id += 1;
        let id = self.id;
        if name != BroadcastName::Unique
            && let Some(key) = self.names.get(&name.number()).copied()
        {
            if let Some((old, _, notify)) = self.tree.remove(&key)
                && old == name
            {
                self.finished.push(notify);
            }
            self.restart(id_reset);
            self.names.remove(&name.number());
        }
        self.add((0, Reverse(len), Reverse(id)), (name, message, notify));
    }

    fn add(&mut self, key: TreeKey, item: (BroadcastName, Message, Notify)) {
        self.replaced += u32::from(self.tree.insert(key, item).is_some());
        if item.0 != BroadcastName::Unique {
            self.names.insert(item.0.number(), key);
        }
    }

    fn restart(&mut self, id_reset: bool) {
        if id_reset && self.tree.is_empty() {
            self.id = 0;
        }
    }

    fn take_out(&mut self, key: TreeKey, id_reset: bool) -> (BroadcastName, Message, Notify) {
        let item = self.tree.remove(&key).expect("the key is in the tree");
        if item.0 != BroadcastName::Unique {
            self.names.remove(&item.0.number());
        }
        self.restart(id_reset);
        item
    }

    fn fill(&mut self, budget: Budget, id_reset: bool) -> Vec<Message> {
        let (mut used, mut sent, mut reinserted) = (0, Vec::new(), Vec::new());
        let tiers: BTreeSet<u32> = self.tree.keys().map(|k| k.0).collect();
        for tier in tiers {
            while budget.limit > used + budget.overhead {
                let free = budget.limit - used - budget.overhead;
                let found = self.tree.keys().find(|k| k.0 == tier && k.1.0 <= free).copied();
                let Some(key) = found else { break };
                let item = self.take_out(key, id_reset);
                used += budget.overhead + key.1.0;
                sent.push(item.1);
                if tier + 1 >= budget.transmit_limit {
                    self.finished.push(item.2);
                } else {
                    reinserted.push(((tier + 1, key.1, key.2), item));
                }
            }
        }
        for (key, item) in reinserted {
            self.add(key, item);
        }
        sent
    }

    fn prune(&mut self, keep: u32, id_reset: bool) {
        while self.tree.len() as u32 > keep {
            let key = *self.tree.keys().next_back().expect("the tree is not empty");
            let item = self.take_out(key, id_reset);
            self.finished.push(item.2);
        }
    }
}

/// Applies random pushes, fills and prunes to short and long queues. Both implementations must keep
/// the same order, replace the same broadcasts and notify the same calls.
#[test]
fn the_queue_matches_the_reference_implementation() {
    let calls = |waiters: &mut Vec<Notify>| {
        let mut calls: Vec<u32> = waiters
            .drain(..)
            .filter_map(|w| if let Notify::Call(c) = w { Some(c) } else { None })
            .collect();
        calls.sort_unstable();
        calls
    };
    let mut lost = 0;
    for seed in 0..120 {
        let mut rng = RngKeys::new(seed).stream(0);
        let (mut queue, mut original) = (BroadcastQueue::default(), Original::default());
        let id_reset = seed % 4 != 0;
        let transmit_limit = if seed % 5 < 2 { 12 } else { 4 };
        let many = [3, 20, 400][seed as usize % 3];
        for step in 0..1500 {
            let burst = if rng.below(200) == 0 { many } else { rng.below(3) };
            for _ in 0..burst {
                let name = match rng.below(10) {
                    0 => BroadcastName::Address,
                    1 => BroadcastName::Unique,
                    _ => BroadcastName::Member(MemberId(rng.below(many))),
                };
                let message = Message::suspect(MemberStateId(step), MemberId(rng.below(9)));
                let len = [31, 31, 31, 40, 90][rng.below(5) as usize];
                let notify = if rng.below(9) == 0 { Notify::Call(step) } else { Notify::None };
                queue.push(name, message, len, notify, id_reset);
                original.push(name, message, len, notify, id_reset);
            }
            if rng.below(3) > 0 {
                // With a TCP transport all broadcasts fit, so IDs also reset in long queues.
                let limit = [20, 34, 200, 1398, 1 << 20][rng.below(4 + seed as u32 % 2) as usize];
                let budget = Budget { overhead: 2, limit, transmit_limit };
                let mut sent = Vec::new();
                queue.fill(budget, id_reset, |message| sent.push(message));
                assert_eq!(sent, original.fill(budget, id_reset), "seed {seed}, step {step}");
            }
            if rng.below(300) == 0 {
                let keep = rng.below(many);
                queue.prune(keep, id_reset);
                original.prune(keep, id_reset);
            }
            let ours: Vec<_> = queue.items().map(|(t, i)| (t, i.len(), i.id, i.message)).collect();
            let theirs: Vec<_> = original
                .tree
                .iter()
                .map(|(&(t, Reverse(len), Reverse(id)), item)| (t, len, id, item.1))
                .collect();
            assert_eq!(ours, theirs, "seed {seed}, step {step}");
            let replaced = queue.take_replaced();
            assert_eq!(replaced, std::mem::take(&mut original.replaced));
            lost += replaced;
            let mut finished = Vec::new();
            while let Some(call) = queue.take_finished_call() {
                finished.push(Notify::Call(call));
            }
            assert_eq!(calls(&mut finished), calls(&mut original.finished));
        }
    }
    assert!(lost > 100, "the ID reset bug replaced only {lost} broadcasts");
}
