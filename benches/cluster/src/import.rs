//! Imports a generated Slack export into three nodes with `chatctl`, while another user sends. Measures the duration,
//! the importer's peak memory and that user's latency, and then counts the imported messages.

mod workspace;

use std::{
    collections::BTreeMap,
    fs,
    path::PathBuf,
    pin::pin,
    process::Stdio,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use benches::{
    Threshold, is_full_run, median, memory_bytes, percentile, report_line, report_target,
};
use harness::{
    cluster::{Cluster, PASSWORD},
    delivery::{BackgroundSender, Pace},
    workload::general,
};
use holdfast_client::Client;
use serde_json::Value;
use tokio::{process::Command, time::timeout};

use self::workspace::{Contents, Shape};
use crate::kit::build::{Build, scratch_dir};

const FULL: Shape =
    Shape { messages: 1_000_000, users: 1_000, channels: 300, directs: 300, days: 730 };
const SMOKE: Shape = Shape { messages: 100, users: 10, channels: 3, directs: 2, days: 3 };
/// The interval between the other user's messages.
const SEND_EVERY: Duration = Duration::from_millis(20);
/// The channel of the other user.
const CHANNEL: &str = "general";

/// A generated export.
struct Export {
    /// A temporary directory, which also holds the state of `chatctl`.
    dir: PathBuf,
    chatctl: PathBuf,
    shape: Shape,
    contents: Contents,
}

#[derive(clap::Args)]
pub(crate) struct Args {
    /// The size of the export [default: 1000000]
    messages: Option<u64>,
    /// Measure only a dry run, without nodes
    #[arg(long)]
    dry_run: bool,
}

#[tokio::main]
pub(crate) async fn run(build: &Build, args: &Args) -> Result<()> {
    let shape = if is_full_run() { FULL } else { SMOKE };
    let shape = Shape { messages: args.messages.unwrap_or(shape.messages), ..shape };
    let dir = tempfile::tempdir_in(scratch_dir()?)?;
    let archive = dir.path().join("export.zip");
    let contents = workspace::write(&archive, shape)?;
    report_line(&format!(
        "{} messages and {} reactions of {} users, in {} daily files, {} MB zipped",
        shape.messages,
        contents.reactions,
        shape.users,
        contents.daily_files,
        fs::metadata(&archive)?.len() / 1_000_000,
    ));

    let export = Export { dir: dir.path().to_owned(), chatctl: build.chatctl()?, shape, contents };
    if args.dry_run {
        let seconds = export.import(&["--dry-run".to_owned()]).await?;
        report_line(&format!("the dry run took {seconds:.1} s"));
        return Ok(());
    }
    import_into_cluster(build, &export).await
}

async fn import_into_cluster(build: &Build, export: &Export) -> Result<()> {
    let cluster = Cluster::start(build.programs, if is_full_run() { 3 } else { 1 }).await;
    let owner = cluster.owner().await;
    owner.create_channel(CHANNEL, false, None).await?;
    let sender = cluster.client(&cluster.ids());
    sender.register("sender", PASSWORD, None).await?;
    sender.join(CHANNEL).await?;
    let mut options = vec![format!("--ca={}", cluster.ca().display())];
    options.extend(cluster.ids().into_iter().map(|id| format!("--endpoint={}", cluster.url(id))));
    log_in(export, &options).await?;
    options.push("--yes".to_owned());

    let sending = BackgroundSender::paced(sender, general(), "hello", Pace::every(SEND_EVERY));
    let seconds = export.import(&options).await?;
    let waits = sending.finish().await.latencies_ms();

    let millions = export.shape.messages as f64 / 1e6;
    let rate = format!("{:.0} messages/s", millions * 1e6 / seconds);
    report_target("import, s", seconds, Threshold::AtMost(180.0 * millions.max(1.0)), &rate);
    let (p50, worst) = (median(&waits), percentile(&waits, 1_000));
    let more = format!("of {} sends meanwhile; p50 {p50:.1}, worst {worst:.0}", waits.len());
    report_target("send p99, ms", percentile(&waits, 990), Threshold::AtMost(50.0), &more);

    let stored = channel_messages(&owner).await?;
    ensure!(stored == export.contents.channel_messages, "the channels differ from the export");
    Ok(())
}

impl Export {
    /// Runs the importer, checks its summary and reports its memory. Returns its duration in seconds.
    async fn import(&self, options: &[String]) -> Result<f64> {
        let mut command = chatctl(self);
        command.args(["import", "slack", "export.zip", "--output=json"]).args(options);
        let started = Instant::now();
        let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let pid = child.id().context("a process id")?.to_string();
        let (mut exit, mut peak_bytes) = (pin!(child.wait_with_output()), 0.0);
        let output = loop {
            // The kernel tracks the peak, but forgets it when the process exits.
            peak_bytes = memory_bytes(&pid, "VmHWM").unwrap_or(peak_bytes);
            if let Ok(output) = timeout(Duration::from_millis(20), &mut exit).await {
                break output?;
            }
        };
        let seconds = started.elapsed().as_secs_f64();
        ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

        let printed = String::from_utf8(output.stdout)?;
        let summary: Value = serde_json::from_str(printed.lines().last().context("a summary")?)?;
        let is_complete = summary["messages"] == self.shape.messages
            && summary["reactions"] == self.contents.reactions;
        ensure!(is_complete, "the summary differs from the export: {summary}");
        let limit = if self.shape.messages <= FULL.messages { 300.0 } else { 600.0 };
        report_target("importer's peak RSS, MB", peak_bytes / 1e6, Threshold::AtMost(limit), "");
        Ok(seconds)
    }
}

/// Returns a `chatctl` that keeps all its files in `dir`.
fn chatctl(Export { dir, chatctl, .. }: &Export) -> Command {
    let mut command = Command::new(chatctl);
    command.current_dir(dir).env_clear().env("HOME", dir).env("TMPDIR", dir).kill_on_drop(true);
    command.stdin(Stdio::null());
    command
}

async fn log_in(export: &Export, options: &[String]) -> Result<()> {
    let mut login = chatctl(export);
    login.args(["login", "owner"]).args(options).env("HOLDFAST_PASSWORD", PASSWORD);
    let output = login.output().await?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Returns the number of messages in each imported channel that has any. The owner cannot see the direct messages.
async fn channel_messages(owner: &Client) -> Result<BTreeMap<String, u64>> {
    let (mut counts, mut after) = (BTreeMap::new(), None);
    loop {
        let page = owner.channels(None, after.as_deref(), Some(200)).await?;
        for channel in page.items.into_iter().filter(|channel| channel.name != CHANNEL) {
            let count = Some(channel.last_seq);
            counts.extend(count.filter(|count| *count > 0).map(|count| (channel.name, count)));
        }
        after = page.next;
        if after.is_none() {
            return Ok(counts);
        }
    }
}
