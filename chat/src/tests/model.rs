//! A naive reference model of the chat, with linear searches, stored bodies and no cached counts. It is given each
//! command's outcome, and predicts what every account can read.

use std::{
    collections::{BTreeMap, BTreeSet},
    string::String,
    vec::Vec,
};

use crate::{
    Accepted, AccountId, Action, Body, Command, CommandResponse, Content, ConversationId,
    DELETED_USER, Event, FileAction, InboxItem, MessageAction, MessageId, MessageMeta, Outcome,
    Posting, SessionId, SignIn, State, Target, TeamAction, TokenHash, Window,
    limits::{ACCESS_TOKEN_LIFETIME_US, PAGE_MAX},
};

#[derive(Debug, Default)]
pub(super) struct Model {
    /// Every name ever given, and whether its account is deleted.
    accounts: BTreeMap<AccountId, (String, bool)>,
    sessions: BTreeSet<(AccountId, SessionId)>,
    /// The session of each token.
    tokens: BTreeMap<TokenHash, (AccountId, SessionId)>,
    messages: Vec<Message>,
    /// The read marker of each member.
    members: BTreeMap<(ConversationId, AccountId), u64>,
    /// Messages by others that an account has deleted for itself.
    hidden: BTreeSet<(AccountId, MessageId)>,
    bodies: BTreeMap<u64, Command>,
}

#[derive(Debug)]
struct Message {
    id: MessageId,
    conversation: ConversationId,
    author: AccountId,
    /// None when it is deleted for everyone.
    text: Option<String>,
    edited: bool,
    reply_to: Option<MessageId>,
}

impl Model {
    /// Records the outcome of the entry at `index`.
    pub(super) fn learn(&mut self, index: u64, command: &Command, outcome: Outcome) {
        self.bodies.insert(index, command.clone());
        let Ok(Accepted { response, repeated }) = outcome else { return };
        match command.body() {
            Body::Register(register) => {
                self.learn_sign_in(&SignIn::Register(register.clone()), response, repeated);
            }
            Body::Login(login) => {
                self.learn_sign_in(&SignIn::Login(login.clone()), response, repeated);
            }
            Body::Reset(reset) => {
                self.learn_sign_in(&SignIn::Reset(reset.clone()), response, repeated);
            }
            Body::DeviceSignIn(it) => self.learn_sign_in(&it.sign_in, response, repeated),
            Body::Tick(_) | Body::FileTick(_) => panic!("the model does not support retention"),
            Body::VerifiedSignIn(_) => panic!("the model does not support second factors"),
            Body::Import(_) | Body::SourcedImport(..) => {
                panic!("imports have their own property tests")
            }
            Body::FileChunk(_) | Body::Due(_) | Body::System(_) => {}
            Body::Act { account, session, action } => {
                if let (
                    Action::OpenToken { token_hash },
                    CommandResponse::TokenOpened { session, .. },
                ) = (action, response)
                {
                    self.tokens.insert(*token_hash, (*account, session));
                }
                if let (Action::Team(action), false) = (action, repeated) {
                    self.learn_team(*account, action, response);
                } else if !repeated {
                    self.learn_act(*account, *session, action, response);
                }
            }
        }
    }

    fn learn_sign_in(&mut self, sign_in: &SignIn, response: CommandResponse, repeated: bool) {
        let (CommandResponse::Registered { account, session, .. }
        | CommandResponse::LoggedIn { account, session, .. }) = response
        else {
            panic!("{response:?}")
        };
        let token_hash = match sign_in {
            SignIn::Register(register) => {
                if !repeated {
                    let is_new = self.accounts.values().all(|(name, _)| *name != register.name);
                    assert!(is_new, "{} is given once", register.name);
                    self.accounts.insert(account, (register.name.clone(), false));
                }
                register.token_hash
            }
            SignIn::Login(login) => login.token_hash,
            SignIn::Reset(reset) => {
                self.sessions.retain(|(actor, _)| repeated || *actor != account);
                reset.token_hash
            }
        };
        self.tokens.insert(token_hash, (account, session));
        if !repeated {
            self.sessions.insert((account, session));
        }
    }

    fn learn_act(
        &mut self,
        account: AccountId,
        session: SessionId,
        action: &Action,
        response: CommandResponse,
    ) {
        match response {
            CommandResponse::LoggedOut { session } => {
                self.sessions.remove(&(account, session));
            }
            CommandResponse::ChannelCreated { conversation }
            | CommandResponse::Joined { conversation } => {
                self.join(conversation, account);
            }
            CommandResponse::Invited { conversation, account } => self.join(conversation, account),
            CommandResponse::Left { conversation } => {
                self.members.remove(&(conversation, account));
            }
            CommandResponse::Sent { conversation, id, .. } => {
                self.send(account, conversation, id, action);
            }
            CommandResponse::Marked { conversation, upto } => {
                self.members.insert((conversation, account), upto);
            }
            CommandResponse::Edited { id, .. } => {
                let Action::Edit { text, .. } = action else { panic!("{action:?}") };
                let message = self.message(id);
                assert_eq!(message.author, account, "only the author edits");
                assert!(message.text.is_some(), "what is deleted is not edited");
                (message.text, message.edited) = (Some(text.clone()), true);
            }
            CommandResponse::Deleted { id, only_for_me, .. } => {
                let message = self.message(id);
                if message.author == account {
                    assert!(!only_for_me);
                    message.text = None;
                } else {
                    assert_eq!(only_for_me, message.text.is_some());
                    self.hidden.insert((account, id));
                }
            }
            CommandResponse::SettingChanged
                if *action == Action::Message(MessageAction::MarkAll) =>
            {
                let own = self.members.keys().filter(|(_, member)| *member == account);
                for key in own.copied().collect::<Vec<_>>() {
                    self.members.insert(key, u64::try_from(self.of(key.0).count()).unwrap());
                }
            }
            CommandResponse::PasswordSet => {
                self.sessions.retain(|&(actor, kept)| actor != account || kept == session);
            }
            CommandResponse::AccountDeleted { account: deleted } => {
                assert_eq!(deleted, account);
                self.delete_account(account, action);
            }
            CommandResponse::Registered { .. }
            | CommandResponse::LoggedIn { .. }
            | CommandResponse::SettingChanged
            | CommandResponse::SessionKept { .. }
            | CommandResponse::InviteMade { .. }
            | CommandResponse::ResetOpened { .. }
            | CommandResponse::Changed { .. }
            | CommandResponse::FileBegun { .. }
            | CommandResponse::ChunkAdded { .. }
            | CommandResponse::ChannelDeleted { .. }
            | CommandResponse::TokenCreated { .. }
            | CommandResponse::Subscribed { .. }
            | CommandResponse::ImportBegun { .. }
            | CommandResponse::Scheduled { .. }
            | CommandResponse::StepApplied { .. }
            | CommandResponse::ClaimLinksIssued { .. }
            | CommandResponse::TokenOpened { .. } => {}
        }
    }

    fn learn_team(&mut self, by: AccountId, action: &TeamAction, response: CommandResponse) {
        let named = |name: &String| {
            let found = self.accounts.iter().find(|(_, (known, _))| name == known);
            *found.unwrap().0
        };
        match (action, response) {
            (TeamAction::Suspend { user, suspended: true }, _) => {
                let out = named(user);
                self.sessions.retain(|(actor, _)| *actor != out);
            }
            (TeamAction::RemoveMember { user, .. }, CommandResponse::Left { conversation }) => {
                let out = named(user);
                self.members.remove(&(conversation, out));
            }
            (TeamAction::RemoveMessage { .. }, CommandResponse::Deleted { id, .. }) => {
                self.message(id).text = None;
            }
            (TeamAction::OpenGroup { users }, CommandResponse::ChannelCreated { conversation }) => {
                for member in users.iter().map(named).chain([by]).collect::<Vec<_>>() {
                    self.join(conversation, member);
                }
            }
            (
                TeamAction::DeleteChannel { .. },
                CommandResponse::ChannelDeleted { conversation },
            ) => {
                self.members.retain(|(id, _), _| *id != conversation);
                self.messages.retain(|message| message.conversation != conversation);
            }
            _ => {}
        }
    }

    /// Records the channels that an invite has added an account to, as its outcome does not name them.
    pub(super) fn learn_invite_joins(&mut self, state: &State, event: Option<Event>) {
        let Some(Event::InviteAccepted { index, account }) = event else { return };
        for join in state.invite_joins(account, index) {
            let Event::Member { conversation, .. } = join else { panic!("{join:?}") };
            self.join(conversation, account);
        }
    }

    fn join(&mut self, conversation: ConversationId, account: AccountId) {
        let last = u64::try_from(self.of(conversation).count()).unwrap();
        self.members.entry((conversation, account)).or_insert(last);
    }

    fn send(
        &mut self,
        author: AccountId,
        conversation: ConversationId,
        id: MessageId,
        action: &Action,
    ) {
        let (Action::Send { to, text, reply_to, .. }
        | Action::Message(
            MessageAction::Post(Posting { to, text, reply_to, .. })
            | MessageAction::PostInThread { posting: Posting { to, text, reply_to, .. }, .. },
        )
        | Action::File(FileAction::Post {
            posting: Posting { to, text, reply_to, .. }, ..
        })) = action
        else {
            panic!("{action:?}")
        };
        if conversation.0 == id.0 {
            // The first message of a direct conversation makes it.
            let Target::User(name) = to else { panic!("{to}") };
            let other = self.accounts.iter().find(|(_, (known, _))| name == known);
            let other = *other.unwrap().0;
            assert!(!self.accounts[&other].1, "the recipient is not deleted");
            self.members.insert((conversation, author), 0);
            self.members.insert((conversation, other), 0);
        }
        self.messages.push(Message {
            id,
            conversation,
            author,
            text: Some(text.clone()),
            edited: false,
            reply_to: *reply_to,
        });
    }

    fn delete_account(&mut self, account: AccountId, action: &Action) {
        let Action::DeleteAccount { erase_messages, .. } = action else { panic!("{action:?}") };
        self.accounts.get_mut(&account).unwrap().1 = true;
        self.sessions.retain(|(actor, _)| *actor != account);
        self.members.retain(|(_, actor), _| *actor != account);
        for message in self.messages.iter_mut().filter(|message| message.author == account) {
            message.text = message.text.take().filter(|_| !erase_messages);
        }
    }

    fn message(&mut self, id: MessageId) -> &mut Message {
        self.messages.iter_mut().find(|message| message.id == id).unwrap()
    }

    fn of(&self, conversation: ConversationId) -> impl Iterator<Item = &Message> {
        self.messages.iter().filter(move |message| message.conversation == conversation)
    }

    /// Checks that the state agrees with the model.
    pub(super) fn check(&self, state: &State) {
        for (&account, (name, deleted)) in &self.accounts {
            let view = state.account_named(name).unwrap();
            assert_eq!((view.id, view.deleted), (account, *deleted));
            assert_eq!(state.password_hash(name).is_none(), *deleted);
            self.check_reader(state, account);
        }
        self.check_tokens(state);
    }

    /// Checks that every valid token belongs to an active session.
    fn check_tokens(&self, state: &State) {
        for token in (0..32_u8).map(|byte| [byte; 32]) {
            if let Some((account, id, view)) = state.session(&token, 0) {
                assert_eq!(self.tokens.get(&token), Some(&(account, id)));
                assert!(self.sessions.contains(&(account, id)), "{account} {id} has ended");
                assert!(!self.accounts[&account].1, "{account} is deleted");
                let is_access = view.expires_us <= state.time_us() + ACCESS_TOKEN_LIFETIME_US;
                assert!(is_access || state.sessions(account, 0).contains(&view));
            }
        }
    }

    /// All that one account can read, and how much of it is unread.
    fn check_reader(&self, state: &State, reader: AccountId) {
        let items = state.inbox(reader, None, PAGE_MAX).unwrap().items;
        let mine = self.members.keys().filter(|(_, member)| *member == reader);
        assert!(mine.map(|(id, _)| *id).eq(sorted(items.iter().map(|item| item.id))));
        let mut visible = BTreeMap::new();
        for item in &items {
            let posts = read_all(state, reader, item);
            assert_eq!(posts.len(), self.of(item.id).count(), "all of them, deleted or not");
            let mark = self.members[&(item.id, reader)];
            let mut unread = 0;
            for ((seq, post), message) in (1..).zip(&posts).zip(self.of(item.id)) {
                assert_eq!((post.seq, post.id), (seq, message.id), "seq has no gaps");
                let content = self.content(reader, message);
                self.check_message(state, reader, post, message);
                let counts = seq > mark && message.author != reader && content.is_some();
                unread += u64::from(counts);
                visible.insert(post.id, *post);
            }
            assert!(posts.is_sorted_by(|one, next| one.time_us < next.time_us));
            assert_eq!((item.read_upto, item.unread), (mark, unread), "{item:?} of {reader}");
            assert_eq!(item.last, posts.last().copied());
        }
        let in_all = items.iter().map(|item| item.unread).sum();
        assert_eq!(state.unread(reader), in_all);
        for cursor in [0, state.applied() / 2, state.applied()] {
            let missed = state.messages_after(reader, cursor, usize::MAX);
            let expected = visible.range(MessageId(cursor + 1)..).map(|(_, post)| *post);
            assert!(missed.iter().copied().eq(expected), "after {cursor}");
        }
    }

    /// The content that `reader` should see.
    fn content(&self, reader: AccountId, message: &Message) -> Option<Content> {
        if self.hidden.contains(&(reader, message.id)) {
            return None;
        }
        Some(Content {
            text: message.text.clone()?,
            edited: message.edited,
            reply_to: message.reply_to,
        })
    }

    fn check_message(
        &self,
        state: &State,
        reader: AccountId,
        post: &MessageMeta,
        message: &Message,
    ) {
        let expected = self.content(reader, message);
        assert_eq!(state.message(reader, post.id).as_ref(), Ok(post));
        let body = post.body.map(|index| &self.bodies[&index]);
        let view = state.view(reader, post, body).unwrap();
        assert_eq!(view.content, expected, "{post:?} for {reader}");
        let (name, deleted) = &self.accounts[&message.author];
        let name = if *deleted { DELETED_USER } else { name };
        assert_eq!((&*view.author, view.time_us), (name, post.time_us), "deleted or not");
    }
}

/// All messages of a conversation, page by page.
fn read_all(state: &State, reader: AccountId, item: &InboxItem) -> Vec<MessageMeta> {
    let mut messages = Vec::new();
    loop {
        let after = messages.last().map_or(0, |post: &MessageMeta| post.seq);
        let page = state.history(reader, item.id, Window::After(after), PAGE_MAX).unwrap();
        messages.extend(page.items);
        if !page.more_after {
            return messages;
        }
    }
}

fn sorted<T: Ord>(items: impl Iterator<Item = T>) -> Vec<T> {
    let mut items: Vec<_> = items.collect();
    items.sort_unstable();
    items
}
