//! The operations of AI assistants: compact reads, and posts that cannot make the cluster fetch a link.

use std::mem;

use chat::{
    Action, ConversationId, InboxItem, MessageAction, MessageId, MessageView, Posting, Rejection,
    RequestId, State, Target, ThreadPage, TokenHash, Window, limits::PAGE_MAX,
};

use super::mentions;
use crate::service::{
    Caller, Draft, Freshness, Kind, RequestContext, Sent, ServiceError, SubmitError,
    context::command_of,
};

/// Messages that one read examines. Retention can leave any number of deleted ones in a row.
pub const SCANNED_MAX: usize = 20 * PAGE_MAX;

/// One of the caller's conversations.
#[derive(Clone, Debug)]
pub struct ConversationSummary {
    /// Its name and unread counts.
    pub item: InboxItem,
    /// A channel's topic; may be empty.
    pub topic: String,
}

/// The part of a conversation to read.
#[derive(Clone, Copy, Debug)]
pub struct Reading {
    /// Any message of the one thread to read.
    pub thread: Option<MessageId>,
    /// The start. [`Window::After`] reads forward, and any other backward.
    pub window: Window,
    /// The maximum number of messages.
    pub limit: usize,
}

impl RequestContext {
    /// Authenticates an API token against the newest state, and counts the request against its rate limit. A login
    /// session is refused, because its token would give the assistant's vendor the whole account.
    ///
    /// # Errors
    /// It is not a valid API token. See also [`reader`](Self::reader).
    pub async fn assistant(&self, token: TokenHash) -> Result<Caller, ServiceError> {
        let hint =
            "create one with `chatctl token create --mcp`, or under Account > Connect an assistant";
        let refusal = |code, message| ServiceError::new(Kind::Unauthenticated, code, message, hint);
        match self.reader(token, Freshness::Linearizable).await {
            Ok((caller, _)) if caller.scope.is_some() => Ok(caller),
            Ok(_) => Err(refusal("unauthenticated", "an assistant needs an API token")),
            Err(error) if error.kind == Kind::Unauthenticated => {
                Err(refusal(error.code, "the API token is invalid, expired or revoked"))
            }
            Err(error) => Err(error),
        }
    }

    /// Lists the caller's conversations by descending activity and id, beginning below the pair `before`.
    ///
    /// # Errors
    /// As [`State::inbox`].
    pub fn conversation_summaries(
        &self,
        Caller { account, .. }: Caller,
        only_unread: bool,
        before: Option<(u64, ConversationId)>,
        limit: usize,
    ) -> Result<Vec<ConversationSummary>, ServiceError> {
        let is_wanted = |item: &InboxItem| {
            before.is_none_or(|before| (item.activity, item.id) < before)
                && (item.unread > 0 || !only_unread)
        };
        // The first page usually suffices, also if it begins with the item at the cursor.
        let (mut found, mut size) = (Vec::new(), PAGE_MAX.min(limit + 1));
        let mut next = before.map(|(activity, _)| activity.saturating_add(1));
        loop {
            next = self.read_state(|state| {
                let page = state.inbox(account, next, mem::replace(&mut size, PAGE_MAX))?;
                for item in page.items.into_iter().filter(is_wanted).take(limit - found.len()) {
                    let name = item.conversation.strip_prefix('#');
                    let channel = name.and_then(|name| state.channel(account, name).ok());
                    let topic = channel.map(|it| it.topic).unwrap_or_default();
                    found.push(ConversationSummary { item, topic });
                }
                Ok::<_, Rejection>(page.next)
            })?;
            if next.is_none() || found.len() == limit {
                return Ok(found);
            }
        }
    }

    /// Returns the messages that are neither deleted nor hidden, in the direction of reading. If more may follow, it
    /// also returns the last `seq` that it examined.
    ///
    /// # Errors
    /// The conversation or the thread is not visible to the caller, or this node cannot read its log.
    pub async fn undeleted_messages(
        &self,
        caller: Caller,
        to: &Target,
        reading: Reading,
    ) -> Result<(Vec<MessageView>, Option<u64>), ServiceError> {
        let (metas, last_seq) = self.read_state(|state| scan(state, caller, to, reading))?;
        let mut messages = self.messages(caller.account, &metas).await?;
        messages.retain(|message| message.content.is_some());
        Ok((messages, last_seq))
    }

    /// Sends a draft's text as [`MessageAction::PostAsAssistant`].
    ///
    /// # Errors
    /// As [`send`](Self::send). Every error but [`Kind::OutcomeUnknown`] means that nothing was posted.
    pub async fn post_as_assistant(
        &self,
        caller: Caller,
        request: RequestId,
        draft: &Draft,
    ) -> Result<Sent, ServiceError> {
        caller.require_write()?;
        let Action::Send { to, text, reply_to, after_request } = draft.action()? else {
            return Err(Rejection::Malformed.into());
        };
        let (context, bytes) = (self.clone(), text.len());
        let resolve = move || {
            let find = |name: &str| context.read_untracked(|it| it.find_user(caller.account, name));
            (mentions::resolve(&text, find).accounts, text)
        };
        let (mentions, text) = self.run_text_job(caller.account, bytes, resolve).await?;
        let posting = Posting { to, text, reply_to, after_request, mentions, everyone: false };
        let action = Action::Message(MessageAction::PostAsAssistant(posting));
        let command = command_of(caller, request, action);
        let accepted = self.submit(&command).await;
        let is_posted = accepted.is_ok();
        let sent = self.send_result(caller.account, command, accepted).await;
        // An assistant that is told that nothing was done posts again, under a new request id.
        sent.map_err(|error| if is_posted { SubmitError::OutcomeUnknown.into() } else { error })
    }
}

fn scan(
    state: &State,
    Caller { account, .. }: Caller,
    to: &Target,
    Reading { thread, mut window, limit }: Reading,
) -> Result<(Vec<chat::MessageMeta>, Option<u64>), Rejection> {
    let conversation = state.resolve(account, to)?;
    let thread = thread.map(|id| state.message(account, id)).transpose()?;
    if thread.is_some_and(|it| Some(it.conversation) != conversation) {
        return Err(Rejection::NoSuchMessage);
    }
    let is_forward = matches!(window, Window::After(_));
    let (mut found, mut last_seq) = (Vec::new(), 0);
    for _ in 0..SCANNED_MAX / PAGE_MAX {
        let mut page = match thread {
            Some(it) => state.thread(account, to, it.seq, ThreadPage { window, limit: PAGE_MAX }),
            None => state.history_with(account, to, window, PAGE_MAX),
        }?;
        if !is_forward {
            page.items.reverse();
        }
        for meta in page.items {
            if meta.body.is_some() {
                if found.len() == limit {
                    return Ok((found, Some(last_seq)));
                }
                found.push(meta);
            }
            last_seq = meta.seq;
        }
        window = match (is_forward, page.more_after, page.more_before) {
            (true, true, _) => Window::After(last_seq),
            (false, _, true) => Window::Before(last_seq),
            (true, false, _) | (false, _, false) => return Ok((found, None)),
        };
    }
    Ok((found, Some(last_seq)))
}
