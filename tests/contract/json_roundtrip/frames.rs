//! Round-trips every frame that a node sends on `GET /v1/events` through the client library.
//!
//! The frame names come from the OpenAPI document, so a new frame fails the test until it is triggered here.

use std::{collections::BTreeSet, fs};

use futures_util::{SinkExt as _, StreamExt as _};
use holdfast_client::{Channel, Client, ClusterStatus, Event, EventKind, Target};
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tests::cluster::{Cluster, PASSWORD, eventually};
use tokio::{net::TcpStream, sync::mpsc, time::timeout};
use tokio_tungstenite::{MaybeTlsStream, WebSocketStream, connect_async, tungstenite};
use uuid::Uuid;

use super::{PROGRAMS, outgoing, read, read_as, same};
use crate::api;

/// A threshold at which `MESSAGES` small messages trigger a checkpoint. After a restart, earlier events are gone.
const SMALL: &str = "[storage]\ncheckpoint_bytes = 65536\n";
const MESSAGES: usize = 300;

#[tokio::test(flavor = "multi_thread")]
async fn every_frame_round_trips() {
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.configure(SMALL);
    cluster.configure("[previews]\nallow = ['127.0.0.1']");
    cluster.serve_plaintext();
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    owner.change_team_settings(json!({"undo_within": 0})).await.unwrap();
    let general: Target = "#general".parse().unwrap();
    owner.create_channel("general", false, None).await.unwrap();
    forget_events(&mut cluster, &owner, &general).await;

    let mut subscriber = Subscriber::open(&cluster, &owner.token().unwrap()).await;
    let bob = cluster.client(&[1]);
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.create_channel("random", false, Some("talk")).await.unwrap();
    bob.join("general").await.unwrap();
    let sent = bob.send(&outgoing(general.clone(), "one")).await.unwrap();
    bob.edit(sent.id, "two").await.unwrap();
    // A node that has not sent the edit yet would not send it after the deletion.
    subscriber.read_until("edited").await;
    bob.delete(sent.id).await.unwrap();
    let other = bob.send(&outgoing(general.clone(), "three")).await.unwrap();
    owner.react(other.id, "\u{1f44d}", true).await.unwrap();
    owner.pin(other.id, true).await.unwrap();
    owner.save(other.id, true).await.unwrap();
    owner.mark_read(&general, sent.seq).await.unwrap();
    owner.follow_thread(other.id, true).await.unwrap();
    owner.mark_all_read().await.unwrap();
    let direct: Target = "@bob".parse().unwrap();
    owner.send(&outgoing(direct.clone(), "four")).await.unwrap();
    owner.set_closed(&direct, true).await.unwrap();
    let later = Timestamp::now() + SignedDuration::from_hours(1);
    owner.remind("lunch", &later.to_string(), None).await.unwrap();
    owner.change_team_settings(json!({"name": "Acme"})).await.unwrap();
    owner.begin_import([0; 32]).await.unwrap();
    owner.abandon_import().await.unwrap();
    bob.delete_account(PASSWORD, false).await.unwrap();
    subscriber.read_until("account").await;
    post_link(&owner, &general, &mut subscriber).await;
    subscriber.read_until("previews").await;
    owner.delete_channel("random", None).await.unwrap();
    owner.add_emoji("ship", upload_image(&cluster, &owner).await).await.unwrap();
    owner.set_preference("quiet", "22:00-07:00").await.unwrap();
    owner.change_channel("general", json!({"retention": 5})).await.unwrap();
    subscriber.read_until("expired").await;
    subscriber.send("#general").await;
    subscriber.read_until("sent").await;
    subscriber.send("#nowhere").await;
    subscriber.read_until("failed").await;
    subscriber.send_frame(&json!({"type": "no such frame"})).await;
    subscriber.read_until("error").await;

    let description = cluster.http().get(format!("{}/v1/openapi.json", cluster.url(1))).send();
    let facts = api::facts(&description.await.unwrap().json().await.unwrap());
    let name = |place: &String| Some(place.strip_circumfix("gives frame<", '>')?.to_owned());
    let described: BTreeSet<String> = facts.keys().filter_map(name).collect();
    assert_eq!(subscriber.received, described);
}

/// Posts a link to a site that waits until the message's own frame is read. The library's `Message` is a released
/// struct, which cannot gain `previews`.
async fn post_link(owner: &Client, to: &Target, subscriber: &mut Subscriber) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    owner.change_team_settings(json!({"link_previews": "public"})).await.unwrap();
    owner
        .send(&outgoing(to.clone(), format!("http://{}/", listener.local_addr().unwrap())))
        .await
        .unwrap();
    subscriber.read_until("message").await;
    let site = axum::Router::new().fallback(async || axum::response::Html("<title>A page</title>"));
    tokio::spawn(axum::serve(listener, site).into_future());
}

/// Uploads a small image and returns its id.
pub(super) async fn upload_image(cluster: &Cluster, client: &Client) -> u64 {
    let path = cluster.node_dir(1).join("ship.gif");
    fs::write(&path, "GIF89a\x01\0\x01\0\0\0\0;").unwrap();
    let file = fs::File::open(path).unwrap();
    let brought = client.upload(&file, ("ship.gif", "image/gif"), Uuid::now_v7(), |_| ());
    brought.await.unwrap().id
}

/// Restarts the node from a checkpoint, so that replaying earlier events causes a `resync`.
async fn forget_events(cluster: &mut Cluster, client: &Client, to: &Target) {
    let (lines, receiver) = mpsc::channel(MESSAGES);
    for number in 0..MESSAGES {
        lines.send(number.to_string()).await.unwrap();
    }
    drop(lines);
    let summary = client.stream_send(to, receiver, |_| ()).await;
    assert!(summary.stopped.is_none(), "{summary:?}");
    eventually("a checkpoint is installed", async || cluster.log(1).contains("checkpoint index="))
        .await;
    cluster.terminate(1).await;
    cluster.spawn_all().await;
}

/// A subscription from the beginning, including cluster events.
struct Subscriber {
    socket: WebSocketStream<MaybeTlsStream<TcpStream>>,
    received: BTreeSet<String>,
}

impl Subscriber {
    async fn open(cluster: &Cluster, token: &str) -> Self {
        let url = format!("{}/v1/events", cluster.url(1).replace("http://", "ws://"));
        let (socket, _) = connect_async(url).await.unwrap();
        let mut subscriber = Self { socket, received: BTreeSet::new() };
        subscriber
            .send_frame(&json!({"type": "hello", "token": token, "after": "0", "cluster": true}))
            .await;
        subscriber
    }

    async fn send_frame(&mut self, frame: &Value) {
        self.socket.send(tungstenite::Message::text(frame.to_string())).await.unwrap();
    }

    async fn send(&mut self, to: &str) {
        let id = Uuid::now_v7();
        self.send_frame(&json!({"type": "send", "request_id": id, "to": to, "text": "hello"}))
            .await;
    }

    /// Round-trips every frame up to the first of this type.
    async fn read_until(&mut self, last: &str) {
        loop {
            let next = timeout(tests::cluster::WAIT_TIMEOUT, self.socket.next()).await;
            let next = next.unwrap_or_else(|_| panic!("no {last:?} after {:?}", self.received));
            let tungstenite::Message::Text(text) = next.unwrap().unwrap() else { continue };
            let frame: Value = serde_json::from_str(&text).unwrap();
            let name = frame["type"].as_str().unwrap().to_owned();
            assert_round_trip(&name, &frame);
            self.received.insert(name.clone());
            if name == last {
                return;
            }
        }
    }
}

/// Frames that only the web client uses. The library parses them as `Other` and takes only their cursor.
const NOT_KNOWN: [&str; 15] = [
    "alive",
    "channel_deleted",
    "closed",
    "emoji",
    "expired",
    "import_ended",
    "person",
    "pins",
    "preference",
    "previews",
    "read_all",
    "saved",
    "scheduled",
    "team",
    "thread",
];

fn assert_round_trip(name: &str, frame: &Value) {
    let event: Event = read(name, frame);
    let kind = if NOT_KNOWN.contains(&name) { "other" } else { name };
    assert_eq!(format!("{:?}", event.kind).to_lowercase(), kind);
    let mut understood = understood(event);
    let not_read: &[&str] = match name {
        "account" => &["deleted"],
        "alive" => &["type", "next_ms", "crowded"],
        "channel_deleted" => &["type", "conversation", "id"],
        "closed" => &["type", "conversation", "closed"],
        "emoji" => &["type", "name", "file", "by"],
        "expired" => &["type", "conversation", "upto"],
        "person" => &["type", "person"],
        "pins" => &["type", "conversation", "pins"],
        "preference" => &["type", "key", "value"],
        "previews" => &["type", "conversation", "id", "seq", "previews"],
        "saved" => &["type", "id", "saved"],
        "member" => &["conversation", "change"],
        "read" => &[
            "conversation",
            "upto",
            "unread",
            "mentions",
            "unread_collapsed",
            "mentions_collapsed",
        ],
        "import_ended" | "read_all" | "scheduled" => &["type"],
        "team" => &["type", "name"],
        "thread" => &[
            "type",
            "conversation",
            "id",
            "seq",
            "following",
            "unread",
            "mentions",
            "read_upto",
            "last_seq",
        ],
        "reaction" => &["conversation", "id", "seq", "emoji", "given"],
        _ => &[],
    };
    match name {
        "channel" => understood["channel"] = read_as::<Channel>(name, &frame["channel"]),
        "cluster" => understood = read_as::<ClusterStatus>(name, frame),
        _ => {}
    }
    let mut json = frame.clone();
    for key in not_read {
        let removed = json.as_object_mut().unwrap().remove(*key);
        assert!(removed.is_some(), "{name} has no {key}");
    }
    same(name, &json, &understood);
}

/// Serializes a frame as the client library parsed it.
fn understood(event: Event) -> Value {
    let Event { kind, cursor, message, user, erased, request_id, error, retry, .. } = event;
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
