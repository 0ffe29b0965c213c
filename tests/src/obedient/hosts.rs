//! The machines of a round. Each has its own network namespace, disk, clock and service manager.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};

use engine::config::Config;
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use tokio::time::sleep;

use crate::{
    chaos::network::Network,
    cluster::{Cluster, Programs},
    kill_on_exit,
    prerequisites::require,
    strace::Trace,
};

/// The machines without a node, for those that are added or replace one.
const SPARES: u64 = 8;
const DISK_BYTES: u64 = 20 << 30;
/// The flag that `setup` and `join` need here, because a tmpfs stands for each disk.
pub(super) const ALLOW_DATA_LOSS: &str = "--allow-data-loss";
/// As in `holdfast.service`.
const RESTART_DELAY: Duration = Duration::from_secs(1);
const FINAL_EXIT_CODES: [i32; 3] = [0, 2, 4];
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// One machine, and the facts about it that its operator can check.
#[derive(Debug, Default)]
pub(super) struct Host {
    /// The number of its network namespace.
    pub(super) number: u64,
    /// Empty while nobody has used the machine.
    pub(super) address: String,
    /// The node's directory, on a disk of its own.
    pub(super) dir: PathBuf,
    /// The directory of its log and its clock.
    outside: PathBuf,
    child: Option<Child>,
    restart_at: Option<Instant>,
    /// The error with which the node has ended since it was last started by hand.
    pub(super) last_error: Option<String>,
    pub(super) is_lost: bool,
    /// The node's data is gone, or is an older copy.
    pub(super) has_lost_data: bool,
    /// The operator still has the newer data directory.
    pub(super) newer_data: Option<PathBuf>,
    /// It was removed or replaced after the message with this number.
    pub(super) unwanted_after: Option<u64>,
    pub(super) has_wrong_clock: bool,
    /// The tracer that delays its disk.
    slow_disk: Option<(Trace, Child)>,
}

#[derive(Debug)]
pub(super) struct Hosts {
    pub(super) all: Vec<Host>,
    pub(super) network: Network,
    pub(super) programs: Programs,
    /// The operator's home and working directory.
    pub(super) home: TempDir,
    addresses: u64,
}

impl Host {
    /// The configuration of its node, if it has one.
    pub(super) fn config(&self) -> Option<Config> {
        Config::read(&self.dir.join("node.toml")).ok()
    }

    pub(super) fn id(&self) -> Option<u64> {
        Some(self.config()?.node.id.0)
    }

    pub(super) fn data(&self) -> PathBuf {
        self.dir.join("data")
    }

    pub(super) const fn is_running(&self) -> bool {
        self.child.is_some()
    }

    /// Whether its node runs, or is about to be started again.
    pub(super) const fn is_active(&self) -> bool {
        self.child.is_some() || self.restart_at.is_some()
    }

    /// Whether it has a node that should be a member.
    pub(super) fn is_wanted(&self) -> bool {
        !self.is_lost && self.unwanted_after.is_none() && self.id().is_some()
    }

    pub(super) fn has_moved(&self) -> bool {
        !self.is_lost && self.config().is_some_and(|it| it.own().peer.host != self.address)
    }

    pub(super) fn log(&self) -> String {
        fs::read_to_string(self.outside.join("log")).unwrap_or_default()
    }

    pub(super) fn kill(&mut self) {
        self.restart_at = None;
        if let Some(mut child) = self.child.take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    /// Switches it off, so that its node's next start follows a reboot.
    pub(super) fn power_off(&mut self) {
        self.kill();
        run(Command::new("rm").arg("-rf").arg(self.outside.join("run")));
    }

    pub(super) fn set_clock(&mut self, offset: &str) {
        self.has_wrong_clock = offset != "+0";
        fs::write(self.outside.join("clock.new"), offset).unwrap();
        fs::rename(self.outside.join("clock.new"), self.outside.join("clock")).unwrap();
    }

    /// Leaves this much free on its disk, or plenty.
    pub(super) fn set_free_space(&self, bytes: Option<u64>) {
        let disk = rustix::fs::statvfs(&self.dir).unwrap();
        let size =
            bytes.map_or(DISK_BYTES, |free| (disk.f_blocks - disk.f_bfree) * disk.f_frsize + free);
        run(Command::new("mount").args(["-o", &format!("remount,size={size}")]).arg(&self.dir));
    }

    /// Delays each sync of the running node.
    pub(super) fn slow_disk_down(&mut self, delay: Duration) {
        let trace = Trace::new(&format!("fdatasync:delay_enter={}", delay.as_micros()));
        let tracer = self.child.as_ref().map(|node| trace.attach(node.id()));
        self.repair_disk();
        self.slow_disk = tracer.map(|tracer| (trace, tracer));
    }

    pub(super) fn repair_disk(&mut self) {
        if let Some((_trace, mut tracer)) = self.slow_disk.take() {
            tracer.kill().unwrap();
            tracer.wait().unwrap();
        }
    }

    /// The numbers of the messages in its data, and in the newer directory that the operator has.
    pub(super) fn messages(&self) -> BTreeSet<u64> {
        let mut grep = Command::new("grep");
        grep.env("LC_ALL", "C")
            .args(["-rahos", "<obey [0-9]*>"])
            .arg(self.data())
            .args(&self.newer_data);
        String::from_utf8_lossy(&grep.output().unwrap().stdout)
            .lines()
            .map(super::team::number_in)
            .collect()
    }
}

impl Hosts {
    pub(super) fn new(programs: Programs, nodes: u64) -> Self {
        let network = Network::build(nodes + SPARES).expect("this process has its own namespaces");
        let home = tempfile::tempdir().unwrap();
        let host = |number| {
            let outside = home.path().join(format!("host-{number}"));
            // Unlike a mount in the temporary directory, this one needs no cleanup.
            let dir = PathBuf::from(format!("/run/host-{number}"));
            for path in [&outside, &dir] {
                fs::create_dir(path).unwrap();
            }
            let size = format!("size={DISK_BYTES}");
            run(Command::new("mount").args(["-t", "tmpfs", "-o", &size, "none"]).arg(&dir));
            network.set_address(number, None);
            let mut host = Host::default();
            (host.number, host.dir, host.outside) = (number, dir, outside);
            host.set_clock("+0");
            host
        };
        let all = (1..=nodes + SPARES).map(host).collect();
        Self { all, network, programs, home, addresses: 0 }
    }

    /// An address that no host has had.
    pub(super) fn new_address(&mut self) -> String {
        self.addresses += 1;
        format!("10.78.0.{}", self.addresses)
    }

    pub(super) fn set_address(&mut self, host: usize, address: String) {
        self.network.set_address(self.all[host].number, Some(&address));
        self.all[host].address = address;
    }

    /// The machine that has this address. If there is none, a new one gets it.
    pub(super) fn at(&mut self, address: &str) -> usize {
        self.find(|it| !it.is_lost && it.address == address).unwrap_or_else(|| {
            let spare = self.find(|it| it.address.is_empty()).expect("a spare machine is left");
            self.set_address(spare, address.to_owned());
            spare
        })
    }

    pub(super) fn find(&self, is_it: impl Fn(&Host) -> bool) -> Option<usize> {
        self.all.iter().position(is_it)
    }

    pub(super) fn filter(&self, is_it: impl Fn(&Host) -> bool) -> Vec<usize> {
        (0..self.all.len()).filter(|host| is_it(&self.all[*host])).collect()
    }

    /// The host that the operator takes for a node's. It may be lost.
    pub(super) fn of_node(&self, id: u64) -> Option<usize> {
        let hosts = self.filter(|it| it.id() == Some(id)).into_iter().rev();
        hosts.min_by_key(|host| (self.all[*host].unwanted_after.is_some(), self.all[*host].is_lost))
    }

    /// Prepares a command of the `node` program on a host.
    pub(super) fn command(&self, host: usize, arguments: &[impl AsRef<str>]) -> Command {
        let Host { number, outside, .. } = &self.all[host];
        let mut command = Command::new("nsenter");
        command.arg(format!("--net=/run/netns/host-{number}")).arg(self.programs.node);
        command
            .args(arguments.iter().map(AsRef::as_ref))
            .current_dir(self.home.path())
            .stdin(Stdio::null());
        command.env("LD_PRELOAD", require(Cluster::clock_library()));
        command.env("RUNTIME_DIRECTORY", outside.join("run"));
        command.env("FAKETIME_TIMESTAMP_FILE", outside.join("clock"));
        command.envs([("FAKETIME_CACHE_DURATION", "1"), ("FAKETIME_DONT_FAKE_MONOTONIC", "1")]);
        command
    }

    /// Starts the host's node, unless that runs or there is none.
    pub(super) fn start(&mut self, host: usize) {
        let it = &self.all[host];
        if !it.is_lost && !it.is_running() && it.id().is_some() {
            self.become_node(host, self.node_command(host));
        }
    }

    pub(super) fn node_command(&self, host: usize) -> Command {
        self.command(host, &["--config", &self.all[host].dir.join("node.toml").to_string_lossy()])
    }

    /// Runs a command that turns into the host's node.
    pub(super) fn become_node(&mut self, host: usize, mut command: Command) {
        let it = &mut self.all[host];
        assert!(!it.is_running(), "the advice has not stopped the node on host {}", it.number);
        let log = File::options().create(true).append(true).open(it.outside.join("log")).unwrap();
        command.stdout(Stdio::null()).stderr(log);
        (it.child, it.restart_at, it.last_error) =
            (Some(kill_on_exit::start(command).unwrap()), None, None);
    }

    /// Stops a node as its service manager would.
    pub(super) async fn stop(&mut self, hosts: &[usize]) {
        for child in hosts.iter().filter_map(|host| self.all[*host].child.as_ref()) {
            kill_process(Pid::from_child(child), Signal::TERM).unwrap();
        }
        let deadline = Instant::now() + STOP_TIMEOUT;
        for host in hosts {
            let it = &mut self.all[*host];
            while it.child.as_mut().is_some_and(|it| it.try_wait().unwrap().is_none())
                && Instant::now() < deadline
            {
                sleep(Duration::from_millis(50)).await;
            }
            it.kill();
        }
    }

    /// Lets time pass, in which the service managers do their work.
    pub(super) async fn pause(&mut self, time: Duration) {
        let end = Instant::now() + time;
        while Instant::now() < end {
            sleep(Duration::from_millis(50)).await;
            (0..self.all.len()).for_each(|host| self.supervise(host));
        }
    }

    fn supervise(&mut self, host: usize) {
        let it = &mut self.all[host];
        if let Some(status) = it.child.as_mut().and_then(|child| child.try_wait().unwrap()) {
            let log = it.log();
            let error = log.lines().next_back().and_then(|line| line.strip_prefix("error: "));
            assert!(
                status.code().is_some() && (error.is_some() || status.success()),
                "{status}: {log}"
            );
            let is_final = status.code().is_some_and(|code| FINAL_EXIT_CODES.contains(&code));
            (it.child, it.last_error) = (None, error.map(str::to_owned));
            it.restart_at = (!is_final).then(|| Instant::now() + RESTART_DELAY);
        }
        if it.restart_at.take_if(|at| *at <= Instant::now()).is_some() {
            self.start(host);
        }
    }
}

impl Drop for Hosts {
    fn drop(&mut self) {
        for host in &mut self.all {
            host.repair_disk();
            host.kill();
        }
        self.home.disable_cleanup(std::thread::panicking());
    }
}

/// Copies a data directory, and replaces what was at its new place.
pub(super) fn copy(from: &Path, to: &Path) {
    run(Command::new("rm").arg("-rf").arg(to));
    run(Command::new("cp").args(["-a", "--sparse=always"]).arg(from).arg(to));
}

pub(super) fn run(command: &mut Command) {
    let output = command.stdin(Stdio::null()).output().unwrap();
    assert!(output.status.success(), "{command:?}: {output:?}");
}
