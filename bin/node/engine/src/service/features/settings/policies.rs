//! The owner's settings for signing in, push notifications and e-mail.

use chat::{State, sso::SsoSignup};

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
