//! The chat's own files in the data directory. `replicated_log::datadir` has the others.

pub mod acme_certificate;
pub mod old_data;
pub mod pending_move;
