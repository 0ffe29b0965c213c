//! Validates a whole backup before anything is created from it.

use std::{iter, path::Path};

use chat::{CheckpointError, bots::incoming::HookView, limits::IMPORT_LEVEL, sealed::SealKeyId};
use replication::{CheckpointHeader, Settings, TERM_MAX};
use wal::{CheckpointId, IndexSet};

use super::{BackupError, Head, Source};
use crate::file_error::FileError;

/// Summary of a validated backup.
#[derive(Debug)]
pub struct Contents {
    /// The backup's header.
    pub head: Head,
    /// The cluster settings, if the backup has them.
    pub settings: Option<Settings>,
    /// Whether it is a restore point, and not a single file.
    pub is_point: bool,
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

impl Contents {
    /// Reads and validates a whole backup file, or a restore point with all its pieces.
    pub fn of(path: &Path) -> Result<Self, FileError> {
        Self::read(path, |source, live| read_entries(source, live, |_| Ok(())))
    }

    /// As [`Contents::of`], but does not open the pieces of a restore point.
    pub fn without_pieces(path: &Path) -> Result<Self, FileError> {
        Self::read(path, check_listing)
    }

    fn read(
        path: &Path,
        check_entries: fn(&mut Source, &IndexSet) -> Result<(), FileError>,
    ) -> Result<Self, FileError> {
        let mut source = Source::open(path)?;
        let (head, settings) = (source.head().clone(), source.settings());
        let (state, id) = read_state(&mut source)?;
        let live = machine::live_set(&state);
        check_entries(&mut source, &live)?;
        let is_point = source.piece_list().is_some();
        let digest = source.finish()?;
        Ok(Self {
            head,
            settings,
            is_point,
            // Only the settings tell a backup of release 0.3.0 from an older one.
            level: state.data_level().max(settings.map_or(0, |_| IMPORT_LEVEL)),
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

/// Loads the state of a backup. Returns it with the id of the checkpoint that has the same bytes.
pub fn read_state(source: &mut Source) -> Result<(chat::State, CheckpointId), FileError> {
    let Head { index, term, .. } = *source.head();
    if term > TERM_MAX.0 {
        return Err(source.damaged("invalid term"));
    }
    let start = CheckpointHeader::default().encode();
    let (mut bytes, mut checksum) = (start.len() as u64, crc32fast::Hasher::new());
    checksum.update(&start);
    let chunks = iter::from_fn(|| {
        let chunk = source.state().transpose()?;
        if let Ok(chunk) = &chunk {
            bytes += chunk.len() as u64;
            checksum.update(chunk);
        }
        Some(chunk)
    });
    let state = machine::load_state(chunks).map_err(|error| match error {
        CheckpointError::Source(error) => error,
        CheckpointError::UpgradeNeeded => BackupError::NewerState.in_file(&source.path),
        CheckpointError::Malformed { section, .. } => FileError::Damaged {
            path: source.path.clone(),
            problem: format!(
                "its checksums are right, so keep it and report this bug: its state does not load, in `{section}`"
            ),
        },
    })?;
    if state.applied() != index {
        return Err(source.damaged("the state's index differs from the header"));
    }
    Ok((state, CheckpointId { index, term, bytes, checksum: checksum.finalize() }))
}

/// Reads back a backup that was just written for these live entries, and returns its index. It checks all that
/// [`Contents::of`] does, except for what the caller has checked: that the state loads, and the pieces' contents.
pub(crate) fn read_back(path: &Path, live: &IndexSet) -> Result<u64, FileError> {
    let mut source = Source::open(path)?;
    let index = source.head().index;
    while source.state()?.is_some() {}
    check_listing(&mut source, live)?;
    source.finish().map(|_digest| index)
}

/// Checks that a file has the live entries, or that a restore point lists them.
fn check_listing(source: &mut Source, live: &IndexSet) -> Result<(), FileError> {
    let Head { index, entries, .. } = *source.head();
    let Some(list) = source.piece_list() else { return read_entries(source, live, |_| Ok(())) };
    if live.count(0, index) != entries || !list.pieces.iter().all(|piece| piece.matches(live)) {
        return Err(source.damaged("the pieces do not match the state"));
    }
    Ok(())
}

/// Passes the entries that follow the state to `visit`, and verifies the backup to its end.
pub fn read_entries(
    source: &mut Source,
    live: &IndexSet,
    mut visit: impl FnMut(&wal::Entry) -> Result<(), FileError>,
) -> Result<(), FileError> {
    source.check_pieces_exist()?;
    let mut expected = live.range(0, source.head().index);
    while let Some(entry) = source.entry()? {
        if expected.next() != Some(entry.index) {
            return Err(source.damaged("the entries do not match the state"));
        }
        visit(&entry)?;
    }
    if expected.next().is_some() {
        return Err(source.damaged("entries of the state are missing"));
    }
    Ok(())
}
