//! Attachments: chunked uploads and downloads, with failover.
//!
//! Invariants:
//! - An interrupted transfer resumes after the last byte received, in either direction.

mod contents;
mod source;

use std::{
    fs::File,
    io,
    time::{Duration, Instant},
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chat::limits::CHUNK_BYTES_MAX;
use reqwest::{Method, header};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

pub use self::{contents::FileContents, source::UploadSource};
use crate::{
    Client, ClientError, Download, Message, Outgoing,
    client::call::{ATTEMPT_TIMEOUT_MAX, Body, Call, IdempotencyKey, Response},
    decimal,
    stream::line_ids::LineIds,
};

/// The size of the first chunk: a whole number of log entries, and small enough for one attempt on a slow link.
const CHUNK_BYTES: usize = 4 * CHUNK_BYTES_MAX;
/// Chunks grow up to this size, because each costs several round trips between the nodes.
const LARGEST_CHUNK_BYTES: usize = 16 * CHUNK_BYTES;
/// Chunks shrink down to this size on a slow link, or while a proxy responds with 413.
const CHUNK_BYTES_MIN: usize = CHUNK_BYTES / 16;
/// Consecutive chunk failures tolerated before the upload fails.
const FAILURES_MAX: usize = 5;

/// A file attached to a message.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[non_exhaustive]
pub struct Attachment {
    /// The file id.
    #[serde(with = "decimal")]
    pub id: u64,
    /// The original file name.
    pub name: String,
    /// The media type declared by the sender.
    #[serde(rename = "type")]
    pub kind: String,
    /// The size in bytes.
    pub bytes: u64,
    /// The image width in pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub width: Option<u32>,
    /// The image height in pixels.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub height: Option<u32>,
    /// The location of its thumbnail.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub preview: Option<String>,
}

/// A file to upload.
#[derive(Clone, Copy, Debug)]
pub struct Upload<'a> {
    /// The file name that recipients see.
    pub name: &'a str,
    /// The media type, such as `image/png`.
    pub media_type: &'a str,
    /// The contents.
    pub contents: &'a FileContents,
}

/// The bytes of an upload.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Payload<'a> {
    Contents(&'a FileContents),
    Source(&'a UploadSource),
}

impl Payload<'_> {
    fn read(self, name: &str, offset: u64, bytes_max: usize) -> Result<Vec<u8>, ClientError> {
        match self {
            Self::Contents(FileContents::Complete(bytes)) => {
                Ok(source::part_of(bytes, offset, bytes_max))
            }
            Self::Contents(FileContents::TooLarge(_)) => {
                Err(ClientError::usage(format!("{name} is too large to be read into memory")))
            }
            Self::Source(source) => {
                source.read(offset, bytes_max).map_err(|source| read_error(name, source))
            }
        }
    }
}

fn read_error(name: &str, source: io::Error) -> ClientError {
    ClientError::Io { action: format!("reading {name}"), source }
}

/// An attachment download in progress.
#[derive(Debug)]
pub struct FileBytes {
    download: Download,
    /// The original file name, if the node sends it.
    pub name: Option<String>,
    /// Total size in bytes.
    pub bytes: Option<u64>,
}

impl Client {
    /// Uploads a file. It expires after a day unless a message attaches it. Repeating the call with the same
    /// `request_id` resumes the upload. `on_progress` receives the number of bytes uploaded so far.
    ///
    /// The file, which may be a pipe, is read as [`UploadSource::open`] describes.
    pub async fn upload(
        &self,
        file: &File,
        (name, media_type): (&str, &str),
        request_id: Uuid,
        on_progress: impl FnMut(u64),
    ) -> Result<Attachment, ClientError> {
        let source = UploadSource::open(file).map_err(|source| read_error(name, source))?;
        self.upload_source(&source, (name, media_type), request_id, on_progress).await
    }

    /// Like [`upload`](Self::upload), for a file that is already open.
    pub async fn upload_source(
        &self,
        source: &UploadSource,
        about: (&str, &str),
        request_id: Uuid,
        on_progress: impl FnMut(u64),
    ) -> Result<Attachment, ClientError> {
        self.upload_marked(Payload::Source(source), about, None, request_id, on_progress).await
    }

    /// Like [`upload`](Self::upload), for a file that is already in memory.
    pub async fn upload_contents(
        &self,
        upload: Upload<'_>,
        request_id: Uuid,
        on_progress: impl FnMut(u64),
    ) -> Result<Attachment, ClientError> {
        let (payload, about) =
            (Payload::Contents(upload.contents), (upload.name, upload.media_type));
        self.upload_marked(payload, about, None, request_id, on_progress).await
    }

    /// Uploads a file. `mark` becomes the first key of its metadata.
    pub(crate) async fn upload_marked(
        &self,
        payload: Payload<'_>,
        (name, media_type): (&str, &str),
        mark: Option<&str>,
        request_id: Uuid,
        mut on_progress: impl FnMut(u64),
    ) -> Result<Attachment, ClientError> {
        let (size, head) = match payload {
            Payload::Contents(contents) => (contents.size(), contents.bytes().unwrap_or_default()),
            Payload::Source(source) => (source.size(), source.head()),
        };
        let metadata = metadata(head, name, media_type);
        let mut headers = vec![("upload-length", size.to_string())];
        match mark {
            None => headers.push(("upload-metadata", metadata)),
            // A node stores the metadata only for a client that declares tus.
            Some(mark) => headers.extend([
                ("upload-metadata", format!("{mark},{metadata}")),
                ("tus-resumable", "1.0.0".to_owned()),
            ]),
        }
        let body = Body::Bytes { bytes: Vec::new(), headers };
        let call = Call {
            method: Method::POST,
            path: vec!["files"],
            query: Vec::new(),
            body: Some(body),
            key: IdempotencyKey::Given(request_id),
            anonymous: false,
        };
        // If the file was too large to read, the node rejects it and reports the team's limit.
        let response = self.call(&call).await?;
        let attachment: Attachment = response.json()?;
        let id = attachment.id.to_string();
        let (mut uploaded, mut failures) = (offset(&response).unwrap_or(0), 0);
        let (mut chunk_bytes, mut largest) = (CHUNK_BYTES, LARGEST_CHUNK_BYTES);
        let chunk_time = ATTEMPT_TIMEOUT_MAX.min(self.inner.timeout) / 2;
        while uploaded < size {
            let chunk = payload.read(name, uploaded, chunk_bytes)?;
            let (started, length) = (Instant::now(), chunk.len());
            uploaded = match self.upload_chunk(&id, uploaded, chunk).await {
                Ok(upto) => {
                    failures = 0;
                    chunk_bytes = resized(length, started.elapsed(), chunk_time).min(largest);
                    upto
                }
                // A proxy limits the size of request bodies.
                Err(ClientError::Refused { status: 413, .. }) if length > CHUNK_BYTES_MIN => {
                    chunk_bytes = (length / 2).max(CHUNK_BYTES_MIN);
                    largest = chunk_bytes;
                    uploaded
                }
                Err(error) => {
                    // A chunk whose response was lost may have been stored in part.
                    let is_gap =
                        matches!(&error, ClientError::Refused { code, .. } if code == "file_gap");
                    let is_transient = is_gap || matches!(error, ClientError::Unknown { .. });
                    failures += 1;
                    if !is_transient || failures > FAILURES_MAX {
                        return Err(error);
                    }
                    chunk_bytes = (length / 4).max(CHUNK_BYTES_MIN);
                    offset(&self.upload_request(Method::HEAD, vec!["files", &id], None).await?)?
                }
            };
            on_progress(uploaded);
        }
        Ok(attachment)
    }

    async fn upload_chunk(&self, id: &str, from: u64, bytes: Vec<u8>) -> Result<u64, ClientError> {
        let headers = vec![
            ("upload-offset", from.to_string()),
            ("content-type", "application/offset+octet-stream".to_owned()),
        ];
        let body = Body::Bytes { bytes, headers };
        offset(&self.upload_request(Method::PATCH, vec!["files", id], Some(body)).await?)
    }

    async fn upload_request(
        &self,
        method: Method,
        path: Vec<&str>,
        body: Option<Body>,
    ) -> Result<Response, ClientError> {
        let key = if method == Method::HEAD { IdempotencyKey::Read } else { IdempotencyKey::Fresh };
        self.call(&Call { method, path, query: Vec::new(), body, key, anonymous: false }).await
    }

    /// Derives the request id of attachment `number` (from 1) from its message's request id.
    #[must_use]
    pub fn file_request_id(message: Uuid, number: u64) -> Uuid {
        // The first derived id is the message's own.
        LineIds::new(message).of(number + 1)
    }

    /// Sends a message with [uploaded](Self::upload) attachments; its body may be empty.
    pub async fn send_files(
        &self,
        message: &Outgoing,
        files: &[u64],
    ) -> Result<Message, ClientError> {
        self.post(message, files, false).await
    }

    /// Discards an unused upload.
    pub async fn drop_file(&self, id: u64) -> Result<(), ClientError> {
        let id = id.to_string();
        self.write(Method::DELETE, vec!["files", &id], None, IdempotencyKey::Fresh).await.map(drop)
    }

    /// Downloads a file, starting at byte `from`.
    pub async fn file(&self, id: u64, from: u64) -> Result<FileBytes, ClientError> {
        let id = id.to_string();
        let call = Call {
            method: Method::GET,
            path: vec!["files", &id],
            query: Vec::new(),
            body: None,
            key: IdempotencyKey::Read,
            anonymous: false,
        };
        let download = self.start_download(&call, from).await?;
        let headers = download.response.headers();
        let name = headers.get(header::CONTENT_DISPOSITION).and_then(|value| value.to_str().ok());
        let name = name.and_then(file_name);
        let bytes = download.response.content_length().map(|left| from + left);
        Ok(FileBytes { download, name, bytes })
    }
}

impl FileBytes {
    /// Returns the next chunk, or `None` at the end.
    ///
    /// # Errors
    /// Fails if the connection breaks or stalls.
    pub async fn next(&mut self) -> Result<Option<impl AsRef<[u8]> + use<>>, String> {
        self.download.next().await
    }
}

/// Returns the size of a chunk that takes about `wanted`, if one of `bytes` took `took`.
fn resized(bytes: usize, took: Duration, wanted: Duration) -> usize {
    let scaled = bytes as u128 * wanted.as_micros() / took.as_micros().max(1);
    // A node writes a partial log entry again with the next chunk, so smaller chunks are only for failures.
    let entries = usize::try_from(scaled).unwrap_or(usize::MAX).min(bytes * 8) / CHUNK_BYTES_MAX;
    (entries * CHUNK_BYTES_MAX).max(bytes.min(CHUNK_BYTES_MAX))
}

/// Builds the `Upload-Metadata` header. Image dimensions let the web client reserve space for the image.
fn metadata(bytes: &[u8], name: &str, media_type: &str) -> String {
    let size = media_type.starts_with("image/").then(|| imagesize::blob_size(bytes));
    let size = size.and_then(Result::ok).map(|size| (size.width, size.height));
    let mut fields = vec![("filename", name.to_owned()), ("filetype", media_type.to_owned())];
    if let Some((width, height)) = size {
        fields.extend([("width", width.to_string()), ("height", height.to_string())]);
    }
    let encoded = fields.iter().map(|(key, value)| format!("{key} {}", STANDARD.encode(value)));
    encoded.collect::<Vec<_>>().join(",")
}

/// The number of bytes that the node has received.
fn offset(response: &Response) -> Result<u64, ClientError> {
    let offset = response.headers.get("upload-offset").and_then(|value| value.to_str().ok());
    offset
        .and_then(|value| value.parse().ok())
        .ok_or_else(|| response.protocol_error("no Upload-Offset".to_owned()))
}

/// Extracts the name from `attachment; filename*=UTF-8''a%20b`.
fn file_name(disposition: &str) -> Option<String> {
    let (_, encoded) = disposition.split_once("filename*=UTF-8''")?;
    Some(
        percent_encoding::percent_decode_str(encoded.split(';').next()?).decode_utf8().ok()?.into(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upload_metadata_includes_image_dimensions() {
        let encode = |bytes: &[u8], kind| metadata(bytes, "a", kind);
        let image = b"GIF89a\x05\x00\x03\x00\x00\x00\x00;";
        let plain = encode(b"no picture", "image/gif");
        assert_eq!(plain, "filename YQ==,filetype aW1hZ2UvZ2lm");
        assert_eq!(encode(image, "image/gif"), format!("{plain},width NQ==,height Mw=="));
        assert!(!encode(image, "text/plain").contains("width"));
    }

    #[test]
    fn chunks_follow_the_speed_of_the_link() {
        let after = |bytes, ms| resized(bytes, Duration::from_millis(ms), Duration::from_secs(3));
        assert_eq!(after(CHUNK_BYTES, 0), 8 * CHUNK_BYTES);
        assert_eq!(after(CHUNK_BYTES, 6_000), CHUNK_BYTES / 2);
        assert_eq!(after(CHUNK_BYTES_MIN, 9_000), CHUNK_BYTES_MIN);
    }

    #[test]
    fn file_names_are_percent_decoded() {
        let name = |encoded: &str| file_name(&format!("attachment; filename*=UTF-8''{encoded}"));
        assert_eq!(name("a%20b%C3%A4.txt").as_deref(), Some("a b\u{e4}.txt"));
        assert_eq!(name("100%").as_deref(), Some("100%"));
        assert_eq!(name("%ff"), None);
        assert_eq!(file_name("inline"), None);
    }
}
