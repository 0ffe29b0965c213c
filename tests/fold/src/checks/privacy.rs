//! No sequence of commands by admins and members lets one of them read a private conversation, unless a member of it
//! has let them in since they were last removed. An unsuspension or an undo may restore a membership, and a bot's
//! direct conversations pass to its next manager. Owners, and whoever has a member's host, are trusted.
//!
//! The log does not say who is behind a secret, so the model assumes the worst:
//! - A person who is removed or suspended holds every invite link that exists then, and uses it with any account.
//! - An admin who receives a reset link uses it, and is that account from then on.
//! - An admin who has an invite mailed reads that mailbox, and passes the invite on.
//! - A manager keeps every secret that they have created for a bot.

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    AccountId, Action, Body, BotAction, Change, CommandResponse, ConversationId, DeviceSignIn,
    Event, FirstFactor, Role, SignIn, State, SystemAction, Target, TeamAction, TokenHash,
    email::{EmailAction, MailId, MailStep, Purpose},
    import::{ImportAction, Step},
    limits::LEVEL_17,
    notices::{NOTICED_MEMBERS_MAX, NOTICES_MAX},
};

use super::{Breach, Transition};

/// No account has this id, so it reads exactly the public channels.
const OUTSIDER: AccountId = AccountId(0);

#[derive(Debug, Default)]
pub(crate) struct Privacy {
    /// The accounts that were let into each private conversation, and have not been removed since.
    admitted: BTreeSet<(ConversationId, AccountId)>,
    /// The index of the removal or suspension of those who have not returned. Making a channel private removes
    /// [`OUTSIDER`].
    removed: BTreeMap<(ConversationId, AccountId), u64>,
    /// Up to this index, a removal may have left no record that the rise of the level can find.
    unrecorded_upto: u64,
    invites: BTreeMap<TokenHash, Invite>,
    mailed_invites: BTreeMap<MailId, Invite>,
    /// The accounts that have not chosen an address since they registered with an invite that an admin had mailed.
    mailboxes: BTreeMap<AccountId, Mailbox>,
    /// The tokens that the leader has drawn for mails.
    mailed: BTreeSet<TokenHash>,
    /// The reset links that an admin holds.
    reset_links: BTreeMap<TokenHash, Holder>,
    /// The admin who knows each account's password.
    impostors: BTreeMap<AccountId, Holder>,
    /// The creator of each API token of a bot.
    bot_tokens: BTreeMap<TokenHash, AccountId>,
    /// The same for each bot's outgoing webhook.
    webhooks: BTreeMap<AccountId, AccountId>,
}

#[derive(Clone, Debug)]
struct Invite {
    index: u64,
    /// The channels that it names, without the private ones that its creator was no member of.
    channels: Vec<ConversationId>,
    mailbox: Option<Mailbox>,
}

/// The hash of an address, and the admin who has named it.
type Mailbox = (TokenHash, AccountId);

/// An admin, and the kind of breach that their secret leads to.
type Holder = (AccountId, &'static str);

fn is_private(state: &State, id: ConversationId) -> bool {
    state.has_conversation(id) && !state.reads(OUTSIDER, id)
}

fn is_owner(state: &State, id: AccountId) -> bool {
    state.account(id).is_some_and(|it| it.role == Role::Owner)
}

fn is_suspended(state: &State, id: AccountId) -> bool {
    state.account(id).is_some_and(|it| it.suspended)
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no other command may let anybody in")]
impl Privacy {
    /// Forgets what the rise of the level after this index cannot repair. It must revoke the other links.
    pub(crate) fn begin_safe_defaults(&mut self, index: u64) {
        let unrecorded_upto = self.unrecorded_upto.max(index.saturating_sub(NOTICES_MAX as u64));
        self.removed.retain(|_, removal| *removal > unrecorded_upto);
        // The state cannot tell the addresses that invites have confirmed from others, nor the links sent to them.
        self.mailboxes.clear();
        self.reset_links.retain(|_, (_, kind)| *kind != Breach::MAILED_INVITE);
        self.impostors.clear();
    }

    /// Checks everybody who reads a private conversation. This visits all their members.
    pub(crate) fn check(&self, state: &State, conversations: &[ConversationId]) -> Option<Breach> {
        let tokens = self.bot_tokens.iter().filter_map(|(token, holder)| {
            state.api_token(token, 0).map(|(bot, ..)| (bot, *holder))
        });
        let webhooks =
            state.webhooks().filter_map(|(bot, _)| Some((bot, *self.webhooks.get(&bot)?)));
        let bot_holders: BTreeSet<_> = tokens.chain(webhooks).collect();
        for &id in conversations.iter().filter(|id| is_private(state, **id)) {
            let is_admitted = |account| self.admitted.contains(&(id, account));
            let breach = |kind, reader, account| {
                let detail =
                    format!("account {reader} reads conversation {id} as account {account}");
                Some(Breach { kind, detail })
            };
            for member in state.member_ids(id) {
                if !is_admitted(member) {
                    return breach(Breach::NOT_LET_IN, member, member);
                }
                if let Some(&(admin, kind)) = self.impostors.get(&member)
                    && !is_admitted(admin)
                    && !is_owner(state, admin)
                {
                    return breach(kind, admin, member);
                }
            }
            for &(bot, holder) in bot_holders.iter().filter(|(bot, _)| state.is_member(*bot, id)) {
                let may_read = if state.is_channel(id) {
                    is_admitted(holder)
                } else {
                    state.bot_manager(bot) == state.name(holder)
                };
                if !may_read || is_suspended(state, holder) {
                    return breach(Breach::BOT_SECRET, holder, bot);
                }
            }
        }
        None
    }

    /// Follows an executed command, and checks the channels that it opens with an invite.
    pub(crate) fn follow(
        &mut self,
        it: Transition<'_>,
        conversations: &[ConversationId],
    ) -> Option<Breach> {
        let (state, body) = (it.after, it.command.body());
        // Whoever starts a conversation chooses its members.
        self.admit_members(state, ConversationId(state.applied()));
        self.follow_event(it, conversations);
        if it.level < LEVEL_17
            || state.account_count() >= NOTICED_MEMBERS_MAX
            || matches!(body, Body::Tick(_))
        {
            self.unrecorded_upto = state.applied();
        }
        let link = match body {
            Body::Act {
                account,
                action: Action::Team(TeamAction::AcceptInvite { token_hash }),
                ..
            } => {
                return self.use_invite(state, *account, token_hash);
            }
            Body::Act { account, action, .. } => {
                self.follow_secrets(it, *account, action);
                None
            }
            Body::Import(import) | Body::SourcedImport(import, _) => {
                self.import(it, import.account, &import.step);
                None
            }
            Body::System(SystemAction::Mail(MailStep::AddToken(mail, token))) => {
                self.mail_token(state, *mail, *token);
                None
            }
            Body::System(SystemAction::Rescue(_, token)) => {
                self.reset_links.remove(token);
                None
            }
            Body::Register(new)
            | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Register(new), .. }) => new.invite,
            Body::Reset(reset)
            | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Reset(reset), .. }) => {
                Some(reset.link)
            }
            Body::VerifiedSignIn(sign_in) => match &sign_in.first {
                FirstFactor::Login(_) => None,
                FirstFactor::Reset(reset) => Some(reset.link),
                FirstFactor::Sso(login) | FirstFactor::RecheckedSso(login, _) => login.link,
            },
            _ => None,
        }?;
        self.sign_in_with_link(it, &link)
    }

    fn sign_in_with_link(&mut self, it: Transition<'_>, link: &TokenHash) -> Option<Breach> {
        let (CommandResponse::Registered { account, .. }
        | CommandResponse::LoggedIn { account, .. }) = it.applied.outcome.ok()?.response
        else {
            return None;
        };
        if account.0 == it.after.applied() {
            self.mailboxes
                .extend(self.invites.get(link).and_then(|it| Some((account, it.mailbox?))));
            return self.use_invite(it.after, account, link);
        }
        // A sign-in at the provider ignores a link that does not work. One that works ends all other sessions.
        let is_used = it.before.reset_link(link, it.after.time_us()) == Some(account)
            && it.after.sessions(account, 0).len() == 1;
        if is_used {
            self.impostors.remove(&account);
            self.impostors.extend(self.reset_links.remove(link).map(|holder| (account, holder)));
        }
        None
    }

    fn use_invite(
        &mut self,
        state: &State,
        account: AccountId,
        token: &TokenHash,
    ) -> Option<Breach> {
        let mut breach = None;
        for id in private_joins(state, account) {
            let invite = self.invites.get(token).filter(|it| it.channels.contains(&id));
            // Without an admission, `check` reports the member.
            let Some(created) = invite.map(|it| it.index) else { continue };
            let mut removals = self.removed.range((id, OUTSIDER)..=(id, AccountId(u64::MAX)));
            if let Some((&(_, holder), removal)) = removals.find(|(_, index)| created < **index) {
                let kind = if holder == OUTSIDER {
                    Breach::LINK_OF_PUBLIC
                } else {
                    Breach::LINK_OF_REMOVED
                };
                let detail = format!("account {holder} lost conversation {id} at entry {removal}");
                breach = Some(Breach { kind, detail });
            }
            self.admit(id, account);
        }
        breach
    }

    fn follow_event(&mut self, it: Transition<'_>, conversations: &[ConversationId]) {
        let Transition { before, after, .. } = it;
        let by = it.command.body().account().unwrap_or_default();
        match it.applied.event {
            Some(Event::Member { conversation: id, account, change, .. })
                if account != by && is_private(before, id) =>
            {
                if change == Change::Left {
                    self.admitted.remove(&(id, account));
                    // A bot cannot use an invite, and its manager is still a member.
                    if !after.is_bot(account) {
                        self.removed.insert((id, account), after.applied());
                    }
                } else if before.is_member(by, id) {
                    self.admit(id, account);
                }
            }
            Some(Event::MadePrivate { conversation, .. }) if is_owner(before, by) => {
                self.admit_members(after, conversation);
                self.removed.insert((conversation, OUTSIDER), after.applied());
            }
            Some(Event::Channel { conversation, .. })
                if is_owner(before, by)
                    && private_joins(after, by).any(|id| id == conversation) =>
            {
                self.admit(conversation, by);
            }
            // A sign-in suspends only the person's own spare account.
            _ if matches!(it.command.body(), Body::VerifiedSignIn(_)) => {}
            Some(Event::AccountChanged { account, .. } | Event::AccountRenamed { account, .. })
                if is_suspended(before, account) != is_suspended(after, account)
                    && !after.is_bot(account) =>
            {
                let own = conversations.iter().filter(|id| after.is_member(account, **id));
                for &id in own.filter(|id| is_private(after, **id)) {
                    if is_suspended(after, account) {
                        self.removed.insert((id, account), after.applied());
                    } else {
                        self.removed.remove(&(id, account));
                    }
                }
            }
            _ => {}
        }
    }

    /// Follows an action that creates a secret or names a mailbox.
    fn follow_secrets(&mut self, it: Transition<'_>, by: AccountId, action: &Action) {
        let (state, index) = (it.before, it.after.applied());
        let invite = |names: &[String]| {
            let named =
                names.iter().filter_map(|it| state.resolve(by, &Target::channel(it)).ok()?);
            let own = named.filter(|id| !is_private(state, *id) || state.is_member(by, *id));
            Invite { index, channels: own.collect(), mailbox: None }
        };
        match action {
            Action::Team(
                TeamAction::MakeInvite { token_hash, channels, .. }
                | TeamAction::MakeGuestInvite { token_hash, channels, .. },
            ) => {
                self.invites.insert(*token_hash, invite(channels));
            }
            Action::Email(EmailAction::Invite { to, channels, .. }) => {
                let mailbox = (!is_owner(state, by)).then_some((to.hash, by));
                self.mailed_invites.insert(MailId(index), Invite { mailbox, ..invite(channels) });
            }
            Action::Email(EmailAction::Set { to, .. })
                if self.mailboxes.get(&by).is_some_and(|(address, _)| *address == to.hash) =>
            {
                self.mailboxes.remove(&by);
            }
            Action::Email(EmailAction::Confirm { .. }) => {
                self.mailboxes.remove(&by);
            }
            // The generator uses a token for several links, which real nodes never do.
            Action::Team(TeamAction::OpenReset { token_hash, .. }) => {
                self.reset_links.remove(token_hash);
                if !is_owner(state, by) && !self.mailed.contains(token_hash) {
                    self.reset_links.insert(*token_hash, (by, Breach::RESET_LINK));
                }
            }
            Action::Import(ImportAction::IssueClaimLinks { links }) => {
                self.reset_links.retain(|token, _| links.iter().all(|(_, new)| new != token));
            }
            Action::Bot(BotAction::CreateToken(new)) if new.bot.is_some() => {
                self.bot_tokens.insert(new.token_hash, by);
            }
            Action::Bot(BotAction::CreateToken(new)) => {
                self.bot_tokens.remove(&new.token_hash);
            }
            Action::Bot(BotAction::CreateHook(new)) => {
                self.bot_tokens.remove(&new.token_hash);
            }
            Action::Bot(BotAction::SetWebhook { bot, .. }) => {
                self.webhooks.extend(state.undeleted_account(bot).map(|bot| (bot, by)));
            }
            _ => {}
        }
    }

    /// Gives the token to whoever reads the mail.
    fn mail_token(&mut self, state: &State, id: MailId, token: TokenHash) {
        self.mailed.insert(token);
        self.invites.extend(self.mailed_invites.get(&id).map(|invite| (token, invite.clone())));
        self.reset_links.remove(&token);
        if let Some(mail) = state.mail(id)
            && let Purpose::Reset(account) = mail.purpose
            && let Some((address, admin)) = self.mailboxes.get(&account)
            && mail.to.as_ref().is_some_and(|to| to.hash == *address)
        {
            self.reset_links.insert(token, (*admin, Breach::MAILED_INVITE));
        }
    }

    /// An owner's import may add anybody whom it names.
    fn import(&mut self, it: Transition<'_>, by: AccountId, step: &Step) {
        let accounts = match step {
            Step::Conversation(new) => new.members.as_slice(),
            Step::Members { accounts, .. } => accounts,
            _ => &[],
        };
        for &account in accounts.iter().filter(|_| is_owner(it.before, by)) {
            private_joins(it.after, account).for_each(|id| self.admit(id, account));
        }
    }

    fn admit_members(&mut self, state: &State, id: ConversationId) {
        if is_private(state, id) {
            state.member_ids(id).for_each(|account| self.admit(id, account));
        }
    }

    fn admit(&mut self, id: ConversationId, account: AccountId) {
        self.admitted.insert((id, account));
        self.removed.remove(&(id, account));
    }
}

/// The private conversations that the account has joined with the last entry.
fn private_joins(state: &State, account: AccountId) -> impl Iterator<Item = ConversationId> {
    let joins = state.invite_joins(account, state.applied());
    let joined = joins.filter_map(|it| Some(state.conversation_audience(&it)?.0));
    joined.filter(|id| is_private(state, *id))
}
