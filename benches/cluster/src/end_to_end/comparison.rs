//! Runs the same workload on etcd, NATS and Holdfast, interleaved.
//!
//! Each system has three processes on loopback and one disk, and the same number of equally cheap clients with the
//! same message and one request in flight. etcd syncs on a majority before responding; NATS `JetStream` does not
//! sync. Both run from Debian's packages, unpacked but not installed. An unavailable system is reported and
//! skipped.

use std::{
    env, fs,
    io::{Read as _, Write as _},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread::park_timeout,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use benches::{Threshold, median, report_line, report_target};

use super::{Row, TABLE_HEADER, baseline, etcd::Etcd, holdfast::Holdfast, nats::Nats, print_row};
use crate::kit::build::scratch_dir;

/// The startup timeout.
const TIMEOUT: Duration = Duration::from_secs(30);
/// The polling interval during startup.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Target throughput relative to NATS, by number of clients.
const NATS_RATIO_TARGETS: [(usize, f64); 3] = [(1, 0.8), (64, 1.2), (512, 1.2)];
/// Target median latency of one client, relative to one fsync and two round trips.
const FLOOR_RATIO_TARGET: f64 = 2.5;

/// A system under test.
pub(super) trait System {
    fn name(&self) -> &'static str;
    /// Measures this many clients. The first connects to the leader.
    fn row(&self, clients: usize, span: Duration) -> Result<Row>;
}

impl System for Holdfast {
    fn name(&self) -> &'static str {
        "Holdfast"
    }

    fn row(&self, clients: usize, span: Duration) -> Result<Row> {
        self.row(0..clients, span)
    }
}

/// Measures every available system and prints the comparison table.
pub(super) fn compare(
    ours: Holdfast,
    counts: &[usize],
    span: Duration,
    rounds: usize,
) -> Result<()> {
    let mut systems: Vec<Box<dyn System>> = vec![Box::new(ours)];
    match Etcd::start() {
        Ok(etcd) => systems.push(Box::new(etcd)),
        Err(error) => report_line(&format!("skipping etcd: {error:#}")),
    }
    match Nats::start() {
        Ok(nats) => systems.push(Box::new(nats)),
        Err(error) => report_line(&format!("skipping NATS: {error:#}")),
    }
    report_line(TABLE_HEADER);
    for &count in counts {
        let mut rows: Vec<Vec<Row>> = vec![Vec::new(); systems.len()];
        let mut floors = Vec::new();
        for round in 0..rounds {
            if count == 1 {
                floors.push(baseline::floor_ms()?);
            }
            // Rotate the order between rounds.
            for turn in 0..systems.len() {
                let at = (turn + round) % systems.len();
                let name = format!("{count}, {}", systems[at].name());
                rows[at].push(print_row(&name, systems[at].row(count, span)?));
            }
        }
        if count == 1 {
            let ratios: Vec<f64> =
                rows[0].iter().zip(floors).map(|(ours, floor)| ours.p50 / floor).collect();
            let target = Threshold::AtMost(FLOOR_RATIO_TARGET);
            report_target("  1: p50 / floor", median(&ratios), target, "");
        }
        for (peer, peer_rows) in systems.iter().zip(&rows).skip(1) {
            let ratios: Vec<f64> =
                rows[0].iter().zip(peer_rows).map(|(ours, peer)| ours.per_s / peer.per_s).collect();
            let name = format!("  {count}: {} / {}", systems[0].name(), peer.name());
            let ratio = median(&ratios);
            match NATS_RATIO_TARGETS.iter().find(|(of, _)| *of == count && peer.name() == "NATS") {
                Some((_, target)) => report_target(&name, ratio, Threshold::AtLeast(*target), ""),
                None => report_line(&format!("{name:<26} {ratio:>10.2}")),
            }
        }
    }
    Ok(())
}

/// A process that is killed on drop, or when the thread that started it exits.
#[derive(Debug)]
pub(super) struct Server(Child);

impl Server {
    pub(super) fn start(program: &Path, arguments: &[String], log: &Path) -> Result<Self> {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL"]).arg(program).args(arguments);
        let log = fs::File::create(log)?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        Ok(Self(command.spawn().context("setpriv, of util-linux, starts it")?))
    }

    pub(super) fn pid(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        // Errors are ignored, because the process may have exited already.
        drop(self.0.kill());
        drop(self.0.wait());
    }
}

/// Finds a binary on the `PATH`, or downloads and unpacks its Debian package.
pub(super) fn program(package: &str, name: &str) -> Result<PathBuf> {
    let installed = env::var_os("PATH").into_iter().flat_map(|path| {
        env::split_paths(&path).map(|directory| directory.join(name)).collect::<Vec<_>>()
    });
    if let Some(found) = installed.into_iter().find(|path| path.is_file()) {
        return Ok(found);
    }
    let directory = scratch_dir()?.join("peers").join(package);
    let inside = ["usr/bin", "usr/sbin"].map(|bin| directory.join(bin).join(name));
    if !inside.iter().any(|path| path.is_file()) {
        fs::create_dir_all(&directory)?;
        let script = format!("apt-get download {package} && dpkg-deb -x {package}_*.deb .");
        let output = Command::new("sh").args(["-c", &script]).current_dir(&directory).output()?;
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(
            output.status.success(),
            "cannot download the package {package}: {}",
            stderr.trim()
        );
    }
    let found = inside.into_iter().find(|path| path.is_file());
    found.with_context(|| format!("the package {package} has no {name}"))
}

/// Retries until success or timeout.
pub(super) fn retry<T>(what: &str, mut attempt: impl FnMut() -> Result<T>) -> Result<T> {
    let started = Instant::now();
    loop {
        match attempt() {
            Ok(response) => return Ok(response),
            Err(error) if started.elapsed() > TIMEOUT => return Err(error.context(what.to_owned())),
            Err(_) => park_timeout(POLL_INTERVAL),
        }
    }
}

/// Sends a small HTTP POST request and returns the response.
pub(super) fn post(node: SocketAddr, path: &str, body: &str) -> Result<String> {
    let mut stream = TcpStream::connect(node)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    let length = body.len();
    write!(
        stream,
        "POST {path} HTTP/1.1\r\nHost: {node}\r\nContent-Length: {length}\r\nConnection: close\r\n\r\n{body}"
    )?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    if !response.starts_with("HTTP/1.1 200") {
        bail!("{path}: {response}");
    }
    Ok(response)
}
