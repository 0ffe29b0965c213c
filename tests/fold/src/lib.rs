//! Drives the chat state machine alone with random commands, without I/O. A bug in the fold stops every node at the
//! same entry, so replication is no defense against it.
//!
//! ```text
//!   State ──► Focus ──► Draw ──► commands ──► State::apply ──► checks
//!             who and    values   every kind
//!             where
//! ```
//!
//! A seed determines a whole run. [`run()`] mixes all commands in a growing team, and [`run_bursts`] repeats a few
//! kinds in a tiny one.

mod checks;
mod commands;
mod coverage;
mod draw;
mod focus;
mod members;
mod run;

pub use self::{
    coverage::Coverage,
    members::Members,
    run::{bursts::run_bursts, run},
};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        checks::Breach,
        run::stories::{self, Story},
    };

    #[test]
    fn mixed_commands_do_not_break_the_state() {
        // `cargo test-long` runs enough other seeds to reach every command.
        (1_000..1_020).for_each(|seed| run(seed, 1_500, &mut Coverage::default()));
    }

    #[test]
    fn undo_periods_end_after_a_restore_during_an_uncertain_period() {
        run(1_798_858_624_114, 20_000, &mut Coverage::default());
    }

    #[test]
    fn bursts_change_permissions_before_an_undo_and_none_breaks_the_state() {
        let mut coverage = Coverage::default();
        (0..40).for_each(|seed| run_bursts(seed, 2_000, &mut coverage));
        for kind in ["TeamAction::SetRole", "TeamAction::Suspend", "BotAction::Transfer"] {
            assert!(coverage.before_undo.contains(kind), "{kind}");
        }
    }

    #[test]
    fn a_legal_hold_keeps_everything_until_it_ends() {
        let mut coverage = Coverage::default();
        (0..12).for_each(|seed| run::hold::run(seed, &mut coverage));
        assert!(coverage.situations.contains_key(Coverage::KEPT_FILE));
    }

    /// Repeats a story until this situation occurs.
    fn reach(story: Story, situation: &str) {
        let mut coverage = Coverage::default();
        let is_reached = (0..500).any(|seed| {
            stories::run(story, seed, &mut coverage);
            coverage.situations.contains_key(situation)
        });
        assert!(is_reached, "`{situation}` is not among {:?}", coverage.situations);
    }

    #[test]
    fn level_18_lets_a_shorter_retention_destroy_messages_and_files_at_once() {
        reach(stories::RETENTION, Breach::MESSAGES_EXPIRED);
        reach(stories::FILE_RETENTION, Breach::FILES_EXPIRED);
    }

    #[test]
    fn level_18_lets_the_last_member_destroy_a_channel() {
        reach(stories::LEAVING, Breach::DESTROYED_AT_ONCE);
    }

    #[test]
    fn level_18_lets_old_links_open_private_channels() {
        reach(stories::REMOVAL, Breach::LINK_OF_REMOVED);
        reach(stories::SUSPENSION, Breach::LINK_OF_REMOVED);
        reach(stories::CONVERSION, Breach::LINK_OF_PUBLIC);
    }

    #[test]
    fn level_18_lets_an_admin_become_a_member() {
        reach(stories::RESET, Breach::RESET_LINK);
        reach(stories::MAILED_INVITE, Breach::MAILED_INVITE);
    }

    #[test]
    fn stories_raise_the_level_with_content_and_restore_the_newest() {
        reach(stories::REMOVAL, Coverage::RISE_WITH_CONTENT);
        reach(stories::LEAVING, Coverage::SAFE_RESTORE);
    }
}
