//! `backup FILE`: downloads and verifies a full backup.
//!
//! Invariants:
//! - The final path holds either a complete, synced backup or the previous file.
//! - An incomplete backup is a `.part` file in the same directory, readable only by its owner.

use std::{
    fs::{self, File, OpenOptions},
    io::Write,
    os::unix::fs::{MetadataExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

use indicatif::{HumanBytes, ProgressBar, ProgressStyle};
use jiff::Timestamp;
use serde_json::json;

use super::app::App;
use crate::{BackupSummary, BackupVerifier, ClientError, Download};

/// Maximum download attempts, each on the next node.
const ATTEMPTS_MAX: usize = 5;

pub(super) async fn backup(app: &App, path: &Path, with_files: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    let part = PartialFile::create(path)?;
    let mut reasons = Vec::new();
    for _ in 0..ATTEMPTS_MAX {
        let download =
            if with_files { client.backup().await } else { client.backup_without_files().await }?;
        let endpoint = download.endpoint().to_owned();
        match receive(app, download, &part).await? {
            Ok(summary) => {
                part.keep(path)?;
                return report(app, path, &summary);
            }
            Err(reason) => {
                app.output.note(&format!("backup from {endpoint} failed: {reason}; retrying"));
                reasons.push(format!("{endpoint}: {reason}"));
                client.pass_over_preferred();
            }
        }
    }
    Err(ClientError::Unavailable { detail: reasons.join("; ") })
}

/// Writes the download to the partial file. The inner error is the node's.
async fn receive(
    app: &App,
    mut download: Download,
    part: &PartialFile,
) -> Result<Result<BackupSummary, String>, ClientError> {
    let progress = progress(app);
    let mut verifier = BackupVerifier::default();
    part.empty()?;
    let result = loop {
        let bytes = match download.next().await {
            Ok(Some(bytes)) => bytes,
            Ok(None) => break verifier.end(),
            Err(reason) => break Err(reason),
        };
        if let Err(reason) = verifier.push(bytes.as_ref()) {
            break Err(reason);
        }
        part.write(bytes.as_ref())?;
        let (done, all) = verifier.progress();
        progress.set_length(all.unwrap_or(0));
        progress.set_position(done);
        progress.set_message(HumanBytes(verifier.bytes()).to_string());
    };
    progress.finish_and_clear();
    Ok(result)
}

fn progress(app: &App) -> ProgressBar {
    if !app.output.shows_progress() {
        return ProgressBar::hidden();
    }
    let template = "{bar:30} {human_pos}/{human_len} messages and file chunks, {msg}, {elapsed}";
    let style = ProgressStyle::with_template(template)
        .unwrap_or_else(|_template| ProgressStyle::default_bar());
    ProgressBar::new(0).with_style(style)
}

fn report(app: &App, path: &Path, summary: &BackupSummary) -> Result<(), ClientError> {
    let BackupSummary { index, time_us, entries, bytes, digest } = *summary;
    let time = i64::try_from(time_us).ok().and_then(|us| Timestamp::from_microsecond(us).ok());
    let time = time.unwrap_or_default().to_string();
    let digest: String = digest.iter().map(|byte| format!("{byte:02x}")).collect();
    let shown = path.display().to_string();
    let object = json!({
        "file": &shown, "index": index.to_string(), "time": &time, "texts": entries, "bytes": bytes,
        "sha256": digest,
    });
    let size = HumanBytes(bytes);
    let when = app.output.time(&time);
    let text = format!(
        "{shown}: verified backup up to index {index} ({when}), {entries} messages and file chunks, {size}"
    );
    app.output.done(&object, &text)
}

/// An incomplete backup file, removed on drop.
struct PartialFile {
    path: PathBuf,
    file: File,
}

impl PartialFile {
    fn create(whole: &Path) -> Result<Self, ClientError> {
        let Some(name) = whole.file_name().filter(|_| !whole.is_dir()) else {
            let message = format!("{} is a directory: specify a file", whole.display());
            return Err(ClientError::usage(message));
        };
        let mut name = name.to_os_string();
        name.push(".part");
        let path = whole.with_file_name(name);
        // Truncate only after locking, since another process may be writing the file.
        let mut options = OpenOptions::new();
        let opened = options.write(true).create(true).truncate(false).mode(0o600).open(&path);
        let file = opened.map_err(failed("creating", &path))?;
        // Another process may have completed and renamed the file between open and lock.
        let is_there = || {
            let (there, mine) = (fs::metadata(&path), file.metadata());
            let name = |file: &fs::Metadata| (file.dev(), file.ino());
            there.is_ok_and(|there| mine.is_ok_and(|mine| name(&there) == name(&mine)))
        };
        if file.try_lock().is_err() || !is_there() {
            let message = format!("{} is being written by another chatctl", path.display());
            return Err(ClientError::usage(message));
        }
        Ok(Self { path, file })
    }

    fn empty(&self) -> Result<(), ClientError> {
        use std::io::Seek as _;
        let emptied = self.file.set_len(0).and_then(|()| (&self.file).rewind());
        emptied.map_err(failed("writing", &self.path))
    }

    fn write(&self, bytes: &[u8]) -> Result<(), ClientError> {
        (&self.file).write_all(bytes).map_err(failed("writing", &self.path))
    }

    /// Syncs the complete backup and renames it to its final path.
    fn keep(mut self, whole: &Path) -> Result<(), ClientError> {
        self.file.sync_all().map_err(failed("writing", &self.path))?;
        fs::rename(&self.path, whole).map_err(failed("creating", whole))?;
        // Another process may now reuse the partial path, so it must not be removed.
        self.path = PathBuf::new();
        let dir = whole.parent().filter(|dir| !dir.as_os_str().is_empty());
        let dir = dir.unwrap_or_else(|| Path::new("."));
        File::open(dir).and_then(|dir| dir.sync_all()).map_err(failed("writing", dir))
    }
}

impl Drop for PartialFile {
    fn drop(&mut self) {
        drop(fs::remove_file(&self.path));
    }
}

fn failed(action: &str, path: &Path) -> impl FnOnce(std::io::Error) -> ClientError {
    let action = format!("{action} {}", path.display());
    move |source| ClientError::Io { action, source }
}
