//! Reads the state and the commands.

use std::sync::Arc;

use tokio::{sync::oneshot, task::spawn_blocking, time::timeout};

use super::{Command, RETRY_PAUSE, ReadError, ReplicatedLog, Subscription};
use crate::{Pace, StateGuard, StateMachine, node::Request};

/// The entries that a read must include.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Consistency {
    /// Every command that was acknowledged on any node before the read began. This costs a round trip to a quorum, and
    /// no write.
    Linearizable,
    /// The entries up to this index, such as that of the caller's last command. The read waits for them.
    AtLeast(u64),
    /// Whatever this node has applied. This works without a quorum.
    Stale,
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Returns this node's state once it is recent enough.
    ///
    /// # Errors
    /// [`ReadError::NoLeader`] for a linearizable read, [`ReadError::Outvoted`] or [`ReadError::Stopped`].
    pub async fn read(&self, consistency: Consistency) -> Result<StateGuard<'_, S>, ReadError> {
        let mut index = match consistency {
            Consistency::Linearizable => self.read_index(Pace::Now).await?,
            Consistency::AtLeast(index) => index,
            Consistency::Stale => 0,
        };
        let mut place = None;
        loop {
            index = self.wait_until_applied(index).await? + 1;
            self.check_not_outvoted()?;
            if let Some(state) = self.inner.applier.try_state() {
                return Ok(state);
            }
            place.get_or_insert_with(|| self.inner.applier.queue_reader());
        }
    }

    /// Returns an index that covers every command which was acknowledged on any node before this call.
    ///
    /// # Errors
    /// [`ReadError::NoLeader`], [`ReadError::Outvoted`] or [`ReadError::Stopped`].
    pub async fn read_index(&self, pace: Pace) -> Result<u64, ReadError> {
        let (responder, response) = oneshot::channel();
        drop(self.inner.requests.send(Request::Read { responder, pace }).await);
        let index = self.unless_stopped(response).await.map_err(|_stopped| ReadError::Stopped)?;
        self.check_not_outvoted()?;
        index.ok_or(ReadError::NoLeader)
    }

    /// The check of every read, for a server that reads the state through [`internals`](Self::internals).
    #[doc(hidden)]
    pub fn check_not_outvoted(&self) -> Result<(), ReadError> {
        if self.inner.core.borrow().is_outvoted { Err(ReadError::Outvoted) } else { Ok(()) }
    }

    /// Follows the applied commands after this index, for as long as the log still has them.
    #[must_use]
    pub fn subscribe(&self, after: u64) -> Subscription<S> {
        Subscription::new(self.clone(), after)
    }

    /// Reads the commands at these indexes, in ascending order. Only a [live](StateMachine::live) command is certain to
    /// be there; the others are left out once they are erased.
    ///
    /// # Errors
    /// [`ReadError::Damaged`] until a peer has repaired the entry, or [`ReadError::Stopped`].
    pub async fn entries(&self, mut indexes: Vec<u64>) -> Result<Vec<Command>, ReadError> {
        let inner = Arc::clone(&self.inner);
        // Later entries may not be committed.
        let applied = inner.applier.applied();
        indexes.retain(|index| (1..=applied).contains(index));
        let read = spawn_blocking(move || inner.history.read_live(&inner.store, indexes)).await;
        let live = read.map_err(|_cancelled| ReadError::Stopped)??;
        match live.damaged {
            Some((_, error)) => Err(error.into()),
            None => Ok(Command::of(&live.entries, self.inner.applier.sharing())),
        }
    }

    /// Returns the applied index, once it is at least `index`.
    pub(super) async fn wait_until_applied(&self, index: u64) -> Result<u64, ReadError> {
        let mut applied = self.inner.applier.applied_watch();
        tokio::select! {
            biased;
            _ = self.ending() => Err(ReadError::Stopped),
            Ok(reached) = async { applied.wait_for(|applied| *applied >= index).await.map(|it| *it) } => Ok(reached),
        }
    }

    /// Waits until a node that has just started has applied its stored commit index, or has reached a damaged entry.
    pub(super) async fn replay(&self) {
        // Any response shows that the core has started, and has published that index.
        drop(self.read_index(Pace::Now).await);
        let commit = self.inner.core.borrow().commit.0;
        let is_blocked = || {
            let next = self.inner.applier.applied() + 1;
            self.inner
                .store
                .reader
                .faulty()
                .iter()
                .any(|range| (range.first..=range.last).contains(&next))
        };
        while timeout(RETRY_PAUSE, self.wait_until_applied(commit)).await.is_err() && !is_blocked()
        {
        }
    }
}
