//! The one procedure that readmits a wiped, forked, rolled-back, damaged or removed host, as errors and findings word it.
//!
//! `invite` needs the CA's key, so a node without it advises `chatctl cluster replace` and `add` instead. Errors have no
//! configuration at hand, so the process stores that key's path here.

use std::{fmt::Display, path::PathBuf, sync::OnceLock};

use crate::program_name::PROGRAM;

static CA_KEY: OnceLock<PathBuf> = OnceLock::new();

/// Sets the place of the CA's key for the node that this process runs. A process that runs none advises `invite`.
pub fn set_ca_key(path: PathBuf) {
    CA_KEY.get_or_init(|| path);
}

pub(crate) fn can_invite() -> bool {
    CA_KEY.get().is_none_or(|path| path.exists())
}

/// The steps for a member whose data is lost or unusable.
#[must_use]
pub fn of_member(node: impl Display) -> String {
    if can_invite() {
        return invitation(&format!("node {node}"), " --replace");
    }
    format!(
        "start node {node} with an empty data directory, keep any old one, and run `chatctl cluster replace {node}`"
    )
}

/// The steps for a member that already runs with an empty data directory.
pub(crate) fn of_empty_member(node: impl Display) -> String {
    if can_invite() { of_member(node) } else { format!("run `chatctl cluster replace {node}`") }
}

/// The steps for this node, if it is no member. `None` without the CA's key, where they depend on the cause.
pub(crate) fn of_non_member() -> Option<String> {
    can_invite().then(|| invitation("this node", ""))
}

fn invitation(node: &str, flag: &str) -> String {
    format!(
        "stop {node}, run `{PROGRAM} invite HOST{flag}` on another node's host, and then `{PROGRAM} join` on \
         its own"
    )
}
