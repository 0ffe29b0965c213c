//! The nodes of a lifetime, and the commands of their operator.

use std::{
    fs,
    path::PathBuf,
    process::{Output, Stdio},
    time::{Duration, Instant},
};

use holdfast_client::{Client, ClusterStatus};
use serde_json::Value;
use tokio::{process::Command, time::sleep};

use super::{Options, team::Team};
use crate::{
    backups::signed_in,
    cluster::{Cluster, PASSWORD},
    sim::rng::Rng,
};

/// Small segments, so that the disks can be searched after every step.
const STORAGE: &str = "[storage]\nsegment_bytes = 1048576";
/// Months pass at once, which to a node is downtime.
const TIMING: &str = "[timing]\ntrusted_downtime = '365d'";
/// Longer than the 30 seconds after which a running node accepts a new time.
const PATIENCE: Duration = Duration::from_secs(90);
const KILL_PER_MILLE: u64 = 500;

#[derive(Debug)]
pub(super) struct Site {
    pub(super) options: Options,
    pub(super) cluster: Cluster,
    /// The nodes that belong to the cluster, oldest first.
    pub(super) members: Vec<u64>,
    /// The highest id that the cluster began with.
    pub(super) last_founder: u64,
    /// Whether a disk was replaced after the last founder had left.
    pub(super) has_aged: bool,
    pub(super) day: u64,
    pub(super) rng: Rng,
    /// The owner's session.
    pub(super) token: Option<String>,
    clock: PathBuf,
    began: Instant,
}

/// Waits until `attempt` succeeds, and otherwise fails with its last error.
pub(super) async fn patiently<T>(mut attempt: impl AsyncFnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match attempt().await {
            Ok(value) => return value,
            Err(problem) => assert!(began.elapsed() < PATIENCE, "after {PATIENCE:?}: {problem}"),
        }
        sleep(Duration::from_millis(300)).await;
    }
}

impl Site {
    pub(super) async fn found(options: Options, clock: PathBuf, rng: Rng) -> Self {
        let sections = format!("{STORAGE}\n{TIMING}");
        let cluster =
            Cluster::start_with(options.old.unwrap_or(options.programs), 3, &sections).await;
        Self::new(options, cluster, clock, rng).await
    }

    /// Registers the owner of a new, running cluster.
    pub(super) async fn new(options: Options, cluster: Cluster, clock: PathBuf, rng: Rng) -> Self {
        let (members, token) = (cluster.ids(), cluster.owner().await.token());
        Self {
            options,
            cluster,
            members,
            last_founder: 3,
            has_aged: false,
            day: 0,
            rng,
            token,
            clock,
            began: Instant::now(),
        }
    }

    pub(super) fn report(&self, team: &Team, step: &str) {
        let (seconds, Self { day, members, .. }) = (self.began.elapsed().as_secs(), self);
        (self.options.progress)(&format!(
            "{seconds:5} s  day {day:4}  nodes {members:?}  {}  {step}",
            team.model
        ));
    }

    pub(super) fn client(&self, token: Option<String>) -> Client {
        self.cluster.client_with(&self.members, token)
    }

    pub(super) async fn sign_in(&self, name: &str) -> Client {
        let client = self.client(None);
        client.login(name, PASSWORD).await.unwrap();
        client
    }

    /// Sends a request as the owner, to a cluster that is whole.
    pub(super) async fn api(&self, line: &str, body: Value) -> Value {
        let api = self.cluster.api(self.members[0]).with_token(self.token.as_ref().unwrap());
        let request = api.request_with(line, &body, Some(uuid::Uuid::now_v7()));
        let response = patiently(async || {
            let response =
                request.try_clone().unwrap().send().await.map_err(|error| error.to_string())?;
            if response.status().as_u16() > 500 {
                Err(format!("{response:?}"))
            } else {
                Ok(response)
            }
        });
        let response = response.await;
        let (status, json) = (response.status(), response.json().await.unwrap_or_default());
        assert!(status.is_success(), "{line} {body}: {status} {json}");
        json
    }

    /// Starts `chatctl` as the owner. The returned future checks that it succeeds.
    pub(super) fn chatctl(&self, arguments: &[&str]) -> impl Future<Output = ()> + use<> {
        let mut command = Command::new(self.options.tool.chatctl());
        command.args(arguments).args(["--timeout", "60s", "--ca"]).arg(self.cluster.ca());
        command.args(self.members.iter().flat_map(|id| ["--endpoint", self.cluster.url(*id)]));
        command.env("HOLDFAST_TOKEN", self.token.as_ref().unwrap());
        command.envs(["XDG_STATE_HOME", "XDG_CONFIG_HOME"].map(|name| (name, self.cluster.dir())));
        run(command)
    }

    /// Runs `chatctl`, and may kill a node while it does.
    pub(super) async fn chatctl_with_kill(&mut self, arguments: &[&str], spared: u64) {
        let done = self.chatctl(arguments);
        sleep(Duration::from_millis(self.rng.log_uniform(20, 1_000))).await;
        self.maybe_kill(spared);
        done.await;
    }

    pub(super) async fn certs(&self, action: &str) {
        let mut command = Command::new(self.options.programs.node);
        command.args(["certs", action, "--dir"]).arg(self.cluster.dir());
        run(command).await;
    }

    /// May kill a running node other than `spared`, which its service manager starts again at once.
    pub(super) fn maybe_kill(&mut self, spared: u64) {
        let id = self.any_member();
        if self.rng.chance(KILL_PER_MILLE) && id != spared && self.cluster.is_running(id) {
            (self.options.progress)(&format!("         kill -9 of node {id}"));
            self.cluster.kill(id);
            self.cluster.spawn(id);
        }
    }

    pub(super) fn any_member(&mut self) -> u64 {
        *self.rng.pick(&self.members)
    }

    pub(super) async fn stop(&mut self, id: u64) {
        // A node that was just started has no handler for the signal yet.
        let (http, url) = (self.cluster.http(), format!("{}/healthz", self.cluster.url(id)));
        patiently(async || http.get(&url).send().await.map_err(|error| format!("{error:?}"))).await;
        assert_eq!(self.cluster.terminate(id).await, Some(0), "the exit code of node {id}");
    }

    /// Starts a node, with the operator's own sections in its configuration if there is an operator.
    pub(super) fn start(&mut self, id: u64) {
        let file = self.cluster.node_dir(id).join("node.toml");
        for (key, section) in [("segment_bytes", STORAGE), ("trusted_downtime", TIMING)] {
            let text = fs::read_to_string(&file).unwrap();
            if !self.options.is_unattended && !text.contains(key) {
                fs::write(&file, format!("{text}\n{section}\n")).unwrap();
            }
        }
        self.cluster.spawn(id);
    }

    pub(super) async fn start_all(&mut self) {
        self.members.clone().into_iter().for_each(|id| self.start(id));
        for id in &self.members {
            self.cluster.ready(*id).await;
        }
    }

    pub(super) async fn restart_all(&mut self) {
        self.cluster.kill_all(&self.members);
        self.start_all().await;
        self.settle().await;
    }

    /// Waits until every member is ready, and reports that exactly the members vote.
    pub(super) async fn settle(&self) {
        for id in &self.members {
            let client = self.cluster.client_with(&[*id], self.token.clone());
            patiently(async || {
                let ClusterStatus { nodes, .. } =
                    client.cluster().await.map_err(|error| format!("node {id}: {error}"))?;
                let voting = nodes.iter().filter(|it| it.reachable && it.part == "voter");
                let is_whole = nodes.len() == self.members.len() && voting.count() == nodes.len();
                is_whole.ok_or_else(|| format!("node {id} reports {nodes:?}"))
            })
            .await;
            self.cluster.ready(*id).await;
        }
    }

    /// Lets days pass, during which the hosts `off` have no power.
    pub(super) async fn pass_time(&mut self, days: u64, off: &[u64]) {
        self.cluster.kill_all(off);
        off.iter().for_each(|id| self.cluster.reboot(*id));
        self.advance_clocks(days).await;
        for id in off {
            self.start(*id);
        }
        for id in off {
            self.cluster.ready(*id).await;
        }
        for id in &self.members {
            let (http, url) = (self.cluster.http(), format!("{}/v1/setup", self.cluster.url(*id)));
            patiently(async || {
                let response = http.get(&url).send().await.map_err(|error| format!("{error:?}"))?;
                let time: jiff::Timestamp =
                    response.headers()["holdfast-time"].to_str().unwrap().parse().unwrap();
                let is_right = time.as_second().abs_diff(jiff::Timestamp::now().as_second()) < 10;
                is_right.ok_or_else(|| format!("the time of node {id} is {time}"))
            })
            .await;
        }
        self.token = self.sign_in("owner").await.token();
        self.settle().await;
    }

    /// Advances all clocks, and waits until this process has noticed.
    async fn advance_clocks(&mut self, days: u64) {
        self.day += days;
        fs::write(self.clock.with_extension("new"), format!("+{}d", self.day)).unwrap();
        fs::rename(self.clock.with_extension("new"), &self.clock).unwrap();
        // libfaketime reads the file once per second.
        sleep(Duration::from_millis(2_100)).await;
    }

    /// Restores a new backup as a running cluster, and signs its owner in.
    pub(super) async fn restore_backup(&mut self, nodes: usize) -> (Cluster, Client) {
        let backup = self.cluster.dir().with_file_name(format!("{}.backup", self.rng.next_u64()));
        self.chatctl(&["backup", backup.to_str().unwrap()]).await;
        let key = self.cluster.node_dir(self.members[0]).join("seal.key");
        let mut restored = Cluster::restore_sealed(self.options.programs, nodes, &backup, &key);
        restored.configure(STORAGE);
        restored.configure(TIMING);
        restored.spawn(1);
        sleep(Duration::from_millis(self.rng.below(400))).await;
        restored.kill(1);
        restored.spawn_all().await;
        let owner = signed_in(&restored, "owner").await;
        (restored, owner)
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.cluster.keep_files();
            (self.options.progress)(&format!(
                "the nodes' files are in {}",
                self.cluster.dir().display()
            ));
        }
    }
}

fn run(mut command: Command) -> impl Future<Output = ()> {
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    let child = command.spawn().unwrap();
    async move {
        let arguments = Vec::from_iter(command.as_std().get_args());
        let output = tokio::time::timeout(PATIENCE, child.wait_with_output()).await;
        let Ok(Ok(Output { status, stdout, stderr })) = output else {
            panic!("{arguments:?}: {output:?}")
        };
        assert!(
            status.success(),
            "{arguments:?}: {}",
            String::from_utf8_lossy(&[stdout, stderr].concat())
        );
    }
}
