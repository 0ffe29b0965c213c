//! A legal hold: people try to destroy messages in every way, and the hold then ends.

use chat::{
    Action, Body, Setting, TeamAction,
    limits::{DAY_US, NEWEST_LEVEL},
};

use super::Run;
use crate::{Coverage, checks, commands::Kind};

const STEPS: usize = 10;
const KINDS: [Kind; 16] = [
    "Action::Delete",
    "Action::Delete",
    "Action::DeleteAccount",
    "Action::Edit",
    "Action::Edit",
    "Action::Leave",
    "BotAction::Delete",
    "FileAction::SetLimits",
    "Setting::KeepFor",
    "TeamAction::DeleteChannel",
    "TeamAction::DeleteUser",
    "TeamAction::Discard",
    "TeamAction::Offboard",
    "TeamAction::RemoveMessage",
    "TeamAction::SetChannel",
    "TeamAction::Undo",
];

pub(crate) fn run(seed: u64, coverage: &mut Coverage) {
    let mut run = Run::new(seed, 0, coverage);
    run.create_default_team();
    run.rise_to(NEWEST_LEVEL);
    let owner = run.known.accounts[0];
    let set = |setting| Action::Team(TeamAction::Set(setting));
    if run.rng.bool() {
        run.act(owner, set(Setting::UndoWithin { within_us: 0 }));
        run.wait(8 * DAY_US);
    }
    // What happens before the hold can leave pending deletions and garbage.
    let held_at = run.rng.usize(..STEPS / 2);
    for step in 0..STEPS {
        if step == held_at {
            run.act(owner, set(Setting::LegalHold(true)));
        }
        run.lead = run.rng.usize(..4);
        let kind = KINDS[run.rng.usize(..KINDS.len())];
        run.burst(kind, |_| true);
        if run.rng.u8(..4) == 0 {
            run.wait(2 * DAY_US);
        }
    }
    if run.state.kept_files().next().is_some() {
        run.coverage.note(Coverage::KEPT_FILE);
    }
    run.check();
    if !run.act(owner, set(Setting::LegalHold(false))) {
        return;
    }
    run.wait(8 * DAY_US);
    while let Some(action) = run.state.cleanup_due() {
        assert!(run.apply(run.command(Body::System(action)), &[]), "the cleanup is accepted");
        checks::policy(&run.state, run.level, run.has_old_links);
    }
    run.wait(DAY_US);
    run.check();
}
