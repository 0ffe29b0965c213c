//! Compares the results of the queries with the model.

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    AccountId, Command, Content, DELETED_USER, InboxItem, MessageMeta, State, ThreadFilter,
    limits::{ACCESS_TOKEN_LIFETIME_US, PAGE_MAX},
};
use fastrand::Rng;

use super::{Message, Model};
use crate::checks::queries::whole_history;

/// The messages of one reader that are also looked up by id and rendered. A lookup visits every conversation.
const RENDERED_MAX: usize = 16;

impl Model {
    /// Checks every account, and that every valid token belongs to a session that has not ended.
    pub(crate) fn check_accounts(&self, state: &State) {
        for (&id, account) in &self.accounts {
            let view = state.account_named(&account.name).expect("a name stays taken");
            assert_eq!((view.id, view.deleted), (id, account.is_deleted));
            if account.has_password || account.is_deleted {
                assert_eq!(state.password_hash(&account.name).is_none(), account.is_deleted);
            }
            let is_signed_in = || !state.sessions(id, 0).is_empty();
            assert!(!state.is_unclaimed(id) || !is_signed_in(), "account {id} stays unclaimed");
        }
        for (token, opened) in &self.tokens {
            let Some((account, id, view)) = state.session(token, 0) else { continue };
            assert_eq!(*opened, Some((account, id)), "a token opens another session");
            assert!(self.accounts[&account].sessions.contains(&id), "session {id} has ended");
            let is_access = view.expires_us <= state.time_us() + ACCESS_TOKEN_LIFETIME_US;
            assert!(is_access || state.sessions(account, 0).contains(&view), "session {id}");
        }
    }

    /// Checks all that a person reads in their conversations, and how much of it is unread.
    pub(crate) fn check_reader(
        &self,
        state: &State,
        reader: AccountId,
        log: &BTreeMap<u64, Command>,
        rng: &mut Rng,
    ) {
        let page = |before| state.inbox(reader, before, PAGE_MAX).expect("the limit is valid");
        let pages = std::iter::successors(Some(page(None)), |last| last.next.map(Some).map(page));
        let items: Vec<_> = pages.flat_map(|page| page.items).collect();
        let joined = self.conversations.iter().filter(|(_, it)| it.members.contains_key(&reader));
        assert_eq!(
            items.iter().map(|item| item.id).collect::<BTreeSet<_>>(),
            joined.map(|(id, _)| *id).collect(),
            "the conversations of account {reader}"
        );
        assert_eq!(state.unread(reader), items.iter().map(|item| item.unread).sum());
        let (mut all, mut sent) = (Vec::new(), BTreeMap::new());
        for item in &items {
            let history = self.check_conversation(state, reader, item);
            let conversation = &self.conversations[&item.id];
            let own = history.iter().filter(|it| it.seq > conversation.imported_upto);
            sent.extend(own.map(|it| (it.id.0, *it)));
            all.extend(history.into_iter().zip(&conversation.messages));
        }
        for cursor in [0, rng.choice(sent.keys()).copied().unwrap_or_default(), state.applied()] {
            let expected: Vec<_> = sent.range(cursor + 1..).map(|(_, it)| *it).collect();
            assert_eq!(state.backlog(reader, cursor).page(state, usize::MAX), expected, "{cursor}");
        }
        rng.shuffle(&mut all);
        for (meta, message) in all.iter().take(RENDERED_MAX) {
            self.check_message(state, reader, (meta, message), log);
        }
    }

    /// Returns the conversation's history.
    fn check_conversation(
        &self,
        state: &State,
        reader: AccountId,
        item: &InboxItem,
    ) -> Vec<MessageMeta> {
        let (conversation, history) =
            (&self.conversations[&item.id], whole_history(state, reader, item.id));
        let (marker, mut unread) = (conversation.members[&reader], 0);
        assert_eq!(history.len(), conversation.messages.len(), "{item:?}");
        for ((seq, meta), message) in (1..).zip(&history).zip(&conversation.messages) {
            let is_hidden = self.accounts[&reader].hidden.contains(&message.id);
            let body = message.body.filter(|_| !is_hidden);
            assert_eq!(
                (meta.seq, meta.id, meta.author, meta.body),
                (seq, message.id, message.author, body),
                "account {reader} reads {meta:?}"
            );
            unread += u64::from(seq > marker && message.author != reader && body.is_some());
        }
        assert!(history.is_sorted_by(|one, next| one.time_us < next.time_us), "{item:?}");
        assert_eq!((item.read_upto, item.unread), (marker, unread), "{item:?} of {reader}");
        assert_eq!(item.last, history.last().copied());
        if state.is_locked(item.id) {
            assert_eq!((item.unread, item.mentions), (0, 0), "an import notifies: {item:?}");
            let filter = ThreadFilter { before: None, unread_only: false, limit: PAGE_MAX };
            let (threads, _) = state.followed_threads(reader, filter).expect("the limit is valid");
            let mut roots =
                threads.iter().map(|it| it.root).filter(|it| it.conversation == item.id);
            assert!(roots.all(|it| it.seq <= conversation.locked_after), "{item:?} is followed");
        }
        history
    }

    fn check_message(
        &self,
        state: &State,
        reader: AccountId,
        (meta, message): (&MessageMeta, &Message),
        log: &BTreeMap<u64, Command>,
    ) {
        assert_eq!(state.message(reader, meta.id).as_ref(), Ok(meta));
        let body = meta.body.map(|index| &log[&index]);
        let view = state.view(reader, meta, body).expect("the entry is the message's body");
        let Message { edited, reply_to, .. } = *message;
        let text = body.and_then(Command::text);
        let content = text.map(|text| Content { text: text.into(), edited, reply_to });
        assert_eq!(view.content, content, "account {reader} reads {meta:?}");
        let author = &self.accounts[&message.author];
        let name = if author.is_deleted { DELETED_USER } else { &author.name };
        assert_eq!((&*view.author, view.time_us), (name, meta.time_us));
    }
}
