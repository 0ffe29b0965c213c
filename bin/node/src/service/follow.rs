//! What one account sees of the log after a cursor: first the messages that it missed, then live events.
//!
//! What always holds:
//! - no gap and no repeat: a subscriber goes through the kept events by index, and is cut off when one that it has
//!   not seen is dropped;
//! - nothing is shown to a session that has ended;
//! - the cursor moves only when the gateway says that something is written.

use std::{future::poll_fn, task::Poll};

use chat::{
    AccountId, AccountView, Action, Body, Change, ChannelView, ConversationId, Event, FaceAct,
    FileId, MessageId, MessageView, Posted, State, TalkAct, TeamAct,
};

use super::{Call, Caller, Refusal, refusal::Kind};
use crate::fold::{Ear, Live, Missed};

/// Messages that are read from the log at a time for a subscriber that catches up.
pub(crate) const REPLAY_PAGE: usize = 128;

/// Something that happened, as one reader sees it.
#[derive(Clone, Debug)]
pub enum Happened {
    /// A message was sent.
    Message(MessageView),
    /// A message has another text.
    Edited(MessageView),
    /// A message is deleted, for everyone or for the reader alone.
    Deleted(MessageView),
    /// An account is deleted, and what it sent as well if it was erased.
    AccountDeleted {
        /// Its name.
        user: String,
        /// Its messages are deleted with it.
        erased: bool,
    },
    /// The reader read on, somewhere else, or counts something as not read again.
    Read {
        /// `#channel` or `@user`.
        conversation: String,
        /// The last message read.
        upto: u64,
        /// Messages that the reader has not read.
        unread: u64,
        /// Those of them that are for the reader.
        mentions: u64,
    },
    /// Someone came into a channel or left it.
    Member {
        /// `#channel`.
        conversation: String,
        /// The account's name.
        user: String,
        /// Whether the account came or left.
        change: Change,
    },
    /// A channel was made, or changed.
    Channel(ChannelView),
    /// A channel was deleted with its messages and files.
    ChannelDeleted {
        /// `#channel`. A new channel may take the name.
        conversation: String,
        /// The channel's id, which is never reused.
        id: ConversationId,
    },
    /// An account came, or changed.
    Person(AccountView),
    /// Messages were kept for long enough, and are deleted.
    Expired {
        /// `#channel` or `@user`.
        conversation: String,
        /// All up to this `seq`.
        upto: u64,
    },
    /// The reader keeps something, somewhere else.
    Preference {
        /// What it is called.
        key: String,
        /// What it is; empty when it is kept no longer.
        value: String,
    },
    /// A message was pinned to a conversation, or taken off.
    Pins {
        /// `#channel` or `@user`.
        conversation: String,
        /// All that are pinned now.
        pins: Vec<MessageId>,
    },
    /// The reader saved a message, somewhere else, or no longer does.
    Saved {
        /// The message.
        id: MessageId,
        /// From now on, or no longer.
        saved: bool,
    },
    /// Somebody reacted to a message, or took that back.
    Reaction {
        /// `#channel` or `@user`.
        conversation: String,
        /// The message.
        id: MessageId,
        /// Its place there.
        seq: u64,
        /// The name of the account that reacted.
        user: String,
        /// With what.
        emoji: String,
        /// Reacted, or took it back.
        given: bool,
    },
    /// The team has an emoji, or one less.
    Emoji {
        /// What it is called.
        name: String,
        /// Its picture, or none when it is gone.
        file: Option<FileId>,
        /// The name of the account that added it, or took it away.
        by: String,
    },
}

/// What one reader is told of an event.
#[derive(Clone, Debug)]
pub enum Told<T> {
    /// Nothing: it may not see it.
    Nothing,
    /// The form that the protocol has made of the event for everyone.
    Known(T),
    /// The event.
    Happened {
        /// What happened.
        what: Happened,
        /// Everyone who sees it is told the same, now and later.
        is_for_all: bool,
    },
}

/// The events of one account, in the order of the log.
#[derive(Debug)]
pub struct Following {
    call: Call,
    caller: Caller,
    ear: Ear,
    /// Everything at or below is given out.
    given: u64,
    /// Everything at or below is written, or not to be seen.
    cursor: u64,
    /// Events were given out that are not all written.
    is_telling: bool,
}

impl Call {
    /// Follows the log after a cursor; without one, from now on.
    ///
    /// # Errors
    /// The cursor lies beyond the log, or no leader confirmed itself in time.
    pub async fn follow(&self, caller: Caller, after: Option<u64>) -> Result<Following, Refusal> {
        let now = self.barrier().await?;
        let cursor = after.unwrap_or(now);
        if cursor > now {
            return Err(ahead(cursor, now));
        }
        let ear = self.service.inner.fold.listen(caller.account, cursor);
        Ok(Following { call: self.clone(), caller, ear, given: cursor, cursor, is_telling: false })
    }
}

impl Following {
    /// Where a later subscription goes on.
    #[must_use]
    pub fn cursor(&self) -> u64 {
        if self.is_telling {
            return self.cursor;
        }
        let quiet = self.call.service.inner.fold.quiet_upto(&self.ear);
        self.cursor.max(self.given).max(quiet.unwrap_or_default())
    }

    /// The missed range that lies too far back to be kept as events, if there is one: [`replay`](Self::replay) it.
    pub fn missed(&mut self) -> Option<Missed> {
        self.hear(0).err()
    }

    /// The next messages of what was missed, from the log; none when that is all. Each is
    /// [`written`](Self::written), by its id, before more are asked for.
    ///
    /// # Errors
    /// The session has ended, or this node cannot read its log.
    pub async fn replay(&mut self, missed: Missed) -> Result<Vec<MessageView>, Refusal> {
        let mut page =
            self.look(|state| state.messages_after(self.caller.account, self.cursor, REPLAY_PAGE))?;
        page.retain(|place| place.id.0 <= missed.upto);
        if page.is_empty() {
            self.written(missed.upto);
            self.given = self.given.max(self.cursor);
        }
        self.call.messages(self.caller.account, &page).await
    }

    /// The next events, at most `count_max`; none, when something was applied that has no event and may have
    /// ended the session. Nothing is lost when it is dropped.
    ///
    /// # Errors
    /// They are no longer kept: this one was too slow.
    pub async fn next(&mut self, count_max: usize) -> Result<Vec<Live>, Missed> {
        poll_fn(|context| {
            self.ear.wakes(context.waker());
            self.ready(count_max).transpose().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// The next events that are there now, if any, at most `count_max`.
    ///
    /// # Errors
    /// They are no longer kept: this one was too slow.
    pub fn ready(&mut self, count_max: usize) -> Result<Option<Vec<Live>>, Missed> {
        let events = self.hear(count_max)?;
        self.is_telling |= events.is_some();
        Ok(events)
    }

    fn hear(&mut self, count_max: usize) -> Result<Option<Vec<Live>>, Missed> {
        self.call.service.inner.fold.hear(&self.ear, &mut self.given, count_max)
    }

    /// What the account is told of these events, each with its index. `known` gives what the protocol has made of the
    /// event at an index, if it has: for everyone, or for the reader of a message that it sent itself. Each is [`written`](Self::written) when the client has it.
    ///
    /// # Errors
    /// The session has ended, or this node cannot read its log.
    pub async fn told<T: Send>(
        &self,
        events: &[Live],
        known: impl Fn(u64) -> Option<T> + Send,
    ) -> Result<Vec<(u64, Told<T>)>, Refusal> {
        let reader = self.caller.account;
        let found: Vec<_> = self
            .look(|state| events.iter().map(|live| told(state, reader, live, &known)).collect())?;
        let mut all = Vec::with_capacity(events.len());
        for (live, found) in events.iter().zip(found) {
            let told = match found {
                Found::Told(told) => told,
                Found::Now(place) => Box::pin(self.now(live, place)).await?,
            };
            if matches!(live.event, Event::ChannelDeleted { .. }) {
                let left = self.call.peek(|state| left_by_deletion(state, reader, live));
                all.extend(
                    left.map(|what| (live.index, Told::Happened { what, is_for_all: false })),
                );
            }
            all.push((live.index, told));
        }
        Ok(all)
    }

    /// The text of the message was replaced by a later entry, which stands in the log.
    async fn now<T>(&self, live: &Live, place: Posted) -> Result<Told<T>, Refusal> {
        let reader = self.caller.account;
        let message = self.call.messages(reader, &[place]).await?.pop();
        let what = self.call.peek(|state| happened(state, reader, live, || message));
        Ok(what.map_or(Told::Nothing, |what| Told::Happened { what, is_for_all: false }))
    }

    /// The event, or the message, at this index is written, or is not to be seen.
    pub fn written(&mut self, index: u64) {
        self.cursor = self.cursor.max(index);
    }

    /// All events given out are written.
    pub fn all_written(&mut self) {
        self.is_telling = false;
    }

    /// Is the session still open?
    ///
    /// # Errors
    /// It has ended.
    pub fn check_session(&self) -> Result<(), Refusal> {
        self.look(|_| ())
    }

    /// Looks at the state, as long as the session has not ended.
    fn look<T>(&self, look: impl FnOnce(&State) -> T) -> Result<T, Refusal> {
        let Caller { account, session } = self.caller;
        let now_us = self.call.service.clock_us();
        self.call.peek(|state| {
            if !state.is_session(account, session, now_us) {
                return Err(Refusal::session_ended());
            }
            Ok(look(state))
        })
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        self.call.service.inner.fold.hush(&self.ear);
    }
}

/// What a look at the state gives.
enum Found<T> {
    Told(Told<T>),
    /// The message as it stands now: it was edited after this event.
    Now(Posted),
}

fn told<T>(
    state: &State,
    reader: AccountId,
    live: &Live,
    known: &impl Fn(u64) -> Option<T>,
) -> Found<T> {
    if !state.sees(reader, &live.event) {
        return Found::Told(Told::Nothing);
    }
    let place = live.event.message().and_then(|(id, seq)| state.posted(reader, id, seq));
    if let Some(place) = place
        && place.body.is_some_and(|body| body != live.index)
    {
        return Found::Now(place);
    }
    let is_for_all = is_same_for_all(state, live, place.as_ref());
    let is_as_sent = place.is_some_and(|it| it.author == reader && it.body == Some(live.index));
    // A cached frame still names the files that have expired since it was rendered.
    if (is_for_all || is_as_sent)
        && !place.is_some_and(|place| state.has_expired_files(&place))
        && let Some(known) = known(live.index)
    {
        return Found::Told(Told::Known(known));
    }
    let message = || {
        let place = place?;
        state.view(reader, &place, place.body.map(|_this| live.command()).as_ref())
    };
    let what = happened(state, reader, live, message);
    Found::Told(what.map_or(Told::Nothing, |what| Told::Happened { what, is_for_all }))
}

/// Is everyone who sees it told the same, now and later? Not always: each of two people has another name for their
/// direct conversation, a message may be hidden for one reader alone, and a deleted account loses its name.
fn is_same_for_all(state: &State, live: &Live, place: Option<&Posted>) -> bool {
    let is_by_somebody = place.is_some_and(|place| !state.is_deleted(place.author));
    match live.event {
        Event::Message { conversation, .. } | Event::Edited { conversation, .. } => {
            is_by_somebody
                && place.is_some_and(|place| place.body.is_some())
                && state.is_channel(conversation)
        }
        Event::Deleted { conversation, only_for, .. } => {
            is_by_somebody && only_for.is_none() && state.is_channel(conversation)
        }
        Event::Reaction { conversation, account, .. } => {
            state.is_channel(conversation) && !state.is_deleted(account)
        }
        Event::Pins { conversation, .. } => state.is_channel(conversation),
        Event::Member { .. } | Event::AccountDeleted { .. } => true,
        Event::Read { .. }
        | Event::Channel { .. }
        | Event::ChannelDeleted { .. }
        | Event::Person { .. }
        | Event::Preference { .. }
        | Event::Saved { .. }
        | Event::Emoji { .. }
        | Event::Expired { .. } => false,
    }
}

/// What happened, as the reader sees it; `message` gives the message that the event is about.
fn happened(
    state: &State,
    reader: AccountId,
    live: &Live,
    message: impl FnOnce() -> Option<MessageView>,
) -> Option<Happened> {
    match live.event {
        Event::Message { .. } => message().map(Happened::Message),
        Event::Edited { .. } => message().map(Happened::Edited),
        Event::Deleted { .. } => message().map(Happened::Deleted),
        Event::AccountDeleted { account, erased, .. } => {
            Some(Happened::AccountDeleted { user: state.name(account)?, erased })
        }
        Event::Read { conversation, upto, .. } => {
            let chat::InboxItem { conversation, unread, mentions, .. } =
                state.inbox_item(reader, conversation)?;
            Some(Happened::Read { conversation, upto, unread, mentions })
        }
        Event::Member { conversation, account, change, .. } => Some(Happened::Member {
            conversation: state.label(reader, conversation).or_else(|| channel_left(live))?,
            user: state.name(account)?,
            change,
        }),
        Event::ChannelDeleted { conversation: id, .. } => {
            Some(Happened::ChannelDeleted { conversation: channel_left(live)?, id })
        }
        Event::Channel { conversation, .. } => {
            let label = state.label(reader, conversation)?;
            state.channel(reader, label.strip_prefix('#')?).ok().map(Happened::Channel)
        }
        Event::Person { account, .. } => state.account(account).map(Happened::Person),
        Event::Expired { conversation, upto, .. } => {
            Some(Happened::Expired { conversation: state.label(reader, conversation)?, upto })
        }
        Event::Pins { conversation, .. } => Some(Happened::Pins {
            conversation: state.label(reader, conversation)?,
            pins: state.pinned(conversation),
        }),
        Event::Reaction { conversation, seq, account, .. } => {
            reaction(state, reader, live, (conversation, seq, account))
        }
        Event::Emoji { .. } => emoji(state, live),
        Event::Preference { .. } | Event::Saved { .. } => own(live),
    }
}

/// The `#channel` that the event's command leaves or deletes. The state no longer has the name of a deleted channel.
fn channel_left(live: &Live) -> Option<String> {
    let command = live.command();
    let (
        _,
        Action::Leave { channel }
        | Action::Team(TeamAct::RemoveMember { channel, .. } | TeamAct::DeleteChannel { channel }),
    ) = command.body().act()?
    else {
        return None;
    };
    Some(format!("#{channel}"))
}

/// The "member left" event that precedes a channel's deletion for each of its members, so that clients which ignore
/// the deletion event still drop the channel from their list.
fn left_by_deletion(state: &State, reader: AccountId, live: &Live) -> Option<Happened> {
    state.was_member_at_deletion(reader, live.index).then_some(())?;
    let (conversation, user) = (channel_left(live)?, state.name(reader)?);
    Some(Happened::Member { conversation, user, change: Change::Left })
}

/// What somebody keeps for themselves.
fn own(live: &Live) -> Option<Happened> {
    let command = live.command();
    let (_, action) = command.body().act()?;
    if let Action::Team(TeamAct::SetPreference { key, value }) = action {
        return Some(Happened::Preference { key: key.clone(), value: value.clone() });
    }
    let Action::Talk(TalkAct::Save { message, saved }) = action else { return None };
    Some(Happened::Saved { id: *message, saved: *saved })
}

fn emoji(state: &State, live: &Live) -> Option<Happened> {
    let command = live.command();
    let Body::Act { account, action: Action::Face(act), .. } = command.body() else {
        return None;
    };
    let (name, file) = match act {
        FaceAct::SetEmoji { name, file } => (name, Some(*file)),
        FaceAct::RemoveEmoji { name } => (name, None),
        FaceAct::SetPicture { .. } => return None,
    };
    Some(Happened::Emoji { name: name.clone(), file, by: state.name(*account)? })
}

fn reaction(
    state: &State,
    reader: AccountId,
    live: &Live,
    (conversation, seq, account): (ConversationId, u64, AccountId),
) -> Option<Happened> {
    let command = live.command();
    let Body::Act { action: Action::Talk(TalkAct::React { emoji, given, .. }), .. } =
        command.body()
    else {
        return None;
    };
    Some(Happened::Reaction {
        conversation: state.label(reader, conversation)?,
        id: state.posted(reader, conversation, seq)?.id,
        seq,
        user: state.name(account)?,
        emoji: emoji.clone(),
        given: *given,
    })
}

fn ahead(cursor: u64, now: u64) -> Refusal {
    Refusal::new(
        Kind::Conflict,
        "cursor_ahead",
        format!("the cursor {cursor} lies beyond the log, which ends at {now}"),
        "a cursor is of one cluster: begin without one",
    )
}
