//! The conversion of single records.

use chat::{bots::cards::are_valid, limits::TEXT_BYTES_MAX};
use serde_json::json;

use super::{export, parse_day, parse_files, parse_records};
use crate::{
    model::{FileContent, Reaction},
    slack::record::timestamp,
};

const FILE_URL: &str = "https://files.slack.com/files-pri/T1-F1/a.png?t=xoxe-123-secret";

#[test]
fn timestamps_are_exact() {
    assert_eq!(timestamp("9007199254.740993"), Some(9_007_199_254_740_993));
    assert_eq!((timestamp("1.5"), timestamp("2")), (Some(1_500_000), Some(2_000_000)));
    for invalid in ["", ".5", "0.000000", "-1.0", "1e9", "1.2.3", "99999999999999999.0"] {
        assert_eq!(timestamp(invalid), None, "{invalid}");
    }
}

#[test]
fn subtypes_are_kept_or_counted() {
    let parsed = parse_records(json!([
        {"text": "plain", "subtype": null, "edited": {"ts": "9.0"}},
        {"text": "waves", "subtype": "me_message"},
        {"subtype": "file_comment", "user": null, "file": {"id": "F1"}, "comment": {"user": "U2", "comment": "nice"}},
        {"subtype": "channel_join", "user": "U9"}, {"subtype": "bot_add"}, {"subtype": "pinned_item"},
        {"subtype": "message_changed"}, {"subtype": "hologram", "text": "new"},
        {"ts": 1.5}, {"ts": null}, {"user": 7},
    ]));
    assert_eq!(parsed.texts(), ["plain", "*waves*", "nice", "new"]);
    let facts: Vec<_> =
        parsed.messages.iter().map(|it| (it.author, it.edited, it.files.len())).collect();
    assert_eq!(facts, [(0, true, 0), (0, false, 0), (1, false, 0), (0, false, 0)]);
    let expected = [
        ("edit_history", 1),
        ("invalid_record", 3),
        ("notice", 3),
        ("unknown_element:hologram", 1),
    ];
    assert_eq!((parsed.skipped(), parsed.directory.users.len()), (expected.to_vec(), 2));
}

#[test]
fn replies_name_their_root() {
    let parsed = parse_records(json!([
        {"subtype": "tombstone", "user": "USLACKBOT", "text": "This message was deleted.", "thread_ts": "1.000000"},
        {"text": "reply", "thread_ts": "1.000000"},
        {"text": "broadcast", "subtype": "thread_broadcast", "root": {"ts": "1.000000", "text": "root"}},
        {"text": "orphan", "thread_ts": "0.500000"},
    ]));
    assert_eq!(parsed.texts(), ["", "reply", "broadcast", "orphan"]);
    let facts =
        parsed.messages.iter().map(|it| (it.root.map(|root| root.id), it.thread_only, it.deleted));
    let root = Some(1_000_000);
    let expected = [
        (None, false, true),
        (root, true, false),
        (root, false, false),
        (Some(500_000), true, false),
    ];
    assert_eq!(facts.collect::<Vec<_>>(), expected);
}

#[test]
fn markup_is_converted_with_the_new_names() {
    let cases = [
        ("<@U1> <@U2|old> <@U9> <@U8|eve>", "@ann-2 @bob-2 @U9 @eve"),
        ("<#C1> <#C1|old> <#C9|gone> <#C8|>", "#general-2 #general-2 #gone #C8"),
        ("<!here|@here> <!channel> <!subteam^S1|@ops> <!subteam^S2>", "@here @all @ops @S2"),
        (
            "*bold* ~gone~ <https://a.example/?a&amp;b|a> &lt;@U1&gt;",
            "**bold** ~~gone~~ [a](https://a.example/?a&b) <\u{206e}@U1>",
        ),
        ("`<http://a.example|a.example> <@U1> :x:` <@U1> :x:", "`a.example @ann-2 :x:` @ann-2 ❌"),
        ("```curl <https://a.example>\n&lt;b&gt;```", "```\ncurl https://a.example\n<b>\n```"),
        ("a\0b\u{7}\r\nc :+1::skin-tone-2:", "ab\nc 👍🏻"),
        ("type ``` to start", "type \u{206e}`\u{206e}`\u{206e}` to start"),
    ];
    let parsed = parse_records(cases.iter().map(|(text, _)| json!({"text": text})).collect());
    assert_eq!(parsed.texts(), cases.map(|(_, markdown)| markdown));
}

#[test]
fn rich_text_is_preferred_to_its_fallback() {
    let blocks = |elements| json!([{"type": "rich_text", "elements": [{"type": "rich_text_section", "elements": elements}]}]);
    let parsed = parse_records(json!([
        {"text": "fallback", "blocks": blocks(json!([
            {"type": "user", "user_id": "U2"}, {"type": "text", "text": " <@U1> "},
            {"type": "channel", "channel_id": "C1"}, {"type": "text", "text": " "},
            {"type": "emoji", "name": "wave", "skin_tone": 6},
        ]))},
        {"text": "<!subteam^S1|@ops>", "blocks": blocks(json!([{"type": "usergroup", "usergroup_id": "S1"}]))},
    ]));
    assert_eq!(parsed.texts(), ["@bob-2 <\u{206e}@U1> #general-2 👋🏿", "@ops"]);
}

#[test]
fn attachments_become_cards_and_are_never_truncated() {
    let long = "word ".repeat(TEXT_BYTES_MAX) + "end";
    let parsed = parse_records(json!([
        {"text": "", "attachments": [{"title": ":x: Failed", "text": "by <@U2>", "color": "danger"}]},
        {"text": long},
        {"attachments": [{"title": "Trace", "text": long}]},
        {"attachments": vec![json!({"text": "card"}); 21]},
        {"text": "<https://a.example>", "attachments": [{"from_url": "https://a.example", "title": "Ad"}]},
    ]));
    let [alert, plain, trace, many, link] = &parsed.messages[..] else { panic!() };
    let parts = [alert.cards[0].title, alert.cards[0].text].map(|it| it.of(&alert.text).unwrap());
    assert_eq!(parts, ["❌ Failed", "by @bob-2"]);
    assert!(plain.text == long && trace.text.ends_with(&long) && trace.cards.is_empty());
    assert_eq!((many.text.matches("card").count(), many.cards.len()), (21, 0));
    assert_eq!((&*link.text, parsed.skipped()), ("https://a.example", vec![("link_preview", 1)]));
}

#[test]
fn each_bot_and_unknown_author_gets_one_account() {
    let users = json!([
        {"id": "U1", "name": "app", "is_bot": true, "profile": {"bot_id": "B1"}},
        {"id": "U2", "name": "gone", "deleted": true},
        {"id": "U3", "name": "guest", "is_restricted": true},
        {"id": "U3"}, {"name": "no id"},
    ]);
    let day = json!([
        {"ts": "1", "subtype": "bot_message", "bot_id": "B1"},
        {"ts": "2", "subtype": "bot_message", "bot_id": "B2", "username": "CI"},
        {"ts": "3", "subtype": "bot_message", "bot_id": "B2", "username": "CI (nightly)"},
        {"ts": "4", "subtype": "bot_message", "bot_id": null, "username": "irc"},
        {"ts": "5", "user": "W1", "user_profile": {"name": "partner", "real_name": "Pat"}},
        {"ts": "6", "user": "USLACKBOT"},
    ]);
    let parsed = parse_files(export(&[("users.json", users), ("general/1.json", day)])).unwrap();
    let users = &parsed.directory.users;
    let names: Vec<_> = users.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, ["app", "gone", "guest", "CI", "irc", "partner", "slackbot"]);
    let bots: Vec<_> = users.iter().map(|it| it.is_bot).collect();
    assert_eq!(bots, [true, false, false, true, true, false, true]);
    assert!(users.iter().all(|it| it.suspended != it.is_bot));
    assert_eq!(parsed.messages.iter().map(|it| it.author).collect::<Vec<_>>(), [0, 3, 3, 4, 5, 6]);
    assert_eq!(parsed.skipped(), [("duplicate_record", 1), ("invalid_record", 1)]);
}

#[test]
fn reactions_are_merged_and_omitted_users_are_counted() {
    let parsed = parse_records(json!([{"text": "x", "reactions": [
        {"name": "+1", "users": ["U2", "U9"], "count": 5},
        {"name": "partyparrot", "users": ["U1"]},
        {"name": "thumbsup", "users": ["U1", "U2"], "count": 2},
        {"name": "日本語", "users": ["U1"], "count": 1},
    ]}]));
    let reaction = |emoji: &str, users| Reaction { emoji: emoji.to_owned(), users };
    assert_eq!(
        parsed.messages[0].reactions,
        [reaction("👍", vec![1, 0]), reaction(":partyparrot:", vec![0])]
    );
    assert_eq!(parsed.skipped(), [("invalid_reaction", 1), ("reaction_without_user", 4)]);
}

#[test]
fn pins_come_from_messages_and_channels() {
    let channels =
        json!([{"id": "C1", "name": "general", "pins": [{"id": "1.000000"}, {"id": "F1"}]}]);
    let day = json!([{"ts": "1.000000"}, {"ts": "2", "pinned_to": ["C1"]}, {"ts": "3", "pinned_to": ["C2"]}]);
    let parsed =
        parse_files(export(&[("channels.json", channels), ("general/1.json", day)])).unwrap();
    assert_eq!(parsed.messages.iter().map(|it| it.pinned).collect::<Vec<_>>(), [true, true, false]);
    assert_eq!(parsed.skipped(), [("pinned_file", 1)]);
}

#[test]
fn files_are_found_linked_or_missing() {
    let day = json!([
        {"ts": "1", "subtype": "file_share", "file": {"id": "F1", "name": "a:b.png", "size": 99}},
        {"ts": "2", "files": [
            {"id": "F", "name": "../F1/a_b.png", "url_private": FILE_URL, "size": 5},
            {"id": "F3", "mode": "tombstone"},
            {"id": "F4", "mode": "external", "title": "Plan", "url_private": "https://docs.example/1"},
            {"id": "F5", "mode": "snippet", "preview": "a < b", "lines_more": 3, "url_private": FILE_URL},
        ]},
    ]);
    let files = export(&[("general/1.json", day), ("__uploads/F1/a_b.png", json!(123))]);
    let parsed = parse_files(files).unwrap();
    assert_eq!(parsed.texts(), ["", "[Plan](https://docs.example/1)\n```\na < b\n…\n```"]);
    let files = parsed.messages.iter().flat_map(|it| &it.files);
    let linked = FileContent::Download(FILE_URL.to_owned());
    let expected = [
        (Some(3), FileContent::Archive("__uploads/F1/a_b.png".to_owned())),
        (Some(5), linked.clone()),
        (None, FileContent::Missing),
        (None, FileContent::Missing),
        (None, linked),
    ];
    assert_eq!(files.map(|it| (it.bytes, it.content.clone())).collect::<Vec<_>>(), expected);
}

#[test]
fn file_tokens_never_reach_a_text_or_an_error() {
    let link = json!({"type": "link", "url": FILE_URL});
    let parsed = parse_records(json!([
        {"subtype": "file_share", "text": format!("<@U1|ann> uploaded a file: <{FILE_URL}|a.png>.")},
        {"text": format!("`<{FILE_URL}>` {FILE_URL} https://t.slack.com/files-tmb/b?a=1&amp;t=secret")},
        {"text": "<https://proxy.example/?u=x%3Ft%3Dxoxp-1-secret> xo\0xe-secret"},
        {"attachments": [{"title": FILE_URL, "title_link": FILE_URL, "image_url": FILE_URL, "footer": FILE_URL,
            "pretext": FILE_URL, "fields": [{"title": FILE_URL, "value": FILE_URL}]}]},
        {"blocks": [{"type": "rich_text", "elements": [link]}, {"type": "image", "image_url": FILE_URL}]},
        {"files": [{"name": FILE_URL, "is_external": true, "url_private": FILE_URL}, {"url_private": FILE_URL}]},
        {"holdfast": {"text": FILE_URL}},
    ]));
    let expected =
        "@ann-2 uploaded a file: [a.png](https://files.slack.com/files-pri/T1-F1/a.png).";
    assert_eq!(parsed.texts()[0], expected);
    assert!(!format!("{parsed:?}").contains("secret"), "{parsed:?}");
    assert!(parsed.messages.iter().all(|it| !it.text.is_empty() && are_valid(&it.cards, &it.text)));
    let error = parse_day(format!("\"{FILE_URL}\"")).unwrap_err();
    assert!(!error.to_string().contains("secret"));
}

#[test]
fn holdfasts_own_text_is_preferred() {
    let card = &parse_records(json!([{"attachments": [{"text": "abc"}]}])).messages[0].cards;
    let parsed = parse_records(json!([
        {"text": "lossy", "holdfast": {"text": " *a* :x: &amp; ~general", "cards": card}},
        {"text": "lossy", "holdfast": {"text": "@ann #general `@ann`", "cards": card}},
        {"text": "lossy", "holdfast": {"text": "a", "cards": card}},
    ]));
    assert_eq!(parsed.texts(), [" *a* :x: &amp; ~general", "@ann-2 #general-2 `@ann`", "a"]);
    assert_eq!(parsed.messages.iter().map(|it| it.cards.len()).collect::<Vec<_>>(), [1, 0, 0]);
}

#[test]
fn a_mention_by_a_former_name_follows_its_user() {
    let holdfast =
        json!({"text": "@Annie, `@annie` @other", "former_names": {"annie": "U1", "other": 7}});
    let parsed = parse_records(json!([{"text": "lossy", "holdfast": holdfast}]));
    assert_eq!(parsed.texts(), ["@ann-2, `@annie` @other"]);
}

#[test]
fn reactions_and_pins_on_notices_and_deleted_messages_are_counted() {
    let reactions = json!([{"name": "wave", "users": ["U2"], "count": 3}]);
    let parsed = parse_records(json!([
        {"subtype": "channel_join", "reactions": reactions, "pinned_to": ["C1"]},
        {"subtype": "tombstone", "reactions": reactions},
    ]));
    let expected = [("notice", 1), ("pin_without_message", 1), ("reaction_without_message", 6)];
    assert_eq!(parsed.skipped(), expected);
}

#[test]
fn forwarded_files_file_reactions_calls_and_sender_names_are_kept() {
    let bot = |name| json!({"subtype": "bot_message", "user": null, "bot_id": "B1", "username": name, "text": "a"});
    let parsed = parse_records(json!([
        {"attachments": [{"is_share": true, "text": "forwarded", "files": [{"id": "F7", "name": "plan.pdf"}]}]},
        {"subtype": "file_share", "file": {"id": "F1", "reactions": [{"name": "tada", "users": ["U1"], "count": 1}]}},
        {"subtype": "huddle_thread", "text": ""},
        {"subtype": "channel_topic", "text": "set the topic", "reply_count": 1},
        bot("dora"),
        bot("emil"),
        {"text": "# @channel", "blocks": [{"type": "call", "call_id": "R1"}]},
    ]));
    let messages = &parsed.messages;
    assert_eq!((&*messages[0].files[0].name, &*messages[1].reactions[0].emoji), ("plan.pdf", "🎉"));
    assert_eq!(
        parsed.texts(),
        [
            "forwarded",
            "",
            "_Started a call_",
            "set the topic",
            "a",
            "a",
            "\u{206e}# \u{206e}@channel"
        ]
    );
    assert_eq!([&messages[4].sender, &messages[5].sender], ["dora", "emil"]);
    assert_eq!(parsed.skipped.get("unknown_element:call"), 1);
}

#[test]
fn a_notice_with_replies_says_what_it_was() {
    let root = |subtype| json!({"subtype": subtype, "text": "", "reply_count": 2});
    let parsed = parse_records(json!([
        root("sh_room_created"),
        root("tabbed_canvas_updated"),
        root("new_*kind*")
    ]));
    assert_eq!(
        parsed.texts(),
        ["_Started a call_", "_Slack notice: tabbed canvas updated_", "_Slack notice: new kind_"]
    );
}
