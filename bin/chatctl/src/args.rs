//! Command-line parsing and the global options.
//!
//! Precedence: flag, environment, configuration file, default. Single-use tokens are the only secrets passed as
//! arguments. Each command's own arguments are defined next to its implementation, in `command`.

mod headings;
mod parse;
mod usage_error;
pub(crate) mod when;

use std::{ffi::OsString, path::PathBuf, time::Duration};

use clap::{ArgMatches, Args, CommandFactory, FromArgMatches, Parser, ValueEnum};

pub(crate) use self::{
    parse::{ChannelName, CommandName, Name, RetentionPeriod, duration, size, whole_seconds},
    usage_error::hint,
};
use crate::{Consistency, Endpoint, command::Command};

const AFTER_HELP: &str = "\
Examples:
 chatctl register alice --invite LINK
 chatctl send @bob 'hello'
 chatctl send '#general' 'quote the # in a shell'
 chatctl chat @bob
 chatctl follow
 HOLDFAST_PROFILE=bob chatctl login bob      # log in as a second user

Each profile has its own session, so you can be logged in as several users at once.
The configuration file can also give a profile its own endpoints.
If HOLDFAST_TOKEN is set, chatctl uses that API token instead of a session.

Exit codes: 0 success, 1 rejected, 2 usage error, 3 unavailable (nothing was done),
4 corruption found, 5 outcome unknown (retry with the same --request-id)";

/// Help template: description, usage, examples, then options.
const HELP: &str = "{about-with-newline}\n{usage-heading} {usage}{after-help}\n\n{all-args}";
const HELP_COLUMNS_MAX: usize = 100;
/// The commands that take the token of a link as an argument.
const TOKEN_COMMANDS: &[&str] = &["register", "login", "reset-password"];

/// Builds the clap command.
pub(crate) fn command() -> clap::Command {
    fn example_first(command: clap::Command) -> clap::Command {
        command.help_template(HELP).mut_subcommands(example_first)
    }
    let command = example_first(Cli::command());
    let template = HELP.replace("{all-args}", &headings::template(&command));
    command.help_template(template)
}

/// Parses the command line.
pub(crate) fn parse(words: &[OsString]) -> Result<Cli, clap::Error> {
    let mut command = command();
    let matches = command.try_get_matches_from_mut(words).or_else(|original| {
        let escaped = matches_of(&["search"], usage_error::with_search_exclusions(words))
            .or_else(|| matches_of(TOKEN_COMMANDS, usage_error::with_dashed_tokens(words)));
        if let Some(matches) = escaped {
            return Ok(matches);
        }
        if !usage_error::has_dashed_text(words) {
            return Err(original);
        }
        // If the lenient parse fails too, report the original error.
        usage_error::with_dashed_texts(self::command())
            .try_get_matches_from(words)
            .map_err(|_same| original)
    })?;
    Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

/// Parses `words` if they are a valid call of one of these commands.
fn matches_of(commands: &[&str], words: Option<Vec<OsString>>) -> Option<ArgMatches> {
    let matches = command().try_get_matches_from(words?).ok()?;
    commands.contains(&matches.subcommand_name()?).then_some(matches)
}

/// Chat on a Holdfast cluster.
#[derive(Debug, Parser)]
#[command(name = "chatctl", version, after_help = AFTER_HELP, max_term_width = HELP_COLUMNS_MAX)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) global: Global,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// Flags that every command accepts.
#[derive(Args, Clone, Debug)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Global {
    /// URL of a node; repeat for several nodes
    #[arg(long, global = true, value_name = "URL")]
    pub(crate) endpoint: Vec<Endpoint>,
    /// Profile that selects the session and endpoints
    #[arg(long, global = true, value_name = "NAME", env = "HOLDFAST_PROFILE")]
    pub(crate) profile: Option<String>,
    /// Configuration file
    #[arg(long, global = true, value_name = "FILE", env = "HOLDFAST_CONFIG")]
    pub(crate) config: Option<PathBuf>,
    /// CA certificate (PEM) of the cluster
    #[arg(long, global = true, value_name = "FILE")]
    pub(crate) ca: Option<PathBuf>,
    /// Output format; json prints one object per line
    #[arg(short, long, global = true, value_name = "FORMAT", default_value = "text")]
    pub(crate) output: Format,
    /// Request timeout, including retries; above 10s, requests also wait out an outage
    #[arg(long, global = true, value_name = "TIME", default_value = "10s", value_parser = duration)]
    pub(crate) timeout: Duration,
    /// Read consistency: linearizable, session (never older than this session has seen) or stale
    #[arg(
        long,
        global = true,
        value_name = "LEVEL",
        default_value = "linearizable",
        hide_possible_values = true
    )]
    pub(crate) read: Consistency,
    /// Never prompt for input
    #[arg(long, global = true)]
    pub(crate) no_input: bool,
    /// Disable colored output
    #[arg(long, global = true)]
    pub(crate) no_color: bool,
    /// Print only results and errors
    #[arg(short, long, global = true)]
    pub(crate) quiet: bool,
}

/// Output format.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum Format {
    Text,
    Json,
}

/// A boolean setting.
#[derive(Clone, Copy, Debug, serde::Serialize, ValueEnum)]
#[serde(into = "bool")]
pub(crate) enum Switch {
    On,
    Off,
}

impl From<Switch> for bool {
    fn from(switch: Switch) -> Self {
        matches!(switch, Switch::On)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        command().debug_assert();
    }

    #[test]
    fn every_help_shows_an_example() {
        fn check(command: &mut clap::Command) {
            let help = command.render_long_help().to_string();
            let example = help.split_once("Example").map_or("", |(_, example)| example);
            assert!(example.contains("chatctl "), "{} has no example", command.get_name());
            // clap generates `help`, so it has no example.
            let ours =
                command.get_subcommands_mut().filter(|subcommand| subcommand.get_name() != "help");
            ours.into_iter().for_each(check);
        }
        check(&mut command());
    }

    #[test]
    fn lines_conflicts_with_single_message_arguments() {
        let parse = |more: &[&str]| {
            let words = ["chatctl", "send", "#a", "--lines"];
            Cli::try_parse_from(words.iter().chain(more)).is_ok()
        };
        assert!(parse(&[]));
        assert!(!parse(&["text"]));
        assert!(!parse(&["--reply-to", "1"]));
    }

    #[test]
    fn favorite_has_both_spellings() {
        for word in ["favorite", "favourite"] {
            let words = ["chatctl", "account", word, "#general"];
            let matches = command().try_get_matches_from(words).unwrap();
            let account = matches.subcommand_matches("account").unwrap();
            assert_eq!(account.subcommand_name(), Some("favourite"));
        }
    }
}
