//! The calls of a node that only Linux has, and their fallback for other Unix systems.
//!
//! The feature `portable` selects the fallback on Linux too, so that it can be tested there.

#[cfg(all(target_os = "linux", not(feature = "portable")))]
pub use self::linux::*;
#[cfg(any(not(target_os = "linux"), feature = "portable"))]
pub use self::portable::*;

/// Whether this build uses the fallback.
pub const IS_FALLBACK: bool = cfg!(any(not(target_os = "linux"), feature = "portable"));

#[cfg(all(target_os = "linux", not(feature = "portable")))]
mod linux {
    use std::{
        fs::{self, File},
        io,
        os::{linux::net::SocketAddrExt as _, unix::net::SocketAddr},
        path::{Path, PathBuf},
    };

    use rustix::{
        fs::{Advice, fadvise, statfs},
        process::{Signal, set_parent_process_death_signal, setpriority_process},
        time::ClockId,
    };

    /// A monotonic clock that keeps running while the host is suspended.
    pub const BOOT_CLOCK: ClockId = ClockId::Boottime;

    /// The kernel's estimate of its clock's error has this value until a time service lowers it, and after every manual
    /// change. `timedatectl` uses the same test, because chrony may leave the flag `STA_UNSYNC` set.
    const UNSYNCHRONIZED_ERROR_US: libc::c_long = 16_000_000;

    /// Returns the kernel's time in seconds since 1970, if its clock is synchronized and a sandbox allows the call.
    #[must_use]
    pub fn synchronized_time_s() -> Option<u64> {
        // SAFETY: `timex` has only integers, so zeros are valid. The call writes only to it, and no mode is set, so it
        // changes nothing in the kernel.
        #[expect(unsafe_code, reason = "neither rustix nor nix has adjtimex")]
        let (result, timex) = unsafe {
            let mut timex: libc::timex = std::mem::zeroed();
            (libc::adjtimex(&raw mut timex), timex)
        };
        let is_synchronized = result >= 0 && timex.maxerror < UNSYNCHRONIZED_ERROR_US;
        u64::try_from(timex.time.tv_sec).ok().filter(|_| is_synchronized)
    }

    /// Lowers the priority of the current thread. A failure is harmless, and only logged.
    pub fn lower_thread_priority(nice: i32) {
        if let Err(error) = setpriority_process(None, nice) {
            tracing::debug!(%error, "cannot lower a thread's priority");
        }
    }

    /// Drops a synced file from the page cache. A failure is harmless, and only logged.
    pub fn drop_cache(file: &File) {
        if let Err(error) = fadvise(file, 0, None, Advice::DontNeed) {
            tracing::debug!(%error, "cannot drop a file from the page cache");
        }
    }

    /// Returns Linux's magic number of the file system, if the path exists.
    #[must_use]
    pub fn file_system(path: &Path) -> Option<i128> {
        statfs(path).ok().map(|found| found.f_type.into())
    }

    /// Returns the random id that the kernel has drawn at this boot.
    #[must_use]
    pub fn boot_id() -> Option<Vec<u8>> {
        fs::read("/proc/sys/kernel/random/boot_id").ok()
    }

    /// Returns the number of this process's pages that are resident.
    #[must_use]
    pub fn resident_pages() -> Option<u64> {
        fs::read_to_string("/proc/self/statm").ok()?.split(' ').nth(1)?.parse().ok()
    }

    /// Returns the times for which this thread has run, and has waited for a CPU.
    #[must_use]
    pub fn thread_times_ns() -> Option<(u64, u64)> {
        let times = fs::read_to_string("/proc/thread-self/schedstat").ok()?;
        let mut times = times.split(' ').map_while(|time| time.parse().ok());
        times.next().zip(times.next())
    }

    /// Returns a path that runs this program, even if its file has been rebuilt.
    ///
    /// # Errors
    /// Never.
    pub fn own_program() -> io::Result<PathBuf> {
        Ok("/proc/self/exe".into())
    }

    /// Returns the address of an abstract socket.
    ///
    /// # Errors
    /// The name is too long.
    pub fn abstract_socket(name: &[u8]) -> io::Result<SocketAddr> {
        SocketAddr::from_abstract_name(name)
    }

    /// Arranges for SIGTERM when the parent dies. Call it on the main thread.
    ///
    /// # Errors
    /// The system refuses.
    pub fn terminate_with_parent() -> io::Result<()> {
        Ok(set_parent_process_death_signal(Some(Signal::TERM))?)
    }
}

#[cfg(any(not(target_os = "linux"), feature = "portable"))]
mod portable {
    use std::{
        env,
        fs::File,
        io,
        os::unix::net::SocketAddr,
        path::{Path, PathBuf},
        thread,
        time::Duration,
    };

    use rustix::{
        process::{Signal, getpid, getppid, kill_process},
        time::ClockId,
    };

    /// On macOS, this clock keeps running while the host sleeps.
    pub const BOOT_CLOCK: ClockId = ClockId::Monotonic;
    const PARENT_POLL_INTERVAL: Duration = Duration::from_millis(100);

    /// Returns `None`, because there is no portable call for it.
    #[must_use]
    pub const fn synchronized_time_s() -> Option<u64> {
        None
    }

    /// Does nothing, because `setpriority` would slow the whole process.
    pub const fn lower_thread_priority(_nice: i32) {}

    /// Does nothing, because there is no portable call for it.
    pub const fn drop_cache(_file: &File) {}

    /// Returns `None`, because every system numbers its file systems differently.
    #[must_use]
    pub const fn file_system(_path: &Path) -> Option<i128> {
        None
    }

    /// Returns `None`, because there is no portable call for it. Every restart then counts as a reboot.
    #[must_use]
    pub const fn boot_id() -> Option<Vec<u8>> {
        None
    }

    /// Returns `None`, because there is no portable call for it.
    #[must_use]
    pub const fn resident_pages() -> Option<u64> {
        None
    }

    /// Returns `None`, because there is no portable call for it.
    #[must_use]
    pub const fn thread_times_ns() -> Option<(u64, u64)> {
        None
    }

    /// Returns the path of this program's file.
    ///
    /// # Errors
    /// The system does not report it.
    pub fn own_program() -> io::Result<PathBuf> {
        env::current_exe()
    }

    /// Fails, because only Linux has abstract sockets.
    ///
    /// # Errors
    /// Always.
    pub fn abstract_socket(_name: &[u8]) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Starts a thread that sends SIGTERM when the parent dies. An orphan gets another parent.
    ///
    /// # Errors
    /// The thread cannot be started.
    #[expect(clippy::disallowed_methods, reason = "no portable call waits for the parent")]
    pub fn terminate_with_parent() -> io::Result<()> {
        let parent = getppid();
        let watch = move || {
            while getppid() == parent {
                thread::sleep(PARENT_POLL_INTERVAL);
            }
            kill_process(getpid(), Signal::TERM)
        };
        thread::Builder::new().name("parent watch".to_owned()).spawn(watch).map(drop)
    }
}
