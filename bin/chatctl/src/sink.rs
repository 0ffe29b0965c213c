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
    time::{Duration, Instant},
};

use serde_json::Value;

use crate::{
    ClientError, Download, Finding,
    app::App,
    output::visible_line,
    partial_file::{PartialFile, io_error},
};

/// The shortest pause after which a node or a proxy may end a download.
const PAUSE_MIN: Duration = Duration::from_secs(30);
/// The most that buffers hold of a download that has been ended. If more arrives, it has survived the pause.
const BUFFERED_BYTES_MAX: usize = 32 << 20;

/// An open destination.
pub(crate) struct Sink {
    /// The final path, with a symbolic link to a regular file resolved.
    path: PathBuf,
    target: Target,
}

enum Target {
    File(PartialFile),
    Stream { file: File, has_bytes: bool, pause: Option<Pause> },
}

/// A recent write for which the stream's reader was not ready.
#[derive(Clone, Copy)]
struct Pause {
    length: Duration,
    bytes_since: usize,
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
        Ok(Self {
            path: path.into(),
            target: Target::Stream { file, has_bytes: false, pause: None },
        })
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
            Target::Stream { file, has_bytes, pause } => {
                *has_bytes = true;
                let started = Instant::now();
                // Wrapping hides the error's kind: for other commands, a closed pipe means success.
                let written = file.write_all(bytes).map_err(io::Error::other);
                *pause = Pause::after_write(*pause, started.elapsed(), bytes.len());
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
            if let Target::Stream { pause: Some(pause), .. } = self.target {
                return Err(pause.error(what, &format!("{endpoint}: {reason}")));
            }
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

impl Pause {
    fn after_write(before: Option<Self>, took: Duration, bytes: usize) -> Option<Self> {
        if took >= PAUSE_MIN {
            return Some(Self { length: took, bytes_since: 0 });
        }
        let pause = before.map(|it| Self { bytes_since: it.bytes_since + bytes, ..it });
        pause.filter(|it| it.bytes_since <= BUFFERED_BYTES_MAX)
    }

    fn error(self, what: &str, reason: &str) -> ClientError {
        let seconds = self.length.as_secs();
        let hint = "a node waits for 10 minutes, and a proxy often for less: discard the output, and write to a file first";
        ClientError::Found {
            finding: Finding::Incomplete,
            message: format!(
                "the {what} is cut off after its reader paused for {seconds} s ({reason})"
            ),
            hint: Some(hint.to_owned()),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pause_explains_a_break_until_the_buffers_are_empty() {
        assert!(Pause::after_write(None, PAUSE_MIN / 2, 1).is_none());
        let pause = Pause::after_write(None, Duration::from_mins(11), 1);
        let pause = Pause::after_write(pause, Duration::ZERO, BUFFERED_BYTES_MAX);
        let error = pause.unwrap().error("backup", "closed");
        assert!(error.exit_code() == 3 && error.to_string().contains("paused for 660 s"));
        assert!(Pause::after_write(pause, Duration::ZERO, 1).is_none());
    }
}
