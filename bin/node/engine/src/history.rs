//! Access to the stored message bodies, and the repair of those that cannot be read.

mod unreadable;

use std::{
    ops::Deref,
    sync::{Arc, Mutex},
};

pub use replicated_log::error::StateError;
pub use wal::Store;

/// A chat state and the log metadata up to it.
pub type Start = replicated_log::start::Start<machine::Chat>;

/// The archiver's queue, and the record of the bodies that could not be read.
#[derive(Clone, Debug, Default)]
pub struct History {
    queue: replicated_log::history::History,
    unreadable: Arc<Mutex<unreadable::Unreadable>>,
}

impl From<replicated_log::history::History> for History {
    fn from(queue: replicated_log::history::History) -> Self {
        Self { queue, unreadable: Arc::default() }
    }
}

impl Deref for History {
    type Target = replicated_log::history::History;

    fn deref(&self) -> &Self::Target {
        &self.queue
    }
}
