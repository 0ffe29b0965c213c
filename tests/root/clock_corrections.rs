//! Node 3 runs with a clock that is three days off, and restarts as one of the last voters.
//!
//! Times are in days from now. The tests begin on day 4, so that the certificates are valid by a slow clock too.

use std::time::Duration;

use chatctl::{Client, ClusterStatus};
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    workload::{general, set_up_channel},
};
use tokio::time::sleep;

use crate::{
    PROGRAMS,
    clock_gaps::{RETENTION_RUNS, days_ahead},
};

struct Team {
    cluster: Cluster,
    /// A client of node 3.
    owner: Client,
    cli: Cli,
}

impl Team {
    /// Starts a team in which a message, a deleted channel and a scheduled message are all due on day 6.
    async fn start(clock: &str) -> Self {
        let mut cluster = Cluster::init(PROGRAMS, 3);
        cluster.set_clocks("+4d");
        cluster.set_clock(3, clock);
        cluster.spawn_all().await;
        let token = set_up_channel(&cluster).await.token();
        let (owner, cli) = (cluster.client_with(&[3], token), Cli::logged_in(&cluster, "owner"));
        cli.expect(0, &["admin", "settings", "--retention", "2d"]);
        cli.expect(0, &["admin", "settings", "--undo-within", "2d"]);
        owner.create_channel("old", false, None).await.unwrap();
        owner.delete_channel("old").await.unwrap();
        send(&owner, "before").await;
        cli.expect(0, &["send", "#general", "scheduled", "--at", &day(6)]);
        cli.expect(0, &["cluster", "set", "dead_after", "500ms"]);
        // The first leader may have known only two clocks, and all three must run to end that period.
        status_where(&owner, "the clocks agree", is_certain).await;
        Self { cluster, owner, cli }
    }

    async fn leave_node_3_alone(&mut self) {
        for id in [1, 2] {
            self.cluster.terminate(id).await;
        }
        status_where(&self.owner, "node 3 is the sole voter", |status| status.mode == "solo").await;
    }

    async fn restart(&mut self, id: u64, clock: &str) {
        if self.cluster.is_started(id) {
            self.cluster.terminate(id).await;
        }
        self.cluster.set_clock(id, clock);
        self.cluster.spawn(id);
        self.cluster.ready(id).await;
    }

    async fn has(&self, text: &str) -> bool {
        full_history(&self.owner, &general())
            .await
            .iter()
            .any(|it| it.text.as_deref() == Some(text))
    }

    async fn undoable(&self) -> usize {
        self.owner.pending_actions(None, 9).await.unwrap().page.items.len()
    }

    async fn assert_nothing_is_early(&self) {
        assert_eq!(days_ahead(&send(&self.owner, "chat goes on").await), 4);
        sleep(RETENTION_RUNS).await;
        assert!(self.has("before").await && !self.has("scheduled").await);
        assert_eq!(self.undoable().await, 1);
    }

    /// Waits until the first message has expired, and a period of uncertain time has ended.
    async fn await_retention(&self) {
        eventually("retention resumes", async || !self.has("before").await).await;
        self.await_verified_time().await;
        self.await_idle().await;
    }

    async fn await_verified_time(&self) {
        for id in 1..=3 {
            let client = self.cluster.client_with(&[id], self.owner.token());
            status_where(&client, "the clocks agree", is_certain).await;
        }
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

fn is_certain(status: &ClusterStatus) -> bool {
    !status.more.contains_key("uncertain_since") && !status.more.contains_key("expiry_delay_s")
}

fn is_in_doubt(status: &ClusterStatus) -> bool {
    status.nodes.iter().any(|node| node.more.contains_key("clock_doubt"))
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_clock_does_nothing_early_whether_it_is_corrected_or_not() {
    let mut team = Team::start("+1d").await;
    team.leave_node_3_alone().await;
    for (clock, has_doubt) in [("+1d", false), ("+4d", true), ("+3d", true)] {
        team.restart(3, clock).await;
        team.assert_nothing_is_early().await;
        assert_eq!(team.cli.run(&["doctor"]).1.contains("confirm-time"), has_doubt, "{clock}");
    }
    assert_eq!(team.owner.confirm_time().await.unwrap_err().code(), "clock_behind");
    team.cluster.set_clock(3, "+4d");
    assert!(team.cli.expect(0, &["cluster", "confirm-time"]).contains("now trusts its clock"));
    team.assert_nothing_is_early().await;
    team.restart(3, "+4d").await;
    assert!(!is_in_doubt(&team.owner.cluster().await.unwrap()), "the confirmation is stored");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fast_clock_does_nothing_early_and_access_ends_by_the_later_reading() {
    let mut team = Team::start("+7d").await;
    let guest = team.cluster.client(&[3]);
    guest.register("gil", PASSWORD, None).await.unwrap();
    team.cli.expect(0, &["admin", "settings", "--registration", "invite"]);
    team.cli.expect(0, &["admin", "role", "gil", "guest", "--until", &day(6)]);
    let invite = team.cli.expect(0, &["-o", "json", "admin", "invite", "--expires", "2d"]);
    let invite: serde_json::Value = serde_json::from_str(invite.lines().next().unwrap()).unwrap();
    let newcomer = team.cluster.client(&[3]);
    let register = async || newcomer.register("nia", PASSWORD, invite["token"].as_str()).await;
    team.leave_node_3_alone().await;

    team.restart(3, "+7d").await;
    team.assert_nothing_is_early().await;
    guest.me().await.unwrap_err();
    assert_eq!(register().await.unwrap_err().code(), "invite_unknown");
    team.restart(3, "+4d").await;
    team.assert_nothing_is_early().await;
    guest.me().await.unwrap();
    register().await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn confirming_the_later_reading_postpones_what_was_stamped_meanwhile() {
    let mut team = Team::start("+7d").await;
    team.leave_node_3_alone().await;
    // The node returns on day 8 with a corrected clock. With its old offset, it would be day 5.
    team.restart(3, "+8d").await;
    assert_eq!(days_ahead(&send(&team.owner, "meanwhile").await), 5);
    team.owner.create_channel("new", false, None).await.unwrap();
    team.owner.delete_channel("new").await.unwrap();
    team.restart(2, "+8d").await;
    eventually("retention resumes", async || !team.has("before").await).await;

    // Another leader knows of the postponement, and it lasts for the message's two days.
    team.restart(1, "+8d").await;
    status_where(&team.owner, "all nodes vote", |status| status.survives.len() == 3).await;
    team.await_verified_time().await;
    for (clock, is_kept) in [("+230h", true), ("+250h", false)] {
        team.cluster.kill_all(&[1, 2, 3]);
        team.cluster.set_clocks(clock);
        team.cluster.spawn_all().await;
        team.cli.expect(0, &["cluster", "transfer", "1"]);
        team.await_idle().await;
        assert_eq!(
            (team.has("meanwhile").await, team.undoable().await),
            (is_kept, is_kept.into()),
            "{clock}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_cluster_stops_writing_whatever_its_leaders_clock_shows() {
    // The first leader has a stored offset. The second has a clock that went wrong while it was down.
    for (before, after) in [("+1d", "+4d"), ("+4d", "+7d")] {
        let mut team = Team::start(before).await;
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
    let mut team = Team::start("+4d").await;
    team.await_idle().await;
    team.cluster.kill_all(&[1, 2, 3]);
    team.cluster.set_clock(3, "+5d");
    team.cluster.spawn(3);
    team.restart(2, "+8d").await;
    assert!(days_ahead(&send(&team.owner, "meanwhile").await) <= 5);
    status_where(&team.owner, "two voters are left", |status| status.mode == "armed").await;
    team.await_idle().await;
    send(&team.owner, "in a pair").await;
    assert!(team.cli.run(&["doctor"]).1.contains("those messages do not expire"));
    team.restart(1, "+8d").await;
    team.await_retention().await;
    assert!(team.has("meanwhile").await && team.has("in a pair").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_voter_that_restarts_with_a_slow_clock_expires_nothing_early() {
    let mut team = Team::start("+4d").await;
    team.leave_node_3_alone().await;
    team.restart(3, "+5d").await;
    send(&team.owner, "meanwhile").await;
    for id in [1, 2] {
        team.restart(id, "+8d").await;
    }
    team.await_retention().await;
    assert!(team.has("meanwhile").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_sole_voter_expires_nothing_early_if_all_nodes_restart_as_the_others_return() {
    let mut team = Team::start("+4d").await;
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
    team.await_retention().await;
    assert!(team.has("meanwhile").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn correcting_the_clock_of_a_stopped_sole_voter_expires_nothing_early() {
    for is_killed in [false, true] {
        let mut team = Team::start("+4d").await;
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
            team.cli.expect(0, &["cluster", "confirm-time"]);
            eventually("retention resumes", async || !team.has("before").await).await;
        }
        for id in [1, 2] {
            team.restart(id, "+8d").await;
        }
        team.await_retention().await;
        assert!(team.has("meanwhile").await, "killed: {is_killed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sole_voter_that_restarts_with_a_fast_clock_deletes_nothing() {
    let mut team = Team::start("+4d").await;
    team.leave_node_3_alone().await;
    team.restart(3, "+7d").await;
    team.await_idle().await;
    assert!(team.cli.run(&["doctor"]).1.contains("that 72 h 0 min have passed"));
    team.restart(3, "+7d").await;
    team.restart(2, "+4d").await;
    eventually("node 2 leads", async || team.cli.run(&["cluster", "transfer", "2"]).0 == Some(0))
        .await;
    team.await_idle().await;
    team.restart(1, "+4d").await;
    team.await_verified_time().await;
    team.await_idle().await;
    assert_eq!((team.has("before").await, team.undoable().await), (true, 1));
}

#[tokio::test(flavor = "multi_thread")]
async fn correcting_the_slow_clock_of_two_nodes_expires_nothing_early() {
    let mut cluster = Cluster::init(PROGRAMS, 2);
    cluster.set_clocks("+4d");
    cluster.set_clock(2, "+1d");
    cluster.spawn_all().await;
    let owner = cluster.client_with(&[1], set_up_channel(&cluster).await.token());
    let mut team = Team { cli: Cli::logged_in(&cluster, "owner"), cluster, owner };
    team.cli.expect(0, &["admin", "settings", "--retention", "2d"]);
    assert_eq!(days_ahead(&send(&team.owner, "before").await), 1);
    team.await_idle().await;
    team.restart(2, "+4d").await;
    status_where(&team.owner, "both nodes vote", |status| status.mode != "solo").await;
    team.await_idle().await;
    assert_eq!(days_ahead(&send(&team.owner, "after").await), 4);
    assert!(team.has("before").await);
}
