//! Tests of the planner. Its steps are applied to a real state machine, which rejects any that is invalid.

mod closed_teams;
mod continuation;
mod identity;
mod team;

use std::fs;

use chat::{
    import::{ConversationKind, NewMessage},
    limits::{
        DISPLAY_NAME_BYTES_MAX, FILE_BYTES_DEFAULT, FILES_PER_MESSAGE_MAX, TEXT_BYTES_MAX,
        TOPIC_BYTES_MAX,
    },
};

use self::team::{NOW_US, Team};
use super::*;
use crate::model::{
    Conversation, Directory, File, FileContent, Message, Reaction, Root, Skipped, User,
};

const OPTIONS: Options = Options { download_files: false, separate: false, now_us: NOW_US };

/// An export in memory. In a text, `@0` mentions the first user.
#[derive(Clone)]
struct Sample {
    directory: Directory,
    messages: Vec<Message>,
    reads: usize,
}

impl Export for Sample {
    fn directory(&self) -> &Directory {
        &self.directory
    }

    fn messages(
        &mut self,
        names: &Names,
        sink: &mut dyn FnMut(Message) -> Result<(), ImportError>,
    ) -> Result<Skipped, ImportError> {
        self.reads += 1;
        for message in &self.messages {
            let text = message.text.replace("@0", &format!("@{}", names.users[0]));
            sink(Message { text, ..message.clone() })?;
        }
        Ok(Skipped::default())
    }
}

fn user(key: &str, name: &str) -> User {
    User { key: key.to_owned(), name: name.to_owned(), ..User::default() }
}

fn conversation(key: &str, kind: ConversationKind, name: &str, members: &[usize]) -> Conversation {
    let (key, name, members) = (key.to_owned(), name.to_owned(), members.to_vec());
    Conversation {
        key,
        fingerprint: String::new(),
        kind,
        name,
        title: String::new(),
        topic: String::new(),
        created_us: 0,
        archived: false,
        members,
        closed_team: None,
    }
}

/// Alice and Bob, with `#general` and `#random`.
fn sample(messages: Vec<Message>) -> Sample {
    let channel = |key, name| conversation(key, ConversationKind::Public, name, &[0, 1]);
    let directory = Directory {
        users: vec![user("U1", "alice"), user("U2", "bob")],
        conversations: vec![channel("C1", "general"), channel("C2", "random")],
        keys_are_names: false,
    };
    Sample { directory, messages, reads: 0 }
}

fn message(id: u64, time_us: u64, text: &str) -> Message {
    Message { id, time_us, text: text.to_owned(), ..Message::default() }
}

fn reply(id: u64, time_us: u64, text: &str, (root, root_us): (u64, u64)) -> Message {
    let root = Some(Root { id: root, time_us: root_us });
    Message { root, thread_only: true, ..message(id, time_us, text) }
}

fn file(name: &str, bytes: u64, content: FileContent) -> File {
    File { name: name.to_owned(), media_type: String::new(), bytes: Some(bytes), content }
}

fn mapping(text: &str) -> Result<Mapping, ImportError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, text).unwrap();
    Mapping::read(file.path())
}

/// Imports into a new team, and returns the plan with the messages of its steps.
fn import(export: &mut dyn Export) -> (Plan, Vec<NewMessage>) {
    let mut plan = Plan::new(export, &Mapping::default(), OPTIONS).unwrap();
    let messages = Team::new("owner").import(&mut plan, export);
    (plan, messages)
}

fn skipped(plan: &Plan) -> Vec<(String, u64)> {
    let counts = plan.counts(FILE_BYTES_DEFAULT);
    counts.skipped.iter().map(|(reason, count)| (reason.to_owned(), count)).collect()
}

#[test]
fn conversations_are_merged_by_time_and_times_rise_in_each() {
    let (plan, messages) = import(&mut sample(vec![
        message(1, u64::MAX, "far future"),
        message(2, NOW_US + 1_000_000, "future"),
        message(4, 50, "same time"),
        message(3, 50, "first"),
        message(3, 50, "first"),
        Message { conversation: 1, ..message(5, 60, "elsewhere") },
        message(6, 70, "later\u{0}"),
        message(7, 0, "no time"),
        message(8, 80, " \n"),
    ]));
    let seen: Vec<_> = messages.iter().map(|it| (it.text.as_str(), it.seq, it.time_us)).collect();
    let began_us = seen[5].2;
    let expected = [
        ("no time", 1, 1),
        ("first", 2, 50),
        ("same time", 3, 51),
        ("elsewhere", 1, 60),
        ("later", 4, 70),
        ("future", 5, began_us),
        ("far future", 6, began_us + 1),
    ];
    assert_eq!(seen, expected);
    assert_eq!((plan.summary().without_time, plan.summary().in_future), (1, 2));
    assert_eq!(skipped(&plan), [("duplicate_message".into(), 1), ("empty_message".into(), 1)]);
}

#[test]
fn replies_follow_their_roots_and_a_missing_root_gets_a_placeholder() {
    let deleted = |id, time_us| Message { deleted: true, ..message(id, time_us, "") };
    let (mut plan, messages) = import(&mut sample(vec![
        reply(1, 5, "older than its root", (2, 10)),
        message(2, 10, "root"),
        reply(3, 30, "orphan", (99, 20)),
        reply(4, 31, "second orphan", (99, 20)),
        deleted(5, 40),
        reply(6, 41, "to a deleted root", (5, 40)),
        deleted(7, 50),
    ]));
    let seen: Vec<_> =
        messages.iter().map(|it| (it.text.as_str(), it.time_us, it.reply_to)).collect();
    let expected = [
        ("root", 10, None),
        ("older than its root", 11, Some(1)),
        ("", 20, None),
        ("orphan", 30, Some(3)),
        ("second orphan", 31, Some(3)),
        ("", 40, None),
        ("to a deleted root", 41, Some(6)),
    ];
    assert_eq!(seen, expected);
    let counts = plan.counts(0);
    assert_eq!((counts.messages, counts.threads, plan.summary().missing_roots), (5, 3, 1));
    assert_eq!(skipped(&plan), [("deleted_message".into(), 1)]);
    assert_eq!(plan.count_older(|_conversation| 31).unwrap(), 3);
}

#[test]
fn a_split_message_counts_once_and_has_space_to_name_every_file() {
    let link = FileContent::Download("https://files.slack.com/a?t=secret".to_owned());
    let files = vec![file(&"n".repeat(300), 1, link); FILES_PER_MESSAGE_MAX + 1];
    let reactions = vec![Reaction { emoji: ":ship:".to_owned(), users: vec![0, 1] }];
    let (plan, messages) = import(&mut sample(vec![
        Message { pinned: true, reactions, ..message(1, 10, &"word ".repeat(4_000)) },
        Message { files, ..reply(2, 20, &"x".repeat(TEXT_BYTES_MAX), (1, 10)) },
    ]));
    let shape = |it: &NewMessage| (it.pinned, it.reply_to, it.text.matches("File not").count());
    let expected = [
        (true, None, 0),
        (false, None, 0),
        (false, Some(1), 0),
        (false, Some(1), 10),
        (false, Some(1), 1),
    ];
    assert_eq!(messages.iter().map(shape).collect::<Vec<_>>(), expected);
    assert!(messages.iter().all(|it| !it.text.contains("secret")));
    let counts = plan.counts(FILE_BYTES_DEFAULT);
    assert_eq!((counts.messages, counts.reactions, plan.summary().split), (2, 2, 2));
    assert_eq!(skipped(&plan), [("file_missing".into(), 11)]);
}

#[test]
fn downloads_and_size_limits_change_the_counts_but_not_the_steps() {
    let files = vec![
        file("in.txt", 10, FileContent::Archive("in.txt".to_owned())),
        file("linked.txt", 11, FileContent::Download(String::new())),
        file("gone.txt", 12, FileContent::Missing),
    ];
    let mut export = sample(vec![Message { files, ..message(1, 10, "") }]);
    let [without, with] = [false, true].map(|download_files| {
        Plan::new(&mut export, &Mapping::default(), Options { download_files, ..OPTIONS }).unwrap()
    });
    let files = |plan: &Plan, limit| {
        let Counts { files, skipped, .. } = plan.counts(limit);
        (files, skipped.get("file_missing"), skipped.get("file_too_large"))
    };
    assert_eq!(
        [files(&without, 11), files(&with, 11), files(&with, 10)],
        [(1, 2, 0), (2, 1, 0), (1, 1, 1)]
    );
    assert_eq!(without.summary().steps, with.summary().steps);
    assert_ne!(without.digest(), with.digest());
}

#[test]
fn unreadable_and_empty_conversations_are_left_out() {
    let in_conversation = |conversation| Message { conversation, ..message(1, 10, "hello") };
    let mut export = sample((2..6).map(in_conversation).collect());
    export.directory.users.push(User { is_bot: true, ..user("B1", "deploy") });
    export.directory.conversations.extend([
        conversation("G1", ConversationKind::Private, "nobody", &[]),
        conversation("G2", ConversationKind::Private, "only-a-bot", &[2]),
        conversation("D1", ConversationKind::Direct, "", &[0, 1]),
        conversation("D2", ConversationKind::Direct, "", &[0]),
        conversation("D3", ConversationKind::Direct, "", &[1]),
        conversation("M1", ConversationKind::Group, "", &[0, 1, 2]),
    ]);
    let (plan, messages) = import(&mut export);
    assert_eq!(
        (messages.len(), plan.counts(0).channels, plan.summary().direct_conversations),
        (2, 2, 2)
    );
    let expected =
        [("conversation_without_members", 2), ("empty_conversation", 2), ("no_members", 2)];
    assert_eq!(skipped(&plan), expected.map(|(reason, count)| (reason.to_owned(), count)));
}

#[test]
fn shortened_texts_and_the_annotations_of_skipped_messages_are_counted() {
    let annotated = |message| {
        let reactions = vec![Reaction { emoji: ":ship:".to_owned(), users: vec![0, 1] }];
        Message { pinned: true, reactions, ..message }
    };
    let mut export = sample(vec![
        annotated(message(1, 10, "")),
        annotated(Message { deleted: true, ..message(2, 20, "") }),
        annotated(reply(3, 30, "kept", (2, 20))),
        Message { conversation: 2, ..message(4, 40, "direct") },
    ]);
    let Directory { users, conversations, .. } = &mut export.directory;
    conversations.push(conversation("D1", ConversationKind::Direct, "", &[0, 1]));
    conversations[0].topic = "x".repeat(TOPIC_BYTES_MAX);
    conversations[1].topic = "x".repeat(TOPIC_BYTES_MAX + 1);
    conversations[2].topic = "a header".to_owned();
    users[0].display_name = "x".repeat(DISPLAY_NAME_BYTES_MAX);
    users[1].display_name = "x".repeat(DISPLAY_NAME_BYTES_MAX + 1);
    let (plan, _) = import(&mut export);
    let expected = [
        ("direct_topic", 1),
        ("display_name_end", 1),
        ("empty_message", 1),
        ("pin_without_message", 2),
        ("reaction_without_message", 4),
        ("topic_end", 1),
    ];
    assert_eq!(skipped(&plan), expected.map(|(reason, count)| (reason.to_owned(), count)));
    assert_eq!(plan.counts(0).reactions, 2);
}

#[test]
fn members_beyond_one_step_follow_in_another() {
    let mut export = sample(Vec::new());
    export.directory.users =
        (0..=STEP_ACCOUNTS_MAX).map(|n| user(&n.to_string(), &format!("u{n}"))).collect();
    export.directory.conversations[0].members = (0..=STEP_ACCOUNTS_MAX).collect();
    let (plan, _) = import(&mut export);
    // Two conversations, one step of members, two unlocks and the end.
    assert_eq!(plan.summary().steps, plan.counts(0).users + 6);
}

#[test]
fn real_names_win_over_converted_ones() {
    let mut export = sample(Vec::new());
    export.directory.users = vec![
        User { is_bot: true, ..user("B1", "zoe") },
        user("U1", "Zoë"),
        user("U2", "zoe"),
        user("U3", "zoe-2"),
        user("U4", "田中"),
        user("U5", "here"),
    ];
    export.directory.conversations[0].name = "日本語".to_owned();
    let (plan, _) = import(&mut export);
    let Roster { accounts, conversations, .. } = plan.roster();
    let names: Vec<_> = accounts.iter().map(|it| it.name.as_str()).collect();
    assert_eq!(names, ["zoe-4", "zoe-3", "zoe", "zoe-2", "user-u4", "here-2"]);
    assert_eq!(accounts[4].display_name, "田中");
    assert_eq!([&conversations[0].name, &conversations[0].topic], ["ri-ben-yu", ""]);
}

#[test]
fn the_owner_is_merged_unless_the_mapping_objects_and_mentions_follow() {
    for (text, mention, reads) in [
        ("", "hi @alice", 1),
        ("users.U1.merge = false", "hi @alice-2", 2),
        ("users.U1.name = 'ally'", "hi @ally", 1),
    ] {
        let mut export = sample(vec![message(1, 10, "hi @0")]);
        let mut plan = Plan::new(&mut export, &mapping(text).unwrap(), OPTIONS).unwrap();
        let messages = Team::new("alice").import(&mut plan, &mut export);
        assert_eq!((messages[0].text.as_str(), export.reads), (mention, reads));
    }
}

#[test]
fn the_digest_follows_the_content_and_the_effect_of_the_mapping() {
    let mut export = sample(vec![message(1, 10, "one @0"), message(2, 20, "two")]);
    export.directory.users.push(User { email: "a@example.org".into(), ..user("U\"3\n", "Alice") });
    export.directory.conversations.push(conversation("D1", ConversationKind::Direct, "", &[0, 1]));
    let digest = |export: &Sample, mapping: &Mapping, now_us| {
        Plan::new(&mut export.clone(), mapping, Options { now_us, ..OPTIONS }).unwrap().digest()
    };
    let plain = digest(&export, &Mapping::default(), NOW_US);
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("mapping.toml");
    Mapping::write_default(&export.directory, &path).unwrap();
    assert!(fs::read_to_string(&path).unwrap().contains("email = \"a@example.org\""));
    Mapping::write_default(&export.directory, &path).unwrap_err();
    export.messages.reverse();
    assert_eq!(digest(&export, &Mapping::read(&path).unwrap(), 15), plain);
    for edit in ["users.U2.name = 'rob'", "users.U2.merge = true", "conversations.C2.skip = true"] {
        assert_ne!(digest(&export, &mapping(edit).unwrap(), NOW_US), plain, "{edit}");
    }
    export.messages[0].text.push('!');
    assert_ne!(digest(&export, &Mapping::default(), NOW_US), plain);
}

#[test]
fn a_mistake_in_the_mapping_is_named() {
    for (text, problem) in [
        ("users.U1.nmae = 'a'", "unknown field `nmae`"),
        ("users.U1.merge = 'yes'", "line 1"),
        ("users.U9.name = 'a'", "users.\"U9\" is not in the archive"),
        ("conversations.C9.skip = true", "conversations.\"C9\" is not in the archive"),
        ("users.U1.name = 'Al Ice'", "\"Al Ice\" is not a valid name"),
        ("users.U1.name = 'all'", "reserved"),
        (
            "users.U1.name = 'a'\nusers.U2.name = 'a'",
            "users.\"U1\" and users.\"U2\" are both named",
        ),
        ("conversations.C1.name = 'a'\nconversations.C2.name = 'a'", "both named"),
    ] {
        let plan = mapping(text).and_then(|it| Plan::new(&mut sample(Vec::new()), &it, OPTIONS));
        let error = plan.unwrap_err().to_string();
        assert!(error.contains(problem), "{error}");
    }
}

#[cfg(feature = "exports")]
#[test]
fn public_exports_give_their_expected_counts() {
    use crate::archive::{Archive, Format};

    let fixtures = crate::public_exports();
    for (format, path, expected) in [
        (Format::Slack, "slackdump/slack.zip", [10, 1, 14, 3, 0, 2]),
        (Format::Mattermost, "awat/mattermost.zip", [20, 24, 2_914, 212, 712, 0]),
        (Format::Mattermost, "zulip/mattermost-direct.jsonl", [4, 3, 11, 0, 1, 2]),
    ] {
        let (plan, _) = import(&mut Archive::open(format, &fixtures.join(path)).unwrap());
        let Counts { users, channels, messages, threads, reactions, files, skipped } =
            plan.counts(FILE_BYTES_DEFAULT);
        let counts = [users, channels, messages, threads, reactions, skipped.get("file_missing")];
        assert_eq!((counts, files), (expected, 0), "{path}: {skipped:?}");
        assert!(plan.roster().conversations.iter().all(|it| it.outsider.is_none()), "{path}");
    }
}

#[test]
fn a_channel_in_another_script_is_transliterated_and_keeps_its_name_as_its_title() {
    let (mut export, mut team) = (sample(Vec::new()), Team::new("owner"));
    export.directory.conversations[0].name = "продажи".into();
    team.import(&mut Plan::new(&mut export, &Mapping::default(), OPTIONS).unwrap(), &mut export);
    assert_eq!(team.state.channel(team.account, "prodazhi").unwrap().title, "продажи");
}

#[test]
fn a_typographic_quote_in_the_mapping_is_named() {
    let error = mapping("[users.U1]\nname = “anna”").unwrap_err().to_string();
    assert!(error.contains("line 2: character 8 is “"), "{error}");
}

#[test]
fn job_titles_and_time_zones_are_planned_without_changing_the_digest() {
    let mut export = sample(vec![message(1, 10, "hello")]);
    export.directory.users = vec![user("U1", "owner"), user("U2", "bob"), user("U3", "cat")];
    export.directory.users.push(User { is_bot: true, ..user("B1", "deploy") });
    let before = Plan::new(&mut export, &Mapping::default(), OPTIONS).unwrap();
    for user in &mut export.directory.users {
        (user.job_title, user.time_zone) = (" Product\ndesigner".into(), "Europe/Oslo".into());
    }
    export.directory.users[2].job_title = "x".repeat(1_000);
    let plan = Plan::new(&mut export, &Mapping::default(), OPTIONS).unwrap();
    assert_eq!(plan.digest(), before.digest());
    let accounts = [0, 1, 2, 3].map(|id| (AccountId(id), String::new()));
    assert_eq!(before.profiles(&accounts, "owner"), []);
    let [(bob, about), (_, long)] = plan.profiles(&accounts, "owner").try_into().unwrap();
    assert_eq!((bob, about.job_title.unwrap()), (AccountId(1), "Product designer".into()));
    assert_eq!(long.job_title.unwrap().len(), 100);
    assert_eq!(plan.counts(0).skipped.get("job_title_end"), 1);
}
