//! A moderator becomes a guest between the deletion of a channel and its undo.

use chat::limits::NEWEST_LEVEL;
use serde_json::Value;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    operator_cli::{Cli, send, status_where},
    workload::set_up_channel,
};

use super::{SETTINGS, pending_id};
use crate::PROGRAMS;

/// Creates `#x` with the moderator bob, and deletes it. Returns the id of that action.
async fn delete_bobs_channel(cluster: &Cluster, cli: &Cli) -> String {
    cluster.client(&[1]).register("bob", PASSWORD, None).await.unwrap();
    cli.expect(0, &["admin", "settings", "--undo-within", "7d", "--registration", "invite"]);
    cli.expect(0, &["channel", "create", "x"]);
    cli.expect(0, &["channel", "invite", "x", "bob"]);
    cli.expect(0, &["channel", "moderator", "x", "bob"]);
    cli.expect(0, &["channel", "delete", "x", "--yes"]);
    pending_id(cli)
}

fn assert_bob_is_an_ordinary_guest(cli: &Cli) {
    let members = cli.expect(0, &["-o", "json", "channel", "members", "x"]);
    let mut members = members.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let bob = members.find(|it| it["name"] == "bob").unwrap();
    assert!(bob["role"] == "guest" && bob["runs"] != true, "{bob}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_restarts_after_two_checkpoints_and_its_backup_restores() {
    let mut cluster = Cluster::start_with(PROGRAMS, 3, SETTINGS).await;
    let owner = set_up_channel(&cluster).await;
    status_where(&owner, "the level rises", |status| status.level == Some(NEWEST_LEVEL)).await;
    let cli = Cli::logged_in(&cluster, "owner");
    let id = delete_bobs_channel(&cluster, &cli).await;
    cli.expect(0, &["admin", "role", "bob", "guest"]);
    cli.expect(0, &["admin", "undo", &id]);
    assert_bob_is_an_ordinary_guest(&cli);

    eventually("every node has written two checkpoints", async || {
        send(&owner, &"x".repeat(8_000)).await;
        (1..=3).all(|id| cluster.log(id).matches("checkpoint index=").count() >= 2)
    })
    .await;
    let backup = cluster.dir().join("backup");
    cli.expect(0, &["backup", backup.to_str().unwrap()]);
    cluster.kill_all(&[1, 2, 3]);
    for cluster in [&mut cluster, &mut Cluster::restore(PROGRAMS, 1, &backup)] {
        cluster.spawn_all().await;
        let cli = Cli::logged_in(cluster, "owner");
        assert_bob_is_an_ordinary_guest(&cli);
        cli.expect(0, &["cluster", "verify"]);
    }
}
