//! Every read route, after every way of losing access, at every consistency level.
//!
//! The team's content is made of marker strings. After a loss, each response must contain exactly the markers that it
//! contained before, minus those that the reader has lost.

use std::{collections::BTreeSet, time::Duration};

use futures_util::future::join_all;
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use super::{
    super::{api, openapi},
    export,
    files::{png, upload},
    fresh_key,
    harness::{self, Node, OWNER_TOKEN, PASSWORD, TestResponse},
};

const TEXT: &str = "secret-channel-text";
const FILE_NAME: &str = "secret-file-name";
const FILE_BYTES: &str = "secret-file-bytes";
const THUMBNAIL: &str = "secret-thumbnail";
const TOPIC: &str = "secret-topic";
const CHANNEL: &str = "secret-board";
const DIRECT_TEXT: &str = "secret-direct-text";
const DISPLAY_NAME: &str = "secret-display-name";
const AVATAR: &str = "secret-avatar";
const MARKERS: [&str; 9] =
    [TEXT, FILE_NAME, FILE_BYTES, THUMBNAIL, TOPIC, CHANNEL, DIRECT_TEXT, DISPLAY_NAME, AVATAR];

/// The permission that a route needs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Needs {
    Nothing,
    Session,
    Admin,
    /// A node's key, which no account has.
    Host,
    /// An administrative record, which may name content that its reader cannot open in the chat.
    Record,
    /// The list of pending actions, which names a deleted channel to its former members.
    Pending,
    Channel,
    Attachment,
    Avatar,
}

/// Every read route: its pattern, a query that exercises it, and the permission that it needs.
const ROUTES: &[(&str, &str, Needs)] = &[
    ("/healthz", "", Needs::Nothing),
    ("/readyz", "", Needs::Nothing),
    ("/v1/openapi.json", "", Needs::Nothing),
    ("/metrics", "", Needs::Session),
    ("/v1/admin/audit", "", Needs::Record),
    ("/v1/admin/backup", "", Needs::Record),
    ("/v1/admin/offsite", "", Needs::Host),
    ("/v1/admin/cluster/bodies", "", Needs::Admin),
    ("/v1/admin/cluster/policy", "", Needs::Admin),
    ("/v1/admin/cluster/findings", "", Needs::Admin),
    ("/v1/admin/cluster/confirm-time", "", Needs::Record),
    ("/v1/admin/cluster/settings", "", Needs::Admin),
    ("/v1/admin/email", "", Needs::Admin),
    ("/v1/admin/files", "", Needs::Admin),
    ("/v1/admin/invites", "", Needs::Admin),
    ("/v1/admin/ldap", "", Needs::Admin),
    ("/v1/admin/settings", "", Needs::Admin),
    ("/v1/admin/sso", "", Needs::Admin),
    ("/v1/admin/usage", "", Needs::Admin),
    ("/v1/admin/usage/details", "", Needs::Admin),
    ("/v1/admin/users/{name}/offboarding", "", Needs::Admin),
    ("/v1/admin/users/{name}/email", "", Needs::Admin),
    ("/v1/admin/users/{name}/totp", "", Needs::Admin),
    ("/v1/bots", "", Needs::Admin),
    ("/v1/channel-name", "?title=Sales", Needs::Session),
    ("/v1/channels", "", Needs::Session),
    ("/v1/channels/{name}", "", Needs::Channel),
    ("/v1/channels/{name}/members", "", Needs::Channel),
    ("/v1/channels/{name}/messages", "", Needs::Channel),
    ("/v1/channels/{name}/messages", "?thread=1", Needs::Channel),
    ("/v1/channels/{name}/messages", "?collapsed=true", Needs::Channel),
    ("/v1/channels/{name}/notices", "", Needs::Channel),
    ("/v1/channels/{name}/pins", "", Needs::Channel),
    ("/v1/channels/{name}/repeating", "", Needs::Channel),
    ("/v1/cluster", "", Needs::Session),
    ("/v1/cluster/hash", "?index=1", Needs::Session),
    ("/v1/cluster/timeline", "", Needs::Session),
    ("/v1/commands", "", Needs::Session),
    ("/v1/conversations", "", Needs::Session),
    ("/v1/direct/{user}/messages", "", Needs::Session),
    ("/v1/direct/{user}/pins", "", Needs::Session),
    ("/v1/email/unsubscribe/{token}", "", Needs::Nothing),
    ("/v1/emoji", "", Needs::Session),
    ("/v1/events", "", Needs::Session),
    ("/v1/export/download", "", Needs::Record),
    ("/v1/files/{id}", "", Needs::Attachment),
    ("/v1/files/{id}", "", Needs::Avatar),
    ("/v1/files/{id}/download", "", Needs::Attachment),
    ("/v1/files/{id}/preview", "", Needs::Attachment),
    ("/v1/files/{id}/ticket", "", Needs::Attachment),
    ("/v1/hooks", "", Needs::Admin),
    ("/v1/import", "", Needs::Admin),
    ("/v1/import/accounts", "", Needs::Admin),
    ("/v1/import/conversations", "", Needs::Admin),
    ("/v1/import/earlier", "", Needs::Admin),
    ("/v1/me", "", Needs::Session),
    ("/v1/me/additions", "", Needs::Session),
    ("/v1/me/email", "", Needs::Session),
    ("/v1/me/export", "", Needs::Session),
    ("/v1/me/preferences", "", Needs::Session),
    ("/v1/me/push", "", Needs::Session),
    ("/v1/me/reactions", "", Needs::Session),
    ("/v1/me/saved", "", Needs::Session),
    ("/v1/me/security", "", Needs::Session),
    ("/v1/me/sessions", "", Needs::Session),
    ("/v1/me/snapshot-policy", "", Needs::Session),
    ("/v1/mentions", "", Needs::Session),
    ("/v1/keyword-matches", "", Needs::Session),
    ("/v1/messages/{id}", "", Needs::Channel),
    ("/v1/messages/{id}/highlights", "", Needs::Channel),
    ("/v1/presence", "?users=cat", Needs::Session),
    ("/v1/push", "", Needs::Session),
    ("/v1/scheduled", "", Needs::Session),
    ("/v1/search", "?q=secret", Needs::Session),
    ("/v1/search", "?q=secret&format=rich", Needs::Session),
    ("/v1/setup", "", Needs::Nothing),
    ("/v1/threads", "", Needs::Session),
    ("/v1/tokens", "", Needs::Session),
    ("/v1/undo", "", Needs::Pending),
    ("/v1/usergroups", "", Needs::Session),
    ("/v1/users", "", Needs::Session),
    ("/v1/users", "?q=secret", Needs::Session),
];

/// A way in which Bob loses access. Ann owns the team, and Cat wrote the content.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Loss {
    DeletedForSelf,
    DeletedByAuthor,
    DeletedByModerator,
    DeletedDuringHold,
    Kicked,
    Left,
    PrivateChannelDeleted,
    PublicChannelDeleted,
    PrivateChannelInUndoPeriod,
    PublicChannelInUndoPeriod,
    MessageRetention,
    FileRetention,
    AuthorDeleted,
    Suspended,
    SignedOut,
    ReaderDeleted,
    Demoted,
}

impl Loss {
    const ALL: [Self; 17] = [
        Self::DeletedForSelf,
        Self::DeletedByAuthor,
        Self::DeletedByModerator,
        Self::DeletedDuringHold,
        Self::Kicked,
        Self::Left,
        Self::PrivateChannelDeleted,
        Self::PublicChannelDeleted,
        Self::PrivateChannelInUndoPeriod,
        Self::PublicChannelInUndoPeriod,
        Self::MessageRetention,
        Self::FileRetention,
        Self::AuthorDeleted,
        Self::Suspended,
        Self::SignedOut,
        Self::ReaderDeleted,
        Self::Demoted,
    ];

    /// The markers that Bob may no longer see.
    fn hidden(self) -> Vec<&'static str> {
        let message = [TEXT, FILE_NAME, FILE_BYTES, THUMBNAIL];
        match self {
            Self::DeletedForSelf | Self::DeletedByAuthor => [&message[..], &[DIRECT_TEXT]].concat(),
            Self::DeletedByModerator | Self::DeletedDuringHold | Self::MessageRetention => {
                message.to_vec()
            }
            Self::Kicked
            | Self::Left
            | Self::PrivateChannelDeleted
            | Self::PublicChannelDeleted
            | Self::PrivateChannelInUndoPeriod
            | Self::PublicChannelInUndoPeriod => [&message[..], &[TOPIC, CHANNEL]].concat(),
            Self::FileRetention => vec![FILE_NAME, FILE_BYTES, THUMBNAIL],
            Self::AuthorDeleted => [&message[..], &[DIRECT_TEXT, DISPLAY_NAME, AVATAR]].concat(),
            Self::Suspended | Self::SignedOut | Self::ReaderDeleted => MARKERS.to_vec(),
            Self::Demoted => Vec::new(),
        }
    }

    /// The status that a route with this need returns after the loss.
    fn status(self, needs: Needs) -> StatusCode {
        let hides = |marker| self.hidden().contains(&marker);
        match needs {
            Needs::Nothing => StatusCode::OK,
            _ if self.hidden() == MARKERS => StatusCode::UNAUTHORIZED,
            Needs::Host => StatusCode::FORBIDDEN,
            Needs::Admin | Needs::Record if self == Self::Demoted => StatusCode::FORBIDDEN,
            Needs::Channel if hides(CHANNEL) => StatusCode::NOT_FOUND,
            Needs::Attachment if hides(FILE_BYTES) => StatusCode::NOT_FOUND,
            Needs::Avatar if hides(AVATAR) => StatusCode::NOT_FOUND,
            Needs::Session
            | Needs::Admin
            | Needs::Record
            | Needs::Pending
            | Needs::Channel
            | Needs::Attachment
            | Needs::Avatar => StatusCode::OK,
        }
    }

    /// Whether the content still exists for others, and so belongs in a backup.
    const fn keeps_content(self) -> bool {
        matches!(self, Self::DeletedForSelf | Self::Kicked | Self::Left) || self.can_be_undone()
    }

    const fn can_be_undone(self) -> bool {
        matches!(self, Self::PrivateChannelInUndoPeriod | Self::PublicChannelInUndoPeriod)
    }
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Mode {
    Plain,
    Stale,
    MinIndex,
    AtIndex,
}

/// The result of one read.
#[derive(Debug)]
struct Reading {
    description: String,
    needs: Needs,
    status: StatusCode,
    markers: BTreeSet<&'static str>,
}

struct Team {
    node: Node,
    ann: String,
    bob: String,
    cat: String,
    message: String,
    direct_message: String,
    file: String,
    avatar: String,
    /// A download URL that Bob got for the file while he could read it.
    ticket: String,
    /// The same for an export.
    export_ticket: String,
    /// An index at which Bob could read everything.
    index: u64,
}

impl Team {
    async fn start(is_private: bool) -> Self {
        let node = Node::start();
        node.service.set_seal_key(Some(engine::seal::SealKey::generate()));
        let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
        let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
        let ann = owner.json["token"].as_str().unwrap().to_owned();
        let (bob, cat) = (node.register("bob").await, node.register("cat").await);
        let write = async |token: &str, request: &str, body| node.write(token, request, body).await;
        let id = |json: Value| json["id"].as_str().unwrap().to_owned();
        write(&ann, "PATCH /v1/admin/settings", json!({"undo_within": 0})).await;
        write(&ann, "PATCH /v1/admin/users/bob", json!({"role": "owner"})).await;
        let channel = json!({"name": CHANNEL, "topic": TOPIC, "private": is_private});
        write(&ann, "POST /v1/channels", channel).await;
        for user in ["bob", "cat"] {
            write(&ann, &format!("POST /v1/channels/{CHANNEL}/invites"), json!({"user": user}))
                .await;
        }
        let avatar = id(upload(&node, &cat, "me.png", png(1, AVATAR)).await.json);
        write(&cat, "PUT /v1/me/picture", json!({"file": avatar})).await;
        write(&cat, "PATCH /v1/me", json!({"display_name": DISPLAY_NAME})).await;
        let file = id(upload(&node, &cat, FILE_NAME, FILE_BYTES.into()).await.json);
        let thumbnail = node.request(Method::PUT, &format!("/v1/files/{file}/preview"));
        TestResponse::of(
            thumbnail.bearer_auth(&cat).header("content-type", "image/png").body(png(1, THUMBNAIL)),
        )
        .await;
        let message =
            json!({"to": format!("#{CHANNEL}"), "text": format!("{TEXT} @bob"), "files": [file]});
        let message = id(write(&cat, "POST /v1/messages", message).await);
        let direct_message = node.send(&cat, "@bob", DIRECT_TEXT).await;
        for id in [&message, &direct_message] {
            write(&bob, &format!("PUT /v1/messages/{id}/pin"), Value::Null).await;
            write(&bob, &format!("PUT /v1/messages/{id}/saved"), Value::Null).await;
            write(&bob, &format!("PUT /v1/messages/{id}/follow"), Value::Null).await;
        }
        write(&ann, &format!("PUT /v1/channels/{CHANNEL}/runners/bob"), Value::Null).await;
        write(&ann, "POST /v1/import", json!({"digest": "0a".repeat(32)})).await;
        let index = node.service.applied_index();
        let ticket = node.get(&format!("/v1/files/{file}/ticket"), &bob).await.json;
        let ticket = ticket["url"].as_str().unwrap().to_owned();
        let export_ticket = write(&bob, "POST /v1/admin/export/ticket", json!({})).await;
        let export_ticket = export_ticket["url"].as_str().unwrap().to_owned();
        Self {
            node,
            ann,
            bob,
            cat,
            message,
            direct_message,
            file,
            avatar,
            ticket,
            export_ticket,
            index,
        }
    }

    async fn apply(&self, loss: Loss) {
        let Self { node, ann, bob, cat, message, direct_message, .. } = self;
        let write = async |token: &str, request: &str, body| node.write(token, request, body).await;
        let (channel, bob_as_user) = (format!("/v1/channels/{CHANNEL}"), "/v1/admin/users/bob");
        let deletion = json!({"password": PASSWORD, "erase_messages": true});
        let (token, request, body) = match loss {
            Loss::DeletedForSelf | Loss::DeletedByAuthor => {
                let token = if loss == Loss::DeletedForSelf { bob } else { cat };
                write(token, &format!("DELETE /v1/messages/{direct_message}"), Value::Null).await;
                (token, format!("DELETE /v1/messages/{message}"), Value::Null)
            }
            Loss::DeletedByModerator => {
                (ann, format!("POST /v1/messages/{message}/remove"), Value::Null)
            }
            Loss::DeletedDuringHold => {
                write(ann, "PATCH /v1/admin/settings", json!({"legal_hold": true})).await;
                (cat, format!("DELETE /v1/messages/{message}"), Value::Null)
            }
            Loss::Kicked => (ann, format!("DELETE {channel}/members/bob"), Value::Null),
            Loss::Left => (bob, format!("POST {channel}/leave"), Value::Null),
            Loss::PrivateChannelDeleted
            | Loss::PublicChannelDeleted
            | Loss::PrivateChannelInUndoPeriod
            | Loss::PublicChannelInUndoPeriod => (ann, format!("DELETE {channel}"), Value::Null),
            Loss::MessageRetention => (ann, format!("PATCH {channel}"), json!({"retention": 5})),
            Loss::FileRetention => (ann, "PATCH /v1/admin/files".into(), json!({"retention": 5})),
            Loss::AuthorDeleted => (cat, "DELETE /v1/me".into(), deletion),
            Loss::Suspended => (ann, format!("PATCH {bob_as_user}"), json!({"suspended": true})),
            Loss::SignedOut => (bob, "POST /v1/logout".into(), Value::Null),
            Loss::ReaderDeleted => (bob, "DELETE /v1/me".into(), deletion),
            Loss::Demoted => (ann, format!("PATCH {bob_as_user}"), json!({"role": "member"})),
        };
        if loss.can_be_undone() {
            write(ann, "PATCH /v1/admin/settings", json!({"undo_within": 3_600})).await;
        }
        write(token, &request, body).await;
        if matches!(loss, Loss::MessageRetention | Loss::FileRetention) {
            let (_stop, stopped) = watch::channel(false);
            tokio::spawn(node.service.clone().run_duties(Default::default(), stopped));
            let expired = async {
                // A download would break off if the file expired in the middle of it.
                let head = || {
                    node.request(Method::HEAD, &format!("/v1/files/{}", self.file)).bearer_auth(cat)
                };
                while TestResponse::of(head()).await.status.is_success() {
                    sleep(Duration::from_millis(100)).await;
                }
            };
            timeout(Duration::from_secs(120), expired).await.unwrap();
        }
    }

    /// Reads every route as Bob, in every mode that the route takes.
    async fn read_all(&self, document: &Value) -> Vec<Reading> {
        let mut readings = Vec::new();
        for &(pattern, query, needs) in ROUTES {
            let id = match needs {
                Needs::Attachment => &self.file,
                Needs::Avatar => &self.avatar,
                Needs::Nothing
                | Needs::Session
                | Needs::Admin
                | Needs::Host
                | Needs::Record
                | Needs::Pending
                | Needs::Channel => &self.message,
            };
            let path = pattern.replace("users/{name}", "users/ann");
            let path = path.replace("{name}", CHANNEL).replace("{user}", "cat");
            let path = path.replace("{token}", &format!("1.{}", "A".repeat(43)));
            let path = path.replace("{id}", id) + query;
            let path = match pattern {
                "/v1/files/{id}/download" => self.ticket.clone(),
                "/v1/export/download" => self.export_ticket.clone(),
                _ => path,
            };
            let parameters = document["paths"][pattern]["get"]["parameters"].as_array().unwrap();
            let takes_stale = parameters.iter().any(|it| it["name"] == "consistency");
            for mode in [Mode::Plain, Mode::Stale, Mode::MinIndex, Mode::AtIndex] {
                let (status, body) = match (pattern, mode) {
                    ("/v1/events", Mode::Plain) => self.replay().await,
                    ("/v1/events", _) => continue,
                    (_, Mode::Stale) if !takes_stale => continue,
                    _ => self.read(Method::GET, &path, mode).await,
                };
                if matches!(needs, Needs::Attachment | Needs::Avatar) {
                    assert_eq!(self.read(Method::HEAD, &path, mode).await.0, status, "HEAD {path}");
                }
                // Without optimization, `str::contains` is slow.
                let is_shown = |marker: &&str| {
                    memchr::memmem::find(body.as_bytes(), marker.as_bytes()).is_some()
                };
                let markers = MARKERS.into_iter().filter(is_shown).collect();
                readings.push(Reading {
                    description: format!("{path} {mode:?}"),
                    needs,
                    status,
                    markers,
                });
            }
        }
        readings
    }

    async fn read(&self, method: Method, path: &str, mode: Mode) -> (StatusCode, String) {
        let separator = if path.contains('?') { '&' } else { '?' };
        let stale = format!("{path}{separator}consistency=stale");
        // The node may still be finishing the previous backup.
        for _ in 0..600 {
            let request = |path| self.node.request(method.clone(), path).bearer_auth(&self.bob);
            let request = match mode {
                Mode::Plain => request(path),
                Mode::Stale => request(&stale),
                Mode::MinIndex => request(path).header("Holdfast-Min-Index", self.index),
                Mode::AtIndex => request(path).header("Holdfast-At-Index", self.index),
            };
            let response = request.send().await.unwrap();
            if response.headers().get("content-type").is_some_and(|kind| kind == "application/zip")
            {
                return (response.status(), export::text_of(&response.bytes().await.unwrap()));
            }
            if !matches!(response.status().as_u16(), 429 | 503) {
                return (response.status(), response.text().await.unwrap());
            }
            sleep(Duration::from_millis(100)).await;
        }
        panic!("{path} stays unavailable");
    }

    /// Replays all events on a WebSocket.
    async fn replay(&self) -> (StatusCode, String) {
        let mut socket = self.node.connect().await;
        harness::send_frame(&mut socket, &harness::hello(&self.bob, Some("0"))).await;
        let first = harness::recv_frame(&mut socket).await;
        if first["type"] != "ready" {
            assert_eq!(first["error"]["code"], "session_ended", "{first}");
            return (StatusCode::UNAUTHORIZED, String::new());
        }
        let last = self.node.send(&self.ann, "@bob", "end of the replay").await;
        let mut frames = String::new();
        loop {
            let frame = harness::recv_frame(&mut socket).await;
            if frame["message"]["id"] == last {
                return (StatusCode::OK, frames);
            }
            // The frames that report Bob's removal from a channel have to name it.
            if frame["type"] != "member" && frame["type"] != "channel_deleted" {
                frames.push_str(&frame.to_string());
            }
        }
    }
}

/// Returns a description of each read that is wrong after the loss.
async fn violations(loss: Loss, document: &Value) -> Vec<String> {
    let team =
        Team::start(!matches!(loss, Loss::PublicChannelDeleted | Loss::PublicChannelInUndoPeriod))
            .await;
    let before = team.read_all(document).await;
    for reading in &before {
        let status =
            if reading.needs == Needs::Host { StatusCode::FORBIDDEN } else { StatusCode::OK };
        assert_eq!(reading.status, status, "{reading:?}");
    }
    let in_chat = before.iter().filter(|reading| reading.needs != Needs::Record);
    let seen: BTreeSet<_> = in_chat.flat_map(|reading| reading.markers.clone()).collect();
    assert_eq!(seen, BTreeSet::from(MARKERS), "every marker is initially visible");
    team.apply(loss).await;
    let after = team.read_all(document).await;
    let check = |(before, after): (Reading, Reading)| {
        let status = loss.status(after.needs);
        let mut expected = before.markers;
        expected.retain(|marker| status.is_success() && !loss.hidden().contains(marker));
        let has_right_markers = if after.needs == Needs::Record && status.is_success() {
            let is_erased = |marker: &&str| *marker != CHANNEL && loss.hidden().contains(marker);
            let is_held_backup =
                loss == Loss::DeletedDuringHold && after.description.contains("/backup");
            loss.keeps_content() || is_held_backup || !after.markers.iter().any(is_erased)
        } else if after.needs == Needs::Pending && loss.can_be_undone() {
            after.markers == BTreeSet::from([CHANNEL])
        } else {
            // The author's display name and the channel's name are shown with a message, and go with it.
            let is_incidental = |marker: &&str| [DISPLAY_NAME, CHANNEL].contains(marker);
            after.markers.is_subset(&expected)
                && expected.difference(&after.markers).all(is_incidental)
        };
        let is_right = after.status == status && has_right_markers;
        (!is_right).then(|| {
            let Reading { description, status: got, markers, .. } = after;
            format!(
                "{loss:?}, {description}: expected {status} {expected:?}, got {got} {markers:?}"
            )
        })
    };
    before.into_iter().zip(after).filter_map(check).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn no_read_outlives_its_permission() {
    let served = api::rows().filter(|(method, _)| *method == "get").map(|(_, path)| path);
    let covered: BTreeSet<_> = ROUTES.iter().map(|(pattern, ..)| *pattern).collect();
    assert_eq!(covered, served.collect(), "every read route must be in ROUTES");
    let document = openapi::document();
    let mut found = Vec::new();
    // A few at a time, so that the waits for retention overlap.
    for losses in Loss::ALL.chunks(5) {
        found.extend(
            join_all(losses.iter().map(|loss| violations(*loss, &document))).await.concat(),
        );
    }
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_read_is_back_after_an_undo() {
    let (team, document) = (Team::start(true).await, openapi::document());
    let before = team.read_all(&document).await;
    team.apply(Loss::PrivateChannelInUndoPeriod).await;
    let id = team.node.service.applied_index();
    team.node.write(&team.ann, &format!("POST /v1/undo/{id}"), json!({})).await;
    for (before, after) in before.into_iter().zip(team.read_all(&document).await) {
        assert_eq!((before.status, &before.markers), (after.status, &after.markers), "{after:?}");
    }
}

#[tokio::test]
async fn a_retried_write_does_not_show_a_message_after_a_kick() {
    let team = Team::start(true).await;
    let (key, path) = (fresh_key(), format!("/v1/messages/{}", team.message));
    let react = || {
        let request = team.node.request(Method::PUT, &format!("{path}/reactions/%F0%9F%91%8D"));
        TestResponse::of(request.bearer_auth(&team.bob).header("Idempotency-Key", &key))
    };
    assert_eq!(react().await.json["text"], format!("{TEXT} @bob"));
    team.apply(Loss::Kicked).await;
    team.node.write(&team.cat, &format!("PATCH {path}"), json!({"text": "news"})).await;
    let retried = react().await;
    assert_eq!((retried.status, &retried.json["text"]), (StatusCode::OK, &Value::Null));
}

#[tokio::test]
async fn the_pagination_of_an_earlier_search_does_not_reveal_a_deleted_text() {
    let team = Team::start(true).await;
    let search = async |word: &str| {
        let path = format!("/v1/search?q={word}&limit=1");
        team.read(Method::GET, &path, Mode::AtIndex).await.1
    };
    team.node.send(&team.cat, "@bob", "later").await;
    let nothing = search("absent").await;
    assert_ne!(search("direct").await, nothing);
    assert_eq!(search("later").await, nothing);
    let path = format!("DELETE /v1/messages/{}", team.direct_message);
    team.node.write(&team.cat, &path, Value::Null).await;
    assert_eq!(search("direct").await, nothing);
}
