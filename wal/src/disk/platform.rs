//! The calls that only Linux has, and their fallback for other Unix systems. `README.md` lists the differences.

#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub(crate) use self::linux::*;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
pub(crate) use self::portable::*;

#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux {
    use std::{
        fs::{File, OpenOptions},
        io,
        num::NonZeroU64,
        os::unix::fs::OpenOptionsExt,
        path::Path,
        sync::atomic::AtomicU32,
    };

    use memmap2::{Mmap, MmapMut};
    use rustix::{
        fs::{Advice, AtFlags, FallocateFlags, OFlags, StatxFlags, fadvise, fallocate, statx},
        io::{Errno, retry_on_intr},
        thread::futex,
    };

    /// The codes for failures of the medium or its transport.
    pub(crate) const MEDIA_ERRORS: &[Errno] = &[
        Errno::IO,
        Errno::NODATA,
        Errno::ILSEQ,
        Errno::BADMSG,
        Errno::UCLEAN,
        Errno::REMOTEIO,
        Errno::TIMEDOUT,
    ];

    pub(crate) fn open_direct(path: &Path, options: &mut OpenOptions) -> io::Result<File> {
        options.custom_flags(OFlags::DIRECT.bits().cast_signed()).open(path)
    }

    /// The required memory and sector alignment, if the file system reports them.
    pub(crate) fn alignment(file: &File) -> Option<(usize, usize)> {
        let found = statx(file, c"", AtFlags::EMPTY_PATH, StatxFlags::DIOALIGN).ok()?;
        let memory = usize::try_from(found.stx_dio_mem_align).ok()?;
        let sector = usize::try_from(found.stx_dio_offset_align).ok()?;
        (memory > 0 && sector > 0).then_some((memory, sector))
    }

    /// Returns false if the file system or a sandbox does not allow it.
    pub(crate) fn allocate(file: &File, len: u64) -> io::Result<bool> {
        match retry_on_intr(|| fallocate(file, FallocateFlags::empty(), 0, len)) {
            Ok(()) => Ok(true),
            Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL | Errno::PERM) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    pub(crate) fn drop_cache(file: &File, start: u64, len: Option<NonZeroU64>) -> io::Result<()> {
        Ok(fadvise(file, start, len, Advice::DontNeed)?)
    }

    pub(crate) fn prefault(map: &Mmap, start: usize, len: usize) -> io::Result<()> {
        map.advise_range(memmap2::Advice::PopulateRead, start, len)
    }

    pub(crate) fn huge_pages(len: usize) -> Option<MmapMut> {
        let map = MmapMut::map_anon(len).ok()?;
        // Without transparent huge pages, this fails and leaves ordinary memory.
        drop(map.advise(memmap2::Advice::HugePage));
        Some(map)
    }

    /// Sleeps unless the counter has changed. It may return early.
    pub(crate) fn wait(counter: &AtomicU32, seen: u32) {
        match futex::wait(counter, futex::Flags::PRIVATE, seen, None) {
            Ok(()) | Err(Errno::AGAIN | Errno::INTR) => {}
            Err(error) => panic!("futex wait failed: {error}"),
        }
    }

    pub(crate) fn wake_all(counter: &AtomicU32) {
        let woken = futex::wake(counter, futex::Flags::PRIVATE, u32::MAX >> 1);
        assert_eq!(woken.err(), None, "futex wake failed");
    }
}

#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod portable {
    use std::{
        fs::{File, OpenOptions},
        io,
        num::NonZeroU64,
        path::Path,
        sync::{
            Condvar, Mutex, PoisonError,
            atomic::{AtomicU32, Ordering},
        },
    };

    use memmap2::{Mmap, MmapMut};
    use rustix::io::Errno;

    pub(crate) const MEDIA_ERRORS: &[Errno] =
        &[Errno::IO, Errno::ILSEQ, Errno::BADMSG, Errno::TIMEDOUT];

    /// All logs of a process share these, which costs only needless wake-ups.
    static WAITERS: (Mutex<()>, Condvar) = (Mutex::new(()), Condvar::new());

    pub(crate) fn open_direct(_path: &Path, _options: &mut OpenOptions) -> io::Result<File> {
        Err(io::ErrorKind::Unsupported.into())
    }

    pub(crate) const fn alignment(_file: &File) -> Option<(usize, usize)> {
        None
    }

    #[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
    pub(crate) const fn drop_cache(
        _file: &File,
        _start: u64,
        _len: Option<NonZeroU64>,
    ) -> io::Result<()> {
        Ok(())
    }

    #[expect(clippy::unnecessary_wraps, reason = "it can fail on Linux")]
    pub(crate) const fn allocate(_file: &File, _len: u64) -> io::Result<bool> {
        Ok(false)
    }

    pub(crate) const fn huge_pages(_len: usize) -> Option<MmapMut> {
        None
    }

    /// Fails as older Linux kernels do, so that readers use `pread`.
    pub(crate) fn prefault(_map: &Mmap, _start: usize, _len: usize) -> io::Result<()> {
        Err(Errno::INVAL.into())
    }

    pub(crate) fn wait(counter: &AtomicU32, seen: u32) {
        let guard = WAITERS.0.lock().unwrap_or_else(PoisonError::into_inner);
        drop(WAITERS.1.wait_while(guard, |()| counter.load(Ordering::Acquire) == seen));
    }

    pub(crate) fn wake_all(_counter: &AtomicU32) {
        // A waiter that has read the old value holds the lock until it sleeps.
        drop(WAITERS.0.lock());
        WAITERS.1.notify_all();
    }
}
