//! Account views, and the paginated list of accounts.

use alloc::{string::String, vec::Vec};

use crate::{
    accounts::{Account, Role},
    directory::page,
    glob::Glob,
    id::{AccountId, FileId},
    profiles::Status,
    rejection::Rejection,
    state::State,
};

/// An account, as everyone sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AccountView {
    /// Its id.
    pub id: AccountId,
    /// Its name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Whether the account is deleted. Its username is never reused.
    pub deleted: bool,
    /// Whether the account is suspended.
    pub suspended: bool,
    /// The display name, if set.
    pub display_name: Option<String>,
    /// The status, which may have expired.
    pub status: Option<Status>,
    /// The end of its last pause of notifications, which may have passed.
    pub paused_until_us: Option<u64>,
    /// The job title and the time zone.
    pub about: crate::profiles::about::About,
    /// The avatar.
    pub avatar: Option<FileId>,
    /// Whether the account is a bot.
    pub is_bot: bool,
    /// The username of a bot's manager.
    pub manager: Option<String>,
    /// The end of a guest's access, which may have passed.
    pub guest_until_us: Option<u64>,
}

/// The texts by which an account is found.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct AccountName<'a> {
    /// The username.
    pub username: &'a str,
    /// The display name; empty if it has none.
    pub display_name: &'a str,
    /// The job title; empty if it has none.
    pub job_title: &'a str,
}

/// Accounts by name.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AccountPage {
    /// The accounts.
    pub items: Vec<AccountView>,
    /// The cursor for the next page, which starts after this name.
    pub next: Option<String>,
}

impl State {
    /// One account.
    #[must_use]
    pub fn account(&self, id: AccountId) -> Option<AccountView> {
        self.accounts.get(id).map(|account| self.account_view(id, account))
    }

    /// One account by its name.
    #[must_use]
    pub fn account_named(&self, name: &str) -> Option<AccountView> {
        self.account(self.accounts.id_of(name)?)
    }

    /// The accounts that `reader` knows and whose names match `pattern`, after the name `after`.
    ///
    /// # Errors
    /// [`Rejection::GlobInvalid`], [`Rejection::LimitInvalid`].
    pub fn accounts(
        &self,
        reader: AccountId,
        pattern: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<AccountPage, Rejection> {
        self.accounts_where(reader, pattern, after, limit, |_| true)
    }

    /// Like [`accounts`](Self::accounts), but only those that satisfy `matches`.
    ///
    /// # Errors
    /// [`Rejection::GlobInvalid`], [`Rejection::LimitInvalid`].
    pub fn accounts_where(
        &self,
        reader: AccountId,
        pattern: &str,
        after: Option<&str>,
        limit: usize,
        matches: impl Fn(AccountId) -> bool,
    ) -> Result<AccountPage, Rejection> {
        // A whole former name finds its account, so that clients can follow old addresses.
        let named = self.known_user(reader, &pattern.to_ascii_lowercase());
        let glob = Glob::parse(named.map_or(pattern, |id| &self.account_known(id).name))?;
        let view = |id| matches(id).then(|| self.known_account_for(reader, id))?;
        let (items, next) = page(&self.listed_accounts(reader), &glob, after, limit, view)?;
        Ok(AccountPage { items, next })
    }

    /// The texts by which an account is found.
    #[must_use]
    pub fn account_name(&self, id: AccountId) -> Option<AccountName<'_>> {
        let display_name = self.profiles.get(&id).map_or("", |it| it.display_name.as_str());
        let job_title = self.abouts.get(&id).map_or("", |it| it.job_title.as_str());
        Some(AccountName { username: &self.accounts.get(id)?.name, display_name, job_title })
    }

    /// The role of an account that exists, without the cost of a whole view.
    #[must_use]
    pub fn role(&self, id: AccountId) -> Role {
        self.accounts.status(id).0
    }

    /// Whether the account is suspended.
    #[must_use]
    pub fn is_suspended(&self, id: AccountId) -> bool {
        self.accounts.status(id).1
    }

    fn account_view(&self, id: AccountId, account: &Account) -> AccountView {
        let profile = self.profiles.get(&id);
        AccountView {
            id,
            name: account.name.clone(),
            role: account.role,
            deleted: account.deleted,
            suspended: account.suspended,
            display_name: self.display_name(id),
            status: profile.map(|profile| profile.status.clone()).filter(|it| !it.text.is_empty()),
            paused_until_us: self.paused_until_us(id),
            about: self.about(id),
            avatar: self.images.avatar(id).map(|image| image.file),
            is_bot: account.is_bot,
            manager: self.bot_manager(id),
            guest_until_us: self.guest_until_us(id),
        }
    }
}
