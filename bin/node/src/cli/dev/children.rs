//! Starts, watches and signals the child processes.
//!
//! Each child is owned by one task, so a signal never reaches a reused process id.

use std::{
    collections::BTreeMap,
    fs::{self, OpenOptions},
    process::{ExitStatus, Stdio},
};

use election::NodeId;
use futures_util::FutureExt as _;
use replicated_log::threads::platform::own_program;
use rustix::process::{Pid, Signal, kill_process};
use tokio::{
    process::{Child, Command},
    sync::mpsc,
};

use super::{Event, PARENT_VARIABLE, prepare::Cluster, probe, status};
use crate::NodeError;

/// Capacity of a child's signal queue; ample for typed commands.
const SIGNALS_MAX: usize = 16;

/// All nodes of the cluster.
#[derive(Debug)]
pub(super) struct Children<'a> {
    cluster: &'a Cluster,
    events: mpsc::Sender<Event>,
    running: BTreeMap<NodeId, Running>,
}

#[derive(Debug)]
struct Running {
    pid: u32,
    signals: mpsc::Sender<Signal>,
    /// Whether to restart the child when it exits.
    restart: bool,
}

impl<'a> Children<'a> {
    /// Creates the set, with no node running.
    pub(super) fn new(cluster: &'a Cluster, events: mpsc::Sender<Event>) -> Self {
        Self { cluster, events, running: BTreeMap::new() }
    }

    /// Starts every node that is not running, and describes that.
    pub(super) fn start_stopped(&mut self) -> Result<String, NodeError> {
        let nodes = self.cluster.nodes.iter().map(|config| config.node.id);
        let stopped: Vec<_> = nodes.filter(|node| !self.is_running(*node)).collect();
        if stopped.is_empty() {
            return Ok("all nodes are running\n".to_owned());
        }
        stopped.into_iter().map(|node| self.restart(node)).collect()
    }

    pub(super) fn is_running(&self, node: NodeId) -> bool {
        self.running.contains_key(&node)
    }

    /// Returns the process ids of the running nodes.
    pub(super) fn pids(&self) -> BTreeMap<NodeId, u32> {
        self.running.iter().map(|(node, running)| (*node, running.pid)).collect()
    }

    /// Handles a child's exit. Returns the new process id if it was restarted.
    pub(super) fn exited(&mut self, node: NodeId) -> Result<Option<u32>, NodeError> {
        let ended = self.running.remove(&node);
        let pid_file = self.cluster.pid_file(node);
        if pid_file.exists() {
            fs::remove_file(&pid_file).map_err(NodeError::io("remove", &pid_file))?;
        }
        match ended {
            Some(Running { restart: true, .. }) => self.start(node).map(Some),
            Some(_) | None => Ok(None),
        }
    }

    /// Cancels a pending restart.
    pub(super) fn cancel_restart(&mut self, node: NodeId) {
        if let Some(running) = self.running.get_mut(&node) {
            running.restart = false;
        }
    }

    /// Kills a node with SIGKILL, to simulate a crash.
    pub(super) fn kill(&mut self, node: NodeId) -> Result<String, NodeError> {
        self.check_known(node)?;
        match self.running.get(&node) {
            Some(running) => {
                send(running, Signal::KILL);
                Ok(String::new())
            }
            None => Ok(format!("node {node} is not running; `r {node}` starts it\n")),
        }
    }

    /// Restarts a node, or starts it if it is not running.
    pub(super) fn restart(&mut self, node: NodeId) -> Result<String, NodeError> {
        self.check_known(node)?;
        match self.running.get_mut(&node) {
            Some(running) => {
                running.restart = true;
                send(running, Signal::TERM);
                Ok(format!("node {node} is stopping and will be restarted\n"))
            }
            None => Ok(format!("node {node} is started, pid {}\n", self.start(node)?)),
        }
    }

    /// Signals every running node.
    pub(super) fn signal_all(&self, signal: Signal) {
        for running in self.running.values() {
            send(running, signal);
        }
    }

    fn check_known(&self, node: NodeId) -> Result<(), NodeError> {
        if self.cluster.nodes.iter().any(|config| config.node.id == node) {
            return Ok(());
        }
        Err(NodeError::Usage(format!("there is no node {node}")))
    }

    fn start(&mut self, node: NodeId) -> Result<u32, NodeError> {
        assert!(!self.running.contains_key(&node), "node {node} runs already");
        let mut child = spawn(self.cluster, node)?;
        if let Some(output) = child.stdout.take() {
            tokio::spawn(status::listen(node, output, self.events.clone()).boxed());
        }
        let pid = child.id().expect("the child has not been reaped");
        let pid_file = self.cluster.pid_file(node);
        fs::write(&pid_file, format!("{pid}\n")).map_err(NodeError::io("write", &pid_file))?;
        let (signals, received) = mpsc::channel(SIGNALS_MAX);
        tokio::spawn(watch(node, child, received, self.events.clone()).boxed());
        let config = self.cluster.nodes.iter().find(|config| config.node.id == node);
        if let Some(config) = config {
            let process = signals.clone();
            tokio::spawn(
                probe::watch(node, config.listen.client, process, self.events.clone()).boxed(),
            );
        }
        self.running.insert(node, Running { pid, signals, restart: false });
        Ok(pid)
    }
}

fn send(running: &Running, signal: Signal) {
    if let Err(error) = running.signals.try_send(signal) {
        // A full channel already has enough signals queued. A closed one means that the child has exited, which an
        // event reports.
        tracing::debug!(pid = running.pid, %error, "no signal was sent");
    }
}

fn spawn(cluster: &Cluster, node: NodeId) -> Result<Child, NodeError> {
    let path = cluster.log(node);
    let log = OpenOptions::new().create(true).append(true).open(&path);
    let log = log.map_err(NodeError::io("open", &path))?;
    let failed = |source| NodeError::System { action: "start a node", source };
    Command::new(own_program().map_err(failed)?)
        .arg0("node")
        .arg("--config")
        .arg(cluster.node_dir(node).join("node.toml"))
        // The boot record then goes with the cluster's directory.
        .env("RUNTIME_DIRECTORY", std::path::absolute(cluster.node_dir(node)).map_err(failed)?)
        .env(PARENT_VARIABLE, std::process::id().to_string())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(log)
        .process_group(0)
        .spawn()
        .map_err(failed)
}

/// Forwards signals to a child and reports its exit.
async fn watch(
    node: NodeId,
    mut child: Child,
    mut signals: mpsc::Receiver<Signal>,
    events: mpsc::Sender<Event>,
) {
    let ended = loop {
        tokio::select! {
            ended = child.wait() => break ended,
            Some(signal) = signals.recv() => signal_child(&child, signal),
        }
    };
    let reason = match ended {
        Ok(status) => describe(status),
        Err(error) => format!("cannot be waited for: {error}"),
    };
    // A send fails only when the parent is exiting.
    drop(events.send(Event::Exited { node, reason }).await);
}

fn signal_child(child: &Child, signal: Signal) {
    let pid = child.id().and_then(|pid| i32::try_from(pid).ok()).and_then(Pid::from_raw);
    if let Some(pid) = pid
        && let Err(error) = kill_process(pid, signal)
    {
        // The child has not been reaped, so its process id cannot have been reused. It may have exited.
        tracing::debug!(%error, "no signal was sent");
    }
}

fn describe(status: ExitStatus) -> String {
    use std::os::unix::process::ExitStatusExt;
    match (status.code(), status.signal()) {
        (Some(0), _) => "stopped".to_owned(),
        (Some(code), _) => format!("ended with exit code {code}"),
        (None, Some(signal)) => format!("was killed by signal {signal}"),
        (None, None) => format!("ended: {status}"),
    }
}
