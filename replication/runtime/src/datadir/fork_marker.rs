//! The file `FORKED` in the data directory: this node stopped because its history has forked from the one that the
//! cluster serves, or would fork, because its disk is an older copy of a sole voter's.
//!
//! Invariant: while the file exists the node does not start, even without peers, and nothing in the directory
//! changes. A sole voter would otherwise serve its own history again.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use election::{EntryId, Index, NodeId};
use replication::{Fork, Halt};
use serde::{Deserialize, Serialize};

use crate::{
    durable_fs::{self, Access},
    file_error::{FileError, chain},
};

const FILE: &str = "FORKED";

/// The contents of the file, as TOML. Frozen: later versions may only add keys.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct ForkMarker {
    /// The node that served the other history.
    pub peer: u64,
    /// An index at which the histories differ.
    pub differs_at: u64,
    /// The histories are equal up to this index; 0 if that is not known.
    pub common: u64,
    /// The disk lacks the entry `differs_at`, which the peer saw on it. Releases up to 0.7.0 report that as a fork.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rolled_back: bool,
}

impl ForkMarker {
    /// Returns the marker for a halt, if it needs one.
    #[must_use]
    pub fn of(halt: &Halt) -> Option<Self> {
        if let Halt::RolledBack { by, held } = halt {
            return Some(Self {
                peer: by.0,
                differs_at: held.index.0,
                common: 0,
                rolled_back: true,
            });
        }
        let (peer, Fork { differs_at, common }) = halt.fork()?;
        Some(Self { peer: peer.0, differs_at: differs_at.0, common: common.0, rolled_back: false })
    }

    /// The reason for which the node stopped.
    pub fn halt(self) -> Halt {
        let (by, index) = (NodeId(self.peer), Index(self.differs_at));
        if self.rolled_back {
            return Halt::RolledBack { by, held: EntryId { index, ..EntryId::default() } };
        }
        Halt::Forked { by, fork: Fork { differs_at: index, common: Index(self.common) } }
    }
}

/// Returns the path of the fork marker in a data directory.
pub fn path(data_dir: &Path) -> PathBuf {
    data_dir.join(FILE)
}

/// Writes the marker if the node halted because of a fork or a rollback. A failure is only logged, so that the process still exits
/// with the fork error. `advice` becomes a comment in the file.
pub fn write_if_forked(data_dir: &Path, halt: &Halt, advice: &str) {
    let path = path(data_dir);
    let Some(marker) = ForkMarker::of(halt).filter(|_| !path.exists()) else { return };
    let reason = if marker.rolled_back {
        "This directory is an older copy, and would fork the history.".to_owned()
    } else {
        format!("This node's history has forked from the cluster's. {advice}")
    };
    let text = format!("# {reason}\n{}", toml::to_string(&marker).unwrap_or_default());
    if let Err(error) = durable_fs::replace_file(&path, text.as_bytes(), Access::Private) {
        tracing::error!(
            error = chain(&error),
            "cannot write the fork marker: do not start this node again"
        );
    }
}

/// Reads the marker. A damaged one still marks the directory, without the details.
pub fn read(data_dir: &Path) -> Result<Option<ForkMarker>, FileError> {
    let path = path(data_dir);
    match fs::read(&path) {
        Ok(bytes) => Ok(Some(toml::from_slice(&bytes).unwrap_or_default())),
        Err(error)
            if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) =>
        {
            Ok(None)
        }
        Err(error) => Err(FileError::io("read", &path)(error)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rollback_is_stored_as_one() {
        let dir = tempfile::tempdir().unwrap();
        let held = EntryId { index: Index(9), ..EntryId::default() };
        let halt = Halt::RolledBack { by: NodeId(2), held };
        write_if_forked(dir.path(), &halt, "");
        assert_eq!(read(dir.path()).unwrap().map(ForkMarker::halt), Some(halt));
    }

    #[test]
    fn only_a_fork_writes_the_marker_and_damage_does_not_remove_it() {
        let dir = tempfile::tempdir().unwrap();
        write_if_forked(dir.path(), &Halt::Removed, "");
        assert_eq!(read(dir.path()).unwrap(), None);
        let marker = ForkMarker { peer: 2, differs_at: 41, common: 40, rolled_back: false };
        write_if_forked(dir.path(), &marker.halt(), "");
        write_if_forked(dir.path(), &Halt::Diverged { by: NodeId(3), at: Index(9) }, "");
        assert_eq!(read(dir.path()).unwrap(), Some(marker), "the first marker stays");
        fs::write(path(dir.path()), b"\xff\0").unwrap();
        assert_eq!(read(dir.path()).unwrap(), Some(ForkMarker::default()));
    }
}
