//! One Holdfast node: configuration, the driver loop, the client API, and the commands that make
//! and run a cluster.
//!
//! Read it in this order: [`args`] says what can be asked, [`config`] what a node may be told,
//! [`genesis`] what a cluster starts from, [`run`] how one node lives. The cores know nothing of
//! this crate: clocks, threads, sockets and files come in here.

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
