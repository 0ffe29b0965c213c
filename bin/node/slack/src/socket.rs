//! Socket Mode: a WebSocket on which a bot gets events, clicks and commands, and acknowledges each.
//!
//! Invariants:
//! - An event is sent until its acknowledgement is in the log, but only once on each socket.
//! - A click or a command is sent at most once.
//! - A socket whose token has ended gets nothing.

mod envelopes;
mod feed;
mod window;

use std::{collections::BTreeMap, fmt, future::pending, pin::pin, time::Duration};

use chat::bots::sockets::Position;
use engine::service::{
    ServiceError,
    bot_sockets::{ANSWER_TIMEOUT, BotSocket, CallId, Interaction},
};
use futures_util::{FutureExt as _, Sink, SinkExt as _, Stream, StreamExt as _, future::BoxFuture};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::{
    sync::watch,
    time::{Instant, MissedTickBehavior, interval, timeout},
};
use tokio_tungstenite::tungstenite::{
    self, Message,
    protocol::{CloseFrame, frame::coding::CloseCode},
};

use self::{envelopes::EnvelopeId, feed::Feed};
use crate::{
    Arguments, Bot, Error, Request,
    objects::app_id,
    ticket::{ResponseTicket, SocketTicket},
};

/// Bolt for JavaScript drops a socket 30 s after the last ping.
const PING_INTERVAL: Duration = Duration::from_secs(5);
/// A bot that sends nothing for this long, not even a pong, is disconnected.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Deadline for one write, and for each call of the service.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// Time allowed at shutdown for the last acknowledgements, and again for committing them.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// A bot's frame.
#[derive(Debug, Deserialize)]
pub struct Acknowledgement {
    envelope_id: EnvelopeId,
    /// The reply to a command.
    #[serde(default)]
    payload: Value,
}

impl Acknowledgement {
    /// Parses a frame. Returns `None` for any other than an acknowledgement.
    #[must_use]
    pub fn parse(frame: &[u8]) -> Option<Self> {
        serde_json::from_slice(frame).ok()
    }
}

/// An authenticated socket.
pub struct Socket {
    bot: Bot,
    link: BotSocket,
    /// `None` while another socket gets the events.
    feed: Option<Feed>,
    /// The clicks and commands whose callers still wait, with the time at which each was sent.
    calls: BTreeMap<CallId, (Instant, ResponseTicket)>,
    /// The commit of the bot's progress that is in flight.
    recording: Option<BoxFuture<'static, Result<(), ServiceError>>>,
    last_heard: Instant,
}

impl fmt::Debug for Socket {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(to, "the socket of {:?}", self.bot.caller.account)
    }
}

/// A WebSocket.
pub trait Frames:
    Stream<Item = tungstenite::Result<Message>> + Sink<Message> + Send + Unpin
{
}

impl<T: Stream<Item = tungstenite::Result<Message>> + Sink<Message> + Send + Unpin> Frames for T {}

impl Socket {
    /// Authenticates a ticket, and makes this the socket that gets the bot's events.
    ///
    /// # Errors
    /// The ticket or its token has ended, the bot has too many sockets, or the write timed out.
    pub async fn open(request: Request, ticket: &str) -> Result<Self, Error> {
        let (mut bot, SocketTicket(origin)) = request.redeem(ticket).await?;
        bot.request.origin = origin;
        let link = bot.context().open_bot_socket(bot.caller).await?;
        Ok(Self {
            bot,
            link,
            feed: None,
            calls: BTreeMap::new(),
            recording: None,
            last_heard: Instant::now(),
        })
    }

    /// Serves the bot until it disconnects, its token ends, or `shutdown` is true.
    pub async fn serve(mut self, mut frames: impl Frames, shutdown: watch::Receiver<bool>) {
        let result = self.run(&mut frames, shutdown).await;
        if result.is_ok() {
            drop(timeout(DRAIN_TIMEOUT, self.drain(&mut frames)).await);
        }
        // The next socket resumes at what is committed when it opens.
        drop(timeout(DRAIN_TIMEOUT, self.record_rest()).await);
        let code = result.err().map(|error| error.code);
        tracing::debug!(?code, "a bot's socket closed");
        let reason =
            if code == Some("invalid_auth") { "link_disabled" } else { "refresh_requested" };
        let debug_info = self.debug_info();
        let goodbye = async {
            let frame = json!({"type": "disconnect", "reason": reason, "debug_info": debug_info});
            send(&mut frames, [frame]).await?;
            let close = CloseFrame { code: CloseCode::Away, reason: reason.into() };
            frames.send(Message::Close(Some(close))).await.map_err(|_closed| disconnected())
        };
        drop(timeout(DRAIN_TIMEOUT, goodbye).await);
    }

    async fn run(
        &mut self,
        frames: &mut impl Frames,
        mut shutdown: watch::Receiver<bool>,
    ) -> Result<(), Error> {
        let app = json!({"app_id": app_id(self.bot.caller.account)});
        let mut hello = json!({"type": "hello", "num_connections": 1, "connection_info": app});
        hello["debug_info"] = self.debug_info();
        send(frames, [hello]).await?;
        let mut stopped = pin!(shutdown.wait_for(|stop| *stop).map(drop));
        let (mut pings, mut check) = (interval(PING_INTERVAL), self.link.check().boxed());
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            self.follow_role().await?;
            if self.recording.is_none() {
                self.start_recording();
            }
            tokio::select! {
                () = &mut stopped => return Ok(()),
                frame = frames.next() => self.receive(frame).await?,
                batch = when_some(self.feed.as_mut().filter(|feed| feed.has_room()).map(Feed::next)) => {
                    // The socket may have been replaced by an entry before these events.
                    if let (Some(feed), Some(_)) = (&mut self.feed, self.link.progress()?) {
                        send(frames, feed.envelopes(&self.bot, batch).await?).await?;
                    }
                }
                Some((call, interaction)) = self.link.next_interaction() => self.pass_on(frames, call, interaction).await?,
                recorded = when_some(self.recording.as_mut()) => {
                    self.recording = None;
                    // A failed commit is repeated with the newest progress.
                    if let (Err(_), Some(feed)) = (recorded, &mut self.feed) {
                        feed.window.is_changed = true;
                        tokio::time::sleep(DRAIN_TIMEOUT / 10).await;
                    }
                }
                checked = &mut check => {
                    checked?;
                    check = self.link.check().boxed();
                }
                _ = pings.tick() => {
                    let is_alive = self.last_heard.elapsed() < IDLE_TIMEOUT;
                    let sent = timeout(STEP_TIMEOUT, frames.send(Message::Ping(Vec::new().into()))).await;
                    (is_alive && matches!(sent, Ok(Ok(())))).ok_or_else(disconnected)?;
                }
            }
        }
    }

    /// Some libraries refuse a frame without this.
    fn debug_info(&self) -> Value {
        json!({"host": self.bot.request.origin.rsplit('/').next()})
    }

    /// Starts or ends the feed, if the socket has become active or idle.
    async fn follow_role(&mut self) -> Result<(), Error> {
        self.renew_deadline();
        match (self.link.progress()?, &self.feed) {
            (Some(progress), None) => self.feed = Some(Feed::resume(&self.bot, progress).await?),
            (None, _) => self.feed = None,
            (Some(_), Some(_)) => {}
        }
        Ok(())
    }

    fn renew_deadline(&mut self) {
        self.bot.request.context = self.bot.context().until(Instant::now() + STEP_TIMEOUT);
    }

    fn start_recording(&mut self) {
        let progress = self.feed.as_mut().and_then(|feed| feed.window.take_change());
        if let Some(progress) = progress {
            self.recording = Some(self.link.record(progress).boxed());
        }
    }

    async fn record_rest(&mut self) {
        self.start_recording();
        if let Some(recording) = self.recording.take() {
            drop(recording.await);
        }
    }

    async fn drain(&mut self, frames: &mut impl Frames) -> Result<(), Error> {
        while self.feed.as_ref().is_some_and(|feed| !feed.window.is_empty()) {
            self.receive(frames.next().await).await?;
        }
        Ok(())
    }

    async fn receive(&mut self, frame: Option<tungstenite::Result<Message>>) -> Result<(), Error> {
        self.last_heard = Instant::now();
        let acknowledgement = match frame {
            Some(Ok(Message::Close(_)) | Err(_)) | None => return Err(disconnected()),
            Some(Ok(Message::Text(text))) => Acknowledgement::parse(text.as_bytes()),
            Some(Ok(Message::Pong(_))) => {
                self.feed.iter_mut().for_each(|feed| feed.window.on_pong(self.last_heard));
                None
            }
            Some(Ok(Message::Binary(_) | Message::Ping(_) | Message::Frame(_))) => None,
        };
        match acknowledgement {
            Some(Acknowledgement { envelope_id: EnvelopeId::Event(event), .. }) => {
                self.acknowledge(event);
            }
            Some(Acknowledgement { envelope_id: EnvelopeId::Call(call), payload }) => {
                self.answer(call, payload).await;
            }
            None => {}
        }
        Ok(())
    }

    fn acknowledge(&mut self, event: Position) {
        self.feed.iter_mut().for_each(|feed| feed.window.acknowledge(event));
    }

    /// Sends a click or a command. If the bot can no longer read the message, the caller gets no answer.
    async fn pass_on(
        &mut self,
        frames: &mut impl Frames,
        call: CallId,
        interaction: Interaction,
    ) -> Result<(), Error> {
        self.renew_deadline();
        match envelopes::interaction(&self.bot, call, interaction).await {
            Ok((envelope, ticket)) => {
                self.calls.retain(|_, (sent, _)| sent.elapsed() < ANSWER_TIMEOUT);
                self.calls.insert(call, (Instant::now(), ticket));
                send(frames, [envelope]).await
            }
            Err(error) => {
                tracing::debug!(code = error.code, "a click or a command did not reach its bot");
                Ok(())
            }
        }
    }

    async fn answer(&mut self, call: CallId, payload: Value) {
        let Some((_, ticket)) = self.calls.remove(&call) else { return };
        let mut reply = match payload {
            // Slack ignores the payload of a click's acknowledgement.
            _ if ticket.is_click() => String::new(),
            Value::Object(_) => payload.to_string(),
            Value::String(text) => json!({"text": text}).to_string(),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) => String::new(),
        };
        // The conversion needs a deadline that has not passed.
        self.renew_deadline();
        // Only the bot's own token can post buttons. If it cannot post here, the reply goes to the caller.
        if let Ok(arguments) = Arguments::parse("", reply.as_bytes())
            && arguments.text("response_type") == Ok(Some("in_channel"))
            && self
                .bot
                .convert(&arguments, "text")
                .await
                .is_ok_and(|it| !it.layout.buttons.is_empty())
        {
            self.renew_deadline();
            if self
                .bot
                .try_post(ticket.conversation, &arguments)
                .await
                .unwrap_or_else(|error| error.is_temporary)
            {
                reply.clear();
            }
        }
        self.link.answer(call, reply);
    }
}

/// Waits for a future, or for ever if there is none.
async fn when_some<F: Future>(future: Option<F>) -> F::Output {
    match future {
        Some(future) => future.await,
        None => pending().await,
    }
}

async fn send(
    frames: &mut impl Frames,
    envelopes: impl IntoIterator<Item = Value, IntoIter: Send>,
) -> Result<(), Error> {
    let envelopes = envelopes.into_iter();
    let write = async {
        for envelope in envelopes {
            frames
                .feed(Message::text(envelope.to_string()))
                .await
                .map_err(|_closed| disconnected())?;
        }
        frames.flush().await.map_err(|_closed| disconnected())
    };
    timeout(STEP_TIMEOUT, write).await.unwrap_or_else(|_elapsed| Err(disconnected()))
}

fn disconnected() -> Error {
    Error::new("disconnected", "the bot has closed its socket, or does not read it")
}
