//! The checks of release 0.4.0.

use serde_json::{Value, json};
use tests::golden::Release;

use super::Team;

const RELEASE: Release = Release(4);

/// Every command of feature level 14.
pub(super) const COMMANDS: &[(&str, &str)] = &[
    ("Bot", "PostWithByline"),
    ("Due", "Message Reminder"),
    ("Message", "MarkAsOf"),
    ("Schedule", "Create Update Cancel"),
    ("Step", "Account Conversation Message"),
    ("System", "HoldOverdue"),
    ("Team", "DropSecrets CreateTitledChannel SetTitledChannel SetAnnouncement Pause SetKeywords"),
    ("UserGroup", "Create SetMembers SetBot Delete"),
];

/// The one pending message is left out, because its state depends on the date.
pub(super) async fn assert_data(team: &Team) {
    let api = &team.api;
    api.assert_all_data(RELEASE).await;
    let recorded = RELEASE.json_lines("expiring.jsonl").remove(1)["body"].take();
    let ended = |page: &Value| -> Vec<Value> {
        let items = page["items"].as_array().unwrap().iter();
        items.filter(|item| item["text"] != "still pending").cloned().collect()
    };
    assert_eq!(ended(&api.get("bob", "/v1/scheduled").await), ended(&recorded));
}

/// Uses a user group, and reads the result back after a restart.
pub(super) async fn mention_group_and_restart(team: &mut Team) {
    team.api.post("ann", "/v1/messages", json!({"to": "#news1", "text": "again @oncall1"})).await;
    team.restart().await;
    let mentions = team.api.get("bob", "/v1/mentions").await;
    assert!(mentions.to_string().contains("again @oncall1"), "{mentions}");
    team.api.assert_downloads(RELEASE).await;
}
