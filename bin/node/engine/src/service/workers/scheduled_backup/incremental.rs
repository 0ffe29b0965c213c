//! Writes a restore point: the state, and new pieces for the entries that the previous one cannot supply.
//!
//! Invariants:
//! - every piece is verified and durable before the restore point gets its name;
//! - a missing or damaged piece is written again under the same name, which also repairs the older restore points that
//!   list it.

use std::{fs, path::Path};

use bytes::Bytes;
use wal::{IndexSet, Store};

use super::{
    ScheduledError,
    directory::{Directory, POINT_SUFFIX, sync_directory},
    packing::{self, Destination, READ_BYTES},
    pieces::Inventory,
    unfinished,
    writer::{Sink, Written, through_temporary, uncached},
};
use crate::{
    backup::{Piece, PieceList, Source, Verdict, Writer, contents::read_back},
    durable_fs,
    file_error::FileError,
    service::operations::backup::BackupData,
};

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
    let (pieces, is_complete) = newest.unwrap_or_default();
    let path = |piece: &Piece| directory.path.join(directory.pieces_name()).join(piece.name());
    let is_whole = |piece: &Piece| {
        is_complete
            || Piece::read(&path(piece))
                .is_ok_and(|it| packing::has_placeholder(&it) == Some(false))
    };
    let mut finished = unfinished::read(directory)?;
    finished.retain(|piece| path(piece).exists());
    Ok(packing::reusable([pieces, finished], live, store, is_whole))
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
    let mut output = Output { directory, inventory, is_cancelled, added_bytes: 0 };
    let pieces = packing::write(&mut output, reusable, &mut entries)?;
    sync_directory(&inventory.path)?;

    let (listed_bytes, added_bytes) =
        (pieces.iter().map(|it| it.bytes).sum::<u64>(), output.added_bytes);
    let list = PieceList { directory: directory.pieces_name(), pieces };
    let produce = |sink: Sink<'_>| {
        Writer::point(
            &head,
            settings,
            None,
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

/// The directory of pieces, as a destination.
struct Output<'a> {
    directory: &'a Directory,
    inventory: &'a Inventory,
    is_cancelled: &'a dyn Fn() -> bool,
    added_bytes: u64,
}

impl Destination for Output<'_> {
    fn has(&self, piece: &Piece) -> bool {
        self.inventory.has(piece)
    }

    fn add(&mut self, piece: &Piece, bytes: &Bytes) -> Result<(), ScheduledError> {
        unfinished::add(self.directory, piece)?;
        if self.has(piece) {
            return Ok(());
        }
        let target = self.inventory.path.join(piece.name());
        let produce = |sink: Sink<'_>| {
            bytes.chunks(READ_BYTES).try_for_each(|chunk| sink(bytes.slice_ref(chunk)))
        };
        through_temporary(self.directory, self.is_cancelled, produce, |path, _| {
            if uncached(path, |path| fs::read(path).map_err(FileError::io("read", path)))? != *bytes
            {
                let problem = "it differs from what was written".to_owned();
                return Err(FileError::Damaged { path: path.to_path_buf(), problem }.into());
            }
            Ok(fs::rename(path, &target).map_err(FileError::io("create", &target))?)
        })?;
        self.added_bytes += piece.bytes;
        Ok(())
    }
}

#[cfg(test)]
mod tests;
