//! Holding scheduled messages until their authors confirm them.
//!
//! A thief can schedule a message in a stolen session, and a restore brings back messages that were since posted or
//! cancelled. Reminders are never held, because only their author sees them.

use alloc::{string::String, vec::Vec};

use super::{Destination, Ending, Scheduled, ScheduledId};
use crate::{
    AccountId, ConversationId, Rejection, SessionId, State, apply::Entry, limits::LEVEL_15,
};

impl State {
    /// Whether nothing is due until the leader has proposed [`HoldOverdue`](crate::SystemAction::HoldOverdue).
    #[must_use]
    pub const fn must_hold_overdue(&self) -> bool {
        self.scheduled.is_restored
    }

    pub(crate) fn hold_overdue(&mut self, entry: Entry) -> Result<(), Rejection> {
        self.scheduled.is_restored.ok_or(Rejection::NoSuchScheduled)?;
        self.hold(self.overdue(entry.clock_us).collect());
        self.scheduled.is_restored = false;
        Ok(())
    }

    /// Holds the messages that `account` has scheduled in the revoked login sessions. The session is unknown for a
    /// message from before [`LEVEL_15`]. A message of an API token depends on that token instead.
    pub(crate) fn hold_scheduled_in(
        &mut self,
        account: AccountId,
        is_revoked: impl Fn(Option<SessionId>) -> bool,
    ) {
        if self.level >= LEVEL_15 {
            let items = self.scheduled_by(account);
            let revoked = items.filter(|(_, it)| it.token.is_none() && is_revoked(it.session));
            self.hold(revoked.map(|(id, _)| (account, id)).collect());
        }
    }

    /// Holds the pending messages to a channel that has just been restored. Their authors have seen it go.
    pub(crate) fn hold_scheduled_to(&mut self, channel: ConversationId) {
        let to = Some(Destination::Conversation(channel));
        let is_held = |(account, id): &(AccountId, ScheduledId)| {
            self.scheduled_item(*account, *id).is_some_and(|it| it.to == to)
        };
        self.hold(self.overdue(u64::MAX).filter(is_held).collect());
    }

    /// Holds all pending messages, for a restore.
    #[must_use]
    pub fn with_scheduled_held(mut self) -> Self {
        self.hold(self.overdue(u64::MAX).collect());
        self
    }

    /// The time and the author of each pending message, earliest first.
    #[must_use]
    pub fn pending_messages(&self) -> Vec<(u64, String)> {
        let pending = self.overdue(u64::MAX).filter_map(|(account, id)| {
            Some((self.pending_message(account, id)?.due_us, self.name(account)?))
        });
        pending.collect()
    }

    fn pending_message(&self, account: AccountId, id: ScheduledId) -> Option<Scheduled> {
        self.scheduled_item(account, id).filter(|it| it.to.is_some() && it.ended.is_none())
    }

    fn hold(&mut self, items: Vec<(AccountId, ScheduledId)>) {
        let ended = Some((self.applied(), self.time_us(), Ending::Held));
        for (account, id) in items {
            if let Some(item) = self.pending_message(account, id) {
                self.scheduled.insert(account, id, Scheduled { ended, ..item });
            }
        }
    }
}
