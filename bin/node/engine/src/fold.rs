//! The chat state as the service layer sees it, and the subscribers to its events.
//!
//! The replicated log applies the entries. The [`Publisher`] observes them: it buffers their events and wakes the
//! subscribers.
//!
//! Invariants:
//! - the publisher's cursor passes an entry after the state reflects it, and before its proposer gets a response;
//! - a thread that needs both locks takes the state before the progress;
//! - a thread holds at most one lock on the state.

mod body_reader;
pub mod digests;
pub mod event_buffer;
mod fan_out;
mod marker_buffer;
mod subscribers;

use std::{
    cell::Cell,
    error::Error,
    ops::Deref,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use chat::{AffectedAccounts, State};
use machine::Chat;
pub use machine::{inject_fault_for_test, inject_load_fault_for_test};
pub(crate) use replicated_log::backup::{LiveError, LiveReader};
use replicated_log::{
    Batch, Observer,
    applier::{Applier, apply_entry},
};
use replication::{STAMP_BYTES, split_stamp};
use tokio::sync::Notify;
use wal::Entry;

pub use self::event_buffer::{BufferedEvent, Lagged};
pub(crate) use self::{
    body_reader::{BodySelection, bodies_at},
    fan_out::MissedDigests,
    subscribers::Subscriber,
};
use self::{
    digests::Digests,
    event_buffer::EventBuffer,
    subscribers::{Audience, Backlog, Subscribers, Wakeup},
};
use crate::{clock::Clock, history::StateError, metrics::FoldMetrics, wording};

/// The most subscribers that one entry wakes at once. More are woken in slices.
pub const WAKEUPS_AT_ONCE_MAX: usize = 512;
/// The exit code for data that needs an operator. systemd does not restart the node after it.
const PANIC_EXIT_CODE: i32 = 4;

/// The result of applying a proposal.
pub type Submitted = replicated_log::Submitted<chat::Outcome>;

/// The shared handle to the chat state and its subscribers.
#[derive(Debug)]
pub struct Fold {
    pub(crate) applier: Arc<Applier<Chat>>,
    publisher: Arc<Publisher>,
}

/// Publishes the events of applied entries.
#[derive(Debug)]
pub struct Publisher {
    progress: Mutex<Progress>,
    /// Signals that an event was deferred.
    deferred: Notify,
    /// Signals that subscribers were added to the backlog.
    postponed: Notify,
    clock: Arc<Clock>,
    metrics: FoldMetrics,
}

#[derive(Debug, Default)]
struct Progress {
    /// The last entry whose event is published.
    applied: u64,
    events: EventBuffer,
    digests: Digests,
    subscribers: Subscribers,
    /// The subscribers to wake once the proposers have their responses.
    wakeups: Vec<Arc<Wakeup>>,
    backlog: Backlog,
}

thread_local! {
    /// Whether this thread has a [`StateGuard`].
    static IS_READING: Cell<bool> = const { Cell::new(false) };
}

/// A read lock on the chat state.
#[derive(Debug)]
pub(crate) struct StateGuard<'a>(replicated_log::StateGuard<'a, Chat>);

impl Drop for StateGuard<'_> {
    fn drop(&mut self) {
        IS_READING.set(false);
    }
}

impl Deref for StateGuard<'_> {
    type Target = State;

    fn deref(&self) -> &State {
        &self.0
    }
}

impl Fold {
    /// Joins an applier and the publisher that observes it.
    pub const fn new(applier: Arc<Applier<Chat>>, publisher: Arc<Publisher>) -> Self {
        Self { applier, publisher }
    }

    /// The newest applied index.
    pub(crate) fn applied(&self) -> u64 {
        self.progress().applied
    }

    /// The epoch that covers an applied entry. This may block.
    pub(crate) fn epoch_at(&self, index: u64) -> Option<replication::EpochId> {
        self.applier.epoch_at(index)
    }

    /// Locks the state for reading.
    pub(crate) fn state(&self) -> StateGuard<'_> {
        // A second lock would wait for the applier whenever that waits for the first, which a test rarely meets.
        assert!(!IS_READING.replace(true), "this thread has locked the state already");
        StateGuard(self.applier.state())
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.publisher.progress()
    }
}

impl Publisher {
    /// Creates a publisher of the entries after this state.
    pub fn new(state: &State, clock: Arc<Clock>, metrics: FoldMetrics) -> Self {
        clock.on_applied(state);
        let progress = Progress {
            applied: state.applied(),
            events: EventBuffer::after_missing(state.applied()),
            digests: Digests::after(state),
            ..Progress::default()
        };
        Self {
            progress: Mutex::new(progress),
            deferred: Notify::new(),
            postponed: Notify::new(),
            clock,
            metrics,
        }
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Observer<Chat> for Publisher {
    fn applied(&self, Batch { state, entries, results, took, .. }: Batch<'_, Chat>) {
        self.clock.on_applied(state);
        self.metrics.record_batch(entries.len(), took);
        let Progress { applied, events, digests, subscribers, wakeups, backlog } =
            &mut *self.progress();
        for (entry, result) in entries.iter().zip(results) {
            *applied = entry.index;
            let Some(machine::Event { affected, event, deferred }) = result.event.take() else {
                continue;
            };
            let only_for = match affected {
                AffectedAccounts::Nobody => continue,
                AffectedAccounts::Only(two) => Some(two),
                AffectedAccounts::Everyone => None,
            };
            let deferred_except = deferred.as_ref().map(|(_, change)| change.account);
            let (audience, others) = (Audience { only_for, deferred_except }, wakeups.len());
            subscribers.notify(state, entry.index, event.as_ref(), audience, wakeups);
            if wakeups.len() - others > WAKEUPS_AT_ONCE_MAX {
                backlog.extend(wakeups.drain(others..));
                self.postponed.notify_one();
            }
            if let Some(event) = event {
                events.push(event, audience, &entry.payload[STAMP_BYTES..]);
            }
            if let Some((topic, change)) = deferred {
                digests.push(entry.index, topic, change);
                self.deferred.notify_one();
            }
        }
    }

    fn responded(&self) {
        // Release the lock first, because the woken subscribers take it.
        let wakeups = std::mem::take(&mut self.progress().wakeups);
        for wakeup in wakeups {
            wakeup.wake();
        }
    }

    /// The service reads the state without checking that there still is one, so this exits while it is locked.
    fn panicked(&self, error: &(dyn Error + 'static)) {
        tracing::error!(
            "{}",
            error.downcast_ref().map_or_else(|| error.to_string(), wording::state_error)
        );
        std::process::exit(PANIC_EXIT_CODE);
    }
}

/// Applies entries to a standalone state, without responses or events.
pub fn fold_into(state: &mut State, entries: &[Entry]) -> Result<(), StateError> {
    let mut chat = Chat(std::mem::replace(state, State::new(chat::Genesis::default())));
    let applied = entries.iter().try_for_each(|entry| apply_entry(&mut chat, entry, 0).map(drop));
    *state = chat.0;
    applied
}

/// Decodes the timestamp and command of a command entry.
///
/// # Errors
/// The payload is not a command that this version supports.
pub fn command_of(entry: &Entry) -> Result<(u64, chat::Command), StateError> {
    let unreadable = |reason: String| StateError::UnreadableCommand { index: entry.index, reason };
    let (stamp_us, body) =
        split_stamp(&entry.payload).ok_or_else(|| unreadable("no timestamp".to_owned()))?;
    let command = chat::Command::decode(&body).map_err(|error| unreadable(error.to_string()))?;
    Ok((stamp_us, command))
}
