//! SIGKILL and restart under write load.

use holdfast_client::Client;
use tests::{
    cluster::Cluster,
    workload::{await_progress, cluster_with_channel, under_load},
};

use crate::PROGRAMS;

/// Kills `failed_nodes` at once under write load. Writes must continue if a quorum remains, and all nodes must converge
/// after the restart.
async fn kill_under_load(cluster: &mut Cluster, owner: &Client, failed_nodes: &[u64], round: &str) {
    under_load(cluster, owner, round, async |cluster, writers| {
        cluster.kill_all(failed_nodes);
        if failed_nodes.len() * 2 < cluster.ids().len() {
            await_progress(writers).await;
        }
        for id in failed_nodes {
            cluster.spawn(*id);
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_the_leader_or_a_follower_of_three_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let leader = cluster.leader(&owner).await;
    kill_under_load(&mut cluster, &owner, &[leader], "leader").await;
    let leader = cluster.leader(&owner).await;
    let follower = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    kill_under_load(&mut cluster, &owner, &[follower], "follower").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_all_of_three_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    kill_under_load(&mut cluster, &owner, &[1, 2, 3], "all").await;
    kill_under_load(&mut cluster, &owner, &[1, 2, 3], "again").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_any_pair_of_five_at_once_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 5).await;
    for first in 1..=5 {
        for second in first + 1..=5 {
            let round = format!("{first}+{second}");
            kill_under_load(&mut cluster, &owner, &[first, second], &round).await;
        }
    }
}
