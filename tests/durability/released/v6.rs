//! Golden data of release 0.6.0 (`tests/golden/v6-node`): its data directory, backups and configuration files open
//! without loss.

use chat::limits::{LEVEL_16, NEWEST_LEVEL};
use engine::config::Config;
use serde_json::{Value, json};
use tests::{
    cluster::Cluster,
    golden::{Api, Release, text},
    operator_cli::Cli,
};

use super::{
    assert_clean_log, assert_hash, await_level, backups, command_names, read_log, restore,
    start_held, texts,
};
use crate::PROGRAMS;

const RELEASE: Release = Release(6);

/// Every command of feature level 16.
const COMMANDS: [(&str, &str); 5] = [
    ("Message", "PostWithBlocks EditWithBlocks"),
    ("Preview", "BeginImage Fetched"),
    ("System", "UncertainTime LastCheck MailFailure"),
    ("Team", "RemoveFromHiddenChannel SetCallUrl SetAbout RemovePreviews"),
    ("Team::Set", "LinkPreviews"),
];

/// Raises the level, reads everything back after a restart, and undoes the deletion of `#pending`.
async fn continue_and_restart(cluster: &mut Cluster, api: &Api) {
    let cli = Cli::logged_in(cluster, "ann");
    cli.expect(0, &["cluster", "release-level"]);
    await_level(api, NEWEST_LEVEL).await;
    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.spawn_all().await;
    let mut api = Api::log_in(cluster).await;
    api.assert_all_data(RELEASE).await;
    assert_eq!(api.get("bob", "/v1/me").await["call_url"], "https://meet2.chat.test/{room}");

    let token = api.post("ann", "/v1/tokens", json!({"bot": "deploy2", "label": "new"})).await;
    api.tokens.insert("bot", text(&token["token"]).to_owned());
    let page =
        api.post("bot", "/slack/api/conversations.history", json!({"channel": "general"})).await;
    let blocks = page["messages"].as_array().unwrap().iter().map(|it| it["blocks"].clone());
    assert_eq!(blocks.collect::<Vec<Value>>(), RELEASE.json_lines("blocks.jsonl"));

    let pending = &RELEASE.json_lines("expiring.jsonl")[0]["body"]["items"][1];
    cli.expect(0, &["admin", "undo", text(&pending["id"])]);
    assert_eq!(texts(&api, "pending").await, ["the plan of pending", "a reply"]);
    cli.expect(0, &["cluster", "verify"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_directory_opens_intact_stays_held_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let mut cluster = RELEASE.unpack(PROGRAMS);
    assert_eq!(read_log(&cluster, LEVEL_16).0, command_names(&COMMANDS));
    for file in ["example.toml", "node-1/full.toml"] {
        Config::read(&cluster.dir().join(file)).unwrap();
    }
    let api = start_held(&mut cluster, RELEASE, LEVEL_16).await;
    assert_hash(&api, RELEASE, 0).await;
    Cli::logged_in(&cluster, "ann").expect(0, &["cluster", "remove", "4", "--yes"]);
    // The node now follows its clock, by which the first session may have ended.
    let api = Api::log_in(&cluster).await;
    continue_and_restart(&mut cluster, &api).await;
    assert_clean_log(&cluster);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_and_the_restore_point_restore_completely_and_continue() {
    let original = RELEASE.unpack(PROGRAMS);
    for backup in backups(&original, RELEASE) {
        let mut cluster = restore(&original, &backup);
        let api = start_held(&mut cluster, RELEASE, LEVEL_16).await;
        continue_and_restart(&mut cluster, &api).await;
    }
}
