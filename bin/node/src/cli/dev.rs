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
//! input     keys and piped lines                     standard input
//! api       requests with failover                   HTTP
//! demo      `node demo`, a script for such a cluster
//! ```

mod api;
mod banner;
mod children;
pub(crate) mod demo;
mod input;
mod prepare;
mod probe;
mod status;
#[cfg(test)]
mod tests;

use std::{path::Path, time::Duration};

use election::NodeId;
use engine::{file_error::chain, program_name::PROGRAM};
use futures_util::FutureExt as _;
use rustix::process::Signal;
use tokio::{
    runtime::{self, Runtime},
    signal::unix::{SignalKind, signal},
    sync::mpsc,
    time::{Instant, sleep},
};

pub(crate) use self::status::report_to_parent;
use self::{
    api::Api,
    children::Children,
    input::{Input, Request},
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
/// Time for the nodes of a resumed cluster to become voters again, before the banner is printed anyway.
const REJOIN_TIMEOUT: Duration = Duration::from_secs(3);
/// Time between SIGTERM and SIGKILL.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);
/// A status is printed only after it has been stable this long, which hides elections.
const STATUS_DEBOUNCE: Duration = Duration::from_millis(200);
/// Capacity of the event queue. Senders wait when it is full.
const EVENTS_MAX: usize = 64;

/// An input to the parent's event loop.
#[derive(Clone, Debug)]
enum Event {
    /// A child ended.
    Exited { node: NodeId, reason: String },
    /// A node passed `/readyz`.
    Ready { node: NodeId },
    /// A node reported the cluster status.
    StatusReport { node: NodeId, report: StatusReport },
    /// The user gave a command.
    Request(Request),
    /// A signal that ends the program.
    Interrupt,
    /// Ctrl-Z.
    Suspend,
    /// The process continues after Ctrl-Z, or has come to the foreground.
    Resume,
}

/// Runs `node dev` until the user quits.
pub(crate) fn command(args: &DevArgs) -> Result<(), NodeError> {
    let cluster = prepare::prepare(args)?;
    start_runtime()?.block_on(supervise(&cluster))
}

/// The children are spawned on the calling thread, because the parent-death signal fires when that thread exits.
fn start_runtime() -> Result<Runtime, NodeError> {
    let runtime = runtime::Builder::new_current_thread().enable_all().build();
    runtime.map_err(|source| NodeError::System { action: "start the async runtime", source })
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
    listen_for_interrupts(&sender)?;
    let mut children = Children::new(cluster, sender.clone());
    let outcome = match children.start_stopped() {
        Ok(_) => run(cluster, &mut children, &mut events, sender).await,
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
    print(&format!(
        "Starting {} nodes in {} ...\n",
        cluster.nodes.len(),
        banner::quote(&cluster.dir)
    ))?;
    let mut cluster_view = ClusterView::default();
    if !wait_ready(cluster, children, events, &mut cluster_view).await? {
        return Ok(());
    }
    // Elections during startup are no news.
    cluster_view.take_failover();
    let has_owner = Api::new(&cluster.nodes)?.get("/v1/setup").await?["has_owner"] == true;
    listen_for(Signal::TSTP, Event::Suspend, &sender)?;
    listen_for(Signal::CONT, Event::Resume, &sender)?;
    let input = Input::start(sender);
    print(&banner::text(cluster, &children.pids(), &banner::chatctl(), input.usage(), has_owner))?;
    loop {
        let event = tokio::select! {
            event = events.recv() => event,
            () = sleep(STATUS_DEBOUNCE), if cluster_view.changed_summary().is_some() => {
                if let Some(summary) = cluster_view.take_summary() {
                    let subject = if summary.starts_with("survives") { "the cluster " } else { "" };
                    print(&format!("{subject}{summary}\n"))?;
                }
                continue;
            }
        };
        match event {
            None | Some(Event::Interrupt) => return Ok(()),
            Some(Event::Exited { node, reason }) => {
                cluster_view.forget(node);
                print_outcome(children.exited(node).map(|new_pid| match new_pid {
                    Some(pid) => format!("node {node} {reason}; started again, pid {pid}\n"),
                    None => format!("node {node} {reason}; {}\n", input.start_hint(node)),
                }))?;
            }
            Some(Event::Ready { node }) => print(&format!("node {node} is ready\n"))?,
            Some(Event::StatusReport { node, report }) => {
                cluster_view.record(node, report);
                print(&cluster_view.take_failover().unwrap_or_default())?;
            }
            Some(Event::Suspend) => input.suspend(),
            Some(Event::Resume) => input.resume(),
            Some(Event::Request(request)) => print_outcome(match request {
                Request::Quit => return Ok(()),
                Request::Help => Ok(input.usage().to_owned()),
                Request::Kill(node) => children.kill(node),
                Request::Toggle(node) if children.is_running(node) => children.kill(node),
                Request::Toggle(node) | Request::Restart(node) => children.restart(node),
                Request::StartStopped => children.start_stopped(),
                Request::KillLeader => match cluster_view.leader() {
                    Some(leader) => children.kill(leader),
                    None => Ok("there is no leader at the moment\n".to_owned()),
                },
            })?,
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
    let mut deadline = Instant::now() + READY_TIMEOUT;
    let mut waiting: Vec<NodeId> = cluster.nodes.iter().map(|node| node.node.id).collect();
    while !(waiting.is_empty() && cluster_view.is_whole()) {
        match tokio::time::timeout_at(deadline, events.recv()).await {
            Ok(Some(Event::StatusReport { node, report })) => cluster_view.record(node, report),
            Ok(Some(Event::Ready { node })) => {
                waiting.retain(|id| *id != node);
                if waiting.is_empty() {
                    deadline = Instant::now() + REJOIN_TIMEOUT;
                }
            }
            Ok(Some(Event::Exited { node, reason })) => {
                children.exited(node)?;
                return Err(not_ready(cluster, node, &reason));
            }
            Ok(Some(Event::Interrupt) | None) => return Ok(false),
            Ok(Some(Event::Request(_) | Event::Suspend | Event::Resume)) => {}
            Err(_) => {
                let Some(&late) = waiting.first() else { break };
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
            Ok(Some(_)) => {}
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

fn seconds(time: Duration) -> String {
    format!("{:.2} s", time.as_secs_f64())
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

fn listen_for_interrupts(sender: &mpsc::Sender<Event>) -> Result<(), NodeError> {
    let interrupts = [Signal::INT, Signal::TERM, Signal::HUP, Signal::QUIT];
    interrupts.into_iter().try_for_each(|kind| listen_for(kind, Event::Interrupt, sender))
}

/// Sends `event` for each signal of this kind.
fn listen_for(kind: Signal, event: Event, sender: &mpsc::Sender<Event>) -> Result<(), NodeError> {
    let mut signals = signal(SignalKind::from_raw(kind.as_raw()))
        .map_err(|source| NodeError::System { action: "listen for signals", source })?;
    let sender = sender.clone();
    let forward = async move {
        while signals.recv().await.is_some() && sender.send(event.clone()).await.is_ok() {}
    };
    tokio::spawn(forward.boxed());
    Ok(())
}
