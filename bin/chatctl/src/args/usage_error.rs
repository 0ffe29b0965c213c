//! Hints for usage errors, and support for texts and tokens that start with a dash.

use std::{error::Error as _, ffi::OsString};

use clap::error::{ContextKind, ContextValue, ErrorKind};

use crate::ClientError;

const UNQUOTED_CHANNEL_HINT: &str =
    "the shell treats an unquoted # as the start of a comment: write '#general' in quotes";
/// The length of a link's token: 32 bytes in base64url.
const TOKEN_CHARS: usize = 43;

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
    Some([before, &with_spaces(after, is_exclusion)].concat())
}

/// Puts a space before each token that starts with a dash, so that it is not parsed as options. The node trims it.
///
/// `allow_hyphen_values` would also take `-ojson` or a misspelled option for a token.
pub(super) fn with_dashed_tokens(words: &[OsString]) -> Option<Vec<OsString>> {
    let is_dashed_token = |word: &&str| {
        let token = word.trim_end();
        let is_base64url = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
        token.starts_with('-') && token.len() == TOKEN_CHARS && token.bytes().all(is_base64url)
    };
    let spaced = with_spaces(words, is_dashed_token);
    (spaced != words).then_some(spaced)
}

/// Puts a space before each word that is a value.
fn with_spaces(words: &[OsString], is_value: impl Fn(&&str) -> bool) -> Vec<OsString> {
    let spaced = |word: &OsString| {
        word.to_str().filter(&is_value).map_or_else(|| word.clone(), |it| format!(" {it}").into())
    };
    words.iter().map(spaced).collect()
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
    use std::assert_matches;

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
        assert_matches!(cli.command, Command::Send(send) if send.reply_to == Some(4));
    }

    #[test]
    fn a_token_may_start_with_a_dash() {
        // Some of these begin like `-h`, `-o` and `-q`.
        for start in ["-A", "--", "-_", "-7", "-h", "-o", "-q", "--help"] {
            let token = format!("{start:x<TOKEN_CHARS$}");
            for words in [
                &["register", "ann", "--invite", &token][..],
                &["register", "--invite", &token, "ann", "--password-stdin"],
                &["login", "--ldap", "ann", "--invite", &token],
                &["reset-password", &token, "--code", "123456"],
                &["reset-password", "-ojson", &format!("{token}\r")],
            ] {
                let command = parsed(words).unwrap().command;
                assert!(format!("{command:?}").contains(&token), "{words:?}: {command:?}");
            }
        }
        // A misspelled or misplaced option must not be sent as a token.
        parsed(&["reset-password", "--emial"]).unwrap_err();
        parsed(&["register", "ann", "--invite", "--password-stdin"]).unwrap_err();
    }

    #[test]
    fn every_command_with_a_token_argument_accepts_a_dashed_one() {
        fn takes_token(command: &clap::Command) -> bool {
            let mut names =
                command.get_arguments().filter_map(clap::Arg::get_value_names).flatten();
            names.any(|name| name == "TOKEN" || name == "LINK")
                || command.get_subcommands().any(takes_token)
        }
        let all = crate::args::command();
        let names: Vec<_> = all
            .get_subcommands()
            .filter(|it| takes_token(it))
            .map(clap::Command::get_name)
            .collect();
        assert_eq!(names, crate::args::TOKEN_COMMANDS);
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
