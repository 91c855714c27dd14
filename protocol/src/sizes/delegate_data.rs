//! What a delegate tells about its messages and states, so that their lengths on the wire are
//! known.

use std::{fmt::Debug, hash::Hash};

use super::content::NodeInfo;
use crate::{
    belief::{Interner, MemberId},
    rng::CounterRng,
};

/// What the delegates of all nodes share: the data that the ids of messages and states stand for.
pub trait SharedDelegateData: Debug + Default + 'static {
    /// The contents of messages; `()` if they are random bytes.
    type Messages: MessageData;
    /// What determines the length of a node's state.
    type StateLen: Copy + Debug;
    /// What was measured by compressing states.
    type MeasuredStates: Debug + Default;

    /// The contents of messages.
    fn messages(&self) -> &Self::Messages;

    /// Length of a state in bytes.
    fn state_len(len: &Self::StateLen) -> u32;

    /// How many bytes a state adds to the compressed list of `n` members, whose records are
    /// `records_len` bytes long. None if it is random bytes.
    fn state_lzw_len(
        contents: Contents<'_, Self>,
        measured: &mut Self::MeasuredStates,
        n: u32,
        records_len: u64,
        len: &Self::StateLen,
    ) -> Option<u32>;
}

/// The contents of a delegate's messages, on which their compressed length depends. The interner
/// has the uncompressed length.
pub trait MessageData: Debug + Default + 'static {
    /// The shape of a packet's user messages. Packets of equal shape are taken to be compressed
    /// alike.
    type Shape: Copy + Debug + Default + Eq + Hash;

    /// Length of an ack's payload in bytes (`PingDelegate.AckPayload`).
    const ACK_PAYLOAD_LEN: u32 = 0;

    /// Appends a typical payload of an ack; each number gives another one.
    fn ack_payload(_number: u32, _out: &mut Vec<u8>) {}

    /// The class of a message that is alone in its packet. Messages of equal class and length are
    /// taken to be compressed alike. None if there is no class for it.
    fn standalone_class(&self, _message_id: u32) -> Option<u8> {
        None
    }

    /// Appends a typical message of a class that `from` sends to `to`, with `len` bytes if their
    /// names are short enough.
    fn make_standalone(
        _class: u8,
        _len: u32,
        _from: NodeInfo<'_>,
        _to: NodeInfo<'_>,
        _rng: &mut CounterRng,
        _out: &mut Vec<u8>,
    ) {
    }

    /// Adds a message to the shape of its packet. Returns false if it is random bytes. `is_new`
    /// tells whether a name in the message is new in the packet.
    fn add_to_shape(
        &self,
        _shape: &mut Self::Shape,
        _message_id: u32,
        _is_new: impl FnOnce(MemberId) -> bool,
    ) -> bool {
        false
    }

    /// The final shape when all messages are added, with its counts `rounded`. None if no message
    /// was added.
    fn finish_shape(_shape: Self::Shape, _rounded: impl Fn(u32) -> u32) -> Option<Self::Shape> {
        None
    }

    /// How many messages and names a typical packet of this shape contains.
    fn shape_counts(_shape: &Self::Shape) -> ShapeCounts {
        ShapeCounts::default()
    }

    /// Appends typical messages of a shape to `parts`. `named` are members whose names the packet's
    /// other messages contain, and `drawn` further ones.
    fn make_messages(
        _contents: Contents<'_, Self>,
        _shape: &Self::Shape,
        _named: &[MemberId],
        _drawn: &[MemberId],
        _rng: &mut CounterRng,
        _parts: &mut Vec<Vec<u8>>,
    ) {
    }
}

/// How many messages and names a packet of some shape contains.
#[derive(Clone, Copy, Debug, Default)]
pub struct ShapeCounts {
    /// Number of the delegate's messages.
    pub messages: u32,
    /// Number of names that only these messages contain.
    pub new_names: usize,
    /// The same, and further names that are needed to make a typical packet.
    pub names: usize,
    /// Typical messages may differ much from real ones, so only the ratio of compression is used.
    pub is_sample: bool,
}

/// What the ids in messages stand for, to find their lengths.
#[derive(Debug)]
pub struct Contents<'a, D: ?Sized> {
    /// Members, beliefs and lengths of user messages.
    pub interner: &'a Interner,
    /// The contents of the delegate's messages.
    pub delegates: &'a D,
}

impl<D: ?Sized> Clone for Contents<'_, D> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<D: ?Sized> Copy for Contents<'_, D> {}

impl<'a, D: SharedDelegateData> Contents<'a, D> {
    /// The same without the delegate's states.
    #[inline]
    pub(crate) fn messages(self) -> Contents<'a, D::Messages> {
        Contents { interner: self.interner, delegates: self.delegates.messages() }
    }
}

impl<'a, D> Contents<'a, D> {
    pub(crate) fn node_info(&self, member: MemberId) -> NodeInfo<'a> {
        NodeInfo::of(self.interner, member)
    }
}

/// For nodes without a delegate.
impl SharedDelegateData for () {
    type Messages = ();
    type StateLen = ();
    type MeasuredStates = ();

    fn messages(&self) -> &() {
        self
    }

    fn state_len((): &()) -> u32 {
        0
    }

    fn state_lzw_len(_: Contents<'_, ()>, (): &mut (), _: u32, _: u64, (): &()) -> Option<u32> {
        None
    }
}

/// For messages of random bytes.
impl MessageData for () {
    type Shape = ();
}
