//! A node's databases, for a state machine on disk. They are copies: checkpoints and the log remain the truth.
//!
//! Each has a directory `state/NAME`. The empty file `STATE-NAME` marks the one that the next start may reopen.
//!
//! Invariants:
//! - a database is marked only after a complete load that has passed the comparison with its checkpoint;
//! - the mark is removed before a transferred checkpoint is adopted, and when the state is found to be wrong;
//! - an entry is applied only once it is durable in this node's log, so the log has everything that the database has.

mod directories;
mod open;

use std::{
    io::ErrorKind,
    sync::{Arc, Mutex, PoisonError},
};

use wal::Io;

pub use self::directories::{Directories, Scratch};
pub(crate) use self::{directories::Directory, open::Origin};

/// The directory of the databases, in the node's directory.
pub(crate) const DIRECTORY: &str = "state";
const MARK_PREFIX: &str = "STATE-";

/// The databases of one node.
#[derive(Debug)]
pub(crate) struct Databases {
    pub(crate) scratch: Scratch,
    io: Arc<dyn Io>,
    marked: Mutex<Option<String>>,
}

impl Databases {
    /// Reads the mark, and deletes the other directories, which a crash has left. `epoch` counts the starts.
    pub(crate) fn new(
        io: Arc<dyn Io>,
        directories: Arc<dyn Directories>,
        epoch: u32,
    ) -> Result<Self, wal::Error> {
        let failed = |path, source| wal::Error::Io { action: "list", path, source };
        let files = io.list().map_err(|error| failed(io.path(""), error))?;
        let names = directories.list().map_err(|error| failed(directories.path(""), error))?;
        let marked =
            files.iter().find_map(|file| file.strip_prefix(MARK_PREFIX)).map(str::to_owned);
        let scratch = Scratch::new(directories, epoch.to_string());
        let databases = Self { scratch, io, marked: Mutex::new(marked.clone()) };
        let (kept, left): (Vec<_>, _) =
            names.into_iter().partition(|it| Some(it) == marked.as_ref());
        left.into_iter().for_each(|name| databases.delete(name));
        if kept.is_empty() {
            databases.unmark()?;
        }
        Ok(databases)
    }

    /// Makes the next start rebuild the database.
    pub(crate) fn unmark(&self) -> Result<(), wal::Error> {
        let mut marked = self.marked.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = marked.as_ref().map(|name| format!("{MARK_PREFIX}{name}")) {
            let removed = match self.io.remove(&file) {
                Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
                Ok(()) | Err(_) => self.io.sync_dir(),
            };
            let path = self.io.path(&file);
            removed.map_err(|source| wal::Error::Io { action: "remove", path, source })?;
        }
        *marked = None;
        Ok(())
    }

    fn mark(&self, Directory { name, .. }: &Directory) -> Result<(), wal::Error> {
        let file = format!("{MARK_PREFIX}{name}");
        let synced = self.scratch.directories.sync(name);
        let marked = synced.and_then(|()| self.io.create(&file)).and_then(|_| self.io.sync_dir());
        marked.map_err(|source| wal::Error::Io {
            action: "create",
            path: self.io.path(&file),
            source,
        })?;
        *self.marked.lock().unwrap_or_else(PoisonError::into_inner) = Some(name.clone());
        Ok(())
    }

    fn marked(&self) -> Option<String> {
        self.marked.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn delete(&self, name: String) {
        let directories = Arc::clone(&self.scratch.directories);
        drop(Directory { path: directories.path(&name), name, owner: Some(directories) });
    }
}
