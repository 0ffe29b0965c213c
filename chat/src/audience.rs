//! The accounts that may receive an event. Visibility is checked against the current state.

use crate::{
    batch::Part,
    command::{Action, Body, BotAction, Command, SystemAction, TeamAction},
    conversations::Kind,
    id::{AccountId, ConversationId},
    outcome::{AffectedAccounts, Audience, Event},
    password_resets::Reset,
    sessions::{DeviceSignIn, FirstFactor, Login, SignIn},
    settings::{Setting, SettingChange},
    state::State,
};

impl State {
    /// The conversation whose members are the only recipients of `event`, and the one other recipient if there is one.
    #[must_use]
    pub fn conversation_audience(
        &self,
        event: &Event,
    ) -> Option<(ConversationId, Option<AccountId>)> {
        match event.audience() {
            Audience::Member(id, _) | Audience::Members(id) | Audience::Readers(id, _) => {
                Some((id, None))
            }
            Audience::MembersAnd(id, also) => {
                self.bot_departures(event).next().is_none().then_some((id, Some(also)))
            }
            Audience::Account(_)
            | Audience::Viewers(_)
            | Audience::FormerMembers(_)
            | Audience::Everyone => None,
        }
    }

    /// Whether `account` may currently receive `event`.
    #[must_use]
    pub fn sees(&self, account: AccountId, event: &Event) -> bool {
        match event.audience() {
            Audience::Account(only) => only == account,
            Audience::Member(id, only) => only == account && self.is_member(account, id),
            Audience::Members(id) => self.is_member(account, id),
            Audience::Readers(id, seq) => self.can_read(account, id, seq),
            Audience::MembersAnd(id, also) => {
                also == account
                    || self.is_member(account, id)
                    || self.was_member_at_deletion(account, event.index())
            }
            Audience::Viewers(id) => self.reads(account, id),
            Audience::FormerMembers(index) => self.was_member_at_deletion(account, index),
            Audience::Everyone if self.is_guest(account) => self.guest_sees(account, event),
            Audience::Everyone => {
                self.accounts.get(account).is_some_and(|account| !account.deleted)
                    && !self.is_deletion_hidden(account, event)
            }
        }
    }

    /// Whether `account` is in the conversation, and the message at `seq` is neither deleted nor hidden from it.
    #[must_use]
    pub fn can_read(&self, account: AccountId, id: ConversationId, seq: u64) -> bool {
        self.is_member(account, id)
            && self.message_at(account, id, seq).is_some_and(|post| post.body.is_some())
    }

    /// The members of a conversation.
    pub fn member_ids(&self, id: ConversationId) -> impl Iterator<Item = AccountId> {
        self.conversations.get(&id).into_iter().flat_map(|it| it.members.keys().copied())
    }

    /// The number of members of a conversation.
    #[must_use]
    pub fn member_count(&self, id: ConversationId) -> usize {
        self.conversations.get(&id).map_or(0, |it| it.members.len())
    }

    /// The number of accounts, including deleted ones. It never decreases.
    #[must_use]
    pub const fn account_count(&self) -> usize {
        self.accounts.len()
    }

    /// Returns the recipients of `event` if it can never reach more than two accounts.
    ///
    /// A direct message between Alice and Bob returns `[alice, bob]`, and an event for Alice alone returns
    /// `[alice, alice]`. A channel message returns `None`, because more people can join the channel.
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
    pub fn affected_by(&self, command: &Command, event: Option<&Event>) -> AffectedAccounts {
        match (event, command.body()) {
            (Some(event), _) => {
                self.only_for(event).map_or(AffectedAccounts::Everyone, AffectedAccounts::Only)
            }
            // These can revoke a bot's tokens, whose connections must close.
            (
                None,
                Body::Act { account, action: Action::Bot(BotAction::RevokeToken { .. }), .. }
                | Body::Reset(Reset { account, .. })
                | Body::DeviceSignIn(DeviceSignIn {
                    sign_in: SignIn::Reset(Reset { account, .. }),
                    ..
                }),
            ) if self.bots_of(*account).next().is_some() => AffectedAccounts::Everyone,
            (None, Body::Act { action, .. }) if tightens_sign_in(action) => {
                AffectedAccounts::Everyone
            }
            // Any session or token may have outlived its lifetime.
            (None, Body::System(SystemAction::Uptime(_))) => AffectedAccounts::Everyone,
            (None, Body::VerifiedSignIn(sign_in)) => match &sign_in.first {
                FirstFactor::Login(login) => AffectedAccounts::Only([login.account; 2]),
                FirstFactor::Sso(login) | FirstFactor::RecheckedSso(login, _)
                    if login.link.is_none() =>
                {
                    let account = self.sso_account(&login.identity, None, 0);
                    account.map_or(AffectedAccounts::Nobody, |it| AffectedAccounts::Only([it; 2]))
                }
                FirstFactor::Reset(_) | FirstFactor::Sso(_) | FirstFactor::RecheckedSso(..) => {
                    AffectedAccounts::Everyone
                }
            },
            (None, Body::DeviceSignIn(DeviceSignIn { sign_in, .. })) => match sign_in {
                SignIn::Register(_) => AffectedAccounts::Nobody,
                SignIn::Login(Login { account, .. }) | SignIn::Reset(Reset { account, .. }) => {
                    AffectedAccounts::Only([*account; 2])
                }
            },
            (
                None,
                Body::Register(_)
                | Body::Tick(_)
                | Body::FileChunk(_)
                | Body::FileTick(_)
                | Body::Import(_)
                | Body::SourcedImport(..)
                | Body::Due(_)
                | Body::RepeatedDue(..)
                | Body::System(_),
            ) => AffectedAccounts::Nobody,
            (
                None,
                Body::Login(Login { account, .. })
                | Body::Act { account, .. }
                | Body::Reset(Reset { account, .. }),
            ) => AffectedAccounts::Only([*account; 2]),
        }
    }
}

/// Whether the action can end the access of any account: that of sessions without a second factor, or that of API
/// tokens without a sign-in at the provider.
fn tightens_sign_in(action: &Action) -> bool {
    [Setting::RequireSecondFactor(true), Setting::SsoOnly(true)].into_iter().any(|setting| {
        if let Action::Batch(parts) = action {
            parts.contains(&Part::Setting(SettingChange::Set(setting)))
        } else {
            *action == Action::Team(TeamAction::Set(setting))
        }
    })
}
