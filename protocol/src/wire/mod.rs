//! memberlist's wire format: encoding, decoding, and the lengths of encoded messages.
//!
//! A UDP packet is `label(encrypt(crc(compress(compound(messages)))))`. A TCP connection carries a
//! `label`, then one `encrypt(compress(message))` in each direction. Every layer is optional and
//! has its own module:
//!
//! ```text
//!   label ‖ version ‖ nonce ‖ [ 0c ‖ crc ‖ [ 09 ‖ {Algo, Buf: lzw} ] ] ‖ tag
//!   label    seal               crc          compress, lzw              <- compound <- message <- msgpack
//! ```
//!
//! The simulator does not encode packets: [`len`] and `layers` compute their lengths. Encoding and
//! decoding are for real networks. Property tests check that the lengths
//! agree with what is encoded.
//!
//! Decoding never panics: any input yields a value or a [`Malformed`] error. Memory use is
//! proportional to the input or has a documented limit.

pub mod compound;
pub mod compress;
pub mod crc;
pub mod label;
mod layers;
pub mod len;
pub mod lzw;
pub mod message;
pub mod msgpack;
pub mod packet;
pub mod seal;
pub mod stream;

mod malformed;
#[cfg(test)]
pub(crate) mod tests;

pub use malformed::Malformed;
pub use message::{
    Accusation, Ack, Alive, Bytes, ErrResponse, IndirectPing, Message, Nack, Ping, PushNodeState,
    PushPullHeader, Text, UserHeader,
};

/// Defines an enum of message types, each with its first byte, and `from_byte`.
macro_rules! message_types {
    ($(#[$about:meta])* pub enum $name:ident { $($(#[$doc:meta])* $kind:ident = $byte:literal,)* }) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum $name {
            $($(#[$doc])* $kind = $byte,)*
        }

        impl $name {
            /// Returns the message type for a type byte, or `None` if it is unknown.
            pub const fn from_byte(byte: u8) -> Option<Self> {
                Some(match byte {
                    $($byte => Self::$kind,)*
                    _ => return None,
                })
            }
        }
    };
}
pub(crate) use message_types;

message_types! {
    /// The first byte of every message (`net.go: messageType`).
    pub enum MessageType {
        /// A ping.
        Ping = 0,
        /// A request to ping another member on the sender's behalf.
        IndirectPing = 1,
        /// The reply to a ping.
        Ack = 2,
        /// A member is suspected.
        Suspect = 3,
        /// A member is alive.
        Alive = 4,
        /// A member is dead or has left.
        Dead = 5,
        /// One side's state in a push/pull sync (TCP only).
        PushPull = 6,
        /// Several messages in one packet.
        Compound = 7,
        /// An application payload.
        User = 8,
        /// A compressed message.
        Compress = 9,
        /// An encrypted message (TCP only).
        Encrypt = 10,
        /// An intermediary's notice that the target of an indirect probe did not reply in time.
        Nack = 11,
        /// A message prefixed with its checksum.
        Crc = 12,
        /// An error reply on a TCP connection.
        Err = 13,
    }
}
