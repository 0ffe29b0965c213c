//! A sole voter restarts with its clock 90 days ahead, under a retention of 30 days.

use holdfast_client::Client;
use tests::{
    authenticator::totp_code_in,
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    workload::{general, set_up_channel},
};
use tokio::time::sleep;

use crate::clock_team::{RETENTION_RUNS, days_ahead, has_gap, nodes};

const OLD_TEXT: &str = "sent before the jump";

/// Leaves node 1 as the sole voter, with one message, and restarts it 90 days ahead.
async fn jumped(count: usize) -> (Cluster, Client, Cli) {
    let mut cluster = nodes(count, "+0");
    cluster.spawn_all().await;
    let token = set_up_channel(&cluster).await.token();
    let (owner, cli) = (cluster.client_with(&[1], token), Cli::logged_in(&cluster, "owner"));
    cli.expect(0, &["admin", "settings", "--undo-within", "0", "--retention", "30d"]);
    send(&owner, OLD_TEXT).await;
    cli.expect(0, &["send", "#general", "scheduled", "--in", "10d"]);
    cli.expect(0, &["cluster", "set", "dead_after", "500ms"]);
    for id in cluster.ids().into_iter().skip(1) {
        cluster.terminate(id).await;
    }
    status_where(&owner, "node 1 is the sole voter", |status| status.mode == "solo").await;
    restart(&mut cluster, "+90d").await;
    (cluster, owner, cli)
}

async fn restart(cluster: &mut Cluster, clock: &str) {
    cluster.kill(1);
    cluster.set_clock(1, clock);
    cluster.spawn(1);
    cluster.ready(1).await;
}

async fn has_old_message(client: &Client) -> bool {
    full_history(client, &general())
        .await
        .iter()
        .any(|message| message.text.as_deref() == Some(OLD_TEXT))
}

/// Logs in again, waits until retention has run, and checks that the old message is still there.
async fn assert_kept(client: &Client) {
    client.login("owner", PASSWORD).await.unwrap();
    sleep(RETENTION_RUNS).await;
    assert!(has_old_message(client).await);
    assert_eq!(client.scheduled().await.unwrap()[0].state, "pending");
}

async fn assert_expires(client: &Client) {
    await_scheduled_message(client).await;
    eventually("the old message expires", async || !has_old_message(client).await).await;
}

async fn await_scheduled_message(client: &Client) {
    client.login("owner", PASSWORD).await.unwrap();
    eventually("the scheduled message is posted", async || {
        client.scheduled().await.unwrap().is_empty()
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_survivor_with_a_wrong_clock_keeps_messages_sessions_and_log_time() {
    let (mut cluster, owner, cli) = jumped(3).await;
    assert_eq!(days_ahead(&send(&owner, "in the old session").await), 0);
    assert!(cli.expect(0, &["cluster", "status"]).contains("is not trusted yet"));
    let (_, doctor) = cli.run(&["doctor"]);
    assert!(
        doctor.lines().any(|line| line.starts_with("WARN") && line.contains("confirm-time")),
        "{doctor}"
    );
    restart(&mut cluster, "+90d").await;
    status_where(&owner, "a restart confirms nothing", has_gap).await;
    assert_kept(&owner).await;

    cluster.spawn(2);
    status_where(&owner, "the peer's clock corrects it", |status| {
        status.mode != "solo" && !has_gap(status)
    })
    .await;
    assert_eq!(days_ahead(&send(&owner, "with a peer").await), 0);
    assert_kept(&owner).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_peer_that_agrees_ends_the_gap_but_deletes_nothing() {
    let (mut cluster, owner, _) = jumped(3).await;
    assert_kept(&owner).await;
    cluster.set_clock(2, "+90d");
    cluster.spawn(2);
    eventually("the gap ends", async || cluster.log(1).contains("a peer's clock agrees")).await;
    await_scheduled_message(&owner).await;
    sleep(RETENTION_RUNS).await;
    assert!(has_old_message(&owner).await);
    owner.confirm_time(None).await.unwrap();
    assert_expires(&owner).await;
    assert_eq!(days_ahead(&send(&owner, "90 days later").await), 90);
}

#[tokio::test(flavor = "multi_thread")]
async fn retention_catches_up_when_an_owner_confirms() {
    let (mut cluster, owner, cli) = jumped(2).await;
    let admin = cluster.client(&[1]);
    admin.register("bob", PASSWORD, None).await.unwrap();
    cli.expect(0, &["admin", "role", "bob", "admin"]);
    assert_eq!(admin.confirm_time(None).await.unwrap_err().exit_code(), 1);
    assert_kept(&owner).await;

    assert!(cli.expect(0, &["cluster", "confirm-time", "--yes"]).contains("now trusts its clock"));
    assert_expires(&owner).await;
    assert!(owner.confirm_time(None).await.unwrap().confirmed, "it needs no gap");
    cluster.terminate(1).await;
    cluster.spawn(1);
    cluster.ready(1).await;
    assert!(!has_gap(&owner.cluster().await.unwrap()), "the confirmation is stored");
}

#[tokio::test(flavor = "multi_thread")]
async fn one_wrong_boot_of_a_single_node_freezes_no_timestamps() {
    let (mut cluster, owner, _) = jumped(1).await;
    assert_kept(&owner).await;
    assert_eq!(days_ahead(&send(&owner, "with the wrong clock").await), 0);
    assert!(has_gap(&owner.cluster().await.unwrap()));
    restart(&mut cluster, "+0").await;
    assert_kept(&owner).await;
    assert_eq!(days_ahead(&send(&owner, "with the right clock").await), 0);
    let status = owner.cluster().await.unwrap();
    assert!(!has_gap(&status) && !status.more.contains_key("times_stand"), "{status:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_with_a_second_factor_signs_in_during_a_gap_and_confirms() {
    let mut cluster = nodes(1, "+0");
    cluster.spawn_all().await;
    set_up_channel(&cluster).await;
    let cli = Cli::logged_in(&cluster, "owner");
    let begun = cli.expect(0, &["-o", "json", "account", "2fa", "enable"]);
    let begun: serde_json::Value = serde_json::from_str(begun.lines().next().unwrap()).unwrap();
    let seed = begun["secret"].as_str().unwrap();
    cli.expect(0, &["account", "2fa", "confirm", &totp_code_in(seed, 0)]);

    restart(&mut cluster, "+14d").await;
    let owner = cluster.client(&[1]);
    owner.login_with_code("owner", PASSWORD, &totp_code_in(seed, 14 * 86_400)).await.unwrap();
    assert_eq!(days_ahead(&send(&owner, "after the holiday").await), 0);
    owner.confirm_time(None).await.unwrap();
    assert_eq!(days_ahead(&send(&owner, "confirmed").await), 14);
}
