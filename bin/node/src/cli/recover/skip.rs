//! `node recover --skip-entry`: folds the log without some entries, and describes what the later ones do then.

use std::collections::BTreeSet;

use chat::{Accepted, Action, Command, CommandResponse, Outcome, State, TeamAction};
use engine::fold::{command_of, fold_one};
use wal::Entry;

use crate::NodeError;

#[derive(Debug)]
pub(super) struct Skipper {
    /// The entries that are yet to be skipped.
    left: BTreeSet<u64>,
    /// A line for each skipped entry, and for each command after the first of them.
    lines: Vec<String>,
}

impl Skipper {
    /// Checks that the entries come after the checkpoint at `start`, and are in a log that ends at `last`.
    pub(super) fn new(indexes: &[u64], start: u64, last: u64) -> Result<Self, NodeError> {
        let Some(index) = indexes.iter().find(|index| !(start + 1..=last).contains(index)) else {
            return Ok(Self { left: indexes.iter().copied().collect(), lines: Vec::new() });
        };
        Err(NodeError::Usage(format!(
            "--skip-entry {index}: this node's checkpoint is at entry {start} and its log ends at {last}. Only an \
             entry in between can be skipped; nothing was changed"
        )))
    }

    pub(super) fn apply(&mut self, state: &mut State, entry: &Entry) -> Result<(), NodeError> {
        let index = entry.index;
        if self.left.remove(&index) {
            state.skip(index);
            let command = command_of(entry).ok().map(|(_, command)| command);
            let what = command
                .as_ref()
                .map_or_else(|| format!("{:?}", entry.kind), |it| describe(state, it));
            self.lines.push(format!("{index}  {what}: SKIPPED"));
            if !command.as_ref().is_some_and(only_adds) {
                self.lines.push(format!(
                    "WARNING: entry {index} may rename, delete or revoke something. Check where later messages go, \
                     and repeat the change before you let users in"
                ));
            }
        } else if let Some(outcome) = fold_one(state, entry)?.filter(|_| !self.lines.is_empty()) {
            let (_, command) = command_of(entry)?;
            self.lines.push(format!(
                "{index}  {}: {}",
                describe(state, &command),
                result(state, &command, outcome)
            ));
        }
        Ok(())
    }

    pub(super) fn into_lines(self) -> Vec<String> {
        self.lines
    }
}

/// Whether leaving the command out cannot give anybody access, or change where a message goes.
fn only_adds(command: &Command) -> bool {
    command.body().action().is_some_and(|(_, action)| {
        action.target().is_some()
            || action.bot_post().is_some()
            || (matches!(action, Action::Message(_)) && action.edit().is_none())
            || matches!(action, Action::Mark { .. } | Action::Team(TeamAction::OpenGroup { .. }))
    })
}

/// An invalid target can contain any character, so it is escaped.
fn describe(state: &State, command: &Command) -> String {
    let Some((account, action)) = command.body().action() else { return command.kind() };
    let to = action.target().map(|to| format!(" to {}", to.to_string().escape_debug()));
    format!(
        "{} by @{}{}",
        command.kind(),
        state.name(account).unwrap_or_default(),
        to.unwrap_or_default()
    )
}

fn result(state: &State, command: &Command, outcome: Outcome) -> String {
    match outcome {
        Err(rejection) => format!("rejected ({})", rejection.code()),
        Ok(Accepted { repeated: true, .. }) => "a retry, without effect".to_owned(),
        Ok(Accepted { response: CommandResponse::Sent { conversation: id, .. }, .. }) => {
            let author = command.body().action().map(|(account, _)| account).unwrap_or_default();
            // No account has the default id, so it reads only public channels.
            let access =
                if state.reads(chat::AccountId::default(), id) { "public" } else { "private" };
            let label = state.label(author, id).unwrap_or_default();
            format!("posted in {label} ({access}, created by entry {id})")
        }
        Ok(_) => "accepted".to_owned(),
    }
}
