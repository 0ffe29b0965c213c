//! One Holdfast node: configuration, the driver loop, the client API, and the commands that create and run a
//! cluster.
//!
//! Start with [`args`] (the command line), [`config`] (`node.toml`), [`genesis`] (a cluster's initial state) and
//! [`run`] (a node's lifecycle). The cores do no I/O; this crate supplies clocks, threads, sockets and files.

mod alive;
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
mod man;
mod recover;
mod restore;
mod wal_command;

mod clock;
pub mod driver;
mod fold;
mod history;
pub mod http;
mod level;
mod memory;
mod metrics;
mod peers;
mod program_name;
pub mod run;
mod search;
pub mod service;

mod durable_fs;
mod error;
mod errors;
mod output;
mod pem;
mod program;
#[cfg(test)]
mod small_log;
mod systemd;
pub mod telemetry;

pub use self::{
    allocator::Allocator,
    error::NodeError,
    errors::FileError,
    history::StateError,
    program::{main, main_at, main_with},
};
