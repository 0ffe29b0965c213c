//! Nodes on separate hosts: loopback addresses or network namespaces.

use std::process::Command;

use super::{Cluster, INIT, NodeProcess, Programs, free_ports, generate_node_dirs};

/// A node's network namespace and address.
#[derive(Clone, Debug)]
pub struct Host {
    /// The name of the network namespace, as `ip netns` lists it.
    pub namespace: String,
    /// The node's IP address in that namespace.
    pub address: String,
}

impl Cluster {
    /// Creates a cluster with one node on each of these hosts, without starting them.
    ///
    /// # Panics
    /// When `node init` fails.
    #[must_use]
    pub fn on_hosts(programs: Programs, hosts: Vec<Host>) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        let addresses: Vec<String> = hosts.iter().map(|host| host.address.clone()).collect();
        generate_node_dirs(programs, INIT, &addresses, &dir);
        let nodes = hosts.into_iter().map(|host| NodeProcess {
            client: format!("https://{}:7411", host.address),
            host: Some(host.namespace),
            ..NodeProcess::default()
        });
        Self { programs, dir, nodes: nodes.collect(), public: None }
    }

    /// Creates three nodes on the hosts 127.0.0.1 to 127.0.0.3, without starting them.
    ///
    /// # Panics
    /// When `node init` fails.
    #[must_use]
    pub fn on_loopback_hosts(programs: Programs) -> Self {
        let dir = tempfile::tempdir().expect("a directory for the cluster");
        // The web client takes all loopback addresses with the same port for one node.
        let hosts: Vec<_> =
            (1..).map(|host| format!("127.0.0.{host}")).zip(free_ports(3)).collect();
        let addresses: Vec<_> = hosts.iter().map(|(host, port)| format!("{host}:{port}")).collect();
        generate_node_dirs(programs, INIT, &addresses, &dir);
        let clients = hosts.iter().map(|(host, port)| format!("https://{host}:{}", port + 1));
        let nodes = clients.map(|client| NodeProcess { client, ..NodeProcess::default() });
        Self { programs, dir, nodes: nodes.collect(), public: None }
    }

    /// Keeps the cluster's files on drop, so that a failure can be investigated.
    pub fn keep_files(&mut self) {
        self.dir.disable_cleanup(true);
    }
}

/// Returns a command that runs `program`, in the network namespace `host` if one is given.
pub(super) fn command(host: Option<&str>, program: &str) -> Command {
    let Some(host) = host else { return Command::new(program) };
    // `ip netns exec` replaces itself with the program, so the child's process id is that of the node.
    let mut command = Command::new("ip");
    command.args(["netns", "exec", host, program]);
    command
}
