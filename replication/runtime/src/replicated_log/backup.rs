//! Takes a backup of a running or a stopped node.

use std::{io::Write, path::Path, sync::Arc};

use bytes::Bytes;
use election::EntryId;
use tokio::task::spawn_blocking;
use wal::{Entry, EntryKind, Overlay, RealIo, RottenPart};

use super::{Error, ErrorKind, Internals, ReplicatedLog, identity};
use crate::{
    CommandId, Pace, StateMachine,
    backup::{
        CHUNK_BYTES, Head, LiveError, LiveReader, StateSink, StoppedLog, Verdict, Writer,
        check_state, compare_reloaded, with_chunks,
    },
    check::{CheckError, Encoding},
    database::Scratch,
    datadir::peer_watermarks,
    file_error::{FileError, chain},
    start::{Levels, Start},
};

/// The contents of a backup that has been written, and what is uncertain about them.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct BackupInfo {
    /// The last entry that the backup includes. A restored cluster continues after it.
    pub index: u64,
    /// That entry's term. Of the backups of several surviving nodes, restore the one with the highest `(term, index)`.
    pub term: u64,
    /// The feature level, which the application that restores it must support.
    pub level: u16,
    /// The size of the backup.
    pub bytes: u64,
    /// Whether a quorum has confirmed that it includes every command which was acknowledged before the call. This is
    /// never so for a stopped node.
    pub is_current: bool,
    /// The index up to which the node knew that the log was committed. Later commands may never have been acknowledged.
    /// If it is above `index`, committed entries are missing.
    pub committed: u64,
    /// The first damaged entry in the log of a stopped node. The backup ends before it.
    pub damaged_from: Option<u64>,
    /// The [live](StateMachine::live) commands that a stopped node cannot read. The state includes their effects, but
    /// [`entries`](ReplicatedLog::entries) leaves them out after a restore.
    pub lost: Vec<u64>,
}

impl<S: StateMachine> ReplicatedLog<S> {
    /// Writes the state and its live commands as of one index, for [`restore_cluster`](super::restore_cluster). Commands
    /// continue meanwhile. It works on any node, also without a quorum: see [`BackupInfo::is_current`].
    ///
    /// The backup has no keys, and is not encrypted. `writer` is flushed; syncing a file is up to the caller.
    ///
    /// # Errors
    /// `writer` has failed, a live command is damaged, or the state fails the checkpoint check. Whatever was written by
    /// then is refused by a restore.
    pub async fn backup(&self, writer: impl Write + Send + 'static) -> Result<BackupInfo, Error> {
        self.backup_with(writer, |state| state).await
    }

    /// Like [`backup`](Self::backup), but passes the copy of the state through `transform`, which can remove secrets.
    /// For a state on disk, that copy is a read-only snapshot.
    ///
    /// # Errors
    /// As `backup`.
    pub async fn backup_with(
        &self,
        writer: impl Write + Send + 'static,
        transform: impl Fn(S) -> S + Send + 'static,
    ) -> Result<BackupInfo, Error> {
        let confirmed = self.read_index(Pace::Now).await.ok();
        let applied = self.wait_until_applied(confirmed.unwrap_or(0)).await;
        applied.map_err(|_stopped| stopped())?;
        let inner = Arc::clone(&self.inner);
        let written = spawn_blocking(move || backup_running(&inner, writer, transform)).await;
        let info = written.map_err(|_panic| unreliable(CheckError::Panicked))??;
        Ok(BackupInfo { is_current: confirmed.is_some(), ..info })
    }
}

fn stopped() -> Error {
    Error::stopped("use `backup_directory`")
}

fn backup_running<S: StateMachine>(
    node: &Internals<S>,
    writer: impl Write,
    transform: impl Fn(S) -> S,
) -> Result<BackupInfo, Error> {
    let unreadable = |error| match error {
        LiveError::Log(error) => Error::of(error),
        LiveError::Missing(index) => {
            node.history.repair(RottenPart::Entries { first: index, last: index });
            let fix = "try again once a peer has repaired it; `backup_directory` leaves it out";
            Error::new(ErrorKind::Damaged, format!("{error}: {fix}"))
        }
        LiveError::Invalidated => Error::new(ErrorKind::Io, format!("{error}: try again")),
    };
    let take = || {
        let (index, state, level) = node.applier.snapshot();
        (index, (state.map(&transform), level))
    };
    let ((state, level), mut live) =
        LiveReader::pin(&node.store, 0, take, |it| it.0.as_ref().map(S::live).unwrap_or_default())
            .map_err(unreadable)?;
    let state = state.ok_or_else(stopped)?;
    if let Verdict::Failed(error) = check_state(&node.history, node.check.as_deref(), &state, level)
    {
        return Err(unreliable(error));
    }
    write(
        &state,
        live.at(),
        level,
        live.remaining(),
        || live.next(CHUNK_BYTES).map_err(unreadable),
        writer,
    )
}

/// Writes a backup of a stopped node, and leaves its directory unchanged. With
/// [`restore_cluster`](super::restore_cluster), this recovers from a permanently lost quorum. It blocks.
///
/// The whole log is applied, committed or not, because the nodes that knew may be gone. Commands that only other nodes
/// had are lost, even if they were acknowledged. `initial` is the state that you pass to `open`; no peer is there to
/// notice another one. Use a version of the application that could open the node.
///
/// A state on disk is rebuilt in the temporary directory (`TMPDIR`), which needs room for two databases.
///
/// # Errors
/// The node is running, it has no readable state, the state fails the checkpoint check, or `writer` has failed.
pub fn backup_directory<S: StateMachine>(
    directory: impl AsRef<Path>,
    initial: S,
    writer: impl Write,
) -> Result<BackupInfo, Error> {
    backup_stopped(directory.as_ref(), initial, &[], writer, false)
}

/// Like [`backup_directory`], but leaves out the `skipped` commands, as if they had never been proposed. This recovers
/// from a panic in [`apply`](StateMachine::apply), whose command [`Error::command`] names.
///
/// The other commands of a shared entry are kept. Later commands may have another effect than they had.
///
/// # Errors
/// As `backup_directory`. The kind is [`ErrorKind::Invalid`] if an id is not that of a command in the log after the
/// node's checkpoint. If another command panics, the error names it: add it to `skipped`, and call this again.
pub fn backup_directory_without<S: StateMachine>(
    directory: impl AsRef<Path>,
    initial: S,
    skipped: &[CommandId],
    writer: impl Write,
) -> Result<BackupInfo, Error> {
    backup_stopped(directory.as_ref(), initial, skipped, writer, false)
}

/// Like [`backup_directory`], but goes on if `S` drops data when it loads a state. The backup may lack that data, so
/// keep the directory.
///
/// # Errors
/// As `backup_directory`.
pub fn backup_directory_lossy<S: StateMachine>(
    directory: impl AsRef<Path>,
    initial: S,
    writer: impl Write,
) -> Result<BackupInfo, Error> {
    backup_stopped(directory.as_ref(), initial, &[], writer, true)
}

fn backup_stopped<S: StateMachine>(
    directory: &Path,
    initial: S,
    skipped: &[CommandId],
    writer: impl Write,
    accepts_loss: bool,
) -> Result<BackupInfo, Error> {
    let require = |checked| match checked {
        Err(CheckError::Lossy | CheckError::Differs(_)) if accepts_loss => Ok(()),
        Err(CheckError::Lossy) => Err(lossy("backup_directory_lossy")),
        checked => checked.map_err(unreliable),
    };
    let (log, mut end) = open_stopped(directory, initial)?;
    require(end.check_load(&log.store.archive).map(warn_of_encoding))?;
    let committed = peer_watermarks::read_stopped(directory).committed.index.max(end.at.index);
    let damaged_from = apply_rest(&log, &mut end, skipped)?;
    super::sharing_level::check::<S>(directory, end.level()).map_err(Error::of)?;
    require(compare_reloaded(&end.state, end.level(), &Scratch::default(), |_| true))?;
    let (live, mut lost) = (end.state.live(), Vec::new());
    let mut indexes = live.range(0, end.at.index.0);
    let entries = || {
        let batch = log.next_batch(&mut indexes).map_err(Error::of)?;
        lost.extend(batch.iter().filter(|(_, entry)| entry.is_none()).map(|(index, _)| index));
        let placeholder = |index| Entry::new(index, end.at.term.0, EntryKind::NoOp, Bytes::new());
        Ok(batch
            .into_iter()
            .map(|(index, entry)| entry.unwrap_or_else(|| placeholder(index)))
            .collect())
    };
    let info =
        write(&end.state, end.at, end.level(), live.count(0, end.at.index.0), entries, writer)?;
    Ok(BackupInfo { committed: committed.0, damaged_from, lost, ..info })
}

/// Opens the files of a stopped node without changing them, and loads its newest checkpoint.
pub(crate) fn open_stopped<S: StateMachine>(
    directory: &Path,
    initial: S,
) -> Result<(StoppedLog, Start<S>), Error> {
    let levels = Levels { restored: identity::restored_level(directory), supported: u16::MAX };
    let disk = RealIo::read_only(directory)
        .map_err(FileError::io("open", directory))
        .map_err(Error::of)?;
    let log = Overlay::over(Arc::new(disk)).and_then(StoppedLog::open).map_err(Error::of)?;
    let start = log.start(initial, levels).map_err(Error::of)?;
    Ok((log, start))
}

/// Applies the log after the checkpoint, and returns its first damaged index. The commands after that one could do
/// something else than they did, so they are left out.
fn apply_rest<S: StateMachine>(
    log: &StoppedLog,
    end: &mut Start<S>,
    skipped: &[CommandId],
) -> Result<Option<u64>, Error> {
    let rest = log.after(end);
    let refuse = |id: &CommandId| {
        Error::invalid(format!(
            "{id} is not a command in this node's log, which ends at entry {}, after its checkpoint at entry {}: pass \
             the id that the error of the panic names",
            rest.end(),
            rest.start() - 1
        ))
    };
    if let Some(id) = skipped.iter().find(|id| !rest.contains(&id.index)) {
        return Err(refuse(id));
    }
    // After a state transfer, the next start discards a log that does not lead to the checkpoint.
    if log.store.reader.term_of(end.at.index.0).is_some_and(|term| term != end.at.term.0) {
        return Ok(None);
    }
    while let next = end.at.index.0 + 1
        && next <= log.recovery.last.0
    {
        let Ok(entries) = log.read_from(next).map_err(Error::of)? else { return Ok(Some(next)) };
        // Whether an entry is shared depends on the entries before it.
        for part in entries.chunk_by(|_, next| skipped.iter().all(|id| id.index != next.index)) {
            let entry = &part[0];
            let count =
                if entry.kind == EntryKind::Command { end.sharing().count(entry) } else { 0 };
            if let Some(id) =
                skipped.iter().find(|id| id.index == entry.index && id.position >= count)
            {
                return Err(refuse(id));
            }
            end.apply(part, skipped).map_err(Error::of)?;
        }
        if S::IS_ON_DISK {
            let flushed = end.state.flush(end.at.index.0);
            flushed.map_err(|error| Error::of(end.directory.error(error)))?;
        }
    }
    Ok(log.damaged_tail())
}

fn write(
    state: &impl StateMachine,
    at: EntryId,
    level: u16,
    entries: u64,
    next_entries: impl FnMut() -> Result<Vec<Entry>, Error>,
    mut writer: impl Write,
) -> Result<BackupInfo, Error> {
    let (index, term, mut bytes) = (at.index.0, at.term.0, 0);
    if index == 0 {
        return Err(Error::invalid(
            "this node has applied no entry, so there is nothing to back up",
        ));
    }
    let head = Head {
        index,
        term,
        time_us: state.times().log_time_us,
        entries,
        cluster_name: String::new(),
    };
    let failed = |error| Error::of(FileError::io("write", "the backup")(error));
    let encode = |out: StateSink<'_, Error>| {
        with_chunks(state, |mut chunks| chunks.try_for_each(|chunk| out(&chunk)))
            .map_err(unreliable)?
    };
    Writer::file(&head, None, Some(level), encode, next_entries, |chunk| {
        bytes += chunk.len() as u64;
        writer.write_all(&chunk).map_err(failed)
    })?;
    writer.flush().map_err(failed)?;
    Ok(BackupInfo { index, term, level, bytes, committed: index, ..BackupInfo::default() })
}

/// The error for a lossy load, which names the function that accepts one.
pub(super) fn lossy(function: &str) -> Error {
    let text = format!("{}. To go on without that data, call `{function}`", CheckError::Lossy);
    Error::new(ErrorKind::StateMachine, text)
}

fn warn_of_encoding(encoding: Encoding) {
    if encoding == Encoding::Differs {
        tracing::warn!("the loaded state does not encode to the stored bytes: keep the directory");
    }
}

#[expect(clippy::needless_pass_by_value, reason = "it is passed to `map_err`")]
fn unreliable(error: CheckError) -> Error {
    Error::new(
        if error.is_of_host() { ErrorKind::Io } else { ErrorKind::StateMachine },
        chain(&error),
    )
}
