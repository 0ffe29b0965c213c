//! The checks of release 0.5.0, including the data that this release could not load itself.

use serde_json::{Value, json};
use tests::{api::text, golden::Release};

use super::{Source, Team, row};
use crate::PROGRAMS;

const RELEASE: Release = Release(5);

/// Every command of feature level 15.
pub(super) const COMMANDS: &[(&str, &str)] = &[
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

/// Undoes every pending action. They are pending on any date, because only uptime ends them.
async fn undo_all(team: &Team) {
    for action in RELEASE.json_lines("expiring.jsonl")[0]["body"]["items"].as_array().unwrap() {
        let path = format!("/v1/undo/{}", text(&action["id"]));
        team.api.request("ann", &format!("POST {path}"), json!({})).await;
    }
    assert_eq!(team.texts("pending").await, ["the plan of pending", "a reply"]);
}

/// Also uses the bots' API tokens and the mailed links, which only the data directory must keep.
pub(super) async fn undo_and_use_credentials(team: &mut Team) {
    undo_all(team).await;
    if team.source != Source::Directory {
        return;
    }
    let api = &mut team.api;
    for round in RELEASE.json_lines("credentials.jsonl") {
        api.tokens.insert("bot", text(&round["api_token"]).to_owned());
        assert_eq!(api.post("bot", "/slack/api/auth.test", json!({})).await["user"], round["bot"]);
        let unsubscribe = format!("/v1/email/unsubscribe/{}", text(&round["unsubscribe"]));
        api.request("", &format!("POST {unsubscribe}"), Value::Null).await;
    }
}

/// The guest carl is a moderator in the data, and an ordinary member of the channel once the level has risen.
async fn assert_corrected_by_the_next_level(team: &mut Team) {
    let moderators = async |team: &Team| {
        let page = team.api.get("ann", "/v1/channels/x/members").await;
        let members = page["items"].as_array().unwrap().iter();
        members.map(|it| json!([it["name"], it["runs"] == true])).collect::<Value>()
    };
    assert_eq!(moderators(team).await, json!([["ann", true], ["carl", false]]));
    team.upgrade().await;
    undo_all(team).await;
    assert_eq!(moderators(team).await, json!([["ann", true], ["carl", false]]));
    assert_eq!(team.texts("x").await, ["before the checkpoints", "after the checkpoints"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unloadable_data_directory_starts() {
    let _lock = RELEASE.lock_address().await;
    let cluster = RELEASE.unpack_file(PROGRAMS, "unloadable.tar.gz");
    let mut team = Team::start(row(5), cluster, Source::Directory).await;
    team.assert_hash(1).await;
    assert_corrected_by_the_next_level(&mut team).await;
    team.cli.expect(0, &["cluster", "verify"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unloadable_data_directory_is_recovered() {
    let _lock = RELEASE.lock_address().await;
    let (cluster, _) = RELEASE.unpack_file(PROGRAMS, "unloadable.tar.gz").recover();
    let mut team = Team::start(row(5), cluster, Source::Backup).await;
    assert_corrected_by_the_next_level(&mut team).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_unloadable_backup_restores() {
    let (original, backup) = (RELEASE.unpack(PROGRAMS), RELEASE.file("unloadable.backup"));
    assert_corrected_by_the_next_level(&mut Team::restore(row(5), &original, &backup).await).await;
}
