//! What the commands of owners and admins take.

use clap::{Args, Subcommand, ValueEnum};

use super::{
    ChannelName, Name,
    parse::{KeepTime, long_time, size},
};
use crate::Registration;

#[derive(Debug, Subcommand)]
pub(crate) enum AdminCommand {
    /// Show the settings of the whole cluster, or change them
    #[command(after_help = SETTINGS_HELP)]
    Settings(SettingsArgs),
    /// Make a link by which people register, and print it; or end one before its time
    #[command(
        after_help = "Example:\n  chatctl admin invite\n  chatctl admin invite --uses 20 --expires 7d --channel general\n  chatctl admin invite --revoke 4711"
    )]
    Invite(InviteArgs),
    /// List the invitations that can still be used
    #[command(after_help = "Example:\n  chatctl admin invites")]
    Invites,
    /// Give an account another role: for owners
    #[command(after_help = "Example:\n  chatctl admin role bob admin")]
    Role {
        user: Name,
        /// What it may do from now on
        role: RoleName,
    },
    /// Lock an account out, or let it in again
    #[command(
        after_help = "Example:\n  chatctl admin suspend bob\n  chatctl admin suspend bob --undo"
    )]
    Suspend {
        user: Name,
        /// Let it in again
        #[arg(long)]
        undo: bool,
    },
    /// Print a link by which somebody who forgot the password sets a new one, once, within a day
    #[command(after_help = "Example:\n  chatctl admin reset-password bob")]
    ResetPassword { user: Name },
    /// Show how much room files take, or say how large they may be, and how long they stay
    #[command(
        after_help = "Example:\n  chatctl admin files\n  chatctl admin files --each 50MiB --all 20GiB\n  chatctl admin files --retention 90d"
    )]
    Files(FilesArgs),
    /// Show how many accounts, channels and invitations there are, and how many fit
    #[command(after_help = "Example:\n  chatctl admin usage")]
    Usage,
    /// Show what owners and admins did, newest first
    #[command(after_help = "Example:\n  chatctl admin audit --limit 20")]
    Audit {
        /// At most so many
        #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        /// Continue before this id
        #[arg(long, value_name = "ID")]
        after: Option<u64>,
    },
}

#[derive(Args, Debug)]
pub(crate) struct InviteArgs {
    /// How many people may register by it (1, when nothing is said)
    #[arg(long, value_name = "N")]
    pub(crate) uses: Option<u32>,
    /// For how long, such as 12h or 7d (7d, when nothing is said)
    #[arg(long, value_name = "TIME", value_parser = long_time)]
    pub(crate) expires: Option<u64>,
    /// A channel that they are in from the start; repeat it for more
    #[arg(long, value_name = "NAME")]
    pub(crate) channel: Vec<ChannelName>,
    /// End this one instead of making one
    #[arg(long, value_name = "ID", conflicts_with_all = ["uses", "expires", "channel"])]
    pub(crate) revoke: Option<u64>,
}

#[derive(Args, Debug)]
pub(crate) struct FilesArgs {
    /// How large a file may be, up to 100MiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) each: Option<u64>,
    /// How much all files together may take, up to 50GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub(crate) all: Option<u64>,
    /// How long files are kept, even if their messages stay: 5s to 36500d, or forever
    #[arg(long, value_name = "TIME")]
    pub(crate) retention: Option<KeepTime>,
}

/// What an account may do.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum RoleName {
    Owner,
    Admin,
    Member,
}

impl RoleName {
    pub(crate) const fn as_str(self) -> &'static str {
        match self {
            Self::Owner => "owner",
            Self::Admin => "admin",
            Self::Member => "member",
        }
    }
}

#[derive(Args, Debug)]
pub(crate) struct SettingsArgs {
    /// Registration: for everyone (open), for people with an invite, or for no one (closed)
    #[arg(long, value_name = "WHO")]
    pub(crate) registration: Option<Registration>,
    /// How soon the text of a deleted message is gone from all files of all nodes, at the latest: 5s to 365d
    #[arg(long, value_name = "TIME", value_parser = long_time)]
    pub(crate) erase_within: Option<u64>,
    /// How long messages are kept where a channel says nothing else: 5s to 36500d, or forever
    #[arg(long, value_name = "TIME")]
    pub(crate) retention: Option<KeepTime>,
}

const SETTINGS_HELP: &str = "\
Example:
  chatctl admin settings
  chatctl admin settings --registration closed
  chatctl admin settings --erase-within 12h
  chatctl admin settings --retention 365d

Erasing sooner means more checkpoints, and so more writing, while messages are deleted. Backups and the
disks of nodes that are away keep what they have.";
