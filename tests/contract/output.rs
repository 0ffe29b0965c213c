//! Contract of machine-readable output, from a real cluster: the JSON of `chatctl` and `node wal`, exit codes and
//! metrics.

mod features;
mod sign_in;

use std::{
    fs::{self, File},
    io::{BufRead, BufReader, Write},
    os::unix::fs::FileExt,
    process::{Command, Output, Stdio},
};

use serde_json::Value;
use tempfile::TempDir;
use tests::{
    cluster::Cluster,
    oidc_provider::OidcProvider,
    push_service::{self, PushService},
};

use crate::{
    PROGRAMS,
    fact::{Facts, Meaning},
};

/// Runs commands and records their output, using every key of `chatctl.toml`.
struct Recorder {
    home: TempDir,
    facts: Facts,
}

/// Runs the commands against a three-node cluster.
pub(crate) async fn facts() -> Facts {
    let (provider, push) = (OidcProvider::start().await, PushService::start().await);
    let config = format!("{}\n{}", push_service::NODE_CONFIG, provider.config());
    let mut cluster = Cluster::start_with(PROGRAMS, 3, &config).await;
    let mut recorder = Recorder::new(&cluster);
    recorder.run_messaging(&cluster.owner_token());
    recorder.run_administration();
    recorder.run_reactions_and_files();
    recorder.run_bots_and_user_groups();
    recorder.run_forwarding().await;
    recorder.run_scheduling();
    recorder.run_guests_and_undo();
    recorder.run_import_and_export();
    recorder.run_push(&cluster, &push).await;
    recorder.run_single_sign_on(&cluster, &provider).await;
    recorder.run_second_factor();
    recorder.run_inspection();
    recorder.run_rejected();
    // Some metrics exist only on the leader.
    for id in cluster.ids() {
        let api = cluster.api(id).with_token(&recorder.token("alice"));
        metrics(&api.send_once("GET /metrics", Value::Null).await.text(), &mut recorder.facts);
    }
    recorder.run_cluster_changes();
    // Node 1 is now the leader. With no node to transfer leadership to, it stays in the term in which it voted for
    // itself, so the vote that `node wal inspect` shows is never null.
    cluster.kill_all(&[2, 3]);
    cluster.terminate(1).await;
    let mut login = recorder.command("bob", &["--timeout", "1s", "login", "alice"]);
    login.env("HOLDFAST_ENDPOINTS", cluster.url(1));
    recorder.record_failure("without a node", &mut login);
    recorder.run_wal_commands(&cluster);
    recorder.facts
}

impl Recorder {
    fn new(cluster: &Cluster) -> Self {
        let home = tempfile::tempdir().unwrap();
        fs::copy(cluster.ca(), home.path().join("ca.pem")).unwrap();
        let config = include_str!("chatctl.toml").replace("NODE", cluster.url(1));
        fs::write(home.path().join("chatctl.toml"), config).unwrap();
        Self { home, facts: Facts::new() }
    }

    fn command(&self, profile: &str, words: &[&str]) -> Command {
        let mut command = Command::new(PROGRAMS.chatctl());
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

    /// Runs a command, records its output as `name`, and returns the last object.
    fn record(&mut self, profile: &str, name: &str, words: &[&str]) -> Value {
        let output = self.command(profile, words).output().unwrap();
        self.record_output(name, &output)
    }

    fn record_output(&mut self, name: &str, output: &Output) -> Value {
        let complaint = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{name}: {complaint}");
        let text = String::from_utf8_lossy(&output.stdout);
        let mut last = Value::Null;
        for line in text.lines() {
            last = serde_json::from_str(line).unwrap_or_else(|_| panic!("{name}: {line}"));
            record_types(&format!("gives {name}"), &last, &mut self.facts);
        }
        last
    }

    fn record_failure(&mut self, name: &str, command: &mut Command) {
        let output = command.output().unwrap();
        let complaint = String::from_utf8(output.stderr).unwrap();
        let last = complaint.lines().last().unwrap_or_else(|| panic!("{name}: stderr is empty"));
        let error: Value = serde_json::from_str(last).unwrap_or_else(|_| panic!("{name}: {last}"));
        record_types("gives chatctl error", &error, &mut self.facts);
        let (exit, code) =
            (output.status.code().unwrap(), error["error"]["code"].as_str().unwrap());
        self.facts.insert(format!("is exit {name}"), Meaning::of(format!("{exit} {code}")));
    }

    fn run_messaging(&mut self, invite: &str) {
        self.record("alice", "chatctl register", &["register", "alice", "--invite", invite]);
        // Otherwise the retention periods would still be pending, and missing from the output.
        self.run("alice", "admin settings", &["--undo-within", "0"]);
        self.record("bob", "chatctl register", &["register", "bob"]);
        self.record(
            "alice",
            "chatctl channel create",
            &["channel", "create", "general", "--topic", "all"],
        );
        self.record("bob", "chatctl channel join", &["channel", "join", "general"]);
        self.record("alice", "chatctl channel invite", &["channel", "invite", "general", "@bob"]);
        self.record("alice", "chatctl channel members", &["channel", "members", "general"]);
        let sent = self.record("alice", "chatctl send", &["send", "#general", "one"]);
        let id = sent["id"].as_str().unwrap().to_owned();
        self.record("bob", "chatctl send", &["send", "#general", "two", "--reply-to", &id]);
        let mut lines = self.command("bob", &["send", "@alice", "--lines"]);
        let mut lines = lines.stdin(Stdio::piped()).spawn().unwrap();
        lines.stdin.take().unwrap().write_all(b"three\nfour\n").unwrap();
        let output = lines.wait_with_output().unwrap();
        self.record_output("chatctl send --lines", &output);
        self.record("alice", "chatctl inbox", &["inbox"]);
        self.record("alice", "chatctl read", &["read"]);
        self.record("alice", "chatctl mark", &["mark", "@bob"]);
        self.record("alice", "chatctl edit", &["edit", &id, "first"]);
        self.record("alice", "chatctl read", &["read", "#general"]);
        let mut follow = self.command("bob", &["follow", "--since", "0"]).spawn().unwrap();
        let mut line = String::new();
        BufReader::new(follow.stdout.take().unwrap()).read_line(&mut line).unwrap();
        follow.kill().unwrap();
        follow.wait().unwrap();
        record_types(
            "gives chatctl follow",
            &serde_json::from_str(&line).unwrap(),
            &mut self.facts,
        );
        self.record("alice", "chatctl delete", &["delete", &id]);
        self.record("bob", "chatctl channel leave", &["channel", "leave", "general"]);
    }

    fn run_inspection(&mut self) {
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
            self.record("alice", &format!("chatctl {}", name.join(" ")), words);
        }
        // Only the output format matters, not whether the checks pass.
        let output = self.command("alice", &["doctor"]).output().unwrap();
        for line in String::from_utf8(output.stdout).unwrap().lines() {
            let check: Value = serde_json::from_str(line).unwrap();
            let name = check["check"].as_str().unwrap();
            self.facts.insert(format!("gives chatctl doctor {name}"), Meaning::of("check"));
            record_types("gives chatctl doctor", &check, &mut self.facts);
        }
    }

    fn run_rejected(&mut self) {
        for (name, profile, words) in [
            ("of a name that is taken", "carol", &["register", "bob"][..]),
            ("without a login", "carol", &["whoami"]),
            ("without a right", "bob", &["admin", "settings"]),
            ("of a wrong word", "bob", &["send", "bob", "x", "--no-such-flag"]),
            ("without such a channel", "bob", &["send", "#nowhere", "x"]),
            ("without such a message", "bob", &["edit", "999999", "x"]),
        ] {
            let mut command = self.command(profile, words);
            self.record_failure(name, &mut command);
        }
        self.record("bob", "chatctl account delete", &["account", "delete", "--yes"]);
        self.record("alice", "chatctl logout", &["logout"]);
        self.record("alice", "chatctl login", &["login", "alice"]);
    }

    fn run_wal_commands(&mut self, cluster: &Cluster) {
        let data = cluster.node_dir(1).join("data");
        for words in [&["inspect"][..], &["verify"], &["repair", "--dry-run"]] {
            let mut command = Command::new(PROGRAMS.node);
            let output = command.arg("wal").args(words).arg("--json").arg(&data).output().unwrap();
            self.record_output(&format!("node wal {}", words[0]), &output);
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
        // Corrupt the middle of the acknowledged data.
        let segment = data.join("seg-00000000000000000001.wal");
        let segment = File::options().write(true).open(segment).unwrap();
        segment.write_all_at(&[7; 4096], 8192).unwrap();
        let verify = Command::new(PROGRAMS.node).args(["wal", "verify"]).arg(&data).output();
        let code = verify.unwrap().status.code().unwrap().to_string();
        self.facts.insert("is exit of node wal on damage".to_owned(), Meaning::of(code));
    }
}

/// Records the types in a value. A null does not constrain the type.
fn record_types(place: &str, value: &Value, facts: &mut Facts) {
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
        record_types(&format!("{place}[]"), item, facts);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        record_types(&format!("{place}.{name}"), field, facts);
    }
}

/// Records metric names, types and label names.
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
fn parses_metric_names_and_labels() {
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
