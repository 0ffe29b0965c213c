//! The end of a batch, for a state on disk.

use std::io::{self, ErrorKind};

use election::Micros;

use super::Applier;
use crate::{StateMachine, check::catch_panic, error::StateError};

pub(crate) const DATABASE_BATCH_ENTRIES: usize = 1_024;
/// The entries and the time of one batch. They are higher than in memory, because each transaction has a fixed cost.
pub(super) const BATCH_MAX: (usize, Micros) = (DATABASE_BATCH_ENTRIES, Micros::from_millis(20));

impl<S: StateMachine> Applier<S> {
    pub(super) fn flush(&self, state: &mut S, index: u64) -> Result<(), StateError> {
        if !S::IS_ON_DISK {
            return Ok(());
        }
        let flushed = catch_panic(|| state.flush(index))
            .unwrap_or_else(|_panic| Err(io::Error::other("`flush` panicked")));
        flushed.map_err(|error| self.directory.error(error))
    }

    /// A damaged database would fail again after every start. A rebuild does not help on a full disk, or with a command
    /// that is not supported.
    pub(super) fn rebuild_after(&self, error: &StateError) {
        let may_be_damaged = matches!(error, StateError::Panicked { .. })
            || matches!(error, StateError::Database { source, .. } if source.kind() != ErrorKind::StorageFull);
        if may_be_damaged && let Err(error) = self.history.distrust_database() {
            tracing::error!(%error, "the failed database may be reopened");
        }
    }
}
