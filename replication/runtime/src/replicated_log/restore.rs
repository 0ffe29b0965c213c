//! Creates a new cluster from a backup, which each founder imports at its first start.

use std::{
    fs,
    path::{Path, PathBuf},
};

use replication::CheckpointHeader;
use wal::Archive;

use super::{
    Error,
    backup::lossy,
    identity::{self, Identity, Origin},
};
use crate::{
    CheckpointError, Chunks, IndexSet, StateMachine,
    backup::{
        self, Head, Seed, Source, StateSink,
        parts::{self, PartsWriter},
        with_chunks,
    },
    boot::Disk,
    check::{catch_panic, compare_encoding},
    database::Scratch,
    error::{StartError, StateError},
    file_error::{FileError, chain},
};

/// Like [`create_cluster`](super::create_cluster), but the new cluster begins with the state and the live commands in
/// the file `backup`. It can have other nodes than the old one. This verifies the whole file, and blocks.
///
/// Indexes and the feature level continue from the backup, and the [settings](crate::Setting) are the defaults. The id
/// and the authority are new, so no node of the old cluster can disturb it. Stop those nodes first: if they regain a
/// quorum, both clusters accept commands.
///
/// # Errors
/// The backup is damaged or incomplete, `S` cannot load all of it, or as `create_cluster`. Nothing is left behind.
pub fn restore_cluster<S: StateMachine>(
    backup: impl AsRef<Path>,
    directory: impl AsRef<Path>,
    nodes: &[(u64, &str)],
) -> Result<Vec<PathBuf>, Error> {
    create_from::<S>(backup.as_ref(), directory.as_ref(), nodes, false)
}

/// Like [`restore_cluster`], but goes on if the loaded state does not encode to the backup's bytes, although they are
/// [canonical](StateMachine::is_canonical). The new cluster permanently lacks what `S` has dropped, so keep the backup.
///
/// # Errors
/// As `restore_cluster`.
pub fn restore_cluster_lossy<S: StateMachine>(
    backup: impl AsRef<Path>,
    directory: impl AsRef<Path>,
    nodes: &[(u64, &str)],
) -> Result<Vec<PathBuf>, Error> {
    create_from::<S>(backup.as_ref(), directory.as_ref(), nodes, true)
}

fn create_from<S: StateMachine>(
    backup: &Path,
    directory: &Path,
    nodes: &[(u64, &str)],
    accepts_loss: bool,
) -> Result<Vec<PathBuf>, Error> {
    identity::check_founders(nodes)?;
    identity::create_directory(directory)?;
    let restore = || {
        let origin = copy::<S>(backup, directory, accepts_loss).map_err(Error::of)?;
        let origin = origin.ok_or_else(|| lossy("restore_cluster_lossy"))?;
        let founders = identity::write_cluster(directory, nodes, Some(origin))?;
        founders
            .iter()
            .try_for_each(|founder| parts::link(directory, founder))
            .map_err(Error::of)?;
        parts::remove(directory).map_err(Error::of).map(|()| founders)
    };
    // This call has created the directory, and a partial cluster would block the next attempt.
    restore().inspect_err(|_error| drop(fs::remove_dir_all(directory)))
}

/// Copies the backup into pieces. Unless its load is lossy, the state keeps its bytes, so that every version which could
/// read them still can. Returns `None` for a loss that is not accepted.
fn copy<S: StateMachine>(
    backup: &Path,
    directory: &Path,
    accepts_loss: bool,
) -> Result<Option<Origin>, FileError> {
    let wrong =
        |problem: &str| FileError::Other { path: backup.to_owned(), problem: problem.to_owned() };
    if !fs::metadata(backup).map_err(FileError::io("open", backup))?.is_file() {
        return Err(wrong("not a regular file: save the backup to one first"));
    }
    let (mut source, mut again) = (Source::open(backup)?, Source::open(backup)?);
    let level =
        source.reader.level().ok_or_else(|| wrong("this is a backup of the Holdfast server"))?;
    let database =
        Scratch::within(directory).create::<S>().map_err(|error| wrong(&chain(&error)))?;
    let (state, seed) = read_seed::<S>(&mut source, level, &database.path)?;
    source.is_lossy =
        compare_encoding(&CheckpointHeader::default(), &state, level, seed.id).is_err();
    if source.is_lossy && !accepts_loss {
        return Ok(None);
    }
    let mut writer = PartsWriter::new(directory)?;
    source.read_entries(&seed.live, |entry| writer.add(entry))?;
    let head = Head { entries: seed.live.count(0, seed.id.index), ..source.head().clone() };
    let point = writer.finish(&head, None, |out: StateSink<'_, FileError>| {
        if source.is_lossy {
            let written = with_chunks(&state, |mut chunks| chunks.try_for_each(|it| out(&it)));
            return written.map_err(|error| wrong(&error.to_string()))?;
        }
        while let Some(chunk) = again.state()? {
            out(&chunk)?;
        }
        Ok(())
    })?;
    Ok(Some(Origin { digest: hex::encode(Source::open(&point)?.finish()?), level }))
}

fn read_seed<S: StateMachine>(
    source: &mut Source,
    level: u16,
    directory: &Path,
) -> Result<(S, Seed), FileError> {
    let index = source.head().index;
    let (state, id) =
        source.read_state(|chunks| Chunks::load::<S>(chunks, level, directory, index))?;
    if let Err(CheckpointError::Database(error)) = state {
        return Err(FileError::io("write a database in", directory)(error));
    }
    let state = state.map_err(|error| FileError::Other {
        path: source.path.clone(),
        problem: format!("its state does not load ({error}): use the application that wrote it, at feature level {level} or above"),
    })?;
    let live = state.live();
    Ok((state, Seed { id, live, level }))
}

/// Imports the backup in the directory of a restored founder, unless that is done.
pub(super) fn import<S: StateMachine>(
    directory: &Path,
    identity: &Identity,
    disk: &Disk,
    archive: &Archive,
) -> Result<(), StartError> {
    let Some(origin) = identity.cluster.backup.as_ref().filter(|_| !identity.joined) else {
        return Ok(());
    };
    backup::import(directory, disk, archive, "restore_cluster", |path| {
        let mut source = Source::open(path)?;
        let (index, level) = (source.head().index, origin.level);
        let seed = if S::IS_ON_DISK {
            Seed { id: source.read_state(|_| ())?.1, live: IndexSet::default(), level }
        } else {
            let read = catch_panic(|| read_seed::<S>(&mut source, level, Path::new("")));
            read.or(Err(StateError::LoaderPanicked { index }))??.1
        };
        source.check_listing(&seed.live)?;
        Ok((hex::encode(source.finish()?) == origin.digest).then_some(seed))
    })
}
