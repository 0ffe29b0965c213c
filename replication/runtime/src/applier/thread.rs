//! The loop of the thread that applies large batches.

use std::{sync::PoisonError, time::Duration};

use super::Applier;
use crate::{StateMachine, error::StateError};

/// Interval at which the thread checks whether a corrupt entry was repaired.
const REPAIR_CHECK: Duration = Duration::from_millis(20);

impl<S: StateMachine> Applier<S> {
    /// Applies entries until [`Applier::stop`].
    ///
    /// # Errors
    /// See [`Applier::step`].
    pub fn run(&self) -> Result<(), StateError> {
        loop {
            let progress = self
                .committed
                .wait_while(self.progress(), |it| !it.is_stopped && it.commit == it.applied);
            if progress.unwrap_or_else(PoisonError::into_inner).is_stopped {
                return Ok(());
            }
            if !self.step()? {
                drop(self.committed.wait_timeout(self.progress(), REPAIR_CHECK));
            }
        }
    }
}
