//! Parses a submitted line into a message or a command.

use chat::{limits, normalize};

use crate::{ClientError, args::ChannelName, command::group_dm::Recipients};

/// The name, arguments and description of each built-in command.
pub(super) const COMMANDS: [(&str, &str, &str); 13] = [
    ("go", "[CONVERSATION]", "open @user or #channel, or the last announced one"),
    ("inbox", "", "list your conversations"),
    ("more", "", "show earlier messages"),
    ("mark", "", "mark the conversation as read"),
    ("thread", "ID", "show a message's thread"),
    ("reply", "ID TEXT", "reply in a message's thread"),
    ("edit", "ID TEXT", "edit your message"),
    ("delete", "ID", "delete your message, or hide another one"),
    ("react", "ID EMOJI", "add a reaction"),
    ("join", "[#CHANNEL]", "join a channel"),
    ("leave", "", "leave the channel"),
    ("help", "", "show this list"),
    ("quit", "", "quit once all lines are sent"),
];

/// The web client's other built-in commands, each with the way to do the same without it.
const WEB_CLIENT_COMMANDS: [(&str, &str); 6] = [
    ("dm", "here, type /go @user"),
    ("invite", "in a shell, run: chatctl channel invite CHANNEL USER"),
    ("poll", "here, vote with /react ID EMOJI"),
    ("remind", "in a shell, run: chatctl remind TEXT --in 10m"),
    ("status", "in a shell, run: chatctl account status TEXT"),
    ("topic", "in a shell, run: chatctl channel topic CHANNEL TEXT"),
];

const KEYS: &str = "\
Other commands go to your team's bots. A leading space sends one as text.
Tab completes names, Up recalls earlier lines, and Alt-Enter adds a line.
Ctrl-C clears the prompt, and Ctrl-D quits.";

pub(super) const AS_TEXT_HINT: &str =
    "/help lists the commands; to send this as text, start with a space";

/// The meaning of a line.
#[derive(Debug)]
pub(super) enum Submitted {
    Nothing,
    Help,
    Quit,
    Action(LineAction),
}

/// A line that needs the cluster.
#[derive(Clone, Debug)]
pub(super) enum LineAction {
    Send { text: String, reply_to: Option<u64> },
    Go(Option<Recipients>),
    Join(Option<String>),
    Leave,
    Inbox,
    More,
    Mark,
    Thread(u64),
    Edit(u64, String),
    Delete(u64),
    React(u64, String),
    TeamCommand { name: String, text: String },
}

impl LineAction {
    pub(super) const fn opens_conversation(&self) -> bool {
        matches!(self, Self::Go(_) | Self::Join(_))
    }

    pub(super) const fn has_text(&self) -> bool {
        matches!(self, Self::Send { .. } | Self::Edit(..) | Self::TeamCommand { .. })
    }
}

pub(super) fn help() -> impl Iterator<Item = String> {
    let row = |(name, arguments, about)| format!("{:<20}{about}", format!("/{name} {arguments}"));
    COMMANDS.into_iter().map(row).chain(KEYS.lines().map(str::to_owned))
}

/// The alternative to a command that only the web client has.
pub(super) fn web_client_alternative(name: &str) -> Option<&'static str> {
    WEB_CLIENT_COMMANDS.into_iter().find(|(known, _)| *known == name).map(|(_, hint)| hint)
}

/// As in the web client, a command is a slash and a name that a space or the end follows.
pub(super) fn parse(line: &str) -> Result<Submitted, ClientError> {
    let line = normalize::line(line);
    if line.trim().is_empty() {
        return Ok(Submitted::Nothing);
    }
    let command = line.strip_prefix('/').map(first_word);
    let Some((name, rest)) =
        command.and_then(|(name, rest)| Some((limits::name(name).ok()?, rest)))
    else {
        let text = line.strip_prefix(' ').filter(|it| it.starts_with('/')).unwrap_or(&line);
        return Ok(Submitted::Action(LineAction::Send { text: message(text)?, reply_to: None }));
    };
    let rest = rest.trim_end();
    let Some((_, arguments, _)) = COMMANDS.into_iter().find(|(known, ..)| *known == name) else {
        return Ok(Submitted::Action(LineAction::TeamCommand { name, text: rest.to_owned() }));
    };
    let (word, text) = first_word(rest);
    Ok(Submitted::Action(match (name.as_str(), word.parse().ok(), text.is_empty()) {
        ("help", ..) if rest.is_empty() => return Ok(Submitted::Help),
        ("quit", ..) if rest.is_empty() => return Ok(Submitted::Quit),
        ("go", ..) if rest.is_empty() => LineAction::Go(None),
        ("go", ..) if rest.starts_with(['@', '#']) => LineAction::Go(Some(rest.parse()?)),
        ("go", _, true) => LineAction::Go(Some(format!("#{rest}").parse()?)),
        ("join", ..) if rest.is_empty() => LineAction::Join(None),
        ("join", _, true) => LineAction::Join(Some(rest.parse::<ChannelName>()?.0)),
        ("leave", ..) if rest.is_empty() => LineAction::Leave,
        ("inbox", ..) if rest.is_empty() => LineAction::Inbox,
        ("more", ..) if rest.is_empty() => LineAction::More,
        ("mark", ..) if rest.is_empty() => LineAction::Mark,
        ("thread", Some(id), true) => LineAction::Thread(id),
        ("delete", Some(id), true) => LineAction::Delete(id),
        ("reply", Some(id), false) => LineAction::Send { text: message(text)?, reply_to: Some(id) },
        ("edit", Some(id), false) => LineAction::Edit(id, message(text)?),
        ("react", Some(id), false) => LineAction::React(id, text.to_owned()),
        _ => {
            let usage = format!("usage: /{name} {arguments}");
            return Err(ClientError::usage_hint(usage.trim_end(), AS_TEXT_HINT));
        }
    }))
}

fn first_word(text: &str) -> (&str, &str) {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    (word, rest.trim_start())
}

fn message(text: &str) -> Result<String, ClientError> {
    limits::text(text).map_err(|rejection| {
        ClientError::usage(normalize::control(text).unwrap_or_else(|| rejection.message()))
    })?;
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn only_a_name_after_a_leading_slash_is_a_command() {
        for (line, sent) in [
            ("/etc/hosts is wrong", "/etc/hosts is wrong"),
            (" /quit", "/quit"),
            ("/ 2", "/ 2"),
            ("// a comment", "// a comment"),
            ("\n  one\n/quit\n", "  one\n/quit"),
        ] {
            let parsed = parse(line).unwrap();
            assert_matches!(&parsed, Submitted::Action(LineAction::Send { text, reply_to: None }) if text == sent,
                "{parsed:?}");
        }
        for (line, parsed) in [
            (" \n ", "Nothing"),
            ("/QUIT ", "Quit"),
            ("/go ops", r#"Action(Go(Some(One(Channel("ops")))))"#),
            ("/go @ann @bob ", r#"Action(Go(Some(Group(["ann", "bob"]))))"#),
            ("/reply 7 a\nb", r#"Action(Send { text: "a\nb", reply_to: Some(7) })"#),
            ("/deploy web  now", r#"Action(TeamCommand { name: "deploy", text: "web  now" })"#),
        ] {
            assert_eq!(format!("{:?}", parse(line).unwrap()), parsed);
        }
    }

    #[test]
    fn every_command_of_the_web_client_works_or_has_an_alternative() {
        let source = include_str!("../../../../node/assets/commands/built_in_commands.js");
        let entries = source.split("\n  [").skip(1);
        let names =
            entries.filter_map(|it| Some(it.trim_start().strip_prefix('\'')?.split_once('\'')?.0));
        let mut missing =
            Vec::from_iter(names.filter(|it| COMMANDS.iter().all(|(own, ..)| own != it)));
        missing.sort_unstable();
        assert_eq!(missing, WEB_CLIENT_COMMANDS.map(|(name, _)| name));
    }

    #[test]
    fn a_line_is_understood_whole_or_refused() {
        let longest = "x".repeat(limits::TEXT_BYTES_MAX);
        parse(&longest).unwrap();
        let wrong = ["/quit now", "/go @bob hi", "/delete 7 8", "/edit 7", "/reply to me", "a\x07"];
        for line in wrong.into_iter().chain([format!("{longest}x").as_str()]) {
            assert_eq!(parse(line).unwrap_err().code(), "usage");
        }
    }
}
