//! Allocates loopback addresses for clusters whose nodes all use the same ports.

use std::{
    net::{TcpListener, UdpSocket},
    ops::Range,
    sync::atomic::{AtomicU8, Ordering},
};

/// The address blocks: the `n` in `127.84.n`.
const BLOCKS: Range<u8> = 84..104;
/// The next block to try. Each cluster in this process gets its own block.
static NEXT: AtomicU8 = AtomicU8::new(BLOCKS.start);

/// Finds a block with `addresses` addresses on which both ports are free.
pub fn free_block(addresses: usize, gossip: u16, clients: u16) -> Result<String, String> {
    let is_free = |block: &String| {
        (0..addresses).all(|i| {
            let ip = address(block, i);
            UdpSocket::bind((ip.as_str(), gossip)).is_ok()
                && TcpListener::bind((ip.as_str(), gossip)).is_ok()
                && TcpListener::bind((ip.as_str(), clients)).is_ok()
        })
    };
    let untried = std::iter::repeat_with(|| NEXT.fetch_add(1, Ordering::Relaxed));
    let mut blocks = untried.take_while(|n| BLOCKS.contains(n)).map(|n| format!("127.84.{n}"));
    blocks.find(is_free).ok_or_else(|| {
        format!(
            "cannot bind ports {gossip} and {clients} in any loopback block from 127.84.{} to 127.84.{}; \
             on systems other than Linux, add the addresses to the loopback interface first",
            BLOCKS.start,
            BLOCKS.end - 1
        )
    })
}

/// Returns the address at a zero-based index in a block.
pub fn address(block: &str, number: usize) -> String {
    format!("{block}.{}", number + 1)
}
