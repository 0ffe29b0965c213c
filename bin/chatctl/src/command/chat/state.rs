//! The state of an interactive chat, and its response to keys. `events` and `results` have its other inputs.

mod events;
mod results;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use tui_input::InputRequest;
use uuid::Uuid;

use super::{
    action::{self, COMMANDS, LineAction, Submitted},
    connection::NodeConnection,
    conversation::OpenConversation,
    directory::Directory,
    editor::{DRAFT_BYTES_MAX, LineEditor},
    job::{Job, LineJob},
    keys::Keystroke,
    names::Names,
    prompt,
    queue::LineQueue,
    threads::FollowedThreads,
    transcript::Transcript,
};
use crate::{
    ClientError, Finding, Message, Target,
    output::{Output, format_size},
};

/// Messages count as read for this long after a key. A forgotten terminal must not silence the user's phone.
const PRESENCE: Duration = Duration::from_mins(1);

pub(super) struct ChatState {
    me: String,
    transcript: Transcript,
    editor: LineEditor,
    queue: LineQueue,
    open: Option<OpenConversation>,
    directory: Directory,
    directory_load: Load,
    names: Names,
    names_load: Load,
    /// `None` while they are unknown or may be outdated.
    threads: Option<FollowedThreads>,
    threads_load: Load,
    /// The message that waits for the directory or the threads. Further events wait behind it.
    held: Option<Message>,
    /// The read markers that are not stored yet.
    markers: BTreeMap<Target, u64>,
    is_marking: bool,
    last_key: Instant,
    last_announced: Option<Target>,
    connection: NodeConnection,
    phase: Phase,
    /// The error to exit with.
    failure: Option<ClientError>,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Load {
    Wanted,
    Running,
    Done,
}

#[derive(Clone, Copy, Eq, PartialEq)]
enum Phase {
    Chatting,
    /// The user has quit, and the queued lines are still being sent.
    Draining,
    Stopped,
}

impl ChatState {
    pub(super) fn new(output: Output, me: String, node: String, now: Instant) -> Self {
        let mut names = Names::default();
        for (name, ..) in COMMANDS {
            names.add('/', name);
        }
        let mut transcript = Transcript::new(output);
        transcript.note(&format!("you are {me}; /help lists the commands, and Ctrl-D quits"));
        Self {
            me,
            transcript,
            editor: LineEditor::default(),
            queue: LineQueue::default(),
            open: None,
            directory: Directory::default(),
            directory_load: Load::Done,
            names,
            names_load: Load::Wanted,
            threads: None,
            threads_load: Load::Done,
            held: None,
            markers: BTreeMap::new(),
            is_marking: false,
            last_key: now,
            last_announced: None,
            connection: NodeConnection::new(node),
            phase: Phase::Chatting,
            failure: None,
        }
    }

    pub(super) fn take_lines(&mut self) -> Vec<String> {
        self.transcript.take()
    }

    pub(super) fn prompt(&self, columns: usize, now: Instant) -> String {
        let lines = self.editor.text().trim_matches('\n').lines().count();
        let is_slow = self.queue.is_slow(now);
        let status = [
            self.connection.is_lost.then(|| "offline".to_owned()),
            is_slow.then(|| format!("{} waiting", self.queue.lines.len())),
            (is_slow && self.phase == Phase::Draining).then(|| "Ctrl-C quits now".to_owned()),
            (lines > 1).then(|| format!("{lines} lines")),
        ];
        let status = Vec::from_iter(status.into_iter().flatten()).join(", ");
        let title = self.open.as_ref().map(|it| self.directory.title(&it.target.to_string()));
        let title = title.unwrap_or_default();
        let label = if status.is_empty() { title } else { format!("{title} ({status})") };
        prompt::row(&self.transcript.output, label.trim_start(), self.editor.halves(), columns)
    }

    pub(super) fn on_key(&mut self, key: Keystroke, now: Instant) {
        self.last_key = now;
        if self.phase != Phase::Chatting {
            if key == Keystroke::Interrupt {
                self.phase = Phase::Stopped;
            }
            return;
        }
        match key {
            Keystroke::Edit(request) => self.editor.edit(request),
            Keystroke::Paste(text) => {
                if !self.editor.paste(&text) {
                    let limit = format_size(DRAFT_BYTES_MAX as u64);
                    self.transcript
                        .notice(&format!("nothing was pasted: the prompt holds {limit}"));
                }
            }
            Keystroke::Enter => match self.submit(now) {
                Ok(()) => self.editor.clear(),
                Err(error) => self.transcript.error("not sent", &error),
            },
            Keystroke::Up => self.editor.recall_older(),
            Keystroke::Down => self.editor.recall_newer(),
            Keystroke::Tab => self.editor.complete(&self.names, true),
            Keystroke::BackTab => self.editor.complete(&self.names, false),
            Keystroke::Interrupt | Keystroke::EndOfInput if self.editor.text().is_empty() => {
                self.quit();
            }
            Keystroke::Interrupt => self.editor.clear(),
            Keystroke::EndOfInput => self.editor.edit(InputRequest::DeleteNextChar),
            Keystroke::ClearScreen | Keystroke::Suspend => {}
        }
    }

    fn submit(&mut self, now: Instant) -> Result<(), ClientError> {
        match action::parse(self.editor.text())? {
            Submitted::Nothing => {}
            Submitted::Help => action::help().for_each(|line| self.transcript.plain(&line)),
            Submitted::Quit => self.quit(),
            Submitted::Action(action) => {
                self.queue.push(self.editor.text().to_owned(), action, now)?;
            }
        }
        Ok(())
    }

    /// Returns a job to start, if one is due.
    pub(super) fn next_job(&mut self, now: Instant, new_id: impl FnOnce() -> Uuid) -> Option<Job> {
        if let Some(open) =
            self.open.as_mut().filter(|_| now.duration_since(self.last_key) <= PRESENCE)
            && let Some(upto) = open.advance_marker()
        {
            self.markers.insert(open.target.clone(), upto);
        }
        if self.is_finished() {
            return None;
        }
        if let Some(line) = self.queue.start() {
            let to = if matches!(line.action, LineAction::Go(_)) {
                self.last_announced.clone()
            } else {
                self.open.as_ref().map(|it| it.target.clone())
            };
            let (request_id, to) = line.attempt.get_or_insert_with(|| (new_id(), to)).clone();
            let shown = self.open.as_ref().map_or(1..1, |it| it.shown.clone());
            let (action, is_retry) = (line.action.clone(), line.has_failed);
            return Some(Job::Line(LineJob { action, to, shown, request_id, is_retry }));
        }
        for (load, job) in [
            (&mut self.directory_load, Job::LoadDirectory),
            (&mut self.threads_load, Job::LoadThreads),
            (&mut self.names_load, Job::LoadNames),
        ] {
            if *load == Load::Wanted {
                *load = Load::Running;
                return Some(job);
            }
        }
        // A busy open conversation always has a new marker, so the others go first.
        let open = self.open.as_ref().map(|it| &it.target);
        let next = self.markers.iter().min_by_key(|(of, _)| Some(*of) == open);
        let (of, upto) = next.filter(|_| !self.is_marking)?;
        self.is_marking = true;
        Some(Job::MarkRead(of.clone(), *upto))
    }

    /// Events wait while a conversation, the directory or the threads load, because those decide how an event is shown.
    pub(super) fn takes_events(&self) -> bool {
        let is_opening = self.queue.running().is_some_and(|it| it.action.opens_conversation());
        !is_opening && !self.is_loading()
    }

    fn is_loading(&self) -> bool {
        self.directory_load != Load::Done || self.threads_load != Load::Done
    }

    pub(super) fn has_queued_lines(&self) -> bool {
        !self.queue.lines.is_empty()
    }

    pub(super) const fn markers(&self) -> &BTreeMap<Target, u64> {
        &self.markers
    }

    /// Quits once the queued lines are sent, or one of them times out.
    pub(super) fn quit(&mut self) {
        if self.phase == Phase::Chatting {
            self.phase = Phase::Draining;
        }
    }

    /// Stops at once.
    pub(super) fn fail(&mut self, error: ClientError) {
        (self.phase, self.failure) = (Phase::Stopped, Some(error));
    }

    pub(super) fn is_finished(&self) -> bool {
        self.phase == Phase::Stopped || (self.phase == Phase::Draining && !self.has_queued_lines())
    }

    /// Prints the queued lines and the draft, which would otherwise be lost.
    pub(super) fn print_unsent(&mut self) {
        for line in &self.queue.lines {
            let what = if line.attempt.is_some() { "possibly not sent" } else { "not sent" };
            self.transcript.plain(&format!("{what}: {}", line.text));
        }
        if !self.editor.text().trim().is_empty() {
            self.transcript.plain(&format!("not sent: {}", self.editor.text()));
        }
    }

    pub(super) fn into_result(mut self) -> Result<(), ClientError> {
        let Some(first) = self.queue.finish() else {
            return self.failure.map_or(Ok(()), Err);
        };
        let hint = match (self.failure, first.attempt, first.action) {
            // The user must log in again before anything else.
            (Some(error), ..) if results::ends_session(&error) => return Err(error),
            (error, None, _) => {
                let detail = "the lines above were not sent".to_owned();
                return Err(error.unwrap_or(ClientError::Unavailable { detail }));
            }
            (_, Some((id, Some(to))), LineAction::Send { reply_to, .. }) => {
                let reply =
                    reply_to.map_or(String::new(), |id| format!(" --reply-to {id} --thread-only"));
                format!(
                    "to send it exactly once, pass the same text to: chatctl send '{to}'{reply} --request-id {id}"
                )
            }
            _ => "check whether it took effect".to_owned(),
        };
        let message = "the outcome of the first unsent line is unknown".to_owned();
        Err(ClientError::Found { finding: Finding::Undecided, message, hint: Some(hint) })
    }
}
