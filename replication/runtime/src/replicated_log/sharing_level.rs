//! The file `SHARING_LEVEL`: the feature level from which a node's program shares entries. Without it, there is none.
//!
//! The log cannot tell, because an old command may look like a shared entry. A version that moved this level would read
//! the same entries differently, and silently lose commands. So the level is fixed once the node's data has reached it.

use std::{fs, io, path::Path};

use crate::{
    StateMachine,
    durable_fs::{self, Access},
    file_error::FileError,
};

const FILE: &str = "SHARING_LEVEL";

/// The first level at which this version shares entries.
fn first<S: StateMachine>(level_max: u16) -> Option<u16> {
    (1..=level_max).find(|level| S::shares_entries(*level))
}

/// Returns `None` if the file is damaged. The program is then trusted, as it is on a new node.
fn read(path: &Path) -> Result<Option<Recorded>, FileError> {
    match fs::read(path) {
        Ok(bytes) => {
            Ok(String::from_utf8_lossy(&bytes).trim().parse().ok().map(Some).map(Recorded))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Some(Recorded(None))),
        Err(error) => Err(FileError::io("read", path)(error)),
    }
}

#[derive(PartialEq)]
struct Recorded(Option<u16>);

/// Refuses a version that would read the entries up to `data_level` differently than the one that wrote them.
pub(super) fn check<S: StateMachine>(directory: &Path, data_level: u16) -> Result<(), FileError> {
    let path = directory.join(FILE);
    let Some(Recorded(recorded)) = read(&path)? else { return Ok(()) };
    let problem = match (recorded.filter(|it| *it <= data_level), first::<S>(data_level)) {
        (before, now) if before == now => return Ok(()),
        (Some(level), _) => format!(
            "the cluster shares entries from feature level {level} on, and this version would misread them: \
             `shares_entries` must return `level >= {level}`"
        ),
        (None, _) => format!(
            "the cluster has reached feature level {data_level} without shared entries, which other nodes may not \
             understand: return true from `shares_entries` only above that level, and raise `Options::level`. If it \
             does share entries and this file was lost, copy it from another node"
        ),
    };
    Err(FileError::Other { path, problem })
}

/// Records the level of a version that supports the levels up to `level_max`.
pub(super) fn record<S: StateMachine>(directory: &Path, level_max: u16) -> Result<(), FileError> {
    let (path, level) = (directory.join(FILE), first::<S>(level_max));
    match level {
        _ if read(&path)? == Some(Recorded(level)) => Ok(()),
        Some(level) => {
            durable_fs::replace_file(&path, format!("{level}\n").as_bytes(), Access::Private)
        }
        None => durable_fs::remove_file(&path),
    }
}
