//! Stores the new address of a node that `setup --move` has moved.

use std::{path::PathBuf, time::Duration};

use replication::Change;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::membership::Operator;
use crate::{datadir::pending_move::PendingMove, file_error::chain, service::Service};

const RETRY_INTERVAL: Duration = Duration::from_millis(500);
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

impl Service {
    /// Proposes the move that this data directory records, if any, until it is done or `stop` is true.
    pub async fn finish_move(self, data_dir: PathBuf, mut stop: watch::Receiver<bool>) {
        let finished = async {
            let Some(pending) = PendingMove::read(&data_dir)? else { return Ok(()) };
            self.checks().is_moving = true;
            while !self.try_move(&pending).await {
                sleep(RETRY_INTERVAL).await;
            }
            self.checks().is_moving = false;
            PendingMove::remove(&data_dir)
        };
        tokio::select! {
            result = finished => if let Err(error) = result {
                tracing::warn!(error = chain(&error), "cannot finish this node's move");
            },
            _ = stop.wait_for(|stop| *stop) => {}
        }
    }

    /// Returns whether nothing is left to do.
    async fn try_move(&self, pending: &PendingMove) -> bool {
        // A node that is catching up has outdated addresses.
        let (me, is_current) = (self.inner.me, self.can_serve());
        let stored = self.inner.core.borrow().config.member(me).cloned();
        let Some(stored) = stored.filter(|_| is_current) else { return false };
        // Otherwise the node has moved again since, and this directory is an older copy.
        if !pending.applies_to(&stored.peer) {
            return true;
        }
        let change = Change::set_address(me, &pending.peer, &pending.client);
        let call = self.request_context(Instant::now() + CHANGE_TIMEOUT);
        match call.change_cluster(Operator::Host, change).await {
            Ok(_) => true,
            Err(error) => {
                tracing::debug!(error.message, "the new address is not stored yet");
                false
            }
        }
    }
}
