//! The file `MOVE` in the data directory: the operator has given this node a new address, which the cluster has yet to
//! store. An address that is only in `node.toml` could be a typo, or come from a cloned host.

use std::{
    io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use crate::{durable_fs, file_error::FileError};

/// The contents of the file, as TOML.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct PendingMove {
    /// The former peer addresses, one of which the cluster has stored. Empty if `node.toml` was edited by hand.
    pub from: Vec<String>,
    /// The new peer address.
    pub peer: String,
    /// The new client URL.
    pub client: String,
}

impl PendingMove {
    /// The path of the file.
    #[must_use]
    pub fn path(data_dir: &Path) -> PathBuf {
        data_dir.join("MOVE")
    }

    /// Reads the file, if it exists.
    ///
    /// # Errors
    /// It is unreadable or damaged.
    pub fn read(data_dir: &Path) -> Result<Option<Self>, FileError> {
        let path = Self::path(data_dir);
        match bounded_read::file(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => toml::from_slice(&read.map_err(FileError::io("read", &path))?)
                .map(Some)
                .map_err(|error| FileError::Damaged { path, problem: error.message().to_owned() }),
        }
    }

    /// The text of the file.
    #[must_use]
    pub fn encode(&self) -> String {
        // Strings always encode.
        toml::to_string(self).unwrap_or_default()
    }

    pub(crate) fn remove(data_dir: &Path) -> Result<(), FileError> {
        durable_fs::remove_file(&Self::path(data_dir))
    }

    /// Whether the move continues from this stored address.
    pub(crate) fn applies_to(&self, stored: &str) -> bool {
        self.from.is_empty() || self.from.iter().chain([&self.peer]).any(|it| it == stored)
    }
}
