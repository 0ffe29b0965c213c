//! A write or fsync fails: the node exits with a clear error, the others continue, and no acknowledged data is
//! missing after a restart. `strace` injects the failures.
//!
//! Skipped only where tracing is forbidden. A run leaves a marker that CI checks.

use holdfast_client::Client;
use tests::{
    cluster::{Cluster, eventually},
    strace::Trace,
    workload::{await_progress, cluster_with_channel, under_load},
};

use crate::PROGRAMS;

/// Fails the fifth call of one kind in each thread of a node, waits for the node to exit, and restarts it.
async fn fail_under_load(cluster: &mut Cluster, owner: &Client, id: u64, fault: &str) {
    let others = cluster.ids().len() - 1;
    under_load(cluster, owner, fault, async |cluster, writers| {
        let trace = Trace::new(&format!("{fault}:when=5"));
        let mut strace = trace.attach(cluster.pid(id));
        assert_eq!(cluster.wait_for_exit(id).await, Some(1), "{fault}: {}", cluster.log(id));
        eventually("strace ends with its process", async || strace.try_wait().unwrap().is_some())
            .await;
        check_final_error(cluster, id, fault);
        let injected = trace.failed_calls();
        assert!(!injected.is_empty(), "{fault}");
        for failure in injected.iter().filter(|failure| !failure.is_in_background()) {
            let touched = failure.after.iter().find(|call| !call.contains("write("));
            assert_eq!(touched, None, "{fault}: the node touched the disk after the failure");
        }
        if others > 0 {
            await_progress(writers).await;
        }
        cluster.spawn(id);
    })
    .await;
}

/// Checks that the final error names the file, the failure and the fix.
fn check_final_error(cluster: &Cluster, id: u64, fault: &str) {
    let log = cluster.log(id);
    let last = log.lines().last().unwrap();
    let dir = cluster.node_dir(id).join("data").display().to_string();
    for part in ["error: the log failed", &dir, "(os error ", "Then start this node"] {
        assert!(last.contains(part), "{fault}: {last}");
    }
}

/// Guarantee F1, traps 6 and 8: the process exits without retrying the failed call, and no acknowledged write is
/// lost.
#[tokio::test(flavor = "multi_thread")]
async fn a_failed_write_or_sync_ends_its_node_and_loses_nothing() {
    let (mut alone, owner) = cluster_with_channel(PROGRAMS, 1).await;
    fail_under_load(&mut alone, &owner, 1, "fdatasync:error=EIO").await;
    drop(alone);

    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    for fault in ["fdatasync:error=EIO", "pwrite64:error=ENOSPC"] {
        let leader = cluster.leader(&owner).await;
        fail_under_load(&mut cluster, &owner, leader, fault).await;
    }
    let leader = cluster.leader(&owner).await;
    let follower = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    fail_under_load(&mut cluster, &owner, follower, "pwrite64:error=EIO").await;
}

/// Trap 32: a leader whose disk hangs still sends heartbeats, so it must transfer leadership itself.
#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_hung_disk_transfers_leadership_and_no_send_fails() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let old = cluster.leader(&owner).await;
    under_load(&mut cluster, &owner, "hanging", async |cluster, writers| {
        let trace = Trace::new("fdatasync:delay_enter=3000000");
        let mut strace = trace.attach(cluster.pid(old));
        let others: Vec<u64> = cluster.ids().into_iter().filter(|id| *id != old).collect();
        let client = cluster.client_with(&others, owner.token());
        eventually("another node is the leader", async || cluster.leader(&client).await != old)
            .await;
        await_progress(writers).await;
        strace.kill().unwrap();
        strace.wait().unwrap();
    })
    .await;
    let log = cluster.log(old);
    assert!(!log.contains("error:"), "a slow disk must not cause an error: {log}");
}
