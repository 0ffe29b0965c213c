//! Applies one log entry to the state.
//!
//! Every command passes the same checks, in this order: its request id (a retry gets the remembered outcome and has
//! no effect), its session, then its own rules. A command changes the state only after passing all of them, so a
//! rejection changes nothing but the remembered requests.

mod access;
mod account;
mod avatar;
mod channel;
mod channel_deletion;
mod emoji;
mod file;
mod group_dm;
mod image;
mod mentions;
mod message;
mod moderation;
mod pins;
mod reactions;
mod retention;
mod revocation;
mod saved;
mod sweep;
mod team;

use mentions::Recipients;

use crate::{
    command::{Action, Body, Command, MessageAction, Posting},
    hash,
    id::{AccountId, SessionId},
    limits::THREADS_LEVEL,
    outcome::{Accepted, Applied, CommandResponse, Event},
    rejection::Rejection,
    request::{Admission, RequestId},
    state::State,
};

/// The frozen variant index of [`Action::Send`].
const SEND_VARIANT: u32 = 5;

/// The index and timestamps of the entry being applied.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Entry {
    pub(crate) index: u64,
    /// Log time.
    pub(crate) time_us: u64,
    /// The time that request ids are checked against: the leader's timestamp, which is never above log time. At
    /// feature level 1 it is log time.
    pub(crate) clock_us: u64,
}

/// The account and session that perform an action.
#[derive(Clone, Copy, Debug)]
struct Caller {
    account: AccountId,
    session: SessionId,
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
            Body::Login(login) => self.login(entry, request, login),
            Body::Act { account, session, action } => self.act_once(
                entry,
                request,
                Caller { account: *account, session: *session },
                action,
            ),
            Body::Reset(reset) => self.reset(entry, request, reset),
            Body::Tick(tick) => self.tick(entry, tick),
            Body::Piece(piece) => self.add_piece(entry, piece),
            Body::FileTick(tick) => self.file_tick(entry, *tick),
        };
        if command.has_content() && !applied.is_retained() {
            // Rejected or a duplicate: this entry's content will never be read, so it must be erased.
            self.erasure.record_deletion(entry.time_us);
        }
        self.sweep_next(entry);
        self.end(entry, &applied.outcome);
        applied
    }
}

impl State {
    /// Checks the request id and the session, then executes the action at most once.
    fn act_once(
        &mut self,
        entry: Entry,
        request: RequestId,
        Caller { account, session }: Caller,
        action: &Action,
    ) -> Applied {
        // The hash excludes the session: a client that had to log in again retries with the same id.
        let body_hash = action.hash();
        let Some(actor) = self.accounts.get(account) else {
            return Applied::refused(Rejection::SessionEnded);
        };
        match actor.requests.admit(request, body_hash, entry) {
            Admission::Repeated(result) => {
                let result = match action {
                    Action::OpenToken { token_hash } => {
                        self.reopen_access(entry, Caller { account, session }, result, *token_hash)
                    }
                    Action::Team(act) => {
                        result.and_then(|answer| self.retry_team_action(act, answer))
                    }
                    Action::Logout { .. }
                    | Action::CreateChannel { .. }
                    | Action::Join { .. }
                    | Action::Leave { .. }
                    | Action::Invite { .. }
                    | Action::Send { .. }
                    | Action::Mark { .. }
                    | Action::SetRegistration { .. }
                    | Action::Edit { .. }
                    | Action::Delete { .. }
                    | Action::SetPassword { .. }
                    | Action::DeleteAccount { .. }
                    | Action::SetEraseWithin { .. }
                    | Action::Talk(_)
                    | Action::File(_)
                    | Action::Face(_) => result,
                };
                return Applied::repeated(result);
            }
            Admission::Refused(rejection) => return Applied::refused(rejection),
            Admission::Fresh => {}
        }
        if actor.sessions.get(&session).is_none_or(|session| session.has_ended(entry.time_us)) {
            // Not remembered, so that the request can be retried in a new session.
            return Applied::refused(Rejection::SessionEnded);
        }
        let done = self.act(entry, account, session, action);
        if done != Err(Rejection::OutOfOrder) {
            let result = done.map(|(answer, _)| answer);
            self.remember(account, request, body_hash, result);
        }
        Applied::fresh(done)
    }

    fn act(
        &mut self,
        entry: Entry,
        account: AccountId,
        session: SessionId,
        action: &Action,
    ) -> ExecResult {
        match action {
            Action::Logout { session } => self.log_out(entry, account, *session),
            Action::CreateChannel { name, private, topic } => self.create_channel(
                entry,
                account,
                channel::NewChannel { name, topic, private: *private },
            ),
            Action::Join { channel } => self.join(entry, account, channel),
            Action::Leave { channel } => self.leave(entry, account, channel),
            Action::Invite { channel, user } => self.invite(entry, account, channel, user),
            Action::Send { to, text, reply_to, after_request } => {
                self.check_order(entry, account, *after_request)?;
                let sent =
                    self.send(entry, account, to, message::Draft { text, reply_to: *reply_to })?;
                if self.level < THREADS_LEVEL {
                    return Ok(sent);
                }
                let is_reply = reply_to.is_some();
                Ok(self.record_mentions(
                    account,
                    sent,
                    Recipients { is_reply, ..Recipients::default() },
                ))
            }
            Action::Mark { to, upto } => self.mark(entry, account, to, *upto),
            Action::SetRegistration { registration } => {
                self.set_registration(account, entry, *registration)
            }
            Action::Edit { message, text } => self.edit(entry, account, *message, text),
            Action::Delete { message } => self.delete(entry, account, *message),
            Action::SetPassword { password_generation, password_hash } => {
                self.set_password(account, session, *password_generation, password_hash)
            }
            Action::DeleteAccount { password_generation, erase_messages } => {
                self.delete_account(entry, account, *password_generation, *erase_messages)
            }
            Action::OpenToken { token_hash } => {
                self.open_access(entry, account, session, *token_hash)
            }
            Action::SetEraseWithin { within_us } => {
                self.set_erase_within(account, entry, *within_us)
            }
            Action::Team(act) => self.apply_team_action(entry, account, session, act),
            Action::Talk(act) => self.apply_message_action(entry, account, act),
            Action::File(act) => self.apply_file_action(entry, account, act),
            Action::Face(act) => self.apply_image_action(entry, account, act),
        }
    }
}

impl Action {
    /// Hashes the action for comparison with a retry, excluding fields that change on every attempt.
    fn hash(&self) -> u64 {
        let of = |action: &Self| hash::continued(hash::START, &(hash::Tag::Act, action));
        match self {
            Self::SetPassword { password_hash, .. } => of(&Self::SetPassword {
                password_generation: 0,
                password_hash: password_hash.clone(),
            }),
            Self::DeleteAccount { erase_messages, .. } => {
                of(&Self::DeleteAccount { password_generation: 0, erase_messages: *erase_messages })
            }
            Self::OpenToken { .. } => of(&Self::OpenToken { token_hash: [0; 32] }),
            Self::Team(act) => of(&Self::Team(act.without_token())),
            // Another build may parse different mentions from the same body, and one at a lower level proposed it
            // as `Send`.
            Self::Talk(MessageAction::Post(Posting {
                to, text, reply_to, after_request, ..
            })) => {
                let as_send = (hash::Tag::Act, SEND_VARIANT, to, text, reply_to, after_request);
                hash::continued(hash::START, &as_send)
            }
            Self::File(act) => of(&Self::File(act.as_retried())),
            Self::Logout { .. }
            | Self::CreateChannel { .. }
            | Self::Join { .. }
            | Self::Leave { .. }
            | Self::Invite { .. }
            | Self::Send { .. }
            | Self::Mark { .. }
            | Self::SetRegistration { .. }
            | Self::Edit { .. }
            | Self::Delete { .. }
            | Self::SetEraseWithin { .. }
            | Self::Talk(_)
            | Self::Face(_) => of(self),
        }
    }
}

impl Applied {
    /// Whether the command's content is now readable and must stay in the log. The entry that begins a file has no
    /// content to read, so it counts as retained.
    pub(crate) const fn is_retained(&self) -> bool {
        let is_piece = matches!(
            self.outcome,
            Ok(Accepted {
                answer: CommandResponse::PieceAdded { .. } | CommandResponse::FileBegun { .. },
                repeated: false
            })
        );
        is_piece || self.event.is_some()
    }

    fn fresh(done: ExecResult) -> Self {
        match done {
            Ok((answer, event)) => {
                Self { outcome: Ok(Accepted { answer, repeated: false }), event }
            }
            Err(rejection) => Self::refused(rejection),
        }
    }

    fn repeated(result: Result<CommandResponse, Rejection>) -> Self {
        Self { outcome: result.map(|answer| Accepted { answer, repeated: true }), event: None }
    }

    const fn refused(rejection: Rejection) -> Self {
        Self { outcome: Err(rejection), event: None }
    }
}
