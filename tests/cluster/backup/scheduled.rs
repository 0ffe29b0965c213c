//! Scheduled backups: rotation, failover, restarts, and the audit log.

use std::{fs, os::unix::fs::symlink, path::Path};

use holdfast_client::Client;
use jiff::Timestamp;
use tests::{
    backups::{await_backups, await_error, await_status, back_up, backups, schedule, signed_in},
    cluster::{Cluster, eventually},
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    operator_cli::chatctl_of,
    workload::general,
};

use crate::{PROGRAMS, metrics::gauge};

/// Runs `chatctl` as the owner and returns its output.
pub(super) fn chatctl(cluster: &Cluster, words: &[&str]) -> String {
    let run = |words: &[&str]| {
        chatctl_of(&cluster.dir(), cluster, &cluster.ids()).args(words).output().unwrap()
    };
    assert!(run(&["login", "owner"]).status.success());
    String::from_utf8(run(words).stdout).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_rotate_through_a_failover_and_stop_without_a_quorum() {
    let shared = tempfile::tempdir().unwrap();
    let dir = shared.path();
    let mut cluster = Cluster::start_with(PROGRAMS, 3, &schedule(dir)).await;
    let owner = cluster.owner().await;
    // Otherwise the last node might continue as the sole voter.
    owner.set_cluster(serde_json::json!({"auto_shrink": false})).await.unwrap();
    owner.create_channel("general", false, None).await.unwrap();
    let writer = BackgroundSender::start(owner.clone(), general(), "writer");
    writer.wait_for_acks(10).await;
    check_audit_log(&cluster, &owner, dir).await;

    let leader = cluster.leader(&owner).await;
    let (last, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);
    await_backups(dir, leader, 1).await;
    cluster.kill(leader);
    let of_the_dead = backups(dir, leader);
    writer.wait_for_acks(10).await;
    let sent = writer.stop().await;
    // The first may have begun before the last message.
    await_backups(dir, last, 2).await;

    cluster.kill(other);
    let client = cluster.client_with(&[last], owner.token());
    await_error(&client, "cannot confirm that its data is current").await;
    let kept = backups(dir, last);
    assert_eq!(kept.len(), 2, "{kept:?}");
    assert_eq!(backups(dir, leader), of_the_dead, "a node rotates only its own files");

    let mut restored = Cluster::restore(PROGRAMS, 1, &kept[1]);
    restored.configure(&schedule(dir));
    drop(cluster);
    let before: Vec<_> = (1..=3).flat_map(|id| backups(dir, id)).collect();
    restored.spawn_all().await;
    let again = signed_in(&restored, "owner").await;
    check_delivery_guarantees(&full_history(&again, &general()).await, &[sent]);
    let has_rotated = async || restored.log(1).matches("scheduled backup completed").count() > 2;
    eventually("the restored cluster rotates its backups", has_rotated).await;
    assert!(before.iter().all(|file| file.exists()), "those of the old cluster stay");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_team_from_the_same_genesis_spares_the_old_backups() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.configure(&schedule(dir.path()));
    let data = cluster.node_dir(1).join("data");
    let genesis = fs::read(data.join("genesis")).unwrap();
    cluster.spawn_all().await;
    eventually("there is a backup", async || !backups(dir.path(), 1).is_empty()).await;
    cluster.kill(1);
    let old = backups(dir.path(), 1);
    fs::remove_dir_all(&data).unwrap();
    fs::create_dir(&data).unwrap();
    fs::write(data.join("genesis"), genesis).unwrap();

    let completed =
        |cluster: &Cluster| cluster.log(1).matches("scheduled backup completed").count();
    let before = completed(&cluster);
    cluster.spawn_all().await;
    eventually("the empty team rotates its backups", async || completed(&cluster) > before + 2)
        .await;
    assert!(old.iter().all(|file| file.exists()), "{old:?}");
}

async fn check_audit_log(cluster: &Cluster, owner: &Client, dir: &Path) {
    let summary = back_up(cluster, &dir.join("manual"));
    eventually("the audit log has the download and each node's schedule", async || {
        let entries = owner.audit_log(None, 100).await.unwrap().items;
        let has = |by: &str, key: &str, value: serde_json::Value| {
            entries.iter().any(|it| it.act == "backup" && it.by == by && it.more[key] == value)
        };
        has("owner", "index", summary["index"].clone())
            && (1..=3).all(|id| has("", "node", id.into()))
    })
    .await;
    let audit = chatctl(cluster, &["admin", "audit"]);
    assert!(audit.contains(" (scheduled) backup "), "{audit}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_directory_is_reported_and_a_restart_keeps_the_schedule() {
    let parent = tempfile::tempdir().unwrap();
    let dir = parent.path().join("unmounted");
    let mut cluster = Cluster::init(PROGRAMS, 1);
    cluster.configure(&schedule(&dir));
    // Below the level that can audit backups.
    cluster.set_feature_level(1, chat::limits::LEVEL_10 - 1);
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    let token = owner.token().unwrap();
    await_error(&owner, "backup.dir: there is no directory").await;
    assert!(gauge(&cluster, 1, &token, "holdfast_backup_failures").await > Some(0));
    let report = chatctl(&cluster, &["doctor"]);
    assert!(report.contains("FAIL  backup") && report.contains("unmounted"), "{report}");

    symlink(cluster.node_dir(1).join("data"), &dir).unwrap();
    await_error(&owner, "backup.dir leads into node.data_dir").await;
    fs::remove_file(&dir).unwrap();
    fs::create_dir(&dir).unwrap();
    await_status(&owner, |it| it.failures == 0 && it.last_success.is_some()).await;
    back_up(&cluster, &parent.path().join("manual"));
    let has_warned = async || cluster.log(1).contains("cannot add a backup to the audit log");
    eventually("the missing audit entry is logged", has_warned).await;

    assert_eq!(cluster.terminate(1).await, Some(0));
    let file = cluster.node_dir(1).join("node.toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("'1s'", "'1d'")).unwrap();
    let before = backups(&dir, 1);
    let name = before[0].file_name().unwrap().to_str().unwrap();
    let unfinished = dir.join(format!("{}-0a.tmp", name.rsplitn(3, '-').last().unwrap()));
    fs::write(&unfinished, "left by a crash").unwrap();
    cluster.spawn_all().await;
    let status = await_status(&owner, |it| it.last_success.is_some()).await;
    assert!(!unfinished.exists());
    let time: Timestamp = status.last_success.unwrap().parse().unwrap();
    let metric = gauge(&cluster, 1, &token, "holdfast_backup_last_success_timestamp_seconds").await;
    assert_eq!(metric, Some(time.as_second().unsigned_abs()));
    let report = chatctl(&cluster, &["doctor"]);
    assert!(report.contains("PASS  backup"), "{report}");
    assert_eq!(backups(&dir, 1), before, "the restart took no backup");
}
