//! Fence commands on real processes: timeouts, cancellation, failures in the status, and the drill.
//!
//! The commands are shell scripts that touch only the files and node processes of their own test.

#[cfg(target_os = "linux")]
mod hanging;

use std::{
    fs,
    path::PathBuf,
    time::{Duration, Instant},
};

use holdfast_client::Client;
use serde_json::json;
use tests::{
    api::ApiResponse,
    cluster::{Cluster, eventually},
    operator_cli::{Cli, send, status_where, summary},
    workload::{error_code, set_up_channel},
};
use tokio::time::sleep;

use crate::PROGRAMS;

struct Fenced {
    cluster: Cluster,
    owner: Client,
}

impl Fenced {
    /// Starts a cluster in which every node's fence command is a script that fails.
    async fn start(nodes: usize, timeout_ms: Option<u64>) -> Self {
        let mut cluster = Cluster::init(PROGRAMS, nodes);
        for id in cluster.ids() {
            let dir = cluster.node_dir(id);
            let timeout =
                timeout_ms.map_or_else(String::new, |ms| format!("fence_timeout_ms = {ms}\n"));
            let section =
                format!("[cluster]\nfence = \"sh {}/fence.sh\"\n{timeout}", dir.display());
            let config = fs::read_to_string(dir.join("node.toml")).unwrap();
            fs::write(dir.join("node.toml"), config.replace("[cluster]\n", &section)).unwrap();
            fs::write(dir.join("fence.sh"), "exit 1").unwrap();
        }
        cluster.spawn_all().await;
        let owner = set_up_channel(&cluster).await;
        status_where(&owner, "any loss is tolerated", |status| status.survives.len() == nodes)
            .await;
        Self { cluster, owner }
    }

    /// Replaces a node's fence script. It runs in that node's directory.
    fn set_script(&self, id: u64, script: &str) {
        let text = format!("cd {} || exit 1\n{script}\n", self.cluster.node_dir(id).display());
        fs::write(self.file(id, "fence.new"), text).unwrap();
        fs::rename(self.file(id, "fence.new"), self.file(id, "fence.sh")).unwrap();
    }

    fn file(&self, id: u64, name: &str) -> PathBuf {
        self.cluster.node_dir(id).join(name)
    }

    async fn leader_and_follower(&self) -> (u64, u64) {
        let leader = self.cluster.leader(&self.owner).await;
        (leader, 3 - leader)
    }

    fn client(&self, id: u64) -> Client {
        self.cluster.client_with(&[id], self.owner.token())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_follower_waits_out_the_leaders_timeout() {
    let mut pair = Fenced::start(2, Some(4_000)).await;
    let (leader, follower) = pair.leader_and_follower().await;
    pair.set_script(follower, "touch ran");
    send(&pair.client(follower), "the leader is alive").await;
    let killed = Instant::now();
    pair.cluster.kill(leader);
    eventually("the follower fences", async || pair.file(follower, "ran").exists()).await;
    assert!(killed.elapsed() > Duration::from_secs(4), "{:?}", killed.elapsed());
    send(&pair.client(follower), "the follower took over").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_follower_does_not_fence_the_leader() {
    let pair = Fenced::start(2, None).await;
    let (_, follower) = pair.leader_and_follower().await;
    pair.cluster.pause(follower);
    sleep(Duration::from_secs(3)).await;
    pair.cluster.resume(follower);
    send(&pair.client(follower), "awake again").await;
    let log = pair.cluster.log(follower);
    assert!(!log.contains("unresponsive; fencing it"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_command_is_reported_until_a_drill_passes() {
    let mut pair = Fenced::start(2, None).await;
    let (leader, follower) = pair.leader_and_follower().await;
    let cli = Cli::logged_in(&pair.cluster, "owner");
    let doctor = cli.expect(0, &["doctor"]);
    assert!(
        doctor.lines().any(|line| line.starts_with("WARN") && line.contains("fence_timeout_ms")),
        "{doctor}"
    );

    let target = follower.to_string();
    let drill = ["cluster", "fence", &target, "--yes"];
    assert!(cli.expect(1, &drill).contains("(exit status 1)"));
    let status = status_where(&pair.client(follower), "the failure is known to both", |status| {
        status.survives == [[leader]]
    })
    .await;
    assert!(
        summary(&status).ends_with(&format!("against node {follower} (exit status 1)")),
        "{status:?}"
    );
    let doctor = cli.expect(1, &["doctor"]);
    assert!(doctor.lines().any(|line| line.starts_with("FAIL  fence")), "{doctor}");

    pair.set_script(leader, "exit 0");
    assert!(cli.expect(1, &drill).contains("the node kept running"));

    pair.set_script(leader, &format!("kill -9 {}", pair.cluster.pid(follower)));
    cli.expect(0, &drill);
    assert_eq!(pair.cluster.wait_for_exit(follower).await, None, "it was killed by a signal");
    pair.set_script(leader, "exit 0");
    send(&pair.client(leader), "the leader continues").await;
    pair.set_script(leader, "exit 1");
    pair.cluster.spawn(follower);
    status_where(&pair.owner, "both losses are tolerated again", |status| {
        status.survives.len() == 2
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_needs_permission_and_runs_once() {
    let trio = Fenced::start(3, Some(20_000)).await;
    trio.set_script(1, "echo $1 >> runs; until [ -e finish ]; do sleep 0.1; done; exit 1");
    let member = trio.cluster.client(&[1]);
    member.register("bob", tests::cluster::PASSWORD, None).await.unwrap();
    assert_eq!(error_code(member.start_fence_drill(2).await), "not_allowed");
    assert_eq!(error_code(trio.client(1).start_fence_drill(1).await), "fence_self");
    assert_eq!(error_code(trio.client(1).start_fence_drill(9).await), "not_member");
    assert!(
        Cli::logged_in(&trio.cluster, "owner")
            .expect(2, &["cluster", "fence", "2"])
            .contains("--yes")
    );

    let key = Some(uuid::Uuid::now_v7());
    for _retry in 0..2 {
        let api = trio.cluster.api_as(&trio.owner, 1);
        let request = api.request_with("POST /v1/admin/cluster/nodes/2/fence", &json!(null), key);
        assert_eq!(ApiResponse::of(request).await.json(), json!({"by": 1, "drill": 1}));
    }
    assert_eq!(error_code(trio.client(1).start_fence_drill(3).await), "fence_running");
    fs::write(trio.file(1, "finish"), "").unwrap();
    status_where(&trio.client(3), "the result spreads", |status| {
        summary(status).contains("exit status 1")
    })
    .await;
    assert_eq!(fs::read_to_string(trio.file(1, "runs")).unwrap(), "2\n");
}
