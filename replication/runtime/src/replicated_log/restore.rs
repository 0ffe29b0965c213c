//! Creates a new cluster from a backup, which each founder imports at its first start.

use std::{
    fs,
    path::{Path, PathBuf},
};

use wal::Archive;

use super::{
    Error,
    identity::{self, Identity, Origin},
};
use crate::{
    Chunks, StateMachine,
    backup::{
        self, Seed, Source, StateSink,
        parts::{self, PartsWriter},
    },
    boot::Disk,
    error::StartError,
    file_error::FileError,
};

/// Like [`create_cluster`](super::create_cluster), but the new cluster begins with the state and the live commands in
/// the file `backup`. It can have other nodes than the old one. This verifies the whole file, and blocks.
///
/// Indexes and the feature level continue from the backup, and the [settings](crate::Setting) are the defaults. The id
/// and the authority are new, so no node of the old cluster can disturb it. Stop those nodes first: if they regain a
/// quorum, both clusters accept commands.
///
/// # Errors
/// The backup is damaged or incomplete, `S` cannot load it, or as `create_cluster`. Nothing is left behind.
pub fn restore_cluster<S: StateMachine>(
    backup: impl AsRef<Path>,
    directory: impl AsRef<Path>,
    nodes: &[(u64, &str)],
) -> Result<Vec<PathBuf>, Error> {
    let directory = directory.as_ref();
    identity::check_founders(nodes)?;
    identity::create_directory(directory)?;
    let restore = || {
        let origin = copy::<S>(backup.as_ref(), directory).map_err(Error::of)?;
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

/// Copies the backup into pieces. The state keeps its bytes, so that every version which could read them still can.
fn copy<S: StateMachine>(backup: &Path, directory: &Path) -> Result<Origin, FileError> {
    let wrong =
        |problem: &str| FileError::Other { path: backup.to_owned(), problem: problem.to_owned() };
    if !fs::metadata(backup).map_err(FileError::io("open", backup))?.is_file() {
        return Err(wrong("not a regular file: save the backup to one first"));
    }
    let (mut source, mut again) = (Source::open(backup)?, Source::open(backup)?);
    let level =
        source.reader.level().ok_or_else(|| wrong("this is a backup of the Holdfast server"))?;
    let (seed, mut writer) = (read_seed::<S>(&mut source, level)?, PartsWriter::new(directory)?);
    source.read_entries(&seed.live, |entry| writer.add(entry))?;
    let point = writer.finish(source.head(), None, |out: StateSink<'_, FileError>| {
        while let Some(chunk) = again.state()? {
            out(&chunk)?;
        }
        Ok(())
    })?;
    Ok(Origin { digest: hex::encode(Source::open(&point)?.finish()?), level })
}

fn read_seed<S: StateMachine>(source: &mut Source, level: u16) -> Result<Seed, FileError> {
    let (state, id) = source.read_state(|chunks| Chunks::load::<S>(chunks, level))?;
    let state = state.map_err(|error| FileError::Other {
        path: source.path.clone(),
        problem: format!("its state does not load ({error}): use the application that wrote it, at feature level {level} or above"),
    })?;
    Ok(Seed { id, live: state.live(), level })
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
        let seed = read_seed::<S>(&mut source, origin.level)?;
        source.check_listing(&seed.live)?;
        Ok((hex::encode(source.finish()?) == origin.digest).then_some(seed))
    })
}
