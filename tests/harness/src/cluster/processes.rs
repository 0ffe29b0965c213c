//! Starts, signals and waits for the node processes of a test cluster.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Stdio},
    thread,
    time::{Duration, Instant},
};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, kill_process, waitid};

use super::{Cluster, FEATURE_LEVEL_VAR, eventually, hosts, node_index};
use crate::kill_on_exit;

/// The longest wait for a pause to take effect. A thread that is stuck in a disk operation stops only after it.
const STOP_TIME_MAX: Duration = Duration::from_secs(2);

impl Cluster {
    /// Starts a node's process without waiting for it to be ready.
    ///
    /// # Panics
    /// When the node is already running or cannot be started.
    pub fn spawn(&mut self, id: u64) {
        self.spawn_command(id, &["--config"], &self.node_dir(id).join("node.toml"), Stdio::null());
    }

    /// Starts a command that becomes the node. `path` is its last argument.
    pub(super) fn spawn_command(&mut self, id: u64, arguments: &[&str], path: &Path, input: Stdio) {
        let log = append_to(&self.node_dir(id).join("node.log"));
        let programs = self.programs;
        let process = self.process(id);
        assert!(process.child.is_none(), "node {id} is already running");
        let level = process.level.map(|level| (FEATURE_LEVEL_VAR, level.to_string()));
        let mut command = hosts::command(self.process(id).host.as_deref(), programs.node);
        command
            .env("RUNTIME_DIRECTORY", self.runtime_dir(id))
            .envs(level)
            .envs(self.clock(id))
            .envs(self.load_fault())
            .args(arguments)
            .arg(path)
            .stdin(input)
            .stdout(Stdio::null())
            .stderr(log);
        // Several tests may share a cluster, so the node must outlive the thread that starts it.
        let child = kill_on_exit::start(command).expect("the node's process starts");
        self.process(id).child = Some(child);
    }

    fn runtime_dir(&self, id: u64) -> PathBuf {
        self.dir().with_file_name(format!("run-{id}"))
    }

    /// Makes a stopped node's next start the first after a reboot of its host.
    ///
    /// # Panics
    /// When the node is running.
    pub fn reboot(&self, id: u64) {
        assert!(!self.is_started(id), "node {id} is running");
        // A node that has never had a peer has no such directory.
        drop(fs::remove_dir_all(self.runtime_dir(id)));
    }

    /// Kills a node with SIGKILL and waits for it to exit.
    ///
    /// # Panics
    /// When the node is not running.
    pub fn kill(&mut self, id: u64) {
        let mut child = self.process(id).child.take().expect("the node is running");
        child.kill().expect("a running process can be killed");
        child.wait().expect("a killed process ends");
    }

    /// Kills several nodes at the same moment: all are sent SIGKILL before any is waited for.
    ///
    /// # Panics
    /// When one of the nodes is not running.
    pub fn kill_all(&mut self, ids: &[u64]) {
        let mut children: Vec<Child> = ids
            .iter()
            .map(|id| self.process(*id).child.take().expect("the node is running"))
            .collect();
        for child in &mut children {
            child.kill().expect("a running process can be killed");
        }
        for mut child in children {
            child.wait().expect("a killed process ends");
        }
    }

    /// Sends SIGTERM to a node, waits for it to exit, and returns its exit code.
    ///
    /// # Panics
    /// When the node is not running or does not exit in time.
    pub async fn terminate(&mut self, id: u64) -> Option<i32> {
        let mut child = self.process(id).child.take().expect("the node is running");
        let pid = Pid::from_child(&child);
        kill_process(pid, Signal::TERM).expect("a running process can be signalled");
        let mut exit_status = None;
        eventually("the node exits after SIGTERM", async || {
            exit_status = child.try_wait().expect("the child can be waited for");
            exit_status.is_some()
        })
        .await;
        exit_status.and_then(|status| status.code())
    }

    /// Waits for a node to exit on its own. Returns its exit code, or `None` if a signal killed it.
    ///
    /// # Panics
    /// When the node is not running or does not exit in time.
    pub async fn wait_for_exit(&mut self, id: u64) -> Option<i32> {
        let mut child = self.process(id).child.take().expect("the node is running");
        let mut exit_status = None;
        eventually("the node exits on its own", async || {
            exit_status = child.try_wait().expect("the child can be waited for");
            exit_status.is_some()
        })
        .await;
        exit_status.and_then(|status| status.code())
    }

    /// Returns the process id of a running node.
    ///
    /// # Panics
    /// When the node is not running.
    #[must_use]
    pub fn pid(&self, id: u64) -> u32 {
        self.nodes[node_index(id)].child.as_ref().expect("the node is running").id()
    }

    /// Sends SIGHUP to a node, which makes it reload its certificates.
    ///
    /// # Panics
    /// When the node is not running.
    pub fn send_sighup(&self, id: u64) {
        let child = self.nodes[node_index(id)].child.as_ref().expect("the node is running");
        kill_process(Pid::from_child(child), Signal::HUP).expect("the node can be signalled");
    }

    /// Freezes a node's process with SIGSTOP.
    ///
    /// # Panics
    /// When the node is not running.
    pub fn pause(&self, id: u64) {
        self.signal(id, Signal::STOP);
        // Until every thread has stopped, the node may still acknowledge an entry.
        let child = self.nodes[node_index(id)].child.as_ref().expect("the node is running");
        let changed = WaitIdOptions::STOPPED | WaitIdOptions::EXITED;
        let options = changed | WaitIdOptions::NOWAIT | WaitIdOptions::NOHANG;
        let deadline = Instant::now() + STOP_TIME_MAX;
        while matches!(waitid(WaitId::Pid(Pid::from_child(child)), options), Ok(None))
            && Instant::now() < deadline
        {
            thread::yield_now();
        }
    }

    /// Resumes a paused node with SIGCONT.
    ///
    /// # Panics
    /// When the node is not running.
    pub fn resume(&self, id: u64) {
        self.signal(id, Signal::CONT);
    }

    /// Whether the node's process is running.
    ///
    /// # Panics
    /// When its status cannot be queried.
    pub fn is_running(&mut self, id: u64) -> bool {
        let child = self.process(id).child.as_mut();
        child.is_some_and(|child| child.try_wait().expect("the child can be polled").is_none())
    }

    /// Whether the node was started and has not been reaped.
    #[must_use]
    pub fn is_started(&self, id: u64) -> bool {
        self.nodes[node_index(id)].child.is_some()
    }

    fn signal(&self, id: u64, signal: Signal) {
        let child = self.nodes[node_index(id)].child.as_ref().expect("the node is running");
        kill_process(Pid::from_child(child), signal).expect("the node can be signalled");
    }
}

fn append_to(path: &Path) -> File {
    File::options().create(true).append(true).open(path).expect("the node's log can be opened")
}
