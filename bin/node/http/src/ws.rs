//! `GET /v1/events`: a WebSocket that carries both an event subscription and pipelined sends.
//!
//! After `ready`, the client receives every event after its cursor that the account may see, in log order. Recent
//! events, including those from before a restart, are buffered in memory once for all sockets. Older messages are
//! read from the log, and `resync` reports that other events were missed.
//!
//! Invariants:
//! - No gaps and no duplicates: a socket reads the event buffer by index, and closes if an event that it has not
//!   seen is evicted.
//! - A session that has ended receives nothing.
//! - A connection's sends are proposed in frame order.
//! - Buffering is limited: a slow client is disconnected and given the cursor to resume from.

pub(crate) mod client_frame;
mod cluster_status;
mod digest;
mod echo;
pub(crate) mod frame;
mod frame_cache;
pub(crate) mod handshake;
mod poll_on_wake;
mod presence;
mod proxy;
pub(crate) mod requests;
mod socket;
mod timers;

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use axum::{
    Extension,
    extract::{Request, State},
    http::StatusCode,
    response::Response,
};
use chat::{AccountId, RequestId, normalize};
use client_frame::ClientFrame;
pub(crate) use cluster_status::StatusPublisher;
use cluster_status::StatusSubscription;
use echo::{PendingEchoes, SendAck};
use engine::{
    config::size,
    service::{
        BufferedEvent, Caller, ClientEvent, Delivery, Draft, Lagged, RequestContext, Sent,
        Subscription, concurrency::KeyPermit, presence::PresenceSession, subscription::Resume,
        text_pool::TextShare,
    },
};
use frame::{Hello, Send, SendFrame, SendRequestId, ServerFrame};
pub(crate) use frame_cache::FrameCache;
use futures_util::{FutureExt as _, Stream, StreamExt as _, stream::FuturesUnordered};
use handshake::{Handshake, WebSocket};
pub(crate) use proxy::ProxyDetector;
use requests::Requests;
pub(crate) use requests::SocketRoutes;
use socket::{CloseReason, Socket};
use timers::{TimerEvent, timer_events};
use tokio::time::{Instant, timeout};
use tokio_tungstenite::tungstenite::{self, Message, Utf8Bytes, protocol::WebSocketConfig};
#[cfg(test)]
use utoipa::OpenApi;

use super::{
    Api,
    address_limit::AddressPermit,
    auth,
    error::ApiError,
    limits,
    render::job_bytes,
    request::{Params, Remote, parse},
    wire::{self, Format},
};

/// The result of a send, with its request id.
type SendOutcome = (RequestId, Result<Sent, ApiError>);

/// An authenticated client and the start of its subscription.
struct Subscriber {
    caller: Caller,
    resume: Resume,
    /// Whether the client requested cluster status frames.
    cluster: bool,
    slot: KeyPermit<AccountId>,
}

/// The frame schemas for the OpenAPI document.
#[cfg(test)]
#[derive(OpenApi)]
#[openapi(components(schemas(
    Hello,
    ClientFrame,
    ServerFrame,
    presence::PresenceFrame,
    digest::DigestFrame,
    requests::ResponseFrame<'_>
)))]
pub(crate) struct Frames;

crate::api::table! {
    /// Open a WebSocket for live events and pipelined sends.
    ///
    /// All frames are JSON text. The client's first frame is a `Hello`, unless it sends its token in the
    /// `Authorization` header. Every later frame is a `ClientFrame`; many may be in flight. The node sends
    /// `ServerFrame`s: `ready` first, and `error` before it closes the socket. To reconnect without gaps or duplicates,
    /// set `after` to the last cursor received. A client that sends `watch` or `viewing` also gets `PresenceFrame`s,
    /// one that sets `coalesce` gets `DigestFrame`s, and one that sends `request` gets `ResponseFrame`s.
    get "/v1/events" => upgrade [guest] {
        tag = "message", security(("token" = []), ()),
        params(wire::EventsQuery),
        responses(
            (status = 101, description = "The WebSocket is open"),
            (status = 429, description = "The account has too many open WebSockets"),
        ),
    }
}

async fn upgrade(
    State(api): State<Api>,
    Params(query): Params<wire::EventsQuery>,
    Remote(client): Remote,
    Extension(routes): Extension<SocketRoutes>,
    mut request: Request,
) -> Result<Response, ApiError> {
    let handshake = Handshake::of(&mut request);
    let connection = request.extensions_mut().remove();
    let headers = request.into_parts().0.headers;
    let handshake = handshake.map_err(|problem| api.proxy.handshake_error(&headers, problem))?;
    let address_permit = address_permit(&api, connection, client)?;
    let permit = node_permit(&api)?;
    let subscriber = match auth::bearer(&api, &headers)? {
        None => None,
        Some(token) => {
            let caller = api.call().open_to_guests().caller(token).await?;
            let slot = api.service.websocket_slot(caller)?;
            Some(Subscriber {
                caller,
                resume: resume(query.after, query.coalesce, query.settled),
                cluster: query.cluster,
                slot,
            })
        }
    };
    let config = WebSocketConfig::default()
        .max_message_size(Some(size(api.limits.frame_bytes)))
        .max_frame_size(Some(size(api.limits.frame_bytes)))
        .read_buffer_size(limits::READ_BUFFER_BYTES)
        .write_buffer_size(limits::WRITE_BUFFER_BYTES)
        .max_write_buffer_size(size(api.limits.websocket_buffer_bytes));
    let (response, socket) = handshake.accept(config);
    tokio::spawn(async move {
        if let Some(socket) = Box::pin(socket).await {
            let requests = Requests::new(routes, client);
            serve(api, socket, subscriber, query.format, address_permit, requests).await;
        }
        drop(permit);
    });
    Ok(response)
}

/// Counts a WebSocket against the node's limit.
pub(crate) fn node_permit(api: &Api) -> Result<tokio::sync::OwnedSemaphorePermit, ApiError> {
    api.websockets.take().ok_or_else(|| {
        ApiError::unavailable("busy", "this node has reached its limit of open WebSockets")
    })
}

/// Returns the permit of the WebSocket's connection. Behind a proxy, takes one for the client's address.
pub(crate) fn address_permit(
    api: &Api,
    connection: Option<AddressPermit>,
    client: IpAddr,
) -> Result<AddressPermit, ApiError> {
    if let Some(permit) = connection.filter(|permit| !permit.is_proxy()) {
        return Ok(permit);
    }
    let exceeded = || ApiError {
        retry_after: Some(Duration::from_secs(1)),
        may_retry: true,
        ..ApiError::new(
            StatusCode::TOO_MANY_REQUESTS,
            "share_exceeded",
            "this IP address has reached its limit of open WebSockets",
            "close some of them, or raise `limits.connections_per_address` in node.toml",
        )
    };
    api.proxied_websockets.take(client).ok_or_else(exceeded)
}

async fn serve(
    api: Api,
    socket: WebSocket,
    subscriber: Option<Subscriber>,
    format: Format,
    address_permit: AddressPermit,
    mut requests: Requests,
) {
    let metrics = &api.service.metrics().clients;
    let _open = metrics.subscribed();
    let mut socket = Socket::new(socket, api.sockets.write_timeout);
    // Box the rare steps: a socket's task is long-lived, and its future is as large as its largest step.
    let (close_reason, cursor) = match Box::pin(begin(&api, &mut socket, subscriber, format)).await
    {
        Err(close_reason) => (close_reason, None),
        Ok((mut connection, cluster_status)) => {
            address_permit.transfer_to(connection.caller.account);
            let close_reason = connection
                .run(&mut socket, cluster_status, &mut requests)
                .await
                .err()
                .unwrap_or(CloseReason::Shutdown);
            (close_reason, Some(connection.subscription.cursor()))
        }
    };
    tracing::debug!(end = ?close_reason, ?cursor, "WebSocket closed");
    if matches!(close_reason, CloseReason::Slow) {
        metrics.slow.inc();
    }
    Box::pin(socket.close(&close_reason, cursor)).await;
}

async fn begin<'a>(
    api: &'a Api,
    socket: &mut Socket,
    subscriber: Option<Subscriber>,
    format: Format,
) -> Result<(Connection<'a>, StatusSubscription), CloseReason> {
    let subscriber = match subscriber {
        Some(subscriber) => subscriber,
        None => read_hello(api, socket).await?,
    };
    let Subscriber { caller, resume, cluster, slot } = subscriber;
    let call = api.call();
    let subscription = call.resume(caller, resume).await.map_err(ApiError::from)?;
    let presence = call.open_presence(caller);
    socket.feed(&ServerFrame::Ready { cursor: subscription.cursor().to_string() }).await?;
    socket.flush().await?;
    let (echoes, status) =
        (PendingEchoes::default(), api.cluster_status.watch(cluster, caller.is_guest));
    let is_quiet = Arc::clone(&status.is_quiet);
    Ok((
        Connection {
            api,
            call,
            caller,
            subscription,
            presence,
            text_share: api.service.text_share(caller.account),
            format,
            echoes,
            is_quiet,
            _slot: slot,
        },
        status,
    ))
}

async fn read_hello(api: &Api, socket: &mut Socket) -> Result<Subscriber, CloseReason> {
    let hello = timeout(api.timeouts.hello, async {
        loop {
            if let Some(text) = text_of(api, socket.receive().await)? {
                return Ok::<_, CloseReason>(parse::<Hello>(text.as_bytes())?);
            }
        }
    });
    let Hello::Hello { token, after, cluster, coalesce, settled } = hello
        .await
        .map_err(|_elapsed| ApiError::unauthenticated("no `hello` frame arrived in time"))??;
    let caller =
        api.call().open_to_guests().caller(api.service.bearer_hash(normalize::word(&token))).await;
    let caller = caller.map_err(ApiError::from)?;
    let slot = api.service.websocket_slot(caller).map_err(ApiError::from)?;
    Ok(Subscriber { caller, resume: resume(after, coalesce, settled), cluster, slot })
}

fn resume(after: Option<wire::Id>, coalesce: bool, settled: Option<wire::Id>) -> Resume {
    Resume { after: after.map(|id| id.0), coalesce, settled: settled.map(|id| id.0) }
}

/// An established WebSocket connection.
struct Connection<'a> {
    api: &'a Api,
    call: RequestContext,
    caller: Caller,
    subscription: Subscription,
    presence: PresenceSession,
    text_share: TextShare,
    format: Format,
    echoes: PendingEchoes,
    is_quiet: Arc<AtomicBool>,
    /// Counts the socket against the account's WebSocket limit.
    _slot: KeyPermit<AccountId>,
}

impl Connection<'_> {
    /// Runs the connection until it must close. Returns `Ok` on graceful shutdown, once every pending send and
    /// request has its result.
    async fn run(
        &mut self,
        socket: &mut Socket,
        mut cluster_status: StatusSubscription,
        requests: &mut Requests,
    ) -> Result<(), CloseReason> {
        let heartbeat = cluster_status.heartbeat();
        let mut ping_interval = heartbeat.interval;
        Box::pin(heartbeat.write(socket, self.subscription.cursor())).await?;
        Box::pin(self.catch_up(socket)).await?;
        // The replay may have skipped a change of the preference.
        self.presence.reload_preference();
        let (wakeup, shutdown) = (self.presence.wakeup(), self.api.shutdown.clone());
        let mut timer_events = timer_events(cluster_status, wakeup, ping_interval, shutdown);
        let mut sends = FuturesUnordered::new();
        let mut last_received = Instant::now();
        let mut is_shutting_down = *self.api.shutdown.borrow();
        while !(is_shutting_down && sends.is_empty() && requests.is_empty()) {
            let has_capacity =
                sends.len() < size(self.api.limits.sends_in_flight) && !requests.is_full();
            if !has_capacity {
                // The socket is not read while a pipeline is full, so the idle timeout must not run.
                last_received = Instant::now();
            }
            tokio::select! {
                Some(outcome) = sends.next(), if !sends.is_empty() => {
                    self.write_ack(outcome, socket).await?;
                    self.write_acks(&mut sends, socket).await?;
                    self.write_ready_events(socket).await?;
                }
                events = self.subscription.next(limits::FRAMES_PER_WRITE_MAX) => {
                    // Acknowledge this socket's sends first, so that their events can reuse the serialized message.
                    self.write_acks(&mut sends, socket).await?;
                    self.write_events(events.map_err(too_slow)?, socket).await?;
                    self.write_digests(socket).await?;
                    requests.write_ready(socket).await?;
                }
                Some(response) = requests.next(), if !requests.is_empty() => {
                    Box::pin(socket.feed_large(response?)).await?;
                    self.write_ready_events(socket).await?;
                }
                message = socket.receive(), if has_capacity && !is_shutting_down => {
                    last_received = Instant::now();
                    let Some(text) = text_of(self.api, message)? else { continue };
                    match self.on_frame(text.as_bytes(), requests).await {
                        Ok(send) => sends.extend(send),
                        Err(api_error) => socket.feed_text(failed(text.as_bytes(), api_error)?).await?,
                    }
                }
                Some(event) = timer_events.next() => match event {
                    TimerEvent::ClusterStatus(status) => socket.feed_text(status).await?,
                    TimerEvent::Presence => Box::pin(presence::write(&mut self.presence, socket, &self.text_share)).await?,
                    TimerEvent::Ping(_) if last_received.elapsed() > self.api.sockets.idle_timeout.max(2 * ping_interval) => {
                        return Err(CloseReason::Disconnected);
                    }
                    TimerEvent::Ping(heartbeat) => {
                        ping_interval = heartbeat.interval;
                        self.subscription.check_session().map_err(ApiError::from)?;
                        socket.ping().await?;
                        Box::pin(heartbeat.write(socket, self.subscription.cursor())).await?;
                    }
                    TimerEvent::Shutdown => is_shutting_down = true,
                },
            }
            socket.flush().await?;
        }
        Ok(())
    }

    /// Adds all acknowledgements that are ready to the current write.
    async fn write_acks(
        &mut self,
        sends: &mut (impl Stream<Item = SendOutcome> + Unpin),
        socket: &mut Socket,
    ) -> Result<(), CloseReason> {
        while let Some(Some(outcome)) = sends.next().now_or_never() {
            self.write_ack(outcome, socket).await?;
        }
        Ok(())
    }

    async fn write_ack(
        &mut self,
        (request, sent): SendOutcome,
        socket: &mut Socket,
    ) -> Result<(), CloseReason> {
        let format = self.format;
        let bytes = job_bytes(format, sent.iter().map(|sent| &sent.message));
        let ack = self.text_share.run(bytes, move || SendAck::of(request, sent, format)).await?;
        socket.feed_text(self.echoes.insert(ack)).await
    }

    /// Adds the events that are ready to the current write.
    async fn write_ready_events(&mut self, socket: &mut Socket) -> Result<(), CloseReason> {
        let events = self.subscription.ready(limits::FRAMES_PER_WRITE_MAX).map_err(too_slow)?;
        let Some(events) = events else { return Ok(()) };
        self.write_events(events, socket).await
    }

    /// Replays messages from the log for a cursor that is older than the event buffer.
    async fn catch_up(&mut self, socket: &mut Socket) -> Result<(), CloseReason> {
        while let Some(missed) = self.subscription.missed() {
            // Send `resync` first. The messages advance the cursor past the missed events, so a client that
            // disconnects during the replay would otherwise never learn of them.
            if missed.others {
                let cursor = self.subscription.cursor().to_string();
                socket.feed(&ServerFrame::Resync { cursor }).await?;
            }
            loop {
                let messages = self.subscription.replay(missed).await.map_err(ApiError::from)?;
                if messages.is_empty() {
                    break;
                }
                for message in messages {
                    let index = message.id.0;
                    let frame = self.event_frame(index, ClientEvent::Message(message), false);
                    socket.feed_text(frame.await?).await?;
                    self.subscription.written(index);
                }
                socket.flush().await?;
                // With recent messages and a fast client, nothing above waits.
                tokio::task::yield_now().await;
            }
        }
        socket.flush().await
    }

    /// Writes events, advancing the cursor only after each one is written.
    async fn write_events(
        &mut self,
        events: Vec<BufferedEvent>,
        socket: &mut Socket,
    ) -> Result<(), CloseReason> {
        let (frame_cache, echoes) = (&self.api.frame_cache, &self.echoes);
        let cached_frame = |index| echoes.of(index).or_else(|| frame_cache.of(index, self.format));
        let deliveries = self.subscription.resolve(&events, cached_frame).await;
        for (index, delivery) in deliveries.map_err(ApiError::from)? {
            let text = match delivery {
                Delivery::Hidden => None,
                Delivery::Cached(text) => Some(text),
                Delivery::ClientEvent { event: what, is_for_all } => {
                    if matches!(what, ClientEvent::Preference { .. }) {
                        self.presence.reload_preference();
                    }
                    Some(Box::pin(self.event_frame(index, what, is_for_all)).await?)
                }
            };
            if let Some(text) = text {
                socket.feed_text(text).await?;
                self.api.service.metrics().clients.events.inc();
            }
            self.subscription.written(index);
            self.echoes.delivered(index);
        }
        self.subscription.all_written();
        Ok(())
    }

    /// Serializes an event. If it looks the same to everyone, other sockets reuse its frame.
    fn event_frame(
        &self,
        index: u64,
        event: ClientEvent,
        is_for_all: bool,
    ) -> impl Future<Output = Result<Utf8Bytes, CloseReason>> {
        let (format, cache) = (self.format, is_for_all.then(|| Arc::clone(&self.api.frame_cache)));
        let (bytes, may_reuse) =
            if let ClientEvent::Message(message) | ClientEvent::Edited(message) = &event {
                // A cached frame may name files that have expired.
                (job_bytes(format, [message]), message.details.expired_files == 0)
            } else {
                (0, false)
            };
        self.text_share.run(bytes, move || {
            // Another socket may have serialized the message while this one waited.
            let reusable = cache.as_ref().filter(|_| may_reuse);
            if let Some(text) = reusable.and_then(|cache| cache.of(index, format)) {
                return Ok(text);
            }
            let text = ServerFrame::of(index, event, format).json()?.into();
            cache.iter().for_each(|cache| cache.insert(index, format, &text));
            Ok(text)
        })
    }

    /// Handles a client frame, and returns the send that it started, if any.
    async fn on_frame(
        &mut self,
        text: &[u8],
        requests: &Requests,
    ) -> Result<Option<impl Future<Output = SendOutcome> + use<>>, ApiError> {
        let frame: ClientFrame = parse(text)?;
        if self.caller.is_guest && !frame.is_open_to_guests() {
            return Err(chat::Rejection::NotForGuests.into());
        }
        match frame {
            ClientFrame::Send(params) => {
                return self.begin_send(params, text.len()).await.map(Some);
            }
            ClientFrame::Request(request) => requests.start(request),
            ClientFrame::Watch { users } => self.presence.watch(users)?,
            ClientFrame::Viewing { conversation } => self.presence.view(conversation.as_deref()),
            ClientFrame::Typing { conversation, thread } => {
                self.presence.typing(&conversation, thread);
            }
            ClientFrame::Idle { idle } => self.presence.set_idle(idle),
            ClientFrame::Quiet { quiet } => {
                self.is_quiet.store(quiet, Ordering::Relaxed);
                self.presence.set_quiet(quiet);
            }
        }
        Ok(None)
    }

    /// Starts a send. It is queued before this returns, so log order matches frame order.
    async fn begin_send(
        &mut self,
        params: SendFrame,
        frame_bytes: usize,
    ) -> Result<impl Future<Output = SendOutcome> + use<>, ApiError> {
        let bytes = frame_bytes.max(limits::REQUEST_BYTES_MIN);
        let account_permit = self.api.service.charge_account(self.caller.account, bytes)?;
        let permit = self.api.service.reserve(bytes)?;
        self.api.service.count(self.caller)?;
        let Send { request_id, message } = params.split();
        let request = RequestId::parse(&request_id)?;
        let call = self.call.until(Instant::now() + self.api.request_timeout);
        let sending = call.queue_send(self.caller, request, &Draft::from(message)).await;
        Ok(sending.map(move |sent| {
            drop((permit, account_permit));
            (request, sent.map_err(ApiError::from))
        }))
    }
}

/// Returns the text of a client frame, or `None` for a ping or pong.
fn text_of(
    api: &Api,
    message: Option<Result<Message, tungstenite::Error>>,
) -> Result<Option<Utf8Bytes>, CloseReason> {
    match message {
        Some(Ok(Message::Text(text))) => Ok(Some(text)),
        Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => Ok(None),
        Some(Ok(Message::Binary(_))) => Err(ApiError::malformed("frames must be JSON text").into()),
        Some(Ok(Message::Close(_)) | Err(tungstenite::Error::Io(_))) | None => {
            Err(CloseReason::Disconnected)
        }
        Some(Err(_)) => Err(CloseReason::Unreadable { bytes_max: api.limits.frame_bytes }),
    }
}

/// Returns the `failed` frame for a send that could not start. Without a request id, the socket closes instead.
fn failed(send: &[u8], api_error: ApiError) -> Result<Utf8Bytes, CloseReason> {
    let Ok(SendRequestId { request_id }) = parse(send) else { return Err(api_error.into()) };
    Ok(ServerFrame::failed(request_id, &api_error).json()?.into())
}

fn too_slow(_missed: Lagged) -> CloseReason {
    CloseReason::Slow
}
