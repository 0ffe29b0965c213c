//! Nothing that a reader saw in Slack is lost, and nothing hidden appears.

use chat::normalize::marks::{BOUNDARY, ESCAPE};
use serde_json::{Value, json};

use super::{cards, post};

/// Asserts a payload's Markdown, with `␛` for an escape and `¦` for a boundary.
#[track_caller]
fn assert_text(payload: &Value, expected: &str) {
    assert_eq!(post(payload).text.replace(ESCAPE, "␛").replace(BOUNDARY, "¦"), expected);
}

fn text(text: &str) -> Value {
    json!({"type": "text", "text": text})
}

fn section(elements: &[Value]) -> Value {
    json!({"type": "rich_text_section", "elements": elements})
}

fn rich(part: &Value) -> Value {
    json!({"text": "fallback", "blocks": [{"type": "rich_text", "elements": [part]}]})
}

#[test]
fn inline_elements_keep_their_text_and_their_boundaries() {
    let url = "https://e.org/a";
    for (elements, expected) in [
        (vec![text("use "), json!({"type": "color", "value": "#FF0000"})], "use #FF0000"),
        (vec![json!({"type": "message_mention", "url": url})], url),
        (
            vec![json!({"type": "link", "url": "mailto:a@e.org", "text": "us"})],
            "[us](mailto:a@e.org)",
        ),
        (vec![text("see "), json!({"type": "team", "team_id": "T1"})], "fallback"),
        (vec![text("# of seats: 4")], "␛# of seats: 4"),
        (
            vec![text("a_b, 2 * 3 (ann@e.org) at 10:30:15 ~/x [1]")],
            "a_b, 2 * 3 (ann@e.org) at 10:30:15 ~/x [1]",
        ),
        (vec![json!({"type": "link", "url": url}), text("を見て")], "https://e.org/a¦を見て"),
        (vec![text("thanks"), json!({"type": "emoji", "name": "tada"})], "thanks🎉"),
        (
            vec![json!({"type": "text", "text": "Note:", "style": {"bold": true}}), text("text")],
            "**Note:**¦text",
        ),
    ] {
        assert_text(&rich(&section(&elements)), expected);
    }
    let items = [section(&[text("start")])];
    let list =
        json!({"type": "rich_text_list", "style": "ordered", "offset": 1, "elements": items});
    assert_text(&rich(&list), "2. start");
}

#[test]
fn markup_dates_and_emoji_are_converted() {
    for (text, expected) in [
        ("call <tel:5550100|555-0100>", "call 555-0100"),
        ("&gt;one", "> one"),
        ("<https://e.org/c|x\ny>", "[x y](https://e.org/c)"),
        ("<https://e.org/c|`1a2b`>", "[`1a2b`](https://e.org/c)"),
        ("<!date^1700000000^{date_num}|February 18th, 2014>", "2023-11-14"),
        (
            "<!date^1700000000^{date_short_pretty} at {time}^https://e.org>",
            "[Nov 14, 2023 at 22:13 UTC](https://e.org)",
        ),
        ("<!date^soon^{date}|later> <!date^1^{new}|then>", "later then"),
        (
            ":large_green_circle::wave::skin-tone-6: :own: `:x:` http://a/:x:",
            "🟢👋🏿 :own: `:x:` http://a/:x:",
        ),
    ] {
        assert_text(&json!({"text": text}), expected);
    }
}

#[test]
fn blocks_and_top_level_fields_are_kept() {
    let plain = |text| json!({"type": "plain_text", "text": text});
    assert_text(&json!({"blocks": [{"type": "section", "text": plain("@channel")}]}), "␛@channel");
    let header =
        post(&json!({"blocks": [{"type": "header", "text": plain(":rotating_light: Down")}]}));
    assert_eq!(cards(&header), json!([{"title": "🚨 Down"}]));
    let row = ["tea", "12"].map(|text| json!({"type": "raw_text", "text": text}));
    let table =
        json!({"fallback": "[no preview available]", "blocks": [{"type": "table", "rows": [row]}]});
    assert_text(
        &json!({"text": "prices", "attachments": [table]}),
        "prices\n| tea | 12 |\n| --- | --- |",
    );
    let unknown = json!({"type": "new", "title": plain("Plan"), "url": "https://e.org", "value": "secret",
        "integration": {"url": "https://e.org/secret"}, "body": {"token": "secret"}});
    assert_text(&json!({"blocks": [unknown]}), "Plan\nhttps://e.org");
    let fields = json!([{"title": "Host", "value": "db1"}]);
    assert_text(
        &json!({"pretext": "new", "text": "alert", "fields": fields}),
        "new\nalert\n**Host:** db1",
    );
}

#[test]
fn a_sender_name_becomes_a_valid_display_name() {
    let sender =
        post(&json!({"text": "a", "username": format!(" a\n\u{0}{}", "é".repeat(99))})).sender;
    assert_eq!(sender, format!("a {}", "é".repeat(31)));
}
