//! The response to finished jobs.

use chat::push::due::NotifyLevel;

use super::{ChatState, Load, Phase};
use crate::{
    ClientError, Conversation, History, Message, Target,
    command::{
        admin::undo::how_to_undo,
        chat::{
            action::{AS_TEXT_HINT, LineAction, web_client_alternative},
            conversation::OpenConversation,
            directory::Directory,
            job::{JobResult, LineResult, Opened},
            queue::{QueuedLine, is_temporary},
        },
        inbox::display_label,
        messages::still_readable,
    },
};

/// Conversations without unread messages that `/inbox` lists.
const READ_LISTED_MAX: usize = 10;

impl ChatState {
    pub(in crate::command::chat) fn start_in(&mut self, opened: Opened) {
        self.show_conversation(opened);
        let is_urgent = |it: &&Conversation| {
            let label = &it.conversation;
            let is_direct =
                self.directory.is_direct(label) && self.directory.level(label) != NotifyLevel::None;
            let is_open = self.open.as_ref().is_some_and(|open| open.is(label));
            !is_open && (it.mentions > 0 || (is_direct && it.unread > 0))
        };
        let urgent = Vec::from_iter(self.directory.conversations.iter().filter(is_urgent));
        if let Some(latest) = urgent.first() {
            self.last_announced = latest.conversation.parse().ok();
            let list = Vec::from_iter(urgent.into_iter().map(with_counts)).join(", ");
            self.transcript.notice(&format!("unread elsewhere: {list}"));
        }
    }

    pub(in crate::command::chat) fn start_with_inbox(&mut self, directory: Directory) {
        self.show_inbox(directory);
        self.transcript.notice("open a conversation with /go @user or /go #channel");
    }

    pub(in crate::command::chat) fn on_result(&mut self, result: JobResult) {
        match result {
            JobResult::Line(result) => {
                let Some(line) = self.queue.finish() else { return };
                match result {
                    Ok(result) => self.on_success(result),
                    Err(error) => self.on_failure(line, error),
                }
            }
            JobResult::MarkedRead(of, upto, result) => {
                self.is_marking = false;
                if self.markers.get(&of) == Some(&upto)
                    && !result.is_err_and(|it| is_temporary(&it))
                {
                    self.markers.remove(&of);
                }
            }
            JobResult::Directory(result) => {
                self.directory_load = Load::Done;
                // After a failure the old one stays, because events must not wait for a quorum.
                if let Ok(directory) = result {
                    self.set_directory(directory);
                }
            }
            JobResult::Names(names) => {
                self.names_load = Load::Done;
                self.names.merge(names);
            }
            JobResult::Threads(result) => {
                (self.threads_load, self.threads) = (Load::Done, result.ok());
            }
        }
        if !self.is_loading()
            && let Some(message) = self.held.take()
        {
            self.on_message(&message);
        }
    }

    fn on_success(&mut self, result: LineResult) {
        match result {
            LineResult::Sent(message) => self.on_sent(&message),
            LineResult::Opened(opened) => self.show_conversation(*opened),
            LineResult::Inbox(directory) => self.show_inbox(directory),
            LineResult::Older(page) => {
                self.open.iter_mut().for_each(|open| open.prepend(&page));
                self.show_page("earlier messages", &page);
                self.report_unread_before();
            }
            LineResult::Marked(upto) => {
                self.open.iter_mut().for_each(|open| open.read_upto = open.read_upto.max(upto));
                self.transcript.note("marked as read");
            }
            LineResult::Thread(page) if page.more_before => self.show_page("latest replies", &page),
            LineResult::Thread(page) => self.show_page("thread", &page),
            LineResult::Changed(message) if self.is_in_view(&message.conversation, message.seq) => {
            }
            LineResult::Changed(message) => {
                let title = self.directory.title(&message.conversation);
                self.transcript.note(&format!("changed message {} in {title}", message.id));
            }
            LineResult::Deleted(message) => {
                if !self.is_in_view(&message.conversation, message.seq) {
                    self.report_deletion(message.id, message.hidden);
                }
                if message.hidden {
                    self.transcript.notice(&still_readable(&message));
                }
            }
            LineResult::TeamCommand(reply) => match reply.text {
                Some(text) => self.transcript.plain(&format!("only visible to you: {text}")),
                None if reply.posted => {}
                None => self.transcript.note("the command ran without a reply"),
            },
            LineResult::Left(departure) => {
                if let Some(pending) = departure.pending {
                    let note = how_to_undo(&self.transcript.output, &pending);
                    self.transcript.note(&note);
                }
            }
        }
    }

    fn on_sent(&mut self, message: &Message) {
        // A DM has no id before its first message, so only this response shows a new username.
        if self.open.as_ref().is_some_and(|it| it.id.is_none()) {
            self.rename_open_dm(&message.conversation);
        }
        // If other messages came first, its event shows it in its place.
        if self.open.as_ref().is_some_and(|it| it.shown.end == message.seq) {
            self.on_message(message);
        }
        if !message.not_notified.is_empty() {
            let names = message.not_notified.join(", ");
            self.transcript
                .notice(&format!("not notified (not in this conversation, or suspended): {names}"));
        }
    }

    fn on_failure(&mut self, mut line: QueuedLine, error: ClientError) {
        let is_message = matches!(line.action, LineAction::Send { .. });
        if ends_session(&error) {
            line.attempt = line.attempt.filter(|_| line.is_uncertain);
            self.queue.lines.push_front(line);
            self.fail(error);
        } else if is_message && is_temporary(&error) {
            let is_first = !line.has_failed;
            self.queue.retry(line, &error);
            if self.phase == Phase::Draining {
                self.fail(error);
            } else if is_first {
                // The error lists every node.
                let reasons = error.to_string();
                let first = reasons.split("; ").next().unwrap_or_default();
                self.transcript.notice(&format!("still trying to send: {first}"));
            }
        } else {
            self.give_back(line, error);
        }
    }

    /// Reports a line that failed, and leaves its text on the screen and in the history.
    fn give_back(&mut self, line: QueuedLine, mut error: ClientError) {
        if let ClientError::Refused { code, message, hint, .. } = &mut error {
            match (code.as_str(), &line.action) {
                // A team's command replaces a built-in one, so the node was asked first.
                ("no_such_command" | "not_for_guests", LineAction::TeamCommand { name, .. }) => {
                    let alternative = web_client_alternative(name);
                    if alternative.is_some() {
                        *message = format!("/{name} works only in the web client");
                    }
                    *hint = Some(alternative.unwrap_or(AS_TEXT_HINT).to_owned());
                }
                ("not_a_member", _) => *hint = Some("/join joins a public channel".to_owned()),
                _ => {}
            }
        }
        // An expired id or an unreadable response says nothing about the outcome.
        let is_unknown =
            matches!(error.code(), "outcome_unknown" | "bad_answer" | "request_id_expired");
        self.transcript.error("error", &error);
        let opens_conversation = line.action.opens_conversation();
        if line.action.has_text() {
            self.return_text(if is_unknown { "possibly not sent" } else { "not sent" }, line.text);
        }
        // These lines were meant for the conversation that did not open.
        while opens_conversation
            && let Some(next) = self.queue.lines.pop_front_if(|it| !it.action.opens_conversation())
        {
            self.return_text("not sent", next.text);
        }
        if self.phase == Phase::Draining {
            self.failure = Some(error);
        }
    }

    fn return_text(&mut self, what: &str, text: String) {
        self.transcript.plain(&format!("{what} (Up recalls it): {text}"));
        self.editor.remember(text);
    }

    fn set_directory(&mut self, directory: Directory) {
        for Conversation { conversation: label, .. } in &directory.conversations {
            if !directory.is_direct(label) {
                self.names.add('#', label.trim_start_matches('#'));
            }
        }
        if let Some(me) = directory.me.as_ref().filter(|it| **it != self.me) {
            self.transcript.notice(&format!("you are now {me}"));
            self.me.clone_from(me);
        }
        let id = self.open.as_ref().and_then(|it| it.id.as_deref());
        if let Some(listed) = id.and_then(|id| directory.find_by_id(id)) {
            self.rename_open_dm(&listed.conversation);
        }
        if let Some(open) = &mut self.open {
            open.update(directory.find(&open.target.to_string()));
        }
        self.directory = directory;
    }

    /// Gives the open DM its current label, by which events refer to it.
    fn rename_open_dm(&mut self, label: &str) {
        if let Some(OpenConversation { target: Target::User(former), .. }) = &mut self.open
            && let Ok(Target::User(name)) = label.parse()
            && name != *former
        {
            self.transcript.notice(&format!("@{former} is now @{name}"));
            self.names.remove('@', former);
            *former = name;
        }
    }

    fn show_inbox(&mut self, directory: Directory) {
        self.set_directory(directory);
        let (unread, read): (Vec<_>, Vec<_>) =
            self.directory.conversations.iter().partition(|it| it.unread > 0);
        let unread = Vec::from_iter(unread.into_iter().map(with_counts)).join(", ");
        self.transcript
            .plain(&format!("unread: {}", if unread.is_empty() { "nothing" } else { &unread }));
        if !read.is_empty() {
            let labels = Vec::from_iter(read.into_iter().take(READ_LISTED_MAX).map(display_label));
            self.transcript.plain(&format!("recent: {}", labels.join(", ")));
        }
    }

    fn show_conversation(&mut self, Opened { target, channel, directory, mut page }: Opened) {
        let label = target.to_string();
        let topic = channel.as_ref().and_then(|it| it.topic.clone()).filter(|it| !it.is_empty());
        let topic = topic.map_or(String::new(), |topic| format!(": {topic}"));
        self.transcript.blank_line();
        self.transcript.heading(&format!("{}{topic}", directory.title(&label)));
        let (is_archived, is_member) =
            channel.as_ref().map_or((false, true), |it| (it.archived, it.member));
        let open = OpenConversation::new(target, channel, directory.find(&label), &mut page);
        let is_unread = |it: &&Message| it.seq > open.read_upto && it.author != self.me;
        let first_unread = page.items.iter().find(is_unread).map(|it| it.seq);
        self.open = Some(open);
        self.set_directory(directory);
        for message in &page.items {
            if first_unread == Some(message.seq) {
                self.transcript.notice("new messages");
            }
            self.names.add('@', &message.author);
            self.show(message);
        }
        if page.items.is_empty() {
            self.transcript.note("no messages yet");
        }
        self.report_unread_before();
        if is_archived {
            self.transcript.notice(&format!("{label} is archived and read-only"));
        } else if !is_member {
            self.transcript.notice("you are not a member: /join to write and to get new messages");
        }
    }

    fn show_page(&mut self, what: &str, page: &History) {
        if page.items.is_empty() {
            return self.transcript.note(&format!("no {what}"));
        }
        self.transcript.heading(what);
        page.items.iter().for_each(|message| self.show(message));
        self.transcript.heading(&format!("end of the {what}"));
    }

    fn report_unread_before(&mut self) {
        if let Some(count @ 1..) = self.open.as_ref().map(OpenConversation::unread_before) {
            self.transcript.notice(&format!(
                "unread and not shown: {count} earlier; /more shows them, and /mark marks all as read"
            ));
        }
    }
}

pub(super) fn ends_session(error: &ClientError) -> bool {
    matches!(error, ClientError::Refused { status: 401, .. })
        || matches!(error.code(), "session_ended" | "unauthenticated")
}

fn with_counts(conversation: &Conversation) -> String {
    let mentions = match conversation.mentions {
        0 => String::new(),
        1 => ", 1 mention".to_owned(),
        many => format!(", {many} mentions"),
    };
    format!("{} ({}{mentions})", display_label(conversation), conversation.unread)
}
