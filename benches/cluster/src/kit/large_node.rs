//! A single node with a large generated log, which `--keep DIR` keeps for later runs.

use std::{
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use anyhow::{Context as _, Result, ensure};
use benches::{files_bytes, is_full_run, report_line};
use harness::cluster::{Cluster, Programs};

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
