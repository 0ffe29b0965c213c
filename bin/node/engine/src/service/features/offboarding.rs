//! People who leave: their offboarding, and the deletion of their accounts by an owner.

use chat::{RequestId, TeamAction, offboarding::Offboarding};

use super::users::lookup_username;
use crate::service::{Caller, RequestContext, ServiceError};

impl RequestContext {
    /// Returns the effects that [`offboard`](Self::offboard) would have now.
    ///
    /// # Errors
    /// The same as there.
    pub async fn offboarding(
        &self,
        caller: Caller,
        name: &str,
        to: Option<&str>,
    ) -> Result<Offboarding, ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let (user, to) = (lookup_username(name)?, to.map(lookup_username).transpose()?);
        let now_us = self.service.clock_us();
        Ok(self.read_state(|state| {
            state.offboarding(caller.account, (&user, to.as_deref()), now_us)
        })?)
    }

    /// Suspends a person, removes them from all user groups, and transfers their bots: all or nothing.
    ///
    /// # Errors
    /// A name is unknown, the caller may not suspend the person or transfer bots, or the successor is no admin.
    pub async fn offboard(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        to: Option<&str>,
    ) -> Result<(), ServiceError> {
        let (user, to) = (lookup_username(name)?, to.map(lookup_username).transpose()?);
        self.execute_team_action(caller, request, TeamAction::Offboard { user, to }).await.map(drop)
    }

    /// Deletes a suspended account after the undo period. Owners only.
    ///
    /// # Errors
    /// The account is not suspended, the caller is no owner, or a legal hold is on.
    pub async fn delete_user(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        erase_messages: bool,
    ) -> Result<(), ServiceError> {
        let action = TeamAction::DeleteUser { user: lookup_username(name)?, erase_messages };
        self.execute_team_action(caller, request, action).await.map(drop)
    }
}
