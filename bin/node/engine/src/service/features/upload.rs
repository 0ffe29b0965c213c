//! Streams an upload into the log in chunks, without buffering the whole file.
//!
//! Invariant: acknowledged bytes are in the log and readable through every node. An interrupted upload can be
//! resumed through any node.

use std::time::Duration;

use chat::{
    Accepted, AccountId, Body, Bytes, ChunkPosition, Command, CommandResponse, FileChunk, FileId,
    Rejection, limits::CHUNK_BYTES_MAX,
};
use futures_util::future::join_all;
use tokio::{sync::OwnedSemaphorePermit, time::Instant};

use crate::service::{
    Caller, RequestContext, ServiceError,
    admission::{concurrency::KeyPermit, upload_pacing::UploadPacer},
    error::Kind,
};

/// An upload in progress.
#[derive(Debug)]
pub struct Upload {
    context: RequestContext,
    caller: Caller,
    file: FileId,
    /// The declared file size.
    bytes: u64,
    /// Bytes committed to the log.
    received: u64,
    /// The file offset of the buffer, always at a chunk boundary.
    buffer_offset: u64,
    buffer: Vec<u8>,
    /// Timeout for one batch.
    timeout: Duration,
    pacer: UploadPacer,
    /// The longest round trip on the way to a commit, as of the last batch.
    rtt: Duration,
    _permits: (OwnedSemaphorePermit, KeyPermit<AccountId>),
}

impl RequestContext {
    /// Starts or resumes uploading one of the caller's files.
    ///
    /// # Errors
    /// The file does not exist, `offset` does not match the bytes received, or too many uploads are in progress.
    pub async fn upload(
        &self,
        caller: Caller,
        file: FileId,
        offset: Option<u64>,
    ) -> Result<Upload, ServiceError> {
        let timeout = self.deadline.saturating_duration_since(Instant::now());
        let (shared, busy) = (&self.service.shared, |why| ServiceError::unavailable("busy", why));
        let share = shared.uploaders.take(caller.account);
        let share = share.ok_or_else(|| busy("you have too many uploads in progress"))?;
        let permit = shared
            .uploads
            .take()
            .ok_or_else(|| busy("this node has too many uploads in progress"))?;
        self.barrier().await?;
        let source = self.read_state(|state| state.file(caller.account, file))?;
        let (bytes, received) = (source.view.bytes, source.received);
        if offset.is_some_and(|offset| offset != received) {
            let error = ServiceError::from(Rejection::FileGap);
            return Err(error.with_detail(Some(format!("{received} bytes received"))));
        }
        let full = CHUNK_BYTES_MAX as u64;
        let buffer_offset = received / full * full;
        // A partial last chunk is written again together with the bytes that follow it.
        let buffer = match source.chunks.last() {
            Some(last) if buffer_offset < received => self.read_chunk(file, last).await?,
            Some(_) | None => Vec::new(),
        };
        let (context, core) = (self.clone(), self.service.inner.core.borrow().clone());
        Ok(Upload {
            context,
            caller,
            file,
            bytes,
            received,
            buffer_offset,
            buffer,
            timeout,
            pacer: shared.upload_pacer.clone(),
            rtt: self.service.inner.reports.commit_rtt(&core),
            _permits: (permit, share),
        })
    }
}

impl Upload {
    /// Returns the declared file size.
    #[must_use]
    pub const fn size(&self) -> u64 {
        self.bytes
    }

    /// Returns the number of bytes committed.
    #[must_use]
    pub const fn received(&self) -> u64 {
        self.received
    }

    /// Accepts the next bytes, which may stay buffered for a while.
    ///
    /// # Errors
    /// They exceed the declared size, or cannot be committed now.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<(), ServiceError> {
        let end = self.end() + bytes.len() as u64;
        if end > self.bytes {
            return Err(ServiceError::new(
                Kind::TooLarge,
                "too_large",
                format!("the upload exceeds its declared size of {} bytes", self.bytes),
                "start a new upload with the correct size",
            ));
        }
        self.buffer.extend_from_slice(bytes);
        while self.buffer.len() >= self.pacer.buffered_chunks_max(self.rtt) * CHUNK_BYTES_MAX {
            self.commit_batch().await?;
        }
        Ok(())
    }

    /// Commits the buffered bytes and returns the total received.
    ///
    /// # Errors
    /// They cannot be committed now.
    pub async fn finish(mut self) -> Result<u64, ServiceError> {
        while self.end() > self.received {
            self.commit_batch().await?;
        }
        Ok(self.received)
    }

    fn end(&self) -> u64 {
        self.buffer_offset + self.buffer.len() as u64
    }

    /// Commits the next batch of chunks. If one is lost, the following ones are rejected and sent again in the next
    /// batch.
    async fn commit_batch(&mut self) -> Result<(), ServiceError> {
        let mut batch = self.pacer.next_batch().await;
        // The route or the leader may change during a long upload.
        let inner = &self.context.service.inner;
        let core = inner.core.borrow().clone();
        self.rtt = inner.reports.commit_rtt(&core);
        let started = Instant::now();
        let context = self.context.until(started + self.timeout);
        let mut pending = Vec::new();
        let offsets = (self.buffer_offset..).step_by(CHUNK_BYTES_MAX);
        for (offset, bytes) in
            offsets.zip(self.buffer.chunks(CHUNK_BYTES_MAX)).take(batch.chunks(self.rtt))
        {
            let chunk = file_chunk(self.caller, self.file, ChunkPosition::At(offset), bytes);
            pending.push(
                context
                    .submit(&Command::new(context.service.request_id()?, Body::FileChunk(chunk))),
            );
        }
        let results = join_all(pending).await;
        batch.record(results.len(), started.elapsed(), self.rtt);
        drop(batch);
        let before = self.received;
        let mut first_error = None;
        for result in results {
            match result {
                Ok(Accepted { response: CommandResponse::ChunkAdded { upto, .. }, .. }) => {
                    self.received = self.received.max(upto);
                }
                Ok(other) => return Err(crate::service::context::unexpected_result(&other)),
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }
        if self.received == before
            && let Some(error) = first_error
        {
            return Err(error);
        }
        let committed =
            usize::try_from(self.received.min(self.end()) - self.buffer_offset).unwrap_or(0);
        let full = committed / CHUNK_BYTES_MAX * CHUNK_BYTES_MAX;
        self.buffer.drain(..full);
        self.buffer_offset += full as u64;
        Ok(())
    }
}

pub(crate) fn file_chunk(
    caller: Caller,
    file: FileId,
    position: ChunkPosition,
    bytes: &[u8],
) -> FileChunk {
    let Caller { account, session, .. } = caller;
    FileChunk { account, session, file, position, bytes: Bytes(bytes.to_vec()) }
}
