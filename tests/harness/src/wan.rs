//! Scenarios on a slow network. Tests check their counts, and `cargo bench-cluster wan` reports their times.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::{
    fs,
    net::IpAddr,
    time::{Duration, Instant},
};

use holdfast_client::{Client, ClientError, FileContents, Upload};
use reqwest::Certificate;
use serde_json::Value;
use tokio::time::sleep;

use crate::{
    cluster::{Cluster, Programs, SHARED_HOST_NAME, WAIT_TIMEOUT, eventually},
    delivery::{BackgroundSender, Pace, SentMessages},
    operator_cli::status_where,
    relay::{Conditions, Relay},
    uploader::random_bytes,
    workload::{general, set_up_channel},
};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
const CATCH_UP_TIME_MAX: Duration = Duration::from_secs(180);

/// A running cluster behind a relay, with the test channel.
#[derive(Debug)]
pub struct Wan {
    /// The nodes.
    pub cluster: Cluster,
    /// The network between them.
    pub relay: Relay,
    /// The owner's client, which uses all nodes.
    pub owner: Client,
}

/// The result of [`Wan::upload_while_chatting`].
#[derive(Debug)]
pub struct UploadRun {
    /// The time of the upload.
    pub took: Duration,
    /// The messages that were sent meanwhile.
    pub sent: Vec<SentMessages>,
    /// The failed sends, and the upload if it failed.
    pub failures: usize,
    /// The terms that began meanwhile.
    pub elections: u64,
    /// Whether a voter was removed meanwhile.
    pub lost_a_voter: bool,
}

/// The result of [`Wan::catch_up`].
#[derive(Debug)]
pub struct CatchUpRun {
    /// The node that caught up.
    pub node: u64,
    /// The time from its start until it had everything.
    pub took: Duration,
    /// The bytes sent to it, relative to those that it lacked.
    pub traffic: f64,
    /// The terms that began meanwhile.
    pub elections: u64,
}

/// Uploads a file of this size as `chatctl` does, and returns its id. Its contents are [`random_bytes`] of `name`.
pub async fn upload(client: &Client, name: &str, bytes: usize) -> Result<u64, ClientError> {
    let contents = FileContents::Complete(random_bytes(name, bytes));
    let upload = Upload { name, media_type: "application/octet-stream", contents: &contents };
    Ok(client.upload_contents(upload, client.request_id(), drop).await?.id)
}

impl Wan {
    /// Starts nodes with the settings of `node init`.
    pub async fn start(programs: Programs, count: usize, conditions: Conditions) -> Self {
        Self::of(Cluster::init(programs, count), conditions).await
    }

    /// Starts a new cluster.
    pub async fn of(mut cluster: Cluster, conditions: Conditions) -> Self {
        let relay = cluster.relay_peers(conditions);
        cluster.spawn_all().await;
        let owner = set_up_channel(&cluster).await;
        let wan = Self { cluster, relay, owner };
        wan.wait_until_all_vote().await;
        wan
    }

    /// Waits until the cluster has its full redundancy, and returns the leader followed by the other nodes.
    pub async fn wait_until_all_vote(&self) -> Vec<u64> {
        let mut ids = self.cluster.ids();
        let status = status_where(&self.owner, "every node votes", |status| {
            status.survives.len() >= ids.len()
                && status.nodes.iter().all(|it| it.reachable && it.part == "voter")
        })
        .await;
        ids.sort_by_key(|id| status.leader != Some(*id));
        ids
    }

    /// The owner's client for one node.
    #[must_use]
    pub fn client(&self, node: u64) -> Client {
        self.cluster.client_with(&[node], self.owner.token())
    }

    /// A client at 127.0.0.`from` that uses only this node's address of the public name, as a webhook sender does.
    #[must_use]
    pub fn pinned_client(&self, node: u64, from: u8) -> reqwest::Client {
        let ca = fs::read(self.cluster.dir().join("public-ca.pem")).unwrap();
        reqwest::Client::builder()
            .tls_certs_only([Certificate::from_pem(&ca).unwrap()])
            .no_proxy()
            .resolve(SHARED_HOST_NAME, format!("127.0.0.{node}:0").parse().unwrap())
            .local_address(IpAddr::from([127, 0, 0, from]))
            .timeout(WAIT_TIMEOUT)
            .build()
            .unwrap()
    }

    /// Waits until one of these nodes responds to a request of this client for the public name.
    pub async fn wait_until_served_by(&self, http: &reqwest::Client, nodes: &[u64]) {
        let url = format!("{}/v1/cluster", self.cluster.public().unwrap());
        eventually(&format!("one of {nodes:?} serves the public name"), async || {
            let request = http.get(&url).bearer_auth(self.owner.token().unwrap());
            let Ok(response) = request.send().await else { return false };
            let status = response.json::<Value>().await.unwrap_or_default();
            status["node"].as_u64().is_some_and(|node| nodes.contains(&node))
        })
        .await;
    }

    /// The current term.
    pub async fn term(&self) -> u64 {
        self.owner.cluster().await.unwrap().term
    }

    /// Uploads a file through one node while a client of every node sends messages.
    pub async fn upload_while_chatting(&self, through: u64, bytes: usize) -> UploadRun {
        let (term, client) = (self.term().await, self.client(through));
        let sender = |id| {
            BackgroundSender::paced(
                self.client(id),
                general(),
                &format!("of {id}"),
                Pace::every(POLL_INTERVAL),
            )
        };
        let senders: Vec<_> = self.cluster.ids().into_iter().map(sender).collect();
        let started = Instant::now();
        let uploading =
            tokio::spawn(async move { (upload(&client, "photo", bytes).await, started.elapsed()) });
        let mut lost_a_voter = false;
        while !uploading.is_finished() {
            sleep(POLL_INTERVAL).await;
            lost_a_voter |= self.owner.cluster().await.unwrap().mode != "majority";
        }
        let ((uploaded, took), mut sent) = (uploading.await.unwrap(), Vec::new());
        for sender in senders {
            sent.push(sender.stop().await);
        }
        let failed_sends: usize = sent.iter().map(|it| it.unknown.len() + it.unavailable).sum();
        let failures = failed_sends + usize::from(uploaded.is_err());
        UploadRun { took, sent, failures, elections: self.term().await - term, lost_a_voter }
    }

    /// Kills the leader, and returns the time until the others commit a write, and the terms since `term`.
    pub async fn fail_over(&mut self, leader: u64, term: u64) -> (Duration, u64) {
        let mut others = self.cluster.ids();
        others.retain(|id| *id != leader);
        let (client, started) =
            (self.cluster.client_with(&others, self.owner.token()), Instant::now());
        self.cluster.kill(leader);
        eventually("a new leader commits", async || {
            let name = format!("after-{}", started.elapsed().as_millis());
            client.create_channel(&name, false, None).await.is_ok()
        })
        .await;
        (started.elapsed(), client.cluster().await.unwrap().term - term)
    }

    /// Stores this many bytes while a follower is down, and lets it catch up under these conditions.
    pub async fn catch_up(&mut self, bytes: usize, conditions: Conditions) -> CatchUpRun {
        let node = self.wait_until_all_vote().await[1];
        self.cluster.kill(node);
        upload(&self.owner, "backlog", bytes).await.unwrap();
        status_where(&self.owner, "the follower is removed", |status| status.mode == "armed").await;
        self.relay.set_all(conditions);
        let (term, before, goal) =
            (self.term().await, self.relay.bytes_to(node), self.owner.index());
        let started = Instant::now();
        self.cluster.spawn(node);
        while !self.owner.cluster().await.unwrap().nodes.iter().all(|it| it.applied >= Some(goal)) {
            assert!(started.elapsed() < CATCH_UP_TIME_MAX, "node {node} does not catch up");
            sleep(POLL_INTERVAL).await;
        }
        let traffic = (self.relay.bytes_to(node) - before) as f64 / bytes as f64;
        CatchUpRun { node, took: started.elapsed(), traffic, elections: self.term().await - term }
    }
}
