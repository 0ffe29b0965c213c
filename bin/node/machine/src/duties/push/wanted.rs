//! The messages and alerts that notify an account. An alert is a reminder, or a scheduled message that failed.

use std::collections::BTreeMap;

use chat::{
    AccountId, ConversationId, MessageMeta, State,
    push::due::{IndexRange, MessageSpan},
    scheduled::ScheduledId,
};

use super::{Outside, keywords::Keywords};

/// The preference with the index up to which an account has seen its alerts.
const ALERTS_READ: &str = "alerts-read";

/// A conversation, or the id of a scheduled item, which never equals one. A push replaces earlier ones of its topic.
pub type Topic = ConversationId;

/// The content of a notification.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Subject {
    /// A message.
    Message(MessageMeta),
    /// A scheduled item that has ended.
    Alert(ScheduledId),
}

#[derive(Debug, Default)]
pub(crate) struct Wanted {
    pub(crate) keywords: Keywords,
    /// The index and `seq` of the newest message with a member's keyword, or with `@here` while they were online.
    matches: BTreeMap<(AccountId, ConversationId), (u64, u64)>,
}

impl Wanted {
    /// Finds the keywords and `@here` in new messages.
    pub(crate) fn scan(&mut self, state: &State, span: MessageSpan, outside: &impl Outside) {
        let (id, mut online) = (span.conversation, None);
        for (message, is_here) in state.shown_in(span) {
            let mut accounts = self.keywords.matches(|| outside.readings(state, &message));
            if is_here {
                accounts.extend(&*online.get_or_insert_with(|| {
                    Vec::from_iter(state.subscribed_members(id).filter(|it| outside.is_online(*it)))
                }));
            }
            for account in
                accounts.into_iter().filter(|it| *it != message.author && state.is_member(*it, id))
            {
                self.matches.insert((account, id), (message.id.0, message.seq));
            }
        }
    }

    pub(crate) fn forget_upto(&mut self, index: u64) {
        self.matches.retain(|_, (at, _)| *at > index);
    }

    /// The newest message of `span` that notifies the account.
    pub(crate) fn message(
        &self,
        state: &State,
        account: AccountId,
        span: &MessageSpan,
    ) -> Option<MessageMeta> {
        let also = self.matches.get(&(account, span.conversation)).map(|(_, seq)| *seq);
        state.newest_to_notify(account, span, state.notify_level(account, span.conversation), also)
    }

    /// The topics that notify the account in `range`, each with its first index there.
    pub(crate) fn topics(
        &self,
        state: &State,
        account: AccountId,
        range: IndexRange,
    ) -> Vec<(u64, Topic)> {
        let spans = state
            .spans_of(account, range)
            .filter(|span| self.message(state, account, span).is_some());
        spans
            .map(|span| (span.first.0, span.conversation))
            .chain(alerts(state, account, range))
            .collect()
    }

    pub(crate) fn subject(
        &self,
        state: &State,
        account: AccountId,
        topic: Topic,
        range: IndexRange,
    ) -> Option<Subject> {
        match state.span(topic, range) {
            Some(span) => self.message(state, account, &span).map(Subject::Message),
            None => alerts(state, account, range)
                .any(|(_, it)| it == topic)
                .then_some(Subject::Alert(topic.0)),
        }
    }
}

fn alerts(
    state: &State,
    account: AccountId,
    range: IndexRange,
) -> impl Iterator<Item = (u64, Topic)> {
    let read =
        state.preference(account, ALERTS_READ.to_owned()).and_then(|index| index.parse().ok());
    let ended = state
        .scheduled_by(account)
        .filter_map(|(id, item)| Some((item.ended?.0, ConversationId(id))));
    ended.filter(move |(index, _)| {
        range.after.max(read.unwrap_or(0)) < *index && *index <= range.upto
    })
}
