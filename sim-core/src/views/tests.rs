//! Tests that shared views behave like a separate table for each node.

use wavetank_protocol::{
    member::Attributes,
    order::MemberOrder,
    rng::{Rng, RngKeys},
    view::{PushPullStateId, PushPullStates, Snapshots as _, View},
};

use super::*;

/// Three stores of the same member states: shared views, views with a private table for each node,
/// and plain tables without [`Views`].
struct Stores {
    views: [Views; 2],
    tables: Vec<PlainTable>,
    lists: PushPullStates,
}

impl Stores {
    fn new(slots: u32) -> Self {
        let views = [false, true].map(|always_private| Views::new(slots, always_private));
        let tables = vec![PlainTable::default(); slots as usize];
        Self { views, tables, lists: PushPullStates::default() }
    }

    /// Calls `act` on the slot's view in each store.
    fn each<R>(&mut self, slot: Slot, mut act: impl FnMut(usize, &mut dyn View) -> R) -> [R; 3] {
        let [shared, private] = &mut self.views;
        [
            act(0, &mut shared.view(slot)),
            act(1, &mut private.view(slot)),
            act(2, &mut self.tables[slot.index()].view(&mut self.lists)),
        ]
    }
}

/// Returns an interner in which every ID below `n` is a valid member state.
fn interner(n: u32) -> Interner {
    let mut interner = Interner::new(4);
    for number in 0..n {
        let member = interner.add_member("node");
        let address = AddressId(number);
        let of = Attributes { address, meta: 0, meta_len: 0, protocol: 2 };
        let attributes = interner.intern_attributes(of);
        interner.intern_state(MemberState {
            member,
            status: Status::Alive,
            incarnation: 1,
            attributes,
        });
    }
    interner
}

/// All stores must agree while processes randomly start, stop, update and remove members, and
/// exchange member lists.
#[test]
fn views_agree_with_tables() {
    let interner = interner(6000);
    for seed in 0..60 {
        let mut rng = RngKeys::new(seed).stream(0);
        let slots = 3 + rng.below(130);
        let members = slots + 9;
        let mut stores = Stores::new(slots);
        let mut runs = vec![false; slots as usize];
        if rng.below(2) == 0 {
            let holders: Vec<Slot> = (0..slots).map(Slot).collect();
            let states: Vec<_> = (0..slots).map(MemberStateId::nth).collect();
            for views in &mut stores.views {
                views.converge(states.clone(), &holders, Some(&interner));
            }
            stores.tables.fill(PlainTable::of(states));
            runs.fill(true);
        }
        let mut lists: Vec<[PushPullStateId; 3]> = Vec::new();
        // Three steps in four affect the first `hot_members`, and each member has few states. As a
        // result, some states spread to all nodes and others to only a few.
        let (states_per_member, hot_members) = (1 + rng.below(4), 1 + rng.below(members));
        for step in 0..4000 {
            let slot = Slot(rng.below(slots));
            if !runs[slot.index()] {
                runs[slot.index()] = true;
                stores.views.iter_mut().for_each(|views| views.start(slot));
            }
            let among = if rng.below(4) == 0 { members } else { hot_members };
            let member = MemberId(rng.below(among));
            match rng.below(100) {
                0 => {
                    runs[slot.index()] = false;
                    stores.views.iter_mut().for_each(|views| views.stop(slot));
                    stores.tables[slot.index()] = PlainTable::default();
                    continue;
                }
                1..5 => _ = stores.each(slot, |_, view| view.forget(member)),
                5..12 if lists.len() < 5 => {
                    let order = MemberOrder::default();
                    lists.push(stores.each(slot, |_, view| view.copy_for_push_pull(&order)));
                }
                12..24 if !lists.is_empty() => {
                    let which = rng.below(lists.len() as u32) as usize;
                    let asked = [MemberId(1), MemberId(slots / 2 + 1)];
                    let told = stores.each(slot, |i, view| {
                        let mut told = Vec::new();
                        view.differences(lists[which][i], &mut asked.into_iter(), &mut told);
                        told.sort_unstable();
                        told
                    });
                    assert!(told[0] == told[2] && told[1] == told[2], "seed {seed}, step {step}");
                    if rng.below(2) == 0 {
                        for &(member, state) in &told[0] {
                            stores.each(slot, |_, view| view.set(member, state));
                        }
                    }
                    if rng.below(3) == 0 {
                        let [shared, private, table] = lists.swap_remove(which);
                        stores.views[0].release(shared);
                        stores.views[1].release(private);
                        stores.lists.release(table);
                    }
                }
                24..30 => stores.views.iter_mut().for_each(|views| views.compact(Some(&interner))),
                _ => {
                    let state = MemberStateId(member.0 + 1000 * (1 + rng.below(states_per_member)));
                    stores.each(slot, |_, view| view.set(member, state));
                }
            }
            let [shared, private, table] = stores.each(slot, |_, view| {
                let mut known = Vec::new();
                view.members(&mut known);
                let states: Vec<_> = known.iter().map(|m| view.get(*m)).collect();
                (view.is_dense(known.len() as u32), known, states)
            });
            assert!(shared == table && private == table, "seed {seed}, step {step}");
        }
        let in_use = stores.lists.in_use();
        assert_eq!(stores.views.each_ref().map(Views::push_pull_states_in_use), [in_use; 2]);
    }
}

/// A member state that all nodes share no longer needs a column.
#[test]
fn columns_are_reused() {
    let interner = interner(2000);
    let always_private = false;
    let mut views = Views::new(100, always_private);
    let states: Vec<_> = (0..100).map(MemberStateId).collect();
    let holders: Vec<Slot> = Slot::all(100).collect();
    views.converge(states, &holders, Some(&interner));
    for round in 1..200 {
        for slot in Slot::all(100) {
            views.set(slot, MemberId(round % 7), MemberStateId(1000 + round));
        }
        views.compact(Some(&interner));
        assert!(views.baseline(MemberId(round % 7)).is_unanimous());
    }
    assert!(views.tile_count() <= 1, "{} tiles", views.tile_count());
}
