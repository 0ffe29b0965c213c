//! JSON output of the `chatctl` commands for administration, reactions, search, files and cluster changes.

use std::{
    fs,
    io::{BufRead as _, BufReader},
};

use axum::{Router, routing::post};
use serde_json::Value;
use tests::api::text;
use tokio::net::TcpListener;

use super::{Recorder, record_types};

impl Recorder {
    /// Runs `chatctl COMMAND ARGUMENTS` and records its output under the command's name.
    pub(super) fn run(&mut self, profile: &str, command: &str, arguments: &[&str]) -> Value {
        let words: Vec<&str> = command.split(' ').chain(arguments.iter().copied()).collect();
        self.record(profile, &format!("chatctl {command}"), &words)
    }

    pub(super) fn run_administration(&mut self) {
        let invite = self.run("alice", "admin invite", &["--uses", "2", "--channel", "general"]);
        self.run("dave", "register", &["dave", "--invite", text(&invite["link"])]);
        self.run("alice", "admin invites", &[]);
        self.run("alice", "admin invite --revoke", &[text(&invite["id"])]);
        self.run("alice", "admin role", &["dave", "admin"]);
        self.run("alice", "admin suspend", &["dave"]);
        self.run("alice", "admin suspend", &["dave", "--undo"]);
        let reset = self.run("alice", "admin reset-password", &["dave"]);
        self.run("dave", "reset-password", &[text(&reset["link"])]);
        self.run("alice", "admin settings", &["--retention", "365d"]);
        self.run("alice", "admin usage", &[]);

        self.run("alice", "account name", &["Alice Smith"]);
        self.run("alice", "account status", &["away", "--lasts", "1d"]);
        self.run("alice", "account favourite", &["#general"]);
        self.run("alice", "account notify", &["#general", "mentions"]);
        self.run("alice", "account notify-default", &["all"]);
        self.run("alice", "account quiet", &["22:00-07:00"]);
        self.run("alice", "group", &["@bob", "@dave"]);
        assert_eq!(self.run("alice", "close", &["@bob @dave"])["closed"], true);
        assert_eq!(self.run("alice", "close", &["@bob @dave", "--undo"])["closed"], false);

        self.run("alice", "channel create", &["draft"]);
        self.run("alice", "channel rename", &["draft", "project"]);
        self.run("alice", "channel topic", &["project", "plans"]);
        self.run("alice", "channel retention", &["project", "30d"]);
        self.run("alice", "channel default", &["project"]);
        self.run("alice", "channel default", &["project", "--undo"]);
        self.run("bob", "channel join", &["project"]);
        self.run("alice", "channel moderator", &["project", "@bob"]);
        self.run("alice", "channel members", &["project"]);
        let sent = self.run("bob", "send", &["#project", "off topic"]);
        self.run("alice", "delete --everyone", &[text(&sent["id"])]);
        self.run("alice", "channel kick", &["project", "@bob"]);
        self.run("alice", "channel private", &["project", "--yes"]);
        self.run("alice", "channel archive", &["project"]);
        self.run("alice", "admin audit", &[]);
    }

    pub(super) fn run_import_and_export(&mut self) {
        let lines = [
            r#"{"type":"version","version":1}"#,
            r#"{"type":"user","user":{"username":"imported","email":"imported@example.org"}}"#,
        ];
        fs::write(self.home.path().join("import.jsonl"), lines.join("\n")).unwrap();
        self.run("alice", "import mattermost", &["import.jsonl", "--yes"]);
        self.run("alice", "import status", &[]);
        self.run("alice", "admin claim-links", &[]);
        self.run("alice", "export", &["team.zip"]);
        self.run("bob", "account export", &["own.zip"]);
        self.run("alice", "import slack", &["team.zip", "--dry-run"]);
    }

    pub(super) fn run_reactions_and_files(&mut self) {
        fs::write(self.home.path().join("dot.gif"), b"GIF89a\x01\0\x01\0\0\0\0;").unwrap();
        let sent = self.run("alice", "send", &["#general", "plan for @dave", "--file", "dot.gif"]);
        let id = text(&sent["id"]);
        self.run("dave", "inbox", &[]);
        self.run("dave", "send", &["#general", "a reply", "--reply-to", id]);
        self.run("dave", "file get", &[text(&sent["files"][0]["id"]), "copy.gif"]);
        self.run("dave", "react", &[id, "\u{1f44d}"]);
        assert_eq!(self.run("alice", "reactions", &[])["id"], id);
        self.run("dave", "pin", &[id]);
        self.run("dave", "pins", &["#general"]);
        self.run("dave", "save", &[id]);
        self.run("dave", "saved", &[]);
        self.run("dave", "unread", &[id]);
        self.run("dave", "read", &["#general", "--thread", id]);
        self.run("dave", "send --thread-only", &["#general", "for @alice", "--reply-to", id]);
        self.run("alice", "read --collapsed", &["#general"]);
        self.run("alice", "presence", &["dave"]);
        self.run("alice", "mentions", &[]);
        self.run("alice", "threads", &[]);
        for command in ["thread read", "thread unfollow", "thread follow"] {
            self.run("alice", command, &[id]);
        }
        self.run("alice", "mark --all", &[]);
        self.run("dave", "search", &["plan"]);
        self.run("alice", "account picture", &["dot.gif"]);
        self.run("alice", "emoji add", &["dot", "dot.gif"]);
        self.run("alice", "emoji", &[]);
        self.run("alice", "emoji remove", &["dot"]);
        self.run("alice", "admin files", &["--retention", "90d"]);
    }

    pub(super) fn run_bots_and_user_groups(&mut self) {
        self.run("alice", "bot create", &["deploy"]);
        self.run("alice", "bot command --socket", &["deploy", "/deploy"]);
        self.run("alice", "token create --slack", &["--bot", "deploy"]);
        self.run("alice", "token create --mcp", &[]);
        let token = self.run("alice", "token create", &["--label", "ci", "--expires", "90d"]);
        let hook = self.run("alice", "hook create", &["#general", "--label", "alerts"]);
        self.run("alice", "usergroup create", &["oncall", "alice"]);
        self.run("alice", "usergroup set", &["oncall", "bob"]);
        self.run("alice", "usergroup bot", &["oncall", "deploy"]);
        for list in ["bots", "commands", "tokens", "hooks", "usergroups"] {
            self.run("alice", list, &[]);
        }
        self.run("alice", "token revoke", &[text(&token["id"])]);
        self.run("alice", "hook revoke", &[text(&hook["id"])]);
    }

    /// The app accepts every request.
    pub(super) async fn run_forwarding(&mut self) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/app", listener.local_addr().unwrap());
        let app = Router::new().route("/app", post(async |_event: String| ()));
        tokio::spawn(async { axum::serve(listener, app).await });
        let token = self.run("alice", "token create", &["--label", "app", "--bot", "deploy"]);
        let mut forward = self.command("alice", &["bot", "forward", &url]);
        forward.env("HOLDFAST_TOKEN", text(&token["token"])).env("SLACK_SIGNING_SECRET", "secret");
        let mut forward = forward.spawn().unwrap();
        let mut notes = BufReader::new(forward.stderr.take().unwrap()).lines();
        assert!(notes.any(|note| note.unwrap().starts_with("forwarding from")));
        self.run("alice", "send", &["@deploy", "hello"]);
        let mut lines = BufReader::new(forward.stdout.take().unwrap()).lines();
        let line = lines.next().unwrap().unwrap();
        forward.kill().unwrap();
        forward.wait().unwrap();
        let request = serde_json::from_str(&line).unwrap();
        record_types("gives chatctl bot forward", &request, &mut self.facts);
    }

    pub(super) fn run_scheduling(&mut self) {
        let message = self.run("alice", "send --in", &["1h", "#general", "later"]);
        let reminder = self.run("alice", "remind", &["stand-up", "--in", "1h", "--every", "day"]);
        self.run("alice", "scheduled", &[]);
        self.run("alice", "scheduled edit", &[text(&reminder["id"]), "--in", "2h"]);
        self.run("alice", "scheduled cancel", &[text(&reminder["id"])]);
        self.run("alice", "scheduled send", &[text(&message["id"])]);
        self.run("dave", "account keywords", &["outage"]);
        self.run("dave", "account pause", &["1h"]);
    }

    pub(super) fn run_guests_and_undo(&mut self) {
        self.run("alice", "channel create", &["launch"]);
        self.run("alice", "admin settings", &["--registration", "invite"]);
        let terms = ["--uses", "1", "--channel", "launch", "--until", "tomorrow 18:00"];
        let invite = self.run("alice", "admin invite --guest", &terms);
        self.run("gus", "register", &["gus", "--invite", text(&invite["link"])]);
        self.run("alice", "admin role --until", &["tomorrow 19:00", "gus", "guest"]);
        self.run("alice", "admin role", &["gus", "member"]);
        self.run("alice", "admin settings", &["--registration", "open", "--undo-within", "7d"]);
        self.run("alice", "channel delete", &["launch", "--yes"]);
        let pending = self.run("alice", "admin undo", &[]);
        self.record("alice", "chatctl admin undo ID", &["admin", "undo", text(&pending["id"])]);
        self.run("alice", "account email", &[]);
        self.run("alice", "admin email", &[]);
    }

    pub(super) fn run_cluster_changes(&mut self) {
        self.run("alice", "cluster hold-level", &[]);
        self.run("alice", "cluster release-level", &[]);
        self.run("alice", "cluster set", &["dead_after", "10s"]);
        self.run("alice", "cluster transfer", &["1"]);
        self.run("alice", "cluster drain", &["3"]);
        self.run("alice", "cluster drain", &["3", "--undo"]);
        let addresses = ["4", "--peer", "127.74.20.4:7410", "--client", "https://127.74.20.4:7411"];
        self.run("alice", "cluster add", &addresses);
        self.run("alice", "cluster remove", &["4", "--yes"]);
    }
}
