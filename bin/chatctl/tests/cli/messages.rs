//! Deleting, editing and marking messages, account commands, completions and man pages.

use serde_json::{Value, json};

use crate::fixture::{Fixture, code, healthy, message, stderr, stdout};

/// Message 7 is alice's own, 8 is bob's, and 9 was deleted before. For 5 and 6, the node does not report what it did.
fn deletable(line: &str, body: &str) -> (u16, Value) {
    let deleted = |author: &str, hidden: Option<bool>| {
        let id = line.rsplit('/').next().unwrap();
        let mut tombstone = json!({"id": id, "conversation": "#general", "seq": 4, "author": author, "deleted": true});
        hidden.into_iter().for_each(|hidden| tombstone["hidden"] = hidden.into());
        (200, tombstone)
    };
    match line {
        "DELETE /v1/messages/5" => deleted("alice", None),
        "DELETE /v1/messages/6" => deleted("bob", None),
        "DELETE /v1/messages/7" => deleted("alice", Some(false)),
        "DELETE /v1/messages/8" => deleted("bob", Some(true)),
        "DELETE /v1/messages/9" => deleted("bob", Some(false)),
        "PATCH /v1/messages/7" => {
            assert_eq!(body, r#"{"text":"better"}"#);
            let mut changed = message(7, "#general", 4, "alice", "better");
            changed["edited"] = true.into();
            (200, changed)
        }
        "GET /v1/direct/bob/messages?limit=1" => {
            (200, json!({"items": [message(12, "@bob", 5, "bob", "b")], "last": 5}))
        }
        "PUT /v1/me/password" => {
            assert_eq!(body, r#"{"new_password":"another word","password":"secret word"}"#);
            (204, Value::Null)
        }
        "DELETE /v1/me" => {
            if !body.contains(r#""password":"secret word""#) {
                let error = json!({"code": "bad_credentials", "message": "wrong password", "hint": "again"});
                return (401, json!({"error": error}));
            }
            (204, Value::Null)
        }
        "GET /v1/me/sessions" => {
            let login = |id: u64, current: bool| {
                json!({"id": id.to_string(), "opened": "2026-01-31T12:00:00.000000Z",
                    "expires": "2026-03-01T00:00:00.000000Z", "current": current})
            };
            (200, json!({"items": [login(3, true), login(4711, false)], "next": null}))
        }
        "DELETE /v1/me/sessions/3" | "DELETE /v1/me/sessions/4711" => (204, Value::Null),
        _ => healthy(line, body),
    }
}

fn fixture() -> Fixture {
    let fixture = Fixture::new(deletable);
    fixture.login();
    fixture
}

#[test]
fn delete_reports_each_message_separately() {
    let fixture = fixture();
    let output = fixture.run(&["delete", "7", "8", "9"]);
    let wanted = "7 #general deleted for everyone\n\
                 8 #general hidden for you\n\
                 9 #general deleted for everyone\n";
    let note = "note: others can still read message 8; a moderator deletes it with: chatctl delete 8 --everyone\n";
    assert_eq!((stdout(&output).as_str(), stderr(&output).as_str()), (wanted, note));
    let unreported = stdout(&fixture.run(&["delete", "5", "6"]));
    assert_eq!(unreported, "5 #general deleted for everyone\n6 #general hidden for you\n");
    let some = fixture.run(&["delete", "10", "8", "-o", "json"]);
    assert_eq!(code(&some), 1);
    let object: Value = serde_json::from_str(&stdout(&some)).unwrap();
    assert_eq!((&object["id"], &object["deleted_for"]), (&json!("8"), &json!("you")));
    assert!(stderr(&some).contains("message 10: not there"), "{}", stderr(&some));
    assert!(stderr(&some).contains("1 of 2"), "{}", stderr(&some));
}

#[test]
fn edit_prints_the_updated_message() {
    let fixture = fixture();
    let output = fixture.run(&["edit", "7", "better"]);
    let wanted = "7 2026-01-31 12:00:00 #general alice: better (edited)\n";
    assert_eq!((stdout(&output).as_str(), stderr(&output).as_str()), (wanted, ""));
}

#[test]
fn mark_reads_up_to_the_end_or_a_sequence_number() {
    let fixture = fixture();
    assert_eq!(stdout(&fixture.run(&["mark", "@bob"])), "@bob is read up to 5\n");
    assert_eq!(stdout(&fixture.run(&["mark", "@bob", "--upto", "2"])), "@bob is read up to 2\n");
    let seen = fixture.seen.lock().unwrap();
    let marks: Vec<_> = seen.iter().filter(|line| line.contains("/read ")).collect();
    let wanted =
        [r#"POST /v1/direct/bob/read {"upto":5}"#, r#"POST /v1/direct/bob/read {"upto":2}"#];
    assert_eq!(marks, wanted);
}

#[test]
fn a_password_is_changed_from_two_lines() {
    let fixture = fixture();
    let output =
        fixture.run_with_stdin(&["passwd", "--password-stdin"], "secret word\nanother word\n");
    assert_eq!((code(&output), stderr(&output).as_str()), (0, ""));
    let one = fixture.run_with_stdin(&["passwd", "--password-stdin"], "secret word\n");
    assert_eq!(code(&one), 2);
    assert!(stderr(&one).contains("second line"), "{}", stderr(&one));
    let anonymous = fixture.run(&["passwd"]);
    assert_eq!(code(&anonymous), 2);
    assert!(stderr(&anonymous).contains("--password-stdin"), "{}", stderr(&anonymous));
}

#[test]
fn sessions_are_listed_and_logged_out() {
    let fixture = fixture();
    let list = stdout(&fixture.run(&["account", "sessions"]));
    let wanted = "id    since                until                device\n\
                 3     2026-01-31 12:00:00  2026-03-01 00:00:00  -       current\n\
                 4711  2026-01-31 12:00:00  2026-03-01 00:00:00  -\n";
    assert_eq!(list, wanted);
    assert_eq!(
        stdout(&fixture.run(&["account", "sessions", "--end", "4711"])),
        "logged out session 4711\n"
    );
    assert!(fixture.token_file().exists());
    assert_eq!(
        stdout(&fixture.run(&["account", "sessions", "--end", "3"])),
        "logged out this session\n"
    );
    assert!(!fixture.token_file().exists());
}

#[test]
fn account_deletion_requires_confirmation() {
    let fixture = fixture();
    for args in [
        &["account", "delete"][..],
        &["account", "delete", "--no-input"],
        &["account", "delete", "--password-stdin"],
    ] {
        let output = fixture.run_with_stdin(args, "secret word\n");
        assert_eq!(code(&output), 2, "{args:?}");
        assert!(stderr(&output).contains("--yes"), "{}", stderr(&output));
    }
    let wrong =
        fixture.run_with_stdin(&["account", "delete", "--yes", "--password-stdin"], "wrong\n");
    assert_eq!(code(&wrong), 1);
    assert!(stderr(&wrong).contains("wrong password"), "{}", stderr(&wrong));
    assert!(!stderr(&wrong).contains("log in again"), "{}", stderr(&wrong));
    assert!(fixture.token_file().exists());

    let args = ["account", "delete", "--erase-messages", "--yes", "--password-stdin", "--no-input"];
    let output = fixture.run_with_stdin(&args, "secret word\n");
    assert_eq!((code(&output), stdout(&output).as_str()), (0, "deleted the account alice\n"));
    for expected in
        ["2 messages are unread", "deleted for everyone", "alice can never be registered again"]
    {
        assert!(stderr(&output).contains(expected), "{expected}: {}", stderr(&output));
    }
    assert!(!fixture.token_file().exists());
    let seen = fixture.seen.lock().unwrap();
    let last = seen.iter().rfind(|line| line.starts_with("DELETE /v1/me ")).unwrap();
    assert!(last.contains(r#""erase_messages":true"#), "{last}");
}

#[test]
fn completions_and_man_pages_need_no_node() {
    let fixture = Fixture::new(healthy);
    for (shell, word) in
        [("bash", "_chatctl"), ("zsh", "#compdef chatctl"), ("fish", "complete -c chatctl")]
    {
        let output = fixture.run(&["completions", shell, "--config", "/nowhere.toml"]);
        assert_eq!((code(&output), stderr(&output).as_str()), (0, ""));
        assert!(stdout(&output).contains(word), "{shell}");
    }
    let page = stdout(&fixture.run(&["man"]));
    assert!(page.contains(".TH chatctl 1") && page.contains("Example"), "{page}");
    let dir = fixture.home.path().join("man1");
    std::fs::create_dir(&dir).unwrap();
    assert_eq!(code(&fixture.run(&["man", dir.to_str().unwrap()])), 0);
    assert!(dir.join("chatctl-bench-send.1").exists());
    assert!(fixture.seen.lock().unwrap().is_empty());
}
