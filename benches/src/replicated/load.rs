//! The clients in a node's process, and the commands that start them.

use std::{
    cell::Cell,
    fmt, io,
    rc::Rc,
    thread::{self, park_timeout},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, bail};
use tokio::{
    runtime::Builder,
    sync::mpsc,
    task::{JoinSet, LocalSet, spawn_local},
    time::{sleep, timeout},
};

use super::{CHECKPOINTS, COMMAND_BYTES, TIMEOUT, workload};
use crate::{
    payload, report_line,
    wal::{Figures, Workload, cpu_time},
};

/// At a fixed rate, the proposals of this interval arrive together.
const ARRIVAL_INTERVAL: Duration = Duration::from_micros(250);
/// The intervals by which the proposers may fall behind before the timer waits for them.
const ARRIVALS_QUEUED_MAX: usize = 1_024;
/// At a fixed rate, further proposals wait for a response, as neither system queues without limit.
const PACED_IN_FLIGHT_MAX: usize = 8_192;
const CHECKPOINT_POLL_INTERVAL: Duration = Duration::from_millis(10);

/// One node of a system under test.
pub trait Node: 'static {
    /// Whether the node is the leader and accepts proposals.
    fn is_leader(&self) -> bool;
    /// The term, if its leader is known. A system that always returns `None` repeats no measurement after an election.
    fn led_term(&self) -> Option<u64> {
        None
    }
    /// Completes when the command is durable on a majority and applied on this node.
    fn propose(&self, command: Vec<u8>) -> impl Future<Output = Result<()>>;
    /// Proposes several commands in one request.
    fn propose_all(&self, _commands: Vec<Vec<u8>>) -> impl Future<Output = Result<()>> {
        async { bail!("this system is not measured with batches") }
    }
    /// Completes a linearizable read.
    fn read(&self) -> impl Future<Output = Result<()>> {
        async { bail!("this system is not measured with reads") }
    }
    /// The index of the newest installed checkpoint, or 0 if there is none.
    fn newest_checkpoint(&self) -> u64 {
        0
    }
}

/// The requests of one node's clients.
#[derive(Clone, Copy, Debug)]
pub enum Load {
    /// This many proposals in flight, of this many bytes each.
    Proposals(usize, usize),
    /// This many proposals in flight, until about this many are done.
    Counted(usize, usize),
    /// This many batches in flight, of this many commands each.
    Batches(usize, usize),
    /// This many proposals per second. A latency counts from the time at which the proposal was due.
    Paced(f64),
    /// This many linearizable reads in flight.
    Reads(usize),
}

impl Load {
    /// This many proposals of the usual size in flight.
    #[must_use]
    pub const fn in_flight(count: usize) -> Self {
        Self::Proposals(count, COMMAND_BYTES)
    }

    /// The bytes of all commands in one request.
    pub(super) const fn payload_bytes(self) -> usize {
        match self {
            Self::Proposals(_, bytes) => bytes,
            Self::Batches(_, size) => size * COMMAND_BYTES,
            Self::Counted(..) | Self::Paced(_) => COMMAND_BYTES,
            Self::Reads(_) => 0,
        }
    }

    fn parse(words: &[&str]) -> Result<Self> {
        Ok(match *words {
            ["proposals", count, bytes] => Self::Proposals(count.parse()?, bytes.parse()?),
            ["counted", count, total] => Self::Counted(count.parse()?, total.parse()?),
            ["batches", count, size] => Self::Batches(count.parse()?, size.parse()?),
            ["paced", rate] => Self::Paced(rate.parse()?),
            ["reads", count] => Self::Reads(count.parse()?),
            _ => bail!("unknown load"),
        })
    }

    /// Runs until `span` has passed and the node has installed this many checkpoints. A paced load ignores the latter.
    async fn run<N: Node>(self, node: &Rc<N>, span: Duration, checkpoints: u32) -> Result<Figures> {
        let start = Instant::now();
        let (count, bytes, batch) = match self {
            Self::Proposals(count, bytes) => (count, bytes, 1),
            Self::Counted(count, _) => (count, COMMAND_BYTES, 1),
            Self::Batches(count, size) => (count, COMMAND_BYTES, size),
            Self::Reads(count) => (count, 0, 1),
            Self::Paced(rate) => return propose_paced(node, rate, span).await,
        };
        let each = if let Self::Counted(count, total) = self { total / count } else { 1 };
        let needs_checkpoints = Rc::new(Cell::new(checkpoints > 0));
        spawn_local({
            let (node, needs_checkpoints) = (Rc::clone(node), Rc::clone(&needs_checkpoints));
            async move {
                wait_for_checkpoints(checkpoints, || node.newest_checkpoint()).await;
                needs_checkpoints.set(false);
            }
        });
        let mut clients = JoinSet::new();
        for number in 0..count {
            let (node, command) = (Rc::clone(node), text(number as u64, bytes));
            let needs_checkpoints = Rc::clone(&needs_checkpoints);
            clients.spawn_local(async move {
                let (mut samples, mut sent) = (Vec::new(), Instant::now());
                while samples.len() < each || sent < start + span || needs_checkpoints.get() {
                    match self {
                        Self::Reads(_) => node.read().await?,
                        Self::Batches(..) => node.propose_all(vec![command.clone(); batch]).await?,
                        Self::Proposals(..) | Self::Counted(..) | Self::Paced(_) => {
                            node.propose(command.clone()).await?;
                        }
                    }
                    let now = Instant::now();
                    samples.push((now - sent).as_secs_f64() * 1e6);
                    sent = now;
                }
                anyhow::Ok(samples)
            });
        }
        let samples = clients.join_all().await.into_iter().collect::<Result<Vec<_>>>()?;
        let (workload, took) = (Workload { batch, ..workload(count) }, start.elapsed());
        Ok(Figures::new(workload, &samples.concat(), took, Duration::ZERO))
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Proposals(count, bytes) => write!(f, "proposals {count} {bytes}"),
            Self::Counted(count, total) => write!(f, "counted {count} {total}"),
            Self::Batches(count, size) => write!(f, "batches {count} {size}"),
            Self::Paced(rate) => write!(f, "paced {rate}"),
            Self::Reads(count) => write!(f, "reads {count}"),
        }
    }
}

/// Returns a command that is also a string.
fn text(seed: u64, bytes: usize) -> Vec<u8> {
    payload(seed, bytes).into_iter().map(|byte| byte & 0x7f).collect()
}

/// Opens a node and serves the benchmark's commands until they end. A run that an election has ended reports no requests.
///
/// # Errors
/// The node fails.
pub fn serve<N: Node>(open: impl Future<Output = Result<N>>) -> Result<()> {
    let runtime = Builder::new_current_thread().enable_all().build()?;
    let node = Rc::new(runtime.block_on(open)?);
    let run = |load: &[&str], span: Duration, checkpoints: u32| -> Result<Vec<f64>> {
        let load = Load::parse(load)?;
        let waits = if let Load::Counted(..) = load { 10 } else { 1 + checkpoints };
        let limit = span + TIMEOUT * waits;
        let run = async { timeout(limit, load.run(&node, span, checkpoints)).await };
        let term = node.led_term();
        let result = LocalSet::new()
            .block_on(&runtime, run)
            .context("a response or a checkpoint is missing")?;
        if result.is_err() && node.led_term() != term {
            return Ok(vec![0.0; 4]);
        }
        let figures = result?;
        Ok(vec![figures.per_second, figures.p50_us, figures.p99_us, figures.appends as f64])
    };
    for line in io::stdin().lines() {
        let numbers = match *line?.split(' ').collect::<Vec<_>>() {
            ["leads"] => vec![f64::from(node.is_leader())],
            ["cpu"] => vec![cpu_time().as_secs_f64()],
            ["checkpoint"] => vec![node.newest_checkpoint() as f64],
            ["run", ms, ref load @ ..] => run(load, Duration::from_millis(ms.parse()?), 0)?,
            ["run-over-checkpoints", ref load @ ..] => run(load, Duration::ZERO, CHECKPOINTS)?,
            _ => bail!("unknown command"),
        };
        report_line(&numbers.iter().map(f64::to_string).collect::<Vec<_>>().join(" "));
    }
    Ok(())
}

/// Waits until a node has installed `count` more checkpoints. `newest` returns the index of its newest one.
pub async fn wait_for_checkpoints(count: u32, newest: impl Fn() -> u64) {
    for _ in 0..count {
        let before = newest();
        while newest() == before {
            sleep(CHECKPOINT_POLL_INTERVAL).await;
        }
    }
}

async fn propose_paced<N: Node>(node: &Rc<N>, rate: f64, span: Duration) -> Result<Figures> {
    let (start, command) = (Instant::now(), text(0, COMMAND_BYTES));
    let (timer, mut arrivals) = mpsc::channel(ARRIVALS_QUEUED_MAX);
    // Tokio's timers have a resolution of 1 ms, which is more than some of the latencies.
    thread::spawn(move || {
        for due in (1..).map(|tick| start + ARRIVAL_INTERVAL * tick) {
            while let Some(left) = due.checked_duration_since(Instant::now()) {
                park_timeout(left);
            }
            if due > start + span || timer.blocking_send(due).is_err() {
                return;
            }
        }
    });
    let (mut clients, mut samples) = (JoinSet::<Result<f64>>::new(), Vec::new());
    while let Some(due) = arrivals.recv().await {
        while let Some(sample) = clients.try_join_next() {
            samples.push(sample??);
        }
        while ((clients.len() + samples.len()) as f64) < (due - start).as_secs_f64() * rate {
            if clients.len() == PACED_IN_FLIGHT_MAX
                && let Some(sample) = clients.join_next().await
            {
                samples.push(sample??);
            }
            let (node, command) = (Rc::clone(node), command.clone());
            clients.spawn_local(async move {
                node.propose(command).await?;
                Ok(due.elapsed().as_secs_f64() * 1e6)
            });
        }
    }
    for sample in clients.join_all().await {
        samples.push(sample?);
    }
    Ok(Figures::new(workload(1), &samples, start.elapsed(), Duration::ZERO))
}
