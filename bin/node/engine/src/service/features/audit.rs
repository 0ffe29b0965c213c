//! The audit log.

use chat::AuditView;

use crate::service::{Caller, RequestContext, ServiceError, context::page_size};

impl RequestContext {
    /// Lists the audit log, newest first, with the cursor of the next page.
    ///
    /// # Errors
    /// The caller lacks the permission, or `limit` is too large.
    pub async fn audit_log(
        &self,
        caller: Caller,
        before: Option<u64>,
        limit: Option<usize>,
    ) -> Result<(Vec<AuditView>, Option<u64>), ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let limit = page_size(limit)?;
        let items = self.read_state(|state| state.audit_log(caller.account, before, limit))?;
        let next = items.last().map(|last| last.index).filter(|_| items.len() == limit);
        Ok((items, next))
    }
}
