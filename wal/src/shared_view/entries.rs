//! The entries of one append, which the queue and the tail cache share without work for each entry.

use std::{
    ops::{Deref, Range},
    sync::Arc,
};

use crate::Entry;

/// Consecutive entries.
#[derive(Clone, Debug)]
pub(crate) enum Entries {
    /// A single entry, which needs no allocation.
    One(Entry),
    Shared(Arc<Vec<Entry>>, Range<usize>),
}

impl Entries {
    /// Returns a part that is not empty.
    pub(super) fn slice(&self, part: Range<usize>) -> Self {
        assert!(!part.is_empty() && part.end <= self.len(), "the part exists");
        match self {
            Self::One(_) => self.clone(),
            Self::Shared(all, range) => {
                Self::Shared(Arc::clone(all), range.start + part.start..range.start + part.end)
            }
        }
    }
}

impl From<Vec<Entry>> for Entries {
    fn from(entries: Vec<Entry>) -> Self {
        let range = 0..entries.len();
        match <[Entry; 1]>::try_from(entries) {
            Ok([entry]) => Self::One(entry),
            Err(mut entries) => {
                // The cache does not count unused capacity.
                entries.shrink_to(2 * range.end);
                Self::Shared(Arc::new(entries), range)
            }
        }
    }
}

impl Deref for Entries {
    type Target = [Entry];

    fn deref(&self) -> &[Entry] {
        match self {
            Self::One(entry) => std::slice::from_ref(entry),
            Self::Shared(all, range) => &all[range.clone()],
        }
    }
}
