//! Golden data of release 0.2.0 (`tests/golden/v2-node`): its data directory, backup and configuration files
//! open without loss, and the cluster continues from them.

use engine::config::Config;
use reqwest::Method;
use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    golden::{Api, Release, text},
    uploader::{Uploader, random_bytes},
};

use super::{GoldenCli, assert_clean_log, read_log};
use crate::PROGRAMS;

const RELEASE: Release = Release(2);
/// Every command of feature levels 2 to 6. Levels 2 and 3 added no commands; level 3 added only configuration
/// entries.
const COMMANDS: [&str; 32] = [
    "Image::RemoveEmoji",
    "Image::SetEmoji",
    "Image::SetAvatar",
    "File::Begin",
    "File::Drop",
    "File::Post",
    "File::SetLimits",
    "FileTick",
    "FileChunk::At",
    "FileChunk::Preview",
    "Reset",
    "Message::Pin",
    "Message::Post",
    "Message::React",
    "Message::Save",
    "Message::Unread",
    "Team::KeepSession",
    "Team::MakeInvite",
    "Team::OpenGroup",
    "Team::OpenReset",
    "Team::RemoveMember",
    "Team::RemoveMessage",
    "Team::RevokeInvite",
    "Team::Set::KeepFor",
    "Team::Set::KeepForever",
    "Team::SetChannel",
    "Team::SetPreference",
    "Team::SetProfile",
    "Team::SetRole",
    "Team::SetModerator",
    "Team::Suspend",
    "Tick",
];

/// Writes on top of the old data, restarts the node, and reads old and new data back.
async fn continue_and_restart(cluster: &mut Cluster, api: &Api) {
    let pins = api.get("bob", "/v1/channels/general/pins").await;
    let root = &pins["items"][0];
    let id = text(&root["id"]);
    let body = json!({"to": "#general", "text": "a later reply for @ann", "reply_to": id});
    let reply = api.post("bob", "/v1/messages", body).await;
    let reaction = format!("/v1/messages/{}/reactions/:ship1:", text(&reply["id"]));
    api.request("ann", Method::PUT, &reaction, Value::Null).await;
    let uploader = Uploader::new(cluster, &[1], &api.tokens["ann"]);
    let bytes = random_bytes("a later file", 100_000);
    let file = uploader.send(&bytes).await;
    uploader.post("#project1", "", &[&file]).await;

    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.spawn_all().await;
    let (tokens, mut api) = (api.tokens.clone(), Api::new(cluster));
    api.tokens = tokens;
    let thread = format!("/v1/channels/general/messages?thread={}", root["seq"]);
    let thread = api.get("ann", &thread).await;
    let last = thread["items"].as_array().unwrap().last().unwrap();
    assert_eq!(last["id"], reply["id"]);
    assert_eq!(last["reactions"], json!({":ship1:": ["ann"]}));
    let uploader = Uploader::new(cluster, &[1], &api.tokens["bob"]);
    assert!(uploader.get(&file).await == bytes, "the new file is complete");
    api.assert_downloads(RELEASE).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_directory_opens_intact_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let mut cluster = RELEASE.unpack(PROGRAMS);
    let (commands, configs) = read_log(&cluster, 2);
    assert_eq!(commands, COMMANDS.map(str::to_owned).into());
    assert!(configs > 10, "the voter set shrank and grew");

    cluster.spawn_all().await;
    let state = RELEASE.json_lines("state.json").remove(0);
    let api = Api::log_in(&cluster).await;
    let hash = api.get("ann", &format!("/v1/cluster/hash?index={}", state["index"])).await;
    assert_eq!(hash["hash"], state["hash"], "the same entries produce the same state");
    let client = cluster.client_with(&[1], Some(api.tokens["ann"].clone()));
    eventually("the feature level is the newest", async || {
        client.cluster().await.unwrap().level == Some(chat::limits::NEWEST_LEVEL)
    })
    .await;
    api.assert_all_data(RELEASE).await;

    // The old `chatctl.toml` must still be enough for `chatctl` to reach the node.
    let cli = GoldenCli { cluster: &cluster, home: cluster.dir().join("home") };
    cli.json("bob", PASSWORD, &["login", "bob"]);
    assert_eq!(cli.json("bob", "", &["pins", "#general"]).len(), 2);

    continue_and_restart(&mut cluster, &api).await;
    assert_clean_log(&cluster);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_restores_completely_and_continues() {
    let mut cluster = Cluster::restore(PROGRAMS, 1, &RELEASE.file("team.backup"));
    cluster.spawn_all().await;
    let api = Api::log_in(&cluster).await;
    api.assert_all_data(RELEASE).await;
    continue_and_restart(&mut cluster, &api).await;
}

#[test]
fn the_configuration_files_load() {
    let cluster = RELEASE.unpack(PROGRAMS);
    let read = |name: &str| Config::read(&cluster.dir().join("configs").join(name)).unwrap();
    assert_eq!(read("public.toml").cluster.public.unwrap().at.host, "chat.example.org");
    assert_eq!(read("example.toml").limits.websockets, 3_072);
}
