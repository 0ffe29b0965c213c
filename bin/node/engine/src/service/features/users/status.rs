//! The facts about accounts that only admins see, and the filters of the user list.

use chat::{AccountId, AccountView, Role, State, problems::Problem};
use serde::Deserialize;

use crate::service::{Caller, RequestContext};

/// The facts about an account that only admins see.
#[derive(Clone, Debug, Default)]
pub struct AccountStatus {
    /// Whether it is imported, and nobody has signed in to it.
    pub is_unclaimed: bool,
    /// Whether it has a second factor.
    pub has_second_factor: bool,
    /// The problem with its sign-in.
    pub problem: Option<Problem>,
    /// The provider's error, if its rechecks fail.
    pub recheck_failure: Option<String>,
    /// For a guest, the number of private channels that the admin cannot see.
    pub hidden_channels: usize,
}

/// A condition of accounts by which admins can filter.
#[derive(Clone, Copy, Debug, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum AccountState {
    /// It is neither suspended nor deleted.
    Active,
    /// It is suspended.
    Suspended,
    /// It is imported, and nobody has signed in to it.
    Unclaimed,
    /// It is a person who cannot sign in while passwords are off.
    PasswordOnly,
    /// It is a person without a second factor.
    NoSecondFactor,
    /// It has a problem with its sign-in.
    Problem,
}

/// The conditions that listed accounts must meet.
#[derive(Clone, Copy, Debug, Default)]
pub struct AccountFilter<'a> {
    /// The beginnings of words in the username, the display name or the job title.
    pub text: Option<&'a str>,
    /// Whether job titles are not searched.
    pub names_only: bool,
    /// The role.
    pub role: Option<Role>,
    /// The state. Only for admins.
    pub state: Option<AccountState>,
}

impl AccountFilter<'_> {
    pub(super) fn matches(self, state: &State, id: AccountId) -> bool {
        let has_state = |wanted| match wanted {
            AccountState::Active => !state.is_suspended(id) && !state.is_deleted(id),
            AccountState::Suspended => state.is_suspended(id),
            AccountState::Unclaimed => state.is_unclaimed(id),
            AccountState::PasswordOnly => state.depends_on_passwords(id),
            AccountState::NoSecondFactor => {
                state.is_active_person(id) && state.second_factor(id).is_none()
            }
            AccountState::Problem => state.sign_in_problem(id).is_some(),
        };
        self.state.is_none_or(has_state) && self.role.is_none_or(|role| state.role(id) == role)
    }
}

impl RequestContext {
    /// The role is the current one, even in a point-in-time read.
    fn is_admin_now(&self, caller: Caller) -> bool {
        self.service
            .inner
            .fold
            .state()
            .account(caller.account)
            .is_some_and(|it| it.role >= Role::Admin)
    }

    pub(super) fn sees_account_status(&self, caller: Caller) -> bool {
        caller.require_session().is_ok() && self.is_admin_now(caller)
    }

    /// Returns an account's status, which is empty for other callers than admins. Their API tokens get only
    /// `is_unclaimed`.
    #[must_use]
    pub fn account_status(
        &self,
        caller: Caller,
        &AccountView { id, .. }: &AccountView,
    ) -> AccountStatus {
        let is_unclaimed =
            self.is_admin_now(caller) && self.read_untracked(|state| state.is_unclaimed(id));
        if !self.sees_account_status(caller) {
            return AccountStatus { is_unclaimed, ..AccountStatus::default() };
        }
        self.read_untracked(|state| AccountStatus {
            is_unclaimed,
            has_second_factor: state.second_factor(id).is_some(),
            problem: state.sign_in_problem(id),
            recheck_failure: state.recheck_failure(id).map(str::to_owned),
            hidden_channels: state.hidden_channels(caller.account, id).count(),
        })
    }
}
