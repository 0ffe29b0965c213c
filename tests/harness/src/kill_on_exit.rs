//! Kills a test's child processes when the test exits, using the kernel's parent-death signal. Each child
//! requests that signal itself, or runs under `setpriv`.
//!
//! Invariant: no process outlives its test, however the test ends.
//!
//! The kernel treats the spawning *thread* as the parent. A process that one test uses can be spawned by that
//! test's thread; a shared one must be spawned with [`start`].

use std::{
    io,
    process::{Child, Command},
    sync::{
        LazyLock,
        mpsc::{SyncSender, sync_channel},
    },
    thread,
};

/// Maximum number of queued spawn requests.
const WAITING_MAX: usize = 16;

/// A command to spawn, and the channel that returns the child process.
type SpawnRequest = (Command, SyncSender<io::Result<Child>>);

/// Spawns a child from a dedicated thread, so that the child lives until this process exits, even if the calling
/// thread ends first.
///
/// # Errors
/// When the command cannot be spawned.
///
/// # Panics
/// Never, because the spawning thread never exits.
pub fn start(command: Command) -> io::Result<Child> {
    static STARTER: LazyLock<SyncSender<SpawnRequest>> = LazyLock::new(|| {
        let (sender, requests) = sync_channel::<SpawnRequest>(WAITING_MAX);
        thread::spawn(move || {
            for (mut command, started) in requests {
                // This send cannot fail, because the caller is blocked waiting for the result.
                drop(started.send(command.spawn()));
            }
        });
        sender
    });
    let (started, child) = sync_channel(1);
    STARTER.send((command, started)).expect("the spawning thread never exits");
    child.recv().expect("the spawning thread replies")
}
