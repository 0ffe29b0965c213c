//! `admin`: definition and dispatch of the commands for owners and admins.

use clap::{Subcommand, ValueEnum};

use super::{
    app::{App, Pagination},
    file::{self, FilesArgs},
    settings::{self, SETTINGS_HELP, SettingsArgs},
    team::{self, InviteArgs},
};
use crate::{ClientError, args::Name};

#[derive(Debug, Subcommand)]
pub(crate) enum AdminCommand {
    /// Show or change the team's settings
    #[command(after_help = SETTINGS_HELP)]
    Settings(SettingsArgs),
    /// Create an invite link, or revoke one
    #[command(
        after_help = "Example:\n  chatctl admin invite\n  chatctl admin invite --uses 20 --expires 7d --channel general\n  chatctl admin invite --revoke 4711"
    )]
    Invite(InviteArgs),
    /// List active invites
    #[command(after_help = "Example:\n  chatctl admin invites")]
    Invites,
    /// Change a user's role (owners only)
    #[command(after_help = "Example:\n  chatctl admin role bob admin")]
    Role {
        user: Name,
        /// The new role
        role: RoleName,
    },
    /// Suspend or unsuspend a user
    #[command(
        after_help = "Example:\n  chatctl admin suspend bob\n  chatctl admin suspend bob --undo"
    )]
    Suspend {
        user: Name,
        /// Unsuspend the user
        #[arg(long)]
        undo: bool,
    },
    /// Create a single-use password reset link for a user, valid for one day
    #[command(
        after_help = "Example:\n  chatctl admin reset-password bob\n  chatctl admin reset-password bob --revoke"
    )]
    ResetPassword {
        user: Name,
        /// Revoke the user's unused link instead
        #[arg(long)]
        revoke: bool,
    },
    /// Show attachment storage usage, or set size limits and retention
    #[command(
        after_help = "Example:\n  chatctl admin files\n  chatctl admin files --each 50MiB --all 20GiB\n  chatctl admin files --retention 90d"
    )]
    Files(FilesArgs),
    /// Show the number of accounts, channels and invites, and their limits
    #[command(after_help = "Example:\n  chatctl admin usage")]
    Usage,
    /// Show the audit log, newest first
    #[command(after_help = "Example:\n  chatctl admin audit --limit 20")]
    Audit {
        /// Maximum number of entries
        #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
        limit: u64,
        /// Show entries older than this id
        #[arg(long, value_name = "ID")]
        after: Option<u64>,
    },
}

/// A user's role.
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
        AdminCommand::Files(args) => file::quota(app, &args).await,
        AdminCommand::Usage => team::usage(app).await,
        AdminCommand::Role { user, role } => team::role(app, &user.0, role.as_str()).await,
        AdminCommand::Suspend { user, undo } => team::suspend(app, &user.0, undo).await,
        AdminCommand::ResetPassword { user, revoke: false } => team::open_reset(app, &user.0).await,
        AdminCommand::ResetPassword { user, revoke: true } => {
            team::revoke_reset(app, &user.0).await
        }
        AdminCommand::Audit { limit, after } => {
            team::audit(app, Pagination { limit, after: after.map(|id| id.to_string()) }).await
        }
    }
}
