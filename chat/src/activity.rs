//! The activity feed: the messages that mention an account, and its own that have reactions, across its conversations.

use alloc::{collections::BTreeMap, vec::Vec};
use core::iter;

use crate::{
    conversations::Conversation,
    id::{AccountId, ConversationId, MessageId},
    limits::{self, shrinkable},
    messages::history::MessageMeta,
    rejection::Rejection,
    state::State,
};

/// The preference that holds the log index up to which mentions count as read, whatever the read markers say.
pub const READ_PREFERENCE: &str = "activity-read";
/// Messages with reactions, by any author, that one query for an account's own examines.
pub const REACTED_SCAN_MAX: usize = shrinkable(4_096);

/// A message that mentions the reader.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Mention {
    /// The message.
    pub message: MessageMeta,
    /// Whether it is after the read marker: its thread's for a thread-only reply in a followed thread, and
    /// otherwise its conversation's. See also [`READ_PREFERENCE`].
    pub unread: bool,
}

impl State {
    /// The readable messages by others that mention `account` and were sent before the message `before`, newest
    /// first, and the cursor of the next page. Takes one lookup per conversation and one per message returned.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`].
    pub fn mentions_of(
        &self,
        account: AccountId,
        before: Option<MessageId>,
        limit: usize,
    ) -> Result<(Vec<Mention>, Option<MessageId>), Rejection> {
        let limit = limits::page(limit)?;
        let ids = self.accounts.get(account).into_iter().flat_map(|it| it.conversations.keys());
        // The newest remaining mention of every conversation that has one, by id.
        let mut newest = BTreeMap::new();
        for &id in ids {
            let posts = &self.conversation_known(id).posts;
            let end = before.and_then(|before| posts.first_after(before.0.saturating_sub(1)));
            let message = self.mention_before(account, id, end.map_or(u64::MAX, |post| post.seq));
            newest.extend(message.map(|message| (message.id, message)));
        }
        let (mut items, cleared) = (Vec::new(), self.activity_read_upto(account));
        while items.len() < limit {
            let Some((_, message)) = newest.pop_last() else { break };
            let older = self.mention_before(account, message.conversation, message.seq);
            newest.extend(older.map(|older| (older.id, older)));
            items.push(Mention {
                message,
                unread: message.id.0 > cleared && self.is_unread(account, &message),
            });
        }
        let next = items.last().filter(|_| !newest.is_empty()).map(|item| item.message.id);
        Ok((items, next))
    }

    /// The recent messages of `account` that it can still read and that somebody else has reacted to, newest first.
    /// Takes one lookup per conversation in which it has written, and at most [`REACTED_SCAN_MAX`] more.
    ///
    /// # Errors
    /// [`Rejection::LimitInvalid`].
    pub fn reacted_messages(
        &self,
        account: AccountId,
        limit: usize,
    ) -> Result<Vec<MessageMeta>, Rejection> {
        let limit = limits::page(limit)?;
        let Some(reader) = self.accounts.get(account) else { return Ok(Vec::new()) };
        let joined = self.memberships(account).map(|it| (it.id, it.member.wrote));
        let left = reader.wrote.iter().map(|(id, wrote)| (*id, *wrote));
        let written = joined.chain(left.filter(|(id, _)| self.reads(account, *id)));
        // The key is the time, because an imported message has a new id but an old time.
        let reacted_before = |id, first_own: u64, seq| {
            let conversation = self.conversation_known(id);
            let seq = conversation.annotations.reactions.last_before(seq);
            let post = conversation.posts.get(seq.filter(|seq| *seq >= first_own)?)?;
            Some(((post.time_us, post.index), (id, first_own, post)))
        };
        // The newest remaining message with reactions of every conversation that has one.
        let mut newest: BTreeMap<_, _> = written
            .filter(|(_, wrote)| wrote.count > 0)
            .filter_map(|(id, wrote)| reacted_before(id, wrote.first, u64::MAX))
            .collect();
        let reacted = iter::from_fn(|| {
            let (_, (id, first_own, post)) = newest.pop_last()?;
            newest.extend(reacted_before(id, first_own, post.seq));
            Some((id, post))
        });
        // A message does not show the reactions of deleted accounts.
        let is_other = |it: u32| it != reader.ordinal && self.accounts.name_of(it).is_some();
        let own = reacted.take(REACTED_SCAN_MAX).filter(|(id, post)| {
            let reactions = &self.conversation_known(*id).annotations.reactions;
            post.author == reader.ordinal && reactions.reactors(post.seq).any(is_other)
        });
        Ok(own
            .filter_map(|(id, post)| self.message_at(account, id, post.seq))
            .take(limit)
            .collect())
    }

    pub(crate) fn activity_read_upto(&self, account: AccountId) -> u64 {
        let value = self.preferences.get(&(account, READ_PREFERENCE.into()));
        value.and_then(|index| index.parse().ok()).unwrap_or(0)
    }

    /// The `seq` of a conversation's last message up to [`activity_read_upto`](Self::activity_read_upto).
    pub(crate) fn activity_read_seq(&self, account: AccountId, conversation: &Conversation) -> u64 {
        let (posts, index) = (&conversation.posts, self.activity_read_upto(account));
        if index == 0 {
            0
        } else {
            posts.first_after(index).map_or_else(|| posts.last_seq(), |it| it.seq - 1)
        }
    }

    pub(crate) fn mention_before(
        &self,
        account: AccountId,
        id: ConversationId,
        seq: u64,
    ) -> Option<MessageMeta> {
        let ordinal = self.account_known(account).ordinal;
        let mentions = &self.conversation_known(id).annotations.mentions;
        let previous = |seq: &u64| mentions.last_before(ordinal, *seq);
        iter::successors(previous(&seq), previous)
            .filter(|seq| !self.is_muted_here(account, id, *seq))
            .filter_map(|seq| self.message_at(account, id, seq))
            .find(|message| message.body.is_some() && message.author != account)
    }

    pub(crate) fn is_unread(&self, account: AccountId, message: &MessageMeta) -> bool {
        let MessageMeta { conversation: id, seq, .. } = *message;
        let conversation = self.conversation_known(id);
        let threads = &conversation.annotations.threads;
        let root = threads.root_of(seq).filter(|_| threads.thread_only.contains(seq));
        let follow = root.and_then(|root| self.account_known(account).follows.get(&(id, root)));
        let member =
            conversation.members.get(&account).map(|it| conversation.as_shown(*it).read_upto);
        follow.map(|follow| follow.read_upto).or(member).is_some_and(|read_upto| seq > read_upto)
    }
}
