//! Imports: beginning, resuming and abandoning one, and proposing its steps.
//!
//! Invariants:
//! - no step enters the log before its caller's permission and the sizes of its fields are checked;
//! - steps take at most a quarter of the driver's queue, however many requests carry them.

use chat::{
    AccountId, Action, Body, Command, ConversationId, Rejection, RequestId, State,
    bots::cards,
    import::{
        ArchiveDigest, Earlier, IMPORTED_PROFILES_MAX, ImportAction, ImportId, ImportStatus,
        ImportStep, Origin, STEP_ACCOUNTS_MAX, SourcedStep, Step, check_profiles,
    },
    limits,
    profiles::about::SetAbout,
};
use tokio::task::spawn_blocking;

use super::{mentions, mentions::Mentioned};
use crate::{
    clock::repeat::is_known_zone,
    config::{Limits, size},
    service::{Caller, Kind, RequestContext, ServiceError, SubmitError, context::page_size},
};

/// Steps in one request.
pub const STEPS_PER_REQUEST_MAX: usize = 256;
/// Items in a page of earlier imports. Each page visits all conversations, so it is large.
const EARLIER_PAGE_ITEMS: usize = 2_000;

/// The running import.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct RunningImport {
    /// Its progress.
    pub status: ImportStatus,
    /// The username of the owner who began it.
    pub by: String,
}

/// The accounts or conversations of the running import, in step order.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct ImportedPage<T> {
    /// The items of this page.
    pub items: Vec<T>,
    /// The number of items to skip for the next page, or `None` at the end.
    pub next: Option<u64>,
}

impl RequestContext {
    /// Begins an import, or resumes the running one if it has this digest.
    ///
    /// # Errors
    /// The caller is not an owner, another import is running, or one with this digest has finished.
    pub async fn begin_import(
        &self,
        caller: Caller,
        request: RequestId,
        digest: ArchiveDigest,
    ) -> Result<RunningImport, ServiceError> {
        self.execute_import_action(caller, request, ImportAction::Begin { digest }).await?;
        // A retry succeeds even if the import has ended since.
        let running = self.read_state(|state| running_import(state, caller))?;
        if running.status.digest == digest {
            Ok(running)
        } else {
            Err(Rejection::ImportRunning.into())
        }
    }

    /// Returns the running import.
    ///
    /// # Errors
    /// The caller is not an owner, or no import is running.
    pub async fn import_status(&self, caller: Caller) -> Result<RunningImport, ServiceError> {
        self.require_importer(caller).await?;
        Ok(self.read_state(|state| running_import(state, caller))?)
    }

    /// Ends the running import early.
    ///
    /// # Errors
    /// The caller is not an owner, or no import is running.
    pub async fn abandon_import(
        &self,
        caller: Caller,
        request: RequestId,
    ) -> Result<(), ServiceError> {
        self.execute_import_action(caller, request, ImportAction::Abandon).await
    }

    /// Sets the job titles and time zones of unclaimed accounts. Returns the time zones that are left out, because
    /// this node does not know them.
    ///
    /// # Errors
    /// The caller is not an owner, no import is running, or the profiles are too many or invalid.
    pub async fn import_profiles(
        &self,
        caller: Caller,
        request: RequestId,
        mut profiles: Vec<(AccountId, SetAbout)>,
    ) -> Result<Vec<String>, ServiceError> {
        if profiles.len() > IMPORTED_PROFILES_MAX {
            let message = format!("a request can have at most {IMPORTED_PROFILES_MAX} profiles");
            return Err(ServiceError::malformed(message));
        }
        check_profiles(&profiles)?;
        let is_unknown = |zone: &mut String| !zone.is_empty() && !is_known_zone(zone);
        let unknown = profiles.iter_mut().filter_map(|(_, it)| it.time_zone.take_if(is_unknown));
        let unknown = unknown.collect();
        self.execute_import_action(caller, request, ImportAction::SetProfiles { profiles }).await?;
        Ok(unknown)
    }

    /// Lists the ids and usernames of the running import's accounts, after the first `skip`.
    ///
    /// # Errors
    /// As [`import_status`](Self::import_status), or `limit` is too large.
    pub async fn imported_accounts(
        &self,
        caller: Caller,
        skip: u64,
        limit: Option<usize>,
    ) -> Result<ImportedPage<(AccountId, String)>, ServiceError> {
        self.imported_page(caller, skip, limit, State::imported_accounts).await
    }

    /// Lists the ids and channel names of the running import's conversations, after the first `skip`.
    ///
    /// # Errors
    /// As [`imported_accounts`](Self::imported_accounts).
    pub async fn imported_conversations(
        &self,
        caller: Caller,
        skip: u64,
        limit: Option<usize>,
    ) -> Result<ImportedPage<(ConversationId, Option<String>)>, ServiceError> {
        self.imported_page(caller, skip, limit, State::imported_conversations).await
    }

    /// Lists the accounts and conversations of earlier imports, after the first `skip`.
    ///
    /// # Errors
    /// The caller is not an owner, or `limit` is too large.
    pub async fn earlier_imports(
        &self,
        caller: Caller,
        skip: u64,
        limit: Option<usize>,
    ) -> Result<ImportedPage<Earlier>, ServiceError> {
        let limit = if limit.is_some() { page_size(limit)? } else { EARLIER_PAGE_ITEMS };
        self.require_importer(caller).await?;
        let (state, first) =
            (self.read_state(State::clone), usize::try_from(skip).unwrap_or(usize::MAX));
        let items =
            spawn_blocking(move || state.earlier_imports(caller.account, first, limit)).await;
        let items = items
            .map_err(|_stopped| ServiceError::unavailable("busy", "the node is stopping"))??;
        Ok(ImportedPage { next: (items.len() == limit).then(|| skip + limit as u64), items })
    }

    async fn imported_page<T>(
        &self,
        caller: Caller,
        skip: u64,
        limit: Option<usize>,
        list: impl FnOnce(&State, AccountId, u64, usize) -> Result<Vec<T>, Rejection>,
    ) -> Result<ImportedPage<T>, ServiceError> {
        let limit = page_size(limit)?;
        self.require_importer(caller).await?;
        let items = self.read_state(|state| list(state, caller.account, skip, limit))?;
        let next = (items.len() == limit).then(|| skip + limit as u64);
        Ok(ImportedPage { items, next })
    }

    /// Applies `steps` in order. `first` is the number of the first one. Steps that were applied before are ignored,
    /// so the request can be repeated. The mentions of a message are taken from its text.
    ///
    /// # Errors
    /// The caller is not an owner, the import is not running, or a step is invalid. The error then names the step,
    /// and earlier steps may have been applied.
    pub async fn import_steps(
        &self,
        caller: Caller,
        import: ImportId,
        first: u64,
        steps: Vec<SourcedStep>,
    ) -> Result<(), ServiceError> {
        check_steps(first, &steps)?;
        // A barrier for each request would double an import's round trips. The fold checks every step again.
        if !self.expects_step(caller, import, first) {
            self.require_importer(caller).await?;
        }
        let _permit = self.service.shared.import_batches.take().ok_or_else(|| {
            ServiceError::unavailable("busy", "this node is applying other steps of the import")
        })?;
        let Some(next) = self.read_state(|state| next_step(state, caller, import))? else {
            return Ok(());
        };
        if first > next {
            let hint = format!("continue with step {next}");
            return Err(ServiceError { hint, ..at_step(first, Rejection::OutOfOrder.into()) });
        }
        let mut commands = Vec::new();
        for (number, (mut step, origin)) in
            (first..).zip(steps).filter(|(number, _)| *number >= next)
        {
            self.find_mentions(&mut step);
            let Caller { account, session, .. } = caller;
            let step = Box::new(ImportStep { account, session, import, number, step });
            let body = if origin == Origin::default() {
                Body::Import(step)
            } else {
                Body::SourcedImport(step, Box::new(origin))
            };
            commands.push(Command::new(self.service.request_id()?, body));
        }
        self.submit_steps(next, &commands).await
    }

    /// Whether this node's state, which may be stale, allows the caller to continue the import with this step.
    fn expects_step(&self, caller: Caller, import: ImportId, number: u64) -> bool {
        caller.require_session().is_ok()
            && self.read_untracked(|state| {
                caller.check_role(state, self.service.clock_us(), chat::Role::Owner).is_ok()
                    && next_step(state, caller, import) == Ok(Some(number))
            })
    }

    /// Proposes the steps in a pipeline. `first` is the number of the first one.
    async fn submit_steps(&self, first: u64, commands: &[Command]) -> Result<(), ServiceError> {
        let window = pipeline_len(&self.service.inner.limits);
        let mut applied = 0;
        while applied < commands.len() {
            let batch = commands[applied..].iter().take(window);
            let outcomes: Vec<_> = batch.map(|command| self.submit(command)).collect();
            for (position, outcome) in outcomes.into_iter().enumerate() {
                match outcome.await {
                    Ok(_) => applied += 1,
                    // It overtook an earlier step that had to be proposed again.
                    Err(error) if position > 0 && error.code == Rejection::OutOfOrder.code() => {
                        break;
                    }
                    Err(error) if error.is_client_error() => {
                        return Err(at_step(first + applied as u64, error));
                    }
                    // "Nothing was done" would be false. A full disk and the like are reported by the retry.
                    Err(_) if applied > 0 => return Err(SubmitError::OutcomeUnknown.into()),
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(())
    }

    fn find_mentions(&self, step: &mut Step) {
        let Step::Message(message) = step else { return };
        let find = |name: &str| self.read_untracked(|state| state.undeleted_account(name));
        let Mentioned { accounts, everyone, .. } = mentions::resolve(&message.text, find);
        (message.mentions, message.everyone) = (accounts, everyone);
    }

    async fn execute_import_action(
        &self,
        caller: Caller,
        request: RequestId,
        action: ImportAction,
    ) -> Result<(), ServiceError> {
        self.require_importer(caller).await?;
        self.execute(caller, request, Action::Import(action)).await.map(drop)
    }

    /// Requires an owner's login session, as of the newest state.
    async fn require_importer(&self, caller: Caller) -> Result<(), ServiceError> {
        self.require_role(caller, chat::Role::Owner).await
    }
}

fn running_import(state: &State, caller: Caller) -> Result<RunningImport, Rejection> {
    let status = state.import_status(caller.account)?;
    Ok(RunningImport { status, by: state.name(status.by).unwrap_or_default() })
}

/// The number of the import's next step, or `None` if it has finished.
fn next_step(state: &State, caller: Caller, import: ImportId) -> Result<Option<u64>, Rejection> {
    if state.is_import_finished(import) {
        return Ok(None);
    }
    let status = state.import_status(caller.account)?;
    if status.id == import { Ok(Some(status.next_step)) } else { Err(Rejection::NoSuchImport) }
}

/// The number of steps that may be in flight at once.
fn pipeline_len(limits: &Limits) -> usize {
    (size(limits.queued_requests) / 4).clamp(1, STEPS_PER_REQUEST_MAX)
}

fn at_step(number: u64, error: ServiceError) -> ServiceError {
    ServiceError { message: format!("step {number}: {}", error.message), ..error }
}

/// Validates everything about a request's steps that does not depend on the state. Valid steps fit a command.
///
/// # Errors
/// There are too many steps, or a field is invalid.
pub fn check_steps(first: u64, steps: &[SourcedStep]) -> Result<(), ServiceError> {
    if steps.len() > STEPS_PER_REQUEST_MAX {
        let message = format!("a request can have at most {STEPS_PER_REQUEST_MAX} steps");
        return Err(ServiceError::new(Kind::TooLarge, "too_large", message, "send less at a time"));
    }
    if first.checked_add(steps.len() as u64 + 1).is_none() {
        return Err(ServiceError::malformed("the number of the first step is too large"));
    }
    let check = |(number, (step, origin)): (u64, &SourcedStep)| {
        check_step(step)
            .and_then(|()| Ok(origin.check(step)?))
            .map_err(|error| at_step(number, error))
    };
    (first..).zip(steps).try_for_each(check)
}

fn check_step(step: &Step) -> Result<(), ServiceError> {
    match step {
        Step::Account(account) => {
            check_name(&account.name)?;
            Ok(limits::display_name(&account.display_name)?)
        }
        Step::Conversation(conversation) => {
            check_name(&conversation.name)?;
            limits::topic(&conversation.topic)?;
            check_accounts(&conversation.members)
        }
        Step::Members { accounts, .. } => check_accounts(accounts),
        Step::Message(message) => {
            limits::caption(&message.text)?;
            if message.files.len() > limits::FILES_PER_MESSAGE_MAX {
                return Err(Rejection::TooManyFiles.into());
            }
            cards::are_valid(&message.cards, &message.text).ok_or_else(|| {
                invalid_step("there are too many cards or fields, or one points outside the text")
            })
        }
        Step::Reactions { emoji, accounts, .. } => {
            limits::reaction(emoji)?;
            check_accounts(accounts)
        }
        Step::Unlock { .. } | Step::Finish => Ok(()),
    }
}

fn check_name(name: &str) -> Result<(), Rejection> {
    if limits::is_name(name) { Ok(()) } else { Err(Rejection::NameInvalid) }
}

fn check_accounts(accounts: &[AccountId]) -> Result<(), ServiceError> {
    if accounts.len() > STEP_ACCOUNTS_MAX {
        return Err(invalid_step(&format!("a step can list at most {STEP_ACCOUNTS_MAX} accounts")));
    }
    Ok(())
}

fn invalid_step(message: &str) -> ServiceError {
    let code = Rejection::ImportStepInvalid.code();
    ServiceError::new(Kind::OutOfBounds, code, message, "correct the step, or split it")
}

#[cfg(test)]
mod tests {
    use chat::{
        FileId, SessionId,
        bots::cards::{CARD_FIELDS_MAX, CARDS_MAX, Card, CardField, Span},
        import::{ConversationKind, NewAccount, NewConversation, NewMessage},
    };

    use super::*;

    fn longest_message() -> NewMessage {
        let end = u16::try_from(limits::TEXT_BYTES_MAX).unwrap();
        let span = Span { start: end, end };
        let field = CardField { title: span, value: span, short: true };
        let card = Card {
            pretext: span,
            title: span,
            link: span,
            text: span,
            fields: vec![field; CARD_FIELDS_MAX / CARDS_MAX],
            footer: span,
            color: Some([255; 3]),
        };
        NewMessage {
            conversation: ConversationId(u64::MAX),
            seq: u64::MAX,
            author: AccountId(u64::MAX),
            time_us: u64::MAX,
            text: "x".repeat(limits::TEXT_BYTES_MAX),
            cards: vec![card; CARDS_MAX],
            reply_to: Some(u64::MAX),
            mentions: vec![AccountId(u64::MAX); limits::MENTIONS_MAX],
            files: vec![FileId(u64::MAX); limits::FILES_PER_MESSAGE_MAX],
            ..NewMessage::default()
        }
    }

    fn longest_conversation() -> NewConversation {
        NewConversation {
            kind: ConversationKind::Private,
            name: "x".repeat(limits::NAME_BYTES_MAX),
            topic: "x".repeat(limits::TOPIC_BYTES_MAX),
            created_us: u64::MAX,
            archived: true,
            replace: true,
            members: vec![AccountId(u64::MAX); STEP_ACCOUNTS_MAX],
        }
    }

    #[test]
    fn the_longest_valid_steps_fit_a_command() {
        for step in [Step::Message(longest_message()), Step::Conversation(longest_conversation())] {
            check_step(&step).unwrap();
            let (account, session) = (AccountId(u64::MAX), SessionId(u64::MAX));
            let step =
                ImportStep { account, session, import: ImportId(u64::MAX), number: u64::MAX, step };
            let command = Command::new(RequestId::new(1, 1), Body::Import(Box::new(step)));
            assert_eq!(Command::decode(&command.encode()).unwrap(), command);
        }
    }

    #[test]
    fn an_oversized_field_is_rejected_with_the_number_of_its_step() {
        let message = |change: fn(&mut NewMessage)| {
            let mut message = longest_message();
            change(&mut message);
            Step::Message(message)
        };
        let channel = |change: fn(&mut NewConversation)| {
            let mut conversation = longest_conversation();
            change(&mut conversation);
            Step::Conversation(conversation)
        };
        let account = |name: &str, display_name: &str| {
            let (name, display_name) = (name.into(), display_name.into());
            Step::Account(NewAccount { name, display_name, ..NewAccount::default() })
        };
        let conversation = ConversationId(1);
        let reactions = |emoji: &str, count| {
            let accounts = vec![AccountId(1); count];
            Step::Reactions { conversation, seq: 1, emoji: emoji.into(), accounts }
        };
        let accounts = vec![AccountId(1); STEP_ACCOUNTS_MAX + 1];
        for (step, rejection) in [
            (message(|it| it.text.push('x')), Rejection::TextTooLong),
            (message(|it| it.files.push(FileId(1))), Rejection::TooManyFiles),
            (message(|it| it.cards.push(Card::default())), Rejection::ImportStepInvalid),
            (message(|it| it.text.clear()), Rejection::ImportStepInvalid),
            (channel(|it| it.name.push('x')), Rejection::NameInvalid),
            (channel(|it| it.topic.push('x')), Rejection::TopicInvalid),
            (channel(|it| it.members.push(AccountId(1))), Rejection::ImportStepInvalid),
            (account(&"x".repeat(33), ""), Rejection::NameInvalid),
            (account("x", &"x".repeat(65)), Rejection::ProfileInvalid),
            (reactions(&"👍".repeat(100), 1), Rejection::EmojiInvalid),
            (reactions("👍", STEP_ACCOUNTS_MAX + 1), Rejection::ImportStepInvalid),
            (Step::Members { conversation, accounts }, Rejection::ImportStepInvalid),
        ] {
            let error = check_steps(7, &[Step::Finish, step].map(|it| (it, Origin::default())))
                .unwrap_err();
            assert_eq!(error.code, rejection.code());
            assert!(error.message.starts_with("step 8: "), "{}", error.message);
        }
    }

    #[test]
    fn the_count_and_the_numbers_of_steps_are_limited() {
        let steps = vec![(Step::Finish, Origin::default()); STEPS_PER_REQUEST_MAX + 1];
        check_steps(0, &steps[1..]).unwrap();
        assert_eq!(check_steps(0, &steps).unwrap_err().code, "too_large");
        assert_eq!(check_steps(u64::MAX, &[]).unwrap_err().code, "malformed");
    }

    #[test]
    fn steps_leave_most_of_the_queue_to_other_requests() {
        assert_eq!(pipeline_len(&Limits::DEFAULT), STEPS_PER_REQUEST_MAX);
        assert_eq!(pipeline_len(&Limits { queued_requests: 16, ..Limits::DEFAULT }), 4);
    }
}
