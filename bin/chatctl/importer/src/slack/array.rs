//! Streams the items of a file that is one JSON array.
//!
//! Each item is parsed from a sliding window. That is several times faster than `serde_json::from_reader`, bounds the
//! memory of one item, and lets the parser continue after an item of an unexpected shape.

use std::io::Read;

use serde::de::{DeserializeOwned, IgnoredAny};

use super::{FILE_BYTES_MAX, RECORD_BYTES_MAX, RECORD_STRUCTURE_MAX};
use crate::{error::ImportError, source::Source};

/// Bytes that are added to the window at a time.
pub(super) const CHUNK_BYTES: u64 = 256 << 10;

/// Fails if the file is past [`FILE_BYTES_MAX`].
pub(super) fn check_size(source: &Source, path: &str) -> Result<(), ImportError> {
    if source.size(path).is_some_and(|size| size > FILE_BYTES_MAX) {
        let path = path.to_owned();
        return Err(ImportError::TooLarge { path, what: "one JSON file", limit: FILE_BYTES_MAX });
    }
    Ok(())
}

/// Calls `visit` with each item, or with `None` for one that is valid JSON but not a `T`, and with its line.
pub(super) fn for_each<T: DeserializeOwned>(
    source: &mut Source,
    path: &str,
    mut visit: impl FnMut(Option<T>, u64) -> Result<(), ImportError>,
) -> Result<(), ImportError> {
    for_each_with_size(source, path, |item, line, _bytes| visit(item, line))
}

/// Like [`for_each`], and also passes the size of the item's JSON.
pub(super) fn for_each_with_size<T: DeserializeOwned>(
    source: &mut Source,
    path: &str,
    mut visit: impl FnMut(Option<T>, u64, usize) -> Result<(), ImportError>,
) -> Result<(), ImportError> {
    check_size(source, path)?;
    let reader = source.read(path)?;
    let mut window =
        Window { path, reader, bytes: Vec::new(), at: 0, counted: 0, lines: 0, is_complete: false };
    window.extend()?;
    window.skip(b"\xef\xbb\xbf")?;
    // Go programs write an empty list as `null`.
    if !window.skip(b"null")? {
        window.expect(b"[", "expected a JSON array in UTF-8")?;
        if !window.skip(b"]")? {
            loop {
                visit(window.item()?, window.lines as u64 + 1, window.at - window.counted)?;
                if !window.skip(b",")? {
                    break;
                }
            }
            window.expect(b"]", "expected `,` or `]`")?;
        }
    }
    window.skip_whitespace()?;
    if window.rest().is_empty() { Ok(()) } else { Err(window.invalid(1, "text follows the array")) }
}

struct Window<'a, R> {
    path: &'a str,
    reader: R,
    bytes: Vec<u8>,
    /// The offset in `bytes` of the first byte that is not parsed yet.
    at: usize,
    /// The offset in `bytes` of the current item.
    counted: usize,
    /// The number of line feeds before `counted`.
    lines: usize,
    /// Whether `bytes` reaches the end of the file.
    is_complete: bool,
}

impl<R: Read> Window<'_, R> {
    fn rest(&self) -> &[u8] {
        &self.bytes[self.at..]
    }

    /// Drops the parsed bytes, and reads another chunk.
    fn extend(&mut self) -> Result<(), ImportError> {
        self.lines = self.line() - 1;
        self.bytes.drain(..self.at);
        (self.at, self.counted) = (0, 0);
        let count = (&mut self.reader).take(CHUNK_BYTES).read_to_end(&mut self.bytes);
        let count = count.map_err(|cause| ImportError::reading(self.path, cause))?;
        self.is_complete = (count as u64) < CHUNK_BYTES;
        Ok(())
    }

    fn skip_whitespace(&mut self) -> Result<(), ImportError> {
        loop {
            self.at = self.bytes.len() - self.rest().trim_ascii_start().len();
            if self.is_complete || !self.rest().is_empty() {
                return Ok(());
            }
            self.extend()?;
        }
    }

    /// Skips whitespace, and `token` if it is next.
    fn skip(&mut self, token: &[u8]) -> Result<bool, ImportError> {
        self.skip_whitespace()?;
        let is_next = self.rest().starts_with(token);
        self.at += if is_next { token.len() } else { 0 };
        Ok(is_next)
    }

    fn expect(&mut self, token: &[u8], cause: &str) -> Result<(), ImportError> {
        if self.skip(token)? {
            return Ok(());
        }
        Err(self.invalid(1, if self.rest().is_empty() { "the file is truncated" } else { cause }))
    }

    fn item<T: DeserializeOwned>(&mut self) -> Result<Option<T>, ImportError> {
        self.skip_whitespace()?;
        (self.lines, self.counted) = (self.line() - 1, self.at);
        loop {
            let parsed = first::<T>(self.rest()).map(|(item, length)| (Some(item), length));
            let parsed = parsed.or_else(|_| {
                let (IgnoredAny, length) = first(self.rest())?;
                let text = String::from_utf8_lossy(&self.rest()[..length]);
                let repaired = slack_format::history::repair_json(&text);
                Ok::<_, serde_json::Error>((serde_json::from_str(&repaired).ok(), length))
            });
            let length = parsed.as_ref().map_or_else(|_| self.rest().len(), |(_, length)| *length);
            match parsed {
                // The end of the window can look like a syntax error, as in `1.`. The message never quotes the input.
                Err(error)
                    if !error.is_eof() && (self.is_complete || length > RECORD_BYTES_MAX) =>
                {
                    let text = error.to_string();
                    let cause = text.split(" at line ").next().unwrap_or_default();
                    return Err(self.invalid(error.line(), cause));
                }
                _ if length > RECORD_BYTES_MAX => {
                    let (path, limit) = (self.place(), RECORD_BYTES_MAX as u64);
                    return Err(ImportError::TooLarge { path, what: "one record", limit });
                }
                // A number at the end of the window may continue.
                Ok((item, _)) if self.is_complete || length < self.rest().len() => {
                    self.at += length;
                    return Ok(item);
                }
                Err(error) if self.is_complete => {
                    return Err(self.invalid(error.line(), "the file is truncated"));
                }
                Ok(_) | Err(_) => self.extend()?,
            }
            // Valid JSON within one chunk is too short to exceed the limits.
            RECORD_STRUCTURE_MAX.check(self.rest(), || self.place())?;
        }
    }

    /// Describes the current item.
    fn place(&self) -> String {
        format!("the record at line {} of {}", self.line(), self.path)
    }

    /// The line of the first byte that is not parsed yet.
    fn line(&self) -> usize {
        self.lines + memchr::memchr_iter(b'\n', &self.bytes[self.counted..self.at]).count() + 1
    }

    /// Describes a syntax error at this line of the unparsed bytes.
    fn invalid(&mut self, line: usize, cause: &str) -> ImportError {
        // A failed checksum is the better explanation.
        if let Err(cause) = std::io::copy(&mut self.reader, &mut std::io::sink()) {
            return ImportError::reading(self.path, cause);
        }
        let line = (self.line() + line.saturating_sub(1)) as u64;
        ImportError::Invalid { path: self.path.to_owned(), line, cause: cause.to_owned() }
    }
}

/// Parses the value that begins `bytes`. Returns it with its length.
fn first<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<(T, usize)> {
    let mut values = serde_json::Deserializer::from_slice(bytes).into_iter();
    // Without a value, `from_slice` returns the error for an early end.
    let value = values.next().unwrap_or_else(|| serde_json::from_slice(bytes))?;
    Ok((value, values.byte_offset()))
}
