//! `admin`: the commands of owners and admins, and where each is carried out.

use clap::{Subcommand, ValueEnum};

use super::{
    app::{App, Cut},
    file::{self, FilesArgs},
    settings::{self, SETTINGS_HELP, SettingsArgs},
    team::{self, InviteArgs},
};
use crate::{ClientError, args::Name};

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
    #[command(
        after_help = "Example:\n  chatctl admin reset-password bob\n  chatctl admin reset-password bob --revoke"
    )]
    ResetPassword {
        user: Name,
        /// Revoke the user's unused link instead
        #[arg(long)]
        revoke: bool,
    },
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

pub(super) async fn perform(app: &App, command: AdminCommand) -> Result<(), ClientError> {
    match command {
        AdminCommand::Settings(args) => settings::settings(app, &args).await,
        AdminCommand::Invite(args) => team::invite(app, &args).await,
        AdminCommand::Invites => team::invites(app).await,
        AdminCommand::Files(args) => file::room(app, &args).await,
        AdminCommand::Usage => team::usage(app).await,
        AdminCommand::Role { user, role } => team::role(app, &user.0, role.as_str()).await,
        AdminCommand::Suspend { user, undo } => team::suspend(app, &user.0, undo).await,
        AdminCommand::ResetPassword { user, revoke: false } => team::open_reset(app, &user.0).await,
        AdminCommand::ResetPassword { user, revoke: true } => {
            team::revoke_reset(app, &user.0).await
        }
        AdminCommand::Audit { limit, after } => {
            team::audit(app, Cut { limit, after: after.map(|id| id.to_string()) }).await
        }
    }
}
