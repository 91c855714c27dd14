//! Runs a node on loopback sockets, without threads.

use std::{
    collections::BTreeMap,
    io::{self, ErrorKind, Read as _, Write as _},
    net::{SocketAddr, TcpListener, TcpStream, UdpSocket},
    time::Instant,
};

use wavetank_protocol::{ConnectionId, Error, Transmit};

use super::Node;

/// A node with its sockets.
pub struct Agent<N: Node> {
    /// The node.
    pub node: N,
    /// The node's events so far.
    pub events: Vec<N::Event>,
    /// The node's errors so far.
    pub errors: Vec<Error>,
    udp: UdpSocket,
    listener: TcpListener,
    streams: BTreeMap<ConnectionId, TcpStream>,
}

impl<N: Node> Agent<N> {
    /// Binds a free port on 127.0.0.1, and creates the node for that address.
    pub fn new(create: impl FnOnce(SocketAddr) -> N) -> Self {
        let bind = || {
            let listener = TcpListener::bind("127.0.0.1:0")?;
            let address = listener.local_addr()?;
            let udp = UdpSocket::bind(address)?;
            udp.set_nonblocking(true).and(listener.set_nonblocking(true))?;
            Ok::<_, io::Error>((address, udp, listener))
        };
        let (address, udp, listener) = (0..32).find_map(|_| bind().ok()).expect("a free port");
        let (events, errors, streams) = Default::default();
        Self { node: create(address), events, errors, udp, listener, streams }
    }

    /// Handles everything that has arrived or is due. Writes must fit in the socket's buffer.
    pub fn step(&mut self) {
        let (now, node, mut buffer) = (Instant::now(), &mut self.node, vec![0; 1 << 16]);
        while let Ok((len, from)) = self.udp.recv_from(&mut buffer) {
            self.errors.extend(node.handle_packet(now, from, &buffer[..len]).err());
        }
        while let Ok((stream, _)) = self.listener.accept() {
            self.streams.insert(node.accept(now), stream);
        }
        self.streams.retain(|&id, stream| {
            match stream.set_nonblocking(true).and_then(|()| stream.read(&mut buffer)) {
                Ok(len @ 1..) => {
                    self.errors.extend(node.handle_data(now, id, &buffer[..len]).err());
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => {}
                _ => {
                    node.handle_closed(now, id);
                    return false;
                }
            }
            true
        });
        node.handle_timeout(now);
        while let Some(transmit) = node.poll_transmit() {
            match transmit {
                Transmit::Packet { to, bytes } => _ = self.udp.send_to(&bytes, to),
                Transmit::Request { connection, to, bytes } => {
                    match TcpStream::connect(to).and_then(|mut s| s.write_all(&bytes).map(|()| s)) {
                        Ok(stream) => _ = self.streams.insert(connection, stream),
                        Err(_) => node.handle_closed(now, connection),
                    }
                }
                Transmit::Reply { connection, bytes } => {
                    self.streams.remove(&connection).map(|mut stream| stream.write_all(&bytes));
                }
                Transmit::Close { connection } => _ = self.streams.remove(&connection),
            }
        }
        self.events.extend(std::iter::from_fn(|| node.poll_event()));
    }
}
