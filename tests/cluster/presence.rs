//! Presence and typing indicators across nodes.

use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::status_where,
};
use tokio::{
    net::TcpStream,
    time::{Instant, timeout},
};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async, tungstenite::Message};

use crate::PROGRAMS;

/// A socket, and the cursor of its `ready` frame, which is the log's end as of a linearizable read.
struct Socket(WebSocketStream<MaybeTlsStream<TcpStream>>, Value);

impl Socket {
    async fn open(cluster: &Cluster, node: u64, token: &str) -> Self {
        let url = format!("{}/v1/events", cluster.url(node).replace("http://", "ws://"));
        let mut socket = Self(connect_async(url).await.unwrap().0, Value::Null);
        socket.send(json!({"type": "hello", "token": token})).await;
        let ready = socket.next().await;
        assert_eq!(ready["type"], "ready");
        socket.1 = ready["cursor"].clone();
        socket
    }

    async fn send(&mut self, frame: Value) {
        self.0.send(Message::text(frame.to_string())).await.unwrap();
    }

    async fn next(&mut self) -> Value {
        let text = async {
            loop {
                if let Message::Text(text) = self.0.next().await.unwrap().unwrap() {
                    return serde_json::from_str(&text).unwrap();
                }
            }
        };
        timeout(Duration::from_secs(30), text).await.unwrap()
    }

    async fn expect_presence(&mut self, users: Value) {
        assert_eq!(self.next().await, json!({"type": "presence", "users": users}));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn presence_crosses_nodes_outlives_the_leader_and_stays_out_of_the_log() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.serve_plaintext();
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let register = async |name| {
        let client = cluster.client(&cluster.ids());
        client.register(name, PASSWORD, None).await.unwrap();
        client.token().unwrap()
    };
    let (ann, bob) = (register("ann").await, register("bob").await);
    let leader = cluster.leader(&owner).await;
    let (second, third) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    status_where(&owner, "the newest level is reached", |status| {
        status.level == Some(chat::limits::NEWEST_LEVEL)
    })
    .await;

    let mut watcher = Socket::open(&cluster, second, &owner.token().unwrap()).await;
    watcher.send(json!({"type": "viewing", "conversation": "@ann"})).await;
    watcher.send(json!({"type": "watch", "users": ["ann", "bob"]})).await;
    watcher.expect_presence(json!({"ann": "offline", "bob": "offline"})).await;
    let mut of_ann = Socket::open(&cluster, leader, &ann).await;
    watcher.expect_presence(json!({"ann": "online"})).await;
    let _of_bob = Socket::open(&cluster, leader, &bob).await;
    watcher.expect_presence(json!({"bob": "online"})).await;
    of_ann.send(json!({"type": "typing", "conversation": "@owner"})).await;
    let typing = json!({"type": "typing", "conversation": "@ann", "user": "ann"});
    assert_eq!(watcher.next().await, typing);
    assert_eq!(Socket::open(&cluster, third, &owner.token().unwrap()).await.1, watcher.1);

    // Ann fails over and never appears offline. Bob does not return.
    cluster.kill(leader);
    let killed = Instant::now();
    let mut of_ann = Socket::open(&cluster, third, &ann).await;
    watcher.expect_presence(json!({"bob": "offline"})).await;
    assert!(killed.elapsed() < Duration::from_secs(15), "{:?}", killed.elapsed());
    of_ann.send(json!({"type": "idle", "idle": true})).await;
    watcher.expect_presence(json!({"ann": "away"})).await;
    let _of_bob = Socket::open(&cluster, third, &bob).await;
    watcher.expect_presence(json!({"bob": "online"})).await;

    // A restarted node learns who is connected to the others.
    cluster.spawn(leader);
    cluster.ready(leader).await;
    let mut late = Socket::open(&cluster, leader, &bob).await;
    late.send(json!({"type": "watch", "users": ["ann"]})).await;
    if late.next().await["users"] != json!({"ann": "away"}) {
        late.expect_presence(json!({"ann": "away"})).await;
    }
}
