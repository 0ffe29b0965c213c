//! A flipped bit in a history file costs only the message or the attachment that it hits.

use std::{fs, path::PathBuf};

use holdfast_client::Client;
use tests::{
    backups::{
        await_backups, await_error, await_status, backups, incremental_schedule, schedule,
        signed_in,
    },
    cluster::{Cluster, eventually},
    delivery::full_history,
    operator_cli::{Cli, send},
    uploader::{Uploader, random_bytes},
    workload::{cluster_with_channel, general, texts},
};

use crate::PROGRAMS;

const TEXT: &str = "a text that rots";
const FILE: &str = "a file that rots";
const SECRET: &str = "a text to erase";

/// The files of node 1 that contain this text, each with its offset.
fn find(cluster: &Cluster, text: &str) -> Vec<(PathBuf, usize)> {
    let paths =
        fs::read_dir(cluster.node_dir(1).join("data")).unwrap().map(|it| it.unwrap().path());
    let offset = |path: &PathBuf| memchr::memmem::find(&fs::read(path).ok()?, text.as_bytes());
    paths.filter_map(|path| offset(&path).map(|at| (path, at))).collect()
}

/// Starts a cluster whose messages are only in history files. Also returns the ids of those with the three texts.
async fn archived_team(count: usize) -> (Cluster, Client, Cli, [u64; 3]) {
    let (cluster, owner) = cluster_with_channel(PROGRAMS, count).await;
    let cli = Cli::logged_in(&cluster, "owner");
    let uploader = Uploader::new(&cluster, &[1], &owner.token().unwrap());
    let text = send(&owner, TEXT).await.id;
    let posted = uploader
        .post("#general", "attached", &[&uploader.send(&random_bytes(FILE, 999)).await])
        .await;
    let ids =
        [text, posted["id"].as_str().unwrap().parse().unwrap(), send(&owner, SECRET).await.id];
    cli.expect(0, &["admin", "settings", "--erase-within", "5s"]);
    owner.delete(send(&owner, "causes checkpoints").await.id).await.unwrap();
    eventually("the log is purged", async || find(&cluster, "causes checkpoints").is_empty()).await;
    (cluster, owner, cli, ids)
}

async fn rot(cluster: &mut Cluster) {
    cluster.terminate(1).await;
    for text in [TEXT, FILE] {
        let [(path, at)] = &find(cluster, text)[..] else { panic!("one history file has it") };
        let mut bytes = fs::read(path).unwrap();
        bytes[*at] ^= 1;
        fs::write(path, bytes).unwrap();
    }
    cluster.spawn(1);
    cluster.ready(1).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_single_node_saves_and_erases_everything_else() {
    let (mut cluster, owner, cli, [text, file, secret]) = archived_team(1).await;
    rot(&mut cluster).await;
    let path = |name: &str| cluster.dir().join(name).to_str().unwrap().to_owned();
    fs::write(path("backup"), "the last complete one").unwrap();
    for printed in [cli.expect(4, &["backup", &path("backup")]), cli.run(&["doctor"]).1] {
        let lost = format!("message {text} by @owner, an attachment of message {file} by @owner");
        assert!(printed.contains(&lost), "{printed}");
    }
    let status = cli.expect(0, &["cluster", "status"]);
    assert!(status.contains("erasure of deleted content in it waits"), "{status}");
    assert!(!status.contains("@owner"), "members can read this: {status}");
    assert_eq!(fs::read(path("backup")).unwrap(), b"the last complete one");
    let mut new = Cluster::restore(PROGRAMS, 1, path("backup.incomplete").as_ref());
    new.spawn_all().await;
    let restored = texts(&signed_in(&new, "owner").await, "#general").await;
    assert!(
        restored[0].contains("is lost") && restored[1..] == ["attached", SECRET],
        "{restored:?}"
    );
    let attachment =
        full_history(&signed_in(&new, "owner").await, &general()).await[1].files[0].id.to_string();
    let printed = Cli::logged_in(&new, "owner").expect(3, &["file", "get", &attachment, "-"]);
    assert!(printed.contains("the file is damaged on the server"), "{printed}");
    assert!(cli.expect(4, &["export", &path("export")]).contains("export.incomplete"));

    owner.delete(secret).await.unwrap();
    eventually("the damaged file is erased", async || find(&cluster, SECRET).is_empty()).await;
    for id in [text, file] {
        cli.expect(0, &["delete", "--everyone", &id.to_string()]);
    }
    cli.expect(0, &["backup", &path("backup")]);
    assert!(!cli.run(&["doctor"]).1.contains("cannot read"));
}

#[tokio::test(flavor = "multi_thread")]
async fn scheduled_backups_go_on_and_keep_the_last_complete_one() {
    let (mut cluster, owner, _, [text, file, _]) = archived_team(1).await;
    let (dir, config) = (tempfile::tempdir().unwrap(), cluster.node_dir(1).join("node.toml"));
    let original = fs::read_to_string(&config).unwrap();
    cluster.configure(&schedule(dir.path()));
    cluster.kill(1);
    cluster.spawn_all().await;
    await_backups(dir.path(), 1, 1).await;
    rot(&mut cluster).await;
    let is_complete = |path: &PathBuf| !path.to_str().unwrap().contains(".incomplete.");
    for settings in [schedule, incremental_schedule] {
        cluster.kill(1);
        fs::write(&config, original.clone() + &settings(dir.path())).unwrap();
        cluster.spawn_all().await;
        await_error(&owner, &format!("message {text} by @owner")).await;
        await_backups(dir.path(), 1, 3).await;
        let all = backups(dir.path(), 1);
        assert!(is_complete(&all[0]) && !is_complete(all.last().unwrap()), "{all:?}");
    }
    for id in [text, file] {
        owner.delete(id).await.unwrap();
    }
    await_status(&owner, |it| it.error.is_none()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_gets_damaged_entries_from_the_peers() {
    let (mut cluster, _, cli, _) = archived_team(3).await;
    cluster.configure("[storage]\nscrub_bytes_per_s = 0");
    rot(&mut cluster).await;
    let (file, home) = (cluster.dir().join("backup"), tempfile::tempdir().unwrap());
    for arguments in [["login", "owner"], ["backup", file.to_str().unwrap()]] {
        let output = tests::operator_cli::chatctl_of(home.path(), &cluster, &[1])
            .args(arguments)
            .output()
            .unwrap();
        assert!(
            output.status.success()
                && !String::from_utf8_lossy(&output.stderr).contains("retrying"),
            "{output:?}"
        );
    }
    assert!(!find(&cluster, TEXT).is_empty() && !find(&cluster, FILE).is_empty());
    assert!(!cli.run(&["doctor"]).1.contains("cannot read"));
}
