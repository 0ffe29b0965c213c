//! The crate's only interface to the operating system: one directory of files.
//!
//! Invariants:
//! - nothing else in the crate uses `std::fs`;
//! - every write is a `pwrite`; maps are read-only and only of sealed files (F4);
//! - a simulated disk can replace [`RealIo`] and sees every call that affects crash safety.

use std::{
    fmt,
    fs::{self, OpenOptions, TryLockError},
    io,
    num::NonZeroU64,
    ops::Range,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use memmap2::Mmap;

use crate::{
    disk::{
        aligned::{ALIGN, Aligned, SharedHugePage},
        platform::{self, alignment, open_direct},
    },
    format::cursor::{len_u64, to_usize},
};

/// The page cache holds and evicts aligned folios of up to this size.
pub(crate) const CACHED_BYTES: u64 = 2 * 1024 * 1024;

/// Mapped bytes are prefaulted in chunks of this size.
const PREFAULT_BYTES: usize = 64 * 1024;
/// Read-ahead for sequential reads of a map.
const AHEAD_BYTES: usize = 1024 * 1024;

/// The default of [`RealIo::with_reserve`].
const RESERVE_BYTES: u64 = 256 << 20;
/// An allocation must leave this many times the reserve free, and as many times its own size.
const RESERVES_MIN: u64 = 4;

/// One directory.
pub trait Io: fmt::Debug + Send + Sync {
    /// The path of `name`, for error messages.
    fn path(&self, name: &str) -> PathBuf;
    /// Creates `name`, which must not exist. Its directory entry is durable after [`Io::sync_dir`].
    fn create(&self, name: &str) -> io::Result<Box<dyn File>>;
    /// Opens `name` for reading and writing.
    fn open(&self, name: &str) -> io::Result<Box<dyn File>>;
    /// The names of all files, ascending.
    fn list(&self) -> io::Result<Vec<String>>;
    /// Removes `name`. Durable after [`Io::sync_dir`].
    fn remove(&self, name: &str) -> io::Result<()>;
    /// Makes all earlier creations and removals durable.
    fn sync_dir(&self) -> io::Result<()>;
    /// Locks the file `name`, creating it if needed, until the guard is dropped or the process dies. Fails with
    /// `WouldBlock` if it is already locked.
    fn lock(&self, name: &str) -> io::Result<Box<dyn Lock>>;
}

/// One file; every method may be called from any thread.
pub trait File: fmt::Debug + Send + Sync {
    /// Fills `buffer` from `offset`; `UnexpectedEof` when the file ends before.
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()>;
    /// Fills `buffer` from the disk, bypassing the page cache. Where that is not possible, drops the cached range
    /// first (mapped and dirty pages remain). Returns false only if the file system lacks direct I/O.
    fn read_from_disk(&self, buffer: &mut [u8], offset: u64) -> io::Result<bool> {
        self.drop_cache(offset..offset.saturating_add(len_u64(buffer.len())))?;
        self.read_at(buffer, offset)?;
        Ok(false)
    }
    /// Writes all of `bytes` at `offset`. Durable after [`File::sync_data`]; until then a crash may keep
    /// any subset of its sectors.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;
    /// Enables or disables direct I/O for aligned whole-sector writes, if the file system and the directory's
    /// settings allow it. Such writes use no page cache and report device errors immediately; their semantics are
    /// unchanged. Returns whether it is enabled.
    fn write_directly(&self, wanted: bool) -> bool {
        let _ = wanted;
        false
    }
    /// The logical sector size of the file's disk, if it is known. The log never writes to a sector that holds
    /// durable batches. It supports powers of two from 512 to 4096, and otherwise assumes 512.
    fn sector_bytes(&self) -> Option<usize> {
        None
    }
    /// `fdatasync`: makes all written data and the file length durable. After an error nothing may be retried.
    fn sync_data(&self) -> io::Result<()>;
    /// `fsync`: like [`File::sync_data`], but also syncs all metadata of the file.
    fn sync_all(&self) -> io::Result<()>;
    /// The length in bytes.
    fn len(&self) -> io::Result<u64>;
    /// Whether the file is empty.
    fn is_empty(&self) -> io::Result<bool> {
        Ok(self.len()? == 0)
    }
    /// Sets the length in bytes. Added bytes read as zero.
    fn set_len(&self, len: u64) -> io::Result<()>;
    /// Extends the file to `len` and reserves its space, without writing it. Added bytes read as zero. Their first
    /// write also changes metadata, so it takes longer and can fail on a full disk.
    ///
    /// Returns false if that is unsupported or free space is short. The log then writes zeros.
    fn allocate(&self, len: u64) -> io::Result<bool> {
        let _ = len;
        Ok(false)
    }
    /// Hints that clean cached pages of this range be dropped, so that the next read goes to the disk (F2). May
    /// drop more than the range.
    fn drop_cache(&self, range: Range<u64>) -> io::Result<()>;
    /// Returns the range read-only, without copying if possible. Only for files that will never be written again.
    /// Fails like [`File::read_at`], even if only part is unreadable.
    fn map(&self, range: Range<u64>) -> io::Result<Bytes>;
}

/// A lock guard; dropping it releases the lock.
pub trait Lock: fmt::Debug + Send + Sync {}

/// A real directory.
#[derive(Debug)]
pub struct RealIo {
    dir: PathBuf,
    /// Files are opened read-only, and none is created or removed.
    read_only: bool,
    /// Direct I/O is disabled for writes.
    buffered: bool,
    reserve_bytes: u64,
    huge_page: Arc<SharedHugePage>,
}

impl RealIo {
    /// Opens the directory `dir`, creating it if needed. Its parent must exist.
    ///
    /// # Errors
    /// If it cannot be created or is not a directory.
    pub fn new(dir: impl Into<PathBuf>) -> io::Result<Self> {
        let dir = dir.into();
        match fs::create_dir(&dir) {
            Ok(()) => sync_directory(parent_of(&dir))?,
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
            Err(error) => return Err(error),
        }
        Ok(Self { read_only: false, buffered: false, ..Self::read_only(dir)? })
    }

    /// Opens `dir` read-only. It may be on a read-only file system.
    ///
    /// # Errors
    /// If it does not exist or is not a directory.
    pub fn read_only(dir: impl Into<PathBuf>) -> io::Result<Self> {
        let dir = dir.into();
        if !fs::metadata(&dir)?.is_dir() {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        Ok(Self {
            dir,
            read_only: true,
            buffered: true,
            reserve_bytes: RESERVE_BYTES,
            huge_page: Arc::default(),
        })
    }

    /// Writes through the page cache only.
    #[must_use]
    pub fn buffered(self) -> Self {
        Self { buffered: true, ..self }
    }

    /// Sets the free space that the application tries to keep, 256 MiB by default. With less than four times as much,
    /// segments are always filled with zeros, so that appending to them needs no space.
    #[must_use]
    pub fn with_reserve(self, reserve_bytes: u64) -> Self {
        Self { reserve_bytes, ..self }
    }

    fn real_file(&self, file: fs::File, name: &str) -> Box<dyn File> {
        let (path, buffered, reserve_bytes) = (self.path(name), self.buffered, self.reserve_bytes);
        let (direct, huge_page) = (Mutex::new(None), Arc::clone(&self.huge_page));
        Box::new(RealFile {
            file,
            path,
            buffered,
            reserve_bytes,
            direct,
            huge_page,
            map: OnceLock::new(),
        })
    }

    #[cfg(test)]
    pub(crate) fn huge_page(&self) -> &SharedHugePage {
        &self.huge_page
    }

    fn may_change(&self) -> io::Result<()> {
        if self.read_only { Err(io::ErrorKind::ReadOnlyFilesystem.into()) } else { Ok(()) }
    }
}

impl Io for RealIo {
    fn path(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn File>> {
        self.may_change()?;
        let file =
            OpenOptions::new().read(true).write(true).create_new(true).open(self.path(name))?;
        Ok(self.real_file(file, name))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn File>> {
        let file = OpenOptions::new().read(true).write(!self.read_only).open(self.path(name))?;
        Ok(self.real_file(file, name))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(&self.dir)? {
            // A file whose name is not UTF-8 does not belong to the log.
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort_unstable();
        Ok(names)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.may_change()?;
        fs::remove_file(self.path(name))
    }

    fn sync_dir(&self) -> io::Result<()> {
        sync_directory(&self.dir)
    }

    fn lock(&self, name: &str) -> io::Result<Box<dyn Lock>> {
        let mut options = OpenOptions::new();
        options.read(true).write(!self.read_only).create(!self.read_only).truncate(false);
        let file = match options.open(self.path(name)) {
            // A directory opened for reading has no lock file until a writer has made one.
            Err(error) if self.read_only && error.kind() == io::ErrorKind::NotFound => {
                return Ok(Box::new(NoLock));
            }
            opened => opened?,
        };
        match file.try_lock() {
            Ok(()) => Ok(Box::new(RealLock { file })),
            Err(TryLockError::WouldBlock) => Err(io::ErrorKind::WouldBlock.into()),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }
}

#[derive(Debug)]
struct RealLock {
    file: fs::File,
}

impl Lock for RealLock {}

impl Drop for RealLock {
    fn drop(&mut self) {
        // Closing is not enough: a child process that is being spawned briefly holds a duplicate descriptor, which
        // keeps the lock. If unlocking fails, closing is the fallback.
        drop(self.file.unlock());
    }
}

/// No-op lock for a read-only directory that has no lock file.
#[derive(Debug)]
struct NoLock;

impl Lock for NoLock {}

#[derive(Debug)]
struct RealFile {
    file: fs::File,
    path: PathBuf,
    /// The file is written through the page cache only.
    buffered: bool,
    reserve_bytes: u64,
    direct: Mutex<Option<Direct>>,
    huge_page: Arc<SharedHugePage>,
    map: OnceLock<Mapped>,
}

/// A memory map of a whole file.
#[derive(Debug)]
struct Mapped {
    map: Arc<Mmap>,
    bytes: Bytes,
    /// One bit per chunk that has been prefaulted successfully.
    readable: Box<[AtomicU64]>,
}

/// Keeps a map alive while `Bytes` refer to it.
struct Owner(Arc<Mmap>);

impl AsRef<[u8]> for Owner {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

/// A second descriptor with `O_DIRECT`. The kernel keeps the two coherent.
#[derive(Debug)]
struct Direct {
    file: fs::File,
    /// Required alignment of memory, and of offset and length.
    memory: usize,
    sector: usize,
}

impl Direct {
    /// Opens for writing. `None` if direct I/O is unsupported or its alignment is unknown.
    fn to_write(path: &Path) -> Option<Self> {
        let file = open_direct(path, OpenOptions::new().write(true)).ok()?;
        let alignment = alignment(&file)?;
        Self::new(file, alignment)
    }

    /// Opens for reading.
    fn to_read(path: &Path) -> io::Result<Self> {
        let file = open_direct(path, OpenOptions::new().read(true))?;
        let alignment = alignment(&file).unwrap_or((ALIGN, ALIGN));
        Self::new(file, alignment).ok_or_else(|| io::ErrorKind::Unsupported.into())
    }

    fn new(file: fs::File, (memory, sector): (usize, usize)) -> Option<Self> {
        let fits = (1..=ALIGN).contains(&memory) && (1..=ALIGN).contains(&sector);
        fits.then_some(Self { file, memory, sector })
    }

    /// Reads the whole sectors that cover the range, and copies the requested bytes.
    fn read(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let before = offset % len_u64(self.sector);
        let skipped = to_usize(before);
        let wanted = skipped + buffer.len();
        let mut sectors = Aligned::zeros(wanted.next_multiple_of(self.sector));
        let mut done = 0;
        while done < wanted {
            // The last sector of a file may be partial.
            match self
                .file
                .read_at(&mut sectors.as_mut_slice()[done..], offset - before + len_u64(done))
            {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(read) => done += read,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        buffer.copy_from_slice(&sectors.as_slice()[skipped..wanted]);
        Ok(())
    }

    fn takes(&self, bytes: &[u8], offset: u64) -> bool {
        bytes.as_ptr().addr().is_multiple_of(self.memory)
            && bytes.len().is_multiple_of(self.sector)
            && offset.is_multiple_of(len_u64(self.sector))
    }
}

impl File for RealFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(buffer, offset)
    }

    fn read_from_disk(&self, buffer: &mut [u8], offset: u64) -> io::Result<bool> {
        let is_supported = match Direct::to_read(&self.path) {
            Ok(direct) => match direct.read(buffer, offset) {
                Err(error) if is_unsupported(&error) => false,
                read => return read.map(|()| true),
            },
            // Other errors say nothing about the file system or the data: the file may just have been purged, or
            // the process may be out of descriptors.
            Err(error) => !is_unsupported(&error),
        };
        self.drop_cache(offset..offset.saturating_add(len_u64(buffer.len())))?;
        self.read_at(buffer, offset)?;
        Ok(is_supported)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        match &*self.direct() {
            Some(direct) if direct.takes(bytes, offset) => {
                self.huge_page.with_copy(bytes, |bytes| direct.file.write_all_at(bytes, offset))
            }
            Some(_) | None => self.file.write_all_at(bytes, offset),
        }
    }

    fn write_directly(&self, wanted: bool) -> bool {
        let mut direct = self.direct();
        if !wanted || self.buffered {
            *direct = None;
        } else if direct.is_none() {
            *direct = Direct::to_write(&self.path).inspect(|_| self.huge_page.allocate());
        }
        direct.is_some()
    }

    fn sector_bytes(&self) -> Option<usize> {
        alignment(&self.file).map(|(_, sector)| sector)
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.file.sync_all()
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    fn allocate(&self, len: u64) -> io::Result<bool> {
        let needed = self.reserve_bytes.max(len).saturating_mul(RESERVES_MIN).saturating_add(len);
        let has_space = rustix::fs::fstatvfs(&self.file)
            .is_ok_and(|found| found.f_bavail.saturating_mul(found.f_frsize) >= needed);
        Ok(has_space && platform::allocate(&self.file, len)?)
    }

    fn drop_cache(&self, range: Range<u64>) -> io::Result<()> {
        // Widen the range to whole folios: a partly covered one would stay cached.
        let start = range.start / CACHED_BYTES * CACHED_BYTES;
        let end = range.end.checked_next_multiple_of(CACHED_BYTES);
        // Without a length, the advice applies up to the end of the file.
        let len = end.and_then(|end| NonZeroU64::new(end.saturating_sub(start)));
        platform::drop_cache(&self.file, start, len)
    }

    fn map(&self, range: Range<u64>) -> io::Result<Bytes> {
        let Mapped { map, bytes, readable } = self.mapped()?;
        let range = to_usize(range.start)..to_usize(range.end);
        if range.start > range.end || range.end > bytes.len() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let bit = |chunk: usize| 1_u64 << (chunk % 64);
        let is_readable =
            |chunk: usize| readable[chunk / 64].load(Ordering::Relaxed) & bit(chunk) != 0;
        for chunk in range.start / PREFAULT_BYTES..range.end.div_ceil(PREFAULT_BYTES) {
            if !is_readable(chunk) {
                let start = chunk * PREFAULT_BYTES;
                let len = PREFAULT_BYTES.min(bytes.len() - start);
                let is_sequential = chunk > 0 && is_readable(chunk - 1);
                if is_sequential && start.is_multiple_of(AHEAD_BYTES) {
                    let ahead = (2 * AHEAD_BYTES).min(bytes.len() - start);
                    map.advise_range(memmap2::Advice::WillNeed, start, ahead)?;
                }
                // Prefaulting turns a later SIGBUS into an error here. Linux before 5.14 rejects the call, so maps
                // are not used there.
                platform::prefault(map, start, len)?;
                readable[chunk / 64].fetch_or(bit(chunk), Ordering::Relaxed);
            }
        }
        Ok(bytes.slice(range))
    }
}

impl RealFile {
    fn direct(&self) -> MutexGuard<'_, Option<Direct>> {
        self.direct.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn mapped(&self) -> io::Result<&Mapped> {
        if let Some(mapped) = self.map.get() {
            return Ok(mapped);
        }
        #[expect(unsafe_code, reason = "mapping a file is the one thing Rust cannot check")]
        // SAFETY: a map is undefined behaviour if the file changes under it. Only sealed segments are mapped. A
        // sealed file is never written, truncated or reused, only unlinked, which leaves mapped pages intact, and
        // the LOCK file excludes our other processes. Each chunk is prefaulted before use; a disk error after its
        // eviction raises SIGBUS and ends the process, but never yields wrong bytes.
        let map = Arc::new(unsafe { Mmap::map(&self.file)? });
        let bytes = Bytes::from_owner(Owner(Arc::clone(&map)));
        let words = bytes.len().div_ceil(PREFAULT_BYTES).div_ceil(64);
        let readable = (0..words).map(|_| AtomicU64::new(0)).collect();
        Ok(self.map.get_or_init(|| Mapped { map, bytes, readable }))
    }
}

/// Whether the error means that the file system has no direct I/O.
fn is_unsupported(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported)
}

fn sync_directory(dir: &Path) -> io::Result<()> {
    fs::File::open(dir)?.sync_all()
}

fn parent_of(dir: &Path) -> &Path {
    match dir.parent() {
        Some(parent) if parent != Path::new("") => parent,
        Some(_) | None => Path::new("."),
    }
}
