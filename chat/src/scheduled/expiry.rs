//! Retention of the items that have ended: past reminders, and messages that failed or are held.
//!
//! The period counts from the item's end. A message has the retention of its conversation, and everything else has
//! the team's.

use super::{Destination, Scheduled};
use crate::{
    AccountId, CommandResponse, Event, Rejection, State,
    apply::{Entry, ExecResult},
    uptime::ExpiryTime,
};

impl State {
    /// An account that has an expired item. Visits every item.
    #[must_use]
    pub fn author_of_expired_item(&self, time: impl Into<ExpiryTime>) -> Option<AccountId> {
        let (time, mut items) = (time.into(), self.scheduled.items.iter());
        items.find(|(_, item)| self.has_expired(item, time)).map(|((account, _), _)| *account)
    }

    pub(crate) fn has_ended_scheduled(&self) -> bool {
        self.scheduled.items.values().any(|item| item.ended.is_some())
    }

    pub(crate) fn expire_scheduled(&mut self, entry: Entry, account: AccountId) -> ExecResult {
        let time = self.expiry_time(entry);
        let mut remaining = self.scheduled.clone();
        if !remaining.remove_of(account, |_, item| self.has_expired(item, time)) {
            return Err(Rejection::NoSuchScheduled);
        }
        self.scheduled = remaining;
        self.erasure.record_deletion(entry.time_us);
        Ok((
            CommandResponse::SettingChanged,
            Some(Event::Scheduled { index: entry.index, account }),
        ))
    }

    fn has_expired(&self, item: &Scheduled, time: ExpiryTime) -> bool {
        let Some((_, ended_us, _)) = item.ended else { return false };
        let within_us = match item.to {
            Some(Destination::Conversation(id)) => self.retention_us(id),
            Some(Destination::User(_)) | None => self.settings.retention_us,
        };
        Some(ended_us) <= within_us.and_then(|within_us| self.aged_upto_us(within_us, time))
    }
}
