//! A simulated database: one sector on the node's disk, so a power cut loses its unsynced batches.

use std::{
    cell::RefCell,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Buf as _;
use replicated_log::database::Directories;
use wal::{File, Io};

use crate::sim::trace::hash_bytes;

const PREFIX: &str = "database-";

thread_local! {
    /// The disk of the node that has last asked for a path. A state machine gets only that path.
    static DISK: RefCell<Option<Arc<dyn Io>>> = const { RefCell::new(None) };
}

/// The databases of one node. A file stands for each directory.
#[derive(Debug)]
pub(super) struct Files(pub(super) Arc<dyn Io>);

impl Directories for Files {
    fn path(&self, name: &str) -> PathBuf {
        DISK.set(Some(Arc::clone(&self.0)));
        format!("{PREFIX}{name}").into()
    }

    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self
            .0
            .list()?
            .iter()
            .filter_map(|it| it.strip_prefix(PREFIX))
            .map(str::to_owned)
            .collect())
    }

    fn create(&self, name: &str) -> io::Result<()> {
        self.0.create(&format!("{PREFIX}{name}")).map(drop)
    }

    fn sync(&self, _: &str) -> io::Result<()> {
        self.0.sync_dir()
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.0.remove(&format!("{PREFIX}{name}"))
    }
}

#[derive(Debug)]
pub(super) struct Database(pub(super) Box<dyn File>);

impl Database {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let disk = DISK.with_borrow(Clone::clone).expect("the runtime has made this path");
        disk.open(&path.to_string_lossy()).map(Self)
    }

    /// Stores the index, the hash and the count.
    pub(super) fn commit(&self, row: [u64; 3]) -> io::Result<()> {
        let row = row.map(u64::to_le_bytes).concat();
        self.0.write_at(&[&row[..], &hash_bytes(&row).to_le_bytes()].concat(), 0)
    }

    pub(super) fn read(&self) -> io::Result<[u64; 3]> {
        let mut bytes = [0; 32];
        self.0.read_at(&mut bytes, 0)?;
        let (mut row, mut checksum) = bytes.split_at(24);
        if hash_bytes(row) != checksum.get_u64_le() {
            return Err(io::ErrorKind::InvalidData.into());
        }
        Ok([(); 3].map(|()| row.get_u64_le()))
    }
}
