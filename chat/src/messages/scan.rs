//! Scans all messages that a reader can see, newest first. Search is built on this.
//!
//! Invariants:
//! - A scan visits exactly the messages of the reader's conversations and of public channels, each once.
//! - The points where it pauses depend only on those messages, so they reveal nothing about other conversations.
//! - A step visits only the conversations that may have a candidate in its part of the log. Without candidates, each
//!   conversation is visited once, and no chunk is unpacked.

use alloc::{collections::BinaryHeap, string::String, sync::Arc, vec::Vec};
use core::{
    cmp::{Ordering, Reverse},
    ops::{Bound, Range, RangeInclusive},
};

use crate::{
    command::Target,
    conversations::Conversation,
    files::Files,
    id::{AccountId, ConversationId, MessageId},
    messages::{history::MessageMeta, packed::Post},
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// A filter for a scan.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct MessageFilter {
    /// Only this conversation.
    pub to: Option<Target>,
    /// Only messages by this username.
    pub author: Option<String>,
    /// Only messages sent at or after this log time.
    pub from_us: u64,
    /// Only messages sent before this log time.
    pub until_us: u64,
    /// Only messages that were sent with attachments, or only those without.
    pub has_file: Option<bool>,
    /// No messages by these usernames.
    pub excluded_authors: Vec<String>,
    /// No messages in these conversations.
    pub excluded_conversations: Vec<Target>,
    /// No messages in channels that the reader has not joined.
    pub is_joined: bool,
}

/// A message found by a scan.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ScannedMessage {
    /// The message's id.
    pub id: MessageId,
    /// Its conversation.
    pub conversation: ConversationId,
    /// The sequence number in the conversation.
    pub seq: u64,
    /// The index of the entry with its body.
    pub body: u64,
}

/// A scan over a snapshot of a reader's conversations.
#[derive(Debug)]
pub struct MessageScan {
    /// Conversations whose starting position has not been computed yet.
    unopened: Vec<(ConversationId, Arc<Conversation>)>,
    /// The scan begins before this entry and this log time.
    before: (u64, u64),
    /// The part of the log that is left. It includes the ids of all messages that have yet to be returned.
    remaining: Range<u64>,
    /// Conversations with messages remaining, ordered by their newest one.
    left: BinaryHeap<Cursor>,
    /// Messages that were found and belong to a later step.
    found: Vec<ScannedMessage>,
    /// The messages that the reader has hidden.
    hidden: Map<(ConversationId, u64), ()>,
    /// The snapshot in which the names of attachments are looked up.
    conversations: Map<ConversationId, Arc<Conversation>>,
    files: Files,
    /// The ordinal of the author to filter by.
    author: Option<u32>,
    excluded_authors: Vec<u32>,
    from_us: u64,
    has_file: Option<bool>,
    passed: u64,
}

/// A conversation's unvisited messages: those after `floor`, up to `seq`.
#[derive(Debug)]
struct Cursor {
    /// An upper bound on their ids.
    newest: u64,
    seq: u64,
    floor: u64,
    id: ConversationId,
    conversation: Arc<Conversation>,
}

impl Default for MessageFilter {
    fn default() -> Self {
        Self {
            to: None,
            author: None,
            from_us: 0,
            until_us: u64::MAX,
            has_file: None,
            excluded_authors: Vec::new(),
            excluded_conversations: Vec::new(),
            is_joined: false,
        }
    }
}

impl State {
    /// Starts a backwards scan of what `reader` can read, from the message `before`. The scan shares memory with
    /// the state, and later changes do not affect it.
    ///
    /// # Errors
    /// [`Rejection::NoSuchUser`] for an unknown author, and as [`State::resolve`].
    pub fn scan(
        &self,
        reader: AccountId,
        filter: &MessageFilter,
        before: Option<MessageId>,
    ) -> Result<MessageScan, Rejection> {
        let ordinal = |name: &String| {
            let account = self.find_user(reader, name).ok_or(Rejection::NoSuchUser)?;
            Ok::<_, Rejection>(self.account_known(account).ordinal)
        };
        let author = filter.author.as_ref().map(ordinal).transpose()?;
        let mut conversations = match &filter.to {
            Some(to) => self.resolve(reader, to)?.into_iter().collect(),
            None => self.readable_by(reader),
        };
        let excluded = filter.excluded_conversations.iter().map(|to| self.resolve(reader, to));
        let excluded = excluded.collect::<Result<Vec<_>, _>>()?;
        conversations.retain(|id| {
            !excluded.contains(&Some(*id)) && (!filter.is_joined || self.is_member(reader, *id))
        });
        let held = |id| Some((id, Arc::clone(self.conversations.get(&id)?)));
        Ok(MessageScan {
            unopened: conversations.into_iter().filter_map(held).collect(),
            before: (before.map_or(u64::MAX, |before| before.0), filter.until_us),
            remaining: 0..0,
            left: BinaryHeap::new(),
            found: Vec::new(),
            hidden: self.account_known(reader).hidden.clone(),
            conversations: self.conversations.clone(),
            files: self.files.clone(),
            author,
            excluded_authors: filter
                .excluded_authors
                .iter()
                .map(ordinal)
                .collect::<Result<_, _>>()?,
            from_us: filter.from_us,
            has_file: filter.has_file,
            passed: 0,
        })
    }

    /// Moves a scan that was started at the earlier `index` to this state: it visits the messages that existed
    /// then, with their current bodies. The scan must not have taken a step.
    #[must_use]
    pub fn refreshed(&self, mut scan: MessageScan, reader: AccountId, index: u64) -> MessageScan {
        let readable = scan.unopened.iter().map(|(id, _)| *id).filter(|id| self.reads(reader, *id));
        let current =
            readable.filter_map(|id| Some((id, Arc::clone(self.conversations.get(&id)?))));
        scan.unopened = current.collect();
        scan.before.0 = scan.before.0.min(index + 1);
        scan.hidden = self.account_known(reader).hidden.clone();
        (scan.conversations, scan.files) = (self.conversations.clone(), self.files.clone());
        scan
    }

    /// Looks up a scanned message, if the reader can still read it.
    #[must_use]
    pub fn scanned_message(
        &self,
        reader: AccountId,
        passed: &ScannedMessage,
    ) -> Option<MessageMeta> {
        self.visible_conversation(reader, passed.conversation).ok()?;
        self.message_at(reader, passed.conversation, passed.seq)
            .filter(|message| message.body.is_some())
    }

    /// The conversations that an account is in, and the public channels, each once.
    fn readable_by(&self, reader: AccountId) -> Vec<ConversationId> {
        let own = &self.account_known(reader).conversations;
        let others = self.channels.values().filter(|id| !own.contains_key(id));
        let public = others.filter(|id| self.reads(reader, **id));
        own.keys().chain(public).copied().collect()
    }
}

impl MessageScan {
    /// Scans the messages in the next `entries` log entries. Returns the readable ones that match the filter and
    /// whose body index `may_hold` accepts, newest first, or `None` when the scan is complete. `may_hold` is called
    /// with ranges, to skip whole blocks and chunks, and with single indexes. It must be the same in every step.
    pub fn step(
        &mut self,
        entries: u64,
        may_hold: impl FnMut(RangeInclusive<u64>) -> bool,
    ) -> Option<Vec<ScannedMessage>> {
        self.step_with_files(entries, may_hold, |_| false)
    }

    /// Like [`step`](Self::step), but also returns the messages with an attachment whose name `is_wanted_file`
    /// accepts.
    pub fn step_with_files(
        &mut self,
        entries: u64,
        mut may_hold: impl FnMut(RangeInclusive<u64>) -> bool,
        is_wanted_file: impl Fn(&str) -> bool,
    ) -> Option<Vec<ScannedMessage>> {
        self.open();
        if self.remaining.is_empty() {
            return None;
        }
        let first = self.remaining.end.saturating_sub(entries.max(1));
        self.passed += self.remaining.end - first;
        self.remaining.end = first;
        while let Some(mut cursor) = self.pop_from(first) {
            let last = cursor.seq;
            (cursor.seq, cursor.newest) = if self.has_file == Some(true) {
                self.visit_captions(&cursor, first, &mut may_hold)
            } else {
                self.visit_bodies(&cursor, first, &mut may_hold)
            };
            self.visit_files(&cursor, last, &is_wanted_file);
            if cursor.seq > cursor.floor {
                self.left.push(cursor);
            }
        }
        let mut found: Vec<_> = self.found.extract_if(.., |it| it.id.0 >= first).collect();
        found.sort_unstable_by_key(|passed| Reverse(passed.id));
        found.dedup();
        Some(found)
    }

    /// Collects a conversation's candidates from the entry `first` on, and skips the older chunks that have none.
    /// Returns the cursor's new `seq` and `newest`.
    fn visit_bodies(
        &mut self,
        cursor: &Cursor,
        first: u64,
        may_hold: &mut impl FnMut(RangeInclusive<u64>) -> bool,
    ) -> (u64, u64) {
        let (posts, mut last, mut newest) = (&cursor.conversation.posts, cursor.seq, cursor.newest);
        for (after, upto, texts) in posts.parts(cursor.floor, cursor.seq).rev() {
            if let Some(texts) = texts.filter(|texts| !may_hold(texts.clone())) {
                (last, newest) = (after, texts.start().saturating_sub(1));
                continue;
            }
            for (start, chunk) in Vec::from_iter(posts.chunks(after, upto)).into_iter().rev() {
                if may_hold(chunk.texts()) {
                    if newest < first {
                        return (last, newest);
                    }
                    let mut older = None;
                    for post in chunk.posts(start).take_while(|post| post.seq <= last) {
                        if post.index < first {
                            older = Some((post.seq, post.index));
                        } else if post.text.is_some_and(|body| may_hold(body..=body)) {
                            self.found.extend(self.filtered(cursor, post));
                        }
                    }
                    if let Some(older) = older {
                        return older;
                    }
                }
                (last, newest) = (start - 1, chunk.texts().start().saturating_sub(1));
            }
        }
        (last, newest)
    }

    /// Like [`visit_bodies`](Self::visit_bodies), but looks only at the messages with attachments.
    fn visit_captions(
        &mut self,
        cursor: &Cursor,
        first: u64,
        may_hold: &mut impl FnMut(RangeInclusive<u64>) -> bool,
    ) -> (u64, u64) {
        let Conversation { posts, annotations, .. } = &*cursor.conversation;
        let seqs = annotations.files.before(&(cursor.seq + 1, 0)).rev().map(|((seq, _), _)| *seq);
        for post in seqs.take_while(|seq| *seq > cursor.floor).filter_map(|seq| posts.get(seq)) {
            if post.index < first {
                return (post.seq, post.index);
            } else if post.text.is_some_and(|body| may_hold(body..=body)) {
                self.found.extend(self.filtered(cursor, post));
            }
        }
        (cursor.floor, 0)
    }

    /// Collects the messages with a wanted attachment, among those that the cursor has passed since `last`.
    fn visit_files(&mut self, cursor: &Cursor, last: u64, is_wanted: impl Fn(&str) -> bool) {
        let Conversation { posts, annotations, .. } = &*cursor.conversation;
        let files = annotations.files.after(Bound::Included(&(cursor.seq + 1, 0)));
        for (&(seq, _), file) in files.take_while(|((seq, _), _)| *seq <= last) {
            if self.files.get(*file).is_some_and(|file| is_wanted(&file.name)) {
                self.found.extend(posts.get(seq).and_then(|post| self.filtered(cursor, post)));
            }
        }
    }

    /// Returns the message if it is readable and matches the filter.
    fn filtered(&self, cursor: &Cursor, post: Post) -> Option<ScannedMessage> {
        let Cursor { id, ref conversation, .. } = *cursor;
        let (body, seq) = (conversation.posts.erased.shown(post).text?, post.seq);
        let is_match = post.time_us >= self.from_us
            && self.author.is_none_or(|author| author == post.author)
            && !self.excluded_authors.contains(&post.author)
            && self
                .has_file
                .is_none_or(|it| it == conversation.annotations.files_of(seq).next().is_some())
            && !self.hidden.contains_key(&(id, seq));
        is_match.then_some(ScannedMessage {
            id: MessageId(post.index),
            conversation: id,
            seq,
            body,
        })
    }

    /// The names of a scanned message's attachments, without those that have expired.
    pub fn file_names(&self, message: &ScannedMessage) -> impl Iterator<Item = &str> {
        let conversation = self.conversations.get(&message.conversation).into_iter();
        let files = conversation.flat_map(|it| it.annotations.files_of(message.seq));
        files.filter_map(|id| Some(self.files.get(id)?.name.as_str()))
    }

    /// Finds the starting position in each conversation. Deferred to the first step, so that the state's lock is
    /// not held for it.
    fn open(&mut self) {
        let ((index, time_us), from_us) = (self.before, self.from_us);
        let is_before = |post: &Post| post.index < index && post.time_us < time_us;
        for (id, conversation) in self.unopened.drain(..) {
            let posts = &conversation.posts;
            // Most searches have no limits, and need no binary search for them.
            let newest = posts.get(posts.last_seq()).filter(is_before);
            let newest = newest.or_else(|| posts.last_where(is_before));
            let Some(newest) = newest.filter(|post| post.time_us >= from_us) else { continue };
            let too_old = (from_us > 0).then(|| posts.last_where(|post| post.time_us < from_us));
            let floor = too_old.flatten().map_or(0, |post| post.seq);
            let oldest = posts.get(floor + 1).unwrap_or(newest).index;
            let start =
                if self.left.is_empty() { oldest } else { self.remaining.start.min(oldest) };
            self.remaining = start..self.remaining.end.max(newest.index + 1);
            self.left.push(Cursor {
                newest: newest.index,
                seq: newest.seq,
                floor,
                id,
                conversation,
            });
        }
    }

    /// Pops the conversation with the newest message, unless that is before the entry `first`.
    fn pop_from(&mut self, first: u64) -> Option<Cursor> {
        if self.left.peek()?.newest >= first { self.left.pop() } else { None }
    }

    /// The number of log entries that the steps have covered.
    #[must_use]
    pub const fn passed(&self) -> u64 {
        self.passed
    }

    /// The `before` cursor that resumes this scan, or `None` if it is complete. It does not depend on the candidates,
    /// because those reflect the words of other conversations.
    #[must_use]
    pub fn next(&self) -> Option<MessageId> {
        (!self.remaining.is_empty()).then_some(MessageId(self.remaining.end))
    }
}

impl Ord for Cursor {
    fn cmp(&self, other: &Self) -> Ordering {
        self.newest.cmp(&other.newest)
    }
}

impl PartialOrd for Cursor {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Cursor {
    fn eq(&self, other: &Self) -> bool {
        self.newest == other.newest
    }
}

impl Eq for Cursor {}
