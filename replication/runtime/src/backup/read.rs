//! Reading a backup from front to back.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::io::{self, Read};

use bytes::Bytes;
use replication::{Settings, SettingsV1};
use sha2::{Digest, Sha256};
use wal::Entry;

use super::{
    BACKUP_VERSION, BackupError, DIRECTORY, END, ENTRY, EXACT_VERSION, HEADER, Head, LEVEL, MAGIC,
    PIECE, POINT_MAGIC, Piece, PieceList, RECORD_BYTES_MAX, RECORD_HEADER_BYTES, SETTINGS, STATE,
    decode_entry, record_crc,
};

/// A backup that is being read: first the state, then the entries. A restore point has no entries of its own.
#[derive(Debug)]
pub struct Reader<R> {
    input: R,
    digest: Sha256,
    /// Bytes read so far.
    offset: u64,
    /// The next record, already verified.
    next: Record,
    /// Index of the last entry returned, and the number of entries remaining.
    last: u64,
    remaining: u64,
    head: Head,
    settings: Option<Settings>,
    level: Option<u16>,
    exact_level: Option<u16>,
    piece_list: Option<PieceList>,
}

#[derive(Debug)]
struct Record {
    offset: u64,
    kind: u8,
    body: Bytes,
}

impl<R: Read> Reader<R> {
    /// Reads the header.
    ///
    /// # Errors
    /// The input is not a backup, or its beginning is corrupt.
    pub fn open(input: R) -> Result<Self, BackupError> {
        let next = Record { offset: 0, kind: 0, body: Bytes::new() };
        let head = Head { index: 0, term: 0, time_us: 0, entries: 0, cluster_name: String::new() };
        let mut reader = Self {
            input,
            digest: Sha256::new(),
            offset: 0,
            next,
            last: 0,
            remaining: 0,
            head,
            settings: None,
            level: None,
            exact_level: None,
            piece_list: None,
        };
        let magic = match reader.take(MAGIC.len()) {
            Err(BackupError::Truncated { .. }) => return Err(BackupError::NotABackup),
            magic => magic?,
        };
        if magic != MAGIC[..] && magic != POINT_MAGIC[..] {
            return Err(BackupError::NotABackup);
        }
        let version = reader.take(4)?.first_chunk().map_or(0, |bytes| u32::from_le_bytes(*bytes));
        if version == 0 {
            return Err(BackupError::Corrupt { offset: 0, what: "invalid format version" });
        }
        if version > BACKUP_VERSION {
            return Err(BackupError::Newer { found: version });
        }
        reader.advance()?;
        reader.head = reader.next.head().ok_or_else(|| reader.damaged("missing header"))?;
        reader.remaining = reader.head.entries;
        reader.advance()?;
        if reader.next.kind == SETTINGS {
            let settings = reader.next.settings();
            reader.settings =
                Some(settings.ok_or_else(|| reader.damaged("the cluster settings are invalid"))?);
            reader.advance()?;
        }
        if reader.next.kind == LEVEL {
            let level = (*reader.next.body)
                .try_into()
                .map_err(|_length| reader.damaged("invalid level"))?;
            reader.level = Some(u16::from_le_bytes(level));
            reader.advance()?;
        }
        if version == EXACT_VERSION {
            let level = reader.level.take().filter(|_| magic == POINT_MAGIC[..]);
            let invalid = BackupError::Corrupt { offset: 0, what: "invalid format version" };
            reader.exact_level = Some(level.ok_or(invalid)?);
        }
        if magic == POINT_MAGIC[..] {
            reader.piece_list = Some(reader.read_piece_list()?);
        }
        Ok(reader)
    }

    fn read_piece_list(&mut self) -> Result<PieceList, BackupError> {
        let directory = self.next.directory().ok_or_else(|| self.damaged("invalid directory"))?;
        let mut pieces = Vec::new();
        self.advance()?;
        while self.next.kind == PIECE {
            let is_next = |piece: &Piece| {
                self.last < piece.first
                    && piece.last <= self.head.index
                    && piece.entries <= self.remaining
            };
            let piece = Piece::decode(&self.next.body).filter(is_next);
            let piece = piece.ok_or_else(|| self.damaged("invalid piece"))?;
            (self.last, self.remaining) =
                (piece.last, self.remaining.saturating_sub(piece.entries));
            pieces.push(piece);
            self.advance()?;
        }
        if self.remaining > 0 {
            return Err(self.damaged("the list of pieces is incomplete"));
        }
        Ok(PieceList { directory, pieces })
    }

    /// The pieces, if this is a restore point.
    pub const fn piece_list(&self) -> Option<&PieceList> {
        self.piece_list.as_ref()
    }

    /// The cluster settings. Backups taken below feature level 7 have none.
    pub const fn settings(&self) -> Option<Settings> {
        self.settings
    }

    /// The feature level of the state, if the backup has one.
    pub const fn level(&self) -> Option<u16> {
        self.level
    }

    /// The feature level of an exact state, or `None` for any other.
    pub const fn exact_level(&self) -> Option<u16> {
        self.exact_level
    }

    /// The backup's header.
    pub const fn head(&self) -> &Head {
        &self.head
    }

    /// Returns the next chunk of the state, or `None` after the last one.
    ///
    /// # Errors
    /// The file is damaged or cannot be read.
    pub fn state(&mut self) -> Result<Option<Bytes>, BackupError> {
        if self.next.kind != STATE {
            return Ok(None);
        }
        let body = self.next.body.clone();
        self.advance()?;
        Ok(Some(body))
    }

    /// Returns the next entry, or `None` at the end, once the whole file is verified.
    ///
    /// # Errors
    /// The file is corrupt or cannot be read.
    pub fn entry(&mut self) -> Result<Option<Entry>, BackupError> {
        if self.next.kind == END {
            return self.check_end().map(|()| None);
        }
        let entry = decode_entry(&self.next.body).filter(|_| self.next.kind == ENTRY);
        let entry = entry.ok_or_else(|| self.damaged("missing or invalid entry"))?;
        if entry.index <= self.last || entry.index > self.head.index || self.remaining == 0 {
            return Err(self.damaged("unexpected entry"));
        }
        (self.last, self.remaining) = (entry.index, self.remaining.saturating_sub(1));
        self.advance()?;
        Ok(Some(entry))
    }

    fn check_end(&mut self) -> Result<(), BackupError> {
        if self.remaining > 0 {
            return Err(self.damaged("entries are missing"));
        }
        // The digest covers everything before its own record.
        if self.next.body != self.digest.clone().finalize()[..] {
            return Err(self.damaged("file checksum mismatch"));
        }
        let mut trailing = [0];
        match self.input.read(&mut trailing) {
            Ok(0) => Ok(()),
            Ok(_) => Err(BackupError::Corrupt { offset: self.offset, what: "trailing data" }),
            Err(source) => Err(BackupError::Unreadable { offset: self.offset, source }),
        }
    }

    /// The SHA-256 that identifies this backup. Available once all entries have been read.
    pub fn digest(&self) -> Option<[u8; 32]> {
        self.next.body.first_chunk().copied().filter(|_| self.next.kind == END)
    }

    /// Reads and verifies the next record.
    fn advance(&mut self) -> Result<(), BackupError> {
        let (offset, before) = (self.offset, self.digest.clone());
        let head = self.take(RECORD_HEADER_BYTES)?;
        let [a, b, c, d, crc @ .., kind] = *head.first_chunk::<9>().unwrap_or(&[0; 9]);
        let length = [a, b, c, d];
        let bytes = usize::try_from(u32::from_le_bytes(length)).unwrap_or(usize::MAX);
        if bytes > RECORD_BYTES_MAX {
            return Err(BackupError::Corrupt { offset, what: "invalid record length" });
        }
        let body = self.take(bytes)?;
        if record_crc(offset, length, kind, &[&body]) != u32::from_le_bytes(crc) {
            return Err(BackupError::Corrupt { offset, what: "record checksum mismatch" });
        }
        if kind == END {
            self.digest = before;
        }
        self.next = Record { offset, kind, body };
        Ok(())
    }

    /// Reads `count` bytes, allocating only as they arrive.
    fn take(&mut self, count: usize) -> Result<Bytes, BackupError> {
        let mut bytes = Vec::new();
        let mut input = Read::take(&mut self.input, count as u64);
        let read = input.read_to_end(&mut bytes);
        self.offset = self.offset.saturating_add(bytes.len() as u64);
        match read {
            Ok(found) if found == count => {}
            Ok(_) => return Err(BackupError::Truncated { offset: self.offset }),
            Err(source) => return Err(BackupError::Unreadable { offset: self.offset, source }),
        }
        self.digest.update(&bytes);
        Ok(bytes.into())
    }

    const fn damaged(&self, what: &'static str) -> BackupError {
        BackupError::Corrupt { offset: self.next.offset, what }
    }
}

impl Record {
    fn head(&self) -> Option<Head> {
        let (numbers, name) =
            self.body.split_first_chunk::<32>().filter(|_| self.kind == HEADER)?;
        let (numbers, _) = numbers.as_chunks::<8>();
        let [index, term, time_us, entries] = *numbers.first_chunk::<4>()?;
        Some(Head {
            index: u64::from_le_bytes(index),
            term: u64::from_le_bytes(term),
            time_us: u64::from_le_bytes(time_us),
            entries: u64::from_le_bytes(entries),
            cluster_name: str::from_utf8(name).ok()?.to_owned(),
        })
    }

    fn settings(&self) -> Option<Settings> {
        let settings = Settings::from(postcard::from_bytes::<SettingsV1>(&self.body).ok()?);
        settings.check().is_ok().then_some(settings)
    }

    /// Accepts only a plain name, so that a restore point cannot refer to files elsewhere.
    fn directory(&self) -> Option<String> {
        let name = str::from_utf8(&self.body).ok().filter(|_| self.kind == DIRECTORY)?;
        let is_plain = !matches!(name, "" | "." | "..")
            && !name.contains(|sign: char| sign == '/' || sign.is_control());
        is_plain.then(|| name.to_owned())
    }
}

impl From<BackupError> for io::Error {
    fn from(error: BackupError) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}
