//! The small files that a node keeps in its data directory, next to the log.

pub mod acme_certificate;
pub mod fork_marker;
pub mod free_space;
pub mod level_hold;
pub mod liveness_lock;
pub mod peer_addresses;
pub mod peer_watermarks;
