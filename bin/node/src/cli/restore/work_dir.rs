//! `DIR/restoring`: holds the pieces while a restore runs, and marks `DIR` as unfinished.
//!
//! A restore that fails removes what it has created. One that is killed cannot, so the next one continues there.

use std::{
    fs::{self, File},
    path::{Path, PathBuf},
};

use engine::durable_fs;

use crate::{NodeError, cli::init};

const NAME: &str = "restoring";
/// The names that a restore creates in `DIR`, besides the nodes' directories.
const OUTPUTS: [&str; 3] = ["ca", "chatctl.toml", "compose.yaml"];

/// The locked output directory of a restore.
pub(super) struct WorkDir {
    dir: PathBuf,
    has_created_dir: bool,
    is_finished: bool,
    _lock: File,
}

impl WorkDir {
    /// Takes a directory that is missing, empty, or left by a killed restore.
    pub(super) fn open(dir: &Path) -> Result<Self, NodeError> {
        let has_created_dir = !dir.exists();
        let is_resumed = dir.join(NAME).is_dir() && entries(dir)?.iter().all(|it| is_output(it));
        if !is_resumed {
            init::ensure_empty_dir(dir)?;
            durable_fs::create_dir(&dir.join(NAME))?;
        }
        let lock = File::open(dir).map_err(NodeError::io("open", dir))?;
        // Some network file systems cannot lock a directory.
        if matches!(lock.try_lock(), Err(fs::TryLockError::WouldBlock)) {
            return Err(NodeError::InUse { path: dir.to_path_buf() });
        }
        let work =
            Self { dir: dir.to_path_buf(), has_created_dir, is_finished: false, _lock: lock };
        work.remove_outputs()?;
        Ok(work)
    }

    pub(super) fn path(&self) -> PathBuf {
        self.dir.join(NAME)
    }

    /// Marks the restore as complete.
    pub(super) fn finish(mut self) -> Result<(), NodeError> {
        remove(&self.path())?;
        let synced = File::open(&self.dir).and_then(|dir| dir.sync_all());
        self.is_finished = synced.is_ok();
        synced.map_err(NodeError::io("fsync", &self.dir))
    }

    fn remove_outputs(&self) -> Result<(), NodeError> {
        let paths = entries(&self.dir)?;
        paths.iter().filter(|it| is_output(it) && !it.ends_with(NAME)).try_for_each(|it| remove(it))
    }
}

impl Drop for WorkDir {
    fn drop(&mut self) {
        // The error that has ended the restore is more useful than one of these.
        if !self.is_finished
            && self.remove_outputs().and_then(|()| remove(&self.path())).is_ok()
            && self.has_created_dir
        {
            drop(fs::remove_dir(&self.dir));
        }
    }
}

/// Whether a restore has created this. A node that has been started has data of its own.
fn is_output(path: &Path) -> bool {
    let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
    let is_node = name.strip_prefix("node-").is_some_and(|id| id.parse::<u64>().is_ok());
    name == NAME || OUTPUTS.contains(&name) || (is_node && !path.join("data/LOCK").exists())
}

fn entries(dir: &Path) -> Result<Vec<PathBuf>, NodeError> {
    let paths = fs::read_dir(dir).and_then(|all| all.map(|entry| Ok(entry?.path())).collect());
    paths.map_err(NodeError::io("read", dir))
}

fn remove(path: &Path) -> Result<(), NodeError> {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    removed.map_err(NodeError::io("remove", path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leftovers_of_a_killed_restore_are_removed() {
        for (file, is_leftover) in [
            ("node-1/data/genesis", true),
            ("node-1/data/LOCK", false),
            ("node-1/../friday.backup", false),
        ] {
            let dir = tempfile::tempdir().unwrap();
            fs::create_dir_all(dir.path().join("node-1/data")).unwrap();
            fs::write(dir.path().join(file), "").unwrap();
            assert!(WorkDir::open(dir.path()).is_err(), "a finished restore stays");
            fs::create_dir(dir.path().join(NAME)).unwrap();
            let work = WorkDir::open(dir.path());
            assert_eq!((work.is_ok(), dir.path().join(file).exists()), (is_leftover, !is_leftover));
            assert!(WorkDir::open(dir.path()).is_err(), "two restores never share a directory");
            assert!(dir.path().join(NAME).exists());
        }
    }
}
