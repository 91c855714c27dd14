//! Drivers for the library's [`Memberlist`] and [`Serf`] nodes: in memory with a virtual clock, and
//! on real sockets.

pub mod hostile;
pub mod memory;
pub mod sockets;

use std::{net::SocketAddr, time::Instant};

use wavetank_protocol::{
    ConnectionId, Error, Memberlist, MemberlistEvent, Serf, SerfEvent, Transmit,
};

/// The methods that both node types have.
#[expect(missing_docs, reason = "the node types document them")]
pub trait Node {
    type Event;

    fn handle_packet(&mut self, now: Instant, from: SocketAddr, bytes: &[u8]) -> Result<(), Error>;
    fn accept(&mut self, now: Instant) -> ConnectionId;
    fn handle_data(&mut self, now: Instant, id: ConnectionId, bytes: &[u8]) -> Result<(), Error>;
    fn handle_closed(&mut self, now: Instant, id: ConnectionId);
    fn handle_timeout(&mut self, now: Instant);
    fn poll_timeout(&self) -> Option<Instant>;
    fn poll_transmit(&mut self) -> Option<Transmit>;
    fn poll_event(&mut self) -> Option<Self::Event>;
}

macro_rules! implement {
    ($node:ty, $event:ty) => {
        impl Node for $node {
            type Event = $event;

            fn handle_packet(
                &mut self,
                now: Instant,
                from: SocketAddr,
                bytes: &[u8],
            ) -> Result<(), Error> {
                self.handle_packet(now, from, bytes)
            }
            fn accept(&mut self, now: Instant) -> ConnectionId {
                self.accept(now)
            }
            fn handle_data(
                &mut self,
                now: Instant,
                id: ConnectionId,
                bytes: &[u8],
            ) -> Result<(), Error> {
                self.handle_data(now, id, bytes)
            }
            fn handle_closed(&mut self, now: Instant, id: ConnectionId) {
                self.handle_closed(now, id);
            }
            fn handle_timeout(&mut self, now: Instant) {
                self.handle_timeout(now);
            }
            fn poll_timeout(&self) -> Option<Instant> {
                self.poll_timeout()
            }
            fn poll_transmit(&mut self) -> Option<Transmit> {
                self.poll_transmit()
            }
            fn poll_event(&mut self) -> Option<$event> {
                self.poll_event()
            }
        }
    };
}

implement!(Memberlist, MemberlistEvent);
implement!(Serf, SerfEvent);
