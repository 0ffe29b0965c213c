//! Tests of the public interface, with real sockets and disks.

mod app;
mod applying;
mod backups;
mod checkpoints;
mod disputes;
mod handles;
mod hashes;
mod interface;
mod key_value;
mod linearizability;
mod membership;
mod on_disk;
mod panics;
mod sharing;
mod test_kit;
mod timeouts;
mod versions;

use std::{
    net::{TcpListener, UdpSocket},
    path::Path,
    process::Command,
    sync::atomic::{AtomicU16, Ordering},
    time::Duration,
};

/// The limit of every wait. It only ends a test that would otherwise hang.
const PATIENCE: Duration = Duration::from_secs(60);

/// Returns a loopback address whose TCP and UDP ports are free. They are below the range from which the system assigns
/// ports, so they stay free while a node restarts.
fn free_address() -> String {
    static NEXT: AtomicU16 = AtomicU16::new(0);
    let first = 10_000 + u16::try_from(std::process::id() % 100).unwrap() * 100;
    let mut addresses =
        (0..1_000).map(|_| format!("127.0.0.1:{}", first + NEXT.fetch_add(1, Ordering::Relaxed)));
    addresses
        .find(|address| UdpSocket::bind(address).is_ok() && TcpListener::bind(address).is_ok())
        .unwrap()
}

/// Cargo builds the examples next to the tests, unless `--test` selects one.
fn example(name: &str) -> Command {
    // Cargo puts a test below `PROFILE/build`, and an example into `PROFILE/examples`.
    let test = std::env::current_exe().unwrap();
    let profile = test.ancestors().find(|it| it.ends_with("build")).and_then(Path::parent);
    let program = profile.unwrap().join("examples").join(name);
    assert!(
        program.exists(),
        "run `cargo test -p replicated-log -p replicated-log-tests`, which builds {}",
        program.display()
    );
    Command::new(program)
}
