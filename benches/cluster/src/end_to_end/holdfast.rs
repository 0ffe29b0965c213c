//! A Holdfast cluster with one account per client.

use std::{net::SocketAddr, ops::Range, time::Duration};

use anyhow::{Context as _, Result, ensure};
use benches::payload;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use harness::cluster::{Cluster, PASSWORD, Programs};

use super::{Load, Row, TEXT_BYTES};
use crate::kit::load_client::{Sender, Socket, send_while};

/// Concurrent registrations. Each costs a node one password hash.
const SIGN_UPS_AT_ONCE: usize = 8;
/// The text that a node logs once it has installed a checkpoint.
const CHECKPOINT_LINE: &str = "checkpoint index=";
/// The time limit for each checkpoint of a measurement.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_mins(5);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// A client's node address and token.
type Endpoint = (SocketAddr, String);

/// A running cluster.
pub(super) struct Holdfast {
    /// One endpoint per client. The first connects to the leader, the second to a follower.
    endpoints: Vec<Endpoint>,
    pids: Vec<u32>,
    /// Stops the nodes when dropped.
    cluster: Cluster,
}

impl Holdfast {
    /// Starts the cluster with these lines added to its configuration, and registers `clients` accounts.
    pub(super) async fn start(
        programs: Programs,
        nodes: usize,
        settings: &str,
        clients: usize,
    ) -> Result<Self> {
        let mut cluster = Cluster::init(programs, nodes);
        cluster.configure(settings);
        cluster.serve_plaintext();
        for id in cluster.ids() {
            cluster.spawn(id);
        }
        for id in cluster.ids() {
            cluster.ready(id).await;
        }
        let owner = cluster.owner().await;
        let leader = cluster.leader(&owner).await;
        let mut order = cluster.ids();
        order.sort_by_key(|id| *id != leader);
        let endpoints = endpoints(&cluster, &order, clients).await?;
        let pids = cluster.ids().into_iter().map(|id| cluster.pid(id)).collect();
        Ok(Self { endpoints, pids, cluster })
    }

    pub(super) const fn nodes(&self) -> usize {
        self.pids.len()
    }

    /// Measures the clients in this range.
    pub(super) fn row(
        &self,
        clients: Range<usize>,
        in_flight: usize,
        span: Duration,
    ) -> Result<Row> {
        Row::measured(self.senders(clients)?, in_flight, &self.pids, span)
    }

    /// Measures a load until every node has installed `count` checkpoints. Also returns the fewest that a node has
    /// installed meanwhile.
    pub(super) fn row_over_checkpoints(&self, load: Load, count: usize) -> Result<(Row, usize)> {
        let (mut senders, before) = (self.senders(0..load.clients)?, self.checkpoints());
        let (mut installed, mut polled_at) = (0, Duration::ZERO);
        let should_continue = |elapsed: Duration| {
            if elapsed >= polled_at + POLL_INTERVAL {
                let added = self.checkpoints().into_iter().zip(&before).map(|(now, old)| now - old);
                (installed, polled_at) = (added.min().unwrap_or(0), elapsed);
            }
            installed < count && elapsed < CHECKPOINT_TIMEOUT.mul_f64((installed + 1) as f64)
        };
        let row =
            Row::of(&self.pids, || send_while(&mut senders, load.in_flight, should_continue))?;
        ensure!(installed >= count, "a node has logged only {installed} of {count} checkpoints");
        Ok((row, installed))
    }

    /// Returns the number of checkpoints that each node has installed.
    fn checkpoints(&self) -> Vec<usize> {
        let count = |id| self.cluster.log(id).matches(CHECKPOINT_LINE).count();
        self.cluster.ids().into_iter().map(count).collect()
    }

    fn senders(&self, clients: Range<usize>) -> Result<Vec<Sender<Socket>>> {
        let text = text();
        let open = |(node, token): &Endpoint| Sender::open(*node, token, "@owner", &text);
        self.endpoints[clients].iter().map(open).collect()
    }
}

/// Returns the message body that all clients send to all systems.
pub(super) fn text() -> String {
    payload(7, TEXT_BYTES).into_iter().map(|byte| char::from(b'a' + byte % 26)).collect()
}

/// Registers `count` clients, spread over the nodes.
async fn endpoints(cluster: &Cluster, order: &[u64], count: usize) -> Result<Vec<Endpoint>> {
    let make = |number: usize| async move {
        let id = order[number % order.len()];
        let client = cluster.client(&[id]);
        client.register(&format!("user{number}"), PASSWORD, None).await?;
        let token = client.token().context("a registration gives a token")?;
        Ok((cluster.url(id).trim_start_matches("http://").parse()?, token))
    };
    stream::iter((0..count).map(make)).buffered(SIGN_UPS_AT_ONCE).try_collect().await
}
