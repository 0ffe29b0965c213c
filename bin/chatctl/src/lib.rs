//! The `chatctl` command-line client.
//!
//! The client library is the crate [`holdfast_client`].

mod app;
mod args;
mod code_input;
mod command;
mod config;
mod confirm;
mod discovery;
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

#[cfg_attr(
    not(test),
    expect(clippy::wildcard_imports, reason = "the commands use nearly all of it")
)]
use holdfast_client::*;
pub use run::main;

/// The argument parser, with which a test checks the manual.
#[doc(hidden)]
#[must_use]
pub fn parser() -> clap::Command {
    <args::Cli as clap::CommandFactory>::command()
}
