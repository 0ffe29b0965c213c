//! Messages: sending, editing, deleting, history and the conversation list.

use std::future::Future;

use chat::{
    Accepted, AccountId, Action, Command, CommandResponse, ConversationId, FileAction, FileId,
    MessageAction, MessageId, MessageMeta, MessageView, Posting, Rejection, RequestId, State,
    Target, TeamAction, Window, limits, normalize, permissions::ChannelPermission,
};

use super::channel::lookup_channel_name;
use crate::service::{
    Caller, RequestContext, ServiceError,
    context::{command_of, page_size, unexpected_result},
};

/// A message to send, before normalization.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Draft {
    /// `#channel` or `@user`.
    pub to: String,
    /// The message body.
    pub text: String,
    /// The message that it replies to.
    pub reply_to: Option<MessageId>,
    /// The request id of a preceding message. This one is rejected unless that one was sent.
    pub after_request: Option<String>,
    /// The attachments, in order. With an attachment the body may be empty.
    pub files: Vec<FileId>,
    /// Whether a reply appears only in its thread.
    pub thread_only: bool,
    /// The widest mention of the whole conversation that counts.
    pub broadcast: slack_format::api::Broadcast,
}

/// A message that is in the log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sent {
    /// The message as its author sees it.
    pub message: MessageView,
    /// Whether the message was already sent with the same request id.
    pub is_repeated: bool,
    /// The people mentioned by name who are not members of the conversation or are suspended.
    pub not_notified: Vec<String>,
}

/// A page of a conversation's history, by ascending `seq`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct History {
    /// The messages.
    pub items: Vec<MessageView>,
    /// The `seq` of the first message.
    pub first: u64,
    /// The `seq` of the last message.
    pub last: u64,
    /// Whether there are earlier messages.
    pub more_before: bool,
    /// Whether there are later messages.
    pub more_after: bool,
    /// For the collapsed view, the conversation's newest `seq`, thread-only or not.
    pub last_seq: Option<u64>,
    /// For a thread that the caller follows, its read marker.
    pub thread_marker: Option<u64>,
}

/// A conversation as one of its members sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Conversation {
    /// Its id, which survives renames.
    pub id: ConversationId,
    /// `#channel` or `@user`.
    pub label: String,
    /// A channel's title; may be empty.
    pub title: String,
    /// The other members of a group DM, whose names form its title. Empty otherwise.
    pub people: Vec<String>,
    /// The number of unread messages.
    pub unread: u64,
    /// The number of unread messages that mention the user.
    pub mentions: u64,
    /// Like `unread`, without thread-only replies.
    pub unread_collapsed: u64,
    /// Like `mentions`, without thread-only replies.
    pub mentions_collapsed: u64,
    /// The read marker.
    pub read_upto: u64,
    /// Whether the user has closed this DM since its last message.
    pub closed: bool,
    /// The last message.
    pub last: Option<MessageView>,
}

impl Draft {
    /// Converts the draft to an action with a normalized body. An invalid body or target is left for the fold to
    /// reject, because a stream that continues after a rejected message needs that outcome recorded.
    ///
    /// # Errors
    /// `after_request` is not a valid request id, or a thread-only message is not a reply.
    pub fn action(&self) -> Result<Action, ServiceError> {
        if self.thread_only && self.reply_to.is_none() {
            return Err(ServiceError::malformed("`thread_only` requires `reply_to`"));
        }
        let text = normalize::text(&self.text);
        // An oversized body is truncated to just over the limit, which is enough for the fold to reject it.
        let end = text.floor_char_boundary(limits::TEXT_BYTES_MAX + char::MAX_LEN_UTF8);
        Ok(Action::Send {
            to: Target::parse_lenient(&self.to),
            text: text.get(..end).unwrap_or(&text).to_owned(),
            reply_to: self.reply_to,
            after_request: self.after_request.as_deref().map(RequestId::parse).transpose()?,
        })
    }
}

impl RequestContext {
    /// Sends a message.
    ///
    /// # Errors
    /// The message is rejected, the write times out, or the outcome is unknown.
    pub async fn send(
        &self,
        caller: Caller,
        request: RequestId,
        draft: &Draft,
    ) -> Result<Sent, ServiceError> {
        self.queue_send(caller, request, draft).await.await
    }

    /// Queues a message, so that later messages are ordered after it. Returns the future of its outcome, which fails
    /// like [`send`](Self::send).
    pub async fn queue_send(
        &self,
        caller: Caller,
        request: RequestId,
        draft: &Draft,
    ) -> impl Future<Output = Result<Sent, ServiceError>> + Send + use<> {
        let pending = self.resolve_mentions(caller.account, draft).await.map(|action| {
            let command = command_of(caller, request, action);
            (self.submit(&command), command)
        });
        let context = self.clone();
        async move {
            let (submitted, command) = pending?;
            context.send_result(caller.account, command, submitted.await).await
        }
    }

    /// Converts a draft to an action with its attachments and its resolved mentions.
    async fn resolve_mentions(
        &self,
        author: AccountId,
        draft: &Draft,
    ) -> Result<Action, ServiceError> {
        let send = draft.action()?;
        let Action::Send { to, text, reply_to, after_request } = send else { return Ok(send) };
        let is_plain = draft.files.is_empty() && !draft.thread_only;
        let (mentions, everyone) = self.admit_mentions(author, &text, draft.broadcast).await?;
        let posting = Posting { to, text, reply_to, after_request, mentions, everyone };
        // Truncate to one over the limit, which is enough for the fold to reject the message.
        let files = draft.files.iter().take(limits::FILES_PER_MESSAGE_MAX + 1).copied().collect();
        Ok(if is_plain {
            Action::Message(MessageAction::Post(posting))
        } else if draft.thread_only {
            Action::Message(MessageAction::PostInThread { posting, files })
        } else {
            Action::File(FileAction::Post { posting, files })
        })
    }

    /// Builds the result of a send from its outcome.
    pub(super) async fn send_result(
        &self,
        author: AccountId,
        command: Command,
        accepted: Result<Accepted, ServiceError>,
    ) -> Result<Sent, ServiceError> {
        let accepted = accepted.map_err(|error| with_control_detail(error, command.text()))?;
        let CommandResponse::Sent { conversation, seq, id, time_us } = accepted.response else {
            return Err(unexpected_result(&accepted));
        };
        // On a retry the message may be at another log index, and may have been edited or deleted.
        let found = self.read_untracked(|state| {
            let meta = state.message_at(author, conversation, seq)?;
            let is_first = !accepted.repeated && meta.body == Some(id.0);
            let message = || state.view(author, &meta, Some(&command));
            Some((meta, is_first.then(message).flatten()))
        });
        let message = match found {
            Some((meta, Some(message))) => {
                self.service.push_if_call(&meta, command.text().unwrap_or_default());
                Some(message)
            }
            Some((meta, None)) => Box::pin(self.messages(author, &[meta])).await?.pop(),
            None => None,
        };
        // The send succeeded even if its channel has been deleted since.
        let deleted =
            || self.read_untracked(|state| deleted_message(state, &command, id, seq, time_us));
        let message = message.or_else(deleted).ok_or(Rejection::NoSuchMessage)?;
        let posting = command.body().action().and_then(|(_, action)| action.posting());
        let not_notified = posting
            .filter(|posting| !posting.mentions.is_empty() && message.content.is_some())
            .map(|posting| {
                self.read_untracked(|state| {
                    state.not_notified(conversation, seq, &posting.mentions)
                })
            });
        Ok(Sent {
            message,
            is_repeated: accepted.repeated,
            not_notified: not_notified.unwrap_or_default(),
        })
    }

    /// Edits the body of the caller's own message.
    ///
    /// # Errors
    /// The message is not the caller's, or the text is not valid.
    pub async fn edit(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
        text: &str,
    ) -> Result<MessageView, ServiceError> {
        let text = normalize::text(text).into_owned();
        // The fold decides whether the body may be empty.
        limits::caption(&text)
            .map_err(|rejection| with_control_detail(rejection.into(), Some(&text)))?;
        self.change(caller, request, Action::Edit { message, text }).await
    }

    /// Deletes the caller's own message for everyone, or hides another user's for the caller. The message keeps its
    /// sequence number. Idempotent.
    ///
    /// # Errors
    /// There is no such message, or the caller is not a member of its channel.
    pub async fn delete(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<MessageView, ServiceError> {
        let deleted = self.change(caller, request, Action::Delete { message }).await;
        deleted.map_err(|error| {
            self.explain_failed_deletion(caller, message, ChannelPermission::Read, error)
        })
    }

    /// Permanently deletes another user's message for everyone.
    ///
    /// # Errors
    /// The caller is not a moderator of the channel, or the message does not exist.
    pub async fn remove_message(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<MessageView, ServiceError> {
        let removed =
            self.execute_team_action(caller, request, TeamAction::RemoveMessage { message }).await;
        removed.map_err(|error| {
            self.explain_failed_deletion(caller, message, ChannelPermission::RemoveMessage, error)
        })?;
        self.message(caller, message).await
    }

    /// Replaces a misleading rejection. The fold finds only the messages of the caller's conversations, so for one in
    /// another public channel, "no such message" would suggest that it is gone.
    fn explain_failed_deletion(
        &self,
        Caller { account, .. }: Caller,
        message: MessageId,
        needed: ChannelPermission,
        error: ServiceError,
    ) -> ServiceError {
        let is = |rejection: Rejection| error.code == rejection.code();
        let explained = self.read_untracked(|state| {
            let id = state.message(account, message).ok()?.conversation;
            let label = state.label(account, id)?;
            if is(Rejection::NotAllowed) && label.starts_with('@') {
                return Some(ServiceError {
                    message: "only its author can delete a direct message for everyone".to_owned(),
                    hint: format!(
                        "ask the author, or hide it for yourself with `chatctl delete {}`",
                        message.0
                    ),
                    ..Rejection::NotAllowed.into()
                });
            }
            if !is(Rejection::NoSuchMessage) || state.is_member(account, id) {
                return None;
            }
            outsider_error(state, account, label.strip_prefix('#')?, needed)
        });
        explained.unwrap_or(error)
    }

    /// Changes a message and returns its current form.
    pub(crate) async fn change(
        &self,
        caller: Caller,
        request: RequestId,
        action: Action,
    ) -> Result<MessageView, ServiceError> {
        let accepted = self.execute(caller, request, action).await?;
        let (CommandResponse::Edited { conversation, seq, .. }
        | CommandResponse::Deleted { conversation, seq, .. }
        | CommandResponse::Changed { conversation, seq, .. }) = accepted.response
        else {
            return Err(unexpected_result(&accepted));
        };
        let meta = self.read_untracked(|state| state.message_at(caller.account, conversation, seq));
        self.load_message(caller.account, meta.ok_or(Rejection::NoSuchMessage)?).await
    }

    /// Returns a page of a conversation's history.
    ///
    /// # Errors
    /// The caller is not a member, `limit` is too large, or this node cannot read its log.
    pub async fn history(
        &self,
        caller: Caller,
        to: &Target,
        window: Window,
        limit: Option<usize>,
    ) -> Result<History, ServiceError> {
        let limit = page_size(limit)?;
        let found =
            self.read_state(|state| state.history_with(caller.account, to, window, limit))?;
        self.load_page(caller, found).await
    }

    /// Returns a page of a conversation's history without its thread-only replies.
    ///
    /// # Errors
    /// As [`history`](Self::history).
    pub async fn collapsed_history(
        &self,
        caller: Caller,
        to: &Target,
        window: Window,
        limit: Option<usize>,
    ) -> Result<History, ServiceError> {
        let limit = page_size(limit)?;
        let (found, last_seq) =
            self.read_state(|state| state.collapsed_history(caller.account, to, window, limit))?;
        Ok(History { last_seq: Some(last_seq), ..self.load_page(caller, found).await? })
    }

    /// Returns a page of a thread, which consists of its root and replies. `seq` identifies any message in it.
    ///
    /// # Errors
    /// The message does not exist. See also [`history`](Self::history).
    pub async fn thread(
        &self,
        caller: Caller,
        to: &Target,
        seq: u64,
        window: Window,
        limit: Option<usize>,
    ) -> Result<History, ServiceError> {
        let range = chat::ThreadPage { window, limit: page_size(limit)? };
        let (found, thread_marker) = self.read_state(|state| {
            (
                state.thread(caller.account, to, seq, range),
                state.thread_marker(caller.account, to, seq),
            )
        });
        Ok(History { thread_marker, ..self.load_page(caller, found?).await? })
    }

    async fn load_page(
        &self,
        caller: Caller,
        found: chat::History,
    ) -> Result<History, ServiceError> {
        let items = self.messages(caller.account, &found.items).await?;
        let chat::History { first, last, more_before, more_after, .. } = found;
        Ok(History {
            items,
            first,
            last,
            more_before,
            more_after,
            last_seq: None,
            thread_marker: None,
        })
    }

    /// Lists the caller's conversations, most recent first, with the cursor of the next page.
    ///
    /// # Errors
    /// `limit` is too large, or this node cannot read its log.
    pub async fn conversations(
        &self,
        caller: Caller,
        after: Option<u64>,
        limit: Option<usize>,
    ) -> Result<(Vec<Conversation>, Option<u64>), ServiceError> {
        let limit = page_size(limit)?;
        let page = self.read_state(|state| state.inbox(caller.account, after, limit))?;
        Ok((self.with_last_messages(caller, page.items).await?, page.next))
    }

    /// Returns one of the caller's conversations, or `None` if they are not a member of such a one.
    ///
    /// # Errors
    /// This node cannot read its log.
    pub async fn own_conversation(
        &self,
        caller: Caller,
        to: &Target,
    ) -> Result<Option<Conversation>, ServiceError> {
        let item = self.read_state(|state| {
            state.inbox_item(caller.account, state.resolve(caller.account, to).ok()??)
        });
        Ok(self.with_last_messages(caller, Vec::from_iter(item)).await?.pop())
    }

    async fn with_last_messages(
        &self,
        caller: Caller,
        items: Vec<chat::InboxItem>,
    ) -> Result<Vec<Conversation>, ServiceError> {
        let metas: Vec<MessageMeta> = items.iter().filter_map(|item| item.last).collect();
        let mut last = self.messages(caller.account, &metas).await?.into_iter().peekable();
        let items = items.into_iter().map(|item| Conversation {
            id: item.id,
            label: item.conversation,
            title: item.title,
            people: item.people,
            unread: item.unread,
            mentions: item.mentions,
            unread_collapsed: item.unread_collapsed,
            mentions_collapsed: item.mentions_collapsed,
            read_upto: item.read_upto,
            closed: item.closed,
            last: item.last.and_then(|meta| last.next_if(|message| message.id == meta.id)),
        });
        Ok(items.collect())
    }

    /// Returns a message.
    ///
    /// # Errors
    /// It does not exist or is not visible to the caller, or this node cannot read its log.
    pub async fn message(
        &self,
        caller: Caller,
        id: MessageId,
    ) -> Result<MessageView, ServiceError> {
        let meta = self.read_state(|state| state.message(caller.account, id))?;
        self.load_message(caller.account, meta).await
    }

    async fn load_message(
        &self,
        reader: AccountId,
        meta: MessageMeta,
    ) -> Result<MessageView, ServiceError> {
        let message = self.messages(reader, &[meta]).await?.pop();
        Ok(message.ok_or(Rejection::NoSuchMessage)?)
    }

    /// Loads messages as `reader` sees them, with bodies from the log and history. A message that was erased
    /// meanwhile is returned as deleted, even in a point-in-time read. Messages of a channel that was deleted
    /// meanwhile are omitted. A body that stays unreadable gets a placeholder.
    pub(crate) async fn messages(
        &self,
        reader: AccountId,
        metas: &[MessageMeta],
    ) -> Result<Vec<MessageView>, ServiceError> {
        if metas.is_empty() {
            return Ok(Vec::new());
        }
        let metas = self.with_current_bodies(reader, metas);
        let indexes = metas.iter().filter_map(|meta| meta.body).collect();
        let commands = self.service.message_bodies(reader, indexes).await?;
        let state = self.service.inner.fold.state();
        let mut unreadable = Vec::new();
        let view = |meta: &MessageMeta| {
            let body = meta.body.and_then(|index| commands.get(&index));
            let current = || state.message_at(reader, meta.conversation, meta.seq);
            let is_erased = meta.body.is_some() && body.is_none();
            let meta = if is_erased { current()? } else { *meta };
            state.view(reader, &meta, body).or_else(|| {
                unreadable.push(meta.body?);
                state.unreadable_view(reader, &meta)
            })
        };
        let existing = metas.iter().filter(|meta| state.has_conversation(meta.conversation));
        let found: Option<Vec<_>> = existing.map(view).collect();
        drop(state);
        if !unreadable.is_empty() {
            tracing::error!(entries = ?unreadable, "a message's body is missing from the log");
        }
        found.filter(|_| self.service.inner.history.gives_up_on(&unreadable)).ok_or_else(|| {
            ServiceError::unavailable("unavailable", "this node cannot read its log now")
        })
    }
}

/// The error for a deletion in a public channel that `account` has not joined, with the steps that lead to success.
fn outsider_error(
    state: &State,
    account: AccountId,
    name: &str,
    needed: ChannelPermission,
) -> Option<ServiceError> {
    let channel = state.channel(account, name).ok()?;
    let check = |permission| state.check_channel_permission(account, permission, channel.id);
    if let Err(rejection) = check(needed) {
        return Some(rejection.into());
    }
    let unarchive = if !channel.archived {
        String::new()
    } else if check(ChannelPermission::Change).is_ok() {
        format!("unarchive the channel with `chatctl channel archive {name} --undo`, ")
    } else {
        "ask a channel moderator to unarchive the channel, ".to_owned()
    };
    let hint =
        format!("{unarchive}join with `chatctl channel join {name}`, and then delete the message");
    Some(ServiceError { hint, ..Rejection::NotAMember.into() })
}

/// The message that `command` sent to a channel that no longer exists, shown as deleted.
fn deleted_message(
    state: &State,
    command: &Command,
    id: MessageId,
    seq: u64,
    time_us: u64,
) -> Option<MessageView> {
    let (author, action) = command.body().action()?;
    Some(MessageView {
        id,
        conversation: action.target()?.to_string(),
        seq,
        author: state.name(author)?,
        author_name: state.display_name(author),
        time_us,
        content: None,
        details: Box::default(),
    })
}

/// Adds the offending control character and its position to the error.
pub(super) fn with_control_detail(error: ServiceError, text: Option<&str>) -> ServiceError {
    let is_control = error.code == Rejection::TextControl.code();
    error.with_detail(text.filter(|_| is_control).and_then(normalize::control))
}

/// Converts a channel name to a target.
///
/// # Errors
/// The name is invalid.
pub fn channel(name: &str) -> Result<Target, ServiceError> {
    Ok(Target::Channel(lookup_channel_name(name)?))
}

/// Converts a username to a target.
///
/// # Errors
/// The name is invalid.
pub fn user(name: &str) -> Result<Target, ServiceError> {
    let name = limits::name(normalize::name(name, '@'));
    Ok(name.map(Target::User).map_err(|_invalid| Rejection::NoSuchUser)?)
}
