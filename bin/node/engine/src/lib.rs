//! The engine of a Holdfast node: everything between a client protocol and the deterministic cores.
//!
//! The cores (`election`, `replication`, `chat`) do no I/O; this crate supplies their clocks, threads and files. Start
//! with [`service`] (the operations that clients can call), [`driver`] (the loop around the consensus core) and
//! [`fold`] (applying committed entries). The crate knows nothing of HTTP or the command line.

pub mod delivery;
pub mod driver;
pub mod fold;
pub mod history;
pub mod markdown;
pub mod metrics;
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
pub mod clock;
pub mod durable_fs;
pub mod feature_level;
pub mod file_error;
pub mod pem;
#[cfg(any(test, feature = "testkit"))]
pub mod testkit;
pub mod units;
