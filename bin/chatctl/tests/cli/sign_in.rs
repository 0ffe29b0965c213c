//! Second factors, browser logins and reauthentication, from a script and on a terminal.

use std::{
    io::{Read, Write},
    sync::atomic::{AtomicU32, Ordering},
};

use serde_json::{Value, json};

use crate::fixture::{Fixture, code, healthy, stderr, stdout};

const PROVIDER_URL: &str =
    "https://idp.test/?redirect_uri=https%3A%2F%2Fchat.test%2Fsso%2Fcallback";
const CODE_PROMPT: &str = "or a recovery code: ";

fn refusal(status: u16, code: &str) -> (u16, Value) {
    (status, json!({"error": {"code": code, "message": "because", "hint": "do this"}}))
}

/// A node that accepts the code 111111. The listed fields of `GET /v1/me/security` are true.
fn node(flags: &'static [&str]) -> Fixture {
    let fixture = Fixture::new(move |line, body| match line {
        "GET /v1/me/security" => {
            let has = |flag| flags.contains(&flag);
            let security = json!({
                "has_password": has("has_password"), "confirmed": has("confirmed"), "totp": has("totp"),
                "password_login": true, "sso_linked": true, "recovery_codes_left": 0,
                "second_factor_required": false, "must_enroll": false,
            });
            (200, security)
        }
        _ if body.contains(r#""code""#) && !body.contains("111111") => {
            refusal(401, "second_factor_invalid")
        }
        "POST /v1/login" | "POST /v1/reset" if body.contains(r#""code""#) => {
            healthy("POST /v1/login", r#""password":"secret word""#)
        }
        "POST /v1/login" | "POST /v1/reset" => refusal(401, "second_factor_required"),
        "POST /v1/me/totp" => (200, json!({"secret": "SEED", "uri": "otpauth:", "qr": ["1"]})),
        "PUT /v1/me/totp" => (200, json!({"recovery_codes": ["aaaa", "bbbb"]})),
        "DELETE /v1/me" | "DELETE /v1/me/totp" | "PUT /v1/me/password" => (204, Value::Null),
        "POST /v1/me/push/7/test" => refusal(502, "push_failed"),
        _ => healthy(line, body),
    });
    let login = ["login", "alice", "--password-stdin", "--code", "111111"];
    assert_eq!(code(&fixture.run_with_stdin(&login, "secret word\n")), 0);
    fixture
}

/// The bodies of the requests to this route.
fn bodies(fixture: &Fixture, route: &str) -> Vec<String> {
    let (seen, prefix) = (fixture.seen.lock().unwrap(), format!("{route} "));
    seen.iter().filter_map(|line| line.strip_prefix(&prefix)).map(str::to_owned).collect()
}

/// Runs a command on a pseudo-terminal, and answers its prompts. Returns the exit code and all output.
fn on_terminal(fixture: &Fixture, arguments: &str, dialog: &[(&str, &str)]) -> (i32, String) {
    let (terminal, device) = pty_process::blocking::open().unwrap();
    let mut child = pty_process::blocking::Command::new(env!("CARGO_BIN_EXE_chatctl"))
        .args(arguments.split(' '))
        .env_clear()
        .env("HOME", fixture.home.path())
        .env("HOLDFAST_ENDPOINTS", &fixture.endpoint)
        .env("HOLDFAST_PASSWORD", "secret word")
        .spawn(device)
        .unwrap();
    let (mut keyboard, mut screen) = (&terminal, &terminal);
    let mut output = Vec::new();
    for (prompt, answer) in dialog {
        let start = output.len();
        while !output[start..].ends_with(prompt.as_bytes()) {
            let mut byte = [0];
            assert_eq!(screen.read(&mut byte).unwrap(), 1, "{}", String::from_utf8_lossy(&output));
            output.extend(byte);
        }
        writeln!(keyboard, "{answer}").unwrap();
    }
    // Linux reports the end of a terminal's output as an error.
    drop(screen.read_to_end(&mut output));
    (child.wait().unwrap().code().unwrap(), String::from_utf8(output).unwrap())
}

#[test]
fn a_sign_in_prompts_for_the_code_or_names_the_flag() {
    let fixture = node(&[]);
    for command in ["login alice", "reset-password LINK"] {
        let arguments: Vec<&str> = command.split(' ').chain(["--password-stdin"]).collect();
        let output = fixture.run_with_stdin(&arguments, "secret word\n");
        assert_eq!(code(&output), 1);
        assert!(stderr(&output).contains("hint: add --code"), "{}", stderr(&output));
        let dialog = [(CODE_PROMPT, "222222"), (CODE_PROMPT, "111111")];
        let (exit, screen) = on_terminal(&fixture, command, &dialog);
        assert!(exit == 0 && screen.contains("logged in as alice"), "{screen}");
    }
    assert_eq!(on_terminal(&fixture, "login alice", &[(CODE_PROMPT, "222222"); 3]).0, 1);
    assert_eq!(on_terminal(&fixture, "login alice --no-input", &[]).0, 1);
}

#[test]
fn a_terminal_shows_the_qr_code_and_completes_the_enrollment() {
    let fixture = node(&["has_password", "totp"]);
    let dialog = [(CODE_PROMPT, "111111"), ("new app: ", "222222"), ("new app: ", "111111")];
    let (exit, screen) = on_terminal(&fixture, "account 2fa enable", &dialog);
    assert_eq!(exit, 0, "{screen}");
    for expected in ["\x1b[38;5;231;48;5;16m████▄████\x1b[0m", "secret: SEED", "aaaa\r\nbbbb"]
    {
        assert!(screen.contains(expected), "{expected}: {screen}");
    }
    let begin = r#"{"code":"111111","password":"secret word"}"#;
    assert_eq!(bodies(&fixture, "POST /v1/me/totp"), [begin]);
}

#[test]
fn a_script_enrolls_in_two_steps() {
    let fixture = node(&["confirmed"]);
    assert_eq!(stdout(&fixture.run(&["account", "2fa", "enable"])), "SEED\n");
    let misplaced = fixture.run(&["account", "2fa", "enable", "--code", "111111"]);
    assert!(code(&misplaced) == 2 && stderr(&misplaced).contains("2fa confirm"), "{misplaced:?}");
    assert_eq!(bodies(&fixture, "POST /v1/me/totp"), ["{}"]);
    let wrong = fixture.run(&["account", "2fa", "confirm", "222222"]);
    assert!(code(&wrong) == 1 && !stderr(&wrong).contains("log in again"), "{wrong:?}");
    assert_eq!(stdout(&fixture.run(&["account", "2fa", "confirm", "111111"])), "aaaa\nbbbb\n");
}

#[test]
fn a_session_that_must_enroll_discovers_the_nodes_afterwards() {
    let enrolled = AtomicU32::new(0);
    let fixture = Fixture::new(move |line, body| match line {
        "PUT /v1/me/totp" => {
            enrolled.store(1, Ordering::Relaxed);
            (200, json!({"recovery_codes": ["aaaa"]}))
        }
        "GET /v1/cluster" if enrolled.load(Ordering::Relaxed) == 0 => {
            refusal(403, "enrollment_required")
        }
        "GET /v1/cluster" => {
            (200, json!({"cluster": "team", "nodes": [{"id": 2, "client": "https://b.test"}]}))
        }
        _ => healthy(line, body),
    });
    let login = fixture.run_with_stdin(&["login", "alice", "--password-stdin"], "secret word\n");
    assert!(code(&login) == 0 && stderr(&login).contains("account 2fa enable"), "{login:?}");
    assert_eq!(code(&fixture.run(&["account", "2fa", "confirm", "111111"])), 0);
    assert!(std::fs::read_to_string(fixture.token_file()).unwrap().contains("https://b.test"));
}

#[test]
fn a_confirmed_session_omits_the_password() {
    let fixture = node(&["has_password", "confirmed"]);
    for input in ["new\n", "old\nnew\n"] {
        assert_eq!(code(&fixture.run_with_stdin(&["passwd", "--password-stdin"], input)), 0);
    }
    let sent = [r#"{"new_password":"new"}"#, r#"{"new_password":"new","password":"old"}"#];
    assert_eq!(bodies(&fixture, "PUT /v1/me/password"), sent);
    assert_eq!(code(&fixture.run(&["account", "delete", "--yes"])), 0);
    assert_eq!(bodies(&fixture, "DELETE /v1/me"), [r#"{"erase_messages":false}"#]);
}

#[test]
fn an_account_without_a_password_must_confirm_in_the_browser() {
    let fixture = node(&["totp"]);
    for command in ["passwd", "account delete --yes", "account unlink-sso", "account 2fa disable"] {
        let output = fixture.run(&command.split(' ').collect::<Vec<_>>());
        assert!(code(&output) == 1 && stderr(&output).contains("login --sso"), "{output:?}");
    }
}

#[test]
fn a_refusal_by_the_push_service_is_not_retried() {
    let output = node(&[]).run(&["account", "push", "test", "7"]);
    assert!(code(&output) == 1 && stderr(&output).contains("[push_failed]"), "{output:?}");
}

#[test]
fn a_browser_login_waits_out_an_outage_and_names_the_account() {
    let polls = AtomicU32::new(0);
    let fixture = Fixture::new(move |line, body| match line {
        "POST /v1/sso/start" => (200, json!({"url": PROVIDER_URL})),
        "GET /v1/me" if polls.fetch_add(1, Ordering::Relaxed) < 9 => refusal(503, "no_leader"),
        _ => healthy(line, body),
    });
    let output = fixture.run(&["login", "--sso", "--quiet", "--timeout", "900ms"]);
    let text = stdout(&output);
    assert!(text.contains("  https://chat.test/#/approve/"), "{output:?}");
    assert!(text.ends_with("logged in as alice\n"), "{output:?}");
}

#[test]
fn a_failed_browser_login_keeps_the_old_session() {
    for (start, error) in [
        ((200, json!({"url": PROVIDER_URL})), "[approval_timeout]"),
        (refusal(502, "sso_unavailable"), "[sso_unavailable]"),
        (refusal(409, "sso_not_configured"), "[sso_not_configured]"),
    ] {
        let fixture = Fixture::new(move |line, body| match line {
            "POST /v1/sso/start" => start.clone(),
            "GET /v1/me" => refusal(401, "session_ended"),
            _ => healthy(line, body),
        });
        fixture.login();
        let output = fixture.run(&["login", "--sso", "--wait", "50ms"]);
        assert!(code(&output) == 1 && stderr(&output).contains(error), "{output:?}");
        assert!(std::fs::read_to_string(fixture.token_file()).unwrap().contains("the-token"));
    }
}
