//! Restart time and memory use of a node that is killed with a hundred days of synthetic chat.
//!
//! The log is written directly, with checkpoint entries at a leader's usual spacing. It ends just before the next
//! checkpoint, the worst case for replay. A first run of the node creates the checkpoints and history.
//!
//! `-- MESSAGES` sets the size, and `--keep DIR` keeps the data for the next run.

use anyhow::Result;
use benches::{
    Threshold, handled_list_request, is_full_run, large_node, memory_bytes, report_target,
    synthetic_log,
};
use tests::cluster::Programs;

const PROGRAMS: Programs = Programs { node: env!("CARGO_BIN_EXE_bench_node") };
/// A leader's checkpoint spacing for a state of this size.
const SPACING_BYTES: u64 = 96 << 20;
const ROUNDS: usize = 5;

#[tokio::main]
async fn main() -> Result<()> {
    if handled_list_request() {
        return Ok(());
    }
    let requested = std::env::args().skip(1).find_map(|argument| argument.parse().ok());
    let messages = if is_full_run() { requested.unwrap_or(10_000_000) } else { 2_000 };
    let spacing = if is_full_run() { SPACING_BYTES } else { 64 << 10 };
    let name = format!("restart-{messages}");
    let mut cluster = large_node::prepared(PROGRAMS, &name, async |cluster| {
        large_node::stop(cluster).await?;
        let should_continue =
            |written_messages, since| written_messages < messages || since < spacing / 10 * 9;
        let data = large_node::data_dir(cluster);
        synthetic_log::write(&data, spacing, should_continue, |_, command| command)?;
        large_node::start_and_compact(cluster).await
    })
    .await?;

    let (mut waits, mut memory) = (Vec::new(), Vec::new());
    for _ in 0..if is_full_run() { ROUNDS } else { 1 } {
        waits.push(large_node::start(&mut cluster).await?.as_secs_f64());
        memory.push(memory_bytes(&cluster.pid(1).to_string(), "RssAnon")? / f64::from(1 << 20));
        cluster.kill(1);
    }
    let worst = |samples: &[f64]| samples.iter().copied().fold(0.0, f64::max);
    let more = format!("the slowest of {waits:.2?}, with {messages} messages");
    report_target("serving after kill -9, s", worst(&waits), Threshold::AtMost(2.0), &more);
    report_target("anonymous memory, MiB", worst(&memory), Threshold::AtMost(400.0), "the most");
    Ok(())
}
