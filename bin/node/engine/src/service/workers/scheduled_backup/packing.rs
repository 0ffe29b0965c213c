//! Divides the live entries into pieces, and chooses those of an earlier restore point that a new one can list.
//!
//! Invariants:
//! - a piece is reused only if it has exactly the live entries of its range, so a restore point has nothing that was
//!   deleted before it;
//! - a missing or damaged piece is written again with the same entries, and so under the same name;
//! - placeholders for unreadable entries have pieces of their own, which are never reused unread.

use std::mem;

use bytes::Bytes;
use wal::{IndexSet, Store};

use super::ScheduledError;
use crate::{
    backup::{Piece, PieceBuilder, piece_entries, placeholder::is_placeholder},
    service::operations::backup::Entries,
};

/// A piece is full at this fraction of all bytes before it. A deletion therefore rewrites a small part of any store,
/// and a large store still has few files.
const FULL_DIVISOR: u64 = 512;
const FULL_BYTES_MIN: u64 = 16 << 10;
/// This many adjacent pieces are merged if each is smaller than this fraction of a full one. Otherwise every backup
/// would add a file permanently.
pub(super) const MERGED_PIECES: usize = 32;
/// The bytes of entries that are read at a time.
pub(super) const READ_BYTES: usize = 256 << 10;

/// The place that pieces are written to.
pub(super) trait Destination {
    /// Whether the piece is there and, as far as is known, whole.
    fn has(&self, piece: &Piece) -> bool;

    /// Stores a piece, and verifies it.
    fn add(&mut self, piece: &Piece, bytes: &Bytes) -> Result<(), ScheduledError>;
}

/// The size at which a piece is full, if `before` bytes precede it.
pub(super) fn full_bytes(before: u64) -> u64 {
    (before / FULL_DIVISOR).clamp(FULL_BYTES_MIN, Piece::FULL_BYTES_MAX)
}

/// Returns `None` if the contents are not those of a piece.
pub(super) fn has_placeholder(bytes: &Bytes) -> Option<bool> {
    Some(piece_entries(bytes)?.iter().any(is_placeholder))
}

/// Returns those pieces of the newest restore point, and of an unfinished attempt, that a new one with these live entries
/// can list. `is_whole` says whether a piece of the former has no placeholder.
pub(super) fn reusable(
    [mut pieces, finished]: [Vec<Piece>; 2],
    live: &IndexSet,
    store: &Store,
    is_whole: impl Fn(&Piece) -> bool,
) -> Vec<Piece> {
    pieces.retain(|piece| piece.matches(live));
    // A disk that was restored from a snapshot keeps its id, but may have other entries at the same indexes. Each
    // entry has a timestamp and a request id, so the histories are the same up to the last one that is equal.
    let is_shared = |piece: &Piece| {
        let found = store.pick(&[piece.last]).unwrap_or_default();
        found.first().is_some_and(|entry| entry.checksum == piece.last_checksum)
    };
    pieces.truncate(pieces.iter().rposition(is_shared).map_or(0, |at| at + 1));
    pieces.retain(|piece| is_whole(piece) || is_shared(piece));
    let mut pieces = without_small_runs(&pieces);
    pieces.extend(finished.into_iter().filter(|it| it.matches(live) && is_shared(it)));
    pieces.sort_by_key(|piece| piece.first);
    pieces.dedup_by(|piece, before| piece.first <= before.last);
    pieces
}

/// Leaves out the pieces that are to be merged.
fn without_small_runs(pieces: &[Piece]) -> Vec<Piece> {
    let mut before = 0;
    let sized = pieces.iter().map(|piece| {
        let is_small = piece.bytes < full_bytes(before) / MERGED_PIECES as u64;
        before += piece.bytes;
        (*piece, is_small)
    });
    let sized: Vec<(Piece, bool)> = sized.collect();
    let runs = sized.chunk_by(|(_, one), (_, next)| *one && *next);
    runs.filter(|run| run.len() < MERGED_PIECES).flatten().map(|(piece, _)| *piece).collect()
}

/// Writes the live entries between the reusable pieces, and returns all pieces. Only those entries are read from the node.
pub(super) fn write(
    destination: &mut dyn Destination,
    reusable: Vec<Piece>,
    source: &mut Entries,
) -> Result<Vec<Piece>, ScheduledError> {
    let bodies = &mut source.bodies;
    let (mut wanted, mut after) = (IndexSet::default(), 0);
    for piece in reusable.iter().filter(|piece| destination.has(piece)) {
        bodies.live().range(after + 1, piece.first - 1).for_each(|index| wanted.insert(index));
        after = piece.last;
    }
    wanted.extend(bodies.live().range(after + 1, u64::MAX));
    bodies.narrow(wanted);

    let mut output =
        Output { destination, pieces: Vec::new(), open: PieceBuilder::default(), listed_bytes: 0 };
    let mut reusable = reusable.into_iter().peekable();
    let mut follows_loss = false;
    loop {
        let entries = source.next(READ_BYTES).map_err(ScheduledError::Body)?;
        if entries.is_empty() {
            break;
        }
        for entry in &entries {
            while let Some(piece) = reusable.next_if(|piece| piece.last < entry.index) {
                output.pass(piece)?;
            }
            // An entry inside a reusable piece is read only to repair it, so that piece keeps its bounds.
            let repaired = reusable.peek().filter(|piece| piece.first <= entry.index);
            let is_full = output.open.bytes() >= full_bytes(output.listed_bytes);
            let is_lost = source.lost.contains(entry.index);
            if mem::replace(&mut follows_loss, is_lost) != is_lost
                || repaired.map_or(is_full, |piece| piece.first == entry.index)
            {
                output.close_piece()?;
            }
            output.open.add(entry);
        }
    }
    reusable.try_for_each(|piece| output.pass(piece))?;
    output.close_piece()?;
    Ok(output.pieces)
}

/// The list of the new restore point, while its pieces are written.
struct Output<'a> {
    destination: &'a mut dyn Destination,
    pieces: Vec<Piece>,
    open: PieceBuilder,
    listed_bytes: u64,
}

impl Output<'_> {
    /// Moves past a reusable piece. If it needed a repair, its entries are in the open piece.
    fn pass(&mut self, piece: Piece) -> Result<(), ScheduledError> {
        self.close_piece()?;
        if self.destination.has(&piece) {
            self.list(piece);
        }
        Ok(())
    }

    /// Writes and lists the open piece, if it has entries.
    fn close_piece(&mut self) -> Result<(), ScheduledError> {
        let Some((piece, bytes)) = mem::take(&mut self.open).finish() else { return Ok(()) };
        self.destination.add(&piece, &bytes)?;
        self.list(piece);
        Ok(())
    }

    fn list(&mut self, piece: Piece) {
        self.listed_bytes += piece.bytes;
        self.pieces.push(piece);
    }
}
