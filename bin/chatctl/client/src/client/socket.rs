//! A WebSocket connection to one node, with its handshake, frame size limit and timeouts.

use std::time::Duration;

use futures_util::{SinkExt, StreamExt};
use reqwest::StatusCode;
use tokio::{
    net::TcpStream,
    time::{Instant, sleep},
};
use tokio_tungstenite::{
    Connector, MaybeTlsStream, WebSocketStream, client_async_tls_with_config,
    tungstenite::{Error as WsError, Message as Frame, protocol::WebSocketConfig},
};

use super::{Client, call, connect_error};
use crate::{ClientError, Event, EventKind};

/// Maximum frame size. Easily fits an escaped 16 KiB message with its reactions.
pub(crate) const FRAME_BYTES_MAX: usize = 1 << 20;
/// The idle timeout on a fast network.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for connecting, the upgrade and the `hello` exchange on a fast network.
const OPEN_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The reason that a connection failed or closed.
#[derive(Debug)]
pub(crate) enum SocketError {
    /// The node rejected this client, as any other node would.
    Refused(ClientError),
    /// The node is unreachable; another may work.
    Down(String),
}

/// A connection that has completed the `hello` exchange.
#[derive(Debug)]
pub(crate) struct Socket {
    ws: WebSocketStream<MaybeTlsStream<TcpStream>>,
    /// The index of its endpoint.
    pub(crate) at: usize,
    /// The node's first frame.
    pub(crate) ready: Event,
    handshake_time: Duration,
}

impl Socket {
    /// Connects to one endpoint and sends `hello`; events start after the cursor `after`.
    pub(crate) async fn open(
        client: &Client,
        at: usize,
        after: Option<u64>,
    ) -> Result<Self, SocketError> {
        Self::open_with_status(client, at, after, false).await
    }

    /// Like [`Self::open`]. With `wants_status`, the node also sends the cluster status and heartbeats.
    pub(crate) async fn open_with_status(
        client: &Client,
        at: usize,
        after: Option<u64>,
        wants_status: bool,
    ) -> Result<Self, SocketError> {
        let deadline = Instant::now() + client.inner.timeout.max(OPEN_TIMEOUT);
        let handshake = Box::pin(Self::handshake(client, at, after, wants_status));
        let opened = client.unless_overdue(sleep(OPEN_TIMEOUT), deadline, handshake).await;
        opened.map_err(SocketError::Down).flatten().inspect_err(|_| {
            client.inner.switch_address(at);
        })
    }

    /// The silence after which the node may have failed. The handshake has shown how slow the network is.
    pub(crate) fn idle_timeout(&self) -> Duration {
        IDLE_TIMEOUT + self.handshake_time
    }

    async fn handshake(
        client: &Client,
        at: usize,
        after: Option<u64>,
        wants_status: bool,
    ) -> Result<Self, SocketError> {
        let (endpoint, started) = (client.inner.endpoints.get(at), Instant::now());
        let tcp = client.inner.resolver.connect(endpoint.host(), endpoint.port()).await;
        let tcp = tcp.map_err(|error| SocketError::Down(error.to_string()))?;
        let config = WebSocketConfig::default()
            .max_message_size(Some(FRAME_BYTES_MAX))
            .max_frame_size(Some(FRAME_BYTES_MAX));
        let connector = if endpoint.is_tls() {
            Connector::Rustls(std::sync::Arc::clone(&client.inner.tls))
        } else {
            Connector::Plain
        };
        let upgrade =
            client_async_tls_with_config(endpoint.events(), tcp, Some(config), Some(connector));
        let (ws, response) = upgrade.await.map_err(|error| transport_error(&error))?;
        client.read_headers(response.headers());
        let ready = Event::default();
        let mut socket = Self { ws, at, ready, handshake_time: Duration::ZERO };
        let mut hello = serde_json::json!({"type": "hello", "token": client.token()});
        if let Some(after) = after {
            hello["after"] = after.to_string().into();
        }
        if wants_status {
            hello["cluster"] = true.into();
        }
        socket.feed(hello.to_string()).await?;
        socket.flush().await?;
        loop {
            let event = socket.next().await?;
            if event.kind == EventKind::Ready {
                (socket.ready, socket.handshake_time) = (event, started.elapsed());
                return Ok(socket);
            }
        }
    }

    /// Queues one frame; [`Self::flush`] sends it.
    pub(crate) async fn feed(&mut self, text: String) -> Result<(), SocketError> {
        self.ws.feed(Frame::text(text)).await.map_err(|error| transport_error(&error))
    }

    /// Sends what is queued.
    pub(crate) async fn flush(&mut self) -> Result<(), SocketError> {
        self.ws.flush().await.map_err(|error| transport_error(&error))
    }

    /// Sends a ping.
    pub(crate) async fn ping(&mut self) -> Result<(), SocketError> {
        let ping = Frame::Ping(Vec::new().into());
        self.ws.send(ping).await.map_err(|error| transport_error(&error))
    }

    /// Returns the next event; an `error` frame or a close is an error. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Result<Event, SocketError> {
        loop {
            if let Some(event) = self.next_or_keepalive().await? {
                return Ok(event);
            }
        }
    }

    /// Returns the next event, or `None` for a keepalive frame.
    pub(crate) async fn next_or_keepalive(&mut self) -> Result<Option<Event>, SocketError> {
        let frame = match self.ws.next().await {
            Some(Ok(frame)) => frame,
            Some(Err(error)) => return Err(transport_error(&error)),
            None => return Err(SocketError::Down("the connection ended".to_owned())),
        };
        let text = match frame {
            Frame::Text(text) => text,
            Frame::Close(reason) => return Err(close_error(reason)),
            Frame::Binary(_) | Frame::Ping(_) | Frame::Pong(_) | Frame::Frame(_) => {
                return Ok(None);
            }
        };
        let event: Event = serde_json::from_str(&text)
            .map_err(|error| SocketError::Down(format!("invalid frame: {error}")))?;
        match (event.kind, event.error) {
            (EventKind::Error, Some(failure)) if !event.retry => {
                Err(SocketError::Refused(failure.into_error(0)))
            }
            (EventKind::Error, failure) => {
                Err(SocketError::Down(failure.unwrap_or_default().message))
            }
            (_, error) => Ok(Some(Event { error, ..event })),
        }
    }
}

fn transport_error(error: &WsError) -> SocketError {
    if let WsError::Http(response) = error {
        let status = response.status();
        let body = response.body().as_deref().unwrap_or_default();
        let failure = call::failure(status, body);
        let is_final = status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS;
        return if is_final {
            SocketError::Refused(failure.into_error(status.as_u16()))
        } else {
            SocketError::Down(failure.message)
        };
    }
    SocketError::Down(connect_error::describe(error))
}

/// Close codes 1008 (policy violation) and 4401 (no session) are rejections; any other close causes a failover.
fn close_error(
    reason: Option<tokio_tungstenite::tungstenite::protocol::CloseFrame>,
) -> SocketError {
    match reason {
        Some(reason) if matches!(u16::from(reason.code), 1008 | 4401) => {
            SocketError::Refused(ClientError::Refused {
                status: 0,
                code: "unauthenticated".to_owned(),
                message: reason.reason.to_string(),
                hint: Some("log in again".to_owned()),
            })
        }
        Some(reason) => {
            SocketError::Down(format!("the node closed the connection: {}", reason.reason))
        }
        None => SocketError::Down("the node closed the connection".to_owned()),
    }
}
