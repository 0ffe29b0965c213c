//! Restart time and memory use of a node that is killed with a hundred days of synthetic chat.
//!
//! The log is written directly, with checkpoint entries at a leader's spacing. It ends just before the next
//! checkpoint, the worst case for replay. A first run of the node creates the checkpoints and history.

use anyhow::Result;
use benches::{Threshold, is_full_run, median, memory_bytes, millis, report_target};
use harness::cluster::Cluster;

use crate::kit::{build::Build, large_node, synthetic_log};

/// A leader's checkpoint spacing during a burst, for a state of this size. Before 0.4.0, it was the only rule.
const SPACING_BYTES: u64 = 96 << 20;
/// The entries after which a leader otherwise takes a checkpoint.
const SPACING_ENTRIES: u64 = 100_000;
const ROUNDS: usize = 5;

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The size of the log
    #[arg(default_value_t = 10_000_000)]
    messages: u64,
    /// End the log with a burst, during which checkpoints are further apart
    #[arg(long)]
    burst: bool,
    /// Keep the generated data in this directory for the next run
    #[arg(long, value_name = "DIR")]
    keep: Option<std::path::PathBuf>,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let mut first_starts = Vec::new();
    for _ in 0..ROUNDS {
        first_starts.push(millis(large_node::start(&mut Cluster::init(build.programs, 1)).await?));
    }
    report_target(
        "first start, ms",
        median(&first_starts),
        Threshold::AtMost(150.0),
        "of an empty node",
    );

    let messages = if is_full_run() { args.messages } else { 2_000 };
    let spacing = if is_full_run() { SPACING_BYTES } else { 64 << 10 };
    let tail = spacing / 10 * 9;
    let tail =
        if args.burst { tail } else { tail.min(SPACING_ENTRIES * synthetic_log::ENTRY_BYTES_MIN) };
    let name = format!("restart-{messages}-{tail}");
    let mut cluster =
        large_node::prepared(build.programs, args.keep.as_deref(), &name, async |cluster| {
            large_node::stop(cluster).await?;
            let should_continue = |written_messages, since| {
                written_messages < messages || !(tail..tail + spacing / 50).contains(&since)
            };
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
