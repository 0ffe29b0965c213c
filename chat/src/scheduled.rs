//! Scheduled messages and reminders, which only their author sees. `due` posts them.
//!
//! Invariants:
//! - An item's text is in the log entry that is its revision. That entry is live while the item refers to it.
//! - An item stays until it is posted, its author deletes it, or it has ended and outlived the retention period. Only
//!   a past reminder makes room for a new item.

mod due;
mod expiry;
mod hold;
pub(crate) mod store;

use alloc::string::String;

use serde::{Deserialize, Serialize};

pub use self::due::{Due, ROUND_ITEMS};
use crate::{
    AccountId, Action, Command, CommandResponse, ConversationId, Event, MessageId, Rejection,
    SessionId, State, Target,
    api_tokens::scope::Credential,
    apply::{Caller, Entry, ExecResult},
    limits::{self, DAY_US, SAFEGUARDS_LEVEL, shrinkable},
    messages::Draft,
};

/// Scheduled messages and reminders per account.
pub const SCHEDULED_MAX: usize = shrinkable(100);
/// The longest time until an item is due, or a pause ends.
pub const AHEAD_US_MAX: u64 = 366 * DAY_US;

/// The index of the entry that created an item.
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
    /// Replace an item's text and time. One that has ended is pending again.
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
    /// The login session that wrote this revision, from [`SAFEGUARDS_LEVEL`] on. Stored in its own checkpoint section.
    #[serde(skip)]
    session: Option<SessionId>,
    /// The index and log time at which it ended, and the reason.
    pub ended: Option<(u64, u64, Ending)>,
}

impl ScheduleAction {
    pub(crate) const fn text(&self) -> Option<&str> {
        match self {
            Self::Create { text, .. } | Self::Update { text, .. } => Some(text.as_str()),
            Self::Cancel(_) => None,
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
        let session = (token.is_none() && self.level >= SAFEGUARDS_LEVEL).then_some(caller.session);
        let existing = |id| self.scheduled_item(account, id).ok_or(Rejection::NoSuchScheduled);
        let (id, removed, added) = match *action {
            ScheduleAction::Create { ref to, message, thread_only, ref text, due_us } => {
                let draft = Draft { text, reply_to: message, is_exempt: thread_only };
                let to = to.as_ref().map(|to| self.destination(account, to, draft)).transpose()?;
                message.map(|id| self.message(account, id)).transpose()?;
                let item = Scheduled {
                    to,
                    message,
                    thread_only,
                    due_us,
                    revision,
                    token,
                    session,
                    ended: None,
                };
                self.check_scheduled(entry, account, &item, text)?;
                (revision, self.item_to_evict(account)?, Some(item))
            }
            ScheduleAction::Update { id, ref text, due_us } => {
                let item =
                    Scheduled { due_us, revision, token, session, ended: None, ..existing(id)? };
                self.check_scheduled(entry, account, &item, text)?;
                (id, Some(id), Some(item))
            }
            ScheduleAction::Cancel(id) => existing(id).map(|_| (id, Some(id), None))?,
        };
        if let Some(removed) = removed {
            self.scheduled.remove(account, removed);
            self.erasure.record_deletion(entry.time_us);
        }
        if let Some(item) = added {
            self.scheduled.insert(account, id, item);
        }
        Ok((
            CommandResponse::Scheduled { id },
            Some(Event::Scheduled { index: entry.index, account }),
        ))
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

    /// The past reminder that a new item replaces, if the account's quota is full.
    fn item_to_evict(&self, account: AccountId) -> Result<Option<ScheduledId>, Rejection> {
        if self.scheduled_by(account).count() < SCHEDULED_MAX {
            return Ok(None);
        }
        let past = self
            .scheduled_by(account)
            .filter(|(_, it)| matches!(it.ended, Some((.., Ending::Reminded))));
        past.min_by_key(|(_, it)| it.due_us)
            .map(|(id, _)| Some(id))
            .ok_or(Rejection::TooManyScheduled)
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
