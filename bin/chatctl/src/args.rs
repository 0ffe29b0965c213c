//! Command-line arguments.
//!
//! Precedence: flag, environment, configuration file, default. Single-use tokens are the only secrets passed as
//! arguments. Groups of subcommands are defined next to their implementation, in `command`.

mod account;
mod bench;
mod message;
mod parse;
mod search;
mod usage_error;

use std::{ffi::OsString, path::PathBuf, time::Duration};

use clap::{Args, CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};

pub(crate) use self::{
    account::{NewPasswordArgs, PasswordArgs},
    bench::{BenchArgs, BenchCommand},
    message::{EmojiCommand, FileCommand, ReadArgs, SendArgs},
    parse::{ChannelName, Name, RetentionPeriod, duration, long_time, size},
    search::SearchArgs,
    usage_error::hint,
};
use crate::{
    Consistency, Endpoint, Target,
    command::{AccountCommand, AdminCommand, ChannelCommand, ClusterCommand, MessageActionCommand},
};

const AFTER_HELP: &str = "\
Examples:
 chatctl register alice
 chatctl send @bob 'hello'
 chatctl send '#general' 'quote the # in a shell'
 chatctl follow
 HOLDFAST_PROFILE=bob chatctl login bob      # log in as a second user

Each profile has its own session, so you can be logged in as several users at once.
The configuration file can also give a profile its own endpoints.

Exit codes: 0 success, 1 rejected, 2 usage error, 3 unavailable (nothing was done),
4 corruption found, 5 outcome unknown (retry with the same --request-id)";

const BACKUP_HELP: &str = "\
Example:
 chatctl backup friday.backup
 chatctl backup messages.backup --without-files
 node restore friday.backup --dir chat --nodes a.example.org,b.example.org,c.example.org

The backup is a snapshot of accounts, channels, messages, attachments and settings, verified as it
downloads. Keep it private: it contains plaintext messages and password hashes. Anything deleted
later remains in the backup.";

/// Help template: description, usage, examples, then options.
const HELP: &str = "{about-with-newline}\n{usage-heading} {usage}{after-help}\n\n{all-args}";

/// Builds the clap command.
pub(crate) fn command() -> clap::Command {
    fn example_first(command: clap::Command) -> clap::Command {
        command.help_template(HELP).mut_subcommands(example_first)
    }
    example_first(Cli::command())
}

/// Parses the command line.
pub(crate) fn parse(words: &[OsString]) -> Result<Cli, clap::Error> {
    let mut command = command();
    let matches = command.try_get_matches_from_mut(words).or_else(|wrong| {
        if !usage_error::has_dashed_text(words) {
            return Err(wrong);
        }
        // If the lenient parse fails too, report the original error.
        usage_error::with_dashed_texts(self::command())
            .try_get_matches_from(words)
            .map_err(|_same| wrong)
    })?;
    Cli::from_arg_matches(&matches).map_err(|error| error.format(&mut command))
}

/// Chat on a Holdfast cluster.
#[derive(Debug, Parser)]
#[command(name = "chatctl", version, after_help = AFTER_HELP, max_term_width = 100)]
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

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create an account and log in
    #[command(
        after_help = "Example:\n  chatctl register alice\n  chatctl register root --invite TOKEN   # the owner's one-time token"
    )]
    Register {
        name: Name,
        /// Invite link or token, or the owner's one-time token
        #[arg(long, value_name = "TOKEN")]
        invite: Option<String>,
        #[command(flatten)]
        password: PasswordArgs,
    },
    /// Log in
    #[command(
        after_help = "Example:\n  chatctl login alice\n  printf %s \"$PW\" | chatctl login alice --password-stdin"
    )]
    Login {
        name: Name,
        #[command(flatten)]
        password: PasswordArgs,
    },
    /// Set a new password with a reset link from an admin, and log in
    #[command(
        after_help = "Example:\n  chatctl reset-password 'https://chat.example.org/#reset=TOKEN'"
    )]
    ResetPassword {
        /// Single-use reset link, or its token
        link: String,
        #[command(flatten)]
        password: PasswordArgs,
    },
    /// Log out
    #[command(after_help = "Example:\n  chatctl logout")]
    Logout,
    /// Show your account
    #[command(after_help = "Example:\n  chatctl whoami -o json")]
    Whoami,
    /// Change your password and log out your other sessions
    #[command(
        after_help = "Example:\n  chatctl passwd\n  printf '%s\\n%s\\n' \"$OLD\" \"$NEW\" | chatctl passwd --password-stdin"
    )]
    Passwd(NewPasswordArgs),
    /// List users
    #[command(after_help = "Example:\n  chatctl users 'al*' --limit 20")]
    Users {
        /// Username pattern: * matches any text, ? any one character
        glob: Option<String>,
        /// Maximum number of users
        #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        /// Start after this username
        #[arg(long, value_name = "NAME")]
        after: Option<Name>,
    },
    /// Send a message
    #[command(after_help = message::SEND_HELP)]
    Send(SendArgs),
    /// Read a conversation, or all unread messages
    #[command(
        after_help = "Example:\n  chatctl read\n  chatctl read @bob --limit 20\n  chatctl read '#general' --unread --mark\n  chatctl read '#general' --thread 4711"
    )]
    Read(ReadArgs),
    /// Show new messages as they arrive, until Ctrl-C
    #[command(
        after_help = "Example:\n  chatctl follow\n  chatctl follow '#general' @bob\n  chatctl follow --since 4711 -o json"
    )]
    Follow {
        /// Only these conversations: @user, '#channel'
        to: Vec<Target>,
        /// Start after this message id; 0 starts at the beginning
        #[arg(long, value_name = "ID")]
        since: Option<u64>,
    },
    /// Search messages
    #[command(after_help = search::SEARCH_HELP)]
    Search(SearchArgs),
    /// List conversations with unread and mention counts
    #[command(after_help = "Example:\n  chatctl inbox")]
    Inbox,
    /// Mark a conversation as read
    #[command(after_help = "Example:\n  chatctl mark @bob\n  chatctl mark '#general' --upto 42")]
    Mark {
        /// @user or '#channel'
        to: Target,
        /// Mark only up to this sequence number, instead of the whole conversation
        #[arg(long, value_name = "SEQ")]
        upto: Option<u64>,
    },
    /// Mark a message and all later ones as unread
    #[command(after_help = "Example:\n  chatctl unread 4711")]
    Unread {
        /// Message id
        id: u64,
    },
    /// Edit one of your messages
    #[command(after_help = "Example:\n  chatctl edit 4711 'what I meant to say'")]
    Edit {
        /// Message id
        id: u64,
        /// New message text
        text: String,
    },
    /// Delete messages: your own for everyone, other people's only for you
    #[command(
        after_help = "Example:\n  chatctl delete 4711\n  chatctl delete 4711 4712 4713\n  chatctl delete 4711 --everyone"
    )]
    Delete {
        /// Delete other people's messages for everyone (channel moderators only)
        #[arg(long)]
        everyone: bool,
        /// Message ids
        #[arg(required = true, value_name = "ID")]
        ids: Vec<u64>,
    },
    #[command(flatten)]
    MessageAction(MessageActionCommand),
    /// List, add or remove custom emoji
    #[command(
        after_help = "Example:\n  chatctl emoji\n  chatctl emoji add ship ship.gif\n  chatctl react 4711 :ship:"
    )]
    Emoji {
        #[command(subcommand)]
        command: Option<EmojiCommand>,
    },
    /// Download attachments
    #[command(subcommand, after_help = "Example:\n  chatctl file get 4711")]
    File(FileCommand),
    /// List channels
    #[command(after_help = "Example:\n  chatctl channels 'team-*' --limit 20")]
    Channels {
        /// Channel name pattern: * matches any text, ? any one character
        glob: Option<String>,
        /// Maximum number of channels
        #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        /// Start after this channel name
        #[arg(long, value_name = "NAME")]
        after: Option<ChannelName>,
    },
    /// Manage your sessions, display name and avatar, or delete your account
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl account sessions\n  chatctl account delete"
    )]
    Account(AccountCommand),
    /// Manage invites, users, roles and settings (owners and admins only)
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl admin invite --uses 20 --channel general\n  chatctl admin settings"
    )]
    Admin(AdminCommand),
    /// Back up the whole cluster to one file (owners only)
    #[command(after_help = BACKUP_HELP)]
    Backup {
        /// Output file; an existing file is replaced only once the backup is complete
        file: PathBuf,
        /// Omit attachments; after a restore, their messages show them as unavailable
        #[arg(long)]
        without_files: bool,
    },
    /// Open a group DM and print its channel name
    #[command(
        after_help = "Example:\n  chatctl group @bob @carol\n  chatctl send \"$(chatctl group @bob @carol)\" 'lunch?'"
    )]
    Group {
        /// The other participants
        #[arg(required = true)]
        users: Vec<Name>,
    },
    /// Create, join, leave and moderate channels
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl channel create general\n  chatctl channel join general"
    )]
    Channel(ChannelCommand),
    /// Show cluster status, and manage membership and leadership
    #[command(subcommand, after_help = "Example:\n  chatctl cluster status --watch")]
    Cluster(ClusterCommand),
    /// Diagnose problems with DNS, ports, TLS, clocks, versions, login and quorum
    #[command(after_help = "Example:\n  chatctl doctor\n  chatctl doctor -o json --endpoint \
         https://chat1.example.org:7411\n\nExit codes: 0 no check failed, 3 no node is reachable, 1 any other \
         failure.")]
    Doctor,
    /// Benchmark the cluster
    #[command(subcommand, after_help = "Example:\n  chatctl bench send --duration 10s")]
    Bench(BenchCommand),
    #[command(flatten)]
    Docs(DocsCommand),
}

/// Commands that need neither a configuration nor a node.
#[derive(Debug, Subcommand)]
pub(crate) enum DocsCommand {
    /// Print a shell completion script
    #[command(
        after_help = "Example:\n  chatctl completions bash > ~/.local/share/bash-completion/completions/chatctl\n  chatctl completions fish > ~/.config/fish/completions/chatctl.fish"
    )]
    Completions { shell: clap_complete::Shell },
    /// Print the man page, or write one man page per command to a directory
    #[command(
        after_help = "Example:\n  chatctl man | man -l -\n  chatctl man ~/.local/share/man/man1"
    )]
    Man {
        /// Output directory
        dir: Option<PathBuf>,
    },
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
            let ours = command.get_subcommands_mut().filter(|below| below.get_name() != "help");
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
}
