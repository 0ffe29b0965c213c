//! Helpers for tests that act as an operator: a logged-in `chatctl`, and waiting for a status.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::{
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use holdfast_client::{Client, ClusterStatus, Message};
use tempfile::TempDir;

use crate::{
    cluster::{Cluster, PASSWORD, eventually},
    workload::to_general,
};

/// `chatctl` with a home directory of its own and the endpoints of all nodes.
#[derive(Debug)]
pub struct Cli {
    program: String,
    home: TempDir,
    ca: PathBuf,
    urls: Vec<String>,
}

impl Cli {
    /// Logs in as `user`.
    pub fn logged_in(cluster: &Cluster, user: &str) -> Self {
        let urls = cluster.ids().into_iter().map(|id| cluster.url(id).to_owned()).collect();
        let cli = Self {
            program: cluster.programs().chatctl(),
            home: tempfile::tempdir().unwrap(),
            ca: cluster.ca(),
            urls,
        };
        cli.expect(0, &["login", user]);
        cli
    }

    /// Prepares a command.
    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.env_clear().env("HOME", self.home.path()).env("HOLDFAST_PASSWORD", PASSWORD);
        command
            .arg("--ca")
            .arg(&self.ca)
            .args(self.urls.iter().flat_map(|url| ["--endpoint", url]));
        command.args(arguments).stdin(Stdio::null());
        command
    }

    /// Runs a command and returns its exit code, and its stdout followed by its stderr.
    pub fn run(&self, arguments: &[&str]) -> (Option<i32>, String) {
        let output = self.command(arguments).output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    }

    /// Runs a command, checks its exit code and returns its output.
    pub fn expect(&self, exit_code: i32, arguments: &[&str]) -> String {
        let (code, text) = self.run(arguments);
        assert_eq!(code, Some(exit_code), "{arguments:?}: {text}");
        text
    }
}

/// Waits for a cluster status that meets a condition.
pub async fn status_where(
    client: &Client,
    what: &str,
    condition: impl Fn(&ClusterStatus) -> bool,
) -> ClusterStatus {
    let mut found = None;
    eventually(what, async || {
        found = client.cluster().await.ok().filter(&condition);
        found.is_some()
    })
    .await;
    found.unwrap()
}

/// Returns the status in one sentence.
pub fn summary(status: &ClusterStatus) -> &str {
    &status.summary
}

/// Sends a message to `#general`, and retries through a failover.
pub async fn send(client: &Client, text: &str) -> Message {
    let outgoing = to_general(text);
    let mut sent = None;
    eventually("a message is accepted", async || {
        sent = client.send(&outgoing).await.ok();
        sent.is_some()
    })
    .await;
    sent.unwrap()
}

/// A `chatctl` command with this home directory and these nodes as endpoints.
pub fn chatctl_of(home: &Path, cluster: &Cluster, ids: &[u64]) -> Command {
    let mut command = Command::new(cluster.programs().chatctl());
    command.env_clear().env("HOME", home).env("TZ", "UTC").env("HOLDFAST_PASSWORD", PASSWORD);
    command.arg("--ca").arg(cluster.ca());
    command.args(ids.iter().flat_map(|id| ["--endpoint", cluster.url(*id)]));
    command
}

/// Runs a command that must succeed, and returns its stdout.
#[track_caller]
pub fn stdout_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|it| String::from_utf8_lossy(it));
    let arguments = Vec::from_iter(command.get_args());
    assert!(output.status.success(), "{arguments:?}: {}: {stdout}{stderr}", output.status);
    String::from_utf8(output.stdout).unwrap()
}
