//! Reads a backup from the disk, whether it is a single file or a restore point with its pieces.

use std::{
    fs::File,
    io::BufReader,
    path::{Path, PathBuf},
    vec,
};

use bytes::Bytes;
use replication::Settings;
use wal::Entry;

use super::{BackupError, Head, Piece, PieceList, Reader, piece_entries};
use crate::file_error::FileError;

/// Size of the read buffer.
const READ_BYTES: usize = 64 << 10;
/// The number of missing pieces that an error names.
const NAMED_PIECES_MAX: usize = 10;

/// An open backup. The state must be read first, then the entries.
#[derive(Debug)]
pub struct Source {
    pub path: PathBuf,
    /// The operator accepts that the loaded state lacks something, so the entries that it does not name are skipped.
    pub is_lossy: bool,
    pub(crate) reader: Reader<BufReader<File>>,
    /// The number of pieces that have been read.
    pieces_read: usize,
    /// The remaining entries of the last of those pieces.
    entries: vec::IntoIter<Entry>,
}

impl Source {
    /// Opens a backup file or a restore point.
    ///
    /// # Errors
    /// The file cannot be read, is not a backup, or its beginning is corrupt.
    pub fn open(path: &Path) -> Result<Self, FileError> {
        Self::of_file(File::open(path).map_err(FileError::io("open", path))?, path)
    }

    /// Reads a file or a pipe that is already open. Errors name it as `path`.
    ///
    /// # Errors
    /// As [`Source::open`].
    pub fn of_file(file: File, path: &Path) -> Result<Self, FileError> {
        let reader = Reader::open(BufReader::with_capacity(READ_BYTES, file));
        let reader = reader.map_err(|error| error.in_file(path))?;
        Ok(Self {
            path: path.to_path_buf(),
            is_lossy: false,
            reader,
            pieces_read: 0,
            entries: Vec::new().into_iter(),
        })
    }

    /// The backup's header.
    pub const fn head(&self) -> &Head {
        self.reader.head()
    }

    /// The cluster settings. Backups taken below feature level 7 have none.
    pub const fn settings(&self) -> Option<Settings> {
        self.reader.settings()
    }

    /// The feature level of an exact state, or `None` for any other.
    pub const fn exact_level(&self) -> Option<u16> {
        self.reader.exact_level()
    }

    /// The pieces, if this is a restore point.
    pub const fn piece_list(&self) -> Option<&PieceList> {
        self.reader.piece_list()
    }

    /// Returns the next chunk of the state, or `None` after the last one.
    ///
    /// # Errors
    /// The file is damaged or cannot be read.
    pub fn state(&mut self) -> Result<Option<Bytes>, FileError> {
        self.reader.state().map_err(|error| error.in_file(&self.path))
    }

    /// Returns the next entry, or `None` at the end.
    ///
    /// # Errors
    /// The file or a piece is damaged or cannot be read.
    pub fn entry(&mut self) -> Result<Option<Entry>, FileError> {
        loop {
            if let Some(entry) = self.entries.next() {
                return Ok(Some(entry));
            }
            let Some(path) = self.piece_path(self.pieces_read) else {
                return self.reader.entry().map_err(|error| error.in_file(&self.path));
            };
            let entries = piece_entries(&Piece::read(&path)?);
            let problem = "invalid entries".to_owned();
            self.entries = entries.ok_or(FileError::Damaged { path, problem })?.into_iter();
            self.pieces_read += 1;
        }
    }

    /// Skips the pieces that end at or before `index`, and returns their number.
    pub fn skip_pieces_upto(&mut self, index: u64) -> usize {
        let pieces = self.piece_list().map_or(&[][..], |list| &list.pieces);
        let count = pieces.partition_point(|piece| piece.last <= index);
        self.pieces_read = self.pieces_read.max(count);
        count
    }

    /// Verifies the rest of the file, but no piece, and returns the SHA-256 that identifies it.
    ///
    /// # Errors
    /// The file is damaged or cannot be read.
    pub fn finish(mut self) -> Result<[u8; 32], FileError> {
        while self.state()?.is_some() {}
        while self.reader.entry().map_err(|error| error.in_file(&self.path))?.is_some() {}
        self.reader.digest().ok_or_else(|| self.damaged("missing end record"))
    }

    /// Fails with the names of the missing pieces, so that an operator learns of them before hours of reading.
    pub(super) fn check_pieces_exist(&self) -> Result<(), FileError> {
        let (mut missing, mut total) = (Vec::new(), 0);
        while let Some(path) = self.piece_path(total) {
            total += 1;
            if !path.try_exists().map_err(FileError::io("open", &path))? {
                missing.push(format!("\n  {}", path.display()));
            }
        }
        if missing.is_empty() {
            return Ok(());
        }
        let count = missing.len();
        let among = if count > NAMED_PIECES_MAX { ", among them" } else { "" };
        missing.truncate(NAMED_PIECES_MAX);
        let problem = format!(
            "it lacks {count} of its {total} pieces{among}:{}\nGet them from another copy of the backup directory, \
             or use another restore point.",
            missing.concat(),
        );
        Err(FileError::Damaged { path: self.path.clone(), problem })
    }

    /// The error for contents that contradict each other.
    pub fn damaged(&self, what: &'static str) -> FileError {
        BackupError::Corrupt { offset: 0, what }.in_file(&self.path)
    }

    /// The path of the piece at this position in the list.
    pub fn piece_path(&self, number: usize) -> Option<PathBuf> {
        let list = self.piece_list()?;
        Some(self.path.with_file_name(&list.directory).join(list.pieces.get(number)?.name()))
    }
}

impl BackupError {
    /// Converts the error into that of a file.
    pub fn in_file(self, path: &Path) -> FileError {
        let (path, problem) = (path.to_path_buf(), self.to_string());
        match self {
            Self::Unreadable { source, .. } => FileError::io("read", path)(source),
            Self::NotABackup | Self::Newer { .. } | Self::NewerState => {
                FileError::Other { path, problem }
            }
            Self::Truncated { .. } | Self::Corrupt { .. } => FileError::Damaged { path, problem },
        }
    }
}
