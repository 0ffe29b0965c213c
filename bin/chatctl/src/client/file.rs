//! Files: brought to the cluster in pieces, through whichever node answers, and read back.
//!
//! What always holds: after a break a file goes on behind what has come, either way.

use std::fs::File;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chat::limits::PIECE_BYTES_MAX;
use reqwest::{Method, header};
use serde_json::{Map, Value};
use uuid::Uuid;

use super::{
    Client, Download, Outgoing,
    call::{Answer, Body, Call, Key},
    line_ids::LineIds,
};
use crate::{
    ClientError,
    file_contents::FileContents,
    types::{Attachment, FileRoom, Message},
};

/// Bytes that go out at once, as many as whole entries of the log hold: a slow line brings them within one attempt.
const PIECE_BYTES: usize = 4 * PIECE_BYTES_MAX;
/// Chunks are halved down to this size while a proxy answers 413.
const PIECE_BYTES_MIN: usize = PIECE_BYTES / 16;
/// Pieces in a row that may fail before the upload is given up.
const FAILURES_MAX: usize = 5;

/// A file on its way here.
#[derive(Debug)]
pub struct FileBytes {
    coming: Download,
    /// What its sender called it, as far as the node says so.
    pub name: Option<String>,
    /// Bytes of all of it.
    pub bytes: Option<u64>,
}

impl Client {
    /// Brings a file to the cluster, where a message can take it along within a day. Under the same `request_id` it is
    /// the same file, and goes on. `sent` hears how many bytes are there.
    ///
    /// The file, which may be a pipe, is read into memory before the upload starts.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn upload(
        &self,
        file: &File,
        (name, kind): (&str, &str),
        request_id: Uuid,
        sent: impl FnMut(u64),
    ) -> Result<Attachment, ClientError> {
        let reading = |source| ClientError::Io { action: format!("reading {name}"), source };
        let contents = FileContents::read(file).map_err(reading)?;
        self.upload_contents(&contents, (name, kind), request_id, sent).await
    }

    /// Uploads a file that has been read already; otherwise like [`upload`](Self::upload).
    pub(crate) async fn upload_contents(
        &self,
        contents: &FileContents,
        (name, kind): (&str, &str),
        request_id: Uuid,
        mut sent: impl FnMut(u64),
    ) -> Result<Attachment, ClientError> {
        let size = contents.size();
        let headers = vec![
            ("upload-length", size.to_string()),
            ("upload-metadata", metadata(contents.bytes().unwrap_or_default(), (name, kind))),
        ];
        let body = Body::Bytes { bytes: Vec::new(), headers };
        let call = Call {
            method: Method::POST,
            path: vec!["files"],
            query: Vec::new(),
            body: Some(body),
            key: Key::Given(request_id),
            anonymous: false,
        };
        // The node refuses a file that was too large to be read, and names the team's limit.
        let answer = self.call(&call).await?;
        let bytes = contents.bytes().ok_or_else(|| {
            ClientError::usage(format!("{name} is too large for this version of the client"))
        })?;
        let begun: Attachment = answer.json()?;
        let id = begun.id.to_string();
        let (mut there, mut failures) = (offset(&answer).unwrap_or(0), 0);
        let mut chunk_bytes = PIECE_BYTES;
        while there < size {
            let rest = &bytes[usize::try_from(there).unwrap_or(bytes.len())..];
            let chunk = &rest[..chunk_bytes.min(rest.len())];
            there = match self.piece(&id, there, chunk.to_vec()).await {
                Ok(upto) => {
                    failures = 0;
                    upto
                }
                // A proxy limits the size of request bodies.
                Err(ClientError::Refused { status: 413, .. }) if chunk.len() > PIECE_BYTES_MIN => {
                    chunk_bytes = (chunk.len() / 2).max(PIECE_BYTES_MIN);
                    there
                }
                Err(error) => {
                    // Part of a piece whose answer was lost is there.
                    let is_gap =
                        matches!(&error, ClientError::Refused { code, .. } if code == "file_gap");
                    let is_passing = is_gap || matches!(error, ClientError::Unknown { .. });
                    failures += 1;
                    if !is_passing || failures > FAILURES_MAX {
                        return Err(error);
                    }
                    offset(&self.exchange(Method::HEAD, vec!["files", &id], None).await?)?
                }
            };
            sent(there);
        }
        Ok(begun)
    }

    async fn piece(&self, id: &str, from: u64, bytes: Vec<u8>) -> Result<u64, ClientError> {
        let headers = vec![
            ("upload-offset", from.to_string()),
            ("content-type", "application/offset+octet-stream".to_owned()),
        ];
        let body = Body::Bytes { bytes, headers };
        offset(&self.exchange(Method::PATCH, vec!["files", id], Some(body)).await?)
    }

    async fn exchange(
        &self,
        method: Method,
        path: Vec<&str>,
        body: Option<Body>,
    ) -> Result<Answer, ClientError> {
        let key = if method == Method::HEAD { Key::Read } else { Key::Fresh };
        self.call(&Call { method, path, query: Vec::new(), body, key, anonymous: false }).await
    }

    /// The request id of the file with this number, from 1 on, of the message that is sent under `message`.
    #[must_use]
    pub fn file_request_id(message: Uuid, number: u64) -> Uuid {
        // The first line's id is the message's own.
        LineIds::new(message).of(number + 1)
    }

    /// Sends a message with files that were [brought](Self::upload) to the cluster; its text may be empty.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn send_files(
        &self,
        message: &Outgoing,
        files: &[u64],
    ) -> Result<Message, ClientError> {
        self.post(message, files).await
    }

    /// How much room files take, after these changes, if there are any.
    pub(crate) async fn file_room(
        &self,
        change: Map<String, Value>,
    ) -> Result<FileRoom, ClientError> {
        let path = vec!["admin", "files"];
        if change.is_empty() {
            return self.get(path, Vec::new()).await;
        }
        self.write(Method::PATCH, path, Some(change.into()), Key::Fresh).await?.json()
    }

    /// Reads a file from this byte on.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn file(&self, id: u64, from: u64) -> Result<FileBytes, ClientError> {
        let id = id.to_string();
        let call = Call {
            method: Method::GET,
            path: vec!["files", &id],
            query: Vec::new(),
            body: None,
            key: Key::Read,
            anonymous: false,
        };
        let coming = self.begin_reading(&call, from).await?;
        let headers = coming.response.headers();
        let name = headers.get(header::CONTENT_DISPOSITION).and_then(|value| value.to_str().ok());
        let name = name.and_then(file_name);
        let bytes = coming.response.content_length().map(|left| from + left);
        Ok(FileBytes { coming, name, bytes })
    }
}

impl FileBytes {
    /// The next bytes; none at the end.
    ///
    /// # Errors
    /// Why no more come.
    pub async fn next(&mut self) -> Result<Option<impl AsRef<[u8]> + use<>>, String> {
        self.coming.next().await
    }
}

/// What the nodes are told of a file: the page keeps room for a picture whose size it knows.
fn metadata(bytes: &[u8], (name, kind): (&str, &str)) -> String {
    let size = kind.starts_with("image/").then(|| imagesize::blob_size(bytes));
    let size = size.and_then(Result::ok).map(|size| (size.width, size.height));
    let mut about = vec![("filename", name.to_owned()), ("filetype", kind.to_owned())];
    if let Some((width, height)) = size {
        about.extend([("width", width.to_string()), ("height", height.to_string())]);
    }
    let coded = about.iter().map(|(key, value)| format!("{key} {}", STANDARD.encode(value)));
    coded.collect::<Vec<_>>().join(",")
}

/// How much of a file is there.
fn offset(answer: &Answer) -> Result<u64, ClientError> {
    let told = answer.headers.get("upload-offset").and_then(|value| value.to_str().ok());
    told.and_then(|value| value.parse().ok())
        .ok_or_else(|| answer.misunderstood("no Upload-Offset".to_owned()))
}

/// The name in `attachment; filename*=UTF-8''a%20b`.
fn file_name(disposition: &str) -> Option<String> {
    let (_, coded) = disposition.split_once("filename*=UTF-8''")?;
    let coded = coded.split(';').next()?.as_bytes();
    let (mut bytes, mut at) = (Vec::new(), 0);
    while let Some(&byte) = coded.get(at) {
        let digits = coded.get(at + 1..at + 3).filter(|_| byte == b'%');
        let value = digits.and_then(|digits| std::str::from_utf8(digits).ok());
        let value = value.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        bytes.push(value.unwrap_or(byte));
        at += if value.is_some() { 3 } else { 1 };
    }
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nodes_are_told_how_large_a_picture_is() {
        let told = |bytes: &[u8], kind| metadata(bytes, ("a", kind));
        let picture = b"GIF89a\x05\x00\x03\x00\x00\x00\x00;";
        let plain = told(b"no picture", "image/gif");
        assert_eq!(plain, "filename YQ==,filetype aW1hZ2UvZ2lm");
        assert_eq!(told(picture, "image/gif"), format!("{plain},width NQ==,height Mw=="));
        assert!(!told(picture, "text/plain").contains("width"));
    }

    #[test]
    fn a_name_is_read_as_it_was_given() {
        let name = |coded: &str| file_name(&format!("attachment; filename*=UTF-8''{coded}"));
        assert_eq!(name("a%20b%C3%A4.txt").as_deref(), Some("a b\u{e4}.txt"));
        assert_eq!(name("100%").as_deref(), Some("100%"));
        assert_eq!(name("%ff"), None);
        assert_eq!(file_name("inline"), None);
    }
}
