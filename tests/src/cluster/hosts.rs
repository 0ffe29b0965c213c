//! Nodes in separate network namespaces, and signals to their processes.

use std::process::Command;

use rustix::process::{Pid, Signal, kill_process};

use super::{Cluster, NodeProcess, Programs, make_files, place};

/// A node's network namespace and address.
#[derive(Clone, Debug)]
pub struct Host {
    /// Its network namespace, by the name that `ip netns` knows.
    pub namespace: String,
    /// Its address there.
    pub address: String,
}

impl Cluster {
    /// Make a cluster with a node on each of these hosts; none runs yet.
    ///
    /// # Panics
    /// When `node init` fails.
    #[must_use]
    pub fn on_hosts(programs: Programs, hosts: Vec<Host>) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        let addresses: Vec<String> = hosts.iter().map(|host| host.address.clone()).collect();
        make_files(programs, &["init", "--name", "team"], &addresses, &dir);
        let nodes = hosts.into_iter().map(|host| NodeProcess {
            client: format!("https://{}:7411", host.address),
            host: Some(host.namespace),
            ..NodeProcess::default()
        });
        Self { programs, dir, nodes: nodes.collect(), public: None }
    }

    /// Leave all files where they are when this is dropped.
    pub fn keep_files(&mut self) {
        self.dir.disable_cleanup(true);
    }

    /// SIGSTOP: it lives and does nothing.
    ///
    /// # Panics
    /// When the node does not run.
    pub fn pause(&self, id: u64) {
        self.signal(id, Signal::STOP);
    }

    /// SIGCONT.
    ///
    /// # Panics
    /// When the node does not run.
    pub fn resume(&self, id: u64) {
        self.signal(id, Signal::CONT);
    }

    /// Whether the node's process is running.
    ///
    /// # Panics
    /// When its status cannot be queried.
    pub fn lives(&mut self, id: u64) -> bool {
        let child = self.process(id).child.as_mut();
        child.is_some_and(|child| child.try_wait().expect("a child can be asked for").is_none())
    }

    /// Whether the node was started and has not been reaped.
    #[must_use]
    pub fn is_started(&self, id: u64) -> bool {
        self.nodes[place(id)].child.is_some()
    }

    fn signal(&self, id: u64, signal: Signal) {
        let child = self.nodes[place(id)].child.as_ref().expect("the node runs");
        kill_process(Pid::from_child(child), signal).expect("it can be signalled");
    }
}

/// A program, started on a host.
pub(super) fn command(host: Option<&str>, program: &str) -> Command {
    let Some(host) = host else { return Command::new(program) };
    // `ip` becomes the program: the process is the node's.
    let mut command = Command::new("ip");
    command.args(["netns", "exec", host, program]);
    command
}
