//! Read access to the state for tasks, which must not block their thread.

use std::sync::TryLockError;

use super::{Applier, StateGuard};
use crate::StateMachine;

/// A reader for which the apply thread leaves a gap. Under constant load, it would otherwise never find the lock free.
pub(crate) struct WaitingReader<'a, S: StateMachine>(&'a Applier<S>);

impl<S: StateMachine> Applier<S> {
    /// Locks the state for reading, unless entries are being applied or are about to be. The applied index changes once
    /// that is over.
    pub(crate) fn try_state(&self) -> Option<StateGuard<'_, S>> {
        match self.state.try_read() {
            Ok(guard) => Some(StateGuard(guard)),
            Err(TryLockError::Poisoned(poisoned)) => Some(StateGuard(poisoned.into_inner())),
            Err(TryLockError::WouldBlock) => None,
        }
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
