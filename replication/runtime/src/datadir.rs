//! The small files that a node keeps in its data directory, next to the log.

#[cfg(feature = "tokio")]
pub mod fork_marker;
pub mod free_space;
pub mod level_hold;
#[cfg(feature = "tokio")]
pub mod liveness_lock;
#[cfg(feature = "tokio")]
pub mod peer_addresses;
#[cfg(feature = "tokio")]
pub mod peer_watermarks;
