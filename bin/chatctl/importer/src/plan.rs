//! The plan of an import: the numbered steps that an export and a mapping give.
//!
//! The steps come in three phases, because each needs ids that the cluster assigned in the one before:
//! [accounts](Plan::account_steps), [conversations](Plan::conversation_steps), and [the rest](Plan::history_steps).
//!
//! Invariants:
//! - A step's number depends only on the export, the mapping, the watermarks and the names that the cluster assigned.
//!   It never depends on downloads, the team's limits or a clock.
//! - The digest depends on nothing in the cluster, so it is the same when an import resumes.

mod intake;
mod matches;
pub(crate) mod roster;
mod sequence;
mod split;
mod summary;
#[cfg(test)]
mod tests;

use std::{io, ops::ControlFlow};

use chat::{
    AccountId, ConversationId,
    import::{
        ArchiveDigest, Earlier, ImportId, NewAccount, NewConversation, Origin, STEP_ACCOUNTS_MAX,
        SourceId, SourcedStep, Step,
    },
    profiles::about::SetAbout,
};
use sha2::{Digest as _, Sha256};

use self::{intake::Messages, sequence::Context};
pub use self::{
    matches::Matches,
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
const CONVERTER_VERSION: u32 = 2;

/// The inputs of a plan besides the export and the mapping.
#[derive(Clone, Copy, Debug)]
pub struct Options {
    /// Whether linked files are downloaded.
    pub download_files: bool,
    /// Whether the export is imported as another workspace, whatever it shares with earlier ones.
    pub separate: bool,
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
    /// The running import.
    pub import: ImportId,
    /// The earlier imports, as listed after the second phase.
    pub earlier: Vec<Earlier>,
}

/// An export that is converted, sorted and counted.
#[derive(Debug)]
pub struct Plan {
    matches: Matches,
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
        for (conversation, period) in roster.conversations.iter_mut().zip(&messages.periods) {
            if period.is_none() && !conversation.is_channel() {
                conversation.left_out.get_or_insert(LeftOut::Empty);
            }
        }
        let digest = digest(&roster, &messages, options).map_err(ImportError::Sort)?;
        let matches = Matches::none(&roster);
        let mut plan =
            Self { matches, roster, messages, options, summary: Summary::default(), digest };
        plan.summary = plan.summarize(export.directory())?;
        Ok(plan)
    }

    /// Leaves out what earlier imports have brought, for an import that `owner` runs. If it resumes, `applied_steps` is
    /// the number of its next step.
    ///
    /// # Errors
    /// [`ImportError::Ambiguous`], or the temporary file cannot be read.
    pub fn continue_after(
        &mut self,
        earlier: &[Earlier],
        directory: &Directory,
        owner: &str,
        applied_steps: u64,
    ) -> Result<(), ImportError> {
        let earlier = if self.options.separate { &[] } else { earlier };
        self.matches = Matches::find(&self.roster, &self.messages, earlier, owner, applied_steps)?;
        for (account, found) in self.roster.accounts.iter_mut().zip(&self.matches.accounts) {
            // Having the owner's name is no reason for a merge if the user or the owner is already somebody else.
            match found {
                Some(old) if old.name != format!("@{}", account.name) => {
                    account.merge = Some(false);
                }
                None if self.matches.has_owner => account.merge = account.merge.or(Some(false)),
                _ => {}
            }
        }
        let conversations = self.roster.conversations.iter_mut().zip(&directory.conversations);
        for ((planned, source), found) in conversations.zip(&self.matches.conversations) {
            // Otherwise one newcomer outside the team would split each of its channels into two.
            let is_public =
                found.as_ref().is_some_and(|it| it.name.starts_with('#') && !it.private);
            if planned.outsider.is_some() && is_public {
                planned.kind = source.kind;
                planned.members.clone_from(&source.members);
            }
        }
        if !earlier.is_empty() {
            self.summary = self.summarize(directory)?;
        }
        Ok(())
    }

    /// The accounts and conversations that are continued.
    #[must_use]
    pub const fn matches(&self) -> &Matches {
        &self.matches
    }

    /// Whether the conversation at this position of the roster is continued, but has no new messages.
    #[must_use]
    pub fn is_unchanged(&self, at: usize) -> bool {
        let progress = self.matches.conversations[at].as_ref().and_then(|it| it.progress);
        progress.is_some_and(|it| {
            self.messages.periods[at]
                .is_none_or(|(_, last_us)| it.messages > 0 && last_us <= it.watermark_us)
        })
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
        self.files().map(|(bytes, _)| bytes)
    }

    /// The size and the place of each of those files.
    pub fn files(&self) -> impl Iterator<Item = (u64, &str)> {
        let available = self
            .summary
            .file_places
            .iter()
            .filter(|(.., is_linked)| !is_linked || self.options.download_files);
        available.map(|(bytes, place, _)| (*bytes, place.as_str()))
    }

    /// The counts for a team with this file size limit, if no download fails.
    #[must_use]
    pub fn counts(&self, file_bytes_max: u64) -> Counts {
        let mut counts = self.summary.counts.clone();
        for (bytes, place, is_linked) in &self.summary.file_places {
            if *is_linked && !self.options.download_files {
                counts.skipped.add_at("file_missing", 1, place);
            } else if *bytes > file_bytes_max {
                counts.skipped.add_at("file_too_large", 1, place);
            } else {
                counts.files += 1;
            }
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
    pub fn account_steps(&self, import: ImportId, owner: &str) -> Vec<SourcedStep> {
        let step = |(at, account): (usize, &PlannedAccount)| {
            let earlier = &self.matches.accounts[at];
            let step = Step::Account(NewAccount {
                name: earlier
                    .as_ref()
                    .map_or(&*account.name, |it| it.name.trim_start_matches('@'))
                    .to_owned(),
                display_name: account.display_name.clone(),
                merge: earlier.is_some() || account.is_merged(owner),
                suspended: account.suspended,
                is_bot: account.is_bot,
            });
            (step, self.origin(import, self.matches.account_keys[at]))
        };
        self.roster.accounts.iter().enumerate().map(step).collect()
    }

    /// The job titles and time zones, given the results of the first phase. A merged account keeps its profile.
    #[must_use]
    pub fn profiles(
        &self,
        accounts: &[(AccountId, String)],
        owner: &str,
    ) -> Vec<(AccountId, SetAbout)> {
        let all = self.roster.accounts.iter().zip(accounts);
        all.filter(|(it, _)| !it.is_merged(owner) && it.about != SetAbout::default())
            .map(|(it, (id, _))| (*id, it.about.clone()))
            .collect()
    }

    fn origin(&self, import: ImportId, key: [u8; 32]) -> Origin {
        let mut origin = Origin::default();
        origin.source = Some(SourceId { workspace: self.matches.workspace.unwrap_or(import), key });
        origin
    }

    /// The second phase. `replaces` selects the channels that take the place of an existing one.
    ///
    /// # Panics
    /// If `accounts` lacks the result of an account step.
    #[must_use]
    pub fn conversation_steps(
        &self,
        import: ImportId,
        accounts: &[(AccountId, String)],
        replaces: impl Fn(&PlannedConversation) -> bool,
    ) -> Vec<SourcedStep> {
        assert_eq!(accounts.len(), self.roster.accounts.len(), "every account step has a result");
        let step = |(at, conversation): (usize, &PlannedConversation)| {
            let mut members: Vec<_> =
                conversation.members.iter().map(|it| accounts[*it].0).collect();
            let mut origin = self.origin(import, self.matches.conversation_keys[at]);
            (origin.label, origin.again) = (conversation.title.clone(), conversation.again);
            if let Some(earlier) = &self.matches.conversations[at] {
                origin.adopt = earlier.source.is_none().then_some(ConversationId(earlier.id));
                origin.unchanged = self.is_unchanged(at);
                // Only new accounts join it, so they must be among those that fit the step.
                members.sort_by_key(|account| account.0 < import.0);
            }
            members.truncate(STEP_ACCOUNTS_MAX);
            let step = Step::Conversation(NewConversation {
                kind: conversation.kind,
                name: conversation.name.clone(),
                topic: conversation.topic.clone(),
                created_us: conversation.created_us,
                archived: conversation.archived,
                replace: replaces(conversation),
                members,
            });
            (step, origin)
        };
        self.roster
            .conversations
            .iter()
            .enumerate()
            .filter(|(_, it)| it.left_out.is_none())
            .map(step)
            .collect()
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
        let workspace = self.matches.workspace.unwrap_or(assigned.import);
        let ids = assigned.conversations.iter().map(|(id, _)| id.0);
        self.matches.refresh(&self.roster, &assigned.earlier, workspace, ids);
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
        let earlier = &self.matches.conversations;
        let imported = self
            .roster
            .conversations
            .iter()
            .zip(&context.conversations)
            .zip(earlier)
            .filter(|((it, _), _)| it.left_out.is_none());
        let mut members = imported.clone().filter(|(_, earlier)| earlier.is_none()).flat_map(
            |((conversation, id), _)| {
                conversation.members.chunks(STEP_ACCOUNTS_MAX).skip(1).map(|members| {
                    Step::Members {
                        conversation: *id,
                        accounts: members.iter().map(|member| context.accounts[*member]).collect(),
                    }
                })
            },
        );
        if members.try_for_each(|step| sink(step.into())).is_continue()
            && sequence::walk(
                &mut self.messages,
                (&self.roster, earlier),
                context,
                &mut summary,
                sink,
            )?
            .is_continue()
        {
            let mut unlocks = imported.map(|((_, id), _)| Step::Unlock { conversation: *id });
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
                Some(LeftOut::ByMapping) => {
                    counts.skipped.add_at("conversation_skipped", 1, &conversation.place);
                }
                Some(LeftOut::NoMembers) => {
                    counts.skipped.add_at("conversation_without_members", 1, &conversation.place);
                }
                Some(LeftOut::Empty) => {
                    counts.skipped.add_at("empty_conversation", 1, &conversation.place);
                }
            }
        }
        self.roster.count_losses(directory, &mut counts.skipped);
        let conversations = counts.channels + summary.direct_conversations;
        summary.steps = counts.users + conversations + history_steps + 1;
        Ok(summary)
    }
}

fn digest(roster: &Roster, messages: &Messages, options: Options) -> io::Result<ArchiveDigest> {
    let header = (CONVERTER_VERSION, options.download_files, options.separate, roster);
    let mut hash = Sha256::new();
    hash.update(postcard::to_vec(&header).map_err(io::Error::other)?);
    let mut merge = messages.sorted.merge()?;
    while let Some((_, record)) = merge.next_record()? {
        hash.update(record);
    }
    Ok(hash.finalize().into())
}
