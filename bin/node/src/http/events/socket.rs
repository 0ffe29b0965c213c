//! A WebSocket with a deadline on every write. Its close frame carries the reason and the cursor to resume from.

use std::{future::Future, mem, pin::pin, time::Duration};

use axum::http::StatusCode;
use futures_util::{FutureExt as _, SinkExt as _, StreamExt as _};
use tokio::time::timeout;
use tokio_tungstenite::tungstenite::{
    self, Message, Utf8Bytes,
    protocol::{CloseFrame, frame::coding::CloseCode},
};

use super::{frame::ServerFrame, handshake::WebSocket, woken::Woken};
use crate::http::error::Refusal;

/// The close code for a missing or ended session, like HTTP 401.
const UNAUTHORIZED: CloseCode = CloseCode::Library(4401);

/// The reason a WebSocket closes.
#[derive(Debug)]
pub(super) enum End {
    /// The client disconnected.
    Gone,
    /// The client sent an invalid or oversized frame.
    Unreadable {
        /// The frame size limit.
        bytes_max: u64,
    },
    /// The client cannot keep up with the events.
    Slow,
    /// The node is shutting down.
    Leaving,
    /// An error ends the connection.
    Refused(Box<Refusal>),
}

impl From<Refusal> for End {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(Box::new(refusal))
    }
}

/// The server side of a WebSocket.
#[derive(Debug)]
pub(super) struct Socket {
    frames: Woken<WebSocket>,
    write_timeout: Duration,
    /// Whether buffered frames need a flush.
    is_fed: bool,
}

impl Socket {
    pub(super) fn new(frames: WebSocket, write_timeout: Duration) -> Self {
        Self { frames: Woken::new(frames), write_timeout, is_fed: false }
    }

    /// Receives the next frame, or `None` once the client has disconnected. Cancel safe.
    pub(super) async fn hear(&mut self) -> Option<Result<Message, tungstenite::Error>> {
        self.frames.next().await
    }

    /// Buffers a frame, to be written no later than the next [`flush`](Self::flush).
    pub(super) async fn feed(&mut self, frame: &ServerFrame) -> Result<(), End> {
        self.feed_text(frame.json()?.into()).await
    }

    /// Buffers a serialized frame, to be written no later than the next [`flush`](Self::flush).
    pub(super) async fn feed_text(&mut self, text: Utf8Bytes) -> Result<(), End> {
        self.put(Message::Text(text)).await
    }

    /// Writes all buffered frames.
    pub(super) async fn flush(&mut self) -> Result<(), End> {
        if !mem::take(&mut self.is_fed) {
            return Ok(());
        }
        in_time(self.write_timeout, self.frames.get_mut().flush()).await
    }

    /// Buffers a ping.
    pub(super) async fn ping(&mut self) -> Result<(), End> {
        self.put(Message::Ping(Vec::new().into())).await
    }

    /// Buffers the heartbeat frame, if any. Browsers cannot observe pings.
    pub(super) async fn show(&mut self, sign: Option<Utf8Bytes>) -> Result<(), End> {
        match sign {
            Some(sign) => self.feed_text(sign).await,
            None => Ok(()),
        }
    }

    async fn put(&mut self, message: Message) -> Result<(), End> {
        self.is_fed = true;
        in_time(self.write_timeout, self.frames.get_mut().feed(message)).await
    }

    /// Closes the socket, sending the reason and the cursor to resume from.
    pub(super) async fn close(mut self, end: &End, cursor: Option<u64>) {
        let Some((code, refusal)) = last_word(end) else {
            return;
        };
        let frame = ServerFrame::Error { error: refusal.object(), retry: refusal.may_retry };
        let cursor = cursor.map_or_else(|| "null".to_owned(), |cursor| format!("\"{cursor}\""));
        let reason = format!("{{\"code\":\"{}\",\"cursor\":{cursor}}}", refusal.code);
        let close = Message::Close(Some(CloseFrame { code, reason: reason.into() }));
        let goodbye = async {
            self.feed(&frame).await?;
            self.put(close).await?;
            self.flush().await
        };
        // A client that does not read the close frame just sees the connection drop.
        if goodbye.await.is_err() {
            tracing::debug!("could not send the WebSocket close frame");
        }
    }
}

fn last_word(end: &End) -> Option<(CloseCode, Refusal)> {
    match end {
        End::Gone => None,
        End::Unreadable { bytes_max } => {
            let message = format!("frames must be JSON text of at most {bytes_max} bytes");
            Some((CloseCode::Policy, Refusal::malformed(message)))
        }
        End::Slow => {
            let message = "this client is reading events too slowly";
            let mut refusal = Refusal::unavailable("too_slow", message);
            "reconnect from the cursor, or read the history".clone_into(&mut refusal.hint);
            Some((CloseCode::Again, refusal))
        }
        End::Leaving => {
            let refusal = Refusal::unavailable("draining", "this node is shutting down");
            Some((CloseCode::Away, refusal))
        }
        End::Refused(refusal) if refusal.may_retry => {
            Some((CloseCode::Again, Refusal::clone(refusal)))
        }
        End::Refused(refusal) if refusal.status == StatusCode::UNAUTHORIZED => {
            Some((UNAUTHORIZED, Refusal::clone(refusal)))
        }
        End::Refused(refusal) => Some((CloseCode::Policy, Refusal::clone(refusal))),
    }
}

async fn in_time(
    limit: Duration,
    write: impl Future<Output = Result<(), tungstenite::Error>>,
) -> Result<(), End> {
    let mut write = pin!(write);
    // A write that completes immediately needs no timer.
    let written = match write.as_mut().now_or_never() {
        Some(written) => Ok(written),
        None => Box::pin(timeout(limit, write)).await,
    };
    match written {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_closed)) => Err(End::Gone),
        Err(_elapsed) => Err(End::Slow),
    }
}
