//! Settling at startup, and reconnecting to lost peers (`cluster/cluster.go`).

use wavetank_protocol::{
    member::AddressId,
    swim::{self, JoinInitiator},
    time::{MINUTE, NEVER, Nanos, SECOND, Time},
    view::View,
};

use super::{Alertmanager, AppNode, AppOutbox, Config};
use crate::app::tick_after;

/// Interval between DNS lookups.
const REFRESH_INTERVAL: Nanos = 15 * SECOND;
/// Interval between checks for failed peers that have exceeded the reconnect timeout.
const FORGET_INTERVAL: Nanos = 5 * MINUTE;
/// Number of consecutive polls that must find the member count unchanged.
const STEADY_POLLS: u32 = 3;
/// Time between two polls, as a number of gossip intervals.
const GOSSIP_INTERVALS_PER_POLL: u64 = 10;

/// The settling period, in which a new peer waits for the member count to stabilize.
#[derive(Clone, Copy, Debug)]
pub struct Settling {
    /// Time of the next poll, or `NEVER` while the initial join is in progress.
    pub(super) poll_at: Time,
    poll_interval: Nanos,
    /// When settling times out.
    until: Time,
    /// Number of members at the last poll.
    members: u32,
    /// Number of consecutive polls that found the member count unchanged.
    steady: u32,
}

impl Settling {
    /// Starts a settling period at `now`.
    pub(super) fn new(now: Time, gossip_interval: Nanos, timeout: Nanos) -> Self {
        let (poll_interval, until) = (GOSSIP_INTERVALS_PER_POLL * gossip_interval, now + timeout);
        let poll_at = until.min(now + poll_interval);
        Self { poll_at, poll_interval, until, members: 0, steady: 0 }
    }
}

/// Failed peers and the state of the reconnect and refresh loops.
#[derive(Debug, Default)]
pub struct Peers {
    /// The address and failure time of each failed peer.
    failed: Vec<(AddressId, Time)>,
    /// Time of the next attempt to join failed peers.
    reconnect_at: Time,
    /// Time of the next attempt to join peers that are in DNS but are not members.
    refresh_at: Time,
    /// Whether a join is in progress, for the reconnect loop and the refresh loop.
    joining: [bool; 2],
}

impl Peers {
    /// Creates the state with no failed peers. `first` maps a loop's period to its first tick.
    pub(super) fn new(config: &Config, mut first: impl FnMut(Nanos) -> Time) -> Self {
        let interval = config.rejoin_interval;
        Self {
            reconnect_at: if interval == 0 { NEVER } else { first(interval) },
            refresh_at: first(REFRESH_INTERVAL),
            ..Self::default()
        }
    }

    /// Returns the next tick of either loop. A loop's tick is deferred while its previous join is
    /// in progress.
    pub(super) fn deadline(&self) -> Time {
        let ticks = [self.reconnect_at, self.refresh_at].into_iter().zip(self.joining);
        ticks.filter(|tick| !tick.1).map(|tick| tick.0).min().unwrap_or(NEVER)
    }
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Returns whether the peer has settled and may send notifications.
    pub(super) fn is_ready(&self) -> bool {
        self.app.alertmanager.settling.is_none()
    }

    /// Checks whether the member count is stable, if a poll is due.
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

    /// Joins the cluster through `addresses`.
    ///
    /// A newly started peer begins to settle and to reconnect only after it has tried every address
    /// (`app/app.go: Run`). The addresses start out on its list of failed peers.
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

    /// Handles the end of an application-initiated join. The peer starts settling after the first
    /// one.
    fn application_joined(&mut self) {
        let Alertmanager { settling, peers, .. } = &mut self.app.alertmanager;
        if settling.is_some_and(|settling| settling.poll_at == NEVER) {
            let gossip_interval = self.env.config.gossip_interval;
            let new = Alertmanager::started(self.config, self.env.now, gossip_interval);
            *settling = new.settling;
            *peers = Peers { failed: std::mem::take(&mut peers.failed), ..new.peers };
        }
    }

    /// Handles a membership change or the end of a join.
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
            swim::Event::StateChanged { member, .. } if member != self.app.me => member,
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

    /// When due, joins failed peers and peers that are in DNS but are not members. Does nothing
    /// after the peer has left.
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
            // The most recent tick at which timed-out peers were forgotten.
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
