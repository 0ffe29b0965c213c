//! A download that is written to a `.part` file, and gets its final name only when it is complete.

use std::{
    fs::{self, File, OpenOptions},
    io::{Seek as _, Write as _},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use crate::ClientError;

/// The file is synced after this many bytes. On a node's own disk, one large flush would hold up its log.
const SYNC_BYTES: u64 = 2 << 20;

/// An incomplete download, readable only by its owner and removed on drop.
pub(crate) struct PartialFile {
    path: PathBuf,
    file: File,
}

impl PartialFile {
    pub(crate) fn create(final_path: &Path) -> Result<Self, ClientError> {
        let Some(name) = final_path.file_name().filter(|_| !final_path.is_dir()) else {
            let message = format!("{} is a directory: specify a file", final_path.display());
            return Err(ClientError::usage(message));
        };
        check_replaceable(final_path)?;
        let mut name = name.to_os_string();
        name.push(".part");
        let path = final_path.with_file_name(name);
        check_replaceable(&path)?;
        // Truncate only after locking, since another process may be writing the file.
        let mut options = OpenOptions::new();
        let opened = options.write(true).create(true).truncate(false).mode(0o600).open(&path);
        let file = opened.map_err(io_error("creating", &path))?;
        // Another process may have completed and renamed the file between open and lock.
        let is_same_file = || {
            let (at_path, opened) = (fs::metadata(&path), file.metadata());
            let name = |file: &fs::Metadata| (file.dev(), file.ino());
            at_path.is_ok_and(|at_path| opened.is_ok_and(|opened| name(&at_path) == name(&opened)))
        };
        if file.try_lock().is_err() || !is_same_file() {
            let message = format!("{} is being written by another chatctl", path.display());
            return Err(ClientError::usage(message));
        }
        Ok(Self { path, file })
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn truncate(&self) -> Result<(), ClientError> {
        let truncated = self.file.set_len(0).and_then(|()| (&self.file).rewind());
        truncated.map_err(io_error("writing", &self.path))
    }

    pub(crate) fn write(&self, bytes: &[u8]) -> Result<(), ClientError> {
        let write = |mut file: &File| {
            let is_due = file.stream_position()? % SYNC_BYTES + bytes.len() as u64 >= SYNC_BYTES;
            file.write_all(bytes).and_then(|()| if is_due { file.sync_data() } else { Ok(()) })
        };
        write(&self.file).map_err(io_error("writing", &self.path))
    }

    /// Syncs the complete download and renames it to its final path.
    pub(crate) fn commit(mut self, final_path: &Path) -> Result<(), ClientError> {
        self.file.sync_all().map_err(io_error("writing", &self.path))?;
        check_replaceable(final_path)?;
        fs::rename(&self.path, final_path).map_err(io_error("creating", final_path))?;
        // Another process may now reuse the partial path, so it must not be removed.
        self.path = PathBuf::new();
        let dir = final_path.parent().filter(|dir| !dir.is_empty());
        let dir = dir.unwrap_or_else(|| Path::new("."));
        File::open(dir).and_then(|dir| dir.sync_all()).map_err(io_error("writing", dir))
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.path));
    }
}

fn check_replaceable(path: &Path) -> Result<(), ClientError> {
    if path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
        let message = format!("{} is not a regular file, so it is not replaced", path.display());
        return Err(ClientError::usage(message));
    }
    Ok(())
}

pub(crate) fn io_error(action: &str, path: &Path) -> impl FnOnce(std::io::Error) -> ClientError {
    let action = format!("{action} {}", path.display());
    move |source| ClientError::Io { action, source }
}
