//! A change of any team setting, and the action that makes it.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use super::{Setting, Settings};
use crate::{
    accounts::registration::Registration,
    command::{AccountAction, Action, TeamAction, class::Class},
    rejection::Rejection,
    sso::SsoSignup,
    state::State,
};

/// A change of one team setting. New variants are appended.
///
/// It does not depend on the current settings, so a retry of a request has the same changes.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum SettingChange {
    /// Any setting that has no command of its own.
    Set(Setting),
    /// The team's name. An empty one removes it.
    Name(String),
    /// The rule for who may register.
    Registration(Registration),
    /// The deadline for erasing deleted messages from disk.
    EraseWithin {
        /// In microseconds.
        within_us: u64,
    },
    /// The rule for new accounts through single sign-on. `None` leaves a field unchanged.
    SsoSignup {
        /// Whether unknown people get an account.
        enabled: Option<bool>,
        /// The group at the provider that they must be in, or an empty text for none.
        group: Option<String>,
    },
    /// The URL pattern for calls. An empty one removes it.
    CallUrl(String),
}

impl SettingChange {
    /// Whether it is one of the owner's policies for signing in, push, e-mail and devices. Saving a policy's current value has
    /// no effect, and is not audited.
    #[must_use]
    pub fn is_policy(&self) -> bool {
        match self {
            Self::Set(setting) => setting.switch(Settings::default()).is_some(),
            Self::SsoSignup { .. } => true,
            Self::Name(_) | Self::Registration(_) | Self::EraseWithin { .. } | Self::CallUrl(_) => {
                false
            }
        }
    }

    pub(crate) fn is_redundant(&self, state: &State) -> bool {
        if let Self::SsoSignup { enabled, group } = self {
            return signup_rule(&state.sso_signup, *enabled, group.as_deref())
                .is_ok_and(|rule| rule == state.sso_signup);
        }
        matches!(self, Self::Set(it) if it.switch(state.settings).is_some_and(|(new, old)| new == old))
    }

    pub(crate) fn action(&self, signup: &SsoSignup) -> Result<Action, Rejection> {
        Ok(match self.clone() {
            Self::Set(setting) => Action::Team(TeamAction::Set(setting)),
            Self::Name(name) => Action::Team(TeamAction::SetTeamName { name }),
            Self::Registration(registration) => Action::SetRegistration { registration },
            Self::EraseWithin { within_us } => Action::SetEraseWithin { within_us },
            Self::SsoSignup { enabled, group } => Action::Account(AccountAction::SetSsoSignup(
                signup_rule(signup, enabled, group.as_deref())?,
            )),
            Self::CallUrl(pattern) => Action::Team(TeamAction::SetCallUrl(pattern)),
        })
    }

    /// The class of its action, which is the same for every sign-up rule.
    pub(crate) fn class(&self) -> Class {
        self.action(&SsoSignup::Off)
            .map_or_else(|_| AccountAction::SetSsoSignup(SsoSignup::Off).class(), |it| it.class())
    }
}

impl Setting {
    /// The new and the current value, if this turns a policy on or off.
    const fn switch(self, current: Settings) -> Option<(bool, bool)> {
        match self {
            Self::Push(is_on) => Some((is_on, current.push)),
            Self::PushText(is_on) => Some((is_on, current.push_text)),
            Self::RequireSecondFactor(is_on) => Some((is_on, current.require_second_factor)),
            Self::SsoOnly(is_on) => Some((is_on, current.sso_only)),
            Self::Email(is_on) => Some((is_on, !current.email_paused)),
            Self::EmailText(is_on) => Some((is_on, current.email_text)),
            Self::DeviceSnapshots(is_on) => Some((is_on, !current.forbids_device_snapshots)),
            Self::KeepForever
            | Self::KeepFor { .. }
            | Self::UndoWithin { .. }
            | Self::LegalHold(_)
            | Self::LinkPreviews(_) => None,
        }
    }
}

fn signup_rule(
    current: &SsoSignup,
    enabled: Option<bool>,
    group: Option<&str>,
) -> Result<SsoSignup, Rejection> {
    let was_enabled = *current != SsoSignup::Off;
    match (enabled.unwrap_or(was_enabled), group) {
        (false, None | Some("")) => Ok(SsoSignup::Off),
        // Dropping the group silently would admit everyone when sign-up is turned on later.
        (false, Some(_)) => Err(Rejection::SsoGroupInvalid),
        (true, None) if was_enabled => Ok(current.clone()),
        (true, None | Some("")) => Ok(SsoSignup::Everyone),
        (true, Some(group)) => Ok(SsoSignup::Group(group.into())),
    }
}
