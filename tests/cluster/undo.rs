//! The undo period on real nodes: through checkpoints, a failover and a backup, and erasure after it.

mod defaults;
mod guest_moderator;

use std::fs;

use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::Cli,
    uploader::{Uploader, random_bytes},
    workload::{general, set_up_channel, to_general},
};

use crate::{PROGRAMS, secret_search::files_in};

/// A checkpoint after every few chunks.
const SETTINGS: &str = "[storage]\nsegment_bytes = 1048576\ncheckpoint_bytes = 131072";
const TEXT: &str = "the quarterly plan";
const FILE: &str = "PLAN-FILE";

fn pending_id(cli: &Cli) -> String {
    let row: Value =
        serde_json::from_str(&cli.expect(0, &["-o", "json", "admin", "undo"])).unwrap();
    row["id"].as_str().unwrap().to_owned()
}

pub(crate) fn is_on_disk(cluster: &Cluster, text: &str) -> bool {
    let files =
        cluster.ids().into_iter().flat_map(|id| files_in(&cluster.node_dir(id).join("data")));
    let mut contents = files.filter_map(|file| fs::read(file).ok());
    contents.any(|bytes| memchr::memmem::find(&bytes, text.as_bytes()).is_some())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deleted_channel_returns_whole_after_checkpoints_a_failover_and_a_backup() {
    let mut cluster = Cluster::start_with(PROGRAMS, 3, SETTINGS).await;
    let owner = set_up_channel(&cluster).await;
    let uploader = Uploader::new(&cluster, &cluster.ids(), &owner.token().unwrap());
    let bytes = random_bytes(FILE, 100_000);
    let file = uploader.send(&bytes).await;
    let message = uploader.post("#general", TEXT, &[&file]).await;
    owner.pin(message["id"].as_str().unwrap().parse().unwrap(), true).await.unwrap();
    let history = full_history(&owner, &general()).await;

    let cli = Cli::logged_in(&cluster, "owner");
    let deleted = cli.expect(0, &["channel", "delete", "general", "--yes"]);
    let id = pending_id(&cli);
    assert!(
        deleted.contains("erased by") && deleted.contains(&format!("admin undo {id}")),
        "{deleted}"
    );
    assert!(!cli.expect(0, &["search", "quarterly"]).contains(TEXT));
    // Moves the channel's entries from the log to the history files.
    uploader.send(&random_bytes("other", 3 << 20)).await;
    let home = tempfile::tempdir().unwrap();
    let backup = home.path().join("backup");
    cli.expect(0, &["backup", backup.to_str().unwrap()]);
    let leader = cluster.leader(&owner).await;
    cluster.kill(leader);

    let mut restored = Cluster::restore(PROGRAMS, 1, &backup);
    restored.spawn_all().await;
    for cluster in [&cluster, &restored] {
        let (cli, client) = (Cli::logged_in(cluster, "owner"), cluster.client(&cluster.ids()));
        client.login("owner", PASSWORD).await.unwrap();
        cli.expect(0, &["admin", "undo", &id]);
        assert_eq!(full_history(&client, &general()).await, history);
        assert_eq!(client.pins(&general()).await.unwrap().len(), 1);
        assert!(
            Uploader::new(cluster, &cluster.ids(), &client.token().unwrap()).get(&file).await
                == bytes
        );
        assert!(cli.expect(0, &["search", "quarterly"]).contains(TEXT));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_leader_ends_the_period_and_the_bytes_leave_every_disk() {
    let mut cluster = Cluster::start_with(PROGRAMS, 3, SETTINGS).await;
    let owner = set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    cli.expect(0, &["admin", "settings", "--undo-within", "3s", "--erase-within", "5s"]);
    let uploader = Uploader::new(&cluster, &cluster.ids(), &owner.token().unwrap());
    uploader.post("#general", "look", &[&uploader.send(&random_bytes(FILE, 100_000)).await]).await;
    owner.send(&to_general(TEXT)).await.unwrap();
    assert!(is_on_disk(&cluster, TEXT) && is_on_disk(&cluster, FILE));

    let leader = cluster.leader(&owner).await;
    owner.delete_channel("general", None).await.unwrap();
    cluster.kill(leader);
    let has_ended =
        async || owner.pending_actions(None, 1).await.is_ok_and(|it| it.page.items.is_empty());
    eventually("the period ends", has_ended).await;
    cluster.spawn(leader);
    cluster.ready(leader).await;
    eventually("the bytes are gone", async || {
        !is_on_disk(&cluster, TEXT) && !is_on_disk(&cluster, FILE)
    })
    .await;
}
