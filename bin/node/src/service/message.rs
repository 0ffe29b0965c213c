//! Messages: send, edit, delete, read, mark as read, and the conversations that they make.

use std::future::Future;

use chat::{
    Accepted, AccountId, Action, Answer, Command, ConversationId, FileAct, FileId, MessageId,
    MessageView, Posted, Posting, Rejection, RequestId, State, TalkAct, Target, Window, limits,
    plain,
};

use super::{
    Call, Caller, Refusal,
    call::{command_of, page, wrong_answer},
    channel::named,
    mention::{self, Mentioned},
};

/// A message as its author wrote it.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Draft {
    /// `#channel` or `@user`.
    pub to: String,
    /// What it says.
    pub text: String,
    /// The message that it answers.
    pub reply_to: Option<MessageId>,
    /// The request of the message that it follows: it is refused unless that one was sent.
    pub after_request: Option<String>,
    /// The files that it brings, in their order. With a file the text may be empty.
    pub files: Vec<FileId>,
}

/// A message that is in the log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Sent {
    /// The message as its author sees it.
    pub message: MessageView,
    /// The message was sent before, under the same request id.
    pub is_repeated: bool,
}

/// A piece of a conversation's history, by ascending `seq`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct History {
    /// The messages.
    pub items: Vec<MessageView>,
    /// The `seq` of the first of them.
    pub first: u64,
    /// The `seq` of the last of them.
    pub last: u64,
    /// There are earlier ones.
    pub more_before: bool,
    /// There are later ones.
    pub more_after: bool,
}

/// A conversation as one of those in it sees it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Conversation {
    /// Its id, whatever it is called.
    pub id: ConversationId,
    /// `#channel` or `@user`.
    pub label: String,
    /// The other people of a group, by whose names it is shown; else none.
    pub people: Vec<String>,
    /// Messages that the reader has not read.
    pub unread: u64,
    /// Those of them that are for the reader.
    pub mentions: u64,
    /// Read up to here.
    pub read_upto: u64,
    /// The last message.
    pub last: Option<MessageView>,
}

impl Draft {
    /// The command's part that it asks for, its text made plain. A wrong text or target is left to the fold, which
    /// remembers its refusals: a stream that goes on after a refused message needs that.
    ///
    /// # Errors
    /// The request that it follows is none.
    pub fn action(&self) -> Result<Action, Refusal> {
        Ok(self.actions()?.0)
    }

    /// The action, and the one that older builds made of the same draft, where that is another.
    fn actions(&self) -> Result<(Action, Option<Action>), Refusal> {
        let text = plain::text(&self.text);
        // Older builds knew no files.
        let has_another = text != self.text && self.files.is_empty();
        let as_given = has_another.then(|| self.action_of(&self.text));
        Ok((self.action_of(&text)?, as_given.transpose()?))
    }

    /// Only as much of a text goes into the log as shows that it is too long.
    fn action_of(&self, text: &str) -> Result<Action, Refusal> {
        let end = text.floor_char_boundary(limits::TEXT_BYTES_MAX + char::MAX_LEN_UTF8);
        Ok(Action::Send {
            to: Target::parse_or_refused(&self.to),
            text: text.get(..end).unwrap_or(text).to_owned(),
            reply_to: self.reply_to,
            after_request: self.after_request.as_deref().map(RequestId::parse).transpose()?,
        })
    }
}

impl Call {
    /// Sends a message, which is in line when this returns: later ones stand behind it.
    ///
    /// # Errors
    /// What the future gives: it is refused, nobody took it in time, or the outcome is not known.
    pub fn send(
        &self,
        caller: Caller,
        request: RequestId,
        draft: &Draft,
    ) -> impl Future<Output = Result<Sent, Refusal>> + Send + use<> {
        let command = |action| command_of(caller, request, action);
        let offered = draft.actions().map(|(action, as_given)| {
            let made = command(self.calling(action, &draft.files));
            (self.submit(&made), made, as_given.map(command).map(Box::new))
        });
        let call = self.clone();
        // What is rare is boxed, so that the future of every send is small.
        async move {
            let (submitted, command, as_given) = offered?;
            let accepted = match (submitted.await, as_given) {
                // This is a retry of a text that an older build refused as it came: the first outcome stands.
                (Err(refusal), Some(given))
                    if refusal.code == Rejection::RequestIdConflict.code() =>
                {
                    Box::pin(call.submit(&given)).await
                }
                (result, _) => result,
            };
            call.sent(caller.account, command, accepted).await
        }
    }

    /// The message with those whom it mentions, as soon as every node understands that, and with its files.
    fn calling(&self, send: Action, files: &[FileId]) -> Action {
        let Action::Send { to, text, reply_to, after_request } = send else { return send };
        if files.is_empty() && self.service.inner.core.borrow().level < limits::TALK_LEVEL {
            return Action::Send { to, text, reply_to, after_request };
        }
        let words = mention::words(&text);
        let find = |state: &State| mention::found(&words, |name| state.living_account(name));
        let found = if words.is_empty() { Mentioned::default() } else { self.peek(find) };
        let Mentioned { people: mentions, everyone } = found;
        let posting = Posting { to, text, reply_to, after_request, mentions, everyone };
        if files.is_empty() {
            Action::Talk(TalkAct::Post(posting))
        } else {
            // One more than may be is enough to be refused.
            let files = files.iter().take(limits::FILES_PER_MESSAGE_MAX + 1).copied().collect();
            Action::File(FileAct::Post { posting, files })
        }
    }

    async fn sent(
        &self,
        author: AccountId,
        command: Command,
        accepted: Result<Accepted, Refusal>,
    ) -> Result<Sent, Refusal> {
        let accepted = accepted.map_err(|refusal| explained(refusal, command.text()))?;
        let Answer::Sent { conversation, seq, id, time_us } = accepted.answer else {
            return Err(wrong_answer(&accepted));
        };
        // A repeated message may stand elsewhere in the log, and be edited or deleted by now.
        let found = self.peek(|state| {
            let place = state.posted(author, conversation, seq)?;
            let is_first = !accepted.repeated && place.body == Some(id.0);
            let message = || state.view(author, &place, Some(&command));
            Some((place, is_first.then(message).flatten()))
        });
        let message = match found {
            Some((_, Some(message))) => Some(message),
            Some((place, None)) => Box::pin(self.messages(author, &[place])).await?.pop(),
            None => None,
        };
        // The send succeeded even if its channel has been deleted since.
        let deleted = || self.peek(|state| deleted_message(state, &command, (id, seq, time_us)));
        let message = message.or_else(deleted).ok_or(Rejection::NoSuchMessage)?;
        Ok(Sent { message, is_repeated: accepted.repeated })
    }

    /// Changes the text of the caller's own message; any number of times, until it is deleted.
    ///
    /// # Errors
    /// The message is not the caller's, or the text is not valid.
    pub async fn edit(
        &self,
        caller: Caller,
        request: RequestId,
        (message, text): (MessageId, &str),
    ) -> Result<MessageView, Refusal> {
        let text = plain::text(text).into_owned();
        // Whether it may be empty is for the fold to say.
        limits::caption(&text).map_err(|rejection| explained(rejection.into(), Some(&text)))?;
        self.change(caller, request, Action::Edit { message, text }).await
    }

    /// Deletes a message: the caller's own for everyone, another's for the caller alone. It keeps its place. To
    /// delete a message twice is no error.
    ///
    /// # Errors
    /// There is no such message.
    pub async fn delete(
        &self,
        caller: Caller,
        request: RequestId,
        message: MessageId,
    ) -> Result<MessageView, Refusal> {
        self.change(caller, request, Action::Delete { message }).await
    }

    /// Changes a message; gives it as it stands now.
    pub(super) async fn change(
        &self,
        caller: Caller,
        request: RequestId,
        action: Action,
    ) -> Result<MessageView, Refusal> {
        let accepted = self.act(caller, request, action).await?;
        let (Answer::Edited { conversation, seq, .. }
        | Answer::Deleted { conversation, seq, .. }
        | Answer::Changed { conversation, seq, .. }) = accepted.answer
        else {
            return Err(wrong_answer(&accepted));
        };
        let place = self.peek(|state| state.posted(caller.account, conversation, seq));
        self.shown(caller.account, place.ok_or(Rejection::NoSuchMessage)?).await
    }

    /// Counts a conversation as read up to the message `upto`; never goes back.
    ///
    /// # Errors
    /// The caller is not in it.
    pub async fn mark(
        &self,
        caller: Caller,
        request: RequestId,
        (to, upto): (Target, u64),
    ) -> Result<(), Refusal> {
        self.act(caller, request, Action::Mark { to, upto }).await.map(drop)
    }

    /// A piece of a conversation's history.
    ///
    /// # Errors
    /// The caller is not in it, the page is too large, or this node cannot read its log.
    pub async fn history(
        &self,
        caller: Caller,
        to: &Target,
        (window, limit): (Window, Option<usize>),
    ) -> Result<History, Refusal> {
        let limit = page(limit)?;
        let found = self.look(|state| state.history_with(caller.account, to, window, limit))?;
        self.with_texts(caller, found).await
    }

    /// A piece of a thread: what began it, and all answers. `seq` is the place of any of them.
    ///
    /// # Errors
    /// As [`history`](Self::history), and there is no such message.
    pub async fn thread(
        &self,
        caller: Caller,
        to: &Target,
        seq: u64,
        (window, limit): (Window, Option<usize>),
    ) -> Result<History, Refusal> {
        let part = (window, page(limit)?);
        let found = self.look(|state| state.thread(caller.account, to, seq, part))?;
        self.with_texts(caller, found).await
    }

    async fn with_texts(&self, caller: Caller, found: chat::History) -> Result<History, Refusal> {
        let items = self.messages(caller.account, &found.items).await?;
        let chat::History { first, last, more_before, more_after, .. } = found;
        Ok(History { items, first, last, more_before, more_after })
    }

    /// The conversations of the account that asks, latest first, and where the next page begins.
    ///
    /// # Errors
    /// The page is too large, or this node cannot read its log.
    pub async fn conversations(
        &self,
        caller: Caller,
        after: Option<u64>,
        limit: Option<usize>,
    ) -> Result<(Vec<Conversation>, Option<u64>), Refusal> {
        let limit = page(limit)?;
        let page = self.look(|state| state.inbox(caller.account, after, limit))?;
        let places: Vec<Posted> = page.items.iter().filter_map(|item| item.last).collect();
        let mut last = self.messages(caller.account, &places).await?.into_iter().peekable();
        let items = page.items.into_iter().map(|item| Conversation {
            id: item.id,
            label: item.conversation,
            people: item.people,
            unread: item.unread,
            mentions: item.mentions,
            read_upto: item.read_upto,
            last: item.last.and_then(|place| last.next_if(|message| message.id == place.id)),
        });
        Ok((items.collect(), page.next))
    }

    /// One message.
    ///
    /// # Errors
    /// There is none such, as far as the caller may know, or this node cannot read its log.
    pub async fn message(&self, caller: Caller, id: MessageId) -> Result<MessageView, Refusal> {
        let place = self.look(|state| state.message(caller.account, id))?;
        self.shown(caller.account, place).await
    }

    async fn shown(&self, reader: AccountId, place: Posted) -> Result<MessageView, Refusal> {
        let message = self.messages(reader, &[place]).await?.pop();
        Ok(message.ok_or(Rejection::NoSuchMessage)?)
    }

    /// Messages by their places, as `reader` sees them: the texts come from the log and its history. A message
    /// that was deleted and erased meanwhile is given as it is now, also in a look at an earlier state. Messages of a
    /// channel that was deleted meanwhile are omitted.
    pub(super) async fn messages(
        &self,
        reader: AccountId,
        places: &[Posted],
    ) -> Result<Vec<MessageView>, Refusal> {
        if places.is_empty() {
            return Ok(Vec::new());
        }
        let places = self.with_texts_of_now(reader, places);
        let indexes = places.iter().filter_map(|place| place.body).collect();
        let commands = self.service.commands(indexes).await?;
        let state = self.service.inner.fold.state();
        let view = |place: &Posted| {
            let body = place.body.and_then(|index| commands.get(&index));
            let now = || state.posted(reader, place.conversation, place.seq);
            let is_gone = place.body.is_some() && body.is_none();
            let place = if is_gone { now()? } else { *place };
            state.view(reader, &place, body)
        };
        let existing = places.iter().filter(|place| state.has_conversation(place.conversation));
        let found: Option<Vec<_>> = existing.map(view).collect();
        drop(state);
        found.ok_or_else(|| {
            tracing::error!(?places, "the log holds no text for a message of the state");
            Refusal::unavailable("unavailable", "this node cannot read its log now")
        })
    }
}

/// The message that `command` sent to a channel that no longer exists, shown as deleted.
fn deleted_message(
    state: &State,
    command: &Command,
    (id, seq, time_us): (MessageId, u64, u64),
) -> Option<MessageView> {
    let (
        author,
        Action::Send { to, .. }
        | Action::Talk(TalkAct::Post(Posting { to, .. }))
        | Action::File(FileAct::Post { posting: Posting { to, .. }, .. }),
    ) = command.body().act()?
    else {
        return None;
    };
    Some(MessageView {
        id,
        conversation: to.to_string(),
        seq,
        author: state.name(author)?,
        author_name: state.display_name(author),
        time_us,
        content: None,
        details: Box::default(),
    })
}

/// Adds to a refusal which character of the text is refused, and where it stands.
fn explained(refusal: Refusal, text: Option<&str>) -> Refusal {
    let is_control = refusal.code == Rejection::TextControl.code();
    refusal.at(text.filter(|_| is_control).and_then(plain::control))
}

/// The channel of this name, if there is one.
///
/// # Errors
/// No channel can have such a name.
pub fn channel(name: &str) -> Result<Target, Refusal> {
    Ok(Target::Channel(named(name)?))
}

/// The user of this name, if there is one.
///
/// # Errors
/// No user can have such a name.
pub fn user(name: &str) -> Result<Target, Refusal> {
    let name = limits::name(plain::name(name, '@'));
    Ok(name.map(Target::User).map_err(|_invalid| Rejection::NoSuchUser)?)
}
