//! A fence command that hangs is killed with its children. These tests read `/proc` to tell a zombie from a process.

use std::fs;

use tests::{
    cluster::eventually,
    operator_cli::{send, status_where, summary},
};

use super::Fenced;

/// Starts a grandchild of the node that would run for a minute, and records its process id.
const HANG: &str = "sleep 60 & echo $! > child.new; mv child.new child; wait";

impl Fenced {
    /// Waits until the script [`HANG`] runs on a node, and returns the id of its child process.
    async fn hanging_child(&self, id: u64) -> String {
        eventually("the fence command runs", async || self.file(id, "child").exists()).await;
        fs::read_to_string(self.file(id, "child")).unwrap().trim().to_owned()
    }
}

async fn wait_until_killed(pid: &str) {
    // A zombie has an empty command line.
    let is_gone = || fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default().is_empty();
    eventually("the command's child process is killed", async || is_gone()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cancelled_command_is_killed_with_its_children() {
    let pair = Fenced::start(2, None).await;
    let (leader, follower) = pair.leader_and_follower().await;
    pair.set_script(leader, HANG);
    pair.cluster.pause(follower);
    let child = pair.hanging_child(leader).await;
    pair.cluster.resume(follower);
    wait_until_killed(&child).await;
    send(&pair.owner, "both are running").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_does_not_outlive_its_node() {
    let mut pair = Fenced::start(2, None).await;
    let (leader, follower) = pair.leader_and_follower().await;
    pair.set_script(leader, HANG);
    pair.cluster.kill(follower);
    let child = pair.hanging_child(leader).await;
    pair.cluster.kill(leader);
    wait_until_killed(&child).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_is_killed_at_its_timeout_even_while_its_node_is_paused() {
    let mut pair = Fenced::start(2, Some(2_000)).await;
    let (leader, follower) = pair.leader_and_follower().await;
    pair.set_script(leader, HANG);
    pair.cluster.kill(follower);
    wait_until_killed(&pair.hanging_child(leader).await).await;
    let failure = format!("the fence command of node {leader} failed against node {follower}");
    status_where(&pair.client(leader), "the timeout is reported", |status| {
        summary(status).contains(&failure)
    })
    .await;

    fs::remove_file(pair.file(leader, "child")).unwrap();
    let retry = pair.hanging_child(leader).await;
    pair.cluster.pause(leader);
    wait_until_killed(&retry).await;
}
