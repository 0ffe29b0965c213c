//! `send --lines`: sends each line of stdin as a message, pipelined, in order and exactly once.

mod report;

use std::{
    io::{self, BufRead, Read},
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::Instant,
};

use chat::normalize;
use indicatif::{ProgressBar, ProgressStyle};
use tokio::sync::{mpsc, oneshot};
use uuid::Uuid;

use crate::{
    ClientError, StreamLine, StreamStart, app::App, command::group_dm::Recipients,
    output::format_size,
};

/// Lines that are read ahead of the network.
const LINES_AHEAD_MAX: usize = 256;
/// Acknowledged messages buffered for output before backpressure applies.
const OUTPUT_QUEUE_MAX: usize = 256;
const LINE_BYTES_MAX: usize = chat::limits::TEXT_BYTES_MAX;

/// Sends the lines of stdin. `resumed` is the id of an interrupted stream.
pub(in crate::command) async fn send_lines(
    app: &App,
    to: &Recipients,
    resumed: Option<Uuid>,
) -> Result<(), ClientError> {
    let (client, to) = (app.client()?, &to.target(app).await?);
    let (sender, lines) = mpsc::channel(LINES_AHEAD_MAX);
    let (signal_empty, input_is_empty) = oneshot::channel();
    let failure = Arc::new(Mutex::new(None));
    let slot = Arc::clone(&failure);
    thread::spawn(move || {
        let mut signal_empty = Some(signal_empty);
        let result = read_lines(io::stdin().lock(), |number, text| {
            signal_empty = None;
            sender.blocking_send(StreamLine { number, text }).is_ok()
        });
        *slot.lock().unwrap_or_else(PoisonError::into_inner) = result.err();
        // Close the channels only after recording the failure.
        drop(sender);
        signal_empty.map(|signal_empty| signal_empty.send(()))
    });
    let input_error = || failure.lock().unwrap_or_else(PoisonError::into_inner).take();

    let started = Instant::now();
    let id = tokio::select! {
        biased;
        Ok(()) = input_is_empty => {
            app.output.note(&format!("0 messages sent to {to}: the input is empty"));
            return input_error().map_or(Ok(()), Err);
        }
        id = async { match resumed { Some(id) => id, None => client.synced_request_id().await } } => id,
    };
    if resumed.is_none() {
        app.output.note(&format!(
            "sending with the id {id}; if interrupted, pass it as --request-id to resume"
        ));
    }
    let progress = progress(app);
    let (ack_sender, acknowledged) = mpsc::channel(OUTPUT_QUEUE_MAX);
    // A slow reader of the output blocks this thread instead of the connection.
    let writer = {
        let (output, progress) = (app.output.clone(), progress.clone());
        thread::spawn(move || report::write(&output, &progress, acknowledged))
    };
    let start = resumed.map_or(StreamStart::New(id), StreamStart::Resume);
    let end = client.stream_lines(to, start, lines, ack_sender).await;
    let written = writer.join().unwrap_or_default();
    progress.finish_and_clear();
    app.output.note(&report::summary(to, &end, &written, started.elapsed()));
    report::conclude(app, end, input_error().or(written.failure))
}

fn progress(app: &App) -> ProgressBar {
    if !app.output.shows_progress() {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{spinner} {human_pos} sent, {per_sec}, {elapsed}")
        .unwrap_or_else(|_template| ProgressStyle::default_spinner());
    ProgressBar::new_spinner().with_style(style)
}

/// Calls `take` with each non-empty line, until the input ends or it returns false.
fn read_lines(
    mut input: impl BufRead,
    mut take: impl FnMut(u64, String) -> bool,
) -> Result<(), ClientError> {
    let limit = u64::try_from(LINE_BYTES_MAX).unwrap_or(u64::MAX);
    for number in 1_u64.. {
        let mut line = Vec::new();
        // Read two extra bytes: the newline, and one to detect an overlong line.
        (&mut input)
            .take(limit + 2)
            .read_until(b'\n', &mut line)
            .map_err(|source| ClientError::Io { action: "reading stdin".to_owned(), source })?;
        if line.is_empty() {
            break;
        }
        let trimmed = trim_newline(&line);
        if trimmed.len() > LINE_BYTES_MAX {
            let message = format!("line {number} of stdin is longer than {}", format_size(limit));
            return Err(ClientError::usage_hint(message, "the earlier lines were sent"));
        }
        let text = std::str::from_utf8(trimmed).map_err(|error| {
            let message = format!("line {number} of stdin is not valid UTF-8: {error}");
            ClientError::usage_hint(message, "the earlier lines were sent")
        })?;
        let text = normalize::line(text);
        if text.is_empty() {
            continue;
        }
        chat::limits::text(&text).map_err(|rejection| {
            let wrong = normalize::control(&text).unwrap_or_else(|| rejection.message());
            let message = format!("line {number} of stdin: {wrong}");
            ClientError::usage_hint(message, "the earlier lines were sent")
        })?;
        if !take(number, text.into_owned()) {
            break;
        }
    }
    Ok(())
}

fn trim_newline(line: &[u8]) -> &[u8] {
    let line = line.strip_suffix(b"\n").unwrap_or(line);
    line.strip_suffix(b"\r").unwrap_or(line)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(input: &[u8]) -> (Vec<String>, Result<(), ClientError>) {
        let mut taken = Vec::new();
        let result = read_lines(input, |_number, line| {
            taken.push(line);
            true
        });
        (taken, result)
    }

    #[test]
    fn empty_lines_are_skipped_and_the_last_needs_no_newline() {
        let (taken, result) = lines(b"one\n\ntwo\r\n  \nlast");
        assert_eq!(taken, ["one", "two", "  ", "last"]);
        result.unwrap();
    }

    #[test]
    fn byte_order_marks_and_line_endings_are_normalized() {
        let (taken, result) = lines(b"\xef\xbb\xbfone\r\n\x0ctwo\x0bhalves\r\n\x0c\r\nlast\r");
        assert_eq!(taken, ["one", "two\nhalves", "last"]);
        result.unwrap();
        let wrong = lines(b"ok\na\x1b[2J\n").1.unwrap_err().to_string();
        assert!(
            wrong.contains("line 2 of stdin: character 2") && wrong.contains("U+001B"),
            "{wrong}"
        );
    }

    #[test]
    fn line_length_is_limited() {
        let longest = vec![b'x'; LINE_BYTES_MAX];
        let (taken, result) = lines(&[longest.as_slice(), b"\nnext"].concat());
        assert_eq!((taken.len(), taken[0].len()), (2, LINE_BYTES_MAX));
        result.unwrap();
        let (taken, result) = lines(&[b"ok\n", longest.as_slice(), b"x\nnext"].concat());
        assert_eq!(taken, ["ok"]);
        assert!(result.unwrap_err().to_string().contains("line 2"));
    }

    #[test]
    fn invalid_text_stops_the_input() {
        let (taken, result) = lines(b"ok\n\xff\n");
        assert_eq!(taken, ["ok"]);
        assert_eq!(result.unwrap_err().exit_code(), 2);
        let (taken, result) = lines(b"ok\n\x1b[2J\n");
        assert_eq!(taken, ["ok"]);
        assert_eq!(result.unwrap_err().exit_code(), 2);
    }
}
