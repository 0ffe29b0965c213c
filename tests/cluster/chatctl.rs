//! Runs every `chatctl` command against a three-node cluster.

mod bots;
mod conversations;
mod deletion;
mod guests;
mod import;

use std::{
    fs,
    io::Write as _,
    path::Path,
    process::{Child, Command, Output, Stdio},
};

use serde_json::Value;
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    operator_cli::{chatctl_of, stdout_of},
};

use crate::PROGRAMS;

/// Maximum number of unread output lines of a background process.
const LINES_KEPT_MAX: usize = 1024;

/// Runs `chatctl` with one profile per user.
pub(crate) struct Profiles<'a> {
    pub(crate) cluster: &'a Cluster,
    pub(crate) home: TempDir,
}

impl Profiles<'_> {
    pub(crate) fn command(&self, user: &str, arguments: &[&str]) -> Command {
        let mut command = chatctl_of(self.home.path(), self.cluster, &self.cluster.ids());
        command.args(["--profile", user]).args(arguments);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command
    }

    pub(crate) fn run(&self, user: &str, arguments: &[&str]) -> Output {
        self.command(user, arguments).output().unwrap()
    }

    /// Runs a command that must succeed and returns its stdout.
    pub(crate) fn stdout(&self, user: &str, arguments: &[&str]) -> String {
        stdout_of(&mut self.command(user, arguments))
    }

    /// Runs a command that must succeed with `-o json` and returns one object per line.
    pub(crate) fn json(&self, user: &str, arguments: &[&str]) -> Vec<Value> {
        let text = self.stdout(user, &[arguments, &["-o", "json"]].concat());
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// The exit code and the stable code of a command that must fail.
    pub(crate) fn failure(&self, user: &str, arguments: &[&str]) -> (i32, String) {
        let output = self.run(user, &[arguments, &["-o", "json"]].concat());
        let text = String::from_utf8(output.stderr).unwrap();
        let error = text.lines().last().map(serde_json::from_str::<Value>);
        let code = error.unwrap_or_else(|| panic!("{arguments:?} printed no error")).unwrap();
        (output.status.code().unwrap(), code["error"]["code"].as_str().unwrap().to_owned())
    }

    pub(crate) fn with_input(&self, user: &str, arguments: &[&str], input: &str) -> Output {
        let mut child = self.command(user, arguments).stdin(Stdio::piped()).spawn().unwrap();
        child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        child.wait_with_output().unwrap()
    }
}

pub(crate) fn texts(messages: &[Value]) -> Vec<&str> {
    messages.iter().map(|message| message["text"].as_str().unwrap_or("-")).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn every_chatctl_command_works() {
    let mut cluster = Cluster::start_with(PROGRAMS, 3, bots::NODE_CONFIG).await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    accounts(&cli);
    settings(&cli);
    channels(&cli);
    avatars_and_emoji(&cli);
    messages(&cli).await;
    edits_and_deletions(&cli).await;
    bots::run(&cli).await;
    cluster_commands(&cli).await;
    load(&cli, cli.home.path());
    quiet_flag(&cli);
    session_endings(&cli);
    let home = cli.home;
    cluster.kill(3);
    let cli = Profiles { cluster: &cluster, home };
    with_a_node_down(&cli).await;
}

fn accounts(cli: &Profiles<'_>) {
    let token = cli.cluster.owner_token();
    assert_eq!(
        cli.stdout("alice", &["register", "alice", "--invite", &token]),
        "registered as alice (owner)\n"
    );
    assert_eq!(cli.stdout("bob", &["register", "bob"]), "registered as bob (member)\n");
    assert_eq!(cli.stdout("carol", &["register", "carol"]), "registered as carol (member)\n");
    assert_eq!(cli.failure("dave", &["register", "bob"]), (1, "name_taken".to_owned()));
    assert_eq!(cli.failure("dave", &["whoami"]), (1, "unauthenticated".to_owned()));
    assert_eq!(cli.json("bob", &["whoami"])[0]["role"], "member");
    let names = |arguments: &[&str]| -> Vec<String> {
        let users = cli.json("bob", arguments);
        users.iter().map(|user| user["name"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(names(&["users"]), ["alice", "bob", "carol"]);
    assert_eq!(names(&["users", "*o*"]), ["bob", "carol"]);
    assert_eq!(names(&["users", "--limit", "1", "--after", "alice"]), ["bob"]);
}

fn settings(cli: &Profiles<'_>) {
    let shown = "registration    open\nerase-within    1 day\nretention       forever\nundo-within     7 days\nname            team\n\
         push            off\npush-text       off\nrequire-2fa     off\npassword-login  on\nsso-signup      off\n\
         link-previews   off\nsnapshots       on\n";
    assert_eq!(cli.stdout("alice", &["admin", "settings"]), shown);
    let set = ["admin", "settings", "--erase-within", "1d", "--registration", "closed"];
    assert_eq!(cli.json("alice", &set)[0]["registration"], "closed");
    assert_eq!(cli.failure("ivy", &["register", "ivy"]).1, "registration_closed");
    let invite = cli.run("alice", &["admin", "settings", "--registration", "invite"]);
    assert_eq!(invite.status.code(), Some(0), "the setting is accepted");
    assert_eq!(cli.failure("ivy", &["register", "ivy"]).1, "invite_required");
    let link = cli.stdout("alice", &["admin", "invite"]);
    assert_eq!(
        cli.stdout("ivy", &["register", "ivy", "--invite", link.trim()]),
        "registered as ivy (member)\n"
    );
    assert_eq!(cli.json("alice", &["admin", "audit", "--limit", "1"])[0]["act"], "invite");
    cli.stdout("ivy", &["account", "delete", "--yes"]);
    cli.stdout("alice", &["admin", "settings", "--registration", "open"]);
    assert_eq!(cli.failure("bob", &["admin", "settings"]), (1, "not_allowed".to_owned()));
}

fn channels(cli: &Profiles<'_>) {
    cli.stdout("alice", &["channel", "create", "general", "--topic", "all of us"]);
    cli.stdout("alice", &["channel", "create", "staff", "--private"]);
    cli.stdout("bob", &["channel", "join", "general"]);
    cli.stdout("carol", &["channel", "join", "#general"]);
    assert_eq!(cli.failure("bob", &["channel", "join", "staff"]).0, 1);
    let added = cli.stdout("alice", &["channel", "invite", "staff", "@bob"]);
    assert_eq!(added.trim(), "added bob to #staff");
    cli.stdout("bob", &["channel", "join", "staff"]);
    assert_eq!(cli.stdout("bob", &["channel", "members", "staff"]), "alice\nbob\n");
    cli.stdout("bob", &["channel", "leave", "staff"]);
    assert_eq!(cli.stdout("carol", &["channels"]), "#general: all of us\n");
    assert_eq!(
        cli.stdout("alice", &["channels", "--limit", "1", "--after", "general"]),
        "#staff (private)\n"
    );
}

/// Avatars and custom emoji.
fn avatars_and_emoji(cli: &Profiles<'_>) {
    let file = |name: &str, text: &str| {
        let path = cli.home.path().join(name);
        fs::write(&path, text).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let (ship, notes) = (file("ship.gif", "GIF89a\x01\0\x01\0\0\0\0;"), file("notes.txt", "one"));
    let stdout = cli.stdout("bob", &["account", "picture", &ship]);
    assert_eq!(stdout, "avatar updated\n");
    let seen = &cli.json("carol", &["users", "bob"])[0]["picture"];
    assert!(seen.as_str().unwrap().starts_with("/v1/files/"), "{seen}");
    let failure = cli.failure("bob", &["account", "picture", &notes]);
    assert_eq!(failure, (1, "not_a_picture".to_owned()));
    assert_eq!(cli.stdout("bob", &["account", "picture", "--remove"]), "avatar removed\n");
    assert_eq!(cli.stdout("bob", &["emoji", "add", "ship", &ship]), "added :ship:\n");
    assert_eq!(cli.stdout("carol", &["emoji"]), ":ship: by bob\n");
    let failure = cli.failure("carol", &["emoji", "remove", "ship"]);
    assert_eq!(failure, (1, "not_allowed".to_owned()));
    assert_eq!(cli.stdout("alice", &["emoji", "remove", ":ship:"]), "removed :ship:\n");
    assert!(cli.json("carol", &["emoji"]).is_empty());
}

async fn messages(cli: &Profiles<'_>) {
    let mut following = Following::start(cli, "carol");
    following.wait_until_subscribed().await;
    let first = cli.json("alice", &["send", "#general", "one"]);
    let request = first[0]["request_id"].as_str().unwrap();
    let again = cli.json("alice", &["send", "#general", "one", "--request-id", request]);
    assert_eq!(again[0]["id"], first[0]["id"], "a retry is the same message");
    let piped = cli.with_input("alice", &["send", "#general", "--lines"], "two\nthree\n");
    assert_eq!(piped.status.code(), Some(0), "{piped:?}");
    cli.stdout("bob", &["send", "@alice", "psst", "--read", "session"]);

    let page = cli.json("bob", &["read", "#general", "--limit", "2", "--read", "session"]);
    assert_eq!(texts(&page), ["two", "three"]);
    let older = cli.json("bob", &["read", "#general", "--before", "2"]);
    assert_eq!(texts(&older), ["one"]);
    let newer = cli.json("bob", &["read", "#general", "--after", "1", "--limit", "1"]);
    assert_eq!(texts(&newer), ["two"]);
    assert!(cli.stdout("alice", &["inbox", "--read", "stale"]).contains("conversation"));
    assert_eq!(texts(&cli.json("alice", &["read"])), ["psst"]);
    cli.stdout("bob", &["mark", "#general", "--upto", "2"]);
    assert_eq!(texts(&cli.json("bob", &["read", "--unread", "#general"])), ["three"]);
    let newest = "#general is read up to 3\n";
    assert_eq!(cli.stdout("bob", &["mark", "#general", "--upto", "99"]), newest);
    assert_eq!(
        cli.stdout("bob", &["mark", "#general", "--upto", "1"]),
        newest,
        "the read marker never moves back"
    );
    cli.stdout("bob", &["read", "--mark"]);
    assert_eq!(cli.json("bob", &["whoami"])[0]["unread"], 0);
    cli.stdout("alice", &["mark", "@bob"]);
    assert_eq!(cli.json("alice", &["whoami"])[0]["unread"], 0);

    let evil = "\u{1b}]52;c;cm0gLXJm\u{7}";
    assert_eq!(cli.failure("bob", &["send", "@alice", evil]), (1, "text_control".to_owned()));
    cli.stdout("bob", &["send", "#general", "a\u{202e}b"]);
    assert!(cli.stdout("alice", &["read", "#general", "--limit", "1"]).contains(r"a\u{202e}b"));
    following.assert_receives(&["one", "two", "three", "a\u{202e}b"]).await;
}

async fn edits_and_deletions(cli: &Profiles<'_>) {
    let mut following = Following::start(cli, "carol");
    following.wait_until_subscribed().await;
    let sent = cli.json("alice", &["send", "#general", "draft"]);
    let id = sent[0]["id"].as_str().unwrap();
    assert!(cli.stdout("alice", &["edit", id, "final"]).ends_with("alice: final (edited)\n"));
    assert_eq!(cli.failure("bob", &["edit", id, "mine"]).0, 1);
    assert_eq!(cli.json("bob", &["delete", id])[0]["deleted_for"], "you");
    let newest = ["read", "#general", "--limit", "1"];
    assert_eq!(texts(&cli.json("bob", &newest)), ["-"]);
    assert_eq!(texts(&cli.json("carol", &newest)), ["final"]);
    assert_eq!(cli.json("alice", &["delete", id])[0]["deleted_for"], "everyone");
    assert_eq!(cli.json("carol", &newest)[0]["deleted"], true);

    for (name, erase) in [("dave", false), ("eve", true)] {
        cli.stdout(name, &["register", name]);
        cli.stdout(name, &["channel", "join", "general"]);
        cli.stdout(name, &["send", "#general", "I was here"]);
        cli.stdout("alice", &["send", &format!("@{name}"), "stay"]);
        let mut arguments = vec!["account", "delete", "--yes"];
        arguments.extend(erase.then_some("--erase-messages"));
        assert_eq!(cli.json(name, &arguments)[0]["unread"], 1);
        assert_eq!(cli.failure(name, &["whoami"]), (1, "unauthenticated".to_owned()));
        assert_eq!(cli.failure(name, &["register", name]), (1, "name_taken".to_owned()));
        let left = cli.json("carol", &newest);
        let expected = if erase { Value::Null } else { "deleted user".into() };
        assert_eq!(left[0]["author"], expected, "{left:?}");
        assert_eq!(cli.failure("alice", &["send", &format!("@{name}"), "come back"]).0, 1);
    }
    assert_eq!(cli.failure("alice", &["account", "delete", "--no-input"]), (2, "usage".to_owned()));
    let owner = cli.failure("alice", &["account", "delete", "--yes"]);
    assert_eq!(owner, (1, "last_owner".to_owned()));
    // Expect the draft, its edit and its deletion. Then each of the two users sends a message and deletes their
    // account.
    following.assert_receives(&["draft", "final", "-", "I was here", "-", "I was here", "-"]).await;

    let change = |old: &str, new: &str| {
        let lines = format!("{old}\n{new}\n");
        cli.with_input("carol", &["passwd", "--password-stdin"], &lines).status.code()
    };
    assert_eq!(change("not the one", "another password"), Some(1));
    assert_eq!(change(PASSWORD, "another password"), Some(0));
    assert_eq!(cli.json("carol", &["whoami"])[0]["name"], "carol", "this session stays valid");
    assert_eq!(
        cli.failure("carol-at-home", &["login", "carol"]),
        (1, "bad_credentials".to_owned())
    );
    assert_eq!(change("another password", PASSWORD), Some(0));
}

async fn cluster_commands(cli: &Profiles<'_>) {
    let status = cli.json("bob", &["cluster", "status"]);
    assert_eq!(status[0]["nodes"].as_array().unwrap().len(), 3);
    assert!(cli.stdout("bob", &["cluster", "verify"]).contains("same"));
    eventually("the doctor finds nothing", async || {
        // A briefly slow node can fail one run.
        let output = cli.run("bob", &["doctor", "-o", "json"]);
        let text = String::from_utf8(output.stdout).unwrap();
        let checks: Vec<Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        ["name", "port", "tls", "answer", "clock", "login", "version", "quorum"].iter().all(
            |check| {
                let mut of = checks.iter().filter(|line| line["check"] == **check).peekable();
                of.peek().is_some() && of.all(|line| line["verdict"] == "PASS")
            },
        )
    })
    .await;
    assert!(cli.stdout("nobody", &["completions", "bash"]).contains("_chatctl"));
    assert!(cli.stdout("nobody", &["man"]).contains(".TH chatctl"));
}

fn load(cli: &Profiles<'_>, dir: &Path) {
    let history = dir.join("history.jsonl");
    let arguments =
        ["bench", "send", "--clients", "3", "--inflight", "4", "--duration", "500ms", "--history"];
    let file = history.to_str().unwrap();
    let busy = cli.command("alice", &[&arguments[..], &[file, "-o", "json"]].concat()).spawn();
    for _ in 0..3 {
        let verified = cli.stdout("bob", &["cluster", "verify"]);
        assert_eq!(verified.matches("same").count(), 3, "under load: {verified}");
    }
    let output = busy.unwrap().wait_with_output().unwrap();
    let summary = [serde_json::from_slice::<Value>(&output.stdout).unwrap()];
    let acknowledged = summary[0]["acknowledged"].as_u64().unwrap();
    assert!(acknowledged > 0 && summary[0]["p999_ms"].as_f64().unwrap() > 0.0, "{summary:?}");
    let text = fs::read_to_string(history).unwrap();
    let count = |kind: &str| text.lines().filter(|line| line.contains(kind)).count() as u64;
    assert_eq!(count(r#""type":"ok""#), acknowledged);
    assert_eq!(count(r#""type":"invoke""#), acknowledged);
    let newest = cli.json("alice", &["read", "#bench", "--limit", "1"]);
    assert_eq!(newest[0]["seq"].as_u64().unwrap(), acknowledged, "each message is stored once");
    assert!(cli.stdout("alice", &["cluster", "verify"]).contains("same"));
}

/// `-q` prints only errors and requested data.
fn quiet_flag(cli: &Profiles<'_>) {
    let file = cli.home.path().join("quiet.backup");
    for arguments in [
        &["register", "quinn"][..],
        &["login", "quinn"],
        &["channel", "create", "quiet"],
        &["channel", "leave", "quiet"],
        &["channel", "join", "quiet"],
        &["channel", "create", "hidden", "--private"],
        &["channel", "invite", "hidden", "bob"],
        &["send", "#quiet", "hush"],
        &["mark", "#quiet"],
        &["cluster", "verify"],
        &["logout"],
        &["login", "quinn"],
        &["account", "delete", "--yes"],
    ] {
        let output = cli.run("quinn", &[&["-q"], arguments].concat());
        assert_eq!(output.status.code(), Some(0), "{arguments:?}: {output:?}");
        assert!(output.stdout.is_empty() && output.stderr.is_empty(), "{arguments:?}: {output:?}");
    }
    for arguments in [
        &["admin", "settings", "--registration", "open"][..],
        &["cluster", "transfer"],
        &["backup", file.to_str().unwrap()],
    ] {
        assert_eq!(cli.stdout("alice", &[&["-q"], arguments].concat()), "", "{arguments:?}");
    }
    assert!(!cli.stdout("alice", &["-q", "whoami"]).is_empty(), "requested data is printed");
    assert_eq!(
        cli.json("alice", &["-q", "send", "@bob", "hush"]).len(),
        1,
        "JSON output is printed"
    );
}

fn session_endings(cli: &Profiles<'_>) {
    // Log bob in a second time, and end that session from the first one.
    cli.stdout("bob-at-home", &["login", "bob"]);
    let logins = cli.json("bob", &["account", "sessions"]);
    let other = logins.iter().find(|login| login["current"] == false).unwrap();
    cli.stdout("bob", &["account", "sessions", "--end", other["id"].as_str().unwrap()]);
    assert_eq!(cli.failure("bob-at-home", &["whoami"]), (1, "session_ended".to_owned()));

    assert_eq!(cli.stdout("bob", &["logout"]), "bob is logged out\n");
    assert_eq!(cli.failure("bob", &["whoami"]), (1, "unauthenticated".to_owned()));
}

async fn with_a_node_down(cli: &Profiles<'_>) {
    let mut status = Vec::new();
    eventually("the node counts as down", async || {
        status = cli.json("alice", &["cluster", "status"]);
        status[0]["nodes"][2]["reachable"] == false
    })
    .await;
    assert_eq!(cli.failure("alice", &["cluster", "verify"]), (3, "incomplete".to_owned()));
    assert_eq!(cli.failure("alice", &["doctor"]), (1, "unhealthy".to_owned()));
}

/// A `chatctl follow` in the background.
struct Following {
    child: Child,
    lines: std::sync::mpsc::Receiver<String>,
    notes: std::sync::mpsc::Receiver<String>,
}

impl Following {
    const ARGUMENTS: [&str; 4] = ["follow", "#general", "-o", "json"];

    fn start(cli: &Profiles<'_>, user: &str) -> Self {
        Self::spawn(cli.command(user, &Self::ARGUMENTS))
    }

    fn spawn(mut command: Command) -> Self {
        let mut child = command.spawn().unwrap();
        let lines = lines_of(child.stdout.take().unwrap());
        let notes = lines_of(child.stderr.take().unwrap());
        Self { child, lines, notes }
    }

    async fn wait_until_subscribed(&mut self) {
        eventually("the subscription is established", async || {
            self.notes.try_recv().is_ok_and(|note| note.starts_with("following on"))
        })
        .await;
    }

    async fn assert_receives(mut self, expected: &[&str]) {
        let mut received = Vec::new();
        eventually("every message is received", async || {
            received.extend(self.lines.try_iter());
            received.len() >= expected.len()
        })
        .await;
        let received: Vec<Value> =
            received.iter().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!(texts(&received), expected);
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

fn lines_of(from: impl std::io::Read + Send + 'static) -> std::sync::mpsc::Receiver<String> {
    let (sender, receiver) = std::sync::mpsc::sync_channel(LINES_KEPT_MAX);
    std::thread::spawn(move || {
        for line in std::io::BufRead::lines(std::io::BufReader::new(from)).map_while(Result::ok) {
            if sender.send(line).is_err() {
                break;
            }
        }
    });
    receiver
}
