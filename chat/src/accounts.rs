//! Accounts: username, role, password hash, sessions and remembered requests.
//!
//! Accounts are never removed, so an account's ordinal (its position in registration order) identifies it in 32
//! bits. A deleted account keeps its username, which stays taken, its role, and for one day its remembered
//! requests.

pub(crate) mod deletion;
pub(crate) mod directory;
pub(crate) mod passwords;
pub(crate) mod registration;
pub(crate) mod roles;
pub(crate) mod usernames;

use alloc::{borrow::ToOwned, string::String, sync::Arc, vec::Vec};
use core::{cmp::Ordering, ops::Bound};

use serde::{Deserialize, Serialize};

pub use self::{
    directory::{AccountName, AccountPage, AccountView},
    passwords::{NO_PASSWORD, PasswordHash},
    registration::{Register, Registration},
    usernames::USERNAMES_MAX,
};
use crate::{
    id::{AccountId, ConversationId, SessionId},
    limits::shrinkable,
    messages::store::Authorship,
    name::Name,
    persistent_map::Map,
    rejection::Rejection,
    request::Requests,
    sessions::Session,
    state::State,
    threads::follows::{Follow, ThreadKey},
};

/// Accounts, deleted ones included.
pub const ACCOUNTS_MAX: usize = shrinkable(1_000_000);

/// An account's role. Roles compare by privilege, but are encoded in the order in which they were introduced.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Role {
    /// A regular user.
    Member,
    /// An administrator.
    Admin,
    /// Has every permission. Registering with the owner's token gives this role.
    Owner,
    /// Sees only their own conversations, and the people in them.
    Guest,
}

impl Role {
    /// The role's name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Admin => "admin",
            Self::Owner => "owner",
            Self::Guest => "guest",
        }
    }

    /// The gaps are reserved for future roles.
    const fn rank(self) -> u8 {
        match self {
            Self::Guest => 10,
            Self::Member => 20,
            Self::Admin => 40,
            Self::Owner => 60,
        }
    }
}

impl Ord for Role {
    fn cmp(&self, other: &Self) -> Ordering {
        self.rank().cmp(&other.rank())
    }
}

impl PartialOrd for Role {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

/// One account.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Account {
    pub(crate) name: String,
    pub(crate) role: Role,
    pub(crate) password_hash: String,
    pub(crate) password_generation: u32,
    pub(crate) sessions: Map<SessionId, Session>,
    pub(crate) conversations: Map<ConversationId, ()>,
    pub(crate) requests: Requests,
    /// Position in registration order.
    pub(crate) ordinal: u32,
    /// Other people's messages that this account has hidden ("deleted for me"), at most
    /// [`HIDDEN_MAX`](crate::limits::HIDDEN_MAX).
    pub(crate) hidden: Map<(ConversationId, u64), ()>,
    /// The account's messages in conversations that it has left.
    pub(crate) wrote: Map<ConversationId, Authorship>,
    /// The followed threads, at most [`FOLLOWS_MAX`](crate::limits::FOLLOWS_MAX).
    pub(crate) follows: Map<ThreadKey, Follow>,
    pub(crate) deleted: bool,
    /// A suspended account cannot log in.
    pub(crate) suspended: bool,
    pub(crate) is_bot: bool,
}

impl Account {
    pub(crate) fn new(name: &str, role: Role, password_hash: &str, ordinal: u32) -> Self {
        Self {
            name: name.into(),
            role,
            password_hash: password_hash.into(),
            password_generation: 0,
            sessions: Map::new(),
            conversations: Map::new(),
            requests: Requests::default(),
            ordinal,
            hidden: Map::new(),
            wrote: Map::new(),
            follows: Map::new(),
            deleted: false,
            suspended: false,
            is_bot: false,
        }
    }

    fn is_acting_owner(&self) -> bool {
        self.role == Role::Owner && !self.deleted && !self.suspended
    }
}

/// All accounts, by id, by name and by ordinal.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Accounts {
    by_id: Map<AccountId, Arc<Account>>,
    /// Only the current names.
    by_name: Map<Name, AccountId>,
    usernames: usernames::Usernames,
    by_ordinal: Map<u32, AccountId>,
    /// The names of the accounts that are not deleted. Every read of a popular message looks up thousands.
    names_by_ordinal: Map<u32, Name>,
    /// Owners that are neither deleted nor suspended.
    owners: u64,
    /// Guests that are not deleted. Reads check this small set, so a team without guests pays almost nothing.
    guests: Map<AccountId, ()>,
    /// The role and the suspension of the few accounts that are not plain members. Filtered lists look up thousands.
    statuses: Map<AccountId, (Role, bool)>,
}

impl Accounts {
    /// Iterates in registration order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (AccountId, &Account)> {
        self.by_id.iter().map(|(&id, account)| (id, &**account))
    }

    pub(crate) const fn len(&self) -> usize {
        self.by_id.len()
    }

    /// The newest one.
    pub(crate) fn last(&self) -> Option<AccountId> {
        self.by_id.last().map(|(&id, _)| id)
    }

    pub(crate) fn get(&self, id: AccountId) -> Option<&Account> {
        self.by_id.get(&id).map(|account| &**account)
    }

    pub(crate) fn get_mut(&mut self, id: AccountId) -> Option<&mut Account> {
        self.by_id.get_mut(&id).map(Arc::make_mut)
    }

    /// The account after `id` in registration order, wrapping around at the end.
    pub(crate) fn next_after(&self, id: AccountId) -> Option<AccountId> {
        let next = self.by_id.after(Bound::Excluded(&id)).next();
        next.or_else(|| self.by_id.first()).map(|(&id, _)| id)
    }

    /// The account that has or had this name.
    pub(crate) fn id_of(&self, name: &str) -> Option<AccountId> {
        let name = name.as_bytes();
        self.by_name.get(name).or_else(|| self.usernames.by_name.get(name)).copied()
    }

    /// The account with this ordinal.
    pub(crate) fn author(&self, ordinal: u32) -> Option<AccountId> {
        self.by_ordinal.get(&ordinal).copied()
    }

    pub(crate) const fn has_ordinal(&self, ordinal: u32) -> bool {
        (ordinal as usize) < self.by_ordinal.len()
    }

    /// The name of the account with this ordinal, unless it is deleted.
    pub(crate) fn name_of(&self, ordinal: u32) -> Option<&str> {
        self.names_by_ordinal.get(&ordinal).map(Name::as_str)
    }

    pub(crate) const fn names(&self) -> &Map<Name, AccountId> {
        &self.by_name
    }

    pub(crate) const fn guests(&self) -> &Map<AccountId, ()> {
        &self.guests
    }

    /// The ordinal for the next account, or `None` at the account limit.
    pub(crate) fn next_ordinal(&self) -> Option<u32> {
        ordinal_after(self.by_ordinal.len())
    }

    pub(crate) const fn has_owner(&self) -> bool {
        self.owners > 0
    }

    /// Whether this is the only active owner.
    pub(crate) fn is_last_owner(&self, id: AccountId) -> bool {
        self.owners == 1 && self.get(id).is_some_and(Account::is_acting_owner)
    }

    /// Changes an account's role or suspension, keeping the owner count and the set of guests correct.
    pub(crate) fn update_role_or_suspension(
        &mut self,
        id: AccountId,
        change: impl FnOnce(&mut Account),
    ) {
        if let Some(account) = self.get_mut(id) {
            let before = account.is_acting_owner();
            change(account);
            let after = account.is_acting_owner();
            if account.role == Role::Guest && !account.deleted {
                self.guests.insert(id, ());
            } else {
                self.guests.remove(&id);
            }
            self.owners = self.owners + u64::from(after) - u64::from(before);
            self.index_status(id);
        }
    }

    /// The role of an account that exists, and whether it is suspended.
    pub(crate) fn status(&self, id: AccountId) -> (Role, bool) {
        self.statuses.get(&id).copied().unwrap_or((Role::Member, false))
    }

    fn index_status(&mut self, id: AccountId) {
        match self.get(id).map(|it| (it.role, it.suspended)) {
            Some((Role::Member, false)) | None => self.statuses.remove(&id),
            Some(status) => self.statuses.insert(id, status),
        };
    }

    /// Clears everything but the username, role and requests. Returns the account as it was.
    pub(crate) fn delete(&mut self, id: AccountId) -> Option<Account> {
        let account = Arc::make_mut(self.by_id.get_mut(&id)?);
        assert!(!account.deleted, "an account is deleted once");
        self.owners -= u64::from(account.is_acting_owner());
        self.names_by_ordinal.remove(&account.ordinal);
        self.guests.remove(&id);
        let left = Account {
            password_generation: account.password_generation.wrapping_add(1),
            requests: core::mem::take(&mut account.requests),
            deleted: true,
            is_bot: account.is_bot,
            ..Account::new(&account.name, account.role, "", account.ordinal)
        };
        let before = core::mem::replace(account, left);
        self.index_status(id);
        Some(before)
    }

    /// Ends every session of every account.
    pub(crate) fn end_sessions(&mut self) {
        let has_any =
            |(id, account): (AccountId, &Account)| (account.sessions.len() > 0).then_some(id);
        let with_any: Vec<AccountId> = self.iter().filter_map(has_any).collect();
        for id in with_any {
            if let Some(account) = self.get_mut(id) {
                account.sessions = Map::new();
            }
        }
    }

    pub(crate) fn insert(&mut self, id: AccountId, account: Account) {
        assert!(self.next_ordinal() == Some(account.ordinal), "accounts are numbered in order");
        self.by_ordinal.insert(account.ordinal, id);
        self.owners += u64::from(account.is_acting_owner());
        let name = Name::new(&account.name);
        if !account.deleted {
            self.names_by_ordinal.insert(account.ordinal, name);
            if account.role == Role::Guest {
                self.guests.insert(id, ());
            }
        }
        let same_name = self.by_name.insert(name, id);
        assert!(same_name.is_none(), "usernames are unique");
        let same_id = self.by_id.insert(id, Arc::new(account));
        assert!(same_id.is_none(), "an entry creates at most one account");
        self.index_status(id);
    }
}

impl State {
    /// Whether the account is neither deleted nor suspended.
    pub(crate) fn is_active(&self, id: AccountId) -> bool {
        self.accounts.get(id).is_some_and(|account| !account.deleted && !account.suspended)
    }

    /// An account that is known to exist, because the state refers to it.
    pub(crate) fn account_known(&self, id: AccountId) -> &Account {
        match self.accounts.get(id) {
            Some(account) => account,
            None => unreachable!("account {id} is referred to and so exists"),
        }
    }

    pub(crate) fn account_known_mut(&mut self, id: AccountId) -> &mut Account {
        match self.accounts.get_mut(id) {
            Some(account) => account,
            None => unreachable!("account {id} is referred to and so exists"),
        }
    }

    /// Whether the account exists and is not deleted.
    pub(crate) fn is_undeleted(&self, account: AccountId) -> bool {
        self.accounts.get(account).is_some_and(|account| !account.deleted)
    }

    /// Whether the account is deleted.
    #[must_use]
    pub fn is_deleted(&self, account: AccountId) -> bool {
        self.accounts.get(account).is_some_and(|account| account.deleted)
    }

    pub(crate) fn check_not_deleted(&self, account: AccountId) -> Result<(), Rejection> {
        if self.account_known(account).deleted { Err(Rejection::AccountDeleted) } else { Ok(()) }
    }

    /// Looks up a username, rejecting deleted accounts.
    pub(crate) fn existing_user(&self, user: &str) -> Result<AccountId, Rejection> {
        let account = self.accounts.id_of(user).ok_or(Rejection::NoSuchUser)?;
        self.check_not_deleted(account)?;
        Ok(account)
    }

    /// The account of this name, unless it is deleted.
    #[must_use]
    pub fn undeleted_account(&self, name: &str) -> Option<AccountId> {
        let id = self.accounts.id_of(name)?;
        self.accounts.get(id).filter(|account| !account.deleted).map(|_| id)
    }

    /// The name of an account.
    #[must_use]
    pub fn name(&self, account: AccountId) -> Option<String> {
        self.accounts.get(account).map(|account| account.name.to_owned())
    }
}

/// The ordinal that follows `count` accounts, or `None` at the account limit.
pub(crate) fn ordinal_after(count: usize) -> Option<u32> {
    if count < ACCOUNTS_MAX { u32::try_from(count).ok() } else { None }
}
