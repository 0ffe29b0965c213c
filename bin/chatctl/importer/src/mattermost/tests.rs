//! Tests on generated exports, one for each known pitfall, and on public ones.

use std::fs;

use chat::{bots::cards::are_valid, import::ConversationKind};
use serde_json::{Value, json};

use super::{LINE_BYTES_MAX, directory, directory::WEBHOOK_BOTS_MAX, messages};
use crate::{
    error::ImportError,
    model::{Conversation, Directory, FileContent, Message, Names, Skipped, User},
    source::Source,
};

const VERSION: &str = r#"{"type":"version","version":1}"#;

#[derive(Debug, PartialEq)]
struct Parsed {
    directory: Directory,
    messages: Vec<Message>,
    skipped: Skipped,
}

impl Parsed {
    fn user(&self, key: &str) -> &User {
        self.directory.users.iter().find(|user| user.key == key).unwrap()
    }

    fn conversation(&self, key: &str) -> &Conversation {
        self.directory.conversations.iter().find(|it| it.key == key).unwrap()
    }

    fn members(&self, key: &str) -> Vec<&str> {
        self.conversation(key).members.iter().map(|at| &*self.directory.users[*at].key).collect()
    }

    fn texts(&self) -> Vec<&str> {
        self.messages.iter().map(|message| &*message.text).collect()
    }

    fn authors(&self) -> Vec<&str> {
        self.messages.iter().map(|message| &*self.directory.users[message.author].key).collect()
    }

    fn skipped(&self) -> Vec<(&str, u64)> {
        self.skipped.iter().collect()
    }
}

/// Parses an export. Every user is renamed to `NAME-2`.
fn parse_source(mut source: Source) -> Result<Parsed, ImportError> {
    let (mut skipped, mut all) = (Skipped::default(), Vec::new());
    let directory = directory(&mut source, &mut skipped)?;
    let channel = |it: &Conversation| Some(it.name.clone()).filter(|name| !name.is_empty());
    let names = Names {
        users: directory.users.iter().map(|user| format!("{}-2", user.name)).collect(),
        conversations: directory.conversations.iter().map(channel).collect(),
    };
    messages(&mut source, &directory, &names, &mut skipped, &mut |message| {
        all.push(message);
        Ok(())
    })?;
    Ok(Parsed { directory, messages: all, skipped })
}

fn parse_files(files: &[(&str, &str)]) -> Result<Parsed, ImportError> {
    parse_source(Source::from_entries(files.iter().copied())?)
}

fn error(files: &[(&str, &str)]) -> String {
    parse_files(files).unwrap_err().to_string()
}

/// Returns an export in which Ann and Bob are in `acme/town-square`, followed by these lines.
fn jsonl(lines: &[Value]) -> String {
    let teams = json!([{"name": "acme", "channels": [{"name": "town-square"}]}]);
    let head = [
        line("team", json!({"name": "acme"})),
        channel("acme", "town-square", json!({"display_name": "Town Square"})),
        line("user", json!({"username": "ann", "email": "ann@example.org", "teams": teams})),
        line("user", json!({"username": "bob", "email": "bob@localhost", "teams": teams})),
    ];
    head.iter().chain(lines).fold(format!("{VERSION}\n"), |text, line| format!("{text}{line}\n"))
}

fn parse(lines: &[Value]) -> Parsed {
    parse_files(&[("import.jsonl", &jsonl(lines))]).unwrap()
}

fn line(kind: &str, contents: Value) -> Value {
    Value::from_iter([("type", kind.into()), (kind, contents)])
}

fn merged(mut base: Value, fields: Value) -> Value {
    let Value::Object(fields) = fields else { panic!("an object") };
    base.as_object_mut().unwrap().extend(fields);
    base
}

fn channel(team: &str, name: &str, fields: Value) -> Value {
    line("channel", merged(json!({"team": team, "name": name, "type": "O"}), fields))
}

fn reply(fields: Value) -> Value {
    merged(json!({"user": "ann", "message": "hi", "create_at": 1_000, "replies": null}), fields)
}

fn post(fields: Value) -> Value {
    line("post", merged(reply(json!({"team": "acme", "channel": "town-square"})), fields))
}

fn direct_post(members: Value, fields: Value) -> Value {
    line("direct_post", merged(reply(Value::from_iter([("channel_members", members)])), fields))
}

#[test]
fn guests_deactivated_and_unknown_users_are_suspended() {
    let parsed = parse(&[
        line("user", json!({"username": "Eve", "first_name": "Éve", "last_name": "Li"})),
        line("user", json!({"username": "gus", "roles": "system_guest", "nickname": "G"})),
        line("user", json!({"username": "old", "delete_at": 5, "teams": null})),
        post(json!({"user": "gone", "reactions": [{"user": "fan", "emoji_name": "+1"}]})),
        post(json!({"user": "late"})),
        line("user", json!({"username": "late"})),
    ]);
    let suspended = parsed.directory.users.iter().filter(|user| user.suspended);
    assert_eq!(suspended.map(|it| &*it.key).collect::<Vec<_>>(), ["fan", "gone", "gus", "old"]);
    assert_eq!(parsed.user("eve").display_name, "Éve Li");
    assert_eq!(parsed.user("gus").display_name, "G");
    let guests = ["gus", "old"].map(|key| parsed.user(key).guest);
    assert_eq!(guests, [Some(crate::model::Guest::Active), None]);
}

#[test]
fn bots_are_recognized_in_old_and_new_exports() {
    let parsed = parse(&[
        line("bot", json!({"username": "ci", "display_name": "Builds", "owner": "ann"})),
        post(json!({"user": "bob", "props": {"from_bot": "true"}})),
        post(json!({"user": "ann", "props": {"from_bot": "true"}})),
    ]);
    assert_eq!(["ann", "bob", "ci"].map(|key| parsed.user(key).is_bot), [false, true, true]);
    assert_eq!(parsed.user("ci").display_name, "Builds");
}

#[test]
fn channels_keep_their_privacy_members_and_topic() {
    let fields = json!({
        "type": "P", "display_name": "開発", "header": "H\u{0}", "purpose": "P", "deleted_at": 9
    });
    let parsed =
        parse(&[channel("acme", "x7k", fields), post(json!({})), post(json!({"create_at": 7}))]);
    let (public, private) =
        (parsed.conversation("acme/town-square"), parsed.conversation("acme/x7k"));
    assert_eq!((public.kind, &*public.name), (ConversationKind::Public, "town-square"));
    assert_eq!((&*public.topic, public.created_us, public.archived), ("", 7_000, false));
    assert_eq!(parsed.members("acme/town-square"), ["ann", "bob"]);
    assert_eq!((private.kind, private.archived), (ConversationKind::Private, true));
    assert_eq!([&private.title, &private.topic], ["開発", "H · P"]);
}

#[test]
fn undeclared_channel_is_private_to_its_members_and_authors() {
    let teams = json!([{"name": "acme", "channels": [{"name": "lost"}, {"name": "unused"}]}]);
    let parsed = parse(&[
        line("user", json!({"username": "eve", "teams": teams})),
        post(json!({"channel": "lost"})),
    ]);
    assert_eq!(parsed.conversation("acme/lost").kind, ConversationKind::Private);
    assert_eq!(parsed.members("acme/lost"), ["ann", "eve"]);
    assert_eq!(parsed.skipped(), [("channel_missing", 1)]);
}

#[test]
fn several_teams_prefix_names_and_links_stay_within_their_team() {
    let message = "~town-square ~ops #ops @Bob `@bob` @channel :tada:";
    let parsed = parse(&[
        channel("beta", "town-square", json!({})),
        channel("beta", "ops", json!({})),
        post(json!({"message": message})),
        post(json!({"team": "beta", "message": "~town-square ~ops"})),
        direct_post(json!(["ann", "bob"]), json!({"message": "~town-square ~ops"})),
    ]);
    let first = "#acme-town-square ~ops #ops @bob-2 `@bob` @channel 🎉";
    assert_eq!(parsed.texts(), [first, "#beta-town-square #beta-ops", "~town-square #beta-ops"]);
}

#[test]
fn replies_are_thread_only_and_keep_their_details() {
    let reactions =
        [("ann", "+1"), ("bob", "thumbsup"), ("bob", "+1"), ("ann", "ship-it"), ("ann", "")]
            .map(|(user, name)| json!({"user": user, "emoji_name": name}));
    let replies = [
        reply(
            json!({"create_at": 2_000, "edit_at": 3_000, "is_pinned": true, "reactions": reactions}),
        ),
        reply(json!({"create_at": 500, "edit_at": 0})),
    ];
    let parsed = parse(&[post(json!({"replies": replies}))]);
    let [root, late, early] = parsed.messages.as_slice() else { panic!("{parsed:?}") };
    assert_eq!((root.time_us, root.root, root.thread_only), (1_000_000, None, false));
    for reply in [late, early] {
        assert_eq!(reply.root.map(|it| (it.id, it.time_us)), Some((root.id, root.time_us)));
        assert!(reply.thread_only);
    }
    assert_eq!((late.edited, late.pinned, early.edited, early.pinned), (true, true, false, false));
    let reactions: Vec<_> = late.reactions.iter().map(|it| (&*it.emoji, it.users.len())).collect();
    assert_eq!(reactions, [("👍", 2), (":ship-it:", 1)]);
    assert_eq!(parsed.skipped(), [("invalid_reaction", 1)]);
}

#[test]
fn direct_channels_may_be_doubled_undeclared_with_oneself_or_without_members() {
    let participants = json!([{"username": "bob"}, {"username": "ann"}]);
    let parsed = parse(&[
        line("direct_channel", json!({"members": ["ann", "bob"], "header": "Lunch"})),
        line("direct_channel", json!({"participants": participants, "header": ""})),
        line("direct_channel", json!({"members": null})),
        direct_post(json!(["bob", "ann"]), json!({})),
        direct_post(json!(["ann", "ann"]), json!({})),
        direct_post(json!(["ann", "bob", "eve"]), json!({})),
        direct_post(json!(null), json!({"replies": [reply(json!({}))]})),
        // An unlisted author must not gain access to Ann's notes.
        direct_post(json!(["ann", "ann"]), json!({"user": "eve"})),
    ]);
    let keys =
        parsed.messages.iter().map(|it| &*parsed.directory.conversations[it.conversation].key);
    let expected = ["direct:ann,bob", "direct:ann", "direct:ann,bob,eve", "direct:ann,eve"];
    assert_eq!(keys.collect::<Vec<_>>(), expected);
    assert_eq!(parsed.directory.conversations.len(), 1 + expected.len());
    assert_eq!(parsed.conversation("direct:ann,bob").topic, "Lunch");
    assert_eq!(parsed.conversation("direct:ann,bob,eve").kind, ConversationKind::Group);
    assert_eq!(parsed.members("direct:ann"), ["ann"]);
    assert_eq!(parsed.skipped(), [("direct_without_members", 3)]);
}

#[test]
fn everything_that_is_left_out_is_counted() {
    let answer = |text| json!([reply(json!({"message": text}))]);
    let parsed = parse(&[
        post(json!({"type": "system_join_channel"})),
        post(json!({"type": "system_header_change", "message": "root", "replies": answer("why?")})),
        post(json!({"type": "custom_calls", "message": ""})),
        post(json!({"type": "me", "message": "*waves*"})),
        post(json!({"user": null, "replies": answer("orphan")})),
        post(json!({"create_at": -1})),
        post(json!({"create_at": i64::MAX})),
        post(json!({"channel": null})),
        post(json!({"message": 7})),
        line("post", json!(null)),
        json!([]),
        line("emoji", json!({"name": "ship-it", "image": "exported_emoji/1/image.png"})),
        line("role", json!({})),
        line("wiki", json!({})),
    ]);
    assert_eq!(parsed.texts(), ["root", "why?", "*waves*", "orphan"]);
    assert_eq!(parsed.messages[3].root, None);
    let expected = json!({
        "custom_emoji": 1, "invalid_record": 7, "notice": 1, "role": 1, "unknown_record": 1,
        "unknown_subtype": 1
    });
    assert_eq!(json!(parsed.skipped), expected);
}

#[test]
fn webhook_posts_become_cards_of_a_bot() {
    let action = json!({"name": "Retry", "integration": {"url": "https://ci.example/secret"}});
    let props = json!({"from_webhook": "true", "override_username": "Jenkins", "attachments": [{
        "color": "#ff0000", "title": "Build 7", "text": "failed :tada:", "actions": [action],
        "fields": [{"title": "Owner", "value": "@bob", "short": true}]
    }]});
    let long = "a".repeat(chat::limits::TEXT_BYTES_MAX);
    let parsed = parse(&[
        post(json!({"type": "slack_attachment", "message": "", "props": props})),
        post(json!({"message": long.get(100..), "props": props})),
        post(json!({"message": long, "props": props})),
        direct_post(json!(["ann", "bob"]), json!({"props": props})),
        post(json!({"props": {"attachments": "odd", "override_username": "Boss"}})),
    ]);
    let bot = "webhook:jenkins";
    assert_eq!(parsed.authors(), [bot, bot, bot, "ann", "ann"]);
    assert!(parsed.user(bot).is_bot);
    let cards: Vec<_> = parsed.messages.iter().map(|message| message.cards.len()).collect();
    assert_eq!(cards, [1, 1, 0, 1, 0]);
    for Message { text, cards, .. } in &parsed.messages[..4] {
        assert!(are_valid(cards, text) && !text.contains("secret"));
        assert!(text.contains("**Build 7**\nfailed 🎉\n**Owner:** @bob-2"), "{text}");
    }
    assert!(parsed.messages[2].text.starts_with(&long));
}

#[test]
fn a_long_webhook_attachment_is_not_truncated() {
    let long = "a".repeat(chat::limits::TEXT_BYTES_MAX) + "z";
    let parsed = parse(&[post(json!({"props": {"attachments": [{"text": long}]}}))]);
    assert!(parsed.messages[0].text.contains(&long));
}

#[test]
fn webhook_names_past_the_limit_are_attributed_to_the_creator() {
    let props = |number| json!({"from_webhook": "true", "override_username": format!("h{number}")});
    let posts: Vec<_> =
        (0..=WEBHOOK_BOTS_MAX).map(|it| post(json!({"props": props(it)}))).collect();
    let parsed = parse(&posts);
    assert_eq!(parsed.directory.users.len(), 2 + WEBHOOK_BOTS_MAX);
    assert_eq!(parsed.authors().last(), Some(&"ann"));
}

#[test]
fn attachments_are_found_only_inside_the_export() {
    let paths = [
        "2021/a b.png",
        "./data/2021/a b.png",
        "cafe\u{301}.txt",
        "gone.pdf",
        "../outside",
        "/outside",
        "2021/../../outside",
        "C:\\outside",
    ];
    let export = jsonl(&[post(json!({"attachments": paths.map(|path| json!({"path": path}))}))]);
    let files = [
        ("backup/import.jsonl", &*export),
        ("backup/data/2021/a b.png", "12345"),
        ("backup/data/café.txt", ""),
        ("../outside", "refused"),
    ];
    let parsed = parse_files(&files).unwrap();
    let found = parsed.messages[0].files.iter().map(|it| (&*it.name, it.bytes, it.content.clone()));
    let image = ("a b.png", Some(5), FileContent::Archive("data/2021/a b.png".to_owned()));
    let text = ("café.txt", Some(0), FileContent::Archive("data/café.txt".to_owned()));
    let missing = ("gone.pdf", None, FileContent::Missing);
    assert_eq!(found.collect::<Vec<_>>(), [image.clone(), image, text, missing]);
    assert_eq!(parsed.skipped(), [("unsafe_path", 5)]);
}

#[test]
fn encoding_and_packing_do_not_change_the_result() {
    let lines = [post(json!({"message": "\u{0}\u{1}a\r\n\tb\u{0}\n"}))];
    let (expected, export) = (parse(&lines), jsonl(&lines));
    assert_eq!(expected.texts(), ["a\n\tb"]);
    let windows = format!("\u{feff}{}", export.replace('\n', "\r\n\r\n"));
    assert_eq!(parse_files(&[("import.jsonl", windows.trim_end())]).unwrap(), expected);

    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("bulk.json");
    fs::write(&file, export).unwrap();
    for path in [&file, dir.path()] {
        assert_eq!(parse_source(Source::open(path).unwrap()).unwrap(), expected);
    }
}

#[test]
fn other_and_broken_inputs_are_named() {
    assert!(error(&[("users.json", "[]"), ("channels.json", "[]")]).contains("a Slack export"));
    assert!(error(&[("a.txt", ""), ("b.txt", "")]).contains("no import.jsonl"));
    assert!(error(&[("a.jsonl", VERSION), ("b.jsonl", VERSION)]).contains("several JSONL"));
    for text in ["", "<html>", r#"{"type":"post"}"#] {
        assert!(error(&[("import.jsonl", text)]).contains("version line"));
    }
    assert!(error(&[("import.jsonl", &VERSION.replace('1', "2"))]).contains("format version"));
    let export = jsonl(&[post(json!({}))]);
    let truncated = export.get(..export.len() - 9).unwrap();
    assert!(error(&[("import.jsonl", truncated)]).contains("line 6: the line is truncated"));
    assert!(error(&[("import.jsonl", &(export + "{,}"))]).contains("line 7: invalid JSON"));
}

#[test]
fn lines_are_read_up_to_the_limit() {
    let read = |length: usize| {
        let export = format!("{VERSION}\n{}{}\r\n", "\u{feff}", "x".repeat(length - 3));
        error(&[("import.jsonl", &export)])
    };
    assert!(read(LINE_BYTES_MAX).contains("line 2: invalid JSON"));
    let error = read(LINE_BYTES_MAX + 1);
    assert!(error.contains("line 2 of import.jsonl is too large") && error.contains("16 MB"));
}

#[test]
fn a_line_with_too_many_objects_is_refused() {
    let objects = r#"{"a":0},"#.repeat(super::LINE_STRUCTURE_MAX.objects);
    for post in
        [format!(r#"{{"props":{{"a":[{objects}0]}}}}"#), format!(r#"{{"replies":[{objects}0]}}"#)]
    {
        let export = format!("{VERSION}\n{{\"type\":\"post\",\"post\":{post}}}");
        let error = error(&[("import.jsonl", &export)]);
        assert!(
            error.contains("line 2 of import.jsonl has more than 250000 JSON objects"),
            "{error}"
        );
    }
}

#[test]
fn users_are_limited() {
    let members = Vec::from_iter((0..=crate::slack::USERS_MAX).map(|it| it.to_string()));
    let export = jsonl(&[line("direct_channel", json!({"members": members}))]);
    assert!(error(&[("import.jsonl", &export)]).contains("limit of 200000 users"));
}

#[cfg(feature = "exports")]
#[test]
fn public_exports_give_their_expected_counts() {
    use std::collections::BTreeSet;

    let fixtures = crate::public_exports();
    for name in ["awat/mattermost.zip", "zulip/mattermost-direct.jsonl"] {
        let path = fixtures.join(name);
        let expected = fs::read(path.with_extension("expected.json")).unwrap();
        let expected: Value = serde_json::from_slice(&expected).unwrap();
        let Parsed { directory, messages, skipped } =
            parse_source(Source::open(&path).unwrap()).unwrap();
        let count = |kind| directory.conversations.iter().filter(|it| it.kind == kind).count();
        let roots = || messages.iter().filter_map(|message| Some(message.root?.id));
        let reactions = messages.iter().flat_map(|message| &message.reactions);
        for (key, actual) in [
            ("user", directory.users.len()),
            ("channel", count(ConversationKind::Public) + count(ConversationKind::Private)),
            ("private_channels", count(ConversationKind::Private)),
            ("messages", messages.len()),
            ("threads", roots().collect::<BTreeSet<_>>().len()),
            ("replies", roots().count()),
            ("reactions", reactions.map(|reaction| reaction.users.len()).sum()),
            ("files", messages.iter().map(|message| message.files.len()).sum()),
        ] {
            assert_eq!(expected["counts"][key], actual, "{name}: {key}");
        }
        assert_eq!(skipped, Skipped::default(), "{name}");
    }
}

#[test]
fn markdown_keeps_its_meaning() {
    let parsed = parse(&[
        post(json!({"message": "*it* ~x~", "props": {"attachments": [{"text": "*a*"}]}})),
        post(json!({"message": r"¯\\\_(ツ)\_/¯ `\_` C:\dir"})),
    ]);
    assert_eq!(parsed.texts(), ["*it* ~x~\n*a*", "¯\\\u{206e}_(ツ)\u{206e}_/¯ `\\_` C:\\dir"]);
}

#[test]
fn odd_times_are_read_and_a_lost_thread_is_named() {
    let reply = json!({"user": "bob", "message": "b", "create_at": 1_700_000_000_002.0});
    let parsed = parse(&[
        post(json!({"create_at": 1_700_000_000, "replies": [reply]})),
        post(json!({"reactions": 1, "replies": [reply, reply]})),
    ]);
    let times: Vec<_> = parsed.messages.iter().map(|it| it.time_us).collect();
    assert_eq!(times, [1_700_000_000_000_000, 1_700_000_000_002_000]);
    let loss = &parsed.skipped.losses("invalid_record")[0];
    assert_eq!((&*loss.place, loss.messages), ("import.jsonl, line 7", 3));
}

#[test]
fn a_position_is_the_job_title() {
    let user = |name, position| line("user", json!({"username": name, "position": position}));
    let parsed = parse(&[user("cat", Some("Designer")), user("dan", None)]);
    assert_eq!(["cat", "dan"].map(|key| &*parsed.user(key).job_title), ["Designer", ""]);
}
