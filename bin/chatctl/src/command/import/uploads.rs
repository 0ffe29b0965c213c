//! Uploads the attachments of imported messages, from the archive or from Slack.
//!
//! A file cannot be added to its message later. So a failure that somebody could repair stops the import before that
//! message, unless `--skip-failed-files` is given.

use std::{cell::Cell, io, path::PathBuf};

use chat::{FileId, Rejection, import::SourcedStep, limits::FILE_BYTES_MAX};
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use importer::{
    error::ImportError,
    model::{File, FileContent},
    plan::{Counts, PendingStep},
    source::Source,
};
use indicatif::ProgressBar;
use tokio::sync::Mutex;

use super::{
    blocking,
    download::{Downloader, Failure},
    transfer::retry,
};
use crate::{
    ClientError, Finding, UploadSource, app::App, command::files::media_type, output::visible_line,
};

/// Files that are transferred at the same time.
const PARALLEL_FILES_MAX: usize = 4;
/// A batch with a larger file is transferred one file at a time, to limit memory and temporary files.
const PARALLEL_FILE_BYTES_MAX: u64 = 8 << 20;

pub(super) struct Uploader<'a> {
    app: &'a App,
    progress: &'a ProgressBar,
    path: PathBuf,
    /// The archive, which is opened for the first file that it holds.
    source: Mutex<Option<Source>>,
    downloader: Option<Downloader>,
    /// The team's limit for one file.
    file_bytes_max: u64,
    /// Files that the plan counts as imported, but that turned out to be unavailable.
    missing: Cell<u64>,
    /// The same, for files that turned out to be too large.
    too_large: Cell<u64>,
    /// Whether a file that would stop the import is left out instead.
    pub(super) skip_failed: bool,
}

impl<'a> Uploader<'a> {
    pub(super) fn new(
        app: &'a App,
        path: PathBuf,
        downloader: Option<Downloader>,
        file_bytes_max: u64,
        progress: &'a ProgressBar,
    ) -> Self {
        let (source, missing, too_large, skip_failed) = Default::default();
        Self {
            app,
            progress,
            path,
            source,
            downloader,
            file_bytes_max,
            missing,
            too_large,
            skip_failed,
        }
    }

    /// Uploads the files of a batch, and returns its steps.
    pub(super) async fn complete(
        &self,
        batch: Vec<PendingStep>,
    ) -> Result<Vec<SourcedStep>, ClientError> {
        let files = || batch.iter().flat_map(PendingStep::files);
        let is_large = |file: &File| file.bytes.is_some_and(|it| it > PARALLEL_FILE_BYTES_MAX);
        let parallel = if files().any(is_large) { 1 } else { PARALLEL_FILES_MAX };
        let uploads = stream::iter(files()).map(|file| self.upload(file)).buffered(parallel);
        let mut ids = uploads.try_collect::<Vec<_>>().await?.into_iter();
        Ok(batch.into_iter().map(|step| step.complete(|_file| ids.next().flatten())).collect())
    }

    /// Moves the files that could not be imported after all from `files` to `skipped`.
    pub(super) fn correct(&self, counts: &mut Counts) {
        counts.files = counts.files.saturating_sub(self.missing.get() + self.too_large.get());
        counts.skipped.add("file_missing", self.missing.get());
        counts.skipped.add("file_too_large", self.too_large.get());
    }

    /// Returns `None` for a file that is left out.
    async fn upload(&self, file: &File) -> Result<Option<FileId>, ClientError> {
        let contents = match self.content(file).await {
            Ok(Some(contents)) => contents,
            Ok(None) => return Ok(None),
            Err(failure) => return self.leave_out_or_stop(file, failure).map(|()| None),
        };
        let client = self.app.client()?;
        let kind = match file.media_type.as_str() {
            "" => media_type(file.name.as_ref()),
            stated => stated,
        };
        let upload = async || client.upload_source_for_import(&contents, (&file.name, kind)).await;
        match Box::pin(retry(upload)).await {
            // An admin has lowered the limit since the import began.
            Err(error) if error.code() == Rejection::FileTooLarge.code() => {
                self.leave_out_or_stop(file, Failure::TooLarge).map(|()| None)
            }
            uploaded => uploaded.map(Some),
        }
    }

    /// Returns `None` for a file that the plan already counts as left out.
    async fn content(&self, file: &File) -> Result<Option<UploadSource>, Failure> {
        let size = file.bytes.unwrap_or(0);
        match (&file.content, &self.downloader) {
            (FileContent::Download(_), None) | (FileContent::Missing, _) => Ok(None),
            _ if size > self.file_bytes_max => {
                let is_left_out = self.skip_failed || size > FILE_BYTES_MAX;
                if is_left_out { Ok(None) } else { Err(Failure::TooLarge) }
            }
            (FileContent::Archive(path), _) => {
                let read = self.read(path.clone()).await;
                read.map(Some).map_err(|error| Failure::Permanent(error.to_string()))
            }
            (FileContent::Download(link), Some(downloader)) => {
                downloader.download(link, file, self.file_bytes_max).await.map(Some)
            }
        }
    }

    async fn read(&self, entry: String) -> Result<UploadSource, ClientError> {
        let mut slot = self.source.lock().await;
        let (source, path) = (slot.take(), self.path.clone());
        let (source, bytes) = blocking(move || {
            let mut source = source.map_or_else(|| Source::open(&path), Ok)?;
            let mut bytes = UploadSource::default();
            let read = io::copy(&mut source.read(&entry)?, &mut bytes);
            read.map_err(|cause| ImportError::reading(&entry, cause))?;
            Ok((source, bytes))
        })
        .await?;
        *slot = Some(source);
        Ok(bytes)
    }

    fn leave_out_or_stop(&self, file: &File, failure: Failure) -> Result<(), ClientError> {
        let is_left_out = self.skip_failed || matches!(failure, Failure::Gone(_));
        let (count, reason, advice) = match failure {
            Failure::TooLarge => (
                &self.too_large,
                "it is above the team's size limit".to_owned(),
                " Raise that with `chatctl admin files --each SIZE`.",
            ),
            Failure::Refused(reason) => (
                &self.missing,
                reason,
                " Either the token has expired, or the file was deleted in Slack. If it still exists, set \
                 SLACK_TOKEN to a valid token.",
            ),
            Failure::Gone(reason)
            | Failure::Permanent(reason)
            | Failure::Transient { reason, .. } => (&self.missing, reason, ""),
        };
        if !is_left_out {
            let message = visible_line(&format!(
                "cannot get {}: {reason}.{advice} To leave such files out, add --skip-failed-files",
                file.name
            ));
            return Err(ClientError::Found { finding: Finding::Incomplete, message, hint: None });
        }
        count.set(count.get() + 1);
        let note = visible_line(&format!("warning: {} is left out: {reason}", file.name));
        self.progress.suspend(|| self.app.output.note(&note));
        Ok(())
    }
}
