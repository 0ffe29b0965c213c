//! Hints for usage errors, and support for message text that starts with a dash.

use std::{error::Error as _, ffi::OsString};

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::ClientError;

const UNQUOTED_CHANNEL_HINT: &str =
    "the shell treats an unquoted # as the start of a comment: write '#general' in quotes";

/// Returns a hint for a parse error, if there is one beyond the usage line.
pub(crate) fn hint(error: &clap::Error) -> Option<String> {
    if error.kind() == ErrorKind::MissingRequiredArgument {
        return is_missing_channel(error).then(|| UNQUOTED_CHANNEL_HINT.to_owned());
    }
    error.source()?.downcast_ref::<ClientError>()?.hint()
}

/// Whether the missing argument may be an unquoted `#channel` that the shell dropped.
fn is_missing_channel(error: &clap::Error) -> bool {
    let Some(ContextValue::Strings(missing)) = error.get(ContextKind::InvalidArg) else {
        return false;
    };
    let is_channel_command = error.to_string().contains("chatctl channel ");
    let is_target = |name: &str| matches!(name, "<TO>" | "<CHANNEL>");
    missing.iter().any(|name| is_target(name) || is_channel_command && name == "<NAME>")
}

/// Whether an argument starts with a dash but cannot be an option: `- buy milk`, `-5 degrees`, `->`.
pub(super) fn has_dashed_text(words: &[OsString]) -> bool {
    words.iter().filter_map(|word| word.to_str()?.strip_prefix('-')).any(|rest| {
        let is_option = rest.trim_start_matches('-').starts_with(|c: char| c.is_ascii_alphabetic());
        !rest.is_empty() && rest != "-" && (!is_option || rest.contains(char::is_whitespace))
    })
}

/// Puts a space before each word after `search` that looks like `-staging`, so that it is not parsed as options.
pub(super) fn with_search_exclusions(words: &[OsString]) -> Option<Vec<OsString>> {
    let is_exclusion = |word: &&str| {
        let is_option =
            word.len() < 3 || word.contains('=') || matches!(*word, "-ojson" | "-otext");
        !is_option && word.strip_prefix('-').is_some_and(|rest| !rest.starts_with('-'))
    };
    let (before, after) = words.split_at(words.iter().position(|word| word == "search")?);
    let spaced = |word: &OsString| {
        word.to_str()
            .filter(is_exclusion)
            .map_or_else(|| word.clone(), |it| format!(" {it}").into())
    };
    Some(before.iter().cloned().chain(after.iter().map(spaced)).collect())
}

/// Lets the message text of `send` and `edit`, and the text of `command`, start with a dash.
pub(super) fn with_dashed_texts(command: clap::Command) -> clap::Command {
    let dashed =
        |command: clap::Command| command.mut_arg("text", |text| text.allow_hyphen_values(true));
    command
        .mut_subcommand("send", dashed)
        .mut_subcommand("edit", dashed)
        .mut_subcommand("command", dashed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::args::{Cli, Command, parse};

    fn parsed(words: &[&str]) -> Result<Cli, clap::Error> {
        let words: Vec<_> = ["chatctl"].iter().chain(words).map(OsString::from).collect();
        parse(&words)
    }

    #[test]
    fn message_text_may_start_with_a_dash() {
        for dashed in ["- buy milk", "-5 degrees", "--- a/file", "->", "-oh no", "--lines are fine"]
        {
            let Command::Send(send) = parsed(&["send", "#general", dashed]).unwrap().command else {
                panic!("{dashed:?} is sent");
            };
            assert_eq!((send.text.as_deref(), send.lines), (Some(dashed), false));
            let Command::Edit(edit) = parsed(&["edit", "7", dashed]).unwrap().command else {
                panic!("{dashed:?} is the new text");
            };
            assert_eq!(edit.text, dashed);
        }
        // A misspelled option must not be sent as a message.
        for error in ["--line", "--reply", "-x"] {
            assert_eq!(
                parsed(&["send", "@bob", error]).unwrap_err().kind(),
                ErrorKind::UnknownArgument
            );
        }
        let cli = parsed(&["send", "@bob", "--reply-to", "4", "- yes"]).unwrap();
        assert!(matches!(cli.command, Command::Send(send) if send.reply_to == Some(4)));
    }

    #[test]
    fn usage_errors_suggest_the_correct_form() {
        for (words, expected) in [
            (&["register", "Zo\u{eb}"][..], "a name is 1 to 32"),
            (&["send", "bob", "hello"], "write @bob"),
            (&["mark", "bob"], "write @bob"),
            (&["whoami", "--endpoint", "127.0.0.1:7411"], "write http://127.0.0.1:7411"),
            (&["whoami", "--endpoint", "localhost:7411"], "write http://localhost:7411"),
            (&["whoami", "--endpoint", "a.example.org:7411"], "write https://a.example.org:7411"),
            (&["send"], "'#general'"),
            (&["mark"], "'#general'"),
            (&["channel", "join"], "'#general'"),
            (&["hook", "create"], "'#general'"),
        ] {
            let hint = hint(&parsed(words).unwrap_err()).unwrap_or_default();
            assert!(hint.contains(expected), "{words:?}: {hint:?}");
        }
        assert_eq!(hint(&parsed(&["login"]).unwrap_err()), None);
    }
}
