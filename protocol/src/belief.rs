//! Members, and beliefs about them, interned once for all nodes.
//!
//! A *belief* is a node's record of a member: status, incarnation and attributes. Most nodes of a
//! cluster hold equal beliefs, so they store ids of four bytes. An *accusation*, the content of a
//! suspect or dead message, is a belief without attributes. The caller owns the interner. All nodes
//! of a simulation share one.

use std::hash::{Hash, Hasher};

use rustc_hash::{FxHashMap, FxHasher};

macro_rules! id {
    ($(#[$doc:meta])* $name:ident) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, PartialOrd, Ord)]
        pub struct $name(pub u32);

        impl $name {
            /// The id as an index.
            #[inline]
            pub const fn index(self) -> usize {
                self.0 as usize
            }
        }
    };
}

id!(
    /// The number of a member's name, by which the protocol identifies it.
    MemberId
);
id!(
    /// The number of a network address (IP and port).
    AddressId
);
id!(
    /// The number of interned [`Attributes`].
    AttributesId
);
id!(
    /// The number of an interned [`Belief`].
    BeliefId
);

/// The default port of memberlist and Serf. The ports of other products have four digits too, so
/// texts and messages that contain them are as long.
pub const PORT: u16 = 7946;

impl AddressId {
    /// The address as `IP:PORT`: simulated members live in 10.0.0.0/8, counted from 10.0.0.1.
    pub fn text(self, port: u16) -> String {
        format!("{}:{port}", self.ip())
    }

    /// The address without its port.
    pub fn ip(self) -> String {
        let [_, a, b, c] = (self.0 + 1).to_be_bytes();
        format!("10.{a}.{b}.{c}")
    }

    /// Reads what [`AddressId::text`] wrote with [`PORT`].
    pub fn from_text(text: &str) -> Option<Self> {
        let ip = text.strip_suffix(&format!(":{PORT}"))?;
        let mut parts = ip.strip_prefix("10.")?.split('.').map(str::parse::<u8>);
        let (a, b, c) = (parts.next()?.ok()?, parts.next()?.ok()?, parts.next()?.ok()?);
        u32::from_be_bytes([0, a, b, c]).checked_sub(1).map(Self)
    }
}

/// A member's state in a view, numbered as on the wire (`state.go: NodeStateType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
#[repr(u8)]
pub enum Status {
    /// Believed to run.
    Alive = 0,
    /// Suspected to have failed; a suspicion timer runs.
    Suspect = 1,
    /// Declared dead by another member.
    Dead = 2,
    /// Declared dead by itself: it has left.
    Left = 3,
}

impl Status {
    /// Dead or left.
    #[inline]
    pub const fn is_dead_or_left(self) -> bool {
        matches!(self, Self::Dead | Self::Left)
    }
}

/// What an alive message says beside name and incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Attributes {
    /// The address at which the member listens.
    pub address: AddressId,
    /// The number of the metadata: equal numbers stand for equal bytes.
    pub meta: u32,
    /// Length of the metadata in bytes; at most 512.
    pub meta_len: u16,
    /// Protocol version spoken (`PCur`).
    pub protocol: u8,
}

/// A node's record of a member, or what a message claims about the member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Belief {
    /// The member that it is about.
    pub member: MemberId,
    /// State.
    pub status: Status,
    /// Incarnation.
    pub incarnation: u32,
    /// Attributes; [`Interner::NO_ATTRIBUTES`] in an accusation.
    pub attributes: AttributesId,
}

/// Number of entries in the cache of beliefs.
const ACCEPTED_CACHE_LEN: usize = 4096;

/// All members' names, attributes and beliefs, and the lengths of user messages.
#[derive(Clone, Debug, Default)]
pub struct Interner {
    names: String,
    name_ends: Vec<u32>,
    name_lens: Vec<u16>,
    attributes: Vec<Attributes>,
    attributes_index: FxHashMap<Attributes, AttributesId>,
    beliefs: Vec<Belief>,
    belief_index: FxHashMap<Belief, BeliefId>,
    /// By accusation, modulo its length: what [`Self::intern_accepted`] returned last.
    accepted_cache: Vec<BeliefId>,
    user_message_lens: Vec<u32>,
    free_user_messages: Vec<u32>,
    last_meta: u32,
    address_bytes: u8,
}

impl Interner {
    /// Stands for the attributes in an accusation.
    pub const NO_ATTRIBUTES: AttributesId = AttributesId(u32::MAX);

    /// An empty interner; on the wire, addresses take `address_bytes`, 4 or 16.
    pub fn new(address_bytes: u8) -> Self {
        Self { address_bytes, ..Self::default() }
    }

    /// Adds a member by its name.
    pub fn add_member(&mut self, name: &str) -> MemberId {
        self.names.push_str(name);
        self.name_ends.push(self.names.len() as u32);
        self.name_lens.push(name.len() as u16);
        MemberId(self.name_lens.len() as u32 - 1)
    }

    /// A member's name.
    pub fn name(&self, member: MemberId) -> &str {
        let end = self.name_ends[member.index()] as usize;
        &self.names[end - usize::from(self.name_lens[member.index()])..end]
    }

    /// The number for new metadata of `meta_len` bytes; 0 stands for empty metadata.
    pub fn new_meta(&mut self, meta_len: u16) -> u32 {
        if meta_len == 0 {
            return 0;
        }
        self.last_meta += 1;
        self.last_meta
    }

    /// Adds a user message of `len` bytes and returns its id.
    pub fn add_user_message(&mut self, len: u32) -> u32 {
        if let Some(id) = self.free_user_messages.pop() {
            self.user_message_lens[id as usize] = len;
            return id;
        }
        self.user_message_lens.push(len);
        self.user_message_lens.len() as u32 - 1
    }

    /// Releases the id of a user message that is no longer in use; a later message gets it.
    pub fn release_user_message(&mut self, id: u32) {
        self.free_user_messages.push(id);
    }

    /// The id of these attributes, which are added if they are new.
    pub fn intern_attributes(&mut self, attributes: Attributes) -> AttributesId {
        let next = AttributesId(self.attributes.len() as u32);
        let id = *self.attributes_index.entry(attributes).or_insert(next);
        if id == next {
            self.attributes.push(attributes);
        }
        id
    }

    /// The id of a belief, which is added if it is new.
    #[inline]
    pub fn intern_belief(&mut self, belief: Belief) -> BeliefId {
        let next = BeliefId(self.beliefs.len() as u32);
        let id = *self.belief_index.entry(belief).or_insert(next);
        if id == next {
            self.beliefs.push(belief);
        }
        id
    }

    /// The id of the belief of a node that has accepted an accusation. Usually that is the belief of
    /// the last node that did, which is not looked up again.
    #[inline]
    pub fn intern_accepted(&mut self, accusation: BeliefId, belief: Belief) -> BeliefId {
        let place = accusation.index() % ACCEPTED_CACHE_LEN;
        match self.accepted_cache.get(place) {
            Some(&id) if self.belief(id) == belief => id,
            _ => {
                let id = self.intern_belief(belief);
                self.accepted_cache.resize(ACCEPTED_CACHE_LEN, id);
                self.accepted_cache[place] = id;
                id
            }
        }
    }

    /// The id of an accusation, which is added if it is new: the member is suspect or dead at this
    /// incarnation.
    pub fn intern_accusation(
        &mut self,
        member: MemberId,
        status: Status,
        incarnation: u32,
    ) -> BeliefId {
        self.intern_belief(Belief { member, status, incarnation, attributes: Self::NO_ATTRIBUTES })
    }

    /// Number of members ever added.
    pub fn member_count(&self) -> u32 {
        self.name_lens.len() as u32
    }

    /// A hash of all names, in their order, and of the length of addresses: all that
    /// [`MeasuredLengths`](crate::sizes::MeasuredLengths) take from the interner.
    pub fn fingerprint(&self) -> u64 {
        let mut hasher = FxHasher::default();
        (&self.names, &self.name_lens, self.address_bytes).hash(&mut hasher);
        hasher.finish()
    }

    /// Number of attributes interned.
    pub fn attributes_count(&self) -> u32 {
        self.attributes.len() as u32
    }

    /// The belief with this id.
    #[inline]
    pub fn belief(&self, id: BeliefId) -> Belief {
        self.beliefs[id.index()]
    }

    /// The attributes with this id, which must not be [`Interner::NO_ATTRIBUTES`].
    #[inline]
    pub fn attributes(&self, id: AttributesId) -> Attributes {
        self.attributes[id.index()]
    }

    /// Length of a member's name in bytes.
    #[inline]
    pub fn name_len(&self, member: MemberId) -> u32 {
        u32::from(self.name_lens[member.index()])
    }

    /// Length of a user message in bytes.
    pub fn user_message_len(&self, id: u32) -> u32 {
        self.user_message_lens[id as usize]
    }

    /// Length of an address on the wire in bytes.
    pub const fn address_bytes(&self) -> u8 {
        self.address_bytes
    }
}
