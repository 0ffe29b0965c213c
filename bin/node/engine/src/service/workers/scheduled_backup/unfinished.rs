//! The file `UNFINISHED` beside the pieces. It lists those of an attempt that has no restore point yet, so that the
//! next attempt continues from them.
//!
//! Each line is a piece's record and its CRC-32, in hex. A line that is lost only makes the piece be written again, so
//! the file is not synced.

use std::{
    fs::{self, File},
    io::{ErrorKind, Write as _},
    path::PathBuf,
};

use super::directory::Directory;
use crate::{
    backup::Piece,
    durable_fs::{self, Access},
    file_error::FileError,
};

fn path(directory: &Directory) -> PathBuf {
    directory.path.join(directory.pieces_name()).join("UNFINISHED")
}

fn line(piece: &Piece) -> String {
    let record = piece.encode();
    format!("{}{:08x}\n", hex::encode(&record), crc32fast::hash(&record))
}

/// Returns the listed pieces. The last may not exist.
pub(super) fn read(directory: &Directory) -> Result<Vec<Piece>, FileError> {
    let bytes = match fs::read(path(directory)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        bytes => bytes.map_err(FileError::io("read", path(directory)))?,
    };
    let parse = |line: &[u8]| {
        let bytes = hex::decode(line).ok()?;
        let (record, crc) = bytes.split_last_chunk()?;
        Piece::decode(record).filter(|_| crc32fast::hash(record) == u32::from_be_bytes(*crc))
    };
    Ok(bytes.split(|byte| *byte == b'\n').filter_map(parse).collect())
}

/// Begins an attempt. Of the listed pieces, it keeps only those in `reused`, which must ascend.
pub(super) fn begin(directory: &Directory, reused: &[Piece]) -> Result<(), FileError> {
    let is_reused = |piece: &&Piece| {
        reused.get(reused.partition_point(|it| it.first < piece.first)) == Some(piece)
    };
    let text: String = read(directory)?.iter().filter(is_reused).map(line).collect();
    durable_fs::replace_file(&path(directory), text.as_bytes(), Access::Private)
}

pub(super) fn add(directory: &Directory, piece: &Piece) -> Result<(), FileError> {
    let file = File::options().append(true).open(path(directory));
    let written = file.and_then(|mut file| file.write_all(line(piece).as_bytes()));
    written.map_err(FileError::io("write", path(directory)))
}

/// Leaves the pieces to the restore points. If this fails, they stay until the next attempt.
pub(super) fn end(directory: &Directory) {
    drop(fs::remove_file(path(directory)));
}
