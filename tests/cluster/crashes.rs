//! SIGKILL and restart under write load.

use chatctl::{Client, Target};
use tests::{
    cluster::Cluster,
    conversation::{BackgroundSender, check_delivery_guarantees, whole_history},
};

use crate::PROGRAMS;

/// Messages acknowledged before, between and after the kills.
const STRETCH: usize = 15;

/// The test channel.
pub(crate) fn general() -> Target {
    "#general".parse().unwrap()
}

/// Starts a cluster with the test channel, and returns it with its owner.
pub(crate) async fn cluster_with_channel(count: usize) -> (Cluster, Client) {
    let cluster = Cluster::start(PROGRAMS, count).await;
    let owner = set_up_channel(&cluster).await;
    (cluster, owner)
}

/// Registers the owner of a new cluster and creates the test channel.
pub(crate) async fn set_up_channel(cluster: &Cluster) -> Client {
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await.unwrap();
    owner
}

/// Kills `victims` at once under write load. Writes must continue if a quorum remains, and all nodes must converge
/// after the restart.
async fn kill_under_load(cluster: &mut Cluster, owner: &Client, victims: &[u64], round: &str) {
    under_load(cluster, owner, round, async |cluster, speakers| {
        cluster.kill_all(victims);
        if victims.len() * 2 < cluster.ids().len() {
            await_progress(speakers).await;
        }
        for id in victims {
            cluster.spawn(*id);
        }
    })
    .await;
}

/// Runs two writers through different nodes before, during and after `trouble`. Then checks that all nodes have the
/// same history, with every acknowledged message.
pub(crate) async fn under_load(
    cluster: &mut Cluster,
    owner: &Client,
    round: &str,
    trouble: impl AsyncFnOnce(&mut Cluster, &[BackgroundSender]),
) {
    let mut ids = cluster.ids();
    let speakers: Vec<BackgroundSender> = ["a", "b"]
        .into_iter()
        .map(|name| {
            ids.rotate_left(1);
            let client = cluster.client_with(&ids, owner.token());
            BackgroundSender::start(client, general(), &format!("{round} {name}"))
        })
        .collect();
    await_progress(&speakers).await;
    trouble(cluster, &speakers).await;
    await_progress(&speakers).await;
    let mut spoken = Vec::new();
    for speaker in speakers {
        spoken.push(speaker.stop().await);
    }
    cluster.converged(owner).await;
    for id in cluster.ids() {
        let reader = cluster.client_with(&[id], owner.token());
        let history = whole_history(&reader, &general()).await;
        let start = history.iter().position(|message| {
            message.text.as_deref().is_some_and(|text| text.starts_with(round))
        });
        let mut this_round = history.get(start.unwrap()..).unwrap().to_vec();
        let before = this_round.first().unwrap().seq - 1;
        for message in &mut this_round {
            message.seq -= before;
        }
        let mut relative = Vec::new();
        for one in &spoken {
            let mut acknowledged = one.acknowledged.clone();
            for message in &mut acknowledged {
                message.seq -= before;
            }
            relative.push(tests::conversation::SentMessages {
                acknowledged,
                unknown: one.unknown.clone(),
                unavailable: 0,
            });
        }
        check_delivery_guarantees(&this_round, &relative);
    }
}

/// Waits until each writer has had more messages acknowledged.
pub(crate) async fn await_progress(speakers: &[BackgroundSender]) {
    for speaker in speakers {
        speaker.goes_on(STRETCH).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_the_leader_or_a_follower_of_three_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(3).await;
    let leader = cluster.leader(&owner).await;
    kill_under_load(&mut cluster, &owner, &[leader], "leader").await;
    let leader = cluster.leader(&owner).await;
    let follower = cluster.ids().into_iter().find(|id| *id != leader).unwrap();
    kill_under_load(&mut cluster, &owner, &[follower], "follower").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_all_of_three_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(3).await;
    kill_under_load(&mut cluster, &owner, &[1, 2, 3], "all").await;
    kill_under_load(&mut cluster, &owner, &[1, 2, 3], "again").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_any_pair_of_five_at_once_loses_nothing() {
    let (mut cluster, owner) = cluster_with_channel(5).await;
    for first in 1..=5 {
        for second in first + 1..=5 {
            let round = format!("{first}+{second}");
            kill_under_load(&mut cluster, &owner, &[first, second], &round).await;
        }
    }
}
