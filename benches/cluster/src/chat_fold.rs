//! The fold over a hundred days of synthetic chat: throughput, memory use and checkpoint cost.
//!
//! Measures CPU time, to reduce the influence of other processes. Commands are generated in batches beforehand.

use std::time::Duration;

use anyhow::{Result, ensure};
use benches::{Threshold, is_full_run, median, memory_bytes, millis, report_line, report_target};
use chat::{Command, Genesis, State, limits::NEWEST_LEVEL};
use rustix::time::{ClockId, clock_gettime};

use crate::kit::synthetic_chat::{ChatGenerator, TeamShape};

/// Gives 100,000 commands a day, which determines how many request ids are remembered.
const INTERVAL_US: u64 = 864_000;
const BATCH: usize = 10_000;
const CHUNK_BYTES: usize = 1 << 20;
const FULL: Sizes = Sizes { accounts: 1_000, early: 1_000_000, messages: 10_000_000, rounds: 9 };
const SMOKE: Sizes = Sizes { accounts: 50, early: 1_000, messages: 10_000, rounds: 1 };

struct Sizes {
    accounts: u64,
    /// Number of messages in the state when throughput is measured.
    early: u64,
    messages: u64,
    rounds: usize,
}

pub(crate) fn run() -> Result<()> {
    let sizes = if is_full_run() { FULL } else { SMOKE };
    let team = TeamShape { accounts: sizes.accounts, channels: 100, interval_us: INTERVAL_US };
    let (mut generator, mut state) =
        (ChatGenerator::after(1, team), State::new(Genesis::default()));
    state.pass_level(1, NEWEST_LEVEL);
    report_line("fold                            figure      bound            more");
    fold(&mut generator, &mut state, sizes.early)?;
    let (early, early_bytes) = (generator.messages(), memory_bytes("self", "VmRSS")?);
    measure_speed(&mut generator, &mut state, sizes.rounds)?;
    fold(&mut generator, &mut state, sizes.messages)?;
    let each =
        (memory_bytes("self", "VmRSS")? - early_bytes) / (generator.messages() - early) as f64;
    let more = format!("after the first {early}");
    report_target("memory, B/message", each, Threshold::AtMost(16.0), &more);
    measure_checkpoint(&state, sizes.rounds)?;
    measure_first_changes(&mut generator, &mut state)
}

/// Applies commands until `messages` messages have been sent.
fn fold(generator: &mut ChatGenerator, state: &mut State, messages: u64) -> Result<()> {
    while generator.messages() < messages {
        let batch: Vec<_> = generator.take(BATCH).collect();
        apply(state, &batch)?;
    }
    Ok(())
}

fn apply(state: &mut State, batch: &[(u64, Command)]) -> Result<()> {
    for (stamp_us, command) in batch {
        let index = state.applied() + 1;
        let outcome = state.apply(index, *stamp_us, command).outcome;
        ensure!(outcome.is_ok(), "entry {index} is refused: {outcome:?}");
    }
    Ok(())
}

fn measure_speed(generator: &mut ChatGenerator, state: &mut State, rounds: usize) -> Result<()> {
    let mut speeds = Vec::new();
    for _ in 0..rounds * 5 {
        let batch: Vec<_> = generator.take(BATCH).collect();
        let (span, applied) = cpu_timed(|| apply(state, &batch));
        applied?;
        speeds.push(BATCH as f64 / span.as_secs_f64() / 1e3);
    }
    let more = format!("at {} messages", generator.messages());
    report_target("1000 commands/s", median(&speeds), Threshold::AtLeast(500.0), &more);
    Ok(())
}

fn measure_checkpoint(state: &State, rounds: usize) -> Result<()> {
    let (mut copied, mut written, mut read, mut listed) = (vec![], vec![], vec![], vec![]);
    let mut bytes = Vec::new();
    for _ in 0..rounds {
        let (span, copy) = cpu_timed(|| state.clone());
        copied.push(millis(span));
        bytes.clear();
        let mut sink = |chunk: &[u8]| {
            bytes.extend_from_slice(chunk);
            Ok::<_, !>(())
        };
        let (span, wrote) = cpu_timed(|| copy.write_checkpoint(&mut sink));
        wrote?;
        written.push(millis(span));
        let chunks = bytes.chunks(CHUNK_BYTES).map(Ok::<_, !>);
        let (span, again) = cpu_timed(|| State::read_checkpoint(chunks));
        ensure!(again?.at_level(NEWEST_LEVEL) == copy, "the checkpoint does not round-trip");
        read.push(millis(span));
        listed.push(millis(cpu_timed(|| copy.live().count()).0));
    }
    let size = format!("{:.0} MB", bytes.len() as f64 / 1e6);
    report_target("copy, ms", median(&copied), Threshold::AtMost(10.0), "");
    report_target("write a checkpoint, ms", median(&written), Threshold::AtMost(1_500.0), &size);
    report_target("read a checkpoint, ms", median(&read), Threshold::AtMost(1_500.0), &size);
    report_target("list live entries, ms", median(&listed), Threshold::AtMost(1_500.0), "");
    Ok(())
}

/// Measures copy-on-write stalls while a copy of the state is held.
fn measure_first_changes(generator: &mut ChatGenerator, state: &mut State) -> Result<()> {
    let copy = state.clone();
    let mut worst = Duration::ZERO;
    for entry in generator.take(BATCH) {
        let (span, applied) = cpu_timed(|| apply(state, &[entry]));
        applied?;
        worst = worst.max(span);
    }
    drop(copy);
    report_target("slowest after a copy, ms", millis(worst), Threshold::AtMost(10.0), "");
    Ok(())
}

fn cpu_timed<T>(work: impl FnOnce() -> T) -> (Duration, T) {
    let now = || {
        let now = clock_gettime(ClockId::ThreadCPUTime);
        Duration::from_secs(now.tv_sec.unsigned_abs())
            + Duration::from_nanos(now.tv_nsec.unsigned_abs())
    };
    let start = now();
    let result = work();
    (now() - start, result)
}
