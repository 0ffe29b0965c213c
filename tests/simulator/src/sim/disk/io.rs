//! The implementation of `wal::Io` for the simulated disk.

use std::{
    io::{self, ErrorKind},
    ops::Range,
    path::PathBuf,
    sync::MutexGuard,
};

use bytes::Bytes;
use wal::{File, Io, Lock};

use super::{
    Call, Fault, SimDisk,
    inode::SECTOR,
    random::to_usize,
    volume::{CallOutcome, Volume},
};

/// One process's handle to the disk.
#[derive(Clone, Debug)]
pub(super) struct SimIo {
    pub(super) disk: SimDisk,
    pub(super) process: u64,
}

impl SimIo {
    fn enter(&self, call: Call) -> io::Result<(MutexGuard<'_, Volume>, CallOutcome)> {
        let mut disk = self.disk.lock();
        let outcome = disk.enter(self.process, call)?;
        Ok((disk, outcome))
    }

    fn file(&self, inode: u64) -> Box<dyn File> {
        Box::new(SimFile { io: self.clone(), inode })
    }
}

impl Io for SimIo {
    fn path(&self, name: &str) -> PathBuf {
        PathBuf::from("/sim").join(name)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn File>> {
        let (mut disk, outcome) = self.enter(Call::Create)?;
        if disk.names.contains_key(name) {
            return Err(ErrorKind::AlreadyExists.into());
        }
        if outcome == CallOutcome::Fails(Fault::Full) || !disk.has_space(None, 1) {
            return Err(ErrorKind::StorageFull.into());
        }
        let inode = disk.create(name);
        outcome.into_result()?;
        Ok(self.file(inode))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn File>> {
        let (disk, outcome) = self.enter(Call::Open)?;
        outcome.into_result()?;
        let inode = *disk.names.get(name).ok_or(ErrorKind::NotFound)?;
        Ok(self.file(inode))
    }

    fn list(&self) -> io::Result<Vec<String>> {
        let (disk, outcome) = self.enter(Call::List)?;
        outcome.into_result()?;
        Ok(disk.names.keys().map(ToString::to_string).collect())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let (mut disk, outcome) = self.enter(Call::Remove)?;
        if !disk.names.contains_key(name) {
            return Err(ErrorKind::NotFound.into());
        }
        disk.set_name(name, None);
        outcome.into_result()
    }

    fn sync_dir(&self) -> io::Result<()> {
        let (mut disk, outcome) = self.enter(Call::Sync)?;
        outcome.into_result()?;
        disk.sync_names();
        Ok(())
    }

    fn lock(&self, name: &str) -> io::Result<Box<dyn Lock>> {
        let (mut disk, outcome) = self.enter(Call::Open)?;
        outcome.into_result()?;
        if !disk.locks.insert(name.to_owned()) {
            return Err(ErrorKind::WouldBlock.into());
        }
        Ok(Box::new(SimLock { io: self.clone(), name: name.to_owned() }))
    }
}

#[derive(Debug)]
struct SimLock {
    io: SimIo,
    name: String,
}

impl Lock for SimLock {}

impl Drop for SimLock {
    fn drop(&mut self) {
        let mut disk = self.io.disk.lock();
        if disk.process == self.io.process {
            disk.locks.remove(&self.name);
        }
    }
}

#[derive(Debug)]
struct SimFile {
    io: SimIo,
    inode: u64,
}

impl SimFile {
    fn sync(&self) -> io::Result<()> {
        let (mut disk, outcome) = self.io.enter(Call::Sync)?;
        if !disk.file(self.inode)?.is_synced() {
            let file = disk.file_mut(self.inode)?;
            match outcome {
                CallOutcome::Succeeds => file.sync(),
                CallOutcome::Fails(_) => file.fail_sync(),
                CallOutcome::PowerCut => {}
            }
        }
        outcome.into_result()
    }
}

impl File for SimFile {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let (disk, outcome) = self.io.enter(Call::Read)?;
        if outcome == CallOutcome::Fails(Fault::Stale) {
            return disk.file(self.inode)?.read_stale(buffer, offset);
        }
        outcome.into_result()?;
        disk.file(self.inode)?.read(buffer, offset)
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let (mut disk, outcome) = self.io.enter(Call::Write)?;
        let end = offset + bytes.len() as u64;
        let allocated = disk.file(self.inode)?.allocated;
        if end > allocated && !disk.has_space(Some(self.inode), end) {
            return Err(ErrorKind::StorageFull.into());
        }
        if disk.file(self.inode)?.needs_conversion(offset..end) && !disk.has_space(None, 1) {
            return Err(ErrorKind::StorageFull.into());
        }
        let span = disk.sector_span;
        let file = disk.file_mut(self.inode)?;
        match outcome {
            CallOutcome::Succeeds
            | CallOutcome::PowerCut
            | CallOutcome::Fails(Fault::Eio | Fault::Stale) => {
                file.write(bytes, offset, span);
                outcome.into_result()
            }
            CallOutcome::Fails(Fault::Full) => outcome.into_result(),
            CallOutcome::Fails(Fault::Lost) => {
                file.lose(bytes, offset);
                Ok(())
            }
            CallOutcome::Fails(Fault::Misdirected { sectors }) => {
                file.lose(bytes, offset);
                file.write(bytes, offset + sectors * SECTOR, span);
                Ok(())
            }
        }
    }

    fn sector_bytes(&self) -> Option<usize> {
        Some(to_usize(self.io.disk.lock().sector_span * SECTOR))
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync()
    }

    fn sync_all(&self) -> io::Result<()> {
        self.sync()
    }

    fn len(&self) -> io::Result<u64> {
        let (disk, outcome) = self.io.enter(Call::Read)?;
        outcome.into_result()?;
        Ok(disk.file(self.inode)?.len())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let (mut disk, outcome) = self.io.enter(Call::Write)?;
        if outcome != CallOutcome::Fails(Fault::Full) {
            disk.file_mut(self.inode)?.set_len(len);
        }
        outcome.into_result()
    }

    fn allocate(&self, len: u64) -> io::Result<bool> {
        let (mut disk, outcome) = self.io.enter(Call::Write)?;
        // A real file also declines unless four times its size stays free.
        let has_space = disk.has_space(Some(self.inode), 5 * len);
        if has_space && outcome != CallOutcome::Fails(Fault::Full) {
            disk.file_mut(self.inode)?.preallocate(len);
        }
        outcome.into_result().map(|()| has_space)
    }

    fn drop_cache(&self, range: Range<u64>) -> io::Result<()> {
        let (mut disk, outcome) = self.io.enter(Call::Read)?;
        outcome.into_result()?;
        if !disk.file(self.inode)?.has_no_lost_writes() {
            disk.file_mut(self.inode)?.evict_cache_only(range);
        }
        Ok(())
    }

    fn map(&self, range: Range<u64>) -> io::Result<Bytes> {
        let (disk, outcome) = self.io.enter(Call::Read)?;
        outcome.into_result()?;
        let mut bytes = vec![0; to_usize(range.end - range.start)];
        disk.file(self.inode)?.read(&mut bytes, range.start)?;
        Ok(bytes.into())
    }
}
