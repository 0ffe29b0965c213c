//! `send`: sends one message from the command line or stdin. `send --lines` is in `lines`.

mod lines;

use std::{
    io::{self, IsTerminal},
    path::PathBuf,
};

use clap::Args;
use uuid::Uuid;

pub(super) use self::lines::send_lines;
use super::{files, group_dm::Recipients, scheduled};
use crate::{
    ClientError, Outgoing,
    app::App,
    args::when::When,
    output::{format_size, visible_line},
};

/// Maximum bytes read from stdin for one message; the cluster's limit is lower.
const STDIN_BYTES_MAX: u64 = 64 << 10;

pub(super) const HELP: &str = "\
Examples:
 chatctl send @bob 'hello'
 chatctl send '#general' 'quote the # in a shell'
 git log -1 | chatctl send @bob                        # stdin is the message
 chatctl send '#general' 'the harbour' --file a.png --file plan.pdf
 chatctl send '#general' 'done' --reply-to 4711 --thread-only
 chatctl send '#general' 'good morning' --at 'tomorrow 9:00'
 chatctl send '#ops' 'stand-up' --at 9:30 --every weekday
  tail -f app.log | chatctl send '#logs' --lines        # one message per line, in order
 chatctl send @bob 'again' --request-id 01946e4c-…     # retry after an unknown outcome
 chatctl send '#logs' --lines --request-id 01946e4c-… < app.log    # resume a stream

--lines prints a stream id when it starts and when it is interrupted. To resume, pass that id as
--request-id with the same input: no line is sent twice or skipped.";

#[derive(Args, Debug)]
pub(crate) struct SendArgs {
    /// @user, '#channel', or '@ann @bob' for a group DM
    pub(crate) to: Recipients,
    /// Message text; read from stdin if omitted
    pub(crate) text: Option<String>,
    /// Attach a file (up to 10); the message text is then optional
    #[arg(long = "file", value_name = "PATH", conflicts_with_all = ["lines", "when"])]
    pub(crate) files: Vec<PathBuf>,
    /// Also attach images that contain a GPS position
    #[arg(long, requires = "files")]
    keep_location: bool,
    /// Send each non-empty line of stdin as a message
    #[arg(long, conflicts_with_all = ["text", "reply_to", "when"])]
    pub(crate) lines: bool,
    /// Retry an earlier send with its request id; with --lines, resume an earlier stream
    #[arg(long, value_name = "UUID")]
    pub(crate) request_id: Option<Uuid>,
    /// Reply to the message with this id
    #[arg(long, value_name = "ID")]
    pub(crate) reply_to: Option<u64>,
    /// Show the reply only in its thread, and notify only the people that it mentions by name
    #[arg(long, requires = "reply_to", conflicts_with = "lines")]
    pub(crate) thread_only: bool,
    #[command(flatten)]
    when: When,
    #[command(flatten)]
    every: scheduled::Every,
}

pub(super) async fn send(app: &App, args: SendArgs) -> Result<(), ClientError> {
    if args.lines {
        return send_lines(app, &args.to, args.request_id).await;
    }
    let client = app.client()?;
    let text = match args.text {
        Some(text) => text,
        None if !args.files.is_empty() => String::new(),
        None => from_stdin(app)?,
    };
    let schedule = args.every.starting(args.when)?;
    let mut outgoing = Outgoing {
        to: if schedule.is_some() {
            args.to.existing_target(app).await?
        } else {
            args.to.target(app).await?
        },
        text,
        reply_to: args.reply_to,
        after_request: None,
        request_id: args.request_id,
    };
    if let Some(schedule) = schedule {
        let (at, thread_only) = (&schedule.at, args.thread_only);
        let receipt = match schedule.rule() {
            Some(rule) => client.schedule_every(&outgoing, at, thread_only, rule).await?,
            None => client.schedule_message(&outgoing, at, thread_only).await?,
        };
        warn_not_notified(app, &receipt.not_notified);
        return schedule.confirm(app, receipt.id);
    }
    let file_ids = if args.files.is_empty() {
        Vec::new()
    } else {
        // A retry with this id reuses the same uploads.
        let id = match args.request_id {
            Some(id) => id,
            None => client.synced_request_id().await,
        };
        outgoing.request_id = Some(id);
        files::upload(app, &args.files, id, args.keep_location).await?
    };
    let sent = if args.thread_only {
        client.send_thread_only(&outgoing, &file_ids).await?
    } else {
        client.send_files(&outgoing, &file_ids).await?
    };
    warn_not_notified(app, &sent.not_notified);
    let text = format!("id {} seq {} time {}", sent.id, sent.seq, app.output.time(&sent.time));
    app.output.done(&sent, &text)
}

fn warn_not_notified(app: &App, names: &[String]) {
    if !names.is_empty() {
        let names = visible_line(&names.join(", "));
        app.output.note(&format!(
            "warning: not notified (not in this conversation, or suspended): {names}"
        ));
    }
}

fn from_stdin(app: &App) -> Result<String, ClientError> {
    if io::stdin().is_terminal() {
        if app.no_input {
            return Err(ClientError::usage("no message: pass it as an argument or on stdin"));
        }
        app.output.note("type the message, then press Ctrl-D on an empty line to send it");
    }
    let bytes = bounded_read::to_end(io::stdin(), STDIN_BYTES_MAX).map_err(|source| {
        if source.kind() != io::ErrorKind::FileTooLarge {
            return ClientError::Io { action: "reading stdin".to_owned(), source };
        }
        ClientError::usage_hint(
            format!("the message on stdin is longer than {}", format_size(STDIN_BYTES_MAX)),
            "use --lines to send each line as a separate message",
        )
    })?;
    let mut text = words::decode(&bytes)
        .map_err(|wrong| ClientError::usage(format!("the message on stdin: {wrong}")))?;
    let trimmed_len = text.trim_end_matches(['\n', '\r', '\u{b}', '\u{c}']).len();
    text.truncate(trimmed_len);
    Ok(text)
}
