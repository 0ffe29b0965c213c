//! The commands of `node dev`: single keys in a terminal, and lines from a pipe.

use std::{
    io::{self, IsTerminal},
    iter,
    str::FromStr,
    sync::OnceLock,
    thread,
};

use election::NodeId;
use rustix::{
    event::{PollFd, PollFlags, Timespec, poll},
    process::{Signal, getpgrp, getpid, kill_process},
    termios::{
        LocalModes, OptionalActions, SpecialCodeIndex, Termios, tcgetattr, tcgetpgrp, tcsetattr,
    },
};
use tokio::sync::mpsc;

use super::Event;

const LINE_USAGE: &str = "r N restarts node N, k N kills it (-9), k kills the leader, q quits\n";
const KEY_USAGE: &str = "Press k to kill the leader, a number to kill or start that node,\n\
                         r to start all stopped nodes, or q to quit.\n";
/// The most bytes that are read from a terminal at once.
const CHUNK_BYTES_MAX: usize = 4096;
/// Bytes in a command from a pipe. A longer line ends the input.
const LINE_BYTES_MAX: u64 = 4 << 10;
/// The modes that are off while keys are read.
const LINE_MODES: LocalModes = LocalModes::ICANON.union(LocalModes::ECHO);
/// A shell sends no signal when it brings a running job to the foreground, so that is polled.
const FOREGROUND_POLL_INTERVAL: Timespec = Timespec { tv_sec: 0, tv_nsec: 200_000_000 };

/// An interactive command.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Request {
    Restart(NodeId),
    Kill(NodeId),
    /// Kills the node if it runs, and starts it otherwise.
    Toggle(NodeId),
    KillLeader,
    StartStopped,
    Help,
    Quit,
}

/// Standard input. If that is a terminal, it is restored when this is dropped.
#[derive(Debug)]
pub(super) struct Input {
    is_terminal: bool,
    /// The terminal's settings when this process was first in the foreground.
    original: OnceLock<Termios>,
}

impl Input {
    /// Spawns a detached thread that turns input into events. EOF does not stop the cluster.
    pub(super) fn start(events: mpsc::Sender<Event>) -> Self {
        let input = Self { is_terminal: io::stdin().is_terminal(), original: OnceLock::new() };
        input.resume();
        if input.is_terminal {
            thread::spawn(move || read_keys(&events));
        } else {
            let send = move |request| events.blocking_send(Event::Request(request)).is_ok();
            thread::spawn(move || {
                let read = || bounded_read::line(io::stdin().lock(), LINE_BYTES_MAX).ok();
                let mut lines = iter::from_fn(read).take_while(|line| !line.is_empty());
                lines.all(|line| send(line.trim_end().parse().unwrap_or(Request::Help)))
            });
        }
        input
    }

    /// Describes the commands.
    pub(super) const fn usage(&self) -> &'static str {
        if self.is_terminal { KEY_USAGE } else { LINE_USAGE }
    }

    /// Describes the command that starts a node.
    pub(super) fn start_hint(&self, node: NodeId) -> String {
        if self.is_terminal {
            format!("press {node} to start it again")
        } else {
            format!("`r {node}` starts it again")
        }
    }

    /// Makes the terminal deliver each key at once, without an echo. Ctrl-C still sends its signal.
    pub(super) fn resume(&self) {
        let Some(Ok(current)) = is_foreground().then(|| tcgetattr(io::stdin())) else { return };
        let mut settings = self.original.get_or_init(|| current).clone();
        settings.local_modes.remove(LINE_MODES);
        settings.special_codes[SpecialCodeIndex::VMIN] = 1;
        settings.special_codes[SpecialCodeIndex::VTIME] = 0;
        apply(&settings);
    }

    /// Handles Ctrl-Z: restores the terminal for the shell, and stops the process until it is continued.
    pub(super) fn suspend(&self) {
        self.original.get().into_iter().for_each(apply);
        if let Err(error) = kill_process(getpid(), Signal::STOP) {
            tracing::debug!(%error, "the process was not stopped");
        }
    }
}

impl Drop for Input {
    fn drop(&mut self) {
        self.original.get().into_iter().for_each(apply);
    }
}

/// Reads the terminal whenever this process is in the foreground, until the terminal or the event queue is closed.
fn read_keys(events: &mpsc::Sender<Event>) -> Option<()> {
    let (stdin, mut chunk) = (io::stdin(), [0; CHUNK_BYTES_MAX]);
    loop {
        let may_read = is_foreground();
        // The job can leave the foreground and return between two polls, so the terminal's mode decides.
        if may_read && tcgetattr(&stdin).is_ok_and(|it| it.local_modes.intersects(LINE_MODES)) {
            events.blocking_send(Event::Resume).ok()?;
        }
        let mut watched = may_read.then(|| PollFd::new(&stdin, PollFlags::IN));
        if poll(watched.as_mut_slice(), Some(&FOREGROUND_POLL_INTERVAL)) == Ok(1) && is_foreground()
        {
            let count = rustix::io::read(&stdin, &mut chunk).ok().filter(|count| *count > 0)?;
            for request in parse_keys(&String::from_utf8_lossy(&chunk[..count])) {
                events.blocking_send(Event::Request(request)).ok()?;
            }
        }
    }
}

/// A background job that reads or configures its terminal would be suspended.
fn is_foreground() -> bool {
    tcgetpgrp(io::stdin()).ok() == Some(getpgrp())
}

fn apply(settings: &Termios) {
    if is_foreground()
        && let Err(error) = tcsetattr(io::stdin(), OptionalActions::Now, settings)
    {
        tracing::debug!(%error, "the terminal was not configured");
    }
}

/// Parses the keys that arrived together. Pasted text and escape sequences contain digits too, so a chunk with any
/// unknown key does nothing. A script that drives a terminal sends whole lines.
pub(super) fn parse_keys(chunk: &str) -> Vec<Request> {
    if let Ok(requests) = chunk.lines().map(str::parse).collect() {
        return requests;
    }
    let key = |key: char| match key {
        'k' => Some(Request::KillLeader),
        'r' => Some(Request::StartStopped),
        'q' => Some(Request::Quit),
        _ => key.to_digit(10).map(|node| Request::Toggle(NodeId(node.into()))),
    };
    chunk.trim().chars().map(key).collect::<Option<_>>().unwrap_or_else(|| vec![Request::Help])
}

impl FromStr for Request {
    type Err = ();

    fn from_str(line: &str) -> Result<Self, ()> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let number = |word: &str| word.parse().map(NodeId).map_err(drop);
        match words[..] {
            ["q"] => Ok(Self::Quit),
            ["r", node] => Ok(Self::Restart(number(node)?)),
            ["k"] => Ok(Self::KillLeader),
            ["k", node] => Ok(Self::Kill(number(node)?)),
            _ => Err(()),
        }
    }
}
