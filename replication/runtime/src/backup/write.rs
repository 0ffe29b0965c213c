//! Writes a backup into a buffer that the caller drains.

use replication::{Settings, SettingsV1};
use sha2::{Digest, Sha256};
use wal::Entry;

use super::{
    DIRECTORY, END, ENTRY, EXACT_VERSION, HEADER, Head, LEVEL, MAGIC, PIECE, POINT_MAGIC,
    PieceList, RECORD_BYTES_MAX, RECORD_HEADER_BYTES, SETTINGS, STATE, USUAL_VERSION, entry_prefix,
    record_crc,
};

/// The approximate size of the chunks in which a backup is sent.
pub const CHUNK_BYTES: usize = 256 * 1024;

/// Receives the bytes of a state. Each call becomes a record.
pub type StateSink<'a, E> = &'a mut dyn FnMut(&[u8]) -> Result<(), E>;

/// A backup that is being written. Each call adds its bytes to `out`.
#[derive(Debug)]
pub struct Writer {
    digest: Sha256,
    offset: u64,
}

impl Writer {
    /// Writes the header. The state must follow, then the entries.
    #[must_use]
    pub fn begin(head: &Head, out: &mut Vec<u8>) -> Self {
        Self::with_header(MAGIC, USUAL_VERSION, head, out)
    }

    /// Writes everything that precedes the state of a restore point. No entries may follow the state.
    #[must_use]
    pub fn begin_point(
        head: &Head,
        settings: Option<Settings>,
        exact_level: Option<u16>,
        list: &PieceList,
        out: &mut Vec<u8>,
    ) -> Self {
        let version = if exact_level.is_some() { EXACT_VERSION } else { USUAL_VERSION };
        let mut writer = Self::with_header(POINT_MAGIC, version, head, out);
        if let Some(settings) = settings {
            writer.settings(settings, out);
        }
        if let Some(level) = exact_level {
            writer.record(LEVEL, &[&level.to_le_bytes()], out);
        }
        writer.record(DIRECTORY, &[list.directory.as_bytes()], out);
        for piece in &list.pieces {
            writer.record(PIECE, &[&piece.encode()], out);
        }
        writer
    }

    /// Writes a whole restore point to `sink`. `exact_level` marks its state as exact, and is that state's feature level.
    pub fn point<E>(
        head: &Head,
        settings: Option<Settings>,
        exact_level: Option<u16>,
        list: &PieceList,
        state: impl FnOnce(StateSink<'_, E>) -> Result<(), E>,
        mut sink: impl FnMut(Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut out = Vec::new();
        let mut writer = Self::begin_point(head, settings, exact_level, list, &mut out);
        state(&mut |chunk: &[u8]| {
            writer.state(chunk, &mut out);
            sink(std::mem::take(&mut out))
        })?;
        writer.end(&mut out);
        sink(out)
    }

    /// Writes a whole backup file to `sink`. `entries` returns the next entries, and none at the end.
    pub fn file<E>(
        head: &Head,
        settings: Option<Settings>,
        level: Option<u16>,
        state: impl FnOnce(StateSink<'_, E>) -> Result<(), E>,
        mut entries: impl FnMut() -> Result<Vec<Entry>, E>,
        mut sink: impl FnMut(Vec<u8>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut out = Vec::with_capacity(2 * CHUNK_BYTES);
        let mut send_if_full = |out: &mut Vec<u8>| {
            if out.len() < CHUNK_BYTES {
                return Ok(());
            }
            sink(std::mem::replace(out, Vec::with_capacity(2 * CHUNK_BYTES)))
        };
        let mut writer = Self::begin(head, &mut out);
        if let Some(settings) = settings {
            writer.settings(settings, &mut out);
        }
        if let Some(level) = level {
            writer.record(LEVEL, &[&level.to_le_bytes()], &mut out);
        }
        state(&mut |chunk: &[u8]| {
            writer.state(chunk, &mut out);
            send_if_full(&mut out)
        })?;
        while let batch = entries()?
            && !batch.is_empty()
        {
            batch.iter().for_each(|entry| writer.entry(entry, &mut out));
            send_if_full(&mut out)?;
        }
        writer.end(&mut out);
        sink(out)
    }

    fn with_header(magic: [u8; 8], version: u32, head: &Head, out: &mut Vec<u8>) -> Self {
        let mut writer = Self { digest: Sha256::new(), offset: 0 };
        let start = out.len();
        out.extend_from_slice(&magic);
        out.extend_from_slice(&version.to_le_bytes());
        writer.track_written(out, start);
        let Head { index, term, time_us, entries, cluster_name } = head;
        let numbers = [index, term, time_us, entries].map(|number| number.to_le_bytes());
        writer.record(HEADER, &[numbers.as_flattened(), cluster_name.as_bytes()], out);
        writer
    }

    /// Writes the cluster settings. They must directly follow the header.
    pub fn settings(&mut self, settings: Settings, out: &mut Vec<u8>) {
        let body = postcard::to_vec(&SettingsV1::from(settings));
        self.record(SETTINGS, &[&body.expect("plain structs always encode into memory")], out);
    }

    /// Writes the next chunk of the state.
    pub fn state(&mut self, bytes: &[u8], out: &mut Vec<u8>) {
        for chunk in bytes.chunks(RECORD_BYTES_MAX) {
            self.record(STATE, &[chunk], out);
        }
    }

    /// Writes the next entry.
    pub fn entry(&mut self, entry: &Entry, out: &mut Vec<u8>) {
        self.record(ENTRY, &[&entry_prefix(entry), &entry.payload], out);
    }

    /// Writes the end record.
    pub fn end(mut self, out: &mut Vec<u8>) {
        let digest = self.digest.clone().finalize();
        self.record(END, &[&digest], out);
    }

    fn record(&mut self, kind: u8, body: &[&[u8]], out: &mut Vec<u8>) {
        let length: usize = body.iter().map(|part| part.len()).sum();
        assert!(length <= RECORD_BYTES_MAX, "a record of {length} bytes");
        let length = u32::try_from(length).expect("the length was checked above").to_le_bytes();
        let start = out.len();
        out.reserve(RECORD_HEADER_BYTES);
        out.extend_from_slice(&length);
        out.extend_from_slice(&record_crc(self.offset, length, kind, body).to_le_bytes());
        out.push(kind);
        body.iter().for_each(|part| out.extend_from_slice(part));
        self.track_written(out, start);
    }

    /// Adds `out[start..]` to the file's digest and length.
    fn track_written(&mut self, out: &[u8], start: usize) {
        let written = &out[start..];
        self.digest.update(written);
        self.offset += written.len() as u64;
    }
}
