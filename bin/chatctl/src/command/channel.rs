//! `channels`, and `channel` with its subcommands.

use std::io::{self, IsTerminal};

use chat::channels::titles::check_title;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::admin::undo::{deletion_warning, how_to_undo, note_pending};
use crate::{
    Channel, ClientError, Departure,
    app::{App, Pagination},
    args::{ChannelName, Name, RetentionPeriod},
    command::group_dm::participants,
    confirm::confirm_name,
    output::{account_name, format_retention, guest_mark, visible_line},
};

#[derive(Debug, Subcommand)]
pub(crate) enum ChannelCommand {
    /// Create a channel and join it
    #[command(after_help = "Example:\n  chatctl channel create general --topic 'all of us'")]
    Create {
        /// A name, or a title such as 'Product Launch', from which the name is derived
        #[arg(value_parser = name_or_title)]
        name: String,
        /// Make the channel visible only to its members
        #[arg(long)]
        private: bool,
        /// Channel topic
        #[arg(long)]
        topic: Option<String>,
    },
    /// Join a channel
    #[command(after_help = "Example:\n  chatctl channel join general")]
    Join { name: ChannelName },
    /// Leave a channel; a private one is deleted with its last member, who can undo that during the undo period
    #[command(after_help = "Example:\n  chatctl channel leave general")]
    Leave { name: ChannelName },
    /// Add a user or a bot to a channel
    #[command(after_help = "Example:\n  chatctl channel invite staff @bob")]
    Invite { name: ChannelName, user: Name },
    /// Set a channel's topic
    #[command(after_help = "Example:\n  chatctl channel topic general 'all of us'")]
    Topic { name: ChannelName, topic: String },
    /// Set the title that a channel is shown with, in any script; an empty one removes it
    #[command(after_help = "Example:\n  chatctl channel title launch 'Product Launch'")]
    Title { name: ChannelName, text: String },
    /// Set who may start messages; everyone can still react and reply in threads
    #[command(after_help = "Example:\n  chatctl channel posting news moderators")]
    Posting {
        name: ChannelName,
        #[arg(value_parser = ["everyone", "moderators"])]
        who: String,
    },
    /// Rename a channel, keeping its messages and members
    #[command(after_help = "Example:\n  chatctl channel rename ops on-call")]
    Rename { name: ChannelName, to: ChannelName },
    /// Remove a user from a channel; a private channel is also taken off all invite links
    #[command(after_help = "Example:\n  chatctl channel kick general @bob")]
    Kick { name: ChannelName, user: Name },
    /// Archive a channel, making it read-only
    #[command(
        after_help = "Example:\n  chatctl channel archive ops\n  chatctl channel archive ops --undo"
    )]
    Archive {
        name: ChannelName,
        /// Unarchive the channel
        #[arg(long)]
        undo: bool,
    },
    /// Make a public channel private, permanently (owners who are members)
    #[command(after_help = "Example:\n  chatctl channel private board")]
    Private {
        name: ChannelName,
        /// Do not ask for confirmation on a terminal
        #[arg(long)]
        yes: bool,
    },
    /// Delete a channel with its messages and files (owners only)
    #[command(after_help = "Example:\n  chatctl channel delete old-project")]
    Delete {
        name: ChannelName,
        /// Do not ask for confirmation on a terminal
        #[arg(long)]
        yes: bool,
    },
    /// List the repeating messages that have posted in a channel, or stop one (moderators)
    #[command(
        after_help = "Example:\n  chatctl channel repeating ops\n  chatctl channel repeating ops --stop 4711"
    )]
    Repeating {
        name: ChannelName,
        /// Stop the one with this id, and notify its author
        #[arg(long, value_name = "ID")]
        stop: Option<u64>,
    },
    /// Set a channel's message retention: a duration such as 30d, forever, or default
    #[command(
        after_help = "Example:\n  chatctl channel retention random 30d\n  chatctl channel retention random default"
    )]
    Retention { name: ChannelName, time: RetentionPeriod },
    /// Make a member a channel moderator
    #[command(
        after_help = "Example:\n  chatctl channel moderator ops @bob\n  chatctl channel moderator ops @bob --undo"
    )]
    Moderator {
        name: ChannelName,
        user: Name,
        /// Remove the moderator role
        #[arg(long)]
        undo: bool,
    },
    /// Make a channel a default channel, which new users join automatically (owners and admins only)
    #[command(
        after_help = "Example:\n  chatctl channel default general\n  chatctl channel default general --undo"
    )]
    Default {
        name: ChannelName,
        /// Stop adding new users to the channel
        #[arg(long)]
        undo: bool,
    },
    /// List the members of a channel
    #[command(after_help = "Example:\n  chatctl channel members general")]
    Members { name: ChannelName },
}

pub(super) async fn run(app: &App, command: ChannelCommand) -> Result<(), ClientError> {
    match command {
        ChannelCommand::Create { name, private, topic } => {
            create(app, &name, private, topic.as_deref()).await
        }
        ChannelCommand::Join { name } => join(app, &name.0).await,
        ChannelCommand::Leave { name } => leave(app, &name.0).await,
        ChannelCommand::Invite { name, user } => invite(app, &name.0, &user.0).await,
        ChannelCommand::Topic { name, topic } => {
            change(app, &name.0, json!({"topic": topic})).await
        }
        ChannelCommand::Posting { name, who } => {
            change(app, &name.0, json!({"posting": who})).await
        }
        ChannelCommand::Title { name, text } => change(app, &name.0, json!({"title": text})).await,
        ChannelCommand::Rename { name, to } => change(app, &name.0, json!({"name": to.0})).await,
        ChannelCommand::Archive { name, undo } => {
            change(app, &name.0, json!({"archived": !undo})).await
        }
        ChannelCommand::Default { name, undo } => {
            change(app, &name.0, json!({"newcomers": !undo})).await
        }
        ChannelCommand::Retention { name, time } => set_retention(app, &name.0, &time).await,
        ChannelCommand::Private { name, yes } => make_private(app, &name.0, yes).await,
        ChannelCommand::Delete { name, yes } => delete(app, &name.0, yes).await,
        ChannelCommand::Kick { name, user } => kick(app, &name.0, &user.0).await,
        ChannelCommand::Moderator { name, user, undo } => {
            set_moderator(app, &name.0, &user.0, !undo).await
        }
        ChannelCommand::Repeating { name, stop } => {
            super::scheduled::in_channel(app, &name.0, stop).await
        }
        ChannelCommand::Members { name } => members(app, &name.0).await,
    }
}

#[derive(Args, Debug)]
pub(crate) struct ListArgs {
    /// Channel name pattern: * matches any text, ? any one character
    glob: Option<String>,
    /// Maximum number of channels
    #[arg(long, value_name = "N", default_value = "50", value_parser = clap::value_parser!(u64).range(1..))]
    limit: u64,
    /// Start after this channel name
    #[arg(long, value_name = "NAME")]
    after: Option<ChannelName>,
}

pub(super) async fn list(app: &App, args: ListArgs) -> Result<(), ClientError> {
    let ListArgs { glob, limit, after } = args;
    let pagination = Pagination { limit, after: after.map(|name| name.0) };
    let client = app.client()?;
    let fetch = async |after: Option<&str>, limit| {
        client.channels(glob.as_deref(), after, Some(limit)).await
    };
    app.list(pagination, fetch, text).await
}

fn text(channel: &Channel) -> String {
    let private = if channel.private { " (private)" } else { "" };
    let topic = match channel.topic.as_deref() {
        None | Some("") => String::new(),
        Some(topic) => format!(": {}", visible_line(topic)),
    };
    let archived = if channel.archived { " (archived)" } else { "" };
    let retention = channel.retention.map_or(String::new(), |retention| {
        let hold = if channel.legal_hold { ", paused by a legal hold" } else { "" };
        format!(" (retention {}{hold})", format_retention(Some(retention)))
    });
    let is_announcement = channel.posting == "moderators";
    let posting = if is_announcement { " (announcements)" } else { "" };
    let guests = if channel.has_guests { " (has guests)" } else { "" };
    let title = channel
        .title
        .as_deref()
        .map_or(String::new(), |title| format!(" \"{}\"", visible_line(title)));
    let name = participants(&channel.people).map_or_else(
        || format!("#{}{title}{private}{posting}", visible_line(&channel.name)),
        |people| format!("{people} (group DM)"),
    );
    format!("{name}{guests}{archived}{retention}{topic}")
}

/// Text without a letter or digit is more likely a mistake than a title.
fn name_or_title(text: &str) -> Result<String, ClientError> {
    let title = chat::normalize::name(text, '#');
    if check_title(title).is_ok() && title.contains(char::is_alphanumeric) {
        return Ok(title.to_owned());
    }
    text.parse().map(|ChannelName(name)| name)
}

async fn create(
    app: &App,
    name: &str,
    private: bool,
    topic: Option<&str>,
) -> Result<(), ClientError> {
    let channel = match name.parse() {
        Ok(ChannelName(name)) => app.client()?.create_channel(&name, private, topic).await?,
        Err(_not_a_name) => app.client()?.create_titled_channel(name, private, topic).await?,
    };
    app.output.done(&channel, &format!("created {}", text(&channel)))
}

async fn join(app: &App, name: &str) -> Result<(), ClientError> {
    app.client()?.join(name).await?;
    app.output.done(&json!({"channel": name, "member": true}), &format!("joined #{name}"))
}

async fn leave(app: &App, name: &str) -> Result<(), ClientError> {
    let departure = app.client()?.leave(name).await?;
    let object = json!({"channel": name, "member": false});
    report_departure(app, object, &format!("left #{name}"), &departure)
}

/// Prints the end of a membership, and what else it has caused.
fn report_departure(
    app: &App,
    mut object: Value,
    text: &str,
    departure: &Departure,
) -> Result<(), ClientError> {
    object["channel_deleted"] = departure.channel_deleted.into();
    object["invites_changed"] = departure.invites_changed.into();
    let effect = match departure.invites_changed {
        _ if departure.channel_deleted => ", which had no other member and was deleted".to_owned(),
        0 => String::new(),
        1 => "; 1 invite link no longer adds people to it".to_owned(),
        count => format!("; {count} invite links no longer add people to it"),
    };
    app.output.done(&object, &format!("{text}{effect}"))?;
    if let Some(pending) = &departure.pending {
        app.output.note(&format!("note: {}", how_to_undo(&app.output, pending)));
    }
    Ok(())
}

async fn make_private(app: &App, name: &str, yes: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    let channel = if !yes && !app.no_input && io::stdin().is_terminal() {
        let shown = client.channel(name).await?;
        app.output.note(&format!(
            "Only its members will see #{name}, and bots whose manager is not a member will leave it. It cannot \
             be made public again."
        ));
        if !confirm_name(name, '#')? {
            return Err(ClientError::usage("the name does not match; nothing was changed"));
        }
        client.make_channel_private(&shown.name, Some(&shown.id)).await?
    } else {
        client.make_channel_private(name, None).await?
    };
    app.output.done(&channel, &text(&channel))
}

async fn delete(app: &App, name: &str, yes: bool) -> Result<(), ClientError> {
    let client = app.client()?;
    if !yes && !app.no_input && io::stdin().is_terminal() {
        let shown = client.channel(name).await?;
        let warning = deletion_warning(app).await;
        app.output.note(&format!(
            "This deletes #{name} with all its messages and files, for everyone. {warning}"
        ));
        if !confirm_name(name, '#')? {
            return Err(ClientError::usage("the name does not match; nothing was deleted"));
        }
        client.delete_channel(&shown.name, Some(&shown.id)).await?;
    } else {
        client.delete_channel(name, None).await?;
    }
    app.output.done(&json!({"channel": name, "deleted": true}), &format!("deleted #{name}"))?;
    note_pending(app, "delete_channel", Some(name)).await;
    Ok(())
}

async fn set_retention(app: &App, name: &str, time: &RetentionPeriod) -> Result<(), ClientError> {
    change(app, name, json!({"retention": time.0})).await?;
    if time.may_delete() {
        note_pending(app, "channel_retention", Some(name)).await;
    }
    Ok(())
}

async fn invite(app: &App, name: &str, user: &str) -> Result<(), ClientError> {
    app.client()?.invite(name, user).await?;
    let text = format!("added {user} to #{name}");
    app.output.done(&json!({"channel": name, "invited": user}), &text)
}

async fn change(app: &App, name: &str, change: Value) -> Result<(), ClientError> {
    let channel = app.client()?.change_channel(name, change).await?;
    app.output.done(&channel, &text(&channel))
}

async fn kick(app: &App, name: &str, user: &str) -> Result<(), ClientError> {
    let departure = app.client()?.remove_member(name, user).await?;
    let object = json!({"channel": name, "user": user, "member": false});
    report_departure(app, object, &format!("removed {user} from #{name}"), &departure)
}

async fn set_moderator(
    app: &App,
    name: &str,
    user: &str,
    is_moderator: bool,
) -> Result<(), ClientError> {
    app.client()?.set_runner(name, user, is_moderator).await?;
    let text = if is_moderator { "is now" } else { "is no longer" };
    let object = json!({"channel": name, "user": user, "runs": is_moderator});
    app.output.done(&object, &format!("{user} {text} a moderator of #{name}"))
}

async fn members(app: &App, name: &str) -> Result<(), ClientError> {
    let client = app.client()?;
    let mut after = None;
    loop {
        let page = client.channel_people(name, after.as_deref()).await?;
        for person in &page.items {
            let name = account_name(&person.name, person.bot) + guest_mark(person.role == "guest");
            app.output.item(person, &name)?;
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}
