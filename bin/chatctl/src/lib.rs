//! The `chatctl` command-line client.
//!
//! The client library is the crate [`holdfast_client`], which new programs should depend on directly. It is
//! re-exported here, so that paths such as `chatctl::Client` keep working.

mod app;
mod args;
mod code_input;
mod command;
mod config;
mod confirm;
mod discovery;
mod fields;
mod output;
mod outside;
mod partial_file;
mod password_input;
mod qr_code;
mod reauthentication;
mod run;
mod session;
mod sink;
mod wrap;

pub use holdfast_client::*;
pub use run::main;

/// The argument parser, with which a test checks the manual.
#[doc(hidden)]
#[must_use]
pub fn parser() -> clap::Command {
    <args::Cli as clap::CommandFactory>::command()
}
