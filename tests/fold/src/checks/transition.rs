//! One applied command with the states around it, and the costly checks that apply it to copies.

use chat::{Applied, Command, State, limits::SWEEP_EVERY};

use super::{imports, live, retries};

/// A command that has turned `before` into `after`.
#[derive(Clone, Copy)]
pub(crate) struct Transition<'a> {
    pub(crate) before: &'a State,
    pub(crate) after: &'a State,
    pub(crate) level: u16,
    pub(crate) command: &'a Command,
    pub(crate) applied: Applied,
}

impl Transition<'_> {
    /// Whether the command was accepted, and not as a retry.
    pub(crate) fn is_executed(&self) -> bool {
        self.applied.outcome.is_ok_and(|it| !it.repeated)
    }

    /// The changed fields of the state, without the two that any entry may change.
    pub(super) fn changed_fields(&self) -> Vec<&'static str> {
        let fields = self.before.differences(self.after);
        fields.filter(|field| !matches!(*field, "position" | "erasure")).collect()
    }

    /// The command and its result, for a failure message.
    pub(crate) fn describe(&self) -> String {
        format!("entry {}: {:.400?} {:?}", self.after.applied(), self.command, self.applied)
    }
}

/// Applies the command twice to copies of `state`, and runs the checks that visit the whole state.
pub(crate) fn probe(state: &State, level: u16, command: &Command, stamp_us: u64) {
    let mut before = state.clone();
    // No erasure is pending after two checkpoints, so a deadline can only be this command's.
    (0..2).for_each(|_| before.pass_checkpoint(before.applied() + 1));
    let (after, applied) = apply_to_copy(&before, command, stamp_us);
    let first = Transition { before: &before, after: &after, level, command, applied };
    live::changes(first);
    imports::step(first);
    retries::without_effect(first);
    let (again, applied) = apply_to_copy(&after, command, stamp_us);
    retries::repeated(first, Transition { before: &after, after: &again, applied, ..first });
}

/// Avoids the indexes at which the fold also sweeps expired sessions and requests.
fn apply_to_copy(state: &State, command: &Command, stamp_us: u64) -> (State, Applied) {
    let mut copy = state.clone();
    if (copy.applied() + 1).is_multiple_of(SWEEP_EVERY) {
        copy.skip(copy.applied() + 1);
    }
    let applied = copy.apply(copy.applied() + 1, stamp_us, command);
    assert!(copy.time_us() > state.time_us(), "log time stands still");
    (copy, applied)
}
