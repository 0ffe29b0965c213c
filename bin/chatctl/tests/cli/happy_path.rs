//! Sessions, messages and output, in the normal case and after a session ends.

use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::fixture::{Fixture, cluster, code, healthy, stderr, stdout};

fn without_quorum(_line: &str, _body: &str) -> (u16, Value) {
    (503, json!({"error": {"code": "unavailable", "message": "no leader", "hint": null}}))
}

fn without_session(line: &str, body: &str) -> (u16, Value) {
    match line {
        "POST /v1/login" => healthy(line, body),
        _ => (401, json!({"error": {"code": "session_ended", "message": "over", "hint": null}})),
    }
}

#[test]
fn the_session_is_stored_privately_until_logout() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let mode = std::fs::metadata(fixture.token_file()).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode, 0o600);
    let whoami = fixture.run(&["whoami"]);
    assert_eq!(stdout(&whoami), "alice (member), 2 unread\n");
    assert_eq!(code(&fixture.run(&["logout"])), 0);
    assert!(!fixture.token_file().exists());
    let anonymous = fixture.run(&["whoami", "-o", "json"]);
    assert_eq!((code(&anonymous), stdout(&anonymous).as_str()), (1, ""));
    let error: Value = serde_json::from_str(&stderr(&anonymous)).unwrap();
    assert_eq!(error["error"]["code"], "unauthenticated");
    assert!(error["error"]["hint"].as_str().unwrap().contains("chatctl login"));
}

#[test]
fn profiles_have_separate_sessions() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let other = fixture.run(&["--profile", "bob", "whoami"]);
    assert_eq!(code(&other), 1);
    assert!(stderr(&other).contains("chatctl --profile bob login"), "{}", stderr(&other));
}

#[test]
fn a_token_is_not_sent_to_another_cluster() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let elsewhere = Fixture::new(healthy);
    let output = fixture.run(&["whoami", "--endpoint", &elsewhere.endpoint]);
    assert_eq!(code(&output), 1);
    assert!(elsewhere.seen.lock().unwrap().is_empty());
}

#[test]
fn a_password_can_come_from_the_environment_or_a_command() {
    let fixture = Fixture::new(healthy);
    let register =
        fixture.command(&["register", "alice"]).env("HOLDFAST_PASSWORD", "secret word").output();
    assert_eq!(code(&register.unwrap()), 0);
    let config = fixture.home.path().join("chatctl.toml");
    std::fs::write(&config, "password_command = \"echo secret word\"\n").unwrap();
    let output = fixture.run(&["--config", config.to_str().unwrap(), "login", "alice"]);
    assert_eq!((code(&output), stderr(&output).as_str()), (0, ""));
    let no_prompt = fixture.run(&["login", "alice", "--no-input"]);
    assert_eq!(code(&no_prompt), 2);
    assert!(stderr(&no_prompt).contains("--password-stdin"));
}

#[test]
fn send_prints_the_acknowledged_message() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let text = fixture.run(&["send", "@bob", "hi"]);
    assert_eq!(stdout(&text), "id 20 seq 3 time 2026-01-31 12:00:00\n");
    let piped = fixture.run_with_stdin(&["send", "@bob", "-o", "json"], "two\nlines\n");
    let object: Value = serde_json::from_str(&stdout(&piped)).unwrap();
    assert_eq!((&object["id"], &object["seq"]), (&json!("20"), &json!(3)));
    assert_eq!(object["request_id"].as_str().unwrap().len(), 36);
    let seen = fixture.seen.lock().unwrap();
    assert!(seen.iter().any(|line| line.contains(r#""text":"two\nlines""#)), "{seen:?}");
}

#[test]
fn everything_unread_is_shown_oldest_first_and_marked() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let output = fixture.run(&["read", "--mark"]);
    let wanted = "11 2026-01-31 12:00:00 #general bob: a\n\
                  12 2026-01-31 12:00:00 @bob bob: b\\x1b[2J\n\
                  15 2026-01-31 12:00:00 #general bob: c\n";
    assert_eq!((stdout(&output).as_str(), stderr(&output).as_str()), (wanted, ""));
    let seen = fixture.seen.lock().unwrap();
    let marks: Vec<_> = seen.iter().filter(|line| line.contains("/read ")).collect();
    assert_eq!(
        marks,
        [r#"POST /v1/channels/general/read {"upto":4}"#, r#"POST /v1/direct/bob/read {"upto":1}"#]
    );
}

#[test]
fn cluster_status_prints_text_or_one_json_object() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let text = stdout(&fixture.run(&["cluster", "status"]));
    assert!(text.starts_with("cluster team: leader node 1, term 7, mode majority\n"), "{text}");
    assert!(text.contains("survives the loss of any one of 2 and 3; not of node 1"), "{text}");
    let object = stdout(&fixture.run(&["cluster", "status", "-o", "json"]));
    assert_eq!(serde_json::from_str::<Value>(&object).unwrap(), cluster());
    assert_eq!(object.lines().count(), 1);
}

#[test]
fn exit_codes_distinguish_rejected_from_unavailable() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let refused = fixture.run(&["channel", "join", "nowhere"]);
    assert_eq!(code(&refused), 1);
    assert_eq!(stderr(&refused), "error: not there [not_found]\nhint: look\n");
    for wrong in [&["send", "bob", "x"][..], &["send"], &["--timeout", "0s", "whoami"], &["nope"]] {
        assert_eq!(code(&fixture.run(wrong)), 2, "{wrong:?}");
    }
    let missing = fixture.run(&["--config", "/nowhere.toml", "whoami"]);
    assert_eq!(code(&missing), 2);
    assert!(stderr(&missing).contains("/nowhere.toml"));
    let down = Fixture::new(without_quorum);
    let args = ["register", "alice", "--password-stdin", "--timeout", "200ms"];
    let output = down.run_with_stdin(&args, "secret word\n");
    assert_eq!(code(&output), 3);
    assert!(stderr(&output).contains("no leader"), "{}", stderr(&output));
}

#[test]
fn reads_send_their_consistency_level() {
    let fixture = Fixture::new(|line, body| match line {
        "GET /v1/me?consistency=stale" => healthy("GET /v1/me", body),
        _ => healthy(line, body),
    });
    fixture.login();
    let before = fixture.seen.lock().unwrap().len();
    for level in ["session", "linearizable", "stale", "session"] {
        assert_eq!(code(&fixture.run(&["whoami", "--read", level])), 0, "{level}");
    }
    // Each response of this node carries the next log index.
    let wanted = [
        format!("GET /v1/me not below {}", 100 + before),
        "GET /v1/me".to_owned(),
        "GET /v1/me?consistency=stale".to_owned(),
        format!("GET /v1/me not below {}", 100 + before + 3),
    ];
    assert_eq!(fixture.seen.lock().unwrap()[before..], wanted);
}

#[test]
fn an_ended_session_suggests_logging_in_again() {
    let fixture = Fixture::new(without_session);
    fixture.login();
    let output = fixture.run(&["whoami"]);
    assert_eq!(code(&output), 1);
    assert!(
        stderr(&output).contains("hint: log in again: chatctl login alice"),
        "{}",
        stderr(&output)
    );
}

#[test]
fn a_closed_pipe_exits_quietly() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    let mut child = fixture.command(&["read"]).spawn().unwrap();
    drop(child.stdout.take());
    let output = child.wait_with_output().unwrap();
    assert_eq!((code(&output), stderr(&output).as_str()), (0, ""));
}

#[test]
fn help_and_version_go_to_stdout() {
    let fixture = Fixture::new(healthy);
    let version = fixture.run(&["--version"]);
    assert_eq!(code(&version), 0);
    assert!(stdout(&version).starts_with("chatctl 0."));
    let help = fixture.run(&["send", "--help"]);
    assert_eq!((code(&help), stderr(&help).as_str()), (0, ""));
    assert!(stdout(&help).contains("Examples:"));
}
