//! User groups, announcement channels and scheduled messages with `chatctl`, through a failover and a restore.

use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tests::cluster::{Cluster, eventually};

use crate::{
    PROGRAMS,
    chatctl::{Profiles, texts},
};

fn run(cli: &Profiles<'_>, user: &str, line: &str) -> Vec<Value> {
    cli.json(user, &line.split(' ').collect::<Vec<_>>())
}

async fn set_up(cli: &Profiles<'_>) {
    for user in ["bob", "cy"] {
        run(cli, user, &format!("register {user}"));
    }
    for line in [
        "login owner",
        "channel create ops",
        "channel invite ops bob",
        "usergroup create oncall",
        "bot create rota",
        "usergroup bot oncall rota",
        "channel posting ops moderators",
    ] {
        run(cli, "owner", line);
    }
    let token = cli.stdout(
        "owner",
        &["token", "create", "--label", "rota", "--bot", "rota", "--scope", "write"],
    );
    let rota = cli.cluster.client_with(&[1], Some(token.trim().to_owned()));
    rota.set_user_group_members("oncall", &["bob", "cy"]).await.unwrap();
    assert_eq!(
        run(cli, "bob", "usergroups"),
        [json!({"name": "oncall", "users": ["bob", "cy"], "bot": "rota"})]
    );
    let url = cli.stdout("owner", &["hook", "create", "ops", "--label", "alerts"]);
    let response = cli
        .cluster
        .http()
        .post(url.trim())
        .json(&json!({"text": "@oncall disk full"}))
        .send()
        .await
        .unwrap();
    assert_eq!(response.headers()["holdfast-not-notified"], "cy");
    assert_eq!(texts(&run(cli, "bob", "mentions")), ["@oncall disk full"]);
    assert_eq!(run(cli, "bob", "account keywords сбой")[0]["keywords"], json!(["сбой"]));
    run(cli, "bob", "account pause 1h");
    assert!(cli.stdout("cy", &["users"]).contains("notifications paused until"));
    for (user, line, code) in [
        ("owner", "usergroup create bob", "name_taken"),
        ("bob", "send #ops hi --in 1h", "posting_restricted"),
        ("bob", "remind hi --at 2020-01-01", "time_invalid"),
    ] {
        assert_eq!(cli.failure(user, &line.split(' ').collect::<Vec<_>>()), (1, code.to_owned()));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scheduled_message_is_posted_once_through_a_failover_and_a_restore() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.owner().await;
    cluster.converged(&owner).await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    set_up(&cli).await;
    let id = run(&cli, "owner", "send #ops draft --in 1h")[0]["id"].as_str().unwrap().to_owned();
    run(&cli, "owner", "remind tea --in 2d");
    assert!(
        run(&cli, "owner", "search draft").is_empty() && run(&cli, "bob", "scheduled").is_empty()
    );
    let (due, backup) =
        (Timestamp::now() + SignedDuration::from_secs(10), cli.home.path().join("backup"));
    run(&cli, "owner", &format!("scheduled edit {id} standup,@oncall --at {due}"));
    cli.stdout("owner", &["backup", backup.to_str().unwrap()]);

    let home = cli.home;
    cluster.kill(cluster.leader(&owner).await);
    eventually("it is posted", async || {
        owner.scheduled().await.is_ok_and(|items| items.len() == 1)
    })
    .await;
    let cli = Profiles { cluster: &cluster, home };
    let found = run(&cli, "bob", "search standup");
    assert_eq!(texts(&found), ["standup,@oncall"]);
    assert!(
        found[0]["time"].as_str().unwrap().parse::<Timestamp>().unwrap().as_millisecond()
            >= due.as_millisecond()
    );
    assert_eq!(run(&cli, "bob", "mentions").len(), 2);

    let mut restored = Cluster::restore(PROGRAMS, 1, &backup);
    restored.spawn_all().await;
    let cli = Profiles { cluster: &restored, home: tempfile::tempdir().unwrap() };
    run(&cli, "owner", "login owner");
    eventually("it is held", async || run(&cli, "owner", "scheduled")[0]["state"] == "held").await;
    assert_eq!(texts(&run(&cli, "owner", "scheduled")), ["standup,@oncall", "tea"]);
    assert_eq!(run(&cli, "owner", "read #ops").len(), 1);
    run(&cli, "owner", &format!("scheduled cancel {id}"));
    assert_eq!(texts(&run(&cli, "owner", "scheduled")), ["tea"]);
}
