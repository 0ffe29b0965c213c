//! The top-level commands and their dispatch. `args/headings.rs` has their order in `--help`.
//!
//! Each feature's module has its arguments and the function that runs it. A group of subcommands, such as `admin`,
//! has its own enum and dispatch, with its features in a directory.

mod account;
mod admin;
mod backup;
mod bench;
mod bots;
mod channel;
mod chat;
mod closed_dms;
mod cluster;
pub(crate) mod docs;
mod doctor;
mod emoji;
mod export;
mod files;
mod follow;
mod group_dm;
mod hooks;
mod import;
mod inbox;
mod link_previews;
mod login;
mod mentions;
mod messages;
mod passwords;
mod pins;
mod presence;
mod problems;
mod reactions;
mod read;
mod read_markers;
mod saved;
mod scheduled;
mod search;
mod send;
mod slash_commands;
mod threads;
mod tokens;
mod user_groups;
mod users;

use clap::Subcommand;

use crate::{ClientError, app::App};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create an account and log in
    #[command(
        after_help = "Example:\n  chatctl register alice --invite LINK\n  chatctl register root --invite TOKEN   # the owner's one-time token"
    )]
    Register(login::RegisterArgs),
    /// Log in with a password or with single sign-on
    #[command(after_help = login::HELP)]
    Login(login::LoginArgs),
    /// Set a new password with a reset link or a claim link, and log in
    #[command(
        after_help = "Example:\n  chatctl reset-password --email alice@example.org   # mails a link\n  chatctl reset-password 'https://chat.example.org/#reset=TOKEN'"
    )]
    ResetPassword(passwords::ResetArgs),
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
    Passwd(passwords::NewPasswordArgs),
    /// List users
    #[command(
        after_help = "Example:\n  chatctl users 'al*' --limit 20\n  chatctl users --find smith"
    )]
    Users(users::UsersArgs),
    /// Show whether users are online, away or offline
    #[command(after_help = "Example:\n  chatctl presence bob carol")]
    Presence(presence::PresenceArgs),
    /// Chat interactively: read and write in one terminal
    Chat(chat::ChatArgs),
    /// Send a message
    #[command(after_help = send::HELP)]
    Send(send::SendArgs),
    /// Read a conversation, or all unread messages
    #[command(
        after_help = "Example:\n  chatctl read\n  chatctl read @bob --limit 20\n  chatctl read '#general' --unread --mark\n  chatctl read '#general' --thread 4711\n  chatctl read '#general' --collapsed"
    )]
    Read(read::ReadArgs),
    /// Show new messages as they arrive, until Ctrl-C
    #[command(
        after_help = "Example:\n  chatctl follow\n  chatctl follow '#general' @bob\n  chatctl follow --since 4711 -o json"
    )]
    Follow(follow::FollowArgs),
    /// Search messages
    #[command(after_help = search::HELP)]
    Search(search::SearchArgs),
    /// List conversations with unread and mention counts
    #[command(after_help = "Example:\n  chatctl inbox")]
    Inbox,
    /// Close a direct conversation or a group DM until its next message
    #[command(
        after_help = "Example:\n  chatctl close @bob\n  chatctl close '@bob @carol'\n  chatctl close @bob --undo"
    )]
    Close(closed_dms::CloseArgs),
    /// List the messages that mention you, newest first
    #[command(after_help = "Example:\n  chatctl mentions --limit 20")]
    Mentions(mentions::MentionsArgs),
    /// List your recent messages that others have reacted to, newest first
    #[command(after_help = "Example:\n  chatctl reactions --limit 20")]
    Reactions(reactions::ReactionsArgs),
    /// List the threads that you follow, most recently active first
    #[command(after_help = "Example:\n  chatctl threads\n  chatctl threads --unread")]
    Threads(threads::ThreadsArgs),
    /// Follow or unfollow a thread, or mark it as read
    #[command(subcommand, after_help = "Example:\n  chatctl thread follow 4711")]
    Thread(threads::ThreadCommand),
    /// Mark a conversation, or everything, as read
    #[command(
        after_help = "Example:\n  chatctl mark @bob\n  chatctl mark '#general' --upto 42\n  chatctl mark --all"
    )]
    Mark(read_markers::MarkArgs),
    /// Mark a message and all later ones as unread
    #[command(after_help = "Example:\n  chatctl unread 4711")]
    Unread(read_markers::UnreadArgs),
    /// Edit one of your messages
    #[command(after_help = "Example:\n  chatctl edit 4711 'what I meant to say'")]
    Edit(messages::EditArgs),
    /// Delete messages: your own for everyone, other people's only for you
    #[command(
        after_help = "Example:\n  chatctl delete 4711\n  chatctl delete 4711 4712 4713\n  chatctl delete 4711 --everyone"
    )]
    Delete(messages::DeleteArgs),
    /// React to a message with an emoji
    #[command(
        after_help = "Example:\n  chatctl react 4711 \u{1f44d}\n  chatctl react 4711 \u{1f44d} --remove"
    )]
    React(reactions::ReactArgs),
    /// Pin a message for everyone in its conversation
    #[command(after_help = "Example:\n  chatctl pin 4711\n  chatctl pin 4711 --remove")]
    Pin(pins::PinArgs),
    /// List a conversation's pinned messages
    #[command(after_help = "Example:\n  chatctl pins '#general'")]
    Pins(pins::PinsArgs),
    /// Show or remove the link previews of a message
    #[command(after_help = "Example:\n  chatctl previews 42\n  chatctl previews 42 --remove")]
    Previews(link_previews::PreviewsArgs),
    /// Set a reminder, which is shown in Activity and pushed
    #[command(
        after_help = "Example:\n  chatctl remind 'call Bob' --in 10m\n  chatctl remind --message 4711 --at tomorrow"
    )]
    Remind(scheduled::RemindArgs),
    /// List, edit or cancel your scheduled messages and reminders
    #[command(after_help = "Example:\n  chatctl scheduled\n  chatctl scheduled cancel 4711")]
    Scheduled {
        #[command(subcommand)]
        command: Option<scheduled::ScheduledCommand>,
    },
    /// Manage user groups such as @oncall (admins)
    #[command(subcommand, after_help = "Example:\n  chatctl usergroup create oncall alice bob")]
    Usergroup(user_groups::UserGroupCommand),
    /// List the user groups and their members
    #[command(after_help = "Example:\n  chatctl usergroups")]
    Usergroups,
    /// Add a message to your private list of saved messages
    #[command(after_help = "Example:\n  chatctl save 4711\n  chatctl save 4711 --remove")]
    Save(saved::SaveArgs),
    /// List your saved messages, newest first
    #[command(after_help = "Example:\n  chatctl saved --limit 20")]
    Saved(saved::SavedArgs),
    /// List, add or remove custom emoji
    #[command(
        after_help = "Example:\n  chatctl emoji\n  chatctl emoji add ship ship.gif\n  chatctl react 4711 :ship:"
    )]
    Emoji(emoji::EmojiArgs),
    /// Run a slash command in a conversation
    #[command(name = "command", after_help = slash_commands::HELP)]
    Slash(slash_commands::RunArgs),
    /// List slash commands
    #[command(name = "commands", after_help = "Example:\n  chatctl commands")]
    SlashList,
    /// Download attachments
    #[command(subcommand, after_help = "Example:\n  chatctl file get 4711")]
    File(files::FileCommand),
    /// List channels
    #[command(after_help = "Example:\n  chatctl channels 'team-*' --limit 20")]
    Channels(channel::ListArgs),
    /// Manage your profile, sessions, two-factor authentication and devices, or delete your account
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl account sessions\n  chatctl account delete"
    )]
    Account(account::AccountCommand),
    /// Manage invites, users, roles and settings (owners and admins), or undo a channel deletion
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl admin invite --uses 20 --channel general\n  chatctl admin settings"
    )]
    Admin(admin::AdminCommand),
    /// Create or revoke API tokens
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl token create --label laptop --expires 90d\n  chatctl token revoke 4711"
    )]
    Token(tokens::TokenCommand),
    /// List your API tokens, and those of the bots that you manage
    #[command(after_help = "Example:\n  chatctl tokens")]
    Tokens,
    /// Manage bots, their outgoing webhooks and slash commands (owners and admins only)
    #[command(subcommand, after_help = "Example:\n  chatctl bot create deploy")]
    Bot(bots::BotCommand),
    /// List bots, with each outgoing webhook's last result (owners and admins only)
    #[command(after_help = "Example:\n  chatctl bots")]
    Bots,
    /// Create or revoke incoming webhooks (owners and admins only)
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl hook create '#alerts' --label Alertmanager\n  chatctl hook revoke 4711"
    )]
    Hook(hooks::HookCommand),
    /// List incoming webhooks (owners and admins only)
    #[command(after_help = "Example:\n  chatctl hooks")]
    Hooks,
    /// Back up the whole cluster to one file (owners only)
    #[command(after_help = backup::HELP)]
    Backup(backup::BackupArgs),
    /// Export the team's history in Slack's format (owners only)
    #[command(after_help = export::HELP)]
    Export(export::ExportArgs),
    /// Import history from Slack or Mattermost (owners only)
    #[command(subcommand, after_help = import::HELP)]
    Import(import::ImportCommand),
    /// Open a group DM and print its channel name
    #[command(
        after_help = "Example:\n  chatctl group @bob @carol\n  chatctl send \"$(chatctl group @bob @carol)\" 'lunch?'"
    )]
    Group(group_dm::GroupArgs),
    /// Create, join, leave and moderate channels
    #[command(
        subcommand,
        after_help = "Example:\n  chatctl channel create general\n  chatctl channel join general"
    )]
    Channel(channel::ChannelCommand),
    /// Show cluster status, and manage membership and leadership
    #[command(subcommand, after_help = "Example:\n  chatctl cluster status --watch")]
    Cluster(cluster::ClusterCommand),
    /// Diagnose problems with DNS, ports, TLS, clocks, versions, login, backups, e-mail and quorum
    #[command(after_help = "Example:\n  chatctl doctor\n  chatctl doctor -o json --endpoint \
         https://chat1.example.org:7411\n\nExit codes: 0 no check failed, 3 no node is reachable, 1 any other \
         failure.")]
    Doctor,
    /// Benchmark the cluster
    #[command(subcommand, after_help = "Example:\n  chatctl bench send --duration 10s")]
    Bench(bench::BenchCommand),
    #[command(flatten)]
    Docs(docs::DocsCommand),
}

pub(crate) async fn run(app: &mut App, command: Command) -> Result<(), ClientError> {
    match command {
        Command::Register(args) => login::register(app, args).await,
        Command::Login(args) => login::login(app, args).await,
        Command::ResetPassword(args) => passwords::reset(app, args).await,
        Command::Logout => login::logout(app).await,
        Command::Whoami => login::whoami(app).await,
        Command::Passwd(args) => passwords::passwd(app, &args).await,
        Command::Users(args) => users::list(app, args).await,
        Command::Presence(args) => presence::show(app, args).await,
        Command::Chat(args) => Box::pin(chat::run(app, args)).await,
        Command::Send(args) => send::send(app, args).await,
        Command::Read(args) => read::read(app, args).await,
        Command::Follow(args) => follow::follow(app, args).await,
        Command::Search(args) => search::search(app, args).await,
        Command::Inbox => inbox::inbox(app).await,
        Command::Close(args) => closed_dms::close(app, args).await,
        Command::Mentions(args) => mentions::list(app, args).await,
        Command::Threads(args) => threads::list(app, args).await,
        Command::Thread(command) => threads::run(app, command).await,
        Command::Mark(args) => read_markers::mark(app, args).await,
        Command::Unread(args) => read_markers::unread(app, args).await,
        Command::Edit(args) => messages::edit(app, args).await,
        Command::Delete(args) => messages::delete(app, args).await,
        Command::React(args) => reactions::react(app, args).await,
        Command::Reactions(args) => reactions::list(app, args).await,
        Command::Remind(args) => scheduled::remind(app, args).await,
        Command::Scheduled { command } => scheduled::run(app, command).await,
        Command::Usergroup(command) => user_groups::run(app, command).await,
        Command::Usergroups => user_groups::list(app).await,
        Command::Pin(args) => pins::pin(app, args).await,
        Command::Previews(args) => link_previews::run(app, args).await,
        Command::Pins(args) => pins::list(app, args).await,
        Command::Save(args) => saved::save(app, args).await,
        Command::Saved(args) => saved::list(app, args).await,
        Command::Emoji(args) => emoji::run(app, args).await,
        Command::Slash(args) => slash_commands::run(app, args).await,
        Command::SlashList => slash_commands::list(app).await,
        Command::File(command) => files::run(app, command).await,
        Command::Channels(args) => channel::list(app, args).await,
        Command::Account(command) => account::run(app, command).await,
        Command::Admin(command) => admin::run(app, command).await,
        Command::Token(command) => tokens::run(app, command).await,
        Command::Tokens => tokens::list(app).await,
        Command::Bot(command) => bots::run(app, command).await,
        Command::Bots => bots::list(app).await,
        Command::Hook(command) => hooks::run(app, command).await,
        Command::Hooks => hooks::list(app).await,
        Command::Backup(args) => backup::backup(app, args).await,
        Command::Export(args) => export::team(app, args).await,
        Command::Import(command) => Box::pin(import::run(app, command)).await,
        Command::Group(args) => group_dm::open(app, args).await,
        Command::Channel(command) => channel::run(app, command).await,
        Command::Cluster(command) => cluster::run(app, command).await,
        Command::Doctor => doctor::doctor(app).await,
        Command::Bench(command) => bench::run(app, command).await,
        Command::Docs(command) => docs::run(&command),
    }
}
