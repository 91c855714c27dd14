//! When a peer is ready, and how it finds lost ones again (`cluster/cluster.go`).

use super::{Alertmanager, AppNode, AppOutbox, Config};
use crate::{
    app::tick_after,
    belief::AddressId,
    swim::{self, JoinInitiator},
    time::{MINUTE, NEVER, Nanos, SECOND, Time},
    view::View,
};

/// Between two questions to DNS.
const REFRESH_INTERVAL: Nanos = 15 * SECOND;
/// Between two looks for peers that have been gone for too long.
const FORGET_INTERVAL: Nanos = 5 * MINUTE;
/// Polls in a row that must show as many members as the one before.
const STEADY_POLLS: u32 = 3;
/// Time between two polls, as a number of gossip intervals.
const GOSSIP_INTERVALS_PER_POLL: u64 = 10;

/// The wait of a peer that has just started, until no members come or go any more.
#[derive(Clone, Copy, Debug)]
pub struct Settling {
    /// The next poll; never while the peer still joins for the first time.
    pub(super) poll_at: Time,
    poll_interval: Nanos,
    /// When the wait ends in any case.
    until: Time,
    /// Number of members at the last poll.
    members: u32,
    /// Number of polls in a row that showed the same number.
    steady: u32,
}

impl Settling {
    /// A wait that begins at the time `now`.
    pub(super) fn new(now: Time, gossip_interval: Nanos, timeout: Nanos) -> Self {
        let (poll_interval, until) = (GOSSIP_INTERVALS_PER_POLL * gossip_interval, now + timeout);
        let poll_at = until.min(now + poll_interval);
        Self { poll_at, poll_interval, until, members: 0, steady: 0 }
    }
}

/// Peers that failed, and the loops that look for them.
#[derive(Debug, Default)]
pub struct Peers {
    /// Where they were, and since when they are gone.
    failed: Vec<(AddressId, Time)>,
    /// When failed peers are joined next.
    reconnect_at: Time,
    /// When peers that DNS gives and that are no members are joined next.
    refresh_at: Time,
    /// Joins under way: of failed peers, and of those that DNS gave.
    joining: [bool; 2],
}

impl Peers {
    /// None failed; `first` gives the first tick of a period.
    pub(super) fn new(config: &Config, mut first: impl FnMut(Nanos) -> Time) -> Self {
        let interval = config.rejoin_interval;
        Self {
            reconnect_at: if interval == 0 { NEVER } else { first(interval) },
            refresh_at: first(REFRESH_INTERVAL),
            ..Self::default()
        }
    }

    /// A tick that comes while the loop's last join goes on waits for its end.
    pub(super) fn deadline(&self) -> Time {
        let ticks = [self.reconnect_at, self.refresh_at].into_iter().zip(self.joining);
        ticks.filter(|tick| !tick.1).map(|tick| tick.0).min().unwrap_or(NEVER)
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Whether the peer has settled, so that it may notify.
    pub(super) fn is_ready(&self) -> bool {
        self.app.alertmanager.settling.is_none()
    }

    /// Looks whether the number of members is steady, if that is due.
    pub(super) fn settle(&mut self) {
        let (now, members) = (self.env.now, self.swim.alive_or_suspect());
        let settling = &mut self.app.alertmanager.settling;
        let Some(settling) = settling.as_mut().filter(|s| s.poll_at <= now) else { return };
        if settling.steady >= STEADY_POLLS || settling.until <= now {
            self.app.alertmanager.settling = None;
            return self.notify_when_ready();
        }
        let is_steady = settling.members == members;
        settling.steady = if is_steady { settling.steady + 1 } else { 0 };
        settling.members = members;
        settling.poll_at = (now + settling.poll_interval).min(settling.until);
    }

    /// Joins through these addresses. A peer that has just started begins to settle, and to look
    /// for failed peers, when it has tried them all (`app/app.go: Run`). Until then all are failed.
    pub fn join_peers(&mut self, addresses: &[AddressId]) {
        let now = self.env.now;
        let Alertmanager { settling, peers, .. } = &mut self.app.alertmanager;
        if self.app.started == now
            && let Some(settling) = settling
        {
            settling.poll_at = NEVER;
            (peers.reconnect_at, peers.refresh_at) = (NEVER, NEVER);
            peers.failed = addresses.iter().map(|&address| (address, now)).collect();
        }
        self.call(|node, env| node.join(env, addresses, JoinInitiator::Application));
    }

    /// A join by the application has ended. After the first one the peer begins to settle.
    fn application_joined(&mut self) {
        let Alertmanager { settling, peers, .. } = &mut self.app.alertmanager;
        if settling.is_some_and(|settling| settling.poll_at == NEVER) {
            let gossip_interval = self.env.config.gossip_interval;
            let new = Alertmanager::started(self.config, self.env.now, gossip_interval);
            *settling = new.settling;
            *peers = Peers { failed: std::mem::take(&mut peers.failed), ..new.peers };
        }
    }

    /// A member came or went, or a join ended.
    pub(in crate::app) fn peers_changed(&mut self, event: swim::Event) {
        let now = self.env.now;
        let member = match event {
            swim::Event::Joined { by: JoinInitiator::Application, .. } => {
                return self.application_joined();
            }
            swim::Event::Joined { by, .. } => {
                let is_refresh = by == JoinInitiator::Rejoin;
                self.app.alertmanager.peers.joining[usize::from(is_refresh)] = false;
                return;
            }
            swim::Event::BeliefChanged { member, .. } if member != self.app.me => member,
            _ => return,
        };
        let is_member = self.is_member(member);
        let Some(address) = self.env.view.address(&self.env.world.interner, member) else { return };
        let failed = &mut self.app.alertmanager.peers.failed;
        let known = failed.iter().position(|peer| peer.0 == address);
        match known {
            Some(i) if is_member => {
                failed.remove(i);
            }
            None if !is_member => failed.push((address, now)),
            _ => {}
        }
    }

    /// Joins failed peers again, and peers that DNS gives and that are no members, if that is due.
    /// After a leave it does neither.
    pub(super) fn rejoin_peers(&mut self) {
        let now = self.env.now;
        let peers = &mut self.app.alertmanager.peers;
        if self.swim.has_left() {
            (peers.reconnect_at, peers.refresh_at) = (NEVER, NEVER);
            return;
        }
        let is_due = [peers.reconnect_at, peers.refresh_at].map(|at| at <= now);
        let [reconnects, refreshes] = [0, 1].map(|i| is_due[i] && !peers.joining[i]);
        if reconnects {
            peers.reconnect_at = tick_after(now, peers.reconnect_at, self.config.rejoin_interval);
            let (timeout, age) = (self.config.rejoin_timeout, now - self.app.started);
            // The last tick at which peers were forgotten that had been gone for too long.
            let last_forget = now - age % FORGET_INTERVAL;
            peers.failed.retain(|peer| timeout == 0 || peer.1 + timeout > last_forget);
            let failed: Vec<AddressId> = peers.failed.iter().map(|peer| peer.0).collect();
            self.rejoin(&failed, JoinInitiator::Reconnect);
        }
        if refreshes {
            let refresh_at = &mut self.app.alertmanager.peers.refresh_at;
            *refresh_at = tick_after(now, *refresh_at, REFRESH_INTERVAL);
            let mut known = Vec::new();
            self.env.out.resolve_peers(&mut known);
            let held = self.peers();
            known.retain(|address| !held.contains(address));
            self.rejoin(&known, JoinInitiator::Rejoin);
        }
    }

    fn rejoin(&mut self, addresses: &[AddressId], by: JoinInitiator) {
        if !addresses.is_empty() {
            self.app.alertmanager.peers.joining[usize::from(by == JoinInitiator::Rejoin)] = true;
            self.with_swim(|node, env| node.join(env, addresses, by));
        }
    }
}
