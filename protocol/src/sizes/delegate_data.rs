//! Traits through which a delegate describes its messages and states, so that their wire lengths
//! can be computed.

use std::{fmt::Debug, hash::Hash};

use super::content::NodeInfo;
use crate::{
    member::{Interner, MemberId},
    rng::CounterRng,
};

/// Data shared by the delegates of all nodes, which message IDs and state IDs refer to.
pub trait SharedDelegateData: Debug + Default + 'static {
    /// The message contents, or `()` if messages are random bytes.
    type Messages: MessageData;
    /// The data that determines the length of a node's state.
    type StateLen: Copy + Debug;
    /// Cached measurements of compressed states.
    type MeasuredStates: Debug + Default;

    /// Returns the message contents.
    fn messages(&self) -> &Self::Messages;

    /// Returns the length of a state in bytes.
    fn state_len(len: &Self::StateLen) -> u32;

    /// Returns the number of bytes that a state adds to a compressed list of `n` members whose
    /// records total `records_len` bytes, or `None` if the state is random bytes.
    fn state_lzw_len(
        contents: Contents<'_, Self>,
        measured: &mut Self::MeasuredStates,
        n: u32,
        records_len: u64,
        len: &Self::StateLen,
    ) -> Option<u32>;
}

/// The contents of a delegate's messages, which determine their compressed lengths. The interner
/// stores their uncompressed lengths.
pub trait MessageData: Debug + Default + 'static {
    /// The shape of a packet's user messages. Packets with the same shape are assumed to compress
    /// equally well.
    type Shape: Copy + Debug + Default + Eq + Hash;

    /// Length of an ack's payload in bytes (`PingDelegate.AckPayload`).
    const ACK_PAYLOAD_LEN: u32 = 0;

    /// Appends a sample ack payload. Each number yields a different payload.
    fn ack_payload(_number: u32, _out: &mut Vec<u8>) {}

    /// Returns the class of a message that is alone in its packet, or `None` if it has no class.
    /// Messages with the same class and length are assumed to compress equally well.
    fn standalone_class(&self, _message_id: u32) -> Option<u8> {
        None
    }

    /// Appends a sample message of the given class from one node to another. The message is `len`
    /// bytes long if the node names are short enough.
    fn make_standalone(
        _class: u8,
        _len: u32,
        _from: NodeInfo<'_>,
        _to: NodeInfo<'_>,
        _rng: &mut CounterRng,
        _out: &mut Vec<u8>,
    ) {
    }

    /// Adds a message to its packet's shape. Returns `false` if the message is random bytes.
    /// `is_new` reports whether a member name appears in the packet for the first time.
    fn add_to_shape(
        &self,
        _shape: &mut Self::Shape,
        _message_id: u32,
        _is_new: impl FnOnce(MemberId) -> bool,
    ) -> bool {
        false
    }

    /// Finalizes a shape by applying `rounded` to its counts. Returns `None` if no message was
    /// added.
    fn finish_shape(_shape: Self::Shape, _rounded: impl Fn(u32) -> u32) -> Option<Self::Shape> {
        None
    }

    /// Returns the number of messages and names in a sample packet of the given shape.
    fn shape_counts(_shape: &Self::Shape) -> ShapeCounts {
        ShapeCounts::default()
    }

    /// Appends sample messages for a shape to `parts`. `named` lists the members that the packet's
    /// other messages mention, and `drawn` lists additional members.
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

/// The number of messages and names in a packet of a given shape.
#[derive(Clone, Copy, Debug, Default)]
pub struct ShapeCounts {
    /// The number of delegate messages.
    pub messages: u32,
    /// The number of names that appear only in the delegate messages.
    pub new_names: usize,
    /// `new_names` plus any additional names needed to generate a sample packet.
    pub names: usize,
    /// Whether sample messages may differ so much from real ones that only their compression ratio
    /// should be used.
    pub is_sample: bool,
}

/// The data needed to resolve the IDs in messages and compute message lengths.
#[derive(Debug)]
pub struct Contents<'a, D: ?Sized> {
    /// Members, member states and user message lengths.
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
    /// Returns the message contents, without the delegate's states.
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
