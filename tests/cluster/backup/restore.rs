//! The first start of a restored node, and retention after a restore.

use std::fs;

use engine::{
    backup::{contents::Contents, parts},
    genesis::Genesis,
};
use tests::{
    backups::{back_up, signed_in},
    cluster::{Cluster, eventually},
    delivery::full_history,
    operator_cli::{Cli, send},
    workload::{cluster_with_channel, general},
};

use crate::{PROGRAMS, keys::node};

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_that_0_5_0_has_restored_starts_and_leaves_the_linked_backup_alone() {
    let (old, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let (sent, file) = (send(&owner, "kept").await, old.dir().join("backup"));
    back_up(&old, &file);
    let (bytes, mut new) = (fs::read(&file).unwrap(), Cluster::restore(PROGRAMS, 1, &file));
    let data = new.node_dir(1).join("data");
    fs::remove_dir_all(data.join(parts::PIECES)).unwrap();
    new.spawn(1);
    assert_eq!(new.wait_for_exit(1).await, Some(4), "a partial copy does not start");
    assert!(new.log(1).contains("copy this node's whole directory again"));

    let backup = Some(Contents::of(&file).unwrap().digest);
    let genesis = Genesis { backup, ..Genesis::load(&data).unwrap().unwrap() };
    new.wipe(1);
    fs::write(Genesis::path(&data), genesis.encode()).unwrap();
    fs::hard_link(&file, data.join("backup")).unwrap();
    new.spawn_all().await;
    assert_eq!(full_history(&signed_in(&new, "owner").await, &general()).await[0].text, sent.text);
    assert!(fs::read(&file).unwrap() == bytes && !data.join("backup").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_warns_of_retention_and_can_prevent_it() {
    let (old, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let (cli, file) = (Cli::logged_in(&old, "owner"), old.dir().join("backup"));
    cli.expect(0, &["admin", "settings", "--undo-within", "0", "--retention", "5s"]);
    let mut sent = None;
    eventually("a backup has a message that has not expired yet", async || {
        sent = send(&owner, "expires").await.text;
        cli.expect(0, &["backup", file.to_str().unwrap()]);
        Contents::of(&file).unwrap().head.entries == 1
    })
    .await;
    eventually("it expires", async || {
        full_history(&owner, &general()).await.iter().all(|it| it.text.is_none())
    })
    .await;
    let printed = node(&old, "restore backup --nodes 127.0.0.1 --dir new");
    assert!(
        printed.contains("expired by now: 1;") && printed.contains("--no-retention"),
        "{printed}"
    );

    let mut new =
        Cluster::create(PROGRAMS, 1, &["restore", file.to_str().unwrap(), "--no-retention"]);
    new.spawn_all().await;
    assert_eq!(
        full_history(&signed_in(&new, "owner").await, &general()).await.pop().unwrap().text,
        sent
    );
    back_up(&new, &file);
    assert!(!node(&old, "restore backup --nodes 127.0.0.1 --dir again").contains("retention"));
}
