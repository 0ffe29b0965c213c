//! JSON round trips. The API types are defined twice: strictly in the node and leniently in the client library.
//! These tests parse real responses with the client library, so that the two cannot drift apart.

mod frames;

use axum::{Json, Router, routing::post};
use holdfast_client::{
    AccountEmail, AccountSecurity, ApiToken, Attachment, Audited, Bot, Channel, ClusterStatus,
    CollapsedHistory, CommandReply, Conversation, EmailStatus, Found, History, Hook, Invitation,
    Login, LoginResponse, Me, Mention, Message, Outgoing, Page, PushDevice, RecheckStatus,
    RecoveryCodes, ResetLink, SigningSecret, SlashCommand, StateHash, Target, TeamEmoji,
    TeamSettings, Thread, TotpEnrollment, Usage, UsageDetails, User,
};
use reqwest::RequestBuilder;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use tests::{
    api::Api,
    cluster::{Cluster, PASSWORD, eventually},
    push_service::{self, PushService},
    workload::{cluster_with_channel, outgoing, set_up_channel},
};
use tokio::net::TcpListener;
use uuid::Uuid;

use super::{PROGRAMS, totp_code};

#[tokio::test(flavor = "multi_thread")]
async fn core_responses_round_trip() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let owner = cluster.owner().await;
    owner.create_channel("general", false, Some("talk")).await.unwrap();
    let general: Target = "#general".parse().unwrap();
    let first = owner.send(&outgoing(general.clone(), "one")).await.unwrap();
    owner.send(&outgoing(general.clone(), "two")).await.unwrap();
    owner.delete(first.id).await.unwrap();
    let reader = Reader(cluster.api_as(&owner, 1));
    reader.reads::<Me>("/v1/me").await;
    reader.reads::<Page<Login>>("/v1/me/sessions").await;
    reader.reads::<Page<User>>("/v1/users").await;
    reader.reads::<Page<Channel>>("/v1/channels").await;
    reader.reads::<Channel>("/v1/channels/general").await;
    reader.reads::<Page<User>>("/v1/channels/general/members").await;
    reader.reads::<History>("/v1/channels/general/messages").await;
    reader.reads::<Message>(&format!("/v1/messages/{}", first.id)).await;
    reader.reads::<Page<Conversation>>("/v1/conversations").await;
    reader.reads::<TeamSettings>("/v1/admin/settings").await;
    reader.reads::<ClusterStatus>("/v1/cluster").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn team_responses_round_trip() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    // The client library waits for the feature level; the plain requests below would not.
    owner.create_invite(&holdfast_client::InviteTerms::default()).await.unwrap();
    let reader = Reader(cluster.api_as(&owner, 1));

    let bob = json!({"name": "bob", "password": PASSWORD});
    for path in ["/v1/register", "/v1/login"] {
        let request =
            cluster.api(1).request_with(&format!("POST {path}"), &bob, Some(Uuid::now_v7()));
        let json = answer(request).await;
        // The library does not serialize this type, because it holds a token.
        let LoginResponse { user, token, expires, unread, .. } = read(path, &json);
        let response = json!({"user": user, "token": token, "expires": expires, "unread": unread});
        same(path, &json, &response);
    }
    let invite = json!({"uses": 2, "channels": ["general"]});
    reader.writes::<Invitation>("POST /v1/admin/invites", &invite).await;
    reader.writes::<ResetLink>("POST /v1/admin/users/bob/reset", &Value::Null).await;
    reader.lists::<Invitation>("/v1/admin/invites").await;
    reader.lists::<Audited>("/v1/admin/audit").await;
    reader.lists::<Usage>("/v1/admin/usage").await;
    reader.reads::<UsageDetails>("/v1/admin/usage/details").await;
    reader.reads::<AccountEmail>("/v1/me/email").await;
    reader.reads::<EmailStatus>("/v1/admin/email").await;
    reader.reads::<RecheckStatus>("/v1/admin/sso").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn file_thread_and_search_responses_round_trip() {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    owner.add_emoji("ship", frames::upload_image(&cluster, &owner).await).await.unwrap();
    let reader = Reader(cluster.api_as(&owner, 1));
    reader.lists::<TeamEmoji>("/v1/emoji").await;

    // In base64: a.gif, image/gif, 2 by 3 pixels.
    let about = "filename YS5naWY=,filetype aW1hZ2UvZ2lm,width Mg==,height Mw==";
    let upload = reader.0.request_with("POST /v1/files", &Value::Null, Some(Uuid::now_v7()));
    let upload = upload.header("Upload-Metadata", about).body("GIF89a");
    let file: Attachment = read_whole("a new file", upload).await;
    assert_eq!((file.width, file.height), (Some(2), Some(3)));

    let general: Target = "#general".parse().unwrap();
    let first = owner.send_files(&outgoing(general.clone(), "harbour"), &[file.id]).await.unwrap();
    owner.react(first.id, "\u{1f44d}", true).await.unwrap();
    owner.pin(first.id, true).await.unwrap();
    let reply = Outgoing { reply_to: Some(first.id), ..outgoing(general.clone(), "@all look") };
    let reply = owner.send(&reply).await.unwrap();
    let began: Message = reader.reads(&format!("/v1/messages/{}", first.id)).await;
    assert_eq!((began.reactions.len(), began.replies, began.pinned), (1, 1, true));
    assert_eq!(began.files, [file]);
    let answered: Message = reader.reads(&format!("/v1/messages/{}", reply.id)).await;
    assert_eq!((answered.reply_to, answered.thread), (Some(first.id), Some(first.seq)));
    let bob = cluster.client(&[1]);
    bob.register("bob", PASSWORD, None).await.unwrap();
    bob.join("general").await.unwrap();
    let quiet = Outgoing { reply_to: Some(first.id), ..outgoing(general.clone(), "@owner look") };
    bob.send_thread_only(&quiet, &[]).await.unwrap();
    reader.lists::<Thread>("/v1/threads").await;
    reader.lists::<Mention>("/v1/mentions").await;
    reader.reads::<CollapsedHistory>("/v1/channels/general/messages?collapsed=true").await;
    reader.lists::<Found>("/v1/search?q=harbour").await;
    reader.reads::<StateHash>(&format!("/v1/cluster/hash?index={}", reply.id)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn bot_responses_round_trip() {
    let alert = json!({"attachments": [{
        "pretext": "look", "title": "Disk", "title_link": "https://example.org/", "text": "full",
        "fields": [{"title": "host", "value": "db", "short": true}, {"value": "untitled"}],
        "footer": "monitor", "color": "danger",
    }]});
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let routes = Router::new().route("/", post(Json(alert.clone())));
    tokio::spawn(async { axum::serve(listener, routes).await });
    let cluster = Cluster::start_with(PROGRAMS, 1, "[outbound]\nallow = [\"127.0.0.1\"]").await;
    let owner = set_up_channel(&cluster).await;
    owner.create_bot("ci", Some("Builds")).await.unwrap();
    let reader = Reader(cluster.api_as(&owner, 1));

    let token = json!({"label": "builds", "bot": "ci", "expires_in": 3600});
    reader.writes::<ApiToken>("POST /v1/tokens", &token).await;
    let hook = json!({"channel": "general", "label": "alerts", "bot": "ci"});
    let hook: Hook = reader.writes("POST /v1/hooks", &hook).await;
    let hook_url = hook.url.unwrap();
    owner.post_to_hook(hook_url.expose().rsplit('/').next().unwrap(), alert).await.unwrap();
    let history: History = reader.reads("/v1/channels/general/messages").await;
    assert!(history.items[0].bot && history.items[0].cards[0].fields[0].short, "{history:?}");

    let webhook = json!({"url": url, "on": "all"});
    reader.writes::<SigningSecret>("PUT /v1/bots/ci/webhook", &webhook).await;
    owner.send(&outgoing("#general".parse().unwrap(), "go")).await.unwrap();
    let command = json!({"bot": "ci", "url": url, "description": "Checks"});
    reader.writes::<SigningSecret>("PUT /v1/commands/check", &command).await;
    let run = json!({"to": "#general", "text": "disk"});
    reader.writes::<CommandReply>("POST /v1/commands/check", &run).await;
    reader.lists::<SlashCommand>("/v1/commands").await;
    reader.lists::<ApiToken>("/v1/tokens").await;
    reader.lists::<Hook>("/v1/hooks").await;
    reader.lists::<User>("/v1/users").await;
    reader.lists::<Audited>("/v1/admin/audit").await;
    eventually("the webhook has a result", async || {
        let bots: Page<Bot> = reader.reads("/v1/bots").await;
        bots.items[0].webhook.as_ref().unwrap().last_result.is_some()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn sign_in_and_push_responses_round_trip() {
    let cluster = Cluster::start_with(PROGRAMS, 1, push_service::NODE_CONFIG).await;
    let owner = cluster.owner().await;
    let settings = json!({"push": true, "sso_signup": true, "sso_group": "staff"});
    owner.change_team_settings(settings).await.unwrap();
    let reader = Reader(cluster.api_as(&owner, 1));
    reader.reads::<TeamSettings>("/v1/admin/settings").await;
    reader.lists::<Audited>("/v1/admin/audit").await;

    let subscription = PushService::start().await.subscription("phone");
    reader.writes::<PushDevice>("POST /v1/me/push", &subscription).await;
    assert_eq!(
        reader.reads::<Value>("/v1/me/push").await["items"],
        json!(owner.push_devices().await.unwrap())
    );

    let password = json!({"password": PASSWORD});
    let enrollment: TotpEnrollment = reader.writes("POST /v1/me/totp", &password).await;
    let code = json!({"code": totp_code(enrollment.secret.expose())});
    reader.writes::<RecoveryCodes>("PUT /v1/me/totp", &code).await;
    assert!(reader.reads::<AccountSecurity>("/v1/me/security").await.totp);
}

/// Sends each request once, and round-trips the response.
struct Reader(Api);

impl Reader {
    async fn reads<T: DeserializeOwned + Serialize>(&self, path: &str) -> T {
        read_whole(path, self.0.request(&format!("GET {path}"))).await
    }

    /// Round-trips a list, which must not be empty or its item type would go untested.
    async fn lists<T: DeserializeOwned + Serialize>(&self, path: &str) {
        let page: Page<T> = self.reads(path).await;
        assert!(!page.items.is_empty(), "{path} lists nothing");
    }

    /// Round-trips the response to a write.
    async fn writes<T: DeserializeOwned + Serialize>(&self, line: &str, body: &Value) -> T {
        read_whole(line, self.0.request_with(line, body, Some(Uuid::now_v7()))).await
    }
}

/// Returns the JSON of a successful response.
async fn answer(request: RequestBuilder) -> Value {
    let response = request.send().await.unwrap();
    let (status, url) = (response.status(), response.url().clone());
    let json: Value = response.json().await.unwrap();
    assert!(status.is_success(), "{url}: {status} {json}");
    json
}

/// Asserts that the client library parses the whole response, and returns the result.
async fn read_whole<T: DeserializeOwned + Serialize>(place: &str, request: RequestBuilder) -> T {
    let json = answer(request).await;
    same(place, &json, &read_as::<T>(place, &json));
    read(place, &json)
}

/// Parses a response with the client library and serializes it again.
fn read_as<T: DeserializeOwned + Serialize>(place: &str, json: &Value) -> Value {
    serde_json::to_value(read::<T>(place, json)).unwrap()
}

fn read<T: DeserializeOwned>(place: &str, json: &Value) -> T {
    serde_json::from_value(json.clone())
        .unwrap_or_else(|error| panic!("{place}: the client library cannot read {json}: {error}"))
}

/// Asserts that the round trip neither dropped nor added anything.
fn same(place: &str, json: &Value, read: &Value) {
    match (json, read) {
        (Value::Object(json), Value::Object(read)) => {
            for (key, value) in json {
                let place = format!("{place} {key}");
                same(&place, value, read.get(key).unwrap_or_else(|| panic!("{place} was dropped")));
            }
            for (key, value) in read {
                let is_nothing = [Value::Null, Value::Bool(false)].contains(value);
                assert!(is_nothing || json.contains_key(key), "{place}: {key} = {value} was added");
            }
        }
        (Value::Array(json), Value::Array(read)) => {
            assert_eq!(json.len(), read.len(), "{place}");
            for (json, read) in json.iter().zip(read) {
                same(place, json, read);
            }
        }
        // An id may be a string on one side and a number on the other.
        (json, read) => {
            let plain = |value: &Value| value.to_string().trim_matches('"').to_owned();
            assert_eq!(plain(json), plain(read), "{place}");
        }
    }
}
