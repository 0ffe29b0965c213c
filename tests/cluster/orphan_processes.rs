//! Processes started by a test exit with it, even if the test is killed before it can clean up.

use std::{
    fs,
    io::{BufRead, BufReader},
    process::{Command, Stdio},
    thread,
};

use tests::cluster::{Cluster, PASSWORD, eventually};

use crate::PROGRAMS;

/// Starts two processes that would run forever, and prints their process ids.
const SCRIPT: &str = r#"
    "$CHATCTL" login owner >/dev/null
    "$NODE" --config "$CONFIG" 2>/dev/null & echo $!
    "$CHATCTL" follow 2>/dev/null & echo $!
    wait"#;

/// Whether a process is running. A zombie has an empty command line.
fn runs(pid: &str) -> bool {
    fs::read(format!("/proc/{pid}/cmdline")).is_ok_and(|words| !words.is_empty())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_and_a_client_exit_when_their_parent_is_killed() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    cluster.owner().await;
    let other = Cluster::init(PROGRAMS, 1);
    let home = tempfile::tempdir().unwrap();
    let mut parent = Command::new("sh")
        .args(["-e", "-c", SCRIPT])
        .env("CHATCTL", PROGRAMS.chatctl())
        .env("NODE", PROGRAMS.node)
        .env("CONFIG", other.node_dir(1).join("node.toml"))
        .env("HOME", home.path())
        .env("HOLDFAST_CONFIG", cluster.dir().join("chatctl.toml"))
        .env("HOLDFAST_PASSWORD", PASSWORD)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let lines = BufReader::new(parent.stdout.take().unwrap()).lines();
    let children: Vec<String> = lines.take(2).map(Result::unwrap).collect();
    assert_eq!(children.len(), 2, "{children:?}");
    other.ready(1).await;
    assert!(children.iter().all(|pid| runs(pid)), "both children are running");
    parent.kill().unwrap();
    parent.wait().unwrap();
    eventually("the children are gone", async || !children.iter().any(|pid| runs(pid))).await;
}

/// Several tests may share a cluster, and the one that started it may end first.
#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_outlives_the_thread_that_started_it() {
    let starting = thread::spawn(|| {
        let mut cluster = Cluster::init(PROGRAMS, 1);
        cluster.spawn(1);
        cluster
    });
    let cluster = starting.join().unwrap();
    cluster.ready(1).await;
}
