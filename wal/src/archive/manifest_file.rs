//! Reads and writes `ARCHIVE` in either version.
//!
//! Invariant: after a failed write of `ARCHIVE` its contents are unknown, so nothing is changed or removed until it is
//! reopened.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use super::{
    file_writer::FileWriter,
    lanes::Lane,
    list_files::Lists,
    manifest::{ARCHIVE, ArchiveManifest, HistoryMeta, checkpoint_name, history_name, list_name},
};
use crate::{
    Identity,
    disk::io::Io,
    error::{Damage, Error},
    format::slot_file::{Slots, body_bytes_max},
};

/// The `ARCHIVE` file and its contents.
#[derive(Debug)]
pub(super) struct ManifestFile {
    slots: Slots,
    pub(super) listing: ArchiveManifest,
    /// Empty in version 1.
    pub(super) lists: Lists,
    /// Writing `ARCHIVE` failed, so its contents are unknown.
    pub(super) is_poisoned: bool,
}

impl ManifestFile {
    /// Opens the file. It is created if it is unreadable and the archive has no other files.
    pub(super) fn open(io: &dyn Io, identity: Identity, has_files: bool) -> Result<Self, Error> {
        let damaged = |damage| Error::Damaged { path: io.path(ARCHIVE.name), offset: 0, damage };
        let (mut slots, body) = Slots::open(io, ARCHIVE)?;
        let decoded = match body {
            Ok(body) if slots.major == 1 => {
                ArchiveManifest::decode_v1(&body).map(|listing| (listing, Vec::new(), Vec::new()))
            }
            Ok(body) => ArchiveManifest::decode_v2(&body),
            Err(damage) if has_files => return Err(damaged(damage)),
            // `ARCHIVE` was never created, or a crash interrupted its creation.
            Err(_) => {
                let empty = ArchiveManifest::empty(identity);
                slots.store(io, &empty.encode_v1())?;
                Some((empty, Vec::new(), Vec::new()))
            }
        };
        let (mut listing, lists, inline) = decoded.ok_or_else(|| damaged(Damage::Contents))?;
        if listing.identity != identity {
            return Err(damaged(Damage::Misplaced));
        }
        let (lists, history) = Lists::open(io, &identity, &lists, inline)?;
        if !listing.add_history(history) {
            return Err(damaged(Damage::Contents));
        }
        Ok(Self { slots, listing, lists, is_poisoned: false })
    }

    /// The name of every listed file.
    pub(super) fn names(&self) -> BTreeSet<String> {
        let checkpoints = self.listing.checkpoint_files().map(|file| checkpoint_name(file.number));
        let history = self.listing.history_files().map(|file| history_name(file.number));
        let lists = self.lists.metas().into_iter().map(|file| list_name(file.number));
        checkpoints.chain(history).chain(lists).collect()
    }

    /// Durably replaces the contents, and keeps the new files `made`. Returns the names of the files that are no longer
    /// listed.
    pub(super) fn store(
        &mut self,
        io: &Arc<dyn Io>,
        mut listing: ArchiveManifest,
        made: &mut [&mut FileWriter],
        next_number: &AtomicU64,
    ) -> Result<Vec<String>, Error> {
        let limit = listing.files_max();
        let too_many = || Error::TooManySegments { path: io.path(ARCHIVE.name), limit };
        if listing.files() > limit {
            return Err(too_many());
        }
        let (removed, added) = difference(&self.listing, &listing);
        let (mut lists, mut dissolved, mut spilled) = (self.lists.clone(), Vec::new(), Vec::new());
        if listing.mixed_upto.is_some() {
            let is_upgrade = self.listing.mixed_upto.is_none();
            let added = if is_upgrade { listing.history_files().copied().collect() } else { added };
            dissolved = lists.apply(&listing, &removed, added);
            spilled = lists.spill(io, &listing, || next_number.fetch_add(1, Ordering::Relaxed))?;
        }
        listing.next_number = next_number.load(Ordering::Relaxed);
        let (major, body) = match listing.mixed_upto {
            None => (1, listing.encode_v1()),
            Some(_) => (2, listing.encode_v2(&lists.metas(), &lists.inline)),
        };
        if body.len() > body_bytes_max(ARCHIVE) {
            return Err(too_many());
        }
        made.iter_mut().for_each(|file| file.keep());
        spilled.iter_mut().for_each(FileWriter::keep);
        let is_kept = |number| listing.checkpoint_files().any(|file| file.number == number);
        let checkpoints = self.listing.checkpoint_files().filter(|file| !is_kept(file.number));
        let checkpoints = checkpoints.map(|file| checkpoint_name(file.number));
        let history = removed.into_iter().map(history_name);
        let unlisted: Vec<String> =
            checkpoints.chain(history).chain(dissolved.into_iter().map(list_name)).collect();
        // Until the write succeeds, either state may be on disk.
        (self.is_poisoned, self.slots.major) = (true, major);
        self.slots.store(&**io, &body)?;
        (self.is_poisoned, self.listing, self.lists) = (false, listing, lists);
        Ok(unlisted)
    }
}

/// The numbers of the history files that only `before` has, and the files that only `after` has.
fn difference(
    before: &ArchiveManifest,
    after: &ArchiveManifest,
) -> (BTreeSet<u64>, Vec<HistoryMeta>) {
    let (mut removed, mut added) = (BTreeSet::new(), Vec::new());
    for lane in Lane::ALL {
        let pairs = [
            (&before.history[lane], &after.history[lane]),
            (&before.staged_history[lane], &after.staged_history[lane]),
        ];
        for (before, after) in pairs {
            let (front, back) = unchanged_ends(before, after);
            removed.extend(between(before, front, back).iter().map(|file| file.number));
            added.extend_from_slice(between(after, front, back));
        }
    }
    // A file that moved, as from the staged history to the history, has not changed.
    added.retain(|file| !removed.remove(&file.number));
    (removed, added)
}

/// The numbers of equal files at the front and at the back of two lists. A change replaces those between them.
pub(super) fn unchanged_ends(before: &[HistoryMeta], after: &[HistoryMeta]) -> (usize, usize) {
    let is_same = |(one, other): &(&HistoryMeta, &HistoryMeta)| one.number == other.number;
    let front = before.iter().zip(after).take_while(is_same).count();
    let [before, after] = [before, after].map(|files| between(files, front, 0).iter().rev());
    (front, before.zip(after).take_while(is_same).count())
}

/// The items without the first `front` and the last `back`.
pub(super) fn between<T>(items: &[T], front: usize, back: usize) -> &[T] {
    items.get(front..items.len().saturating_sub(back)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;
    use crate::{
        archive::manifest::FILES_MAX,
        tests::{IDENTITY, io},
    };

    #[test]
    fn the_largest_archive_reopens_and_a_change_writes_one_list_file() {
        let dir = tempfile::tempdir().unwrap();
        let (io, next_number) = (io(dir.path()), AtomicU64::new(1_000_000));
        let file = |number| HistoryMeta {
            number,
            last: number,
            entries: 1,
            frames_end: 8192,
            bytes: 9000,
            lane: Lane::Bulk,
        };
        let mut manifest = ManifestFile::open(&*io, IDENTITY, false).unwrap();
        let mut listing = manifest.listing.clone();
        (listing.mixed_upto, listing.upto) = (Some(0), 1 << 40);
        listing.history.bulk = (1..=FILES_MAX as u64).map(file).collect();
        manifest.store(&io, listing.clone(), &mut [], &next_number).unwrap();

        let before = next_number.load(Ordering::Relaxed);
        *listing.history.bulk.get_mut(7_000).unwrap() =
            HistoryMeta { number: 900_000, ..file(7_001) };
        let unlisted = manifest.store(&io, listing.clone(), &mut [], &next_number).unwrap();
        assert_eq!(unlisted, [history_name(7_001), list_name(1_000_013)]);
        assert_eq!(next_number.load(Ordering::Relaxed), before + 1);
        assert_eq!(ManifestFile::open(&*io, IDENTITY, true).unwrap().listing, manifest.listing);

        listing.history.bulk.push(file(900_001));
        let refused = manifest.store(&io, listing, &mut [], &next_number);
        assert_matches!(refused, Err(Error::TooManySegments { limit: FILES_MAX, .. }));
    }
}
