//! Measures blocks of calls on a running cluster.
//!
//! A block first runs once while another member sends. If that was quick, it then runs alone, for the CPU time without
//! the sender's, and then without pauses, for the sender's longest wait. The CPU time of a call lasts until the node is
//! quiet again, so it includes work that continues after the response.

use std::{
    ops::Range,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use benches::{is_full_run, median, memory_bytes, millis, report_line};
use harness::api::Api;
use tokio::time::{sleep, timeout};

use super::{
    runner::{NotInBuild, Runner},
    sender::{self, Sender},
    table::{Block, Class, Row, Section},
};
use crate::kit::process::{children_cpu_time, cpu_time};

/// A block that takes longer is not repeated.
const REPEATED_TIME_MAX: Duration = Duration::from_secs(1);
/// Each of the two series of repetitions ends after this time for each row, or after its number of runs.
const SERIES_TIME: Duration = Duration::from_millis(100);
const CPU_RUNS_MAX: usize = 9;
const WAIT_RUNS_MAX: usize = 50;
/// The longest wait for a node to become quiet after a call.
const BACKGROUND_TIME_MAX: Duration = Duration::from_secs(30);
/// A node is quiet if it uses at most this share of a CPU more than usual.
const QUIET_SHARE: f64 = 0.05;

#[derive(Default)]
pub(super) struct Measurements {
    /// One for each row of the blocks, in order.
    pub(super) rows: Vec<Measurement>,
    pub(super) elections: Option<u64>,
}

pub(super) struct Measurement {
    pub(super) row: Row,
    /// After a timeout, this is a lower bound.
    pub(super) cpu_ms: Option<f64>,
    /// The longest wait of a send, above the longest without any call.
    pub(super) wait_ms: f64,
    pub(super) peak_bytes: f64,
    pub(super) problem: Option<Problem>,
}

#[derive(Clone)]
pub(super) enum Problem {
    TimedOut(Duration),
    NotInBuild,
    Failed(String),
}

/// The node's load without any call.
#[derive(Clone, Copy, Default)]
struct Baseline {
    /// The share of a CPU that the idle node uses.
    idle: f64,
    /// The same with the sender.
    sending: f64,
    send_cpu_ms: f64,
    longest_send_ms: f64,
}

struct Call {
    span: Range<Instant>,
    cpu: Duration,
    peak_bytes: f64,
    problem: Option<Problem>,
}

/// A period in which the node must use less than a share of a CPU.
#[derive(Clone, Copy)]
struct Quiet {
    period: Duration,
    share: f64,
}

/// Measures the blocks and adds them to `found`.
pub(super) async fn measure(
    runner: &mut Runner<'_>,
    blocks: &[&Block],
    has_sender: bool,
    found: &mut Measurements,
) -> Result<()> {
    if blocks.is_empty() {
        return Ok(());
    }
    let sender_api = |runner: &Runner<'_>| has_sender.then(|| runner.sender_api()).transpose();
    let mut api = sender_api(runner)?;
    let baseline = Baseline::measure(runner, api.as_ref()).await?;
    let mut term = runner.follow_leader().await?;
    for block in blocks {
        // A start waits until the node is idle, which it never is beside a sender.
        let sender = api.as_ref().filter(|_| block.rows.iter().all(|row| row.verb != "start"));
        let rows = measure_block(runner, block, sender, baseline).await?;
        if matches!(block.section, Section::ThreeNodes | Section::ThreeNodesOnce) {
            let elections = runner.follow_leader().await? - term;
            if block.rows.iter().all(|row| row.class != Class::Outage) {
                *found.elections.get_or_insert(0) += elections;
                if elections > 0 {
                    report_line(&format!("{elections} elections during {}", block.rows[0].name()));
                }
            }
            api = sender_api(runner)?;
        }
        if runner.pid().is_none()
            || rows.iter().any(|it| matches!(it.problem, Some(Problem::TimedOut(_))))
        {
            runner.restart().await?;
        }
        if found.elections.is_some() {
            term = runner.follow_leader().await?;
        }
        found.rows.extend(rows);
    }
    Ok(())
}

async fn measure_block(
    runner: &mut Runner<'_>,
    block: &Block,
    api: Option<&Api>,
    baseline: Baseline,
) -> Result<Vec<Measurement>> {
    // Large jobs continue in later entries, with pauses between them. The leader looks for garbage once per second.
    let section = if is_full_run() { block.section } else { Section::OneNode };
    let period = Duration::from_millis(match section {
        Section::SetUp | Section::OneNode => 2,
        Section::OneNodeOnce | Section::ThreeNodes => 250,
        Section::ThreeNodesOnce => 1_250,
    });
    let quiet = |usual: f64| Some(Quiet { period, share: 1.5 * usual + QUIET_SHARE });
    let new = |row: &Row| Measurement {
        row: row.clone(),
        cpu_ms: None,
        wait_ms: 0.0,
        peak_bytes: 0.0,
        problem: None,
    };
    let mut found: Vec<Measurement> = block.rows.iter().map(new).collect();

    let first = Series::run(runner, block, api, quiet(baseline.sending), 1).await?;
    first.record_cpu(&mut found, baseline);
    first.record_waits(&mut found, baseline);
    let took: Duration = first.runs[0].iter().map(|call| call.span.end - call.span.start).sum();
    let is_repeated =
        matches!(block.section, Section::OneNode | Section::ThreeNodes) && took < REPEATED_TIME_MAX;
    if is_repeated && first.record_problem(&mut found).is_none() {
        // One repetition in a smoke run shows that the block undoes its changes.
        if is_full_run() || api.is_none() {
            let runs = if is_full_run() { CPU_RUNS_MAX } else { 1 };
            let alone = Series::run(runner, block, None, quiet(baseline.idle), runs).await?;
            alone.record_cpu(&mut found, baseline);
            alone.record_problem(&mut found);
        }
        if is_full_run() && api.is_some() && found.iter().all(|it| it.problem.is_none()) {
            let repeated = Series::run(runner, block, api, None, WAIT_RUNS_MAX).await?;
            repeated.record_waits(&mut found, baseline);
            repeated.record_problem(&mut found);
        }
    }
    first.record_problem(&mut found);
    Ok(found)
}

/// Consecutive runs of a block. Only the last call can have a problem.
struct Series {
    runs: Vec<Vec<Call>>,
    sends: Vec<Range<Instant>>,
}

impl Series {
    async fn run(
        runner: &mut Runner<'_>,
        block: &Block,
        api: Option<&Api>,
        quiet: Option<Quiet>,
        runs_max: usize,
    ) -> Result<Self> {
        let sender = api.cloned().map(Sender::start);
        let deadline = Instant::now() + SERIES_TIME * u32::try_from(block.rows.len())?;
        let (mut runs, mut has_problem) = (Vec::new(), false);
        while runs.is_empty() || !has_problem && runs.len() < runs_max && Instant::now() < deadline
        {
            runner.begin_block();
            let mut calls = Vec::new();
            for row in &block.rows {
                let call = Call::make(runner, row, quiet).await?;
                has_problem = call.problem.is_some();
                calls.push(call);
                if has_problem {
                    break;
                }
            }
            runs.push(calls);
        }
        runner.begin_block();
        let sends = if let Some(sender) = sender { sender.stop().await? } else { Vec::new() };
        Ok(Self { runs, sends })
    }

    fn calls(&self, row: usize) -> impl Iterator<Item = &Call> {
        self.runs.iter().filter_map(move |calls| calls.get(row))
    }

    fn record_cpu(&self, found: &mut [Measurement], baseline: Baseline) {
        for (row, measurement) in found.iter_mut().enumerate() {
            let net_ms = |call: &Call| {
                let sends = self.sends.iter().filter(|send| call.span.contains(&send.end)).count();
                let idle_ms = baseline.idle * millis(call.span.end - call.span.start);
                (millis(call.cpu) - idle_ms - sends as f64 * baseline.send_cpu_ms).max(0.0)
            };
            let is_timed = |call: &&Call| matches!(call.problem, None | Some(Problem::TimedOut(_)));
            let samples: Vec<f64> = self.calls(row).filter(is_timed).map(net_ms).collect();
            if !samples.is_empty() {
                measurement.cpu_ms = Some(median(&samples));
            }
            measurement.peak_bytes =
                self.calls(row).map(|call| call.peak_bytes).fold(measurement.peak_bytes, f64::max);
        }
    }

    fn record_waits(&self, found: &mut [Measurement], baseline: Baseline) {
        for (row, measurement) in found.iter_mut().enumerate() {
            let overlaps = |send: &&Range<Instant>| {
                self.calls(row).any(|call| send.start < call.span.end && call.span.start < send.end)
            };
            let extra_ms =
                longest_ms(self.sends.iter().filter(overlaps)) - baseline.longest_send_ms;
            measurement.wait_ms = measurement.wait_ms.max(extra_ms);
        }
    }

    fn record_problem(&self, found: &mut [Measurement]) -> Option<()> {
        let calls = self.runs.last()?;
        found[calls.len() - 1].problem = Some(calls.last()?.problem.clone()?);
        Some(())
    }
}

impl Call {
    async fn make(runner: &mut Runner<'_>, row: &Row, quiet: Option<Quiet>) -> Result<Self> {
        // These rows may replace the process.
        let pid = runner.pid().filter(|_| !["stop", "start"].contains(&row.verb));
        // A command of `node` does most of its work itself.
        let used = || -> Result<Duration> {
            let own = if row.verb == "node" { children_cpu_time()? } else { Duration::ZERO };
            Ok(own + pid.map_or(Ok(Duration::ZERO), cpu_time)?)
        };
        let time_max =
            Duration::from_secs(if row.class == Class::Page && is_full_run() { 10 } else { 90 });
        let (before, started, mut peak_bytes) = (used()?, Instant::now(), 0.0);
        let outcome = tokio::select! {
            outcome = timeout(time_max, runner.call(row)) => outcome,
            never = track_peak(pid, &mut peak_bytes) => match never {},
        };
        let problem = match outcome {
            Ok(Ok(())) => None,
            Ok(Err(error)) if error.is::<NotInBuild>() => Some(Problem::NotInBuild),
            Ok(Err(error)) => Some(Problem::Failed(format!("{error:#}"))),
            Err(_) => Some(Problem::TimedOut(time_max)),
        };
        let quiet = quiet.filter(|_| problem.is_none());
        if quiet.is_some() {
            // Linux adds the time of another process's thread only when that sleeps, or at a tick.
            sleep(Duration::from_millis(1)).await;
        }
        let (mut after, mut ended, responded) = (used()?, Instant::now(), Instant::now());
        while let Some(Quiet { period, share }) = quiet
            && responded.elapsed() < BACKGROUND_TIME_MAX
        {
            sleep(period).await;
            let (later, now) = (used()?, Instant::now());
            if later - after <= (now - ended).mul_f64(share) {
                break;
            }
            (after, ended) = (later, now);
        }
        Ok(Self { span: started..ended, cpu: after - before, peak_bytes, problem })
    }
}

async fn track_peak(pid: Option<u32>, peak_bytes: &mut f64) -> std::convert::Infallible {
    loop {
        sleep(Duration::from_millis(5)).await;
        let bytes = pid.and_then(|pid| memory_bytes(&pid.to_string(), "RssAnon").ok());
        *peak_bytes = peak_bytes.max(bytes.unwrap_or(0.0));
    }
}

impl Baseline {
    async fn measure(runner: &Runner<'_>, api: Option<&Api>) -> Result<Self> {
        let pid = runner.pid().context("the node runs")?;
        let share_for = async |full_ms| -> Result<(f64, f64)> {
            let (before, started) = (cpu_time(pid)?, Instant::now());
            sleep(Duration::from_millis(if is_full_run() { full_ms } else { 50 })).await;
            let took_ms = millis(started.elapsed());
            Ok((millis(cpu_time(pid)? - before) / took_ms, took_ms))
        };
        // The median leaves out what remains of the start.
        let idle =
            median(&[share_for(500).await?.0, share_for(500).await?.0, share_for(500).await?.0]);
        let Some(api) = api else { return Ok(Self { idle, sending: idle, ..Self::default() }) };
        sender::send(api).await?;
        let sender = Sender::start(api.clone());
        let (sending, took_ms) = share_for(3_000).await?;
        let sends = sender.stop().await?;
        let longest_send_ms = longest_ms(sends.iter());
        report_line(&format!(
            "without other calls, the longest of {} sends took {longest_send_ms:.1} ms",
            sends.len()
        ));
        let send_cpu_ms = (sending - idle).max(0.0) * took_ms / sends.len().max(1) as f64;
        Ok(Self { idle, sending, send_cpu_ms, longest_send_ms })
    }
}

fn longest_ms<'a>(sends: impl Iterator<Item = &'a Range<Instant>>) -> f64 {
    sends.map(|send| millis(send.end - send.start)).fold(0.0, f64::max)
}
