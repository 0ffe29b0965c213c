//! Processes that a test starts end with it, however it ends.
//!
//! The kernel sees to it: a program of the tests asks to be killed when its parent dies. What always
//! holds: nothing that a test does, fails to do, or does not live to do leaves a process behind.
//!
//! To the kernel a parent is the *thread* that started the child. A test's own thread is the right one
//! for what only that test uses; what several tests share is started by [`start`].

use std::{
    io,
    process::{Child, Command},
    sync::{
        LazyLock,
        mpsc::{SyncSender, sync_channel},
    },
    thread,
};

use rustix::process::{Signal, getppid, set_parent_process_death_signal};

/// Commands that wait to be started.
const WAITING_MAX: usize = 16;

/// A command, and where its child is handed over.
type Wish = (Command, SyncSender<io::Result<Child>>);

/// End with whoever started this process. The first thing that a program of the tests does.
///
/// # Panics
/// When the kernel cannot be asked for it, or the parent has died already.
pub fn end_with_parent() {
    set_parent_process_death_signal(Some(Signal::KILL)).expect("every signal may be asked for");
    let is_orphan = getppid().is_none_or(rustix::process::Pid::is_init);
    assert!(!is_orphan, "the test that started this program has ended");
}

/// Start a child that lives as long as this process may, and not only as long as the calling thread.
///
/// # Errors
/// When it cannot be started.
///
/// # Panics
/// Never: the thread that starts it never ends.
pub fn start(command: Command) -> io::Result<Child> {
    static STARTER: LazyLock<SyncSender<Wish>> = LazyLock::new(|| {
        let (wishes, waiting) = sync_channel::<Wish>(WAITING_MAX);
        thread::spawn(move || {
            for (mut command, started) in waiting {
                // The thread that asked for the process waits for the answer.
                drop(started.send(command.spawn()));
            }
        });
        wishes
    });
    let (started, child) = sync_channel(1);
    STARTER.send((command, started)).expect("the starter never ends");
    child.recv().expect("the starter answers")
}
