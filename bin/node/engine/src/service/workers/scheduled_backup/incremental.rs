//! Writes a restore point: the state, and new pieces for the entries that the previous one cannot supply.
//!
//! Invariants:
//! - a piece is reused only if it has exactly the live entries of its range, so a restore point has nothing that was
//!   deleted before it;
//! - every piece is verified and durable before the restore point gets its name;
//! - a missing or damaged piece is written again with the same entries, and so under the same name, which also repairs
//!   the older restore points that list it;
//! - placeholders for unreadable entries have pieces of their own, which are never reused unread.

use std::{fs, mem, path::Path};

use wal::{IndexSet, Store};

use super::{
    ScheduledError,
    directory::{Directory, POINT_SUFFIX, sync_directory},
    pieces::Inventory,
    unfinished,
    writer::{Sink, Written, through_temporary, uncached},
};
use crate::{
    backup::{
        Piece, PieceBuilder, PieceList, Source, Verdict, Writer, contents::read_back,
        piece_entries, placeholder::is_placeholder,
    },
    durable_fs,
    file_error::FileError,
    service::operations::backup::{BackupData, Entries},
};

/// A piece is full at this fraction of all bytes before it. A deletion therefore rewrites a small part of any store,
/// and a large store still has few files.
const FULL_DIVISOR: u64 = 512;
const FULL_BYTES_MIN: u64 = 16 << 10;
/// This many adjacent pieces are merged if each is smaller than this fraction of a full one. Otherwise every backup
/// would add a file permanently.
const MERGED_PIECES: usize = 32;
/// The bytes of entries that are read at a time.
const READ_BYTES: usize = 256 << 10;

/// The size at which a piece is full, if `before` bytes precede it.
fn full_bytes(before: u64) -> u64 {
    (before / FULL_DIVISOR).clamp(FULL_BYTES_MIN, Piece::FULL_BYTES_MAX)
}

/// Returns the pieces of the newest readable restore point and of an unfinished attempt that a new one with these live
/// entries can list.
pub(super) fn reusable_pieces(
    directory: &Directory,
    live: &IndexSet,
    store: &Store,
) -> Result<Vec<Piece>, ScheduledError> {
    let list_of = |path: &Path| Source::open(path).ok()?.piece_list().cloned();
    let backups = directory.backups()?;
    let newest =
        backups.iter().rev().find_map(|it| Some((list_of(&it.path)?.pieces, it.is_complete())));
    let (mut pieces, is_complete) = newest.unwrap_or_default();
    pieces.retain(|piece| piece.matches(live));
    // A disk that was restored from a snapshot keeps its id, but may have other entries at the same indexes. Each
    // entry has a timestamp and a request id, so the histories are the same up to the last one that is equal.
    let is_shared = |piece: &Piece| {
        let found = store.pick(&[piece.last]).unwrap_or_default();
        found.first().is_some_and(|entry| entry.checksum == piece.last_checksum)
    };
    pieces.truncate(pieces.iter().rposition(is_shared).map_or(0, |at| at + 1));
    let path = |piece: &Piece| directory.path.join(directory.pieces_name()).join(piece.name());
    let has_no_placeholder = |piece: &Piece| {
        let entries = Piece::read(&path(piece)).ok().and_then(|bytes| piece_entries(&bytes));
        entries.is_some_and(|entries| !entries.iter().any(is_placeholder))
    };
    pieces.retain(|piece| is_complete || is_shared(piece) || has_no_placeholder(piece));
    let mut pieces = without_small_runs(&pieces);
    let finished = unfinished::read(directory)?.into_iter();
    pieces.extend(finished.filter(|it| it.matches(live) && is_shared(it) && path(it).exists()));
    pieces.sort_by_key(|piece| piece.first);
    pieces.dedup_by(|piece, before| piece.first <= before.last);
    Ok(pieces)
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

/// Stores a restore point as the newest backup in the directory.
pub(super) fn store(
    directory: &Directory,
    inventory: &Inventory,
    (data, reusable): (BackupData, Vec<Piece>),
    verdict: Verdict,
    time_s: i64,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Written, ScheduledError> {
    let BackupData { head, settings, state, mut entries } = data;
    let live = entries.bodies.live().clone();
    directory.check_space(0)?;
    if !inventory.path.exists() {
        durable_fs::create_dir(&inventory.path)?;
    }
    unfinished::begin(directory, &reusable)?;
    let mut repaired_pieces = 0;
    for piece in reusable.iter().filter(|piece| !inventory.has(piece)) {
        let path = inventory.path.join(piece.name());
        tracing::error!(path = %path.display(), "a piece is missing or damaged; writing it again");
        repaired_pieces += 1;
    }
    let mut output = Output {
        directory,
        inventory,
        is_cancelled,
        pieces: Vec::new(),
        open: PieceBuilder::default(),
        listed_bytes: 0,
        added_bytes: 0,
    };
    output.write_pieces(reusable, &mut entries)?;
    sync_directory(&inventory.path)?;

    let Output { pieces, listed_bytes, added_bytes, .. } = output;
    let list = PieceList { directory: directory.pieces_name(), pieces };
    let produce = |sink: Sink<'_>| {
        Writer::point(
            &head,
            settings,
            &list,
            |mut out| state.write_checkpoint(&mut out),
            |bytes| sink(bytes.into()),
        )
    };
    let loss = entries.loss();
    through_temporary(directory, is_cancelled, produce, |path, bytes| {
        Ok(Written {
            index: uncached(path, |path| read_back(path, &live))?,
            file: directory.publish(
                path,
                (POINT_SUFFIX, loss.is_none()),
                verdict,
                time_s,
                listed_bytes + bytes,
            )?,
            added_bytes: added_bytes + bytes,
            repaired_pieces,
            loss,
            rotation: directory.rotate(),
        })
    })
    .inspect(|_| unfinished::end(directory))
}

/// The list of the new restore point, while its pieces are written.
struct Output<'a> {
    directory: &'a Directory,
    inventory: &'a Inventory,
    is_cancelled: &'a dyn Fn() -> bool,
    pieces: Vec<Piece>,
    open: PieceBuilder,
    listed_bytes: u64,
    added_bytes: u64,
}

impl Output<'_> {
    /// Lists the reusable pieces, and writes the live entries between them. Only those are read from the node.
    fn write_pieces(
        &mut self,
        reusable: Vec<Piece>,
        source: &mut Entries,
    ) -> Result<(), ScheduledError> {
        let bodies = &mut source.bodies;
        let (mut wanted, mut after) = (IndexSet::default(), 0);
        for piece in reusable.iter().filter(|piece| self.inventory.has(piece)) {
            bodies.live().range(after + 1, piece.first - 1).for_each(|index| wanted.insert(index));
            after = piece.last;
        }
        wanted.extend(bodies.live().range(after + 1, u64::MAX));
        bodies.narrow(wanted);

        let mut reusable = reusable.into_iter().peekable();
        let mut follows_loss = false;
        loop {
            let entries = source.next(READ_BYTES).map_err(ScheduledError::Body)?;
            if entries.is_empty() {
                break;
            }
            for entry in &entries {
                while let Some(piece) = reusable.next_if(|piece| piece.last < entry.index) {
                    self.pass(piece)?;
                }
                // An entry inside a reusable piece is read only to repair it, so that piece keeps its bounds.
                let repaired = reusable.peek().filter(|piece| piece.first <= entry.index);
                let is_full = self.open.bytes() >= full_bytes(self.listed_bytes);
                let is_lost = source.lost.contains(entry.index);
                if mem::replace(&mut follows_loss, is_lost) != is_lost
                    || repaired.map_or(is_full, |piece| piece.first == entry.index)
                {
                    self.close_piece()?;
                }
                self.open.add(entry);
            }
        }
        reusable.try_for_each(|piece| self.pass(piece))?;
        self.close_piece()
    }

    /// Moves past a reusable piece. If it needed a repair, its entries are in the open piece.
    fn pass(&mut self, piece: Piece) -> Result<(), ScheduledError> {
        self.close_piece()?;
        if self.inventory.has(&piece) {
            self.list(piece);
        }
        Ok(())
    }

    /// Writes and lists the open piece, if it has entries.
    fn close_piece(&mut self) -> Result<(), ScheduledError> {
        let Some((piece, bytes)) = mem::take(&mut self.open).finish() else { return Ok(()) };
        unfinished::add(self.directory, &piece)?;
        if !self.inventory.has(&piece) {
            let target = self.inventory.path.join(piece.name());
            let produce = |sink: Sink<'_>| {
                bytes.chunks(READ_BYTES).try_for_each(|chunk| sink(bytes.slice_ref(chunk)))
            };
            through_temporary(self.directory, self.is_cancelled, produce, |path, _| {
                if uncached(path, |path| fs::read(path).map_err(FileError::io("read", path)))?
                    != bytes
                {
                    let problem = "it differs from what was written".to_owned();
                    return Err(FileError::Damaged { path: path.to_path_buf(), problem }.into());
                }
                Ok(fs::rename(path, &target).map_err(FileError::io("create", &target))?)
            })?;
            self.added_bytes += piece.bytes;
        }
        self.list(piece);
        Ok(())
    }

    fn list(&mut self, piece: Piece) {
        self.listed_bytes += piece.bytes;
        self.pieces.push(piece);
    }
}

#[cfg(test)]
mod tests;
