//! Output of `send --lines`: each acknowledged message, a summary, and how to resume after an interruption.

use std::{ffi::OsString, time::Duration};

use indicatif::ProgressBar;
use tokio::sync::mpsc;
use uuid::Uuid;

use crate::{
    ClientError, Message, Stop, StreamEnd, Target,
    app::App,
    output::{Output, shell_quoted},
};

/// The result of writing the output.
#[derive(Debug, Default)]
pub(super) struct Written {
    /// The ids of the first and last message.
    ids: Option<(u64, u64)>,
    pub(super) failure: Option<ClientError>,
}

/// Prints messages until the channel closes. Keeps draining it after a write error.
pub(super) fn write(
    output: &Output,
    progress: &ProgressBar,
    mut acknowledged: mpsc::Receiver<Message>,
) -> Written {
    let mut written = Written::default();
    while let Some(message) = acknowledged.blocking_recv() {
        written.ids = Some((written.ids.map_or(message.id, |(first, _)| first), message.id));
        progress.inc(1);
        if output.is_json() && written.failure.is_none() {
            written.failure = output.item(&message, "").err();
        }
    }
    written
}

pub(super) fn summary(to: &Target, end: &StreamEnd, written: &Written, took: Duration) -> String {
    let ids = written.ids.map_or(String::new(), |(first, last)| format!(", ids {first} to {last}"));
    let reconnects = match end.summary.reconnects {
        0 => String::new(),
        1 => ", 1 reconnect".to_owned(),
        more => format!(", {more} reconnects"),
    };
    let skipped = match end.skipped {
        0 => String::new(),
        lines => format!("; {lines} more were sent by an earlier run"),
    };
    let messages = match end.summary.acknowledged {
        1 => "1 message".to_owned(),
        count => format!("{count} messages"),
    };
    format!("{messages} sent to {to} in {:.1} s{ids}{reconnects}{skipped}", took.as_secs_f64())
}

/// Returns the command's result. A failure of the stream takes precedence over `other`, an input or output error.
pub(super) fn conclude(
    app: &App,
    end: StreamEnd,
    other: Option<ClientError>,
) -> Result<(), ClientError> {
    let id = end.resume_id;
    let Some(Stop { position, error }) = end.summary.stopped else {
        return match other {
            // Some lines were sent before the invalid one.
            Some(error @ ClientError::Usage { .. }) if end.summary.acknowledged > 0 => {
                let message = error.to_string();
                Err(interrupted(message, Some("fix that line".to_owned()), id, error))
            }
            other => other.map_or(Ok(()), Err),
        };
    };
    let error = app.explain(error);
    let line = end.line.unwrap_or(position);
    if error.code() == "request_id_conflict" {
        return Err(ClientError::Refused {
            status: 409,
            code: error.code().to_owned(),
            message: format!(
                "line {line} of stdin differs from what was sent with this id: {error}; nothing new was sent"
            ),
            hint: Some(
                "use the same input and conversation as the first time, or omit --request-id to send \
                 something else"
                    .to_owned(),
            ),
        });
    }
    if error.code().starts_with("request_id_") {
        return Err(error);
    }
    let before = match position - 1 {
        0 => String::new(),
        1 => " (the message before it was sent)".to_owned(),
        before => format!(" (the {before} messages before it were sent)"),
    };
    let message = format!("line {line} of stdin: {error}{before}");
    let hint = if matches!(error, ClientError::Unknown { .. }) { None } else { error.hint() };
    Err(interrupted(message, hint, id, error))
}

fn interrupted(
    message: String,
    first: Option<String>,
    request_id: Uuid,
    cause: ClientError,
) -> ClientError {
    let first = first.map_or(String::new(), |hint| format!("{hint}; then "));
    let command = resume_command(std::env::args_os(), request_id);
    let hint = format!(
        "{first}resume by running this with the same input; no line is sent twice or skipped:\n{command}"
    );
    ClientError::Interrupted { message, hint, request_id, cause: Box::new(cause) }
}

/// The original command line, with this request id added.
fn resume_command(words: impl IntoIterator<Item = OsString>, id: Uuid) -> String {
    let mut typed = Vec::new();
    let mut words = words.into_iter().map(|word| word.to_string_lossy().into_owned());
    while let Some(word) = words.next() {
        if word == "--request-id" {
            words.next();
        } else if !word.starts_with("--request-id=") {
            typed.push(shell_quoted(&word));
        }
    }
    // `chat` has no `--lines`.
    let find = |wanted| typed.iter().position(|word| word == wanted);
    let at = find("--lines").map(|at| at + 1).or_else(|| find("--")).unwrap_or(typed.len());
    typed.insert(at, format!("--request-id {id}"));
    typed.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_resume_command_is_shell_quoted() {
        let id = Uuid::from_u128(7);
        let again = |words: &[&str]| resume_command(words.iter().map(OsString::from), id);
        let wanted = format!("./chatctl -o json send '#y' --lines --request-id {id} --ca \"it's\"");
        assert_eq!(
            again(&["./chatctl", "-o", "json", "send", "#y", "--lines", "--ca", "it's"]),
            wanted
        );
        let given = ["./chatctl", "-o", "json", "send", "--request-id", "x", "#y", "--lines"];
        assert_eq!(again(&[&given[..], &["--ca", "it's"]].concat()), wanted);
        let given = ["chatctl", "send", "@bob", "--lines", "--request-id=x"];
        assert_eq!(again(&given), format!("chatctl send @bob --lines --request-id {id}"));
        let given = ["chatctl", "chat", "@bob"];
        assert_eq!(again(&given), format!("chatctl chat @bob --request-id {id}"));
    }
}
