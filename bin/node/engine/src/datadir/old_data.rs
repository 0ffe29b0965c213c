//! The directories `data.old-N`, which `join` and `retire` leave beside the data directory. Deleted messages stay in
//! them, so the node deletes those that `join` has marked with the file `READMITTED`.
//!
//! Invariants:
//! - only a node of the cluster that the marker names deletes the directory, which may otherwise be a cluster's last copy;
//! - a forked history stays until it is salvaged;
//! - the marker goes last, so the next start finishes an interrupted deletion.

use std::{
    fs,
    path::{Path, PathBuf},
};

use replicated_log::datadir::fork_marker;
use serde::{Deserialize, Serialize};

use crate::{
    durable_fs::{self, Access},
    file_error::FileError,
};

const MARKER: &str = "READMITTED";
/// The line that `salvage` appends to the fork marker.
pub const SALVAGED: &str = "salvaged = true";

/// The contents of the marker, as TOML.
#[derive(Debug, Deserialize, Serialize)]
struct Marker {
    cluster: String,
    /// The cluster's time when the directory was first found to be no longer needed.
    unneeded_since_us: Option<u64>,
}

/// One of these directories.
#[derive(Debug)]
pub(crate) struct OldData {
    pub(crate) dir: PathBuf,
    /// `None` unless this node may delete it.
    marker: Option<Marker>,
}

/// The state of a directory after [`OldData::check`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Fate {
    Gone,
    /// The node will delete it.
    Pending,
    /// The node will delete it once its forked history is salvaged.
    Unsalvaged,
    /// Only the operator can delete it.
    Kept,
}

/// The path of the marker in a directory.
#[must_use]
pub fn marker_path(dir: &Path) -> PathBuf {
    dir.join(MARKER)
}

/// The text of a new marker.
#[must_use]
pub fn marker_text(cluster: u128) -> String {
    Marker { cluster: format!("{cluster:032x}"), unneeded_since_us: None }.encode()
}

/// Whether a data directory has a forked history whose messages were not exported.
#[must_use]
pub fn is_unsalvaged(dir: &Path) -> bool {
    let is_forked = fork_marker::read(dir).map_or(true, |it| it.is_some_and(|it| !it.rolled_back));
    let text = fs::read(fork_marker::path(dir)).unwrap_or_default();
    is_forked && !String::from_utf8_lossy(&text).lines().any(|line| line == SALVAGED)
}

impl Marker {
    fn encode(&self) -> String {
        // A string and a time always encode.
        toml::to_string(self).unwrap_or_default()
    }
}

impl OldData {
    /// Lists the directories beside this data directory.
    pub(crate) fn find(data_dir: &Path, cluster: u128) -> Vec<Self> {
        let real = data_dir.canonicalize().unwrap_or_default();
        let prefix = format!("{}.old-", real.file_name().unwrap_or_default().display());
        let is_old = |entry: &fs::DirEntry| {
            let name = entry.file_name();
            let number = name.to_str().and_then(|name| name.strip_prefix(&prefix));
            number.is_some_and(|it| it.parse::<u64>().is_ok())
                && entry.file_type().is_ok_and(|it| it.is_dir())
        };
        let entries = real.parent().and_then(|parent| fs::read_dir(parent).ok());
        let mut dirs = Vec::from_iter(
            entries.into_iter().flatten().flatten().filter(is_old).map(|it| it.path()),
        );
        dirs.sort();
        let read = |dir: PathBuf| {
            let bytes = fs::read(marker_path(&dir)).unwrap_or_default();
            let marker = toml::from_slice::<Marker>(&bytes).ok();
            Self { dir, marker: marker.filter(|it| it.cluster == format!("{cluster:032x}")) }
        };
        dirs.into_iter().map(read).collect()
    }

    /// Deletes the directory if that is due. `now_us` is `None` unless the node votes.
    ///
    /// # Errors
    /// It cannot be deleted, and is left to the operator until the next start.
    pub(crate) fn check(&mut self, now_us: Option<u64>, within_us: u64) -> Result<Fate, FileError> {
        if !self.dir.exists() {
            return Ok(Fate::Gone);
        }
        // An operator who wants to keep the directory deletes the marker.
        let path = marker_path(&self.dir);
        let Some(marker) = self.marker.as_mut().filter(|_| path.exists()) else {
            return Ok(Fate::Kept);
        };
        if is_unsalvaged(&self.dir) {
            return Ok(Fate::Unsalvaged);
        }
        let Some(now_us) = now_us else { return Ok(Fate::Pending) };
        let Some(since_us) = marker.unneeded_since_us else {
            marker.unneeded_since_us = Some(now_us);
            // On a full disk, the time is only in memory.
            drop(durable_fs::replace_file(&path, marker.encode().as_bytes(), Access::Private));
            return Ok(Fate::Pending);
        };
        if now_us.saturating_sub(since_us) < within_us {
            return Ok(Fate::Pending);
        }
        self.marker = None;
        self.delete().map_err(FileError::io("delete", &self.dir))?;
        Ok(Fate::Gone)
    }

    fn delete(&self) -> std::io::Result<()> {
        for entry in fs::read_dir(&self.dir)? {
            let entry = entry?;
            if entry.file_type()?.is_dir() {
                fs::remove_dir_all(entry.path())?;
            } else if entry.file_name() != MARKER {
                fs::remove_file(entry.path())?;
            }
        }
        fs::remove_dir_all(&self.dir)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OURS: u128 = 7;

    fn create(parent: &Path, name: &str, marked_by: Option<u128>) -> PathBuf {
        let dir = parent.join(name);
        fs::create_dir_all(dir.join("search")).unwrap();
        fs::write(dir.join("search/segment"), "secret").unwrap();
        if let Some(cluster) = marked_by {
            fs::write(marker_path(&dir), marker_text(cluster)).unwrap();
        }
        dir
    }

    /// Checks all directories as a node does that has just started.
    fn check(data: &Path, now_us: Option<u64>) -> Vec<Fate> {
        OldData::find(data, OURS).iter_mut().map(|it| it.check(now_us, 100).unwrap()).collect()
    }

    #[test]
    fn only_a_marked_directory_is_deleted_one_deadline_after_the_node_votes() {
        let parent = tempfile::tempdir().unwrap();
        let create = |name, cluster| create(parent.path(), name, cluster);
        let (data, marked) = (create("data", Some(OURS)), create("data.old-1", Some(OURS)));
        let kept = [
            create("data.old-2", None),
            create("data.old-3", Some(8)),
            create("data.old-copy", Some(OURS)),
            create("other.old-1", Some(OURS)),
        ];
        std::os::unix::fs::symlink(&data, parent.path().join("data.old-4")).unwrap();
        for now_us in [None, Some(1_000), Some(0), Some(1_099), None] {
            assert_eq!(check(&data, now_us), [Fate::Pending, Fate::Kept, Fate::Kept]);
        }
        assert_eq!(check(&data, Some(1_100)), [Fate::Gone, Fate::Kept, Fate::Kept]);
        assert!(!marked.exists());
        assert!(kept.iter().chain([&data]).all(|dir| dir.join("search/segment").exists()));
    }

    #[test]
    fn the_deadline_of_a_fork_begins_when_it_is_salvaged() {
        let parent = tempfile::tempdir().unwrap();
        let data = create(parent.path(), "data", None);
        let fork = fork_marker::path(&create(parent.path(), "data.old-1", Some(OURS)));
        let text = "peer = 2\ndiffers_at = 9\ncommon = 8\n";
        for text in [text, "damaged"] {
            fs::write(&fork, text).unwrap();
            assert_eq!(check(&data, Some(0)), [Fate::Unsalvaged]);
        }
        for line in ["rolled_back = true", SALVAGED] {
            fs::write(&fork, format!("{text}{line}\n")).unwrap();
            assert_eq!(check(&data, Some(1_000)), [Fate::Pending]);
        }
        assert_eq!(check(&data, Some(1_100)), [Fate::Gone]);
    }

    #[test]
    fn an_operator_can_keep_a_directory_while_the_node_runs() {
        let parent = tempfile::tempdir().unwrap();
        let dir = create(parent.path(), "data.old-1", Some(OURS));
        let mut old = OldData::find(&create(parent.path(), "data", None), OURS).remove(0);
        assert_eq!(old.check(Some(0), 100).unwrap(), Fate::Pending);
        fs::remove_file(marker_path(&dir)).unwrap();
        assert_eq!(old.check(Some(100), 100).unwrap(), Fate::Kept);
    }
}
