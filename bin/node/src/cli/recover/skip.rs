//! `node recover --skip-entry`: folds the log without some entries, and describes what the later ones do then.

use std::ops::RangeInclusive;

use chat::{Accepted, Action, Command, CommandResponse, Outcome, State, TeamAction};
use engine::fold::command_of;
use machine::Chat;
use replicated_log::{CommandId, applier::apply_commands, shared_entry::Sharing};
use wal::Entry;

use crate::NodeError;

#[derive(Debug)]
pub(super) struct Skipper {
    skipped: Vec<CommandId>,
    /// A line for each skipped entry, and for each command after the first of them.
    lines: Vec<String>,
}

impl Skipper {
    /// Checks that the entries are in `rest`, the log after the checkpoint.
    pub(super) fn new(indexes: &[u64], rest: &RangeInclusive<u64>) -> Result<Self, NodeError> {
        let Some(index) = indexes.iter().find(|index| !rest.contains(index)) else {
            let skipped = indexes.iter().map(|&index| CommandId { index, position: 0 }).collect();
            return Ok(Self { skipped, lines: Vec::new() });
        };
        let (start, last) = (rest.start() - 1, rest.end());
        Err(NodeError::Usage(format!(
            "--skip-entry {index}: this node's checkpoint is at entry {start} and its log ends at {last}. Only an \
             entry in between can be skipped; nothing was changed"
        )))
    }

    pub(super) fn apply(&mut self, state: &mut Chat, entry: &Entry) -> Result<(), NodeError> {
        let (index, mut applied) = (entry.index, None);
        apply_commands(state, entry, 0, Sharing::NONE, &self.skipped, |it| applied = Some(it))?;
        let Some(applied) = applied else {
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
            return Ok(());
        };
        if let Some(outcome) = applied.outcome.filter(|_| !self.lines.is_empty()) {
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
