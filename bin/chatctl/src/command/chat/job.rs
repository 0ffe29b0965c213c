//! The requests that the state asks for. The client library retries each of them across nodes until its timeout.

use std::{ops::Range, time::Duration};

use tokio::time::sleep;
use uuid::Uuid;

use super::{
    action::LineAction,
    conversation::{RECENT, SHOWN_MAX},
    directory::Directory,
    names::Names,
    threads::FollowedThreads,
};
use crate::{
    Channel, Client, ClientError, CommandReply, Departure, History, HistoryQuery, Message,
    Outgoing, Target,
    app::App,
    command::{group_dm::Recipients, reactions::set_reaction},
};

/// The pause before a message is sent again, and the time between two read markers.
const PAUSE: Duration = Duration::from_secs(1);
const NEWEST: HistoryQuery = HistoryQuery { before: None, after: None, limit: Some(SHOWN_MAX) };

#[derive(Debug)]
pub(super) enum Job {
    Line(LineJob),
    MarkRead(Target, u64),
    LoadDirectory,
    LoadNames,
    LoadThreads,
}

#[derive(Debug)]
pub(super) struct LineJob {
    pub(super) action: LineAction,
    /// The open conversation, or for `/go` the last announced one.
    pub(super) to: Option<Target>,
    /// The sequence numbers that have been shown.
    pub(super) shown: Range<u64>,
    pub(super) request_id: Uuid,
    pub(super) is_retry: bool,
}

pub(super) enum JobResult {
    Line(Result<LineResult, ClientError>),
    MarkedRead(Target, u64, Result<(), ClientError>),
    Directory(Result<Directory, ClientError>),
    Names(Names),
    Threads(Result<FollowedThreads, ClientError>),
}

pub(super) enum LineResult {
    Sent(Box<Message>),
    Opened(Box<Opened>),
    Inbox(Directory),
    Older(History),
    Marked(u64),
    Thread(History),
    /// A message was changed. An event reports that if the message has been shown.
    Changed(Box<Message>),
    Deleted(Box<Message>),
    TeamCommand(CommandReply),
    Left(Departure),
}

/// A conversation with its newest messages.
pub(super) struct Opened {
    pub(super) target: Target,
    pub(super) channel: Option<Channel>,
    pub(super) directory: Directory,
    pub(super) page: History,
}

pub(super) async fn run(app: &App, job: Job) -> JobResult {
    let client = app.anonymous();
    match job {
        Job::Line(line) => JobResult::Line(Box::pin(run_line(app, line)).await),
        Job::MarkRead(of, upto) => {
            let result = client.mark_read(&of, upto).await;
            sleep(PAUSE).await;
            JobResult::MarkedRead(of, upto, result)
        }
        Job::LoadDirectory => JobResult::Directory(Box::pin(Directory::load(client)).await),
        Job::LoadNames => JobResult::Names(Box::pin(Names::load(client)).await),
        Job::LoadThreads => JobResult::Threads(Box::pin(FollowedThreads::load(client)).await),
    }
}

async fn run_line(app: &App, job: LineJob) -> Result<LineResult, ClientError> {
    let (client, LineJob { action, to, shown, request_id, is_retry }) = (app.anonymous(), job);
    let to = to.ok_or_else(|| {
        ClientError::usage_hint("no conversation is selected", "type /go @user or /go #channel")
    });
    let opened =
        async |to| Box::pin(open(app, &to)).await.map(|it| LineResult::Opened(Box::new(it)));
    let changed = |message| LineResult::Changed(Box::new(message));
    if is_retry {
        sleep(PAUSE).await;
    }
    match action {
        LineAction::Send { text, reply_to } => {
            let message = Outgoing {
                to: to?,
                text,
                reply_to,
                after_request: None,
                request_id: Some(request_id),
            };
            let sent = match reply_to {
                Some(_) => client.send_thread_only(&message, &[]).await?,
                None => client.send(&message).await?,
            };
            Ok(LineResult::Sent(Box::new(sent)))
        }
        LineAction::Go(Some(to)) => opened(to).await,
        LineAction::Go(None) => opened(Recipients::One(to?)).await,
        LineAction::Join(name) => {
            let name = name.map_or_else(|| channel_name(to?), Ok)?;
            client.join(&name).await?;
            opened(Recipients::One(Target::Channel(name))).await
        }
        LineAction::Leave => client.leave(&channel_name(to?)?).await.map(LineResult::Left),
        LineAction::Inbox => Box::pin(Directory::load(client)).await.map(LineResult::Inbox),
        LineAction::More => {
            let query =
                HistoryQuery { before: Some(shown.start), after: None, limit: Some(RECENT as u64) };
            client.history(&to?, query).await.map(LineResult::Older)
        }
        LineAction::Mark => {
            let upto = shown.end - 1;
            client.mark_read(&to?, upto).await.map(|()| LineResult::Marked(upto))
        }
        LineAction::Thread(id) => thread(client, id).await.map(LineResult::Thread),
        LineAction::Edit(id, text) => client.edit(id, &text).await.map(changed),
        LineAction::Delete(id) => {
            client.delete_message(id, false).await.map(|it| LineResult::Deleted(Box::new(it)))
        }
        LineAction::React(id, emoji) => set_reaction(client, id, &emoji, true).await.map(changed),
        LineAction::TeamCommand { name, text } => {
            client.run_slash_command(&name, &to?, &text).await.map(LineResult::TeamCommand)
        }
    }
}

pub(super) async fn open(app: &App, to: &Recipients) -> Result<Opened, ClientError> {
    let (client, target) = (app.anonymous(), to.target(app).await?);
    let channel = match &target {
        Target::Channel(name) => Some(client.channel(name).await?),
        Target::User(_) => None,
    };
    // The list is read second, so that it has a read marker for every message of the page.
    let page = client.history(&target, NEWEST).await?;
    let directory = Box::pin(Directory::load(client)).await?;
    // A former username opens the DM too, but events carry the current one.
    let current = page.items.last().filter(|_| channel.is_none());
    let target = current.and_then(|it| it.conversation.parse().ok()).unwrap_or(target);
    Ok(Opened { target, channel, directory, page })
}

/// Returns the newest page of a message's thread, and marks the thread as read if that is all of it.
async fn thread(client: &Client, id: u64) -> Result<History, ClientError> {
    let message = client.message(id).await?;
    let page = client.thread(&message.conversation.parse()?, message.seq, NEWEST).await?;
    if let ([root, .., last], false) = (page.items.as_slice(), page.more_before) {
        // A thread that the user does not follow has no marker.
        drop(client.mark_thread_read(root.id, last.seq).await);
    }
    Ok(page)
}

fn channel_name(target: Target) -> Result<String, ClientError> {
    match target {
        Target::Channel(name) => Ok(name),
        Target::User(_) => Err(ClientError::usage(format!("{target} is not a channel"))),
    }
}
