//! Followed threads: `threads`, and `thread` with its subcommands.

use std::collections::{BTreeMap, BTreeSet};

use clap::{Args, Subcommand};
use comfy_table::{Table, presets};
use serde_json::json;

use crate::{
    ClientError, HistoryQuery, PAGE_ITEMS_MAX,
    app::{App, all_pages},
    command::{
        inbox::{conversations_until, display_label, excerpt},
        messages::with_message_id,
    },
    output::{columns, visible_line},
};

#[derive(Args, Debug)]
pub(crate) struct ThreadsArgs {
    /// Show only threads with unread replies
    #[arg(long)]
    unread: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ThreadCommand {
    /// Follow a thread; its existing replies count as read
    #[command(after_help = "Example:\n  chatctl thread follow 4711")]
    Follow {
        /// The id of any message of the thread
        id: u64,
    },
    /// Unfollow a thread, until you reply or are mentioned in it
    #[command(after_help = "Example:\n  chatctl thread unfollow 4711")]
    Unfollow {
        /// The id of any message of the thread
        id: u64,
    },
    /// Mark a followed thread as read
    #[command(
        after_help = "Example:\n  chatctl thread read 4711\n\nTo show its messages, use: chatctl read '#general' --thread 4711"
    )]
    Read {
        /// The id of any message of the thread
        id: u64,
        /// Mark only up to this sequence number, instead of the whole thread
        #[arg(long, value_name = "SEQ")]
        upto: Option<u64>,
    },
    /// Mark a reply and all later ones as unread, and follow their thread
    #[command(after_help = "Example:\n  chatctl thread unread 4712")]
    Unread {
        /// The id of the reply, or of the thread's first message for all replies
        id: u64,
    },
}

pub(super) async fn run(app: &App, command: ThreadCommand) -> Result<(), ClientError> {
    let (id, following) = match command {
        ThreadCommand::Follow { id } => (id, true),
        ThreadCommand::Unfollow { id } => (id, false),
        ThreadCommand::Read { id, upto } => return mark_read(app, id, upto).await,
        ThreadCommand::Unread { id } => return mark_unread(app, id).await,
    };
    app.client()?.follow_thread(id, following).await.map_err(|error| with_message_id(id, error))?;
    let verb = if following { "following" } else { "no longer following" };
    let object = json!({"id": id.to_string(), "following": following});
    app.output.done(&object, &format!("{verb} the thread of {id}"))
}

async fn mark_read(app: &App, id: u64, upto: Option<u64>) -> Result<(), ClientError> {
    let marked = app.client()?.mark_thread_read(id, upto.unwrap_or(u64::MAX)).await;
    marked.map_err(|error| with_message_id(id, error))?;
    app.output.done(
        &json!({"id": id.to_string(), "read": true}),
        &format!("marked the thread of {id} as read"),
    )
}

async fn mark_unread(app: &App, id: u64) -> Result<(), ClientError> {
    let client = app.client()?;
    let message = client.message(id).await.map_err(|error| with_message_id(id, error))?;
    let (to, me) = (message.conversation.parse()?, app.username().await?);
    let mut after = message.seq - 1;
    loop {
        let query = HistoryQuery { after: Some(after), ..HistoryQuery::default() };
        let page = client.thread(&to, message.seq, query).await?;
        if page.items.iter().any(|it| it.thread.is_some() && it.author != me && !it.deleted) {
            break;
        }
        let last = page.items.last().filter(|_| page.more_after).map(|it| it.seq);
        after = last.ok_or_else(|| {
            let cause = format!(
                "nobody else has replied from {id} on, and your own replies are never unread"
            );
            ClientError::usage_hint(cause, format!("to come back to it, run `chatctl save {id}`"))
        })?;
    }
    client.mark_thread_unread(id).await.map_err(|error| with_message_id(id, error))?;
    app.output.done(
        &json!({"id": id.to_string(), "read": false}),
        &format!("marked the thread as unread from {id}"),
    )
}

pub(super) async fn list(app: &App, args: ThreadsArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let threads =
        all_pages(async |after| client.threads(args.unread, after, Some(PAGE_ITEMS_MAX)).await)
            .await?;
    if app.output.is_json() {
        return threads.iter().try_for_each(|thread| app.output.item(thread, ""));
    }
    if threads.is_empty() {
        app.output.note(if args.unread { "no unread threads" } else { "you follow no threads" });
        return Ok(());
    }
    // The list has the participants of group DMs.
    let mut missing: BTreeSet<_> = threads.iter().map(|it| it.conversation.as_str()).collect();
    let conversations =
        conversations_until(client, |it| missing.remove(&*it.conversation) && missing.is_empty())
            .await?;
    let labels: BTreeMap<_, _> =
        conversations.iter().map(|it| (&it.conversation, display_label(it))).collect();
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header([
        "id",
        "conversation",
        "replies",
        "unread",
        "mentions",
        "thread",
    ]);
    for thread in &threads {
        let label = labels.get(&thread.conversation).cloned();
        table.add_row([
            thread.id.to_string(),
            label.unwrap_or_else(|| visible_line(&thread.conversation)),
            thread.root.replies.to_string(),
            thread.unread.to_string(),
            thread.mentions.to_string(),
            excerpt(app, Some(&thread.root)),
        ]);
    }
    app.output.line(&columns(&table))
}
