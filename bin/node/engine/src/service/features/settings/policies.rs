//! The owner's settings for signing in, push notifications and e-mail.

use chat::{
    AccountAction, Action, Rejection, Setting, State, TeamAction, limits, permissions::Permission,
    sso::SsoSignup,
};

use crate::service::{Caller, RequestContext, ServiceError};

/// The current values.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Policies {
    /// Whether push notifications are sent.
    pub push: bool,
    /// Whether they include message text.
    pub push_text: bool,
    /// Whether every person needs a second factor.
    pub require_second_factor: bool,
    /// Whether people other than owners can log in with a password.
    pub password_login: bool,
    /// Whether unknown people get an account through single sign-on.
    pub sso_signup: bool,
    /// The group at the provider that they must be in.
    pub sso_group: Option<String>,
    /// Whether e-mail is sent.
    pub email: bool,
    /// Whether e-mail notifications include message text.
    pub email_text: bool,
}

/// Changes to the [`Policies`]. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ChangePolicies {
    /// Whether push notifications are sent.
    pub push: Option<bool>,
    /// Whether they include message text.
    pub push_text: Option<bool>,
    /// Whether every person needs a second factor.
    pub require_second_factor: Option<bool>,
    /// Whether people other than owners can log in with a password.
    pub password_login: Option<bool>,
    /// Whether unknown people get an account through single sign-on.
    pub sso_signup: Option<bool>,
    /// The group at the provider that they must be in, or an empty text for none.
    pub sso_group: Option<String>,
    /// Whether e-mail is sent.
    pub email: Option<bool>,
    /// Whether e-mail notifications include message text.
    pub email_text: Option<bool>,
}

impl Policies {
    pub(super) fn of(state: &State) -> Self {
        let chat::Settings {
            push,
            push_text,
            require_second_factor,
            sso_only,
            email_paused,
            email_text,
            ..
        } = state.settings();
        let (sso_signup, sso_group) = match state.sso_signup() {
            SsoSignup::Off => (false, None),
            SsoSignup::Everyone => (true, None),
            SsoSignup::Group(group) => (true, Some(group.clone())),
        };
        Self {
            push,
            push_text,
            require_second_factor,
            email: !email_paused,
            email_text,
            password_login: !sso_only,
            sso_signup,
            sso_group,
        }
    }
}

impl RequestContext {
    /// Validates the changes, and returns an action for each setting that differs. A setting keeps its position, so
    /// that a retry derives the same request id for it.
    pub(super) async fn policy_actions(
        &self,
        caller: Caller,
        change: &ChangePolicies,
    ) -> Result<Vec<Option<Action>>, ServiceError> {
        if *change == ChangePolicies::default() {
            return Ok(Vec::new());
        }
        let (current, has_factor) = self.read_untracked(|state| {
            state.check_permission(caller.account, Permission::SetSignInPolicy)?;
            Ok::<_, Rejection>((Policies::of(state), state.second_factor(caller.account).is_some()))
        })?;
        self.service.await_level(limits::SIGN_IN_LEVEL, self.deadline).await?;
        let changed = |new: Option<bool>, old: bool| new.filter(|new| *new != old);
        let push = changed(change.push, current.push);
        let required = changed(change.require_second_factor, current.require_second_factor);
        let password_login = changed(change.password_login, current.password_login);
        if password_login == Some(false) {
            self.service.sso()?;
        }
        if required == Some(true) && !has_factor {
            return Err(Rejection::EnrollmentRequired.into());
        }
        let settings = [
            push.map(Setting::Push),
            changed(change.push_text, current.push_text).map(Setting::PushText),
            required.map(Setting::RequireSecondFactor),
            password_login.map(|is_allowed| Setting::SsoOnly(!is_allowed)),
        ];
        let settings = settings.map(|setting| Some(Action::Team(TeamAction::Set(setting?))));
        let rule = signup_rule(&current, change)?;
        let is_new = self.read_untracked(|state| *state.sso_signup() != rule);
        let signup = is_new.then_some(Action::Account(AccountAction::SetSsoSignup(rule)));
        let email = [
            changed(change.email, current.email).map(Setting::Email),
            changed(change.email_text, current.email_text).map(Setting::EmailText),
        ];
        let email = email.map(|setting| Some(Action::Team(TeamAction::Set(setting?))));
        Ok(settings.into_iter().chain([signup]).chain(email).collect())
    }
}

fn signup_rule(current: &Policies, change: &ChangePolicies) -> Result<SsoSignup, ServiceError> {
    let group = change.sso_group.as_ref().or(current.sso_group.as_ref());
    let group = group.map(|group| group.trim()).filter(|group| !group.is_empty());
    match (change.sso_signup.unwrap_or(current.sso_signup), group) {
        // Dropping the group silently would admit everyone when sign-up is turned on later.
        (false, Some(_)) if change.sso_group.is_some() => {
            let detail =
                "a group applies only while sign-up through single sign-on is on".to_owned();
            Err(ServiceError::from(Rejection::SsoGroupInvalid).with_detail(Some(detail)))
        }
        (false, _) => Ok(SsoSignup::Off),
        (true, None) => Ok(SsoSignup::Everyone),
        (true, Some(group)) => {
            let rule = SsoSignup::Group(group.to_owned());
            if rule.is_valid() { Ok(rule) } else { Err(Rejection::SsoGroupInvalid.into()) }
        }
    }
}
