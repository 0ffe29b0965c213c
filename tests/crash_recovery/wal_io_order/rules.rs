//! The required order of the log's I/O calls: rules F1 to F13, F22 and F23, and those of `FORMAT.md`.
//!
//! Invariant: this uses none of the log's code. Manifests and batches are parsed from the written bytes according
//! to `FORMAT.md`.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    ops::Range,
};

const SECTOR: u64 = 512;
/// Offset of a segment's first batch.
const DATA_AT: u64 = 4096;
/// The files that hold two copies (slots) of their contents, with the slot size.
const SLOT_FILES: [(&str, u64); 2] = [("MANIFEST", 64 * 1024), ("VOTE", 4096)];
/// Offset of the sequence number in a slot; the state follows it.
const STATE_AT: usize = 24;
/// Offset of the segment list in a manifest slot, and the size of one item.
const LIST_AT: usize = 32 + 72;
const LISTED_BYTES: usize = 32;
/// The value that the manifest stores as the first batch number of a purged segment.
const DROPPED: u64 = u64::MAX - 1;

/// One process's I/O history, and the state left by its predecessor.
#[derive(Debug, Default)]
pub(super) struct Protocol {
    files: BTreeMap<String, FileState>,
    /// Files created or removed since the last directory sync.
    unsynced_names: BTreeSet<String>,
    /// The segments in the newest manifest that is durable in both slots.
    listed: BTreeSet<String>,
    /// The segments in the manifest that is currently being written.
    writing: Option<BTreeSet<String>>,
    /// The segments listed as dropped, which may be removed.
    dropped: BTreeSet<String>,
    /// The slot contents written by this process.
    slots: BTreeMap<String, [Vec<u8>; 2]>,
    is_locked: bool,
    is_open: bool,
    /// Whether the manifest was rewritten, with a higher epoch, since the lock was taken.
    is_epoch_raised: bool,
    /// A write or sync failed for a reason other than a full disk.
    has_failed: bool,
    /// The segment that received the last batch.
    active: Option<String>,
    /// Batches written and files synced since [`Protocol::begin_counting`].
    pub(super) batches: u64,
    pub(super) syncs: u64,
    /// Counts of checked calls, so that a test can assert coverage.
    pub(super) maps: u64,
    pub(super) rotations: u64,
    pub(super) truncations: u64,
    pub(super) removals: u64,
}

/// The tracked state of one file.
#[derive(Clone, Debug, Default)]
struct FileState {
    len: u64,
    /// Whether this process created the file and is still initializing it with zeros and a header.
    is_new: bool,
    /// Written since it was last synced.
    is_dirty: bool,
    /// Those writes include more than the footer of a full segment. Such a footer only repeats what durable batches say,
    /// so it is true whether or not it has reached the disk.
    has_unsynced_data: bool,
    is_mapped: bool,
    /// Whether the page cache may differ from the disk, because a process died or a sync failed.
    is_cache_suspect: bool,
    is_synced_here: bool,
    /// The sectors that were dropped from the cache since it was opened.
    dropped: BTreeSet<u64>,
    /// The start and end offset of each batch that this process wrote.
    batches: BTreeMap<u64, u64>,
    /// Whether the segment's first batch has been written but not yet synced.
    is_start_unsynced: bool,
}

impl FileState {
    /// Whether the cache may differ from the disk in this range.
    fn may_differ_from_disk(&self, range: Range<u64>) -> bool {
        let is_dropped = || sectors(range, self.len).all(|sector| self.dropped.contains(&sector));
        self.is_cache_suspect && !(self.is_synced_here && is_dropped())
    }
}

impl Protocol {
    /// Returns the initial state for the process that follows `dead`. Data that `dead` did not sync cannot be
    /// trusted.
    pub(super) fn after(dead: &Self) -> Self {
        // The next process reads the manifest from the page cache, so it sees an unfinished write.
        let listed = dead.writing.as_ref().unwrap_or(&dead.listed).clone();
        let doubtful = |(name, state): (&String, &FileState)| {
            // An unlisted segment is read only to check that it is empty.
            let is_used = !is_segment(name) || listed.contains(name);
            let is_cache_suspect =
                is_used && (state.has_unsynced_data || state.may_differ_from_disk(0..state.len));
            (name.clone(), FileState { is_cache_suspect, ..FileState::default() })
        };
        Self {
            files: dead.files.iter().map(doubtful).collect(),
            unsynced_names: dead.unsynced_names.clone(),
            listed,
            dropped: dead.dropped.clone(),
            ..Self::default()
        }
    }

    /// Checks the state at the end of recovery.
    pub(super) fn opened(&mut self) {
        assert!(self.is_epoch_raised, "the epoch is raised before the log is open");
        let counts = |name: &String| !is_segment(name) || self.listed.contains(name);
        assert!(!self.unsynced_names.iter().any(counts), "F7: {:?}", self.unsynced_names);
        self.is_open = true;
    }

    /// Checks that everything is synced when an operation is acknowledged.
    pub(super) fn acknowledged(&self) {
        for (name, state) in &self.files {
            assert!(state.is_new || !state.is_dirty, "{name} is not synced");
        }
        for (name, [first, second]) in &self.slots {
            assert!(first == second, "F17: the two slots of {name} differ");
        }
        assert!(self.writing.is_none(), "the manifest is not synced");
    }

    pub(super) fn begin_counting(&mut self) {
        (self.batches, self.syncs) = (0, 0);
    }

    fn state(&mut self, name: &str) -> &mut FileState {
        self.files.entry(name.to_owned()).or_default()
    }

    /// Records a failed write or sync.
    pub(super) fn failed(&mut self, error: &io::Error) {
        self.has_failed |= error.kind() != io::ErrorKind::StorageFull;
    }

    pub(super) fn lock(&mut self) {
        self.is_locked = true;
        self.is_epoch_raised = false;
    }

    pub(super) fn create(&mut self, name: &str) {
        assert!(self.is_locked, "F22: {name} is created without the lock");
        self.unsynced_names.insert(name.to_owned());
        let new = FileState { is_new: true, is_synced_here: true, ..FileState::default() };
        self.files.insert(name.to_owned(), new);
    }

    pub(super) fn open(&mut self, name: &str, len: u64) {
        self.state(name).len = len;
    }

    pub(super) fn remove(&mut self, name: &str) {
        assert!(self.is_locked, "F22: {name} is removed without the lock");
        assert!(!self.listed.contains(name), "{name} is listed and removed");
        let is_synced = self.writing.is_none() || !self.dropped.contains(name);
        assert!(is_synced, "{name} is removed before its purge is durable in the manifest");
        self.removals += u64::from(self.dropped.contains(name));
        self.unsynced_names.insert(name.to_owned());
        self.files.remove(name);
    }

    pub(super) fn sync_dir(&mut self) {
        assert!(self.is_locked, "F22: the directory is synced without the lock");
        self.unsynced_names.clear();
    }

    pub(super) fn read(&mut self, name: &str, offset: u64, len: usize) {
        let is_segment = is_segment(name);
        let state = self.state(name);
        assert!(offset + len as u64 <= state.len, "{name}: a read beyond the end");
        // Before locking, a process only checks whether a log exists.
        if !self.is_locked || (is_segment && offset < DATA_AT) {
            return;
        }
        let state = self.state(name);
        assert!(
            !state.may_differ_from_disk(offset..offset + len as u64),
            "F2, F3: {name} is read at {offset} before it was synced and dropped from the cache"
        );
        if is_segment && state.is_cache_suspect {
            // Removed files do not matter.
            let mut made = self.unsynced_names.iter().filter(|name| self.files.contains_key(*name));
            assert_eq!(made.next(), None, "F3: read before the directory was synced");
        }
    }

    pub(super) fn write(&mut self, name: &str, offset: u64, bytes: &[u8]) {
        assert!(self.is_locked, "F22: {name} is written without the lock");
        assert!(!self.has_failed, "F1: {name} is written after something failed");
        let end = offset + bytes.len() as u64;
        let state = self.state(name);
        assert!(!state.is_mapped, "F4, F5: {name} is written at {offset} while it is mapped");
        if state.is_new {
            assert!(
                offset <= state.len,
                "F10: {name} must be zero-filled sequentially, without holes"
            );
            state.len = state.len.max(end);
        }
        assert!(end <= state.len, "F8, F10: a write to {name} changes its length");
        match name {
            "MANIFEST" | "VOTE" => self.write_slot(name, offset, bytes),
            _ if self.state(name).is_new => self.write_new(name, offset, bytes),
            _ => self.write_segment(name, offset, bytes),
        }
        let is_full = is_segment(name) && self.active.as_deref() != Some(name);
        let state = self.state(name);
        state.is_dirty = true;
        state.has_unsynced_data |= !is_full || is_zero(bytes) || offset < data_end(state.len);
    }

    /// Checks that both slots are never unsynced at once.
    fn write_slot(&mut self, name: &str, offset: u64, bytes: &[u8]) {
        if self.state(name).is_new {
            assert!(is_zero(bytes), "F10: a new {name} must be filled with zeros");
            return;
        }
        assert!(!self.state(name).is_dirty, "F12, F17: both slots of {name} are written at once");
        let (_, size) = SLOT_FILES.into_iter().find(|file| file.0 == name).unwrap();
        assert!(
            offset == 0 || offset == size,
            "{name} is written at {offset}, which is not the start of a slot"
        );
        let slots = self.slots.entry(name.to_owned()).or_default();
        slots[usize::from(offset > 0)] = bytes[STATE_AT..].to_vec();
        match name {
            "MANIFEST" => self.write_manifest(bytes),
            _ => self.write_vote(),
        }
    }

    /// Checks that every listed segment is durable: file, directory entry, length and zeros.
    fn write_manifest(&mut self, bytes: &[u8]) {
        let listed = listed_in(bytes, false);
        for name in listed.difference(&self.listed) {
            let state = self.files.get(name);
            let state =
                state.unwrap_or_else(|| panic!("F23: {name} is listed but was never created"));
            assert!(!state.is_dirty, "F7: {name} is listed before it is synced");
            assert!(
                !self.unsynced_names.contains(name),
                "F7: {name} is listed before the directory is synced"
            );
        }
        let dropped = listed_in(bytes, true);
        let mut gone = self.listed.iter().chain(&self.dropped);
        let is_known = |name: &String| listed.contains(name) || dropped.contains(name);
        let is_removed =
            |name: &String| !self.files.contains_key(name) && !self.unsynced_names.contains(name);
        assert!(
            gone.all(|name| is_known(name) || is_removed(name)),
            "a segment left the manifest before it was durably removed"
        );
        self.dropped = dropped;
        self.writing = Some(listed);
    }

    /// Checks that the vote file is never ahead of the log.
    fn write_vote(&self) {
        let mut old = self.files.iter().filter(|(name, state)| is_segment(name) && !state.is_new);
        assert!(old.all(|(_, state)| !state.is_dirty), "the vote file is written before the log");
    }

    fn write_new(&mut self, name: &str, offset: u64, bytes: &[u8]) {
        let is_header = offset == 0 && bytes.starts_with(b"HFWALSEG");
        assert!(
            is_header || is_zero(bytes),
            "F10: a new {name} may only receive zeros and its header"
        );
    }

    fn write_segment(&mut self, name: &str, offset: u64, bytes: &[u8]) {
        let end = offset + bytes.len() as u64;
        if is_zero(bytes) {
            assert!(!self.is_open, "F16: only recovery truncates: {name} at {offset}");
            self.truncations += 1;
            return;
        }
        if offset >= data_end(self.state(name).len) {
            self.write_footer(name, end);
            return;
        }
        if !bytes.starts_with(b"WBAT") {
            panic!("{name}: the data written at {offset} is not a batch");
        }
        assert!(self.is_epoch_raised, "{name}: a batch before the epoch was raised");
        assert!(
            self.listed.contains(name),
            "F23: {name} receives a batch but is not in the manifest"
        );
        assert!(
            !self.unsynced_names.contains(name),
            "F7: {name} receives a batch before the directory is synced"
        );
        assert!(
            offset >= DATA_AT && offset.is_multiple_of(SECTOR),
            "F13: a batch must start at a sector boundary"
        );
        assert!(end.is_multiple_of(SECTOR), "F13: a batch must end at a sector boundary");
        let is_start = bytes[4] == 2;
        assert_eq!(
            is_start,
            offset == DATA_AT,
            "exactly the first batch of a segment must be a segment start"
        );
        if is_start {
            let mut others = self.files.iter().filter(|(other, _)| is_segment(other));
            let clean = others.all(|(_, state)| state.is_new || !state.is_dirty);
            assert!(clean, "F7: {name} is started before the segment before it is synced");
            self.rotations += 1;
        }
        let state = self.state(name);
        assert!(!state.is_start_unsynced, "{name}: a batch before its start is durable");
        let before = state.batches.range(..end).next_back();
        assert!(
            before.is_none_or(|(_, &before)| before <= offset),
            "F13: two batches of {name} share a sector at {offset}"
        );
        state.batches.insert(offset, end);
        state.is_start_unsynced = is_start;
        self.active = Some(name.to_owned());
        self.batches += 1;
    }

    /// Checks that a footer is written only after the next segment has durably started, or at shutdown.
    fn write_footer(&mut self, name: &str, end: u64) {
        assert!(end <= self.state(name).len, "{name}: a footer beyond the end");
        if self.active.as_deref() != Some(name) {
            assert!(!self.state(name).is_start_unsynced);
            let active = self.active.clone();
            let is_due = active.is_some_and(|active| self.state(&active).is_start_unsynced);
            assert!(!is_due, "{name}: a footer before the next segment has durably begun");
        }
    }

    pub(super) fn sync(&mut self, name: &str, all: bool) {
        assert!(
            self.is_locked || self.state(name).len > 0,
            "F22: {name} is synced without the lock"
        );
        assert!(!self.has_failed, "F1: {name} is synced after something failed");
        assert!(
            !all || self.state(name).is_new,
            "F11: {name} is synced with fsync instead of fdatasync"
        );
        self.syncs += 1;
    }

    pub(super) fn synced(&mut self, name: &str) {
        let state = self.state(name);
        state.is_new &= is_segment(name);
        (state.is_dirty, state.has_unsynced_data) = (false, false);
        state.is_synced_here = true;
        state.is_start_unsynced = false;
        let are_slots_equal = self.slots.get(name).is_some_and(|slots| slots[0] == slots[1]);
        if name == "MANIFEST"
            && are_slots_equal
            && let Some(listed) = self.writing.take()
        {
            for name in &listed {
                self.state(name).is_new = false;
            }
            self.listed = listed;
            self.is_epoch_raised = true;
        }
    }

    pub(super) fn set_len(&self, name: &str) {
        panic!("F5, F8: {name} is resized");
    }

    pub(super) fn drop_cache(&mut self, name: &str, range: Range<u64>) {
        let state = self.state(name);
        assert!(state.is_synced_here, "F2: {name} leaves the cache before it was synced");
        state.dropped.extend(sectors(range, state.len));
    }

    pub(super) fn map(&mut self, name: &str, range: Range<u64>) {
        assert!(self.is_open, "F6: recovery maps {name}");
        assert_ne!(self.active.as_deref(), Some(name), "F4: {name} is mapped and still written");
        let state = self.state(name);
        assert!(!state.is_dirty, "F4: {name} is mapped and not synced");
        assert!(
            !state.may_differ_from_disk(range),
            "F2: {name} is mapped while its cached pages may differ from the disk"
        );
        state.is_mapped = true;
        self.maps += 1;
    }
}

/// The sectors that a range of a file touches.
fn sectors(range: Range<u64>, len: u64) -> Range<u64> {
    range.start / SECTOR..range.end.min(len).div_ceil(SECTOR)
}

fn is_segment(name: &str) -> bool {
    name.starts_with("seg-")
}

/// Offset of the footer area in a segment of this size.
const fn data_end(len: u64) -> u64 {
    len - ((len / 128).next_multiple_of(4096) + 4096)
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|&byte| byte == 0)
}

/// Returns the names of the purged segments in a manifest slot if `dropped` is set, and of the other segments
/// otherwise.
fn listed_in(slot: &[u8], dropped: bool) -> BTreeSet<String> {
    let number = |at: usize| u64::from_le_bytes(slot[at..at + 8].try_into().unwrap());
    let count = u32::from_le_bytes(slot[LIST_AT - 8..LIST_AT - 4].try_into().unwrap());
    (0..count as usize)
        .map(|n| LIST_AT + n * LISTED_BYTES)
        .filter(|at| dropped == (number(at + 24) == DROPPED))
        .map(|at| format!("seg-{:020}.wal", number(at)))
        .collect()
}
