//! Golden data of the first release (`tests/golden/v1-node`): a data directory, a backup and both configuration
//! files. Every later build must open them, read everything and continue.

mod encodings;
mod v2;
mod v3;
mod v4;
mod v5;
mod v6;

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};

use chat::{Action, Body, SystemAction, TeamAction};
use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    golden::{Api, Release},
    uploader::{Uploader, random_bytes},
};
use wal::{EntryKind, RealIo};

use crate::PROGRAMS;

const RELEASE: Release = Release(1);
/// The accounts of that release, with the passwords they had then.
const PEOPLE: [(&str, &str); 2] = [("ann", PASSWORD), ("bob", "Grüße-2026")];
/// Every command of that release.
const COMMANDS: [&str; 16] = [
    "CreateChannel",
    "Delete",
    "DeleteAccount",
    "Edit",
    "Invite",
    "Join",
    "Leave",
    "Login",
    "Logout",
    "Mark",
    "OpenToken",
    "Register",
    "Send",
    "SetEraseWithin",
    "SetPassword",
    "SetRegistration",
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
struct GoldenCli<'a> {
    cluster: &'a Cluster,
    home: PathBuf,
}

impl<'a> GoldenCli<'a> {
    /// Logs in every user with their password.
    fn of(cluster: &'a Cluster) -> Self {
        let cli = Self { cluster, home: cluster.dir().join("home") };
        for (name, password) in PEOPLE {
            cli.json(name, password, &["login", name]);
        }
        cli
    }

    fn json(&self, name: &str, password: &str, arguments: &[&str]) -> Vec<Value> {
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

#[tokio::test(flavor = "multi_thread")]
async fn a_released_data_directory_opens_intact_and_continues() {
    let _lock = RELEASE.lock_address().await;
    let mut cluster = RELEASE.unpack(PROGRAMS);
    let (commands, configs) = read_log(&cluster, 1);
    assert_eq!(commands, COMMANDS.map(str::to_owned).into());
    assert!(configs > 1, "members have come and gone");

    cluster.spawn_all().await;
    let text = fs::read_to_string(RELEASE.file("state.json")).unwrap();
    let state: Value = serde_json::from_str(&text).unwrap();
    let client = cluster.client(&[1]);
    client.login("ann", PASSWORD).await.unwrap();
    let hash = client.state_hash(state["index"].as_u64().unwrap()).await.unwrap().hash;
    assert_eq!(hash, state["hash"], "the same entries give the same state");

    let recorded = recorded_views();
    let cli = GoldenCli::of(&cluster);
    cli.assert_reads_all(&recorded);
    finds_old_texts(&cli);
    let last = recorded.iter().rfind(|view| view.message["conversation"] == "#general").unwrap();
    let sent = cli.json("bob", "", &["send", "#general", "and on it goes"]).remove(0);
    assert_eq!(sent["seq"].as_u64(), last.message["seq"].as_u64().map(|seq| seq + 1));
    let uploader = Uploader::new(&cluster, &[1], &client.token().unwrap());
    let bytes = random_bytes("what did not exist then", 100_000);
    let file = uploader.send(&bytes).await;
    uploader.post("#general", "", &[&file]).await;

    assert_eq!(cluster.terminate(1).await, Some(0));
    cluster.spawn_all().await;
    let cli = GoldenCli::of(&cluster);
    cli.assert_reads_all(&recorded);
    let read = cli.json("ann", "", &["read", "#general", "--limit", "2"]);
    assert_eq!(read[0]["text"], "and on it goes");
    assert_eq!(read[1]["files"][0]["id"], file);
    assert!(uploader.get(&file).await == bytes, "the file is intact");
    assert_clean_log(&cluster);
}

/// Asserts that the node logged no problem. Golden data ages, so from a week after it was written the node rightly
/// warns about the time since it last ran. It also rightly warns if the temporary directory is not on a real disk.
fn assert_clean_log(cluster: &Cluster) {
    let log = cluster.log(1);
    let is_expected = |line: &str| {
        line.contains("WARN engine::monitor: the clock has jumped by more than")
            || line.contains("WARN replicated_log::threads::fsync_check")
            // The learner in the data of 0.6.0 never runs.
            || line.contains("cannot connect; trying on peer=4")
    };
    let mut lines = log.lines().filter(|line| !is_expected(line));
    assert!(!lines.any(|line| line.contains("WARN") || line.contains("ERROR")), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_released_backup_restores_completely() {
    let mut cluster = Cluster::restore(PROGRAMS, 1, &RELEASE.file("team.backup"));
    cluster.spawn_all().await;
    let cli = GoldenCli::of(&cluster);
    cli.assert_reads_all(&recorded_views());
    finds_old_texts(&cli);
    cli.json("bob", "", &["send", "@ann", "we are back"]);
}

async fn await_level(api: &Api, level: u16) {
    eventually("the feature level is reached", async || {
        api.get("ann", "/v1/cluster").await["level"] == level
    })
    .await;
}

fn restore(original: &Cluster, backup: &Path) -> Cluster {
    Cluster::restore_sealed(PROGRAMS, 1, backup, &original.node_dir(1).join("seal.key"))
}

/// Starts the cluster at the level of its release, and checks the recorded responses.
async fn start_held(cluster: &mut Cluster, release: Release, level: u16) -> Api {
    fs::write(cluster.node_dir(1).join("data/HOLD_LEVEL"), "").unwrap();
    cluster.spawn_all().await;
    let api = Api::log_in(cluster).await;
    await_level(&api, level).await;
    api.assert_all_data(release).await;
    api
}

async fn assert_hash(api: &Api, release: Release, line: usize) {
    let state = release.json_lines("state.json").remove(line);
    let hash = api.get("ann", &format!("/v1/cluster/hash?index={}", state["index"])).await;
    assert_eq!(hash["hash"], state["hash"], "the same entries produce the same state");
}

async fn texts(api: &Api, channel: &str) -> Vec<Value> {
    let page = api.get("ann", &format!("/v1/channels/{channel}/messages?after=0")).await;
    page["items"].as_array().unwrap().iter().map(|it| it["text"].clone()).collect()
}

/// Returns the full backup of a release, and the restore point in its unpacked cluster.
fn backups(original: &Cluster, release: Release) -> [PathBuf; 2] {
    let mut files =
        fs::read_dir(original.dir().join("backups")).unwrap().map(|it| it.unwrap().path());
    let point = files.find(|path| path.extension().is_some_and(|it| it == "point")).unwrap();
    [release.file("team.backup"), point]
}

/// Expands groups with space-separated variants to the names that [`read_log`] returns.
fn command_names(groups: &[(&str, &str)]) -> BTreeSet<String> {
    groups
        .iter()
        .flat_map(|(group, names)| names.split(' ').map(move |name| format!("{group}::{name}")))
        .collect()
}

/// Reads the log of the stopped node. Returns the names of its commands from a feature level on, and the number of
/// configurations.
fn read_log(cluster: &Cluster, first_level: u16) -> (BTreeSet<String>, usize) {
    let io = Arc::new(RealIo::new(cluster.node_dir(1).join("data")).unwrap());
    let (log, recovery) = wal::Log::open(io, wal::Options::default()).unwrap();
    assert!(recovery.is_whole());
    assert!(recovery.base.0 > 0, "older entries are in a checkpoint and in history files");
    let entries = log.reader().read(recovery.first_index, recovery.last.0, usize::MAX).unwrap();
    let entries = entries.iter().filter(|entry| entry.kind == EntryKind::Command);
    let commands = entries.map(|entry| {
        let (_, body) = replication::split_stamp(&entry.payload).unwrap();
        chat::Command::decode(&body).unwrap()
    });
    let names =
        commands.filter(|command| command.level() >= first_level).map(|command| name_of(&command));
    (names.collect(), recovery.configs.len())
}

/// Returns the names of the nested enum variants, such as `Team::SetRole`.
fn name_of(command: &chat::Command) -> String {
    let (debug, depth) = match command.body() {
        Body::Act { action, .. } if command.level() == 1 => (format!("{action:?}"), 1),
        Body::Act { action: action @ Action::Team(TeamAction::Set(_)), .. } => {
            (format!("{action:?}"), 3)
        }
        Body::Act { action: Action::UserGroup(_, action), .. } => {
            (format!("UserGroup {action:?}"), 2)
        }
        Body::Act { action, .. } => (format!("{action:?}"), 2),
        Body::Due(due) => {
            (if due.to.is_some() { "Due Message" } else { "Due Reminder" }.to_owned(), 2)
        }
        Body::FileChunk(chunk) => (format!("FileChunk {:?}", chunk.position), 2),
        Body::DeviceSignIn(it) => (format!("DeviceSignIn {:?}", it.sign_in), 2),
        Body::VerifiedSignIn(it) => (format!("VerifiedSignIn {:?}", it.first), 2),
        Body::Import(import) | Body::SourcedImport(import, _) => {
            (format!("Step {:?}", import.step), 2)
        }
        Body::System(SystemAction::Mail(step)) => (format!("Mail {step:?}"), 2),
        Body::System(SystemAction::Socket(_, step)) => (format!("Socket {step:?}"), 2),
        Body::System(SystemAction::Preview(_, step)) => (format!("Preview {step:?}"), 2),
        Body::System(action) => (format!("System {action:?}"), 2),
        body @ (Body::Register(_)
        | Body::Login(_)
        | Body::Reset(_)
        | Body::Tick(_)
        | Body::FileTick(_)) => (format!("{body:?}"), 1),
    };
    debug.split([' ', '(', ')']).take(depth).collect::<Vec<_>>().join("::")
}
