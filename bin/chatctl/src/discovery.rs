//! Keeps the session's list of nodes current, so that failover reaches nodes that were added after the login.

use std::time::Duration;

use jiff::Timestamp;
use tokio::time::timeout;

use crate::{Client, ClientError, Endpoint, app::App};

const TIMEOUT: Duration = Duration::from_secs(5);
const REFRESH_INTERVAL_S: u64 = 24 * 3_600;

/// Fetches the public addresses of all nodes, or none if that takes too long.
pub(crate) async fn discover(client: &Client) -> Result<Vec<String>, ClientError> {
    let Ok(cluster) = timeout(TIMEOUT, client.cluster()).await else {
        return Ok(Vec::new());
    };
    let nodes = cluster?.nodes.into_iter();
    let endpoints = nodes.filter_map(|node| node.client?.parse::<Endpoint>().ok());
    Ok(endpoints.map(|endpoint| endpoint.to_string()).collect())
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
