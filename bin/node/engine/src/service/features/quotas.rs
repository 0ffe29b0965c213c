//! The team's usage of its quotas, its activity, and the space that its files take.

use chat::{Usage, permissions::Permission, usage::UsageDetails};

use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Returns the team's usage of its limits. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn usage(&self, caller: Caller) -> Result<Vec<Usage>, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        Ok(self.read_state(|state| state.usage(caller.account))?)
    }

    /// Returns the team's recent activity and its storage use. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission.
    pub async fn usage_details(&self, caller: Caller) -> Result<UsageDetails, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        self.read_untracked(|state| {
            state.check_permission(caller.account, Permission::ViewAuditLog)
        })?;
        let now_us = self.service.clock_us();
        Ok(self.scan_copy(move |state| state.usage_details(caller.account, now_us)).await?)
    }
}
