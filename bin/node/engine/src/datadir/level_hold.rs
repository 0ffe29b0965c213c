//! The file `HOLD_LEVEL` in the data directory: whether the operator keeps the feature level from rising.
//!
//! A hold cannot be a log entry or a key of `node.toml`, which the previous release would refuse. The file has one
//! line, `held GENERATION` or `released GENERATION LEVEL`. Anything else, such as an empty file, is a hold.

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

const FILE: &str = "HOLD_LEVEL";

/// An operator's decision. The greatest one counts, so a hold wins over a release of the same generation.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub(crate) struct Hold {
    pub(crate) generation: u64,
    pub(crate) is_held: bool,
    /// The level that the operator has released the cluster to, or 0.
    pub(crate) released_to: u16,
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
pub(crate) struct HoldFile {
    /// Locked while the file is written, so that readers never wait for the disk. `None` in tests without one.
    path: Mutex<Option<PathBuf>>,
    stored: Mutex<Hold>,
}

impl HoldFile {
    pub(crate) fn open(data_dir: &Path) -> Self {
        let path = data_dir.join(FILE);
        let stored = match fs::read_to_string(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Hold::default(),
            text => text.ok().and_then(|text| Hold::parse(&text)).unwrap_or(Hold::BY_HAND),
        };
        Self { path: Mutex::new(Some(path)), stored: Mutex::new(stored) }
    }

    pub(crate) fn stored(&self) -> Hold {
        *self.stored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Writes and fsyncs `hold`, unless a greater one is stored.
    pub(crate) fn store(&self, hold: Hold) -> Result<(), FileError> {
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
