//! Bulk syncs, in which two nodes exchange all endpoints of their shared networks over TCP.

use wavetank_protocol::{
    member::{AddressId, MemberId},
    rng::Rng,
    time::{Nanos, SECOND, Time},
};

use super::{
    AppNode, AppOutbox, Entries, Entry, Event, FRAMING, JoinState, TOMBSTONE, View, shared,
};

/// Key bit that marks a bulk sync header entry, of which there is one per network. The other key
/// bits are the sender. The entry's value is the network ID shifted left by one, with the low bit
/// set if the sender wants a response.
const SYNC: u32 = 1 << 30;
/// Sizes in bytes of the message header and of each network in the message.
const HEADER_LEN: u32 = 30;
const NETWORK_LEN: u32 = 27;
/// How long to wait for a response.
const ANSWER_TIMEOUT: Nanos = 30 * SECOND;
/// Rebroadcast queue length above which events from bulk syncs are not rebroadcast.
pub(super) const MAX_QUEUE_LEN_ON_SYNC: u32 = 500;

/// A series of bulk syncs that run sequentially.
#[derive(Debug, Default)]
pub struct BulkSyncs {
    /// The network being joined, if any. The node syncs with all of its members.
    joining_network: Option<u16>,
    /// Whether this is the periodic series, which syncs with one member of each network.
    is_periodic: bool,
    /// For periodic syncs: the networks that are still to be synced.
    networks: Vec<u16>,
    /// The members to sync with next, in reverse order.
    members: Vec<MemberId>,
    /// The ID of the last message sent.
    message_id: u32,
    /// The member whose response is pending.
    awaited: Option<MemberId>,
    /// The deadline for the response.
    pub(super) until: Time,
}

impl<V: View, O: AppOutbox> AppNode<'_, V, O> {
    /// Begins bulk syncs with all other members of a network that the node is joining.
    pub(super) fn sync_with_all(&mut self, network: u16) {
        let members = self.random_members(network, usize::MAX).into_vec();
        self.next_sync(BulkSyncs {
            joining_network: Some(network),
            members,
            ..BulkSyncs::default()
        });
    }

    /// Begins bulk syncs with one member of each network, unless the previous periodic series is
    /// still running.
    pub(super) fn begin_periodic_sync(&mut self) {
        if self.app.networkdb.syncs.iter().any(|sync| sync.is_periodic) {
            return;
        }
        let all = (0..).zip(&self.app.networkdb.networks);
        let own = all.filter(|(_, network)| network.join_state != JoinState::NotJoined);
        let mut networks: Vec<u16> = own.map(|(number, _)| number).collect();
        self.app.rng.shuffle(&mut networks);
        self.next_sync(BulkSyncs { is_periodic: true, networks, ..BulkSyncs::default() });
    }

    /// Syncs with a failed member that has become reachable again.
    pub(super) fn sync_with(&mut self, member: MemberId) {
        self.next_sync(BulkSyncs { members: vec![member], ..BulkSyncs::default() });
    }

    /// Begins the next bulk sync in a series. If none is left, ends the series and completes any
    /// network join that started it.
    fn next_sync(&mut self, mut sync: BulkSyncs) {
        loop {
            if let Some(member) = sync.members.pop() {
                // A member that has failed or left since the series began has no shared networks.
                let shared = self.shared_networks(member);
                let address = self.env.view.address(&self.env.world.interner, member);
                let Some(to) = address.filter(|_| !shared.is_empty()) else { continue };
                self.stop_awaiting_answer(member);
                let wants_answer = true;
                sync.message_id = self.send_sync(to, &shared, wants_answer);
                (sync.awaited, sync.until) = (Some(member), self.env.now + ANSWER_TIMEOUT);
                return self.app.networkdb.syncs.push(sync);
            }
            if let Some(network) = sync.joining_network {
                return self.finish_joining(network);
            }
            let Some(network) = sync.networks.pop() else { return };
            // The second member is a fallback in case the first is unreachable.
            sync.members = self.random_members(network, 2).into_vec();
        }
    }

    /// In Docker 28 and earlier, a node can wait for only one response per peer. Sending `member` a
    /// bulk sync or a response therefore leaves any earlier sync with it to time out.
    fn stop_awaiting_answer(&mut self, member: MemberId) {
        let syncs = self.app.networkdb.syncs.iter_mut().filter(|_| self.config.before_29);
        syncs.filter(|sync| sync.awaited == Some(member)).for_each(|sync| sync.awaited = None);
    }

    /// Completes a network join after syncing with all members, and starts the waiting containers.
    fn finish_joining(&mut self, number: u16) {
        let network = self.app.networkdb.network(number);
        if network.join_state == JoinState::Joining {
            network.join_state = JoinState::Joined;
            for endpoint in std::mem::take(&mut network.starting) {
                self.write_endpoint(endpoint, super::SERVING);
            }
        }
    }

    /// Returns the networks that this node shares with `member`.
    fn shared_networks(&self, member: MemberId) -> Vec<u16> {
        let all = (0..).zip(&self.app.networkdb.networks);
        let own = all.filter(|(_, network)| network.join_state != JoinState::NotJoined);
        own.filter(|(_, network)| network.has(member)).map(|(number, _)| number).collect()
    }

    /// Sends all endpoints of `networks` to another node, and requests that node's endpoints if
    /// `wants_answer` is set. Returns the message ID.
    fn send_sync(&mut self, to: AddressId, networks: &[u16], wants_answer: bool) -> u32 {
        let key = SYNC | self.app.me.0;
        let mut entries: Entries = networks
            .iter()
            .map(|&network| {
                let value = u32::from(network) << 1 | u32::from(wants_answer);
                Entry { key, version: 0, value, len: NETWORK_LEN }
            })
            .collect();
        for endpoint in self.endpoints(|location| networks.contains(&location.network)) {
            let mut entry = self.app.store[endpoint as usize];
            if entry.value & TOMBSTONE != 0 {
                let rest = self.remaining_seconds(&entry);
                if rest == 0 {
                    continue;
                }
                entry.value = TOMBSTONE | rest;
            }
            entries.push(entry);
        }
        let bytes = HEADER_LEN + entries.iter().map(|entry| entry.len + FRAMING).sum::<u32>();
        let world = &mut *self.env.world;
        let message_id =
            shared(&mut world.delegates).messages.add(&mut world.interner, entries, bytes);
        self.env.out.emit_app(Event::BulkSyncSent { bytes });
        self.send_by_stream(to, message_id, None);
        message_id
    }

    /// Handles a bulk sync and responds if requested. Returns `false` if the entries are not a bulk
    /// sync.
    pub(super) fn handle_sync(&mut self, entries: &[Entry]) -> bool {
        let is_header = |entry: &&Entry| entry.key & (SYNC | super::ATTACHMENT) == SYNC;
        let networks: Vec<u16> =
            entries.iter().take_while(is_header).map(|entry| (entry.value >> 1) as u16).collect();
        let Some(&first) = entries.first().filter(is_header) else { return false };
        let by_sync = true;
        for &entry in &entries[networks.len()..] {
            self.merge_endpoint(entry, by_sync);
        }
        let (from, wants_answer) = (MemberId(first.key & !SYNC), first.value & 1 == 1);
        if wants_answer {
            self.stop_awaiting_answer(from);
        }
        while let Some(i) =
            self.app.networkdb.syncs.iter().position(|sync| sync.awaited == Some(from))
        {
            self.end_sync(i);
        }
        if wants_answer
            && (self.config.keep_failed || self.is_active(from))
            && let Some(to) = self.env.view.address(&self.env.world.interner, from)
        {
            // A response does not request another response.
            self.send_sync(to, &networks, false);
        }
        true
    }

    /// Moves on to the next bulk sync in a series after sending `message_id` failed.
    pub(in crate::app) fn sync_failed(&mut self, message_id: u32) {
        let syncs = &self.app.networkdb.syncs;
        if let Some(i) = syncs.iter().position(|sync| sync.message_id == message_id) {
            let sync = self.app.networkdb.syncs.remove(i);
            self.next_sync(sync);
        }
    }

    /// Ends the bulk syncs that have timed out, as if their responses had arrived.
    pub(super) fn expire_syncs(&mut self) {
        let now = self.env.now;
        while let Some(i) = self.app.networkdb.syncs.iter().position(|sync| sync.until <= now) {
            self.end_sync(i);
        }
    }

    /// Ends a bulk sync and begins the next one in its series. In a periodic series, all networks
    /// shared with that member count as synced.
    fn end_sync(&mut self, i: usize) {
        let mut sync = self.app.networkdb.syncs.remove(i);
        if sync.is_periodic {
            let done = sync.awaited.map_or_else(Vec::new, |awaited| self.shared_networks(awaited));
            sync.networks.retain(|network| !done.contains(network));
            sync.members.clear();
        }
        self.next_sync(sync);
    }
}
