//! Backups of the chat, in the replicated log's format. `GET /v1/admin/backup` writes one, and `node restore` creates a
//! new cluster from it.
//!
//! Invariants:
//! - passwords and tokens appear only as hashes, as in the log;
//! - sessions are omitted, so a restore cannot revive one that has ended;
//! - a backup has no feature level. The restored cluster passes through all of them again.

pub mod contents;
pub mod placeholder;

pub use replicated_log::backup::{
    BACKUP_VERSION, BackupError, Head, Piece, PieceBuilder, PieceList, Reader, Source, Verdict,
    Writer, parts, piece_entries,
};

#[cfg(test)]
mod tests;
