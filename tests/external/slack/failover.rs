//! The manual's Bolt bot answers every mention, while first the leader and then the node of its socket is killed.

use std::{collections::BTreeSet, time::Duration};

use tests::cluster::{Cluster, eventually};
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::JoinSet,
};

use super::{BOT, NODE_CONFIG, OPS, Team, bolt::javascript_bot};
use crate::PROGRAMS;

const MENTIONS: usize = 200;
/// The mentions after which the leader and the socket's node are killed.
const KILLS: [usize; 2] = [60, 140];
/// The pause after a mention. It is short enough that events and replies are in flight at each kill.
const PAUSE: Duration = Duration::from_millis(5);

/// Passes each connection to the first node that accepts it. A bot knows only one URL.
async fn load_balancer(listener: TcpListener, nodes: Vec<String>) {
    let mut connections = JoinSet::new();
    loop {
        let (mut client, _) = listener.accept().await.unwrap();
        for node in &nodes {
            if let Ok(mut node) = TcpStream::connect(node).await {
                client.set_nodelay(true).and_then(|()| node.set_nodelay(true)).unwrap();
                connections.spawn(async move { copy_bidirectional(&mut client, &mut node).await });
                break;
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_mention_is_answered() {
    let mut team = Team::on(Cluster::start_with(PROGRAMS, 5, NODE_CONFIG).await).await;
    let mut nodes = team.cluster.ids();
    let leader = team.cluster.leader(&team.owner).await;
    nodes.sort_by_key(|id| *id == leader);
    let socket_node = nodes[0];
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("https://{}/slack/api/", listener.local_addr().unwrap());
    team.settings.insert("SLACK_API_URL".to_owned(), url);
    let addresses = nodes.iter().map(|id| team.cluster.url(*id).replace("https://", ""));
    let balancer = tokio::spawn(load_balancer(listener, addresses.collect()));
    let mut bot = javascript_bot(&team).start();
    team.wait_until_connected(&mut bot, &format!("@{BOT}")).await;
    // The leader may have changed while Node started.
    if team.cluster.leader(&team.owner).await == socket_node {
        team.owner.transfer(Some(leader)).await.unwrap();
        eventually("the socket is on a follower", async || {
            team.cluster.leader(&team.owner).await != socket_node
        })
        .await;
    }
    let victims = [team.cluster.leader(&team.owner).await, socket_node];

    let mut mentions = BTreeSet::new();
    for number in 1..=MENTIONS {
        mentions.insert(team.send(OPS, &format!("@{BOT} {number}")).await);
        match KILLS.iter().position(|after| *after == number) {
            Some(kill) => team.cluster.kill(victims[kill]),
            None => tokio::time::sleep(PAUSE).await,
        }
    }

    let mut unanswered = mentions.clone();
    while !unanswered.is_empty() {
        eventually(&format!("the bot answers one of {unanswered:?}"), async || {
            assert_eq!(bot.exit_code(), None, "the bot has exited");
            let before = unanswered.len();
            for reply in team.bot_messages(OPS).await {
                unanswered.remove(&reply.reply_to.unwrap());
            }
            unanswered.len() < before
        })
        .await;
    }
    // Bolt's first retry of a post comes within two seconds, long before it has a new socket.
    let replies = team.bot_messages(OPS).await;
    assert!(replies.iter().all(|reply| mentions.contains(&reply.reply_to.unwrap())));
    let duplicates = replies.len() - MENTIONS;
    println!("{MENTIONS} mentions were answered, with {duplicates} duplicates");
    // A new socket that ignored the acknowledgements would repeat everything before the second kill.
    assert!(duplicates < KILLS[1], "{duplicates} duplicates");
    balancer.abort();
}
