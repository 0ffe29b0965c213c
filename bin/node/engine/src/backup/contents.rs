//! Validates a whole backup before anything is created from it.

use std::{
    fs::File,
    io::{BufReader, Read},
    iter,
    path::Path,
};

use chat::{CheckpointError, bots::incoming::HookView, limits::IMPORT_LEVEL, sealed::SealKeyId};
use replication::{CheckpointHeader, Settings, TERM_MAX};
use wal::{CheckpointId, IndexSet};

use super::{BackupError, Head, Reader};
use crate::file_error::FileError;

/// Size of the read buffer.
const READ_BYTES: usize = 1 << 20;

/// Summary of a validated backup.
#[derive(Debug)]
pub struct Contents {
    /// The backup's header.
    pub head: Head,
    /// The cluster settings, if the backup has them.
    pub settings: Option<Settings>,
    /// The feature level of the release that wrote it.
    pub level: u16,
    /// The checkpoint that every node of a new cluster begins with.
    pub id: CheckpointId,
    /// The entries that belong to the checkpoint.
    pub live: IndexSet,
    /// The backup's SHA-256, which identifies it in a genesis.
    pub digest: [u8; 32],
    /// The keys that its secrets are sealed with.
    pub seal_keys: Vec<SealKeyId>,
    /// The invites that were valid when it was taken.
    pub invites: Vec<chat::InviteView>,
    /// Its incoming webhooks.
    pub hooks: Vec<HookView>,
    /// The number of its outgoing webhooks, which are all paused.
    pub outgoing_webhooks: usize,
    /// The time and the author of each pending scheduled message, earliest first.
    pub scheduled: Vec<(u64, String)>,
    /// The number of its accounts that have a second factor.
    pub second_factors: usize,
}

/// Opens a backup.
pub fn open(path: &Path) -> Result<Reader<BufReader<File>>, FileError> {
    let file = File::open(path).map_err(FileError::io("open", path))?;
    Reader::open(BufReader::with_capacity(READ_BYTES, file)).map_err(to_file_error(path))
}

/// Maps a backup error to a file error.
pub fn to_file_error(path: &Path) -> impl Fn(BackupError) -> FileError {
    move |error| match error {
        BackupError::Unreadable { source, .. } => FileError::io("read", path)(source),
        BackupError::NotABackup | BackupError::Newer { .. } | BackupError::NewerState => {
            FileError::Other { path: path.to_path_buf(), problem: error.to_string() }
        }
        BackupError::Truncated { .. } | BackupError::Corrupt { .. } => {
            FileError::Damaged { path: path.to_path_buf(), problem: error.to_string() }
        }
    }
}

impl Contents {
    /// Reads and validates the whole file.
    pub fn of(path: &Path) -> Result<Self, FileError> {
        Self::read(open(path)?).map_err(to_file_error(path))
    }

    fn read(mut reader: Reader<impl Read>) -> Result<Self, BackupError> {
        let head = reader.head().clone();
        let damaged = |what| BackupError::Corrupt { offset: 0, what };
        if head.term > TERM_MAX.0 {
            return Err(damaged("invalid term"));
        }
        let start = CheckpointHeader::default().encode();
        let (mut bytes, mut checksum) = (start.len() as u64, crc32fast::Hasher::new());
        checksum.update(&start);
        let chunks = iter::from_fn(|| {
            let chunk = reader.state().transpose()?;
            if let Ok(chunk) = &chunk {
                bytes += chunk.len() as u64;
                checksum.update(chunk);
            }
            Some(chunk)
        });
        let state = chat::State::read_checkpoint(chunks).map_err(|error| match error {
            CheckpointError::Source(error) => error,
            CheckpointError::UpgradeNeeded => BackupError::NewerState,
            CheckpointError::Malformed { .. } => damaged("invalid state"),
        })?;
        if state.applied() != head.index {
            return Err(damaged("the state's index differs from the header"));
        }
        let live: IndexSet = state.live().collect();
        let mut expected = live.range(0, head.index);
        while let Some(entry) = reader.entry()? {
            if expected.next() != Some(entry.index) {
                return Err(damaged("the entries do not match the state"));
            }
        }
        if expected.next().is_some() {
            return Err(damaged("entries of the state are missing"));
        }
        drop(expected);
        let digest = reader.digest().ok_or_else(|| damaged("missing end record"))?;
        let id = CheckpointId {
            index: head.index,
            term: head.term,
            bytes,
            checksum: checksum.finalize(),
        };
        Ok(Self {
            head,
            settings: reader.settings(),
            // Only the settings tell a backup of release 0.3.0 from an older one.
            level: state.data_level().max(reader.settings().map_or(0, |_| IMPORT_LEVEL)),
            id,
            live,
            digest,
            seal_keys: state.seal_keys(),
            invites: state.open_invites(None, 0),
            hooks: state.all_hooks(),
            outgoing_webhooks: state.webhooks().count(),
            scheduled: state.pending_messages(),
            second_factors: state.second_factor_count(),
        })
    }
}
