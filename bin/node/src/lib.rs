//! The `node` program: the command line, and the code that starts and stops a node.
//!
//! Start with `cli/args.rs` (the command line) and `run.rs` (a node's lifecycle). The `engine` crate has the
//! components that a node runs, and `http-api` its client API.

mod acme;
pub mod certs;
mod cli;
mod error;
mod program;

pub mod run;

pub use engine::allocator::Allocator;

pub use self::{
    error::NodeError,
    program::{main, main_at},
};

/// The argument parser, with which a test checks the manual.
#[doc(hidden)]
#[must_use]
pub fn parser() -> clap::Command {
    <cli::args::Cli as clap::CommandFactory>::command()
}
