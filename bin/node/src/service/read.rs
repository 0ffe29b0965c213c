//! How fresh the state is that a read looks at.

use std::{collections::BTreeMap, future::pending, sync::Arc, time::Duration};

use chat::Command;
use futures_util::FutureExt as _;
use replication::Room;
use tokio::{
    sync::oneshot,
    task::spawn_blocking,
    time::{Instant, sleep, timeout_at},
};

use super::{RETRY_PAUSE, Service};
use crate::{driver::Request, errors::chain, fold::texts_at};

/// Entries that are on their way to a node without room have come by then, if they are taken at all.
const ON_ITS_WAY: Duration = Duration::from_millis(100);

/// Why a read has no answer.
#[derive(Clone, Debug, Eq, PartialEq, thiserror::Error)]
pub(crate) enum ReadError {
    /// No leader confirmed itself before the deadline.
    #[error("no leader confirmed itself in time")]
    Unavailable,
    /// Nobody will lead before more nodes run, as this says.
    #[error("{0}")]
    Down(Arc<str>),
    /// The state here has not got there before the deadline.
    #[error(
        "this node has the log up to {applied}, and the answer must not be older than {wanted}"
    )]
    Behind {
        /// The index asked for.
        wanted: u64,
        /// The index that it has got to.
        applied: u64,
    },
    /// The log could not be read.
    #[error("the log could not be read: {0}")]
    Log(String),
    /// An earlier state that can no longer be made.
    #[error("this node no longer knows the state behind entry {index}")]
    Gone {
        /// Where.
        index: u64,
    },
    /// Another call looks at an earlier state.
    #[error("this node shows one earlier state at a time")]
    Busy,
}

impl Service {
    /// A linearizable read barrier: when it returns, the local state holds everything that was
    /// acknowledged anywhere before the call.
    pub(super) async fn barrier(&self, deadline: Instant) -> Result<u64, ReadError> {
        let begun = Instant::now();
        loop {
            let mut core = self.inner.core.clone();
            if let Some(down) = core.borrow_and_update().down.clone() {
                return Err(ReadError::Down(down));
            }
            let (answer, answered) = oneshot::channel();
            if self.inner.requests.try_send(Request::Read { answer }).is_ok()
                && let Ok(Ok(Some(index))) = timeout_at(deadline, answered).await
            {
                let index = self.applied(index, deadline).await?;
                self.shared.age.confirmed(begun);
                return Ok(index);
            }
            if Instant::now() + RETRY_PAUSE >= deadline {
                return Err(ReadError::Unavailable);
            }
            tokio::select! {
                _ = core.changed() => {}
                () = sleep(RETRY_PAUSE) => {}
            }
        }
    }

    /// Wait until the local state has applied at least `index`, and say how far it is. This fails when the entry
    /// has not come before `deadline`, or when the disk has no room for it.
    pub(super) async fn applied(&self, index: u64, deadline: Instant) -> Result<u64, ReadError> {
        let mut applied = self.inner.fold.applied_watch();
        let reached = async {
            let reached = applied.wait_for(|applied| *applied >= index);
            timeout_at(deadline, reached).await.ok()?.ok().map(|applied| *applied)
        };
        let reached = tokio::select! {
            biased;
            reached = reached => reached,
            () = self.has_no_room_for(index) => None,
        };
        reached.ok_or_else(|| ReadError::Behind { wanted: index, applied: self.applied_now() })
    }

    /// Ends when the log lacks the entry and there is no room for it, so that another node can answer meanwhile.
    async fn has_no_room_for(&self, index: u64) {
        sleep(ON_ITS_WAY).await;
        let lacks = || self.inner.store.reader.bounds().1 < index;
        let mut core = self.inner.core.clone();
        if core.wait_for(|core| core.room == Room::None && lacks()).await.is_err() {
            // The node is going down.
            pending::<()>().await;
        }
    }

    /// The state here may lack what was acknowledged within the last so many milliseconds.
    #[must_use]
    pub fn age_ms(&self) -> u64 {
        self.shared.age.millis().unwrap_or_else(|| {
            // The state was not proved current since the node started, and the node may have been away for long:
            // anything after its newest entry may be missing.
            let newest_us = self.inner.fold.state().time_us();
            self.clock_us().saturating_sub(newest_us) / 1000
        })
    }

    /// Have the state proved current in the background of a stale read, so that the age told stays near the truth.
    pub fn refresh(&self, patience: Duration) {
        if let Some(turn) = self.shared.age.turn() {
            let service = self.clone();
            tokio::spawn(
                async move {
                    if let Err(error) = service.barrier(Instant::now() + patience).await {
                        tracing::debug!(%error, "the state could not be proved current");
                    }
                    drop(turn);
                }
                .boxed(),
            );
        }
    }

    /// The commands that hold the texts at these indexes; one that was deleted just now is left out.
    pub(super) async fn commands(
        &self,
        indexes: Vec<u64>,
    ) -> Result<BTreeMap<u64, Command>, ReadError> {
        let (store, history) = (self.inner.store.clone(), self.inner.history.clone());
        let found = spawn_blocking(move || texts_at(&store, &history, indexes)).await;
        let found = found.map_err(|error| ReadError::Log(error.to_string()))?;
        Ok(found.map_err(|error| ReadError::Log(chain(&error)))?.into_iter().collect())
    }
}
