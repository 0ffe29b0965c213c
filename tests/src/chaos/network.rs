//! The network between the nodes and its faults: a relay if the links are to be slow, and otherwise a network
//! namespace per node.
//!
//! ```text
//!   the run and its clients        host-1      host-2      host-3
//!       10.78.0.254                10.78.0.1   10.78.0.2   10.78.0.3
//!            |                        |           |           |
//!          [                    bridge `hosts`                  ]
//! ```
//!
//! Invariants:
//! - everything lives in namespaces private to this process and its children, so the kernel cleans up however they
//!   exit;
//! - only traffic between nodes is dropped: clients reach every node.

use std::{
    env, io,
    os::unix::process::CommandExt,
    process::{Command, Stdio},
};

use crate::{
    cluster::{Cluster, Host},
    prerequisites::{Missing, program},
    relay::{Conditions, Relay},
};

/// Environment variable that is set once the process runs in its own namespaces.
const INSIDE: &str = "HOLDFAST_CHAOS_INSIDE";
/// The subnet of the hosts and the clients.
const HOSTS: &str = "10.78.0.0/24";
/// The address from which the clients connect.
const CLIENTS: &str = "10.78.0.254";

/// The network between the hosts.
#[derive(Debug)]
pub(crate) struct Network {
    hosts: u64,
    /// The relay that takes the place of the namespaces, and its conditions without a fault.
    relay: Option<(Relay, Conditions)>,
}

/// A network fault on one host.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum NetworkFault {
    /// Inbound traffic from other nodes is dropped.
    DropInbound,
    /// Outbound traffic to other nodes is dropped.
    DropOutbound,
    /// Inbound traffic from this node is dropped.
    DropFrom(u64),
    /// This percentage of packets is lost in both directions.
    Lossy(u64),
}

/// Re-executes this program in private namespaces. Returns only if it is already there, or on failure.
///
/// # Errors
/// The missing program or permission.
pub fn enter() -> Result<(), Missing> {
    if env::var_os(INSIDE).is_some() {
        return Ok(());
    }
    program("ip", "iproute2")?;
    program("nft", "nftables")?;
    let unshare = program("unshare", "util-linux")?;
    let is_root = rustix::process::geteuid().is_root();
    let in_namespaces = |program: &str| {
        let mut command = Command::new(&unshare);
        command.args(["--net", "--mount"]).args((!is_root).then_some("--map-root-user"));
        command.arg(program);
        command
    };
    let is_allowed =
        in_namespaces("true").stderr(Stdio::null()).status().is_ok_and(|end| end.success());
    if !is_allowed {
        return Err(Missing::privilege("network namespaces are forbidden here"));
    }
    let me = env::current_exe().map_err(|error| exec_failed(&error))?;
    // `exec` keeps the process id, so killing this process kills the new program.
    let error =
        in_namespaces(&me.to_string_lossy()).args(env::args_os().skip(1)).env(INSIDE, "1").exec();
    Err(exec_failed(&error))
}

fn exec_failed(error: &io::Error) -> Missing {
    Missing::privilege(&format!("this program cannot start itself again: {error}"))
}

impl Network {
    /// Whether this process runs in its own namespaces.
    pub(crate) fn is_available() -> bool {
        env::var_os(INSIDE).is_some()
    }

    /// Creates this many hosts and the bridge between them. Returns `None` unless [`enter`] has succeeded.
    ///
    /// # Panics
    /// When a network device cannot be created.
    pub(crate) fn build(hosts: u64) -> Option<Self> {
        Self::is_available().then_some(())?;
        // `ip netns` stores namespace names as files in `/run`. A private tmpfs hides them from other processes and
        // removes them on exit.
        run_checked(Command::new("mount").args(["-t", "tmpfs", "none", "/run"]));
        ip("link set lo up");
        ip("link add hosts type bridge");
        ip(&format!("addr add {CLIENTS}/24 dev hosts"));
        ip("link set hosts up");
        for host in 1..=hosts {
            ip(&format!("netns add host-{host}"));
            ip(&format!("link add port-{host} type veth peer name eth0 netns host-{host}"));
            ip(&format!("link set port-{host} master hosts up"));
            ip(&format!("-n host-{host} addr add {}/24 dev eth0", address(host)));
            ip(&format!("-n host-{host} link set eth0 up"));
            ip(&format!("-n host-{host} link set lo up"));
        }
        Some(Self { hosts, relay: None })
    }

    /// Puts a cluster on loopback behind a relay.
    pub(crate) fn relayed(cluster: &Cluster, conditions: Conditions) -> Self {
        Self {
            hosts: cluster.ids().len() as u64,
            relay: Some((cluster.relay_peers(conditions), conditions)),
        }
    }

    pub(crate) fn hosts(&self) -> Vec<Host> {
        let host = |host| Host { namespace: format!("host-{host}"), address: address(host) };
        (1..=self.hosts).map(host).collect()
    }

    /// Gives a host another address, or takes it off the network.
    pub(crate) fn set_address(&self, host: u64, address: Option<&str>) {
        ip(&format!("-n host-{host} addr flush dev eth0"));
        let Some(address) = address else { return };
        ip(&format!("-n host-{host} addr add {address}/24 dev eth0"));
        // Another host may have had it.
        ip("neigh flush all");
        (1..=self.hosts).for_each(|other| ip(&format!("-n host-{other} neigh flush all")));
    }

    /// Applies a network fault to a host, replacing any earlier one.
    ///
    /// # Panics
    /// When the firewall rule cannot be added.
    pub(crate) fn apply(&self, host: u64, fault: NetworkFault) {
        if let Some((relay, usual)) = &self.relay {
            return (1..=self.hosts).for_each(|other| match fault {
                NetworkFault::DropInbound => relay.set_direction(other, host, Conditions::CUT),
                NetworkFault::DropOutbound => relay.set_direction(host, other, Conditions::CUT),
                NetworkFault::DropFrom(from) => relay.set_direction(from, host, Conditions::CUT),
                NetworkFault::Lossy(loss_percent) => {
                    relay.set_between(host, &[other], Conditions { loss_percent, ..*usual });
                }
            });
        }
        self.restore(host);
        let nodes = format!("{HOSTS} ip saddr != {CLIENTS} ip daddr != {CLIENTS}");
        let rules = match fault {
            NetworkFault::DropInbound => vec![format!("in ip saddr {nodes} drop")],
            NetworkFault::DropOutbound => vec![format!("out ip daddr {nodes} drop")],
            NetworkFault::DropFrom(other) => vec![format!("in ip saddr {} drop", address(other))],
            NetworkFault::Lossy(percent) => {
                let some = format!("numgen random mod 100 < {percent} drop");
                vec![format!("in ip saddr {nodes} {some}"), format!("out ip daddr {nodes} {some}")]
            }
        };
        let mut script = "add table ip chaos".to_owned();
        for (chain, hook) in [("in", "input"), ("out", "output")] {
            script +=
                &format!("; add chain ip chaos {chain} {{ type filter hook {hook} priority 0; }}");
        }
        for rule in rules {
            script += &format!("; add rule ip chaos {rule}");
        }
        nft(host, &script);
    }

    /// Removes all network faults from a host.
    ///
    /// # Panics
    /// When the rules cannot be removed.
    pub(crate) fn restore(&self, host: u64) {
        assert!(host <= self.hosts, "no host {host}");
        match &self.relay {
            Some((relay, usual)) => {
                relay.set_between(host, &Vec::from_iter(1..=self.hosts), *usual);
            }
            None => nft(host, "flush ruleset"),
        }
    }
}

fn address(host: u64) -> String {
    format!("10.78.0.{host}")
}

fn nft(host: u64, script: &str) {
    run_checked(Command::new("ip").args(["netns", "exec", &format!("host-{host}"), "nft", script]));
}

fn ip(arguments: &str) {
    run_checked(Command::new("ip").args(arguments.split(' ')));
}

fn run_checked(command: &mut Command) {
    let output = command.stdin(Stdio::null()).output().expect("the program was found");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{command:?}: {stderr}");
}
