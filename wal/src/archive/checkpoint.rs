//! Checkpoint files, stored in chunks that are verified and repaired independently.
//!
//! ```text
//! | header 4096 | CRC 4, bytes 262,140 | CRC, bytes | ... | CRC, the rest |
//! ```
//!
//! Invariants:
//! - the same bytes produce the same file on every node;
//! - returned bytes have passed their chunk's checksum, which also covers the checkpoint and chunk number;
//! - these files are never memory-mapped, so a chunk may be overwritten.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{cmp::Reverse, sync::Arc};

use bytes::Bytes;
use crc32fast::Hasher;

use super::{
    Archive,
    file_reader::{FileReader, Source},
    file_writer::{FileWriter, PAGE_BYTES},
    header,
    manifest::{CheckpointId, CheckpointMeta, checkpoint_name},
};
use crate::{
    disk::io::Io,
    error::{Damage, Error},
    format::cursor::{len_u64, to_usize},
};

/// Number of checkpoints retained.
const CHECKPOINTS_MAX: usize = 2;
/// On-disk size of a chunk.
const STORED_BYTES: usize = 256 * 1024;
const CRC_BYTES: usize = 4;
/// Size of a checkpoint chunk, the unit of verification and repair. The last chunk may be shorter.
pub const CHUNK_BYTES: usize = STORED_BYTES - CRC_BYTES;

const CHUNK: u64 = CHUNK_BYTES as u64;

/// A listed checkpoint.
#[derive(Debug)]
pub(super) struct Checkpoint {
    pub(super) meta: CheckpointMeta,
    input: FileReader,
}

/// Writes a checkpoint. Dropping it before [`CheckpointWriter::finish`] removes the file.
#[derive(Debug)]
pub struct CheckpointWriter {
    archive: Archive,
    chunks: ChunkWriter,
}

impl CheckpointWriter {
    pub(super) fn begin(archive: &Archive, index: u64, term: u64) -> Result<Self, Error> {
        let id = CheckpointId { index, term, bytes: 0, checksum: 0 };
        let chunks = ChunkWriter::create(archive.io(), archive.file_set().next_number(), id)?;
        Ok(Self { archive: archive.clone(), chunks })
    }

    /// Appends `bytes`. May block on a sync of at most 4 MiB.
    ///
    /// # Errors
    /// If a write fails.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.chunks.write(bytes)
    }

    /// Durably installs the checkpoint, replacing any with the same index. Keeps the newest two, and discards a
    /// staged checkpoint that is not newer.
    ///
    /// # Errors
    /// If a write fails.
    pub fn finish(self) -> Result<CheckpointId, Error> {
        self.close()?.install()
    }

    /// Makes the file durable without installing it, so that it can be read back first.
    ///
    /// # Errors
    /// If a write fails.
    pub fn close(mut self) -> Result<UnlistedCheckpoint, Error> {
        let meta = CheckpointMeta { number: self.chunks.number, id: self.chunks.finish()? };
        let file = Checkpoint::open(&**self.archive.io(), meta)?;
        Ok(UnlistedCheckpoint { writer: self, file })
    }
}

/// A complete checkpoint file that the archive does not list yet. Dropping it removes the file.
#[derive(Debug)]
pub struct UnlistedCheckpoint {
    file: Checkpoint,
    writer: CheckpointWriter,
}

impl UnlistedCheckpoint {
    /// The id that it has once it is installed.
    #[must_use]
    pub const fn id(&self) -> CheckpointId {
        self.file.meta.id
    }

    /// Reads it as [`Archive::read_checkpoint`] does.
    ///
    /// # Errors
    /// [`Error::Rotten`] if the chunk is corrupt, or an I/O error.
    pub fn read(&self, offset: u64, bytes_max: usize) -> Result<Bytes, Error> {
        self.file.read(offset, bytes_max)
    }

    /// Installs it as [`CheckpointWriter::finish`] does.
    ///
    /// # Errors
    /// If a write fails.
    pub fn install(self) -> Result<CheckpointId, Error> {
        let (meta, id) = (self.file.meta, self.id());
        let CheckpointWriter { archive, mut chunks } = self.writer;
        archive.file_set().change(&mut [&mut chunks.output], |listing| {
            let checkpoints = &mut listing.checkpoints;
            checkpoints.retain(|other| other.id.index != id.index);
            checkpoints.push(meta);
            checkpoints.sort_unstable_by_key(|meta| Reverse(meta.id.index));
            checkpoints.truncate(CHECKPOINTS_MAX);
            if listing.staged.iter().any(|staged| staged.id.index <= id.index) {
                listing.staged.clear();
                listing.staged_history.clear();
            }
            true
        })?;
        Ok(id)
    }
}

/// File offset of a chunk.
fn offset_of(number: u64) -> u64 {
    number.saturating_mul(len_u64(STORED_BYTES)).saturating_add(len_u64(PAGE_BYTES))
}

/// The stored checksum of chunk `number`, derived from the `crc` of its bytes.
fn chunk_crc(id: &CheckpointId, number: u64, crc: u32) -> u32 {
    let mut hasher = Hasher::new();
    for part in [id.index, id.term, number, u64::from(crc)] {
        hasher.update(&part.to_le_bytes());
    }
    hasher.finalize()
}

impl Checkpoint {
    pub(super) fn open(io: &dyn Io, meta: CheckpointMeta) -> Result<Self, Error> {
        let input = FileReader::open(io, checkpoint_name(meta.number), header::CHECKPOINT)?;
        Ok(Self { meta, input })
    }

    pub(super) const fn chunks(&self) -> u64 {
        self.meta.id.bytes.div_ceil(CHUNK)
    }

    /// The checkpoint's bytes from `offset` on, at most `bytes_max`, and no further than to the end of a chunk.
    pub(super) fn read(&self, offset: u64, bytes_max: usize) -> Result<Bytes, Error> {
        if offset >= self.meta.id.bytes {
            return Ok(Bytes::new());
        }
        let chunk = self.chunk(offset / CHUNK, Source::Cache)?;
        let from = to_usize(offset % CHUNK);
        let to = from.saturating_add(bytes_max).min(chunk.len());
        Ok(chunk.slice(from..to))
    }

    /// A chunk that has passed its checksum.
    pub(super) fn chunk(&self, number: u64, source: Source) -> Result<Bytes, Error> {
        let offset = offset_of(number);
        let len = CRC_BYTES.saturating_add(self.chunk_len(number));
        let stored = self.input.read(offset, offset.saturating_add(len_u64(len)), source)?;
        let (crc, bytes) = (stored.slice(..CRC_BYTES), stored.slice(CRC_BYTES..));
        let wanted = chunk_crc(&self.meta.id, number, crc32fast::hash(&bytes));
        let holds = crc == wanted.to_le_bytes()[..];
        if holds { Ok(bytes) } else { Err(self.input.corrupt(offset, Damage::Chunk)) }
    }

    /// Overwrites the chunk at `offset` with another node's copy. Returns false if `bytes` is not a whole chunk.
    pub(super) fn put_back(&self, io: &dyn Io, offset: u64, bytes: &[u8]) -> Result<bool, Error> {
        let number = offset / CHUNK;
        let is_whole = offset.is_multiple_of(CHUNK)
            && offset < self.meta.id.bytes
            && bytes.len() == self.chunk_len(number);
        if !is_whole {
            return Ok(false);
        }
        let crc = chunk_crc(&self.meta.id, number, crc32fast::hash(bytes));
        // Write whole pages, so that the kernel need not read the old contents.
        let mut stored = [&crc.to_le_bytes(), bytes].concat();
        stored.resize(stored.len().next_multiple_of(PAGE_BYTES), 0);
        self.input.write(io, &stored, offset_of(number))?;
        Ok(true)
    }

    fn chunk_len(&self, number: u64) -> usize {
        let before = number.saturating_mul(CHUNK);
        to_usize(self.meta.id.bytes.saturating_sub(before).min(CHUNK))
    }
}

/// Writes the file of a checkpoint.
#[derive(Debug)]
pub(super) struct ChunkWriter {
    output: FileWriter,
    number: u64,
    /// Length and checksum are valid only once the checkpoint is finished.
    id: CheckpointId,
    /// Count, total length and checksum of the written chunks.
    chunks: u64,
    bytes: u64,
    total: Hasher,
    /// The incomplete next chunk.
    chunk: Vec<u8>,
}

impl ChunkWriter {
    pub(super) fn create(io: &Arc<dyn Io>, number: u64, id: CheckpointId) -> Result<Self, Error> {
        let mut output = FileWriter::create(io, checkpoint_name(number))?;
        output.push(&header::encode(header::CHECKPOINT, [id.index, id.term]))?;
        Ok(Self::new(output, CheckpointMeta { number, id }))
    }

    /// Rewrites a listed checkpoint from the start.
    pub(super) fn restart(io: &Arc<dyn Io>, meta: CheckpointMeta) -> Result<Self, Error> {
        let mut output = FileWriter::resume(io, checkpoint_name(meta.number), 0)?;
        output.push(&header::encode(header::CHECKPOINT, [meta.id.index, meta.id.term]))?;
        Ok(Self::new(output, meta))
    }

    /// Resumes a listed checkpoint at its first missing or corrupt chunk.
    pub(super) fn resume(io: &Arc<dyn Io>, meta: CheckpointMeta) -> Result<Self, Error> {
        let there = Checkpoint::open(&**io, meta)?;
        let (mut chunks, mut bytes, mut total) = (0_u64, 0_u64, Hasher::new());
        while chunks < there.chunks() {
            let chunk = match there.chunk(chunks, Source::Disk) {
                Err(Error::Rotten { .. }) => break,
                chunk => chunk?,
            };
            total.update(&chunk);
            bytes = bytes.saturating_add(len_u64(chunk.len()));
            chunks = chunks.saturating_add(1);
        }
        if chunks == 0 {
            return Self::restart(io, meta);
        }
        let output = FileWriter::resume(io, checkpoint_name(meta.number), offset_of(chunks))?;
        Ok(Self { chunks, bytes, total, ..Self::new(output, meta) })
    }

    fn new(output: FileWriter, CheckpointMeta { number, id }: CheckpointMeta) -> Self {
        let (total, chunk) = (Hasher::new(), Vec::new());
        Self { output, number, id, chunks: 0, bytes: 0, total, chunk }
    }

    /// Bytes received so far.
    pub(super) fn len(&self) -> u64 {
        self.bytes.saturating_add(len_u64(self.chunk.len()))
    }

    pub(super) fn write(&mut self, mut bytes: &[u8]) -> Result<(), Error> {
        while !bytes.is_empty() {
            let free_bytes = CHUNK_BYTES.saturating_sub(self.chunk.len());
            let (now, later) = bytes.split_at(free_bytes.min(bytes.len()));
            self.chunk.extend_from_slice(now);
            bytes = later;
            if self.chunk.len() == CHUNK_BYTES {
                self.end_chunk()?;
            }
        }
        Ok(())
    }

    fn end_chunk(&mut self) -> Result<(), Error> {
        let mut of_chunk = Hasher::new();
        of_chunk.update(&self.chunk);
        self.total.combine(&of_chunk);
        let crc = chunk_crc(&self.id, self.chunks, of_chunk.finalize());
        self.output.push(&crc.to_le_bytes())?;
        self.output.push(&self.chunk)?;
        self.bytes = self.len();
        self.chunk.clear();
        self.chunks = self.chunks.saturating_add(1);
        Ok(())
    }

    /// Makes the whole chunks durable.
    pub(super) fn settle(&mut self) -> Result<(), Error> {
        self.output.settle()
    }

    /// Writes the last chunk and makes the file durable.
    pub(super) fn finish(&mut self) -> Result<CheckpointId, Error> {
        if !self.chunk.is_empty() {
            self.end_chunk()?;
        }
        self.output.settle()?;
        let checksum = self.total.clone().finalize();
        Ok(CheckpointId { bytes: self.bytes, checksum, ..self.id })
    }
}
