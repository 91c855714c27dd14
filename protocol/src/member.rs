//! Members and member states, interned once for all nodes.
//!
//! A `MemberState` is one node's record of a member: status, incarnation and attributes. Most nodes
//! in a cluster have identical states, so they store four-byte IDs instead of copies. The content
//! of a suspect or dead message is a `MemberState` whose attributes are ignored. The caller owns the
//! interner, and all nodes in a simulation share it.

use std::hash::{Hash, Hasher};

use rustc_hash::FxHasher;

use crate::intern::{IdSet, InternTable, LiveIds, Slab};

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub struct $name(pub u32);

        impl $name {
            /// Returns the ID as an index.
            #[inline]
            pub const fn index(self) -> usize {
                self.0 as usize
            }
        }
    };
}

id!(
    /// The ID of a member's name. The protocol identifies members by name.
    MemberId
);
id!(
    /// The ID of a network address (IP and port).
    AddressId
);
id!(
    /// The ID of an interned [`Attributes`] value.
    AttributesId
);
id!(
    /// The ID of an interned [`MemberState`]. The two low bits are its status.
    MemberStateId
);

impl MemberStateId {
    /// Returns the ID of the `n`th state in an interner, with the status alive.
    #[inline]
    pub const fn nth(n: u32) -> Self {
        Self(n << 2)
    }

    /// Returns the state's status, without reading the interner.
    #[inline]
    pub const fn status(self) -> Status {
        match self.0 & 3 {
            0 => Status::Alive,
            1 => Status::Suspect,
            2 => Status::Dead,
            _ => Status::Left,
        }
    }

    /// Returns the ID of the state that differs from this one only in its status.
    #[inline]
    #[must_use]
    pub const fn with_status(self, status: Status) -> Self {
        Self(self.0 & !3 | status as u32)
    }
}

/// The default port of memberlist and Serf. Other products also use four-digit ports, so strings
/// and messages that contain a port have the same length.
pub const PORT: u16 = 7946;

impl AddressId {
    /// Formats the address as `IP:PORT`. Simulated addresses are in 10.0.0.0/8, starting at
    /// 10.0.0.1.
    pub fn text(self, port: u16) -> String {
        format!("{}:{port}", self.ip())
    }

    /// Formats the IP address without a port.
    pub fn ip(self) -> String {
        let [_, a, b, c] = (self.0 + 1).to_be_bytes();
        format!("10.{a}.{b}.{c}")
    }

    /// Parses the output of [`AddressId::text`]. Returns `None` unless `text` is a simulated
    /// address with port [`PORT`].
    pub fn from_text(text: &str) -> Option<Self> {
        let ip = text.strip_suffix(&format!(":{PORT}"))?;
        let mut parts = ip.strip_prefix("10.")?.split('.').map(str::parse::<u8>);
        let (a, b, c) = (parts.next()?.ok()?, parts.next()?.ok()?, parts.next()?.ok()?);
        u32::from_be_bytes([0, a, b, c]).checked_sub(1).map(Self)
    }
}

/// A member's state in a memberlist node's view, numbered as on the wire (`state.go: NodeStateType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Status {
    /// The member is considered alive.
    Alive = 0,
    /// The member is suspected of having failed, and a suspicion timer is running.
    Suspect = 1,
    /// Another member declared the member dead.
    Dead = 2,
    /// The member left the cluster by declaring itself dead.
    Left = 3,
}

impl Status {
    /// Returns whether the status is `Dead` or `Left`.
    #[inline]
    pub const fn is_dead_or_left(self) -> bool {
        matches!(self, Self::Dead | Self::Left)
    }
}

/// The fields of an alive message other than the name and incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Attributes {
    /// The address at which the member listens.
    pub address: AddressId,
    /// The metadata ID. Equal IDs represent identical bytes.
    pub meta: u32,
    /// Length of the metadata in bytes; at most 512.
    pub meta_len: u16,
    /// Protocol version spoken (`PCur`).
    pub protocol: u8,
}

/// A member's state, as recorded by a node or claimed by a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct MemberState {
    /// The member that this state describes.
    pub member: MemberId,
    /// The member's status.
    pub status: Status,
    /// The member's incarnation number.
    pub incarnation: u32,
    /// The member's attributes. In a suspect or dead message, they are ignored and may be
    /// [`Interner::NO_ATTRIBUTES`].
    pub attributes: AttributesId,
}

/// Shared storage for member names, attributes, member states and user message lengths.
#[derive(Clone, Debug, Default)]
pub struct Interner {
    names: String,
    name_ends: Vec<u32>,
    name_lens: Vec<u16>,
    /// The unused member IDs, in descending order.
    free_members: Vec<u32>,
    attributes: InternTable<Attributes>,
    /// Each state's member, incarnation and attributes. States that differ only in their status
    /// share an entry, which keeps this table in the CPU cache during an outage.
    states: InternTable<(MemberId, u32, AttributesId)>,
    user_message_lens: Slab<u32>,
    last_meta: u32,
    address_bytes: u8,
}

impl Interner {
    /// The placeholder for the attributes in a suspect or dead message.
    pub const NO_ATTRIBUTES: AttributesId = AttributesId(u32::MAX);

    /// Creates an empty interner. `address_bytes` is the length of an address on the wire: 4 or 16.
    pub fn new(address_bytes: u8) -> Self {
        Self { address_bytes, ..Self::default() }
    }

    /// Adds a member with the given name and returns its ID.
    pub fn add_member(&mut self, name: &str) -> MemberId {
        self.names.push_str(name);
        let (end, len) = (self.names.len() as u32, name.len() as u16);
        if let Some(id) = self.free_members.pop() {
            (self.name_ends[id as usize], self.name_lens[id as usize]) = (end, len);
            return MemberId(id);
        }
        self.name_ends.push(end);
        self.name_lens.push(len);
        MemberId(self.name_lens.len() as u32 - 1)
    }

    /// Returns a member's name.
    #[inline]
    pub fn name(&self, member: MemberId) -> &str {
        let end = self.name_ends[member.index()] as usize;
        &self.names[end - usize::from(self.name_lens[member.index()])..end]
    }

    /// Allocates an ID for new metadata of `meta_len` bytes. Empty metadata always has ID 0.
    pub fn new_meta(&mut self, meta_len: u16) -> u32 {
        if meta_len == 0 {
            return 0;
        }
        self.last_meta = self.last_meta.wrapping_add(1).max(1);
        self.last_meta
    }

    /// Adds a user message of `len` bytes and returns its id.
    pub fn add_user_message(&mut self, len: u32) -> u32 {
        self.user_message_lens.add(len)
    }

    /// Releases the ID of a user message so that a later message can reuse it.
    pub fn release_user_message(&mut self, id: u32) {
        self.user_message_lens.release(id);
    }

    /// Interns `attributes` and returns the ID.
    pub fn intern_attributes(&mut self, attributes: Attributes) -> AttributesId {
        AttributesId(self.attributes.intern(attributes))
    }

    /// Interns a member state and returns its ID.
    #[inline]
    pub fn intern_state(&mut self, state: MemberState) -> MemberStateId {
        let index = self.states.intern((state.member, state.incarnation, state.attributes));
        MemberStateId::nth(index).with_status(state.status)
    }

    /// Interns the state that replaces `held` when a node accepts a suspect or dead message.
    #[inline]
    pub fn intern_accepted(
        &mut self,
        held: MemberStateId,
        status: Status,
        incarnation: u32,
    ) -> MemberStateId {
        let record = self.state(held);
        if record.incarnation == incarnation {
            return held.with_status(status);
        }
        self.intern_state(MemberState { status, incarnation, ..record })
    }

    /// Interns the claim that `member` is suspect or dead at `incarnation`, and returns its ID.
    pub fn intern_accusation(
        &mut self,
        member: MemberId,
        status: Status,
        incarnation: u32,
    ) -> MemberStateId {
        self.intern_state(MemberState {
            member,
            status,
            incarnation,
            attributes: Self::NO_ATTRIBUTES,
        })
    }

    /// Frees everything that is not live, after marking the IDs that live entries refer to.
    pub fn retain(&mut self, live: &mut LiveIds) {
        let mut entries = IdSet::default();
        for id in live.states.iter() {
            let state = self.state(MemberStateId(id));
            entries.insert(id >> 2);
            live.members.insert(state.member.0);
            live.attributes.insert(state.attributes.0);
        }
        live.attributes.iter().for_each(|id| live.addresses.insert(self.attributes[id].address.0));
        self.states.retain(&entries);
        self.attributes.retain(&live.attributes);
        self.user_message_lens.retain(&live.messages);
        let mut names = String::new();
        for member in (0..self.member_count()).map(MemberId) {
            let name = if live.members.contains(member.0) { self.name(member) } else { "" };
            names.push_str(name);
            self.name_lens[member.index()] = name.len() as u16;
            self.name_ends[member.index()] = names.len() as u32;
        }
        self.names = names;
        self.free_members = live.members.complement(self.name_lens.len());
    }

    /// Returns the exclusive upper bound of all member IDs.
    pub fn member_count(&self) -> u32 {
        self.name_lens.len() as u32
    }

    /// Returns a hash of the member names, in order, and the address length.
    /// [`MeasuredLengths`](crate::sizes::MeasuredLengths) depends on nothing else in the interner.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = FxHasher::default();
        (&self.names, &self.name_lens, self.address_bytes).hash(&mut hasher);
        hasher.finish()
    }

    /// Returns the number of interned attribute sets.
    pub fn attributes_count(&self) -> u32 {
        self.attributes.id_bound()
    }

    /// Returns the member state with the given ID.
    #[inline]
    pub fn state(&self, id: MemberStateId) -> MemberState {
        let (member, incarnation, attributes) = self.states[id.0 >> 2];
        MemberState { member, status: id.status(), incarnation, attributes }
    }

    /// Prefetches the attributes of a member state.
    #[inline]
    pub fn prefetch_attributes(&self, id: MemberStateId) {
        self.attributes.prefetch(self.state(id).attributes.0);
    }

    /// Returns the attributes with the given ID, which must not be [`Interner::NO_ATTRIBUTES`].
    #[inline]
    pub fn attributes(&self, id: AttributesId) -> Attributes {
        self.attributes[id.0]
    }

    /// Returns the length of a member's name in bytes.
    #[inline]
    pub fn name_len(&self, member: MemberId) -> u32 {
        u32::from(self.name_lens[member.index()])
    }

    /// Returns the length of a user message in bytes.
    pub fn user_message_len(&self, id: u32) -> u32 {
        self.user_message_lens[id]
    }

    /// Returns the length of an address on the wire in bytes.
    pub const fn address_bytes(&self) -> u8 {
        self.address_bytes
    }
}
