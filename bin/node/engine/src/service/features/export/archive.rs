//! A zip that is sent while it is written.
//!
//! `ZipWriter` finishes the archive when it is dropped, which would make an aborted export look complete. It therefore
//! writes to a buffer, and only the methods here send that buffer on.

use std::{cell::RefCell, io, io::Write, rc::Rc};

use bytes::Bytes;
use serde::Serialize;
use zip::{
    CompressionMethod, DateTime, ZipWriter,
    result::ZipError,
    write::{SimpleFileOptions, StreamWriter},
};

use super::{ExportFailed, slack};

/// Approximate size of the chunks that are sent.
const CHUNK_BYTES: usize = 128 * 1024;
/// The exported data is private, also when it is unpacked.
const FILE_MODE: u32 = 0o600;
/// A shorter list is not compressed. Setting up the compressor takes longer than writing it, and saves little.
const COMPRESSED_BYTES_MIN: usize = 1_024;
/// The bytes of a list that are collected before they are compressed.
const LIST_BUFFER_BYTES: usize = 32 * 1024;
const COMPRESSION_LEVEL: i64 = 2;

type SendChunk<'a> = &'a mut dyn FnMut(Bytes) -> Result<(), ExportFailed>;

pub(super) struct Archive<'a> {
    zip: ZipWriter<StreamWriter<Buffer>>,
    buffer: Buffer,
    send: SendChunk<'a>,
    list: Option<List>,
}

/// An open JSON list.
struct List {
    /// Its path and time, until its entry has begun.
    entry: Option<(String, u64)>,
    unwritten: Vec<u8>,
    /// The bytes of its items.
    bytes: usize,
}

#[derive(Clone, Default)]
struct Buffer(Rc<RefCell<Vec<u8>>>);

impl Write for Buffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.borrow_mut().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl<'a> Archive<'a> {
    pub(super) fn new(send: SendChunk<'a>) -> Self {
        let buffer = Buffer::default();
        let zip = ZipWriter::new_stream(buffer.clone()).set_auto_large_file();
        Self { zip, buffer, send, list: None }
    }

    /// Begins an entry that holds a JSON list.
    pub(super) fn begin_list(&mut self, path: &str, time_us: u64) -> Result<(), ExportFailed> {
        self.end_list()?;
        let entry = Some((path.to_owned(), time_us));
        self.list = Some(List { entry, unwritten: Vec::from("["), bytes: 0 });
        Ok(())
    }

    /// Adds an item to the open list, on a line of its own.
    pub(super) fn push(&mut self, item: &impl Serialize) -> Result<(), ExportFailed> {
        let mut list = self.list.take().expect("a list is open");
        let before = list.unwritten.len();
        list.unwritten.extend_from_slice(if list.bytes == 0 { b"\n" } else { b",\n" });
        serde_json::to_writer(&mut list.unwritten, item)
            .map_err(|error| ZipError::Io(error.into()))?;
        list.bytes += list.unwritten.len() - before;
        if list.unwritten.len() >= LIST_BUFFER_BYTES {
            self.write_list(&mut list)?;
        }
        self.list = Some(list);
        Ok(())
    }

    /// The uncompressed size of the open list's items.
    pub(super) fn list_bytes(&self) -> usize {
        self.list.as_ref().map_or(0, |list| list.bytes)
    }

    /// Begins an uncompressed entry of this size.
    pub(super) fn begin_file(
        &mut self,
        path: &str,
        time_us: u64,
        bytes: u64,
    ) -> Result<(), ExportFailed> {
        self.end_list()?;
        self.zip.start_file(path, options(time_us).large_file(bytes >= zip::ZIP64_BYTES_THR))?;
        self.send_full_chunk()
    }

    /// Appends to the open entry.
    pub(super) fn write(&mut self, bytes: &[u8]) -> Result<(), ExportFailed> {
        self.zip.write_all(bytes).map_err(ZipError::Io)?;
        self.send_full_chunk()
    }

    /// Leaves a partly written file out of the central directory.
    pub(super) fn withdraw(&mut self, path: &str) -> Result<(), ExportFailed> {
        Ok(self.zip.hide_file(path)?)
    }

    /// Says in the zip's comment that files are missing. The comment ends the zip, so a client finds it in a stream too.
    pub(super) fn mark_incomplete(&mut self) -> Result<(), ExportFailed> {
        Ok(self.zip.set_comment(chat::export::INCOMPLETE_COMMENT)?)
    }

    /// Sends the central directory.
    pub(super) fn finish(mut self) -> Result<(), ExportFailed> {
        self.end_list()?;
        self.zip.finish()?;
        let rest = Bytes::from(self.buffer.0.take());
        rest.chunks(CHUNK_BYTES).try_for_each(|chunk| (self.send)(rest.slice_ref(chunk)))
    }

    fn end_list(&mut self) -> Result<(), ExportFailed> {
        let Some(mut list) = self.list.take() else { return Ok(()) };
        list.unwritten.extend_from_slice(b"\n]\n");
        self.write_list(&mut list)
    }

    fn write_list(&mut self, list: &mut List) -> Result<(), ExportFailed> {
        if let Some((path, time_us)) = list.entry.take() {
            let mut options = options(time_us);
            if list.unwritten.len() >= COMPRESSED_BYTES_MIN {
                options = options
                    .compression_method(CompressionMethod::Deflated)
                    .compression_level(Some(COMPRESSION_LEVEL));
            }
            self.zip.start_file(path, options)?;
        }
        self.write(&list.unwritten)?;
        list.unwritten.clear();
        Ok(())
    }

    fn send_full_chunk(&mut self) -> Result<(), ExportFailed> {
        let is_full = self.buffer.0.borrow().len() >= CHUNK_BYTES;
        if is_full { (self.send)(self.buffer.0.take().into()) } else { Ok(()) }
    }
}

/// A time that a zip cannot express becomes 1980.
fn options(time_us: u64) -> SimpleFileOptions {
    let time = slack::utc(time_us);
    let [month, day, hour, minute, second] =
        [time.month(), time.day(), time.hour(), time.minute(), time.second()].map(i8::unsigned_abs);
    let time =
        DateTime::from_date_and_time(time.year().unsigned_abs(), month, day, hour, minute, second);
    SimpleFileOptions::DEFAULT
        .compression_method(CompressionMethod::Stored)
        .last_modified_time(time.unwrap_or_default())
        .unix_permissions(FILE_MODE)
}
