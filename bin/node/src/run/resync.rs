//! Keeps clients informed while a node that has lost its checkpoints fetches them from its peers.

use std::sync::Arc;

use engine::{config::Config, file_error::chain, history::StateError};
use machine::Chat;
use replicated_log::{error::CoreError, threads::resync::resync};

use super::{Signals, boot, join};
use crate::error::NodeError;

/// Whether a state transfer from a peer can fix this error.
pub(super) fn can_repair(config: &Config, error: &NodeError) -> bool {
    matches!(error, NodeError::Core(CoreError::State(StateError::NoState)))
        && config.cluster.nodes.len() > 1
}

/// Fetches a checkpoint and history from the peers. Returns false if a stop signal arrived.
pub(super) async fn fetch(
    config: &Config,
    signals: &mut Signals,
    cause: &NodeError,
) -> Result<bool, NodeError> {
    tracing::error!(
        reason = chain(cause),
        "the local history is lost: fetching it from the other nodes"
    );
    let waiting: Arc<str> = format!(
        "node {} has lost its history and is fetching it from the other nodes",
        config.node.id
    )
    .into();
    let (setup, deployment) =
        (boot::setup(config, &boot::own_genesis(config)?), boot::deployment(config)?);
    let fetching = async {
        tokio::select! {
            result = resync::<Chat>(setup, deployment) => Ok(result.map(|()| true)?),
            () = signals.stop() => Ok(false),
        }
    };
    join::serve_not_ready(config, &waiting, fetching).await
}
