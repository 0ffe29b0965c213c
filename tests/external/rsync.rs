//! The manual's `rsync` command copies restore points while the node writes and deletes them.

use std::{path::Path, process::Command};

use engine::backup::contents::Contents;
use tests::{
    backups::{await_backups, backups, incremental_schedule},
    cluster::{Cluster, PASSWORD},
    delivery::{BackgroundSender, full_history},
    prerequisites,
    workload::{general, set_up_channel, to_general},
};

use crate::PROGRAMS;

/// The exit code of `rsync` after a file has vanished from the source.
const VANISHED: i32 = 24;

/// Runs `rsync` with the manual's options, slowly enough to overlap several backups.
fn copy(from: &Path, to: &Path) {
    let manual = include_str!("../../docs/operations/backup.md");
    let command = manual.lines().find_map(|line| line.split_once("$ sudo rsync ")).unwrap().1;
    let options = command.split(' ').take_while(|word| word.starts_with('-'));
    let mut rsync = Command::new(prerequisites::program("rsync", "rsync").unwrap());
    rsync.args(options.map(|option| option.replace('\'', ""))).arg("--bwlimit=100");
    let output = rsync.arg(from.join("")).arg(to).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | VANISHED)), "{output:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copy_that_overlaps_backups_restores() {
    let (source, mirror) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (dir, mirror) = (source.path(), mirror.path());
    // The manual requires a copy to end within `keep` - 1 intervals.
    let schedule = incremental_schedule(dir).replace("keep = 2", "keep = 30");
    let cluster = Cluster::start_with(PROGRAMS, 1, &schedule).await;
    let owner = set_up_channel(&cluster).await;
    let mut history = Vec::new();
    for _ in 0..2 {
        let writer = BackgroundSender::start(owner.clone(), general(), &"x".repeat(2_000));
        writer.wait_for_acks(100).await;
        writer.stop().await;
        history = full_history(&owner, &general()).await;
        await_backups(dir, 1, 2).await;
        let newest = mirror.join(backups(dir, 1).pop().unwrap().file_name().unwrap());
        let (from, to) = (dir.to_owned(), mirror.to_owned());
        let copying = tokio::task::spawn_blocking(move || copy(&from, &to));
        for _ in 0..5 {
            let message = owner.send(&to_general("during the copy")).await.unwrap();
            await_backups(dir, 1, 1).await;
            owner.delete(message.id).await.unwrap();
        }
        copying.await.unwrap();
        Contents::of(&newest).unwrap();
    }
    drop((cluster, source));

    let mut points = backups(mirror, 1).into_iter().rev();
    let point = points.find(|point| Contents::of(point).is_ok()).unwrap();
    let mut restored = Cluster::restore(PROGRAMS, 1, &point);
    restored.spawn_all().await;
    let client = restored.client(&[1]);
    client.login("owner", PASSWORD).await.unwrap();
    assert!(full_history(&client, &general()).await.starts_with(&history));
}
