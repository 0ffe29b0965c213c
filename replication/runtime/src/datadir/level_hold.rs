//! The file `HOLD_LEVEL` in the data directory: whether the operator keeps the feature level from rising.
//!
//! A hold cannot be a log entry or a configuration key, which the previous release would refuse. The file has one
//! line, `held GENERATION` or `released GENERATION LEVEL`. Anything else, such as an empty file, is a hold.
//!
//! A cluster that is made from a backup starts at level 1. The file `RESTORED_LEVEL` has the level of that backup, to
//! which the cluster rises even while it is held.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
};

use serde::{Deserialize, Serialize};

use crate::{
    durable_fs::{self, Access},
    file_error::FileError,
};

/// The name of the file in the data directory.
pub const FILE: &str = "HOLD_LEVEL";
const RESTORED_FILE: &str = "RESTORED_LEVEL";

/// Whether the node with this data directory holds the level.
#[must_use]
pub fn is_held(data_dir: &Path) -> bool {
    HoldFile::open(data_dir).stored().is_held
}

/// Holds the level in the data directory of a new cluster.
///
/// # Errors
/// The file cannot be written.
pub fn hold(data_dir: &Path) -> Result<(), FileError> {
    durable_fs::replace_file(&data_dir.join(FILE), Hold::BY_HAND.line().as_bytes(), Access::Private)
}

/// Records the level of the backup that a cluster starts from.
///
/// # Errors
/// The file cannot be written.
pub fn record_restored_level(data_dir: &Path, level: u16) -> Result<(), FileError> {
    durable_fs::replace_file(
        &data_dir.join(RESTORED_FILE),
        format!("{level}\n").as_bytes(),
        Access::Private,
    )
}

/// An operator's decision. The greatest one counts, so a hold wins over a release of the same generation.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct Hold {
    pub generation: u64,
    pub is_held: bool,
    /// The level that the operator has released the cluster to, or 0.
    pub released_to: u16,
}

impl Hold {
    const BY_HAND: Self = Self { generation: 0, is_held: true, released_to: 0 };

    fn parse(text: &str) -> Option<Self> {
        let (generation, is_held, level) = match *text.split_whitespace().collect::<Vec<_>>() {
            ["held", generation] => (generation, true, "0"),
            ["released", generation, level] => (generation, false, level),
            _ => return None,
        };
        Some(Self {
            generation: generation.parse().ok()?,
            is_held,
            released_to: level.parse().ok()?,
        })
    }

    fn line(self) -> String {
        let Self { generation, is_held, released_to } = self;
        if is_held {
            format!("held {generation}\n")
        } else {
            format!("released {generation} {released_to}\n")
        }
    }
}

#[derive(Debug, Default)]
pub struct HoldFile {
    /// Locked while the file is written, so that readers never wait for the disk. `None` in tests without one.
    path: Mutex<Option<PathBuf>>,
    stored: Mutex<Hold>,
    /// The level of the backup that the cluster was made from, or 0.
    pub floor: u16,
}

impl HoldFile {
    pub fn open(data_dir: &Path) -> Self {
        let path = data_dir.join(FILE);
        let stored = match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Hold::default(),
            text => text.ok().and_then(|text| Hold::parse(&text)).unwrap_or(Hold::BY_HAND),
        };
        let restored = fs::read_to_string(data_dir.join(RESTORED_FILE)).ok();
        let floor = restored.and_then(|text| text.trim().parse().ok()).unwrap_or(0);
        Self { path: Mutex::new(Some(path)), stored: Mutex::new(stored), floor }
    }

    pub fn stored(&self) -> Hold {
        *self.stored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes and fsyncs `hold`, unless a greater one is stored.
    pub fn store(&self, hold: Hold) -> Result<(), FileError> {
        let path = self.path.lock().unwrap_or_else(PoisonError::into_inner);
        if hold > self.stored() {
            if let Some(path) = &*path {
                durable_fs::replace_file(path, hold.line().as_bytes(), Access::Private)?;
            }
            *self.stored.lock().unwrap_or_else(PoisonError::into_inner) = hold;
            tracing::info!(
                held = hold.is_held,
                hold.generation,
                "the hold of the feature level changed"
            );
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_file_holds_until_a_newer_release_is_stored() {
        let dir = tempfile::tempdir().unwrap();
        let file = || HoldFile::open(dir.path());
        assert!(!file().stored().is_held);
        for text in [&b""[..], b"\xff\xfey\0", b"released\r\n"] {
            fs::write(dir.path().join(FILE), text).unwrap();
            assert_eq!(file().stored(), Hold::BY_HAND);
        }
        let released = Hold { generation: 1, is_held: false, released_to: 14 };
        let held = Hold { generation: 1, ..Hold::BY_HAND };
        for (new, expected) in
            [(released, released), (Hold::BY_HAND, released), (held, held), (released, held)]
        {
            file().store(new).unwrap();
            assert_eq!(file().stored(), expected);
        }
    }
}
