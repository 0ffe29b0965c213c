//! Changing a username.
//!
//! Every name belongs to its account for ever, also after its deletion. Log entries, links, mentions and retries name
//! people, and so keep their meaning. A direct message is even checked against the name in its entry before it is
//! shown, so a forgotten name would make it unreadable.

use alloc::{string::String, vec::Vec};

use super::Accounts;
use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits,
    name::Name,
    outcome::{CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// The different names that one account can have had, including the current one.
pub const USERNAMES_MAX: usize = 8;

/// The names of the accounts that were renamed.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Usernames {
    /// In the order of their first use, including the current one.
    by_account: Map<AccountId, Vec<Name>>,
    pub(super) by_name: Map<Name, AccountId>,
}

impl Usernames {
    fn add(&mut self, account: AccountId, name: Name) {
        if self.by_name.insert(name, account).is_none() {
            let mut names = self.by_account.remove(&account).unwrap_or_default();
            names.push(name);
            self.by_account.insert(account, names);
        }
    }

    fn of(&self, account: AccountId) -> &[Name] {
        self.by_account.get(&account).map_or(&[], Vec::as_slice)
    }
}

impl Accounts {
    fn rename(&mut self, id: AccountId, from: Name, to: Name) {
        let Some(account) = self.get_mut(id) else { return };
        account.name = to.as_str().into();
        let ordinal = account.ordinal;
        self.names_by_ordinal.insert(ordinal, to);
        self.by_name.remove(&from);
        self.by_name.insert(to, id);
        self.usernames.add(id, from);
        self.usernames.add(id, to);
    }
}

impl State {
    pub(crate) fn rename_user(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        name: &str,
    ) -> ExecResult {
        self.check_permission(by, Permission::RenameUser)?;
        let account = self.existing_user(user)?;
        if account != by {
            self.check_permission_on(by, Permission::RenameUser, account)?;
        }
        // A running bot that recognizes its own messages by name would answer itself.
        self.check_not_bot(account)?;
        limits::is_name(name).ok_or(Rejection::NameInvalid)?;
        let (from, to) = (Name::new(&self.account_known(account).name), Name::new(name));
        if from == to {
            return Ok((CommandResponse::SettingChanged, None));
        }
        let names = self.accounts.usernames.of(account);
        if !names.contains(&to) {
            self.is_free_username(name).ok_or(Rejection::NameTaken)?;
            (names.len() < USERNAMES_MAX).ok_or(Rejection::TooManyNames)?;
        }
        self.accounts.rename(account, from, to);
        self.audit(entry, by, AuditAction::UserRenamed { account, from, to });
        let event = Event::AccountRenamed { index: entry.index, account };
        Ok((CommandResponse::SettingChanged, Some(event)))
    }

    /// The account's first username, which identifies it whatever it is called now.
    #[must_use]
    pub fn first_name(&self, account: AccountId) -> Option<&str> {
        let first = self.accounts.usernames.of(account).first().map(Name::as_str);
        first.or_else(|| Some(&self.accounts.get(account)?.name))
    }

    /// The usernames that the account had before its current one.
    pub fn former_names(&self, account: AccountId) -> impl Iterator<Item = &str> {
        let names = self.accounts.usernames.of(account).iter().map(Name::as_str);
        names.filter(move |name| *name != self.account_known(account).name)
    }

    /// Each former name of the accounts with these names, and the current one.
    pub(crate) fn renames_of(&self, names: &[String]) -> Vec<(String, String)> {
        let renamed = &self.accounts.usernames.by_name;
        let accounts = names.iter().filter_map(|it| Some((*renamed.get(it.as_bytes())?, it)));
        let pairs = accounts.flat_map(|(id, now)| self.former_names(id).map(move |it| (it, now)));
        pairs.map(|(former, now)| (former.into(), now.clone())).collect()
    }

    /// Whether the account's name is part of the name of one of the reader's conversations, or is the reader's own.
    #[must_use]
    pub fn is_named_after(&self, reader: AccountId, account: AccountId) -> bool {
        let own = self.accounts.get(reader).into_iter().flat_map(|it| it.conversations.keys());
        let mut shared = own.filter(|id| self.is_member(account, **id));
        reader == account || shared.any(|id| self.is_direct_or_group(*id))
    }
}

pub(crate) const USERNAMES: Section = Section {
    tag: 105,
    name: "usernames",
    items: |state| all(state.accounts.usernames.by_account.iter()),
    load: |state, bytes| {
        let (account, names) = item::<(AccountId, Vec<Name>)>(bytes)?;
        let current = Name::new(&state.accounts.get(account)?.name);
        names.contains(&current).then_some(())?;
        for name in names {
            state.accounts.id_of(name.as_str()).is_none_or(|it| it == account).then_some(())?;
            state.accounts.usernames.add(account, name);
        }
        Some(())
    },
    check: |state, policy| {
        for (&account, names) in state.accounts.usernames.by_account.iter() {
            let mut require = policy.about(account);
            require("name_count", (2..=USERNAMES_MAX).contains(&names.len()));
            require("bot", !state.is_bot(account));
        }
    },
};
