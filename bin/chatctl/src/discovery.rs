//! Keeps the session's list of nodes current, so that failover reaches nodes that were added or moved after the login.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::timeout;

use crate::{Client, ClientError, Endpoint, app::App};

const TIMEOUT: Duration = Duration::from_secs(5);
const REFRESH_INTERVAL_S: u64 = 24 * 3_600;

/// The nodes in one status.
#[derive(Debug, Default)]
pub(crate) struct Discovered {
    /// Their public addresses.
    pub(crate) urls: Vec<String>,
    /// The status has a leader, so these are all members. A node that is cut off may have an outdated list.
    pub(crate) is_current: bool,
}

/// Fetches the public addresses of all nodes, or none if that takes too long.
pub(crate) async fn discover(client: &Client) -> Result<Discovered, ClientError> {
    let Ok(cluster) = timeout(TIMEOUT, client.cluster()).await else {
        return Ok(Discovered::default());
    };
    let cluster = cluster?;
    let endpoints =
        cluster.nodes.into_iter().filter_map(|node| node.client?.parse::<Endpoint>().ok());
    Ok(Discovered {
        urls: endpoints.map(|it| it.to_string()).collect(),
        is_current: cluster.leader.is_some(),
    })
}

/// Updates the stored list if it is a day old, or if `is_forced`.
pub(crate) async fn refresh(app: &App, is_forced: bool) -> Result<(), ClientError> {
    let Some(session) = app.own_session()? else { return Ok(()) };
    let age_s = Timestamp::now().as_second().abs_diff(session.discovered_s);
    if is_forced || age_s >= REFRESH_INTERVAL_S {
        app.store_nodes(discover(app.anonymous()).await.unwrap_or_default())?;
    }
    Ok(())
}
