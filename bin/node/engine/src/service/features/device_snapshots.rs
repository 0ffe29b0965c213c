//! The rules for the copy of recent messages that a web client may keep on its device.

use chat::limits::SECOND_US;

use crate::service::{Caller, RequestContext, ServiceError};

/// Whether a session may keep a snapshot, and what limits its life.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SnapshotPolicy {
    /// False if an owner has forbidden snapshots, or cannot do that yet.
    pub is_allowed: bool,
    /// The cluster's id.
    pub cluster_id: u128,
    /// The deadline for erasing a deleted message.
    pub erase_within_s: u64,
    /// The end of the caller's session.
    pub session_expires_us: u64,
    /// The team's retention period; `None` means forever.
    pub retention_s: Option<u64>,
}

impl RequestContext {
    /// Returns the rules for the caller's session.
    ///
    /// # Errors
    /// The caller is an API token.
    pub fn snapshot_policy(&self, caller: Caller) -> Result<SnapshotPolicy, ServiceError> {
        let sessions = self.sessions(caller)?;
        let session = sessions.iter().find(|(session, _)| session.id == caller.session);
        Ok(self.read_state(|state| SnapshotPolicy {
            is_allowed: !state.settings().forbids_device_snapshots,
            cluster_id: self.service.inner.cluster_id,
            erase_within_s: state.erase_within_us() / SECOND_US,
            session_expires_us: session.map_or(0, |(session, _)| session.expires_us),
            retention_s: state.settings().retention_us.map(|us| us / SECOND_US),
        }))
    }
}
