//! `chat`: an interactive client that prints messages above a prompt. Without a terminal, it is `send --lines`.
//!
//! [`ChatState`] makes all decisions and does no I/O. This file feeds it keys, events and the results of its jobs.

mod action;
mod connection;
mod conversation;
mod directory;
mod editor;
mod job;
mod keys;
mod names;
mod prompt;
mod queue;
mod state;
mod terminal;
mod threads;
mod transcript;

use std::{
    env,
    io::{self, IsTerminal as _},
    time::{Duration, Instant},
};

use clap::Args;
use futures_util::{
    StreamExt as _,
    future::join_all,
    stream::{self, FuturesUnordered},
};
use tokio::time::{sleep, timeout};
use uuid::Uuid;

use self::{
    directory::Directory,
    state::ChatState,
    terminal::{Terminal, TerminalEvent},
};
use super::{group_dm::Recipients, send::send_lines};
use crate::{ClientError, EventKind, Follow, app::App};

/// The longest wait for the last read markers when the user quits.
const LAST_MARKERS_TIMEOUT: Duration = Duration::from_secs(2);

const HELP: &str = "\
Examples:
  chatctl chat                        # starts with the list of your conversations
  chatctl chat '#general'             # quote the # in a shell
  chatctl chat @bob < lines.txt       # one message per line, in order

Enter sends, Tab completes names, /go switches the conversation, /help lists all commands and keys,
and Ctrl-D quits. Without a terminal, every line is a message, also one that starts with a slash.";

#[derive(Args, Debug)]
#[command(after_help = HELP)]
pub(crate) struct ChatArgs {
    /// @user, '#channel', or '@ann @bob' for a group DM
    conversation: Option<Recipients>,
    /// Without a terminal: resume an interrupted run, with the id that it printed
    #[arg(long, value_name = "UUID")]
    request_id: Option<Uuid>,
}

pub(super) async fn run(app: &App, args: ChatArgs) -> Result<(), ClientError> {
    let ChatArgs { conversation, request_id } = args;
    let is_typed = io::stdin().is_terminal();
    if is_typed && (app.no_input || request_id.is_some()) {
        return Err(ClientError::usage(
            "with --no-input or --request-id, the lines must come from a pipe or a file",
        ));
    }
    let is_dumb = env::var_os("TERM").is_some_and(|term| term == "dumb");
    if is_typed && app.output.is_terminal() && !app.output.is_json() && !is_dumb {
        return Box::pin(interact(app, conversation)).await;
    }
    let to = conversation.ok_or_else(|| {
        ClientError::usage_hint(
            "without a terminal, chat needs a conversation",
            "write @name for a user and '#name', quoted, for a channel",
        )
    })?;
    if is_typed {
        app.output.note("no prompt can be shown: each line is sent, and Ctrl-D ends the input");
    }
    Box::pin(send_lines(app, &to, request_id)).await
}

async fn interact(app: &App, first: Option<Recipients>) -> Result<(), ClientError> {
    let client = app.client()?;
    // The stored session has the name at the time of the login.
    let me = client.me().await?.name;
    // The subscription starts before any history is read, so that no message falls between them.
    let mut follow = client.follow(None).with_cluster_status();
    follow.next().await?;
    let node = follow.endpoint().unwrap_or_default();
    let mut state = ChatState::new(app.output.clone(), me, node, Instant::now());
    match &first {
        Some(to) => state.start_in(Box::pin(job::open(app, to)).await?),
        None => state.start_with_inbox(Directory::load(client).await?),
    }
    Box::pin(event_loop(app, &mut state, follow)).await?;
    // A marker that is not stored only leaves messages unread.
    let markers = state.markers().iter().map(|(of, upto)| client.mark_read(of, *upto));
    drop(timeout(LAST_MARKERS_TIMEOUT, join_all(markers)).await);
    state.into_result()
}

async fn event_loop(app: &App, state: &mut ChatState, follow: Follow) -> Result<(), ClientError> {
    let client = app.client()?;
    let failed = |source| ClientError::Io { action: "setting up the terminal".to_owned(), source };
    let mut terminal = Terminal::open().map_err(failed)?;
    // A stream keeps a reconnect going while other branches of the `select!` run.
    let mut events = Box::pin(stream::unfold(follow, async |mut follow| {
        let event = follow.next_or_disconnect().await;
        Some(((event, follow.endpoint()), follow))
    }));
    let mut jobs = FuturesUnordered::new();
    loop {
        while let Some(job) = state.next_job(Instant::now(), || client.request_id()) {
            jobs.push(Box::pin(job::run(app, job)));
        }
        if state.is_finished() {
            state.print_unsent();
            terminal.draw(&state.take_lines(), |_columns| String::new());
            return Ok(());
        }
        terminal.draw(&state.take_lines(), |columns| state.prompt(columns, Instant::now()));
        tokio::select! {
            event = terminal.next() => match event {
                TerminalEvent::Keys(keys) => keys.into_iter().for_each(|key| state.on_key(key, Instant::now())),
                TerminalEvent::Redraw => {}
                TerminalEvent::Quit => state.quit(),
            },
            Some(result) = jobs.next() => state.on_result(result),
            Some((event, node)) = events.next(), if state.takes_events() => match event {
                Ok(Some(event)) if event.kind == EventKind::Ready => state.on_reconnect(&node.unwrap_or_default()),
                Ok(Some(event)) => state.on_event(&event),
                Ok(None) => state.on_disconnect(),
                Err(error) => state.fail(error),
            },
            // The prompt counts the lines that are slow.
            () = sleep(queue::SLOW), if state.has_queued_lines() => {}
        }
    }
}
