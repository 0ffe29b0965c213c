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

    let mut restored = Cluster::restore_unchanged(PROGRAMS, &backup, None);
    restored.spawn_all().await;
    let cli = Profiles { cluster: &restored, home: tempfile::tempdir().unwrap() };
    run(&cli, "owner", "login owner");
    eventually("it is held", async || run(&cli, "owner", "scheduled")[0]["state"] == "held").await;
    assert_eq!(texts(&run(&cli, "owner", "scheduled")), ["standup,@oncall", "tea"]);
    assert_eq!(run(&cli, "owner", "read #ops").len(), 1);
    run(&cli, "owner", &format!("scheduled cancel {id}"));
    assert_eq!(texts(&run(&cli, "owner", "scheduled")), ["tea"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn scheduling_warns_and_a_reminder_repeats_through_a_failover() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.owner().await;
    cluster.converged(&owner).await;
    let cli = Profiles { cluster: &cluster, home: tempfile::tempdir().unwrap() };
    for (user, line) in [("bob", "register bob"), ("cy", "register cy"), ("owner", "login owner")] {
        run(&cli, user, line);
    }
    run(&cli, "owner", "channel create продажи");
    assert_eq!(run(&cli, "owner", "channels Продажи")[0]["name"], "prodazhi");
    let sent = cli.run("owner", &["send", "#prodazhi", "@cy look", "--in", "1h"]);
    assert!(
        String::from_utf8_lossy(&sent.stderr)
            .contains("not notified (not in this conversation, or suspended): cy")
    );
    let to_group = ["send", "@bob @cy", "hello", "--in", "1h"];
    assert_eq!(cli.run("owner", &to_group).status.code(), Some(2));
    assert!(run(&cli, "bob", "inbox").is_empty());
    run(&cli, "owner", "group cy bob");
    let id = cli.json("owner", &to_group)[0]["id"].as_str().unwrap().to_owned();
    run(&cli, "owner", &format!("scheduled send {id}"));
    eventually("it is posted", async || texts(&run(&cli, "bob", "search hello")) == ["hello"])
        .await;

    let due = Timestamp::now().round(jiff::Unit::Second).unwrap() + SignedDuration::from_secs(4);
    let remind =
        async |zone| owner.remind_every("tea", &due.to_string(), None, ("week", zone)).await;
    assert_eq!(remind("Europe/Nowhere").await.unwrap_err().code(), "zone_unknown");
    let id = remind("UTC").await.unwrap();
    cluster.kill(cluster.leader(&owner).await);
    let reminders = async || {
        let items =
            owner.scheduled().await.unwrap_or_default().into_iter().filter(|it| it.text == "tea");
        items
            .map(|it| (it.id == id, it.state, it.at.parse::<Timestamp>().unwrap()))
            .collect::<Vec<_>>()
    };
    let expected = [
        (false, "due".to_owned(), due),
        (true, "pending".to_owned(), due + SignedDuration::from_hours(7 * 24)),
    ];
    eventually("it comes once, and again in a week", async || reminders().await == expected).await;
}
