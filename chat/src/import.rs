//! Imports: history from another chat service, with its original authors and times.
//!
//! An import is a numbered sequence of [`Step`]s, which the importer derives from the archive. The fold applies
//! only the next step and ignores earlier ones, so an import resumes at any later time without request ids.
//!
//! Invariants:
//! - At most one import runs, and a conversation is locked only while it does.
//! - Only a conversation without other than imported messages is locked, and only the import adds messages to it.
//!   Imported messages are therefore a prefix of their conversation, and their times rise.
//! - Imported messages count as read, have no event, and never reach a push subscription or a webhook.

mod accounts;
pub(crate) mod checkpoint;
pub(crate) mod claims;
mod command;
mod continuation;
mod conversations;
mod evidence;
mod messages;
mod profiles;
pub(crate) mod sources;

use alloc::{format, string::String, vec::Vec};
use core::{iter, ops::Bound};

use serde::{Deserialize, Serialize};

pub use self::{
    accounts::IMPORTED_BOTS_MAX,
    claims::{CLAIM_LIFETIME_US, CLAIM_LINKS_PER_COMMAND_MAX, UnclaimedAccount},
    command::{
        ArchiveDigest, ConversationKind, ImportAction, ImportId, ImportStep, NewAccount,
        NewConversation, NewMessage, STEP_ACCOUNTS_MAX, Step,
    },
    continuation::SEPARATE_SUFFIX,
    conversations::IMPORTED_CONVERSATIONS_MAX,
    evidence::AccountEvidence,
    profiles::{IMPORTED_PROFILES_MAX, check_profiles},
    sources::{Earlier, Origin, Progress, SOURCES_MAX, SourceId, SourcedStep},
};
use crate::{
    api_tokens::scope::Credential,
    apply::{Caller, Entry, ExecResult},
    audit::{AuditAction, ImportChange},
    id::{AccountId, ConversationId, FileId},
    limits::{self, NAME_BYTES_MAX, shrinkable},
    name::Name,
    outcome::{Applied, CommandResponse, Event},
    permissions::Permission,
    persistent_map::Map,
    rejection::Rejection,
    state::State,
};

/// Finished imports that are remembered, so that no archive is imported twice. The oldest is forgotten first.
pub const FINISHED_IMPORTS_MAX: usize = shrinkable(64);
/// The highest number that is appended to a taken name.
pub const NAME_SUFFIX_MAX: u32 = 1_000;
/// The start of the metadata of the importer's uploads. An importer that is killed leaves some behind, and they are
/// removed when the import resumes or ends.
pub const UPLOAD_MARK: &str = "holdfast-import";

#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(crate) struct Imports {
    running: Option<Import>,
    finished: Map<ImportId, ArchiveDigest>,
    sources: sources::Sources,
}

#[derive(Clone, Debug, Eq, PartialEq)]
struct Import {
    status: ImportStatus,
    /// The result of each account step, in order.
    accounts: Map<u64, AccountId>,
    /// The result of each conversation step, in order. A channel keeps the name that it got here, even if it is
    /// renamed or deleted, so that a resumed import converts its links as before.
    conversations: Map<u64, (ConversationId, Option<Name>)>,
}

/// The progress of the running import.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct ImportStatus {
    /// The import.
    pub id: ImportId,
    /// Identifies the archive, the mapping and the converter.
    pub digest: ArchiveDigest,
    /// The owner who began it.
    pub by: AccountId,
    /// The log time at which it began.
    pub began_us: u64,
    /// The number of applied steps, which is also the number of the next one.
    pub next_step: u64,
    /// Messages that were left out because their channel, or everybody in their conversation, was deleted.
    pub skipped_messages: u64,
    /// Reactions, pins, memberships and thread links that were left out because of a limit or a deletion.
    pub skipped_other: u64,
}

/// A conversation's part in an import.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) struct Imported {
    /// The messages up to this `seq` are imported.
    pub(crate) upto: u64,
    /// Whether the running import may still add messages, and nobody else.
    pub(crate) is_locked: bool,
}

/// The effect of a step.
#[derive(Clone, Copy, Debug, Default)]
struct Effect {
    /// Whether the step's entry holds a readable message body.
    has_body: bool,
    skipped_messages: u64,
    skipped_other: u64,
    event: Option<Event>,
}

/// Appends a suffix to a name, which is shortened to make it fit.
fn with_suffix(name: &str, suffix: &str) -> String {
    name.chars().take(NAME_BYTES_MAX - suffix.len()).chain(suffix.chars()).collect()
}

/// Returns `name` with a number, such as `name-2`. A long name is shortened to make it fit.
#[must_use]
pub fn numbered_name(name: &str, number: u32) -> String {
    with_suffix(name, &format!("-{number}"))
}

/// Returns `name`, or else the first of `name-2`, `name-3` and so on that is free. `name` must be valid.
pub fn free_name(name: &str, is_free: impl Fn(&str) -> bool) -> Option<String> {
    let numbered = (2..=NAME_SUFFIX_MAX).map(|number| numbered_name(name, number));
    iter::once(String::from(name)).chain(numbered).find(|name: &String| is_free(name))
}

impl State {
    pub(crate) fn apply_import_action(
        &mut self,
        entry: Entry,
        by: AccountId,
        action: &ImportAction,
    ) -> ExecResult {
        match action {
            ImportAction::Begin { digest } => self.begin_import(entry, by, *digest),
            ImportAction::Abandon => {
                self.check_permission(by, Permission::Import)?;
                let event = self.end_import(entry, by, ImportChange::Abandoned)?;
                Ok((CommandResponse::SettingChanged, Some(event)))
            }
            ImportAction::IssueClaimLinks { links } => self.issue_claim_links(entry, by, links),
            ImportAction::SetProfiles { profiles } => self.import_profiles(entry, by, profiles),
            ImportAction::RecordExport { private } => self.record_export(entry, by, *private, None),
            ImportAction::RecordQueriedExport { private, query } => {
                self.record_export(entry, by, *private, Some(query))
            }
        }
    }

    /// Begins an import, or resumes the running one if it has this digest.
    fn begin_import(&mut self, entry: Entry, by: AccountId, digest: ArchiveDigest) -> ExecResult {
        self.check_permission(by, Permission::Import)?;
        if self.imports.finished.values().any(|finished| *finished == digest) {
            return Err(Rejection::AlreadyImported);
        }
        let (import, change) = match &self.imports.running {
            Some(running) if running.status.digest != digest => {
                return Err(Rejection::ImportRunning);
            }
            Some(running) => (running.status.id, ImportChange::Resumed),
            None => {
                let status = ImportStatus {
                    id: ImportId(entry.index),
                    digest,
                    by,
                    began_us: entry.time_us,
                    next_step: 0,
                    skipped_messages: 0,
                    skipped_other: 0,
                };
                self.imports.running =
                    Some(Import { status, accounts: Map::new(), conversations: Map::new() });
                (status.id, ImportChange::Begun)
            }
        };
        self.remove_import_uploads(entry, by);
        self.audit(entry, by, AuditAction::Import { change });
        Ok((CommandResponse::ImportBegun { import }, None))
    }

    fn end_import(
        &mut self,
        entry: Entry,
        by: AccountId,
        change: ImportChange,
    ) -> Result<Event, Rejection> {
        let import = self.imports.running.take().ok_or(Rejection::NoSuchImport)?;
        for (id, _) in import.conversations.values() {
            self.unlock(*id);
        }
        self.advance_sources(&import.status);
        if change == ImportChange::Finished {
            self.imports.finished.insert(import.status.id, import.status.digest);
            if self.imports.finished.len() > FINISHED_IMPORTS_MAX {
                self.imports.finished.pop_first();
            }
        }
        self.remove_import_uploads(entry, by);
        self.audit(entry, by, AuditAction::Import { change });
        Ok(Event::ImportEnded { index: entry.index })
    }

    fn remove_import_uploads(&mut self, entry: Entry, by: AccountId) {
        let is_marked = |id: &FileId| {
            self.files.get(*id).is_some_and(|file| file.metadata.starts_with(UPLOAD_MARK))
        };
        for file in self.files.uploads_of(by).filter(is_marked).collect::<Vec<_>>() {
            self.remove_file(entry, file);
        }
    }

    /// Applies a step if it is the next one. Its request id is not remembered, because its number identifies it.
    pub(crate) fn apply_import_step(
        &mut self,
        entry: Entry,
        command: &ImportStep,
        origin: &Origin,
    ) -> Applied {
        let ImportStep { account, session, import, number, step } = command;
        let caller = Caller { account: *account, session: *session };
        if let Err(rejection) = self.check_importer(caller, entry.time_us) {
            return Applied::rejected(rejection);
        }
        let repeated = Applied::repeated(Ok(CommandResponse::StepApplied { has_body: false }));
        let running = self.imports.running.as_ref().filter(|it| it.status.id == *import);
        match running.map(|running| running.status.next_step) {
            None if self.is_import_finished(*import) => repeated,
            None => Applied::rejected(Rejection::NoSuchImport),
            Some(next) if *number < next => repeated,
            Some(next) if *number > next => Applied::rejected(Rejection::OutOfOrder),
            Some(_) => Applied::fresh(
                self.execute_sourced_step(entry, *account, step, origin).map(|effect| {
                    if let Some(Import { status, .. }) = &mut self.imports.running {
                        status.next_step += 1;
                        status.skipped_messages += effect.skipped_messages;
                        status.skipped_other += effect.skipped_other;
                    }
                    (CommandResponse::StepApplied { has_body: effect.has_body }, effect.event)
                }),
            ),
        }
    }

    fn check_importer(&self, caller: Caller, time_us: u64) -> Result<(), Rejection> {
        match self.credential(caller, time_us) {
            None => Err(Rejection::SessionEnded),
            Some(Credential::Token(_) | Credential::SlashCommand) => {
                Err(Rejection::SessionRequired)
            }
            Some(Credential::Login) if self.must_enroll(caller.account) => {
                Err(Rejection::EnrollmentRequired)
            }
            Some(Credential::Login) => self.check_permission(caller.account, Permission::Import),
        }
    }

    fn execute_step(
        &mut self,
        entry: Entry,
        by: AccountId,
        step: &Step,
    ) -> Result<Effect, Rejection> {
        match step {
            Step::Account(account) => self.import_account(entry, by, account),
            Step::Conversation(conversation) => self.import_conversation(entry, by, conversation),
            Step::Members { conversation, accounts } => {
                self.import_members(entry, *conversation, accounts)
            }
            Step::Message(message) => self.import_message(entry, by, message),
            Step::Reactions { conversation, seq, emoji, accounts } => {
                self.import_reactions((*conversation, *seq), emoji, accounts)
            }
            Step::Unlock { conversation } => {
                self.unlock(*conversation);
                Ok(Effect::default())
            }
            Step::Finish => {
                let event = self.end_import(entry, by, ImportChange::Finished)?;
                Ok(Effect { event: Some(event), ..Effect::default() })
            }
        }
    }

    /// Whether the account may be uploading for the running import. Its file quota then does not apply, because its
    /// own imported files could fill it and block everybody else's.
    pub(crate) fn is_importing(&self, account: AccountId) -> bool {
        self.visible_import(account).is_ok()
    }

    /// The running import, which a step is known to belong to.
    fn running_import(&mut self) -> &mut Import {
        match &mut self.imports.running {
            Some(import) => import,
            None => unreachable!("steps are executed only while their import runs"),
        }
    }

    /// The running import.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`] or [`Rejection::NoSuchImport`].
    pub fn import_status(&self, reader: AccountId) -> Result<ImportStatus, Rejection> {
        self.visible_import(reader).map(|import| import.status)
    }

    /// Whether this import is one of the last [`FINISHED_IMPORTS_MAX`] that finished.
    #[must_use]
    pub fn is_import_finished(&self, import: ImportId) -> bool {
        self.imports.finished.contains_key(&import)
    }

    /// The ids and usernames of the running import's accounts in step order, after the first `skip`.
    ///
    /// # Errors
    /// As [`State::import_status`], and [`Rejection::LimitInvalid`].
    pub fn imported_accounts(
        &self,
        reader: AccountId,
        skip: u64,
        limit: usize,
    ) -> Result<Vec<(AccountId, String)>, Rejection> {
        let ids = self.visible_import(reader)?.accounts.after(Bound::Included(&skip));
        let page = ids.take(limits::page(limit)?);
        Ok(page.map(|(_, id)| (*id, self.account_known(*id).name.clone())).collect())
    }

    /// The ids of the running import's conversations in step order, after the first `skip`. A channel has the name
    /// that its step gave it.
    ///
    /// # Errors
    /// As [`State::imported_accounts`].
    pub fn imported_conversations(
        &self,
        reader: AccountId,
        skip: u64,
        limit: usize,
    ) -> Result<Vec<(ConversationId, Option<String>)>, Rejection> {
        let ids = self.visible_import(reader)?.conversations.after(Bound::Included(&skip));
        let page = ids.take(limits::page(limit)?);
        Ok(page.map(|(_, (id, name))| (*id, name.as_ref().map(|it| it.as_str().into()))).collect())
    }

    fn visible_import(&self, reader: AccountId) -> Result<&Import, Rejection> {
        self.check_permission(reader, Permission::Import)?;
        self.imports.running.as_ref().ok_or(Rejection::NoSuchImport)
    }
}

/// Appends a value to a list whose keys are positions.
fn append<T: Clone>(list: &mut Map<u64, T>, value: T) {
    list.insert(list.len() as u64, value);
}
