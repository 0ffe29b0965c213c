//! Scheduled messages and reminders, which only their author sees. `due` posts them.
//!
//! Invariants:
//! - An item's text is in the log entry that is its revision. That entry is live while the item refers to it.
//! - An item stays until it is posted for the last time, its author deletes it, or it has ended and outlived the retention period. Only
//!   a past reminder makes room for a new item.

mod due;
mod expiry;
mod hold;
pub(crate) mod repeat;
pub(crate) mod store;

use alloc::string::String;

use serde::{Deserialize, Serialize};

pub use self::{
    due::{Due, ROUND_ITEMS},
    repeat::{Every, Repeat, RepeatDue, RepeatingView, ZONE_BYTES_MAX},
};
use crate::{
    AccountId, Action, Command, CommandResponse, ConversationId, Event, MessageId, Rejection,
    SessionId, State, Target,
    api_tokens::scope::Credential,
    apply::{Caller, Entry, ExecResult},
    command::class::{Class, GUEST, RESERVE, TOKEN},
    limits::{self, DAY_US, LEVEL_14, LEVEL_15, LEVEL_19, shrinkable},
    messages::Draft,
};

/// Scheduled messages and reminders per account.
pub const SCHEDULED_MAX: usize = shrinkable(100);
/// The longest time until an item is due, or a pause ends.
pub const AHEAD_US_MAX: u64 = 366 * DAY_US;

/// The index of the entry that created an item, or that fired the repeating reminder from which it comes.
pub type ScheduledId = u64;

/// An action on the caller's scheduled items. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum ScheduleAction {
    /// Schedule a message or a reminder.
    Create {
        /// The recipient, or `None` for a reminder.
        to: Option<Target>,
        /// The message that it replies to or reminds of.
        message: Option<MessageId>,
        /// Whether a reply appears only in its thread.
        thread_only: bool,
        /// The text. A reminder of a message needs none.
        text: String,
        /// The time, in microseconds since 1970.
        due_us: u64,
    },
    /// Replace an item's text and time. One that has ended is pending again, and one that repeats keeps its rule.
    Update {
        /// The item.
        id: ScheduledId,
        /// The text.
        text: String,
        /// The time.
        due_us: u64,
    },
    /// Delete an item.
    Cancel(ScheduledId),
    /// Set a reminder that repeats.
    CreateRepeating {
        /// The message that it reminds of.
        message: Option<MessageId>,
        /// The text.
        text: String,
        /// The first time.
        due_us: u64,
        /// The rule.
        repeat: Repeat,
    },
    /// Replace a reminder's text, time and rule, and from level 19 a message's.
    UpdateRepeating {
        /// The item.
        id: ScheduledId,
        /// The text.
        text: String,
        /// The next time.
        due_us: u64,
        /// The rule, or `None` if it is to come only once.
        repeat: Option<Repeat>,
    },
    /// Make a message due at once. One that has ended is pending again, and one that repeats keeps its rule.
    SendNow(ScheduledId),
    /// Schedule a message that repeats.
    CreateRepeatingMessage {
        /// The recipient.
        to: Target,
        /// The message that it replies to.
        message: Option<MessageId>,
        /// Whether a reply appears only in its thread.
        thread_only: bool,
        /// The text.
        text: String,
        /// The first time.
        due_us: u64,
        /// The rule.
        repeat: Repeat,
    },
}

/// The recipient of a scheduled message. Unlike a name, it cannot come to mean another one.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Destination {
    /// A conversation.
    Conversation(ConversationId),
    /// A user with whom the author had no conversation yet.
    User(AccountId),
}

/// The reason why an item is no longer pending.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum Ending {
    /// The reminder's time has come.
    Reminded,
    /// The message could not be posted.
    Failed(Rejection),
    /// The message waits for its author's confirmation, after a restore or because its session was revoked.
    Held,
}

/// A scheduled message or a reminder.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Scheduled {
    /// The recipient, or `None` for a reminder.
    pub to: Option<Destination>,
    /// The message that it replies to or reminds of.
    pub message: Option<MessageId>,
    /// Whether a reply appears only in its thread.
    pub thread_only: bool,
    /// Its time, in microseconds since 1970.
    pub due_us: u64,
    /// The index of the entry with its text.
    pub revision: u64,
    /// The API token that wrote this revision. Nothing is posted after its revocation.
    token: Option<SessionId>,
    /// The login session that wrote this revision, from [`LEVEL_15`] on. Stored in its own checkpoint section.
    #[serde(skip)]
    session: Option<SessionId>,
    /// The latest message that it has posted, if it repeats. Stored in its own checkpoint section.
    #[serde(skip)]
    last_post: Option<MessageId>,
    /// The index and log time at which it ended, and the reason.
    pub ended: Option<(u64, u64, Ending)>,
}

impl Scheduled {
    const fn is_past_reminder(&self) -> bool {
        matches!(self.ended, Some((.., Ending::Reminded)))
    }
}

impl ScheduleAction {
    pub(crate) const fn text(&self) -> Option<&str> {
        match self {
            Self::Create { text, .. }
            | Self::Update { text, .. }
            | Self::CreateRepeating { text, .. }
            | Self::CreateRepeatingMessage { text, .. }
            | Self::UpdateRepeating { text, .. } => Some(text.as_str()),
            Self::Cancel(_) | Self::SendNow(_) => None,
        }
    }

    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::Create { .. } => Class(LEVEL_14, TOKEN | GUEST),
            Self::Update { .. } => Class(LEVEL_14, TOKEN | GUEST),
            Self::Cancel(_) => Class(LEVEL_14, TOKEN | GUEST | RESERVE),
            Self::CreateRepeating { .. } => Class(LEVEL_15, TOKEN | GUEST),
            Self::UpdateRepeating { .. } => Class(LEVEL_15, TOKEN | GUEST),
            Self::SendNow(_) => Class(LEVEL_15, TOKEN | GUEST),
            Self::CreateRepeatingMessage { .. } => Class(LEVEL_19, TOKEN | GUEST),
        }
    }
}

impl Command {
    /// The text, if this command is a revision of one of `author`'s items.
    #[must_use]
    pub fn scheduled_text(&self, author: AccountId) -> Option<&str> {
        let (account, Action::Schedule(action)) = self.body().action()? else { return None };
        action.text().filter(|_| account == author)
    }
}

/// Returns a time if it is within the coming year.
pub(crate) fn check_time(entry: Entry, time_us: u64) -> Result<u64, Rejection> {
    (1..=AHEAD_US_MAX)
        .contains(&time_us.saturating_sub(entry.clock_us))
        .then_some(time_us)
        .ok_or(Rejection::TimeInvalid)
}

impl State {
    pub(crate) fn apply_schedule_action(
        &mut self,
        entry: Entry,
        caller: Caller,
        action: &ScheduleAction,
    ) -> ExecResult {
        let (account, revision) = (caller.account, entry.index);
        let token = (self.credential(caller, entry.time_us) != Some(Credential::Login))
            .then_some(caller.session);
        let session = (token.is_none() && self.level >= LEVEL_15).then_some(caller.session);
        let existing = |id| self.scheduled_item(account, id).ok_or(Rejection::NoSuchScheduled);
        let reminder = |message, due_us| Scheduled {
            to: None,
            message,
            thread_only: false,
            due_us,
            revision,
            token,
            session,
            last_post: None,
            ended: None,
        };
        let revised =
            |item, due_us| Scheduled { due_us, revision, token, session, ended: None, ..item };
        let create = |to: Option<&Target>, message, thread_only, text, due_us| {
            let draft = Draft { text, reply_to: message, is_exempt: thread_only };
            let to = to.map(|to| self.destination(account, to, draft)).transpose()?;
            Ok(Some(Scheduled { to, thread_only, ..reminder(message, due_us) }))
        };
        let rule = |id| self.scheduled.repeats.get(&(account, id)).cloned();
        let (id, item, repeat) = match *action {
            ScheduleAction::Create { ref to, message, thread_only, ref text, due_us } => {
                (revision, create(to.as_ref(), message, thread_only, text, due_us)?, None)
            }
            ScheduleAction::CreateRepeatingMessage {
                ref to,
                message,
                thread_only,
                ref text,
                due_us,
                ref repeat,
            } => {
                let item = create(Some(to), message, thread_only, text, due_us)?;
                (revision, item, Some((repeat.clone(), due_us)))
            }
            ScheduleAction::CreateRepeating { message, due_us, ref repeat, .. } => {
                (revision, Some(reminder(message, due_us)), Some((repeat.clone(), due_us)))
            }
            ScheduleAction::Update { id, due_us, .. } => {
                (id, Some(revised(existing(id)?, due_us)), rule(id).map(|it| (it.0, due_us)))
            }
            ScheduleAction::UpdateRepeating { id, due_us, ref repeat, .. } => {
                (id, Some(revised(existing(id)?, due_us)), repeat.clone().map(|it| (it, due_us)))
            }
            ScheduleAction::SendNow(id) => {
                let item = existing(id).ok().filter(|it| it.to.is_some());
                let item = item.ok_or(Rejection::NoSuchScheduled)?;
                let due = Scheduled { revision: item.revision, ..revised(item, entry.clock_us) };
                (id, Some(due), rule(id))
            }
            ScheduleAction::Cancel(id) => existing(id).map(|_| (id, None, None))?,
        };
        if let (Some(item), Some(text)) = (&item, action.text()) {
            let message = item.message.filter(|_| id == revision);
            message.map(|id| self.message(account, id)).transpose()?;
            self.check_scheduled(entry, account, item, text)?;
            let may_repeat = item.to.is_none() || self.has_safe_defaults();
            if repeat.as_ref().is_some_and(|(repeat, _)| !may_repeat || !repeat.is_valid()) {
                return Err(Rejection::Malformed);
            }
            self.check_pending_quota(account, id)?;
        }
        self.replace_scheduled(entry, (account, id), item, repeat);
        let event = Event::Scheduled { index: entry.index, account };
        Ok((CommandResponse::Scheduled { id }, Some(event)))
    }

    /// Adds, replaces or removes an item. A new one replaces the oldest past reminder if the account's quota is full.
    fn replace_scheduled(
        &mut self,
        entry: Entry,
        (account, id): (AccountId, ScheduledId),
        item: Option<Scheduled>,
        repeat: Option<(Repeat, u64)>,
    ) {
        let is_new = id == entry.index;
        let is_full = self.scheduled_by(account).count() >= SCHEDULED_MAX;
        let removed =
            if is_new { self.oldest_past_reminder(account).filter(|_| is_full) } else { Some(id) };
        if let Some(removed) = removed {
            self.scheduled.remove(account, removed);
            self.erasure.record_deletion(entry.time_us);
        }
        if let Some(item) = item {
            self.scheduled.insert(account, id, item);
            if let Some(repeat) = repeat {
                self.scheduled.repeats.insert((account, id), repeat);
            }
        }
    }

    fn destination(
        &self,
        account: AccountId,
        to: &Target,
        draft: Draft<'_>,
    ) -> Result<Destination, Rejection> {
        let placement = self.check_post(account, to, draft)?;
        match placement.conversation {
            Some(id) => Ok(Destination::Conversation(id)),
            None => self.existing_user(placement.name).map(Destination::User),
        }
    }

    fn check_scheduled(
        &self,
        entry: Entry,
        account: AccountId,
        item: &Scheduled,
        text: &str,
    ) -> Result<(), Rejection> {
        check_time(entry, item.due_us)?;
        if item.thread_only && item.message.is_none() {
            return Err(Rejection::Malformed);
        }
        let Some(to) = item.to else {
            return if item.message.is_some() { limits::caption(text) } else { limits::text(text) };
        };
        limits::text(text)?;
        let draft = Draft { text, reply_to: item.message, is_exempt: item.thread_only };
        self.check_post(account, &self.scheduled_target(account, to)?, draft).map(drop)
    }

    /// Checks that the account may have this item beside its others. Past reminders do not count: they make room.
    fn check_pending_quota(&self, account: AccountId, id: ScheduledId) -> Result<(), Rejection> {
        let others =
            self.scheduled_by(account).filter(|(other, it)| *other != id && !it.is_past_reminder());
        if others.count() < SCHEDULED_MAX { Ok(()) } else { Err(Rejection::TooManyScheduled) }
    }

    fn oldest_past_reminder(&self, account: AccountId) -> Option<ScheduledId> {
        let past = self.scheduled_by(account).filter(|(_, it)| it.is_past_reminder());
        past.min_by_key(|(_, it)| it.due_us).map(|(id, _)| id)
    }

    /// The current name of a destination.
    ///
    /// # Errors
    /// The channel is deleted, or the author can no longer see it.
    pub fn scheduled_target(
        &self,
        author: AccountId,
        to: Destination,
    ) -> Result<Target, Rejection> {
        match to {
            Destination::User(user) => {
                self.name(user).map(Target::User).ok_or(Rejection::NoSuchUser)
            }
            Destination::Conversation(id) => {
                self.visible_conversation(author, id)?;
                Target::parse(&self.label(author, id).ok_or(Rejection::NoSuchChannel)?)
            }
        }
    }
}
