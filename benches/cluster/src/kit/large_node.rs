//! A single node with a large generated log, which `--keep DIR` keeps for later runs.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use benches::{files_bytes, is_full_run, memory_bytes, report_line};
use harness::{
    cluster::{Cluster, PASSWORD, Programs},
    operator_cli::send,
};

/// The timeout for reading and compacting a generated log.
pub(crate) const TIMEOUT: Duration = Duration::from_hours(3);
/// The file in a kept cluster's directory that holds the node's client address.
const URL_FILE: &str = "url";

/// Returns a cluster of one stopped node. `prepare` receives it new and running, and fills it. With `--keep DIR`, the
/// result is moved to `DIR/name`, and later runs take it from there.
///
/// # Errors
/// `prepare` fails, or `DIR` is on another file system than the temporary directory.
pub(crate) async fn prepared(
    programs: Programs,
    keep: Option<&Path>,
    name: &str,
    prepare: impl AsyncFnOnce(&mut Cluster) -> Result<()>,
) -> Result<Cluster> {
    let kept = keep.map(|dir| std::path::absolute(dir.join(name))).transpose()?;
    let reopen = |dir: &Path| -> Result<Cluster> {
        Ok(Cluster::reopen(programs, dir, &fs::read_to_string(dir.join(URL_FILE))?))
    };
    if let Some(dir) = kept.as_ref().filter(|dir| dir.exists()) {
        return reopen(dir);
    }
    let mut cluster = Cluster::start(programs, 1).await;
    prepare(&mut cluster).await?;
    cluster.kill(1);
    let Some(dir) = kept else { return Ok(cluster) };
    fs::write(cluster.dir().join(URL_FILE), cluster.url(1))?;
    fs::create_dir_all(&dir)
        .and_then(|()| fs::rename(cluster.dir(), &dir))
        .with_context(|| format!("creating {}", dir.display()))?;
    reopen(&dir)
}

/// Returns the node's data directory.
#[must_use]
pub(crate) fn data_dir(cluster: &Cluster) -> PathBuf {
    cluster.node_dir(1).join("data")
}

/// Shuts the node down.
///
/// # Errors
/// It exits with an error.
pub(crate) async fn stop(cluster: &mut Cluster) -> Result<()> {
    ensure!(cluster.terminate(1).await == Some(0), "the node shuts down cleanly");
    Ok(())
}

/// Starts the node and returns the time until it is ready.
///
/// # Errors
/// It does not become ready.
pub(crate) async fn start(cluster: &mut Cluster) -> Result<Duration> {
    let ready = format!("{}/readyz", cluster.url(1));
    let http = cluster.http();
    let started = Instant::now();
    cluster.spawn(1);
    while !http.get(&ready).send().await.is_ok_and(|response| response.status().is_success()) {
        ensure!(started.elapsed() < TIMEOUT, "the node does not serve");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    Ok(started.elapsed())
}

/// Starts the node on a generated log, and waits until it has moved most of that to history files.
///
/// # Errors
/// That takes too long.
pub(crate) async fn start_and_compact(cluster: &mut Cluster) -> Result<()> {
    let data = data_dir(cluster);
    let written = files_bytes(&data, &["seg-"])?;
    let took = start(cluster).await?;
    report_line(&format!("the log was read for the first time in {:.1} s", took.as_secs_f64()));
    let started = Instant::now();
    while is_full_run() && files_bytes(&data, &["seg-"])? > (written / 2).max(512 << 20) {
        ensure!(started.elapsed() < TIMEOUT, "the log is not purged");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// Deletes a message, whose erasure needs new checkpoints. Returns the peak of the node's memory until they are checked.
pub(crate) async fn replace_checkpoints(cluster: &Cluster) -> Result<f64> {
    let (owner, data) = (cluster.client(&[1]), data_dir(cluster));
    owner.login("owner", PASSWORD).await?;
    let (started, mut peak, mut old) = (Instant::now(), 0.0, BTreeSet::new());
    while old.is_empty() || !checkpoints(&data)?.is_disjoint(&old) {
        if old.is_empty() && !checkpoints(&data)?.is_empty() {
            old = checkpoints(&data)?;
            owner.delete(send(&owner, "erased").await.id).await?;
        }
        ensure!(started.elapsed() < TIMEOUT, "the checkpoints stay");
        peak = memory(cluster)?.max(peak);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(peak)
}

/// Returns the anonymous memory of the node.
pub(crate) fn memory(cluster: &Cluster) -> Result<f64> {
    memory_bytes(&cluster.pid(1).to_string(), "RssAnon")
}

/// Returns the names of the checkpoints in a data directory.
pub(crate) fn checkpoints(dir: &Path) -> Result<BTreeSet<OsString>> {
    let names = fs::read_dir(dir)?.flatten().map(|entry| entry.file_name());
    Ok(names.filter(|name| name.to_string_lossy().starts_with("checkpoint-")).collect())
}

/// Returns the directory of the search index.
pub(crate) fn index_dir(cluster: &Cluster) -> PathBuf {
    data_dir(cluster).join("search")
}

/// Waits until the search index stops changing. Returns the time of its last change, and the node's peak memory use.
pub(crate) async fn settled(cluster: &Cluster) -> Result<(Instant, f64)> {
    let (mut bytes, mut changed, mut most) = (0, Instant::now(), 0.0_f64);
    while changed.elapsed() < Duration::from_millis(if is_full_run() { 6_000 } else { 200 }) {
        most = most.max(memory(cluster)?);
        // The directory is missing, or a file disappears while it is listed.
        let now = files_bytes(&index_dir(cluster), &[""]).unwrap_or(0);
        if now != bytes {
            (bytes, changed) = (now, Instant::now());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok((changed, most))
}
