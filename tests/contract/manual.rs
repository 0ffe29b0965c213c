//! Every command in the manual is accepted by its program's argument parser.

use clap::error::{ContextKind, ErrorKind};
use tidy::manual;

/// The commands of a shell line, from the program's name to the next operator.
fn commands(line: &str) -> Vec<Vec<String>> {
    // Brackets mark optional arguments.
    let words = shlex::split(&line.replace(['[', ']'], "")).unwrap_or_default();
    let is_operator = |word: &String| ["|", "||", "&&", "<", ">", "&"].contains(&word.as_str());
    let command = |mut words: &[String]| loop {
        words = match words {
            [flag, _user, rest @ ..] if flag == "-u" => rest,
            [first, rest @ ..]
                if first.ends_with('$') || first == "sudo" || first.contains('=') =>
            {
                rest
            }
            _ => break words.to_vec(),
        };
    };
    words.split(is_operator).map(command).filter(|words| words.len() > 1).collect()
}

/// Prose may name a command without its arguments, and a value in capitals is a placeholder.
fn is_excused(error: &clap::Error, is_prose: bool) -> bool {
    let incomplete = [
        ErrorKind::MissingRequiredArgument,
        ErrorKind::MissingSubcommand,
        ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand,
    ];
    let value = [ContextKind::InvalidValue, ContextKind::InvalidSubcommand]
        .iter()
        .find_map(|kind| error.get(*kind));
    !error.use_stderr()
        || match value.map(ToString::to_string) {
            _ if incomplete.contains(&error.kind()) => is_prose,
            Some(value) if value.is_empty() => is_prose,
            Some(value) => {
                value.starts_with(char::is_uppercase) && !value.contains(char::is_lowercase)
            }
            None => false,
        }
}

#[test]
fn documented_commands_are_accepted() {
    let (mut node, mut chatctl) = (node::parser(), chatctl::parser());
    let (mut checked, mut wrong) = (0, Vec::new());
    for (path, text) in manual() {
        for (number, part) in text.replace("\\\n", " ").split("```").enumerate() {
            let is_prose = number % 2 == 0;
            let lines: Vec<_> = match part.lines().next() {
                _ if is_prose => part.split('`').skip(1).step_by(2).collect(),
                Some("console") => part.lines().filter(|line| line.contains("$ ")).collect(),
                Some("sh") => part.lines().collect(),
                _ => Vec::new(),
            };
            for words in lines.into_iter().flat_map(commands) {
                let parser = match words[0].as_str() {
                    "chatctl" => &mut chatctl,
                    "node" if path.starts_with("docs/operations") => {
                        wrong.push(format!("{path}: the package has no `{}`", words.join(" ")));
                        continue;
                    }
                    "holdfast" | "node" if !words[1].ends_with(".mjs") => &mut node,
                    _ => continue,
                };
                checked += 1;
                let error = parser
                    .try_get_matches_from_mut(&words)
                    .err()
                    .filter(|it| !is_excused(it, is_prose));
                wrong.extend(
                    error.map(|error| format!("{path}: {}: {}", words.join(" "), error.kind())),
                );
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert!(checked > 200, "only {checked} commands were found");
}
