//! The archive's set of files, and changes to it.
//!
//! Invariants:
//! - readers keep their set of files for as long as they need it;
//! - a change is durable before it is visible, and obsolete files are removed after that.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{
    mem,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use super::{
    file_cache::{FileCache, HistoryFile},
    file_reader::Source,
    file_writer::FileWriter,
    files::Files,
    list_files::read_copies,
    manifest::{ARCHIVE, ArchiveManifest, CheckpointMeta, number_in},
    manifest_file::ManifestFile,
};
use crate::{Identity, disk::io::Io, error::Error, format::directory};

/// The set of listed files. All changes to it go through this type.
#[derive(Debug)]
pub(super) struct FileSet {
    cache: Arc<FileCache>,
    next_number: AtomicU64,
    /// Locked while `ARCHIVE` is written.
    manifest: Mutex<ManifestFile>,
    /// Locked only briefly, so that readers never wait for a write.
    files: Mutex<Arc<Files>>,
}

impl FileSet {
    /// Opens or creates the archive in this directory.
    pub(super) fn open(io: Arc<dyn Io>, identity: Identity) -> Result<Self, Error> {
        let names = directory::list(&*io)?;
        let newest = names.iter().filter_map(|name| number_in(name)).max();
        let manifest = ManifestFile::open(&*io, identity, newest.is_some())?;
        let listed = manifest.names();
        for name in names.iter().filter(|name| number_in(name).is_some() && !listed.contains(*name))
        {
            // A crash left this file incomplete or obsolete.
            io.remove(name).map_err(Error::io("remove", &io.path(name)))?;
        }
        let (listing, cache) = (&manifest.listing, FileCache::new(io, identity));
        let next_number = newest.unwrap_or(0).saturating_add(1).max(listing.next_number).into();
        let (files, _) =
            Files::default().changed(&cache, &ArchiveManifest::empty(identity), listing)?;
        // If a later version has written any history file, it has written the newest.
        if let Some(file) = files.history.all().max_by_key(|file| file.meta.number) {
            file.open()?;
        }
        Ok(Self { cache, next_number, manifest: manifest.into(), files: Arc::new(files).into() })
    }

    /// Removes every file of the archive.
    pub(super) fn remove(io: &dyn Io) -> Result<(), Error> {
        let names = directory::list(io)?;
        let is_ours = |name: &&String| number_in(name).is_some();
        // Remove `ARCHIVE` last: files without it would look like corruption.
        let last = names.iter().filter(|name| *name == ARCHIVE.name);
        for name in names.iter().filter(is_ours).chain(last) {
            io.remove(name).map_err(Error::io("remove", &io.path(name)))?;
            io.sync_dir().map_err(Error::io("sync the directory of", &io.path(name)))?;
        }
        Ok(())
    }

    /// Durably applies `edit` to `ARCHIVE` and keeps the new files `made`. Does nothing if `edit` returns false.
    pub(super) fn change(
        &self,
        made: &mut [&mut FileWriter],
        edit: impl FnOnce(&mut ArchiveManifest) -> bool,
    ) -> Result<bool, Error> {
        let mut manifest = self.manifest();
        if manifest.is_poisoned {
            return Err(Error::Poisoned);
        }
        let mut listing = manifest.listing.clone();
        if !edit(&mut listing) {
            return Ok(false);
        }
        let (files, replaced) = self.files().changed(&self.cache, &manifest.listing, &listing)?;
        let unlisted = manifest.store(self.io(), listing, made, &self.next_number)?;
        let before = mem::replace(&mut *self.lock_files(), Arc::new(files));
        drop(before);
        // Any other reference belongs to a reader that began earlier.
        replaced.iter().filter(|file| Arc::strong_count(file) > 1).for_each(HistoryFile::pin);
        for name in unlisted {
            // A file that cannot be removed now is removed by the next recovery.
            drop(self.io().remove(&name));
        }
        Ok(true)
    }

    /// Upgrades the archive to version 2, unless it has that version. Bulk entries after all of today's files then get
    /// their own lane.
    pub(super) fn upgrade(&self) -> Result<(), Error> {
        if self.files().mixed_upto.is_some() {
            return Ok(());
        }
        let upgraded = self.change(&mut [], |listing| {
            let last = listing.history_files().map(|file| file.last).max().unwrap_or(0);
            listing.mixed_upto.get_or_insert(last);
            true
        });
        upgraded.map(drop)
    }

    /// Verifies the first list file from `number` on, and returns its number. The next change replaces a damaged one.
    pub(super) fn check_list(&self, number: u64) -> Result<Option<u64>, Error> {
        let lists = self.manifest().lists.metas().into_iter();
        let next = lists.filter(|list| list.number >= number).min_by_key(|list| list.number);
        let Some(list) = next else { return Ok(None) };
        if read_copies(&**self.io(), self.identity(), list, Source::Disk)?.contains(&None) {
            self.manifest().lists.mark_damaged(list.number);
        }
        Ok(Some(list.number))
    }

    /// Replaces the list files that are known to be damaged.
    pub(super) fn repair_lists(&self) -> Result<(), Error> {
        let has_damage = self.manifest().lists.has_damage();
        if has_damage { self.change(&mut [], |_| true).map(drop) } else { Ok(()) }
    }

    pub(super) fn is_staged(&self, meta: &CheckpointMeta) -> bool {
        self.manifest().listing.staged.contains(meta)
    }

    pub(super) fn listing(&self) -> ArchiveManifest {
        self.manifest().listing.clone()
    }

    fn manifest(&self) -> MutexGuard<'_, ManifestFile> {
        self.manifest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn files(&self) -> Arc<Files> {
        Arc::clone(&self.lock_files())
    }

    fn lock_files(&self) -> MutexGuard<'_, Arc<Files>> {
        self.files.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) const fn cache(&self) -> &Arc<FileCache> {
        &self.cache
    }

    pub(super) fn io(&self) -> &Arc<dyn Io> {
        &self.cache.io
    }

    pub(super) fn identity(&self) -> &Identity {
        &self.cache.identity
    }

    /// The number for a new file.
    pub(super) fn next_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }
}
