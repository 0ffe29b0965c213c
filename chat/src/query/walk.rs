//! A walk through all that somebody can read, newest first, for whoever looks into the texts.
//!
//! What always holds: it passes the messages that the reader's conversations and the public channels show, each
//! once, and no other; where it rests depends on these alone, so it tells nothing of what others write.

use alloc::{collections::BinaryHeap, string::String, sync::Arc, vec::Vec};
use core::{
    cmp::{Ordering, Reverse},
    ops::RangeInclusive,
};

use crate::{
    command::Target,
    conversation::Conversation,
    id::{AccountId, ConversationId, MessageId},
    map::Map,
    message::Post,
    query::history::Posted,
    rejection::Rejection,
    state::State,
};

/// Which messages somebody looks for.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Wanted {
    /// Those of one conversation, as the reader calls it.
    pub to: Option<Target>,
    /// Those that this account wrote, by its name.
    pub author: Option<String>,
    /// Those sent at this log time or later.
    pub from_us: u64,
    /// Those sent before this log time.
    pub until_us: u64,
}

/// A message that was passed.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Passed {
    /// The message's id.
    pub id: MessageId,
    /// Its conversation.
    pub conversation: ConversationId,
    /// Its place there.
    pub seq: u64,
    /// The index of the entry with its text.
    pub body: u64,
}

/// The conversations of a reader as they were at one moment, and how far they were passed.
#[derive(Debug)]
pub struct Walk {
    /// Those that nobody has looked into.
    unopened: Vec<(ConversationId, Arc<Conversation>)>,
    /// The walk begins before this entry and this log time.
    before: (u64, u64),
    /// Those that have more, the newest message first.
    left: BinaryHeap<Left>,
    /// What the reader deleted for itself.
    hidden: Map<(ConversationId, u64), ()>,
    /// The ordinal of the author whose messages are wanted.
    author: Option<u32>,
    from_us: u64,
    passed: usize,
}

/// A conversation, and the newest of its messages that were not passed.
#[derive(Debug)]
struct Left {
    newest: u64,
    seq: u64,
    id: ConversationId,
    conversation: Arc<Conversation>,
}

impl Default for Wanted {
    fn default() -> Self {
        Self { to: None, author: None, from_us: 0, until_us: u64::MAX }
    }
}

impl State {
    /// A walk through what `reader` can read now, from the message `before` on backwards. It shares the memory of
    /// the state, and what follows changes nothing in it.
    ///
    /// # Errors
    /// [`Rejection::NoSuchUser`] for an author who is not there, and as [`State::resolve`].
    pub fn walk(
        &self,
        reader: AccountId,
        wanted: &Wanted,
        before: Option<MessageId>,
    ) -> Result<Walk, Rejection> {
        let author = match &wanted.author {
            Some(name) => Some(self.living_account(name).ok_or(Rejection::NoSuchUser)?),
            None => None,
        };
        let conversations = match &wanted.to {
            Some(to) => self.resolve(reader, to)?.into_iter().collect(),
            None => self.readable_by(reader),
        };
        let held = |id| Some((id, Arc::clone(self.conversations.get(&id)?)));
        Ok(Walk {
            unopened: conversations.into_iter().filter_map(held).collect(),
            before: (before.map_or(u64::MAX, |before| before.0), wanted.until_us),
            left: BinaryHeap::new(),
            hidden: self.account_known(reader).hidden.clone(),
            author: author.map(|author| self.account_known(author).ordinal),
            from_us: wanted.from_us,
            passed: 0,
        })
    }

    /// Moves a walk that was started at the earlier `index` to this state: it passes the messages that existed then,
    /// with their current bodies. The walk must not have taken a step.
    #[must_use]
    pub fn refreshed(&self, mut walk: Walk, reader: AccountId, index: u64) -> Walk {
        let readable = walk.unopened.iter().map(|(id, _)| *id).filter(|id| self.reads(reader, *id));
        let current =
            readable.filter_map(|id| Some((id, Arc::clone(self.conversations.get(&id)?))));
        walk.unopened = current.collect();
        walk.before.0 = walk.before.0.min(index + 1);
        walk.hidden = self.account_known(reader).hidden.clone();
        walk
    }

    /// Where a message is that was passed, if its reader can still read it.
    #[must_use]
    pub fn place_of(&self, reader: AccountId, passed: &Passed) -> Option<Posted> {
        self.seen(reader, passed.conversation).ok()?;
        self.posted(reader, passed.conversation, passed.seq).filter(|place| place.body.is_some())
    }

    /// May `reader` read this conversation?
    #[must_use]
    pub fn reads(&self, reader: AccountId, conversation: ConversationId) -> bool {
        self.seen(reader, conversation).is_ok()
    }

    /// The conversations that an account is in, and the public channels, each once.
    fn readable_by(&self, reader: AccountId) -> Vec<ConversationId> {
        let own = &self.account_known(reader).conversations;
        let others = self.channels.values().filter(|id| !own.contains_key(id));
        let public = others.filter(|id| self.conversation_known(**id).is_seen_by(reader));
        own.keys().chain(public).copied().collect()
    }
}

impl Walk {
    /// Pass the next messages, which lie within so many entries of the log. Gives those that can be read, are wanted,
    /// and have their text where `may_hold` finds it worth a look: newest first. It is asked about single indexes, and
    /// about ranges so that many messages are passed at once. None when all were passed.
    pub fn step(
        &mut self,
        entries: u64,
        mut may_hold: impl FnMut(RangeInclusive<u64>) -> bool,
    ) -> Option<Vec<Passed>> {
        self.open();
        let first = self.left.peek()?.newest.saturating_sub(entries.max(1));
        let mut found = Vec::new();
        while let Some(left) = self.pop_after(first) {
            let Left { seq: last, id, ref conversation, .. } = left;
            let posts = &conversation.posts;
            let before = posts.first_after(first).map_or(last, |post| post.seq) - 1;
            self.passed += usize::try_from(last - before).unwrap_or(usize::MAX);
            for (start, chunk) in posts.chunks(before, last) {
                if !may_hold(chunk.texts()) {
                    continue;
                }
                for post in chunk.posts(start).filter(|post| before < post.seq && post.seq <= last)
                {
                    let Some(body) = post.text else { continue };
                    if post.time_us >= self.from_us
                        && self.author.is_none_or(|author| author == post.author)
                        && may_hold(body..=body)
                        && !self.hidden.contains_key(&(id, post.seq))
                    {
                        let (message, seq) = (MessageId(post.index), post.seq);
                        found.push(Passed { id: message, conversation: id, seq, body });
                    }
                }
            }
            let next = posts.get(before).filter(|post| post.time_us >= self.from_us);
            if let Some(next) = next {
                self.left.push(Left { newest: next.index, seq: next.seq, ..left });
            }
        }
        found.sort_unstable_by_key(|passed| Reverse(passed.id));
        Some(found)
    }

    /// Find where the walk begins in each conversation. Whoever holds the state need not wait for that.
    fn open(&mut self) {
        let ((index, time_us), from_us) = (self.before, self.from_us);
        let left = self.unopened.drain(..).filter_map(|(id, conversation)| {
            let is_before = |post: &Post| post.index < index && post.time_us < time_us;
            let newest = conversation.posts.last_where(is_before)?;
            let (newest, seq, sent_us) = (newest.index, newest.seq, newest.time_us);
            (sent_us >= from_us).then_some(Left { newest, seq, id, conversation })
        });
        self.left.extend(left);
    }

    /// The conversation with the newest message, if that lies behind an entry.
    fn pop_after(&mut self, index: u64) -> Option<Left> {
        if self.left.peek()?.newest > index { self.left.pop() } else { None }
    }

    /// How many messages were passed, wanted or not.
    #[must_use]
    pub const fn passed(&self) -> usize {
        self.passed
    }

    /// Where a later walk goes on after a step: before this message. None when all were passed.
    #[must_use]
    pub fn next(&self) -> Option<MessageId> {
        self.left.peek().map(|left| MessageId(left.newest + 1))
    }
}

impl Ord for Left {
    fn cmp(&self, other: &Self) -> Ordering {
        self.newest.cmp(&other.newest)
    }
}

impl PartialOrd for Left {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Left {
    fn eq(&self, other: &Self) -> bool {
        self.newest == other.newest
    }
}

impl Eq for Left {}
