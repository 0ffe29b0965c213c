//! The plan of an import: the numbered steps that an export and a mapping give.
//!
//! The steps come in three phases, because each needs ids that the cluster assigned in the one before:
//! [accounts](Plan::account_steps), [conversations](Plan::conversation_steps), and [the rest](Plan::history_steps).
//!
//! Invariants:
//! - A step's number depends only on the export, the mapping and the names that the cluster assigned. It never depends
//!   on downloads, the team's limits or a clock.
//! - The digest depends on nothing in the cluster, so it is the same when an import resumes.

mod intake;
pub(crate) mod roster;
mod sequence;
mod split;
mod summary;
#[cfg(test)]
mod tests;

use std::{io, ops::ControlFlow};

use chat::{
    AccountId, ConversationId,
    import::{ArchiveDigest, NewAccount, NewConversation, STEP_ACCOUNTS_MAX, Step},
};
use sha2::{Digest as _, Sha256};

use self::{intake::Messages, sequence::Context};
pub use self::{
    roster::{LeftOut, PlannedAccount, PlannedConversation, Roster},
    sequence::{PendingStep, StepSink},
    summary::{Counts, Summary},
};
use crate::{
    archive::Export,
    error::ImportError,
    mapping::Mapping,
    model::{Directory, Names},
};

/// Part of the digest. Raise it whenever the same converted messages would give other steps, so that an unfinished
/// import is not resumed with different numbers.
const CONVERTER_VERSION: u32 = 1;

/// The inputs of a plan besides the export and the mapping.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Whether linked files are downloaded.
    pub download_files: bool,
    /// The current time in microseconds since 1970. It affects only [`Summary::in_future`].
    pub now_us: u64,
}

/// The results of the first two phases, as the cluster reports them.
#[derive(Clone, Debug)]
pub struct Assigned {
    /// The id and username of each account, in step order.
    pub accounts: Vec<(AccountId, String)>,
    /// The id of each conversation and the name of each channel, in step order.
    pub conversations: Vec<(ConversationId, Option<String>)>,
    /// The log time at which the import began. Messages from the future get this time.
    pub began_us: u64,
}

/// An export that is converted, sorted and counted.
#[derive(Debug)]
pub struct Plan {
    roster: Roster,
    messages: Messages,
    options: Options,
    summary: Summary,
    digest: ArchiveDigest,
}

impl Plan {
    /// Reads the whole export.
    ///
    /// # Errors
    /// Fails if the export or the mapping is invalid, or the temporary file cannot be written.
    pub fn new(
        export: &mut dyn Export,
        mapping: &Mapping,
        options: Options,
    ) -> Result<Self, ImportError> {
        mapping.validate(export.directory())?;
        let mut roster = Roster::new(export.directory(), mapping);
        let messages = Messages::read(export, &roster, roster.names())?;
        for (conversation, is_used) in roster.conversations.iter_mut().zip(&messages.is_used) {
            if !is_used && !conversation.is_channel() {
                conversation.left_out.get_or_insert(LeftOut::Empty);
            }
        }
        let digest = digest(&roster, &messages, options).map_err(ImportError::Sort)?;
        let mut plan = Self { roster, messages, options, summary: Summary::default(), digest };
        plan.summary = plan.summarize(export.directory())?;
        Ok(plan)
    }

    /// Identifies the converter, the converted content, the mapping and [`Options::download_files`].
    #[must_use]
    pub const fn digest(&self) -> ArchiveDigest {
        self.digest
    }

    /// The accounts and conversations.
    #[must_use]
    pub const fn roster(&self) -> &Roster {
        &self.roster
    }

    /// Details besides the [counts](Self::counts).
    #[must_use]
    pub const fn summary(&self) -> &Summary {
        &self.summary
    }

    /// The size of each file whose content is available.
    pub fn file_sizes(&self) -> impl Iterator<Item = u64> {
        let linked = self.summary.linked_files.iter().filter(|_| self.options.download_files);
        self.summary.archived_files.iter().chain(linked).copied()
    }

    /// The counts for a team with this file size limit, if no download fails.
    #[must_use]
    pub fn counts(&self, file_bytes_max: u64) -> Counts {
        let mut counts = self.summary.counts.clone();
        let too_large = self.file_sizes().filter(|bytes| *bytes > file_bytes_max).count() as u64;
        counts.files = self.file_sizes().count() as u64 - too_large;
        counts.skipped.add("file_too_large", too_large);
        if !self.options.download_files {
            counts.skipped.add("file_missing", self.summary.linked_files.len() as u64);
        }
        counts
    }

    /// Counts the messages that are older than the time that `cutoff_us` gives for their conversation.
    ///
    /// # Errors
    /// Fails if the temporary file cannot be read.
    pub fn count_older(
        &mut self,
        cutoff_us: impl Fn(&PlannedConversation) -> u64,
    ) -> Result<u64, ImportError> {
        let cutoffs: Vec<u64> = self.roster.conversations.iter().map(cutoff_us).collect();
        let mut older = 0;
        self.rehearse(&mut |step| {
            if let Some(message) = step.readable_message() {
                let at = usize::try_from(message.conversation.0).unwrap_or(usize::MAX);
                older += u64::from(cutoffs.get(at).is_some_and(|it| message.time_us < *it));
            }
            ControlFlow::Continue(())
        })?;
        Ok(older)
    }

    /// The first phase, for an import that `owner` began.
    #[must_use]
    pub fn account_steps(&self, owner: &str) -> Vec<Step> {
        let step = |account: &PlannedAccount| {
            Step::Account(NewAccount {
                name: account.name.clone(),
                display_name: account.display_name.clone(),
                merge: account.is_merged(owner),
                suspended: account.suspended,
                is_bot: account.is_bot,
            })
        };
        self.roster.accounts.iter().map(step).collect()
    }

    /// The second phase. `replaces` selects the channels that take the place of an existing one.
    ///
    /// # Panics
    /// If `accounts` lacks the result of an account step.
    #[must_use]
    pub fn conversation_steps(
        &self,
        accounts: &[(AccountId, String)],
        replaces: impl Fn(&PlannedConversation) -> bool,
    ) -> Vec<Step> {
        assert_eq!(accounts.len(), self.roster.accounts.len(), "every account step has a result");
        let step = |conversation: &PlannedConversation| {
            let members = conversation.members.iter().take(STEP_ACCOUNTS_MAX);
            Step::Conversation(NewConversation {
                kind: conversation.kind,
                name: conversation.name.clone(),
                topic: conversation.topic.clone(),
                created_us: conversation.created_us,
                archived: conversation.archived,
                replace: replaces(conversation),
                members: members.map(|member| accounts[*member].0).collect(),
            })
        };
        self.roster.imported().map(step).collect()
    }

    /// The third phase: further members, messages with their reactions, and unlocking. Only [`Step::Finish`] follows
    /// it. The export is read again only if the cluster assigned other names than the plan.
    ///
    /// # Errors
    /// As [`Plan::new`].
    ///
    /// # Panics
    /// If `assigned` lacks the result of a step.
    pub fn history_steps(
        &mut self,
        export: &mut dyn Export,
        assigned: &Assigned,
        sink: &mut StepSink<'_>,
    ) -> Result<(), ImportError> {
        let (context, names) = self.resolve(assigned);
        if names != self.messages.names {
            self.messages = Messages::read(export, &self.roster, names)?;
        }
        self.walk(&context, sink).map(drop)
    }

    /// Arranges the cluster's ids and names by position in the directory.
    fn resolve(&self, assigned: &Assigned) -> (Context, Names) {
        assert_eq!(assigned.accounts.len(), self.roster.accounts.len());
        assert_eq!(assigned.conversations.len(), self.roster.imported().count());
        let (accounts, users) = assigned.accounts.iter().cloned().unzip();
        let mut results = assigned.conversations.iter().cloned();
        let result = |conversation: &PlannedConversation| {
            let result = if conversation.left_out.is_none() { results.next() } else { None };
            let (id, name) = result.unwrap_or_default();
            (id, name.filter(|_| conversation.is_channel()))
        };
        let (conversations, channels) = self.roster.conversations.iter().map(result).unzip();
        let context = Context { accounts, conversations, latest_us: assigned.began_us };
        (context, Names { users, conversations: channels })
    }

    /// Produces the third phase, and counts its contents.
    fn walk(&mut self, context: &Context, sink: &mut StepSink<'_>) -> Result<Summary, ImportError> {
        let mut summary = Summary::default();
        summary.counts.skipped = self.messages.skipped.clone();
        let imported = (self.roster.conversations.iter().zip(&context.conversations))
            .filter(|(conversation, _)| conversation.left_out.is_none());
        let mut members = imported.clone().flat_map(|(conversation, id)| {
            conversation.members.chunks(STEP_ACCOUNTS_MAX).skip(1).map(|members| Step::Members {
                conversation: *id,
                accounts: members.iter().map(|member| context.accounts[*member]).collect(),
            })
        });
        if members.try_for_each(|step| sink(step.into())).is_continue()
            && sequence::walk(&mut self.messages, context, &mut summary, sink)?.is_continue()
        {
            let mut unlocks = imported.map(|(_, id)| Step::Unlock { conversation: *id });
            let _stopped = unlocks.try_for_each(|step| sink(step.into()));
        }
        Ok(summary)
    }

    /// Produces the third phase without a cluster. Each id is a position in the directory.
    fn rehearse(&mut self, sink: &mut StepSink<'_>) -> Result<Summary, ImportError> {
        let context = Context {
            accounts: (0..self.roster.accounts.len() as u64).map(AccountId).collect(),
            conversations: (0..self.roster.conversations.len() as u64)
                .map(ConversationId)
                .collect(),
            latest_us: self.options.now_us,
        };
        self.walk(&context, sink)
    }

    fn summarize(&mut self, directory: &Directory) -> Result<Summary, ImportError> {
        let mut history_steps = 0;
        let mut summary = self.rehearse(&mut |_step| {
            history_steps += 1;
            ControlFlow::Continue(())
        })?;
        let counts = &mut summary.counts;
        counts.users = self.roster.accounts.len() as u64;
        for conversation in &self.roster.conversations {
            match conversation.left_out {
                None if conversation.is_channel() => counts.channels += 1,
                None => summary.direct_conversations += 1,
                Some(LeftOut::ByMapping) => counts.skipped.add("conversation_skipped", 1),
                Some(LeftOut::NoMembers) => counts.skipped.add("conversation_without_members", 1),
                Some(LeftOut::Empty) => counts.skipped.add("empty_conversation", 1),
            }
        }
        self.roster.count_losses(directory, &mut counts.skipped);
        let conversations = counts.channels + summary.direct_conversations;
        summary.steps = counts.users + conversations + history_steps + 1;
        Ok(summary)
    }
}

fn digest(roster: &Roster, messages: &Messages, options: Options) -> io::Result<ArchiveDigest> {
    let header = (CONVERTER_VERSION, options.download_files, roster);
    let mut hash = Sha256::new();
    hash.update(postcard::to_allocvec(&header).map_err(io::Error::other)?);
    let mut merge = messages.sorted.merge()?;
    while let Some((_, record)) = merge.next_record()? {
        hash.update(record);
    }
    Ok(hash.finalize().into())
}
