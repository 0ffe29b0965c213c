//! Upgrades that can be undone, by the steps of docs/operations/upgrading.md.

use std::{fs, time::Duration};

use chat::limits::NEWEST_LEVEL as NEW;
use engine::feature_level::FLOOR_LEVEL as OLD;
use holdfast_client::Client;
use tests::{
    cluster::{Cluster, eventually},
    operator_cli::{Cli, send, status_where},
    workload::set_up_channel,
};

use crate::PROGRAMS;

/// Many heartbeats, each of which would let a leader raise the level.
const TIME_TO_RISE: Duration = Duration::from_secs(1);

pub(crate) async fn cluster_at(count: usize, level: u16) -> (Cluster, Client, Cli) {
    let mut cluster = Cluster::init(PROGRAMS, count);
    cluster.ids().into_iter().for_each(|id| cluster.set_feature_level(id, level));
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    status_where(&owner, "the old level applies", |status| status.level == Some(level)).await;
    cluster.converged(&owner).await;
    let cli = Cli::logged_in(&cluster, "owner");
    (cluster, owner, cli)
}

pub(crate) async fn start(cluster: &mut Cluster, ids: &[u64], level: u16) {
    for id in ids {
        cluster.set_feature_level(*id, level);
        cluster.spawn(*id);
    }
    for id in ids {
        cluster.ready(*id).await;
    }
}

async fn assert_level_stays(owner: &Client, mode: fn(&str) -> bool) {
    status_where(owner, "the voters have settled", |status| mode(&status.mode)).await;
    tokio::time::sleep(TIME_TO_RISE).await;
    send(owner, "still held").await;
    assert_eq!(owner.cluster().await.unwrap().level, Some(OLD));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_file_holds_a_single_node_until_the_release() {
    let (mut cluster, owner, cli) = cluster_at(1, OLD).await;
    fs::write(cluster.node_dir(1).join("data/HOLD_LEVEL"), "").unwrap();
    for level in [NEW, OLD, NEW] {
        cluster.kill(1);
        start(&mut cluster, &[1], level).await;
        assert_level_stays(&owner, |_| true).await;
    }
    for command in [&["doctor"][..], &["cluster", "status"]] {
        assert!(cli.expect(0, command).contains(&format!("the feature level is held at {OLD}")));
    }
    cli.expect(0, &["cluster", "release-level"]);
    status_where(&owner, "the level rises", |status| status.level == Some(NEW)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_recovered_cluster_keeps_its_level_under_an_old_or_a_new_hold() {
    for was_held in [true, false] {
        let (mut old, _, cli) = cluster_at(1, OLD).await;
        if was_held {
            cli.expect(0, &["cluster", "hold-level"]);
        }
        old.kill(1);
        let (mut cluster, printed) = old.recover();
        let notice = if was_held { "stays held at" } else { "The data has feature level" };
        assert!(printed.contains(&format!("{notice} {OLD}")), "{printed}");
        if !was_held {
            fs::write(cluster.node_dir(1).join("data/HOLD_LEVEL"), "").unwrap();
        }
        start(&mut cluster, &[1], NEW).await;
        let owner = crate::recover::signed_in(&cluster, "owner").await;
        assert_level_stays(&owner, |_| true).await;
        cluster.kill(1);
        start(&mut cluster, &[1], OLD).await;
        send(&owner, "the way back is open").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_manuals_file_holds_the_level_after_an_earlier_release_of_it() {
    let (mut cluster, owner, cli) = cluster_at(3, OLD).await;
    cli.expect(0, &["cluster", "release-level"]);
    cluster.kill_all(&[1, 2, 3]);
    let hold = format!("held {}\n", jiff::Timestamp::now().as_second());
    fs::write(cluster.node_dir(1).join("data/HOLD_LEVEL"), hold).unwrap();
    start(&mut cluster, &[1, 2, 3], NEW).await;
    assert_level_stays(&owner, |mode| mode == "majority").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_hold_of_one_node_counts_while_it_is_down_and_spreads() {
    let (mut cluster, owner, cli) = cluster_at(3, OLD).await;
    cluster.kill_all(&[1, 2, 3]);
    let files = [1, 2, 3].map(|id| cluster.node_dir(id).join("data/HOLD_LEVEL"));
    fs::write(&files[2], "").unwrap();
    start(&mut cluster, &[1, 2], NEW).await;
    assert_level_stays(&owner, |mode| mode != "majority").await;
    assert!(cli.expect(0, &["cluster", "status"]).contains("node 3 may hold it"));

    start(&mut cluster, &[3], NEW).await;
    eventually("all nodes store the hold", async || files.iter().all(|file| file.exists())).await;
    assert_level_stays(&owner, |mode| mode == "majority").await;
    cluster.kill(3);
    assert_level_stays(&owner, |mode| mode != "majority").await;

    cli.expect(0, &["cluster", "release-level"]);
    status_where(&owner, "the level rises", |status| status.level == Some(NEW)).await;
    start(&mut cluster, &[3], NEW).await;
    let is_released = async || fs::read_to_string(&files[2]).unwrap().starts_with("released");
    eventually("the release replaces the older hold", is_released).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_last_old_node_can_stop_during_a_hold_and_is_named_after_the_release() {
    let (mut cluster, owner, cli) = cluster_at(3, OLD).await;
    cli.expect(0, &["cluster", "hold-level"]);
    cluster.kill_all(&[1, 2]);
    start(&mut cluster, &[1, 2], NEW).await;
    assert_level_stays(&owner, |mode| mode == "majority").await;
    cluster.kill(3);
    assert_level_stays(&owner, |mode| mode != "majority").await;

    cli.expect(0, &["cluster", "release-level"]);
    status_where(&owner, "the level rises", |status| status.level == Some(NEW)).await;
    cluster.spawn(3);
    assert_eq!(cluster.wait_for_exit(3).await, Some(1));
    let status = cli.expect(0, &["cluster", "status"]);
    assert!(status.contains("node 3 is too old") && !status.contains("caught up"), "{status}");
}
