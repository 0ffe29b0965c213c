//! Channel deletion and link revocation across a rolling upgrade, a failover and a restore.

use std::{fs, path::Path};

use chat::limits::{LEVEL_6, LEVEL_7};
use chatctl::{Client, ClientError, Outgoing, Target};
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    operator_cli::{chatctl_of, status_where},
};

use crate::PROGRAMS;

const SECRET: &str = "the text of a deleted channel";

fn code<T: std::fmt::Debug>(result: Result<T, ClientError>) -> String {
    let Err(ClientError::Refused { code, .. }) = result else { panic!("{result:?}") };
    code
}

/// Runs `chatctl` as the owner and returns its exit code.
fn chatctl(cluster: &Cluster, arguments: &[&str]) -> Option<i32> {
    let home = tempfile::tempdir().unwrap();
    let run = |arguments: &[&str]| {
        let mut command = chatctl_of(home.path(), cluster, &cluster.ids());
        command.args(arguments).output().unwrap().status.code()
    };
    assert_eq!(run(&["login", "owner"]), Some(0));
    run(arguments)
}

async fn send_secret(client: &Client, channel: &str) {
    let outgoing = Outgoing {
        to: Target::Channel(channel.to_owned()),
        text: SECRET.to_owned(),
        reply_to: None,
        after_request: None,
        request_id: None,
    };
    client.send(&outgoing).await.unwrap();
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
async fn deletions_and_revocations_survive_an_upgrade_a_failover_and_a_restore() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.set_feature_level(3, LEVEL_6);
    cluster.spawn_all().await;
    let owner = cluster.owner().await;
    status_where(&owner, "the old level is reached", |status| status.level == Some(LEVEL_6)).await;
    let ann = cluster.client(&cluster.ids());
    ann.register("ann", PASSWORD, None).await.unwrap();
    owner.change_user("ann", json!({"role": "admin"})).await.unwrap();
    let invite = ann.make_invite(None, None, &[]).await.unwrap().link.unwrap();
    owner.change_user("ann", json!({"role": "member"})).await.unwrap();
    for (channel, private) in [("abandoned", true), ("ops", false)] {
        ann.create_channel(channel, private, None).await.unwrap();
        send_secret(&ann, channel).await;
    }
    ann.leave("abandoned").await.unwrap();
    let early = owner.delete_channel("ops").await.unwrap_err();
    assert!(early.to_string().contains("not every node"), "{early}");

    assert_eq!(cluster.terminate(3).await, Some(0));
    cluster.set_feature_level(3, LEVEL_7);
    cluster.spawn(3);
    cluster.ready(3).await;
    status_where(&owner, "the level has risen", |status| status.level == Some(LEVEL_7)).await;
    let reset = owner.open_reset("ann").await.unwrap();
    assert_eq!(chatctl(&cluster, &["admin", "reset-password", "ann", "--revoke"]), Some(0));
    assert_eq!(code(ann.reset_password(&reset.link, "another horse").await), "reset_unknown");
    assert!(contains_secret(&cluster.node_dir(1)));

    // The deletion is sent while the leader dies.
    let leader = cluster.leader(&owner).await;
    let (deleted, ()) = tokio::join!(owner.delete_channel("ops"), async { cluster.kill(leader) });
    deleted.unwrap();
    cluster.spawn(leader);
    cluster.ready(leader).await;
    assert_eq!(chatctl(&cluster, &["admin", "settings", "--erase-within", "5s"]), Some(0));
    eventually("the texts are erased", async || {
        cluster.ids().into_iter().all(|id| !contains_secret(&cluster.node_dir(id)))
    })
    .await;
    cluster.converged(&owner).await;

    let dir = tempfile::tempdir().unwrap();
    let backup = dir.path().join("backup");
    assert_eq!(chatctl(&cluster, &["backup", backup.to_str().unwrap()]), Some(0));
    drop(cluster);
    let mut restored = Cluster::restore(PROGRAMS, 1, &backup);
    restored.spawn_all().await;
    let owner = restored.client(&restored.ids());
    owner.login("owner", PASSWORD).await.unwrap();
    status_where(&owner, "the level has risen again", |status| status.level >= Some(LEVEL_7)).await;
    owner.change_user("ann", json!({"role": "admin"})).await.unwrap();
    let eve = restored.client(&restored.ids());
    assert_eq!(code(eve.register("eve", PASSWORD, Some(&invite)).await), "invite_unknown");
    for channel in ["abandoned", "ops"] {
        owner.create_channel(channel, false, None).await.unwrap();
    }
    assert_eq!(chatctl(&restored, &["channel", "delete", "ops"]), Some(0));
    assert_eq!(chatctl(&restored, &["channel", "delete", "ops"]), Some(1));
}
