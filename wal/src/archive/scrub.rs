//! Archive scrubbing: finds corruption while another node can still repair it.
//!
//! Invariants:
//! - a step reads a limited amount, bypasses the page cache where possible, and writes nothing;
//! - files may be added or removed between steps.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::sync::Arc;

use super::{
    Archive, CHUNK_BYTES, checkpoint::Checkpoint, file_cache::HistoryFile, file_reader::Source,
    lanes::Lane, manifest::CheckpointId,
};
use crate::{
    error::Error,
    format::cursor::{len_u64, to_usize},
};

/// Bytes of a history file that are read at a time.
const READ_BYTES: u64 = 128 * 1024;

/// Scrubber that loops over all files of an archive.
#[derive(Debug)]
pub struct ArchiveScrub {
    archive: Archive,
    /// The next file. If it was removed, the scrub moves to the following one.
    position: Position,
    /// The number of the file that was read last, and its next part.
    part: (u64, u64),
}

/// A place in a pass, which visits the variants in their order.
#[derive(Clone, Copy, Debug)]
enum Position {
    /// The checkpoints from this file number on.
    Checkpoints(u64),
    /// The lane's files from this index on.
    History(Lane, u64),
    /// The list files from this file number on.
    Lists(u64),
}

/// Corruption found by a scrub.
#[derive(Debug)]
pub struct Corruption {
    /// The location and cause, as an [`Error::Rotten`].
    pub error: Error,
    /// The affected data.
    pub part: RottenPart,
}

/// The data affected by corruption.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum RottenPart {
    /// The chunk of a checkpoint that begins at this offset: see [`Archive::put_back_chunk`].
    Chunk {
        /// The checkpoint.
        id: CheckpointId,
        /// Offset of the chunk.
        offset: u64,
    },
    /// A range of the history. The next compaction rewrites it and reports the lost live entries.
    Entries {
        /// The first affected index.
        first: u64,
        /// The last affected index.
        last: u64,
    },
}

impl ArchiveScrub {
    pub(super) fn new(archive: &Archive) -> Self {
        Self { archive: archive.clone(), position: Position::Checkpoints(0), part: (0, 0) }
    }

    /// Checks up to a few hundred KiB and appends any corruption to `found`. Returns the bytes read, or 0 at the
    /// end of a pass; the next step then starts over.
    ///
    /// # Errors
    /// On an I/O error.
    pub fn step(&mut self, found: &mut Vec<Corruption>) -> Result<u64, Error> {
        let files = self.archive.files();
        loop {
            self.position = match self.position {
                Position::Checkpoints(from) => {
                    let left = files.checkpoints.iter().filter(|file| file.meta.number >= from);
                    if let Some(file) = left.min_by_key(|file| file.meta.number) {
                        let number = file.meta.number;
                        let read = scrub_chunk(file, self.part_of(number), found)?;
                        let next = Position::Checkpoints(number.saturating_add(1));
                        return Ok(self.advance(number, read, next));
                    }
                    Position::History(Lane::Main, 0)
                }
                Position::History(lane, from) => match files.from(lane, from).first() {
                    Some(file) => {
                        let (number, last) = (file.meta.number, file.meta.last);
                        let read = scrub_blocks(file, self.part_of(number), found)?;
                        let next = Position::History(lane, last.saturating_add(1));
                        return Ok(self.advance(number, read, next));
                    }
                    None if lane == Lane::Main => Position::History(Lane::Bulk, 0),
                    None => Position::Lists(0),
                },
                Position::Lists(from) => {
                    let next = self.archive.file_set().check_list(from)?;
                    let after = |number: u64| Position::Lists(number.saturating_add(1));
                    self.position = next.map_or(Position::Checkpoints(0), after);
                    return Ok(next.map_or(0, |_| READ_BYTES));
                }
            };
        }
    }

    fn part_of(&self, number: u64) -> u64 {
        if self.part.0 == number { self.part.1 } else { 0 }
    }

    /// Records the result of reading a part of a file, and moves to `next` after its last. Returns the bytes read.
    fn advance(&mut self, number: u64, (part, bytes): (Option<u64>, u64), next: Position) -> u64 {
        self.part = (number, part.unwrap_or(0));
        if part.is_none() {
            self.position = next;
        }
        bytes.max(1)
    }
}

/// Returns the next part of the file, if any, and the bytes read.
fn scrub_chunk(
    checkpoint: &Checkpoint,
    number: u64,
    found: &mut Vec<Corruption>,
) -> Result<(Option<u64>, u64), Error> {
    let (id, chunk_bytes) = (checkpoint.meta.id, len_u64(CHUNK_BYTES));
    if number < checkpoint.chunks() {
        match checkpoint.chunk(number, Source::Disk) {
            Err(error @ Error::Rotten { .. }) => {
                let offset = number.saturating_mul(chunk_bytes);
                found.push(Corruption { error, part: RottenPart::Chunk { id, offset } });
            }
            read => drop(read?),
        }
    }
    let next = number.saturating_add(1);
    Ok((Some(next).filter(|next| *next < checkpoint.chunks()), chunk_bytes))
}

fn scrub_blocks(
    listed: &Arc<HistoryFile>,
    part: u64,
    found: &mut Vec<Corruption>,
) -> Result<(Option<u64>, u64), Error> {
    let (file, from) = (listed.open()?, to_usize(part));
    let to = file.block_after(from, READ_BYTES).min(file.blocks());
    if file.span(from, to, Source::Disk)?.damage.is_some() {
        listed.mark_for_rewrite();
        for number in from..to {
            let span = file.span(number, number.saturating_add(1), Source::Disk)?;
            if let Some(error) = span.damage {
                let part = RottenPart::Entries { first: span.first, last: span.last };
                found.push(Corruption { error, part });
            }
        }
    }
    if to < file.blocks() {
        return Ok((Some(len_u64(to)), READ_BYTES));
    }
    if !file.check_index()? {
        listed.mark_for_rewrite();
    }
    Ok((None, READ_BYTES))
}
