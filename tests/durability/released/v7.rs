//! The checks of release 0.7.0.

use chat::{Command, limits::LEVEL_17};
use serde_json::{Value, json};
use tests::{api::text, golden::Release};

use super::{
    Team,
    commands::{Log, expand, names_of},
};
use crate::PROGRAMS;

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
    let log = Log::read(&RELEASE.unpack(PROGRAMS), LEVEL_17);
    assert_eq!(log.names(..log.checkpoint), expand(COMMANDS));
    assert_eq!(log.names(log.checkpoint..), expand(COMMANDS));
}

#[test]
fn the_list_has_every_command_with_a_frozen_encoding() {
    let lines = include_str!("../../../chat/testdata/commands_v1.txt").lines();
    let commands = lines.map(|line| {
        let pairs = line.split_once(' ').unwrap().1.as_bytes().chunks(2);
        let bytes = pairs.map(|it| u8::from_str_radix(str::from_utf8(it).unwrap(), 16).unwrap());
        Command::decode(&Vec::from_iter(bytes)).unwrap()
    });
    let commands = Vec::from_iter(commands.filter(|command| command.level() == LEVEL_17));
    assert!(commands.len() >= 7);
    for name in commands.iter().flat_map(names_of) {
        assert!(expand(COMMANDS).contains(&name), "{name}");
    }
}
