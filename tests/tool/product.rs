//! The programs under test, selected by the name that the tool is invoked as. They are built with the tests, so they
//! are never out of date.

#[path = "../../bin/chatctl/client/examples/word_count.rs"]
mod word_count;

use std::{
    env, fs,
    io::{self, Write as _},
    os::unix::net::UnixListener,
    path::Path,
    process::{ExitCode, Termination as _},
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use chat::{Action, Command, State, TeamAction};
#[cfg(target_os = "linux")]
use rustix::thread::{CapabilitySet, CapabilitySets, set_capabilities};
use tests::{
    cluster::{
        ALLOCATIONS_FILE, FATAL_NAME, FEATURE_LEVEL_VAR, Programs,
        load_fault::{DAMAGING_TOPIC, LOAD_FAULT_VAR},
    },
    crash::Allocations,
    power_cuts::ALLOCATED_VAR,
};

pub(crate) fn main() -> ExitCode {
    // A node of `node dev` must end with its parent by its own means, which a test checks.
    if env::var_os("HOLDFAST_DEV_PARENT").is_none() {
        crate::end_with_parent();
    }
    engine::fold::inject_fault_for_test(apply_with_fault);
    engine::fold::inject_load_fault_for_test(load_with_fault);
    if env::var_os(ALLOCATED_VAR).is_some() {
        wal::set_break_even_for_test(0);
    }
    report_allocations();
    let invoked_as = env::args_os().next().unwrap_or_default();
    match Path::new(&invoked_as).file_name().and_then(|name| name.to_str()) {
        Some("chatctl") => chatctl::main(),
        Some("word_count") => word_count::main().report(),
        #[cfg(target_os = "linux")]
        Some("unprivileged-node") => {
            let none = CapabilitySet::empty();
            let sets = CapabilitySets { effective: none, permitted: none, inheritable: none };
            set_capabilities(None, sets).expect("capabilities can be given up");
            node::main()
        }
        // With this variable, the node behaves like an older release that supports only that feature level.
        _ => match env::var(FEATURE_LEVEL_VAR).ok().and_then(|level| level.parse().ok()) {
            Some(level) => node::main_at(level),
            None => node::main(),
        },
    }
}

/// If the file [`ALLOCATIONS_FILE`] is beside the node's configuration, replaces it with a socket that responds with the
/// number of allocations.
fn report_allocations() {
    let Some(config) = env::args_os().skip_while(|it| it != "--config").nth(1) else { return };
    let path = Path::new(&config).with_file_name(ALLOCATIONS_FILE);
    if fs::remove_file(&path).is_ok() {
        let listener = UnixListener::bind(path).expect("the node's directory is writable");
        thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                drop(write!(stream, "{}", Allocations::count()));
            }
        });
    }
}

/// This tool, which is also the test build of `node` and `chatctl`.
pub(crate) fn own_programs() -> Programs {
    let me = env::current_exe().expect("this program has a path");
    Programs { node: me.to_string_lossy().into_owned().leak() }
}

/// Parses the path of another `node` program.
pub(crate) fn other_programs(path: &str) -> io::Result<Programs> {
    Ok(Programs { node: fs::canonicalize(path)?.to_string_lossy().into_owned().leak() })
}

fn apply_with_fault(command: &Command, state: &mut State) {
    /// A flip happens once, so neither a replay nor a rebuild repeats it.
    static HAS_FLIPPED: AtomicBool = AtomicBool::new(false);
    let Some((_, Action::Team(TeamAction::SetChannel(change)))) = command.body().action() else {
        return;
    };
    assert!(change.name.as_deref() != Some(FATAL_NAME), "a test's fault");
    if change.topic.as_deref() != Some(DAMAGING_TOPIC) {
        return;
    }
    let flips = || !HAS_FLIPPED.swap(true, Ordering::Relaxed);
    *state = match env::var(LOAD_FAULT_VAR).as_deref() {
        Ok("flip") if flips() => state.clone().without_invites(),
        Ok("flip-outcomes") if flips() => state.clone().without_sessions(),
        Ok("diverge") => state.clone().without_invites(),
        Ok(_) | Err(_) => return,
    };
}

fn load_with_fault(state: State) -> Option<State> {
    match env::var(LOAD_FAULT_VAR).ok().filter(|_| state.team_name() == Some(FATAL_NAME)).as_deref()
    {
        Some("refuse") => None,
        // This changes neither the hash nor the live entries.
        Some("omit") => Some(state.without_sessions()),
        Some("invites") => Some(state.without_invites()),
        Some("panic") => panic!("a test's fault"),
        Some("abort") => std::process::abort(),
        Some(_) | None => Some(state),
    }
}
