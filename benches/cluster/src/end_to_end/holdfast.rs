//! A Holdfast cluster with one account per client.

use std::{net::SocketAddr, ops::Range, time::Duration};

use anyhow::{Context as _, Result};
use benches::payload;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use harness::cluster::{Cluster, PASSWORD, Programs};

use super::{NODES, Row, TEXT_BYTES};
use crate::kit::load_client::Sender;

/// Concurrent registrations. Each costs a node one password hash.
const SIGN_UPS_AT_ONCE: usize = 8;

/// A client's node address and token.
type Endpoint = (SocketAddr, String);

/// A running cluster.
pub(super) struct Holdfast {
    /// One endpoint per client. The first connects to the leader, the second to a follower.
    endpoints: Vec<Endpoint>,
    pids: Vec<u32>,
    /// Stops the nodes when dropped.
    _cluster: Cluster,
}

impl Holdfast {
    /// Starts the cluster and registers `clients` accounts.
    pub(super) async fn start(programs: Programs, clients: usize) -> Result<Self> {
        let mut cluster = Cluster::init(programs, NODES);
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
        Ok(Self { endpoints, pids, _cluster: cluster })
    }

    /// Measures the clients in this range.
    pub(super) fn row(
        &self,
        clients: Range<usize>,
        in_flight: usize,
        span: Duration,
    ) -> Result<Row> {
        let text = text();
        let open = |(node, token): &Endpoint| Sender::open(*node, token, "@owner", &text);
        let senders = self.endpoints[clients].iter().map(open).collect::<Result<Vec<_>>>()?;
        Row::measured(senders, in_flight, &self.pids, span)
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
