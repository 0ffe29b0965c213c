//! `slack-export-viewer` renders what `chatctl export` writes, and a new cluster imports it without loss.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path, process::Command};

use holdfast_client::{Client, Message, Target};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, PASSWORD},
    delivery::full_history,
    operator_cli::stdout_of,
    prerequisites::{python_program, require},
};

use crate::PROGRAMS;

const FILE_NAME: &str = "Grüße: 1?.bin";

/// A logged-in user, who runs `chatctl` in a directory.
struct User<'a> {
    cluster: &'a Cluster,
    dir: &'a Path,
    home: TempDir,
    client: Client,
}

impl<'a> User<'a> {
    /// Registers a user, who is the team's owner if the name is `owner`.
    async fn register(cluster: &'a Cluster, dir: &'a Path, name: &str) -> Self {
        let client = cluster.client(&cluster.ids());
        let invite = (name == "owner").then(|| cluster.owner_token());
        client.register(name, PASSWORD, invite.as_deref()).await.unwrap();
        let user = Self { cluster, dir, home: TempDir::new().unwrap(), client };
        stdout_of(user.command(&["login", name]).env("HOLDFAST_PASSWORD", PASSWORD));
        user
    }

    fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(PROGRAMS.chatctl());
        command.env_clear().env("HOME", self.home.path()).current_dir(self.dir);
        command
            .args(["-o", "json", "--endpoint", self.cluster.url(1), "--ca"])
            .arg(self.cluster.ca());
        command.args(args);
        command
    }

    /// Runs `chatctl`, and returns its last line of output.
    fn run(&self, args: &[&str]) -> Value {
        let output = stdout_of(&mut self.command(args));
        output.lines().last().map_or(Value::Null, |line| serde_json::from_str(line).unwrap())
    }

    /// Sends a message, and returns its id.
    fn send(&self, args: &[&str]) -> String {
        self.run(&[&["send"], args].concat())["id"].as_str().unwrap().to_owned()
    }

    /// The group DM with Bob and Cat. Its name differs between clusters.
    fn group(&self) -> String {
        format!("#{}", self.run(&["group", "@bob", "@cat"])["name"].as_str().unwrap())
    }

    /// Everything about a conversation that must survive the round trip.
    async fn contents(&self, of: &str) -> Vec<Value> {
        let mut contents = Vec::new();
        for message in full_history(&self.client, &of.parse::<Target>().unwrap()).await {
            let mut files = Vec::new();
            for file in &message.files {
                let (mut download, mut bytes) =
                    (self.client.file(file.id, 0).await.unwrap(), Vec::new());
                while let Some(chunk) = download.next().await.unwrap() {
                    bytes.extend(chunk.as_ref());
                }
                files.push(json!([file.name, file.kind, bytes.len(), crc32fast::hash(&bytes)]));
            }
            let Message { author, time, text, thread, thread_only, replies, reactions, .. } =
                &message;
            let marks = json!([message.edited, message.deleted, message.pinned]);
            contents.push(json!([
                author,
                time,
                text,
                thread,
                thread_only,
                replies,
                reactions,
                marks,
                files
            ]));
        }
        assert!(!contents.is_empty(), "{of}");
        contents
    }
}

fn write_history(owner: &User<'_>, bob: &User<'_>, cat: &User<'_>) {
    let bytes: Vec<u8> = (0..100_000_u32).flat_map(u32::to_le_bytes).collect();
    fs::write(owner.dir.join(FILE_NAME), bytes).unwrap();
    owner.run(&["channel", "create", "town"]);
    owner.run(&["channel", "create", "board", "--private"]);
    owner.run(&["channel", "invite", "board", "@bob"]);
    bob.run(&["channel", "join", "town"]);
    bob.run(&["account", "name", "Bob Müller"]);
    let root =
        owner.send(&["#town", "**Launch** <today> & [notes](https://example.org/a), @bob :tada:"]);
    let reply = bob.send(&["#town", "typo", "--reply-to", &root, "--thread-only"]);
    bob.run(&["edit", &reply, "in the thread\n```rust\nlet a = *b;\n```"]);
    owner.send(&["#town", "also in the channel", "--reply-to", &reply]);
    bob.send(&["#town", "", "--file", FILE_NAME]);
    for emoji in ["👍", "👍🏽", "❤️", "☔", "🇩🇪"] {
        bob.run(&["react", &root, emoji]);
    }
    owner.run(&["react", &root, "👍"]);
    owner.run(&["pin", &root]);
    let deleted = bob.send(&["#town", "regretted"]);
    owner.send(&["#town", "orphan", "--reply-to", &deleted, "--thread-only"]);
    bob.run(&["delete", &deleted]);
    bob.send(&["#board", "for the board"]);
    bob.send(&["@owner", "for the owner"]);
    owner.send(&["@owner", "note to self"]);
    cat.send(&["@bob", "between others"]);
    cat.send(&[&owner.group(), "for the three"]);
}

/// Returns all pages that the viewer renders for an export.
fn render(viewer: &Path, dir: &Path, zip: &str) -> String {
    let mut command = Command::new(viewer);
    command
        .args(["--archive", zip, "--html-only", "--no-browser", "--output-dir"])
        .arg(dir.join("html"));
    stdout_of(command.current_dir(dir).env("TMPDIR", dir));
    let pages = ["channel", "group", "dm", "mpim"]
        .map(|kind| fs::read_dir(dir.join("html").join(kind)).unwrap());
    let pages = pages.into_iter().flatten().map(|page| page.unwrap().path().join("index.html"));
    pages.map(|page| fs::read_to_string(page).unwrap()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn an_export_is_rendered_by_the_viewer_and_survives_a_round_trip() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let (old, new) = tokio::join!(Cluster::start(PROGRAMS, 1), Cluster::start(PROGRAMS, 1));
    let owner = User::register(&old, dir, "owner").await;
    owner.run(&["admin", "settings", "--registration", "open"]);
    let (bob, cat) =
        (User::register(&old, dir, "bob").await, User::register(&old, dir, "cat").await);
    write_history(&owner, &bob, &cat);

    bob.run(&["account", "export", "team.zip"]);
    let personal = fs::read(dir.join("team.zip")).unwrap();
    for (user, args) in
        [(&owner, &["export", "team.zip"][..]), (&bob, &["export", "team.zip", "--force"])]
    {
        assert!(!user.command(args).output().unwrap().status.success(), "{args:?}");
        assert_eq!(fs::read(dir.join("team.zip")).unwrap(), personal);
        assert!(!dir.join("team.zip.part").exists());
    }
    let summary = owner.run(&["export", "team.zip", "--include-private", "--force"]);
    let file = fs::metadata(dir.join("team.zip")).unwrap();
    assert_eq!(
        (summary["bytes"].as_u64(), file.permissions().mode() & 0o777),
        (Some(file.len()), 0o600)
    );

    let viewer = require(python_program("slack-export-viewer"));
    check_pages(&render(&viewer, dir, "team.zip"));

    let importer = User::register(&new, dir, "owner").await;
    let counts = importer.run(&["import", "slack", "team.zip", "--yes"]);
    assert_eq!((&counts["users"], &counts["files"]), (&json!(3), &json!(1)), "{counts}");
    for conversation in ["#town", "#board", "@bob", "@owner"] {
        assert_eq!(
            importer.contents(conversation).await,
            owner.contents(conversation).await,
            "{conversation}"
        );
    }
    assert_eq!(importer.contents(&importer.group()).await, owner.contents(&owner.group()).await);
    a_deleted_account_is_not_named_in_its_direct_conversation(&owner, &bob).await;
}

async fn a_deleted_account_is_not_named_in_its_direct_conversation(
    owner: &User<'_>,
    bob: &User<'_>,
) {
    bob.client.delete_account(PASSWORD, false).await.unwrap();
    owner.run(&["export", "later.zip"]);
    let file = fs::File::open(owner.dir.join("later.zip")).unwrap();
    let mut zip = zip::ZipArchive::new(file).unwrap();
    let directs: Value = serde_json::from_reader(zip.by_name("dms.json").unwrap()).unwrap();
    assert_eq!(directs[0]["members"][1], "U0000000000", "{directs}");
}

fn check_pages(html: &str) {
    for expected in [
        "<strong>Launch</strong> &lt;today&gt; &amp; <a href=\"https://example.org/a\">notes</a>, @Bob Müller 🎉",
        "<div class=\"reply\">",
        "in the thread",
        "This message was deleted.",
        "👍 owner, Bob Müller",
        FILE_NAME,
        "for the board",
        "for the owner",
        "between others",
        "for the three",
    ] {
        assert!(html.contains(expected), "{expected} is missing from {html}");
    }
    assert!(!html.contains("regretted"));
}
