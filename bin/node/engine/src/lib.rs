//! The engine of a Holdfast node: everything between a client protocol and the replicated log.
//!
//! Start with [`service`] (the operations that clients can call) and [`fold`] (the chat state and its subscribers). The
//! crate knows nothing of HTTP or the command line.

// The tests of `http-api` compile `test_log` too, so it names this crate.
#[cfg(test)]
extern crate self as engine;

pub mod fold;
pub mod history;
pub mod joining;
pub mod markdown;
pub mod metrics;
pub mod monitor;
pub mod offsite_replay;
pub mod offsite_target;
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

pub mod feature_level;

pub mod program_name;
pub mod site;
#[cfg(test)]
mod test_log;
pub mod units;
pub mod wording;

pub use replicated_log::{durable_fs, file_error};
