//! A model of who may read each private conversation. It follows the accepted commands, and asks the state only to
//! turn names into ids.

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    AccountId, Action, Body, BotAction, CommandResponse, ConversationId, DeviceSignIn, FirstFactor,
    SignIn, State, Target, TeamAction, TokenHash,
    import::{ConversationKind, ImportStep, NewConversation, Origin, SourceId, Step},
    scheduled::Destination,
};

#[derive(Debug, Default)]
pub(crate) struct Readers {
    public: BTreeSet<ConversationId>,
    members: BTreeSet<(AccountId, ConversationId)>,
    /// The deleted channels, by the index of the deletion. Their readers stay above, for a restore.
    deleted: BTreeMap<u64, ConversationId>,
    /// The creator and the channels of each invite.
    invites: BTreeMap<TokenHash, (AccountId, Vec<ConversationId>)>,
    /// The conversation that continues each imported one.
    sources: BTreeMap<SourceId, ConversationId>,
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no other command may grant access")]
impl Readers {
    pub(crate) fn may_read(&self, account: AccountId, id: ConversationId) -> bool {
        self.was_reader(account, id) && !self.deleted.values().any(|deleted| *deleted == id)
    }

    /// Whether the account may read the conversation, or could when it was deleted.
    pub(crate) fn was_reader(&self, account: AccountId, id: ConversationId) -> bool {
        self.public.contains(&id) || self.members.contains(&(account, id))
    }

    /// Follows the command that `state` has just accepted.
    pub(crate) fn apply(&mut self, state: &State, body: &Body, response: CommandResponse) {
        let new_account = AccountId(state.applied());
        match body {
            Body::Act { account, action, .. } => self.act(state, *account, action, response),
            Body::Register(register)
            | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Register(register), .. }) => {
                self.accept(new_account, register.invite);
            }
            Body::Due(due) if let Some(Destination::User(user)) = due.to => {
                self.create(state, false, [due.account, user]);
            }
            Body::VerifiedSignIn(sign_in) => {
                if let FirstFactor::Sso(login) = &sign_in.first {
                    self.accept(new_account, login.link);
                }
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
    }

    fn act(&mut self, state: &State, by: AccountId, action: &Action, response: CommandResponse) {
        let id_of = |name: &String| state.undeleted_account(name).unwrap_or_default();
        let channel_of = |name: &String| state.resolve(by, &Target::channel(name)).ok().flatten();
        if let Some(Target::User(name)) = action.target() {
            self.create(state, false, [by, id_of(name)]);
        }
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
            (Action::Team(TeamAction::MakeInvite { token_hash, channels, .. }), _) => {
                let channels = channels.iter().filter_map(channel_of).collect();
                self.invites.insert(*token_hash, (by, channels));
            }
            (Action::Team(TeamAction::AcceptInvite { token_hash }), _) => {
                self.accept(by, Some(*token_hash));
            }
            (Action::Leave { .. }, CommandResponse::Left { conversation }) => {
                self.members.remove(&(by, conversation));
            }
            (
                Action::Team(TeamAction::RemoveMember { user, .. }),
                CommandResponse::Left { conversation },
            ) => {
                self.members.remove(&(id_of(user), conversation));
            }
            (_, CommandResponse::ChannelDeleted { conversation }) => {
                self.deleted.insert(state.applied(), conversation);
            }
            (Action::Team(TeamAction::Undo { id, .. }), _) => {
                self.deleted.remove(id);
            }
            (_, CommandResponse::AccountDeleted { account }) => {
                self.members.retain(|(member, _)| *member != account);
            }
            _ => {}
        }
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
            if self.members.contains(&(by, id)) {
                self.members.insert((account, id));
            }
        }
    }

    fn accept(&mut self, account: AccountId, token: Option<TokenHash>) {
        if let Some((by, channels)) = token.and_then(|token| self.invites.get(&token)).cloned() {
            self.add(by, account, channels);
        }
    }
}
