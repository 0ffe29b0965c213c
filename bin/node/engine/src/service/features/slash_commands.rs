//! Slash commands: managing them, and running one by posting Slack's form fields to its URL, or through its bot's
//! socket.
//!
//! Invariants:
//! - The URL is called at most once per request, and no error after that call invites a retry.
//! - A bot learns the name of a private channel only if it is a member.

use std::time::Duration;

use bytes::Bytes;
use chat::{
    AccountId, Action, BotAction, ConversationId, Rejection, RequestId, State, Target, TokenHash,
    api_tokens::TokenScope,
    bots::{
        outgoing::Attempt,
        slash_commands::{DESCRIPTION_BYTES_MAX, SetSlashCommand, SlashCommand},
    },
    limits, normalize,
};
use slack_format::{Message, Reply, history::Workspace};
use tokio::{
    sync::OwnedSemaphorePermit,
    time::{Instant, timeout_at},
};

use super::{
    bot_sockets::{Interaction, InteractionKind},
    ephemeral::{Destination, EphemeralView},
    presence::resolve,
    webhooks::{HttpRequest, HttpResponse, Traffic, endpoint::Endpoint},
};
use crate::{
    seal::Purpose,
    service::{
        Caller, Kind, RequestContext, ServiceError,
        admission::concurrency::{ConcurrencyLimit, KeyPermit, PerKeyLimit},
    },
};

/// Time allowed for a receiver's response, as in Slack.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(3);
/// Maximum concurrent commands on one node.
pub const RUNNING_MAX: usize = 64;
/// Maximum concurrent commands of one account on one node.
const RUNNING_PER_ACCOUNT_MAX: usize = 4;
/// Maximum concurrent runs of one command on one node, so that a stalled receiver cannot block the other commands.
const RUNNING_PER_COMMAND_MAX: usize = 16;

/// A slash command, as everyone sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct CommandView {
    /// Its name, without `/`.
    pub name: String,
    /// Its bot's username.
    pub bot: String,
    /// Its description; may be empty.
    pub description: String,
}

/// The secrets with which a receiver authenticates a command's requests.
#[expect(missing_debug_implementations, reason = "the fields are secrets")]
pub struct CommandSecrets {
    /// The Standard Webhooks signing secret.
    pub secret: String,
    /// The value of the form field `token`.
    pub token: String,
}

/// The result of running a command.
#[derive(Debug)]
pub enum CommandReply {
    /// The bot posted its reply in the conversation.
    Posted,
    /// The reply, if there is one, is for the caller alone.
    Ephemeral(Option<Message>),
    /// The same with buttons.
    WithButtons(EphemeralView),
}

/// Concurrency limits for running commands.
#[derive(Debug)]
pub(crate) struct CommandLimits {
    node: ConcurrencyLimit,
    accounts: PerKeyLimit<AccountId>,
    commands: PerKeyLimit<u64>,
}

type Permits = (KeyPermit<AccountId>, KeyPermit<u64>, OwnedSemaphorePermit);

impl CommandLimits {
    pub(crate) fn new() -> Self {
        Self {
            node: ConcurrencyLimit::new(RUNNING_MAX),
            accounts: PerKeyLimit::new(RUNNING_PER_ACCOUNT_MAX),
            commands: PerKeyLimit::new(RUNNING_PER_COMMAND_MAX),
        }
    }

    pub(super) fn take(&self, account: AccountId, command: u64) -> Result<Permits, ServiceError> {
        let own = self.accounts.take(account).ok_or_else(|| {
            ServiceError::too_fast(format!("you already run {RUNNING_PER_ACCOUNT_MAX} commands"))
        })?;
        let busy = || ServiceError::unavailable("busy", "this node is running too many commands");
        Ok((own, self.commands.take(command).ok_or_else(busy)?, self.node.take().ok_or_else(busy)?))
    }
}

/// The conversation in which a command is run.
struct Origin {
    /// `None` for a direct conversation without messages.
    id: Option<ConversationId>,
    /// The name that the bot may know.
    name: String,
    bot_access: BotAccess,
}

/// One run of a command.
struct Call<'a> {
    name: &'a str,
    text: &'a str,
    to: &'a Target,
    origin: &'a Origin,
    user: (AccountId, &'a str),
}

enum BotAccess {
    Member,
    /// The channel is public, so the caller can add the bot with this action.
    AfterInvite(Action),
    None,
}

impl Origin {
    /// Checks that the caller may write to the conversation.
    fn of(state: &State, by: AccountId, bot: AccountId, to: &Target) -> Result<Self, Rejection> {
        let id = check_can_write(state, by, to)?;
        let is_member = id.is_some_and(|id| state.is_member(bot, id));
        let access = if is_member { BotAccess::Member } else { BotAccess::None };
        let (name, bot_access) = match to {
            Target::Neither | Target::User(_) => ("directmessage", access),
            Target::Channel(name) => match state.channel(by, name)? {
                _ if is_member => (name.as_str(), access),
                channel if !channel.people.is_empty() => ("directmessage", access),
                channel if channel.private => ("privategroup", access),
                channel => {
                    let user = state.name(bot).ok_or(Rejection::NoSuchCommand)?;
                    let invite = Action::Invite { channel: channel.name, user };
                    (name.as_str(), BotAccess::AfterInvite(invite))
                }
            },
        };
        Ok(Self { id, name: name.to_owned(), bot_access })
    }
}

/// Checks that an account may write to a conversation, for the requests that bypass the fold. Returns its id, unless
/// it is a direct conversation that has not begun.
pub(super) fn check_can_write(
    state: &State,
    account: AccountId,
    to: &Target,
) -> Result<Option<ConversationId>, Rejection> {
    let id = state.resolve(account, to)?;
    match to {
        Target::Neither => return Err(Rejection::TargetMalformed),
        Target::User(name) => {
            state.undeleted_account(name).ok_or(Rejection::AccountDeleted)?;
        }
        Target::Channel(name) => match state.channel(account, name)? {
            channel if !channel.joined => return Err(Rejection::NotAMember),
            channel if channel.archived => return Err(Rejection::ChannelArchived),
            _ => {}
        },
    }
    if id.is_some_and(|id| state.is_locked(id)) {
        return Err(Rejection::ConversationLocked);
    }
    Ok(id)
}

/// The ids and names that a command's request had, by which its reply can refer to the caller and the channel.
struct RequestNames {
    user: (String, String),
    channel: (String, String),
}

impl Workspace for RequestNames {
    fn user(&self, id: &str) -> Option<&str> {
        (id == self.user.0).then_some(&self.user.1)
    }

    fn channel(&self, id: &str) -> Option<&str> {
        (id == self.channel.0).then_some(&self.channel.1)
    }
}

impl RequestContext {
    /// Lists the commands that can be run, by name.
    #[must_use]
    pub fn slash_commands(&self) -> Vec<CommandView> {
        self.read_state(|state| {
            let enabled = state.slash_commands().filter(|it| state.slash_command(it.0).is_ok());
            let views = enabled.filter_map(|(name, command)| {
                let (bot, description) = (state.name(command.bot)?, command.description.clone());
                Some(CommandView { name: name.to_owned(), bot, description })
            });
            views.collect()
        })
    }

    /// Adds or replaces a command, and returns its new secrets. Without a URL, it goes to the bot's socket.
    ///
    /// # Errors
    /// The caller does not manage the bot, a value is not allowed, or there is no seal key.
    pub async fn set_slash_command(
        &self,
        caller: Caller,
        request: RequestId,
        CommandView { name, bot, description }: CommandView,
        url: Option<&str>,
    ) -> Result<CommandSecrets, ServiceError> {
        let (bot, id) = self.bot_for_endpoint(caller, &bot).await?;
        let name = limits::name(normalize::name(&name, '/'))?;
        if description.len() > DESCRIPTION_BYTES_MAX {
            return Err(Rejection::CommandInvalid.into());
        }
        let purpose = Purpose::SlashCommand(id);
        let endpoint = if let Some(url) = url {
            self.service.seal_endpoint(purpose, url)?
        } else {
            self.service.seal_unchecked(purpose, "")?
        };
        let command =
            SetSlashCommand { name: name.clone(), bot: bot.clone(), description, endpoint };
        self.execute_bot_action(caller, request, BotAction::SetCommand(command)).await?;
        // The name or the bot may belong to another admin by now, whose secret the caller must not see.
        let stored = self.read_untracked(|state| {
            let bot = state.managed_bot(caller.account, &bot)?;
            let stored = state.slash_commands().find(|it| it.0 == name && it.1.bot == bot);
            stored.map(|(_, command)| command.endpoint.clone()).ok_or(Rejection::NoSuchCommand)
        })?;
        let endpoint =
            self.service.open_stored_endpoint(purpose, &stored, url.unwrap_or_default())?;
        Ok(CommandSecrets { secret: endpoint.secret(), token: endpoint.token() })
    }

    /// Removes a command.
    ///
    /// # Errors
    /// There is no such command, or the caller does not manage its bot.
    pub async fn remove_slash_command(
        &self,
        caller: Caller,
        request: RequestId,
        name: &str,
    ) -> Result<(), ServiceError> {
        let action = BotAction::RemoveCommand { name: command_name(name)? };
        self.execute_bot_action(caller, request, action).await.map(drop)
    }

    /// Runs a command once. The fold never sees it, so the token is checked here, against the newest state.
    ///
    /// # Errors
    /// The caller may not write to the conversation, too many commands are running, or the receiver failed.
    pub async fn run_slash_command(
        &self,
        token: TokenHash,
        request: RequestId,
        name: &str,
        to: &str,
        text: &str,
    ) -> Result<CommandReply, ServiceError> {
        let (name, to, text) = (command_name(name)?, Target::parse(to)?, normalize::text(text));
        limits::caption(&text)?;
        self.barrier().await?;
        let caller = self.caller(token).await?;
        caller.require_write()?;
        let (command, origin, user_name) = self.read_state(|state| {
            let command = state.slash_command(&name)?.clone();
            let origin = Origin::of(state, caller.account, command.bot, &to)?;
            Ok::<_, Rejection>((command, origin, state.name(caller.account).unwrap_or_default()))
        })?;
        let service = &self.service;
        let _permits = service.shared.command_limits.take(caller.account, command.id.0)?;
        let endpoint =
            service.open_endpoint(Purpose::SlashCommand(command.bot), &command.endpoint)?;
        let call = Call {
            name: &name,
            text: &text,
            to: &to,
            origin: &origin,
            user: (caller.account, &user_name),
        };
        let (Reply { message, in_channel }, with_buttons) = if endpoint.is_socket() {
            self.call_over_socket(command.bot, call).await?
        } else {
            (self.call_url(&endpoint, request, call).await?, None)
        };
        // The command has run, so a reply that cannot be posted goes to the caller.
        if let Some(message) = message.as_ref().filter(|_| in_channel)
            && self.post_reply(caller, (name, &command), origin, message).await.is_ok()
        {
            return Ok(CommandReply::Posted);
        }
        Ok(with_buttons.map_or(CommandReply::Ephemeral(message), CommandReply::WithButtons))
    }

    /// Returns the reply and, if it has buttons, its form as an ephemeral message.
    async fn call_over_socket(
        &self,
        bot: AccountId,
        call: Call<'_>,
    ) -> Result<(Reply, Option<EphemeralView>), ServiceError> {
        let (user, user_name) = call.user;
        let interaction = Interaction {
            user,
            user_name: user_name.to_owned(),
            conversation: self
                .read_untracked(|state| resolve(state, user, &call.to.to_string()))
                .ok_or(Rejection::NoSuchChannel)?,
            kind: InteractionKind::Command {
                name: call.name.to_owned(),
                text: call.text.to_owned(),
                channel_name: call.origin.name.clone(),
            },
        };
        let to = Destination {
            user,
            conversation: interaction.conversation,
            thread: None,
            replaces: None,
        };
        let reply = self.call_bot(bot, interaction).await?;
        let (context, bytes) = (self.clone(), reply.len());
        let convert = move || {
            let names = context.names_in(bot, &reply);
            let message = serde_json::from_str::<serde_json::Map<_, _>>(&reply)
                .ok()
                .and_then(|payload| slack_format::api::message(payload.into(), &names).ok());
            (slack_format::command_reply(reply.as_bytes(), &names), message)
        };
        let (reply, message) = self.text_share(user).run(bytes, convert).await;
        let with_buttons = message
            .and_then(|message| self.ephemeral(to, message).ok().filter(|it| it.controls.is_some()))
            .and_then(|it| {
                self.read_untracked(|state| EphemeralView::of(&self.service, state, bot, it.into()))
            });
        Ok((reply, with_buttons))
    }

    async fn call_url(
        &self,
        endpoint: &Endpoint,
        request: RequestId,
        Call { name, text, to, origin, user: (user, user_name) }: Call<'_>,
    ) -> Result<Reply, ServiceError> {
        let service = &self.service;
        let channel_name = if let Target::Channel(name) = to { name } else { &origin.name };
        let names = RequestNames {
            user: (user.0.to_string(), user_name.to_owned()),
            channel: (
                origin.id.map(|id| id.0.to_string()).unwrap_or_default(),
                channel_name.clone(),
            ),
        };
        let form = form_urlencoded::Serializer::new(String::new())
            .append_pair("token", &endpoint.token())
            .append_pair("team_id", &service.inner.cluster_name)
            .append_pair("team_domain", &service.inner.cluster_name)
            .append_pair("channel_id", &names.channel.0)
            .append_pair("channel_name", &origin.name)
            .append_pair("user_id", &names.user.0)
            .append_pair("user_name", user_name)
            .append_pair("command", &format!("/{name}"))
            .append_pair("text", text)
            .finish();
        let id = format!("cmd_{}_{request}", user.0);
        let request = endpoint.request(Traffic::Command, id, service.clock_us(), form);
        let body = self.call_receiver(name, request).await?;
        let share = self.text_share(user);
        Ok(share.run(body.len(), move || slack_format::command_reply(&body, &names)).await)
    }

    async fn call_receiver(&self, name: &str, request: HttpRequest) -> Result<Bytes, ServiceError> {
        let deadline = self.deadline.min(Instant::now() + COMMAND_TIMEOUT);
        let pending = self.service.http_client()?.post(request);
        let attempt = match timeout_at(deadline, pending).await {
            Ok(Ok(HttpResponse { status: 200..300, body: Some(body) })) => {
                return Ok(body);
            }
            Ok(Ok(response)) => Attempt::Status(response.status),
            Ok(Err(failure)) => {
                tracing::info!(command = name, reason = failure.reason, "a slash command failed");
                failure.attempt
            }
            Err(_elapsed) => Attempt::Timeout,
        };
        let message = format!("/{name} failed: {}", describe(attempt));
        let hint = "it may have run anyway: check before you run it again";
        Err(ServiceError::new(Kind::Conflict, "command_failed", message, hint))
    }

    async fn post_reply(
        &self,
        caller: Caller,
        (name, command): (String, &SlashCommand),
        origin: Origin,
        message: &Message,
    ) -> Result<(), ServiceError> {
        let conversation = origin.id.ok_or(Rejection::NotAMember)?;
        match origin.bot_access {
            BotAccess::Member => {}
            BotAccess::AfterInvite(invite) => {
                self.execute(caller, self.service.request_id()?, invite).await?;
            }
            BotAccess::None => return Err(Rejection::NotAMember.into()),
        }
        let scope = Some(TokenScope::Post(conversation));
        let bot = Caller { account: command.bot, session: command.id, scope, is_guest: false };
        let request = self.service.request_id()?;
        self.post_as_bot(bot, request, conversation, message.clone(), Some((caller.account, name)))
            .await
            .map(drop)
    }
}

/// Describes a failure to any member, and so without the receiver's host.
pub(crate) fn describe(attempt: Attempt) -> String {
    let reason = match attempt {
        Attempt::Status(200..300) => "the reply is too large",
        Attempt::Status(status) => return format!("the receiver responded with HTTP {status}"),
        Attempt::NotAllowed => "outbound.allow in node.toml does not allow the receiver's address",
        Attempt::Dns => "the DNS lookup of the receiver failed",
        Attempt::Certificate => "the receiver's certificate has an unknown issuer",
        Attempt::Connection => "the connection to the receiver failed",
        Attempt::Timeout => "the receiver did not respond in time",
        Attempt::NoSealKey => "this node does not have the seal key",
    };
    reason.to_owned()
}

fn command_name(name: &str) -> Result<String, Rejection> {
    limits::name(normalize::name(name, '/')).or(Err(Rejection::NoSuchCommand))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_commands_are_limited_per_account_command_and_node() {
        let limits = CommandLimits::new();
        let take = |account: usize, command: usize| {
            limits.take(AccountId(account as u64), command as u64).map_err(|error| error.code)
        };
        let own: Vec<_> = (0..RUNNING_PER_ACCOUNT_MAX).map(|it| take(0, it).unwrap()).collect();
        assert_eq!(take(0, 99).unwrap_err(), "too_fast");
        drop(take(1, 0).unwrap());
        drop(own);

        let stalled: Vec<_> = (0..RUNNING_PER_COMMAND_MAX).map(|it| take(it, 0).unwrap()).collect();
        assert_eq!(take(99, 0).unwrap_err(), "busy");
        drop(take(99, 1).unwrap());
        drop(stalled);

        let mut all: Vec<_> = (0..RUNNING_MAX).map(|it| take(it, it).unwrap()).collect();
        assert_eq!(take(99, 99).unwrap_err(), "busy");
        all.pop();
        drop(take(99, 99).unwrap());
    }
}
