//! Finding users by name, and their usernames, roles and suspension.

mod name_query;
pub(crate) mod status;

use chat::{
    AccountPage, AccountView, Rejection, RequestId, Role, TeamAction, batch::Part,
    guests::GuestTerms, limits, normalize,
};

use self::{name_query::NameQuery, status::AccountFilter};
use super::account::validate_new_name;
use crate::{
    search::query::QUERY_BYTES_MAX,
    service::{Caller, RequestContext, ServiceError, context::page_size},
};

/// Changes to an account. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ChangeUser {
    /// Its new username.
    pub name: Option<String>,
    /// Its new role.
    pub role: Option<Role>,
    /// Whether it is suspended.
    pub suspended: Option<bool>,
    /// The end of a guest's access.
    pub guest: Option<GuestTerms>,
    /// Whether a guest is removed from the private channels that the caller cannot see.
    pub leaves_hidden_channels: bool,
}

impl RequestContext {
    /// Like [`accounts`](Self::accounts), but only those that match a filter.
    ///
    /// # Errors
    /// The text is too long, the filter is only for admins, or `limit` is too large.
    pub fn find_accounts(
        &self,
        caller: Caller,
        filter: AccountFilter<'_>,
        glob: &str,
        after: Option<&str>,
        limit: Option<usize>,
    ) -> Result<AccountPage, ServiceError> {
        if filter.state.is_some() && !self.sees_account_status(caller) {
            return Err(Rejection::NotAllowed.into());
        }
        if filter.text.is_some_and(|text| text.len() > QUERY_BYTES_MAX) {
            let message = format!("the name to look for can have at most {QUERY_BYTES_MAX} bytes");
            return Err(ServiceError::malformed(message));
        }
        let (query, glob, limit) =
            (filter.text.map(NameQuery::new), normalize::name(glob, '@'), page_size(limit)?);
        Ok(self.read_state(|state| {
            let has_name = |query: &NameQuery, id| {
                state.account_name(id).is_some_and(|name| {
                    let job_title = if filter.names_only { "" } else { name.job_title };
                    query.matches(&[name.username, name.display_name, job_title])
                })
            };
            state.accounts_where(caller.account, glob, after, limit, |id| {
                filter.matches(state, id) && query.as_ref().is_none_or(|it| has_name(it, id))
            })
        })?)
    }

    /// Changes an account's name, then its role, then the end of its access as a guest, then its suspension: all or none.
    /// A guest then leaves the hidden channels one by one.
    ///
    /// # Errors
    /// The caller may not change this account, or it does not exist.
    pub async fn change_user(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
        change: ChangeUser,
    ) -> Result<AccountView, ServiceError> {
        let user = lookup_username(name)?;
        let role = change.role.map(|role| TeamAction::SetRole { user: user.clone(), role });
        let suspend = |suspended| TeamAction::Suspend { user: user.clone(), suspended };
        let end = change
            .guest
            .map(|it| TeamAction::SetGuestEnd { user: user.clone(), until_us: it.until_us });
        let name =
            change.name.map(|it| validate_new_name(normalize::name(&it, '@'))).transpose()?;
        let rename = name.map(|name| TeamAction::RenameUser { user: user.clone(), name });
        let actions = [rename, role, end, change.suspended.map(suspend)];
        if actions.iter().all(Option::is_none) && !change.leaves_hidden_channels {
            return Err(ServiceError::malformed(
                "specify a name, a role, an end, or whether the account is suspended",
            ));
        }
        let parts: Vec<_> = actions.into_iter().flatten().map(Part::Team).collect();
        let has_parts = !parts.is_empty();
        let removal = TeamAction::RemoveFromHiddenChannel { user: user.clone() };
        if change.leaves_hidden_channels {
            self.try_removal(caller, request, &parts, &removal).await?;
        }
        self.execute_all(caller, request, parts).await?;
        if change.leaves_hidden_channels {
            let count = self.read_untracked(|state| {
                Some(state.hidden_channels(caller.account, state.undeleted_account(&user)?).count())
            });
            // The action is harmless to repeat. It is sent at least once, so that the fold checks the permission.
            for done in 0..count.unwrap_or(0).max(1) {
                let result = self
                    .execute_team_action(caller, self.service.request_id()?, removal.clone())
                    .await;
                result.map_err(|error| error.after_changes(has_parts || done > 0))?;
            }
        }
        Ok(self.read_state(|state| state.account_named(&user)).ok_or(Rejection::NoSuchUser)?)
    }

    /// Checks that the removal from hidden channels would be accepted after the other changes.
    async fn try_removal(
        &self,
        caller: Caller,
        request: RequestId,
        parts: &[Part],
        removal: &TeamAction,
    ) -> Result<(), ServiceError> {
        self.barrier().await?;
        if self.read_untracked(|state| state.remembers(caller.account, request)) {
            return Ok(());
        }
        let parts = parts.iter().cloned().chain([Part::Team(removal.clone())]);
        Ok(self.try_parts(caller, &parts.collect::<Vec<_>>())?)
    }
}

pub(crate) fn lookup_username(name: &str) -> Result<String, Rejection> {
    limits::name(normalize::name(name, '@')).map_err(|_invalid| Rejection::NoSuchUser)
}
