//! Terminal output, as text or JSON: data on stdout, diagnostics on stderr.
//!
//! All untrusted text is escaped, by [`visible`] or as JSON. A closed pipe is not an error.

mod units;

use std::io::{self, IsTerminal, Write};

use comfy_table::{Table, presets};
use jiff::{Timestamp, tz::TimeZone};
use serde::Serialize;

pub(crate) use self::units::{format_retention, format_seconds, format_size};
use crate::{
    Attachment, ClientError, Message, Secret,
    args::{Format, Global, when},
};

/// Output settings of one invocation.
#[derive(Clone, Debug)]
pub(crate) struct Output {
    pub(crate) format: Format,
    colors: bool,
    quiet: bool,
    zone: TimeZone,
}

impl Output {
    pub(crate) fn new(global: &Global) -> Self {
        let no_color_env = std::env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty());
        Self {
            format: global.output,
            colors: !global.no_color && !no_color_env && io::stdout().is_terminal(),
            quiet: global.quiet,
            zone: when::zone(),
        }
    }

    pub(crate) fn is_json(&self) -> bool {
        self.format == Format::Json
    }

    /// Whether stdout is a terminal.
    pub(crate) fn is_terminal(&self) -> bool {
        io::stdout().is_terminal()
    }

    /// Whether to show progress bars.
    pub(crate) fn shows_progress(&self) -> bool {
        !self.quiet && io::stderr().is_terminal()
    }

    /// Prints one result, as a JSON line or as text.
    pub(crate) fn item<T: Serialize>(&self, item: &T, text: &str) -> Result<(), ClientError> {
        match self.format {
            Format::Text => self.line(text),
            Format::Json => self.line(&json(item)?),
        }
    }

    /// Prints a confirmation, as a JSON line or as text.
    pub(crate) fn done<T: Serialize>(&self, item: &T, text: &str) -> Result<(), ClientError> {
        if self.confirms() { self.item(item, text) } else { Ok(()) }
    }

    /// Prints a list, as JSON lines or as a table. `row` must escape its cells.
    pub(crate) fn table<T: Serialize, const N: usize>(
        &self,
        items: &[T],
        header: [&str; N],
        row: impl Fn(&T) -> [String; N],
    ) -> Result<(), ClientError> {
        if self.is_json() {
            return items.iter().try_for_each(|item| self.item(item, ""));
        }
        let mut table = Table::new();
        table.load_style(presets::NOTHING).set_header(header).add_rows(items.iter().map(row));
        self.line(&columns(&table))
    }

    /// Prints a new credential. As text, stdout has only the secret, so that a script can capture it.
    pub(crate) fn secret<T: Serialize>(
        &self,
        item: &T,
        secret: Option<&Secret>,
        note: &str,
    ) -> Result<(), ClientError> {
        self.item(item, &visible_line(secret.map(Secret::expose).unwrap_or_default()))?;
        self.note(note);
        Ok(())
    }

    /// Whether to print confirmations. `--quiet` suppresses them, except in JSON.
    pub(crate) fn confirms(&self) -> bool {
        !self.quiet || self.is_json()
    }

    /// Prints one line to stdout.
    pub(crate) fn line(&self, text: &str) -> Result<(), ClientError> {
        let mut out = io::stdout().lock();
        writeln!(out, "{text}").and_then(|()| out.flush()).map_err(stdout_error)
    }

    /// Prints a note to stderr, unless `--quiet` is set.
    pub(crate) fn note(&self, text: &str) {
        if !self.quiet {
            // A closed stderr cannot be reported anywhere.
            drop(writeln!(io::stderr().lock(), "{text}"));
        }
    }

    /// Prints an error with its code and hint.
    pub(crate) fn error(&self, error: &ClientError) {
        let text = if self.is_json() { error_json(error) } else { error_text(error) };
        drop(writeln!(io::stderr().lock(), "{text}"));
    }

    /// Prints a message. Continuation lines are indented, so that they cannot spoof another message.
    pub(crate) fn message(&self, message: &Message) -> Result<(), ClientError> {
        let text = if self.is_json() { String::new() } else { self.message_text(message) };
        self.item(message, &text)
    }

    /// The placeholder for the text of a deleted message.
    pub(crate) fn tombstone(&self, message: &Message) -> &'static str {
        if message.hidden { "(hidden for you)" } else { "(deleted)" }
    }

    /// Escapes the name of a message's author, and marks a bot or a guest.
    pub(crate) fn author(&self, message: &Message) -> String {
        account_name(&message.author, message.bot) + guest_mark(message.guest)
    }

    /// The author in bold. One imported bot may have relayed the words of several people, so it names the sender too.
    pub(crate) fn byline(&self, message: &Message) -> String {
        let author = self.bold(&self.author(message));
        let is_relayed = |it: &&String| message.bot && message.imported && **it != message.author;
        match message.author_name.as_ref().filter(is_relayed) {
            Some(sender) => format!("{author} as {}", visible_line(sender)),
            None => author,
        }
    }

    pub(crate) fn message_text(&self, message: &Message) -> String {
        let (conversation, author) = (visible_line(&message.conversation), self.byline(message));
        let time = self.time(&message.time);
        // The mark precedes the body, so that a body cannot spoof it.
        let imported = if message.imported { " (imported)" } else { "" };
        let head = self.dim(format!("{} {time}{imported}", message.id).trim_end());
        match (&message.text, message.deleted) {
            (Some(text), false) => {
                let edited = if message.edited { self.dim(" (edited)") } else { String::new() };
                let text = visible(text).replace('\n', "\n    ");
                let notes = self.dim(&notes(message));
                format!("{head} {conversation} {author}: {text}{edited}{notes}")
            }
            // No colon follows the author, so that a message body cannot spoof this line.
            _ if message.author.is_empty() => {
                format!("{head} {conversation} {}", self.dim(self.tombstone(message)))
            }
            _ => format!("{head} {conversation} {author} {}", self.dim(self.tombstone(message))),
        }
    }

    /// Formats an API timestamp in the local time zone, to the second. If that zone is unknown, it is marked as UTC.
    pub(crate) fn time(&self, rfc3339: &str) -> String {
        self.format_time(rfc3339, if self.zone.is_unknown() { "%F %T UTC" } else { "%F %T" })
    }

    /// Like [`time`](Self::time), with the offset from UTC, to confirm a time that the user has typed.
    pub(crate) fn time_with_offset(&self, rfc3339: &str) -> String {
        self.format_time(rfc3339, "%a %F %T %:z")
    }

    pub(crate) fn format_time(&self, rfc3339: &str, format: &str) -> String {
        match rfc3339.parse::<Timestamp>() {
            Ok(time) => time.to_zoned_datetime(self.zone.clone()).strftime(format).to_string(),
            Err(_invalid) => visible_line(rfc3339),
        }
    }

    /// Like [`time`](Self::time), for an optional expiry or last use.
    pub(crate) fn time_or_never(&self, rfc3339: Option<&str>) -> String {
        rfc3339.map_or_else(|| "never".to_owned(), |time| self.time(time))
    }

    pub(crate) fn bold(&self, text: &str) -> String {
        self.styled("1", text)
    }

    pub(crate) fn dim(&self, text: &str) -> String {
        self.styled("2", text)
    }

    /// Uses two fixed colors of the 256-color palette, which a terminal's theme does not change.
    pub(crate) fn white_on_black(&self, text: &str) -> String {
        self.styled("38;5;231;48;5;16", text)
    }

    fn styled(&self, style: &str, text: &str) -> String {
        if self.colors && !text.is_empty() {
            format!("\x1b[{style}m{text}\x1b[0m")
        } else {
            text.to_owned()
        }
    }
}

/// Escapes a username and marks a bot. No username contains brackets, so the mark cannot be spoofed.
pub(crate) fn account_name(name: &str, is_bot: bool) -> String {
    if is_bot { format!("{} [bot]", visible_line(name)) } else { visible_line(name) }
}

/// The mark after a guest's username.
pub(crate) const fn guest_mark(is_guest: bool) -> &'static str {
    if is_guest { " [guest]" } else { "" }
}

/// Formats a message's reactions, attachments, thread and pin.
pub(crate) fn notes(message: &Message) -> String {
    let reactions = message.reactions.iter();
    let mut notes: String = reactions
        .map(|(emoji, users)| format!(" [{} {}]", visible_line(emoji), users.len()))
        .collect();
    notes.push_str(&attachments(&message.files));
    if message.files_gone > 0 {
        notes.push_str(&format!(" [expired files: {}]", message.files_gone));
    }
    match message.replies {
        0 => {}
        1 => notes.push_str(" (1 reply)"),
        many => notes.push_str(&format!(" ({many} replies)")),
    }
    // `read --thread` takes the id of any message in a thread.
    if message.thread_only {
        notes.push_str(&format!(" (in thread {})", message.reply_to.unwrap_or(message.id)));
    }
    notes.push_str(if message.pinned { " (pinned)" } else { "" });
    notes
}

/// Formats a message's attachments for display.
fn attachments(files: &[Attachment]) -> String {
    let one = |file: &Attachment| {
        format!(" [file {}: {}, {}]", file.id, visible_line(&file.name), format_size(file.bytes))
    };
    files.iter().map(one).collect()
}

/// Prints an error as JSON, before an [`Output`] exists.
pub(crate) fn error_object(error: &ClientError) {
    drop(writeln!(io::stderr().lock(), "{}", error_json(error)));
}

/// Renders a borderless, left-aligned table.
pub(crate) fn columns(table: &Table) -> String {
    let text = table.trim_fmt();
    let lines: Vec<&str> =
        text.lines().map(|line| line.strip_prefix(' ').unwrap_or(line)).collect();
    lines.join("\n")
}

/// Whether the error is a broken pipe.
pub(crate) fn is_closed_pipe(error: &ClientError) -> bool {
    matches!(error, ClientError::Io { source, .. } if source.kind() == io::ErrorKind::BrokenPipe)
}

pub(crate) fn stdout_error(source: io::Error) -> ClientError {
    ClientError::Io { action: "writing to stdout".to_owned(), source }
}

fn json<T: Serialize>(item: &T) -> Result<String, ClientError> {
    serde_json::to_string(item)
        .map(|text| visible_json(&text))
        .map_err(|error| stdout_error(error.into()))
}

fn error_json(error: &ClientError) -> String {
    let mut body = serde_json::json!({
        "code": error.code(), "message": error.to_string(), "hint": error.hint(),
    });
    if let ClientError::Unknown { request_id, .. } | ClientError::Interrupted { request_id, .. } =
        error
    {
        body["request_id"] = request_id.to_string().into();
    }
    visible_json(&serde_json::json!({ "error": body }).to_string())
}

/// Prints the hint for a usage error.
pub(crate) fn hint(hint: &str) {
    // A closed stderr cannot be reported anywhere.
    drop(writeln!(io::stderr(), "hint: {}", visible_line(hint)));
}

fn error_text(error: &ClientError) -> String {
    let indented = |text: &str| visible(text).replace('\n', "\n    ");
    let mut text = format!("error: {}", indented(&error.to_string()));
    let cause = if let ClientError::Interrupted { cause, .. } = error { cause } else { error };
    if let ClientError::Refused { code, .. } = cause {
        text.push_str(&format!(" [{}]", visible_line(code)));
    }
    if let Some(hint) = error.hint() {
        text.push_str(&format!("\nhint: {}", indented(&hint)));
    }
    text
}

/// Escapes control characters and invisible characters.
///
/// Keeps newlines and tabs, joiners after a non-ASCII character (which scripts and emoji need), and the tags of
/// regional flags.
pub(crate) fn visible(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    let mut before = ' ';
    let mut tags = 0;
    for (at, c) in text.char_indices() {
        if tags > 0 {
            tags -= 1;
            shown.push(c);
            continue;
        }
        tags = text.get(at..).map_or(0, flag_tags);
        let joins =
            matches!(c, '\u{200c}' | '\u{200d}') && !before.is_ascii() && !is_hidden(before);
        if chat::normalize::marks::MARKS.contains(&c) {
            continue;
        }
        if joins || !is_hidden(c) {
            shown.push(c);
        } else if c.is_ascii() {
            shown.push_str(&format!("\\x{:02x}", u32::from(c)));
        } else {
            shown.push_str(&format!("\\u{{{:x}}}", u32::from(c)));
        }
        before = c;
    }
    shown
}

/// Counts the tag characters of a leading regional flag, such as Scotland's: a code of 3 to 6 letters or digits,
/// plus a terminator. Other tags could hide text.
fn flag_tags(text: &str) -> usize {
    let Some(rest) = text.strip_prefix('\u{1f3f4}') else { return 0 };
    let is_code = |c: &char| matches!(c, '\u{e0030}'..='\u{e0039}' | '\u{e0061}'..='\u{e007a}');
    let code = rest.chars().take_while(is_code).count();
    let is_whole = (3..=6).contains(&code) && rest.chars().nth(code) == Some('\u{e007f}');
    if is_whole { code + 1 } else { 0 }
}

/// Like [`visible`], but also escapes newlines and tabs.
pub(crate) fn visible_line(text: &str) -> String {
    visible(text).replace('\n', "\\n").replace('\t', "\\t")
}

/// Escapes the same characters in JSON, without changing its value.
fn visible_json(json: &str) -> String {
    let mut shown = String::with_capacity(json.len());
    for c in json.chars() {
        if is_hidden(c) {
            for unit in c.encode_utf16(&mut [0; 2]) {
                shown.push_str(&format!("\\u{unit:04x}"));
            }
        } else {
            shown.push(c);
        }
    }
    shown
}

/// Control characters, bidi controls, zero-width and other invisible format characters.
fn is_hidden(c: char) -> bool {
    (c.is_control() && !matches!(c, '\n' | '\t'))
        || matches!(c,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
            | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}'
            | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e007f}')
}

/// Quotes an argument for the shell.
pub(crate) fn shell_quoted(word: &str) -> String {
    // No argument has a NUL, which is the only character that cannot be quoted.
    shlex::try_quote(word).unwrap_or_default().into_owned()
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use proptest::prelude::*;

    use super::*;
    use crate::args::Cli;

    const SCOTLAND: &str = "\u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}!";

    #[test]
    fn control_sequences_are_escaped() {
        for (given, shown) in [
            ("plain, äöü 漢字 👍🏽", "plain, äöü 漢字 👍🏽"),
            ("two\nlines\tand a tab", "two\nlines\tand a tab"),
            ("\x1b[2J\x07\x08\r\x7f\0", r"\x1b[2J\x07\x08\x0d\x7f\x00"),
            ("\u{9b}31m\u{85}", r"\u{9b}31m\u{85}"),
            ("a\u{202e}b\u{2066}c\u{200f}", r"a\u{202e}b\u{2066}c\u{200f}"),
            ("zero\u{200b}width\u{feff}", r"zero\u{200b}width\u{feff}"),
            ("👩\u{200d}💻", "👩\u{200d}💻"),
            ("a\u{200d}b", r"a\u{200d}b"),
            ("\u{e0041}", r"\u{e0041}"),
            (SCOTLAND, SCOTLAND),
            ("\u{1f3f4}\u{e0061}\u{e007f}", "\u{1f3f4}\\u{e0061}\\u{e007f}"),
            ("\u{1f3f4}\u{e0061}\u{e0061}\u{e0061}", r"🏴\u{e0061}\u{e0061}\u{e0061}"),
        ] {
            assert_eq!(visible(given), shown);
        }
    }

    proptest! {
        #[test]
        fn escaped_text_has_no_invisible_characters(text in tricky()) {
            let shown = visible(&text);
            let mut before = ' ';
            for c in shown.chars() {
                let joins = matches!(c, '\u{200c}' | '\u{200d}');
                prop_assert!(!c.is_control() || matches!(c, '\n' | '\t'), "{shown:?}");
                prop_assert!(!is_hidden(c) || joins && !before.is_ascii(), "{shown:?}");
                before = c;
            }
            let line = visible_line(&text);
            prop_assert!(!line.contains(['\n', '\t', '\r', '\x1b']), "{line:?}");
        }

        #[test]
        fn plain_text_is_unchanged(text in "[ -~äöüß漢字]*") {
            prop_assert_eq!(visible(&text), text.as_str());
            prop_assert_eq!(visible_line(&text), text.as_str());
        }

        #[test]
        fn no_message_field_can_spoof_another_line(text in tricky(), name in tricky()) {
            let output = Output::new(&Cli::try_parse_from(["chatctl", "whoami", "--no-color"]).unwrap().global);
            let message: Message = serde_json::from_value(serde_json::json!({
                "id": "7", "conversation": name, "seq": 1, "author": name,
                "time": name, "text": text,
            }))
            .unwrap();
            let shown = output.message_text(&message);
            for (at, line) in shown.split('\n').enumerate() {
                prop_assert!(at == 0 || line.starts_with("    "), "{shown:?}");
                prop_assert!(!line.contains(|c: char| c.is_control() && c != '\t'), "{shown:?}");
            }
            let error = ClientError::Refused {
                status: 400, code: name.clone(), message: text.clone(), hint: Some(text),
            };
            let shown = error_text(&error);
            prop_assert!(!shown.contains(|c: char| c.is_control() && !matches!(c, '\n' | '\t')));
            let heads = shown.split('\n').filter(|line| !line.starts_with("    ")).count();
            prop_assert_eq!(heads, 2, "{:?}", shown);
        }
    }

    /// Generates text with many control and invisible characters.
    fn tricky() -> impl Strategy<Value = String> {
        let hidden = prop::sample::select(vec![
            '\x1b',
            '\n',
            '\r',
            '\t',
            '\x07',
            '\x08',
            '\0',
            '\x7f',
            '\u{85}',
            '\u{9b}',
            '\u{9d}',
            '\u{ad}',
            '\u{200b}',
            '\u{200c}',
            '\u{200d}',
            '\u{200e}',
            '\u{200f}',
            '\u{202a}',
            '\u{202e}',
            '\u{2066}',
            '\u{2069}',
            '\u{2028}',
            '\u{feff}',
            '\u{e0041}',
        ]);
        let any = prop_oneof![hidden, any::<char>(), prop::char::range('a', 'z')];
        prop::collection::vec(any, 0..40).prop_map(String::from_iter)
    }

    #[test]
    fn json_escaping_preserves_the_value() {
        let text = "a\x1b[2J\u{9b}\x7f\u{202e}\u{e0041}\u{1f469}\u{200d}\u{1f4bb}\n\t\"\\";
        let shown = json(&text).unwrap();
        let escaped =
            r#""a\u001b[2J\u009b\u007f\u202e\udb40\udc41\u{1f469}\u200d\u{1f4bb}\n\t\"\\""#;
        assert_eq!(
            shown,
            escaped.replace(r"\u{1f469}", "\u{1f469}").replace(r"\u{1f4bb}", "\u{1f4bb}")
        );
        assert_eq!(serde_json::from_str::<String>(&shown).unwrap(), text);
    }

    #[test]
    fn a_continuation_line_cannot_spoof_a_message() {
        let words = ["chatctl", "whoami", "--no-color"];
        let output = Output::new(&Cli::try_parse_from(words).unwrap().global);
        let message: Message = serde_json::from_str(
            r##"{"id":"7","conversation":"#general","seq":1,"author":"bob",
                "time":"2026-01-31T12:00:00.123456Z","text":"one\n8 #general eve: two"}"##,
        )
        .unwrap();
        let text = output.message_text(&message);
        assert!(text.ends_with("#general bob: one\n    8 #general eve: two"), "{text}");
    }

    #[test]
    fn a_deleted_message_shows_its_author() {
        let words = ["chatctl", "whoami", "--no-color"];
        let output = Output::new(&Cli::try_parse_from(words).unwrap().global);
        let place = r##""id":"7","conversation":"#general","seq":1,"deleted":true,"text":null"##;
        let time = r#""time":"2026-01-31T12:00:00.123456Z""#;
        for (fields, shown, json) in [
            (format!(r#","author":"bob",{time}"#), "#general bob (deleted)", r#""author":"bob""#),
            // A message of a deleted account.
            (format!(",{time}"), "#general (deleted)", time),
        ] {
            let message: Message = serde_json::from_str(&format!("{{{place}{fields}}}")).unwrap();
            let text = output.message_text(&message);
            assert!(text.ends_with(shown) && text.starts_with("7 "), "{text}");
            let object = super::json(&message).unwrap();
            assert!(object.contains(json), "{object}");
        }
    }

    #[test]
    fn an_unknown_outcome_names_the_id_to_retry_with() {
        let request_id = uuid::Uuid::now_v7();
        let error = ClientError::Unknown { request_id, detail: "x".to_owned() };
        assert!(error_text(&error).contains(&format!("--request-id {request_id}")));
        let object: serde_json::Value = serde_json::from_str(&error_json(&error)).unwrap();
        assert_eq!(object["error"]["code"], "outcome_unknown");
        assert_eq!(object["error"]["request_id"], request_id.to_string());
        assert_eq!(error.exit_code(), 5);
    }
}
