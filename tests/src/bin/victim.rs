//! The node program, built with the tests that kill it, so that it is always the current one.
//!
//! With [`LEVEL`] in its environment it plays the build of another feature level.

use std::{env, process::ExitCode};

use tests::{cluster::LEVEL, crash::Allocations, kill_on_exit, line_gateway};

#[global_allocator]
static ALLOCATIONS: Allocations = Allocations;

fn main() -> ExitCode {
    // Under `node dev`, the product later replaces this parent-death signal with its own.
    kill_on_exit::end_with_parent();
    match env::var(LEVEL).ok().and_then(|level| level.parse().ok()) {
        Some(level) => node::main_at(level),
        None => node::main_with(&line_gateway::gateways),
    }
}
