//! Bulk syncs: two nodes give each other all endpoints of the networks that they share, by stream.

use super::{
    AppNode, AppOutbox, Entries, Entry, Event, FRAMING, JoinState, TOMBSTONE, View, shared,
};
use crate::{
    belief::{AddressId, MemberId},
    time::{Nanos, SECOND, Time},
};

/// A bulk sync begins with an entry for each network. This bit marks their keys; the other bits are
/// the sender. The value is the number of the network, shifted by one bit, and 1 if an answer is
/// wanted.
const SYNC: u32 = 1 << 30;
/// Bytes of the message without its entries, and of each network in it.
const HEADER_LEN: u32 = 30;
const NETWORK_LEN: u32 = 27;
/// How long an answer is waited for.
const ANSWER_TIMEOUT: Nanos = 30 * SECOND;
/// While more events than this wait to be passed on, those of bulk syncs are not passed on.
pub(super) const MAX_QUEUE_LEN_ON_SYNC: u32 = 500;

/// A series of bulk syncs, one after another.
#[derive(Debug, Default)]
pub struct BulkSyncs {
    /// The network that the node joins: it syncs with all of its members.
    joining_network: Option<u16>,
    /// These are the periodic syncs, with one member of each network.
    is_periodic: bool,
    /// For periodic syncs: the networks that are still to be synced.
    networks: Vec<u16>,
    /// The members that are asked next, the last one first.
    members: Vec<MemberId>,
    /// The number of the message that was sent last.
    message_id: u32,
    /// The member whose answer is awaited.
    awaited: Option<MemberId>,
    /// Until when it is awaited.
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

    /// Begins bulk syncs with one member of each network, unless the last such series is still
    /// under way.
    pub(super) fn begin_periodic_sync(&mut self) {
        if self.app.networkdb.syncs.iter().any(|sync| sync.is_periodic) {
            return;
        }
        let all = (0..).zip(&self.app.networkdb.networks);
        let own = all.filter(|(_, network)| network.join_state != JoinState::NotJoined);
        let mut networks: Vec<u16> = own.map(|(number, _)| number).collect();
        let mut rng = self.app.rng(self.env.world.rng_keys);
        crate::rng::Rng::shuffle(&mut rng, &mut networks);
        self.app.store_rng(&rng);
        self.next_sync(BulkSyncs { is_periodic: true, networks, ..BulkSyncs::default() });
    }

    /// Syncs with one member, which has failed and can be reached again.
    pub(super) fn sync_with(&mut self, member: MemberId) {
        self.next_sync(BulkSyncs { members: vec![member], ..BulkSyncs::default() });
    }

    /// Begins the next bulk sync of a series. If there is none the series is over, and with it the
    /// joining of a network.
    fn next_sync(&mut self, mut sync: BulkSyncs) {
        loop {
            if let Some(member) = sync.members.pop() {
                // Who has failed or left since the series began shares no network any more.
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
            // The second is asked if the first cannot be reached.
            sync.members = self.random_members(network, 2).into_vec();
        }
    }

    /// Up to Docker 28 a node can await only one answer of another node. So when it sends `member`
    /// a bulk sync or an answer, an earlier sync with it no longer ends by an answer but by its
    /// time-out.
    fn stop_awaiting_answer(&mut self, member: MemberId) {
        let syncs = self.app.networkdb.syncs.iter_mut().filter(|_| self.config.before_29);
        syncs.filter(|sync| sync.awaited == Some(member)).for_each(|sync| sync.awaited = None);
    }

    /// Ends the joining of a network after all of its members were asked, and starts the containers
    /// that waited for it.
    fn finish_joining(&mut self, number: u16) {
        let network = self.app.networkdb.network(number);
        if network.join_state == JoinState::Joining {
            network.join_state = JoinState::Joined;
            for endpoint in std::mem::take(&mut network.starting) {
                self.write_endpoint(endpoint, super::SERVING);
            }
        }
    }

    /// The networks that a node and another are in.
    fn shared_networks(&self, member: MemberId) -> Vec<u16> {
        let all = (0..).zip(&self.app.networkdb.networks);
        let own = all.filter(|(_, network)| network.join_state != JoinState::NotJoined);
        own.filter(|(_, network)| network.has(member)).map(|(number, _)| number).collect()
    }

    /// Sends all endpoints of these networks to another node, and asks for its own if it
    /// `wants_answer`. Returns the number of the message.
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

    /// Handles a bulk sync, and answers it if an answer is wanted. Returns false if the entries are
    /// not those of a bulk sync.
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
            // The answer wants none itself.
            self.send_sync(to, &networks, false);
        }
        true
    }

    /// Goes on with the next bulk sync of a series, since this message of the present one could not
    /// be sent.
    pub(in crate::app) fn sync_failed(&mut self, message_id: u32) {
        let syncs = &self.app.networkdb.syncs;
        if let Some(i) = syncs.iter().position(|sync| sync.message_id == message_id) {
            let sync = self.app.networkdb.syncs.remove(i);
            self.next_sync(sync);
        }
    }

    /// Ends bulk syncs whose answers did not come in time, as if they had come.
    pub(super) fn expire_syncs(&mut self) {
        let now = self.env.now;
        while let Some(i) = self.app.networkdb.syncs.iter().position(|sync| sync.until <= now) {
            self.end_sync(i);
        }
    }

    /// Ends a bulk sync that was sent, and begins the next of its series. In a periodic series all
    /// networks shared with that member are done.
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
