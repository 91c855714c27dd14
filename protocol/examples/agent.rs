//! A Serf agent on blocking sockets and threads.
//!
//! Usage: `agent NAME ADDRESS [PEER...]`. The agent prints its events, echoes queries, sends each
//! line of its input as a user event, and leaves the cluster when the input ends. To encrypt
//! its traffic, set `ENCRYPT_KEY` to the output of `serf keygen`.

use std::{
    collections::BTreeMap,
    error::Error,
    io::{Read, Write},
    net::{Shutdown, SocketAddr, TcpListener, TcpStream, UdpSocket},
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use wavetank_protocol::{Config, ConnectionId, Serf, SerfEvent, Transmit};

const TIMEOUT: Duration = Duration::from_secs(10);

enum Input {
    Packet(SocketAddr, Vec<u8>),
    Accepted(TcpStream),
    Data(ConnectionId, Vec<u8>),
    Closed(ConnectionId),
    Line(Option<String>),
}

fn main() -> Result<(), Box<dyn Error>> {
    let mut args = std::env::args().skip(1);
    let name = args.next().ok_or("usage: agent NAME ADDRESS [PEER...]")?;
    let addresses = args.map(|arg| arg.parse()).collect::<Result<Vec<SocketAddr>, _>>()?;
    let (&address, peers) = addresses.split_first().ok_or("missing address")?;
    let (udp, listener) = (Arc::new(UdpSocket::bind(address)?), TcpListener::bind(address)?);
    let mut config = Config::lan(name, address);
    if let Ok(key) = std::env::var("ENCRYPT_KEY") {
        config.keys.push(key.parse()?);
    }
    let mut serf = Serf::new(config, Instant::now())?;
    serf.join(Instant::now(), peers)?;

    // One thread for each source of input.
    let (sender, inputs) = mpsc::sync_channel(1024);
    let (tx, socket, mut buffer) = (sender.clone(), udp.clone(), vec![0; 65_536]);
    thread::spawn(move || {
        while let Ok((len, from)) = socket.recv_from(&mut buffer) {
            let _ = tx.send(Input::Packet(from, buffer[..len].to_vec()));
        }
    });
    let tx = sender.clone();
    thread::spawn(move || {
        listener.incoming().flatten().try_for_each(|s| tx.send(Input::Accepted(s)))
    });
    let tx = sender.clone();
    thread::spawn(move || {
        let lines = std::io::stdin().lines().map_while(Result::ok);
        lines.map(Some).chain([None]).try_for_each(|line| tx.send(Input::Line(line)))
    });

    let mut incoming: BTreeMap<ConnectionId, Arc<TcpStream>> = BTreeMap::new();
    loop {
        while let Some(event) = serf.poll_event() {
            match event {
                SerfEvent::Member(kind, member) => println!("{} {}", kind.name(), member.name),
                SerfEvent::User { name, .. } => println!("user-event {name}"),
                SerfEvent::Query(query) => {
                    let echo = query.payload.clone();
                    let _ = serf.respond(Instant::now(), query, &echo);
                }
                SerfEvent::LeaveFinished { .. } | SerfEvent::Shutdown => return Ok(()),
                other => println!("{other:?}"),
            }
        }
        while let Some(transmit) = serf.poll_transmit() {
            let tx = sender.clone();
            match transmit {
                Transmit::Packet { to, bytes } => _ = udp.send_to(&bytes, to),
                Transmit::Request { connection, to, bytes } => {
                    _ = thread::spawn(move || {
                        let stream = TcpStream::connect_timeout(&to, TIMEOUT).ok();
                        let stream = stream.filter(|stream| write(stream, &bytes));
                        read(stream.as_ref(), connection, &tx);
                    });
                }
                Transmit::Reply { connection, bytes } => {
                    let Some(stream) = incoming.remove(&connection) else { continue };
                    thread::spawn(move || {
                        (write(&stream, &bytes), stream.shutdown(Shutdown::Both))
                    });
                }
                // An outgoing connection ends when the peer closes it, or at the read timeout.
                Transmit::Close { connection } => {
                    incoming.remove(&connection).map(|stream| stream.shutdown(Shutdown::Both));
                }
            }
        }
        let wait =
            serf.poll_timeout().map_or(TIMEOUT, |at| at.saturating_duration_since(Instant::now()));
        let input = inputs.recv_timeout(wait);
        let now = Instant::now();
        let mut result = Ok(());
        match input {
            Ok(Input::Packet(from, bytes)) => result = serf.handle_packet(now, from, &bytes),
            Ok(Input::Accepted(stream)) => {
                let (id, stream, tx) = (serf.accept(now), Arc::new(stream), sender.clone());
                incoming.insert(id, stream.clone());
                thread::spawn(move || read(Some(&stream), id, &tx));
            }
            Ok(Input::Data(id, bytes)) => result = serf.handle_data(now, id, &bytes),
            Ok(Input::Closed(id)) => {
                incoming.remove(&id);
                serf.handle_closed(now, id);
            }
            Ok(Input::Line(Some(line))) => result = serf.user_event(now, &line, b""),
            Ok(Input::Line(None)) => serf.leave(now),
            Err(_) => {}
        }
        result.unwrap_or_else(|error| eprintln!("error: {error}"));
        serf.handle_timeout(now);
    }
}

fn write(mut stream: &TcpStream, bytes: &[u8]) -> bool {
    stream.set_write_timeout(Some(TIMEOUT)).and_then(|()| stream.write_all(bytes)).is_ok()
}

/// Forwards everything that arrives on a connection, and then reports that it has closed.
fn read(stream: Option<&TcpStream>, id: ConnectionId, tx: &mpsc::SyncSender<Input>) {
    let mut buffer = [0; 16_384];
    if let Some(mut stream) = stream.filter(|s| s.set_read_timeout(Some(TIMEOUT)).is_ok()) {
        while let Ok(len @ 1..) = stream.read(&mut buffer) {
            let _ = tx.send(Input::Data(id, buffer[..len].to_vec()));
        }
    }
    let _ = tx.send(Input::Closed(id));
}
