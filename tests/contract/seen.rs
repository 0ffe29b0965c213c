//! What programs hear from a real node: the JSON of `chatctl` and `node wal`, exit codes, metrics.

mod features;

use std::{
    fs::{self, File},
    io::{BufRead, BufReader, Write},
    os::unix::fs::FileExt,
    process::{Command, Output, Stdio},
};

use serde_json::Value;
use tempfile::TempDir;
use tests::cluster::Cluster;

use crate::{
    CHATCTL, PROGRAMS,
    fact::{Facts, Meaning},
};

/// Somebody at the command line, with every key of `chatctl.toml` in use.
struct Desk {
    home: TempDir,
    facts: Facts,
}

/// A walk through the commands, on three nodes.
pub(crate) async fn facts() -> Facts {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let mut desk = Desk::new(&cluster);
    desk.talks(&cluster.owner_token());
    desk.administers_the_team();
    desk.reacts_and_shares_files();
    desk.looks_after_it();
    desk.is_refused();
    let session = desk.home.path().join(".local/state/holdfast/alice.json");
    let session: Value = serde_json::from_slice(&fs::read(session).unwrap()).unwrap();
    // Some are the leader's.
    for id in cluster.ids() {
        let url = format!("{}/metrics", cluster.url(id));
        let answer = cluster.http().get(url).bearer_auth(session["token"].as_str().unwrap()).send();
        metrics(&answer.await.unwrap().text().await.unwrap(), &mut desk.facts);
    }
    desk.changes_the_cluster();
    // Node 1 leads now. With nobody to hand over to, it stays in the term in which it voted for itself, so the
    // vote that `node wal inspect` shows is never null.
    cluster.kill_all(&[2, 3]);
    cluster.terminate(1).await;
    let mut login = desk.command("bob", &["--timeout", "1s", "login", "alice"]);
    login.env("HOLDFAST_ENDPOINTS", cluster.url(1));
    desk.ends("without a node", &mut login);
    desk.opens_the_log(&cluster);
    desk.facts
}

impl Desk {
    fn new(cluster: &Cluster) -> Self {
        let home = tempfile::tempdir().unwrap();
        fs::copy(cluster.ca(), home.path().join("ca.pem")).unwrap();
        let config = include_str!("chatctl.toml").replace("NODE", cluster.url(1));
        fs::write(home.path().join("chatctl.toml"), config).unwrap();
        Self { home, facts: Facts::new() }
    }

    fn command(&self, profile: &str, words: &[&str]) -> Command {
        let mut command = Command::new(CHATCTL);
        command
            .env_clear()
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", self.home.path())
            .env("HOLDFAST_CONFIG", self.home.path().join("chatctl.toml"))
            .env("HOLDFAST_PROFILE", profile)
            .args(["-o", "json"])
            .args(words)
            .current_dir(self.home.path())
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        command
    }

    /// Do it, put down what is told as `name`, and give the last of it.
    fn told(&mut self, profile: &str, name: &str, words: &[&str]) -> Value {
        let output = self.command(profile, words).output().unwrap();
        self.heard(name, &output)
    }

    fn heard(&mut self, name: &str, output: &Output) -> Value {
        let complaint = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{name}: {complaint}");
        let text = String::from_utf8_lossy(&output.stdout);
        let mut last = Value::Null;
        for line in text.lines() {
            last = serde_json::from_str(line).unwrap_or_else(|_| panic!("{name}: {line}"));
            see(&format!("gives {name}"), &last, &mut self.facts);
        }
        last
    }

    fn ends(&mut self, name: &str, command: &mut Command) {
        let output = command.output().unwrap();
        let complaint = String::from_utf8(output.stderr).unwrap();
        let last = complaint.lines().last().unwrap_or_else(|| panic!("{name}: it says nothing"));
        let error: Value = serde_json::from_str(last).unwrap_or_else(|_| panic!("{name}: {last}"));
        see("gives chatctl error", &error, &mut self.facts);
        let (exit, code) =
            (output.status.code().unwrap(), error["error"]["code"].as_str().unwrap());
        self.facts.insert(format!("is exit {name}"), Meaning::of(format!("{exit} {code}")));
    }

    fn talks(&mut self, invite: &str) {
        self.told("alice", "chatctl register", &["register", "alice", "--invite", invite]);
        self.told("bob", "chatctl register", &["register", "bob"]);
        self.told(
            "alice",
            "chatctl channel create",
            &["channel", "create", "general", "--topic", "all"],
        );
        self.told("bob", "chatctl channel join", &["channel", "join", "general"]);
        self.told("alice", "chatctl channel invite", &["channel", "invite", "general", "@bob"]);
        self.told("alice", "chatctl channel members", &["channel", "members", "general"]);
        let sent = self.told("alice", "chatctl send", &["send", "#general", "one"]);
        let id = sent["id"].as_str().unwrap().to_owned();
        self.told("bob", "chatctl send", &["send", "#general", "two", "--reply-to", &id]);
        let mut lines = self.command("bob", &["send", "@alice", "--lines"]);
        let mut lines = lines.stdin(Stdio::piped()).spawn().unwrap();
        lines.stdin.take().unwrap().write_all(b"three\nfour\n").unwrap();
        let output = lines.wait_with_output().unwrap();
        self.heard("chatctl send --lines", &output);
        self.told("alice", "chatctl inbox", &["inbox"]);
        self.told("alice", "chatctl read", &["read"]);
        self.told("alice", "chatctl mark", &["mark", "@bob"]);
        self.told("alice", "chatctl edit", &["edit", &id, "first"]);
        self.told("alice", "chatctl read", &["read", "#general"]);
        let mut follow = self.command("bob", &["follow", "--since", "0"]).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(follow.stdout.take().unwrap()).read_line(&mut line).unwrap();
        follow.kill().unwrap();
        follow.wait().unwrap();
        see("gives chatctl follow", &serde_json::from_str(&line).unwrap(), &mut self.facts);
        self.told("alice", "chatctl delete", &["delete", &id]);
        self.told("bob", "chatctl channel leave", &["channel", "leave", "general"]);
    }

    fn looks_after_it(&mut self) {
        for words in [
            &["whoami"][..],
            &["users"],
            &["channels"],
            &["account", "sessions"],
            &["admin", "settings"],
            &["cluster", "status"],
            &["cluster", "verify"],
            &["backup", "all.backup"],
            &["bench", "send", "--duration", "200ms"],
        ] {
            let name = words.iter().take_while(|word| !word.contains(['-', '.']));
            let name: Vec<&str> = name.copied().collect();
            self.told("alice", &format!("chatctl {}", name.join(" ")), words);
        }
        // Whether all is well is another matter.
        let output = self.command("alice", &["doctor"]).output().unwrap();
        for line in String::from_utf8(output.stdout).unwrap().lines() {
            let check: Value = serde_json::from_str(line).unwrap();
            let name = check["check"].as_str().unwrap();
            self.facts.insert(format!("gives chatctl doctor {name}"), Meaning::of("check"));
            see("gives chatctl doctor", &check, &mut self.facts);
        }
    }

    fn is_refused(&mut self) {
        for (name, profile, words) in [
            ("of a name that is taken", "carol", &["register", "bob"][..]),
            ("without a login", "carol", &["whoami"]),
            ("without a right", "bob", &["admin", "settings"]),
            ("of a wrong word", "bob", &["send", "bob", "x", "--no-such-flag"]),
            ("without such a channel", "bob", &["send", "#nowhere", "x"]),
            ("without such a message", "bob", &["edit", "999999", "x"]),
        ] {
            let mut command = self.command(profile, words);
            self.ends(name, &mut command);
        }
        self.told("bob", "chatctl account delete", &["account", "delete", "--yes"]);
        self.told("alice", "chatctl logout", &["logout"]);
        self.told("alice", "chatctl login", &["login", "alice"]);
    }

    fn opens_the_log(&mut self, cluster: &Cluster) {
        let data = cluster.node_dir(1).join("data");
        for words in [&["inspect"][..], &["verify"], &["repair", "--dry-run"]] {
            let mut command = Command::new(PROGRAMS.node);
            let output = command.arg("wal").args(words).arg("--json").arg(&data).output().unwrap();
            self.heard(&format!("node wal {}", words[0]), &output);
        }
        for (name, words) in [
            ("of node without a file", &["--config", "/nowhere/node.toml"][..]),
            ("of node with a wrong word", &["--no-such-flag"]),
            ("of node wal without a log", &["wal", "verify", "/nowhere"]),
        ] {
            let status = Command::new(PROGRAMS.node).args(words).output().unwrap().status;
            let code = status.code().unwrap().to_string();
            self.facts.insert(format!("is exit {name}"), Meaning::of(code));
        }
        // In the middle of what was acknowledged.
        let segment = data.join("seg-00000000000000000001.wal");
        let segment = File::options().write(true).open(segment).unwrap();
        segment.write_all_at(&[7; 4096], 8192).unwrap();
        let verify = Command::new(PROGRAMS.node).args(["wal", "verify"]).arg(&data).output();
        let code = verify.unwrap().status.code().unwrap().to_string();
        self.facts.insert("is exit of node wal on damage".to_owned(), Meaning::of(code));
    }
}

/// Put down what a value is made of. That something is null says nothing of what it may be.
fn see(place: &str, value: &Value, facts: &mut Facts) {
    let kind = match value {
        Value::Null => None,
        Value::Bool(_) => Some("boolean"),
        Value::Number(_) => Some("number"),
        Value::String(_) => Some("string"),
        Value::Array(_) => Some("array"),
        Value::Object(_) => Some("object"),
    };
    let meaning = facts.entry(place.to_owned()).or_insert_with(|| Meaning::of("null"));
    if let Some(kind) = kind {
        meaning.kinds.remove("null");
        meaning.kinds.insert(kind.to_owned());
    }
    for item in value.as_array().into_iter().flatten() {
        see(&format!("{place}[]"), item, facts);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        see(&format!("{place}.{name}"), field, facts);
    }
}

/// Names with their kinds, and the names of labels.
fn metrics(text: &str, facts: &mut Facts) {
    for line in text.lines() {
        if let Some((name, kind)) =
            line.strip_prefix("# TYPE ").and_then(|rest| rest.split_once(' '))
        {
            facts.insert(format!("is metric {name}"), Meaning::of(kind));
        } else if let Some((name, rest)) = line.split_once('{').filter(|_| !line.starts_with('#')) {
            let labels = rest.split("=\"").filter_map(|part| part.rsplit(['"', ',']).next());
            let labels = labels.filter(|label| !label.is_empty() && !label.contains('}'));
            for label in labels {
                facts.insert(format!("is metric {name} by {label}"), Meaning::of("label"));
            }
        }
    }
}

#[test]
fn metrics_are_understood() {
    let mut facts = Facts::new();
    metrics(
        "# HELP a_b It.\n# TYPE a_b counter\na_b_total{peer=\"2\",kind=\"x\"} 1\n# EOF\n",
        &mut facts,
    );
    assert_eq!(
        crate::fact::written(&facts),
        "is metric a_b: counter\nis metric a_b_total by kind: label\nis metric a_b_total by peer: label\n"
    );
}
