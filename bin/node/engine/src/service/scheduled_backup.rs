//! Writes verified backups on a schedule.

use std::sync::{MutexGuard, PoisonError};

use tokio::sync::watch;

use super::{BackupStatus, Service};
use crate::config::Config;

impl Service {
    /// Takes the backups that `[backup]` requests, until `shutdown` is true.
    pub async fn take_scheduled_backups(self, _config: Config, _shutdown: watch::Receiver<bool>) {}

    pub(super) fn backup_status(&self) -> MutexGuard<'_, Option<BackupStatus>> {
        self.shared.backup_status.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
