//! Reminders and messages that repeat. The leader computes each next time from its time zone data, so the fold needs none.
//!
//! Invariants:
//! - A repeating reminder stays pending under its id. Each time that it comes, it leaves a past reminder with a new id
//!   and the same text, which replaces the one from the time before.
//! - A repeating message stays pending under its id too, and each occurrence is an ordinary message. Its channel's
//!   moderators learn of it only after the first, and never see a text that is not posted yet.
//! - An account has at most one item more than [`SCHEDULED_MAX`].

use alloc::{string::String, vec::Vec};
use core::ops::Bound;

use serde::{Deserialize, Serialize};

use super::{Ending, SCHEDULED_MAX, Scheduled, ScheduledId, check_time};
use crate::{
    AccountId, CommandResponse, ConversationId, Event, MessageId, Rejection, State,
    apply::{Entry, ExecResult},
    audit::ChannelChange,
    checkpoint::section::{Section, all, item},
    limits,
    permissions::ChannelPermission,
};

/// Maximum length of a time zone's name.
pub const ZONE_BYTES_MAX: usize = 64;

/// The days on which an item comes. New variants are appended.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Every {
    /// Every day.
    Day,
    /// Monday to Friday.
    Weekday,
    /// The day of the week of its first time.
    Week,
}

/// The rule by which an item repeats.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Repeat {
    /// The days.
    pub every: Every,
    /// The name of the time zone in which it keeps its time of day, such as `Europe/Berlin`.
    pub zone: String,
}

/// The leader's proposal to fire a repeating reminder.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct RepeatDue {
    /// The author.
    pub account: AccountId,
    /// The item.
    pub id: ScheduledId,
    /// The revision from whose rule the next time was computed.
    pub revision: u64,
    /// The next time, in microseconds since 1970.
    pub next_us: u64,
}

/// A repeating message, as its channel's moderators see it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RepeatingView {
    /// Its id.
    pub id: ScheduledId,
    /// The author's username.
    pub user: String,
    /// The rule.
    pub repeat: Repeat,
    /// The next time, in microseconds since 1970.
    pub due_us: u64,
    /// The latest message that it has posted.
    pub last_post: MessageId,
}

impl Repeat {
    pub(super) fn is_valid(&self) -> bool {
        (1..=ZONE_BYTES_MAX).contains(&self.zone.len())
            && self.zone.bytes().all(|byte| byte.is_ascii_graphic())
    }
}

impl State {
    /// An item's rule, and the time that its author chose. That time gives the time of day and the day of the week.
    #[must_use]
    pub fn repeat_of(&self, account: AccountId, id: ScheduledId) -> Option<(&Repeat, u64)> {
        self.scheduled.repeats.get(&(account, id)).map(|(repeat, first_us)| (repeat, *first_us))
    }

    /// The repeating messages that have posted in a channel and whose ids are above `after`, oldest first.
    ///
    /// # Errors
    /// The reader is no moderator of the channel, or `limit` is invalid.
    pub fn repeating_in(
        &self,
        reader: AccountId,
        channel: &str,
        after: ScheduledId,
        limit: usize,
    ) -> Result<Vec<RepeatingView>, Rejection> {
        let (channel, limit) = (self.moderated_channel(reader, channel)?, limits::page(limit)?);
        let later = self.scheduled.posted.after(Bound::Excluded(&(channel, after)));
        let views =
            later.take_while(|((to, _), _)| *to == channel).filter_map(|(&(_, id), &author)| {
                let (item, (repeat, _)) =
                    (self.scheduled_item(author, id)?, self.repeat_of(author, id)?);
                Some(RepeatingView {
                    id,
                    user: self.name(author)?,
                    repeat: repeat.clone(),
                    due_us: item.due_us,
                    last_post: item.last_post?,
                })
            });
        Ok(views.take(limit).collect())
    }

    fn moderated_channel(&self, by: AccountId, name: &str) -> Result<ConversationId, Rejection> {
        let id = self.visible_channel(by, name)?;
        self.check_channel_permission(by, ChannelPermission::RemoveMessage, id).map(|()| id)
    }

    pub(crate) fn stop_repeating(
        &mut self,
        entry: Entry,
        by: AccountId,
        channel: &str,
        id: ScheduledId,
    ) -> ExecResult {
        let channel = self.moderated_channel(by, channel)?;
        let author = self.scheduled.posted.get(&(channel, id)).copied();
        let author = author.filter(|it| self.repeat_of(*it, id).is_some());
        let found = author.and_then(|author| Some((author, self.scheduled_item(author, id)?)));
        let (author, item) = found.ok_or(Rejection::NoSuchScheduled)?;
        self.audit_channel(entry, by, channel, ChannelChange::RepeatStopped(author));
        let ending = Ending::Failed(Rejection::ScheduledStopped);
        Ok(self.end_scheduled(entry, (author, id), item, ending))
    }

    pub(crate) fn apply_repeat(&mut self, entry: Entry, due: RepeatDue) -> ExecResult {
        let RepeatDue { account, id, revision, next_us } = due;
        self.repeat_of(account, id).ok_or(Rejection::NoSuchScheduled)?;
        let item = self.item_due_next(entry, (account, id), revision, None)?;
        let due_us = check_time(entry, next_us)?;
        self.scheduled.remove_of(account, |other, it| other != id && it.revision == revision);
        self.scheduled.insert(account, id, Scheduled { due_us, ..item });
        if self.scheduled_by(account).count() >= SCHEDULED_MAX
            && let Some(oldest) = self.oldest_past_reminder(account)
        {
            self.scheduled.remove(account, oldest);
            self.erasure.record_deletion(entry.time_us);
        }
        let ended = Some((entry.index, entry.time_us, Ending::Reminded));
        self.scheduled.insert(account, entry.index, Scheduled { ended, ..item });
        Ok((
            CommandResponse::Scheduled { id },
            Some(Event::Scheduled { index: entry.index, account }),
        ))
    }
}

pub(crate) const REPEATS: Section = Section {
    tag: 78,
    name: "repeats",
    items: |state| all(state.scheduled.repeats.iter()),
    load: |state, bytes| {
        let (key, (repeat, first_us)) = item::<((AccountId, ScheduledId), (Repeat, u64))>(bytes)?;
        state.scheduled.repeats.push(key, (repeat, first_us)).ok()
    },
    check: |state, policy| {
        for (&key, (repeat, _)) in state.scheduled.repeats.iter() {
            let item = state.scheduled.items.get(&key);
            let mut require = policy.about(key);
            require("missing_item", item.is_some_and(|it| it.ended.is_none() || it.to.is_some()));
            require("invalid_zone", repeat.is_valid());
        }
    },
};

pub(crate) const LAST_POSTS: Section = Section {
    tag: 117,
    name: "repeated_posts",
    items: |state| {
        all(state.scheduled.items.iter().filter_map(|(key, it)| Some((key, it.last_post?))))
    },
    load: |state, bytes| {
        let ((account, id), message) = item::<((AccountId, ScheduledId), MessageId)>(bytes)?;
        let posted = Scheduled { last_post: Some(message), ..state.scheduled_item(account, id)? };
        state.scheduled.insert(account, id, posted);
        Some(())
    },
    check: |_, _| {},
};
