//! Collapsed threads, mentions and team setup through `chatctl`, across an upgrade, a failover, a restart from a
//! checkpoint, and a restore.

use std::fs;

use chat::limits::NEWEST_LEVEL;
use engine::feature_level::FLOOR_LEVEL;
use serde_json::{Value, json};
use tests::cluster::{Cluster, PASSWORD, eventually};
use uuid::Uuid;

use crate::{
    PROGRAMS,
    chatctl::{Profiles, texts},
};

/// A threshold at which a few long messages trigger a checkpoint.
const SMALL: &str = "[storage]\ncheckpoint_bytes = 65536\n";

/// Starts three nodes below the floor and upgrades them. A login is retried across the upgrade.
async fn upgraded_cluster() -> Cluster {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.configure(SMALL);
    cluster.set_feature_level(3, FLOOR_LEVEL - 1);
    cluster.spawn_all().await;
    let ann = cluster.client(&[1]);
    ann.register("ann", PASSWORD, None).await.unwrap();
    let (api, key) = (cluster.api(1), Some(Uuid::now_v7()));
    let body = json!({"name": "ann", "password": PASSWORD});
    let log_in = async || {
        let request =
            api.request_with("POST /v1/login", &body, key).header("User-Agent", "chatctl/1");
        request.send().await.unwrap().status().is_success()
    };
    eventually("the login succeeds", &log_in).await;
    let early =
        api.with_token(&ann.token().unwrap()).send_once("POST /v1/read-all", Value::Null).await;
    assert_eq!(early.json()["error"]["code"], "upgrade_under_way");

    cluster.terminate(3).await;
    cluster.set_feature_level(3, NEWEST_LEVEL);
    cluster.spawn(3);
    eventually("the level rises", async || ann.mark_all_read().await.is_ok()).await;
    eventually("the retry succeeds", &log_in).await;
    assert_eq!(ann.logins().await.unwrap().len(), 2, "the retry opened no session");
    cluster
}

/// Ann becomes the owner and starts a thread, in which Bob replies. Returns the id of the root.
fn start_thread(cli: &Profiles<'_>) -> String {
    cli.stdout("ann", &["login", "ann"]);
    let accept = |user, token: &str| {
        String::from_utf8(cli.with_input(user, &["account", "accept-invite"], token).stdout)
            .unwrap()
    };
    assert_eq!(accept("ann", &cli.cluster.owner_token()), "accepted; your role is owner\n");
    assert!(cli.stdout("ann", &["admin", "settings", "--name", "Acme"]).contains("Acme"));
    assert!(cli.stdout("ann", &["account", "sessions"]).contains("chatctl"));
    for user in ["bob", "cy"] {
        cli.stdout(user, &["register", user]);
    }
    assert_eq!(cli.stdout("ann", &["presence", "@bob", "nobody"]), "bob offline\n");
    assert_eq!(cli.stdout("ann", &["users", "--find", "B"]), "bob member\n");
    cli.stdout("ann", &["channel", "create", "ops"]);
    let link = cli.stdout("ann", &["admin", "invite", "--channel", "ops"]);
    assert_eq!(accept("bob", &link), "accepted; your role is member, and you are in #ops\n");
    cli.stdout("ann", &["group", "@bob", "@cy"]);
    for list in ["inbox", "channels"] {
        let table = cli.stdout("ann", &[list]);
        assert!(table.contains("@bob @cy") && !table.contains("group-"), "{table}");
    }
    let root = cli.json("ann", &["send", "#ops", "root"])[0]["id"].as_str().unwrap().to_owned();
    let sent = cli.run("bob", &["send", "#ops", "@cy one", "--reply-to", &root, "--thread-only"]);
    let warning = String::from_utf8(sent.stderr).unwrap();
    assert!(warning.contains("not notified") && warning.ends_with(": cy\n"), "{warning}");
    root
}

/// Checks Ann's view after both replies, of which she has read the first.
fn assert_thread(cli: &Profiles<'_>, root: &str) {
    assert_eq!(texts(&cli.json("ann", &["read", "#ops"])), ["root", "@cy one", "@ann two"]);
    let collapsed = cli.json("ann", &["read", "#ops", "--collapsed"]);
    assert_eq!((texts(&collapsed), &collapsed[0]["repliers"]), (vec!["root"], &json!(["bob"])));
    let thread = &cli.json("ann", &["threads", "--unread"])[0];
    let status = json!([thread["id"], thread["unread"], thread["mentions"], thread["read_upto"]]);
    assert_eq!(status, json!([root, 1, 1, 2]));
    let mentions = cli.json("ann", &["mentions"]);
    assert_eq!((texts(&mentions), &mentions[0]["unread"]), (vec!["@ann two"], &json!(true)));
    assert_eq!(cli.json("ann", &["whoami"])[0]["team"], "Acme");
}

#[tokio::test(flavor = "multi_thread")]
async fn threads_survive_a_failover_a_restart_and_a_restore() {
    let mut cluster = upgraded_cluster().await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    let root = start_thread(&cli);
    cli.stdout("ann", &["thread", "read", &root]);
    cli.stdout("ann", &["thread", "unread", &root]);
    assert!(cli.stdout("ann", &["threads", "--unread"]).contains(&root));
    cli.stdout("ann", &["thread", "read", &root]);
    let alone = cli.json("ann", &["send", "@ann", "a note"]);
    let refused = cli.run("ann", &["thread", "unread", alone[0]["id"].as_str().unwrap()]);
    assert!(String::from_utf8_lossy(&refused.stderr).contains("nobody else has replied"));
    let key = Uuid::now_v7().to_string();
    let reply =
        ["send", "#ops", "@ann two", "--reply-to", &root, "--thread-only", "--request-id", &key];
    let sent = cli.json("bob", &reply);
    assert_eq!(sent[0]["thread_only"], true);

    let (home, client) = (cli.home, cluster.client(&cluster.ids()));
    client.login("cy", PASSWORD).await.unwrap();
    let leader = cluster.leader(&client).await;
    cluster.kill(leader);
    let cli = Profiles { cluster: &cluster, home };
    assert_eq!(cli.json("bob", &reply), sent, "the retry has no effect");
    assert_thread(&cli, &root);

    for _ in 0..6 {
        cli.stdout("cy", &["send", "@cy", &"x".repeat(16_000)]);
    }
    let home = cli.home;
    cluster.spawn(leader);
    for id in cluster.ids() {
        eventually("there is a checkpoint", async || {
            let mut files = fs::read_dir(cluster.node_dir(id).join("data")).unwrap();
            files.any(|file| file.unwrap().file_name().to_string_lossy().starts_with("checkpoint-"))
        })
        .await;
    }
    cluster.kill_all(&cluster.ids());
    cluster.spawn_all().await;
    let cli = Profiles { cluster: &cluster, home };
    assert_thread(&cli, &root);
    assert!(cli.stdout("ann", &["account", "sessions"]).contains("chatctl"));
    let backup = cli.home.path().join("team.backup");
    cli.stdout("ann", &["backup", backup.to_str().unwrap()]);

    let mut restored = Cluster::restore(PROGRAMS, 1, &backup);
    restored.spawn_all().await;
    let cli = Profiles { cluster: &restored, home: tempfile::tempdir().unwrap() };
    cli.stdout("ann", &["login", "ann"]);
    assert_thread(&cli, &root);
    cli.stdout("ann", &["mark", "--all"]);
    assert_eq!(cli.stdout("ann", &["threads", "--unread"]), "");
    cli.stdout("ann", &["thread", "unfollow", &root]);
    assert_eq!(cli.stdout("ann", &["threads"]), "");
    cli.stdout("ann", &["thread", "follow", &root]);
    assert!(cli.stdout("ann", &["threads"]).contains("ann: root"));
}
