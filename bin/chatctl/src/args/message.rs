//! Arguments of the message commands.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use uuid::Uuid;

use crate::Target;

pub(crate) const SEND_HELP: &str = "\
Examples:
 chatctl send @bob 'hello'
 chatctl send '#general' 'quote the # in a shell'
 git log -1 | chatctl send @bob                        # stdin is the message
 chatctl send '#general' 'the harbour' --file a.png --file plan.pdf
 tail -f app.log | chatctl send '#logs' --lines        # one message per line, in order
 chatctl send @bob 'again' --request-id 01946e4c-…     # retry after an unknown outcome
 chatctl send '#logs' --lines --request-id 01946e4c-… < app.log    # resume a stream

--lines prints a stream id when it starts and when it is interrupted. To resume, pass that id as
--request-id with the same input: no line is sent twice or skipped.";

#[derive(Args, Debug)]
pub(crate) struct SendArgs {
    /// @user or '#channel'
    pub(crate) to: Target,
    /// Message text; read from stdin if omitted
    pub(crate) text: Option<String>,
    /// Attach a file (up to 10); the message text is then optional
    #[arg(long = "file", value_name = "PATH", conflicts_with = "lines")]
    pub(crate) files: Vec<PathBuf>,
    /// Send each non-empty line of stdin as a message
    #[arg(long, conflicts_with_all = ["text", "reply_to"])]
    pub(crate) lines: bool,
    /// Retry an earlier send with its request id; with --lines, resume an earlier stream
    #[arg(long, value_name = "UUID")]
    pub(crate) request_id: Option<Uuid>,
    /// Reply to the message with this id
    #[arg(long, value_name = "ID")]
    pub(crate) reply_to: Option<u64>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum FileCommand {
    /// Download an attachment
    #[command(
        after_help = "Example:\n  chatctl file get 4711\n  chatctl file get 4711 plan.pdf\n  chatctl file get 4711 - | less"
    )]
    Get {
        /// File id, as shown with the message
        id: u64,
        /// Output path, or - for stdout; defaults to the file's name in the current directory
        path: Option<PathBuf>,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum EmojiCommand {
    /// Add a custom emoji, or replace the image of one that you added
    #[command(after_help = "Example:\n  chatctl emoji add ship ship.gif")]
    Add {
        /// Emoji name, used as :NAME: in messages and reactions
        name: String,
        /// PNG, JPEG, GIF, WebP or AVIF image of at most 60 KB
        file: PathBuf,
    },
    /// Remove a custom emoji that you added; admins can remove any
    #[command(after_help = "Example:\n  chatctl emoji remove ship")]
    Remove {
        /// Emoji name
        name: String,
    },
}

#[derive(Args, Debug)]
pub(crate) struct ReadArgs {
    /// @user or '#channel'; if omitted, shows all unread messages
    pub(crate) to: Option<Target>,
    /// Show only unread messages
    #[arg(long)]
    pub(crate) unread: bool,
    /// Maximum number of messages; defaults to 50, or to no limit for unread messages
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) limit: Option<u64>,
    /// Show messages before this sequence number
    #[arg(long, value_name = "SEQ", requires = "to", conflicts_with = "unread")]
    pub(crate) before: Option<u64>,
    /// Show messages after this sequence number
    #[arg(long, value_name = "SEQ", requires = "to", conflicts_with_all = ["before", "unread"])]
    pub(crate) after: Option<u64>,
    /// Show only the thread that contains this message
    #[arg(long, value_name = "ID", requires = "to", conflicts_with_all = ["unread", "mark"])]
    pub(crate) thread: Option<u64>,
    /// Mark the messages shown as read
    #[arg(long)]
    pub(crate) mark: bool,
}
