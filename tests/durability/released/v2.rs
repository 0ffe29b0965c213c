//! The checks of release 0.2.0.

use engine::config::Config;
use serde_json::{Value, json};
use tests::{api::text, cluster::PASSWORD, golden::Release, uploader::random_bytes};

use super::{Source, Team, v1::GoldenCli};
use crate::PROGRAMS;

const RELEASE: Release = Release(2);
/// Every command of feature levels 2 to 6. Levels 2 and 3 added no commands; level 3 added only configuration
/// entries.
pub(super) const COMMANDS: &[(&str, &str)] = &[
    ("", "FileTick Reset Tick"),
    ("File", "Begin Drop Post SetLimits"),
    ("FileChunk", "At Preview"),
    ("Image", "RemoveEmoji SetEmoji SetAvatar"),
    ("Message", "Pin Post React Save Unread"),
    ("Team", "KeepSession MakeInvite OpenGroup OpenReset RemoveMember RemoveMessage RevokeInvite"),
    ("Team", "SetChannel SetPreference SetProfile SetRole SetModerator Suspend"),
    ("Team::Set", "KeepFor KeepForever"),
];

/// The old `chatctl.toml` must still be enough for `chatctl` to reach the node.
pub(super) fn use_old_cli_config(team: &Team) {
    if team.source == Source::Directory {
        let cli = GoldenCli::new(&team.cluster);
        cli.json("bob", PASSWORD, &["login", "bob"]);
        assert_eq!(cli.json("bob", "", &["pins", "#general"]).len(), 2);
    }
}

/// Writes on top of the old data, restarts the node, and reads old and new data back.
pub(super) async fn write_and_restart(team: &mut Team) {
    let api = &team.api;
    let pins = api.get("bob", "/v1/channels/general/pins").await;
    let root = &pins["items"][0];
    let id = text(&root["id"]);
    let body = json!({"to": "#general", "text": "a later reply for @ann", "reply_to": id});
    let reply = api.post("bob", "/v1/messages", body).await;
    let reaction = format!("/v1/messages/{}/reactions/:ship1:", text(&reply["id"]));
    api.request("ann", &format!("PUT {reaction}"), Value::Null).await;
    let uploader = team.uploader("ann");
    let bytes = random_bytes("a later file", 100_000);
    let file = uploader.send(&bytes).await;
    uploader.post("#project1", "", &[&file]).await;

    team.restart().await;
    let api = &team.api;
    let thread = format!("/v1/channels/general/messages?thread={}", root["seq"]);
    let thread = api.get("ann", &thread).await;
    let last = thread["items"].as_array().unwrap().last().unwrap();
    assert_eq!(last["id"], reply["id"]);
    assert_eq!(last["reactions"], json!({":ship1:": ["ann"]}));
    let uploader = team.uploader("bob");
    assert!(uploader.get(&file).await == bytes, "the new file is complete");
    api.assert_downloads(RELEASE).await;
}

#[test]
fn the_configuration_files_keep_their_values() {
    let cluster = RELEASE.unpack(PROGRAMS);
    let read = |name: &str| Config::read(&cluster.dir().join("configs").join(name)).unwrap();
    assert_eq!(read("public.toml").cluster.public.unwrap().at.host, "chat.example.org");
    assert_eq!(read("example.toml").limits.websockets, 3_072);
}
