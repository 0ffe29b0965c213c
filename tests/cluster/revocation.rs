//! Channel deletion and link revocation across a failover and a restore.

use std::{fs, path::Path};

use holdfast_client::{Client, Target};
use serde_json::json;
use tests::{
    backups::signed_in,
    cluster::{Cluster, PASSWORD, eventually},
    operator_cli::Cli,
    workload::{error_code, outgoing},
};

use crate::PROGRAMS;

const SECRET: &str = "the text of a deleted channel";

async fn send_secret(client: &Client, channel: &str) {
    client.send(&outgoing(Target::Channel(channel.to_owned()), SECRET)).await.unwrap();
}

/// Whether a file below `path` contains the secret. Files may disappear during the scan.
fn contains_secret(path: &Path) -> bool {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flatten().any(|entry| contains_secret(&entry.path()));
    }
    let bytes = fs::read(path).unwrap_or_default();
    String::from_utf8_lossy(&bytes).contains(SECRET)
}

#[tokio::test(flavor = "multi_thread")]
async fn deletions_and_revocations_survive_a_failover_and_a_restore() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    let owner = cluster.owner().await;
    owner.change_team_settings(json!({"undo_within": 0})).await.unwrap();
    let ann = cluster.client(&cluster.ids());
    ann.register("ann", PASSWORD, None).await.unwrap();
    owner.change_user("ann", json!({"role": "admin"})).await.unwrap();
    let invite =
        ann.create_invite(&holdfast_client::InviteTerms::default()).await.unwrap().link.unwrap();
    owner.change_user("ann", json!({"role": "member"})).await.unwrap();
    for (channel, private) in [("abandoned", true), ("ops", false)] {
        ann.create_channel(channel, private, None).await.unwrap();
        send_secret(&ann, channel).await;
    }
    ann.leave("abandoned").await.unwrap();
    let reset = owner.open_reset("ann").await.unwrap();
    Cli::logged_in(&cluster, "owner").expect(0, &["admin", "reset-password", "ann", "--revoke"]);
    assert_eq!(error_code(ann.reset_password(&reset.link, "another horse").await), "reset_unknown");
    assert!(contains_secret(&cluster.node_dir(1)));

    // The deletion is sent while the leader dies.
    let leader = cluster.leader(&owner).await;
    let (deleted, ()) =
        tokio::join!(owner.delete_channel("ops", None), async { cluster.kill(leader) });
    deleted.unwrap();
    cluster.spawn(leader);
    cluster.ready(leader).await;
    Cli::logged_in(&cluster, "owner").expect(0, &["admin", "settings", "--erase-within", "5s"]);
    eventually("the texts are erased", async || {
        cluster.ids().into_iter().all(|id| !contains_secret(&cluster.node_dir(id)))
    })
    .await;
    cluster.converged(&owner).await;

    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("backup");
    Cli::logged_in(&cluster, "owner").expect(0, &["backup", backup.to_str().unwrap()]);
    drop(cluster);
    let mut restored = Cluster::restore(PROGRAMS, 1, &backup);
    restored.spawn_all().await;
    let owner = signed_in(&restored, "owner").await;
    owner.change_user("ann", json!({"role": "admin"})).await.unwrap();
    let eve = restored.client(&restored.ids());
    assert_eq!(error_code(eve.register("eve", PASSWORD, Some(&invite)).await), "invite_unknown");
    for channel in ["abandoned", "ops"] {
        owner.create_channel(channel, false, None).await.unwrap();
    }
    Cli::logged_in(&restored, "owner").expect(0, &["channel", "delete", "ops"]);
    Cli::logged_in(&restored, "owner").expect(1, &["channel", "delete", "ops"]);
}
