//! Event subscription: replays from a cursor, then streams live, across failovers.
//!
//! A new connection resumes at the cursor of the last event delivered, so nothing is repeated or skipped. `resync`
//! means that events other than messages may have been missed. It does not move the cursor, because messages are
//! still replayed by cursor. An idle connection is pinged, and dropped if there is no response.

use serde::Deserialize;
use serde_json::{Map, Value};
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use crate::{
    Client, ClientError, FailureBody, Message,
    client::{
        backoff,
        failures::Failures,
        socket::{Socket, SocketError},
    },
    decimal,
    lenient::or_default,
};

/// The type of a WebSocket frame.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, PartialEq)]
#[serde(rename_all = "lowercase")]
pub enum EventKind {
    /// The subscription is established, starting at the cursor.
    #[default]
    Ready,
    /// A new message.
    Message,
    /// A message was edited.
    Edited,
    /// A message was deleted.
    Deleted,
    /// A reaction was added or removed.
    Reaction,
    /// A read marker moved.
    Read,
    /// A membership changed.
    Member,
    /// A channel changed.
    Channel,
    /// An account was deleted.
    Account,
    /// The cluster changed.
    Cluster,
    /// Events other than messages may have been missed.
    Resync,
    /// A send was acknowledged.
    Sent,
    /// A send failed.
    Failed,
    /// The node is closing the connection with an error.
    Error,
    /// A frame type that this version does not know.
    #[serde(other)]
    Other,
}

/// One frame from a node.
#[derive(Clone, Debug, Default, Deserialize, PartialEq)]
#[non_exhaustive]
pub struct Event {
    /// The frame type.
    #[serde(rename = "type")]
    pub kind: EventKind,
    /// The cursor from which a subscription resumes after this event.
    #[serde(default, deserialize_with = "decimal::option::deserialize")]
    pub cursor: Option<u64>,
    /// The affected message.
    #[serde(default)]
    pub message: Option<Message>,
    /// For `account`: the username.
    #[serde(default)]
    pub user: Option<String>,
    /// For `account`: whether its messages were erased.
    #[serde(default)]
    pub erased: bool,
    /// For `sent` and `failed`: the send's request id.
    #[serde(default)]
    pub request_id: Option<Uuid>,
    /// For `failed` and `error`: the reason.
    #[serde(default)]
    pub error: Option<FailureBody>,
    /// For `failed`: whether to retry with the same id.
    #[serde(default)]
    pub retry: bool,
    /// The affected conversation, for a frame without a message.
    #[serde(default, deserialize_with = "or_default")]
    pub conversation: String,
    /// The `seq` of the affected message or thread.
    #[serde(default, deserialize_with = "or_default")]
    pub seq: u64,
    /// For `reaction`: the message's id.
    #[serde(default, deserialize_with = "or_default")]
    pub id: String,
    /// For `reaction`: the emoji.
    #[serde(default, deserialize_with = "or_default")]
    pub emoji: String,
    /// For `reaction`: whether it was added.
    #[serde(default, deserialize_with = "or_default")]
    pub given: bool,
    /// For `member`: `joined` or another change.
    #[serde(default, deserialize_with = "or_default")]
    pub change: String,
    /// For `channel`: the channel.
    #[serde(default, deserialize_with = "or_default")]
    pub channel: Option<crate::Channel>,
    /// A person who has changed.
    #[serde(default, deserialize_with = "or_default")]
    pub person: Option<crate::User>,
    /// For `cluster`: the responding node.
    #[serde(default, deserialize_with = "or_default")]
    pub node: Option<u64>,
    /// For `cluster`: the leader.
    #[serde(default, deserialize_with = "or_default")]
    pub leader: Option<u64>,
    /// The key of a preference that has changed.
    #[serde(default, deserialize_with = "or_default")]
    pub key: String,
    /// Its value.
    #[serde(default, deserialize_with = "or_default")]
    pub value: String,
    /// Whether you follow a thread that has changed.
    #[serde(default, deserialize_with = "or_default")]
    pub following: Option<bool>,
    /// The `seq` up to which you have read.
    #[serde(default, deserialize_with = "or_default")]
    pub read_upto: u64,
    /// Additional fields.
    #[serde(flatten)]
    pub more: Map<String, Value>,
}

/// A running subscription.
#[derive(Debug)]
pub struct Follow {
    client: Client,
    cursor: Option<u64>,
    socket: Option<Socket>,
    /// Whether it has ever connected. From then on it reconnects indefinitely.
    has_connected: bool,
    pinged: bool,
    wants_status: bool,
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
            wants_status: false,
        }
    }
}

impl Follow {
    /// Also requests an [`EventKind::Cluster`] event whenever the cluster status changes, from the next connection on.
    #[must_use]
    pub fn with_cluster_status(self) -> Self {
        Self { wants_status: true, ..self }
    }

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
            if let Some(event) = self.next_or_disconnect().await? {
                return Ok(event);
            }
        }
    }

    /// Like [`next`](Self::next), but returns `None` when the connection is lost. The next call reconnects.
    ///
    /// # Errors
    /// As [`next`](Self::next).
    pub async fn next_or_disconnect(&mut self) -> Result<Option<Event>, ClientError> {
        if self.socket.is_none() {
            return self.connect().await.map(Some);
        }
        while let Some(socket) = &mut self.socket {
            match timeout(socket.idle_timeout(), socket.next_or_keepalive()).await {
                Ok(Ok(Some(event))) => {
                    self.pinged = false;
                    if self.advance_cursor(&event) {
                        return Ok(Some(event));
                    }
                }
                Ok(Ok(None)) => self.pinged = false,
                Ok(Err(SocketError::Refused(error))) => return Err(error),
                Ok(Err(SocketError::Down(_))) => self.drop_connection(),
                Err(_elapsed) if self.pinged => self.drop_connection(),
                Err(_elapsed) => {
                    self.pinged = true;
                    if socket.ping().await.is_err() {
                        self.drop_connection();
                    }
                }
            }
        }
        Ok(None)
    }

    /// Advances the cursor. Returns false for an event that was already delivered.
    fn advance_cursor(&mut self, event: &Event) -> bool {
        let Some(new) = event.cursor.filter(|_| event.kind != EventKind::Resync) else {
            return true;
        };
        // A `channel_deleted` frame has the cursor of the `member` frame before it, and one invite can cause several
        // `member` frames.
        let may_share_cursor = matches!(event.kind, EventKind::Other | EventKind::Member);
        let is_new =
            self.cursor.is_none_or(|known| known < new || (known == new && may_share_cursor));
        self.cursor = self.cursor.max(Some(new));
        is_new
    }

    fn drop_connection(&mut self) {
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
                match Socket::open_with_status(&self.client, at, self.cursor, self.wants_status)
                    .await
                {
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
