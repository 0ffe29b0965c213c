//! The usual workload of a fault test: an owner, one channel, and writers whose messages are checked afterwards.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::fmt::Debug;

use holdfast_client::{Client, ClientError, HistoryQuery, Outgoing, Target};

use crate::{
    cluster::{Cluster, Programs},
    delivery::{
        BackgroundSender, SentMessages, check_delivery_guarantees, full_history, history_after,
    },
};

/// Messages acknowledged before, between and after the kills.
const ACKS_PER_PHASE: usize = 15;

/// The test channel.
pub fn general() -> Target {
    "#general".parse().unwrap()
}

/// A plain message.
pub fn outgoing(to: Target, text: impl Into<String>) -> Outgoing {
    Outgoing { to, text: text.into(), reply_to: None, after_request: None, request_id: None }
}

/// A message to the test channel.
pub fn to_general(text: &str) -> Outgoing {
    outgoing(general(), text)
}

/// Returns the texts of a conversation such as `#general`, oldest first.
pub async fn texts(client: &Client, conversation: &str) -> Vec<String> {
    let history = full_history(client, &conversation.parse().unwrap()).await;
    history.into_iter().filter_map(|message| message.text).collect()
}

/// Returns the code with which a node refused a request. Any other result fails the test.
#[track_caller]
pub fn error_code<T: Debug>(result: Result<T, ClientError>) -> String {
    let Err(ClientError::Refused { code, .. }) = result else { panic!("{result:?}") };
    code
}

/// Starts a cluster with the test channel, and returns it with its owner.
pub async fn cluster_with_channel(programs: Programs, count: usize) -> (Cluster, Client) {
    let cluster = Cluster::start(programs, count).await;
    let owner = set_up_channel(&cluster).await;
    (cluster, owner)
}

/// Registers the owner of a new cluster and creates the test channel.
pub async fn set_up_channel(cluster: &Cluster) -> Client {
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await.unwrap();
    owner
}

/// Runs two writers through different nodes before, during and after `fault`. Then checks that all nodes have the
/// same history, with every acknowledged message.
pub async fn under_load(
    cluster: &mut Cluster,
    owner: &Client,
    round: &str,
    fault: impl AsyncFnOnce(&mut Cluster, &[BackgroundSender]),
) {
    let newest = HistoryQuery { limit: Some(1), ..HistoryQuery::default() };
    let earlier =
        owner.history(&general(), newest).await.unwrap().items.last().map_or(0, |it| it.seq);
    let mut ids = cluster.ids();
    let writers: Vec<BackgroundSender> = ["a", "b"]
        .into_iter()
        .map(|name| {
            ids.rotate_left(1);
            let client = cluster.client_with(&ids, owner.token());
            BackgroundSender::start(client, general(), &format!("{round} {name}"))
        })
        .collect();
    await_progress(&writers).await;
    fault(cluster, &writers).await;
    await_progress(&writers).await;
    let mut sent_messages = Vec::new();
    for writer in writers {
        sent_messages.push(writer.stop().await);
    }
    cluster.converged(owner).await;
    for id in cluster.ids() {
        let reader = cluster.client_with(&[id], owner.token());
        let mut this_round = history_after(&reader, &general(), earlier).await;
        for message in &mut this_round {
            message.seq -= earlier;
        }
        let mut relative = Vec::new();
        for one in &sent_messages {
            let mut acknowledged = one.acknowledged.clone();
            for message in &mut acknowledged {
                message.seq -= earlier;
            }
            relative.push(SentMessages {
                acknowledged,
                unknown: one.unknown.clone(),
                ..SentMessages::default()
            });
        }
        check_delivery_guarantees(&this_round, &relative);
    }
}

/// Waits until each writer has had more messages acknowledged.
pub async fn await_progress(writers: &[BackgroundSender]) {
    let goals: Vec<usize> = writers.iter().map(|it| it.acknowledged() + ACKS_PER_PHASE).collect();
    for (writer, goal) in writers.iter().zip(goals) {
        writer.wait_for_total(goal).await;
    }
}

/// The terms of an invite that admits this many people to a channel.
#[must_use]
pub fn invite_terms(uses: u32, channel: &str) -> holdfast_client::InviteTerms {
    let mut terms = holdfast_client::InviteTerms::default();
    (terms.uses, terms.channels) = (Some(uses), vec![channel.to_owned()]);
    terms
}
