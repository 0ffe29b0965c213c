//! The contents of `ARCHIVE`: the archive's files and their ranges.
//!
//! Invariants:
//! - a file is complete and durable before it is listed, and is removed only after it is unlisted;
//! - unlisted files are ignored;
//! - a staged checkpoint is listed from its first byte, so it survives a crash, but is unused until adopted.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use super::{
    file_writer::PAGE_BYTES,
    lanes::{Lane, Lanes},
};
use crate::{
    Identity,
    format::{
        cursor::{Cursor, len_u32, len_u64},
        slot_file::{Kind, body_bytes_max},
        vote::{decode_identity, encode_identity},
    },
};

pub(crate) const ARCHIVE: Kind =
    Kind { name: "ARCHIVE", magic: *b"HFWALARC", slot_bytes: 64 * 1024, major_max: 2 };

const CHECKPOINT_PREFIX: &str = "checkpoint-";
const HISTORY_PREFIX: &str = "history-";
const LIST_PREFIX: &str = "list-";

/// Field sizes in bytes of version 1: identity 40, three numbers of 8 each, four counts of 4 each.
const FIXED_BYTES: usize = 80;
/// The size of an item in any of its lists: five numbers.
const ITEM_BYTES: usize = 40;
/// Maximum number of files in an archive of version 1.
const V1_FILES_MAX: usize = body_bytes_max(ARCHIVE).saturating_sub(FIXED_BYTES) / ITEM_BYTES;
/// Maximum number of files in an archive of version 2, apart from its list files.
pub(super) const FILES_MAX: usize = 500_000;

const _: () = assert!(V1_FILES_MAX == 1635, "must match FORMAT.md");

pub(super) fn checkpoint_name(number: u64) -> String {
    format!("{CHECKPOINT_PREFIX}{number:020}.wal")
}

pub(super) fn history_name(number: u64) -> String {
    format!("{HISTORY_PREFIX}{number:020}.wal")
}

pub(super) fn list_name(number: u64) -> String {
    format!("{LIST_PREFIX}{number:020}.wal")
}

/// The number in the name of a file of the archive.
pub(super) fn number_in(name: &str) -> Option<u64> {
    let prefixes = [CHECKPOINT_PREFIX, HISTORY_PREFIX, LIST_PREFIX];
    let digits = prefixes.iter().find_map(|prefix| name.strip_prefix(prefix));
    let digits = digits?.strip_suffix(".wal")?;
    (digits.len() == 20).then(|| digits.parse().ok())?
}

/// A checkpoint, the same on every node that has it.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct CheckpointId {
    /// The last entry that was applied to its state.
    pub index: u64,
    /// That entry's term.
    pub term: u64,
    /// Length in bytes.
    pub bytes: u64,
    /// The CRC-32 of all its bytes.
    pub checksum: u32,
}

/// The contents of `ARCHIVE` and its list files.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct ArchiveManifest {
    pub(super) identity: Identity,
    /// The number for the next file.
    pub(super) next_number: u64,
    /// The last index covered by the history.
    pub(super) upto: u64,
    /// The checkpoint that the history was last filtered by. An entry that is live there but in no file is lost.
    pub(super) live_at: u64,
    /// Up to this index, the main lane also holds the bulk entries. `None` in version 1, which has no other lane.
    pub(super) mixed_upto: Option<u64>,
    /// Newest first.
    pub(super) checkpoints: Vec<CheckpointMeta>,
    /// Ascending.
    pub(super) history: Lanes<Vec<HistoryMeta>>,
    /// The checkpoint being received from other nodes, if any.
    pub(super) staged: Vec<CheckpointMeta>,
    /// The history that belongs to the staged checkpoint, from the entry after `upto` on.
    pub(super) staged_history: Lanes<Vec<HistoryMeta>>,
}

/// A checkpoint and the number of its file.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct CheckpointMeta {
    pub(super) number: u64,
    pub(super) id: CheckpointId,
}

/// Metadata of a history file. It holds its lane's live entries after the previous file's range, up to `last`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct HistoryMeta {
    pub(super) number: u64,
    /// The last index covered, whether or not that entry is stored.
    pub(super) last: u64,
    /// Number of entries.
    pub(super) entries: u64,
    /// End of the frames and start of the index.
    pub(super) frames_end: u64,
    /// Its length.
    pub(super) bytes: u64,
    pub(super) lane: Lane,
}

/// A list file, as `ARCHIVE` refers to it.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct ListMeta {
    pub(super) number: u64,
    /// The number of history files in it.
    pub(super) files: u32,
    pub(super) checksum: u32,
}

impl ArchiveManifest {
    pub(super) fn empty(identity: Identity) -> Self {
        Self {
            identity,
            next_number: 1,
            upto: 0,
            live_at: 0,
            mixed_upto: None,
            checkpoints: Vec::new(),
            history: Lanes::default(),
            staged: Vec::new(),
            staged_history: Lanes::default(),
        }
    }

    pub(super) fn checkpoint_files(&self) -> impl Iterator<Item = &CheckpointMeta> {
        self.checkpoints.iter().chain(&self.staged)
    }

    pub(super) fn history_files(&self) -> impl Iterator<Item = &HistoryMeta> {
        self.history.all().chain(self.staged_history.all())
    }

    /// The number of checkpoints and history files.
    pub(super) fn files(&self) -> usize {
        let Self { checkpoints, history, staged, staged_history, .. } = self;
        [checkpoints.len(), history.len(), staged.len(), staged_history.len()].iter().sum()
    }

    /// The limit of [`Self::files`].
    pub(super) const fn files_max(&self) -> usize {
        if self.mixed_upto.is_some() { FILES_MAX } else { V1_FILES_MAX }
    }

    /// Records that the entries up to `last` were stored without marks. That happens after the upgrade if a state
    /// transfer began with a newer state than the one that is in use now.
    pub(super) fn mix_upto(&mut self, last: u64) {
        if self.history.bulk.is_empty() && self.staged_history.bulk.is_empty() {
            self.mixed_upto = self.mixed_upto.map(|mixed_upto| mixed_upto.max(last));
        }
    }

    /// Whether the history is in order and the staged history follows it.
    pub(super) fn is_sound(&self) -> bool {
        Lane::ALL.into_iter().all(|lane| {
            let (history, staged) = (&self.history[lane], &self.staged_history[lane]);
            let files = || history.iter().chain(staged);
            let is_history = history.last().is_none_or(|file| file.last <= self.upto);
            let is_later = staged.first().is_none_or(|file| file.last > self.upto);
            let ascends = files().is_sorted_by(|file, next| file.last < next.last);
            let have_frames = files().all(|file| file.frames_end <= file.bytes);
            let have_successors = files().all(|file| file.last < u64::MAX);
            is_history && is_later && ascends && have_frames && have_successors
        })
    }

    /// Adds the history files of version 2, which lists them in no order. Returns whether they fit together.
    pub(super) fn add_history(&mut self, mut files: Vec<HistoryMeta>) -> bool {
        files.sort_unstable_by_key(|file| file.last);
        for file in files {
            let is_staged = file.last > self.upto;
            let lanes = if is_staged { &mut self.staged_history } else { &mut self.history };
            lanes[file.lane].push(file);
        }
        self.is_sound()
    }

    fn encode_head(&self, numbers: &[u64], lengths: [usize; 4]) -> Vec<u8> {
        let mut bytes = Vec::new();
        encode_identity(&self.identity, &mut bytes);
        let head = [self.next_number, self.upto, self.live_at];
        bytes.extend(head.iter().chain(numbers).flat_map(|number| number.to_le_bytes()));
        bytes.extend(lengths.into_iter().flat_map(|len| len_u32(len).to_le_bytes()));
        bytes
    }

    fn decode_head(cursor: &mut Cursor<'_>) -> Option<Self> {
        let identity = decode_identity(cursor)?;
        let [next_number, upto, live_at] = numbers(cursor)?;
        Some(Self { next_number, upto, live_at, ..Self::empty(identity) })
    }

    pub(super) fn encode_v1(&self) -> Vec<u8> {
        let Self { checkpoints, history, staged, staged_history, .. } = self;
        let lengths = [checkpoints.len(), history.len(), staged.len(), staged_history.len()];
        let mut bytes = self.encode_head(&[], lengths);
        let items = checkpoints.iter().map(CheckpointMeta::numbers);
        let items = items.chain(history.all().map(HistoryMeta::numbers));
        let items = items.chain(staged.iter().map(CheckpointMeta::numbers));
        let items = items.chain(staged_history.all().map(HistoryMeta::numbers));
        bytes.extend(items.flatten().flat_map(u64::to_le_bytes));
        bytes
    }

    pub(super) fn decode_v1(body: &[u8]) -> Option<Self> {
        let mut cursor = Cursor::new(body);
        let mut listing = Self::decode_head(&mut cursor)?;
        let [checkpoints, history, staged, staged_history] = lengths(&mut cursor)?;
        listing.checkpoints = list(&mut cursor, checkpoints, CheckpointMeta::decode)?;
        listing.history.main = list(&mut cursor, history, HistoryMeta::decode_v1)?;
        listing.staged = list(&mut cursor, staged, CheckpointMeta::decode)?;
        listing.staged_history.main = list(&mut cursor, staged_history, HistoryMeta::decode_v1)?;
        (cursor.is_empty() && listing.is_sound()).then_some(listing)
    }

    /// Encodes version 2. `inline` has the history files that are in none of the `lists`.
    pub(super) fn encode_v2(&self, lists: &[ListMeta], inline: &[HistoryMeta]) -> Vec<u8> {
        let lengths = [self.checkpoints.len(), self.staged.len(), lists.len(), inline.len()];
        let mut bytes = self.encode_head(&[self.mixed_upto.unwrap_or(0)], lengths);
        let checkpoints = self.checkpoint_files().flat_map(CheckpointMeta::numbers);
        bytes.extend(checkpoints.flat_map(u64::to_le_bytes));
        for list in lists {
            bytes.extend_from_slice(&list.number.to_le_bytes());
            bytes.extend_from_slice(&list.files.to_le_bytes());
            bytes.extend_from_slice(&list.checksum.to_le_bytes());
        }
        bytes.extend(HistoryMeta::encode_all(inline));
        bytes
    }

    /// Decodes version 2: the manifest without its history, the list files, and the other history files.
    pub(super) fn decode_v2(body: &[u8]) -> Option<(Self, Vec<ListMeta>, Vec<HistoryMeta>)> {
        let mut cursor = Cursor::new(body);
        let mut listing = Self::decode_head(&mut cursor)?;
        listing.mixed_upto = Some(cursor.u64()?);
        let [checkpoints, staged, lists, inline] = lengths(&mut cursor)?;
        listing.checkpoints = list(&mut cursor, checkpoints, CheckpointMeta::decode)?;
        listing.staged = list(&mut cursor, staged, CheckpointMeta::decode)?;
        let lists = list(&mut cursor, lists, |cursor| {
            Some(ListMeta { number: cursor.u64()?, files: cursor.u32()?, checksum: cursor.u32()? })
        })?;
        Some((listing, lists, HistoryMeta::decode_all(cursor.rest(), inline)?))
    }
}

impl CheckpointMeta {
    fn numbers(&self) -> [u64; 5] {
        let CheckpointId { index, term, bytes, checksum } = self.id;
        [self.number, index, term, bytes, u64::from(checksum)]
    }

    fn decode(cursor: &mut Cursor<'_>) -> Option<Self> {
        let [number, index, term, bytes, checksum] = numbers(cursor)?;
        let checksum = u32::try_from(checksum).ok()?;
        Some(Self { number, id: CheckpointId { index, term, bytes, checksum } })
    }
}

impl HistoryMeta {
    /// The size of an item of version 2: that of version 1, and the lane.
    pub(super) const BYTES: usize = ITEM_BYTES + 8;

    /// The bytes of its frames.
    pub(super) const fn data_bytes(&self) -> u64 {
        self.frames_end.saturating_sub(len_u64(PAGE_BYTES))
    }

    const fn numbers(&self) -> [u64; 5] {
        [self.number, self.last, self.entries, self.frames_end, self.bytes]
    }

    fn decode_v1(cursor: &mut Cursor<'_>) -> Option<Self> {
        let [number, last, entries, frames_end, bytes] = numbers(cursor)?;
        Some(Self { number, last, entries, frames_end, bytes, lane: Lane::Main })
    }

    /// Encodes items of version 2.
    pub(super) fn encode_all(files: &[Self]) -> Vec<u8> {
        let item =
            |file: &Self| file.numbers().into_iter().chain([u64::from(file.lane == Lane::Bulk)]);
        files.iter().flat_map(item).flat_map(u64::to_le_bytes).collect()
    }

    /// Decodes exactly `count` items of version 2.
    pub(super) fn decode_all(bytes: &[u8], count: u32) -> Option<Vec<Self>> {
        let mut cursor = Cursor::new(bytes);
        let files = list(&mut cursor, count, |cursor| {
            let file = Self::decode_v1(cursor)?;
            let lane = *Lane::ALL.get(usize::try_from(cursor.u64()?).ok()?)?;
            Some(Self { lane, ..file })
        });
        files.filter(|_| cursor.is_empty())
    }
}

fn numbers<const N: usize>(cursor: &mut Cursor<'_>) -> Option<[u64; N]> {
    let mut numbers = [0; N];
    for number in &mut numbers {
        *number = cursor.u64()?;
    }
    Some(numbers)
}

fn lengths(cursor: &mut Cursor<'_>) -> Option<[u32; 4]> {
    Some([cursor.u32()?, cursor.u32()?, cursor.u32()?, cursor.u32()?])
}

fn list<T>(
    cursor: &mut Cursor<'_>,
    count: u32,
    item: impl Fn(&mut Cursor<'_>) -> Option<T>,
) -> Option<Vec<T>> {
    (0..count).map(|_| item(cursor)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_round_trips_with_maximum_file_count() {
        let id = |index| CheckpointId { index, term: 3, bytes: 1 << 40, checksum: u32::MAX };
        let meta = |number| CheckpointMeta { number, id: id(number * 100) };
        let file = |number| HistoryMeta {
            number,
            last: number * 10,
            entries: 9,
            frames_end: 8192,
            bytes: 12288,
            lane: Lane::Main,
        };
        let lanes = |main| Lanes { main, bulk: Vec::new() };
        let listing = ArchiveManifest {
            identity: Identity { cluster: 1 << 100, node: 2, store: 3 },
            next_number: 10_000,
            upto: 6000,
            live_at: 7000,
            mixed_upto: None,
            checkpoints: vec![meta(2), meta(1)],
            history: lanes((1..=600).map(file).collect()),
            staged: vec![meta(7)],
            staged_history: lanes((604..=V1_FILES_MAX as u64).map(file).collect()),
        };
        assert_eq!(listing.files(), listing.files_max());
        let bytes = listing.encode_v1();
        assert!(bytes.len() <= body_bytes_max(ARCHIVE));
        assert!(bytes.len() + ITEM_BYTES > body_bytes_max(ARCHIVE));
        assert_eq!(ArchiveManifest::decode_v1(&bytes), Some(listing));
        assert_eq!(ArchiveManifest::decode_v1(bytes.split_last().unwrap().1), None);
    }
}
