//! The engine of a Holdfast node: everything between a client protocol and the deterministic cores.
//!
//! The cores (`election`, `replication`, `chat`) do no I/O; this crate supplies their clocks, threads and files. Start
//! with [`service`] (the operations that clients can call), [`driver`] (the loop around the consensus core) and
//! [`fold`] (applying committed entries). The crate knows nothing of HTTP or the command line.

pub mod delivery;
#[path = "../../../../replication/runtime/src/node.rs"]
pub mod driver;
pub mod fold;
#[path = "../../../../replication/runtime/src/archiver.rs"]
pub mod history;
pub mod markdown;
pub mod metrics;
#[path = "../../../../replication/runtime/src/peers.rs"]
pub mod peers;
pub mod presence;
pub mod search;
pub mod service;

pub mod backup;
pub mod config;
pub mod datadir;
pub mod genesis;
pub mod seal;

pub mod allocator;
#[path = "../../../../replication/runtime/src/clock.rs"]
pub mod clock;
#[path = "../../../../replication/runtime/src/durable_fs.rs"]
pub mod durable_fs;
pub mod feature_level;
#[path = "../../../../replication/runtime/src/file_error.rs"]
pub mod file_error;
pub mod pem;
#[cfg(any(test, feature = "testkit"))]
pub mod testkit;
pub mod units;
