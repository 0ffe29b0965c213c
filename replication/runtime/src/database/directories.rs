//! The directories into which checkpoints of a state on disk are loaded.

use std::{
    fmt,
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use crate::{StateMachine, error::StateError};

/// The subdirectories of one directory. A simulator replaces them.
pub trait Directories: fmt::Debug + Send + Sync {
    fn path(&self, name: &str) -> PathBuf;
    fn list(&self) -> io::Result<Vec<String>>;
    /// Fails with `AlreadyExists` if the name is taken.
    fn create(&self, name: &str) -> io::Result<()>;
    /// Makes a directory and the names of its files durable.
    fn sync(&self, name: &str) -> io::Result<()>;
    /// Removes a directory with its contents.
    fn remove(&self, name: &str) -> io::Result<()>;
}

impl Directories for PathBuf {
    fn path(&self, name: &str) -> PathBuf {
        self.join(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        match fs::read_dir(self) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
            found => found?.map(|it| Ok(it?.file_name().to_string_lossy().into_owned())).collect(),
        }
    }

    fn create(&self, name: &str) -> io::Result<()> {
        fs::create_dir_all(self).map_err(io::Error::other)?;
        DirBuilder::new().mode(0o700).create(self.join(name))
    }

    fn sync(&self, name: &str) -> io::Result<()> {
        [&self.join(name), self].into_iter().try_for_each(|path| File::open(path)?.sync_all())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        fs::remove_dir_all(self.join(name))
    }
}

/// A source of empty directories, which never repeats a name.
#[derive(Clone, Debug)]
pub struct Scratch {
    pub(super) directories: Arc<dyn Directories>,
    prefix: String,
    next: Arc<AtomicU64>,
}

impl Default for Scratch {
    /// Uses the system's temporary directory.
    fn default() -> Self {
        Self::within(&std::env::temp_dir())
    }
}

impl Scratch {
    pub(super) fn new(directories: Arc<dyn Directories>, prefix: String) -> Self {
        Self { directories, prefix, next: Arc::default() }
    }

    pub(crate) fn within(parent: &Path) -> Self {
        // The sources of one process share a counter, as they may share the parent.
        static SOURCES: AtomicU64 = AtomicU64::new(0);
        let (process, number) = (std::process::id(), SOURCES.fetch_add(1, Ordering::Relaxed));
        Self::new(Arc::new(parent.to_owned()), format!("replicated-log-{process}-{number}"))
    }

    /// Creates a directory, if such a state needs one.
    pub(crate) fn create<S: StateMachine>(&self) -> Result<Directory, StateError> {
        if S::IS_ON_DISK { self.create_next() } else { Ok(Directory::default()) }
    }

    fn create_next(&self) -> Result<Directory, StateError> {
        loop {
            let name = format!("{}-{}", self.prefix, self.next.fetch_add(1, Ordering::Relaxed));
            let path = self.directories.path(&name);
            match self.directories.create(&name) {
                Ok(()) => {
                    return Ok(Directory {
                        path,
                        name,
                        owner: Some(Arc::clone(&self.directories)),
                    });
                }
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                Err(source) => return Err(StateError::Database { path, source }),
            }
        }
    }
}

/// The directory of one database, which is deleted when this is dropped. The default is that of a state in memory.
#[derive(Debug, Default)]
pub(crate) struct Directory {
    pub(crate) path: PathBuf,
    pub(super) name: String,
    /// `None` if the directory stays.
    pub(super) owner: Option<Arc<dyn Directories>>,
}

impl Directory {
    pub(crate) fn error(&self, source: io::Error) -> StateError {
        StateError::Database { path: self.path.clone(), source }
    }
}

impl Drop for Directory {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.owner.as_ref().map(|owner| owner.remove(&self.name)) {
            tracing::warn!(path = %self.path.display(), %error, "cannot delete a copy of the database");
        }
    }
}
