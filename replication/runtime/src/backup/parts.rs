//! The backup from which a restored node starts: a restore point in its data directory, with its pieces beside it.
//!
//! The node unlinks each piece once it has imported it, so a restore needs little more space than the data. These files
//! are always copies, and are never changed: the data directories of several nodes may share them as hard links.
//!
//! Truncating one large file would save the same space, but that file could be a hard link to the only backup.

use std::{
    fs,
    io::Write as _,
    mem,
    path::{Path, PathBuf},
};

use replication::Settings;
use wal::Entry;

use super::{Head, Piece, PieceBuilder, PieceList, Source, StateSink, Writer};
use crate::{
    durable_fs::{self, Access},
    file_error::FileError,
};

/// The name of the restore point. Releases up to 0.5.0 put a whole backup under this name.
pub const POINT: &str = "backup";
/// The name of the directory with its pieces.
pub const PIECES: &str = "backup-pieces";
/// A piece is full at this fraction of the bytes before it, so it is small in relation to any disk.
const FULL_DIVISOR: u64 = 64;
const FULL_BYTES_MIN: u64 = 1 << 20;

/// Writes such a backup. The same entries give the same pieces, so those of an interrupted attempt are kept.
#[derive(Debug)]
pub struct PartsWriter {
    dir: PathBuf,
    pieces: Vec<Piece>,
    open: PieceBuilder,
    bytes: u64,
}

impl PartsWriter {
    /// Begins or continues a backup in an existing directory.
    pub fn new(dir: &Path) -> Result<Self, FileError> {
        if !dir.join(PIECES).exists() {
            durable_fs::create_dir(&dir.join(PIECES))?;
        }
        Ok(Self {
            dir: dir.to_path_buf(),
            pieces: Vec::new(),
            open: PieceBuilder::default(),
            bytes: 0,
        })
    }

    /// Adds the next entry.
    pub fn add(&mut self, entry: &Entry) -> Result<(), FileError> {
        self.open.add(entry);
        let full_bytes = (self.bytes / FULL_DIVISOR).clamp(FULL_BYTES_MIN, Piece::FULL_BYTES_MAX);
        if self.open.bytes() >= full_bytes { self.close_piece() } else { Ok(()) }
    }

    /// Writes the restore point, and returns its path.
    pub fn finish(
        mut self,
        head: &Head,
        settings: Option<Settings>,
        state: impl FnOnce(StateSink<'_, FileError>) -> Result<(), FileError>,
    ) -> Result<PathBuf, FileError> {
        self.close_piece()?;
        let path = self.dir.join(POINT);
        if path.exists() {
            durable_fs::remove_file(&path)?;
        }
        let list = PieceList { directory: PIECES.to_owned(), pieces: self.pieces };
        durable_fs::write_file(&path, Access::Private, |file| {
            Writer::point(head, settings, None, &list, state, |bytes| {
                file.write_all(&bytes).map_err(FileError::io("write", &path))
            })
        })?;
        Ok(path)
    }

    fn close_piece(&mut self) -> Result<(), FileError> {
        let Some((piece, bytes)) = mem::take(&mut self.open).finish() else { return Ok(()) };
        let path = self.dir.join(PIECES).join(piece.name());
        if !fs::read(&path).is_ok_and(|found| found == bytes) {
            durable_fs::replace_file(&path, &bytes, Access::Private)?;
        }
        self.bytes += piece.bytes;
        self.pieces.push(piece);
        Ok(())
    }
}

/// Gives the directory `to` the backup in `from`, as hard links if that is possible.
pub fn link(from: &Path, to: &Path) -> Result<(), FileError> {
    remove(to)?;
    if let Some(list) = Source::open(&from.join(POINT))?.piece_list() {
        durable_fs::create_dir(&to.join(PIECES))?;
        for name in list.pieces.iter().map(|piece| Path::new(PIECES).join(piece.name())) {
            durable_fs::link_file(&from.join(&name), &to.join(&name))?;
        }
    }
    durable_fs::link_file(&from.join(POINT), &to.join(POINT))
}

/// Unlinks whatever is left of the backup in a directory.
pub fn remove(dir: &Path) -> Result<(), FileError> {
    let (pieces, point) = (dir.join(PIECES), dir.join(POINT));
    if pieces.exists() {
        fs::remove_dir_all(&pieces).map_err(FileError::io("remove", &pieces))?;
    }
    if point.exists() { durable_fs::remove_file(&point) } else { Ok(()) }
}
