//! Profiles: display names and custom statuses.

pub mod about;

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits,
    outcome::{CommandResponse, Event},
    state::State,
};

/// A change to a profile. `None` leaves a field unchanged.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct SetProfile {
    /// The display name. An empty one falls back to the username.
    pub display_name: Option<String>,
    /// The status.
    pub status: Option<Status>,
}

/// A user's custom status.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Status {
    /// The status text; empty for no status.
    pub text: String,
    /// The expiry, in microseconds since 1970. `None` keeps the status until it is changed.
    pub until_us: Option<u64>,
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Profile {
    pub(crate) display_name: String,
    pub(crate) status: Status,
}

impl Profile {
    pub(crate) const fn is_empty(&self) -> bool {
        self.display_name.is_empty() && self.status.text.is_empty()
    }
}

impl State {
    pub(crate) fn set_profile(
        &mut self,
        entry: Entry,
        account: AccountId,
        change: &SetProfile,
    ) -> ExecResult {
        let before = self.profiles.get(&account).cloned().unwrap_or_default();
        let mut profile = before.clone();
        if let Some(name) = &change.display_name {
            let has_long_names = self.level >= limits::LEVEL_18 && !self.is_bot(account);
            if has_long_names { limits::full_name(name) } else { limits::display_name(name) }?;
            profile.display_name.clone_from(name);
        }
        if let Some(status) = &change.status {
            limits::status(status)?;
            profile.status.clone_from(status);
        }
        if profile == before {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if profile.is_empty() {
            self.profiles.remove(&account);
        } else {
            self.profiles.insert(account, profile);
        }
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::AccountChanged { index: entry.index, account }),
        ))
    }

    /// The account's display name, if set.
    #[must_use]
    pub fn display_name(&self, account: AccountId) -> Option<String> {
        let profile = self.profiles.get(&account)?;
        (!profile.display_name.is_empty()).then(|| profile.display_name.clone())
    }

    /// An account's status, unless it has expired.
    #[must_use]
    pub fn status(&self, account: AccountId, now_us: u64) -> Option<Status> {
        let status = &self.profiles.get(&account)?.status;
        let is_over = status.until_us.is_some_and(|until_us| until_us <= now_us);
        (!status.text.is_empty() && !is_over).then(|| status.clone())
    }
}

pub(crate) const PROFILES: Section = Section {
    tag: 3,
    name: "profiles",
    items: |state| all(state.profiles.iter()),
    load: |state, bytes| {
        let (account, profile) = item::<(AccountId, Profile)>(bytes)?;
        state.accounts.get(account)?;
        state.profiles.push(account, profile).ok()
    },
    check: |state, policy| {
        for (&account, profile) in state.profiles.iter() {
            let mut require = policy.about(account);
            require("deleted_account", state.is_undeleted(account));
            require("invalid_name", limits::full_name(&profile.display_name).is_ok());
            require("invalid_status", limits::status(&profile.status).is_ok());
            require("empty", !profile.is_empty());
        }
    },
};
