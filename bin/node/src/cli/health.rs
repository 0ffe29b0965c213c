//! `node health`: requests `/readyz` from the node on this host, for probes in an image that has no curl.

use std::time::Duration;

use engine::config::Config;

use crate::{
    NodeError,
    cli::{
        args::HealthArgs,
        container,
        local_http::{local_address, reason, request},
    },
};

/// Timeout of connecting, and of each read and write.
const TIMEOUT: Duration = Duration::from_secs(4);

/// Runs the command and returns its output.
pub(crate) fn command(args: &HealthArgs) -> Result<String, NodeError> {
    let file = args.config.clone().map_or_else(container::default_config, Ok)?;
    let config = Config::read(&file)?;
    let address = local_address(config.listen.client);
    let reason = match request(&config, "GET /readyz HTTP/1.1", "", TIMEOUT) {
        Ok(response) if response.starts_with("HTTP/1.1 200 ") => return Ok("ready\n".to_owned()),
        Ok(response) => reason(&response),
        Err(error) => format!("no response from {address}: {error}"),
    };
    Err(NodeError::NotReady(format!("node {} is not ready: {reason}", config.node.id)))
}
