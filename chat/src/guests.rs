//! Guests: accounts that see only their own conversations and the people in them.
//!
//! An action's class decides whether a guest may perform it, and `visibility` what a guest may see. This file has the
//! guests' invites and end dates, and the rule that keeps a guest from becoming a member.
//!
//! Invariants:
//! - While there is an active guest or a usable guest invite, nobody gets a member's account without an invite or the
//!   sign-up group. A guest could otherwise register again.
//! - A guest has no API token, manages no bot and moderates no channel. At feature level 15, an undo can break the
//!   last of these; the rise to 16 corrects that.

mod visibility;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::{
    accounts::{Registration, Role},
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::{AccountId, ConversationId, TokenHash},
    outcome::{CommandResponse, Event},
    permissions::Permission,
    rejection::Rejection,
    scheduled::check_time,
    sso::SsoSignup,
    state::State,
};

/// The terms of an invite that creates guests.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct GuestTerms {
    /// The end of the guests' access, in microseconds since 1970.
    pub until_us: Option<u64>,
}

/// The end of a guest's access.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct GuestEnd {
    at_us: u64,
    /// Whether the leader has yet to suspend the account for it.
    is_pending: bool,
}

/// Checks that guests could not become members under these rules.
const fn check_rules(registration: Registration, sso_signup: &SsoSignup) -> Result<(), Rejection> {
    match (registration, sso_signup) {
        (Registration::Open, _) => Err(Rejection::RegistrationOpen),
        (_, SsoSignup::Everyone) => Err(Rejection::SsoSignupOpen),
        (Registration::Invite | Registration::Closed, SsoSignup::Off | SsoSignup::Group(_)) => {
            Ok(())
        }
    }
}

impl State {
    /// Whether the account is a guest that is not deleted.
    #[must_use]
    pub fn is_guest(&self, account: AccountId) -> bool {
        self.accounts.guests().contains_key(&account)
    }

    /// The end of a guest's access, which may have passed.
    #[must_use]
    pub fn guest_until_us(&self, account: AccountId) -> Option<u64> {
        self.guest_ends.get(&account).map(|end| end.at_us)
    }

    /// Whether the account's access has ended. This holds from that moment, even if no leader can suspend it.
    pub(crate) fn has_guest_ended(&self, account: AccountId, time_us: u64) -> bool {
        self.guest_until_us(account).is_some_and(|until_us| until_us <= time_us)
    }

    /// Checks that the team may get a guest or a guest invite.
    pub(crate) const fn check_may_have_guests(&self) -> Result<(), Rejection> {
        check_rules(self.registration, &self.sso_signup)
    }

    /// Checks that the team may change to these rules for new accounts.
    pub(crate) fn check_signup_rules(
        &self,
        entry: Entry,
        registration: Registration,
        sso_signup: &SsoSignup,
    ) -> Result<(), Rejection> {
        let has_guests = self.accounts.guests().keys().any(|id| self.is_active(*id))
            || self.invites.values().any(|it| it.guest.is_some() && it.is_open(entry.time_us));
        if has_guests { check_rules(registration, sso_signup) } else { Ok(()) }
    }

    /// Checks that a suspended account may be unsuspended, if it is a guest.
    pub(crate) fn check_guest_may_return(
        &self,
        entry: Entry,
        account: AccountId,
    ) -> Result<(), Rejection> {
        if self.has_guest_ended(account, entry.clock_us) {
            return Err(Rejection::GuestEnded);
        }
        if self.is_guest(account) { self.check_may_have_guests() } else { Ok(()) }
    }

    /// Takes away what only members may have, from an account that has just become a guest.
    pub(crate) fn demote_to_guest(&mut self, account: AccountId) {
        self.api_tokens.remove_of(account, |_| true);
        self.remove_moderator_roles(account);
    }

    /// A guest's private channels and group DMs that `admin` cannot see. One without another person is left out:
    /// nobody else writes there, and removing the guest would delete it.
    pub fn hidden_channels(
        &self,
        admin: AccountId,
        guest: AccountId,
    ) -> impl Iterator<Item = ConversationId> {
        let account = self.accounts.get(guest).filter(|_| self.is_guest(guest));
        account.into_iter().flat_map(|it| it.conversations.keys().copied()).filter(move |id| {
            let channel = self.conversation_known(*id);
            channel.is_private_channel()
                && !self.is_member(admin, *id)
                && channel.members.keys().any(|member| *member != guest && !self.is_bot(*member))
        })
    }

    /// Removes a guest from one [hidden channel](Self::hidden_channels), because an entry has one event.
    pub(crate) fn remove_from_hidden_channel(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
    ) -> ExecResult {
        self.check_permission(by, Permission::Suspend)?;
        let guest = self.existing_user(user)?;
        self.is_guest(guest).ok_or(Rejection::NotAGuest)?;
        let first = self.hidden_channels(by, guest).next();
        let event = first.and_then(|id| {
            let left = self.leave_channel(entry, guest, id);
            self.record_departure(id, by, guest);
            self.withdraw_invites_after_removal(guest, id);
            left
        });
        Ok((CommandResponse::SettingChanged, event))
    }

    /// The channels that list the account as a moderator.
    pub(crate) fn moderated_by(&self, account: AccountId) -> impl Iterator<Item = ConversationId> {
        let conversations = self.account_known(account).conversations.keys().copied();
        conversations.filter(move |id| {
            self.channel_at(*id).is_some_and(|it| it.moderators.contains_key(&account))
        })
    }

    /// Removes the moderator roles that undos at feature level 15 have returned to guests.
    pub(crate) fn remove_guest_moderators(&mut self) {
        for guest in self.accounts.guests().clone().keys() {
            self.remove_moderator_roles(*guest);
        }
    }

    fn remove_moderator_roles(&mut self, account: AccountId) {
        for id in self.moderated_by(account).collect::<Vec<_>>() {
            if let Some(channel) = self.channel_known_mut(id) {
                channel.moderators.remove(&account);
            }
        }
    }

    pub(crate) fn store_guest_end(&mut self, account: AccountId, until_us: Option<u64>) {
        match until_us {
            Some(at_us) => self.guest_ends.insert(account, GuestEnd { at_us, is_pending: true }),
            None => self.guest_ends.remove(&account),
        };
    }

    /// Sets or removes the end of a guest's access. A suspended guest stays suspended.
    pub(crate) fn set_guest_end(
        &mut self,
        entry: Entry,
        by: AccountId,
        user: &str,
        until_us: Option<u64>,
    ) -> ExecResult {
        self.check_permission(by, Permission::Suspend)?;
        let account = self.existing_user(user)?;
        if self.account_known(account).role != Role::Guest {
            return Err(Rejection::NotAGuest);
        }
        let until_us = until_us.map(|until_us| check_time(entry, until_us)).transpose()?;
        self.store_guest_end(account, until_us);
        Ok(self.audit_account_change(
            entry,
            by,
            account,
            AuditAction::GuestEndSet { account, until_us },
        ))
    }

    /// A guest whose end has come by `now_us`, and whom the leader has yet to suspend for it.
    #[must_use]
    pub fn guest_due(&self, now_us: u64) -> Option<AccountId> {
        self.guest_ends
            .iter()
            .find(|(_, end)| end.is_pending && end.at_us <= now_us)
            .map(|(id, _)| *id)
    }

    pub(crate) fn end_guest(&mut self, entry: Entry, account: AccountId) -> ExecResult {
        let end = self
            .guest_ends
            .get_mut(&account)
            .filter(|end| end.is_pending && end.at_us <= entry.clock_us);
        end.ok_or(Rejection::NotAGuest)?.is_pending = false;
        if self.account_known(account).suspended {
            return Ok((CommandResponse::SettingChanged, None));
        }
        self.set_suspended(account, true);
        self.audit_system(entry, AuditAction::Suspended { account, suspended: true });
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::AccountChanged { index: entry.index, account }),
        ))
    }
}

pub(crate) const GUEST_INVITES: Section = Section {
    tag: 79,
    name: "guest_invites",
    items: |state| {
        all(state.invites.iter().filter_map(|(token, invite)| Some((token, invite.guest?))))
    },
    load: |state, bytes| {
        let (token, terms) = item::<(TokenHash, GuestTerms)>(bytes)?;
        state.invites.get_mut(&token)?.guest = Some(terms);
        Some(())
    },
    check: |_, _| {},
};

pub(crate) const GUEST_ENDS: Section = Section {
    tag: 80,
    name: "guest_ends",
    items: |state| all(state.guest_ends.iter()),
    load: |state, bytes| {
        let (account, end) = item::<(AccountId, GuestEnd)>(bytes)?;
        state.accounts.get(account)?;
        state.guest_ends.push(account, end).ok()
    },
    check: |state, policy| {
        for &account in state.guest_ends.keys() {
            policy.require(account, "not_a_guest", state.is_guest(account));
        }
    },
};
