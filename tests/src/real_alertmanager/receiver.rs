//! A webhook that receives notifications.

use std::{
    collections::BTreeMap,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::{Duration, Instant},
};

use super::case::Found;

/// Notification arrival times by alert group.
type Notifications = Arc<Mutex<BTreeMap<String, Vec<Instant>>>>;

/// A webhook receiver that listens until the process exits.
#[derive(Debug)]
pub struct Receiver {
    /// The listening address.
    pub address: SocketAddr,
    notifications: Notifications,
}

impl Receiver {
    /// Starts a receiver that spends `takes` on each notification.
    pub fn start(takes: Duration) -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let (address, notifications) = (listener.local_addr()?, Notifications::default());
        let all = Arc::clone(&notifications);
        thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let all = Arc::clone(&all);
                thread::spawn(move || take(stream, takes, &all));
            }
        });
        Ok(Self { address, notifications })
    }

    /// Returns the results so far. Times are rounded to remove a few milliseconds of processing
    /// noise.
    pub fn found(&self) -> Found {
        let notifications = self.notifications.lock().unwrap_or_else(PoisonError::into_inner);
        let again = |times: &Vec<Instant>| Some((*times.get(1)? - times[0]).as_secs_f64());
        notifications.values().map(|times| Some((again(times)? * 10.0).round() / 10.0)).collect()
    }
}

/// Reads a notification from a connection and responds.
fn take(stream: TcpStream, takes: Duration, all: &Notifications) -> io::Result<()> {
    let (mut reader, mut line) = (BufReader::new(stream), String::new());
    // The content is a single line of JSON.
    while !line.starts_with('{') {
        line.clear();
        if reader.read_line(&mut line)? == 0 {
            return Ok(());
        }
    }
    let notification: serde_json::Value = serde_json::from_str(&line)?;
    let group = notification["groupLabels"].to_string();
    let mut notifications = all.lock().unwrap_or_else(PoisonError::into_inner);
    notifications.entry(group).or_default().push(Instant::now());
    drop(notifications);
    thread::sleep(takes);
    let answer = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    reader.into_inner().write_all(answer)
}
