//! Takes backups, and configures and awaits scheduled ones.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::{
    fs,
    path::{Path, PathBuf},
};

use holdfast_client::{BackupStatus, Client};
use serde_json::Value;

use crate::{
    cluster::{Cluster, PASSWORD, eventually},
    operator_cli::chatctl_of,
};

/// Small enough that the test produces checkpoints, log purges and history files.
pub const SMALL: &str = "[storage]\ncheckpoint_bytes = 65536\n";

/// Returns the settings for a backup into `dir` every second.
pub fn schedule(dir: &Path) -> String {
    format!("[backup]\ndir = '{}'\nevery = '1s'\nkeep = 2\n", dir.display())
}

/// Like [`schedule`], for restore points.
pub fn incremental_schedule(dir: &Path) -> String {
    schedule(dir) + "incremental = true\n"
}

/// A node's finished backups and restore points, oldest first.
pub fn backups(dir: &Path, id: u64) -> Vec<PathBuf> {
    let is_backup = |path: &PathBuf| {
        path.to_str().unwrap().contains(&format!("-node{id}-"))
            && path
                .extension()
                .is_some_and(|extension| extension == "backup" || extension == "point")
    };
    let paths = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    let mut paths: Vec<_> = paths.filter(is_backup).collect();
    paths.sort();
    paths
}

/// Waits until a node has completed this many more backups.
pub async fn await_backups(dir: &Path, id: u64, count: usize) {
    for _ in 0..count {
        let before = backups(dir, id).pop();
        eventually("there is a newer backup", async || backups(dir, id).pop() > before).await;
    }
}

/// Waits until the node's backup status meets the condition, and returns it.
pub async fn await_status(
    client: &Client,
    condition: impl Fn(&BackupStatus) -> bool,
) -> BackupStatus {
    let mut found = None;
    eventually("the backup status is as expected", async || {
        found = client.cluster().await.ok().and_then(|status| status.backup).filter(&condition);
        found.is_some()
    })
    .await;
    found.unwrap()
}

/// Waits until the backup status has an error that contains `part`.
pub async fn await_error(client: &Client, part: &str) {
    await_status(client, |it| it.error.as_ref().is_some_and(|error| error.contains(part))).await;
}

/// Takes a backup as the owner and returns the JSON output of `chatctl`.
pub fn back_up(cluster: &Cluster, file: &Path) -> Value {
    let home = tempfile::tempdir().unwrap();
    let chatctl = |arguments: &[&str]| {
        let mut command = chatctl_of(home.path(), cluster, &cluster.ids());
        let output = command.args(["--output", "json"]).args(arguments).output().unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {stderr}");
        output.stdout
    };
    chatctl(&["login", "owner"]);
    let summary = chatctl(&["backup", file.to_str().unwrap()]);
    serde_json::from_slice(&summary).unwrap()
}

/// Returns a client that is logged in as this user.
pub async fn signed_in(cluster: &Cluster, name: &str) -> Client {
    let client = cluster.client(&cluster.ids());
    client.login(name, PASSWORD).await.unwrap();
    client
}
