//! The one program of the test suite, so that the server is linked only once.
//!
//! The first argument selects a tool; `.cargo/config.toml` has an alias for each. Without one, this is one of the
//! programs under test.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "a program's output")]

#[cfg(feature = "processes")]
mod chaos;
mod crash_states;
#[cfg(feature = "processes")]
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

use rustix::process::{Pid, getppid};
use tests::crash::Allocations;

#[global_allocator]
static ALLOCATOR: Allocations = Allocations;

fn main() -> ExitCode {
    match env::args_os().nth(1).unwrap_or_default().to_str() {
        #[cfg(feature = "processes")]
        Some("chaos") if env::args().any(|word| word == "--years") => lifetime::main(),
        #[cfg(feature = "processes")]
        Some("chaos") if env::args().any(|word| word == "--obedient") => obedient::main(),
        #[cfg(feature = "processes")]
        Some("chaos") => chaos::main(),
        Some("crash-states") => crash_states::main(),
        Some("fuzz-all") => fuzz::main(),
        Some("kill9") => kill9::main(),
        Some("model") => model::main(),
        Some("planted-bugs") => planted_bugs::main(),
        #[cfg(feature = "processes")]
        Some("power-cuts") => power_cuts::main(),
        Some("sim") => sim::main(),
        #[cfg(feature = "processes")]
        _ => product::main(),
        #[cfg(not(feature = "processes"))]
        _ => {
            eprintln!("unknown tool; see the aliases in .cargo/config.toml");
            ExitCode::from(2)
        }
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
