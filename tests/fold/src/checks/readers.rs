//! A model of who may read each conversation. It follows the accepted commands. It asks the state to turn names into
//! ids, for the public channels that a guest had as a member or got from an import, and for the members of a channel
//! that becomes private.

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    AccountId, Action, Body, BotAction, CommandResponse, ConversationId, DeviceSignIn, Event,
    FirstFactor, Role, SignIn, State, SystemAction, Target, TeamAction, TokenHash,
    email::{EmailAction, MailId, MailStep},
    import::{ConversationKind, ImportStep, NewConversation, Origin, SourceId, Step},
    limits::{LEVEL_18, PAGE_MAX},
    scheduled::Destination,
    sso::SsoSignup,
    undo::Subject,
};

use super::Transition;

#[derive(Debug, Default)]
pub(crate) struct Readers {
    public: BTreeSet<ConversationId>,
    members: BTreeSet<(AccountId, ConversationId)>,
    /// The deleted channels, by the id of the deletion. Their readers stay above, for a restore.
    deleted: BTreeMap<u64, ConversationId>,
    /// The same for those whose undo period has not ended.
    restorable: BTreeMap<u64, ConversationId>,
    guests: BTreeSet<AccountId>,
    invites: BTreeMap<TokenHash, Invite>,
    /// The invites whose tokens the leader draws.
    mailed: BTreeMap<MailId, Invite>,
    /// The conversation that continues each imported one.
    sources: BTreeMap<SourceId, ConversationId>,
}

#[derive(Clone, Debug)]
struct Invite {
    by: AccountId,
    channels: Vec<ConversationId>,
    is_for_guests: bool,
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no other command may grant access")]
impl Readers {
    pub(crate) fn may_read(&self, account: AccountId, id: ConversationId) -> bool {
        self.was_reader(account, id) && !self.deleted.values().any(|deleted| *deleted == id)
    }

    /// Whether the account may read the conversation, or could when it was deleted.
    pub(crate) fn was_reader(&self, account: AccountId, id: ConversationId) -> bool {
        (self.public.contains(&id) && !self.is_guest(account))
            || self.members.contains(&(account, id))
    }

    /// Whether this pending action deleted a channel that has not returned.
    pub(crate) fn is_deletion(&self, id: u64) -> bool {
        self.deleted.contains_key(&id)
    }

    pub(crate) fn is_restorable(&self, id: ConversationId) -> bool {
        self.restorable.values().any(|deleted| *deleted == id)
    }

    pub(crate) fn is_guest(&self, account: AccountId) -> bool {
        self.guests.contains(&account)
    }

    /// Follows the command that `state` has just accepted.
    pub(crate) fn apply(&mut self, state: &State, body: &Body, response: CommandResponse) {
        match body {
            Body::Act { account, action: Action::Batch(parts), .. } => {
                for action in parts.iter().filter_map(|part| part.action(state).ok()) {
                    self.act(state, *account, &action, response);
                }
            }
            Body::Act { account, action, .. } => self.act(state, *account, action, response),
            Body::Register(register)
            | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Register(register), .. }) => {
                self.sign_up(state, register.invite);
            }
            Body::Due(due) | Body::RepeatedDue(due, _)
                if let Some(Destination::User(user)) = due.to =>
            {
                self.create(state, false, [due.account, user]);
            }
            Body::VerifiedSignIn(sign_in) => {
                if let FirstFactor::Sso(login) | FirstFactor::RecheckedSso(login, _) =
                    &sign_in.first
                    && state.name(AccountId(state.applied())).is_some()
                    && (login.link.is_some() || !matches!(state.sso_signup(), SsoSignup::Group(_)))
                {
                    self.sign_up(state, login.link);
                }
            }
            Body::System(SystemAction::EndUndoPeriod(id)) => {
                self.restorable.remove(id);
            }
            Body::System(SystemAction::Mail(MailStep::AddToken(mail, token))) => {
                self.invites.extend(self.mailed.get(mail).map(|invite| (*token, invite.clone())));
            }
            Body::SourcedImport(import, origin)
                if let (Step::Conversation(new), Some(source)) = (&import.step, origin.source) =>
            {
                self.continue_import(state, import, new, (source, origin));
            }
            Body::Import(import) | Body::SourcedImport(import, _) => match &import.step {
                Step::Conversation(new) => {
                    self.create(state, new.kind == ConversationKind::Public, new.members.clone());
                }
                Step::Members { conversation, accounts } => {
                    self.members.extend(accounts.iter().map(|account| (*account, *conversation)));
                }
                _ => {}
            },
            _ => {}
        }
        if matches!(body, Body::Import(_) | Body::SourcedImport(..)) {
            self.guests
                .clone()
                .into_iter()
                .for_each(|guest| self.keep_public_channels(state, guest));
        }
    }

    /// Follows the deletion of an account, and the channels that it leaves without members.
    pub(crate) fn delete_account(&mut self, it: Transition<'_>, accounts: &[AccountId]) {
        let Some(Event::AccountDeleted { account, .. }) = it.applied.event else { return };
        let waits = it.after.has_safe_defaults() && it.after.undo_within_us() > 0;
        for &(_, id) in self.members.iter().filter(|(member, _)| *member == account) {
            if waits && it.before.has_conversation(id) && !it.after.has_conversation(id) {
                let pending =
                    accounts.iter().find_map(|reader| it.after.pending_deletion(*reader, id));
                let pending = pending.expect("an owner sees that the channel waits");
                self.deleted.insert(pending.id, id);
                self.restorable.insert(pending.id, id);
            }
        }
        self.members.retain(|(member, _)| *member != account);
        self.guests.remove(&account);
    }

    fn keep_public_channels(&mut self, state: &State, guest: AccountId) {
        self.members.extend(
            self.public.iter().filter(|id| state.is_member(guest, **id)).map(|id| (guest, *id)),
        );
    }

    fn sign_up(&mut self, state: &State, token: Option<TokenHash>) {
        let account = AccountId(state.applied());
        let is_active = |id: &AccountId| state.account(*id).is_some_and(|it| !it.suspended);
        assert!(
            token.is_some() || !self.guests.iter().any(is_active),
            "a guest can become a member"
        );
        if token.and_then(|token| self.invites.get(&token)).is_some_and(|it| it.is_for_guests) {
            self.guests.insert(account);
        }
        self.accept(account, token);
    }

    /// Follows an action that makes an invite or changes a role.
    fn admit(&mut self, state: &State, by: AccountId, action: &Action) {
        let invite = |names: &[String], is_for_guests| {
            let channels = names
                .iter()
                .filter_map(|name| state.resolve(by, &Target::channel(name)).ok().flatten());
            Invite { by, channels: channels.collect(), is_for_guests }
        };
        match action {
            Action::Team(TeamAction::MakeInvite { token_hash, channels, .. }) => {
                self.invites.insert(*token_hash, invite(channels, false));
            }
            Action::Team(TeamAction::MakeGuestInvite { token_hash, channels, .. }) => {
                self.invites.insert(*token_hash, invite(channels, true));
            }
            Action::Email(EmailAction::Invite { channels, guest, .. }) => {
                self.mailed.insert(MailId(state.applied()), invite(channels, guest.is_some()));
            }
            Action::Team(TeamAction::SetRole { user, role }) => {
                let account = state.undeleted_account(user).unwrap_or_default();
                if *role != Role::Guest {
                    self.guests.remove(&account);
                } else if self.guests.insert(account) {
                    self.keep_public_channels(state, account);
                    // A deleted channel has no members, and may come back with them.
                    self.members.extend(
                        self.deleted
                            .values()
                            .filter(|id| self.public.contains(id))
                            .map(|id| (account, *id)),
                    );
                }
            }
            _ => {}
        }
    }

    fn act(&mut self, state: &State, by: AccountId, action: &Action, response: CommandResponse) {
        let id_of = |name: &String| state.undeleted_account(name).unwrap_or_default();
        let channel_of = |name: &String| state.resolve(by, &Target::channel(name)).ok().flatten();
        if let Some(Target::User(name)) = action.target() {
            self.create(state, false, [by, id_of(name)]);
        }
        self.admit(state, by, action);
        match (action, response) {
            (
                Action::CreateChannel { private, .. }
                | Action::Team(TeamAction::CreateTitledChannel { private, .. }),
                _,
            ) => self.create(state, !private, [by]),
            (Action::Team(TeamAction::OpenGroup { users }), _) => {
                self.create(state, false, users.iter().map(id_of).chain([by]));
            }
            (Action::Invite { channel, user }, _) => self.add(by, id_of(user), channel_of(channel)),
            (Action::Bot(BotAction::CreateHook(hook)), _) => {
                let bot = state.api_token(&hook.token_hash, 0).map(|(bot, ..)| bot);
                let bot = hook.bot.as_ref().map(id_of).or(bot).unwrap_or_default();
                self.add(by, bot, channel_of(&hook.channel));
            }
            (Action::Team(TeamAction::AcceptInvite { token_hash }), _) => {
                let is_for_guests = self.invites.get(token_hash).is_some_and(|it| it.is_for_guests);
                assert!(is_for_guests || !self.is_guest(by), "a guest accepts a member's invite");
                self.accept(by, Some(*token_hash));
            }
            (Action::Leave { .. }, CommandResponse::Left { conversation }) => {
                self.members.remove(&(by, conversation));
            }
            (
                Action::Team(TeamAction::RemoveMember { user, .. }),
                CommandResponse::Left { conversation }
                | CommandResponse::Removed { conversation, .. },
            ) => {
                self.members.remove(&(id_of(user), conversation));
            }
            (_, CommandResponse::ChannelDeleted { conversation }) => {
                let newest =
                    state.pending_actions(by, state.applied() - 1, PAGE_MAX).unwrap_or_default();
                let pending = newest.iter().find(|it| it.subject == Subject::Channel(conversation));
                let id = pending.map_or_else(|| state.applied(), |it| it.id);
                self.deleted.insert(id, conversation);
                let waits = state.undo_within_us() > 0
                    || state.has_legal_hold()
                    || state.kept_texts().next().is_some();
                self.restorable.extend(waits.then_some((id, conversation)));
            }
            (Action::Team(TeamAction::MakePrivate { channel }), _) => {
                self.make_private(state, channel_of(channel).expect("its owner is a member"));
            }
            (Action::Team(TeamAction::Undo { id, .. }), _) => {
                self.deleted.remove(id);
                self.restorable.remove(id);
                self.inherit(state, by);
            }
            (Action::Team(TeamAction::Discard { id, .. }), _) => {
                self.restorable.remove(id);
            }
            _ => {}
        }
    }

    /// An owner joins a channel that they restore only if none of its people is left.
    fn inherit(&mut self, state: &State, owner: AccountId) {
        for join in state.invite_joins(owner, state.applied()) {
            let Event::Member { conversation, .. } = join else { panic!("{join:?} is no join") };
            let is_owner = state.account(owner).is_some_and(|it| it.role == Role::Owner);
            assert!(is_owner && state.member_count(conversation) == 1, "an undo adds {join:?}");
            self.members.insert((owner, conversation));
        }
    }

    /// Only the members remain as readers, without the bots whose manager is not among them.
    fn make_private(&mut self, state: &State, id: ConversationId) {
        if !self.public.remove(&id) {
            return;
        }
        if state.data_level() >= LEVEL_18 {
            for invite in self.invites.values_mut().chain(self.mailed.values_mut()) {
                invite.channels.retain(|it| *it != id);
            }
        }
        let has_manager = |account: &AccountId| {
            let manager = state.account(*account).and_then(|it| it.manager);
            manager.is_none_or(|name| {
                state.undeleted_account(&name).is_some_and(|it| state.is_member(it, id))
            })
        };
        self.members.retain(|(_, of)| *of != id);
        self.members.extend(state.member_ids(id).filter(has_manager).map(|it| (it, id)));
    }

    /// A continued conversation keeps its readers, and gains only accounts that this import has created.
    fn continue_import(
        &mut self,
        state: &State,
        import: &ImportStep,
        new: &NewConversation,
        (source, origin): (SourceId, &Origin),
    ) {
        let is_public = new.kind == ConversationKind::Public;
        if let Some(old) =
            self.sources.get(&source).copied().or(origin.adopt).filter(|_| !origin.again)
        {
            self.members.extend(
                new.members.iter().filter(|it| it.0 > import.import.0).map(|it| (*it, old)),
            );
            let readers: Vec<_> = state
                .member_ids(old)
                .filter(|it| !self.public.contains(&old) || new.members.contains(it))
                .collect();
            self.create(state, is_public && self.public.contains(&old), readers);
        } else {
            self.create(state, is_public, new.members.clone());
        }
        let results = (0..)
            .map_while(|skip| state.imported_conversations(import.account, skip, 1).ok()?.pop());
        self.sources.extend(results.last().map(|(id, _)| (source, id)));
    }

    /// Records the conversation that the last entry has created, if any.
    fn create(
        &mut self,
        state: &State,
        is_public: bool,
        members: impl IntoIterator<Item = AccountId>,
    ) {
        let id = ConversationId(state.applied());
        if is_public {
            self.public.insert(id);
        } else if state.has_conversation(id) {
            self.members.extend(members.into_iter().map(|account| (account, id)));
        }
    }

    fn add(
        &mut self,
        by: AccountId,
        account: AccountId,
        channels: impl IntoIterator<Item = ConversationId>,
    ) {
        for id in channels {
            if self.was_reader(by, id) && !self.is_guest(by) {
                self.members.insert((account, id));
            }
        }
    }

    fn accept(&mut self, account: AccountId, token: Option<TokenHash>) {
        if let Some(Invite { by, channels, .. }) =
            token.and_then(|token| self.invites.get(&token)).cloned()
        {
            self.add(by, account, channels);
        }
    }
}
