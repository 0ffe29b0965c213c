//! Both programs of the container image for tests, selected by the name that it is invoked as.
//!
//! `test_node` and `test_chatctl` refuse to run in a container, where their parent is not visible.

use std::{env, path::Path, process::ExitCode};

use rustix::process::{Signal, set_parent_process_death_signal};

fn main() -> ExitCode {
    set_parent_process_death_signal(Some(Signal::KILL))
        .expect("the parent-death signal can be set");
    let name = env::args_os().next().unwrap_or_default();
    if Path::new(&name).ends_with("chatctl") { chatctl::main() } else { node::main() }
}
