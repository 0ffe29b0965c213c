//! A naive model of sessions, messages, members and read markers, without indexes or cached counts. It follows the
//! outcomes of the commands, and predicts what each person reads.
//!
//! It asks the state for what no outcome names: the members that an invite, an import or an undo adds. It does not
//! follow the memberships of bots.

mod compare;

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    AccountAction, AccountId, Action, Body, Change, CommandResponse, ConversationId, DeviceSignIn,
    Event, FileId, FirstFactor, MessageAction, MessageId, SessionId, SignIn, State, SystemAction,
    Target, TeamAction, TokenHash,
    batch::Part,
    import::{ImportStep, Step},
    scheduled::Destination,
};

use super::Transition;

#[derive(Debug, Default)]
pub(crate) struct Model {
    accounts: BTreeMap<AccountId, Account>,
    /// Every name ever given.
    names: BTreeMap<String, AccountId>,
    /// The session of each token in a command, or `None` if that was rejected.
    tokens: BTreeMap<TokenHash, Option<(AccountId, SessionId)>>,
    conversations: BTreeMap<ConversationId, Conversation>,
    /// Every upload, with its uploader.
    files: Vec<(FileId, AccountId)>,
    /// The entries with the bodies that were edited or deleted during a legal hold, and are not released yet.
    pub(super) kept: BTreeSet<u64>,
    /// The accounts that an owner has last asked to delete with their messages.
    erased: BTreeSet<AccountId>,
    /// The number of conversations in the running import.
    imported: u64,
}

#[derive(Debug, Default)]
struct Account {
    name: String,
    has_password: bool,
    is_deleted: bool,
    /// The sessions that no known command has ended.
    sessions: BTreeSet<SessionId>,
    /// Messages by others that the account has deleted for itself.
    hidden: BTreeSet<MessageId>,
}

#[derive(Debug, Default)]
struct Conversation {
    messages: Vec<Message>,
    /// The read marker of each member.
    members: BTreeMap<AccountId, u64>,
    /// The same at the channel's deletion.
    former_members: BTreeMap<AccountId, u64>,
    /// The `seq` of the last imported message.
    imported_upto: u64,
    /// The `seq` of the last message when an import last locked the conversation.
    locked_after: u64,
}

#[derive(Debug)]
struct Message {
    id: MessageId,
    author: AccountId,
    /// The entry with its text, or `None` if it is deleted for everyone.
    body: Option<u64>,
    edited: bool,
    reply_to: Option<MessageId>,
}

impl Conversation {
    const fn last_seq(&self) -> u64 {
        self.messages.len() as u64
    }

    fn join(&mut self, accounts: impl IntoIterator<Item = AccountId>) {
        let last = self.last_seq();
        for account in accounts {
            self.members.entry(account).or_insert(last);
        }
    }

    fn mark_read_for_all(&mut self) {
        let last = self.last_seq();
        self.members.values_mut().for_each(|marker| *marker = last);
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "no other command may change what it models")]
impl Model {
    /// The entries with the current bodies of the messages in the selected conversations.
    pub(super) fn bodies(
        &self,
        is_selected: impl Fn(ConversationId) -> bool,
    ) -> impl Iterator<Item = u64> {
        let selected = self.conversations.iter().filter(move |(id, _)| is_selected(**id));
        selected.flat_map(|(_, it)| &it.messages).filter_map(|message| message.body)
    }

    pub(super) fn files(&self) -> &[(FileId, AccountId)] {
        &self.files
    }

    /// Follows a command, whatever its outcome.
    pub(crate) fn apply(&mut self, it: Transition<'_>) {
        let (state, body) = (it.after, it.command.body());
        let token = new_token(body);
        if let Some(token) = token {
            self.tokens.entry(token).or_default();
        }
        let Ok(accepted) = it.applied.outcome else { return };
        if !accepted.repeated {
            self.add_account(it);
            self.follow_response(it, accepted.response);
            match body {
                Body::System(SystemAction::CleanUp(_)) if !state.has_legal_hold() => {
                    self.kept = state.kept_texts().filter(|it| self.kept.contains(it)).collect();
                }
                Body::Act { account, session, action } => self.act(*account, *session, action),
                Body::Import(step) | Body::SourcedImport(step, _) => self.import(state, step),
                _ => {}
            }
            self.follow_event(it);
        }
        let Some(token) = token else { return };
        let (account, session) = match (accepted.response, body.account()) {
            (
                CommandResponse::Registered { account, session, .. }
                | CommandResponse::LoggedIn { account, session, .. },
                _,
            )
            | (CommandResponse::TokenOpened { session, .. }, Some(account)) => (account, session),
            (_, Some(account)) if !accepted.repeated => (account, SessionId(state.applied())),
            _ => return,
        };
        self.tokens.insert(token, Some((account, session)));
        if session.0 == state.applied() {
            self.account(account).sessions.insert(session);
        }
    }

    fn add_account(&mut self, it: Transition<'_>) {
        let id = AccountId(it.after.applied());
        let Some(name) = it.after.name(id) else { return };
        let has_password = match it.command.body() {
            Body::Register(register)
            | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Register(register), .. }) => {
                assert_eq!(name, register.name);
                true
            }
            _ => false,
        };
        assert_eq!(self.names.insert(name.clone(), id), None, "{name} is given twice");
        self.accounts.insert(id, Account { name, has_password, ..Account::default() });
    }

    fn follow_response(&mut self, it: Transition<'_>, response: CommandResponse) {
        let (state, body) = (it.after, it.command.body());
        let (by, action) = body.action().map_or((AccountId(0), None), |(by, it)| (by, Some(it)));
        match response {
            CommandResponse::Registered { account, .. }
            | CommandResponse::LoggedIn { account, .. } => {
                if is_reset(body) {
                    self.account(account).sessions.clear();
                }
                self.join_unnamed(state, account);
            }
            CommandResponse::ChannelCreated { conversation }
            | CommandResponse::Joined { conversation } => {
                let users = match action {
                    Some(Action::Team(TeamAction::OpenGroup { users })) => users.as_slice(),
                    _ => &[],
                };
                let members: Vec<_> = users.iter().map(|it| self.names[it]).chain([by]).collect();
                self.conversation(conversation).join(members);
            }
            CommandResponse::Invited { conversation, account } => {
                self.conversation(conversation).join([account]);
            }
            CommandResponse::Left { conversation }
            | CommandResponse::Removed { conversation, .. } => {
                let account = match action {
                    Some(Action::Team(TeamAction::RemoveMember { user, .. })) => self.names[user],
                    _ => by,
                };
                self.conversation(conversation).members.remove(&account);
            }
            CommandResponse::ChannelDeleted { conversation } => {
                let channel = self.conversation(conversation);
                channel.former_members = std::mem::take(&mut channel.members);
            }
            CommandResponse::Sent { conversation, id, .. } => self.send(it, conversation, id),
            CommandResponse::Marked { conversation, upto } => {
                self.conversation(conversation).members.insert(by, upto);
            }
            CommandResponse::Edited { conversation, id, .. } => {
                let message = self.message(conversation, id);
                assert_eq!(message.author, by, "only the author edits");
                assert!(message.body.is_some(), "a deleted message is edited");
                message.edited = true;
                self.replace_body(state, (conversation, id), Some(state.applied()));
            }
            CommandResponse::Deleted { conversation, id, only_for_me, .. } => {
                let message = self.message(conversation, id);
                let is_hidden =
                    message.author != by && matches!(action, Some(Action::Delete { .. }));
                assert_eq!(only_for_me, is_hidden && message.body.is_some());
                if is_hidden {
                    self.account(by).hidden.insert(id);
                } else {
                    self.replace_body(state, (conversation, id), None);
                }
            }
            CommandResponse::FileBegun { file } => {
                let links = state.queued_links().find(|it| it.image == Some(file));
                self.files.push((file, links.map_or(by, |it| it.author)));
            }
            CommandResponse::AccountDeleted { account } => {
                let is_own = matches!(action, Some(Action::DeleteAccount { .. }));
                assert!(if is_own { account == by } else { state.is_bot(account) });
                let erases =
                    matches!(action, Some(Action::DeleteAccount { erase_messages: true, .. }));
                self.delete_account(account, erases);
            }
            _ => {}
        }
    }

    fn replace_body(&mut self, state: &State, at: (ConversationId, MessageId), body: Option<u64>) {
        let old = std::mem::replace(&mut self.message(at.0, at.1).body, body);
        self.kept.extend(old.filter(|_| state.has_legal_hold()));
    }

    /// Follows the changes that only an event names.
    fn follow_event(&mut self, it: Transition<'_>) {
        let action = it.command.body().action().map(|(_, action)| action);
        match (it.applied.event, action) {
            (Some(Event::InviteAccepted { account, .. }), _) => {
                self.join_unnamed(it.after, account);
            }
            (Some(Event::Expired { conversation, upto, .. }), _) => {
                let messages = (1..=upto).zip(&mut self.conversation(conversation).messages);
                messages.for_each(|(_, message)| message.body = None);
            }
            (
                Some(Event::Member { conversation, account, change: Change::Left, .. }),
                Some(Action::Team(TeamAction::RemoveFromHiddenChannel { .. })),
            ) => {
                self.conversation(conversation).members.remove(&account);
            }
            (
                Some(Event::Channel { conversation, .. }),
                Some(Action::Team(TeamAction::Undo { .. })),
            ) => {
                let channel = self.conversation(conversation);
                let former = std::mem::take(&mut channel.former_members).into_iter();
                channel
                    .members
                    .extend(former.filter(|(id, _)| it.after.is_member(*id, conversation)));
                self.join_unnamed(it.after, it.command.body().account().unwrap_or_default());
            }
            // A sign-in that changes an older account has taken its identity.
            (Some(Event::AccountChanged { account, .. }), None)
                if matches!(it.command.body(), Body::VerifiedSignIn(_)) =>
            {
                self.account(account).sessions.clear();
            }
            (Some(Event::AccountDeleted { account, .. }), _)
                if !self.account(account).is_deleted =>
            {
                assert!(
                    it.before.account(account).is_some_and(|it| it.suspended),
                    "an active account is deleted"
                );
                self.delete_account(account, self.erased.contains(&account));
            }
            (Some(Event::ImportEnded { .. }), _) => self.imported = 0,
            _ => {}
        }
    }

    /// Follows the actions whose response names nothing.
    fn act(&mut self, by: AccountId, session: SessionId, action: &Action) {
        match action {
            Action::Logout { session } => {
                self.account(by).sessions.remove(session);
            }
            Action::SetPassword { .. } => self.account(by).sessions.retain(|it| *it == session),
            Action::Team(
                TeamAction::Suspend { user, suspended: true } | TeamAction::Offboard { user, .. },
            ) => {
                self.account(self.names[user]).sessions.clear();
            }
            Action::Team(TeamAction::DeleteUser { user, erase_messages }) => {
                self.erased.remove(&self.names[user]);
                self.erased.extend(erase_messages.then_some(self.names[user]));
            }
            Action::Team(TeamAction::RenameUser { user, name }) => {
                let id = self.names[user];
                assert_eq!(
                    *self.names.entry(name.clone()).or_insert(id),
                    id,
                    "{name} is given twice"
                );
                self.account(id).name.clone_from(name);
            }
            Action::Message(MessageAction::MarkAll) => {
                for conversation in self.conversations.values_mut() {
                    let last = conversation.last_seq();
                    conversation.members.entry(by).and_modify(|marker| *marker = last);
                }
            }
            Action::Batch(parts) => {
                for part in parts {
                    if let Part::Team(action) = part {
                        self.act(by, session, &Action::Team(action.clone()));
                    }
                }
            }
            _ => {}
        }
    }

    fn send(&mut self, it: Transition<'_>, conversation: ConversationId, id: MessageId) {
        let (author, reply_to, recipient) = match it.command.body() {
            Body::Due(due) | Body::RepeatedDue(due, _) => {
                let item = it.before.scheduled_item(due.account, due.id).expect("it was due");
                let user = if let Some(Destination::User(id)) = item.to { Some(id) } else { None };
                (due.account, item.message, user)
            }
            Body::Act { account, action, .. } => {
                let reply_to = match action {
                    Action::Send { reply_to, .. } => *reply_to,
                    _ => action.posting().and_then(|it| it.reply_to),
                };
                let user = match action.target() {
                    Some(Target::User(name)) => Some(self.names[name]),
                    _ => None,
                };
                (*account, reply_to, user)
            }
            _ => panic!("a message is sent by {}", it.describe()),
        };
        assert!(!it.before.is_locked(conversation), "a message interrupts an import");
        // The first message of a direct conversation creates it.
        if conversation.0 == id.0 {
            let recipient = recipient.expect("no message creates a channel");
            assert!(!self.account(recipient).is_deleted, "the recipient is deleted");
            self.conversation(conversation).join([author, recipient]);
        }
        let message = Message { id, author, body: Some(id.0), edited: false, reply_to };
        self.conversation(conversation).messages.push(message);
    }

    fn import(&mut self, state: &State, ImportStep { account, step, .. }: &ImportStep) {
        let index = state.applied();
        match step {
            Step::Conversation(new) => {
                new.members.iter().for_each(|member| self.join_unnamed(state, *member));
                let created = ConversationId(index);
                self.conversation(created).join(state.member_ids(created));
                let newest = state.imported_conversations(*account, self.imported, 1);
                let (id, _) = newest.expect("the import runs").pop().expect("the step is listed");
                self.imported += 1;
                if state.is_locked(id) {
                    let conversation = self.conversation(id);
                    conversation.locked_after = conversation.last_seq();
                    conversation.mark_read_for_all();
                }
            }
            Step::Members { accounts, .. } => {
                accounts.iter().for_each(|member| self.join_unnamed(state, *member));
            }
            Step::Message(new) => {
                // The step is skipped if the conversation is gone. A continued import finds the parent by its time.
                let stored = state.message_at(AccountId(0), new.conversation, new.seq);
                let Some(stored) = stored.filter(|it| it.id.0 == index) else { return };
                let conversation = self.conversation(new.conversation);
                conversation.messages.push(Message {
                    id: stored.id,
                    author: new.author,
                    body: (!new.text.is_empty() || !new.files.is_empty()).then_some(index),
                    edited: new.edited,
                    reply_to: stored.reply_to,
                });
                conversation.imported_upto = conversation.last_seq();
                conversation.mark_read_for_all();
            }
            _ => {}
        }
    }

    fn delete_account(&mut self, id: AccountId, erases_messages: bool) {
        let account = self.account(id);
        account.is_deleted = true;
        account.sessions.clear();
        for conversation in self.conversations.values_mut() {
            conversation.members.remove(&id);
            let own = conversation.messages.iter_mut().filter(|it| it.author == id);
            own.take_while(|_| erases_messages).for_each(|message| message.body = None);
        }
    }

    /// Adds the account to the conversations that it has joined with the last entry.
    fn join_unnamed(&mut self, state: &State, account: AccountId) {
        for join in state.invite_joins(account, state.applied()) {
            let Event::Member { conversation, .. } = join else { panic!("{join:?} is no join") };
            self.conversation(conversation).join([account]);
        }
    }

    fn account(&mut self, id: AccountId) -> &mut Account {
        self.accounts.get_mut(&id).expect("the account exists")
    }

    fn conversation(&mut self, id: ConversationId) -> &mut Conversation {
        self.conversations.entry(id).or_default()
    }

    fn message(&mut self, conversation: ConversationId, id: MessageId) -> &mut Message {
        let mut newest_first = self.conversation(conversation).messages.iter_mut().rev();
        newest_first.find(|it| it.id == id).expect("the message exists")
    }
}

/// The token with which the command opens a session, or that it adds to one.
#[expect(clippy::wildcard_enum_match_arm, reason = "no other command has such a token")]
fn new_token(body: &Body) -> Option<TokenHash> {
    Some(match body {
        Body::Register(it)
        | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Register(it), .. }) => it.token_hash,
        Body::Login(it) | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Login(it), .. }) => {
            it.token_hash
        }
        Body::Reset(it) | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Reset(it), .. }) => {
            it.token_hash
        }
        Body::VerifiedSignIn(it) => match &it.first {
            FirstFactor::Login(it) => it.token_hash,
            FirstFactor::Reset(it) => it.token_hash,
            FirstFactor::Sso(it) | FirstFactor::RecheckedSso(it, _) => it.token_hash,
        },
        Body::Act { action: Action::OpenToken { token_hash }, .. } => *token_hash,
        Body::Act { action: Action::Account(AccountAction::ApproveSession(it)), .. } => {
            it.token_hash
        }
        _ => return None,
    })
}

const fn is_reset(body: &Body) -> bool {
    matches!(
        body,
        Body::Reset(_) | Body::DeviceSignIn(DeviceSignIn { sign_in: SignIn::Reset(_), .. })
    ) || matches!(body, Body::VerifiedSignIn(it) if matches!(it.first, FirstFactor::Reset(_)))
}
