//! A restore to a file system that has no room for a second copy of the data.

use std::{
    fs,
    process::{Command, Stdio},
};

use tests::{
    cluster::{Cluster, PASSWORD, eventually, free_ports},
    operator_cli::Cli,
    small_disk::SmallDisk,
    uploader::{Uploader, random_bytes},
    workload::cluster_with_channel,
};

use crate::PROGRAMS;

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_fits_on_the_original_disk_and_continues_after_kills() {
    let (old, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let uploader = Uploader::new(&old, &[1], &owner.token().unwrap());
    let mut files = Vec::new();
    for number in 0..6 {
        let bytes = random_bytes(&number.to_string(), 12 << 20);
        let id = uploader.send(&bytes).await;
        uploader.post("#general", "", &[&id]).await;
        files.push((id, bytes));
    }
    let (disk, port, cli) =
        (SmallDisk::mount(120 << 20), free_ports(1)[0], Cli::logged_in(&old, "owner"));
    let mut backup =
        cli.command(&["--quiet", "backup", "-"]).stdout(Stdio::piped()).spawn().unwrap();
    let mut restore = Command::new(PROGRAMS.node);
    restore
        .args(["restore", "-", "--nodes", &format!("127.0.0.1:{port}"), "--dir"])
        .arg(disk.path().join("team"));
    let output = restore.stdin(backup.stdout.take().unwrap()).output().unwrap();
    drop(restore);
    assert!(backup.wait().unwrap().success() && output.status.success(), "{output:?}");

    let mut new = Cluster::reopen(
        PROGRAMS,
        &disk.path().join("team"),
        &format!("https://127.0.0.1:{}", port + 1),
    );
    new.configure("[storage]\nsegment_bytes = 2097152\nreserve_bytes = 4194304");
    let dir = new.node_dir(1).join("data/backup-pieces");
    let pieces = || fs::read_dir(&dir).map_or(0, Iterator::count);
    for _ in 0..5 {
        let before = pieces();
        new.spawn(1);
        eventually("a piece is imported", async || pieces() < before.max(1)).await;
        new.kill(1);
    }
    new.spawn_all().await;
    let owner = new.client(&[1]);
    owner.login("owner", PASSWORD).await.unwrap();
    let uploader = Uploader::new(&new, &[1], &owner.token().unwrap());
    for (id, bytes) in files {
        assert!(uploader.get(&id).await == bytes);
    }
    assert!(!dir.exists());
}
