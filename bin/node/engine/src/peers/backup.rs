//! Scheduled backups in the cluster status.

use serde::Serialize;

/// The scheduled backups of one node.
#[derive(Clone, Debug, Eq, PartialEq, Serialize)]
#[cfg_attr(feature = "testkit", derive(utoipa::ToSchema))]
pub struct BackupStatus {
    /// The interval between backups, in seconds.
    pub every_s: u64,
}
