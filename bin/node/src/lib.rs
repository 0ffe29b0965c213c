//! One Holdfast node: configuration, the driver loop, the client API, and the commands that create and run a
//! cluster.
//!
//! Start with [`args`] (the command line), [`config`] (`node.toml`), [`genesis`] (a cluster's initial state) and
//! [`run`] (a node's lifecycle). The cores do no I/O; this crate supplies clocks, threads, sockets and files.

mod allocator;
pub mod args;
pub mod backup;
pub mod certs;
mod certs_command;
pub mod config;
mod dev;
mod fork_marker;
pub mod genesis;
mod init;
mod install;
mod liveness_lock;
mod man;
mod recover;
mod restore;
mod wal_command;

mod clock;
pub mod driver;
mod feature_level;
mod fold;
mod history;
pub mod http;
mod metrics;
mod peer_watermarks;
mod peers;
mod program_name;
pub mod run;
mod search;
pub mod service;

mod durable_fs;
mod error;
mod file_error;
mod output;
mod pem;
mod program;
mod systemd;
pub mod telemetry;
#[cfg(test)]
mod test_log;

pub use self::{
    allocator::Allocator,
    error::NodeError,
    file_error::FileError,
    history::StateError,
    program::{main, main_at, main_with},
};
