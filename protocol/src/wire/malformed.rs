//! The decoding error type.

use std::fmt;

/// An error from decoding a packet or message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Malformed {
    /// The input ended in the middle of a value. On a TCP connection, wait for more data, unless
    /// the error occurred inside a complete encrypted or compressed message.
    Truncated,
    /// A msgpack value does not match its field's type. Contains the value's first byte.
    Type(u8),
    /// An integer does not fit its field, a length is negative, or the padding is longer than the
    /// plaintext.
    Range,
    /// The message type is unknown or not allowed here, or a Serf query filter has an unknown type.
    Kind(u8),
    /// A byte length or item count exceeds its limit.
    TooLarge {
        /// The limit that was exceeded.
        limit: u32,
    },
    /// The checksum does not match.
    Checksum,
    /// The compression algorithm is not LZW.
    Algorithm(u8),
    /// The compressed data has no end code.
    Unfinished,
    /// The encryption version is not 0 or 1, or the coordinate version is not 1.
    Version(u8),
    /// An LZW code was used before it was defined.
    Code(u16),
    /// The label is mismatched, missing or empty, or a proxy should have removed it
    /// (`SkipInboundLabelCheck`).
    Label,
    /// No key can decrypt the message. It was encrypted with a different key or label, or it was
    /// modified.
    Key,
    /// A TCP message is plaintext although encryption is required, or encrypted although no keys
    /// are configured.
    Encryption,
    /// Compound or compressed messages are nested too deeply.
    Depth,
}

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Truncated => f.write_str("unexpected end of input"),
            Self::Type(byte) => write!(f, "unexpected msgpack type {byte:#04x}"),
            Self::Range => f.write_str("integer out of range"),
            Self::Kind(byte) => write!(f, "unexpected message type {byte}"),
            Self::TooLarge { limit } => write!(f, "size exceeds the limit of {limit}"),
            Self::Checksum => f.write_str("checksum mismatch"),
            Self::Algorithm(byte) => write!(f, "unknown compression algorithm {byte}"),
            Self::Unfinished => f.write_str("compressed data has no end code"),
            Self::Version(byte) => write!(f, "unknown version {byte}"),
            Self::Code(code) => write!(f, "undefined LZW code {code}"),
            Self::Label => f.write_str("label mismatch"),
            Self::Key => f.write_str("no installed key can decrypt the message"),
            Self::Encryption => {
                f.write_str("message encryption does not match the receiver's settings")
            }
            Self::Depth => f.write_str("messages are nested too deeply"),
        }
    }
}

impl std::error::Error for Malformed {}
