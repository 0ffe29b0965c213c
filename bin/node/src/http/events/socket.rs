//! A WebSocket whose every write has a deadline, and whose last frame says why it ends and where to go on.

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

/// The close code for a session that has ended or was never shown, like 401 in HTTP.
const UNAUTHORIZED: CloseCode = CloseCode::Library(4401);

/// Why a WebSocket ends.
#[derive(Debug)]
pub(super) enum End {
    /// The client is gone.
    Gone,
    /// What the client sent is no WebSocket frame, or larger than one may be.
    Unreadable {
        /// Bytes that a frame may have.
        bytes_max: u64,
    },
    /// The client reads more slowly than events come.
    Slow,
    /// The node is about to stop.
    Leaving,
    /// The node refuses to go on.
    Refused(Box<Refusal>),
}

impl From<Refusal> for End {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(Box::new(refusal))
    }
}

/// The node's end of a WebSocket.
#[derive(Debug)]
pub(super) struct Socket {
    frames: Woken<WebSocket>,
    write_timeout: Duration,
    /// Frames wait for a flush.
    is_fed: bool,
}

impl Socket {
    pub(super) fn new(frames: WebSocket, write_timeout: Duration) -> Self {
        Self { frames: Woken::new(frames), write_timeout, is_fed: false }
    }

    /// What the client sends next; nothing more when it is gone. Nothing is lost when this is dropped.
    pub(super) async fn hear(&mut self) -> Option<Result<Message, tungstenite::Error>> {
        self.frames.next().await
    }

    /// Writes a frame, or leaves it to the next [`flush`](Self::flush).
    pub(super) async fn feed(&mut self, frame: &ServerFrame) -> Result<(), End> {
        self.feed_text(frame.json()?.into()).await
    }

    /// Writes a frame that is text already, or leaves it to the next [`flush`](Self::flush).
    pub(super) async fn feed_text(&mut self, text: Utf8Bytes) -> Result<(), End> {
        self.put(Message::Text(text)).await
    }

    /// Writes whatever waits.
    pub(super) async fn flush(&mut self) -> Result<(), End> {
        if !mem::take(&mut self.is_fed) {
            return Ok(());
        }
        in_time(self.write_timeout, self.frames.get_mut().flush()).await
    }

    /// Asks the client for a sign of life.
    pub(super) async fn ping(&mut self) -> Result<(), End> {
        self.put(Message::Ping(Vec::new().into())).await
    }

    /// Shows a page, which sees no pings, that the node lives.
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

    /// Says why the socket ends, and the cursor to go on from.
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
        // A client that does not take the last frame will find the connection closed.
        if goodbye.await.is_err() {
            tracing::debug!("a WebSocket ended without a last word");
        }
    }
}

fn last_word(end: &End) -> Option<(CloseCode, Refusal)> {
    match end {
        End::Gone => None,
        End::Unreadable { bytes_max } => {
            let message = format!("a frame is JSON text of {bytes_max} bytes at most");
            Some((CloseCode::Policy, Refusal::malformed(message)))
        }
        End::Slow => {
            let message = "events come faster than this client reads them";
            let mut refusal = Refusal::unavailable("too_slow", message);
            "go on from the cursor, or read the history".clone_into(&mut refusal.hint);
            Some((CloseCode::Again, refusal))
        }
        End::Leaving => {
            let refusal = Refusal::unavailable("draining", "this node is about to stop");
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
    // A write that is done at once needs no clock.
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
