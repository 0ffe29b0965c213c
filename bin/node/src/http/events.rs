//! `GET /v1/events`: a WebSocket that is both a subscription and a pipeline of sends.
//!
//! A subscription is "fold from a cursor": after `ready` comes everything that the account may see after the
//! cursor, in the order of the log. The newest events, also from before a restart, are kept in memory, once for
//! all sockets. Older messages are read from the log, and `resync` says if any other event was missed.
//!
//! What always holds:
//! - No gap and no repeat: a socket goes through the kept events by index, and ends when one that it
//!   has not seen is dropped.
//! - Nothing is shown to a session that has ended.
//! - Sends of one connection are proposed in the order of its frames.
//! - Nothing is held back without bound: a socket that is read too slowly is closed, and its client told the
//!   cursor to go on from.

mod chores;
pub(super) mod frame;
mod handshake;
mod own;
mod picture;
mod proxy;
mod rendered;
mod socket;
mod woken;

use axum::{
    extract::{Request, State},
    response::Response,
};
use chat::{AccountId, RequestId, plain};
use chores::{Chore, chores};
use frame::{ClientFrame, Hello, Named, Send, ServerFrame};
use futures_util::{FutureExt as _, Stream, StreamExt as _, stream::FuturesUnordered};
use handshake::{Handshake, WebSocket};
use own::{Answer, Echoes};
pub(super) use picture::Gallery;
use picture::Watched;
pub(super) use proxy::Proxy;
pub(super) use rendered::Rendered;
use socket::{End, Socket};
use tokio::time::{Instant, timeout};
use tokio_tungstenite::tungstenite::{self, Message, Utf8Bytes, protocol::WebSocketConfig};
#[cfg(test)]
use utoipa::OpenApi;

use super::{
    Api, auth,
    error::Refusal,
    limits,
    request::{Params, parse},
    wire,
};
use crate::{
    config::size,
    genesis::token_hash,
    service::{Call, Caller, Draft, Following, Live, Missed, Told, budget::Share},
};

/// The client at the other end, and where the subscription begins.
struct Greeting {
    caller: Caller,
    after: Option<u64>,
    /// The client wants to be told how the cluster does.
    cluster: bool,
    slot: Share<AccountId>,
}

/// The frames, for the description of the API.
#[cfg(test)]
#[derive(OpenApi)]
#[openapi(components(schemas(Hello, ClientFrame, ServerFrame)))]
pub(super) struct Frames;

/// A WebSocket of live events and pipelined sends.
///
/// Its frames are JSON text. The client's first is a `Hello`, unless it sends its token in the
/// header; every later one is a `ClientFrame`, many in flight. The node's are `ServerFrame`s: first
/// `ready`, and before it closes the socket an `error`. A reconnect with `after` = the last cursor
/// repeats and skips nothing.
#[cfg_attr(test, utoipa::path(
    get, path = "/v1/events", tag = "message", security(("token" = []), ()),
    params(wire::EventsQuery),
    responses(
        (status = 101, description = "the WebSocket stands"),
        (status = 429, description = "the account has too many WebSockets"),
    ),
))]
pub(super) async fn upgrade(
    State(api): State<Api>,
    Params(query): Params<wire::EventsQuery>,
    mut request: Request,
) -> Result<Response, Refusal> {
    let handshake = Handshake::of(&mut request);
    let headers = request.into_parts().0.headers;
    let handshake = handshake.map_err(|lack| api.proxy.refuse(&headers, lack.to_owned()))?;
    let place = api.websockets.take().ok_or_else(|| {
        Refusal::unavailable("busy", "as many WebSockets are open as this node allows")
    })?;
    let greeting = match auth::bearer(&headers)? {
        None => None,
        Some(token) => {
            let caller = api.call().caller(token).await?;
            let slot = api.service.websocket_slot(caller)?;
            Some(Greeting {
                caller,
                after: query.after.map(|id| id.0),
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
    let (answer, socket) = handshake.accept(config);
    tokio::spawn(async move {
        if let Some(socket) = Box::pin(socket).await {
            serve(api, socket, greeting).await;
        }
        drop(place);
    });
    Ok(answer)
}

async fn serve(api: Api, socket: WebSocket, greeting: Option<Greeting>) {
    let metrics = &api.service.metrics().clients;
    let _open = metrics.subscribed();
    let mut socket = Socket::new(socket, api.sockets.write_timeout);
    // What happens once or rarely is boxed: the task of a socket lasts long, and is as large as its largest step.
    let (end, cursor) = match Box::pin(begin(&api, &mut socket, greeting)).await {
        Err(end) => (end, None),
        Ok((mut connection, pictures)) => {
            let end = connection.work(&mut socket, pictures).await.err().unwrap_or(End::Leaving);
            (end, Some(connection.following.cursor()))
        }
    };
    tracing::debug!(?end, ?cursor, "a WebSocket ends");
    if matches!(end, End::Slow) {
        metrics.slow.inc();
    }
    Box::pin(socket.close(&end, cursor)).await;
}

async fn begin<'a>(
    api: &'a Api,
    socket: &mut Socket,
    greeting: Option<Greeting>,
) -> Result<(Connection<'a>, Watched), End> {
    let greeting = match greeting {
        Some(greeting) => greeting,
        None => greet(api, socket).await?,
    };
    let Greeting { caller, after, cluster, slot } = greeting;
    let call = api.call();
    let following = call.follow(caller, after).await.map_err(Refusal::from)?;
    socket.feed(&ServerFrame::Ready { cursor: following.cursor().to_string() }).await?;
    socket.flush().await?;
    let echoes = Echoes::default();
    Ok((
        Connection { api, call, caller, following, echoes, _slot: slot },
        api.pictures.watch(cluster),
    ))
}

async fn greet(api: &Api, socket: &mut Socket) -> Result<Greeting, End> {
    let hello = timeout(api.patience.hello, async {
        loop {
            if let Some(text) = text_of(api, socket.hear().await)? {
                return Ok::<_, End>(parse::<Hello>(text.as_bytes())?);
            }
        }
    });
    let Hello::Hello { token, after, cluster } =
        hello.await.map_err(|_elapsed| Refusal::unauthenticated("no `hello` came in time"))??;
    let caller = api.call().caller(token_hash(plain::word(&token))).await;
    let caller = caller.map_err(Refusal::from)?;
    let slot = api.service.websocket_slot(caller).map_err(Refusal::from)?;
    Ok(Greeting { caller, after: after.map(|id| id.0), cluster, slot })
}

/// One WebSocket at work.
struct Connection<'a> {
    api: &'a Api,
    call: Call,
    caller: Caller,
    following: Following,
    echoes: Echoes,
    /// Counts the socket against the account's share.
    _slot: Share<AccountId>,
}

impl Connection<'_> {
    /// Works until there is a reason to end; or in order, when the node is about to stop and every send begun is
    /// answered.
    async fn work(&mut self, socket: &mut Socket, pictures: Watched) -> Result<(), End> {
        let sign = pictures.sign();
        socket.show(sign.clone()).await?;
        Box::pin(self.catch_up(socket)).await?;
        let mut chores =
            chores(pictures, self.api.sockets.ping_interval, self.api.shutdown.clone());
        let mut sends = FuturesUnordered::new();
        let mut heard = Instant::now();
        let mut is_leaving = *self.api.shutdown.borrow();
        while !(is_leaving && sends.is_empty()) {
            let has_room = sends.len() < size(self.api.limits.sends_in_flight);
            if !has_room {
                // While the socket has no room for sends nobody listens to the client: its silence does not count.
                heard = Instant::now();
            }
            tokio::select! {
                Some(answer) = sends.next(), if !sends.is_empty() => {
                    socket.feed_text(self.echoes.keep(answer?)).await?;
                    self.answer(&mut sends, socket).await?;
                    if let Some(events) = self.following.ready(limits::FRAMES_PER_WRITE_MAX).map_err(too_slow)? {
                        self.tell(events, socket).await?;
                    }
                }
                events = self.following.next(limits::FRAMES_PER_WRITE_MAX) => {
                    // What was sent here is answered first: its event is told by the same text.
                    self.answer(&mut sends, socket).await?;
                    self.tell(events.map_err(too_slow)?, socket).await?;
                }
                message = socket.hear(), if has_room && !is_leaving => {
                    heard = Instant::now();
                    let Some(text) = text_of(self.api, message)? else { continue };
                    match self.begin_send(text.as_bytes()) {
                        Ok(send) => sends.push(send),
                        Err(refusal) => socket.feed_text(failed(text.as_bytes(), refusal)?).await?,
                    }
                }
                Some(chore) = chores.next() => match chore {
                    Chore::Picture(picture) => socket.feed_text(picture).await?,
                    Chore::Ping if heard.elapsed() > self.api.sockets.silence_max => {
                        return Err(End::Gone);
                    }
                    Chore::Ping => {
                        self.following.check_session().map_err(Refusal::from)?;
                        socket.ping().await?;
                        socket.show(sign.clone()).await?;
                    }
                    Chore::Leave => is_leaving = true,
                },
            }
            socket.flush().await?;
        }
        Ok(())
    }

    /// Puts further answers that are ready into the same write.
    async fn answer(
        &mut self,
        sends: &mut (impl Stream<Item = Result<Answer, End>> + Unpin),
        socket: &mut Socket,
    ) -> Result<(), End> {
        while let Some(Some(answer)) = sends.next().now_or_never() {
            socket.feed_text(self.echoes.keep(answer?)).await?;
        }
        Ok(())
    }

    /// Sends the messages that the log brings back, for a cursor that lies before the events still kept.
    async fn catch_up(&mut self, socket: &mut Socket) -> Result<(), End> {
        while let Some(missed) = self.following.missed() {
            // This goes before the messages: they raise the cursor above the missed events, so a client that is
            // cut off among them would never be told.
            if missed.others {
                let cursor = self.following.cursor().to_string();
                socket.feed(&ServerFrame::Resync { cursor }).await?;
            }
            loop {
                let messages = self.following.replay(missed).await.map_err(Refusal::from)?;
                if messages.is_empty() {
                    break;
                }
                for message in messages {
                    let (index, message) = (message.id.0, message.into());
                    socket
                        .feed(&ServerFrame::Message { cursor: index.to_string(), message })
                        .await?;
                    self.following.written(index);
                }
                socket.flush().await?;
            }
        }
        socket.flush().await
    }

    /// Writes events. Only then does the cursor stand behind them.
    async fn tell(&mut self, events: Vec<Live>, socket: &mut Socket) -> Result<(), End> {
        let (rendered, echoes) = (&self.api.rendered, &self.echoes);
        let known = |index| echoes.of(index).or_else(|| rendered.of(index));
        let told = self.following.told(&events, known).await;
        for (index, told) in told.map_err(Refusal::from)? {
            let text = match told {
                Told::Nothing => None,
                Told::Known(text) => Some(text),
                Told::Happened { what, is_for_all } => {
                    let text = ServerFrame::of(index, what).json()?.into();
                    if is_for_all {
                        rendered.keep(index, &text);
                    }
                    Some(text)
                }
            };
            if let Some(text) = text {
                socket.feed_text(text).await?;
                self.api.service.metrics().clients.events.inc();
            }
            self.following.written(index);
            self.echoes.told(index);
        }
        self.following.all_written();
        Ok(())
    }

    /// Begins a send, which is in line when this returns, so the order of frames is the order in the log.
    fn begin_send(
        &self,
        text: &[u8],
    ) -> Result<impl Future<Output = Result<Answer, End>> + use<>, Refusal> {
        let ClientFrame::Send(asked) = parse(text)?;
        let bytes = text.len().max(limits::REQUEST_BYTES_MIN);
        let share = self.api.service.charge_account(self.caller.account, bytes)?;
        let place = self.api.service.room(bytes)?;
        self.api.service.count(self.caller)?;
        let Send { request_id, message } = asked.split();
        let request = RequestId::parse(&request_id)?;
        let call = self.call.until(Instant::now() + self.api.request_timeout);
        let sending = call.send(self.caller, request, &Draft::from(message));
        Ok(sending.map(move |sent| {
            drop((place, share));
            Answer::of(request, sent.map_err(Refusal::from))
        }))
    }
}

/// The text that a client sent; none for a ping or its answer.
fn text_of(
    api: &Api,
    message: Option<Result<Message, tungstenite::Error>>,
) -> Result<Option<Utf8Bytes>, End> {
    match message {
        Some(Ok(Message::Text(text))) => Ok(Some(text)),
        Some(Ok(Message::Ping(_) | Message::Pong(_) | Message::Frame(_))) => Ok(None),
        Some(Ok(Message::Binary(_))) => Err(Refusal::malformed("frames are JSON text").into()),
        Some(Ok(Message::Close(_))) | None => Err(End::Gone),
        Some(Err(_)) => Err(End::Unreadable { bytes_max: api.limits.frame_bytes }),
    }
}

/// The answer to a send that was not begun. Without a request id there is none, and the socket ends.
fn failed(send: &[u8], refusal: Refusal) -> Result<Utf8Bytes, End> {
    let Ok(Named { request_id }) = parse(send) else { return Err(refusal.into()) };
    Ok(ServerFrame::failed(request_id, &refusal).json()?.into())
}

fn too_slow(_missed: Missed) -> End {
    End::Slow
}
