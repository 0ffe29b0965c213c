//! Backups of the chat, in the replicated log's format. `GET /v1/admin/backup` writes one, and `node restore` creates a
//! new cluster from it.
//!
//! Invariants:
//! - passwords and tokens appear only as hashes, as in the log;
//! - a restore revives no session. Only the exact state of an off-site backup has them, and
//!   [`contents::read_state`] drops them;
//! - the restored cluster passes through all feature levels again.

pub mod contents;
pub mod placeholder;

pub use replicated_log::backup::{
    BACKUP_VERSION, BackupError, Head, Piece, PieceBuilder, PieceList, Reader, Source, Verdict,
    Writer, parts, piece_entries,
};

#[cfg(test)]
mod tests;
