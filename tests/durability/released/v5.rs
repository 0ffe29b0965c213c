//! Golden data of release 0.5.0 (`tests/golden/v5-node`): its data directories, backups and configuration files open
//! without loss, including those that this release could not load itself.

use chat::limits::{LEVEL_15, NEWEST_LEVEL};
use engine::config::Config;
use reqwest::Method;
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

const RELEASE: Release = Release(5);

/// Every command of feature level 15.
const COMMANDS: [(&str, &str); 10] = [
    ("Account", "LinkRecheckedIdentity"),
    ("Email", "Invite Claim Set Confirm Remove SetNotifications"),
    ("Mail", "RequestReset AddToken Finish Notified Unsubscribe Sweep"),
    ("Message", "PostWithLayout EditWithLayout"),
    ("Schedule", "CreateRepeating UpdateRepeating SendNow"),
    ("Socket", "Open TakeOver Acknowledge UnknownMethod"),
    ("System", "ExpireScheduled EndUndoPeriod RestartUndoPeriods Repeat EndGuest Rechecked"),
    ("Team", "Undo Discard MakeGuestInvite SetGuestEnd SetRole"),
    ("Team::Set", "UndoWithin Email EmailText"),
    ("VerifiedSignIn", "RecheckedSso"),
];

/// Raises the level, reads everything back after a restart, and undoes every pending action.
///
/// The actions are pending on any date, because only uptime ends them.
async fn continue_and_restart(cluster: &mut Cluster, api: &Api) -> Api {
    api.request("ann", Method::POST, "/v1/admin/cluster/release-level", Value::Null).await;
    await_level(api, NEWEST_LEVEL).await;
    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.spawn_all().await;
    let api = Api::log_in(cluster).await;
    api.assert_all_data(RELEASE).await;
    for action in RELEASE.json_lines("expiring.jsonl")[0]["body"]["items"].as_array().unwrap() {
        let path = format!("/v1/undo/{}", text(&action["id"]));
        api.request("ann", Method::POST, &path, json!({})).await;
    }
    assert_eq!(texts(&api, "pending").await, ["the plan of pending", "a reply"]);
    api
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_directory_opens_intact_stays_held_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let mut cluster = RELEASE.unpack(PROGRAMS);
    assert_eq!(read_log(&cluster, LEVEL_15).0, command_names(&COMMANDS));
    for file in ["example.toml", "node-1/full.toml"] {
        Config::read(&cluster.dir().join(file)).unwrap();
    }
    let api = start_held(&mut cluster, RELEASE, LEVEL_15).await;
    assert_hash(&api, RELEASE, 0).await;
    let mut api = continue_and_restart(&mut cluster, &api).await;
    for round in RELEASE.json_lines("credentials.jsonl") {
        api.tokens.insert("bot", text(&round["api_token"]).to_owned());
        assert_eq!(api.post("bot", "/slack/api/auth.test", json!({})).await["user"], round["bot"]);
        let unsubscribe = format!("/v1/email/unsubscribe/{}", text(&round["unsubscribe"]));
        api.request("", Method::POST, &unsubscribe, Value::Null).await;
    }
    assert_clean_log(&cluster);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backup_and_the_restore_point_restore_completely_and_continue() {
    let original = RELEASE.unpack(PROGRAMS);
    for backup in backups(&original, RELEASE) {
        let mut cluster = restore(&original, &backup);
        let api = start_held(&mut cluster, RELEASE, LEVEL_15).await;
        continue_and_restart(&mut cluster, &api).await;
    }
}

/// The guest carl stays a moderator at level 15, and is an ordinary member of the channel from level 16 on.
async fn assert_corrected_by_the_next_level(cluster: &mut Cluster, api: &Api) {
    let moderators = async |api: &Api| {
        let page = api.get("ann", "/v1/channels/x/members").await;
        let members = page["items"].as_array().unwrap().iter();
        members.map(|it| json!([it["name"], it["runs"] == true])).collect::<Value>()
    };
    assert_eq!(moderators(api).await, json!([["ann", true], ["carl", true]]));
    let api = continue_and_restart(cluster, api).await;
    assert_eq!(moderators(&api).await, json!([["ann", true], ["carl", false]]));
    assert_eq!(texts(&api, "x").await, ["before the checkpoints", "after the checkpoints"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unloadable_data_directory_starts() {
    let _lock = RELEASE.lock_address().await;
    let mut cluster = RELEASE.unpack_file(PROGRAMS, "unloadable.tar.gz");
    let api = start_held(&mut cluster, RELEASE, LEVEL_15).await;
    assert_hash(&api, RELEASE, 1).await;
    let cli = Cli::logged_in(&cluster, "ann");
    let warns = || {
        cli.run(&["doctor"]).1.contains("0.5.0 could not start from this state: the guest @carl")
    };
    assert!(warns() && cli.expect(1, &["cluster", "verify"]).contains("guest_moderator"));
    assert_corrected_by_the_next_level(&mut cluster, &api).await;
    assert!(!warns());
    cli.expect(0, &["cluster", "verify"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unloadable_data_directory_is_recovered() {
    let _lock = RELEASE.lock_address().await;
    let (mut cluster, _) = RELEASE.unpack_file(PROGRAMS, "unloadable.tar.gz").recover();
    let api = start_held(&mut cluster, RELEASE, LEVEL_15).await;
    assert_corrected_by_the_next_level(&mut cluster, &api).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unloadable_backup_restores() {
    let mut cluster = restore(&RELEASE.unpack(PROGRAMS), &RELEASE.file("unloadable.backup"));
    let api = start_held(&mut cluster, RELEASE, LEVEL_15).await;
    assert_corrected_by_the_next_level(&mut cluster, &api).await;
}
