//! A bot's Socket Mode connection: Slack's envelopes with events, clicks and commands.
//!
//! Invariant: only [`SocketMode::acknowledge`] acknowledges an event. A node also takes a pong as the acknowledgement
//! of every event that is 4 s old, so this client sends no pongs. It shows that it is alive with pings instead.

use std::{fmt, time::Duration};

use futures_util::{SinkExt as _, StreamExt as _};
use reqwest::{RequestBuilder, Response, StatusCode, Url, header};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::{
    io::{self, AsyncRead, AsyncWrite, Join},
    time::{Instant, sleep, sleep_until, timeout},
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message as Frame,
        handshake::client::generate_key,
        protocol::{Role, WebSocketConfig},
    },
};

use crate::{
    Client, ClientError, Endpoint,
    client::{
        backoff,
        call::{attempt_timeout, root_cause},
        connect_error,
        failures::Failures,
        socket::{FRAME_BYTES_MAX, SocketError},
    },
};

const PING_INTERVAL: Duration = Duration::from_secs(5);
/// A node pings every 5 s. One that is silent for this long has failed.
const IDLE_TIMEOUT: Duration = Duration::from_secs(12);
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);
/// A node takes up to 1 s to commit the last acknowledgements.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum size of a response with a socket's URL or an error.
const RESPONSE_BYTES_MAX: usize = 64 << 10;

type Reader = Box<dyn AsyncRead + Send + Unpin>;
type Writer = Box<dyn AsyncWrite + Send + Unpin>;
/// One direction of a WebSocket.
type Half = WebSocketStream<Join<Reader, Writer>>;

/// An event, a click or a command for a bot.
#[derive(Clone, Debug, Deserialize)]
#[non_exhaustive]
pub struct Envelope {
    /// The id to acknowledge. An event has the same one on every socket.
    #[serde(rename = "envelope_id")]
    pub id: String,
    /// `events_api`, `interactive` or `slash_commands`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The content, in Slack's format.
    pub payload: Value,
}

/// An open Socket Mode connection to one node.
pub struct SocketMode {
    /// The WebSocket library responds to every ping, so the output of this half is discarded.
    incoming: Half,
    outgoing: Half,
    client: Client,
    /// The index of its endpoint.
    at: usize,
    last_received: Instant,
    last_ping: Instant,
}

impl fmt::Debug for SocketMode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SocketMode").field(self.endpoint()).finish()
    }
}

impl Client {
    /// Opens a Socket Mode connection on any node. The client's token must be a bot's. The connection gets the
    /// bot's events from now on, beginning with those that earlier connections did not acknowledge.
    ///
    /// # Errors
    /// See [`ClientError`]. A rejection has Slack's code, such as `invalid_auth`.
    pub async fn open_socket_mode(&self) -> Result<SocketMode, ClientError> {
        let deadline = Instant::now() + self.inner.timeout;
        let mut failures = Failures::default();
        // The node commits an entry for the socket, so the first round's timeout would be too short.
        for round in 1.. {
            for at in self.inner.endpoints.order() {
                if Instant::now() >= deadline {
                    return Err(failures.give_up(None));
                }
                let (late, open) = (sleep(attempt_timeout(round)), SocketMode::open(self, at));
                let opened = self.unless_overdue(late, deadline, Box::pin(open)).await;
                match opened.map_err(SocketError::Down).flatten() {
                    Ok(socket) => return Ok(socket),
                    Err(SocketError::Refused(error)) => return Err(error),
                    Err(SocketError::Down(reason)) => {
                        self.pass_over(at);
                        failures.add(self.inner.endpoints.get(at).to_string(), reason, false);
                    }
                }
            }
            if failures.are_permanent() {
                break;
            }
            sleep(backoff(round)).await;
        }
        Err(failures.give_up(None))
    }

    /// Makes the next attempt start with another endpoint, and with another address of this one.
    fn pass_over(&self, at: usize) {
        self.inner.switch_address(at);
        self.inner.endpoints.skip(at);
    }
}

impl SocketMode {
    async fn open(client: &Client, at: usize) -> Result<Self, SocketError> {
        let (endpoint, http) = (client.inner.endpoints.get(at), client.inner.http());
        let request = http.post(endpoint.at_path("/slack/api/apps.connections.open"));
        let request = request.bearer_auth(client.token().unwrap_or_default());
        let opened = slack_result(send(request).await?).await?;
        // Only the ticket is used, so that it goes to the configured endpoint whatever a proxy did to the URL.
        let given = opened["url"].as_str().and_then(|url| Url::parse(url).ok());
        let mut url = endpoint.at_path("/slack/socket");
        url.set_query(given.as_ref().and_then(Url::query));
        let request = http
            .get(url)
            .header(header::CONNECTION, "Upgrade")
            .header(header::UPGRADE, "websocket")
            .header(header::SEC_WEBSOCKET_VERSION, "13")
            .header(header::SEC_WEBSOCKET_KEY, generate_key());
        let response = send(request).await?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            slack_result(response).await?;
            return Err(SocketError::Down("the WebSocket upgrade was ignored".to_owned()));
        }
        let (reader, writer) = io::split(response.upgrade().await.map_err(|it| down(&it))?);
        Ok(Self {
            incoming: half(Box::new(reader), Box::new(io::sink())).await,
            outgoing: half(Box::new(io::empty()), Box::new(writer)).await,
            client: client.clone(),
            at,
            last_received: Instant::now(),
            last_ping: Instant::now(),
        })
    }

    /// The node of this connection.
    #[must_use]
    pub fn endpoint(&self) -> &Endpoint {
        self.client.inner.endpoints.get(self.at)
    }

    /// Waits for the next envelope, and keeps the connection alive meanwhile. Cancel-safe.
    ///
    /// # Errors
    /// [`ClientError::Unavailable`] if the connection has ended. Open another.
    pub async fn next(&mut self) -> Result<Envelope, ClientError> {
        loop {
            let frame = tokio::select! {
                biased;
                () = sleep_until(self.last_ping + PING_INTERVAL) => {
                    self.last_ping = Instant::now();
                    self.write(Frame::Ping(Vec::new().into())).await?;
                    continue;
                }
                frame = self.incoming.next() => frame,
                () = sleep_until(self.last_received + IDLE_TIMEOUT) => return Err(self.lost("no response")),
            };
            self.last_received = Instant::now();
            match frame {
                // `hello` and `disconnect` are no envelopes. The node closes the connection after the latter.
                Some(Ok(Frame::Text(text))) => {
                    if let Ok(envelope) = serde_json::from_str(&text) {
                        return Ok(envelope);
                    }
                }
                Some(Ok(Frame::Binary(_) | Frame::Ping(_) | Frame::Pong(_) | Frame::Frame(_))) => {}
                Some(Ok(Frame::Close(_))) | None => {
                    return Err(self.lost("the node closed the connection"));
                }
                Some(Err(error)) => return Err(self.lost(&connect_error::describe(&error))),
            }
        }
    }

    /// Acknowledges an envelope. `reply` is the reply to a command, as a message object or a string, or else null.
    /// The node closes the connection if the acknowledgement is larger than 64 KiB.
    ///
    /// # Errors
    /// As [`next`](Self::next).
    pub async fn acknowledge(&mut self, id: &str, reply: &Value) -> Result<(), ClientError> {
        self.write(Frame::text(json!({"envelope_id": id, "payload": reply}).to_string())).await
    }

    /// Closes the connection, and waits briefly until the node has committed the acknowledgements.
    pub async fn close(mut self) {
        let close = async {
            if self.outgoing.send(Frame::Close(None)).await.is_ok() {
                while let Some(Ok(_)) = self.incoming.next().await {}
            }
        };
        // At worst, the next connection gets some events again.
        timeout(CLOSE_TIMEOUT, close).await.unwrap_or_default();
    }

    async fn write(&mut self, frame: Frame) -> Result<(), ClientError> {
        match timeout(WRITE_TIMEOUT, self.outgoing.send(frame)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(self.lost(&connect_error::describe(&error))),
            Err(_elapsed) => Err(self.lost("no response")),
        }
    }

    fn lost(&self, reason: &str) -> ClientError {
        self.client.pass_over(self.at);
        ClientError::Unavailable { detail: format!("{}: {reason}", self.endpoint()) }
    }
}

async fn half(reader: Reader, writer: Writer) -> Half {
    let config = WebSocketConfig::default()
        .max_message_size(Some(FRAME_BYTES_MAX))
        .max_frame_size(Some(FRAME_BYTES_MAX));
    WebSocketStream::from_raw_socket(io::join(reader, writer), Role::Client, Some(config)).await
}

async fn send(request: RequestBuilder) -> Result<Response, SocketError> {
    request.send().await.map_err(|error| down(&error))
}

fn down(error: &reqwest::Error) -> SocketError {
    SocketError::Down(root_cause(error))
}

/// Returns the body of a successful response of Slack's API.
async fn slack_result(mut response: Response) -> Result<Value, SocketError> {
    let (status, mut body) = (response.status(), Vec::new());
    while body.len() <= RESPONSE_BYTES_MAX
        && let Some(chunk) = response.chunk().await.map_err(|error| down(&error))?
    {
        body.extend_from_slice(&chunk);
    }
    let body: Value = serde_json::from_slice(&body).unwrap_or_default();
    if body["ok"] == true {
        return Ok(body);
    }
    let Some(code) = body["error"].as_str() else {
        return Err(SocketError::Down(format!("HTTP status {status}")));
    };
    let message = body["response_metadata"]["messages"][0].as_str().unwrap_or(code).to_owned();
    // The next attempt has a new ticket.
    if status.is_server_error() || code == "expired_url" {
        return Err(SocketError::Down(message));
    }
    let status = if code == "invalid_auth" { 401 } else { 403 };
    Err(SocketError::Refused(ClientError::Refused {
        status,
        code: code.to_owned(),
        message,
        hint: None,
    }))
}
