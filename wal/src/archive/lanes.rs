//! The two lanes of history files. Each is a list of files with ascending ranges, and an entry is in at most one.
//!
//! ```text
//!        1 ................ mixed_upto ................................ upto
//! Main   | all live entries      | small entries       | small entries     |
//! Bulk                           | bulk | bulk | bulk | bulk | bulk | bulk |
//! ```
//!
//! An archive of version 1 has only the main lane. After its upgrade, compactions move `mixed_upto` down to 0.

use std::ops::{Index, IndexMut};

/// A kind of history file.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Lane {
    Main,
    /// For the entries that are [marked](crate::IndexSet::with_bulk) as bulk data.
    Bulk,
}

impl Lane {
    pub(super) const ALL: [Self; 2] = [Self::Main, Self::Bulk];

    pub(super) const fn other(self) -> Self {
        match self {
            Self::Main => Self::Bulk,
            Self::Bulk => Self::Main,
        }
    }
}

/// One value for each lane.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Lanes<T> {
    pub(super) main: T,
    pub(super) bulk: T,
}

impl<T> Lanes<T> {
    pub(super) fn from_fn(mut value: impl FnMut(Lane) -> T) -> Self {
        Self { main: value(Lane::Main), bulk: value(Lane::Bulk) }
    }
}

impl<T> Lanes<Vec<T>> {
    /// The items of both lanes.
    pub(super) fn all(&self) -> impl Iterator<Item = &T> {
        self.main.iter().chain(&self.bulk)
    }

    pub(super) const fn len(&self) -> usize {
        self.main.len().saturating_add(self.bulk.len())
    }

    pub(super) fn clear(&mut self) {
        *self = Self { main: Vec::new(), bulk: Vec::new() };
    }
}

impl<T> Index<Lane> for Lanes<T> {
    type Output = T;

    fn index(&self, lane: Lane) -> &T {
        match lane {
            Lane::Main => &self.main,
            Lane::Bulk => &self.bulk,
        }
    }
}

impl<T> IndexMut<Lane> for Lanes<T> {
    fn index_mut(&mut self, lane: Lane) -> &mut T {
        match lane {
            Lane::Main => &mut self.main,
            Lane::Bulk => &mut self.bulk,
        }
    }
}
