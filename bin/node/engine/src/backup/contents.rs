//! Validates a whole backup before anything is created from it.

use std::path::Path;

use chat::{CheckpointError, bots::incoming::HookView, limits::LEVEL_13, sealed::SealKeyId};
use replicated_log::check::compare_encoding;
use replication::{CheckpointHeader, Settings};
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
    /// Whether this version drops data when it loads the state.
    pub is_lossy: bool,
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
        Self::read(path, |source, live| source.read_entries(live, |_| Ok(())))
    }

    /// As [`Contents::of`], but does not open the pieces of a restore point.
    pub fn without_pieces(path: &Path) -> Result<Self, FileError> {
        Self::read(path, Source::check_listing)
    }

    fn read(
        path: &Path,
        check_entries: fn(&mut Source, &IndexSet) -> Result<(), FileError>,
    ) -> Result<Self, FileError> {
        let mut source = Source::open(path)?;
        let (head, settings) = (source.head().clone(), source.settings());
        let Loaded { state, id, is_lossy } = read_state(&mut source)?;
        let live = machine::live_set(&state);
        check_entries(&mut source, &live)?;
        let is_point = source.piece_list().is_some();
        let digest = source.finish()?;
        Ok(Self {
            head,
            settings,
            is_point,
            // Only the settings tell a backup of release 0.3.0 from an older one.
            level: state.data_level().max(settings.map_or(0, |_| LEVEL_13)),
            id,
            is_lossy,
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

/// The state of a backup.
#[derive(Debug)]
pub struct Loaded {
    /// The state.
    pub state: chat::State,
    /// The checkpoint that has the backup's bytes.
    pub id: CheckpointId,
    /// Whether this version drops data when it loads those bytes.
    pub is_lossy: bool,
}

/// Loads the state that a cluster is restored to.
pub fn read_state(source: &mut Source) -> Result<Loaded, FileError> {
    let mut loaded = read_exact_state(source)?;
    if let Some(level) = source.exact_level() {
        loaded.state = loaded.state.at_level(level).without_sessions().at_level(0);
    }
    Ok(loaded)
}

/// Loads the state as it is stored, which may be with its sessions.
pub(crate) fn read_exact_state(source: &mut Source) -> Result<Loaded, FileError> {
    let (state, id) = source.read_state(|chunks| machine::load_state(chunks))?;
    let state = state.map_err(|error| match error {
        CheckpointError::Source(_) => source.damaged("unreadable state"),
        CheckpointError::UpgradeNeeded => BackupError::NewerState.in_file(&source.path),
        CheckpointError::Malformed { section, .. } => FileError::Damaged {
            path: source.path.clone(),
            problem: format!(
                "its checksums are right, so keep it and report this bug: its state does not load, in `{section}`"
            ),
        },
    })?;
    if state.applied() != id.index {
        return Err(source.damaged("the state's index differs from the header"));
    }
    let chat = machine::Chat(state);
    let is_lossy = compare_encoding(&CheckpointHeader::default(), &chat, 0, id).is_err();
    Ok(Loaded { state: chat.0, id, is_lossy })
}

/// Reads back a backup that was just written for these live entries, and returns its index. It checks all that
/// [`Contents::of`] does, except for what the caller has checked: that the state loads, and the pieces' contents.
pub(crate) fn read_back(path: &Path, live: &IndexSet) -> Result<u64, FileError> {
    let mut source = Source::open(path)?;
    let index = source.head().index;
    while source.state()?.is_some() {}
    source.check_listing(live)?;
    source.finish().map(|_digest| index)
}
