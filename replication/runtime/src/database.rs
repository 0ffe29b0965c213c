//! A node's databases, for a state machine on disk. They are copies: checkpoints and the log remain the truth.
//!
//! Each has a directory `state/NAME`. The file `STATE-NAME` marks the one in use. The next start may reopen it while
//! that file is empty. A length of 1 revokes the mark, which needs no space.
//!
//! Snapshots on demand would save disk space, but would make the database the only copy, which no check, repair or
//! offline backup could cover. A database waits for this node's log even if a quorum was faster, so a reopened one is
//! just a later starting point, and no entry has to be skipped.
//!
//! Invariants:
//! - a database is marked only after a complete load that has passed the comparison with its checkpoint;
//! - the mark is revoked before a transferred checkpoint is adopted, and when the state is found to be wrong;
//! - an entry is applied only once it is durable in this node's log, so the log has everything that the database has.

mod directories;
mod open;

use std::{
    io::{self, ErrorKind},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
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
    marked: Mutex<Option<Mark>>,
}

#[derive(Clone, Debug)]
struct Mark {
    name: String,
    is_revoked: bool,
}

impl Databases {
    /// Reads the mark, and deletes the other directories, which a crash has left. `epoch` counts the starts.
    pub(crate) fn new(
        io: Arc<dyn Io>,
        directories: Arc<dyn Directories>,
        store: u128,
        epoch: u32,
    ) -> Result<Self, wal::Error> {
        let failed = |path, source| wal::Error::Io { action: "list", path, source };
        let files = io.list().map_err(|error| failed(io.path(""), error))?;
        let names = directories.list().map_err(|error| failed(directories.path(""), error))?;
        let mark = files.iter().find_map(|file| {
            let name = file.strip_prefix(MARK_PREFIX)?.to_owned();
            Some(Mark {
                name,
                is_revoked: !io.open(file).and_then(|it| it.is_empty()).unwrap_or(false),
            })
        });
        let is_marked = |name: &String| mark.as_ref().is_some_and(|mark| mark.name == *name);
        let (kept, left): (Vec<_>, _) = names.into_iter().partition(is_marked);
        // With the store's id in its name, the database of another node or cluster is never taken for the marked one.
        let scratch = Scratch::new(directories, format!("{store:032x}-{epoch}"));
        let databases = Self { scratch, io, marked: Mutex::new(mark) };
        left.into_iter().for_each(|name| databases.delete(name));
        if kept.is_empty() {
            databases.unmark()?;
        }
        Ok(databases)
    }

    /// Makes the next start rebuild the database. The old one stays until that has succeeded.
    pub(crate) fn revoke(&self) -> Result<(), wal::Error> {
        if let Some(mark) = self.marked().as_mut().filter(|mark| !mark.is_revoked) {
            self.update(mark, |name| match self.io.open(name) {
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
                opened => opened.and_then(|file| file.set_len(1).and_then(|()| file.sync_data())),
            })?;
            mark.is_revoked = true;
        }
        Ok(())
    }

    /// Removes the mark, and returns the name of its directory.
    fn unmark(&self) -> Result<Option<String>, wal::Error> {
        let Some(mark) = self.marked().take() else { return Ok(None) };
        self.update(&mark, |file| self.io.remove(file))?;
        Ok(Some(mark.name))
    }

    fn mark(&self, Directory { name, .. }: &Directory) -> Result<(), wal::Error> {
        let mark = Mark { name: name.clone(), is_revoked: false };
        self.update(&mark, |file| {
            self.scratch.directories.sync(name)?;
            self.io.create(file)?.sync_all()
        })?;
        *self.marked() = Some(mark);
        Ok(())
    }

    fn update(
        &self,
        mark: &Mark,
        change: impl FnOnce(&str) -> io::Result<()>,
    ) -> Result<(), wal::Error> {
        let file = format!("{MARK_PREFIX}{}", mark.name);
        let changed = change(&file).and_then(|()| self.io.sync_dir());
        changed.map_err(|source| wal::Error::Io {
            action: "update",
            path: self.io.path(&file),
            source,
        })
    }

    fn marked(&self) -> MutexGuard<'_, Option<Mark>> {
        self.marked.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn delete(&self, name: String) {
        let directories = Arc::clone(&self.scratch.directories);
        drop(Directory { path: directories.path(&name), name, owner: Some(directories) });
    }
}
