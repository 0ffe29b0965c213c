//! Tests of whole payloads: senders, encodings, odd fields and limits.

mod content;
mod mrkdwn;
mod senders;

use chat::{
    bots::cards::{CARD_FIELDS_MAX, CARDS_MAX, Span, are_valid},
    limits::{self, TEXT_BYTES_MAX},
};
use serde_json::{Value, json};

use crate::{Message, PayloadError, command_reply, webhook};

/// Converts a body and checks the invariants.
fn convert(body: impl AsRef<[u8]>) -> Message {
    let message = webhook(body.as_ref()).unwrap();
    limits::text(&message.text).unwrap();
    assert!(are_valid(&message.cards, &message.text));
    message
}

fn post(payload: &Value) -> Message {
    convert(payload.to_string())
}

/// Returns the cards as a client gets them, without their empty parts.
fn cards(message: &Message) -> Value {
    let of = |span: Span| span.of(&message.text).unwrap();
    let cards = message.cards.iter().map(|card| {
        let fields = card.fields.iter().map(|it| json!([of(it.title), of(it.value), it.short]));
        let mut card = json!({
            "pretext": of(card.pretext), "title": of(card.title), "link": of(card.link), "text": of(card.text),
            "fields": fields.collect::<Value>(), "footer": of(card.footer),
            "color": card.color.map(|[r, g, b]| format!("{r:02x}{g:02x}{b:02x}")).unwrap_or_default(),
        });
        card.as_object_mut().unwrap().retain(|_, part| *part != "" && *part != json!([]));
        card
    });
    cards.collect()
}

#[test]
fn every_encoding_of_a_body_is_read() {
    let bodies: [(&[u8], &str); 9] = [
        (br#"{"text":"a+b & c%20"}"#, "a+b & c%20"),
        (b"payload=%7B%22text%22%3A%22a+form%22%7D", "a form"),
        (b"token=x&payload=%7B%22text%22%3A%22second%22%7D\n", "second"),
        (br#"payload={"text":"a & b"}"#, "a & b"),
        (b"\xef\xbb\xbf \n{\"text\":\"BOM\"}", "BOM"),
        (b"{\"text\":\"caf\xe9\"}", "caf\u{fffd}"),
        (b"{\n\"text\":\"a \\\"b\\\"\r\n\tc\\\\\"\n}", "a \"b\"\n\tc\\"),
        (br#"{"text":"\ud83d\ude00 \ud83d"}"#, "\u{1f600} \u{fffd}"),
        (br#"{"text":"\u0000a\u001b[31mb\u001b[0m\u0085\u007f"}"#, "ab"),
    ];
    for (body, text) in bodies {
        assert_eq!(convert(body), Message { text: text.to_owned(), ..Message::default() });
    }
}

#[test]
fn a_body_without_a_message_is_refused() {
    let deep = "{\"text\":".repeat(10_000);
    for body in ["", "hello", "[]", "{\"text\":", "{\"\\", "payload=1", "text=a", &deep] {
        assert_eq!(webhook(body.as_bytes()), Err(PayloadError::Invalid), "{body}");
    }
    for body in [
        "{}",
        r#"{"text":" \n\u0000"}"#,
        r#"{"text":null,"blocks":[{"type":"divider"}],"attachments":[{"color":"good"},null,7]}"#,
    ] {
        assert_eq!(webhook(body.as_bytes()), Err(PayloadError::NoText), "{body}");
    }
}

#[test]
fn fields_of_unexpected_types_are_shown_or_ignored() {
    let message = post(&json!({"text": 42, "blocks": 1, "channel": [], "attachments": {
        "title": true, "title_link": "javascript:alert(1)", "color": 5, "text": ["a", "b"], "footer": {},
        "fields": [{"title": 1, "value": 0.5, "short": "true"}, null, "bare", {"value": {"k": 1}}],
    }}));
    let fields = json!([["1", "0.5", true], ["", "bare", false], ["", "{\"k\":1}", false]]);
    let card = json!({"pretext": "42", "title": "true", "text": "a\nb", "fields": fields});
    assert_eq!(cards(&message), json!([card]));
}

#[test]
fn fallbacks_are_used_only_if_nothing_else_is_shown() {
    assert_eq!(post(&json!({"text": "a", "blocks": [{"type": "input"}]})).text, "a");
    assert_eq!(post(&json!({"fallback": "b"})).text, "b");
    let message = post(&json!({"attachments": [{"fallback": "c", "color": "#0f8"}]}));
    assert_eq!(cards(&message), json!([{"text": "c", "color": "00ff88"}]));
}

#[test]
fn titles_stay_readable() {
    let url = "https://e.org/a";
    for (title, link, text) in [
        ("[FIRING:1] DiskFull (db1)", "", "**[FIRING:1] DiskFull (db1)**"),
        ("a ] b", url, "**a ] b** https://e.org/a"),
        ("<!here> down", url, "**@here down** https://e.org/a"),
        ("2 * 3\n&lt; 7", "", "2 * 3 < 7"),
        ("Issue <https://e.org/a|12>", "", "[Issue 12](https://e.org/a)"),
        ("", url, url),
        ("a", "https://e.org/a b)", "[a](https://e.org/a%20b%29)"),
    ] {
        assert_eq!(
            post(&json!({"attachments": [{"title": title, "title_link": link}]})).text,
            text
        );
    }
}

#[test]
fn blocks_keep_their_order() {
    let text = |text| json!({"type": "mrkdwn", "text": text});
    let message = post(&json!({"text": "fallback", "blocks": [
        {"type": "header", "text": {"type": "plain_text", "text": "Release"}},
        {"type": "section", "text": text("one"), "accessory": {"type": "button", "text": "Log", "url": "https://e.org/l"}},
        {"type": "divider"},
        {"type": "markdown", "text": "*italic*"},
        {"type": "section", "fields": [text("*Env:*\nprod"), text("unlabelled")]},
        {"type": "image", "image_url": "https://e.org/g.png", "alt_text": "graph"},
        {"type": "actions", "elements": [{"type": "button", "text": "Approve", "value": "1"}]},
        {"type": "context", "elements": [{"type": "image", "image_url": "https://e.org/i"}, text("a"), text("b")]},
    ]}));
    let expected = json!([
        {"title": "Release", "text": "one\n[Log](https://e.org/l)\n\n*italic*",
         "fields": [["Env", "prod", true], ["", "unlabelled", true]]},
        {"text": "[graph](https://e.org/g.png)", "footer": "a · b"},
    ]);
    assert_eq!(cards(&message), expected);
}

#[test]
fn a_button_without_a_type_does_not_reveal_its_integration() {
    let button = json!({"name": "Deploy", "integration": {"url": "https://e.org/?key=secret"}});
    let message = post(&json!({"attachments": [{"text": "ready", "actions": [button]}]}));
    assert_eq!(message.text, "ready");
}

#[test]
fn rich_text_becomes_markdown() {
    let text = |text| json!([{"type": "text", "text": text}]);
    let item = |it| json!({"type": "rich_text_section", "elements": text(it)});
    let message = post(&json!({"blocks": [{"type": "rich_text", "elements": [
        {"type": "rich_text_section", "elements": [
            {"type": "broadcast", "range": "channel"},
            {"type": "text", "text": " down ", "style": {"bold": true}},
            {"type": "link", "url": "https://e.org", "text": "see"},
            {"type": "emoji", "name": "fire"},
        ]},
        {"type": "rich_text_list", "style": "ordered", "elements": [item("a"), item("b")]},
        {"type": "rich_text_quote", "elements": text("c\nd")},
        {"type": "rich_text_preformatted", "elements": text("*e*")},
    ]}]}));
    let expected = "@all **down** [see](https://e.org)🔥\n1. a\n2. b\n> c\n> d\n```\n*e*\n```";
    assert_eq!(message, Message { text: expected.to_owned(), ..Message::default() });
}

#[test]
fn only_the_longest_parts_are_truncated() {
    let trace = format!("```\n{}```", "ü at frame\n".repeat(80_000));
    let message = post(&json!({"attachments": [
        {"title": "first", "text": trace, "fields": [{"title": "host", "value": "db1"}]},
        {"title": "second", "title_link": "https://e.org", "footer": "<!here>"},
    ]}));
    assert!(message.text.len() > TEXT_BYTES_MAX - 250);
    let end = "\n```\n… (truncated)\n**host:** db1\n\n[second](https://e.org)\n@here";
    assert!(message.text.ends_with(end));
    assert_eq!(post(&json!({"text": "x".repeat(TEXT_BYTES_MAX)})).text, "x".repeat(TEXT_BYTES_MAX));
    assert!(post(&json!({"text": "€".repeat(TEXT_BYTES_MAX)})).text.ends_with("€\n… (truncated)"));
}

#[test]
fn cards_and_fields_beyond_the_limits_become_text() {
    let field = |n| json!({"title": "key", "value": format!("v{n}.")});
    let card = |n| json!({"title": format!("t{n}."), "fields": (n * 9..n * 9 + 9).map(field).collect::<Value>()});
    let message = post(&json!({"attachments": (0..30).map(card).collect::<Value>()}));
    assert_eq!(message.cards.len(), CARDS_MAX);
    assert_eq!(message.cards.iter().map(|card| card.fields.len()).sum::<usize>(), CARD_FIELDS_MAX);
    let shown = cards(&message).to_string();
    assert!((0..30).all(|n| shown.contains(&format!("t{n}."))));
    assert!((0..270).all(|n| shown.contains(&format!("v{n}."))));
}

#[test]
fn a_message_fits_when_every_part_is_too_long() {
    let long = format!("```{}", "é".repeat(300));
    let card = json!({
        "pretext": long, "title": long, "title_link": format!("https://e.org/{long}"), "text": long, "footer": long,
        "fields": vec![json!({"title": long, "value": long}); 6],
    });
    let message = post(&json!({"attachments": vec![card; 25]}));
    assert!(message.cards.iter().all(|card| card.link == Span::default()));
    assert!(message.text.contains("6 more:"));
}

#[test]
fn command_replies_are_json_text_or_empty() {
    for (body, text, in_channel) in [
        (r#"{"response_type":"in_channel","text":"*done*"}"#, Some("**done**"), true),
        (r#"{"response_type":"ephemeral","text":"done"}"#, Some("done"), false),
        ("*done*\r\n", Some("**done**"), false),
        ("{not JSON", Some("{not JSON"), false),
        ("{}", None, false),
        ("", None, false),
    ] {
        let reply = command_reply(body.as_bytes(), &());
        assert_eq!(
            (reply.message.as_ref().map(|it| &*it.text), reply.in_channel),
            (text, in_channel)
        );
    }
}
