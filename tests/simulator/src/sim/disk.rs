//! An in-memory disk that loses unsynced data on a crash and supports fault injection.
//!
//! Invariants:
//! - a synced sector survives a crash, and an unsynced sector keeps any one of its versions since the last sync;
//! - creating or removing a file is durable only after a directory sync, even if the file itself was synced;
//! - a file's length, like a sector, is durable only after a sync;
//! - the first write to a sector that was only allocated fails on a full disk;
//! - the same seed and calls produce the same disk;
//! - calls through the handles of a dead process fail.
//!
//! ```text
//! write_at -> unsynced versions per sector --sync--> durable sectors
//!                      \--crash--> one of: durable, any version (or garbage)
//! ```

mod inode;
mod io;
mod random;
mod volume;

#[cfg(test)]
mod tests;

use std::{
    fmt,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use wal::Io;

use self::{inode::Inode, io::SimIo, random::Random, volume::Volume};

/// The default unit of atomic writes, and the unit in which sectors are numbered and corrupted.
pub const SECTOR_BYTES: usize = 512;

/// A simulated disk. Clones refer to the same disk.
#[derive(Clone)]
pub struct SimDisk {
    disk: Arc<Mutex<Volume>>,
}

/// A kind of I/O call.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub enum Call {
    /// Reading data or a length, mapping, or dropping the cache.
    Read,
    /// Writing data or a length.
    Write,
    /// Syncing a file or the directory.
    Sync,
    /// Creating a file.
    Create,
    /// Opening a file or taking a lock.
    Open,
    /// Removing a file.
    Remove,
    /// Listing the directory.
    List,
}

impl Call {
    /// All kinds.
    pub const ALL: [Self; 7] =
        [Self::Read, Self::Write, Self::Sync, Self::Create, Self::Open, Self::Remove, Self::List];
}

/// A fault injected into a call. One that does not apply to the call acts as [`Fault::Eio`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Fault {
    /// `EIO`. A failed write may still take effect. As on Linux, a failed sync marks its pages as clean: reads
    /// return them and later syncs succeed, but they never reach the disk.
    Eio,
    /// `ENOSPC`; the call has no effect.
    Full,
    /// A write that is acknowledged but never reaches the disk.
    Lost,
    /// A write that lands at a later sector; the intended sector is unchanged.
    Misdirected {
        /// The distance from the intended position, in sectors.
        sectors: u64,
    },
    /// A read that returns the data from before the last sync.
    Stale,
}

/// An unsynced directory entry, sector or file length, which a crash may leave in one of several states.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct UnsyncedItem {
    /// The affected name, sector or length.
    pub what: ItemKind,
    /// Number of possible states: the synced one, each later version, and garbage if enabled.
    pub states: usize,
}

/// A unit that a crash resolves independently. Files are numbered in creation order.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum ItemKind {
    /// A directory entry: whether the name exists, and which file it refers to.
    Name(String),
    /// The contents of a sector.
    Sector {
        /// The file number.
        file: u64,
        /// The sector number.
        number: u64,
    },
    /// The length of a file.
    Length {
        /// The file number.
        file: u64,
    },
}

impl SimDisk {
    /// Creates an empty disk. The seed determines which unsynced data survives a crash.
    #[must_use]
    pub fn new(seed: u64) -> Self {
        Self { disk: Arc::new(Mutex::new(Volume::new(seed))) }
    }

    /// Returns the running process's handle. Get a new one after [`SimDisk::crash`] or [`SimDisk::kill`].
    #[must_use]
    pub fn io(&self) -> Arc<dyn Io> {
        let process = self.lock().process;
        Arc::new(SimIo { disk: self.clone(), process })
    }

    /// Simulates a power failure. Each unsynced sector, length and name is independently kept or lost. All handles
    /// and locks become invalid, and pending faults are cancelled.
    pub fn crash(&self) {
        self.lock().crash();
    }

    /// Returns everything unsynced, in the order that [`SimDisk::crash_with`] expects.
    #[must_use]
    pub fn unsynced_items(&self) -> Vec<UnsyncedItem> {
        self.lock().unsynced_items()
    }

    /// Like [`SimDisk::crash`], but the caller chooses the state of each unsynced item. 0 is the last synced
    /// version, the next numbers are the later versions, and the number after those is garbage.
    ///
    /// # Panics
    /// If the number of choices differs from the number of unsynced items.
    pub fn crash_with(&self, choices: &[usize]) {
        self.lock().crash_with(choices);
    }

    /// Returns a hash of the disk's contents, valid right after a crash.
    #[must_use]
    pub fn image(&self) -> u64 {
        self.lock().image()
    }

    /// Simulates the death of the process while the machine keeps running. Unsynced data stays in the cache, and
    /// all handles and locks become invalid.
    pub fn kill(&self) {
        self.lock().end_process();
    }

    /// Sets whether a crash may leave garbage in unsynced sectors. Off by default.
    pub fn set_garbage(&self, garbage: bool) {
        self.lock().garbage = garbage;
    }

    /// Sets the logical sector size, which files report to the log. A write then rewrites whole sectors of this
    /// size, and a crash keeps, loses or destroys each as a unit.
    ///
    /// # Panics
    /// If `bytes` is not a multiple of [`SECTOR_BYTES`].
    pub fn set_sector_bytes(&self, bytes: usize) {
        assert!(bytes > 0 && bytes.is_multiple_of(SECTOR_BYTES), "{bytes}");
        self.lock().sector_span = (bytes / SECTOR_BYTES) as u64;
    }

    /// Sets the total capacity, unlimited by default. Writes beyond it fail with `ENOSPC`.
    pub fn set_capacity(&self, bytes: Option<u64>) {
        self.lock().capacity = bytes;
    }

    /// Returns the free space, if the capacity is limited.
    #[must_use]
    pub fn free_bytes(&self) -> Option<u64> {
        let disk = self.lock();
        disk.capacity.map(|capacity| capacity.saturating_sub(disk.allocated_bytes(None)))
    }

    /// Shrinks the capacity so that `bytes` remain free.
    pub fn set_free_bytes(&self, bytes: u64) {
        let mut disk = self.lock();
        disk.capacity = Some(disk.allocated_bytes(None) + bytes);
    }

    /// Cuts the power during the `n`th call from now (0 is the next). That call and all later ones fail until
    /// [`SimDisk::crash`].
    pub fn cut_power_after(&self, n: u64) {
        let mut disk = self.lock();
        disk.power_cut = Some(disk.calls + n);
    }

    /// Injects `fault` once, into the `n`th call of this kind from now (0 is the next). At most one fault can be
    /// pending for each kind of call.
    pub fn inject(&self, call: Call, n: u64, fault: Fault) {
        self.lock().pending_faults.insert(call, (n, fault));
    }

    /// Makes the `n`th write from now (0 is the next) fail with `EIO`. Its data may still be written.
    pub fn fail_write_after(&self, n: u64) {
        self.inject(Call::Write, n, Fault::Eio);
    }

    /// Makes the `n`th sync from now (0 is the next) fail with `EIO`. The unsynced pages then never reach the disk.
    pub fn fail_sync_after(&self, n: u64) {
        self.inject(Call::Sync, n, Fault::Eio);
    }

    /// Cancels all pending faults.
    pub fn clear_faults(&self) {
        self.lock().clear_faults();
    }

    /// Whether an injected fault is still pending.
    #[must_use]
    pub fn has_pending_fault(&self) -> bool {
        !self.lock().pending_faults.is_empty()
    }

    /// Returns the number of calls so far.
    #[must_use]
    pub fn calls(&self) -> u64 {
        self.lock().calls
    }

    /// Returns an independent, reseeded copy without pending faults. It is copy-on-write, and so cheap.
    #[must_use]
    pub fn fork(&self, seed: u64) -> Self {
        let mut disk = self.lock().clone();
        disk.random = Random(seed);
        disk.locks.clear();
        disk.clear_faults();
        Self { disk: Arc::new(Mutex::new(disk)) }
    }

    /// The names of all files, ascending.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.lock().names.keys().map(ToString::to_string).collect()
    }

    /// The numbers of allocated segments that are still empty, and that hold durable data after their header.
    #[must_use]
    pub fn allocated_segments(&self) -> (usize, usize) {
        let disk = self.lock();
        let files = disk
            .names
            .keys()
            .filter_map(|name| disk.named(name))
            .filter(|file| file.unwritten_end.is_some());
        let used = files.clone().filter(|file| file.used_sectors().len() > 1).count();
        (files.count() - used, used)
    }

    /// The length of the largest file in bytes.
    #[must_use]
    pub fn largest_file(&self) -> u64 {
        self.lock().files.values().map(|file| file.len()).max().unwrap_or(0)
    }

    /// Returns a file's contents, ignoring read faults.
    #[must_use]
    pub fn bytes(&self, name: &str) -> Vec<u8> {
        self.lock().named(name).map_or_else(Vec::new, Inode::bytes)
    }

    /// Returns the numbers of a file's durable non-zero sectors, in ascending order.
    #[must_use]
    pub fn used_sectors(&self, name: &str) -> Vec<u64> {
        self.lock().named(name).map_or_else(Vec::new, Inode::used_sectors)
    }

    /// Simulates bit rot by flipping the bits of `mask` in the durable byte at `offset`. Like the faults below, it
    /// does nothing if the file does not exist.
    pub fn corrupt(&self, name: &str, offset: u64, mask: u8) {
        self.with(name, |file| file.corrupt(offset, mask));
    }

    /// Overwrites a durable sector with zeros.
    pub fn zero_sector(&self, name: &str, number: u64) {
        self.with(name, |file| file.set_durable(number, None));
    }

    /// Simulates a lost write by reverting a durable sector to its previous contents.
    pub fn revert_sector(&self, name: &str, number: u64) {
        self.with(name, |file| file.revert(number));
    }

    /// Makes reads of a sector fail with `EIO` until the sector is written again.
    pub fn make_sector_unreadable(&self, name: &str, number: u64) {
        self.with(name, |file| file.make_unreadable(number));
    }

    /// Simulates a write that also lands in a wrong place, by copying one durable sector over another. Each is
    /// given as file name and sector number.
    pub fn misdirect(&self, (name, from): (&str, u64), (other, to): (&str, u64)) {
        let sector = self.lock().named(name).and_then(|file| file.durable_sector(from));
        self.with(other, |file| file.set_durable(to, sector));
    }

    /// Simulates a misdirected write. Like [`SimDisk::misdirect`], but the source sector also reverts to its
    /// previous contents.
    pub fn misdirect_write(&self, source: (&str, u64), target: (&str, u64)) {
        self.misdirect(source, target);
        if source != target {
            self.revert_sector(source.0, source.1);
        }
    }

    /// Simulates a lost file by durably deleting it.
    pub fn lose(&self, name: &str) {
        self.lock().lose(name);
    }

    fn with(&self, name: &str, change: impl FnOnce(&mut Inode)) {
        if let Some(file) = self.lock().named_mut(name) {
            change(file);
        }
    }

    fn lock(&self) -> MutexGuard<'_, Volume> {
        self.disk.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for SimDisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SimDisk").finish_non_exhaustive()
    }
}

/// The `EIO` error.
fn eio() -> std::io::Error {
    std::io::Error::from_raw_os_error(5)
}
