//! Measures a replicated log of one or three processes, from a proposal to its outcome.
//!
//! The benchmark starts its own program for each node, and sends it one command per line. The proposers are tasks on
//! one thread inside a node's process, as in an application that embeds the log.
//!
//! Invariants:
//! - every system has the same proposers and the same commands;
//! - a node ends when its standard input does, so none outlives the benchmark.

mod app;
mod holdfast;
mod load;

use std::{
    io::{BufRead as _, BufReader, Write as _},
    net::{SocketAddr, TcpListener, UdpSocket},
    path::{Path, PathBuf},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
    thread::park_timeout,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use tempfile::TempDir;

pub use self::{
    holdfast::{Entries, serve_if_requested, start, start_on},
    load::{Load, Node, serve, wait_for_checkpoints},
};
use crate::{
    files_bytes, is_full_run, memory_bytes, report_line,
    wal::{Figures, Workload},
    written_bytes,
};

/// The usual number of nodes, and the highest.
pub const NODES: usize = 3;
/// The number of checkpoints in a measurement that includes their cost.
pub const CHECKPOINTS: u32 = 3;
/// The size of a command.
pub const COMMAND_BYTES: usize = 256;
/// The numbers of proposals in flight.
pub const IN_FLIGHT: [usize; 4] = [1, 64, 512, 4_096];
const TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A busy machine can cause an election, after which a measurement is repeated.
const ATTEMPTS_MAX: usize = 3;

/// The appends that this many proposals in flight amount to.
#[must_use]
pub const fn workload(in_flight: usize) -> Workload {
    Workload { name: "proposals", writers: in_flight, batch: 1, entry_bytes: COMMAND_BYTES }
}

/// The duration of one measurement.
#[must_use]
pub fn span() -> Duration {
    Duration::from_millis(if is_full_run() { 1_500 } else { 10 })
}

/// Returns a loopback address for each node that is free for both TCP and UDP.
///
/// # Errors
/// There is none.
pub fn free_addresses() -> Result<Vec<SocketAddr>> {
    let bind = |_| {
        let udp = UdpSocket::bind("127.0.0.1:0").ok()?;
        let address = udp.local_addr().ok()?;
        Some((address, TcpListener::bind(address).ok()?, udp))
    };
    let held: Vec<_> = (0..100).filter_map(bind).take(NODES).collect();
    ensure!(held.len() == NODES, "no free ports on 127.0.0.1");
    Ok(held.into_iter().map(|(address, ..)| address).collect())
}

/// Three hosts on loopback that run this program.
///
/// # Errors
/// There are no free ports.
pub fn loopback_hosts(program: &Path) -> Result<Vec<Host>> {
    let host = |address| Host { address, command: Command::new(program) };
    Ok(free_addresses()?.into_iter().map(host).collect())
}

/// The place where one node runs.
#[derive(Debug)]
pub struct Host {
    /// The address on which the node listens.
    pub address: SocketAddr,
    /// Runs the benchmark's program there.
    pub command: Command,
}

/// The nodes that have clients.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum At {
    /// Only the leader.
    Leader,
    /// Each node.
    AllNodes,
}

/// The processes of one system. Dropping it ends them and removes their data.
#[derive(Debug)]
pub struct Cluster {
    processes: Vec<Process>,
    dir: TempDir,
}

#[derive(Debug)]
struct Process {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
}

impl Cluster {
    /// Runs the program on each host, with `arguments` and then the node's id and its directory, `dir/nodes/node-ID`.
    ///
    /// # Errors
    /// A node fails, or none becomes the leader.
    pub fn start(dir: TempDir, hosts: Vec<Host>, arguments: &[&str]) -> Result<Self> {
        let start = |(id, Host { mut command, .. }): (usize, Host)| {
            command.args(arguments).arg(id.to_string()).arg(node_dir(&dir, id));
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
            let (input, output) =
                child.stdin.take().zip(child.stdout.take()).context("no pipes")?;
            Ok(Process { child, input, output: BufReader::new(output) })
        };
        let mut cluster =
            Self { processes: (1..).zip(hosts).map(start).collect::<Result<_>>()?, dir };
        cluster.leader()?;
        Ok(cluster)
    }

    /// The size of all nodes' files.
    ///
    /// # Errors
    /// A directory cannot be read.
    pub fn bytes(&self) -> Result<u64> {
        (1..=self.processes.len()).map(|id| files_bytes(&node_dir(&self.dir, id), &[""])).sum()
    }

    /// The resident memory of all nodes, without the pages of files.
    ///
    /// # Errors
    /// The system does not report it.
    pub fn memory_bytes(&self) -> Result<f64> {
        self.processes.iter().map(|it| memory_bytes(&it.child.id().to_string(), "RssAnon")).sum()
    }

    /// Waits until the nodes have stopped preparing files, which would slow down the next measurement.
    pub fn settle(&self) {
        let (started, mut before) = (Instant::now(), self.bytes().ok());
        while is_full_run() && started.elapsed() < TIMEOUT {
            park_timeout(POLL_INTERVAL);
            // Reading a directory fails if a file is removed meanwhile.
            let now = self.bytes().ok();
            if now.is_some() && now == std::mem::replace(&mut before, now) {
                return;
            }
        }
    }

    /// Runs a load for `span`. The CPU time is that of all processes, per request. If several nodes have clients, the
    /// latencies are those of the slowest.
    ///
    /// # Errors
    /// A node or a proposal fails.
    pub fn run(&mut self, at: At, load: Load, span: Duration) -> Result<Figures> {
        self.measure(at, load, &format!("run {} {load}", span.as_millis()))
    }

    /// Proposes on the leader until it has installed [`CHECKPOINTS`] checkpoints.
    ///
    /// # Errors
    /// A node or a proposal fails, or a follower does not install the last checkpoint.
    pub fn run_over_checkpoints(&mut self, in_flight: usize) -> Result<Figures> {
        let load = Load::in_flight(in_flight);
        let figures = self.measure(At::Leader, load, &format!("run-over-checkpoints {load}"))?;
        let (leader, started) = (self.leader()?, Instant::now());
        let last = self.processes[leader].ask("checkpoint")?;
        for process in &mut self.processes {
            while process.ask("checkpoint")? < last {
                ensure!(started.elapsed() < TIMEOUT, "a follower lacks the checkpoint at {last}");
                park_timeout(POLL_INTERVAL);
            }
        }
        Ok(figures)
    }

    fn measure(&mut self, at: At, load: Load, command: &str) -> Result<Figures> {
        for _ in 0..ATTEMPTS_MAX {
            if let Some(figures) = self.measure_once(at, load, command)? {
                return Ok(figures);
            }
            report_line("an election has interrupted a measurement");
        }
        bail!("the cluster does not keep a leader under this load")
    }

    /// Returns `None` if an election has failed a request.
    fn measure_once(&mut self, at: At, load: Load, command: &str) -> Result<Option<Figures>> {
        let (leader, nodes) = (self.leader()?, self.processes.len());
        let proposing = if at == At::Leader { leader..leader + 1 } else { 0..nodes };
        let (before, written) = (self.cpu_seconds()?, self.written_bytes());
        for process in &mut self.processes[proposing.clone()] {
            process.send(command)?;
        }
        let (mut sum, mut is_whole) = (Figures::default(), true);
        for process in &mut self.processes[proposing] {
            let [per_second, p50_us, p99_us, appends] = process.receive()?;
            sum.per_second += per_second.parse::<f64>()?;
            sum.p50_us = sum.p50_us.max(p50_us.parse()?);
            sum.p99_us = sum.p99_us.max(p99_us.parse()?);
            sum.appends += appends.parse::<u64>()?;
            is_whole &= appends != "0";
        }
        sum.cpu_us = (self.cpu_seconds()? - before) * 1e6 / sum.appends as f64;
        let written = (self.written_bytes() - written) / nodes as f64;
        Ok(is_whole.then(|| sum.with_written(written, load.payload_bytes())))
    }

    fn written_bytes(&self) -> f64 {
        self.processes.iter().map(|process| written_bytes(&process.child.id().to_string())).sum()
    }

    fn leader(&mut self) -> Result<usize> {
        let started = Instant::now();
        loop {
            for (at, process) in self.processes.iter_mut().enumerate() {
                if process.ask("leads")? > 0.0 {
                    return Ok(at);
                }
            }
            ensure!(started.elapsed() < TIMEOUT, "no node has become the leader");
            park_timeout(POLL_INTERVAL);
        }
    }

    fn cpu_seconds(&mut self) -> Result<f64> {
        self.processes.iter_mut().map(|process| process.ask("cpu")).sum()
    }
}

fn node_dir(dir: &TempDir, id: usize) -> PathBuf {
    dir.path().join(format!("nodes/node-{id}"))
}

impl Process {
    fn send(&mut self, command: &str) -> Result<()> {
        self.input.write_all(format!("{command}\n").as_bytes()).context("a node has ended")
    }

    fn receive<const COUNT: usize>(&mut self) -> Result<[String; COUNT]> {
        let mut line = String::new();
        self.output.read_line(&mut line)?;
        let words: Vec<_> = line.split_whitespace().map(str::to_owned).collect();
        words.try_into().ok().context("a node has ended")
    }

    fn ask(&mut self, command: &str) -> Result<f64> {
        self.send(command)?;
        let [number] = self.receive()?;
        Ok(number.parse()?)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have ended already.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}
