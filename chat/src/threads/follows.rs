//! Followed threads. A follower has a read marker for each, independent of the conversation's.
//!
//! Invariants:
//! - An account follows threads only in conversations that it is a member of, and at most [`FOLLOWS_MAX`].
//! - A thread's marker moves back only when its follower marks a reply as unread, and never before the root.
//! - A reply changes the state only of the accounts that it makes follow, however many followers the thread has.

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    checkpoint::section::{Section, all, batched, item},
    command::Target,
    conversations::Kind,
    id::{AccountId, ConversationId, MessageId},
    limits,
    limits::{LEVEL_19, shrinkable},
    messages::history::MessageMeta,
    outcome::{CommandResponse, Event},
    rejection::Rejection,
    state::State,
};

/// Followed threads per account. Beyond this, the least recently active one is unfollowed.
pub const FOLLOWS_MAX: usize = shrinkable(1_000);

/// A thread's conversation and the `seq` of its root.
pub(crate) type ThreadKey = (ConversationId, u64);

/// One account's state in a thread that it follows.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Follow {
    /// The read marker: the highest `seq` read.
    pub(crate) read_upto: u64,
    /// The index of the entry that began the follow. It counts as activity, so that an old thread that was just
    /// followed is not the next to be dropped.
    since: u64,
}

/// A thread, as one member sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ThreadStatus {
    /// The id of the root.
    pub id: MessageId,
    /// `#channel` or `@other`.
    pub conversation: String,
    /// The `seq` of the root.
    pub seq: u64,
    /// Whether the member follows the thread. Otherwise the counts and the marker are 0.
    pub following: bool,
    /// Readable replies by others after the read marker.
    pub unread: u64,
    /// The unread replies that are thread-only and mention the member by name.
    pub mentions: u64,
    /// The thread's read marker.
    pub read_upto: u64,
    /// The `seq` of the last undeleted reply, or else of the root.
    pub last_seq: u64,
}

/// An item of the list of followed threads.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FollowedThread {
    /// The counts and the read marker.
    pub status: ThreadStatus,
    /// The root, deleted or not.
    pub root: MessageMeta,
    /// The last undeleted reply.
    pub last: Option<MessageMeta>,
}

/// A page of the list of followed threads.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ThreadFilter {
    /// Only threads whose last message has a lower id.
    pub before: Option<MessageId>,
    /// Only threads with unread replies.
    pub unread_only: bool,
    /// The maximum number of threads.
    pub limit: usize,
}

impl State {
    /// Updates the follows for a reply that is about to be added to its thread. `named` are the ordinals that it
    /// mentions by name.
    pub(crate) fn follow_on_reply(
        &mut self,
        author: AccountId,
        thread: ThreadKey,
        seq: u64,
        named: &[u32],
    ) {
        let (id, root) = thread;
        let conversation = self.conversation_known(id);
        let annotations = &conversation.annotations;
        let mut ordinals = named.to_vec();
        let mut followers = Vec::new();
        let read_upto = annotations.threads.last_seq(root);
        // An import makes nobody follow, so the participants of an imported thread begin with its first new reply.
        let is_imported = conversation.is_imported(read_upto);
        if is_imported {
            ordinals.extend(annotations.threads.replies(root).map(|(_, ordinal)| ordinal));
        }
        if is_imported || !annotations.threads.exists(root) {
            let root_post = conversation.posts.get(root).filter(|post| post.text.is_some());
            ordinals.extend(root_post.map(|post| post.author));
            ordinals.extend(annotations.mentions.of(root).filter(|_| root_post.is_some()));
            if conversation.is_group() || matches!(conversation.kind, Kind::Direct(..)) {
                followers.extend(conversation.members.keys().copied());
            }
        }
        followers.extend(ordinals.into_iter().filter_map(|ordinal| self.accounts.author(ordinal)));
        followers.retain(|account| conversation.members.contains_key(account));
        for account in followers.into_iter().chain([author]) {
            self.begin_follow(account, thread, read_upto);
        }
        // A reply may be scheduled, or written further up, so its author need not have seen the latest ones.
        let follow = self.account_known(author).follows.get(&thread);
        if self.level < LEVEL_19 || follow.is_some_and(|it| it.read_upto >= read_upto) {
            self.advance_thread_marker(author, thread, seq);
        }
    }

    /// Follows or unfollows the thread of `message`. Idempotent.
    pub(crate) fn follow(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        following: bool,
    ) -> ExecResult {
        let thread = self.find_thread(account, message)?;
        let is_changed = if following {
            self.check_followable(thread)?;
            self.begin_follow(account, thread, self.thread_last_seq(thread))
        } else {
            self.account_known_mut(account).follows.remove(&thread).is_some()
        };
        Ok(thread_changed(entry, account, thread, is_changed))
    }

    /// Advances the marker of the thread of `message`, if the account follows it.
    pub(crate) fn mark_thread(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
        upto: u64,
    ) -> ExecResult {
        let thread = self.find_thread(account, message)?;
        let upto = upto.min(self.thread_last_seq(thread));
        let is_changed = self.advance_thread_marker(account, thread, upto);
        Ok(thread_changed(entry, account, thread, is_changed))
    }

    /// Follows the thread of `message`, and moves its marker back to before that message.
    pub(crate) fn mark_thread_unread(
        &mut self,
        entry: Entry,
        account: AccountId,
        message: MessageId,
    ) -> ExecResult {
        let (_, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        let thread = self.find_thread(account, message)?;
        self.check_followable(thread)?;
        let upto = (post.seq - 1).max(thread.1);
        let mut is_changed = self.begin_follow(account, thread, upto);
        let follow = self.account_known_mut(account).follows.get_mut(&thread);
        if let Some(follow) = follow.filter(|follow| follow.read_upto > upto) {
            follow.read_upto = upto;
            is_changed = true;
        }
        Ok(thread_changed(entry, account, thread, is_changed))
    }

    fn check_followable(&self, thread: ThreadKey) -> Result<(), Rejection> {
        // Replies that are imported later would count as unread.
        self.conversation_known(thread.0).check_unlocked()?;
        if self.is_thread_empty(thread) { Err(Rejection::MessageDeleted) } else { Ok(()) }
    }

    /// Marks all followed threads as read. Returns whether a marker moved.
    pub(crate) fn mark_all_threads(&mut self, account: AccountId) -> bool {
        let threads: Vec<_> = self.account_known(account).follows.keys().copied().collect();
        let mut is_changed = false;
        for thread in threads {
            is_changed |= self.advance_thread_marker(account, thread, self.thread_last_seq(thread));
        }
        is_changed
    }

    /// Unfollows all threads of a conversation that the account is no longer in.
    pub(crate) fn drop_follows_in(&mut self, account: AccountId, id: ConversationId) {
        let follows = self.account_known(account).follows.after(Bound::Included(&(id, 0)));
        let here = follows.map(|(thread, _)| *thread).take_while(|thread| thread.0 == id);
        for thread in here.collect::<Vec<_>>() {
            self.account_known_mut(account).follows.remove(&thread);
        }
    }

    /// Validates a follow from a checkpoint. The conversation must exist.
    pub(crate) fn is_valid_follow(&self, (id, root): ThreadKey, follow: Follow) -> bool {
        let Some(conversation) = self.conversations.get(&id) else { return false };
        (1..=follow.read_upto).contains(&root)
            && follow.read_upto <= conversation.posts.last_seq()
            && conversation.annotations.threads.root_of(root).is_none()
            && follow.since <= self.applied()
    }

    /// Returns false if the account already follows the thread.
    fn begin_follow(&mut self, account: AccountId, thread: ThreadKey, read_upto: u64) -> bool {
        let follows = &self.account_known(account).follows;
        if follows.contains_key(&thread) {
            return false;
        }
        if follows.len() >= FOLLOWS_MAX
            && let Some(dropped) = self.least_active_follow(account)
        {
            self.account_known_mut(account).follows.remove(&dropped);
        }
        let follow = Follow { read_upto, since: self.applied() };
        self.account_known_mut(account).follows.insert(thread, follow);
        true
    }

    fn least_active_follow(&self, account: AccountId) -> Option<ThreadKey> {
        let (mut least, mut lowest) = (None, u64::MAX);
        for (&thread, follow) in self.account_known(account).follows.iter() {
            // Most threads are ruled out without a lookup, because the activity is at least `since`.
            if follow.since < lowest {
                let activity = follow.since.max(self.thread_last_id(thread).0);
                if activity < lowest {
                    (least, lowest) = (Some(thread), activity);
                }
            }
        }
        least
    }

    /// Returns whether the marker moved.
    fn advance_thread_marker(&mut self, account: AccountId, thread: ThreadKey, upto: u64) -> bool {
        let follow = self.account_known_mut(account).follows.get_mut(&thread);
        let Some(follow) = follow.filter(|follow| follow.read_upto < upto) else { return false };
        follow.read_upto = upto;
        true
    }

    /// The thread that `message` is in or would start, in a conversation that the account is a member of.
    fn find_thread(&self, account: AccountId, message: MessageId) -> Result<ThreadKey, Rejection> {
        let (id, post) = self.find(account, message).ok_or(Rejection::NoSuchMessage)?;
        let root = self.conversation_known(id).annotations.threads.root_of(post.seq);
        Ok((id, root.unwrap_or(post.seq)))
    }

    fn thread_last_seq(&self, (id, root): ThreadKey) -> u64 {
        self.conversation_known(id).annotations.threads.last_seq(root)
    }

    fn thread_last_id(&self, thread: ThreadKey) -> MessageId {
        let last = self.conversation_known(thread.0).posts.get(self.thread_last_seq(thread));
        MessageId(last.map_or(0, |post| post.index))
    }

    /// Whether the root and all replies are deleted.
    fn is_thread_empty(&self, thread: ThreadKey) -> bool {
        let last_seq = self.thread_last_seq(thread);
        let posts = &self.conversation_known(thread.0).posts;
        !posts.have_texts([last_seq].into_iter()) || posts.is_erased(last_seq)
    }

    /// The `seq`s of the replies by others after the thread's marker that the account can read.
    fn unread_replies(&self, account: AccountId, thread: ThreadKey) -> impl Iterator<Item = u64> {
        let (id, root) = thread;
        let reader = self.account_known(account);
        let read_upto = reader.follows.get(&thread).map_or(u64::MAX, |follow| follow.read_upto);
        let replies =
            self.conversation_known(id).annotations.threads.replies_after(root, read_upto);
        let by_others = replies.filter(|(_, author)| *author != reader.ordinal);
        by_others.map(|(seq, _)| seq).filter(move |seq| !reader.hidden.contains_key(&(id, *seq)))
    }

    /// The thread with the root `seq`, or `None` if `account` is not a member of the conversation.
    #[must_use]
    pub fn thread_status(
        &self,
        account: AccountId,
        id: ConversationId,
        seq: u64,
    ) -> Option<ThreadStatus> {
        let conversation = self.conversation_of_member(account, id).ok()?;
        let (reader, annotations) = (self.account_known(account), &conversation.annotations);
        let follow = reader.follows.get(&(id, seq));
        let (mut unread, cleared) = (0, self.activity_read_seq(account, conversation));
        let replies = self.unread_replies(account, (id, seq)).inspect(|_| unread += 1);
        let named = annotations.mentions.naming(reader.ordinal, replies.filter(|it| *it > cleared));
        let mentions = annotations.threads.thread_only.count_among(named);
        Some(ThreadStatus {
            id: MessageId(conversation.posts.get(seq)?.index),
            conversation: self.label(account, id)?,
            seq,
            following: follow.is_some(),
            unread,
            mentions,
            read_upto: follow.map_or(0, |follow| follow.read_upto),
            last_seq: annotations.threads.last_seq(seq),
        })
    }

    /// The marker of the thread that contains `seq`, or `None` if `reader` does not follow it.
    #[must_use]
    pub fn thread_marker(&self, reader: AccountId, to: &Target, seq: u64) -> Option<u64> {
        let id = self.resolve(reader, to).ok()??;
        let root = self.conversation_known(id).annotations.threads.root_of(seq).unwrap_or(seq);
        self.accounts.get(reader)?.follows.get(&(id, root)).map(|follow| follow.read_upto)
    }

    /// The threads that `account` follows, most recently active first, and the cursor of the next page. Threads whose
    /// messages are all deleted are omitted.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`].
    pub fn followed_threads(
        &self,
        account: AccountId,
        ThreadFilter { before, unread_only, limit }: ThreadFilter,
    ) -> Result<(Vec<FollowedThread>, Option<MessageId>), Rejection> {
        let limit = limits::page(limit)?;
        let threads = self.accounts.get(account).into_iter().flat_map(|it| it.follows.keys());
        let mut found: Vec<_> = threads
            .filter(|thread| {
                !unread_only || self.unread_replies(account, **thread).next().is_some()
            })
            .filter(|thread| !self.is_thread_empty(**thread))
            .map(|thread| (self.thread_last_id(*thread), *thread))
            .filter(|(last, _)| before.is_none_or(|before| *last < before))
            .collect();
        found.sort_unstable_by(|one, other| other.cmp(one));
        let has_more = found.len() > limit;
        found.truncate(limit);
        let next = found.last().filter(|_| has_more).map(|(last, _)| *last);
        let items = found.into_iter().filter_map(|(_, (id, root))| {
            let status = self.thread_status(account, id, root)?;
            let last =
                self.message_at(account, id, status.last_seq).filter(|last| last.seq != root);
            Some(FollowedThread { status, root: self.message_at(account, id, root)?, last })
        });
        Ok((items.collect(), next))
    }
}

fn thread_changed(
    entry: Entry,
    account: AccountId,
    (conversation, seq): ThreadKey,
    is_changed: bool,
) -> (CommandResponse, Option<Event>) {
    let event = Event::Thread { index: entry.index, account, conversation, seq };
    (CommandResponse::SettingChanged, is_changed.then_some(event))
}

pub(crate) const FOLLOWS: Section = Section {
    tag: 34,
    name: "follows",
    items: |state| {
        all(state
            .accounts
            .iter()
            .flat_map(|(id, account)| batched(account.follows.iter()).map(move |part| (id, part))))
    },
    load: |state, bytes| {
        let (account, part) = item::<(AccountId, Vec<(ThreadKey, Follow)>)>(bytes)?;
        for ((id, root), follow) in part {
            // A channel's deletion removes only its members' follows, and queries expect the channel of each.
            state.is_member(account, id).then_some(())?;
            state.accounts.get_mut(account)?.follows.push((id, root), follow).ok()?;
        }
        Some(())
    },
    check: |state, policy| {
        for (id, account) in state.accounts.iter() {
            policy.require(id, "too_many", account.follows.len() <= FOLLOWS_MAX);
            for (&thread, &follow) in account.follows.iter() {
                let mut require = policy.about((thread.0, id));
                require("invalid_thread", state.is_valid_follow(thread, follow));
            }
        }
    },
};
