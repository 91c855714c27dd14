//! The ack payload, which contains the sender's network coordinate (`serf/ping_delegate.go`; serf
//! 10.4).

use crate::{
    config::Compat,
    wire::{
        Malformed,
        message::record,
        msgpack::{Reader, Writer},
    },
};

/// The version byte before the coordinate.
const VERSION: u8 = 1;

/// A network coordinate (`coordinate/coordinate.go: Coordinate`). All fields except `error` are in
/// seconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Coordinate {
    /// The position.
    pub vec: Vec<f64>,
    /// The estimated relative error, at most 1.5.
    pub error: f64,
    /// A correction that is added to all distances.
    pub adjustment: f64,
    /// The latency of the node's own link to the network.
    pub height: f64,
}

record!(Coordinate {
    b"Vec" => vec,
    b"Error" => error,
    b"Adjustment" => adjustment,
    b"Height" => height,
});

impl Coordinate {
    /// Decodes the payload of an ack.
    pub fn decode(payload: &[u8]) -> Result<Self, Malformed> {
        let (&version, body) = payload.split_first().ok_or(Malformed::Truncated)?;
        if version != VERSION {
            return Err(Malformed::Version(version));
        }
        Reader::new(body).record()
    }

    /// Appends the payload of an ack.
    pub fn encode(&self, out: &mut Vec<u8>) {
        Writer::new(out, Compat::Head).message(VERSION, self);
    }
}
