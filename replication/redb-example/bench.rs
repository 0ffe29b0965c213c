//! `cargo bench -p redb-example --features redb [-- [--one-node] [--checkpoints] [MB]]`: three nodes with 2,000 MB of
//! rows each, by default.
//!
//! Rows have 1,000 bytes. The rate is that of overwriting random ones. The baseline is a copy of the same database for
//! each node, with the same cache and a thread that syncs every 512 rows. It needs 20 times the rows in free space.
//!
//! `--checkpoints` measures only the rate, in one run that lasts until the leader has installed three checkpoints.

mod process;
mod store;

use std::{
    env, fs,
    io::stdin,
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread::{self, park_timeout},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail, ensure};
use benches::{
    Threshold::{AtLeast, AtMost},
    interleave, median, median_ratio, memory_bytes,
    replicated::{CHECKPOINTS, NODES, free_addresses, wait_for_checkpoints},
    report_line, report_target,
};
use replicated_log::{
    Change, Consistency, NodeId, Pace, ReplicatedLog, Stopped, create_cluster, create_node,
};
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{process::Process, store::Store};

const ROW_BYTES: u64 = 1_000;
const VALUE_BYTES: usize = 990;
const IN_FLIGHT: u64 = 512;
const ROUNDS: usize = 3;
const RESTARTS: usize = 7;
const ROUND_ROWS: u64 = 100 * IN_FLIGHT;
const PATIENCE: Duration = Duration::from_mins(20);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The key of the `nth` write. Once all `rows` exist, they are overwritten in a scattered order.
fn key(nth: u64, rows: u64) -> String {
    let scattered = nth.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 16;
    format!("{:010}", if nth < rows { nth } else { scattered % rows })
}

/// Starts the clients. Each takes the number of its next write from `next`, until that reaches `end`.
fn start_writes(
    log: &ReplicatedLog<Store>,
    next: &Arc<AtomicU64>,
    end: u64,
    rows: u64,
) -> JoinSet<()> {
    let mut clients = JoinSet::new();
    for _ in 0..IN_FLIGHT {
        let (log, next) = (log.clone(), Arc::clone(next));
        clients.spawn(async move {
            let value = "x".repeat(VALUE_BYTES);
            while let nth = next.fetch_add(1, Relaxed)
                && nth < end
            {
                let put = || format!("put {} {value}", key(nth, rows)).into_bytes();
                while log.propose(put(), Pace::Now).await.is_err() {
                    sleep(POLL_INTERVAL).await;
                }
            }
        });
    }
    clients
}

/// Runs one command of the benchmark in a node. Its result is its time in seconds, a rate, or the peak memory.
async fn execute(log: &mut ReplicatedLog<Store>, directory: &str, line: &str) -> Result<f64> {
    let started = Instant::now();
    let open = || ReplicatedLog::open(store::options(directory), Store::new());
    match *Vec::from_iter(line.split(' ')) {
        ["write", first, end, rows] => {
            let next = Arc::new(AtomicU64::new(first.parse()?));
            start_writes(log, &next, end.parse()?, rows.parse()?).join_all().await;
        }
        ["write-over-checkpoints", rows] => {
            let (rows, end) = (rows.parse()?, u64::MAX / 2);
            let next = Arc::new(AtomicU64::new(rows));
            let clients = start_writes(log, &next, end, rows);
            wait_for_checkpoints(CHECKPOINTS, || log.status().checkpoint).await;
            let written = next.swap(end, Relaxed) - rows;
            clients.join_all().await;
            return Ok(written as f64 / started.elapsed().as_secs_f64());
        }
        ["lead"] => drop(log.change(Change::Transfer(Some(log.status().node)), PATIENCE).await?),
        ["replace"] => drop(log.change(Change::Replace(NodeId(3), None), PATIENCE).await?),
        ["checkpoint"] => {
            log.checkpoint().await;
            log.propose_within(Vec::new(), Pace::Now, PATIENCE).await?;
        }
        ["settle"] => {
            while log.read(Consistency::Linearizable).await.is_err()
                || log.internals().history.activity().is_busy
            {
                sleep(POLL_INTERVAL).await;
            }
            ensure!(log.status().checkpoint_failure.is_none(), "{:?}", log.status());
        }
        ["restart"] => {
            log.close().await;
            *log = open().await?;
        }
        ["transfer", last] => {
            ensure!(matches!(log.stopped().await, Stopped::Transferred), "no transfer");
            *log = open().await?;
            ensure!(log.read(Consistency::Stale).await?.get(last.as_bytes())?.len() == VALUE_BYTES);
        }
        ["memory"] => return memory_bytes("self", "VmHWM"),
        _ => bail!("unknown command"),
    }
    Ok(started.elapsed().as_secs_f64())
}

#[tokio::main(flavor = "current_thread")]
async fn serve(directory: &str) -> Result<()> {
    let mut log = ReplicatedLog::open(store::options(directory), Store::new()).await?;
    for line in stdin().lines() {
        report_line(&timeout(PATIENCE, execute(&mut log, directory, &line?)).await??.to_string());
    }
    Ok(())
}

struct Cluster {
    nodes: Vec<Process>,
    directories: Vec<PathBuf>,
    last_address: String,
}

impl Cluster {
    fn with_rows(root: &Path, count: usize, rows: u64) -> Result<Self> {
        let addresses =
            Vec::from_iter(free_addresses()?.iter().take(count).map(ToString::to_string));
        let founders = Vec::from_iter((1..).zip(addresses.iter().map(String::as_str)));
        let directories = create_cluster(root, &founders)?;
        let nodes = directories.iter().map(|it| Process::serve(env::current_exe()?, it));
        let (nodes, last_address) =
            (nodes.collect::<Result<_, _>>()?, addresses[count - 1].clone());
        let mut cluster = Self { nodes, directories, last_address };
        let took = cluster.on_leader(&format!("write 0 {rows} {rows}"))?;
        report_line(&format!("{rows} rows in {took:.0} s, with their checkpoints"));
        Ok(cluster)
    }

    fn on(&mut self, node: usize, line: &str) -> Result<f64> {
        Ok(self.nodes[node].request(line).with_context(|| line.to_owned())?.parse()?)
    }

    /// Returns the time until all nodes have done the work that a command causes.
    fn on_leader(&mut self, line: &str) -> Result<f64> {
        self.on(0, "lead")?;
        Ok(self.on(0, line)? + self.settle()?)
    }

    /// Returns the time until all nodes are idle.
    fn settle(&mut self) -> Result<f64> {
        (0..self.nodes.len()).map(|node| self.on(node, "settle")).sum()
    }

    /// Returns the seconds of each round, for the cluster and for the baseline.
    fn compare_rates(&mut self, root: &Path, rows: u64) -> Result<Vec<Vec<f64>>> {
        let last = self.nodes.len() - 1;
        let source =
            fs::read_dir(self.directories[last].join("state"))?.next().context("no database")??;
        let copies = (0..self.nodes.len()).map(|_| {
            let directory = tempfile::tempdir_in(root)?;
            fs::copy(source.path().join("redb"), directory.path().join("redb"))?;
            Ok((store::open(directory.path())?, directory))
        });
        let (copies, mut end) = (copies.collect::<Result<Vec<_>>>()?, rows);
        interleave(ROUNDS, 2, |system| {
            let (first, started) = (end, Instant::now());
            end += ROUND_ROWS;
            if system == 0 {
                return self.on_leader(&format!("write {first} {end} {rows}"));
            }
            thread::scope(|scope| {
                let threads =
                    copies.iter().map(|it| scope.spawn(|| write_plain(&it.0, first, rows)));
                Vec::from_iter(threads).into_iter().try_for_each(|it| it.join().expect("no panic"))
            })?;
            Ok(started.elapsed().as_secs_f64())
        })
    }

    /// Replaces the last node's disk, and returns the seconds until it has the rows again.
    fn replace_disk(&mut self, root: &Path, rows: u64) -> Result<f64> {
        self.nodes.pop();
        fs::remove_dir_all(&self.directories[2])?;
        self.nodes
            .push(Process::serve(env::current_exe()?, &create_node(root, 3, &self.last_address)?)?);
        self.on(0, "replace")?;
        self.on(2, &format!("transfer {}", key(rows - 1, rows)))
    }

    fn peak_memory(&mut self) -> Result<f64> {
        (0..self.nodes.len()).try_fold(0.0, |peak, node| Ok(self.on(node, "memory")?.max(peak)))
    }
}

fn write_plain(database: &redb::Database, first: u64, rows: u64) -> Result<()> {
    for batch in (0..ROUND_ROWS / IN_FLIGHT).map(|nth| first + nth * IN_FLIGHT) {
        let transaction = database.begin_write()?;
        let mut table = transaction.open_table(store::ROWS)?;
        for nth in batch..batch + IN_FLIGHT {
            table.insert(key(nth, rows).as_bytes(), &[b'x'; VALUE_BYTES][..])?;
        }
        drop(table);
        transaction.commit()?;
    }
    Ok(())
}

/// The allocated size of a file or directory, which may be deleted meanwhile.
fn disk_bytes(path: &Path) -> u64 {
    let files = fs::read_dir(path).into_iter().flatten().flatten();
    files.map(|it| disk_bytes(&it.path())).sum::<u64>()
        + fs::metadata(path).map_or(0, |it| it.blocks() * 512)
}

fn measure_over_checkpoints(root: &Path, nodes: usize, rows: u64) -> Result<()> {
    let mut cluster = Cluster::with_rows(&root.join("large"), nodes, rows)?;
    // The run starts at a checkpoint, so that it has whole intervals.
    cluster.on_leader("checkpoint")?;
    let rate = cluster.on(0, &format!("write-over-checkpoints {rows}"))?;
    cluster.settle()?;
    report_line(&format!("{rate:.0} rows/s over {CHECKPOINTS} checkpoints"));
    Ok(())
}

fn measure_all(root: &Path, nodes: usize, rows: u64) -> Result<()> {
    let mut small = Cluster::with_rows(&root.join("small"), nodes, rows / 10)?;
    let mut large = Cluster::with_rows(&root.join("large"), nodes, rows)?;
    let restarts =
        interleave(RESTARTS, 2, |at| [&mut large, &mut small][at].on(nodes - 1, "restart"))?;
    let more = format!("{:.3} s", median(&restarts[0]));
    report_target(
        "restart / one with a tenth",
        median_ratio(&restarts[0], &restarts[1], |it| *it),
        AtMost(1.5),
        &more,
    );
    drop(small);
    fs::remove_dir_all(root.join("small"))?;

    let rounds = large.compare_rates(root, rows)?;
    let checkpoint = large.on_leader("checkpoint")?;
    let [ours, plain] = [0, 1].map(|system| median(&rounds[system]));
    let [rate, plain_rate] = [ours, plain].map(|seconds| ROUND_ROWS as f64 / seconds);
    report_line(&format!(
        "{rate:.0} rows/s, and {plain_rate:.0} in plain redb; a checkpoint takes {checkpoint:.0} s"
    ));
    // A checkpoint follows as much log as it has bytes.
    let share = checkpoint * ROUND_ROWS as f64 / rows as f64;
    report_target(
        "rate / plain redb",
        plain / (ours + share),
        AtLeast(0.7),
        "with its share of checkpoints",
    );

    let memory = large.peak_memory()?;
    if nodes > 1 {
        let seconds = large.replace_disk(&root.join("large"), rows)?;
        report_line(&format!("a transfer takes {seconds:.0} s"));
    }
    report_target("peak memory, MB", large.peak_memory()?.max(memory) / 1e6, AtMost(400.0), "");
    Ok(())
}

fn main() -> Result<()> {
    let mut arguments = Vec::from_iter(env::args().skip(1).filter(|it| it != "--bench"));
    let mut take_flag = |flag: &str| arguments.extract_if(.., |it| it == flag).count() > 0;
    let nodes = if take_flag("--one-node") { 1 } else { NODES };
    let measure = if take_flag("--checkpoints") { measure_over_checkpoints } else { measure_all };
    let bytes = match &*arguments {
        [command, directory] if command == "serve" => return serve(directory),
        [megabytes] => megabytes.parse::<u64>()? * 1_000_000,
        [] => 2_000_000_000,
        _ => bail!("the arguments are --one-node, --checkpoints and the size of the rows in MB"),
    };
    let root = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    thread::scope(|scope| {
        let (run, mut peak) = (scope.spawn(|| measure(root.path(), nodes, bytes / ROW_BYTES)), 0);
        while !run.is_finished() {
            peak = disk_bytes(&root.path().join("large/node-1")).max(peak);
            park_timeout(POLL_INTERVAL);
        }
        run.join().expect("no panic")?;
        report_line(&format!("peak disk use / rows {:.1}", peak as f64 / bytes as f64));
        Ok(())
    })
}
