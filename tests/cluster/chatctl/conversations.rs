//! The `chatctl` commands with which a user organizes their conversations.

use futures_util::{StreamExt as _, stream::FuturesUnordered};
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::Cli,
};

use super::Profiles;
use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn conversations_are_organized() {
    let cluster = Cluster::start(PROGRAMS, 1).await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    cli.stdout("alice", &["register", "alice", "--invite", &cluster.owner_token()]);
    for user in ["bob", "carol"] {
        cli.stdout(user, &["register", user]);
    }
    cli.stdout("alice", &["channel", "create", "ops"]);
    closed_dms(&cli);
    notification_levels(&cli).await;
    conversion(&cli);
}

#[tokio::test(flavor = "multi_thread")]
async fn conversions_and_closing_take_effect_once_if_the_leader_is_killed() {
    const CHANNELS: usize = 12;
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let (owner, outsider) = (cluster.owner().await, cluster.client(&cluster.ids()));
    outsider.register("bob", PASSWORD, None).await.unwrap();
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["send", "@bob", "hello"]);
    let names: Vec<_> = (0..CHANNELS).map(|number| format!("team-{number}")).collect();
    for name in &names {
        owner.create_channel(name, false, None).await.unwrap();
    }

    let leader = cluster.leader(&owner).await;
    let convert = async |name| {
        owner.make_channel_private(name, None).await.unwrap();
        owner.set_closed(&"@bob".parse().unwrap(), true).await.unwrap();
    };
    let mut requests: FuturesUnordered<_> = names.iter().map(|name| convert(name)).collect();
    requests.next().await;
    cluster.kill(leader);
    requests.count().await;

    assert_eq!(cli.expect(0, &["admin", "audit"]).matches("make_private").count(), CHANNELS);
    assert!(cli.expect(0, &["inbox"]).contains("@bob (closed)"));
    let seen = Cli::logged_in(&cluster, "bob").expect(0, &["channels"]);
    assert!(!seen.contains("team-"), "{seen}");
}

fn closed_dms(cli: &Profiles<'_>) {
    assert_eq!(cli.failure("alice", &["close", "@bob @carol"]).0, 2, "it creates no group DM");
    assert_eq!(cli.failure("alice", &["close", "#ops"]), (1, "not_closable".to_owned()));
    for to in ["@bob", "@bob @carol"] {
        cli.stdout("alice", &["send", to, "hello"]);
        cli.stdout("alice", &["close", to]);
        assert!(cli.stdout("alice", &["inbox"]).contains(&format!("{to} (closed)")));
        assert_eq!(cli.json("alice", &["inbox"])[0]["closed"], true);
        cli.stdout("alice", &["close", to, "--undo"]);
        assert!(!cli.stdout("alice", &["inbox"]).contains("(closed)"));
    }
}

async fn notification_levels(cli: &Profiles<'_>) {
    let alice = cli.cluster.client(&[1]);
    alice.login("alice", PASSWORD).await.unwrap();
    cli.stdout("alice", &["account", "notify-default", "none"]);
    cli.stdout("alice", &["account", "notify", "#ops", "all"]);
    assert_eq!(alice.preferences().await.unwrap().len(), 2);
    cli.stdout("alice", &["account", "notify", "#ops", "default"]);
    assert_eq!(json!(alice.preferences().await.unwrap()), json!({"notify": "none"}));
}

fn conversion(cli: &Profiles<'_>) {
    let private = ["channel", "private", "ops"];
    cli.stdout("bob", &["channel", "join", "ops"]);
    assert_eq!(cli.failure("bob", &private), (1, "not_allowed".to_owned()));
    assert_eq!(cli.stdout("alice", &private), "#ops (private)\n");
    assert_eq!(cli.failure("carol", &["read", "#ops"]).1, "no_such_channel");
    assert!(cli.stdout("alice", &["admin", "audit"]).contains("alice make_private channel=ops"));
}
