//! The lines above the prompt. All text passes through here, and is escaped here.
//!
//! A message starts with its time, and any other line with `--`. The terminal indents continuation lines, so no text
//! can spoof either.

use std::mem;

use crate::{
    ClientError, Message,
    output::{Output, notes, visible},
};

pub(super) struct Transcript {
    pub(super) output: Output,
    lines: Vec<String>,
    /// The date of the last message since the last heading.
    date: String,
}

impl Transcript {
    pub(super) const fn new(output: Output) -> Self {
        Self { output, lines: Vec::new(), date: String::new() }
    }

    pub(super) fn take(&mut self) -> Vec<String> {
        mem::take(&mut self.lines)
    }

    pub(super) fn blank_line(&mut self) {
        self.lines.push(String::new());
    }

    /// Adds a line that needs no attention.
    pub(super) fn note(&mut self, text: &str) {
        self.lines.push(self.output.dim(&format!("-- {}", escape(text))));
    }

    /// Adds a line that the user should see.
    pub(super) fn notice(&mut self, text: &str) {
        self.lines.push(self.output.bold(&format!("-- {}", escape(text))));
    }

    /// Adds a line that the user has asked for.
    pub(super) fn plain(&mut self, text: &str) {
        self.lines.push(format!("-- {}", escape(text)));
    }

    /// Starts or ends a run of messages. The next message gets its date again.
    pub(super) fn heading(&mut self, text: &str) {
        self.date.clear();
        self.notice(text);
    }

    pub(super) fn error(&mut self, what: &str, error: &ClientError) {
        // The hints of the other errors are about the command line.
        let has_hint =
            !matches!(error, ClientError::Unknown { .. } | ClientError::Unavailable { .. });
        let hint =
            error.hint().filter(|_| has_hint).map_or(String::new(), |hint| format!("; {hint}"));
        self.notice(&format!("{what}: {error}{hint}"));
    }

    pub(super) fn message(&mut self, message: &Message, mentions_me: bool) {
        let date = self.output.format_time(&message.time, "%A, %F");
        if date != self.date {
            self.note(&date);
            self.date = date;
        }
        let output = &self.output;
        let time = output.format_time(&message.time, "%H:%M");
        let imported = if message.imported { " (imported)" } else { "" };
        let head = output.dim(&format!("{time} {}{imported}", message.id));
        let author = output.byline(message);
        let Some(text) = message.text.as_deref().filter(|_| !message.deleted) else {
            // No colon follows the author, so that a message body cannot spoof this line.
            return self
                .lines
                .push(format!("{head} {author} {}", output.dim(output.tombstone(message))));
        };
        let text = if mentions_me { output.bold(&escape(text)) } else { escape(text) };
        let edited = if message.edited { " (edited)" } else { "" };
        let parent = message.reply_to.filter(|_| !message.thread_only);
        let parent = parent.map_or(String::new(), |id| format!(" (reply to {id})"));
        let notes = output.dim(&format!("{edited}{parent}{}", notes(message)));
        self.lines.push(format!("{head} {author}: {text}{notes}"));
    }
}

/// Also expands tabs, whose width depends on their column.
fn escape(text: &str) -> String {
    visible(text).replace('\t', "    ")
}

#[cfg(test)]
pub(super) mod tests {
    use clap::Parser as _;
    use serde_json::json;

    use super::*;
    use crate::args::Cli;

    pub(in crate::command::chat) fn output() -> Output {
        Output::new(&Cli::try_parse_from(["chatctl", "chat", "--no-color"]).unwrap().global)
    }

    #[test]
    fn a_message_shows_its_attachments_and_parent_under_one_date() {
        let mut transcript = Transcript::new(output());
        let file =
            json!({"id": "5", "name": "plan\x1b.pdf", "type": "application/pdf", "bytes": 2048});
        for (id, mut message) in [
            ("7", json!({"text": "see", "files": [file], "edited": true})),
            ("8", json!({"text": "a\tb", "reply_to": "7"})),
            ("9", json!({"text": "c", "reply_to": "7", "thread_only": true})),
            ("10", json!({"deleted": true})),
        ] {
            let common = json!({
                "id": id, "conversation": "#a", "seq": 1, "author": "bob", "time": "2026-01-31T12:00:00Z",
            });
            message.as_object_mut().unwrap().extend(common.as_object().unwrap().clone());
            transcript.message(&serde_json::from_value(message).unwrap(), false);
        }
        let lines = transcript.take();
        assert!(lines[0].starts_with("-- ") && lines[0].contains("day, 2026-0"), "{lines:?}");
        let without_time =
            Vec::from_iter(lines[1..].iter().map(|it| it.split_once(' ').unwrap().1));
        assert_eq!(
            without_time,
            [
                r"7 bob: see (edited) [file 5: plan\x1b.pdf, 2 KB]",
                "8 bob: a    b (reply to 7)",
                "9 bob: c (in thread 7)",
                "10 bob (deleted)",
            ]
        );
    }
}
