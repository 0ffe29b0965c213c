//! `account`: the subcommands for the user's own account, and their dispatch.

mod avatar;
mod delete;
mod email;
mod invite;
mod preferences;
mod profile;
mod push;
mod second_factor;
mod sessions;
mod sso;

use clap::Subcommand;

use super::export;
use crate::{ClientError, app::App, password_input::PasswordArgs};

#[derive(Debug, Subcommand)]
pub(crate) enum AccountCommand {
    /// Set your display name; an empty name resets it to your username
    #[command(after_help = "Example:\n  chatctl account name 'Alice Smith'")]
    Name(profile::NameArgs),
    /// Set your status message; an empty message clears it
    #[command(
        after_help = "Example:\n  chatctl account status 'back on Monday' --lasts 3d\n  chatctl account status ''"
    )]
    Status(profile::StatusArgs),
    /// Set your job title or time zone; an empty value removes it
    #[command(
        after_help = "Example:\n  chatctl account profile --job-title Designer --time-zone Europe/Berlin"
    )]
    Profile(profile::ProfileArgs),
    /// Set or remove your avatar
    #[command(after_help = avatar::HELP)]
    Picture(avatar::AvatarArgs),
    /// Show, set, confirm or remove your e-mail address, or turn e-mail notifications on or off
    #[command(after_help = email::HELP)]
    Email(email::EmailArgs),
    /// Add a conversation to your favorites, at the top of the list
    #[command(
        alias = "favorite",
        after_help = "Example:\n  chatctl account favourite '#general'\n  chatctl account favourite @bob --undo"
    )]
    Favourite(preferences::FavoriteArgs),
    /// Choose which messages in a conversation notify you
    #[command(
        after_help = "Example:\n  chatctl account notify '#general' mentions\n  chatctl account notify '#general' default"
    )]
    Notify(preferences::NotifyArgs),
    /// Choose which messages in channels notify you by default
    #[command(after_help = "Example:\n  chatctl account notify-default all")]
    NotifyDefault(preferences::NotifyDefaultArgs),
    /// Set quiet hours, during which notifications are paused
    #[command(
        after_help = "Example:\n  chatctl account quiet 22:00-07:00\n  chatctl account quiet all-day --day sat,sun\n  chatctl account quiet off"
    )]
    Quiet(preferences::QuietArgs),
    /// Pause your notifications; others can see this
    #[command(after_help = "Example:\n  chatctl account pause 1h\n  chatctl account pause off")]
    Pause {
        /// A duration such as 1h, a time such as 17:00 or tomorrow, or off
        until: String,
    },
    /// Show or replace the words that notify you
    #[command(after_help = "Example:\n  chatctl account keywords outage 'release notes'")]
    Keywords(preferences::KeywordsArgs),
    /// Use an invite to join its channels, or the owner's one-time token to become the owner
    #[command(after_help = invite::HELP)]
    AcceptInvite,
    /// List your sessions, or log one out
    #[command(
        after_help = "Example:\n  chatctl account sessions\n  chatctl account sessions --end 4711"
    )]
    Sessions(sessions::SessionsArgs),
    /// Set up, show or turn off two-factor authentication
    #[command(
        name = "2fa",
        subcommand,
        after_help = "Example:\n  chatctl account 2fa enable\n  chatctl account 2fa status"
    )]
    SecondFactor(second_factor::SecondFactorCommand),
    /// List, test or remove the devices that receive your push notifications
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl account push list\n  chatctl account push test 4711"
    )]
    Push(push::PushCommand),
    /// Unlink your account from the single sign-on provider
    #[command(after_help = sso::HELP)]
    UnlinkSso(PasswordArgs),
    /// Download your profile, messages and files as a zip
    #[command(after_help = export::PERSONAL_HELP)]
    Export(export::Destination),
    /// Permanently delete your account, after confirmation
    #[command(after_help = delete::HELP)]
    Delete(delete::DeleteArgs),
}

pub(super) async fn run(app: &mut App, command: AccountCommand) -> Result<(), ClientError> {
    match command {
        AccountCommand::Name(args) => profile::name(app, args).await,
        AccountCommand::Status(args) => profile::status(app, args).await,
        AccountCommand::Profile(args) => profile::details(app, args).await,
        AccountCommand::Picture(args) => avatar::set(app, args).await,
        AccountCommand::Email(args) => email::run(app, args).await,
        AccountCommand::Favourite(args) => preferences::favorite(app, args).await,
        AccountCommand::Notify(args) => preferences::notify(app, args).await,
        AccountCommand::NotifyDefault(args) => preferences::notify_default(app, args).await,
        AccountCommand::Quiet(args) => preferences::quiet(app, args).await,
        AccountCommand::Pause { until } => preferences::pause(app, &until).await,
        AccountCommand::Keywords(args) => preferences::keywords(app, args).await,
        AccountCommand::AcceptInvite => invite::accept(app).await,
        AccountCommand::Sessions(args) => sessions::run(app, args).await,
        AccountCommand::SecondFactor(command) => second_factor::run(app, command).await,
        AccountCommand::Push(command) => push::run(app, command).await,
        AccountCommand::UnlinkSso(args) => sso::unlink(app, &args).await,
        AccountCommand::Export(args) => export::personal(app, args).await,
        AccountCommand::Delete(args) => delete::delete(app, args).await,
    }
}
