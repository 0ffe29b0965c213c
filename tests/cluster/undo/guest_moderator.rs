//! A moderator becomes a guest between the deletion of a channel and its undo. `packaging/try-upgrade` runs the same
//! commands with the binaries of release 0.5.0.

use chat::limits::{LEVEL_15, NEWEST_LEVEL};
use chatctl::Client;
use serde_json::{Value, json};
use tests::{
    api::ApiResponse,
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

/// Three upgraded nodes that are held at the level of release 0.5.0.
async fn held_cluster() -> (Cluster, Client, Cli) {
    let (mut cluster, owner, cli) = crate::level_hold::cluster_at(3, LEVEL_15).await;
    cli.expect(0, &["cluster", "hold-level"]);
    cluster.kill_all(&[1, 2, 3]);
    crate::level_hold::start(&mut cluster, &[1, 2, 3], NEWEST_LEVEL).await;
    (cluster, owner, cli)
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

#[tokio::test(flavor = "multi_thread")]
async fn a_held_cluster_refuses_a_new_undo_until_the_release_but_no_retry() {
    let (cluster, owner, cli) = held_cluster().await;
    let id = delete_bobs_channel(&cluster, &cli).await;
    let error_code = async |node, key, body: Value| {
        let (api, line) = (cluster.api_as(&owner, node), format!("POST /v1/undo/{id}"));
        let request = api.request_with(&line, &body, Some(key));
        ApiResponse::of(request).await.json()["error"]["code"].take()
    };
    let (old, new) = (owner.request_id(), owner.request_id());
    assert_eq!(error_code(1, old, json!({"name": "general"})).await, "channel_exists");
    cli.expect(0, &["admin", "role", "bob", "guest"]);
    for node in cluster.ids() {
        assert_eq!(error_code(node, new, json!({})).await, "undo_needs_upgrade");
        assert_eq!(error_code(node, old, json!({"name": "general"})).await, "channel_exists");
    }
    let refusal = cli.expect(1, &["admin", "undo", &id]);
    assert!(refusal.contains("make @bob a member"), "{refusal}");

    cli.expect(0, &["cluster", "release-level"]);
    status_where(&owner, "the level rises", |status| status.level == Some(NEWEST_LEVEL)).await;
    cli.expect(0, &["admin", "undo", &id]);
    assert_bob_is_an_ordinary_guest(&cli);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_held_cluster_restores_the_channel_while_the_guest_is_suspended() {
    let (cluster, owner, cli) = held_cluster().await;
    let id = delete_bobs_channel(&cluster, &cli).await;
    cli.expect(0, &["admin", "role", "bob", "guest"]);
    cli.expect(0, &["admin", "suspend", "bob"]);
    cli.expect(0, &["admin", "undo", &id]);
    cli.expect(0, &["admin", "suspend", "bob", "--undo"]);
    cli.expect(0, &["channel", "invite", "x", "bob"]);
    assert_bob_is_an_ordinary_guest(&cli);
    assert_eq!(owner.cluster().await.unwrap().level, Some(LEVEL_15));
}
