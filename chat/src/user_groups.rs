//! User groups: names such as `@oncall` that mention several people.
//!
//! Groups share the names and the ids of accounts. A message therefore lists a group among its mentions like an
//! account, and the fold expands it to the members at that entry.

use alloc::{collections::BTreeSet, string::String, sync::Arc, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    AccountId, AuditAction, CommandResponse, Rejection, State,
    api_tokens::scope::Credential,
    apply::{Caller, Entry, ExecResult},
    audit::GroupChange,
    checkpoint::section::{Section, all, item},
    command::class::{Class, ERASES, NONE, RESERVE, TOKEN},
    limits::{self, LEVEL_14, shrinkable},
    name::Name,
    permissions::Permission,
    persistent_map::Map,
};

/// User groups per team.
pub const USER_GROUPS_MAX: usize = shrinkable(500);
/// Members of one group, and people that one message mentions through groups.
pub const USER_GROUP_MEMBERS_MAX: usize = shrinkable(1_000);

/// A change to a user group. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum UserGroupAction {
    /// Create it with these members.
    Create(Vec<AccountId>),
    /// Replace its members. The group's bot may do this too.
    SetMembers(Vec<AccountId>),
    /// Name the bot that may replace its members, or none.
    SetBot(Option<String>),
    /// Delete it. Its earlier mentions stay.
    Delete,
}

impl UserGroupAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::Create(_) => Class(LEVEL_14, NONE),
            // The fold accepts a token only from the group's bot.
            Self::SetMembers(_) => Class(LEVEL_14, TOKEN),
            Self::SetBot(_) => Class(LEVEL_14, NONE),
            Self::Delete => Class(LEVEL_14, RESERVE | ERASES),
        }
    }
}

#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
struct UserGroup {
    name: String,
    /// Ascending. It may include accounts that have been deleted since.
    members: Vec<AccountId>,
    bot: Option<AccountId>,
}

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct UserGroups {
    by_id: Map<AccountId, Arc<UserGroup>>,
    by_name: Map<String, AccountId>,
}

/// A user group as every member of the team sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UserGroupView {
    /// Its name, without `@`.
    pub name: String,
    /// The usernames of its members.
    pub users: Vec<String>,
    /// The bot that may replace them.
    pub bot: Option<String>,
}

impl UserGroup {
    fn has(&self, account: AccountId) -> bool {
        self.members.binary_search(&account).is_ok()
    }

    /// The number of members that `other` lacks.
    fn count_not_in(&self, other: &Self) -> u32 {
        self.members.iter().filter(|it| !other.has(**it)).map(|_| 1).sum()
    }
}

impl UserGroups {
    pub(crate) fn name(&self, id: AccountId) -> Option<String> {
        self.by_id.get(&id).map(|group| group.name.clone())
    }

    pub(crate) fn members(&self, id: AccountId) -> Option<&[AccountId]> {
        self.by_id.get(&id).map(|group| group.members.as_slice())
    }

    /// The groups that have this member.
    pub(crate) fn of(&self, account: AccountId) -> impl Iterator<Item = AccountId> {
        let groups = self.by_id.iter().filter(move |(_, it)| it.has(account));
        groups.map(|(id, _)| *id)
    }

    pub(crate) fn remove_member(&mut self, account: AccountId) {
        for id in self.of(account).collect::<Vec<_>>() {
            if let Some(group) = self.by_id.get_mut(&id) {
                Arc::make_mut(group).members.retain(|it| *it != account);
            }
        }
    }

    fn insert(&mut self, id: AccountId, group: UserGroup) {
        self.by_name.insert(group.name.clone(), id);
        self.by_id.insert(id, Arc::new(group));
    }
}

impl State {
    pub(crate) fn change_user_group(
        &mut self,
        entry: Entry,
        caller: Caller,
        name: &str,
        action: &UserGroupAction,
    ) -> ExecResult {
        let (by, id) = (caller.account, self.user_group_id(name).unwrap_or(AccountId(entry.index)));
        let group = self
            .user_groups
            .by_id
            .get(&id)
            .map(|it| UserGroup::clone(it))
            .ok_or(Rejection::NoSuchUserGroup);
        let is_delegated = matches!(action, UserGroupAction::SetMembers(_))
            && group.as_ref().is_ok_and(|it| it.bot == Some(by));
        if !is_delegated {
            self.check_permission(by, Permission::ManageUserGroups)?;
            if self.credential(caller, entry.time_us) != Some(Credential::Login) {
                return Err(Rejection::SessionRequired);
            }
        }
        let changed = match action {
            UserGroupAction::Create(members) => {
                self.check_new_user_group(name)?;
                Some(UserGroup {
                    name: name.into(),
                    members: self.valid_members(members)?,
                    bot: None,
                })
            }
            UserGroupAction::SetMembers(members) => {
                Some(UserGroup { members: self.valid_members(members)?, ..group? })
            }
            UserGroupAction::SetBot(bot) => {
                let bot = bot.as_ref().map(|name| self.bot_named(by, name)).transpose()?;
                Some(UserGroup { bot, ..group? })
            }
            UserGroupAction::Delete => group.map(|_| None)?,
        };
        // A script that sets the same members every minute must not fill the audit log.
        let before = self.user_groups.by_id.get(&id).map(Arc::as_ref);
        if changed.as_ref() != before {
            let change = match (before, &changed) {
                (None, _) => GroupChange::Created,
                (_, None) => GroupChange::Deleted,
                (Some(old), Some(new)) if old.bot != new.bot => GroupChange::Bot,
                (Some(old), Some(new)) => GroupChange::Members {
                    added: new.count_not_in(old),
                    removed: old.count_not_in(new),
                },
            };
            let action = if self.has_safe_defaults() && limits::is_name(name) {
                AuditAction::UserGroupChanged { name: Name::new(name), change }
            } else {
                AuditAction::UserGroup { group: id, deleted: changed.is_none() }
            };
            self.audit(entry, by, action);
        }
        if let Some(group) = changed {
            self.user_groups.insert(id, group);
        } else {
            self.user_groups.by_id.remove(&id);
            self.user_groups.by_name.remove(name);
        }
        Ok((CommandResponse::SettingChanged, None))
    }

    fn check_new_user_group(&self, name: &str) -> Result<(), Rejection> {
        if !limits::is_name(name) {
            Err(Rejection::NameInvalid)
        } else if !self.is_free_username(name) {
            Err(Rejection::NameTaken)
        } else if self.user_groups.by_id.len() >= USER_GROUPS_MAX {
            Err(Rejection::TooManyUserGroups)
        } else {
            Ok(())
        }
    }

    fn valid_members(&self, members: &[AccountId]) -> Result<Vec<AccountId>, Rejection> {
        if members.len() > USER_GROUP_MEMBERS_MAX {
            return Err(Rejection::UserGroupFull);
        }
        if members.iter().any(|id| self.accounts.get(*id).is_none()) {
            return Err(Rejection::NoSuchUser);
        }
        Ok(BTreeSet::from_iter(members).into_iter().copied().collect())
    }

    /// The id by which a message mentions a group.
    #[must_use]
    pub fn user_group_id(&self, name: &str) -> Option<AccountId> {
        self.user_groups.by_name.get(name).copied()
    }

    /// The members of the groups among a message's mentions, added up.
    #[must_use]
    pub fn group_reach(&self, mentions: &[AccountId]) -> usize {
        mentions.iter().filter_map(|id| self.user_groups.members(*id)).map(<[_]>::len).sum()
    }

    /// One group.
    #[must_use]
    pub fn user_group(&self, name: &str) -> Option<UserGroupView> {
        let group = self.user_groups.by_id.get(&self.user_group_id(name)?)?;
        let username = |id: &AccountId| self.name(*id).filter(|_| self.is_undeleted(*id));
        let mut users: Vec<_> = group.members.iter().filter_map(username).collect();
        users.sort_unstable();
        Some(UserGroupView { name: name.into(), users, bot: group.bot.as_ref().and_then(username) })
    }

    /// The names of the groups after `after`, in order.
    pub fn user_group_names(&self, after: &str) -> impl Iterator<Item = &str> {
        self.user_groups.by_name.after(Bound::Excluded(after)).map(|(name, _)| name.as_str())
    }
}

pub(crate) const USER_GROUPS: Section = Section {
    tag: 66,
    name: "user_groups",
    items: |state| all(state.user_groups.by_id.iter().map(|(id, group)| (id, &**group))),
    load: |state, bytes| {
        let (id, group) = item::<(AccountId, UserGroup)>(bytes)?;
        group.members.iter().all(|id| state.accounts.get(*id).is_some()).then_some(())?;
        let is_new = id.0 <= state.applied()
            && !state.user_groups.by_id.contains_key(&id)
            && state.user_group_id(&group.name).is_none();
        is_new.then(|| state.user_groups.insert(id, group))
    },
    check: |state, policy| {
        policy.limit(state.user_groups.by_id.len(), USER_GROUPS_MAX);
        for (id, group) in state.user_groups.by_id.iter() {
            let mut require = policy.about(id.0);
            require(
                "invalid_name",
                limits::is_name(&group.name) && !limits::is_everyone(&group.name),
            );
            require("name_taken", state.accounts.id_of(&group.name).is_none());
            require("too_many_members", group.members.len() <= USER_GROUP_MEMBERS_MAX);
        }
    },
};
