//! History files are opened on demand, so startup, memory and descriptors do not grow with their number.
//!
//! Invariant: a file that is removed while a reader still lists it stays open until that reader ends.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{
    collections::VecDeque,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError, Weak,
        atomic::{AtomicBool, Ordering},
    },
};

use super::{
    file_reader::Source,
    history::{EntrySpan, OpenHistory},
    manifest::HistoryMeta,
};
use crate::{Identity, disk::io::Io, error::Error};

/// The number of listed history files that are open. Each has a descriptor, and its block index in memory.
pub(super) const OPEN_FILES_MAX: usize = 32;

/// The history files that are open, the oldest first.
#[derive(Debug)]
pub(super) struct FileCache {
    pub(super) io: Arc<dyn Io>,
    pub(super) identity: Identity,
    open: Mutex<VecDeque<Weak<HistoryFile>>>,
}

/// A listed history file.
#[derive(Debug)]
pub(super) struct HistoryFile {
    pub(super) meta: HistoryMeta,
    cache: Arc<FileCache>,
    contents: Mutex<Option<Arc<OpenHistory>>>,
    /// The file is being removed, so it could not be opened again.
    is_pinned: AtomicBool,
    /// The file is corrupt, so the next compaction should rewrite it.
    needs_rewrite: AtomicBool,
}

impl FileCache {
    pub(super) fn new(io: Arc<dyn Io>, identity: Identity) -> Arc<Self> {
        Arc::new(Self { io, identity, open: Mutex::default() })
    }

    pub(super) fn file(self: &Arc<Self>, meta: HistoryMeta) -> Arc<HistoryFile> {
        Arc::new(HistoryFile {
            meta,
            cache: Arc::clone(self),
            contents: Mutex::default(),
            is_pinned: false.into(),
            needs_rewrite: false.into(),
        })
    }

    /// Records an open file, and closes the oldest if there are too many. Reads in progress are not affected.
    fn admit(&self, file: &Arc<HistoryFile>) {
        let mut open = lock(&self.open);
        open.push_back(Arc::downgrade(file));
        let oldest = if open.len() > OPEN_FILES_MAX { open.pop_front() } else { None };
        drop(open);
        if let Some(oldest) = oldest.and_then(|file| file.upgrade()) {
            lock(&oldest.contents).take_if(|_| !oldest.is_pinned.load(Ordering::Relaxed));
        }
    }
}

impl HistoryFile {
    pub(super) fn open(self: &Arc<Self>) -> Result<Arc<OpenHistory>, Error> {
        let mut contents = lock(&self.contents);
        if let Some(open) = &*contents {
            return Ok(Arc::clone(open));
        }
        let open = Arc::new(OpenHistory::open(&*self.cache.io, &self.cache.identity, self.meta)?);
        *contents = Some(Arc::clone(&open));
        drop(contents);
        if open.is_index_rebuilt() {
            self.mark_for_rewrite();
        }
        self.cache.admit(self);
        Ok(open)
    }

    /// Keeps the file readable after its removal. If it cannot be opened, later reads report it as missing.
    pub(super) fn pin(self: &Arc<Self>) {
        self.is_pinned.store(true, Ordering::Relaxed);
        drop(self.open());
    }

    /// Reads the block that covers `index`.
    ///
    /// # Errors
    /// On an I/O error. Media errors are reported in the result instead.
    pub(super) fn around(self: &Arc<Self>, index: u64) -> Result<EntrySpan, Error> {
        let open = self.open()?;
        let number = open.block_of(index);
        let span = open.span(number, number.saturating_add(1), Source::Cache)?;
        if span.damage.is_some() {
            self.mark_for_rewrite();
        }
        Ok(span)
    }

    pub(super) fn needs_rewrite(&self) -> bool {
        self.needs_rewrite.load(Ordering::Relaxed)
    }

    pub(super) fn mark_for_rewrite(&self) {
        self.needs_rewrite.store(true, Ordering::Relaxed);
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
