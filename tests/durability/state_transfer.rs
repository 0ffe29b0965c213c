//! A node that needs purged entries receives a checkpoint.

use tests::{
    operator_cli::status_where,
    purging::{check_same_history, send_until_purged, start},
    workload::{await_progress, under_load},
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_down_for_long_receives_a_checkpoint_under_load() {
    let (mut cluster, owner) = start(PROGRAMS, 3).await;
    send_until_purged(&cluster, &owner, "before").await;
    under_load(&mut cluster, &owner, "away", async |cluster, writers| {
        let leader = cluster.leader(&owner).await;
        let down_node = leader % 3 + 1;
        cluster.kill(down_node);
        send_until_purged(cluster, &owner, "between").await;
        cluster.spawn(down_node);
        cluster.ready(down_node).await;
        assert!(cluster.log(down_node).contains("state transfer complete"));
        // If the transfer took longer than `dead_after`, the node is a learner first.
        status_where(&owner, "the node is a voter", |status| status.mode == "majority").await;
        // The node counts towards the quorum: the cluster survives losing another one.
        let other = down_node % 3 + 1;
        cluster.kill(if other == leader { other % 3 + 1 } else { other });
        await_progress(writers).await;
        cluster.spawn(if other == leader { other % 3 + 1 } else { other });
    })
    .await;
    check_same_history(&cluster, &owner).await;
}
