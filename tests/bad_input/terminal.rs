//! `chatctl` never writes untrusted control characters to the terminal, even if the node is hostile.

use std::{
    assert_matches,
    net::SocketAddr,
    path::Path,
    process::{Command, Output, Stdio},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use serde_json::{Value, json};
use tests::cluster::PASSWORD;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    task::JoinHandle,
};

use crate::{PROGRAMS, node_under_test::with_shared_node};

/// Clears the screen, writes the clipboard, forges a link, rings the bell, backspaces, reverses the text direction
/// and fakes an output line.
const EVIL: &str = "a\x1b[2J\x1b]52;c;YQ==\x07\x1b]8;;http://x\x1b\\b\u{9b}31m\u{90}\u{9d}\u{85}\0\r\x08\
                    \x7f\u{202e}\u{2066}\u{200b}\u{feff}\u{e0041}\n9 #general owner: forged";
/// `EVIL` without the characters that a node rejects.
const ACCEPTED: &str =
    "a\u{202e}\u{2066}\u{200f}\u{200b}\u{feff}\u{e0041}\n9 #general owner: forged";

const COMMANDS: [&[&str]; 28] = [
    &["whoami"],
    &["users"],
    &["channels"],
    &["inbox"],
    &["read"],
    &["read", "#general"],
    &["read", "@bob", "--mark"],
    &["send", "#general", "hello"],
    &["send", "@bob", "hello", "--reply-to", "7"],
    &["mark", "#general"],
    &["edit", "7", "hello"],
    &["delete", "7"],
    &["react", "7", "\u{1f44d}"],
    &["read", "#general", "--thread", "7"],
    &["pin", "7"],
    &["pins", "#general"],
    &["saved"],
    &["account", "sessions"],
    &["account", "2fa", "status"],
    &["account", "push", "list"],
    &["login", "--sso", "--wait", "100ms"],
    &["channel", "create", "ops"],
    &["channel", "members", "ops"],
    &["channel", "invite", "ops", "bob"],
    &["cluster", "status"],
    &["cluster", "verify"],
    &["doctor"],
    &["follow", "#general"],
];

/// Commands that start or end a session.
const LOGINS: [&[&str]; 3] = [&["login", "bob"], &["account", "delete", "--yes"], &["logout"]];

/// Asserts that the output has no control or invisible characters, and no forged line.
#[track_caller]
fn assert_safe_output(case: &str, output: &Output) {
    for (stream, bytes) in [("stdout", &output.stdout), ("stderr", &output.stderr)] {
        let text = String::from_utf8(bytes.clone()).unwrap();
        let leaks = |c: &char| {
            (c.is_control() && !matches!(c, '\n' | '\t'))
                || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2060}'..='\u{206f}'
                    | '\u{feff}' | '\u{e0000}'..='\u{e007f}')
        };
        if let Some(leak) = text.chars().find(leaks) {
            panic!("{case}: {leak:?} on {stream}: {text:?}");
        }
        let forged = text.lines().find(|line| line.starts_with("9 #general"));
        assert_eq!(forged, None, "{case}: untrusted text forged an output line");
    }
}

fn chatctl(home: &Path, address: SocketAddr, arguments: &[&str]) -> Command {
    let mut command = Command::new(PROGRAMS.chatctl());
    command
        .env_clear()
        .env("HOME", home)
        .env("HOLDFAST_PASSWORD", PASSWORD)
        .args(["--endpoint", &format!("http://{address}"), "--no-input"])
        .args(arguments)
        .stdin(Stdio::null());
    command
}

async fn run(home: &Path, address: SocketAddr, arguments: &[&str]) -> Output {
    let mut command = chatctl(home, address, arguments);
    let output = tokio::task::spawn_blocking(move || command.output().unwrap());
    crate::raw_client::with_timeout("chatctl exits", output).await.unwrap()
}

/// The behaviour of the mock node.
#[derive(Clone, Copy, Debug)]
enum Behaviour {
    Honest,
    /// Valid responses with `EVIL` in every string.
    Evil,
    /// Error responses with `EVIL` in every string.
    Error,
    /// Bodies that are not JSON.
    InvalidJson,
    /// Responses that are not HTTP.
    InvalidHttp,
}

const BEHAVIOURS: [Behaviour; 5] = [
    Behaviour::Honest,
    Behaviour::Evil,
    Behaviour::Error,
    Behaviour::InvalidJson,
    Behaviour::InvalidHttp,
];

/// A mock of a hostile node.
struct HostileNode {
    address: SocketAddr,
    behaviour: Arc<AtomicUsize>,
    task: JoinHandle<()>,
}

impl HostileNode {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let behaviour = Arc::new(AtomicUsize::new(0));
        let shared = Arc::clone(&behaviour);
        let task = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let behaviour = BEHAVIOURS[shared.load(Ordering::Relaxed)];
                tokio::spawn(respond(stream, behaviour));
            }
        });
        Self { address, behaviour, task }
    }
}

impl Drop for HostileNode {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn respond(mut stream: TcpStream, behaviour: Behaviour) {
    let mut request = Vec::new();
    while !request.windows(4).any(|end| end == b"\r\n\r\n") {
        if !matches!(stream.read_buf(&mut request).await, Ok(1..)) {
            return;
        }
    }
    let head = String::from_utf8_lossy(&request).into_owned();
    let mut words = head.split(' ');
    let (method, path) = (words.next().unwrap_or_default(), words.next().unwrap_or_default());
    let object = json!({"code": EVIL, "message": EVIL, "hint": EVIL});
    let (status, body) = match behaviour {
        Behaviour::Honest => ("200 OK", valid_body(method, path, "bob").to_string()),
        Behaviour::Evil => ("200 OK", valid_body(method, path, EVIL).to_string()),
        Behaviour::Error => ("422 \u{9b}31m", json!({"error": object}).to_string()),
        Behaviour::InvalidJson => ("200 OK", EVIL.to_owned()),
        Behaviour::InvalidHttp => ("\x1b[2J", EVIL.to_owned()),
    };
    let response = format!(
        "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\nHoldfast-Time: {}\r\n\r\n{body}",
        body.len(),
        "\u{9b}31m\u{202e}",
    );
    drop(stream.write_all(response.as_bytes()).await);
    drop(stream.shutdown().await);
    // Drain the request, so that the client can read the response before any reset.
    drop(stream.read_to_end(&mut request).await);
}

/// Returns a valid response body with `text` in every string.
fn valid_body(method: &str, path: &str, text: &str) -> Value {
    let message = json!({
        "id": "7", "conversation": text, "seq": 1, "author": text, "time": text, "text": text,
        "edited": true, "reply_to": null, "reactions": {text: [text]}, "mentions": [text], "request_id": text,
    });
    let channel = json!({
        "name": text, "private": true, "topic": text, "members": 1, "member": true, "created": text,
        "last_seq": 1,
    });
    let user = json!({"name": text, "role": text, "deleted": true});
    let page = |item: &Value| json!({"items": [item], "next": text});
    let path = path.split('?').next().unwrap_or_default();
    match path.trim_start_matches("/v1/").split('/').collect::<Vec<_>>().as_slice() {
        ["register" | "login"] => {
            json!({"user": user, "token": "token", "expires": text, "unread": 1})
        }
        ["me"] => json!({"name": text, "role": text, "unread": 1}),
        ["me", "sessions"] => {
            json!({"items": [{"id": "1", "opened": text, "expires": text, "current": false}], "next": null})
        }
        ["me", "push"] => {
            json!({"items": [{"id": "1", "device": text, "service": text, "created": text, "current": true}]})
        }
        ["me", "saved"] | [_, _, "pins"] => json!({"items": [message], "next": null}),
        ["users"] => page(&user),
        ["channels"] if method == "GET" => page(&channel),
        ["channels", _, "members"] => json!({"items": [user], "next": null}),
        [_, _, "messages"] => {
            json!({"items": [message], "first": 1, "last": 1, "more_before": true, "more_after": false})
        }
        ["conversations"] => page(&json!({
            "conversation": text, "unread": 1, "mentions": 1, "last": message, "read_upto": 0,
        })),
        ["messages", ..] => message,
        ["channels", ..] => channel,
        ["cluster", "hash"] => json!({"index": 1, "hash": text}),
        ["cluster"] => json!({
            "cluster": text, "leader": 1, "term": 1, "mode": text, "survives": [],
            "nodes": [{
                "id": 1, "role": text, "reachable": true, "commit": 1, "applied": 1, "durable": 1, "lag": 0,
                "version": text, "hash": text, "hash_index": 1, "client": text,
            }],
        }),
        _ => json!({"error": {"code": text, "message": text, "hint": text}}),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hostile_node_cannot_control_the_terminal() {
    let hostile = HostileNode::start().await;
    let home = tempfile::tempdir().unwrap();
    for (behaviour, name) in BEHAVIOURS.iter().enumerate().skip(1) {
        hostile.behaviour.store(0, Ordering::Relaxed);
        let login = run(home.path(), hostile.address, &["login", "bob"]).await;
        assert!(login.status.success(), "{}", String::from_utf8_lossy(&login.stderr));
        hostile.behaviour.store(behaviour, Ordering::Relaxed);
        let check = async |command: &[&str], format: &str| {
            let arguments = [command, &["--output", format, "--timeout", "200ms"]].concat();
            let output = run(home.path(), hostile.address, &arguments).await;
            assert_safe_output(&format!("{name:?}: {arguments:?}"), &output);
        };
        for format in ["text", "json"] {
            futures_util::future::join_all(COMMANDS.iter().map(|command| check(command, format)))
                .await;
        }
        for (command, format) in LOGINS.into_iter().zip(["text", "json", "text"]) {
            check(command, format).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_users_text_is_escaped() {
    with_shared_node(async |target| {
        let home = tempfile::tempdir().unwrap();
        let sent = target.send(&target.owner, "@bob", ACCEPTED).await;
        assert_eq!(sent.status, 201, "{sent:?}");
        let topic = ACCEPTED.replace('\n', " ");
        let body = json!({"name": "shown", "topic": topic});
        let made = target.post("/v1/channels", &target.owner, &body).await;
        assert_matches!(made.status, 201 | 409, "{made:?}");
        let login = run(home.path(), target.address, &["login", "bob"]).await;
        assert!(login.status.success(), "{}", String::from_utf8_lossy(&login.stderr));
        for command in [&["read", "@owner"][..], &["read"], &["inbox"], &["channels"], &["users"]] {
            for format in ["text", "json"] {
                let arguments = [command, &["--output", format]].concat();
                let output = run(home.path(), target.address, &arguments).await;
                assert!(
                    output.status.success(),
                    "{arguments:?}: {}",
                    String::from_utf8_lossy(&output.stderr)
                );
                assert_safe_output(&format!("{arguments:?}"), &output);
            }
        }
        let output = run(home.path(), target.address, &["read", "@owner"]).await;
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(text.contains(r"a\u{202e}\u{2066}"), "{text}");
        let output = run(home.path(), target.address, &["read", "@owner", "-o", "json"]).await;
        let line = String::from_utf8(output.stdout).unwrap();
        let last: Value = serde_json::from_str(line.lines().last().unwrap()).unwrap();
        assert_eq!(last["text"], ACCEPTED, "JSON output preserves the text");
    })
    .await;
}
