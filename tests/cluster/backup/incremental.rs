//! Restore points of real nodes: crashes, damage, and a cluster that has not reached their feature level.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use engine::backup::{Source, contents::Contents};
use tests::{
    backups::{SMALL, await_backups, await_status, backups, incremental_schedule, signed_in},
    cluster::Cluster,
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    workload::{general, set_up_channel, to_general},
};

use super::scheduled::chatctl;
use crate::{PROGRAMS, metrics::gauge};

fn first_piece(point: &Path) -> PathBuf {
    let list = Source::open(point).unwrap().piece_list().cloned().unwrap();
    point.with_file_name(list.directory).join(list.pieces[0].name())
}

#[tokio::test(flavor = "multi_thread")]
async fn restore_points_survive_crashes_and_restore_every_message() {
    let shared = tempfile::tempdir().unwrap();
    let dir = shared.path();
    let mut cluster = Cluster::start_with(PROGRAMS, 1, &(incremental_schedule(dir) + SMALL)).await;
    let owner = set_up_channel(&cluster).await;
    let writer = BackgroundSender::start(owner.clone(), general(), &"x".repeat(2_000));
    for _ in 0..3 {
        writer.wait_for_acks(40).await;
        await_backups(dir, 1, 1).await;
        // The rotation and the deletion of pieces follow the new restore point.
        cluster.kill(1);
        for point in backups(dir, 1) {
            assert!(Contents::of(&point).unwrap().is_point);
        }
        cluster.spawn_all().await;
    }
    let sent = writer.stop().await;
    await_backups(dir, 1, 2).await;
    drop(cluster);

    let mut restored = Cluster::restore(PROGRAMS, 3, &backups(dir, 1).pop().unwrap());
    drop(shared);
    restored.spawn_all().await;
    let again = signed_in(&restored, "owner").await;
    check_delivery_guarantees(&full_history(&again, &general()).await, &[sent]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lost_piece_is_written_again_or_its_restore_point_is_named() {
    let shared = tempfile::tempdir().unwrap();
    let dir = shared.path();
    let schedule = incremental_schedule(dir).replace("keep = 2", "keep = 1000");
    let cluster = Cluster::start_with(PROGRAMS, 1, &schedule).await;
    let owner = set_up_channel(&cluster).await;
    let message = owner.send(&to_general("hello")).await.unwrap();
    await_backups(dir, 1, 2).await;
    let kept = dir.join("kept.point");
    fs::copy(backups(dir, 1).pop().unwrap(), &kept).unwrap();
    let piece = first_piece(&kept);
    fs::remove_file(&piece).unwrap();
    await_status(&owner, |it| it.repaired_pieces == 1 && it.broken_points.is_empty()).await;
    Contents::of(&kept).unwrap();

    owner.delete(message.id).await.unwrap();
    await_backups(dir, 1, 2).await;
    fs::remove_file(&piece).unwrap();
    await_status(&owner, |it| !it.broken_points.is_empty()).await;
    let report = chatctl(&cluster, &["doctor"]);
    assert!(report.contains(".point can no longer be restored"), "{report}");
    let token = owner.token().unwrap();
    assert!(gauge(&cluster, 1, &token, "holdfast_backup_broken_points").await > Some(0));

    let team = dir.join("team");
    let mut restore = Command::new(PROGRAMS.node);
    restore.arg("restore").arg(&kept).args(["--nodes", "localhost", "--dir"]).arg(&team);
    let output = restore.output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    assert_eq!(output.status.code(), Some(4), "{error}");
    assert!(error.contains(piece.to_str().unwrap()) && !team.exists(), "{error}");
}
