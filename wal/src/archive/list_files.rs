//! List files, over which version 2 of `ARCHIVE` spreads its history files, so that a change writes only a small part.
//!
//! `ARCHIVE` itself lists the newest history files. Once there are enough, they move to a new list file. When a history
//! file is removed, its list file is dissolved: the other items return to `ARCHIVE`.
//!
//! Invariants:
//! - every history file is either inline or in exactly one list file;
//! - a list file is written once, and has its items twice, so one corrupt sector loses nothing.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{collections::BTreeSet, sync::Arc};

use super::{
    file_reader::{FileReader, Source},
    file_writer::{FileWriter, PAGE_BYTES},
    history::seed_of,
    manifest::{ArchiveManifest, HistoryMeta, ListMeta, list_name},
};
use crate::{
    Identity,
    disk::io::Io,
    error::{Damage, Error},
    format::cursor::{len_u32, len_u64, to_usize},
};

/// The items of a list file. A small archive has shorter lists, so that it uses the same code as a large one.
const ITEMS_MAX: usize = 512;
const ITEMS_MIN: usize = 4;
/// A new list file takes this share of all history files, within those limits.
const SHARE: usize = 8;

/// The distribution of the history files over `ARCHIVE` and the list files.
#[derive(Clone, Debug, Default)]
pub(super) struct Lists {
    files: Vec<ListFile>,
    pub(super) inline: Vec<HistoryMeta>,
}

#[derive(Clone, Debug)]
struct ListFile {
    meta: ListMeta,
    /// The numbers of its history files.
    numbers: Arc<[u64]>,
    /// A copy is corrupt, so the next change dissolves the file.
    is_damaged: bool,
}

impl Lists {
    /// Reads the list files, and returns all history files too.
    pub(super) fn open(
        io: &dyn Io,
        identity: &Identity,
        lists: &[ListMeta],
        inline: Vec<HistoryMeta>,
    ) -> Result<(Self, Vec<HistoryMeta>), Error> {
        let (mut files, mut all) = (Vec::new(), inline.clone());
        for &meta in lists {
            let [first, second] = read_copies(io, identity, meta, Source::Cache)?;
            let is_damaged = first.is_none() || second.is_none();
            let path = || io.path(&list_name(meta.number));
            let damaged = || Error::Damaged { path: path(), offset: 0, damage: Damage::BothSlots };
            let items = first.or(second).ok_or_else(damaged)?;
            let numbers = items.iter().map(|file| file.number).collect();
            files.push(ListFile { meta, numbers, is_damaged });
            all.extend(items);
        }
        Ok((Self { files, inline }, all))
    }

    pub(super) fn metas(&self) -> Vec<ListMeta> {
        self.files.iter().map(|file| file.meta).collect()
    }

    pub(super) fn mark_damaged(&mut self, number: u64) {
        let files = self.files.iter_mut().filter(|file| file.meta.number == number);
        files.for_each(|file| file.is_damaged = true);
    }

    pub(super) fn has_damage(&self) -> bool {
        self.files.iter().any(|file| file.is_damaged)
    }

    /// Applies a change whose result is `listing`. Returns the numbers of the dissolved list files.
    pub(super) fn apply(
        &mut self,
        listing: &ArchiveManifest,
        removed: &BTreeSet<u64>,
        added: Vec<HistoryMeta>,
    ) -> Vec<u64> {
        let has_removed = |file: &ListFile| file.numbers.iter().any(|it| removed.contains(it));
        let is_stale =
            |file: &mut ListFile| file.is_damaged || !removed.is_empty() && has_removed(file);
        let dissolved: Vec<ListFile> = self.files.extract_if(.., is_stale).collect();
        self.inline.retain(|file| !removed.contains(&file.number));
        if !dissolved.is_empty() {
            let numbers: BTreeSet<u64> =
                dissolved.iter().flat_map(|file| file.numbers.iter().copied()).collect();
            let remaining = listing.history_files().filter(|file| numbers.contains(&file.number));
            self.inline.extend(remaining);
        }
        self.inline.extend(added);
        dissolved.iter().map(|file| file.meta.number).collect()
    }

    /// Moves inline items to new list files while there are enough. Returns those files, which are durable.
    pub(super) fn spill(
        &mut self,
        io: &Arc<dyn Io>,
        listing: &ArchiveManifest,
        mut next_number: impl FnMut() -> u64,
    ) -> Result<Vec<FileWriter>, Error> {
        let (length, mut made) =
            ((listing.files() / SHARE).clamp(ITEMS_MIN, ITEMS_MAX), Vec::new());
        while self.inline.len() >= length {
            let items: Vec<HistoryMeta> = self.inline.drain(..length).collect();
            let (number, mut bytes) = (next_number(), HistoryMeta::encode_all(&items));
            let checksum = seed_of(&listing.identity, number).crc(0, &[&bytes]);
            bytes.resize(bytes.len().next_multiple_of(PAGE_BYTES), 0);
            let mut output = FileWriter::create(io, list_name(number))?;
            output.push(&bytes.repeat(2))?;
            output.finish()?;
            made.push(output);
            let meta = ListMeta { number, files: len_u32(length), checksum };
            let numbers = items.iter().map(|file| file.number).collect();
            self.files.push(ListFile { meta, numbers, is_damaged: false });
        }
        Ok(made)
    }
}

/// Reads both copies of a list file. One that is corrupt or missing is `None`.
pub(super) fn read_copies(
    io: &dyn Io,
    identity: &Identity,
    meta: ListMeta,
    source: Source,
) -> Result<[Option<Vec<HistoryMeta>>; 2], Error> {
    let input = FileReader::open_plain(io, list_name(meta.number))?;
    let len = to_usize(meta.files.into()).min(ITEMS_MAX).saturating_mul(HistoryMeta::BYTES);
    let copy = |offset: usize| {
        let bytes = match input.read(len_u64(offset), len_u64(offset.saturating_add(len)), source) {
            Err(Error::Rotten { .. }) => return Ok(None),
            read => read?,
        };
        let is_intact = seed_of(identity, meta.number).crc(0, &[&bytes]) == meta.checksum;
        Ok(HistoryMeta::decode_all(&bytes, meta.files).filter(|_| is_intact))
    };
    Ok([copy(0)?, copy(len.next_multiple_of(PAGE_BYTES))?])
}
