//! The destination of a backup or an export: a regular file, or a stream such as a pipe.
//!
//! Invariants:
//! - only a regular file is ever replaced, and only by a complete download;
//! - a stream gets the bytes of one attempt, and nothing else;
//! - a stream that breaks is an error, also if its reader has closed it.

use std::{
    fs::{File, Metadata},
    io::{self, IsTerminal as _, Write as _},
    os::{
        fd::AsFd as _,
        unix::fs::{FileTypeExt as _, MetadataExt as _},
    },
    path::{Path, PathBuf},
};

use serde_json::Value;

use crate::{
    ClientError, Download,
    app::App,
    output::visible_line,
    partial_file::{PartialFile, io_error},
};

/// An open destination.
pub(crate) struct Sink {
    /// The final path, with a symbolic link to a regular file resolved.
    path: PathBuf,
    target: Target,
}

enum Target {
    File(PartialFile),
    Stream { file: File, has_bytes: bool },
}

/// The place of a finished download.
pub(crate) enum Saved {
    File(PathBuf),
    Stream,
}

impl Sink {
    /// Opens a path, or standard output for `-`. A named pipe waits for its reader.
    pub(crate) fn open(path: &Path) -> Result<Self, ClientError> {
        let failed = || io_error("opening", path);
        let Some(file) = open_stream(path).map_err(failed())? else {
            let path = if path.is_symlink() {
                path.canonicalize().map_err(failed())?
            } else {
                path.into()
            };
            return Ok(Self { target: Target::File(PartialFile::create(&path)?), path });
        };
        if file.is_terminal() {
            let hint = "redirect the output, or name a file";
            return Err(ClientError::usage_hint("binary data is not written to a terminal", hint));
        }
        Ok(Self { path: path.into(), target: Target::Stream { file, has_bytes: false } })
    }

    /// The file that has the bytes so far. A stream cannot be read back.
    pub(crate) fn partial_path(&self) -> Option<&Path> {
        match &self.target {
            Target::File(part) => Some(part.path()),
            Target::Stream { .. } => None,
        }
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> Result<(), ClientError> {
        match &mut self.target {
            Target::File(part) => part.write(bytes),
            Target::Stream { file, has_bytes } => {
                *has_bytes = true;
                // Wrapping hides the error's kind: for other commands, a closed pipe means success.
                let written = file.write_all(bytes).map_err(io::Error::other);
                written.map_err(io_error("writing to", &self.path))
            }
        }
    }

    /// Downloads with up to `attempts_max` attempts, each on the next node. The inner error of `receive` means that the
    /// download can be retried.
    pub(crate) async fn download<T>(
        &mut self,
        app: &App,
        what: &str,
        attempts_max: usize,
        open: impl AsyncFn() -> Result<Download, ClientError>,
        receive: impl AsyncFn(&App, Download, &mut Self) -> Result<Result<T, String>, ClientError>,
    ) -> Result<T, ClientError> {
        let mut reasons = Vec::new();
        for _ in 0..attempts_max {
            let download = open().await?;
            let endpoint = download.endpoint().to_owned();
            if let Target::File(part) = &self.target {
                part.truncate()?;
            }
            let reason = match receive(app, download, self).await? {
                Ok(summary) => return Ok(summary),
                Err(reason) => visible_line(&reason),
            };
            reasons.push(format!("{endpoint}: {reason}"));
            if matches!(self.target, Target::Stream { has_bytes: true, .. }) {
                reasons
                    .push(format!("the {what} is cut off: discard it, and run the command again"));
                break;
            }
            app.output.note(&format!("{what} from {endpoint} failed: {reason}; retrying"));
            app.client()?.pass_over_preferred();
        }
        Err(ClientError::Unavailable { detail: reasons.join("; ") })
    }

    /// Makes the download durable. A flawed one gets `extension` added to its name, so that it replaces no good one.
    pub(crate) fn commit(self, extension: Option<&str>) -> Result<Saved, ClientError> {
        match self.target {
            Target::File(part) => {
                let path = extension
                    .map_or_else(|| self.path.clone(), |it| self.path.with_added_extension(it));
                part.commit(&path).map(|()| Saved::File(path))
            }
            Target::Stream { file, .. } => {
                // Standard output may be a file, whose write errors can appear as late as this.
                if file.metadata().is_ok_and(|it| it.is_file()) {
                    file.sync_all().map_err(io_error("writing to", &self.path))?;
                }
                Ok(Saved::Stream)
            }
        }
    }
}

impl Saved {
    /// Prints the summary. After a stream, it goes to standard error.
    pub(crate) fn report(&self, app: &App, object: &Value, text: &str) -> Result<(), ClientError> {
        match self {
            Self::File(_) => return app.output.done(object, text),
            Self::Stream if app.output.is_json() => app.output.note(&object.to_string()),
            Self::Stream => app.output.note(text),
        }
        Ok(())
    }

    /// Completes the sentence "It is …".
    pub(crate) fn place(&self) -> String {
        match self {
            Self::File(path) => format!("saved as {}", path.display()),
            Self::Stream => "written to the output".to_owned(),
        }
    }
}

fn open_stream(path: &Path) -> io::Result<Option<File>> {
    let stdout = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    if path == Path::new("-") {
        return Ok(Some(stdout));
    }
    let Ok(found) = path.metadata() else { return Ok(None) };
    let identity = |file: &Metadata| (file.dev(), file.ino());
    // `/dev/stdout` may lead to a regular file, which the shell has open.
    if identity(&found) == identity(&stdout.metadata()?) {
        return Ok(Some(stdout));
    }
    let is_stream = found.file_type().is_fifo() || found.file_type().is_char_device();
    is_stream.then(|| File::options().write(true).open(path)).transpose()
}
