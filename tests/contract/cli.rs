//! Contract of both command lines, from their help output: commands, flags, values and defaults.
//!
//! Value names and the order of flags are not part of the contract.

use std::process::Command;

use crate::fact::{Facts, Meaning};

/// Extracts the facts of `program` and all its subcommands.
pub(crate) fn facts(name: &str, program: &str) -> Facts {
    let mut facts = Facts::new();
    let mut commands = vec![Vec::new()];
    while let Some(command) = commands.pop() {
        let help = Command::new(program).args(&command).arg("-h").output().unwrap();
        assert!(help.status.success(), "{name} {command:?} is not a command");
        let help = String::from_utf8(help.stdout).unwrap();
        let below =
            describe(&help, &[&[name.to_owned()], &command[..]].concat().join(" "), &mut facts);
        commands.extend(below.into_iter().map(|word| [&command[..], &[word]].concat()));
    }
    facts
}

/// Records the facts in one command's help, and returns its subcommands.
fn describe(help: &str, command: &str, facts: &mut Facts) -> Vec<String> {
    facts.insert(format!("takes {command}"), Meaning::of("command"));
    let usage = needed_words(help);
    let (mut heading, mut below, mut arguments) = ("", Vec::new(), 0);
    let items = items(help);
    for line in &items {
        if !line.starts_with(' ') {
            heading = if line.ends_with(':') { line.as_str() } else { "" };
            continue;
        }
        let line = line.trim_start();
        match heading {
            _ if heading.to_lowercase().ends_with("commands:") => {
                below.extend(line.split(' ').next().map(str::to_owned));
            }
            "Arguments:" => {
                arguments += 1;
                let mut meaning = value(line);
                meaning.is_required = line.starts_with('<');
                facts.insert(format!("takes {command} argument {arguments}"), meaning);
            }
            "Options:" | "Restore options:" => flag(line, command, &usage, facts),
            // Recorded once, since every command accepts them.
            "Global options:" if !command.contains(' ') => flag(line, command, &usage, facts),
            _ => {}
        }
    }
    below.retain(|word| word != "help");
    below
}

fn flag(line: &str, command: &str, needed: &[String], facts: &mut Facts) {
    let names = line.split("  ").next().unwrap_or_default();
    for name in names.split([' ', ',', '[']).filter(|word| word.starts_with('-')) {
        let place = format!("takes {command} {name}");
        let mut meaning = if names.contains('<') { value(line) } else { Meaning::of("flag") };
        // Its value is optional.
        meaning.kinds.extend(names.contains("[=<").then(|| "flag".to_owned()));
        meaning.is_required = needed.iter().any(|word| word == name);
        facts.insert(place.clone(), meaning);
        for one in bracketed(line, "possible values: ").iter().flat_map(|all| all.split(", ")) {
            facts.insert(format!("{place} = {one}"), Meaning::of("value"));
        }
        for one in bracketed(line, "env: ").iter().filter_map(|one| one.split('=').next()) {
            facts.insert(format!("{place} from {one}"), Meaning::of("value"));
        }
    }
}

fn value(line: &str) -> Meaning {
    let many = if line.split("  ").next().is_some_and(|names| names.contains("...")) {
        "values"
    } else {
        "value"
    };
    Meaning { default: bracketed(line, "default: "), ..Meaning::of(many) }
}

/// The value of an annotation such as `[default: 10s]`.
fn bracketed(line: &str, what: &str) -> Option<String> {
    let (_, rest) = line.split_once(&format!("[{what}"))?;
    rest.split(']').next().map(str::to_owned)
}

/// The words of the usage line that are outside brackets.
fn needed_words(help: &str) -> Vec<String> {
    let usage = help.lines().find_map(|line| line.strip_prefix("Usage: ")).unwrap_or_default();
    let mut depth = 0_i32;
    let outside = |letter: &char| {
        depth += match letter {
            '[' | '<' => 1,
            ']' | '>' => -1,
            _ => 0,
        };
        depth == 0
    };
    let words: String = usage.chars().filter(outside).collect();
    words.split([' ', '>', ']']).map(str::to_owned).collect()
}

/// Splits the help into lines, joining wrapped ones.
fn items(help: &str) -> Vec<String> {
    let mut items: Vec<String> = Vec::new();
    for line in help.lines() {
        let is_more = line.starts_with("          ");
        match items.last_mut().filter(|_| is_more) {
            Some(item) => {
                item.push(' ');
                item.push_str(line.trim_start());
            }
            None => items.push(line.to_owned()),
        }
    }
    items
}

#[test]
fn parses_help_output() {
    const HELP: &str = "\
Send a message

Usage: chatctl send [OPTIONS] --peer <HOST:PORT> <TO> [TEXT]

Arguments:
  <TO>    @user or '#channel'
  [TEXT]  The message

Commands:
  status  Show
  help    Print

Options:
      --peer <HOST:PORT>  Where its peers
                          reach it
      --yes               Do not ask
  -o, --output <FORMAT>   text for people [default:
                          text] [possible values: text, json]
      --config <FILE>     File [env: HOLDFAST_CONFIG=x]

Example:
  chatctl --none of these";
    let mut facts = Facts::new();
    assert_eq!(describe(HELP, "chatctl send", &mut facts), ["status"]);
    assert_eq!(
        crate::fact::written(&facts),
        "\
takes chatctl send: command
takes chatctl send --config: value
takes chatctl send --config from HOLDFAST_CONFIG: value
takes chatctl send --output: value, default text
takes chatctl send --output = json: value
takes chatctl send --output = text: value
takes chatctl send --peer: value, needed
takes chatctl send --yes: flag
takes chatctl send -o: value, default text
takes chatctl send -o = json: value
takes chatctl send -o = text: value
takes chatctl send argument 1: value, needed
takes chatctl send argument 2: value
"
    );
}
