//! `node dev`: a local cluster with one child process per node.
//!
//! The cluster does not depend on the parent. Each child is an ordinary `node --config` in its own process group,
//! so Ctrl-C reaches only the parent. A child that exits is not restarted automatically. If the parent dies, the
//! children receive SIGTERM.
//!
//! ```text
//! prepare   create missing files, check ports        files only
//! children  start, watch, signal, restart            one task per child
//! probe     readiness                                GET /readyz
//! status    cluster status                           a line on the node's standard output
//! banner    getting-started instructions             text only
//! ```

mod banner;
mod children;
mod prepare;
mod probe;
mod status;
#[cfg(test)]
mod tests;

use std::{
    io::{self, BufRead, IsTerminal},
    path::Path,
    str::FromStr,
    thread,
    time::Duration,
};

use election::NodeId;
use engine::{file_error::chain, program_name::PROGRAM};
use futures_util::FutureExt as _;
use rustix::process::Signal;
use tokio::{
    runtime,
    signal::unix::{SignalKind, signal},
    sync::mpsc,
    time::{Instant, sleep},
};

pub(crate) use self::status::parent_gateway;
use self::{
    children::Children,
    status::{ClusterView, StatusReport},
};
use crate::{
    NodeError,
    cli::{args::DevArgs, output::print},
};

/// The environment variable that holds the parent's process id.
const PARENT_VARIABLE: &str = "HOLDFAST_DEV_PARENT";
/// Startup fails unless all nodes pass `/readyz` within this time.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// Time between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// A status is printed only after it has been stable this long, which hides elections.
const STATUS_DEBOUNCE: Duration = Duration::from_millis(200);
/// Capacity of the event queue. Senders wait when it is full.
const EVENTS_MAX: usize = 64;

/// An input to the parent's event loop.
#[derive(Debug)]
enum Event {
    /// A child ended.
    Exited { node: NodeId, reason: String },
    /// A node passed `/readyz`.
    Ready { node: NodeId },
    /// A node reported the cluster status.
    StatusReport { node: NodeId, report: StatusReport },
    /// The user typed a line.
    Line(String),
    /// SIGINT or SIGTERM.
    Interrupt,
}

/// An interactive command.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Request {
    Restart(NodeId),
    Kill(NodeId),
    KillLeader,
    Quit,
}

/// Runs `node dev` until the user quits.
pub(crate) fn command(args: &DevArgs) -> Result<(), NodeError> {
    let cluster = prepare::prepare(args)?;
    // Spawn the children on this thread: the parent-death signal fires when the spawning thread exits.
    let runtime = runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|source| NodeError::System { action: "start the async runtime", source })?;
    runtime.block_on(supervise(&cluster))
}

/// Whether this process is a node of `node dev`.
pub(crate) fn is_child() -> bool {
    std::env::var_os(PARENT_VARIABLE).is_some()
}

/// In a child of `node dev`, arranges for SIGTERM when the parent dies. Call it on the main thread, before other
/// threads start.
pub(crate) fn exit_with_parent() -> Result<(), NodeError> {
    let Some(parent) = std::env::var_os(PARENT_VARIABLE) else {
        return Ok(());
    };
    replicated_log::threads::platform::terminate_with_parent()
        .map_err(|source| NodeError::System { action: "watch the parent process", source })?;
    let now = rustix::process::getppid().map(|pid| pid.as_raw_nonzero().to_string());
    // The parent may have died before the line above.
    if now.as_deref() == parent.to_str() {
        return Ok(());
    }
    Err(NodeError::Stopped(format!(
        "the `{PROGRAM} dev` that started this node has ended ({PARENT_VARIABLE})"
    )))
}

async fn supervise(cluster: &prepare::Cluster) -> Result<(), NodeError> {
    let (sender, mut events) = mpsc::channel(EVENTS_MAX);
    listen_for_signals(&sender)?;
    let mut children = Children::new(cluster, sender.clone());
    let outcome = match children.start_all() {
        Ok(()) => run(cluster, &mut children, &mut events, sender).await,
        Err(error) => Err(error),
    };
    stop(&mut children, &mut events).await?;
    outcome
}

/// Runs the event loop until the user quits.
async fn run(
    cluster: &prepare::Cluster,
    children: &mut Children<'_>,
    events: &mut mpsc::Receiver<Event>,
    sender: mpsc::Sender<Event>,
) -> Result<(), NodeError> {
    print(&format!("Starting {} nodes in {} ...\n", cluster.nodes.len(), cluster.dir.display()))?;
    let mut cluster_view = ClusterView::default();
    if !wait_ready(cluster, children, events, &mut cluster_view).await? {
        return Ok(());
    }
    print(&banner::text(cluster, &children.pids(), &banner::chatctl()))?;
    read_commands(sender);
    loop {
        let event = tokio::select! {
            event = events.recv() => event,
            () = sleep(STATUS_DEBOUNCE), if cluster_view.changed_summary().is_some() => {
                if let Some(summary) = cluster_view.take_summary() {
                    print(&format!("{summary}\n"))?;
                }
                continue;
            }
        };
        match event {
            None | Some(Event::Interrupt) => return Ok(()),
            Some(Event::Exited { node, reason }) => {
                cluster_view.forget(node);
                report_exit(children, node, &reason)?;
            }
            Some(Event::Ready { node }) => print(&format!("node {node} is ready\n"))?,
            Some(Event::StatusReport { node, report }) => cluster_view.record(node, report),
            Some(Event::Line(line)) => match line.parse() {
                Ok(Request::Quit) => return Ok(()),
                Ok(Request::Kill(node)) => print_outcome(children.kill(node))?,
                Ok(Request::KillLeader) => match cluster_view.leader() {
                    Some(leader) => print_outcome(children.kill(leader))?,
                    None => print("there is no leader; k N kills node N\n")?,
                },
                Ok(Request::Restart(node)) => print_outcome(children.restart(node))?,
                Err(problem) => print(&problem)?,
            },
        }
    }
}

/// Waits until all nodes are ready. Returns false if interrupted.
async fn wait_ready(
    cluster: &prepare::Cluster,
    children: &mut Children<'_>,
    events: &mut mpsc::Receiver<Event>,
    cluster_view: &mut ClusterView,
) -> Result<bool, NodeError> {
    let deadline = Instant::now() + READY_TIMEOUT;
    let mut waiting: Vec<NodeId> = cluster.nodes.iter().map(|node| node.node.id).collect();
    while !waiting.is_empty() {
        match tokio::time::timeout_at(deadline, events.recv()).await {
            Ok(Some(Event::StatusReport { node, report })) => cluster_view.record(node, report),
            Ok(Some(Event::Ready { node })) => waiting.retain(|id| *id != node),
            Ok(Some(Event::Exited { node, reason })) => {
                children.exited(node)?;
                return Err(not_ready(cluster, node, &reason));
            }
            Ok(Some(Event::Interrupt) | None) => return Ok(false),
            Ok(Some(Event::Line(_))) => {}
            Err(_) => {
                let late = waiting.first().copied().unwrap_or(NodeId(1));
                let reason = format!("is not ready after {} s", READY_TIMEOUT.as_secs());
                return Err(not_ready(cluster, late, &reason));
            }
        }
    }
    Ok(true)
}

/// Sends SIGTERM to all nodes and waits. A second interrupt or a timeout kills them.
async fn stop(
    children: &mut Children<'_>,
    events: &mut mpsc::Receiver<Event>,
) -> Result<(), NodeError> {
    if children.pids().is_empty() {
        return Ok(());
    }
    print("Stopping all nodes ...\n")?;
    children.signal_all(Signal::TERM);
    let deadline = Instant::now() + STOP_TIMEOUT;
    while !children.pids().is_empty() {
        match tokio::time::timeout_at(deadline, events.recv()).await {
            Ok(Some(Event::Exited { node, .. })) => {
                children.cancel_restart(node);
                children.exited(node)?;
            }
            Ok(Some(Event::Interrupt)) => children.signal_all(Signal::KILL),
            Ok(Some(Event::Line(_) | Event::Ready { .. } | Event::StatusReport { .. })) => {}
            Ok(None) => break,
            Err(_) => {
                children.signal_all(Signal::KILL);
                return Err(NodeError::Stopped(format!(
                    "nodes did not stop within {} s and were killed",
                    STOP_TIMEOUT.as_secs()
                )));
            }
        }
    }
    print("All nodes have stopped.\n")
}

fn report_exit(children: &mut Children<'_>, node: NodeId, reason: &str) -> Result<(), NodeError> {
    print_outcome(children.exited(node).map(|new_pid| match new_pid {
        Some(pid) => format!("node {node} {reason}; started again, pid {pid}\n"),
        None => format!("node {node} {reason}; `r {node}` starts it again\n"),
    }))
}

/// Prints the result of a command. A failure does not end `node dev`.
fn print_outcome(outcome: Result<String, NodeError>) -> Result<(), NodeError> {
    match outcome {
        Ok(done) => print(&done),
        Err(error) => print(&format!("{}\n", chain(&error))),
    }
}

fn not_ready(cluster: &prepare::Cluster, node: NodeId, reason: &str) -> NodeError {
    let log = cluster.log(node);
    NodeError::NotReady(format!(
        "node {node} {reason}; the last lines of {}:\n{}",
        log.display(),
        last_lines(&log, 20)
    ))
}

fn last_lines(log: &Path, count: usize) -> String {
    let bytes = std::fs::read(log).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    let lines: Vec<&str> = text.lines().collect();
    let from = lines.len().saturating_sub(count);
    lines.iter().skip(from).map(|line| format!("  {line}\n")).collect()
}

fn listen_for_signals(sender: &mpsc::Sender<Event>) -> Result<(), NodeError> {
    for kind in [SignalKind::interrupt(), SignalKind::terminate(), SignalKind::hangup()] {
        let mut signals = signal(kind)
            .map_err(|source| NodeError::System { action: "listen for signals", source })?;
        let sender = sender.clone();
        tokio::spawn(
            async move {
                while signals.recv().await.is_some() {
                    if sender.send(Event::Interrupt).await.is_err() {
                        return;
                    }
                }
            }
            .boxed(),
        );
    }
    Ok(())
}

/// Spawns a detached thread that turns lines from stdin into events. EOF does not stop the cluster.
fn read_commands(sender: mpsc::Sender<Event>) {
    let stdin = io::stdin();
    // A background job that reads from its terminal gets SIGTTIN, which would suspend the whole process.
    if stdin.is_terminal()
        && rustix::termios::tcgetpgrp(&stdin).ok() != Some(rustix::process::getpgrp())
    {
        return;
    }
    thread::spawn(move || {
        for line in stdin.lock().lines().map_while(Result::ok) {
            if sender.blocking_send(Event::Line(line)).is_err() {
                return;
            }
        }
    });
}

impl FromStr for Request {
    type Err = String;

    /// # Errors
    /// The usage text.
    fn from_str(line: &str) -> Result<Self, String> {
        let words: Vec<&str> = line.split_whitespace().collect();
        let number = |word: &str| word.parse().map(NodeId).map_err(|_not_a_number| usage());
        match words[..] {
            ["q"] => Ok(Self::Quit),
            ["r", node] => Ok(Self::Restart(number(node)?)),
            ["k"] => Ok(Self::KillLeader),
            ["k", node] => Ok(Self::Kill(number(node)?)),
            _ => Err(usage()),
        }
    }
}

fn usage() -> String {
    "r N restarts node N, k N kills it (-9), k kills the leader, q quits\n".to_owned()
}
