//! Golden data of release 0.4.0 (`tests/golden/v4-node`): its data directory, backup and configuration files open
//! without loss, also under a hold of the feature level.

use std::fs;

use chat::limits::{LEVEL_14, NEWEST_LEVEL};
use engine::{backup::contents::Contents, config::Config};
use serde_json::{Value, json};
use tests::{
    cluster::Cluster,
    golden::{Api, Release},
};

use super::{await_level, command_names, read_log};
use crate::PROGRAMS;

const RELEASE: Release = Release(4);

/// Every command of feature level 14.
const COMMANDS: [(&str, &str); 8] = [
    ("Bot", "PostWithByline"),
    ("Due", "Message Reminder"),
    ("Message", "MarkAsOf"),
    ("Schedule", "Create Update Cancel"),
    ("Step", "Account Conversation Message"),
    ("System", "HoldOverdue"),
    ("Team", "DropSecrets CreateTitledChannel SetTitledChannel SetAnnouncement Pause SetKeywords"),
    ("UserGroup", "Create SetMembers SetBot Delete"),
];

/// Uses a user group, and reads the result back after a restart.
async fn continue_and_restart(cluster: &mut Cluster, api: &Api) {
    await_level(api, NEWEST_LEVEL).await;
    api.post("ann", "/v1/messages", json!({"to": "#news1", "text": "again @oncall1"})).await;
    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.spawn_all().await;
    let api = Api::log_in(cluster).await;
    let mentions = api.get("bob", "/v1/mentions").await;
    assert!(mentions.to_string().contains("again @oncall1"), "{mentions}");
    api.assert_downloads(RELEASE).await;
}

/// The one pending message is left out, because its state depends on the date.
async fn assert_all_data(api: &Api) {
    api.assert_all_data(RELEASE).await;
    let recorded = RELEASE.json_lines("expiring.jsonl").remove(1)["body"].take();
    let ended = |page: &Value| -> Vec<Value> {
        let items = page["items"].as_array().unwrap().iter();
        items.filter(|item| item["text"] != "still pending").cloned().collect()
    };
    assert_eq!(ended(&api.get("bob", "/v1/scheduled").await), ended(&recorded));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_directory_opens_intact_stays_held_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let mut cluster = RELEASE.unpack(PROGRAMS);
    assert_eq!(read_log(&cluster, LEVEL_14).0, command_names(&COMMANDS));
    Config::read(&cluster.dir().join("example.toml")).unwrap();

    fs::write(cluster.node_dir(1).join("data/HOLD_LEVEL"), "").unwrap();
    cluster.spawn_all().await;
    let state = RELEASE.json_lines("state.json").remove(0);
    let api = Api::log_in(&cluster).await;
    let hash = api.get("ann", &format!("/v1/cluster/hash?index={}", state["index"])).await;
    assert_eq!(hash["hash"], state["hash"], "the same entries produce the same state");
    assert_all_data(&api).await;
    await_level(&api, LEVEL_14).await;

    api.request("ann", reqwest::Method::POST, "/v1/admin/cluster/release-level", Value::Null).await;
    continue_and_restart(&mut cluster, &api).await;
    super::assert_clean_log(&cluster);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_restores_completely_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let original = RELEASE.unpack(PROGRAMS);
    let key = original.node_dir(1).join("seal.key");
    let mut cluster = Cluster::restore_sealed(PROGRAMS, 1, &RELEASE.file("team.backup"), &key);
    cluster.spawn_all().await;
    let api = Api::log_in(&cluster).await;
    assert_all_data(&api).await;
    continue_and_restart(&mut cluster, &api).await;
}

#[test]
fn each_backup_shows_the_level_of_its_release() {
    let level = |number| Contents::of(&Release(number).file("team.backup")).unwrap().level;
    assert_eq!([1, 2, 3, 4, 5].map(level), [1, 6, 13, 14, 15]);
}
