//! Authentication and authorization queries: passwords, tokens, sessions and event visibility.

use alloc::vec::Vec;

use crate::{
    account::PasswordHash,
    command::{Body, Command, Login, Reset, Target},
    conversation::{Conversation, Kind},
    id::{AccountId, ConversationId, SessionId, TokenHash},
    limits::TEAM_LEVEL,
    outcome::{Audience, Concern, Event},
    persistent_map::Map,
    rejection::Rejection,
    request::RequestId,
    state::State,
};

/// A session, as its account sees it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct SessionView {
    /// The session's id.
    pub id: SessionId,
    /// Log time of the login.
    pub opened_us: u64,
    /// The expiry, in log time.
    pub expires_us: u64,
}

impl State {
    /// The password hash of the user `name`.
    #[must_use]
    pub fn password_hash(&self, name: &str) -> Option<PasswordHash<'_>> {
        let id = self.accounts.id_of(name)?;
        let account = self.accounts.get(id).filter(|account| !account.deleted)?;
        Some(PasswordHash {
            account: id,
            phc: &account.password_hash,
            generation: account.password_generation,
        })
    }

    /// Looks up a session by token hash. Expiry is checked against the later of `now_us` (the node's clock) and log
    /// time. The view has the expiry of the token, which may be an access token.
    #[must_use]
    pub fn session(
        &self,
        token: &TokenHash,
        now_us: u64,
    ) -> Option<(AccountId, SessionId, SessionView)> {
        let &(account, id) = self.tokens.get(token)?;
        let session = self.accounts.get(account)?.sessions.get(&id)?;
        let expires_us = session.token_expires_us(token);
        if now_us.max(self.time_us()) >= expires_us {
            return None;
        }
        let view = SessionView { id, opened_us: session.opened_us, expires_us };
        Some((account, id, view))
    }

    /// Whether the session is active. `now_us` is as for [`session`](Self::session).
    #[must_use]
    pub fn is_session(&self, account: AccountId, session: SessionId, now_us: u64) -> bool {
        let session = self.accounts.get(account).and_then(|account| account.sessions.get(&session));
        session.is_some_and(|session| !session.has_ended(now_us.max(self.time_us())))
    }

    /// The time of the session's last renewal. It expires one lifetime later.
    #[must_use]
    pub fn session_used_us(&self, account: AccountId, session: SessionId) -> Option<u64> {
        self.accounts.get(account)?.sessions.get(&session).map(|session| session.used_us)
    }

    /// The sessions of an account that have not ended, oldest first.
    #[must_use]
    pub fn sessions(&self, account: AccountId, now_us: u64) -> Vec<SessionView> {
        let now_us = now_us.max(self.time_us());
        let sessions = self.accounts.get(account).map(|account| &account.sessions);
        sessions
            .into_iter()
            .flat_map(Map::iter)
            .filter(|(_, session)| !session.has_ended(now_us))
            .map(|(&id, session)| SessionView {
                id,
                opened_us: session.opened_us,
                expires_us: session.expires_us(),
            })
            .collect()
    }

    /// Whether the outcome of this request is remembered.
    #[must_use]
    pub fn remembers(&self, account: AccountId, request: RequestId) -> bool {
        self.accounts.get(account).is_some_and(|account| account.requests.remembers(request))
    }

    /// Checks whether a registration would currently be allowed. A taken username passes, because the request may
    /// be a retry that must get its first outcome.
    ///
    /// # Errors
    /// If the invite is unknown or missing, or registration is closed.
    pub fn may_register(&self, name: &str, invite: Option<TokenHash>) -> Result<(), Rejection> {
        if self.accounts.id_of(name).is_some() {
            return Ok(());
        }
        self.initial_role(invite, self.time_us()).map(|_role| ())
    }

    /// Whether the owner's token is still unused.
    #[must_use]
    pub const fn awaits_owner(&self) -> bool {
        self.owner_token.is_some()
    }

    /// The conversation that `reader` calls `to`; none for a direct conversation without a message.
    ///
    /// # Errors
    /// [`Rejection::NoSuchUser`], [`Rejection::NoSuchChannel`] (also for a private channel of
    /// others), [`Rejection::ToSelf`], or [`Rejection::TargetMalformed`].
    pub fn resolve(
        &self,
        reader: AccountId,
        to: &Target,
    ) -> Result<Option<ConversationId>, Rejection> {
        match to {
            Target::User(name) => {
                let other = self.accounts.id_of(name).ok_or(Rejection::NoSuchUser)?;
                // Messages to oneself were introduced at this level.
                if other == reader && self.level < TEAM_LEVEL {
                    return Err(Rejection::ToSelf);
                }
                Ok(self.directs.get(&pair(reader, other)).copied())
            }
            Target::Channel(name) => self.channel_seen(reader, name).map(Some),
            Target::Neither => Err(Rejection::TargetMalformed),
        }
    }

    /// Whether `account` may currently receive `event`.
    #[must_use]
    pub fn sees(&self, account: AccountId, event: &Event) -> bool {
        match event.audience() {
            Audience::Account(only) => only == account,
            Audience::Member(id, only) => only == account && self.is_member(account, id),
            Audience::Members(id) => self.is_member(account, id),
            Audience::Readers(id, seq) => {
                self.is_member(account, id)
                    && self.posted(account, id, seq).is_some_and(|post| post.body.is_some())
            }
            Audience::MembersAnd(id, also) => also == account || self.is_member(account, id),
            Audience::Viewers(id) => {
                self.conversations.get(&id).is_some_and(|channel| channel.is_seen_by(account))
            }
            Audience::FormerMembers(index) => self.was_member_at_deletion(account, index),
            Audience::Everyone => {
                self.accounts.get(account).is_some_and(|account| !account.deleted)
            }
        }
    }

    /// The only two accounts that can ever receive `event` (the same one twice, if there is one). `None` if there
    /// may be others.
    #[must_use]
    pub fn only_for(&self, event: &Event) -> Option<[AccountId; 2]> {
        match event.audience() {
            Audience::Account(only) | Audience::Member(_, only) => Some([only; 2]),
            Audience::Members(id) | Audience::Readers(id, _) => {
                match self.conversations.get(&id)?.kind {
                    Kind::Direct(one, other) => Some([one, other]),
                    Kind::Channel(_) => None,
                }
            }
            Audience::MembersAnd(..) | Audience::Viewers(_) | Audience::Everyone => None,
            Audience::FormerMembers(index) => {
                let mut members = self.tombstones.members_at(index);
                let only = members.next()?;
                members.next().is_none().then_some([only; 2])
            }
        }
    }

    /// The accounts that a command with this `event` may affect, regardless of later changes. A command without an
    /// event affects at most the caller, for example its sessions.
    #[must_use]
    pub fn concern(&self, command: &Command, event: Option<&Event>) -> Concern {
        match (event, command.body()) {
            (Some(event), _) => self.only_for(event).map_or(Concern::Everyone, Concern::Only),
            (None, Body::Register(_) | Body::Tick(_) | Body::Piece(_) | Body::FileTick(_)) => {
                Concern::Nobody
            }
            (
                None,
                Body::Login(Login { account, .. })
                | Body::Act { account, .. }
                | Body::Reset(Reset { account, .. }),
            ) => Concern::Only([*account; 2]),
        }
    }

    /// Whether the conversation is a channel.
    #[must_use]
    pub fn is_channel(&self, conversation: ConversationId) -> bool {
        self.conversations
            .get(&conversation)
            .is_some_and(|conversation| matches!(conversation.kind, Kind::Channel(_)))
    }

    /// Whether the conversation exists. The id of a deleted channel is never reused.
    #[must_use]
    pub fn has_conversation(&self, conversation: ConversationId) -> bool {
        self.conversations.contains_key(&conversation)
    }

    /// Whether `account` was a member of the channel that the entry at `index` deleted. Only recent deletions are
    /// remembered: see [`TOMBSTONE_MEMBERS_MAX`](crate::limits::TOMBSTONE_MEMBERS_MAX).
    #[must_use]
    pub fn was_member_at_deletion(&self, account: AccountId, index: u64) -> bool {
        self.tombstones.members.contains_key(&(index, account))
    }

    /// Whether the account is deleted.
    #[must_use]
    pub fn is_deleted(&self, account: AccountId) -> bool {
        self.accounts.get(account).is_some_and(|account| account.deleted)
    }

    /// Whether `account` is a member of the conversation.
    #[must_use]
    pub fn is_member(&self, account: AccountId, conversation: ConversationId) -> bool {
        self.conversations
            .get(&conversation)
            .is_some_and(|conversation| conversation.members.contains_key(&account))
    }

    /// The channel called `name`, if `reader` may know that it exists.
    pub(crate) fn channel_seen(
        &self,
        reader: AccountId,
        name: &str,
    ) -> Result<ConversationId, Rejection> {
        let id = self.channels.get(name.as_bytes()).copied().ok_or(Rejection::NoSuchChannel)?;
        if self.conversation_known(id).is_seen_by(reader) {
            Ok(id)
        } else {
            Err(Rejection::NoSuchChannel)
        }
    }
}

impl Conversation {
    /// Whether the account is a member, or the conversation is a public channel.
    pub(crate) fn is_seen_by(&self, account: AccountId) -> bool {
        let is_public = match &self.kind {
            Kind::Channel(channel) => !channel.private,
            Kind::Direct(..) => false,
        };
        is_public || self.members.contains_key(&account)
    }
}

/// Two accounts, the lower id first.
pub(crate) fn pair(one: AccountId, other: AccountId) -> (AccountId, AccountId) {
    (one.min(other), one.max(other))
}
