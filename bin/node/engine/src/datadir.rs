//! The small files that a node keeps in its data directory, next to the log.

pub mod acme_certificate;
#[path = "../../../../replication/runtime/src/datadir/fork_marker.rs"]
pub mod fork_marker;
#[path = "../../../../replication/runtime/src/datadir/free_space.rs"]
pub mod free_space;
#[path = "../../../../replication/runtime/src/datadir/level_hold.rs"]
pub mod level_hold;
#[path = "../../../../replication/runtime/src/datadir/liveness_lock.rs"]
pub mod liveness_lock;
#[path = "../../../../replication/runtime/src/datadir/peer_addresses.rs"]
pub mod peer_addresses;
#[path = "../../../../replication/runtime/src/datadir/peer_watermarks.rs"]
pub mod peer_watermarks;
