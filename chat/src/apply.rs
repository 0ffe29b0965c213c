//! Applies one log entry to the state.
//!
//! Every command passes the same checks, in this order: its token's scope, its request id (a retry gets the remembered
//! outcome and has no effect), its session, the limits of guests, then its own rules. A command changes the state only after passing all of
//! them, so a rejection changes nothing but the remembered requests, the token's last use, and the count
//! of wrong second-factor codes.

use crate::{
    api_tokens::scope::Credential,
    command::{
        Action, Body, Command, MessageAction,
        class::{ERASES, GUEST, SECRET, UNENROLLED},
    },
    id::{AccountId, SessionId},
    import::Origin,
    limits::{LEVEL_11, LEVEL_15},
    outcome::{Accepted, Applied, CommandResponse, Event},
    rejection::Rejection,
    request::{Admission, RequestId},
    state::State,
};

/// The index and timestamps of the entry being applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    pub(crate) index: u64,
    /// Log time.
    pub(crate) time_us: u64,
    /// The time that request ids are checked against: the leader's timestamp, which is never above log time. At
    /// feature level 1 it is log time.
    pub(crate) clock_us: u64,
    /// Whether it is a batch, which can have several audit records.
    pub(crate) is_batch: bool,
}

/// The account and session that perform an action.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Caller {
    pub(crate) account: AccountId,
    pub(crate) session: SessionId,
}

/// The result of executing a command.
pub(crate) type ExecResult = Result<(CommandResponse, Option<Event>), Rejection>;

impl State {
    /// Applies the command at `index`, which the leader timestamped with `stamp_us`.
    ///
    /// # Panics
    /// If `index` is not the next index.
    pub fn apply(&mut self, index: u64, stamp_us: u64, command: &Command) -> Applied {
        let entry = self.begin(index, stamp_us);
        let request = command.request();
        let applied = match command.body() {
            Body::Register(register) => self.register(entry, request, register),
            Body::Login(login) => self.login(entry, request, login, None),
            Body::Act { account, session, action } => self.apply_once(
                entry,
                request,
                Caller { account: *account, session: *session },
                action,
            ),
            Body::Reset(reset) => self.reset(entry, request, reset, None),
            Body::VerifiedSignIn(sign_in) => self.sign_in_verified(entry, request, sign_in),
            Body::DeviceSignIn(sign_in) => self.sign_in_on_device(entry, request, sign_in),
            Body::System(action) => self.apply_system(entry, action),
            Body::Import(step) => self.apply_import_step(entry, step, &Origin::default()),
            Body::SourcedImport(step, origin) => self.apply_import_step(entry, step, origin),
            Body::Due(due) => Applied::fresh(self.apply_due(entry, due, None)),
            Body::RepeatedDue(due, next_us) => {
                Applied::fresh(self.apply_due(entry, due, Some(*next_us)))
            }
            Body::Tick(tick) => self.tick(entry, tick),
            Body::FileChunk(chunk) => self.add_chunk(entry, chunk),
            Body::FileTick(tick) => self.file_tick(entry, *tick),
        };
        if command.has_content() && !applied.is_retained() {
            // Rejected or a duplicate: this entry's content will never be read, so it must be erased.
            self.erasure.record_deletion(entry.time_us);
        }
        if self.level >= LEVEL_15 && command.body().class().has(ERASES) {
            self.erasure.record_deletion(entry.time_us);
        }
        self.queue_links(command, applied.event);
        self.sweep_next(entry);
        self.end(entry, &applied.outcome);
        applied
    }

    /// Checks the request id and the session, then executes the action at most once.
    fn apply_once(
        &mut self,
        entry: Entry,
        request: RequestId,
        caller: Caller,
        action: &Action,
    ) -> Applied {
        let Caller { account, session } = caller;
        let class = action.class();
        // The hash excludes the session: a client that had to log in again retries with the same id.
        let body_hash = action.hash();
        let Some(actor) = self.accounts.get(account) else {
            return Applied::rejected(Rejection::SessionEnded);
        };
        // Checked before a retry too, which can return a secret.
        let credential = self.credential(caller, entry.time_us);
        if let Some(Err(rejection)) = credential.map(|credential| credential.check(action)) {
            return Applied::rejected(rejection);
        }
        if credential.is_none() && self.level >= LEVEL_11 && class.has(SECRET) {
            return Applied::rejected(Rejection::SessionEnded);
        }
        let is_remembered = !matches!(action, Action::Message(MessageAction::MarkAsOf { .. }));
        let admission = if is_remembered {
            actor.requests.admit(request, body_hash, entry)
        } else {
            Admission::Fresh
        };
        match admission {
            Admission::Repeated(result) => {
                let result = self.retry_action(entry, caller, action, result);
                return Applied::repeated(result);
            }
            Admission::Rejected(rejection) => return Applied::rejected(rejection),
            Admission::Fresh => {}
        }
        match credential {
            // Not remembered, so that the request can be retried in a new session.
            None => return Applied::rejected(Rejection::SessionEnded),
            Some(Credential::Token(_)) => self.api_tokens.record_use(session, entry.time_us),
            Some(Credential::Login) if self.must_enroll(account) && !class.has(UNENROLLED) => {
                return Applied::rejected(Rejection::EnrollmentRequired);
            }
            Some(Credential::Login | Credential::SlashCommand) => {}
        }
        let executed = if self.is_guest(account) && !class.has(GUEST) {
            Err(Rejection::NotForGuests)
        } else {
            self.apply_action(entry, account, session, action)
        };
        if is_remembered && executed != Err(Rejection::OutOfOrder) {
            let result = executed.map(|(response, _)| response);
            self.remember(account, request, body_hash, result);
        }
        Applied::fresh(executed)
    }
}

impl Applied {
    /// Whether the command's content is now readable and must stay in the log. The entry that begins a file has no
    /// content to read, so it counts as retained.
    pub(crate) const fn is_retained(&self) -> bool {
        let is_stored = matches!(
            self.outcome,
            Ok(Accepted {
                response: CommandResponse::ChunkAdded { .. }
                    | CommandResponse::FileBegun { .. }
                    | CommandResponse::StepApplied { has_body: true },
                repeated: false
            })
        );
        is_stored || self.event.is_some()
    }

    pub(crate) fn fresh(executed: ExecResult) -> Self {
        match executed {
            Ok((response, event)) => {
                Self { outcome: Ok(Accepted { response, repeated: false }), event }
            }
            Err(rejection) => Self::rejected(rejection),
        }
    }

    pub(crate) fn repeated(result: Result<CommandResponse, Rejection>) -> Self {
        Self { outcome: result.map(|response| Accepted { response, repeated: true }), event: None }
    }

    pub(crate) const fn rejected(rejection: Rejection) -> Self {
        Self { outcome: Err(rejection), event: None }
    }
}
