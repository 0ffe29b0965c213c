//! Finds free ports.

use std::{
    net::{TcpListener, UdpSocket},
    sync::atomic::{AtomicU16, Ordering},
};

/// The ports from `FIRST` to `LAST` are below the kernel's ephemeral range, so outgoing connections do not take
/// them.
const FIRST: u16 = 12_000;
const LAST: u16 = 32_000;

static NEXT: AtomicU16 = AtomicU16::new(0);

/// Returns `count` ports `p` for which UDP port `p` and TCP port `p + 1` are currently free on loopback. A node
/// uses the first for peers and the second for clients.
///
/// # Panics
/// When there are not enough free ports.
#[must_use]
pub fn free_ports(count: usize) -> Vec<u16> {
    // Concurrent test processes start at different ports, so that they rarely pick the same one.
    let spread = u16::try_from(std::process::id() % 97).unwrap_or(0) * 200;
    let mut found = Vec::new();
    for _ in 0..(LAST - FIRST) / 2 {
        let step = NEXT.fetch_add(2, Ordering::Relaxed);
        let port = FIRST + spread.wrapping_add(step) % (LAST - FIRST) / 2 * 2;
        let free = UdpSocket::bind(("127.0.0.1", port)).is_ok()
            && TcpListener::bind(("127.0.0.1", port + 1)).is_ok();
        if free {
            found.push(port);
        }
        if found.len() == count {
            return found;
        }
    }
    panic!("fewer than {count} free ports");
}
