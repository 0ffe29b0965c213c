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
pub mod config;
mod dev;
mod docs;
mod fork_marker;
pub mod genesis;
mod init;
mod install;
mod issue;
mod offline;
mod recover;
mod restore;

mod called;
mod clock;
pub mod driver;
mod fold;
mod history;
pub mod http;
mod level;
mod memory;
mod metrics;
mod peers;
pub mod run;
mod search;
pub mod service;

mod durable;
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
