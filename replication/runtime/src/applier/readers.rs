//! Read access to the state for tasks, which must not block their thread.

use std::sync::{PoisonError, TryLockError};

use super::{Applier, StateGuard};
use crate::StateMachine;

/// A reader for which the apply thread leaves a gap. Under constant load, it would otherwise never find the lock free.
pub(crate) struct WaitingReader<'a, S: StateMachine>(&'a Applier<S>);

impl<S: StateMachine> Applier<S> {
    /// Locks the state for reading, unless entries are being applied or are about to be. The applied index changes once
    /// that is over. It also fails once the state is dropped, after which the node stops.
    pub(crate) fn try_state(&self) -> Option<StateGuard<'_, S>> {
        let current = match self.state.try_read() {
            Ok(guard) => guard,
            Err(TryLockError::Poisoned(poisoned)) => poisoned.into_inner(),
            Err(TryLockError::WouldBlock) => return None,
        };
        current.state.is_some().then_some(StateGuard(current))
    }

    /// Returns a clone of the state, with its index and feature level, unless it was dropped.
    pub(crate) fn snapshot(&self) -> (u64, Option<S>, u16) {
        let StateGuard(current) = self.state();
        (current.index, current.state.clone(), current.level)
    }

    pub(crate) fn close_database(&self) {
        self.state.write().unwrap_or_else(PoisonError::into_inner).state = None;
    }

    pub(crate) fn queue_reader(&self) -> WaitingReader<'_, S> {
        self.progress().waiting_readers += 1;
        WaitingReader(self)
    }
}

impl<S: StateMachine> Drop for WaitingReader<'_, S> {
    fn drop(&mut self) {
        let mut progress = self.0.progress();
        progress.waiting_readers -= 1;
        if progress.waiting_readers == 0 {
            self.0.readers_served.notify_one();
        }
    }
}
