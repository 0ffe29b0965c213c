//! A bot's blocks and attachments are kept as posted, and only the mentions that it means notify people.

use chat::bots::blocks::{BLOCK_CARDS_MAX, SOURCE_BYTES_MAX};
use serde_json::{Value, json};

use super::{Team, approval, text};

fn requests(count: usize) -> Value {
    let section = |number| {
        let (id, button) = (format!("request {number}"), &approval(1)[1]["elements"][0]);
        json!({"type": "section", "block_id": id, "text": {"type": "mrkdwn", "text": id}, "accessory": button})
    };
    (0..count).map(section).collect()
}

#[tokio::test]
async fn each_button_follows_its_text_and_only_the_bot_reads_the_blocks() {
    let mut team = Team::start(false).await;
    let blocks = requests(BLOCK_CARDS_MAX);
    for (name, value, part) in [
        ("blocks", blocks.clone(), "pretext"),
        ("attachments", json!([{"color": "good", "blocks": blocks}]), "text"),
    ] {
        team.ok("chat.postMessage", json!({"channel": "ops", name: value})).await;
        let shown = team.last().await;
        for number in 0..BLOCK_CARDS_MAX {
            assert_eq!(shown["buttons"][number]["position"], number + 1);
            assert_eq!(shown["cards"][number][part], format!("request {number}"));
        }
        assert!(!shown.to_string().contains("secret"));
        assert_eq!(
            team.ok("conversations.history", json!({"channel": "ops"})).await["messages"][0][name],
            value
        );
    }
    let too_many = json!({"channel": "ops", "blocks": blocks, "attachments": [{"text": "x"}]});
    assert_eq!(team.call("chat.postMessage", too_many).await["error"], "invalid_blocks");

    team.node.write(&team.ann, "POST /v1/bots", json!({"name": "other"})).await;
    let token = json!({"bot": "other", "label": "x", "scope": "read"});
    team.token = text(&team.node.write(&team.ann, "POST /v1/tokens", token).await["token"]);
    let history = team.ok("conversations.history", json!({"channel": "ops"})).await.to_string();
    assert!(history.contains("request 7") && !history.contains("secret"));
}

#[tokio::test]
async fn a_payload_that_is_too_large_to_keep_is_still_posted() {
    let team = Team::start(false).await;
    for (bytes, is_kept) in [(SOURCE_BYTES_MAX - 100, true), (SOURCE_BYTES_MAX, false)] {
        let message = json!({"channel": "ops", "attachments": [{"text": "a".repeat(bytes)}]});
        assert_eq!(
            team.ok("chat.postMessage", message).await["message"]["attachments"].is_array(),
            is_kept
        );
        assert!(text(&team.last().await["text"]).ends_with("(truncated)"));
    }
}

#[tokio::test]
async fn an_update_keeps_the_part_that_it_is_not_given() {
    let team = Team::start(false).await;
    let posted = team.ok("chat.postMessage", json!({"channel": "ops", "text": "one"})).await;
    for (mut change, expected) in [
        (json!({"attachments": [{"text": "card"}]}), "one\ncard"),
        (json!({"text": "two"}), "two\ncard"),
        (json!({"attachments": [{"text": "new"}]}), "two\nnew"),
        (json!({"text": ""}), "new"),
        (json!({"text": "three", "attachments": []}), "three"),
    ] {
        (change["channel"], change["ts"]) = (json!("ops"), posted["ts"].clone());
        team.ok("chat.update", change).await;
        assert_eq!(team.last().await["text"], expected);
    }
}

#[tokio::test]
async fn ids_in_markdown_mention_people_and_relayed_text_does_not_mention_everyone() {
    let team = Team::start(false).await;
    let bob = format!("<@{}>", team.user_id("bob").await);
    let section = |verbatim| json!([{"type": "section", "text": {"type": "mrkdwn", "text": "@channel", "verbatim": verbatim}}]);
    for (mut message, expected) in [
        (json!({"markdown_text": format!("**hi{bob}s**")}), json!([["bob"], null])),
        (json!({"blocks": [{"type": "markdown", "text": bob}]}), json!([["bob"], null])),
        (json!({"markdown_text": format!("`{bob}` @channel")}), json!([null, null])),
        (
            json!({"text": "log says @channel ＠all `<!here>`", "link_names": false}),
            json!([null, null]),
        ),
        (json!({"attachments": [{"title": "@everyone", "text": "@here"}]}), json!([null, null])),
        (json!({"blocks": section(true)}), json!([null, null])),
        (json!({"blocks": section(false)}), json!([["all"], null])),
        (json!({"text": "@channel", "link_names": 1}), json!([["all"], null])),
        (json!({"text": "<!channel>"}), json!([["all"], null])),
        (json!({"text": "<!here> log says @channel"}), json!([["all"], ["here"]])),
    ] {
        message["channel"] = json!("ops");
        team.ok("chat.postMessage", message.clone()).await;
        let stored = team.last().await;
        assert_eq!(json!([stored["mentions"], stored["groups"]]), expected, "{message}");
    }
}
