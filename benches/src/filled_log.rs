//! Creates logs of a given size on disk, and reads their files directly as a baseline.
//!
//! Invariants:
//! - a spare segment is always ready while filling, so the same contents give the same files on every machine;
//! - the log is closed cleanly;
//! - cold reads come from the disk, not the OS cache.

use std::{
    fs::{self, File},
    hint::black_box,
    io,
    ops::ControlFlow,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use anyhow::{Result, ensure};
use bytes::Bytes;
use wal::{Entry, EntryKind, Identity, Io, Log, Op, Options, Reader, RealIo};

use crate::{is_full_run, payload};

const MIB: usize = 1024 * 1024;
/// Bytes per read.
const READ_BYTES: usize = MIB;
const SECTOR_BYTES: usize = 512;
/// Batches per sync, to speed up filling.
const SYNC_EVERY: u64 = 64;
/// The offset of a segment's first batch.
const DATA_OFFSET: u64 = 4096;
const BATCH_MAGIC: [u8; 4] = *b"WBAT";

/// The contents of a benchmark log.
#[derive(Clone, Copy, Debug)]
pub struct Fill {
    /// Bytes of all payloads together.
    pub payload_bytes: usize,
    /// Bytes of one payload.
    pub entry_bytes: usize,
    /// Entries in a batch.
    pub batch: usize,
}

impl Fill {
    /// Returns the number of entries.
    #[must_use]
    pub const fn entries(&self) -> u64 {
        (self.payload_bytes / self.entry_bytes / self.batch * self.batch) as u64
    }
}

/// Whether the files are in the OS cache.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Cache {
    /// All files are cached.
    Warm,
    /// No file is cached.
    Cold,
}

/// Returns the options of the measured logs. A smoke run uses small segments.
#[must_use]
pub fn options() -> Options {
    let segment_bytes = if is_full_run() { Options::default().segment_bytes } else { 1 << 20 };
    Options { segment_bytes, spare_segments: 2, ..Options::default() }
}

/// Opens the log in `dir`.
///
/// # Errors
/// See [`Log::open`].
pub fn open(dir: &Path) -> Result<(Log, wal::Recovery)> {
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir)?);
    Ok(Log::open(io, options())?)
}

/// Returns one batch of entries, starting at `first`.
#[must_use]
pub fn batch(first: u64, fill: Fill, data: &Bytes) -> Vec<Entry> {
    let entry = |index| Entry::new(index, 1, EntryKind::Command, data.clone());
    (first..).take(fill.batch).map(entry).collect()
}

/// Creates a log in `dir`, fills it and closes it cleanly.
///
/// # Errors
/// The log fails.
pub fn fill_log(dir: &Path, fill: Fill) -> Result<()> {
    let io: Arc<dyn Io> = Arc::new(RealIo::new(dir)?);
    Log::create(&io, Identity { cluster: 1, node: 1, store: 1 }, &options())?;
    let (mut log, _) = open(dir)?;
    let data = Bytes::from(payload(3, fill.entry_bytes));
    for (ticket, first) in (1..).zip((1..=fill.entries()).step_by(fill.batch)) {
        log.upkeep()?;
        log.stage(ticket, Op::Append(batch(first, fill, &data)));
        log.write()?;
        if ticket % SYNC_EVERY == 0 {
            log.sync()?;
        }
    }
    Ok(log.close()?)
}

/// Returns the segments in use, in order, each with its used bytes.
///
/// # Errors
/// A file cannot be read.
pub fn used_segments(dir: &Path) -> Result<Vec<(PathBuf, u64)>> {
    let mut used = Vec::new();
    for path in segment_paths(dir)? {
        let file = File::open(&path)?;
        let mut magic = [0; BATCH_MAGIC.len()];
        file.read_exact_at(&mut magic, DATA_OFFSET)?;
        if magic == BATCH_MAGIC {
            used.push((path, used_bytes(&file)?));
        }
    }
    Ok(used)
}

/// Returns the total size of a file's sectors that are not all zero.
///
/// # Errors
/// The file cannot be read.
pub fn used_bytes(file: &File) -> io::Result<u64> {
    let mut bytes = vec![0; MIB];
    let (mut offset, mut used) = (0, 0);
    loop {
        let read = file.read_at(&mut bytes, offset)?;
        if read == 0 {
            return Ok(used);
        }
        let sectors = bytes[..read].chunks(SECTOR_BYTES);
        used += sectors
            .filter(|sector| sector.iter().any(|&byte| byte != 0))
            .map(<[u8]>::len)
            .sum::<usize>() as u64;
        offset += read as u64;
    }
}

fn segment_paths(dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths = Vec::new();
    for file in fs::read_dir(dir)? {
        let path = file?.path();
        if path.extension().is_some_and(|extension| extension == "wal") {
            paths.push(path);
        }
    }
    paths.sort();
    Ok(paths)
}

/// The baseline for sequential reads: reads the used part of each file with large `pread` calls, and computes one
/// checksum of it. Returns the bytes read.
///
/// # Errors
/// A file cannot be read.
pub fn raw_scan(files: &[(PathBuf, u64)]) -> io::Result<u64> {
    // A buffer that stays in the CPU's cache is the fastest.
    let mut buffer = vec![0; MIB / 4];
    let mut total = 0;
    for (path, used) in files {
        let file = File::open(path)?;
        let mut offset = 0;
        while offset < *used {
            let read = file.read_at(&mut buffer, offset)?;
            if read == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            black_box(crc32fast::hash(&buffer[..read]));
            offset += read as u64;
        }
        total += offset;
    }
    Ok(total)
}

/// Loads every file in `dir` into the OS cache, or evicts it.
///
/// # Errors
/// A file cannot be read, or the cache cannot be dropped.
pub fn set_cache(dir: &Path, cache: Cache) -> io::Result<()> {
    let paths = fs::read_dir(dir)?.map(|file| Ok(file?.path())).collect::<io::Result<Vec<_>>>()?;
    if matches!(cache, Cache::Cold) && replicated_log::threads::platform::IS_FALLBACK {
        crate::report_line("this system cannot drop its page cache, so the cold reads are warm");
    }
    for path in &paths {
        let file = File::open(path)?;
        match cache {
            Cache::Warm => drop(raw_scan(&[(path.clone(), file.metadata()?.len())])?),
            Cache::Cold => {
                file.sync_all()?;
                replicated_log::threads::platform::drop_cache(&file);
            }
        }
    }
    Ok(())
}

/// Scans every entry and returns the payload bytes.
///
/// # Errors
/// An entry is missing or corrupt.
pub fn scan_through(reader: &Reader, fill: Fill) -> Result<usize> {
    let mut bytes = 0;
    let _never_breaks = reader.scan(1, fill.entries(), |entry| {
        bytes += black_box(entry.payload).len();
        ControlFlow::<()>::Continue(())
    })?;
    ensure!(bytes as u64 == fill.entries() * fill.entry_bytes as u64, "entries are missing");
    Ok(bytes)
}

/// Reads every entry into owned memory, as a restart or a catch-up does, and returns the payload bytes.
///
/// # Errors
/// An entry is missing or corrupt.
pub fn read_through(reader: &Reader, fill: Fill) -> Result<usize> {
    let (mut next, mut bytes) = (1, 0);
    while next <= fill.entries() {
        let entries = reader.read(next, fill.entries(), READ_BYTES)?;
        ensure!(!entries.is_empty(), "entry {next} is missing");
        next += entries.len() as u64;
        bytes += entries.iter().map(|entry| entry.payload.len()).sum::<usize>();
    }
    Ok(bytes)
}

/// A pseudorandom generator with a fixed seed.
#[derive(Debug)]
pub struct Random(u64);

impl Default for Random {
    fn default() -> Self {
        Self(0x9e37_79b9_7f4a_7c15)
    }
}

impl Random {
    /// Returns the next number below `bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        (self.0 >> 16) % bound
    }
}
