//! Accounts: username, role, password hash, sessions and remembered requests.
//!
//! Accounts are never removed, so an account's ordinal (its position in registration order) identifies it in 32
//! bits. A deleted account keeps its username, which stays taken, its role, and for one day its remembered
//! requests.

use alloc::{string::String, sync::Arc, vec::Vec};
use core::{cmp::Ordering, ops::Bound};

use serde::{Deserialize, Serialize};

use crate::{
    id::{AccountId, ConversationId, SessionId},
    limits::ACCOUNTS_MAX,
    message::Authorship,
    name::Name,
    persistent_map::Map,
    request::Requests,
    session::Session,
};

/// An account's role. Roles compare by privilege, but are encoded in the order in which they were introduced.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Role {
    /// A regular user.
    Member,
    /// An administrator.
    Admin,
    /// Has every permission. Registering with the owner's token gives this role.
    Owner,
}

/// The rule for registering new accounts. The owner's token always registers the owner.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub enum Registration {
    /// Everyone.
    #[default]
    Open,
    /// People with an invite.
    Invite,
    /// No one.
    Closed,
}

/// The data needed to verify a password.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct PasswordHash<'a> {
    /// The account that the password belongs to.
    pub account: AccountId,
    /// The argon2 PHC string.
    pub phc: &'a str,
    /// The number of password changes so far; copied into [`Login`](crate::Login).
    pub generation: u32,
}

impl Role {
    /// The role's name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Member => "member",
            Self::Admin => "admin",
            Self::Owner => "owner",
        }
    }

    /// The gaps are reserved for future roles.
    const fn rank(self) -> u8 {
        match self {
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
    pub(crate) deleted: bool,
    /// A suspended account cannot log in.
    pub(crate) suspended: bool,
}

impl Account {
    fn is_acting_owner(&self) -> bool {
        self.role == Role::Owner && !self.deleted && !self.suspended
    }
}

/// All accounts, by id, by name and by ordinal.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Accounts {
    by_id: Map<AccountId, Arc<Account>>,
    by_name: Map<Name, AccountId>,
    by_ordinal: Map<u32, AccountId>,
    /// Owners that are neither deleted nor suspended.
    owners: u64,
}

impl Accounts {
    /// Iterates in registration order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (AccountId, &Account)> {
        self.by_id.iter().map(|(&id, account)| (id, &**account))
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

    pub(crate) fn id_of(&self, name: &str) -> Option<AccountId> {
        self.by_name.get(name.as_bytes()).copied()
    }

    /// The account with this ordinal.
    pub(crate) fn author(&self, ordinal: u32) -> Option<AccountId> {
        self.by_ordinal.get(&ordinal).copied()
    }

    pub(crate) const fn names(&self) -> &Map<Name, AccountId> {
        &self.by_name
    }

    /// The ordinal for the next account, or `None` at the account limit.
    pub(crate) fn next_ordinal(&self) -> Option<u32> {
        ordinal_after(self.by_ordinal.len())
    }

    /// Whether this is the only active owner.
    pub(crate) fn is_last_owner(&self, id: AccountId) -> bool {
        self.owners == 1 && self.get(id).is_some_and(Account::is_acting_owner)
    }

    /// Changes an account's role or suspension, keeping the owner count correct.
    pub(crate) fn update_role_or_suspension(
        &mut self,
        id: AccountId,
        change: impl FnOnce(&mut Account),
    ) {
        if let Some(account) = self.get_mut(id) {
            let before = account.is_acting_owner();
            change(account);
            let after = account.is_acting_owner();
            self.owners = self.owners + u64::from(after) - u64::from(before);
        }
    }

    /// Clears everything but the username, role and requests. Returns the account as it was.
    pub(crate) fn delete(&mut self, id: AccountId) -> Option<Account> {
        let account = Arc::make_mut(self.by_id.get_mut(&id)?);
        assert!(!account.deleted, "an account is deleted once");
        self.owners -= u64::from(account.is_acting_owner());
        let left = Account {
            name: account.name.clone(),
            role: account.role,
            password_hash: String::new(),
            password_generation: account.password_generation.wrapping_add(1),
            sessions: Map::new(),
            conversations: Map::new(),
            requests: core::mem::take(&mut account.requests),
            ordinal: account.ordinal,
            hidden: Map::new(),
            wrote: Map::new(),
            deleted: true,
            suspended: false,
        };
        Some(core::mem::replace(account, left))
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
        let same_name = self.by_name.insert(Name::new(&account.name), id);
        assert!(same_name.is_none(), "usernames are unique");
        let same_id = self.by_id.insert(id, Arc::new(account));
        assert!(same_id.is_none(), "an entry creates at most one account");
    }
}

/// The ordinal that follows `count` accounts, or `None` at the account limit.
pub(crate) fn ordinal_after(count: usize) -> Option<u32> {
    if count < ACCOUNTS_MAX { u32::try_from(count).ok() } else { None }
}
