//! The JSON of the API is written twice in Rust: strictly in the node, leniently in the client library. What a
//! node answers goes through both here, so neither can drift from the other.

mod frames;

use chatctl::{
    Attachment, Audited, Channel, ClusterStatus, Conversation, Found, History, Invitation, Login,
    Me, Message, Outgoing, Page, Person, ResetLink, Settings, Signed, StateHash, Target, TeamEmoji,
    Usage, User,
};
use reqwest::RequestBuilder;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tests::cluster::{Cluster, PASSWORD};
use uuid::Uuid;

use super::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn the_node_and_the_client_library_mean_the_same() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, Some("talk")).await.unwrap();
    let general: Target = "#general".parse().unwrap();
    let first = owner.send(&said(&general, "one")).await.unwrap();
    owner.send(&said(&general, "two")).await.unwrap();
    owner.delete(first.id).await.unwrap();
    let reader = Reader { cluster: &cluster, token: owner.token().unwrap() };
    reader.reads::<Me>("/v1/me").await;
    reader.reads::<Page<Login>>("/v1/me/sessions").await;
    reader.reads::<Page<User>>("/v1/users").await;
    reader.reads::<Page<Channel>>("/v1/channels").await;
    reader.reads::<Channel>("/v1/channels/general").await;
    reader.reads::<Page<Person>>("/v1/channels/general/members").await;
    reader.reads::<History>("/v1/channels/general/messages").await;
    reader.reads::<Message>(&format!("/v1/messages/{}", first.id)).await;
    reader.reads::<Page<Conversation>>("/v1/conversations").await;
    reader.reads::<Settings>("/v1/admin/settings").await;
    reader.reads::<ClusterStatus>("/v1/cluster").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_about_a_team_mean_the_same() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await.unwrap();
    // The client library waits for the feature level; the plain requests below would not.
    owner.make_invite(None, None, &[]).await.unwrap();
    let reader = Reader { cluster: &cluster, token: owner.token().unwrap() };

    let bob = json!({"name": "bob", "password": PASSWORD});
    for path in ["/v1/register", "/v1/login"] {
        let told = answer(reader.post(path).json(&bob)).await;
        // It holds a token, and so the library does not serialize it.
        let Signed { user, token, expires, unread } = read(path, &told);
        let signed = json!({"user": user, "token": token, "expires": expires, "unread": unread});
        same(path, &told, &signed);
    }
    let invite = json!({"uses": 2, "channels": ["general"]});
    let invite = reader.post("/v1/admin/invites").bearer_auth(&reader.token).json(&invite);
    read_whole::<Invitation>("a new invitation", invite).await;
    let reset = reader.post("/v1/admin/users/bob/reset").bearer_auth(&reader.token);
    read_whole::<ResetLink>("a link to a new password", reset).await;
    reader.lists::<Invitation>("/v1/admin/invites").await;
    reader.lists::<Audited>("/v1/admin/audit").await;
    reader.lists::<Usage>("/v1/admin/usage").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn answers_about_files_threads_and_searches_mean_the_same() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, None).await.unwrap();
    owner.add_emoji("ship", frames::picture(&cluster, &owner).await).await.unwrap();
    let reader = Reader { cluster: &cluster, token: owner.token().unwrap() };
    reader.lists::<TeamEmoji>("/v1/emoji").await;

    // In base64: a.gif, image/gif, 2 by 3 pixels.
    let about = "filename YS5naWY=,filetype aW1hZ2UvZ2lm,width Mg==,height Mw==";
    let upload = reader.post("/v1/files").bearer_auth(&reader.token);
    let upload = upload.header("Upload-Metadata", about).body("GIF89a");
    let file: Attachment = read_whole("a new file", upload).await;
    assert_eq!((file.width, file.height), (Some(2), Some(3)));

    let general: Target = "#general".parse().unwrap();
    let first = owner.send_files(&said(&general, "harbour"), &[file.id]).await.unwrap();
    owner.react(first.id, "\u{1f44d}", true).await.unwrap();
    owner.pin(first.id, true).await.unwrap();
    let reply = Outgoing { reply_to: Some(first.id), ..said(&general, "@all look") };
    let reply = owner.send(&reply).await.unwrap();
    let began: Message = reader.reads(&format!("/v1/messages/{}", first.id)).await;
    assert_eq!((began.reactions.len(), began.replies, began.pinned), (1, 1, true));
    assert_eq!(began.files, [file]);
    let answered: Message = reader.reads(&format!("/v1/messages/{}", reply.id)).await;
    assert_eq!((answered.reply_to, answered.thread), (Some(first.id), Some(first.seq)));
    reader.lists::<Found>("/v1/search?q=harbour").await;
    reader.reads::<StateHash>(&format!("/v1/cluster/hash?index={}", reply.id)).await;
}

fn said(to: &Target, text: &str) -> Outgoing {
    let (to, text) = (to.clone(), text.to_owned());
    Outgoing { to, text, reply_to: None, after_request: None, request_id: None }
}

struct Reader<'a> {
    cluster: &'a Cluster,
    token: String,
}

impl Reader<'_> {
    async fn reads<T: DeserializeOwned + Serialize>(&self, path: &str) -> T {
        let url = format!("{}{path}", self.cluster.url(1));
        read_whole(path, self.cluster.http().get(url).bearer_auth(&self.token)).await
    }

    /// Reads a list. An empty one would say nothing about its items.
    async fn lists<T: DeserializeOwned + Serialize>(&self, path: &str) {
        let page: Page<T> = self.reads(path).await;
        assert!(!page.items.is_empty(), "{path} lists nothing");
    }

    /// A write under a fresh key, without a token.
    fn post(&self, path: &str) -> RequestBuilder {
        let url = format!("{}{path}", self.cluster.url(1));
        self.cluster.http().post(url).header("Idempotency-Key", Uuid::now_v7().to_string())
    }
}

/// The JSON of an answer that is no refusal.
async fn answer(request: RequestBuilder) -> Value {
    let response = request.send().await.unwrap();
    let (status, url) = (response.status(), response.url().clone());
    let told: Value = response.json().await.unwrap();
    assert!(status.is_success(), "{url}: {status} {told}");
    told
}

/// Asserts that the client library reads all of the answer, and gives what it read.
async fn read_whole<T: DeserializeOwned + Serialize>(place: &str, request: RequestBuilder) -> T {
    let told = answer(request).await;
    same(place, &told, &read_as::<T>(place, &told));
    read(place, &told)
}

/// What the client library makes of an answer.
fn read_as<T: DeserializeOwned + Serialize>(place: &str, told: &Value) -> Value {
    serde_json::to_value(read::<T>(place, told)).unwrap()
}

fn read<T: DeserializeOwned>(place: &str, told: &Value) -> T {
    serde_json::from_value(told.clone())
        .unwrap_or_else(|error| panic!("{place}: the client library cannot read {told}: {error}"))
}

/// What was read is what was told: nothing is missing, nothing is made up.
fn same(place: &str, told: &Value, read: &Value) {
    match (told, read) {
        (Value::Object(told), Value::Object(read)) => {
            for (key, value) in told {
                let place = format!("{place} {key}");
                same(&place, value, read.get(key).unwrap_or_else(|| panic!("{place} is not read")));
            }
            for (key, value) in read {
                let is_nothing = [Value::Null, Value::Bool(false)].contains(value);
                assert!(
                    is_nothing || told.contains_key(key),
                    "{place}: {key} = {value} is made up"
                );
            }
        }
        (Value::Array(told), Value::Array(read)) => {
            assert_eq!(told.len(), read.len(), "{place}");
            for (told, read) in told.iter().zip(read) {
                same(place, told, read);
            }
        }
        // An id is text in one, and may be a number in the other.
        (told, read) => {
            let plain = |value: &Value| value.to_string().trim_matches('"').to_owned();
            assert_eq!(plain(told), plain(read), "{place}");
        }
    }
}
