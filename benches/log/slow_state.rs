//! Elections and failed proposals with a state machine that is slow to apply or to clone. The three nodes share a process.

use std::{
    collections::BTreeMap,
    io::Read as _,
    path::Path,
    thread::park_timeout,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use benches::{
    Threshold::AtMost, filled_log::options, is_full_run, replicated::free_addresses, report_target,
};
use replicated_log::{
    Applied, CheckpointError, Chunks, Consistency, LogError, Options, Pace, ReplicatedLog, Sink,
    StateMachine, Unsupported, create_cluster,
};
use tokio::{
    runtime::Builder,
    task::JoinSet,
    time::{sleep, timeout},
};

const CLIENTS: usize = 200;
const VALUE_BYTES: usize = 100;
const CHECKPOINTS: u32 = 3;
/// A client's pause between commands, so that a fast state machine does not saturate the CPUs.
const THINK_TIME: Duration = Duration::from_millis(100);

/// A command takes a millisecond for each of its bytes.
#[derive(Clone)]
struct Map(BTreeMap<u64, Vec<u8>>);

impl StateMachine for Map {
    type Outcome = ();
    type Event = ();

    fn apply(&mut self, _: u64, _: u64, command: &[u8]) -> Result<Applied<Self>, Unsupported> {
        if !command.is_empty() {
            park_timeout(Duration::from_millis(command.len() as u64));
        }
        Ok(Applied::new(()))
    }

    fn write_checkpoint(&self, out: &mut Sink<'_>) -> Result<(), LogError> {
        self.0.values().try_for_each(|value| out.write(value))
    }

    fn read_checkpoint(mut chunks: Chunks<'_>, _: u16) -> Result<Self, CheckpointError> {
        let mut value = [0; VALUE_BYTES];
        Ok(Self(
            (0..)
                .map_while(|key| chunks.read_exact(&mut value).ok().map(|()| (key, value.to_vec())))
                .collect(),
        ))
    }

    fn is_canonical(&self, _: u16) -> bool {
        false
    }

    fn difference(&self, _: &Self) -> Option<String> {
        None
    }
}

pub(crate) fn run(dir: &Path) -> Result<()> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    runtime.block_on(measure(dir, "5 ms per command", 5, 0))?;
    runtime.block_on(measure(
        dir,
        "a map of 300 MB",
        0,
        if is_full_run() { 3_000_000 } else { 100 },
    ))
}

async fn measure(dir: &Path, name: &str, apply_ms: usize, values: u64) -> Result<()> {
    let (dir, span) = (
        tempfile::tempdir_in(dir)?,
        Duration::from_millis(if is_full_run() { 24_000 } else { 30 }),
    );
    let addresses = Vec::from_iter(free_addresses()?.iter().map(ToString::to_string));
    let nodes = Vec::from_iter((1..).zip(addresses.iter().map(String::as_str)));
    let mut logs = Vec::new();
    for directory in create_cluster(dir.path().join("nodes"), &nodes)? {
        let mut node = Options::new(directory);
        node.segment_bytes = options().segment_bytes;
        logs.push(
            ReplicatedLog::open(
                node,
                Map((0..values).map(|key| (key, vec![1; VALUE_BYTES])).collect()),
            )
            .await?,
        );
    }
    for log in &logs {
        let is_ready = log.wait_for(|status| status.survives.len() == 3 && status.level > 1);
        timeout(Duration::from_secs(60), is_ready).await.context("no leader")??;
    }
    let (term, end, mut clients) = (logs[0].status().term, Instant::now() + span, JoinSet::new());
    for log in logs.iter().cycle().take(CLIENTS) {
        let log = log.clone();
        clients.spawn(async move {
            let mut results = Vec::new();
            while Instant::now() < end {
                results.push(log.propose(vec![0; apply_ms], Pace::Now).await.is_ok());
                sleep(THINK_TIME).await;
            }
            results
        });
    }
    let mut slowest_read = Duration::ZERO;
    for _ in 0..CHECKPOINTS {
        for log in &logs {
            log.checkpoint().await;
        }
        sleep(span / CHECKPOINTS).await;
        let started = Instant::now();
        drop(logs[0].read(Consistency::Stale).await?);
        slowest_read = slowest_read.max(started.elapsed());
    }
    let results = clients.join_all().await.concat();
    let failed = results.iter().filter(|is_ok| !**is_ok).count();
    report_target(
        &format!("{name}: elections"),
        (logs[0].status().term - term) as f64,
        AtMost(0.0),
        &format!("slowest read {slowest_read:.0?}"),
    );
    report_target(
        &format!("{name}: failures"),
        failed as f64,
        AtMost(0.0),
        &format!("of {} proposals", results.len()),
    );
    for log in logs {
        log.close().await;
    }
    Ok(())
}
