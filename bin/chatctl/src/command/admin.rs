//! `admin`: the subcommands for owners and admins, and their dispatch.

mod audit;
mod claim_links;
mod email;
mod file_quota;
mod invites;
mod ldap;
mod legal_hold;
mod lockout;
mod offboarding;
mod password_reset;
mod second_factor;
mod settings;
pub(super) mod undo;
mod usage;
mod users;

use clap::Subcommand;
use serde_json::{Map, Value};

use crate::{ClientError, app::App, args::Switch};

#[derive(Debug, Subcommand)]
pub(crate) enum AdminCommand {
    /// Show or change the team's settings
    #[command(after_help = settings::HELP)]
    Settings(settings::SettingsArgs),
    /// Invite members or guests with a link or by e-mail, or revoke an invite
    #[command(after_help = invites::HELP)]
    Invite(invites::InviteArgs),
    /// List active invites
    #[command(after_help = "Example:\n  chatctl admin invites")]
    Invites,
    /// Change a user's role (owners only), or the end of a guest's access
    #[command(after_help = users::ROLE_HELP)]
    Role(users::RoleArgs),
    /// Change a username
    #[command(after_help = users::RENAME_HELP)]
    Rename(users::RenameArgs),
    /// Suspend or unsuspend a user; suspending takes their private channels off all invite links
    #[command(
        after_help = "Example:\n  chatctl admin suspend bob\n  chatctl admin suspend bob --undo"
    )]
    Suspend(users::SuspendArgs),
    /// Suspend somebody who leaves, remove them from user groups, and transfer their bots
    #[command(after_help = offboarding::OFFBOARD_HELP)]
    Offboard(offboarding::OffboardArgs),
    /// Delete a suspended account after the undo period (owners only)
    #[command(after_help = offboarding::DELETE_HELP)]
    Delete(offboarding::DeleteArgs),
    /// Show the legal hold, which keeps everything that is deleted or edited, or turn it on or off (owners only)
    #[command(after_help = legal_hold::HELP)]
    LegalHold { switch: Option<Switch> },
    /// Create a single-use password reset link for a user (owners only), or mail one
    #[command(
        after_help = "Example:\n  chatctl admin reset-password bob\n  chatctl admin reset-password bob --mail\n  chatctl admin reset-password bob --revoke"
    )]
    ResetPassword(password_reset::ResetArgs),
    /// Create or mail the links with which people take over their imported accounts (owners only)
    #[command(after_help = claim_links::HELP)]
    ClaimLinks(claim_links::ClaimLinksArgs),
    /// Show the mail queue, send a test mail, or show a user's e-mail address
    #[command(after_help = email::HELP)]
    Email(email::EmailArgs),
    /// Explain whether a person from the LDAP directory can sign in
    #[command(after_help = "Example:\n  chatctl admin ldap bob")]
    Ldap(ldap::LdapArgs),
    /// Remove the second factor of a user who has lost their authenticator app and recovery codes
    #[command(name = "remove-2fa", after_help = "Example:\n  chatctl admin remove-2fa bob")]
    RemoveSecondFactor(second_factor::RemoveArgs),
    /// Show attachment storage usage, or set size limits and retention
    #[command(
        after_help = "Example:\n  chatctl admin files\n  chatctl admin files --each 50MiB --all 20GiB\n  chatctl admin files --retention 90d"
    )]
    Files(file_quota::FilesArgs),
    /// Show the quotas, the recent activity, and the space that files take
    #[command(after_help = "Example:\n  chatctl admin usage")]
    Usage,
    /// List the deletions and changes that can still be undone, or undo one
    #[command(after_help = undo::HELP)]
    Undo(undo::UndoArgs),
    /// Show the audit log, newest first
    #[command(after_help = "Example:\n  chatctl admin audit --limit 20")]
    Audit(audit::AuditArgs),
}

pub(super) async fn run(app: &App, command: AdminCommand) -> Result<(), ClientError> {
    match command {
        AdminCommand::Settings(args) => settings::settings(app, &args).await,
        AdminCommand::Invite(args) => invites::invite(app, &args).await,
        AdminCommand::Invites => invites::list(app).await,
        AdminCommand::Role(args) => users::role(app, args).await,
        AdminCommand::Rename(args) => users::rename(app, args).await,
        AdminCommand::Suspend(args) => users::suspend(app, args).await,
        AdminCommand::Offboard(args) => offboarding::offboard(app, args).await,
        AdminCommand::Delete(args) => offboarding::delete(app, args).await,
        AdminCommand::LegalHold { switch } => legal_hold::run(app, switch).await,
        AdminCommand::ResetPassword(args) => password_reset::run(app, args).await,
        AdminCommand::ClaimLinks(args) => claim_links::run(app, args).await,
        AdminCommand::Email(args) => email::run(app, args).await,
        AdminCommand::Ldap(args) => ldap::run(app, &args).await,
        AdminCommand::RemoveSecondFactor(args) => second_factor::remove(app, args).await,
        AdminCommand::Files(args) => file_quota::quota(app, &args).await,
        AdminCommand::Usage => usage::usage(app).await,
        AdminCommand::Undo(args) => undo::run(app, args).await,
        AdminCommand::Audit(args) => audit::list(app, args).await,
    }
}

/// Drops the `null` values of a JSON object, which stand for omitted flags. A node of the previous release rejects
/// a key that it does not know, even if it is `null`.
fn without_nulls(object: Value) -> Map<String, Value> {
    let Value::Object(mut fields) = object else { return Map::new() };
    fields.retain(|_, value| !value.is_null());
    fields
}
