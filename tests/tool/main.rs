//! The one program of the test suite, so that the server is linked only once.
//!
//! The first argument selects a tool; `.cargo/config.toml` has an alias for each. Without one, this is one of the
//! programs under test.

#[cfg(feature = "processes")]
mod chaos;
mod crash_states;
mod flags;
mod fuzz;
mod kill9;
#[cfg(feature = "processes")]
mod lifetime;
mod model;
#[cfg(feature = "processes")]
mod obedient;
mod planted_bugs;
#[cfg(feature = "processes")]
mod power_cuts;
#[cfg(feature = "processes")]
mod product;
mod sim;

use std::{env, process::ExitCode};

use clap::{Parser, Subcommand as _};
use rustix::process::{Pid, getppid};
use tests::crash::Allocations;

#[global_allocator]
static ALLOCATOR: Allocations = Allocations;

/// The tools of the test suite. `cargo TOOL --help` describes one.
#[derive(Debug, Parser)]
#[command(bin_name = "cargo", disable_help_subcommand = true)]
enum Tool {
    #[cfg(feature = "processes")]
    Chaos(chaos::Args),
    CrashStates(crash_states::Args),
    FuzzAll(fuzz::Args),
    Kill9(kill9::Args),
    Model(model::Args),
    PlantedBugs(planted_bugs::Args),
    #[cfg(feature = "processes")]
    PowerCuts(power_cuts::Args),
    Sim(sim::Args),
}

fn main() -> ExitCode {
    let first = env::args_os().nth(1).unwrap_or_default();
    let tool = match first.to_str() {
        // A plain `--help` is that of the node.
        Some("tools") => Tool::parse_from(["cargo", "--help"]),
        Some(name) if Tool::has_subcommand(name) => Tool::parse(),
        #[cfg(feature = "processes")]
        _ => return product::main(),
        #[cfg(not(feature = "processes"))]
        _ => Tool::parse(),
    };
    match tool {
        #[cfg(feature = "processes")]
        Tool::Chaos(args) => chaos::main(args),
        Tool::CrashStates(args) => crash_states::main(args),
        Tool::FuzzAll(args) => fuzz::main(&args),
        Tool::Kill9(args) => kill9::main(args),
        Tool::Model(args) => model::main(&args),
        Tool::PlantedBugs(args) => planted_bugs::main(&args),
        #[cfg(feature = "processes")]
        Tool::PowerCuts(args) => power_cuts::main(&args),
        Tool::Sim(args) => sim::main(args),
    }
}

/// Requests SIGKILL when the test that started this process dies.
fn end_with_parent() {
    #[cfg(target_os = "linux")]
    rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::KILL))
        .expect("the parent-death signal can be set");
    #[cfg(not(target_os = "linux"))]
    {
        let parent = getppid();
        std::thread::spawn(move || {
            while getppid() == parent {
                std::thread::sleep(std::time::Duration::from_millis(100));
            }
            std::process::abort()
        });
    }
    // In a container, the parent is not visible.
    assert!(!getppid().is_some_and(Pid::is_init), "the test that started this program has ended");
}
