//! The errors of reading an export.

use std::io;

/// The reason why an export cannot be imported. Paths come from the archive, so escape them for a terminal.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// A file cannot be opened or read.
    #[error("cannot read {path}: {cause}")]
    Read {
        /// The file, on disk or in the archive.
        path: String,
        /// The cause.
        cause: io::Error,
    },
    /// The zip archive lacks its central directory.
    #[error("{path} is truncated: the end of the zip archive is missing. Download it again")]
    Truncated {
        /// The archive.
        path: String,
    },
    /// The zip archive, or a file in it, is corrupt.
    #[error("{path} is corrupt: {cause}. Download the export again")]
    Corrupt {
        /// The archive, or a file in it.
        path: String,
        /// The cause.
        cause: String,
    },
    /// The zip archive has a password.
    #[error("{path} is encrypted. Unpack it with its password, and import the directory")]
    Encrypted {
        /// The archive.
        path: String,
    },
    /// The zip archive uses a feature such as another compression method.
    #[error("{path} uses {feature}, which is not supported. Unpack it, and import the directory")]
    Unsupported {
        /// The archive.
        path: String,
        /// The feature.
        feature: String,
    },
    /// The input is not the expected kind of export.
    #[error("{path} is {found}. {fix}")]
    WrongKind {
        /// The input.
        path: String,
        /// A description with its article, such as "a Mattermost export".
        found: &'static str,
        /// A sentence with the next step.
        fix: &'static str,
    },
    /// Two files have the same normalized path.
    #[error(
        "the archive contains {path} twice. Unpack it, keep one copy, and import the directory"
    )]
    Duplicate {
        /// The path in the archive.
        path: String,
    },
    /// The archive has too many entries.
    #[error("{path} has more than {limit} entries. Export a shorter period")]
    TooManyEntries {
        /// The archive.
        path: String,
        /// The limit.
        limit: usize,
    },
    /// The export has too many users or conversations.
    #[error("{path} exceeds the limit of {limit} {what} in one import")]
    TooMany {
        /// The path in the archive.
        path: String,
        /// The kind of thing, in the plural.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// A file, or a record in it, is too large.
    #[error("{path} is too large: the limit for {what} is {} MB", limit >> 20)]
    TooLarge {
        /// The path in the archive, with the position of a record.
        path: String,
        /// The kind of thing with its article, such as "one JSON file".
        what: &'static str,
        /// The limit in bytes.
        limit: u64,
    },
    /// A record would take too much memory once it is parsed.
    #[error("{path} has more than {limit} JSON {what}. Shorten it, or remove it from the export")]
    TooComplex {
        /// The path in the archive, with the position of the record.
        path: String,
        /// The kind of thing, in the plural.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// A file is not the JSON that the format requires.
    #[error("{path} is not valid at line {line}: {cause}. Repair the file, or export again")]
    Invalid {
        /// The path in the archive.
        path: String,
        /// The line, counted from 1.
        line: u64,
        /// The cause. It never quotes the file, which can contain tokens.
        cause: String,
    },
    /// The mapping file cannot be used.
    #[error("mapping {}: {problem}", path.display())]
    Mapping {
        /// The file.
        path: std::path::PathBuf,
        /// The problem and its fix.
        problem: String,
    },
    /// The export leaves open whether it continues certain accounts or conversations.
    #[error("the export cannot be matched with the earlier import: {}", questions.join("; "))]
    Ambiguous {
        /// One line for each candidate, which begins with its entry in the mapping.
        questions: Vec<String>,
    },
    /// The temporary file in which messages are sorted failed.
    #[error(
        "cannot sort the messages in a temporary file: {0}. Set TMPDIR to a directory with free space"
    )]
    Sort(io::Error),
}

impl ImportError {
    /// Classifies an error from opening or reading the file at `path`.
    #[must_use]
    pub fn reading(path: &str, cause: io::Error) -> Self {
        use io::ErrorKind::{InvalidData, InvalidInput, UnexpectedEof};
        let path = path.to_owned();
        if matches!(cause.kind(), InvalidData | InvalidInput | UnexpectedEof) {
            Self::Corrupt { path, cause: cause.to_string() }
        } else {
            Self::Read { path, cause }
        }
    }
}
