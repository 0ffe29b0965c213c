//! The checks of release 0.1.0. They use `chatctl`, because its messages were recorded with that.

use std::{collections::BTreeSet, fs, path::PathBuf, process::Command};

use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD},
    golden::Release,
    uploader::random_bytes,
};

use super::Team;
use crate::PROGRAMS;

const RELEASE: Release = Release(1);
/// The accounts of that release, with the passwords they had then.
const PEOPLE: [(&str, &str); 2] = [("ann", PASSWORD), ("bob", "Grüße-2026")];
/// Every command of that release.
pub(super) const COMMANDS: &[(&str, &str)] = &[
    ("", "CreateChannel Delete DeleteAccount Edit Invite Join Leave Login Logout Mark OpenToken"),
    ("", "Register Send SetEraseWithin SetPassword SetRegistration"),
];

/// One user's recorded view of one message.
struct RecordedView {
    reader: String,
    message: Value,
}

fn recorded_views() -> Vec<RecordedView> {
    let text = fs::read_to_string(RELEASE.file("texts.jsonl")).unwrap();
    let view = text.lines().map(|line| {
        let mut line: Value = serde_json::from_str(line).unwrap();
        RecordedView {
            reader: line["reader"].as_str().unwrap().to_owned(),
            message: line["message"].take(),
        }
    });
    view.collect()
}

/// Runs `chatctl` with only the golden configuration file.
pub(super) struct GoldenCli<'a> {
    cluster: &'a Cluster,
    home: PathBuf,
}

impl<'a> GoldenCli<'a> {
    pub(super) fn new(cluster: &'a Cluster) -> Self {
        Self { cluster, home: cluster.dir().join("home") }
    }

    /// Logs in every user with their password.
    fn of(cluster: &'a Cluster) -> Self {
        let cli = Self::new(cluster);
        for (name, password) in PEOPLE {
            cli.json(name, password, &["login", name]);
        }
        cli
    }

    pub(super) fn json(&self, name: &str, password: &str, arguments: &[&str]) -> Vec<Value> {
        let output = Command::new(PROGRAMS.chatctl())
            .env_clear()
            .env("HOME", &self.home)
            .env("HOLDFAST_PASSWORD", password)
            .env("HOLDFAST_CONFIG", self.cluster.dir().join("chatctl.toml"))
            .args(["--output", "json", "--profile", name])
            .args(arguments)
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(0), "{name}, {arguments:?}: {stderr}");
        let lines = str::from_utf8(&output.stdout).unwrap().lines();
        lines.map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// Checks that every user reads the recorded messages. Later releases may add fields.
    fn assert_reads_all(&self, recorded: &[RecordedView]) {
        let conversations: BTreeSet<(&str, &str)> = recorded
            .iter()
            .map(|view| (&*view.reader, view.message["conversation"].as_str().unwrap()))
            .collect();
        assert_eq!(conversations.len(), 6);
        for (reader, to) in conversations {
            let read = ["read", to, "--after", "0", "--limit", "1000"];
            let mut now = self.json(reader, "", &read).into_iter();
            let mine = recorded.iter().filter(|view| view.reader == reader);
            for RecordedView { message, .. } in
                mine.filter(|view| view.message["conversation"] == to)
            {
                let now = now.next().unwrap_or_default();
                for (key, value) in message.as_object().unwrap() {
                    assert_eq!(&now[key], value, "{key} of {message}, as {reader} reads it");
                }
            }
        }
    }
}

/// Checks that search finds old messages, as edited, and only for users who may read them.
fn finds_old_texts(cli: &GoldenCli<'_>) {
    let texts = |who, words: &str| -> Vec<Value> {
        let found = cli.json(who, "", &["search", words]);
        found.into_iter().map(|mut message| message["text"].take()).collect()
    };
    assert_eq!(texts("ann", "edit"), ["edited in part 3", "edited in part 2", "edited in part 1"]);
    assert_eq!(texts("bob", "yourself from:bob"), ["hello yourself \u{1f44b}"]);
    assert_eq!(texts("ann", "yourself"), [""; 0], "the message is deleted for ann");
    assert_eq!(texts("ann", "\"line 70 of part\" in:general").len(), 3);
}

pub(super) fn assert_data(team: &Team) {
    let cli = GoldenCli::of(&team.cluster);
    cli.assert_reads_all(&recorded_views());
    finds_old_texts(&cli);
}

/// Writes on top of the old data, restarts the node, and reads old and new data back.
pub(super) async fn write_and_restart(team: &mut Team) {
    let (recorded, cli) = (recorded_views(), GoldenCli::new(&team.cluster));
    cli.json("bob", "", &["send", "@ann", "we are back"]);
    let last = recorded.iter().rfind(|view| view.message["conversation"] == "#general").unwrap();
    let sent = cli.json("bob", "", &["send", "#general", "and on it goes"]).remove(0);
    assert_eq!(sent["seq"].as_u64(), last.message["seq"].as_u64().map(|seq| seq + 1));
    let uploader = team.uploader("ann");
    let bytes = random_bytes("what did not exist then", 100_000);
    let file = uploader.send(&bytes).await;
    uploader.post("#general", "", &[&file]).await;

    team.restart().await;
    let cli = GoldenCli::of(&team.cluster);
    cli.assert_reads_all(&recorded);
    let read = cli.json("ann", "", &["read", "#general", "--limit", "2"]);
    assert_eq!(read[0]["text"], "and on it goes");
    assert_eq!(read[1]["files"][0]["id"], file);
    assert!(uploader.get(&file).await == bytes, "the file is intact");
}
