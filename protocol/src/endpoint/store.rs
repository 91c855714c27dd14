//! The tables and the outbox of a node on a real network.

use std::{
    collections::{BTreeMap, VecDeque},
    net::SocketAddr,
};

use crate::{
    codec::Directory,
    formulas,
    intern::{InternTable, LiveIds},
    member::{AddressId, Interner, MemberId},
    message::{Message, Packet},
    queue::{BroadcastQueue, Budget},
    rng::RngKeys,
    serf::{
        self, SerfOutbox, Shared,
        coordinate::{CoordinateRef, CoordinateStore},
    },
    swim::{self, DelegateBudget, Outbox, StreamAction, World},
    tables::Tables,
    time::Time,
    view::{PlainTable, PlainView, PushPullStates},
};

/// Everything that a node's IDs refer to.
#[derive(Debug)]
pub(super) struct Store {
    pub world: World<Shared>,
    pub view: PlainTable,
    pub lists: PushPullStates,
    pub out: Effects,
    pub names: BTreeMap<String, MemberId>,
    pub addresses: InternTable<SocketAddr>,
    pub max_members: u32,
}

impl Store {
    pub fn new(keys: RngKeys, max_members: u32) -> Self {
        let out = Effects {
            pending: VecDeque::new(),
            broadcasts: BroadcastQueue::default(),
            transmit_limit: 1,
            serf_members: PlainTable::default(),
            serf_lists: PushPullStates::default(),
            coordinates: CoordinateStore::new(keys, 0, true),
            now: Time::ZERO,
        };
        Self {
            // Packets are filled as if all addresses had the longer form, so they never overflow.
            world: World::new(Interner::new(16), keys),
            view: PlainTable::default(),
            lists: PushPullStates::default(),
            out,
            names: BTreeMap::new(),
            addresses: InternTable::default(),
            max_members,
        }
    }

    pub fn is_full(&self) -> bool {
        self.names.len() >= self.max_members as usize
    }

    pub fn name(&self, member: MemberId) -> String {
        self.world.interner.name(member).to_owned()
    }

    pub fn intern_address(&mut self, address: SocketAddr) -> AddressId {
        AddressId(self.addresses.intern(crate::codec::canonical(address)))
    }

    /// Frees everything that is not live, after marking the IDs that live entries refer to.
    pub fn retain(&mut self, live: &mut LiveIds) {
        self.out.broadcasts.mark_live(live);
        self.world.delegates.retain(live);
        self.world.interner.retain(live);
        self.names.retain(|_, member| live.members.contains(member.0));
        self.addresses.retain(&live.addresses);
    }
}

impl Directory for Store {
    fn tables(&mut self) -> Tables<'_> {
        Tables {
            interner: &mut self.world.interner,
            lists: &mut self.lists,
            serf: &mut self.world.delegates,
            serf_lists: &mut self.out.serf_lists,
            coordinates: &mut self.out.coordinates,
        }
    }

    fn member(&mut self, name: &str) -> Option<MemberId> {
        self.names.get(name).copied().or_else(|| {
            let member = (!self.is_full()).then(|| self.world.interner.add_member(name))?;
            self.names.insert(name.to_owned(), member);
            Some(member)
        })
    }

    fn address(&mut self, address: SocketAddr) -> Option<AddressId> {
        Some(self.intern_address(address))
    }

    fn socket_address(&mut self, address: AddressId) -> Option<SocketAddr> {
        Some(self.addresses[address.0])
    }
}

/// Something that the state machine did during a call.
#[derive(Debug)]
pub(super) enum Effect {
    /// A packet for an address, with its messages stored separately.
    Packet(AddressId, Packet<'static>, Vec<Message>),
    Stream(StreamAction),
    Swim(swim::Event),
    Serf(serf::Event),
}

/// The outbox, which collects effects and holds the state of the node's delegate.
#[derive(Debug)]
pub(super) struct Effects {
    pub pending: VecDeque<Effect>,
    /// The application's broadcasts, if the node does not run Serf.
    pub broadcasts: BroadcastQueue,
    transmit_limit: u32,
    pub serf_members: PlainTable,
    serf_lists: PushPullStates,
    pub coordinates: CoordinateStore,
    now: Time,
}

impl Effects {
    /// Prepares for a call at `now` into a node that knows `members` members.
    pub fn begin_call(&mut self, now: Time, retransmit_mult: u32, members: u32) {
        self.now = now;
        self.transmit_limit = formulas::retransmit_limit(retransmit_mult, members);
    }
}

impl Outbox for Effects {
    type SharedData = Shared;

    fn send(&mut self, to: AddressId, packet: Packet<'_>) {
        let Packet { primary, messages, payload, envelope, len, purpose } = packet;
        let header = Packet { primary, messages: &[], payload, envelope, len, purpose };
        self.pending.push_back(Effect::Packet(to, header, messages.to_vec()));
    }

    fn stream_action(&mut self, action: StreamAction) {
        self.pending.push_back(Effect::Stream(action));
    }

    fn emit(&mut self, event: swim::Event) {
        self.pending.push_back(Effect::Swim(event));
    }

    fn has_broadcasts(&self) -> bool {
        !self.broadcasts.is_empty()
    }

    fn get_broadcasts(&mut self, room: DelegateBudget, messages: &mut Vec<Message>) {
        let DelegateBudget { overhead, limit } = room;
        let budget = Budget { overhead, limit, transmit_limit: self.transmit_limit };
        self.broadcasts.fill(budget, false, |message| messages.push(message));
    }
}

impl SerfOutbox for Effects {
    type Members<'m> = PlainView<'m>;

    fn emit_serf(&mut self, event: serf::Event) {
        self.pending.push_back(Effect::Serf(event));
    }

    fn members(&mut self) -> PlainView<'_> {
        self.serf_members.view(&mut self.serf_lists)
    }

    fn coordinate(&mut self) -> CoordinateRef<'_> {
        CoordinateRef { store: &mut self.coordinates, slot: 0, now: self.now }
    }
}
