//! Events as one client sees them.

use chat::{
    AccountId, AccountView, Action, Body, Change, ChannelView, ConversationId, Event, FileId,
    ImageAction, MessageAction, MessageId, MessageView, State, TeamAction, ThreadStatus,
    batch::Part, notifications::KEYWORDS_PREFERENCE,
};

use crate::{fold::BufferedEvent, service::display_emoji};

/// An event as one client sees it.
#[derive(Clone, Debug)]
pub enum ClientEvent {
    /// A message was sent.
    Message(MessageView),
    /// A message was edited.
    Edited(MessageView),
    /// A message was deleted, for everyone or only for the reader.
    Deleted(MessageView),
    /// An account was deleted.
    AccountDeleted {
        /// Its name.
        user: String,
        /// Whether its messages were deleted too.
        erased: bool,
    },
    /// The user's read marker moved, forward or back, possibly on another device.
    Read {
        /// `#channel` or `@user`.
        conversation: String,
        /// The last message read.
        upto: u64,
        /// The number of unread messages.
        unread: u64,
        /// The number of unread messages that mention the user.
        mentions: u64,
        /// Like `unread`, without thread-only replies.
        unread_collapsed: u64,
        /// Like `mentions`, without thread-only replies.
        mentions_collapsed: u64,
    },
    /// The user marked all conversations and followed threads as read.
    ReadAll,
    /// The user followed, unfollowed or read a thread.
    Thread(ThreadStatus),
    /// The team's details have changed.
    Team {
        /// Empty if the team has no name.
        name: String,
        /// The URL pattern for calls, which is empty if there is none.
        call_url: String,
        /// Whether a legal hold is on.
        legal_hold: bool,
    },
    /// A user joined or left a channel.
    Member {
        /// `#channel`.
        conversation: String,
        /// The account's name.
        user: String,
        /// Whether the user joined or left.
        change: Change,
    },
    /// A channel was created or changed.
    Channel(ChannelView),
    /// A channel was deleted with its messages and files, or was made private without the reader.
    ChannelDeleted {
        /// `#channel`. A new channel may take the name.
        conversation: String,
        /// The channel's id, which is never reused.
        id: ConversationId,
        /// Whether it was made private.
        made_private: bool,
    },
    /// An account was created or changed.
    AccountChanged(AccountView),
    /// An account got another username.
    AccountRenamed(AccountView),
    /// The reader, or one of their conversations, has another name. Clients of every release reload on this.
    Resync,
    /// Messages were deleted by retention.
    Expired {
        /// `#channel` or `@user`.
        conversation: String,
        /// The `seq` of the last deleted message.
        upto: u64,
    },
    /// One of the user's preferences changed.
    Preference {
        /// The preference's key.
        key: String,
        /// The new value, or empty if it was removed.
        value: String,
    },
    /// A message was pinned or unpinned.
    Pins {
        /// `#channel` or `@user`.
        conversation: String,
        /// The messages that are now pinned.
        pins: Vec<MessageId>,
    },
    /// The link previews of a message changed.
    Previews {
        /// `#channel` or `@user`.
        conversation: String,
        /// The message.
        message: chat::MessageMeta,
        /// Its previews now.
        previews: Vec<chat::link_previews::LinkPreview>,
    },
    /// The user saved or unsaved a message.
    Saved {
        /// The message.
        id: MessageId,
        /// Whether it is now saved.
        saved: bool,
    },
    /// A reaction was added or removed.
    Reaction {
        /// `#channel` or `@user`.
        conversation: String,
        /// The message.
        id: MessageId,
        /// Its sequence number in the conversation.
        seq: u64,
        /// The name of the account that reacted.
        user: String,
        /// The emoji.
        emoji: String,
        /// Whether the reaction was added.
        added: bool,
    },
    /// A custom emoji was added or removed.
    Emoji {
        /// Its name.
        name: String,
        /// Its image, or `None` if it was removed.
        file: Option<FileId>,
        /// The user who added or removed it.
        by: String,
    },
    /// An import was finished or abandoned. Its accounts, conversations and messages had no events of their own.
    ImportEnded,
    /// The reader's scheduled messages or reminders changed.
    Scheduled,
    /// The user closed or reopened a DM.
    Closed {
        /// `#channel` or `@user`.
        conversation: String,
        /// True if it was closed, false if it was reopened.
        closed: bool,
    },
}

/// Builds the event for `reader`. `message` returns the message that it is about.
pub(super) fn client_event(
    state: &State,
    reader: AccountId,
    event: Event,
    buffered: &BufferedEvent,
    message: impl FnOnce() -> Option<MessageView>,
) -> Option<ClientEvent> {
    match event {
        Event::Message { .. } => message().map(ClientEvent::Message),
        Event::Edited { .. } => message().map(ClientEvent::Edited),
        Event::Deleted { .. } => message().map(ClientEvent::Deleted),
        Event::AccountDeleted { account, erased, .. } => {
            Some(ClientEvent::AccountDeleted { user: state.name(account)?, erased })
        }
        Event::Read { conversation, upto, .. } => read_marker(state, reader, conversation, upto),
        Event::Scheduled { .. } => Some(ClientEvent::Scheduled),
        Event::Closed { conversation, closed, .. } => {
            Some(ClientEvent::Closed { conversation: state.label(reader, conversation)?, closed })
        }
        Event::ReadAll { .. } => Some(ClientEvent::ReadAll),
        Event::ImportEnded { .. } => Some(ClientEvent::ImportEnded),
        Event::Thread { conversation, seq, .. } => {
            state.thread_status(reader, conversation, seq).map(ClientEvent::Thread)
        }
        Event::TeamChanged { .. } => Some(ClientEvent::Team {
            name: state.team_name().unwrap_or_default().to_owned(),
            call_url: state.call_url().to_owned(),
            legal_hold: state.has_legal_hold(),
        }),
        // It is delivered as membership events.
        Event::InviteAccepted { .. } => None,
        Event::Member { conversation, account, change, .. } => Some(ClientEvent::Member {
            // Somebody who has lost access must not learn a later name.
            conversation: state
                .label(reader, conversation)
                .filter(|_| state.reads(reader, conversation))
                .or_else(|| lost_label(state, reader, conversation, buffered))?,
            user: state.name(account)?,
            change,
        }),
        Event::ChannelDeleted { conversation, .. } => channel_deleted(conversation, buffered),
        Event::Channel { conversation, .. } => channel(state, reader, conversation),
        Event::MadePrivate { conversation: id, .. } => {
            channel(state, reader, id).or_else(|| channel_deleted(id, buffered))
        }
        Event::AccountChanged { account, .. } => {
            state.account_for(reader, account).map(ClientEvent::AccountChanged)
        }
        Event::AccountRenamed { account, .. } => {
            state.account_for(reader, account).map(ClientEvent::AccountRenamed)
        }
        Event::Expired { conversation, upto, .. } => {
            Some(ClientEvent::Expired { conversation: state.label(reader, conversation)?, upto })
        }
        Event::Pins { conversation, .. } => Some(ClientEvent::Pins {
            conversation: state.label(reader, conversation)?,
            pins: state.pinned(conversation),
        }),
        Event::Reaction { conversation, seq, account, .. } => {
            reaction(state, reader, buffered, conversation, seq, account)
        }
        Event::Previews { conversation, seq, .. } => previews(state, reader, conversation, seq),
        Event::Emoji { .. } => emoji(state, reader, buffered),
        Event::Preference { .. } | Event::Saved { .. } => private_event(buffered),
    }
}

/// The channel as it is now, if the reader can see it.
fn channel(state: &State, reader: AccountId, id: ConversationId) -> Option<ClientEvent> {
    let label = state.label(reader, id)?;
    state.channel(reader, label.strip_prefix('#')?).ok().map(ClientEvent::Channel)
}

fn channel_deleted(id: ConversationId, buffered: &BufferedEvent) -> Option<ClientEvent> {
    let conversation = channel_label_from_command(buffered)?;
    let made_private = matches!(buffered.event, Event::MadePrivate { .. });
    Some(ClientEvent::ChannelDeleted { conversation, id, made_private })
}

/// The `#channel` that the reader has lost, as it was called then.
fn lost_label(
    state: &State,
    reader: AccountId,
    channel: ConversationId,
    buffered: &BufferedEvent,
) -> Option<String> {
    let command = buffered.command();
    if let (_, Action::Team(TeamAction::RemoveFromHiddenChannel { .. })) =
        command.body().action()?
    {
        // Its sender cannot see the channel, so the command does not name it.
        return state
            .label(reader, channel)
            .filter(|_| !state.may_be_renamed(channel, buffered.index));
    }
    channel_label_from_command(buffered)
}

/// The `#channel` that the event's command leaves, deletes or makes private, as it was called then.
fn channel_label_from_command(buffered: &BufferedEvent) -> Option<String> {
    let command = buffered.command();
    let (
        _,
        Action::Leave { channel }
        | Action::Team(
            TeamAction::RemoveMember { channel, .. }
            | TeamAction::DeleteChannel { channel }
            | TeamAction::MakePrivate { channel },
        ),
    ) = command.body().action()?
    else {
        return None;
    };
    Some(format!("#{channel}"))
}

/// The membership events that a channel's deletion or return, a manager's departure or an accepted invite implies, the
/// preferences of a batch, and the resync after a rename.
pub(super) fn implied_events(
    state: &State,
    reader: AccountId,
    buffered: &BufferedEvent,
) -> Vec<ClientEvent> {
    if let Event::Channel { conversation, .. } = buffered.event {
        return member_returned_event(state, reader, conversation, buffered).into_iter().collect();
    }
    if let Event::AccountRenamed { account, .. } = buffered.event {
        return Vec::from_iter(
            state.is_named_after(reader, account).then_some(ClientEvent::Resync),
        );
    }
    if let Event::Preference { account, .. } = buffered.event {
        let command = buffered.command();
        let Some((_, Action::Batch(parts))) = command.body().action() else { return Vec::new() };
        let own = parts.iter().filter_map(Part::preference).filter(|_| account == reader);
        return own
            .map(|(key, value)| ClientEvent::Preference { key: key.into(), value: value.into() })
            .collect();
    }
    if let Event::Member { .. } = buffered.event {
        let bots = state.bot_departures(&buffered.event);
        let visible = bots.filter(|_| state.sees(reader, &buffered.event));
        return visible
            .filter_map(|it| client_event(state, reader, it, buffered, || None))
            .collect();
    }
    let Event::InviteAccepted { index, account } = buffered.event else {
        return member_left_event(state, reader, buffered).into_iter().collect();
    };
    let visible = state.invite_joins(account, index).filter(|event| state.sees(reader, event));
    visible.filter_map(|event| client_event(state, reader, event, buffered, || None)).collect()
}

/// The "member left" event that precedes a channel's deletion for each of its members, so that clients which ignore
/// the deletion event still drop the channel from their list.
fn member_left_event(
    state: &State,
    reader: AccountId,
    buffered: &BufferedEvent,
) -> Option<ClientEvent> {
    state.was_member_at_deletion(reader, buffered.index).then_some(())?;
    let (conversation, user) = (channel_label_from_command(buffered)?, state.name(reader)?);
    Some(ClientEvent::Member { conversation, user, change: Change::Left })
}

/// The "member joined" event that each member of a restored channel gets, so that clients list the channel again.
fn member_returned_event(
    state: &State,
    reader: AccountId,
    channel: ConversationId,
    buffered: &BufferedEvent,
) -> Option<ClientEvent> {
    let command = buffered.command();
    let (_, Action::Team(TeamAction::Undo { .. })) = command.body().action()? else {
        return None;
    };
    // The undo may have withdrawn a retention instead.
    (state.is_member(reader, channel) && state.was_restored_since(channel, buffered.index))
        .then_some(())?;
    let (conversation, user) = (state.label(reader, channel)?, state.name(reader)?);
    Some(ClientEvent::Member { conversation, user, change: Change::Joined })
}

/// Builds a preference or saved-message event, which is private to its user.
fn private_event(buffered: &BufferedEvent) -> Option<ClientEvent> {
    let command = buffered.command();
    let (_, action) = command.body().action()?;
    if let Action::Team(TeamAction::SetPreference { key, value }) = action {
        return Some(ClientEvent::Preference { key: key.clone(), value: value.clone() });
    }
    if let Action::Team(TeamAction::SetKeywords(words)) = action {
        return Some(ClientEvent::Preference {
            key: KEYWORDS_PREFERENCE.to_owned(),
            value: words.join(","),
        });
    }
    let Action::Message(MessageAction::Save { message, saved }) = action else { return None };
    Some(ClientEvent::Saved { id: *message, saved: *saved })
}

fn previews(state: &State, reader: AccountId, id: ConversationId, seq: u64) -> Option<ClientEvent> {
    let (conversation, message) = (state.label(reader, id)?, state.message_at(reader, id, seq)?);
    Some(ClientEvent::Previews { conversation, message, previews: state.previews_of(&message) })
}

fn read_marker(
    state: &State,
    reader: AccountId,
    id: ConversationId,
    upto: u64,
) -> Option<ClientEvent> {
    let chat::InboxItem {
        conversation,
        unread,
        mentions,
        unread_collapsed,
        mentions_collapsed,
        ..
    } = state.inbox_item(reader, id)?;
    Some(ClientEvent::Read {
        conversation,
        upto,
        unread,
        mentions,
        unread_collapsed,
        mentions_collapsed,
    })
}

fn emoji(state: &State, reader: AccountId, buffered: &BufferedEvent) -> Option<ClientEvent> {
    let command = buffered.command();
    let Body::Act { account, action: Action::Image(image_action), .. } = command.body() else {
        return None;
    };
    let (name, file) = match image_action {
        ImageAction::SetEmoji { name, file } => (name, Some(*file)),
        ImageAction::RemoveEmoji { name } => (name, None),
        ImageAction::SetAvatar { .. } => return None,
    };
    Some(ClientEvent::Emoji {
        name: name.clone(),
        file,
        by: state.name(*account).filter(|_| state.knows(reader, *account)).unwrap_or_default(),
    })
}

fn reaction(
    state: &State,
    reader: AccountId,
    buffered: &BufferedEvent,
    conversation: ConversationId,
    seq: u64,
    account: AccountId,
) -> Option<ClientEvent> {
    let command = buffered.command();
    let Body::Act { action: Action::Message(MessageAction::React { emoji, added, .. }), .. } =
        command.body()
    else {
        return None;
    };
    Some(ClientEvent::Reaction {
        conversation: state.label(reader, conversation)?,
        id: state.message_at(reader, conversation, seq)?.id,
        seq,
        user: state.name(account)?,
        emoji: display_emoji(emoji).to_owned(),
        added: *added,
    })
}
