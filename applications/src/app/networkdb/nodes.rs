//! Handling of nodes that fail, recover or are replaced (`nodemgmt.go`), and reconnecting to them.

use wavetank_protocol::{
    member::{AddressId, MemberId, Status},
    rng::Rng,
    swim::{self, JoinInitiator},
    time::{HOUR, Nanos, SECOND, Time},
};

use super::{AppNode, AppOutbox, Event, Network, REAP_ENTRY_INTERVAL, View, is_serving, shared};

/// How long a node remembers a failed node and tries to reconnect to it (`nodeReapInterval`).
const NODE_REAP_INTERVAL: Nanos = 24 * HOUR;

/// A failed node, with its address and failure time.
#[derive(Clone, Copy, Debug)]
pub(super) struct FailedNode {
    pub(super) member: MemberId,
    address: AddressId,
    since: Time,
    /// Whether the node's hidden endpoints may still be in the store (`keep_failed`).
    has_endpoints: bool,
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Handles a membership change or the end of a join.
    pub(in crate::app) fn nodes_changed(&mut self, event: swim::Event) {
        let (now, interner) = (self.env.now, &self.env.world.interner);
        let is_there = |status: Status| !status.is_dead_or_left();
        let db = &mut self.app.networkdb;
        match event {
            swim::Event::Joined { by: JoinInitiator::Rejoin, .. } => db.joining[1] = false,
            swim::Event::Joined { successes, .. } => {
                db.joining[0] = false;
                // In Docker 29.7 and earlier, a node's networks are unknown until it is back, so
                // nothing is synced.
                if successes > 0
                    && let Some(member) = db.reconnecting
                {
                    self.sync_with(member);
                }
            }
            swim::Event::StateChanged { member, old, new, .. } if member != self.app.me => {
                let was_there = old.is_some_and(|old| is_there(interner.state(old).status));
                let status = interner.state(new).status;
                let address = interner.attributes(interner.state(new).attributes).address;
                if is_there(status) == was_there {
                    return;
                }
                if was_there {
                    let has_failed = status == Status::Dead && !db.replaced_nodes.contains(&member);
                    let is_kept = has_failed && self.config.keep_failed;
                    if is_kept && self.others_at(member, address).is_empty() {
                        self.set_node_failed(member, true);
                    } else {
                        self.forget_node(member);
                    }
                    if has_failed {
                        let has_endpoints = is_kept;
                        let failed = FailedNode { member, address, since: now, has_endpoints };
                        self.app.networkdb.failed.push(failed);
                    }
                    return;
                }
                let before = db.failed.len() + db.replaced_nodes.len();
                db.failed.retain(|failed| failed.member != member);
                db.replaced_nodes.retain(|replaced| *replaced != member);
                if before == db.failed.len() + db.replaced_nodes.len() {
                    self.replace_node(member, address);
                } else {
                    self.set_node_failed(member, false);
                }
            }
            _ => {}
        }
    }

    /// Forgets the nodes that previously had a new node's address. A restarted process gets a new
    /// name.
    fn replace_node(&mut self, member: MemberId, address: AddressId) {
        // Docker also treats a node that is still alive as gone, regardless of which of the two is
        // newer.
        let mut replaced =
            if self.config.keep_failed { Vec::new() } else { self.others_at(member, address) };
        let failed = &mut self.app.networkdb.failed;
        let gone = failed.extract_if(.., |failed| failed.address == address);
        replaced.extend(gone.map(|failed| failed.member));
        for member in replaced {
            self.app.networkdb.replaced_nodes.push(member);
            self.forget_node(member);
        }
    }

    /// Returns the live nodes at `address`, other than `member`.
    fn others_at(&self, member: MemberId, address: AddressId) -> Vec<MemberId> {
        let (view, interner) = (&*self.env.view, &self.env.world.interner);
        let others = self.app.networkdb.networks.iter().flat_map(Network::members);
        let is_there = |&m: &MemberId| m != member && view.address(interner, m) == Some(address);
        let mut others: Vec<_> = others.filter(is_there).collect();
        others.sort_unstable();
        others.dedup();
        others
    }

    /// Hides a failed node's attachments and endpoints, or restores them when the node recovers.
    fn set_node_failed(&mut self, member: MemberId, failed: bool) {
        let networks = self.app.networkdb.networks.iter_mut();
        let attachments = networks.flat_map(|network| &mut network.attachments);
        attachments.filter(|a| a.member == member).for_each(|a| a.failed = failed);
        for endpoint in self.endpoints(|location| location.node == member) {
            let is_watched = shared(&mut self.env.world.delegates).keys[endpoint as usize].watched;
            if is_watched && is_serving(&self.app.store[endpoint as usize]) {
                self.env.out.emit_app(Event::DnsChanged { endpoint, in_dns: !failed });
            }
        }
    }

    /// Removes the attachments and endpoints of a node.
    fn forget_node(&mut self, member: MemberId) {
        for network in &mut self.app.networkdb.networks {
            network.attachments.retain(|a| a.member != member);
        }
        self.forget_endpoints(|location| location.node == member);
    }

    /// Returns whether a node is alive or suspect in memberlist and has not been replaced by
    /// another node at its address.
    pub(super) fn is_active(&self, member: MemberId) -> bool {
        self.is_member(member) && !self.app.networkdb.replaced_nodes.contains(&member)
    }

    /// Returns the addresses of the managers to rejoin each minute, excluding the node's own.
    ///
    /// Docker versions after 29.7 rejoin only the managers that are not alive in the node's view.
    /// Docker 28 and earlier rejoin all managers, but only if none of them is alive.
    fn managers_to_join(&mut self) -> Vec<AddressId> {
        let own = self.env.view.address(&self.env.world.interner, self.app.me);
        let mut managers = Vec::from_iter(own);
        self.env.out.resolve_peers(&mut managers);
        managers.sort_unstable();
        managers.truncate(self.config.managers as usize);
        managers.retain(|address| Some(*address) != own);
        let held = self.peers();
        let is_missed = |address: &AddressId| !held.contains(address);
        if self.config.keep_failed {
            managers.retain(is_missed);
        } else if self.config.before_29 && !managers.iter().all(is_missed) {
            managers.clear();
        }
        managers
    }

    /// Forgets nodes that failed long ago (`cluster.go: reapDeadNode`). Their endpoints are dropped
    /// earlier, after the tombstone lifetime (`reapTableEntries`).
    fn reap_failed_nodes(&mut self) {
        let now = self.env.now;
        for i in 0..self.app.networkdb.failed.len() {
            let failed = &mut self.app.networkdb.failed[i];
            let FailedNode { member, since, has_endpoints, .. } = *failed;
            if now >= since + NODE_REAP_INTERVAL {
                self.forget_node(member);
            } else if has_endpoints && now >= since + Nanos::from(REAP_ENTRY_INTERVAL) * SECOND {
                failed.has_endpoints = false;
                self.forget_endpoints(|location| location.node == member);
            }
        }
        self.app.networkdb.failed.retain(|failed| failed.since + NODE_REAP_INTERVAL > now);
    }

    /// Returns whether a node failed so long ago that its endpoints were dropped. Without this
    /// check, nodes that still have the endpoints would reintroduce them.
    pub(super) fn has_dropped_endpoints(&self, member: MemberId) -> bool {
        let failed = &self.app.networkdb.failed;
        failed.iter().any(|failed| failed.member == member && !failed.has_endpoints)
    }

    /// Tries to reconnect to a random failed node.
    pub(super) fn join_failed_node(&mut self) {
        self.reap_failed_nodes();
        let failed = &self.app.networkdb.failed;
        let one = failed.get(self.app.rng.below(failed.len() as u32) as usize).copied();
        self.app.networkdb.reconnecting = one.map(|failed| failed.member);
        let address = one.map(|failed| failed.address);
        self.join_again(address.as_slice(), JoinInitiator::Reconnect);
    }

    /// Rejoins the managers.
    pub(super) fn join_managers(&mut self) {
        let managers = self.managers_to_join();
        self.join_again(&managers, JoinInitiator::Rejoin);
    }

    /// Joins `addresses`, unless the node has left or a join by the same initiator is in progress.
    fn join_again(&mut self, addresses: &[AddressId], by: JoinInitiator) {
        let joining = &mut self.app.networkdb.joining[usize::from(by == JoinInitiator::Rejoin)];
        let is_left = self.swim.has_left();
        if !addresses.is_empty() && !is_left && !std::mem::replace(joining, true) {
            self.with_swim(|node, env| node.join(env, addresses, by));
        }
    }
}
