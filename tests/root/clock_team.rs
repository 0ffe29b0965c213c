//! A team with retention and undo periods, on nodes whose clocks a test sets.

use std::time::{Duration, Instant};

use holdfast_client::{Client, ClusterStatus, Message, Outgoing};
use jiff::Timestamp;
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    delivery::full_history,
    operator_cli::{Cli, send, status_where},
    workload::{general, set_up_channel, to_general},
};
use tokio::time::sleep;

use crate::PROGRAMS;

/// Retention looks for expired messages every second.
pub(crate) const RETENTION_RUNS: Duration = Duration::from_secs(3);
/// The retention of `#brief`, which is the shortest possible.
const BRIEF: Duration = Duration::from_secs(5);

pub(crate) struct Team {
    pub(crate) cluster: Cluster,
    /// A client of the last node.
    pub(crate) owner: Client,
    pub(crate) cli: Cli,
}

/// Creates stopped nodes with this offset from the real time.
pub(crate) fn nodes(count: usize, clock: &str) -> Cluster {
    let cluster = Cluster::init(PROGRAMS, count);
    cluster.set_clocks(clock);
    cluster
}

impl Team {
    /// Starts a team with these periods, the message "before" and one deleted channel.
    pub(crate) async fn start(mut cluster: Cluster, retention: &str, undo: &str) -> Self {
        cluster.spawn_all().await;
        set_up_channel(&cluster).await;
        let team = Self::of(cluster).await;
        team.cli.expect(0, &["admin", "settings", "--undo-within", "0"]);
        team.owner.create_channel("brief", false, None).await.unwrap();
        team.owner.change_channel("brief", json!({"retention": BRIEF.as_secs()})).await.unwrap();
        team.cli.expect(0, &["cluster", "set", "dead_after", "500ms"]);
        team.cli.expect(0, &["admin", "settings", "--retention", retention]);
        team.cli.expect(0, &["admin", "settings", "--undo-within", undo]);
        team.add_content("before").await;
        team
    }

    /// Signs in to a running cluster.
    pub(crate) async fn of(cluster: Cluster) -> Self {
        let owner = cluster.client(&[cluster.ids().pop().unwrap()]);
        owner.login("owner", PASSWORD).await.unwrap();
        Self { cli: Cli::logged_in(&cluster, "owner"), cluster, owner }
    }

    /// Replaces the sessions, which end by their dates.
    pub(crate) async fn sign_in(&self) {
        self.owner.login("owner", PASSWORD).await.unwrap();
        self.cli.expect(0, &["login", "owner"]);
    }

    /// Deletes a new channel of this name, and sends the name as a message.
    pub(crate) async fn add_content(&self, name: &str) -> Message {
        self.owner.create_channel(name, false, None).await.unwrap();
        self.owner.delete_channel(name, None).await.unwrap();
        send(&self.owner, name).await
    }

    pub(crate) async fn leave_node_3_alone(&mut self) {
        for id in [1, 2] {
            self.cluster.terminate(id).await;
        }
        status_where(&self.owner, "node 3 is the sole voter", |status| status.mode == "solo").await;
    }

    pub(crate) async fn restart(&mut self, id: u64, clock: &str) {
        if self.cluster.is_started(id) {
            self.cluster.terminate(id).await;
        }
        self.cluster.set_clock(id, clock);
        self.cluster.spawn(id);
        self.cluster.ready(id).await;
    }

    /// Kills all nodes, and starts them with this clock.
    pub(crate) async fn restart_all(&mut self, clock: &str) {
        self.cluster.kill_all(&self.cluster.ids());
        self.cluster.set_clocks(clock);
        self.cluster.spawn_all().await;
        self.sign_in().await;
    }

    /// Waits until new messages are dated this many days ahead.
    pub(crate) async fn await_day(&self, day: i64) {
        eventually("timestamps follow the clocks", async || {
            let is_signed_in =
                self.owner.me().await.is_ok() || self.owner.login("owner", PASSWORD).await.is_ok();
            let probe = to_general("what day is it?");
            sleep(Duration::from_millis(200)).await;
            is_signed_in && self.owner.send(&probe).await.is_ok_and(|it| days_ahead(&it) == day)
        })
        .await;
    }

    pub(crate) fn confirm_time(&self) {
        self.confirm_time_with(&[]);
    }

    pub(crate) fn confirm_time_with(&self, flags: &[&str]) {
        let printed = self.cli.expect(0, &[&["cluster", "confirm-time"], flags].concat());
        assert!(printed.contains("now trusts its clock"), "{printed}");
    }

    pub(crate) async fn has(&self, text: &str) -> bool {
        full_history(&self.owner, &general())
            .await
            .iter()
            .any(|it| it.text.as_deref() == Some(text))
    }

    pub(crate) async fn undoable(&self) -> usize {
        self.owner.pending_actions(None, 9).await.unwrap().page.items.len()
    }

    pub(crate) async fn await_expiry(&self, text: &str) {
        eventually(&format!("{text:?} expires"), async || !self.has(text).await).await;
    }

    /// Checks that a new message in `#brief` expires, and not early.
    pub(crate) async fn assert_retention_runs(&self) {
        let message = Outgoing { to: "#brief".parse().unwrap(), ..to_general("brief") };
        let sent = Instant::now();
        self.owner.send(&message).await.unwrap();
        eventually("the message in #brief expires", async || {
            full_history(&self.owner, &message.to).await.iter().all(|it| it.text.is_none())
        })
        .await;
        assert!(sent.elapsed() >= BRIEF, "it expired after {:?}", sent.elapsed());
    }

    /// Checks that these messages and this many deleted channels remain, although retention runs.
    pub(crate) async fn assert_keeps(&self, texts: &[&str], undoable: usize) {
        self.assert_retention_runs().await;
        for text in texts {
            assert!(self.has(text).await, "{text:?} has expired");
        }
        assert_eq!(self.undoable().await, undoable);
    }
}

pub(crate) fn has_gap(status: &ClusterStatus) -> bool {
    status.nodes.iter().any(|node| node.clock_gap.is_some())
}

pub(crate) fn days_ahead(message: &Message) -> i64 {
    let seconds =
        message.time.parse::<Timestamp>().unwrap().as_second() - Timestamp::now().as_second();
    (seconds + 43_200).div_euclid(86_400)
}
