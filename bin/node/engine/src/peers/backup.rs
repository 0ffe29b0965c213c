//! Scheduled backups in the cluster status.

use serde::Serialize;

/// The scheduled backups of one node.
#[derive(Clone, Debug, Eq, PartialEq, Serialize, utoipa::ToSchema)]
pub struct BackupStatus {
    /// The interval between backups, in seconds.
    pub every_s: u64,
    /// The number of backups that are kept.
    pub keep: u64,
    /// The time of the newest verified backup. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_success: Option<String>,
    /// The size of that backup. That of a restore point includes its pieces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub size_bytes: Option<u64>,
    /// The number of failures since that backup, or since the node started.
    pub failures: u32,
    /// The reason for the last of these failures. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
    /// The kind of that failure, if it has steps of its own. Clients get those in a finding.
    #[serde(skip)]
    pub(crate) cause: Option<BackupFailure>,
    /// Whether the backups are on the data disk. Clients get that in a finding.
    #[serde(skip)]
    pub(crate) shares_data_disk: bool,
    /// The number of missing or damaged pieces that were written again since the node started.
    pub repaired_pieces: u64,
    /// The file names of the restore points that can no longer be restored, at most 16.
    pub broken_points: Vec<String>,
}

/// The kind of a failed attempt.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum BackupFailure {
    /// The disk has too little space.
    Space,
    /// The cause is a finding of its own, or ends by itself.
    Passing,
}

impl BackupStatus {
    /// The status of a schedule without any attempts.
    pub(crate) const fn new(every_s: u64, keep: u64) -> Self {
        Self {
            every_s,
            keep,
            last_success: None,
            size_bytes: None,
            failures: 0,
            error: None,
            cause: None,
            shares_data_disk: false,
            repaired_pieces: 0,
            broken_points: Vec::new(),
        }
    }
}
