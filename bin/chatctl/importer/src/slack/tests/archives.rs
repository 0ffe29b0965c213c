//! Whole exports: their conversations, packings, syntax and limits, and the public fixtures.

use std::assert_matches;

use chat::import::ConversationKind::{Direct, Group, Private, Public};
use serde_json::{Value, json};

use super::{export, parse, parse_day, parse_files};
use crate::{
    error::ImportError,
    slack::{CONVERSATIONS_MAX, FILE_BYTES_MAX, RECORD_BYTES_MAX, USERS_MAX, array},
    source::{
        Source,
        tests::{CENTRAL_HEADER, Files, packings, patch, stored, zip},
    },
    structure::StructureLimits,
};

fn day(user: &str, text: &str) -> Value {
    json!([{"ts": "1.000001", "user": user, "text": text}])
}

fn workspace() -> Files {
    export(&[
        (
            "channels.json",
            json!([
                {"id": "C1", "name": "büro", "created": 7, "members": ["U2", "U1", "U2", "U7"],
                    "topic": {"value": "Ask <@U1>\n&amp; :tada:"}, "purpose": {"value": "Work"}},
                {"id": "C2", "name": "hidden", "is_private": true, "is_archived": true, "purpose": {"value": "Plans"},
                    "created": 1_700_000_000_000_u64},
            ]),
        ),
        ("groups.json", json!([{"id": "G1", "name": "日本", "members": ["U1"]}])),
        (
            "mpims.json",
            json!([{"id": "G2", "name": "mpdm-ann--bob--x-1", "members": ["U1", "U2", "U8"]}]),
        ),
        (
            "dms.json",
            json!([{"id": "D1", "members": ["U1", "U1"]}, {"id": "D2", "members": ["U1", "U2"]}]),
        ),
        (
            "büro/2020-01-02.json",
            json!([{"ts": "2", "user": "U2", "text": "reply", "thread_ts": "1.000001",
            "files": [{"id": "F1", "name": "é.json"}]}]),
        ),
        ("büro/2020-01-01.json", day("U1", "root")),
        ("büro/canvas_in_the_conversation.json", json!({})),
        ("日本/2020-01-01.json", day("U1", "private")),
        ("mpdm-ann--bob--x-1/2020-01-01.json", day("U1", "group")),
        ("D1/2020-01-01.json", day("U1", "note")),
        ("D2/2020-01-01.json", day("USLACKBOT", "reminder")),
        ("stray/2020-01-01.json", day("U1", "unlisted")),
        ("__uploads/F1/é.json", json!("bytes")),
    ])
}

#[test]
fn every_kind_of_conversation_is_read() {
    let parsed = parse_files(workspace()).unwrap();
    let conversations = parsed.directory.conversations.iter();
    let facts: Vec<_> =
        conversations.map(|it| (it.kind, &*it.name, &*it.topic, &*it.members)).collect();
    let expected: [(_, _, _, &[usize]); 6] = [
        (Public, "büro", "Ask @ann & 🎉", &[0, 1]),
        (Private, "hidden", "Plans", &[]),
        (Private, "日本", "", &[0]),
        (Group, "", "", &[0, 1, 3]),
        (Direct, "", "", &[0]),
        (Group, "", "", &[0, 1, 2]),
    ];
    assert_eq!(facts, expected);
    let [first, second, ..] = &parsed.directory.conversations[..] else { panic!() };
    assert_eq!((first.created_us, first.archived, second.archived), (7_000_000, false, true));
    assert_eq!(second.created_us, 0, "milliseconds would be after the year 9999");
    assert_eq!(parsed.texts(), ["root", "reply", "private", "group", "note", "reminder"]);
    let reasons = ["canvas", "channel_purpose", "unknown_member", "unlisted_directory"];
    assert_eq!(parsed.skipped(), reasons.map(|reason| (reason, 1)));
}

#[test]
fn every_packing_gives_the_same_result() {
    let expected = parse_files(workspace()).unwrap();
    let root = tempfile::tempdir().unwrap();
    for (name, mut source) in packings(&workspace(), root.path()) {
        assert_eq!(parse(&mut source).unwrap(), expected, "{name}");
    }
    let mut on_windows = workspace();
    for (path, bytes) in on_windows.iter_mut().filter(|(path, _)| !path.starts_with("__")) {
        *path = path.replace('ü', "├╝").replace("日本", "µùÑµ£¼");
        *bytes = [b"\xef\xbb\xbf\r\n", &bytes[..], b"\r\n"].concat();
    }
    assert_eq!(parse_files(on_windows).unwrap(), expected);
}

#[test]
fn a_name_in_two_lists_does_not_publish_private_messages() {
    let groups = json!([{"id": "G1", "name": "general"}]);
    let parsed =
        parse_files(export(&[("groups.json", groups), ("general/1.json", day("U1", "x"))]))
            .unwrap();
    assert_eq!(parsed.directory.conversations[parsed.messages[0].conversation].kind, Private);
}

#[test]
fn unsafe_entries_are_counted() {
    let parsed = parse_files(export(&[("../general/1.json", day("U1", "x"))])).unwrap();
    assert_eq!((parsed.messages.len(), parsed.skipped()), (0, vec![("unsafe_path", 1)]));
}

#[test]
fn other_exports_are_named() {
    for (paths, expected) in [
        (&["import.jsonl", "data/a.png"][..], "a Mattermost export"),
        (&["channels.json"], "without users.json"),
        (&["users.json"], "without channels.json"),
        (&["export.zip"], "wrapper around a zip"),
        (&["notes.txt", "export/channels.json"], "next to a Slack export"),
        (&["org_users.json", "dms.json", "teams/a/channels.json"], "Enterprise Grid"),
        (&["photo.jpg"], "not a Slack export"),
        (&[], "not a Slack export"),
    ] {
        let error = parse(&mut Source::from_entries(paths.iter().map(|it| (it, "[]"))).unwrap());
        assert!(error.unwrap_err().to_string().contains(expected), "{expected}");
    }
}

#[test]
fn invalid_strings_are_repaired_and_invalid_syntax_is_located() {
    let bytes =
        b"[{\"ts\":\"1\",\"text\":\"a\\ud83d\"}, 7, null, {\"ts\":\"2\",\"text\":\"b\xff\"}]";
    let parsed = parse_day(bytes).unwrap();
    assert_eq!(parsed.texts(), ["a\u{fffd}", "b\u{fffd}"]);
    assert_eq!(parsed.skipped(), [("invalid_record", 2)]);
    for empty in ["[]", " [\n] ", "null"] {
        assert_eq!(parse_day(empty).unwrap().messages, []);
    }
    for (text, expected) in [
        ("", "line 1: the file is truncated"),
        ("[{},\n{\n\"ts\":", "line 3: the file is truncated"),
        ("[{},\n", "line 2: the file is truncated"),
        ("[\n{\n,}]", "line 3: key must be a string"),
        ("[{}\n{}]", "line 2: expected `,` or `]`"),
        ("{}", "expected a JSON array"),
        ("[]\n[]", "line 2: text follows"),
    ] {
        let error = parse_day(text).unwrap_err().to_string();
        assert!(
            error.starts_with("general/2020-01-01.json") && error.contains(expected),
            "{error}"
        );
    }
}

#[test]
fn items_may_span_chunks() {
    let items = r#"123, {"a": ["é\n", -1.5e3, true]} ,"b"]"#;
    let expected: Vec<Value> = serde_json::from_str(&format!("[{items}")).unwrap();
    for shift in 0..=items.len() + 1 {
        let padding = " ".repeat(usize::try_from(array::CHUNK_BYTES).unwrap() - shift);
        let mut source = Source::from_entries([("a", format!("[{padding}{items}"))]).unwrap();
        let mut found = Vec::<Value>::new();
        array::for_each(&mut source, "a", |item, _line| {
            found.extend(item);
            Ok(())
        })
        .unwrap();
        assert_eq!(found, expected, "{shift}");
    }
}

#[test]
fn files_and_records_are_limited() {
    for (size, is_too_large) in [(FILE_BYTES_MAX, false), (FILE_BYTES_MAX + 1, true)] {
        let mut bytes = zip(&export(&[]), stored());
        let size = u32::try_from(size).unwrap().to_le_bytes();
        patch(&mut bytes, CENTRAL_HEADER, |header| header[24..28].copy_from_slice(&size));
        let error = parse(&mut Source::from_zip_bytes(&bytes).unwrap()).unwrap_err().to_string();
        assert_eq!(error.contains("one JSON file is 256 MB"), is_too_large, "{error}");
    }
    let record = |bytes: usize| parse_day(format!(r#"[{{"x":"{}"}}]"#, "x".repeat(bytes - 8)));
    assert_eq!(record(RECORD_BYTES_MAX).unwrap().skipped(), [("invalid_record", 1)]);
    assert_matches!(record(RECORD_BYTES_MAX + 1), Err(ImportError::TooLarge { .. }));
}

#[test]
fn the_objects_and_values_of_a_record_are_limited() {
    let StructureLimits { objects, values } = crate::slack::RECORD_STRUCTURE_MAX;
    // The record itself is an object with one value.
    for (item, count_max) in [("{}", objects - 1), ("0", values - 1)] {
        let day =
            |count| format!(r#"[{{}}, {{"blocks":[{}]}}, {{}}]"#, vec![item; count].join(","));
        assert_eq!(parse_day(day(count_max)).unwrap().skipped(), [("invalid_record", 3)]);
        assert_matches!(parse_day(day(count_max + 1)), Err(ImportError::TooComplex { .. }));
    }
}

#[test]
fn users_and_conversations_are_limited() {
    let list = |count| {
        let records: Vec<_> = (0..count).map(|id| format!(r#"{{"id":"{id}"}}"#)).collect();
        format!("[{}]", records.join(","))
    };
    // Each full list is accepted, so the error names the file with the next item.
    let users = [
        ("users.json", list(USERS_MAX)),
        ("dms.json", r#"[{"id":"D","members":["U"]}]"#.to_owned()),
    ];
    let conversations = [
        ("channels.json", list(CONVERSATIONS_MAX)),
        ("dms.json", r#"[{"id":"D"}]"#.to_owned()),
        ("users.json", list(0)),
    ];
    for entries in [&users[..], &conversations] {
        let error = parse(&mut Source::from_entries(entries.iter().cloned()).unwrap()).unwrap_err();
        assert_matches!(&error, ImportError::TooMany { path, .. } if path.starts_with("dms.json"));
    }
}

#[cfg(feature = "exports")]
#[test]
fn public_exports_give_their_expected_counts() {
    use std::{collections::BTreeSet, fs};

    let fixtures = crate::public_exports();
    let parsed = parse(&mut Source::open(&fixtures.join("slackdump/slack.zip")).unwrap()).unwrap();
    let (users, messages) = (&parsed.directory.users, &parsed.messages);
    let roots: Vec<_> = messages.iter().filter_map(|it| Some(it.root?.id)).collect();
    let expected = fs::read(fixtures.join("slackdump/slack.expected.json")).unwrap();
    let expected: Value = serde_json::from_slice(&expected).unwrap();
    for (pointer, count) in [
        ("/counts/users", users.len()),
        ("/counts/users_deleted", users.iter().filter(|it| it.suspended).count()),
        ("/counts/channels", parsed.directory.conversations.len()),
        ("/counts/messages", messages.iter().filter(|it| !it.deleted).count()),
        ("/counts/replies", roots.len()),
        ("/counts/threads", roots.iter().collect::<BTreeSet<_>>().len()),
        ("/counts/reactions", messages.iter().flat_map(|it| &it.reactions).count()),
        ("/counts/files", messages.iter().flat_map(|it| &it.files).count()),
        ("/subtypes/tombstone", messages.iter().filter(|it| it.deleted).count()),
        ("/traps/edited", messages.iter().filter(|it| it.edited).count()),
    ] {
        assert_eq!(expected.pointer(pointer), Some(&count.into()), "{pointer}");
    }
    assert_eq!(parsed.skipped.get("notice"), 1);

    let thread =
        parse_day(fs::read(fixtures.join("zulip/slack-thread-broadcast.json")).unwrap()).unwrap();
    let facts: Vec<_> =
        thread.messages.iter().map(|it| (it.root.is_some(), it.thread_only)).collect();
    assert_eq!(facts, [(false, false), (true, true), (true, false)]);
}

#[test]
fn files_are_found_in_the_layouts_of_slackdump() {
    for path in ["general/attachments/F5-a.json", "attachments/F5-a.json", "__uploads/F5/a.json"] {
        let day = json!([{"user": "U1", "ts": "1.0", "files": [{"id": "F5", "name": "a.json"}]}]);
        let parsed =
            parse_files(export(&[("general/2020-01-01.json", day), (path, json!(1))])).unwrap();
        assert_eq!(
            parsed.messages[0].files[0].content,
            crate::model::FileContent::Archive(path.into())
        );
        assert_eq!(parsed.skipped(), []);
    }
}

#[test]
fn a_loss_names_its_place_and_its_messages() {
    let mut files = export(&[("ﾋﾞｭｰｱ/2020-01-01.json", json!([{"ts": "1.0"}, {"ts": "2.0"}]))]);
    files
        .push(("general/2020-01-01.json".into(), b"[\n{\"ts\":\n\"1.0\"},\n{\"ts\":\n[]}]".into()));
    let skipped = parse_files(files).unwrap().skipped;
    for (reason, place, messages) in [
        ("unlisted_directory", "ﾋﾞｭｰｱ/", 2),
        ("invalid_record", "general/2020-01-01.json, line 4", 1),
    ] {
        assert_eq!(skipped.losses(reason), [crate::model::Loss { place: place.into(), messages }]);
    }
}
