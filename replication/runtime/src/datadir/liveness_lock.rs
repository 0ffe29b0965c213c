//! The liveness lock: the file `ALIVE` in the data directory. It holds the store id and is locked while the node's
//! process runs. Another node on the same host that acquires the lock has proof that this node is down, and keeps
//! it down while it holds the lock.
//!
//! The log has a separate lock, which only the node itself takes. If `ALIVE` is locked and the log is not, another
//! node is fencing this one and will release the lock shortly.

use std::{
    fs::{File, OpenOptions, TryLockError},
    io::{self, Read as _, Write as _},
    path::Path,
    thread::sleep,
    time::{Duration, Instant},
};

use election::StoreId;

pub(crate) const FILE: &str = "ALIVE";
/// Maximum time that startup waits for a fencing node to persist that it is the sole voter.
const WAIT_MAX: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// This process's lock, held until it exits.
#[derive(Debug)]
pub struct LivenessLock {
    _locked: File,
}

/// Another node's lock file, opened while that node was running.
#[derive(Debug)]
pub struct PeerLock {
    file: File,
}

impl LivenessLock {
    /// Acquires the lock. Only the process that has the log open may call this.
    #[expect(
        clippy::disallowed_methods,
        reason = "there is no notification when a lock is released"
    )]
    pub fn claim(data_dir: &Path, store: StoreId) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let mut file = options.open(data_dir.join(FILE))?;
        let started = Instant::now();
        loop {
            match file.try_lock() {
                Ok(()) => break,
                Err(TryLockError::WouldBlock) if started.elapsed() < WAIT_MAX => {
                    sleep(POLL_INTERVAL);
                }
                Err(TryLockError::WouldBlock) => return Err(io::ErrorKind::WouldBlock.into()),
                Err(TryLockError::Error(error)) => return Err(error),
            }
        }
        file.set_len(0)?;
        file.write_all(contents_for(store).as_bytes())?;
        Ok(Self { _locked: file })
    }
}

impl PeerLock {
    /// Opens the lock of the process that runs on this store. Returns `None` if it is unlocked or belongs to
    /// another store.
    pub fn open(data_dir: &Path, store: StoreId) -> io::Result<Option<Self>> {
        let mut file = File::open(data_dir.join(FILE))?;
        let mut contents = String::new();
        (&mut file).take(64).read_to_string(&mut contents)?;
        let peer_lock = Self { file };
        if contents != contents_for(store) {
            return Ok(None);
        }
        if peer_lock.try_acquire()? {
            peer_lock.release()?;
            return Ok(None);
        }
        Ok(Some(peer_lock))
    }

    /// Acquires the lock if the process has exited. The node then cannot start until [`Self::release`].
    pub fn try_acquire(&self) -> io::Result<bool> {
        match self.file.try_lock() {
            Ok(()) => Ok(true),
            Err(TryLockError::WouldBlock) => Ok(false),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    pub fn release(&self) -> io::Result<()> {
        self.file.unlock()
    }
}

fn contents_for(store: StoreId) -> String {
    format!("{store}\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    const STORE: StoreId = StoreId(7);

    #[test]
    fn a_free_lock_proves_exit_and_holding_it_blocks_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        assert!(PeerLock::open(dir.path(), STORE).is_err(), "a missing file proves nothing");
        let alive = LivenessLock::claim(dir.path(), STORE).unwrap();
        let peer_lock = PeerLock::open(dir.path(), STORE).unwrap().expect("it lives");
        assert!(!peer_lock.try_acquire().unwrap());
        assert!(PeerLock::open(dir.path(), StoreId(8)).unwrap().is_none(), "another disk");
        drop(alive);
        assert!(peer_lock.try_acquire().unwrap());
        let path = dir.path().to_owned();
        let (started, starts) = std::sync::mpsc::sync_channel(1);
        let start =
            std::thread::spawn(move || started.send(LivenessLock::claim(&path, STORE)).unwrap());
        starts.recv_timeout(Duration::from_millis(100)).expect_err("it waits");
        peer_lock.release().unwrap();
        let again = starts.recv().unwrap().unwrap();
        start.join().unwrap();
        assert!(!peer_lock.try_acquire().unwrap(), "it lives again");
        drop(again);
        assert!(PeerLock::open(dir.path(), STORE).unwrap().is_none(), "no process is running");
    }
}
