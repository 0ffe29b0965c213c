//! The queries from which a leader derives notifications. They find by indexes what [`crate::notifications::reason`]
//! decides for one message.

use alloc::{format, string::String};
use core::{iter, ops::Bound};

use crate::{
    conversations::{Conversation, Kind},
    id::{AccountId, ConversationId, MessageId},
    mentions::HERE,
    messages::history::MessageMeta,
    state::State,
};

/// The preference with an account's level for the channels that have no `notify:ID`.
pub const DEFAULT_LEVEL_PREFERENCE: &str = "notify";

/// The messages of a conversation that notify a member.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum NotifyLevel {
    /// Every message, except replies in threads that the member does not follow.
    All,
    /// Mentions, and replies in followed threads.
    Mentions,
    /// No message.
    None,
}

impl NotifyLevel {
    /// Parses the value of a `notify` or `notify:ID` preference.
    #[must_use]
    pub fn parse(value: &str) -> Option<Self> {
        match value {
            "all" => Some(Self::All),
            "mentions" => Some(Self::Mentions),
            "none" => Some(Self::None),
            _ => None,
        }
    }

    /// Chooses a conversation's level from the preferences `notify:ID` and `notify`. An invalid value counts as not
    /// set. `is_direct` includes group DMs.
    #[must_use]
    pub fn choose(own: Option<&str>, default: Option<&str>, is_direct: bool) -> Self {
        let usual = if is_direct { Some(Self::All) } else { default.and_then(Self::parse) };
        own.and_then(Self::parse).or(usual).unwrap_or(Self::Mentions)
    }
}

/// The log indexes above `after`, up to and including `upto`.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct IndexRange {
    /// The last index before the range.
    pub after: u64,
    /// The last index in the range.
    pub upto: u64,
}

/// One or more consecutive messages of a conversation.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct MessageSpan {
    /// The conversation.
    pub conversation: ConversationId,
    /// The id of the first message.
    pub first: MessageId,
    first_seq: u64,
    last_seq: u64,
}

impl MessageSpan {
    fn of(id: ConversationId, conversation: &Conversation, range: IndexRange) -> Option<Self> {
        let posts = &conversation.posts;
        (posts.last_index() > range.after).then_some(())?;
        let first =
            conversation.first_sent_after(range.after).filter(|post| post.index <= range.upto)?;
        let last_seq =
            posts.first_after(range.upto).map_or_else(|| posts.last_seq(), |next| next.seq - 1);
        let (first_seq, first) = (first.seq, MessageId(first.index));
        Some(Self { conversation: id, first, first_seq, last_seq })
    }
}

impl State {
    /// The index of the last message or alert by the log time `time_us`, or `after` if that is greater. Visits every
    /// conversation.
    #[must_use]
    pub fn last_message_by(&self, after: u64, time_us: u64) -> u64 {
        let active = self.conversations.values().filter(|it| it.posts.last_index() > after);
        let last = active.filter_map(|it| {
            // An imported message has a new id but an old time.
            it.posts
                .last_where(|post| post.time_us <= time_us)
                .filter(|post| !it.is_imported(post.seq))
        });
        let alert = self.scheduled.alerts.last_where(|_, (alerted_us, _)| *alerted_us <= time_us);
        last.map(|post| post.index).chain(alert.map(|(index, _)| *index)).fold(after, u64::max)
    }

    /// The messages in `range`, by conversation. Visits every conversation.
    pub fn spans(&self, range: IndexRange) -> impl Iterator<Item = MessageSpan> {
        self.conversations.iter().filter_map(move |(id, it)| MessageSpan::of(*id, it, range))
    }

    /// The messages in `range` of the conversations that an account is in.
    pub fn spans_of(
        &self,
        account: AccountId,
        range: IndexRange,
    ) -> impl Iterator<Item = MessageSpan> {
        let ids = self.accounts.get(account).into_iter().flat_map(|it| it.conversations.keys());
        ids.filter_map(move |id| self.span(*id, range))
    }

    /// The messages in `range` of one conversation, if there are any.
    #[must_use]
    pub fn span(&self, id: ConversationId, range: IndexRange) -> Option<MessageSpan> {
        MessageSpan::of(id, self.conversations.get(&id)?, range)
    }

    /// The messages of `span` that are neither deleted nor thread-only, each with whether it has `@here`.
    pub fn shown_in(&self, span: MessageSpan) -> impl Iterator<Item = (MessageMeta, bool)> {
        let annotations = &self.conversation_known(span.conversation).annotations;
        let shown = (span.first_seq..=span.last_seq)
            .filter(|seq| !annotations.threads.thread_only.contains(*seq));
        shown.filter_map(move |seq| {
            let message = self
                .message_at(AccountId(0), span.conversation, seq)
                .filter(|it| it.body.is_some())?;
            Some((message, annotations.mentions.groups_of(seq).any(|group| group == HERE)))
        })
    }

    /// The members of a conversation who have a push subscription.
    pub fn subscribed_members(&self, id: ConversationId) -> impl Iterator<Item = AccountId> {
        let members = self.conversations.get(&id).into_iter().flat_map(|it| it.members.keys());
        members.copied().filter(|account| self.push.of(*account).next().is_some())
    }

    /// Whether the conversation is a direct or group message.
    #[must_use]
    pub fn is_direct_or_group(&self, id: ConversationId) -> bool {
        let conversation = self.conversations.get(&id);
        conversation.is_some_and(|it| it.is_group() || matches!(it.kind, Kind::Direct(..)))
    }

    /// One preference of an account.
    #[must_use]
    pub fn preference(&self, account: AccountId, key: String) -> Option<&str> {
        self.preferences.get(&(account, key)).map(String::as_str)
    }

    /// An account's level for a conversation.
    ///
    /// A default of `none` does not mute: the unread and mention counts look only at `notify:ID`.
    #[must_use]
    pub fn notify_level(&self, account: AccountId, id: ConversationId) -> NotifyLevel {
        let own = self.preference(account, format!("notify:{id}"));
        let default = self.preference(account, DEFAULT_LEVEL_PREFERENCE.into());
        NotifyLevel::choose(own, default, self.is_direct_or_group(id))
    }

    /// The newest message of `span` that notifies an active member at `level`: it is unread, by someone else, and
    /// neither deleted nor hidden. It uses the indexes of mentions and threads, so a long span costs little.
    ///
    /// `@here` does not count as a mention, because the state lacks presence. The message at the `seq` in `also` does.
    #[must_use]
    pub fn newest_to_notify(
        &self,
        account: AccountId,
        span: &MessageSpan,
        level: NotifyLevel,
        also: Option<u64>,
    ) -> Option<MessageMeta> {
        let MessageSpan { conversation: id, first_seq, last_seq, .. } = *span;
        let conversation = self.conversations.get(&id)?;
        let member = conversation.members.get(&account).filter(|_| self.is_active(account))?;
        let (reader, annotations) = (self.account_known(account), &conversation.annotations);
        let thread_only = &annotations.threads.thread_only;
        let is_news = |seq: &u64| {
            let post = conversation.posts.get(*seq);
            post.is_some_and(|post| post.text.is_some() && post.author != reader.ordinal)
                && !reader.hidden.contains_key(&(id, *seq))
        };
        let is_in_view = |seq: &u64| !thread_only.contains(*seq) && is_news(seq);
        let first_unread = first_seq.max(member.read_upto + 1);
        let mention_before = |seq: &u64| annotations.mentions.last_before(reader.ordinal, *seq);
        let in_view = match level {
            NotifyLevel::None => return None,
            NotifyLevel::All => (first_unread..=last_seq).rfind(is_in_view),
            NotifyLevel::Mentions => {
                let mentions = iter::successors(mention_before(&(last_seq + 1)), mention_before);
                let mut unread = mentions.take_while(|seq| *seq >= first_unread);
                let named = unread.find(|seq| {
                    is_in_view(seq) && !annotations.mentions.is_only_here(*seq, reader.ordinal)
                });
                named.max(
                    also.filter(|seq| (first_unread..=last_seq).contains(seq) && is_in_view(seq)),
                )
            }
        };
        let has_replies = thread_only.count_by_others(reader.ordinal, first_seq - 1) > 0;
        let follows = reader.follows.after(Bound::Included(&(id, 0)));
        let in_threads = follows
            .take_while(|((of, _), _)| has_replies && *of == id)
            .filter_map(|((_, root), follow)| {
                let after = follow.read_upto.max(first_seq - 1);
                let replies = annotations.threads.replies_after(*root, after).map(|(seq, _)| seq);
                let replies = replies.take_while(|seq| *seq <= last_seq);
                replies.filter(|seq| thread_only.contains(*seq) && is_news(seq)).last()
            })
            .max();
        self.message_at(account, id, in_view.max(in_threads)?)
    }
}
