//! A copy-on-write overlay: writes stay in memory and the underlying directory never changes.
//!
//! This allows a dry run of recovery or repair with the same code as the real run, so both agree on the log's
//! contents.
//!
//! Invariants:
//! - no mutating call reaches the underlying directory, whose lock is held for the overlay's lifetime;
//! - memory use is limited by [`OVERLAY_BYTES_MAX`].

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    io::{self, ErrorKind},
    ops::Range,
    path::PathBuf,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicUsize, Ordering},
    },
};

use bytes::Bytes;

use crate::{
    Error, File, Io, Lock,
    format::cursor::{len_u64, to_usize},
    log::take_lock,
};

/// Limit on the bytes written to an [`Overlay`], excluding zero pages. Further writes fail as on a full disk.
pub const OVERLAY_BYTES_MAX: usize = 256 * 1024 * 1024;
/// The granularity at which changed bytes are stored.
const PAGE_BYTES: usize = 4096;

/// A directory with an in-memory copy-on-write layer.
#[derive(Debug)]
pub struct Overlay {
    base: Arc<dyn Io>,
    changes: Arc<Mutex<Changes>>,
    _lock: Box<dyn Lock>,
}

/// Changes relative to the underlying directory.
#[derive(Debug, Default)]
struct Changes {
    /// The files opened or created, by name.
    files: BTreeMap<String, Arc<Mutex<OverlayPages>>>,
    removed: BTreeSet<String>,
    bytes: Arc<AtomicUsize>,
}

/// The modified pages of one file. Zero pages take no memory.
struct OverlayPages {
    /// The underlying file; `None` if there is no such file.
    base: Option<Box<dyn File>>,
    base_len: u64,
    len: u64,
    pages: BTreeMap<u64, Option<Box<[u8; PAGE_BYTES]>>>,
    /// Total bytes of the pages of all files.
    bytes: Arc<AtomicUsize>,
}

impl fmt::Debug for OverlayPages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pages = self.pages.len();
        f.debug_struct("OverlayPages").field("len", &self.len).field("pages", &pages).finish()
    }
}

impl Overlay {
    /// Creates an overlay on `base` and holds its lock.
    ///
    /// # Errors
    /// If another process has the log open, or locking fails.
    pub fn over(base: Arc<dyn Io>) -> Result<Self, Error> {
        let lock = take_lock(&*base)?;
        Ok(Self { base, changes: Arc::default(), _lock: lock })
    }

    fn enter(&self, name: &str, base: Option<Box<dyn File>>) -> io::Result<Box<dyn File>> {
        let mut changes = lock(&self.changes);
        let len = base.as_ref().map_or(Ok(0), |file| file.len())?;
        let (pages, bytes) = (BTreeMap::new(), Arc::clone(&changes.bytes));
        let contents =
            Arc::new(Mutex::new(OverlayPages { base, base_len: len, len, pages, bytes }));
        changes.files.insert(name.to_owned(), Arc::clone(&contents));
        Ok(Box::new(OverlayFile { contents }))
    }
}

impl Io for Overlay {
    fn path(&self, name: &str) -> PathBuf {
        self.base.path(name)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn File>> {
        if self.list()?.iter().any(|there| there == name) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        self.enter(name, None)
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn File>> {
        {
            let changes = lock(&self.changes);
            if let Some(contents) = changes.files.get(name) {
                return Ok(Box::new(OverlayFile { contents: Arc::clone(contents) }));
            }
            if changes.removed.contains(name) {
                return Err(ErrorKind::NotFound.into());
            }
        }
        self.enter(name, Some(self.base.open(name)?))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let below = self.base.list()?;
        let changes = lock(&self.changes);
        let left = below.into_iter().filter(|name| !changes.removed.contains(name));
        let names: BTreeSet<String> = left.chain(changes.files.keys().cloned()).collect();
        Ok(names.into_iter().collect())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        if !self.list()?.iter().any(|there| there == name) {
            return Err(ErrorKind::NotFound.into());
        }
        let mut changes = lock(&self.changes);
        changes.files.remove(name);
        changes.removed.insert(name.to_owned());
        Ok(())
    }

    fn sync_dir(&self) -> io::Result<()> {
        Ok(())
    }

    fn lock(&self, _name: &str) -> io::Result<Box<dyn Lock>> {
        Ok(Box::new(OverlayLock))
    }
}

/// A lock on the overlay: the overlay itself holds the real one.
#[derive(Debug)]
struct OverlayLock;

impl Lock for OverlayLock {}

#[derive(Debug)]
struct OverlayFile {
    contents: Arc<Mutex<OverlayPages>>,
}

impl File for OverlayFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        lock(&self.contents).read(buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        lock(&self.contents).write(bytes, offset)
    }

    fn sector_bytes(&self) -> Option<usize> {
        lock(&self.contents).base.as_ref()?.sector_bytes()
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync_all(&self) -> io::Result<()> {
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(lock(&self.contents).len)
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut contents = lock(&self.contents);
        assert!(len >= contents.len, "log files are never truncated");
        contents.len = len;
        Ok(())
    }

    fn drop_cache(&self, range: Range<u64>) -> io::Result<()> {
        // Read the underlying file from the disk, because a dead process may have left unsynced data in the cache.
        lock(&self.contents).base.as_ref().map_or(Ok(()), |file| file.drop_cache(range))
    }

    fn map(&self, range: Range<u64>) -> io::Result<Bytes> {
        let mut bytes = vec![0; to_usize(range.end.saturating_sub(range.start))];
        lock(&self.contents).read(&mut bytes, range.start)?;
        Ok(bytes.into())
    }
}

impl OverlayPages {
    fn read(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let end = offset.saturating_add(len_u64(buffer.len()));
        if end > self.len {
            return Err(ErrorKind::UnexpectedEof.into());
        }
        self.read_below(buffer, offset)?;
        let page_bytes = len_u64(PAGE_BYTES);
        for (number, page) in self.pages.range(offset / page_bytes..end.div_ceil(page_bytes)) {
            let start = number * page_bytes;
            let (from, to) = (start.max(offset), end.min(start + page_bytes));
            let target = &mut buffer[to_usize(from - offset)..to_usize(to - offset)];
            match page {
                Some(page) => {
                    target.copy_from_slice(&page[to_usize(from - start)..to_usize(to - start)]);
                }
                None => target.fill(0),
            }
        }
        Ok(())
    }

    /// Reads from the underlying file, with zeros beyond its end.
    fn read_below(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let Some(base) = &self.base else {
            buffer.fill(0);
            return Ok(());
        };
        let there = self.base_len.saturating_sub(offset).min(len_u64(buffer.len()));
        let (found, beyond) = buffer.split_at_mut(to_usize(there));
        beyond.fill(0);
        base.read_at(found, offset)
    }

    fn write(&mut self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let page_bytes = len_u64(PAGE_BYTES);
        let end = offset + len_u64(bytes.len());
        for number in offset / page_bytes..end.div_ceil(page_bytes) {
            let start = number * page_bytes;
            let (from, to) = (start.max(offset), end.min(start + page_bytes));
            let part = &bytes[to_usize(from - offset)..to_usize(to - offset)];
            self.write_page(number, part, to_usize(from - start))?;
        }
        self.len = self.len.max(end);
        Ok(())
    }

    fn write_page(&mut self, number: u64, part: &[u8], at: usize) -> io::Result<()> {
        let mut page = Box::new([0; PAGE_BYTES]);
        if part.len() < PAGE_BYTES {
            match self.pages.get(&number) {
                Some(Some(before)) => page = before.clone(),
                Some(None) => {}
                None => self.read_below(&mut *page, number * len_u64(PAGE_BYTES))?,
            }
        }
        page[at..at + part.len()].copy_from_slice(part);
        let is_zero = page.iter().all(|byte| *byte == 0);
        if !is_zero && !matches!(self.pages.get(&number), Some(Some(_))) {
            let kept = self.bytes.fetch_add(PAGE_BYTES, Ordering::Relaxed);
            if kept + PAGE_BYTES > OVERLAY_BYTES_MAX {
                return Err(ErrorKind::StorageFull.into());
            }
        }
        self.pages.insert(number, (!is_zero).then_some(page));
        Ok(())
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
