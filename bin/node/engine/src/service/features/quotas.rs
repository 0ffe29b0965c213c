//! The team's usage of its quotas.

use chat::Usage;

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
}
