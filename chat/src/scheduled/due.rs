//! Posting what is due. The leader proposes a [`Due`] until it sees the effect, and the fold decides.
//!
//! Invariants:
//! - A revision, or each occurrence of one that repeats, is posted at most once, never before its time, and with the permissions of that moment.
//! - An account's items take effect in the order of their times, except that a message waits for the end of its
//!   conversation's import.
//! - The `Due` entry is the message's body, because the search index assumes that no older entry becomes one.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use super::{Destination, Ending, Scheduled, ScheduledId, check_time};
use crate::{
    AccountId, CommandResponse, ConversationId, Event, MessageId, MessageMeta, Rejection, State,
    apply::{Entry, ExecResult},
    limits::LEVEL_15,
    mentions::Recipients,
    messages::Draft,
};

/// The items of one round, which the accounts share equally. Each account gets at least one.
pub const ROUND_ITEMS: usize = 1_000;

/// The leader's proposal to post a scheduled message, or to fire a reminder.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Due {
    /// The author.
    pub account: AccountId,
    /// The item.
    pub id: ScheduledId,
    /// The entry from which the text was read.
    pub revision: u64,
    /// The recipient, or `None` for a reminder.
    pub to: Option<Destination>,
    /// The message body. It is empty for a reminder, and if the text is lost.
    pub text: String,
    /// The mentioned accounts and groups.
    pub mentions: Vec<AccountId>,
    /// Whether it mentions everyone.
    pub everyone: bool,
}

impl State {
    pub(super) fn overdue(&self, now_us: u64) -> impl Iterator<Item = (AccountId, ScheduledId)> {
        let due =
            self.scheduled.pending.iter().take_while(move |((due_us, _), _)| *due_us <= now_us);
        due.map(|((_, id), account)| (*account, *id))
    }

    /// The next round of due items, in which the accounts take turns. The caller adds the texts and mentions.
    #[must_use]
    pub fn due_scheduled(&self, now_us: u64) -> Vec<Due> {
        let mut queues = BTreeMap::<_, Vec<_>>::new();
        for (account, id) in self.overdue(now_us) {
            if self
                .scheduled_item(account, id)
                .is_some_and(|it| !self.waits_for_import(account, &it))
            {
                queues.entry(account).or_default().push(id);
            }
        }
        let mut round = Vec::new();
        for turn in 0.. {
            queues.retain(|_, ids| turn < ids.len());
            if queues.is_empty() || round.len() >= ROUND_ITEMS {
                break;
            }
            round.extend(queues.iter().filter_map(|(&account, ids)| {
                let Scheduled { to, revision, .. } = self.scheduled_item(account, ids[turn])?;
                Some(Due { account, id: ids[turn], revision, to, ..Due::default() })
            }));
        }
        round
    }

    /// Returns the item if it is as proposed, is the account's next one, and is due.
    pub(super) fn item_due_next(
        &self,
        entry: Entry,
        (account, id): (AccountId, ScheduledId),
        revision: u64,
        to: Option<Destination>,
    ) -> Result<Scheduled, Rejection> {
        let pending = self
            .scheduled_by(account)
            .filter(|(_, it)| it.ended.is_none() && !self.waits_for_import(account, it));
        let (next, item) =
            pending.min_by_key(|(_, it)| it.due_us).ok_or(Rejection::NoSuchScheduled)?;
        if next != id || item.revision != revision || item.to != to {
            return Err(Rejection::NoSuchScheduled);
        }
        if entry.clock_us < item.due_us || self.scheduled.is_restored {
            return Err(Rejection::TimeInvalid);
        }
        Ok(item)
    }

    /// Posts or fires an item. A repeating message that is posted is due again at `next_us`. Any other item ends.
    pub(crate) fn apply_due(
        &mut self,
        entry: Entry,
        due: &Due,
        next_us: Option<u64>,
    ) -> ExecResult {
        let Due { account, id, .. } = *due;
        let item = self.item_due_next(entry, (account, id), due.revision, due.to)?;
        if let Some(next_us) = next_us {
            self.repeat_of(account, id).and(item.to).ok_or(Rejection::NoSuchScheduled)?;
            check_time(entry, next_us)?;
        }
        let mut ending = Ending::Reminded;
        if let Some(to) = item.to {
            let posted = self.post_scheduled(entry, due, &item, to);
            if let (Ok(_), Some(due_us)) = (posted, next_us) {
                let last_post = Some(MessageId(entry.index));
                self.scheduled.insert(account, id, Scheduled { due_us, last_post, ..item });
                return posted;
            }
            // One of the two copies of the text is dead now, whatever the outcome.
            self.erasure.record_deletion(entry.time_us);
            match posted {
                Ok(sent) => {
                    self.scheduled.remove(due.account, id);
                    return Ok(sent);
                }
                Err(rejection) => ending = Ending::Failed(rejection),
            }
        }
        Ok(self.end_scheduled(entry, (account, id), item, ending))
    }

    /// Ends an item in a way that notifies its author.
    pub(super) fn end_scheduled(
        &mut self,
        entry: Entry,
        (account, id): (AccountId, ScheduledId),
        item: Scheduled,
        ending: Ending,
    ) -> (CommandResponse, Option<Event>) {
        let ended = Some((entry.index, entry.time_us, ending));
        self.scheduled.insert(account, id, Scheduled { ended, ..item });
        (CommandResponse::Scheduled { id }, Some(Event::Scheduled { index: entry.index, account }))
    }

    fn post_scheduled(
        &mut self,
        entry: Entry,
        due: &Due,
        item: &Scheduled,
        to: Destination,
    ) -> ExecResult {
        let is_revoked = |token| self.token_scope(due.account, token, entry.time_us).is_none();
        if !self.is_active(due.account) || item.token.is_some_and(is_revoked) {
            return Err(Rejection::ScheduledRevoked);
        }
        let Scheduled { message: reply_to, thread_only, .. } = *item;
        let to = self.scheduled_target(due.account, to)?;
        let sent = self.send(
            entry,
            due.account,
            &to,
            Draft { text: &due.text, reply_to, is_exempt: thread_only },
        )?;
        let everyone = due.everyone && !thread_only;
        Ok(self.record_mentions(
            due.account,
            sent,
            Recipients {
                is_reply: reply_to.is_some(),
                mentions: &due.mentions,
                everyone,
                thread_only,
            },
        ))
    }

    /// Whether `due` has the author and the conversation of a message.
    pub(crate) fn is_body_of(&self, due: &Due, at: &MessageMeta) -> bool {
        due.account == at.author
            && self.conversation_of(due.account, due.to) == Some(at.conversation)
    }

    fn waits_for_import(&self, author: AccountId, item: &Scheduled) -> bool {
        let conversation =
            self.conversation_of(author, item.to).and_then(|id| self.conversations.get(&id));
        self.level >= LEVEL_15 && conversation.is_some_and(|it| it.is_locked())
    }

    pub(crate) fn conversation_of(
        &self,
        author: AccountId,
        to: Option<Destination>,
    ) -> Option<ConversationId> {
        match to? {
            Destination::Conversation(id) => Some(id),
            Destination::User(user) => self.direct(author, user),
        }
    }
}
