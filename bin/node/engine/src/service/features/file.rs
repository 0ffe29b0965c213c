//! Attachments: creation, metadata, chunked downloads, thumbnails and quotas.

use std::{ops::Range, sync::Arc, vec};

use chat::{
    AccountId, Action, Body, ChunkPosition, Command, CommandResponse, FileAction, FileId,
    FileSource, FileUsage, FileView, ImageFormat, LargeFile, NewFile, Rejection, RequestId,
    SetFileLimits, State, UploadView,
    limits::{self, CHUNK_BYTES_MAX},
};

use super::{images::check_image, upload::file_chunk};
use crate::{
    service::{
        Caller, RequestContext, ServiceError,
        admission::concurrency::KeyPermit,
        context::{command_of, page_size, unexpected_result},
        error::Kind,
    },
    units::format_size,
};

/// Chunks read from the log at a time.
const READ_CHUNKS: usize = 4;

/// A file and its upload progress.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct FileProgress {
    /// The file's metadata.
    pub about: FileView,
    /// The number of bytes received.
    pub received: u64,
}

/// A download in progress.
#[derive(Debug)]
pub struct Download {
    context: RequestContext,
    caller: Caller,
    file: FileId,
    /// The log indexes of the remaining chunks.
    chunks: vec::IntoIter<u64>,
    /// Bytes to skip in the next chunk.
    skip: usize,
    /// Bytes still to send.
    remaining: u64,
    _slot: KeyPermit<AccountId>,
}

impl RequestContext {
    /// Creates a file whose content follows through [`upload`](Self::upload). A retry with the same request id
    /// returns the same file. A client's `metadata` is stored with it.
    ///
    /// # Errors
    /// The metadata is invalid, or the file exceeds a limit.
    pub async fn begin_file(
        &self,
        caller: Caller,
        request: RequestId,
        about: NewFile,
        metadata: Option<String>,
    ) -> Result<FileProgress, ServiceError> {
        limits::file(&about)?;
        let bytes = about.bytes;
        self.read_untracked(|state| state.may_begin_file(caller.account, request))?;
        self.check_disks(bytes)?;
        let action = match metadata {
            Some(metadata) => FileAction::BeginWithMetadata { file: about, metadata },
            None => FileAction::Begin(about),
        };
        let result = self.execute(caller, request, Action::File(action)).await;
        let accepted = result.map_err(|error| self.with_size_limit(error, bytes))?;
        let CommandResponse::FileBegun { file } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        self.file(caller, file)
    }

    /// Checks that every reachable node has space for the whole file.
    fn check_disks(&self, bytes: u64) -> Result<(), ServiceError> {
        let parts = &self.service.inner;
        let config = Arc::clone(&parts.core.borrow().config);
        let Some(node) = parts.reports.lacks_space_for(bytes, &config) else { return Ok(()) };
        let message =
            format!("node {} lacks the disk space for a file of {}", node.0, format_size(bytes));
        let hint = if parts.core.borrow().storage.cannot_compact {
            "checkpoints fail their check, so deleting frees no space: add disk space, or upgrade"
        } else {
            "free up disk space on that node, then retry"
        };
        Err(ServiceError::new(Kind::Unavailable, "disk_full", message, hint))
    }

    /// Adds the size limit to a "file too large" error.
    fn with_size_limit(&self, error: ServiceError, bytes: u64) -> ServiceError {
        let FileUsage { limits, .. } = self.read_untracked(State::file_usage);
        if error.code != Rejection::FileTooLarge.code() {
            return error;
        }
        let detail = size_against_limit(bytes, limits.file_bytes);
        error.with_detail(Some(detail)).with_field("limit", format_size(limits.file_bytes))
    }

    /// Returns an upload of the caller's, or an attachment of a message that the caller can read.
    ///
    /// # Errors
    /// It does not exist or is not visible to the caller.
    pub fn file(&self, caller: Caller, file: FileId) -> Result<FileProgress, ServiceError> {
        let FileSource { view, received, .. } = self.source(caller, file)?;
        Ok(FileProgress { about: view, received })
    }

    /// Looks up a file under the current permissions. A point-in-time read also requires that the caller could read
    /// it at that index.
    fn source(&self, caller: Caller, file: FileId) -> Result<FileSource, Rejection> {
        let source = self.read_state(|state| state.file(caller.account, file))?;
        if self.earlier.is_none() {
            return Ok(source);
        }
        self.service.inner.fold.state().file(caller.account, file)
    }

    /// Returns a value that changes whenever the bytes of a file do.
    ///
    /// File ids are log indexes, which a restored cluster uses again for other files. The request id of the last
    /// chunk is random, and is the same on every node and in every backup that has that chunk.
    ///
    /// # Errors
    /// There is no such file, or this node cannot read its log.
    pub async fn file_version(&self, caller: Caller, file: FileId) -> Result<u128, ServiceError> {
        let source = self.source(caller, file)?;
        let Some(last) = source.chunks.last() else { return Ok(0) };
        let command = self.service.commands(vec![last]).await?.remove(&last);
        Ok(u128::from_be_bytes(command.ok_or(Rejection::NoSuchFile)?.request().bytes()))
    }

    /// Returns the expiry and the metadata of a file that the caller has uploaded and not sent yet.
    #[must_use]
    pub fn unsent_file(&self, caller: Caller, file: FileId) -> Option<UploadView> {
        self.service.inner.fold.state().upload(caller.account, file)
    }

    /// Returns the team's maximum file size in bytes, as this node knows it.
    #[must_use]
    pub fn file_bytes_max(&self) -> u64 {
        self.read_untracked(State::file_usage).limits.file_bytes
    }

    /// Starts downloading a byte range of a file.
    ///
    /// # Errors
    /// The file does not exist, or its upload is incomplete.
    pub fn download(
        &self,
        caller: Caller,
        file: FileId,
        range: Range<u64>,
    ) -> Result<Download, ServiceError> {
        let source = self.source(caller, file)?;
        if source.received < source.view.bytes {
            return Err(Rejection::FileIncomplete.into());
        }
        let chunk_bytes = CHUNK_BYTES_MAX as u64;
        let to_usize = |at: u64| usize::try_from(at).unwrap_or(usize::MAX);
        let mut chunks: Vec<u64> = source.chunks.iter().collect();
        chunks.truncate(to_usize(range.end.div_ceil(chunk_bytes)));
        chunks.drain(..to_usize(range.start / chunk_bytes).min(chunks.len()));
        Ok(Download {
            // A slow download must not hold the point-in-time state, because a node allows only one.
            context: self.service.request_context(self.deadline),
            _slot: self.service.download_slot(caller)?,
            caller,
            file,
            chunks: chunks.into_iter(),
            skip: to_usize(range.start % chunk_bytes),
            remaining: range.end - range.start,
        })
    }

    /// Returns a file's thumbnail.
    ///
    /// # Errors
    /// The file does not exist or has no thumbnail.
    pub async fn thumbnail(
        &self,
        caller: Caller,
        file: FileId,
    ) -> Result<(ImageFormat, Vec<u8>), ServiceError> {
        let source = self.source(caller, file)?;
        let (Some(format), Some(index)) = (source.view.preview, source.preview) else {
            return Err(ServiceError::not_found(
                "the file has no thumbnail",
                "request the file itself",
            ));
        };
        Ok((format, self.read_chunk(file, index).await?))
    }

    /// Adds a thumbnail to a file that is not attached to a message yet. Only the first is kept.
    ///
    /// # Errors
    /// The caller has no such file, or the thumbnail is not a small image.
    pub async fn add_thumbnail(
        &self,
        caller: Caller,
        file: FileId,
        format: ImageFormat,
        bytes: &[u8],
    ) -> Result<(), ServiceError> {
        if !(1..=CHUNK_BYTES_MAX).contains(&bytes.len()) {
            return Err(Rejection::FileInvalid.into());
        }
        // The fold ignores a second thumbnail, so this accepts the retry of one that an older node has stored.
        if self.file(caller, file).ok().and_then(|it| it.about.preview).is_none() {
            check_image(bytes)?;
        }
        let chunk = file_chunk(caller, file, ChunkPosition::Preview(format), bytes);
        let command = Command::new(self.service.request_id()?, Body::FileChunk(chunk));
        self.submit(&command).await.map(drop)
    }

    /// Deletes one of the caller's files that is not attached to a message.
    ///
    /// # Errors
    /// There is no such file.
    pub async fn delete_file(
        &self,
        caller: Caller,
        request: RequestId,
        file: FileId,
    ) -> Result<(), ServiceError> {
        self.submit(&command_of(caller, request, Action::File(FileAction::Drop { file })))
            .await
            .map(drop)
    }

    /// Returns file storage usage, quotas and the largest files. Owners and admins only.
    ///
    /// # Errors
    /// The caller lacks the permission, or `limit` is too large.
    pub async fn files(
        &self,
        caller: Caller,
        limit: Option<usize>,
    ) -> Result<(FileUsage, Vec<LargeFile>), ServiceError> {
        caller.require_session()?;
        self.barrier().await?;
        let limit = page_size(limit)?;
        self.scan_copy(move |state| {
            Ok((state.file_usage(), state.largest_files(caller.account, limit)?))
        })
        .await
    }

    /// Returns a node whose disk would be full before the files reach their limit.
    #[must_use]
    pub fn node_short_of_file_space(&self, usage: &FileUsage) -> Option<u64> {
        let parts = &self.service.inner;
        let config = Arc::clone(&parts.core.borrow().config);
        let missing = usage.limits.all_bytes.saturating_sub(usage.bytes);
        parts.reports.has_less_space_than(missing, &config).map(|node| node.0)
    }

    /// Sets the size limits and retention of files.
    ///
    /// # Errors
    /// The caller lacks the permission, or a value is out of range.
    pub async fn set_file_limits(
        &self,
        caller: Caller,
        request: RequestId,
        change: SetFileLimits,
    ) -> Result<(), ServiceError> {
        let action = Action::File(FileAction::SetLimits(change));
        self.execute(caller, request, action).await.map(drop)
    }

    /// Reads the file chunk in entry `index`.
    pub(crate) async fn read_chunk(
        &self,
        file: FileId,
        index: u64,
    ) -> Result<Vec<u8>, ServiceError> {
        Ok(self.read_chunks(file, &[index]).await?.pop().unwrap_or_default())
    }

    /// Reads the file chunks in these entries.
    async fn read_chunks(
        &self,
        file: FileId,
        indexes: &[u64],
    ) -> Result<Vec<Vec<u8>>, ServiceError> {
        let mut commands = self.service.commands(indexes.to_vec()).await?;
        let chunks = indexes.iter().map(|index| match commands.remove(index) {
            Some(Command::V1(chat::CommandV1 { body: Body::FileChunk(chunk), .. }))
                if chunk.file == file =>
            {
                Ok(chunk.bytes.0)
            }
            // The chunk was just deleted, or was lost before a disaster recovery, or the entry is from a diverged
            // log and belongs to another file.
            Some(_) | None => Err(ServiceError::from(Rejection::NoSuchFile)),
        });
        chunks.collect()
    }
}

impl Download {
    /// Returns the next bytes, or `None` at the end.
    ///
    /// # Errors
    /// The caller has lost access to the file, or this node cannot read its log.
    pub async fn next(&mut self) -> Result<Option<Vec<u8>>, ServiceError> {
        let next: Vec<u64> = self.chunks.by_ref().take(READ_CHUNKS).collect();
        if self.remaining == 0 || next.is_empty() {
            return Ok(None);
        }
        self.check_access()?;
        let mut bytes = self.context.read_chunks(self.file, &next).await?.concat();
        bytes.drain(..self.skip.min(bytes.len()));
        bytes.truncate(usize::try_from(self.remaining).unwrap_or(usize::MAX));
        self.skip = 0;
        self.remaining -= bytes.len() as u64;
        Ok(Some(bytes))
    }

    /// Checks access again, because a slow download can outlast the session or the permission.
    fn check_access(&self) -> Result<(), Rejection> {
        let now_us = self.context.service.clock_us();
        self.context.read_untracked(|state| {
            self.caller.check_current(state, now_us)?;
            state.file(self.caller.account, self.file).map(drop)
        })
    }
}

/// Describes a file's size and the limit, in exact bytes if both would round to the same figure.
fn size_against_limit(bytes: u64, limit: u64) -> String {
    let (size, allowed) = (format_size(bytes), format_size(limit));
    if size == allowed {
        return format!("this file is {bytes} bytes; the limit is {limit} bytes");
    }
    format!("this file is {size}; the limit is {allowed}")
}

#[cfg(test)]
mod tests {
    use super::size_against_limit;

    #[test]
    fn size_error_uses_readable_units_that_differ() {
        for (bytes, limit, text) in [
            (30 << 20, 25 << 20, "this file is 30 MB; the limit is 25 MB"),
            (1_536, 1_000, "this file is 1.5 KB; the limit is 1000 bytes"),
            (1_025, 1_024, "this file is 1025 bytes; the limit is 1024 bytes"),
        ] {
            assert_eq!(size_against_limit(bytes, limit), text);
        }
    }
}
