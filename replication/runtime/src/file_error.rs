//! The error type for file access.

use std::{error::Error, io, path::PathBuf};

/// An error in reading or writing a file.
#[derive(Debug, thiserror::Error)]
pub enum FileError {
    /// An I/O operation failed.
    #[error("cannot {action} {}", path.display())]
    Io {
        /// The operation, such as "read", "write" or "fsync".
        action: &'static str,
        /// The file.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// A file given on the command line has unexpected contents.
    #[error("{}: {problem}", path.display())]
    Other {
        /// The file.
        path: PathBuf,
        /// The problem.
        problem: String,
    },
    /// The data directory belongs to another node or cluster. It was not modified.
    #[error("{} belongs to {found}, but this is {expected}", path.display())]
    ForeignData {
        /// The data directory.
        path: PathBuf,
        /// The node and cluster that the data belongs to.
        found: String,
        /// The node and cluster that tried to open it.
        expected: String,
    },
    /// A corrupt file.
    #[error("{} is damaged: {problem}", path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The problem and its location.
        problem: String,
    },
    /// A newer version wrote the file. It was not modified.
    #[error(
        "{} was written by a newer version of this program: nothing was changed; run that version",
        path.display()
    )]
    Newer {
        /// The file.
        path: PathBuf,
    },
}

impl FileError {
    /// For `map_err` after a file operation.
    pub fn io(action: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::Io { action, path, source }
    }

    /// An exit code for a program that ends with this error: 1 for a failure, 2 for the wrong directory and 4 for
    /// damage.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::Io { .. } | Self::Newer { .. } => 1,
            Self::Other { .. } | Self::ForeignData { .. } => 2,
            Self::Damaged { .. } => 4,
        }
    }
}

/// Formats an error with its chain of sources.
pub fn chain(error: &dyn Error) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        text.push_str(": ");
        text.push_str(&cause.to_string());
        source = cause.source();
    }
    text
}
