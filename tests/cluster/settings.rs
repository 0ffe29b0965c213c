//! Cluster settings: showing, validating and restoring them, and the effect of `min_copies 2`.

use std::{process::Command, time::Duration};

use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD},
    operator_cli::{Cli, send, status_where},
    workload::set_up_channel,
};
use tokio::time::sleep;

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn settings_survive_backup_and_restore() {
    let cluster = Cluster::start(PROGRAMS, 2).await;
    cluster.owner().await;
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["cluster", "set", "min_copies", "2"]);
    cli.expect(0, &["cluster", "set", "dead_after", "8s"]);
    let shown = "auto_shrink  on\ndead_after   8s\nsolo_after   700ms\nmin_copies   2\n";
    assert_eq!(cli.expect(0, &["cluster", "settings"]), shown);
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("team.backup");
    cli.expect(0, &["backup", file.to_str().unwrap()]);
    drop(cluster);

    for (nodes, min_copies) in [(2, 2), (1, 1)] {
        let mut restored = Cluster::restore(PROGRAMS, nodes, &file);
        restored.spawn_all().await;
        let owner = restored.client(&[1]);
        owner.login("owner", PASSWORD).await.unwrap();
        let settings = owner.cluster_settings().await.unwrap();
        assert_eq!(
            (&settings["min_copies"], &settings["dead_after_ms"]),
            (&json!(min_copies), &json!(8_000))
        );
    }
    let mut restore = Command::new(PROGRAMS.node);
    restore
        .arg("restore")
        .arg(&file)
        .args(["--nodes", "127.0.0.1", "--dir"])
        .arg(dir.path().join("one"));
    let notice = String::from_utf8(restore.output().unwrap().stdout).unwrap();
    assert!(notice.contains("min_copies was 2 and is now 1"), "{notice}");
}

#[tokio::test(flavor = "multi_thread")]
async fn delays_below_four_heartbeats_are_refused() {
    let cluster =
        Cluster::start_with(PROGRAMS, 1, "[timing]\nheartbeat_ms = 100\nelection_ms = 300").await;
    let owner = cluster.owner().await;
    let cli = Cli::logged_in(&cluster, "owner");
    for key in ["dead_after", "solo_after"] {
        for value in ["1ms", "399ms"] {
            assert!(cli.expect(1, &["cluster", "set", key, value]).contains("at least 400 ms"));
        }
        cli.expect(0, &["cluster", "set", key, "400ms"]);
    }
    owner.set_cluster(json!({"auto_shrink": false, "solo_after_ms": 1})).await.unwrap_err();
    assert_eq!(owner.cluster_settings().await.unwrap()["auto_shrink"], true, "nothing was set");

    let member = cluster.client(&[1]);
    member.register("bob", PASSWORD, None).await.unwrap();
    assert_eq!(member.cluster_settings().await.unwrap_err().exit_code(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn with_two_copies_any_two_of_three_nodes_serve() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = set_up_channel(&cluster).await;
    owner.set_cluster(json!({"min_copies": 2})).await.unwrap();
    owner.set_cluster(json!({"dead_after_ms": 500})).await.unwrap();
    cluster.kill(3);
    sleep(Duration::from_secs(2)).await;
    send(&owner, "without node 3").await;
    let status =
        status_where(&owner, "node 3 is missed", |status| status.survives.is_empty()).await;
    assert!(status.mode == "majority" && !status.more.contains_key("ready_in_s"), "{status:?}");

    assert_eq!(cluster.terminate(2).await, Some(0));
    assert!(
        !cluster.log(2).contains("leadership transfer timed out"),
        "SIGTERM waited for a shrink"
    );
    cluster.spawn(3);
    send(&owner, "without node 2").await;
}
