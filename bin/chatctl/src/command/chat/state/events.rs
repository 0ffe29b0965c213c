//! The response to events: messages and changes in the open conversation, announcements from others, and failovers.

use chat::notifications::{Facts, Reason, reason};

use super::{ChatState, Load};
use crate::{
    Channel, Event, EventKind, Message, Target,
    command::{chat::threads::may_start_following, inbox::short_text},
    output::notes,
};

impl ChatState {
    /// Only the prompt shows a lost connection, so that a failover takes one line.
    pub(in crate::command::chat) const fn on_disconnect(&mut self) {
        self.connection.is_lost = true;
    }

    pub(in crate::command::chat) fn on_reconnect(&mut self, node: &str) {
        self.transcript.note(&self.connection.on_reconnect(node));
    }

    pub(in crate::command::chat) fn on_event(&mut self, event: &Event) {
        let user = event.user.as_deref().unwrap_or_default();
        match (event.kind, &event.message) {
            (EventKind::Message, Some(message)) => self.on_message_event(message),
            (EventKind::Edited, Some(message))
                if self.is_in_view(&message.conversation, message.seq) =>
            {
                let (author, text) =
                    (self.transcript.output.author(message), message.text.as_deref());
                self.transcript.plain(&format!(
                    "{author} edited {}: {}",
                    message.id,
                    text.unwrap_or_default()
                ));
            }
            (EventKind::Deleted, Some(message))
                if self.is_in_view(&message.conversation, message.seq) =>
            {
                self.report_deletion(message.id, message.hidden);
            }
            (EventKind::Reaction, _) if self.is_in_view(&event.conversation, event.seq) => {
                let Event { id, emoji, given, .. } = event;
                let what = if *given { "reacted to" } else { "removed a reaction from" };
                self.transcript.note(&format!("{user} {what} {id}: {emoji}"));
            }
            (EventKind::Member, _) => {
                self.on_member(&event.conversation, user, event.change == "joined");
            }
            (EventKind::Channel, _) => {
                event.channel.clone().into_iter().for_each(|it| self.on_channel(it));
            }
            (EventKind::Cluster, _) => {
                let line = self.connection.on_status(event.node, event.leader);
                line.into_iter().for_each(|line| self.transcript.note(&line));
            }
            (EventKind::Account, _) => self.names.remove('@', user),
            (EventKind::Resync, _) => {
                self.transcript
                    .note("some edits and deletions may have been missed, but no new messages");
                (self.directory_load, self.names_load) = (Load::Wanted, Load::Wanted);
                self.threads = None;
            }
            (EventKind::Other, _) => {
                self.directory.set_preference(&event.key, &event.value);
                if let (Some(threads), Some(is_following)) = (&mut self.threads, event.following) {
                    threads.set(
                        &event.conversation,
                        event.seq,
                        is_following.then_some(event.read_upto),
                    );
                }
                self.threads.take_if(|it| it.is_overfull());
                event.person.iter().for_each(|it| self.names.add('@', &it.name));
            }
            _ => {}
        }
    }

    pub(super) fn report_deletion(&mut self, id: u64, is_hidden: bool) {
        let what = if is_hidden { "hidden for you" } else { "deleted" };
        self.transcript.plain(&format!("message {id} was {what}"));
    }

    fn is_open(&self, label: &str) -> bool {
        self.open.as_ref().is_some_and(|it| it.is(label))
    }

    /// Whether a message is in the open conversation, and not newer than the last one shown.
    pub(super) fn is_in_view(&self, label: &str, seq: u64) -> bool {
        self.open.as_ref().is_some_and(|it| it.is(label) && seq < it.shown.end)
    }

    /// Holds a message back if its conversation or its thread must be looked up first.
    fn on_message_event(&mut self, message: &Message) {
        let label = &message.conversation;
        // The DM is new, or one of its people has a new name. Only the list has its id.
        if label.starts_with('@') && self.directory.find(label).is_none() {
            self.directory_load = Load::Wanted;
        }
        if self.may_start_following(message) {
            self.threads.take_if(|it| it.marker(message).is_none());
        }
        let may_be_announced = message.author != self.me && !self.is_open(label);
        if message.thread_only && may_be_announced && self.threads.is_none() {
            self.threads_load = Load::Wanted;
        }
        if self.is_loading() {
            self.held = Some(message.clone());
        } else {
            self.on_message(message);
        }
    }

    fn may_start_following(&self, message: &Message) -> bool {
        may_start_following(message, &self.me, self.directory.is_direct(&message.conversation))
    }

    pub(super) fn on_message(&mut self, message: &Message) {
        self.names.add('@', &message.author);
        let Some(open) = self.open.as_mut().filter(|it| it.is(&message.conversation)) else {
            return self.announce(message);
        };
        if !open.is_new(message) {
            return;
        }
        if !open.append(message, message.author == self.me) {
            self.transcript.notice("some messages before this one are not shown; /more shows them");
        }
        self.show(message);
    }

    pub(super) fn show(&mut self, message: &Message) {
        let mentions_me = self.is_named(message) || self.mentions_everyone(message);
        self.transcript.message(message, mentions_me);
    }

    fn is_named(&self, message: &Message) -> bool {
        message.author != self.me && message.mentions.contains(&self.me)
    }

    fn mentions_everyone(&self, message: &Message) -> bool {
        message.author != self.me
            && !message.thread_only
            && message.mentions.iter().any(|it| it == "all")
    }

    fn facts(&self, message: &Message) -> Facts {
        let label = &message.conversation;
        let thread_marker = match &self.threads {
            Some(threads) => threads.marker(message),
            // They could not be loaded, and a needless line is better than a missed one.
            None => self.may_start_following(message).then_some(0),
        };
        let marker = self.directory.find(label).map(|it| it.read_upto);
        let marker = if message.thread_only { thread_marker } else { marker };
        Facts {
            level: self.directory.level(label),
            is_own: message.author == self.me,
            is_deleted: message.deleted,
            is_read: marker.is_some_and(|upto| message.seq <= upto),
            is_thread_only: message.thread_only,
            is_following: thread_marker.is_some(),
            // This includes `@here`, because a connected terminal is online.
            is_mentioned: self.is_named(message) || self.mentions_everyone(message),
            has_keyword: self.directory.has_keyword(message.text.as_deref().unwrap_or_default()),
            is_here_while_online: false,
        }
    }

    /// Announces a message in another conversation, if it notifies the user.
    fn announce(&mut self, message: &Message) {
        let Some(reason) = reason(self.facts(message)) else { return };
        let label = &message.conversation;
        let (author, title) = (self.transcript.output.author(message), self.directory.title(label));
        let what = match reason {
            _ if label.starts_with('@') => format!("DM from {author}"),
            _ if self.directory.is_direct(label) => format!("DM from {author} in {title}"),
            Reason::Thread if !self.is_named(message) => {
                format!("{author} replied in a thread in {title}")
            }
            Reason::Thread | Reason::Mention => format!("{author} mentioned you in {title}"),
            Reason::Keyword => format!("{author} used one of your keywords in {title}"),
            Reason::Level => format!("{author} in {title}"),
        };
        let text = short_text(message.text.as_deref().unwrap_or_default());
        self.transcript.notice(&format!("{what}: {text}{}", notes(message)));
        self.last_announced = label.parse().ok();
    }

    fn on_member(&mut self, label: &str, user: &str, has_joined: bool) {
        if user == self.me {
            (self.directory_load, self.threads) = (Load::Wanted, None);
        }
        if !self.is_open(label) {
            return;
        }
        let title = self.directory.title(label);
        match (user == self.me, has_joined) {
            (true, true) => self.transcript.note(&format!("you have joined {title}")),
            (true, false) => self.transcript.notice(&format!(
                "you are no longer a member of {title}, and get no new messages from it"
            )),
            (false, true) => self.transcript.note(&format!("{user} joined")),
            (false, false) => self.transcript.note(&format!("{user} left")),
        }
    }

    fn on_channel(&mut self, channel: Channel) {
        let (id, label) = (&channel.id, format!("#{}", channel.name));
        if let Some(former) = self.directory.rename(id, &label) {
            self.names.remove('#', former.trim_start_matches('#'));
            self.threads = None;
        }
        // The members of a new channel or group DM get no `member` event.
        if channel.member && self.directory.find(&label).is_none() {
            self.directory_load = Load::Wanted;
        }
        if channel.people.is_empty() {
            self.names.add('#', &channel.name);
        }
        let Some(open) = &mut self.open else { return };
        let Some(before) = open.channel.take_if(|it| it.id == *id) else {
            return;
        };
        if before.name != channel.name {
            self.transcript.notice(&format!("#{} is now {label}", before.name));
            open.target = Target::Channel(channel.name.clone());
        }
        if before.topic != channel.topic {
            self.transcript
                .plain(&format!("new topic: {}", channel.topic.as_deref().unwrap_or_default()));
        }
        if channel.archived != before.archived {
            let state =
                if channel.archived { "archived and read-only" } else { "no longer archived" };
            self.transcript.notice(&format!("{label} is {state}"));
        }
        open.channel = Some(channel);
    }
}
