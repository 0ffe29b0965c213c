//! People who leave: their offboarding, and the deletion of their accounts by an owner.

use chat::{
    Rejection, RequestId, State, TeamAction, offboarding::Offboarding, permissions::Permission,
};

use super::users::lookup_username;
use crate::service::{Caller, RequestContext, ServiceError};

/// Says which of the two names an offboarding is refused for.
fn explained(
    state: &State,
    caller: Caller,
    (user, to): (&str, Option<&str>),
    rejection: Rejection,
) -> ServiceError {
    let error = ServiceError::from(rejection);
    let may = |permission| state.check_permission(caller.account, permission).is_ok();
    if matches!(rejection, Rejection::NoSuchUser | Rejection::AccountDeleted) {
        let name = to.filter(|_| state.undeleted_account(user).is_some()).unwrap_or(user);
        return error.with_term(name);
    }
    let is_admin = may(Permission::Suspend) && !may(Permission::TransferLeaversBots);
    let hint = if rejection == Rejection::BotAccount {
        "only people are offboarded; transfer or delete a bot instead"
    } else if rejection == Rejection::NotAllowed && to.is_some() && is_admin {
        "only owners name a successor, and admins can offboard only members and guests"
    } else {
        return error;
    };
    ServiceError { hint: hint.to_owned(), ..error }
}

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
        let names = (user.as_str(), to.as_deref());
        self.read_state(|state| {
            let plan = state.offboarding(caller.account, names, now_us);
            plan.map_err(|rejection| explained(state, caller, names, rejection))
        })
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
