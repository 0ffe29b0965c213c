//! The checks of release 0.6.0.

use serde_json::{Value, json};
use tests::{api::text, golden::Release};

use super::{Source, Team};

const RELEASE: Release = Release(6);

/// Every command of feature level 16.
pub(super) const COMMANDS: &[(&str, &str)] = &[
    ("Message", "PostWithBlocks EditWithBlocks"),
    ("Preview", "BeginImage Fetched"),
    ("System", "UncertainTime LastCheck MailFailure"),
    ("Team", "RemoveFromHiddenChannel SetCallUrl SetAbout RemovePreviews"),
    ("Team::Set", "LinkPreviews"),
];

/// Removes the learner that never ran, for which the level would wait. A restored cluster does not have it.
pub(super) async fn remove_learner(team: &mut Team) {
    if team.source == Source::Directory {
        team.cli.expect(0, &["cluster", "remove", "4", "--yes"]);
        // The node now follows its clock, by which the first sessions may have ended.
        team.log_in().await;
    }
}

/// Reads the URL for calls and the bots' blocks, and undoes the deletion of `#pending`.
pub(super) async fn read_blocks_and_undo(team: &mut Team) {
    let api = &mut team.api;
    assert_eq!(api.get("bob", "/v1/me").await["call_url"], "https://meet2.chat.test/{room}");

    let token = api.post("ann", "/v1/tokens", json!({"bot": "deploy2", "label": "new"})).await;
    api.tokens.insert("bot", text(&token["token"]).to_owned());
    let page =
        api.post("bot", "/slack/api/conversations.history", json!({"channel": "general"})).await;
    let blocks = page["messages"].as_array().unwrap().iter().map(|it| it["blocks"].clone());
    assert_eq!(blocks.collect::<Vec<Value>>(), RELEASE.json_lines("blocks.jsonl"));

    let pending = &RELEASE.json_lines("expiring.jsonl")[0]["body"]["items"][1];
    team.cli.expect(0, &["admin", "undo", text(&pending["id"])]);
    assert_eq!(team.texts("pending").await, ["the plan of pending", "a reply"]);
}
