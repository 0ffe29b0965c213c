//! A download that is written to a `.part` file, and gets its final name only when it is complete.

use std::{
    fs::{self, File, OpenOptions},
    io::Write,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use crate::{ClientError, Download, app::App, output::visible_line};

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
        let mut name = name.to_os_string();
        name.push(".part");
        let path = final_path.with_file_name(name);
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
        use std::io::Seek as _;
        let truncated = self.file.set_len(0).and_then(|()| (&self.file).rewind());
        truncated.map_err(io_error("writing", &self.path))
    }

    pub(crate) fn write(&self, bytes: &[u8]) -> Result<(), ClientError> {
        (&self.file).write_all(bytes).map_err(io_error("writing", &self.path))
    }

    /// Downloads with up to `attempts_max` attempts, each on the next node, and renames the file to the path that
    /// `final_path` gives for the result. The inner error of `receive` means that the download can be retried.
    pub(crate) async fn download<T>(
        self,
        app: &App,
        (what, final_path): (&str, impl FnOnce(&T) -> PathBuf),
        attempts_max: usize,
        open: impl AsyncFn() -> Result<Download, ClientError>,
        receive: impl AsyncFn(&App, Download, &Self) -> Result<Result<T, String>, ClientError>,
    ) -> Result<T, ClientError> {
        let mut reasons = Vec::new();
        for _ in 0..attempts_max {
            let download = open().await?;
            let endpoint = download.endpoint().to_owned();
            match receive(app, download, &self).await? {
                Ok(summary) => return self.commit(&final_path(&summary)).map(|()| summary),
                Err(reason) => {
                    let reason = visible_line(&reason);
                    app.output.note(&format!("{what} from {endpoint} failed: {reason}; retrying"));
                    reasons.push(format!("{endpoint}: {reason}"));
                    app.client()?.pass_over_preferred();
                }
            }
        }
        Err(ClientError::Unavailable { detail: reasons.join("; ") })
    }

    /// Syncs the complete download and renames it to its final path.
    fn commit(mut self, final_path: &Path) -> Result<(), ClientError> {
        self.file.sync_all().map_err(io_error("writing", &self.path))?;
        fs::rename(&self.path, final_path).map_err(io_error("creating", final_path))?;
        // Another process may now reuse the partial path, so it must not be removed.
        self.path = PathBuf::new();
        let dir = final_path.parent().filter(|dir| !dir.as_os_str().is_empty());
        let dir = dir.unwrap_or_else(|| Path::new("."));
        File::open(dir).and_then(|dir| dir.sync_all()).map_err(io_error("writing", dir))
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.path));
    }
}

fn io_error(action: &str, path: &Path) -> impl FnOnce(std::io::Error) -> ClientError {
    let action = format!("{action} {}", path.display());
    move |source| ClientError::Io { action, source }
}
