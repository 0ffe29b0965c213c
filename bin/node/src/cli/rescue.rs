//! `node rescue`: asks the running member on this host for a link that gets a user back in.
//!
//! The link is an entry of the log, so a host that is no member cannot create one. Its token never leaves this process,
//! except to standard output.

use std::time::Duration;

use chat::{
    limits::{self, LEVEL_19},
    normalize,
};
use clap::Args;
use engine::{program_name::PROGRAM, service::generate_token};
use http_api::{NewRescueLink, RescueLink};
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::{
    NodeError,
    cli::{
        joining::{
            channel::block_on,
            host::Host,
            local_node::{LocalNode, POLL_INTERVAL},
        },
        output::{note, print},
    },
};

/// The time for the feature level to rise, after a release or the upgrade of the last node.
const RISE_TIMEOUT: Duration = Duration::from_secs(5);

/// `node rescue`
#[derive(Args, Clone, Debug)]
#[command(after_help = format!("Run this on any host of the cluster whose node is running. Only the link goes to standard output. \
    It works once within an hour, sets a new password and removes the second factor. The audit log records it, and the owners \
    get a mail.\n\nExample:\n  sudo {PROGRAM} rescue alice\n\n\
    Exit codes: 0 success, 1 the account cannot be rescued, 2 invalid usage, 3 the cluster is unreachable."))]
pub(crate) struct RescueArgs {
    /// The account's username.
    #[arg(value_name = "USER", value_parser = parse_username)]
    user: String,
    #[command(flatten)]
    host: Host,
    /// First release a held feature level, as `chatctl cluster release-level` does. There is then no way back to the
    /// previous release.
    #[arg(long)]
    release_level: bool,
}

fn parse_username(text: &str) -> Result<String, String> {
    limits::name(normalize::name(text, '@')).map_err(|rejection| rejection.message().to_string())
}

/// Runs the command.
pub(crate) fn command(
    RescueArgs { user, host, release_level }: &RescueArgs,
) -> Result<(), NodeError> {
    let config = host.running_node()?;
    let node = LocalNode::new(&config)?;
    let (token, token_hash) = generate_token().map_err(|error| NodeError::Failed(error.message))?;
    let response = block_on(async {
        require_level(&node, *release_level).await?;
        let body = json!(NewRescueLink::from(token_hash)).to_string();
        node.call("POST", &format!("/v1/admin/users/{user}/rescue"), &body).await
    })?;
    let RescueLink { user, link_prefix, expires } = serde_json::from_value(response)
        .map_err(|error| NodeError::Failed(format!("cannot read the node's response: {error}")))?;
    note(&format!(
        "Open this link to choose a new password for @{user}. That removes the account's second factor, and ends its \
         sessions.\nIt works once, until {expires}. Keep it secret.\n"
    ));
    print(&format!("{link_prefix}{token}\n"))
}

/// Only an admin could release a held level otherwise, and the team may have no other.
async fn require_level(node: &LocalNode<'_>, may_release: bool) -> Result<(), NodeError> {
    let deadline = Instant::now() + RISE_TIMEOUT;
    while node.status().await?.level < LEVEL_19 {
        if Instant::now() >= deadline {
            let release =
                if may_release { "" } else { ". If the level is held, add --release-level" };
            return Err(NodeError::Usage(format!(
                "a rescue needs feature level {LEVEL_19}: upgrade and start all nodes{release}"
            )));
        }
        if may_release {
            node.call("POST", "/v1/admin/cluster/release-level", "").await?;
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(())
}
