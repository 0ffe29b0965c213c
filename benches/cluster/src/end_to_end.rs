//! Throughput and latency of 256-byte messages on a local cluster, acknowledged after fsync on a majority.
//! Optionally compares with etcd and NATS.
//!
//! Each client is an account with one WebSocket and its own DM. It has one message in flight, or pipelines its
//! sends as a bot does. Clients are spread over the nodes and driven by one thread. Nodes and clients share one
//! machine. Client connections are plaintext, as are those of the compared systems. Links between nodes are encrypted.

mod baseline;
mod comparison;
mod etcd;
mod holdfast;
mod nats;

use std::{fmt, num::NonZero, str::FromStr, time::Duration};

use anyhow::Result;
use benches::{Threshold, is_full_run, percentile, report_line, report_target};
use tokio::task::spawn_blocking;

use self::holdfast::Holdfast;
use crate::kit::{
    build::Build,
    load_client::{Sender, Sends, Wire, send_for},
    process::cpu_time,
};

const NODES: usize = 3;
const TEXT_BYTES: usize = 256;
/// Target median latency for a single client, in milliseconds.
const ONE_CLIENT_TARGET_MS: f64 = 0.6;
/// Target messages per second, by load.
const TARGETS_PER_S: [(&str, f64); 3] = [("64", 15_000.0), ("512", 40_000.0), ("9x57", 50_000.0)];
/// The settings with which a smoke run reaches checkpoints.
const SMOKE_SETTINGS: &str = "[storage]\ncheckpoint_bytes = 65536";

/// A number of clients, and the messages that each has in flight.
#[derive(Clone, Copy, Debug)]
struct Load {
    clients: usize,
    in_flight: usize,
}

impl FromStr for Load {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Self> {
        let (clients, in_flight) = text.split_once('x').unwrap_or((text, "1"));
        let [clients, in_flight] = [clients, in_flight].map(|it| it.parse().map(NonZero::get));
        Ok(Self { clients: clients?, in_flight: in_flight? })
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.in_flight {
            1 => write!(f, "{}", self.clients),
            in_flight => write!(f, "{}x{in_flight}", self.clients),
        }
    }
}

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The numbers of clients. 9x57 is 9 clients with 57 sends in flight each [default: 64,512,9x57]
    #[arg(long, value_delimiter = ',')]
    clients: Vec<Load>,
    /// The duration of each measurement [default: 8]
    #[arg(long)]
    seconds: Option<f64>,
    /// End each measurement once every node has installed this many checkpoints, instead of after a fixed time
    #[arg(long, value_name = "N", conflicts_with_all = ["seconds", "peers"])]
    checkpoints: Option<NonZero<usize>>,
    /// The number of nodes [default: 3]
    #[arg(long, value_name = "N", conflicts_with = "peers")]
    nodes: Option<NonZero<usize>>,
    /// Compare with etcd and NATS
    #[arg(long)]
    peers: bool,
    /// The interleaved rounds of that comparison
    #[arg(long, default_value = "3", requires = "peers")]
    rounds: NonZero<usize>,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let usual = match (is_full_run(), args.peers) {
        (false, _) => "4,2x3",
        (true, true) => "1,64,512,9x57",
        (true, false) => "64,512,9x57",
    };
    let usual = usual.split(',').map(str::parse).collect::<Result<_>>()?;
    let loads = if args.clients.is_empty() { usual } else { args.clients.clone() };
    let usual_seconds = if is_full_run() { 8.0 } else { 0.05 };
    let span = Duration::try_from_secs_f64(args.seconds.unwrap_or(usual_seconds))?;
    let most = loads.iter().map(|load| load.clients).max().unwrap_or(1).max(2);
    let nodes = args.nodes.map_or(NODES, NonZero::get);
    let settings = if is_full_run() || args.checkpoints.is_none() { "" } else { SMOKE_SETTINGS };
    let ours = Holdfast::start(build.programs, nodes, settings, most).await?;
    if args.peers {
        // Stay on the main thread, because the compared servers are killed when the thread that started them exits.
        return comparison::compare(ours, &loads, span, args.rounds.get());
    }
    let checkpoints = args.checkpoints;
    spawn_blocking(move || match checkpoints {
        Some(count) => measure_over_checkpoints(&ours, &loads, count.get()),
        None => measure(&ours, &loads, span),
    })
    .await?
}

fn measure(ours: &Holdfast, loads: &[Load], span: Duration) -> Result<()> {
    report_line(TABLE_HEADER);
    let single_clients = [("1, at the leader", 0), ("1, elsewhere", 1)];
    for (name, index) in single_clients.into_iter().take(ours.nodes()) {
        let Row { p50, .. } = print_row(name, ours.row(index..index + 1, 1, span)?);
        report_target(
            &format!("  {name}, p50 ms"),
            p50,
            Threshold::AtMost(ONE_CLIENT_TARGET_MS),
            "",
        );
    }
    for load in loads {
        report_load(*load, ours.row(0..load.clients, load.in_flight, span)?);
    }
    Ok(())
}

/// Leaves out the single clients, which need minutes for each checkpoint.
fn measure_over_checkpoints(ours: &Holdfast, loads: &[Load], count: usize) -> Result<()> {
    report_line(TABLE_HEADER);
    for &load in loads {
        let (row, installed) = ours.row_over_checkpoints(load, count)?;
        report_load(load, row);
        let target = Threshold::AtLeast(count as f64);
        report_target(&format!("  {load}, checkpoints"), installed as f64, target, "");
    }
    Ok(())
}

fn report_load(load: Load, row: Row) {
    let Row { per_s, .. } = print_row(&load.to_string(), row);
    if let Some((_, target)) = TARGETS_PER_S.iter().find(|(of, _)| *of == load.to_string()) {
        report_target(&format!("  {load}, sends/s"), per_s, Threshold::AtLeast(*target), "");
    }
}

/// The report's header line.
const TABLE_HEADER: &str =
    "clients                sends/s   p50 ms   p99 ms   CPU us per send: nodes, clients";

/// A line of the report.
#[derive(Clone, Copy, Debug)]
struct Row {
    per_s: f64,
    p50: f64,
    p99: f64,
    /// CPU time of all nodes per message, in microseconds.
    nodes_us: f64,
    /// CPU time of the clients per message, in microseconds.
    clients_us: f64,
}

impl Row {
    /// Measures the clients sending for `span` to the nodes with these process ids.
    fn measured<W: Wire>(
        mut senders: Vec<Sender<W>>,
        in_flight: usize,
        pids: &[u32],
        span: Duration,
    ) -> Result<Self> {
        send_for(&mut senders, in_flight, span / 8)?;
        Self::of(pids, || send_for(&mut senders, in_flight, span))
    }

    /// Measures one run of clients against the nodes with these process ids.
    fn of(pids: &[u32], send: impl FnOnce() -> Result<Sends>) -> Result<Self> {
        let used = || -> Result<[Duration; 2]> {
            let nodes = pids.iter().map(|pid| cpu_time(*pid));
            Ok([nodes.sum::<Result<_>>()?, cpu_time(std::process::id())?])
        };
        let before = used()?;
        let Sends { samples, span } = send()?;
        let after = used()?;
        let [nodes_us, clients_us] =
            [0, 1].map(|of| (after[of] - before[of]).as_secs_f64() * 1e6 / samples.len() as f64);
        let per_s = samples.len() as f64 / span.as_secs_f64();
        let [p50, p99] = [500, 990].map(|per_mille| percentile(&samples, per_mille));
        Ok(Self { per_s, p50, p99, nodes_us, clients_us })
    }
}

fn print_row(name: &str, row: Row) -> Row {
    let Row { per_s, p50, p99, nodes_us, clients_us } = row;
    report_line(&format!(
        "{name:<22} {per_s:>7.0} {p50:>8.2} {p99:>8.2} {nodes_us:>23.1} {clients_us:>8.1}"
    ));
    row
}
