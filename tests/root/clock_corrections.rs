//! Node 3 runs with a clock that is three days off, and restarts as one of the last voters.
//!
//! Times are in days from now. The tests begin on day 4, so that the certificates are valid by a slow clock too.

use std::time::Duration;

use tests::{
    cluster::{PASSWORD, eventually},
    operator_cli::{send, status_where},
};
use tokio::time::sleep;

use crate::clock_team::{RETENTION_RUNS, Team, days_ahead, has_gap, nodes};

/// Starts a team in which a message, a deleted channel and a scheduled message are all due on day 6.
async fn start(clock: &str) -> Team {
    let cluster = nodes(3, "+4d");
    cluster.set_clock(3, clock);
    let team = Team::start(cluster, "2d", "2d").await;
    // The first leader may have known only two clocks.
    team.await_day(4).await;
    team.cli.expect(0, &["send", "#general", "scheduled", "--at", &day(6)]);
    team
}

impl Team {
    async fn assert_nothing_is_early(&self) {
        assert_eq!(days_ahead(&send(&self.owner, "chat goes on").await), 4);
        sleep(RETENTION_RUNS).await;
        assert!(self.has("before").await && !self.has("scheduled").await);
        assert_eq!(self.undoable().await, 1);
    }

    /// Checks that nothing has expired when all nodes are back on day 8, and that a confirmation lets dates count.
    async fn assert_kept_until_confirmed(&self, misdated: &[&str]) {
        self.await_all_nodes().await;
        self.await_day(8).await;
        send(&self.owner, "day 8").await;
        self.assert_keeps(&[misdated, &["before"]].concat(), 1).await;
        self.confirm_time();
        self.await_expiry("before").await;
        self.await_idle().await;
        assert_eq!((self.has("day 8").await, self.undoable().await), (true, 1));
    }

    async fn await_all_nodes(&self) {
        status_where(&self.owner, "all nodes vote and trust the time", |status| {
            status.survives.len() == 3 && !has_gap(status)
        })
        .await;
    }

    async fn await_idle(&self) {
        eventually("the cluster stops writing", async || {
            let applied = async || {
                self.owner.cluster().await.unwrap().nodes.iter().map(|it| it.applied).max()
            };
            let before = applied().await;
            sleep(RETENTION_RUNS).await;
            applied().await == before
        })
        .await;
    }
}

fn day(days: u64) -> String {
    format!("{:.0}", jiff::Timestamp::now() + Duration::from_hours(24 * days))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_clock_does_nothing_early_whether_it_is_corrected_or_not() {
    let mut team = start("+1d").await;
    team.leave_node_3_alone().await;
    for (clock, opens_gap) in [("+1d", false), ("+4d", true), ("+3d", true)] {
        team.restart(3, clock).await;
        team.assert_nothing_is_early().await;
        assert_eq!(
            team.cli.run(&["doctor"]).1.contains("is not trusted yet"),
            opens_gap,
            "{clock}"
        );
    }
    assert_eq!(team.owner.confirm_time(None).await.unwrap_err().code(), "clock_behind");
    team.cluster.set_clock(3, "+4d");
    team.confirm_time();
    team.assert_nothing_is_early().await;
    team.restart(3, "+4d").await;
    assert!(!has_gap(&team.owner.cluster().await.unwrap()), "the confirmation is stored");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fast_clock_does_nothing_early_and_ends_no_access() {
    let mut team = start("+7d").await;
    let guest = team.cluster.client(&[3]);
    guest.register("gil", PASSWORD, None).await.unwrap();
    team.cli.expect(0, &["admin", "settings", "--registration", "invite"]);
    team.cli.expect(0, &["admin", "role", "gil", "guest", "--until", &day(6)]);
    let invite =
        team.cli.expect(0, &["-o", "json", "admin", "invite", "--expires", "2d", "--uses", "2"]);
    let invite: serde_json::Value = serde_json::from_str(invite.lines().next().unwrap()).unwrap();
    let newcomer = team.cluster.client(&[3]);
    team.leave_node_3_alone().await;

    for (clock, name) in [("+7d", "nia"), ("+4d", "noa")] {
        team.restart(3, clock).await;
        team.assert_nothing_is_early().await;
        guest.me().await.unwrap();
        newcomer.register(name, PASSWORD, invite["token"].as_str()).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_that_confirm_the_later_reading_expire_nothing_that_was_stamped_meanwhile() {
    let mut team = start("+7d").await;
    team.leave_node_3_alone().await;
    // The node returns on day 8 with a corrected clock. It cannot know that, and continues from its last run.
    team.restart(3, "+8d").await;
    assert_eq!(days_ahead(&team.add_content("meanwhile").await), 4);
    team.restart(2, "+8d").await;
    team.await_day(8).await;
    team.restart(1, "+8d").await;
    team.await_all_nodes().await;

    // Another leader counts no downtime either.
    team.restart_all("+250h").await;
    team.cli.expect(0, &["cluster", "transfer", "1"]);
    team.assert_keeps(&["before", "meanwhile"], 2).await;
    team.confirm_time();
    team.await_expiry("meanwhile").await;
    assert_eq!(team.undoable().await, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_cluster_stops_writing_whatever_its_leaders_clock_shows() {
    // The first leader has a stored offset. The second has a clock that went wrong while it was down.
    for (before, after) in [("+1d", "+4d"), ("+4d", "+7d")] {
        let mut team = start(before).await;
        team.cluster.terminate(1).await;
        team.restart(3, after).await;
        eventually("node 3 leads", async || {
            team.cli.run(&["cluster", "transfer", "3"]).0 == Some(0)
        })
        .await;
        team.await_idle().await;
        team.restart(1, "+4d").await;
        team.assert_nothing_is_early().await;
        assert!(team.cluster.log(3).matches("checkpoint index=").count() <= 2);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_clock_in_a_bare_majority_expires_nothing_early() {
    let mut team = start("+4d").await;
    team.await_idle().await;
    team.cluster.kill_all(&[1, 2, 3]);
    team.cluster.set_clock(3, "+5d");
    team.cluster.spawn(3);
    team.restart(2, "+8d").await;
    assert!(days_ahead(&send(&team.owner, "meanwhile").await) <= 5);
    status_where(&team.owner, "two voters are left", |status| status.mode == "armed").await;
    team.await_idle().await;
    send(&team.owner, "in a pair").await;
    team.restart(1, "+8d").await;
    team.assert_kept_until_confirmed(&["meanwhile", "in a pair"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_voter_that_restarts_with_a_slow_clock_expires_nothing_early() {
    let mut team = start("+4d").await;
    team.leave_node_3_alone().await;
    team.restart(3, "+5d").await;
    send(&team.owner, "meanwhile").await;
    for id in [1, 2] {
        team.restart(id, "+8d").await;
    }
    team.assert_kept_until_confirmed(&["meanwhile"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_sole_voter_expires_nothing_early_if_all_nodes_restart_as_the_others_return() {
    let mut team = start("+4d").await;
    team.leave_node_3_alone().await;
    team.restart(3, "+5d").await;
    send(&team.owner, "meanwhile").await;
    team.await_idle().await;
    team.cluster.kill_all(&[3]);
    // The last runs of these two nodes are now later than the message.
    for id in [1, 2] {
        team.cluster.set_clock(id, "+8d");
        team.cluster.spawn(id);
    }
    sleep(RETENTION_RUNS).await;
    team.cluster.kill_all(&[1, 2]);
    team.cluster.set_clock(3, "+121h");
    team.cluster.spawn_all().await;
    status_where(&team.owner, "all nodes vote", |status| status.survives.len() == 3).await;
    team.cluster.kill_all(&[1, 2, 3]);
    team.cluster.spawn_all().await;
    team.assert_kept_until_confirmed(&["meanwhile"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn correcting_the_clock_of_a_stopped_sole_voter_expires_nothing_early() {
    for is_killed in [false, true] {
        let mut team = start("+4d").await;
        team.leave_node_3_alone().await;
        team.restart(3, "+5d").await;
        send(&team.owner, "meanwhile").await;
        if is_killed {
            team.cluster.kill_all(&[3]);
        }
        team.restart(3, "+8d").await;
        team.await_idle().await;
        assert!(team.has("meanwhile").await);
        if !is_killed {
            // An owner need not wait for the other nodes. The misdated message then expires by its date.
            team.confirm_time_with(&["--yes"]);
            team.await_expiry("meanwhile").await;
            assert_eq!(team.undoable().await, 1);
            continue;
        }
        for id in [1, 2] {
            team.restart(id, "+8d").await;
        }
        team.assert_kept_until_confirmed(&["meanwhile"]).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_voter_that_restarts_with_a_fast_clock_deletes_nothing() {
    let mut team = start("+4d").await;
    team.leave_node_3_alone().await;
    team.restart(3, "+7d").await;
    team.await_idle().await;
    eventually("doctor reports the delay", async || {
        team.cli.run(&["doctor"]).1.contains("retention is overdue")
    })
    .await;
    team.restart(3, "+7d").await;
    team.restart(2, "+4d").await;
    eventually("node 2 leads", async || team.cli.run(&["cluster", "transfer", "2"]).0 == Some(0))
        .await;
    team.await_idle().await;
    team.restart(1, "+4d").await;
    team.await_all_nodes().await;
    team.await_idle().await;
    assert_eq!((team.has("before").await, team.undoable().await), (true, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn correcting_the_slow_clock_of_two_nodes_expires_nothing_early() {
    let cluster = nodes(2, "+4d");
    cluster.set_clock(2, "+1d");
    let mut team = Team::start(cluster, "2d", "2d").await;
    assert_eq!(days_ahead(&send(&team.owner, "misdated").await), 1);
    team.await_idle().await;
    team.restart(2, "+4d").await;
    status_where(&team.owner, "both nodes vote", |status| status.mode != "solo").await;
    team.await_idle().await;
    assert_eq!(days_ahead(&send(&team.owner, "after").await), 4);
    team.assert_keeps(&["before", "misdated"], 1).await;
}
