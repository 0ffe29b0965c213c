//! Guests in `chatctl`: invites, marks, roles, end dates and imports.

use std::fs;

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tests::cluster::{Cluster, eventually};

use super::{Following, Profiles};
use crate::PROGRAMS;

fn set_up(cluster: &Cluster) -> Profiles<'_> {
    let cli = Profiles { cluster, home: tempfile::tempdir().unwrap() };
    cli.stdout("alice", &["register", "alice", "--invite", &cluster.owner_token()]);
    cli
}

fn in_hours(hours: i64) -> String {
    format!("{:.0}", Timestamp::now() + SignedDuration::from_hours(hours))
}

fn user(cli: &Profiles<'_>, name: &str) -> Value {
    cli.json("alice", &["users", name]).remove(0)
}

#[tokio::test(flavor = "multi_thread")]
async fn guests_are_invited_marked_and_promoted() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let cli = set_up(&cluster);
    cli.stdout("bob", &["register", "bob"]);
    cli.stdout("alice", &["admin", "role", "bob", "admin"]);
    cli.stdout("alice", &["channel", "create", "general"]);
    let end = in_hours(24);
    let invite = ["admin", "invite", "--guest", "--channel", "general", "--until", &end];
    assert_eq!(cli.failure("alice", &invite), (1, "registration_open".to_owned()));
    assert_eq!(cli.failure("alice", &invite[..3]).0, 2);
    cli.stdout("alice", &["admin", "settings", "--registration", "invite"]);
    let link = cli.stdout("alice", &invite);
    assert!(
        cli.stdout("alice", &["admin", "invites"])
            .contains(&format!("guest until {}", end.split_once('T').unwrap().0))
    );
    let registered = cli.stdout("gus", &["register", "gus", "--invite", link.trim()]);
    assert!(registered.starts_with("registered as gus (guest)"), "{registered}");
    marks(&cli);
    end_dates(&cli);

    let mut following = Following::start(&cli, "gus");
    following.wait_until_subscribed().await;
    cli.stdout("alice", &["admin", "role", "gus", "member"]);
    cli.stdout("alice", &["send", "#general", "welcome"]);
    eventually("`follow` reconnects", async || {
        following.notes.try_recv().is_ok_and(|note| note.starts_with("reconnected"))
    })
    .await;
    following.assert_receives(&["welcome"]).await;
    assert!(!cli.stdout("alice", &["read", "#general"]).contains("[guest]"));
}

fn marks(cli: &Profiles<'_>) {
    cli.stdout("gus", &["send", "#general", "hello @alice"]);
    for command in [&["read", "#general"][..], &["mentions"], &["search", "hello"]] {
        assert!(cli.stdout("alice", command).contains("gus [guest]"), "{command:?}");
        assert_eq!(cli.json("alice", command)[0]["guest"], true, "{command:?}");
    }
    assert_eq!(cli.stdout("alice", &["channel", "members", "general"]), "alice\ngus [guest]\n");
    assert_eq!(cli.stdout("alice", &["channels"]), "#general (has guests)\n");
    assert!(cli.stdout("alice", &["users", "gus"]).starts_with("gus guest (until "));
    assert!(cli.stdout("gus", &["whoami"]).starts_with("gus (guest until "));
    assert!(cli.stdout("gus", &["users", "b*"]).is_empty());
    assert!(cli.stdout("gus", &["cluster", "status"]).starts_with("chat is up"));
    for user in ["gus", "alice"] {
        let checks = cli.json(user, &["doctor"]);
        assert!(
            checks.iter().all(|it| it["check"] != "email" && it["check"] != "recheck"),
            "{checks:?}"
        );
    }
}

/// Bob is an admin, who may change an end date but not a role.
fn end_dates(cli: &Profiles<'_>) {
    let later = in_hours(72);
    cli.stdout("bob", &["admin", "role", "gus", "guest", "--until", &later]);
    assert_eq!(user(cli, "gus")["until"], later.replace('Z', ".000000Z"));
    cli.stdout("bob", &["admin", "role", "gus", "guest", "--until", "never"]);
    assert_eq!(user(cli, "gus")["until"], Value::Null);
    assert!(cli.stdout("alice", &["admin", "audit"]).contains("bob guest_end"));
    assert_eq!(cli.failure("bob", &["admin", "role", "gus", "member"]).1, "not_allowed");
    for (role, end) in [("guest", in_hours(-1)), ("member", later)] {
        assert_eq!(cli.failure("alice", &["admin", "role", "bob", role, "--until", &end]).0, 2);
    }
    assert_eq!(user(cli, "bob")["role"], "admin");
}

#[tokio::test(flavor = "multi_thread")]
async fn imported_guests_claim_their_accounts_as_guests() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let cli = set_up(&cluster);
    let state = |name| {
        let user = user(&cli, name);
        (user["role"].as_str().unwrap().to_owned(), user["suspended"] == true)
    };
    // Registration is open, so the guest stays suspended.
    let mattermost = cli.home.path().join("export.jsonl");
    let lines = [
        json!({"type": "version", "version": 1}),
        json!({"type": "user", "user": {"username": "mia", "roles": "system_guest"}}),
    ];
    fs::write(&mattermost, lines.map(|line| format!("{line}\n")).concat()).unwrap();
    let report =
        cli.stdout("alice", &["import", "mattermost", mattermost.to_str().unwrap(), "--yes"]);
    assert!(
        report.contains("still suspended:\n  mia") && report.contains("--registration invite"),
        "{report}"
    );
    assert_eq!(state("mia"), ("guest".to_owned(), true));
    cli.stdout("alice", &["admin", "settings", "--registration", "invite"]);
    cli.stdout("alice", &["admin", "suspend", "mia", "--undo"]);

    let slack = cli.home.path().join("slack");
    fs::create_dir_all(slack.join("launch")).unwrap();
    let write = |path: &str, value: Value| fs::write(slack.join(path), value.to_string()).unwrap();
    let users = json!([
        {"id": "U1", "name": "alice", "is_restricted": true},
        {"id": "U2", "name": "gus", "is_restricted": true},
        {"id": "U3", "name": "una", "is_ultra_restricted": true},
        {"id": "U4", "name": "old", "is_restricted": true, "deleted": true},
        {"id": "U5", "name": "far", "is_restricted": true, "is_stranger": true},
        {"id": "U6", "name": "ann"},
    ]);
    write("users.json", users);
    write(
        "channels.json",
        json!([{"id": "C1", "name": "launch", "members": ["U1", "U2"]}, {"id": "C2", "name": "staff", "members": ["U6"]}]),
    );
    write("launch/1.json", json!([{"user": "U2", "text": "hi", "ts": "1600000000.000100"}]));
    let import = ["import", "slack", slack.to_str().unwrap(), "--yes"];
    assert_eq!(cli.json("alice", &import)[0]["suspended_guests"], Value::Null);
    for (name, role, is_suspended) in [
        ("alice", "owner", false),
        ("gus", "guest", false),
        ("una", "guest", false),
        ("old", "guest", true),
        ("far", "guest", true),
        ("ann", "member", false),
    ] {
        assert_eq!(state(name), (role.to_owned(), is_suspended), "{name}");
    }
    let link = cli.json("alice", &["admin", "claim-links", "gus"]).remove(0);
    assert!(
        cli.stdout("gus", &["reset-password", link["url"].as_str().unwrap()])
            .contains("gus (guest)")
    );
    assert_eq!(cli.stdout("gus", &["channels"]), "#launch (has guests)\n");

    // A later export does not undo what has changed here.
    cli.stdout("alice", &["admin", "role", "gus", "member"]);
    cli.stdout("alice", &["admin", "suspend", "una"]);
    write("launch/2.json", json!([{"user": "U2", "text": "again", "ts": "1600100000.000100"}]));
    cli.stdout("alice", &import);
    assert_eq!(
        [state("gus"), state("una")],
        [("member".to_owned(), false), ("guest".to_owned(), true)]
    );
}
