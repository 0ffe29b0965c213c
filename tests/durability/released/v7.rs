//! The checks of release 0.7.0.

use serde_json::{Value, json};
use tests::{api::text, golden::Release};

use super::{Team, commands, row};

const RELEASE: Release = Release(7);

/// Every command of feature level 17, and every part that a request can put into a batch.
pub(super) const COMMANDS: &[(&str, &str)] = &[
    ("Batch::Setting", "Set Name Registration EraseWithin SsoSignup CallUrl"),
    ("Batch::Team", "SetRole SetGuestEnd Suspend SetChannel SetTitledChannel SetAnnouncement"),
    ("Batch::Team", "SetProfile SetAbout SetPreference"),
    ("Batch::UserGroup", "Create SetMembers SetBot"),
    ("Import", "SetProfiles"),
    ("Message", "SetClosed PostAsAssistant"),
    ("System", "Uptime Uptime::Confirms Alert"),
    ("Team", "MakePrivate"),
];

/// Opens each closed DM with a message, undoes every pending action, and reads the result back after a restart.
pub(super) async fn reopen_dms_and_undo(team: &mut Team) {
    let is_closed = async |team: &Team, name: &str| {
        let page = team.api.get("bob", "/v1/conversations").await;
        let mut items = page["items"].as_array().unwrap().iter();
        items.find(|it| it["conversation"] == name).unwrap()["closed"] == true
    };
    assert!(is_closed(team, "@carl1").await);
    team.api.post("bob", "/v1/messages", json!({"to": "@carl1", "text": "again"})).await;
    for action in RELEASE.json_lines("expiring.jsonl")[0]["body"]["items"].as_array().unwrap() {
        let path = format!("/v1/undo/{}", text(&action["id"]));
        team.api.request("ann", &format!("POST {path}"), json!({})).await;
    }

    team.restart().await;
    assert!(!is_closed(team, "@carl1").await && is_closed(team, "@carl2").await);
    for channel in ["pending1", "pending2", "pending3"] {
        let expected = [format!("the plan of {channel}"), "a reply".to_owned()];
        assert_eq!(team.texts(channel).await, expected.map(Value::from));
    }
}

#[test]
fn every_command_is_before_the_last_checkpoint_and_in_the_log_tail() {
    commands::assert_complete(row(7));
}
