//! Bots' sockets: which one gets a bot's events, and the clicks and commands for it.
//!
//! A bot may have sockets on several nodes. The newest gets the events, and the others stay idle. An idle socket
//! takes over when the active one no longer answers.

pub(crate) mod relay;

use std::time::Duration;

use chat::{
    AccountId, MessageId, Rejection, SystemAction,
    bots::{
        layout::Button,
        sockets::{Progress, SocketId, SocketStep},
    },
};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

pub use self::relay::CallId;
use self::relay::Signal;
use super::session::random;
use crate::{
    presence::ConversationKey,
    service::{
        Caller, Kind, RequestContext, Service, ServiceError, SystemError,
        admission::concurrency::KeyPermit,
    },
};

/// Time allowed for a bot to acknowledge a click or a command: Slack's 3 s, and the way between nodes.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
/// The pause between two checks of a socket.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A socket closes if its node cannot reach a leader for this long, so that the bot looks for another node.
const LEADER_TIMEOUT: Duration = Duration::from_secs(15);

/// A person's request to a bot.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Interaction {
    /// The person.
    pub user: AccountId,
    /// Their username.
    pub user_name: String,
    /// The conversation.
    pub conversation: ConversationKey,
    /// The request.
    pub kind: InteractionKind,
}

/// The kind of an [`Interaction`]. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum InteractionKind {
    /// A click on a button of a message.
    Click(MessageId, Button),
    /// A slash command.
    Command {
        /// Its name, without `/`.
        name: String,
        /// The text after the name.
        text: String,
        /// The name of the conversation that the bot may know.
        channel_name: String,
    },
    /// A click on a button of an ephemeral message.
    EphemeralClick {
        /// The message's id.
        id: u64,
        /// The `seq` of its thread's root.
        thread: Option<u64>,
        /// The button.
        button: Button,
    },
}

/// An open socket of a bot.
#[derive(Debug)]
pub struct BotSocket {
    handle: Handle,
    calls: mpsc::Receiver<(CallId, Interaction)>,
    _slot: KeyPermit<AccountId>,
}

/// The part of a socket that its background steps own.
#[derive(Clone, Debug)]
struct Handle {
    service: Service,
    caller: Caller,
    id: SocketId,
}

impl RequestContext {
    /// Opens a socket, which gets the bot's events from now on.
    ///
    /// # Errors
    /// The caller is not a bot, has too many sockets, or the write timed out.
    pub async fn open_bot_socket(&self, caller: Caller) -> Result<BotSocket, ServiceError> {
        self.require_bot(caller)?;
        let (service, id) = (self.service.clone(), SocketId(u64::from_le_bytes(random()?)));
        let socket = BotSocket {
            _slot: service.websocket_slot(caller)?,
            calls: service.shared.relay.open(id),
            handle: Handle { service, caller, id },
        };
        socket.handle.submit(SocketStep::Open(id)).await?;
        Ok(socket)
    }

    /// Remembers for the admins that a bot has called a method that does not exist.
    pub async fn record_unknown_method(&self, bot: Caller, name: &str) {
        if self.read_untracked(|state| state.is_new_unknown_method(bot.account, name)) {
            let step = SocketStep::UnknownMethod(name.to_owned());
            // The bot's next call tries again.
            drop(self.service.submit_system(SystemAction::Socket(bot.account, step)).await);
        }
    }

    /// Sends an interaction to a bot's active socket, at most once. Returns the reply in its acknowledgement.
    pub(super) async fn call_bot(
        &self,
        bot: AccountId,
        interaction: Interaction,
    ) -> Result<String, ServiceError> {
        let patience = ANSWER_TIMEOUT.min(self.deadline.saturating_duration_since(Instant::now()));
        let answer = match self.read_untracked(|state| Some(state.bot_socket(bot)?.0)) {
            Some(socket) => self.service.call_socket(socket, Some(interaction), patience).await?,
            None => None,
        };
        answer.ok_or_else(|| {
            let hint = "it may be offline, or only slow: check what happened before you try again";
            ServiceError::new(Kind::Conflict, "bot_silent", "the bot did not answer", hint)
        })
    }
}

impl BotSocket {
    /// Returns the bot's progress if this socket gets the events, or `None` if it is idle.
    ///
    /// # Errors
    /// The token has ended.
    pub fn progress(&self) -> Result<Option<Progress>, ServiceError> {
        let Handle { service, caller, id } = &self.handle;
        let (now_us, state) = (service.clock_us(), service.inner.fold.state());
        caller.check_current(&state, now_us)?;
        Ok(state
            .bot_socket(caller.account)
            .filter(|(active, _)| active == id)
            .map(|(_, it)| it.clone()))
    }

    /// Commits the progress. This has no effect once another socket has taken over.
    ///
    /// # Errors
    /// The future fails if the write times out.
    pub fn record(
        &self,
        progress: Progress,
    ) -> impl Future<Output = Result<(), ServiceError>> + Send + use<> {
        let handle = self.handle.clone();
        async move { handle.submit(SocketStep::Acknowledge(handle.id, progress)).await }
    }

    /// Checks after a pause that this node is in the cluster, and takes over from a socket that has ended. Call it
    /// again when it completes.
    ///
    /// # Errors
    /// The future fails if this node cannot reach a leader.
    pub fn check(&self) -> impl Future<Output = Result<(), ServiceError>> + Send + use<> {
        let handle = self.handle.clone();
        async move {
            let Handle { service, caller, id } = &handle;
            sleep(CHECK_INTERVAL).await;
            service.barrier(Instant::now() + LEADER_TIMEOUT).await?;
            let active = service.inner.fold.state().bot_socket(caller.account).map(|it| it.0);
            if let Some(ended) = active.filter(|active| active != id)
                && service.call_socket(ended, None, ANSWER_TIMEOUT).await?.is_none()
            {
                handle.submit(SocketStep::TakeOver { ended, by: *id }).await?;
            }
            Ok(())
        }
    }

    /// Waits for a click or a command. Cancel safe.
    pub async fn next_interaction(&mut self) -> Option<(CallId, Interaction)> {
        self.calls.recv().await
    }

    /// Passes on the bot's acknowledgement of an interaction, with its reply in Slack's format.
    pub fn answer(&self, call: CallId, reply: String) {
        self.handle.service.signal(Signal::Answer(call, reply));
    }
}

impl Drop for BotSocket {
    fn drop(&mut self) {
        self.handle.service.shared.relay.close(self.handle.id);
    }
}

impl Handle {
    async fn submit(&self, step: SocketStep) -> Result<(), ServiceError> {
        match self.service.submit_system(SystemAction::Socket(self.caller.account, step)).await {
            Ok(_) => Ok(()),
            Err(SystemError::Submit(error)) => Err(error.into()),
            // The bot was deleted.
            Err(SystemError::Rejected(_)) => Err(Rejection::SessionEnded.into()),
        }
    }
}
