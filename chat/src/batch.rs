//! Batches: several changes of one object that take effect together or not at all.
//!
//! Invariants:
//! - An accepted batch has the effect of its parts in order. Each passes its own permission checks, and has its own
//!   audit record and undo id.
//! - A batch edits one object, so all events of its parts are equal, and it has that one. A rename's event includes
//!   those of the other changes to its account. A batch holds no message body or file data.
//! - Only an admin's batch copies the state, which is not free. Any other is checked before its first part is applied.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    accounts::Role,
    apply::{Caller, Entry, ExecResult},
    command::{
        Action, TeamAction,
        class::{Class, ERASES, GUEST, NONE, RESERVE, TOKEN},
    },
    id::{AccountId, SessionId},
    limits::{LEVEL_17, STAMP_US_MAX},
    outcome::{CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    settings::SettingChange,
    state::State,
    user_groups::UserGroupAction,
};

/// Parts of one batch.
pub const PARTS_MAX: usize = 32;

/// One change in a batch. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Part {
    /// Change a team setting.
    Setting(SettingChange),
    /// Change a user, a channel, or the caller's profile or preferences. Any other action makes the batch malformed.
    Team(TeamAction),
    /// Change the user group with this name.
    UserGroup(String, UserGroupAction),
}

/// The object that a part edits.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Object<'a> {
    Settings,
    User(&'a str),
    UserGroup(&'a str),
    /// By its name after the part.
    Channel(&'a str),
    Profile,
    Preferences,
}

impl Part {
    /// The action that makes this change alone in `state`.
    ///
    /// # Errors
    /// [`Rejection::SsoGroupInvalid`].
    pub fn action(&self, state: &State) -> Result<Action, Rejection> {
        match self {
            Self::Setting(change) => change.action(state.sso_signup()),
            Self::Team(action) => Ok(Action::Team(action.clone())),
            Self::UserGroup(name, action) => Ok(Action::UserGroup(name.clone(), action.clone())),
        }
    }

    /// Whether it is left out in `state`, because it sets a [policy](SettingChange::is_policy) to its current value.
    #[must_use]
    pub fn is_redundant(&self, state: &State) -> bool {
        matches!(self, Self::Setting(change) if change.is_redundant(state))
    }

    fn class(&self) -> Class {
        match self {
            Self::Setting(change) => change.class(),
            Self::Team(action) => action.class(),
            Self::UserGroup(_, action) => action.class(),
        }
    }

    fn object(&self) -> Option<Object<'_>> {
        Some(match self {
            Self::Setting(_) => Object::Settings,
            Self::UserGroup(name, _) => Object::UserGroup(name),
            Self::Team(
                TeamAction::SetRole { user, .. }
                | TeamAction::SetGuestEnd { user, .. }
                | TeamAction::RenameUser { user, .. }
                | TeamAction::Suspend { user, .. },
            ) => Object::User(user),
            Self::Team(
                TeamAction::SetChannel(change) | TeamAction::SetTitledChannel { change, .. },
            ) => Object::Channel(change.name.as_ref().unwrap_or(&change.channel)),
            Self::Team(TeamAction::SetAnnouncement { channel, .. }) => Object::Channel(channel),
            Self::Team(TeamAction::SetProfile(_) | TeamAction::SetAbout(_)) => Object::Profile,
            Self::Team(TeamAction::SetPreference { .. }) => Object::Preferences,
            Self::Team(_) => return None,
        })
    }

    /// The key and the value, if it sets a preference.
    #[must_use]
    pub fn preference(&self) -> Option<(&str, &str)> {
        let Self::Team(TeamAction::SetPreference { key, value }) = self else { return None };
        Some((key, value))
    }
}

/// A batch is allowed what all of its parts are, and needs erasure if any of them does.
pub(crate) fn class(parts: &[Part]) -> Class {
    let (mut level, mut all, mut any) = (LEVEL_17, TOKEN | GUEST | RESERVE, NONE);
    for Class(part_level, flags) in parts.iter().map(Part::class) {
        (level, all, any) = (level.max(part_level), all & flags, any | flags);
    }
    Class(level, all | (any & ERASES))
}

/// The way in which a list of parts becomes atomic.
#[derive(Clone, Copy, Eq, PartialEq)]
enum Strategy {
    /// Only the first part can still be rejected, and that changes nothing.
    Checked,
    /// Any part can be rejected, so the state must be copied.
    Copy,
}

impl State {
    pub(crate) fn apply_batch(
        &mut self,
        entry: Entry,
        caller: Caller,
        parts: &[Part],
    ) -> ExecResult {
        let object = parts.first().and_then(Part::object).ok_or(Rejection::Malformed)?;
        if parts.len() > PARTS_MAX || parts.iter().any(|part| part.object() != Some(object)) {
            return Err(Rejection::Malformed);
        }
        let before =
            (self.check_parts(caller.account, parts)? == Strategy::Copy).then(|| self.clone());
        let result = self.apply_parts(entry, caller, parts);
        if let Some(before) = before.filter(|_| result.is_err()) {
            *self = before;
        }
        result
    }

    /// Checks that these parts, sent as separate commands at `now_us`, would not be rejected after one of them has
    /// taken effect.
    ///
    /// # Errors
    /// The rejection of a part.
    pub fn try_parts(
        &self,
        account: AccountId,
        session: SessionId,
        now_us: u64,
        parts: &[Part],
    ) -> Result<(), Rejection> {
        let (caller, batch) = (Caller { account, session }, Action::Batch(parts.to_vec()));
        let time_us = self.time_us().max(now_us.min(STAMP_US_MAX));
        self.credential(caller, time_us).ok_or(Rejection::SessionEnded)?.check(&batch)?;
        if self.is_guest(account) && !batch.class().has(GUEST) {
            return Err(Rejection::NotForGuests);
        }
        if self.check_parts(account, parts)? == Strategy::Copy {
            let mut copy = self.clone();
            let entry = copy.begin(self.applied() + 1, now_us);
            copy.apply_parts(entry, caller, parts)?;
        }
        Ok(())
    }

    fn check_parts(&self, by: AccountId, parts: &[Part]) -> Result<Strategy, Rejection> {
        let [first, _, ..] = parts else { return Ok(Strategy::Checked) };
        match (first.object(), parts) {
            (Some(Object::Settings | Object::User(_) | Object::UserGroup(_)), _) => {
                let is_admin = self.account_known(by).role >= Role::Admin;
                return is_admin.then_some(Strategy::Copy).ok_or(Rejection::NotAllowed);
            }
            (Some(Object::Preferences), _) => {
                let changes: Vec<_> = parts.iter().filter_map(Part::preference).collect();
                self.check_preferences(by, &changes)?;
            }
            (Some(Object::Profile), [_, Part::Team(TeamAction::SetAbout(about))]) => {
                self.check_about(about)?;
            }
            (
                _,
                [
                    Part::Team(
                        TeamAction::SetChannel(change)
                        | TeamAction::SetTitledChannel { change, .. },
                    ),
                    Part::Team(TeamAction::SetAnnouncement { .. }),
                ],
            ) => {
                self.check_may_restrict_posting(by, &change.channel)?;
            }
            _ => return Err(Rejection::Malformed),
        }
        Ok(Strategy::Checked)
    }

    fn apply_parts(&mut self, entry: Entry, caller: Caller, parts: &[Part]) -> ExecResult {
        let (entry, mut event) = (Entry { is_batch: true, ..entry }, None);
        for part in parts {
            if part.is_redundant(self) {
                self.check_permission(caller.account, Permission::SetSignInPolicy)?;
                continue;
            }
            let action = part.action(self)?;
            let (_, caused) = self.apply_action(entry, caller.account, caller.session, &action)?;
            let is_rename = matches!(caused, Some(Event::AccountRenamed { .. }));
            event = event.filter(|_| !is_rename).or(caused);
        }
        Ok((CommandResponse::SettingChanged, event))
    }
}
