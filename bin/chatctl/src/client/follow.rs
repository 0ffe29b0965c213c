//! Event subscription: replays from a cursor, then streams live, across failovers.
//!
//! A new connection resumes at the cursor of the last event delivered, so nothing is repeated or skipped. `resync`
//! means that events other than messages may have been missed. It does not move the cursor, because messages are
//! still replayed by cursor. An idle connection is pinged, and dropped if there is no response.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::{
    Client, backoff,
    call::Failures,
    socket::{Socket, SocketError},
};
use crate::{
    ClientError,
    types::{Event, EventKind},
};

/// Idle time before a ping, and the timeout of that ping.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);

/// A running subscription.
#[derive(Debug)]
pub struct Follow {
    client: Client,
    cursor: Option<u64>,
    socket: Option<Socket>,
    /// Whether it has ever connected. From then on it reconnects indefinitely.
    has_connected: bool,
    pinged: bool,
}

impl Client {
    /// Subscribes to events after the cursor `after` (0 is the beginning), or to live events only.
    #[must_use]
    pub fn follow(&self, after: Option<u64>) -> Follow {
        Follow {
            client: self.clone(),
            cursor: after,
            socket: None,
            has_connected: false,
            pinged: false,
        }
    }
}

impl Follow {
    /// The cursor from which a later subscription can resume.
    #[must_use]
    pub fn cursor(&self) -> Option<u64> {
        self.cursor
    }

    /// The endpoint currently connected.
    #[must_use]
    pub fn endpoint(&self) -> Option<String> {
        let socket = self.socket.as_ref()?;
        Some(self.client.inner.endpoints.get(socket.at).to_string())
    }

    /// Returns the next event. `Ready` marks each successful connection.
    ///
    /// # Errors
    /// Fails if a node rejects the client, or if the first connection is not established within the client's
    /// timeout. Later reconnects never time out.
    pub async fn next(&mut self) -> Result<Event, ClientError> {
        loop {
            let Some(socket) = &mut self.socket else {
                return self.connect().await;
            };
            match timeout(IDLE_TIMEOUT, socket.next_or_keepalive()).await {
                Ok(Ok(Some(event))) => {
                    self.pinged = false;
                    if self.advance_cursor(&event) {
                        return Ok(event);
                    }
                }
                Ok(Ok(None)) => self.pinged = false,
                Ok(Err(SocketError::Refused(error))) => return Err(error),
                Ok(Err(SocketError::Down(_))) => self.lost(),
                Err(_elapsed) if self.pinged => self.lost(),
                Err(_elapsed) => {
                    self.pinged = true;
                    if socket.ping().await.is_err() {
                        self.lost();
                    }
                }
            }
        }
    }

    /// Advances the cursor. Returns false for an event that was already delivered.
    fn advance_cursor(&mut self, event: &Event) -> bool {
        let Some(new) = event.cursor.filter(|_| event.kind != EventKind::Resync) else {
            return true;
        };
        // A `channel_deleted` frame has the cursor of the `member` frame before it.
        let may_share_cursor = event.kind == EventKind::Other;
        let advance_cursor =
            self.cursor.is_none_or(|known| known < new || (known == new && may_share_cursor));
        self.cursor = self.cursor.max(Some(new));
        advance_cursor
    }

    fn lost(&mut self) {
        if let Some(socket) = self.socket.take() {
            self.client.inner.endpoints.skip(socket.at);
        }
        self.pinged = false;
    }

    async fn connect(&mut self) -> Result<Event, ClientError> {
        let started = Instant::now();
        let mut reasons = Failures::default();
        for round in 0_u32.. {
            for at in self.client.inner.endpoints.order() {
                match Socket::open(&self.client, at, self.cursor).await {
                    Ok(socket) => {
                        self.client.inner.endpoints.prefer(at);
                        let ready = socket.ready.clone();
                        self.socket = Some(socket);
                        self.has_connected = true;
                        // A live subscription starts at the cursor of its first connection.
                        self.cursor = self.cursor.or(ready.cursor);
                        return Ok(ready);
                    }
                    Err(SocketError::Refused(error)) => return Err(error),
                    Err(SocketError::Down(reason)) => {
                        let endpoint = self.client.inner.endpoints.get(at).to_string();
                        reasons.add(endpoint, reason, false);
                    }
                }
                if !self.has_connected && started.elapsed() >= self.client.inner.timeout {
                    return Err(reasons.give_up(None));
                }
            }
            if !self.has_connected && reasons.are_permanent() {
                break;
            }
            sleep(backoff(round)).await;
        }
        Err(reasons.give_up(None))
    }
}
