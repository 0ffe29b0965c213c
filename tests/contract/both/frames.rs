//! Every frame that a node sends on `GET /v1/events`, read by the client library.
//!
//! The names come from the description of the API, so a frame that is added there and not provoked here fails
//! the test.

use std::{collections::BTreeSet, fs};

use chatctl::{Channel, Client, ClusterStatus, Event, EventKind, Target};
use futures_util::{SinkExt as _, StreamExt as _};
use serde_json::{Value, json};
use tests::cluster::{Cluster, PASSWORD, eventually};
use tokio::{net::TcpStream, sync::mpsc, time::timeout};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async, tungstenite};
use uuid::Uuid;

use super::{PROGRAMS, read, read_as, said, same};
use crate::api;

/// So many small messages make a checkpoint, from which the node starts again without the events before it.
const SMALL: &str = "[storage]\ncheckpoint_bytes = 65536\n";
const MESSAGES: usize = 300;

#[tokio::test(flavor = "multi_thread")]
async fn every_frame_means_the_same_to_the_client_library() {
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.configure(SMALL);
    cluster.serve_in_clear();
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let general: Target = "#general".parse().unwrap();
    owner.create_channel("general", false, None).await.unwrap();
    forget_events(&mut cluster, &owner, &general).await;

    let mut ear = Ear::open(&cluster, &owner.token().unwrap()).await;
    let bob = cluster.client(&[1]);
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.create_channel("random", false, Some("talk")).await.unwrap();
    bob.join("general").await.unwrap();
    let sent = bob.send(&said(&general, "one")).await.unwrap();
    bob.edit(sent.id, "two").await.unwrap();
    bob.delete(sent.id).await.unwrap();
    let other = bob.send(&said(&general, "three")).await.unwrap();
    owner.react(other.id, "\u{1f44d}", true).await.unwrap();
    owner.pin(other.id, true).await.unwrap();
    owner.save(other.id, true).await.unwrap();
    owner.mark_read(&general, sent.seq).await.unwrap();
    bob.delete_account(PASSWORD, false).await.unwrap();
    ear.hear_until("account").await;
    owner.delete_channel("random").await.unwrap();
    owner.add_emoji("ship", picture(&cluster, &owner).await).await.unwrap();
    owner.set_preference("quiet", "22:00-07:00").await.unwrap();
    owner.change_channel("general", json!({"retention": 5})).await.unwrap();
    ear.hear_until("expired").await;
    ear.send("#general").await;
    ear.hear_until("sent").await;
    ear.send("#nowhere").await;
    ear.hear_until("failed").await;
    ear.say(&json!({"type": "no such frame"})).await;
    ear.hear_until("error").await;

    let description = cluster.http().get(format!("{}/v1/openapi.json", cluster.url(1))).send();
    let facts = api::facts(&description.await.unwrap().json().await.unwrap());
    let name =
        |place: &String| Some(place.strip_prefix("gives frame<")?.strip_suffix('>')?.to_owned());
    let described: BTreeSet<String> = facts.keys().filter_map(name).collect();
    assert_eq!(ear.heard, described);
}

/// A small file that is a picture, by its type.
pub(super) async fn picture(cluster: &Cluster, client: &Client) -> u64 {
    let path = cluster.node_dir(1).join("ship.gif");
    fs::write(&path, "GIF89a").unwrap();
    let file = fs::File::open(path).unwrap();
    let brought = client.upload(&file, ("ship.gif", "image/gif"), Uuid::now_v7(), |_| ());
    brought.await.unwrap().id
}

/// Has the node start from a checkpoint: events before it are known no more, which takes a `resync`.
async fn forget_events(cluster: &mut Cluster, client: &Client, to: &Target) {
    let (lines, receiver) = mpsc::channel(MESSAGES);
    for number in 0..MESSAGES {
        lines.send(number.to_string()).await.unwrap();
    }
    drop(lines);
    let summary = client.stream_send(to, receiver, |_| ()).await;
    assert!(summary.stopped.is_none(), "{summary:?}");
    let data = cluster.node_dir(1).join("data");
    eventually("there is a checkpoint", async || {
        let mut files = fs::read_dir(&data).unwrap();
        files.any(|file| file.unwrap().file_name().to_string_lossy().starts_with("checkpoint-"))
    })
    .await;
    cluster.terminate(1).await;
    cluster.spawn_all().await;
}

/// A subscription from the beginning, which is told of the cluster as well.
struct Ear {
    socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    heard: BTreeSet<String>,
}

impl Ear {
    async fn open(cluster: &Cluster, token: &str) -> Self {
        let url = format!("{}/v1/events", cluster.url(1).replace("http://", "ws://"));
        let (socket, _) = connect_async(url).await.unwrap();
        let mut ear = Self { socket, heard: BTreeSet::new() };
        ear.say(&json!({"type": "hello", "token": token, "after": "0", "cluster": true})).await;
        ear
    }

    async fn say(&mut self, frame: &Value) {
        self.socket.send(tungstenite::Message::text(frame.to_string())).await.unwrap();
    }

    async fn send(&mut self, to: &str) {
        let id = Uuid::now_v7();
        self.say(&json!({"type": "send", "request_id": id, "to": to, "text": "hello"})).await;
    }

    /// Reads every frame as the client library does, up to the first of this type.
    async fn hear_until(&mut self, last: &str) {
        loop {
            let next = timeout(tests::cluster::PATIENCE, self.socket.next()).await;
            let next = next.unwrap_or_else(|_| panic!("no {last:?} after {:?}", self.heard));
            let tungstenite::Message::Text(text) = next.unwrap().unwrap() else { continue };
            let frame: Value = serde_json::from_str(&text).unwrap();
            let name = frame["type"].as_str().unwrap().to_owned();
            means_the_same(&name, &frame);
            self.heard.insert(name.clone());
            if name == last {
                return;
            }
        }
    }
}

/// What is for pages alone: to the library it is any other frame, of which it takes the cursor.
const NOT_KNOWN: [&str; 8] =
    ["alive", "channel_deleted", "emoji", "expired", "person", "pins", "preference", "saved"];

fn means_the_same(name: &str, frame: &Value) {
    let event: Event = read(name, frame);
    let kind = if NOT_KNOWN.contains(&name) { "other" } else { name };
    assert_eq!(format!("{:?}", event.kind).to_lowercase(), kind);
    let mut understood = understood(event);
    let not_read: &[&str] = match name {
        "account" => &["deleted"],
        "alive" => &["type", "next_ms"],
        "channel_deleted" => &["type", "conversation", "id"],
        "emoji" => &["type", "name", "file", "by"],
        "expired" => &["type", "conversation", "upto"],
        "person" => &["type", "person"],
        "pins" => &["type", "conversation", "pins"],
        "preference" => &["type", "key", "value"],
        "saved" => &["type", "id", "saved"],
        "member" => &["conversation", "change"],
        "read" => &["conversation", "upto", "unread", "mentions"],
        "reaction" => &["conversation", "id", "seq", "emoji", "given"],
        _ => &[],
    };
    match name {
        "channel" => understood["channel"] = read_as::<Channel>(name, &frame["channel"]),
        "cluster" => understood = read_as::<ClusterStatus>(name, frame),
        _ => {}
    }
    let mut told = frame.clone();
    for key in not_read {
        let left_out = told.as_object_mut().unwrap().remove(*key);
        assert!(left_out.is_some(), "{name} has no {key}");
    }
    same(name, &told, &understood);
}

/// A frame as the client library hands it on.
fn understood(event: Event) -> Value {
    let Event { kind, cursor, message, user, erased, request_id, error, retry, more: _ } = event;
    let kind = (kind != EventKind::Other).then(|| format!("{kind:?}").to_lowercase());
    json!({
        "type": kind,
        "cursor": cursor,
        "message": message,
        "user": user,
        "erased": erased,
        "request_id": request_id,
        "error": error,
        "retry": retry,
    })
}
