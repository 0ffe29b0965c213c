//! Scheduled backups on a disk that is full or read-only.

use std::{fs, os::unix::fs::symlink, process::Command};

use tests::{
    backups::{await_backups, await_error, await_status, backups, schedule},
    cluster::{Cluster, eventually},
    delivery::BackgroundSender,
    operator_cli::chatctl_of,
    small_disk::SmallDisk,
    workload::{general, set_up_channel},
};

use crate::PROGRAMS;

const MB: u64 = 1 << 20;

#[tokio::test(flavor = "multi_thread")]
async fn backups_stop_before_quotas_start_and_resume() {
    /// The four reserves at which quotas start, another one, and a segment.
    const FLOOR: u64 = 66 * MB;
    let disk = SmallDisk::mount(112 * MB);
    let (data, dir) = (disk.path().join("data"), disk.path().join("backups"));
    fs::create_dir(&dir).unwrap();
    let mut cluster = Cluster::init(PROGRAMS, 1);
    let run = |command: &mut Command| assert!(command.status().unwrap().success());
    run(Command::new("mv").arg(cluster.node_dir(1).join("data")).arg(&data));
    symlink(&data, cluster.node_dir(1).join("data")).unwrap();
    let storage = format!("[storage]\nsegment_bytes = {MB}\nreserve_bytes = {}\n", 13 * MB);
    cluster.configure(&(storage + &schedule(&dir)));
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    await_backups(&dir, 1, 1).await;

    disk.fill_up_to(FLOOR - 4 * MB);
    await_error(&owner, "backups leave 66 MB unused").await;
    let kept = backups(&dir, 1);
    let writer = BackgroundSender::start(owner.clone(), general(), "writer");
    writer.wait_for_acks(5).await;
    writer.stop().await;

    // A download works even when writes, and so its audit entry, are refused.
    let home = tempfile::tempdir().unwrap();
    let chatctl = || chatctl_of(home.path(), &cluster, &[1]);
    run(chatctl().args(["--quiet", "login", "owner"]));
    disk.fill_up_to(10 * MB);
    eventually("writes are refused", async || cluster.log(1).contains("too little free space"))
        .await;
    run(chatctl().args(["--quiet", "backup"]).arg(home.path().join("manual")));
    assert!(!kept.is_empty() && backups(&dir, 1) == kept, "a failure deletes nothing");

    disk.remove_ballast();
    await_status(&owner, |it| it.error.is_none()).await;

    // Even root cannot write to an immutable directory.
    run(Command::new("chattr").arg("+i").arg(&dir));
    await_error(&owner, "Operation not permitted").await;
}
