//! Two of three nodes fail. The last one continues, and the reported fault tolerance is accurate throughout. If the
//! wrong node fails, the status names the one to start. The sole voter is repaired by the former voters, and
//! transfers leadership to a node that has caught up.

use std::{
    process::{Command, Output, Stdio},
    time::{Duration, Instant},
};

use holdfast_client::{Client, ClusterStatus};
use replicated_log::datadir::peer_watermarks;
use tempfile::TempDir;
use tests::{
    cluster::{Cluster, PASSWORD, eventually},
    corruption::{corrupt, segments, verify},
    delivery::{BackgroundSender, check_delivery_guarantees, full_history},
    operator_cli::status_where,
    workload::{cluster_with_channel, general, outgoing, set_up_channel},
};

use crate::PROGRAMS;

/// Messages acknowledged before and after each loss.
const ACKS_PER_PHASE: usize = 15;

/// The maximum time to detect a kill, even on a busy machine.
const DETECTION_TIME: Duration = Duration::from_millis(500);
/// The time from killing the wrong node until the status names it: 2 s, doubled for a busy machine.
const REPORTED_WITHIN: Duration = Duration::from_secs(4);

fn summary(status: &ClusterStatus) -> &str {
    &status.summary
}

async fn send(client: &Client, text: &str) {
    let to = "#general".parse().unwrap();
    client.send(&outgoing(to, text)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_stays_accurate_while_two_of_three_nodes_fail() {
    let mut cluster = Cluster::init(PROGRAMS, 3);
    cluster.enable_lock_fencing();
    cluster.spawn_all().await;
    let owner = set_up_channel(&cluster).await;
    let healthy =
        status_where(&owner, "any loss is survived", |status| status.survives.len() == 3).await;
    assert_eq!(summary(&healthy), "survives the loss of any one of 1, 2 and 3");
    assert_eq!(healthy.copies, 2);

    let first = cluster.leader(&owner).await;
    cluster.kill(first);
    tokio::time::sleep(DETECTION_TIME).await;
    let serves = |status: &ClusterStatus| status.serves;
    let early = status_where(&owner, "the cluster serves again", serves).await;
    assert!(
        early.survives.iter().all(|lost| *lost == [first]),
        "both other nodes are needed: {early:?}"
    );
    // A long round-trip time, as on a busy machine, delays this verdict.
    let degraded = status_where(&owner, "the old leader counts as down", |status| {
        serves(status) && summary(status).ends_with(" is down")
    })
    .await;
    assert!(degraded.survives.is_empty(), "no majority is left after one more loss: {degraded:?}");
    let ready_in_s = degraded.more["ready_in_s"].as_u64().expect("an estimate is reported");
    assert!((1..=6).contains(&ready_in_s), "{degraded:?}");
    let forecast =
        format!("has no redundancy now, but survives one more failure in {ready_in_s} s");
    assert_eq!(summary(&degraded), format!("{forecast}; node {first} is down"));
    send(&owner, "one is dead").await;

    let two =
        status_where(&owner, "either remaining node may fail", |status| status.survives.len() == 2)
            .await;
    assert_eq!((two.mode.as_str(), two.copies), ("fenced", 2));
    let second = cluster.leader(&owner).await;
    cluster.kill(second);
    send(&owner, "and another one").await;
    let both_are_down = "has no redundancy left; nodes ";
    let last = status_where(&owner, "a sole voter remains", |status| {
        summary(status).starts_with(both_are_down)
    })
    .await;
    assert_eq!((last.mode.as_str(), last.survives.len()), ("solo", 0));
    assert_eq!(last.copies, 1);

    cluster.spawn(first);
    cluster.spawn(second);
    status_where(&owner, "all nodes vote again", |status| {
        status.mode == "majority" && status.survives.len() == 3
    })
    .await;
    cluster.converged(&owner).await;
}

/// Runs `chatctl` against all nodes.
struct TimedCli {
    home: TempDir,
    ca: String,
    urls: Vec<String>,
}

impl TimedCli {
    fn new(cluster: &Cluster) -> Self {
        let urls = cluster.ids().iter().map(|id| cluster.url(*id).to_owned()).collect();
        let ca = cluster.ca().to_str().unwrap().to_owned();
        Self { home: tempfile::tempdir().unwrap(), ca, urls }
    }

    fn run(&self, arguments: &[&str]) -> (Output, Duration) {
        let started = Instant::now();
        let mut command = Command::new(PROGRAMS.chatctl());
        command.env_clear().env("HOME", self.home.path()).env("HOLDFAST_PASSWORD", PASSWORD);
        command.args(["--ca", &self.ca]);
        command.args(self.urls.iter().flat_map(|url| ["--endpoint", url]));
        let output = command.args(arguments).stdin(Stdio::null()).output().unwrap();
        (output, started.elapsed())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn after_the_survivor_is_killed_the_status_names_it() {
    let (mut cluster, owner) = cluster_with_channel(PROGRAMS, 3).await;
    let cli = TimedCli::new(&cluster);
    assert!(cli.run(&["register", "bob"]).0.status.success());
    assert!(cli.run(&["channel", "join", "general"]).0.status.success());
    let first = cluster.leader(&owner).await;
    // Without a leader, a restarted node knows the owner's session only if it has stored a commit index beyond it.
    let commit = cluster.converged(&owner).await.nodes[0].commit.unwrap();
    let data = cluster.node_dir(first).join("data");
    eventually("the commit index is stored", async || {
        peer_watermarks::read_stopped(&data).committed.index.0 >= commit
    })
    .await;
    cluster.kill(first);
    // There is no fencing here, so one of the two is the designated survivor.
    let armed = status_where(&owner, "the pair is armed", |status| status.mode == "armed").await;
    let armed = if armed.survives.is_empty() {
        status_where(&owner, "the survivor is ready", |status| !status.survives.is_empty()).await
    } else {
        armed
    };
    let [spare] = armed.survives.concat()[..] else {
        panic!("exactly one node may fail: {armed:?}")
    };
    let wrong = cluster.ids().into_iter().find(|id| ![first, spare].contains(id)).unwrap();
    let expected =
        format!("survives the loss of node {spare}; not of node {wrong}; node {first} is down");
    assert_eq!(summary(&armed), expected);

    cluster.kill(wrong);
    let killed = Instant::now();
    // The restarted node still has the three-voter configuration, and must learn of the newer one to name the right
    // node.
    cluster.spawn(first);
    let outage = format!("chat is down: start node {wrong}");
    for queried in [spare, first] {
        let client = cluster.client_with(&[queried], owner.token());
        let reported = status_where(&client, "the status names the node to start", |status| {
            summary(status).starts_with(&outage)
        })
        .await;
        assert_eq!(reported.needs, [[wrong]], "node {queried}");
        assert_eq!((reported.survives.len(), reported.serves), (0, false));
        assert!(killed.elapsed() < REPORTED_WITHIN, "node {queried} took {:?}", killed.elapsed());
    }
    for arguments in [&["cluster", "status"][..], &["send", "#general", "is anybody there?"]] {
        let (output, took) = cli.run(arguments);
        let error = String::from_utf8(output.stderr).unwrap();
        assert!(error.contains(&outage), "{arguments:?}: {error}");
        assert_eq!(output.status.code(), Some(3), "{arguments:?}: nothing was done: {error}");
        assert!(took < REPORTED_WITHIN, "{arguments:?} took {took:?}");
    }

    cluster.spawn(wrong);
    send(&owner, "it goes on").await;
    status_where(&owner, "all nodes vote again", |status| status.survives.len() == 3).await;
}

/// Three nodes on one host under write load, after the leader was killed twice.
struct Survivor {
    cluster: Cluster,
    owner: Client,
    writer: BackgroundSender,
    lost: Vec<u64>,
    id: u64,
}

impl Survivor {
    async fn new() -> Self {
        let mut cluster = Cluster::init(PROGRAMS, 3);
        cluster.enable_lock_fencing();
        cluster.spawn_all().await;
        let owner = set_up_channel(&cluster).await;
        // The corruption helpers look for this prefix.
        let writer = BackgroundSender::start(
            cluster.client_with(&cluster.ids(), owner.token()),
            general(),
            "rot",
        );
        writer.wait_for_acks(ACKS_PER_PHASE).await;
        let mut lost = Vec::new();
        for _ in 0..2 {
            status_where(&owner, "a loss is survived", |status| !status.survives.is_empty()).await;
            let leader = cluster.leader(&owner).await;
            cluster.kill(leader);
            lost.push(leader);
            writer.wait_for_acks(ACKS_PER_PHASE).await;
            status_where(&owner, "another node is the leader", |status| {
                status.leader.is_some_and(|id| id != leader)
            })
            .await;
            if lost.len() == 1 {
                status_where(&owner, "two are left", |status| status.mode == "fenced").await;
            }
        }
        status_where(&owner, "a sole voter remains", |status| status.mode == "solo").await;
        let id = cluster.ids().into_iter().find(|id| !lost.contains(id)).unwrap();
        Self { cluster, owner, writer, lost, id }
    }

    /// Checks that all three nodes vote again and have every acknowledged message.
    async fn assert_recovers(self) {
        let Self { cluster, owner, writer, .. } = self;
        writer.wait_for_acks(ACKS_PER_PHASE).await;
        status_where(&owner, "all nodes vote again", |status| {
            status.mode == "majority" && status.survives.len() == 3
        })
        .await;
        let sent_messages = writer.stop().await;
        cluster.converged(&owner).await;
        for id in cluster.ids() {
            let reader = cluster.client_with(&[id], owner.token());
            let history = full_history(&reader, &general()).await;
            check_delivery_guarantees(&history, std::slice::from_ref(&sent_messages));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn corruption_on_the_sole_voter_is_repaired_from_former_voters() {
    let mut all = Survivor::new().await;
    let (id, cluster) = (all.id, &mut all.cluster);
    cluster.kill(id);
    let files = segments(cluster, id);
    // These messages predate the first failure, so they are on all disks.
    corrupt(&cluster.node_dir(id).join("data").join(&files[0]), &[2, 10]);
    let found = verify(cluster, id);
    assert!(!found["lost"].as_array().unwrap().is_empty(), "{found}");
    cluster.spawn(id);
    let alone = cluster.client_with(&[id], all.owner.token());
    let reported = status_where(&alone, "the status reports the outage", |status| {
        summary(status).starts_with("chat is down: ")
    });
    let reported = reported.await;
    let expected = format!("chat is down: node {id} cannot read a part of its log");
    assert!(summary(&reported).starts_with(&expected), "{}", summary(&reported));
    assert!(!reported.serves);
    for lost in all.lost.clone() {
        cluster.spawn(lost);
    }
    eventually("the log is repaired", async || cluster.log(id).contains("the log is repaired"))
        .await;
    all.assert_recovers().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stopping_sole_voter_is_succeeded_by_a_caught_up_learner() {
    let mut all = Survivor::new().await;
    let successor = all.lost[0];
    all.cluster.spawn(successor);
    let caught_up = status_where(&all.owner, "the learner has caught up", |status| {
        status
            .nodes
            .iter()
            .any(|node| node.id == successor && node.role == "learner" && node.reachable)
            && status.serves
    });
    assert_eq!(caught_up.await.mode, "solo", "the learner has not been promoted yet");
    assert_eq!(all.cluster.terminate(all.id).await, Some(0));
    all.writer.wait_for_acks(ACKS_PER_PHASE).await;
    let next = status_where(&all.owner, "the learner is the leader", |status| {
        status.leader == Some(successor)
    })
    .await;
    assert_eq!(next.mode, "solo");
    all.cluster.spawn(all.lost[1]);
    all.cluster.spawn(all.id);
    all.assert_recovers().await;
}
