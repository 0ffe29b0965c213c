//! Registration.
//!
//! A rejected registration is not remembered: there is no account to hold it, and anyone could fill a shared table.
//! Registration is still at most once, because usernames are unique and the new account remembers the request that
//! created it.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    accounts::{Account, Role},
    apply::Entry,
    hash::{self, Tag},
    id::{AccountId, SessionId, TokenHash},
    limits::{self, LEVEL_4, LEVEL_5},
    outcome::{Applied, CommandResponse, Event},
    persistent_map::Map,
    rejection::Rejection,
    request::{self, Admission, RequestId, Requests},
    sessions::Session,
    state::State,
};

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

/// The body of a registration.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Register {
    /// The requested username, in lowercase (see [`limits::name`]).
    pub name: String,
    /// The password as an argon2 PHC string. Its salt is [`RequestId::salt`], so that a retry with
    /// the same password is the same body, and one with another password is a conflict.
    pub password_hash: String,
    /// SHA-256 of the invite or owner's token, if one was given.
    pub invite: Option<TokenHash>,
    /// SHA-256 of the new session's token. A retry carries a new one.
    pub token_hash: TokenHash,
}

impl State {
    pub(crate) fn register(
        &mut self,
        entry: Entry,
        request: RequestId,
        register: &Register,
    ) -> Applied {
        // The hash excludes the token, because a retry carries a new one.
        let Register { name, password_hash, invite, token_hash } = register;
        let body_hash = hash::continued(hash::START, &(Tag::Register, name, password_hash, invite));
        let Some(id) = self.accounts.id_of(name) else {
            let result = request::check_unowned(request, entry)
                .and_then(|()| self.register_new(entry, request, register, body_hash));
            let with_event = |response| {
                // Lower feature levels emit no event for a registration.
                let has_event = self.level >= LEVEL_4;
                let event =
                    Event::AccountChanged { index: entry.index, account: AccountId(entry.index) };
                (response, has_event.then_some(event))
            };
            return Applied::fresh(result.map(with_event));
        };
        let admission = self.account_known(id).requests.admit(request, body_hash, entry);
        match admission {
            Admission::Fresh => Applied::rejected(Rejection::NameTaken),
            Admission::Rejected(rejection) => Applied::rejected(rejection),
            Admission::Repeated(result) => {
                Applied::repeated(self.reopen_session(entry, id, result, *token_hash))
            }
        }
    }

    fn register_new(
        &mut self,
        entry: Entry,
        request: RequestId,
        register: &Register,
        body_hash: u64,
    ) -> Result<CommandResponse, Rejection> {
        if !limits::is_name(&register.name) {
            return Err(Rejection::NameInvalid);
        }
        // Accounts that registered a reserved name before this level keep it.
        let is_reserved = self.level >= LEVEL_5 && limits::is_everyone(&register.name);
        if is_reserved || self.user_group_id(&register.name).is_some() {
            return Err(Rejection::NameTaken);
        }
        if !limits::is_password_hash(&register.password_hash)
            || self.tokens.contains_key(&register.token_hash)
        {
            return Err(Rejection::Malformed);
        }
        let role = self.role_with_password(register.invite, entry.time_us)?;
        let ordinal = self.accounts.next_ordinal().ok_or(Rejection::TooManyAccounts)?;

        let (id, session_id) = (AccountId(entry.index), SessionId(entry.index));
        let session = Session::new(entry.time_us, register.token_hash);
        let expires_us = session.expires_us();
        let response =
            CommandResponse::Registered { account: id, role, session: session_id, expires_us };
        let (mut requests, mut sessions) = (Requests::default(), Map::new());
        sessions.insert(session_id, session);
        requests.remember(request, body_hash, Ok(response));
        let account = Account::new(&register.name, role, &register.password_hash, ordinal);
        self.accounts.insert(id, Account { sessions, requests, ..account });
        self.admit_newcomer(entry, id, register.invite);
        self.tokens.insert(register.token_hash, (id, session_id));
        if role == Role::Owner {
            self.owner_token = None;
        }
        Ok(response)
    }

    fn role_with_password(
        &self,
        invite: Option<TokenHash>,
        time_us: u64,
    ) -> Result<Role, Rejection> {
        let role = self.initial_role(invite, time_us)?;
        if self.settings.sso_only && !self.keeps_password(role, false) {
            return Err(Rejection::PasswordLoginDisabled);
        }
        Ok(role)
    }

    pub(crate) fn initial_role(
        &self,
        invite: Option<TokenHash>,
        time_us: u64,
    ) -> Result<Role, Rejection> {
        match (invite, self.registration) {
            (Some(_), _) if invite == self.owner_token => Ok(Role::Owner),
            (Some(invite), registration) => {
                let invite = self.open_invite(&invite, time_us).ok_or(Rejection::InviteUnknown)?;
                // An invite is void once its creator may no longer invite.
                if !self.can_invite(invite.by) {
                    return Err(Rejection::InviteUnknown);
                }
                if registration == Registration::Closed {
                    return Err(Rejection::RegistrationClosed);
                }
                Ok(if invite.guest.is_some() { Role::Guest } else { Role::Member })
            }
            (None, Registration::Open) => Ok(Role::Member),
            (None, Registration::Invite) => Err(Rejection::InviteRequired),
            (None, Registration::Closed) => Err(Rejection::RegistrationClosed),
        }
    }

    /// Gives an account its first channels: the default channels unless it is a guest, and those of its invite that the
    /// inviter can still see, except full or archived ones. Counts one use of the invite, and applies its terms.
    pub(crate) fn admit_newcomer(
        &mut self,
        entry: Entry,
        account: AccountId,
        token: Option<TokenHash>,
    ) {
        let defaults = self.default_channels.keys().copied();
        let mut channels: Vec<_> = defaults.filter(|_| !self.is_guest(account)).collect();
        if let Some(token) = token
            && let Some(invite) = self.invites.get_mut(&self.invite_key(&token))
            && invite.is_open(entry.time_us)
        {
            invite.used += 1;
            let (by, named, guest) = (invite.by, invite.channels.clone(), invite.guest);
            channels.extend(named.into_iter().filter(|id| self.reads(by, *id)));
            if self.is_guest(account) {
                self.store_guest_end(account, guest.and_then(|it| it.until_us));
            }
            self.use_mailed_link(account, &token);
        }
        channels.sort_unstable();
        channels.dedup();
        for id in channels {
            if self.has_capacity(id)
                && !self.is_member(account, id)
                && self.check_conversation_limit(account).is_ok()
            {
                self.add_member(entry, account, id);
                self.record_join(id, account, account);
            }
        }
    }

    /// Checks whether a registration would currently be allowed. A retry passes, to get its first outcome. Nobody
    /// else learns that a username is taken, unless they may register.
    ///
    /// # Errors
    /// If the invite is unknown or missing, or registration is closed.
    pub fn may_register(
        &self,
        request: RequestId,
        name: &str,
        invite: Option<TokenHash>,
    ) -> Result<(), Rejection> {
        if self.accounts.id_of(name).is_some_and(|id| self.remembers(id, request)) {
            return Ok(());
        }
        // Older feature levels do not revoke such an invite, and their fold must go on accepting it.
        let open = invite.and_then(|token| self.open_invite(&token, self.time_us()));
        if open.is_some_and(|invite| self.email.is_for_known_address(invite)) {
            return Err(Rejection::InviteUnknown);
        }
        self.role_with_password(invite, self.time_us()).map(|_role| ())
    }
}
