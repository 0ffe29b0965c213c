//! Faults that replication cannot mask, by the steps of docs/operations/disaster-recovery.md.

use std::{fs, io::Read as _, sync::Arc};

use chat::messages::UNREADABLE_TEXT;
use holdfast_client::Client;
use memchr::memmem;
use serde_json::{Value, json};
use tests::{
    cluster::{Cluster, FATAL_NAME, eventually},
    operator_cli::{Cli, send},
    workload::{cluster_with_channel, set_up_channel, texts},
};
use wal::{Archive, Io, Log, Options, RealIo};

use crate::{
    PROGRAMS,
    recover::{recover, signed_in},
    secret_search::files_in,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_fatal_entry_is_named_and_recovery_goes_on_without_it() {
    let (mut old, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let index = (send(&owner, "before").await.id + 1).to_string();
    let rename =
        tokio::spawn(
            async move { owner.change_channel("general", json!({"name": FATAL_NAME})).await },
        );
    assert_eq!(old.wait_for_exit(1).await, Some(4));
    rename.abort();
    old.spawn(1);
    assert_eq!(old.wait_for_exit(1).await, Some(4), "nothing is skipped automatically");
    let (log, named) = (old.log(1), format!("log entry {index} (Team::SetChannel)"));
    assert!(log.contains(&named) && !log.contains(FATAL_NAME), "{log}");

    for (arguments, code, expected) in [
        (&[][..], 4, &*format!("--skip-entry {index}")),
        (&["--skip-entry", "99999"], 2, "Only an entry in between"),
        (&["--skip-entry", &index], 2, "may rename, delete or revoke"),
        (&["--skip-entry", &index], 2, "sessions and API tokens end"),
    ] {
        let (exit, printed) = recover(&old, arguments);
        assert!(exit == Some(code) && printed.contains(expected), "{exit:?}: {printed}");
    }
    let (mut new, _) = old.recover_with(&["--skip-entry", &index]);
    new.spawn_all().await;
    let owner = signed_in(&new, "owner").await;
    send(&owner, "after").await;
    assert_eq!(texts(&owner, "#general").await, ["before", "after"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_dry_run_shows_where_later_messages_would_go() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 1).await;
    let rename = (send(&owner, "public").await.id + 1).to_string();
    owner.change_channel("general", json!({"name": "lobby"})).await.unwrap();
    owner.create_channel("general", true, None).await.unwrap();
    let secret = send(&owner, "hunter2").await.id.to_string();
    cluster.kill(1);
    let (_, printed) = recover(&cluster, &["--skip-entry", &rename]);
    assert!(printed.contains("CreateChannel by @owner: rejected (channel_exists)"), "{printed}");
    assert!(
        printed.contains("posted in #general (public,") && !printed.contains("hunter2"),
        "{printed}"
    );
    let (_, printed) = recover(&cluster, &["--skip-entry", &rename, "--skip-entry", &secret]);
    assert!(
        printed.contains("to #general: SKIPPED") && !printed.contains("posted in"),
        "{printed}"
    );
}

/// A stopped single node whose first message is only in a history file, and the texts of all its messages.
async fn with_purged_log() -> (Cluster, Client, Vec<String>) {
    let settings =
        "[storage]\ncheckpoint_bytes = 262144\nsegment_bytes = 1048576\n[log]\nlevel = 'debug'";
    let mut cluster = Cluster::start_with(PROGRAMS, 1, settings).await;
    let owner = set_up_channel(&cluster).await;
    send(&owner, "the first note").await;
    for _ in 0..120 {
        send(&owner, &format!("note {:x<16000}", "")).await;
    }
    eventually("the log is purged", async || cluster.log(1).contains("the log is purged")).await;
    let texts = texts(&owner, "#general").await;
    assert_eq!(cluster.terminate(1).await, Some(0));
    (cluster, owner, texts)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_older_checkpoint_stands_in_for_one_that_fails_validation() {
    let (mut cluster, owner, before) = with_purged_log().await;
    {
        let io: Arc<dyn Io> = Arc::new(RealIo::new(cluster.node_dir(1).join("data")).unwrap());
        let options = Options { segment_bytes: 1 << 20, ..Options::default() };
        let (_log, recovery) = Log::open(Arc::clone(&io), options.clone()).unwrap();
        let archive = Archive::open(io, recovery.identity, &options).unwrap();
        let newest = archive.checkpoints()[0];
        let mut bytes = archive.read_checkpoint(&newest, 0, 1 << 20).unwrap().unwrap().to_vec();
        let name = memmem::find(&bytes, b"general").unwrap();
        bytes[name] = b'!';
        let mut writer = archive.begin_checkpoint(newest.index, newest.term).unwrap();
        writer.write(&bytes).unwrap();
        writer.finish().unwrap();
    }
    let (code, printed) = recover(&cluster, &[]);
    assert!(code == Some(2) && printed.contains("121 messages"), "{printed}");
    cluster.spawn_all().await;
    assert!(cluster.log(1).contains("a checkpoint fails validation"), "{}", cluster.log(1));
    assert!(texts(&owner, "#general").await == before, "all messages are there");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unreadable_message_is_reported_in_its_place() {
    let (mut cluster, owner, before) = with_purged_log().await;
    for file in files_in(&cluster.node_dir(1).join("data")) {
        let mut bytes = fs::read(&file).unwrap();
        if let Some(at) = memmem::find(&bytes, before[0].as_bytes()) {
            bytes[at] ^= 1;
            fs::write(file, bytes).unwrap();
        }
    }
    cluster.spawn_all().await;
    let (cli, export) = (Cli::logged_in(&cluster, "owner"), cluster.dir().join("export.zip"));
    cli.expect(4, &["export", export.to_str().unwrap()]);
    let export = export.with_extension("zip.incomplete");
    let (mut zip, mut exported) =
        (zip::ZipArchive::new(fs::File::open(export).unwrap()).unwrap(), String::new());
    for at in 0..zip.len() {
        zip.by_index(at).unwrap().read_to_string(&mut exported).unwrap();
    }
    assert!(exported.contains(UNREADABLE_TEXT) && exported.contains(&before[120]));
    let [place]: [String; 1] =
        serde_json::from_reader(zip.by_name("unreadable.json").unwrap()).unwrap();
    let (path, ts) = place.split_once('#').unwrap();
    let day: Vec<Value> = serde_json::from_reader(zip.by_name(path).unwrap()).unwrap();
    assert_eq!(day.iter().find(|it| it["ts"] == ts).unwrap()["text"], UNREADABLE_TEXT);
    let after = texts(&owner, "#general").await;
    assert!(
        (&*after[0], after.len(), after.last()) == (UNREADABLE_TEXT, before.len(), before.last())
    );
    cli.expect(0, &["search", "first"]);
    assert!(cli.expect(4, &["cluster", "verify"]).contains("keep every data directory"));
}
