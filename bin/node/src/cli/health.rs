//! `node health`: requests `/readyz` from the node on this host, for probes in an image that has no curl.

use std::time::Duration;

use engine::config::Config;

use crate::{
    NodeError,
    cli::{
        args::HealthArgs,
        container,
        joining::channel::block_on,
        local_http::{local_address, readiness, url},
    },
};

const TIMEOUT: Duration = Duration::from_secs(4);

/// Runs the command and returns its output.
pub(crate) fn command(args: &HealthArgs) -> Result<String, NodeError> {
    let file = args.config.clone().map_or_else(container::default_config, Ok)?;
    let config = Config::read(&file)?;
    let address = local_address(config.listen.client);
    let reason = match block_on(async { Ok(readiness(&url(&config), TIMEOUT).await) })? {
        Ok(response) if response.status.is_success() => return Ok("ready\n".to_owned()),
        Ok(response) => response.reason(),
        Err(error) => format!("no response from {address}: {error}"),
    };
    Err(NodeError::NotReady(format!("node {} is not ready: {reason}", config.node.id)))
}
