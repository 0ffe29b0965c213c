//! The display name and the e-mail address that the directory or the provider has for a person.
//!
//! Some directories let people edit their own address, so it proves nothing. It therefore receives only notifications:
//! it gets no reset link, blocks nobody else's address, and revokes no invite.
//!
//! Invariant: only an account with a linked identity has an entry, which is that identity's.

use alloc::string::String;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, item},
    email::{Address, Contact},
    id::{AccountId, TokenHash},
    limits::{self, DISPLAY_NAME_BYTES_MAX},
    outcome::CommandResponse,
    profiles::SetProfile,
    rejection::Rejection,
    sealed::Sealed,
    state::State,
};

/// The values that a sign-in or a recheck has found. `None` leaves a value as it is.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct DirectoryEntry {
    /// The account.
    pub account: AccountId,
    /// The identity that has these values.
    pub identity: TokenHash,
    /// The person's full name, which is not empty.
    pub display_name: Option<String>,
    /// Their address.
    pub address: Option<Address>,
}

/// The last values of an account's identity.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct StoredEntry {
    display_name: String,
    pub(crate) contact: Option<Contact>,
}

impl State {
    pub(crate) fn record_directory_entry(
        &mut self,
        entry: Entry,
        new: &DirectoryEntry,
    ) -> ExecResult {
        let account = new.account;
        if self.identities.account_of(&new.identity) != Some(account) {
            return Err(Rejection::NoSuchIdentity);
        }
        let is_name = |name: &String| !name.is_empty() && limits::full_name(name).is_ok();
        if !new.display_name.iter().all(is_name) || !new.address.iter().all(Address::is_valid) {
            return Err(Rejection::Malformed);
        }
        let profile = SetProfile { display_name: self.followed_name(new).cloned(), status: None };
        let (_, event) = self.set_profile(entry, account, &profile)?;
        let mut stored = self.directory_entries.get(&account).cloned().unwrap_or_default();
        if let Some(name) = &new.display_name {
            stored.display_name.clone_from(name);
        }
        if let Some(address) = self.changed_address(new) {
            let known = self.notification_contact(account);
            stored.contact = Some(Contact {
                address: address.clone(),
                wants_notifications: known.is_none_or(|it| it.wants_notifications),
                notified_upto: entry.index,
                notified_us: known.map_or(0, |it| it.notified_us),
            });
            self.forget_notification_failure(account);
        }
        self.directory_entries.insert(account, stored);
        Ok((CommandResponse::SettingChanged, event))
    }

    /// Whether these values would change anything, and so need a log entry.
    #[must_use]
    pub fn is_entry_worth_recording(&self, new: &DirectoryEntry) -> bool {
        let last = self.directory_entries.get(&new.account).map(|it| &it.display_name);
        new.display_name.as_ref().is_some_and(|name| Some(name) != last)
            || self.followed_name(new).is_some()
            || self.changed_address(new).is_some()
    }

    /// The account's next display name, unless the person has chosen one.
    fn followed_name<'a>(&self, new: &'a DirectoryEntry) -> Option<&'a String> {
        let current = self.display_name(new.account).unwrap_or_default();
        let name = new.display_name.as_ref().filter(|name| **name != current)?;
        let last = self.directory_entries.get(&new.account).map(|it| &it.display_name);
        // A sign-up and an import shorten a long name.
        let shortened =
            name.split_at(name.floor_char_boundary(DISPLAY_NAME_BYTES_MAX)).0.trim_end();
        (current.is_empty() || Some(&current) == last || current == shortened).then_some(name)
    }

    /// Sealing gives new bytes each time, so this compares the hashes.
    fn changed_address<'a>(&self, new: &'a DirectoryEntry) -> Option<&'a Address> {
        let last = self.directory_contact(new.account).map(|it| it.address.hash);
        new.address.as_ref().filter(|address| Some(address.hash) != last)
    }

    /// The address that the directory has for an account.
    #[must_use]
    pub fn directory_contact(&self, account: AccountId) -> Option<&Contact> {
        self.directory_entries.get(&account)?.contact.as_ref()
    }

    pub(crate) fn directory_contacts(&self) -> impl Iterator<Item = (AccountId, &Contact)> {
        self.directory_entries.iter().filter_map(|(id, it)| Some((*id, it.contact.as_ref()?)))
    }

    pub(crate) fn forget_directory_entry(&mut self, account: AccountId) {
        if self.directory_entries.remove(&account).is_some() {
            self.forget_notification_failure(account);
            self.erasure.record_deletion(self.time_us());
        }
    }

    pub(crate) fn remove_directory_addresses(&mut self, select: impl Fn(&Sealed) -> bool) {
        for (&account, stored) in self.directory_entries.clone().iter() {
            if stored.contact.as_ref().is_some_and(|it| select(&it.address.sealed)) {
                let display_name = stored.display_name.clone();
                self.directory_entries.insert(account, StoredEntry { display_name, contact: None });
                self.forget_notification_failure(account);
            }
        }
    }
}

pub(crate) const DIRECTORY_ENTRIES: Section = Section {
    tag: 104,
    name: "directory_entries",
    items: |state| all(state.directory_entries.iter()),
    load: |state, bytes| {
        let (account, stored) = item::<(AccountId, StoredEntry)>(bytes)?;
        state.accounts.get(account)?;
        state.directory_entries.push(account, stored).ok()
    },
    check: |state, policy| {
        for (&account, StoredEntry { display_name, contact }) in state.directory_entries.iter() {
            let mut require = policy.about(account);
            require("missing_identity", state.has_identity(account));
            require("invalid_name", limits::full_name(display_name).is_ok());
            require("too_large", contact.iter().all(|it| it.address.is_valid()));
            require("future_index", contact.iter().all(|it| it.notified_upto <= state.applied()));
        }
    },
};
