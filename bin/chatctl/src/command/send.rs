//! `send`: one message, from the command line or stdin.

use std::io::{self, IsTerminal, Read};

use chat::plain;

use super::{app::App, file};
use crate::{ClientError, Outgoing, args::SendArgs};

/// Maximum bytes read from stdin for one message; the cluster's limit is lower.
const STDIN_BYTES_MAX: usize = 64 << 10;

pub(super) async fn send(app: &App, args: SendArgs) -> Result<(), ClientError> {
    let client = app.client()?;
    let text = match args.text {
        Some(text) => text,
        None if !args.files.is_empty() => String::new(),
        None => from_stdin(app)?,
    };
    let outgoing = Outgoing {
        to: args.to,
        text,
        reply_to: args.reply_to,
        after_request: None,
        request_id: args.request_id,
    };
    let sent = if args.files.is_empty() {
        client.send(&outgoing).await?
    } else {
        // A retry with this id reuses the same uploads.
        let id = match args.request_id {
            Some(id) => id,
            None => client.stream_id().await,
        };
        let files = file::upload(app, &args.files, id).await?;
        client.send_files(&Outgoing { request_id: Some(id), ..outgoing }, &files).await?
    };
    let text = format!("id {} seq {} time {}", sent.id, sent.seq, app.output.time(&sent.time));
    app.output.done(&sent, &text)
}

fn from_stdin(app: &App) -> Result<String, ClientError> {
    if io::stdin().is_terminal() {
        if app.no_input {
            return Err(ClientError::usage("no message: pass it as an argument or on stdin"));
        }
        app.output.note("type the message, then press Ctrl-D on an empty line to send it");
    }
    let mut bytes = Vec::new();
    let most = u64::try_from(STDIN_BYTES_MAX).unwrap_or(u64::MAX);
    io::stdin()
        .take(most + 1)
        .read_to_end(&mut bytes)
        .map_err(|source| ClientError::Io { action: "reading stdin".to_owned(), source })?;
    if bytes.len() > STDIN_BYTES_MAX {
        return Err(ClientError::usage_hint(
            format!("the message on stdin is longer than {STDIN_BYTES_MAX} bytes"),
            "use --lines to send each line as a separate message",
        ));
    }
    let mut text = plain::utf8(bytes)
        .map_err(|wrong| ClientError::usage(format!("the message on stdin: {wrong}")))?;
    let kept = text.trim_end_matches(['\n', '\r', '\u{b}', '\u{c}']).len();
    text.truncate(kept);
    Ok(text)
}
