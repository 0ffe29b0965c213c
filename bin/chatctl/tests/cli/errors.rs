//! Failures: exit codes, the JSON error object and closed pipes.

use serde_json::{Value, json};

use crate::fixture::{Fixture, cluster, code, healthy, stderr, stdout};

fn failing(status: u16, code: &'static str) -> impl Fn(&str, &str) -> (u16, Value) + Send {
    move |line, body| match line {
        "POST /v1/login" | "GET /v1/cluster" => healthy(line, body),
        _ => (status, json!({"error": {"code": code, "message": "because", "hint": "do this"}})),
    }
}

/// Parses the single `error` object on stderr.
fn error_object(text: &str) -> Value {
    let lines: Vec<&str> = text.lines().collect();
    assert_eq!(lines.len(), 1, "{text}");
    serde_json::from_str::<Value>(lines[0]).unwrap()["error"].take()
}

#[test]
fn exit_codes_match_the_outcome() {
    let send = &["send", "@bob", "hi"][..];
    for (status, name, args, exit) in [
        (403, "not_allowed", send, 1),
        (422, "text_too_long", send, 1),
        (429, "too_fast", send, 1),
        (500, "internal", send, 1),
        (503, "no_leader", send, 3),
        (504, "outcome_unknown", send, 5),
        (504, "outcome_unknown", &["whoami"], 3),
        (404, "no_such_message", &["edit", "7", "x"], 1),
        (404, "no_such_message", &["delete", "7"], 1),
        (404, "no_such_message", &["delete", "7", "8"], 1),
        (409, "last_owner", &["mark", "@bob", "--upto", "1"], 1),
    ] {
        let fixture = Fixture::new(failing(status, name));
        fixture.login();
        // Use a short timeout for errors that are retried until it expires.
        let patience = if status > 500 || status == 429 { "500ms" } else { "30s" };
        let args = [args, &["--timeout", patience]].concat();
        let text = fixture.run(&args);
        assert_eq!((code(&text), stdout(&text).as_str()), (exit, ""), "{name}: {}", stderr(&text));
        assert!(stderr(&text).contains("because") && stderr(&text).contains("hint: "), "{name}");
        let object = fixture.run(&[&args[..], &["-o", "json"]].concat());
        assert_eq!((code(&object), stdout(&object).as_str()), (exit, ""), "{name}");
        for line in stderr(&object).lines() {
            let error = error_object(line);
            for key in ["code", "message", "hint"] {
                assert!(error[key].is_string(), "{name}: {error}");
            }
        }
    }
}

#[test]
fn no_reachable_node_means_nothing_was_done() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    // Point the session at an address with no listener.
    let file = std::fs::read_to_string(fixture.token_file()).unwrap();
    std::fs::write(fixture.token_file(), file.replace(&fixture.endpoint, "http://127.0.0.1:9"))
        .unwrap();
    for args in [&["send", "@bob", "hi"][..], &["whoami"], &["doctor"]] {
        let args = [args, &["--endpoint", "http://127.0.0.1:9", "--timeout", "200ms"]].concat();
        let output = fixture.run(&args);
        assert_eq!(code(&output), 3, "{args:?}: {}", stderr(&output));
        assert!(stderr(&output).contains("http://127.0.0.1:9") || args[0] == "doctor");
    }
}

#[test]
fn usage_errors_are_reported_as_json_too() {
    let fixture = Fixture::new(healthy);
    for wrong in [&["send"][..], &["nope"], &["mark", "bob"], &["--timeout", "0s", "whoami"]] {
        let output = fixture.run(&[wrong, &["--output", "json"]].concat());
        assert_eq!((code(&output), stdout(&output).as_str()), (2, ""), "{wrong:?}");
        let error = error_object(&stderr(&output));
        assert_eq!(error["code"], "usage");
        assert!(error["hint"].as_str().unwrap().contains("--help"), "{error}");
    }
    let config = fixture.run(&["--config", "/nowhere.toml", "whoami", "-o", "json"]);
    assert_eq!((code(&config), &error_object(&stderr(&config))["code"]), (2, &json!("usage")));
}

#[test]
fn usage_errors_suggest_the_correct_form() {
    let fixture = Fixture::new(healthy);
    for (wrong, right) in [
        (&["register", "Zo\u{eb}"][..], "a name is 1 to 32"),
        (&["send", "bob", "hello"], "write @bob"),
        (&["send"], "'#general'"),
        (&["whoami", "--endpoint", "127.0.0.1:7411"], "write http://127.0.0.1:7411"),
    ] {
        let text = fixture.run(wrong);
        assert_eq!((code(&text), stdout(&text).as_str()), (2, ""), "{wrong:?}");
        let hint = stderr(&text).lines().last().unwrap_or_default().to_owned();
        assert!(hint.starts_with("hint: ") && hint.contains(right), "{wrong:?}: {hint}");
        let object = fixture.run(&[wrong, &["-o", "json"]].concat());
        let error = error_object(&stderr(&object));
        assert!(error["hint"].as_str().unwrap().contains(right), "{error}");
    }
}

#[test]
fn a_closed_pipe_ends_every_command_quietly() {
    let fixture = Fixture::new(healthy);
    fixture.login();
    for args in [
        &["whoami"][..],
        &["read"],
        &["inbox"],
        &["inbox", "-o", "json"],
        &["cluster", "status"],
        &["doctor"],
        &["completions", "bash"],
        &["man"],
        &["--help"],
        &["send", "@bob", "hi"],
    ] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = fixture.command(args).stdout(writer).output().unwrap();
        assert_eq!((code(&output), stderr(&output).as_str()), (0, ""), "{args:?}");
    }
}

/// Two nodes; the second reports `hash` as its state hash.
fn two_nodes(hash: &'static str) -> (Fixture, Fixture) {
    let reported = |index: &str, hash: &str| {
        assert_eq!(index, "9");
        (200, json!({"index": 9, "hash": hash}))
    };
    let second = Fixture::new(move |line, body| match line.split_once("hash?index=") {
        Some((_, index)) if hash.is_empty() => (503, json!({"error": {"code": index}})),
        Some((_, index)) => reported(index, hash),
        None => healthy(line, body),
    });
    let other = second.endpoint.clone();
    let first = Fixture::new(move |line, body| match line.split_once("hash?index=") {
        Some((_, index)) => reported(index, "aa"),
        None if line == "GET /v1/cluster" => {
            let mut status = cluster();
            status["nodes"].as_array_mut().unwrap().truncate(2);
            status["nodes"][0]["client"] = "SELF".into();
            status["nodes"][1]["client"] = other.as_str().into();
            (200, status)
        }
        None => healthy(line, body),
    });
    first.login();
    (first, second)
}

#[test]
fn verify_reports_differing_and_unreachable_nodes() {
    for (hash, exit, verdict, error) in [
        ("aa", 0, "same", ""),
        ("bb", 4, "DIFFERS", "damaged"),
        ("", 3, "not compared", "incomplete"),
    ] {
        let (fixture, _second) = two_nodes(hash);
        let args = ["cluster", "verify", "--timeout", "2s"];
        let text = fixture.run(&args);
        assert_eq!(code(&text), exit, "{}{}", stdout(&text), stderr(&text));
        assert!(stdout(&text).contains(verdict), "{}", stdout(&text));
        assert!(exit == 0 || stderr(&text).contains(" 2 "), "{}", stderr(&text));
        let object = fixture.run(&[&args[..], &["-o", "json"]].concat());
        let reported: Value = serde_json::from_str(&stdout(&object)).unwrap();
        assert_eq!((&reported["same"], &reported["index"]), (&json!(exit == 0), &json!(9)));
        if exit != 0 {
            assert_eq!(error_object(&stderr(&object))["code"], error);
        }
    }
}

#[test]
fn doctor_reports_each_check_with_its_fix() {
    let fixture = Fixture::new(|line, body| match line {
        "GET /readyz" => (200, Value::Null),
        _ => healthy(line, body),
    });
    let stranger = fixture.run(&["doctor", "--endpoint", &fixture.endpoint]);
    assert_eq!(code(&stranger), 0, "{}{}", stdout(&stranger), stderr(&stranger));
    assert!(stdout(&stranger).contains("not logged in"), "{}", stdout(&stranger));
    fixture.login();
    let output = fixture.run(&["doctor", "-o", "json"]);
    let lines: Vec<Value> =
        stdout(&output).lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let reported: Vec<String> = lines
        .iter()
        .map(|line| {
            format!("{} {}", line["check"].as_str().unwrap(), line["verdict"].as_str().unwrap())
        })
        .collect();
    // Node 3 is down in the mock status, and the mock node does not report its time. The nodes have no
    // client URLs and no backup schedule.
    let wanted = [
        "name PASS",
        "port PASS",
        "answer PASS",
        "clock WARN",
        "login PASS",
        "version PASS",
        "nodes WARN",
        "disk PASS",
        "backup WARN",
        "quorum WARN",
    ];
    assert_eq!(reported, wanted);
    assert_eq!((code(&output), stderr(&output).as_str()), (0, ""));
    for line in &lines {
        assert_eq!(line["mend"].is_null(), line["verdict"] == "PASS", "{line}");
    }
    // Both a node that is not ready and an unreachable one fail.
    let down = Fixture::new(|line, body| match line {
        "GET /readyz" => (503, Value::Null),
        _ => healthy(line, body),
    });
    let sick =
        down.run(&["doctor", "--endpoint", &down.endpoint, "--endpoint", "http://127.0.0.1:9"]);
    assert_eq!(code(&sick), 1, "{}", stdout(&sick));
    assert_eq!(stdout(&sick).matches("FAIL").count(), 2, "{}", stdout(&sick));
    assert!(stderr(&sick).contains("2 checks failed"), "{}", stderr(&sick));
}
