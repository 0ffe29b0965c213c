//! Preferences: keys and values that sync across an account's devices. Clients define their meaning.

use alloc::{collections::BTreeSet, string::String, vec::Vec};
use core::ops::Bound;

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits,
    notifications::{KEYWORDS_PREFERENCE, check_keywords},
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// Preferences per account.
pub const PREFERENCES_MAX: usize = 256;

impl State {
    pub(crate) fn set_preference(
        &mut self,
        entry: Entry,
        account: AccountId,
        key: &str,
        value: &str,
    ) -> ExecResult {
        limits::preference(key, value)?;
        self.store_preference(entry, account, key, value)
    }

    /// Checks that all of these keys and values can be set in order.
    pub(crate) fn check_preferences(
        &self,
        account: AccountId,
        changes: &[(&str, &str)],
    ) -> Result<(), Rejection> {
        let mut keys: BTreeSet<_> =
            self.preferences(account).map(|(key, _)| key.as_str()).collect();
        for &(key, value) in changes {
            limits::preference(key, value)?;
            if value.is_empty() {
                keys.remove(key);
            } else if keys.insert(key) && keys.len() > PREFERENCES_MAX {
                return Err(Rejection::TooManyPreferences);
            }
        }
        Ok(())
    }

    pub(crate) fn store_preference(
        &mut self,
        entry: Entry,
        account: AccountId,
        key: &str,
        value: &str,
    ) -> ExecResult {
        let preferences = &mut self.preferences;
        let entry_key = (account, String::from(key));
        let before = preferences.get(&entry_key).map_or("", |before| before);
        if before == value {
            return Ok((CommandResponse::SettingChanged, None));
        }
        if value.is_empty() {
            preferences.remove(&entry_key);
        } else {
            let is_new = before.is_empty();
            if is_new && self.preferences(account).count() >= PREFERENCES_MAX {
                return Err(Rejection::TooManyPreferences);
            }
            self.preferences.insert(entry_key, value.into());
        }
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::Preference { index: entry.index, account }),
        ))
    }

    /// Removes a deleted account's preferences.
    pub(crate) fn remove_preferences_of(&mut self, account: AccountId) {
        for key in self.preferences(account).map(|(key, _)| key.clone()).collect::<Vec<_>>() {
            self.preferences.remove(&(account, key));
        }
    }

    /// An account's preferences.
    pub fn preferences(&self, account: AccountId) -> impl Iterator<Item = (&String, &String)> {
        let own = self.preferences.after(Bound::Included(&(account, String::new())));
        let own = own.take_while(move |((of, _), _)| *of == account);
        own.map(|((_, key), value)| (key, value))
    }
}

pub(crate) const PREFERENCES: Section = Section {
    tag: 10,
    name: "preferences",
    items: |state| all(state.preferences.iter()),
    load: |state, bytes| {
        let ((account, key), value) = item::<((AccountId, String), String)>(bytes)?;
        state.accounts.get(account)?;
        state.preferences.push((account, key), value).ok()
    },
    check: |state, policy| {
        for ((account, key), value) in state.preferences.iter() {
            let is_keywords =
                key == KEYWORDS_PREFERENCE && check_keywords(value.split(',')).is_ok();
            let mut require = policy.about(*account);
            require("deleted_account", state.is_undeleted(*account));
            require("invalid_text", is_keywords || limits::preference(key, value).is_ok());
            require("empty", !value.is_empty());
        }
    },
};
