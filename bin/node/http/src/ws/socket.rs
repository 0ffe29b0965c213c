//! A WebSocket with a deadline on every write. Its close frame carries the reason and the cursor to resume from.

use std::{future::Future, mem, pin::pin, time::Duration};

use axum::http::StatusCode;
use futures_util::{FutureExt as _, SinkExt as _, StreamExt as _};
use tokio::{io::AsyncWriteExt as _, time::timeout};
use tokio_tungstenite::tungstenite::{
    self, Message, Utf8Bytes,
    protocol::{
        CloseFrame,
        frame::{
            Frame,
            coding::{CloseCode, Data, OpCode},
        },
    },
};

use super::{frame::ServerFrame, handshake::WebSocket, poll_on_wake::PollOnWake};
use crate::error::ApiError;

/// The close code for a missing or ended session, like HTTP 401.
const UNAUTHORIZED: CloseCode = CloseCode::Library(4401);
/// The largest frame that [`Socket::feed_large`] puts into the write buffer.
const BUFFERED_BYTES_MAX: usize = 1024;

/// The reason a WebSocket closes.
#[derive(Debug)]
pub(super) enum CloseReason {
    /// The client disconnected.
    Disconnected,
    /// The client sent an invalid or oversized frame.
    Unreadable {
        /// The frame size limit.
        bytes_max: u64,
    },
    /// The client cannot keep up with the events.
    Slow,
    /// The node is shutting down.
    Shutdown,
    /// An error ends the connection.
    Failed(Box<ApiError>),
}

impl From<ApiError> for CloseReason {
    fn from(api_error: ApiError) -> Self {
        Self::Failed(Box::new(api_error))
    }
}

/// The server side of a WebSocket.
#[derive(Debug)]
pub(super) struct Socket {
    frames: PollOnWake<WebSocket>,
    write_timeout: Duration,
    /// Whether buffered frames need a flush.
    needs_flush: bool,
}

impl Socket {
    pub(super) fn new(frames: WebSocket, write_timeout: Duration) -> Self {
        Self { frames: PollOnWake::new(frames), write_timeout, needs_flush: false }
    }

    /// Receives the next frame, or `None` once the client has disconnected. Cancel safe.
    pub(super) async fn receive(&mut self) -> Option<Result<Message, tungstenite::Error>> {
        self.frames.next().await
    }

    /// Buffers a frame, to be written no later than the next [`flush`](Self::flush).
    pub(super) async fn feed(&mut self, frame: &ServerFrame) -> Result<(), CloseReason> {
        self.feed_text(frame.json()?.into()).await
    }

    /// Buffers a serialized frame, to be written no later than the next [`flush`](Self::flush).
    pub(super) async fn feed_text(&mut self, text: Utf8Bytes) -> Result<(), CloseReason> {
        self.feed_message(Message::Text(text)).await
    }

    /// Like [`feed_text`](Self::feed_text), but writes a large frame directly to the connection. The write buffer
    /// never shrinks, so every socket would otherwise keep the memory of its largest frame.
    pub(super) async fn feed_large(&mut self, text: String) -> Result<(), CloseReason> {
        if text.len() <= BUFFERED_BYTES_MAX {
            return self.feed_text(text.into()).await;
        }
        let frames = self.frames.get_mut();
        let write = async {
            let frame = Frame::message(text, OpCode::Data(Data::Text), true);
            let mut bytes = Vec::with_capacity(frame.len());
            frame.format(&mut bytes)?;
            frames.flush().await?;
            frames.get_mut().write_all(&bytes).await?;
            Ok(frames.get_mut().flush().await?)
        };
        // A close frame cannot follow a part of another frame.
        with_timeout(self.write_timeout, write).await.map_err(|_reason| CloseReason::Disconnected)
    }

    /// Writes all buffered frames.
    pub(super) async fn flush(&mut self) -> Result<(), CloseReason> {
        if !mem::take(&mut self.needs_flush) {
            return Ok(());
        }
        with_timeout(self.write_timeout, self.frames.get_mut().flush()).await
    }

    /// Buffers a ping.
    pub(super) async fn ping(&mut self) -> Result<(), CloseReason> {
        self.feed_message(Message::Ping(Vec::new().into())).await
    }

    async fn feed_message(&mut self, message: Message) -> Result<(), CloseReason> {
        self.needs_flush = true;
        with_timeout(self.write_timeout, self.frames.get_mut().feed(message)).await
    }

    /// Closes the socket, sending the reason and the cursor to resume from.
    pub(super) async fn close(mut self, close_reason: &CloseReason, cursor: Option<u64>) {
        let Some((code, api_error)) = close_error(close_reason) else {
            return;
        };
        let frame = ServerFrame::Error { error: api_error.object(), retry: api_error.may_retry };
        let cursor = cursor.map_or_else(|| "null".to_owned(), |cursor| format!("\"{cursor}\""));
        let reason = format!("{{\"code\":\"{}\",\"cursor\":{cursor}}}", api_error.code);
        let close = Message::Close(Some(CloseFrame { code, reason: reason.into() }));
        let send_close = async {
            self.feed(&frame).await?;
            self.feed_message(close).await?;
            self.flush().await
        };
        // A client that does not read the close frame just sees the connection drop.
        if send_close.await.is_err() {
            tracing::debug!("could not send the WebSocket close frame");
        }
    }
}

fn close_error(close_reason: &CloseReason) -> Option<(CloseCode, ApiError)> {
    match close_reason {
        CloseReason::Disconnected => None,
        CloseReason::Unreadable { bytes_max } => {
            let message = format!("frames must be JSON text of at most {bytes_max} bytes");
            Some((CloseCode::Policy, ApiError::malformed(message)))
        }
        CloseReason::Slow => {
            let message = "this client is reading events too slowly";
            let mut api_error = ApiError::unavailable("too_slow", message);
            "reconnect from the cursor, or read the history".clone_into(&mut api_error.hint);
            Some((CloseCode::Again, api_error))
        }
        CloseReason::Shutdown => {
            let api_error = ApiError::unavailable("draining", "this node is shutting down");
            Some((CloseCode::Away, api_error))
        }
        CloseReason::Failed(api_error) if api_error.may_retry => {
            Some((CloseCode::Again, ApiError::clone(api_error)))
        }
        CloseReason::Failed(api_error) if api_error.status == StatusCode::UNAUTHORIZED => {
            Some((UNAUTHORIZED, ApiError::clone(api_error)))
        }
        CloseReason::Failed(api_error) => Some((CloseCode::Policy, ApiError::clone(api_error))),
    }
}

async fn with_timeout(
    limit: Duration,
    write: impl Future<Output = Result<(), tungstenite::Error>>,
) -> Result<(), CloseReason> {
    let mut write = pin!(write);
    // A write that completes immediately needs no timer.
    let written = match write.as_mut().now_or_never() {
        Some(written) => Ok(written),
        None => Box::pin(timeout(limit, write)).await,
    };
    match written {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_closed)) => Err(CloseReason::Disconnected),
        Err(_elapsed) => Err(CloseReason::Slow),
    }
}
