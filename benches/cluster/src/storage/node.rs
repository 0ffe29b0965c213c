//! Fills one node with messages and files of mixed sizes, and counts what it writes to the disk.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    pin::pin,
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result};
use benches::{
    Threshold::AtMost, files_bytes, is_full_run, median, memory_bytes, report_line, report_target,
};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use harness::{cluster::Cluster, uploader::random_bytes};
use holdfast_client::{Client, FileContents, Outgoing, Upload};
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::kit::build::Build;

const MB: f64 = 1e6;
/// The sizes of a round's files. They add up to 50 MB, and their mean is 1.8 MB.
const SIZES: [(usize, usize); 5] =
    [(14, SMALL_FILE_BYTES), (7, 400_000), (4, 2_000_000), (2, 7_500_000), (1, 24_000_000)];
const SMALL_FILE_BYTES: usize = 23_000;
/// A round's messages, so that text fills more than one history file in the first tenth.
const MESSAGES: usize = 1_000;
const MESSAGE_BYTES: usize = 500;
const SCATTERED: usize = 69;
/// A longer history file holds the content of files.
const TEXT_FILE_BYTES_MAX: u64 = 20 << 20;
const ERASE_WITHIN: Duration = Duration::from_secs(8);
const IN_FLIGHT: usize = 64;
/// A checkpoint is kept for much longer than this.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

struct Store {
    cluster: Cluster,
    owner: Client,
    /// The bytes uploaded and sent.
    bytes: u64,
    /// Messages of 10 bytes, and messages with one small file.
    short: Vec<u64>,
    with_file: Vec<u64>,
}

#[tokio::main]
pub(super) async fn run(build: &Build, gb: u64) -> Result<()> {
    let cluster = Cluster::start(build.programs, 1).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await?;
    owner.change_team_settings(serde_json::json!({"erase_within": ERASE_WITHIN.as_secs()})).await?;
    // One account may use a quarter of the limit.
    owner.change_file_quota(json!({"all_bytes": (gb << 32).max(1 << 30)})).await?;
    let mut store = Store { cluster, owner, bytes: 0, short: Vec::new(), with_file: Vec::new() };
    let mut restarts = Vec::new();
    for goal in [gb * 100_000_000, gb * 1_000_000_000] {
        let size = format!("{} GB", goal as f64 / 1e9);
        store.fill(&size, if is_full_run() { goal } else { store.bytes + 1 }).await?;
        store.erase(&size).await?;
        restarts.push(store.restart(&size).await?);
    }
    for (at, name) in ["restart", "descriptors"].into_iter().enumerate() {
        let ratio = restarts[1][at] / restarts[0][at];
        report_target(&format!("ten times: {name}"), ratio, AtMost(1.5), "with the state");
    }
    // The state grows with the messages and attachments, so a ratio would depend on the size.
    let per_gb = (restarts[1][2] - restarts[0][2]) / (0.9 * gb.max(1) as f64);
    report_target("memory per GB, MB", per_gb, AtMost(1.5), "with the state");
    Ok(())
}

impl Store {
    async fn fill(&mut self, size: &str, goal: u64) -> Result<()> {
        let (written, bytes) = (self.written()?, self.bytes);
        let sizes = SIZES.iter().take(if is_full_run() { SIZES.len() } else { 2 });
        let files: Vec<_> =
            sizes.map(|&(count, bytes)| (count, random_bytes("file", bytes))).collect();
        while self.bytes < goal {
            for (count, bytes) in &files {
                let contents = FileContents::Complete(bytes.clone());
                for _ in 0..*count {
                    let message = self.send_file(&contents).await?;
                    self.with_file.extend((bytes.len() == SMALL_FILE_BYTES).then_some(message));
                    self.short.push(self.send(10).await?);
                    self.bytes += contents.size();
                }
            }
            let count = if is_full_run() { MESSAGES } else { 1 };
            let sends = stream::iter(0..count).map(|_| self.send(MESSAGE_BYTES));
            sends.buffer_unordered(IN_FLIGHT).try_for_each(async |_| Ok(())).await?;
            self.bytes += (count * MESSAGE_BYTES) as u64;
        }
        // The checkpoints of an erasure move the rest of the log to history files, and the next ones merge those.
        for _ in 0..2 {
            let newest = self.short.pop().context("a message")?;
            self.delete(&[newest]).await?;
        }
        let per_byte = (self.written()? - written) / (self.bytes - bytes) as f64;
        report_target(&format!("{size}: written per byte"), per_byte, AtMost(3.4), "");
        let stored = files_bytes(&self.cluster.node_dir(1).join("data"), &[""])?;
        let more = format!("with the log; {} history files", self.history_files(0)?.len());
        let per_byte = stored as f64 / self.bytes as f64;
        report_target(&format!("{size}: stored per byte"), per_byte, AtMost(1.08), &more);
        Ok(())
    }

    async fn erase(&mut self, size: &str) -> Result<()> {
        let old = self.short.remove(self.short.len() / 8);
        self.erase_one(&format!("{size}: erase a message, MB"), old, 25.0).await?;

        let step = (self.short.len() / SCATTERED).max(1);
        let scattered: Vec<u64> =
            self.short.iter().copied().step_by(step).take(SCATTERED).collect();
        self.short.retain(|id| !scattered.contains(id));
        let before = self.history_files(TEXT_FILE_BYTES_MAX)?;
        let more =
            format!("{} messages wrote {:.0} MB", scattered.len(), self.delete(&scattered).await?);
        let rewritten = before.difference(&self.history_files(TEXT_FILE_BYTES_MAX)?).count();
        report_target(
            &format!("{size}: bulk files rewritten"),
            rewritten as f64,
            AtMost(0.0),
            &more,
        );

        let old = self.with_file.remove(self.with_file.len() / 8);
        self.erase_one(&format!("{size}: erase a file, MB"), old, 80.0).await
    }

    /// Reports what the erasure of a message writes beside the checkpoints, whose size follows the state.
    async fn erase_one(&self, name: &str, id: u64, mb_max: f64) -> Result<()> {
        let (before, ids) = (self.files("checkpoint-")?, [id]);
        let (mut checkpoints, mut deleting) = (BTreeMap::new(), pin!(self.delete(&ids)));
        let written = loop {
            if let Ok(written) = timeout(POLL_INTERVAL, &mut deleting).await {
                break written?;
            }
            checkpoints.extend(self.files("checkpoint-")?);
        };
        checkpoints.retain(|name, _| !before.contains_key(name));
        let mb = checkpoints.values().sum::<u64>() as f64 / MB;
        let more = format!("and {mb:.1} MB in {} checkpoints", checkpoints.len());
        report_target(name, written - mb, AtMost(mb_max), &more);
        Ok(())
    }

    /// Returns the time until the node serves, and its descriptors and memory after it has read old files.
    async fn restart(&mut self, size: &str) -> Result<[f64; 3]> {
        let mut spans = Vec::new();
        for _ in 0..if is_full_run() { 5 } else { 1 } {
            self.cluster.kill(1);
            let started = Instant::now();
            self.cluster.spawn_all().await;
            spans.push(started.elapsed().as_secs_f64());
        }
        for &id in self.with_file.iter().step_by(SIZES[0].0) {
            let file = self.owner.message(id).await?.files.first().context("a file")?.id;
            self.owner.file(file, 0).await?.next().await.map_err(anyhow::Error::msg)?;
        }
        self.wait_until_quiet().await?;
        let pid = self.cluster.pid(1).to_string();
        let descriptors = fs::read_dir(format!("/proc/{pid}/fd"))?.count() as f64;
        let (took, memory) = (median(&spans), memory_bytes(&pid, "RssAnon")? / MB);
        report_line(&format!(
            "{size}: restart {took:.2} s, {descriptors} descriptors, {memory:.0} MB"
        ));
        Ok([took, descriptors, memory])
    }

    /// Deletes messages, and returns the megabytes written until they are erased.
    async fn delete(&self, ids: &[u64]) -> Result<f64> {
        let before = self.written()?;
        for id in ids {
            self.owner.delete(*id).await?;
        }
        sleep(if is_full_run() { ERASE_WITHIN } else { Duration::ZERO }).await;
        self.wait_until_quiet().await?;
        Ok((self.written()? - before) / MB)
    }

    async fn wait_until_quiet(&self) -> Result<()> {
        let mut before = 0.0;
        while is_full_run() && self.written()? > before + MB {
            before = self.written()?;
            sleep(Duration::from_secs(3)).await;
        }
        Ok(())
    }

    /// The bytes that the node has sent to the disk.
    fn written(&self) -> Result<f64> {
        let counters = fs::read_to_string(format!("/proc/{}/io", self.cluster.pid(1)))?;
        let bytes = counters.lines().find_map(|line| line.strip_prefix("write_bytes: "));
        Ok(bytes.context("the kernel counts writes")?.parse()?)
    }

    /// The names of the history files that are longer than this.
    fn history_files(&self, bytes: u64) -> Result<BTreeSet<String>> {
        let files = self.files("history-")?.into_iter();
        Ok(files.filter(|(_, len)| *len > bytes).map(|(name, _)| name).collect())
    }

    /// The sizes of the node's files whose names have this prefix.
    fn files(&self, prefix: &str) -> Result<BTreeMap<String, u64>> {
        let mut sizes = BTreeMap::new();
        for file in fs::read_dir(self.cluster.node_dir(1).join("data"))? {
            let file = file?;
            let name = file.file_name().to_string_lossy().into_owned();
            if name.starts_with(prefix)
                && let Ok(metadata) = file.metadata()
            {
                sizes.insert(name, metadata.len());
            }
        }
        Ok(sizes)
    }

    async fn send(&self, bytes: usize) -> Result<u64> {
        Ok(self.owner.send(&outgoing(bytes)?).await?.id)
    }

    async fn send_file(&self, contents: &FileContents) -> Result<u64> {
        let upload = Upload { name: "file", media_type: "application/octet-stream", contents };
        let file = self.owner.upload_contents(upload, self.owner.request_id(), drop).await?;
        Ok(self.owner.send_files(&outgoing(0)?, &[file.id]).await?.id)
    }
}

fn outgoing(bytes: usize) -> Result<Outgoing> {
    let (to, text) = ("#general".parse()?, "x".repeat(bytes));
    Ok(Outgoing { to, text, reply_to: None, after_request: None, request_id: None })
}
