//! Pipelined message stream to one conversation: ordered and exactly-once, across failovers.
//!
//! One connection at a time carries the [`Window`]. If it breaks, or stalls with messages in flight, all
//! unacknowledged messages are resent to the next endpoint with the same ids. A slow consumer of acknowledgements
//! applies backpressure and does not cause timeouts.
//!
//! An interrupted stream resumes with the same id and input ([`LineIds`]). Lines that already have an outcome are
//! replayed first, which has no effect. New lines follow only if all of those match.

mod io;
pub(crate) mod line_ids;
mod resume;
mod window;

use std::time::Duration;

use tokio::{
    sync::mpsc,
    time::{Instant, sleep, timeout},
};
use uuid::Uuid;

pub use self::io::{StreamEnd, StreamLine, StreamStart};
use self::{
    io::{MessageSink, Observer},
    window::Window,
};
use crate::{
    Client, ClientError, Event, EventKind, FailureBody, Message, Target,
    client::{
        backoff,
        failures::Failures,
        socket::{Socket, SocketError},
    },
    stream::line_ids::LineIds,
};

/// The result of a stream.
#[derive(Debug, Default)]
pub struct StreamSummary {
    /// Messages that were acknowledged.
    pub acknowledged: u64,
    /// Connections after the first.
    pub reconnects: u64,
    /// Set if the stream stopped before the end of its input.
    pub stopped: Option<Stop>,
}

/// An early stop of a stream. Every message before `position` was acknowledged.
#[derive(Debug)]
pub struct Stop {
    /// The message at which the stream ended, counted from 1.
    pub position: u64,
    /// The error for that message.
    pub error: ClientError,
}

/// The reason that a connection ended.
enum End {
    Finished,
    SocketError(SocketError),
    /// The ids of messages that may have been accepted have expired, so they cannot be retried.
    IdsExpired,
}

/// The state of one stream over all its connections.
struct Stream<'a, L, O> {
    client: &'a Client,
    to: String,
    lines: mpsc::Receiver<L>,
    input_ended: bool,
    window: Window,
    sink: O,
    summary: StreamSummary,
    ids: LineIds,
    /// The number of lines that have been assigned an id.
    numbered: u64,
    /// The number of ids that already had an outcome when this run started.
    used: u64,
    /// Input lines still to skip because they are complete.
    to_skip: u64,
    /// The number of lines that have left the window.
    popped: u64,
    /// The position of the last accepted line.
    last_accepted: u64,
    /// Lines completed by earlier runs and not reported again.
    skipped: u64,
    stopped_at: Option<u64>,
    /// Time of the last response or, if the window was idle, of the last input.
    last_progress: Instant,
    rewinds: u32,
    /// The error that requires new ids.
    expired: Option<FailureBody>,
    /// Whether a message was accepted since the ids were last renewed.
    may_renew: bool,
}

impl Client {
    /// Sends every line in order, exactly once. `observer` receives each acknowledged message in order.
    ///
    /// The stream stops if nothing is acknowledged within the client's timeout, or at the first rejected message.
    /// Later messages may have been accepted by then, and are counted. After an unknown outcome, use
    /// [`Self::stream_resume`].
    pub async fn stream_send(
        &self,
        to: &Target,
        lines: mpsc::Receiver<String>,
        observer: impl FnMut(&Message),
    ) -> StreamSummary {
        let id = self.synced_request_id().await;
        self.stream(to, StreamStart::New(id), lines, Observer(observer)).await.summary
    }

    /// Resumes an interrupted stream with the id from its error. The input must be the same from the first line.
    /// `observer` also receives messages that were accepted earlier. To make a stream resumable even after a crash,
    /// store a new id and start the stream with this method.
    pub async fn stream_resume(
        &self,
        to: &Target,
        id: Uuid,
        lines: mpsc::Receiver<String>,
        observer: impl FnMut(&Message),
    ) -> StreamSummary {
        self.stream(to, StreamStart::Resume(id), lines, Observer(observer)).await.summary
    }

    /// Like [`Self::stream_send`] and [`Self::stream_resume`], for numbered lines and a consumer that may be slow.
    /// Acknowledged messages go to `acknowledged` in order; while that channel is full, the stream waits.
    pub async fn stream_lines(
        &self,
        to: &Target,
        start: StreamStart,
        lines: mpsc::Receiver<StreamLine>,
        acknowledged: mpsc::Sender<Message>,
    ) -> StreamEnd {
        self.stream(to, start, lines, acknowledged).await
    }

    /// Sends every line with ids derived from the stream id.
    pub(crate) async fn stream<L: Into<StreamLine>, O: MessageSink>(
        &self,
        to: &Target,
        start: StreamStart,
        lines: mpsc::Receiver<L>,
        sink: O,
    ) -> StreamEnd {
        let (StreamStart::New(id) | StreamStart::Resume(id)) = start;
        let ids = LineIds::new(id);
        let used = match start {
            StreamStart::New(_) => Ok(0),
            StreamStart::Resume(_) => self.lines_used(to, &ids).await,
        };
        let mut stream = Stream {
            client: self,
            to: to.to_string(),
            lines,
            input_ended: false,
            window: Window::default(),
            sink,
            summary: StreamSummary::default(),
            ids,
            numbered: 0,
            used: 0,
            to_skip: ids.done_before,
            popped: 0,
            last_accepted: 0,
            skipped: 0,
            stopped_at: None,
            last_progress: Instant::now(),
            rewinds: 0,
            expired: None,
            may_renew: true,
        };
        match used {
            Ok(used) => {
                stream.used = used;
                stream.run().await;
            }
            Err(error) => stream.stop(error),
        }
        stream.end()
    }
}

impl<L: Into<StreamLine>, O: MessageSink> Stream<'_, L, O> {
    async fn run(&mut self) {
        let mut reasons = Failures::default();
        let mut failures = 0_u32;
        let mut connected_before = false;
        loop {
            self.take_input();
            if self.is_finished() {
                return;
            }
            if self.has_timed_out(connected_before) {
                return self.give_up(reasons.detail());
            }
            let at = self.client.inner.endpoints.order().next().unwrap_or_default();
            let end = match Socket::open(self.client, at, None).await {
                Ok(socket) => {
                    self.summary.reconnects += u64::from(connected_before);
                    connected_before = true;
                    failures = 0;
                    let end = self.run_connection(socket).await;
                    if !self.is_finished() {
                        self.client.inner.switch_address(at);
                    }
                    end
                }
                Err(error) => End::SocketError(error),
            };
            self.window.rewind();
            self.deliver();
            match end {
                End::Finished => return,
                End::IdsExpired => {
                    let detail = self.expired.take().unwrap_or_default().message;
                    return self.give_up(detail);
                }
                End::SocketError(SocketError::Refused(error)) => return self.stop(error),
                End::SocketError(SocketError::Down(reason)) => {
                    let endpoints = &self.client.inner.endpoints;
                    reasons.add(endpoints.get(at).to_string(), reason, false);
                    endpoints.skip(at);
                    // Try the next endpoint immediately; back off only after a full round.
                    failures += 1;
                    let rounds = failures / u32::try_from(endpoints.len()).unwrap_or(1);
                    if rounds > 0 {
                        sleep(backoff(rounds)).await;
                    }
                }
            }
        }
    }

    /// Uses one connection until it breaks or everything is done.
    async fn run_connection(&mut self, mut socket: Socket) -> End {
        loop {
            self.take_input();
            if self.is_finished() {
                return End::Finished;
            }
            if self.has_timed_out(true) {
                return End::SocketError(SocketError::Down("no acknowledgement".to_owned()));
            }
            if self.window.must_rewind() {
                if self.summary.stopped.is_some() {
                    return End::Finished;
                }
                if self.expired.is_some() && !self.renew() {
                    return End::IdsExpired;
                }
                sleep(backoff(self.rewinds)).await;
                self.rewinds += 1;
                self.window.rewind();
            }
            if let Err(error) = self.write(&mut socket).await {
                return End::SocketError(error);
            }
            match self.wait(&mut socket).await {
                Ok(Some(event)) => self.on_event(event),
                Ok(None) => {}
                Err(error) => return End::SocketError(error),
            }
            self.deliver();
        }
    }

    /// Moves available input into the window.
    fn take_input(&mut self) {
        while self.wants_input() {
            match self.lines.try_recv() {
                Ok(line) => self.push(line.into()),
                Err(mpsc::error::TryRecvError::Empty) => break,
                Err(mpsc::error::TryRecvError::Disconnected) => self.input_ended = true,
            }
        }
    }

    /// Sends the pending frames.
    async fn write(&mut self, socket: &mut Socket) -> Result<(), SocketError> {
        let mut any = false;
        while let Some(frame) = self.window.next_frame(&self.to) {
            socket.feed(frame).await?;
            any = true;
        }
        if any {
            match timeout(socket.idle_timeout(), socket.flush()).await {
                Ok(flushed) => flushed?,
                Err(_elapsed) => {
                    return Err(SocketError::Down("the node is not accepting data".to_owned()));
                }
            }
        }
        Ok(())
    }

    /// Waits for a response, more input, or capacity in the sink.
    async fn wait(&mut self, socket: &mut Socket) -> Result<Option<Event>, SocketError> {
        let idle_timeout =
            if self.window.awaits_responses() { socket.idle_timeout() } else { Duration::MAX };
        let (takes_input, is_backpressured) = (self.wants_input(), self.window.has_outcome());
        tokio::select! {
            event = timeout(idle_timeout, socket.next()) => match event {
                Ok(event) => event.map(Some),
                Err(_elapsed) => Err(SocketError::Down(format!("no response within {idle_timeout:.1?}"))),
            },
            line = self.lines.recv(), if takes_input => {
                match line {
                    Some(line) => self.push(line.into()),
                    None => self.input_ended = true,
                }
                Ok(None)
            }
            () = self.sink.ready(), if is_backpressured => Ok(None),
        }
    }

    fn on_event(&mut self, event: Event) {
        let Some(id) = event.request_id else { return };
        match (event.kind, event.message, event.error) {
            (EventKind::Sent, Some(message), _) => {
                self.last_progress = Instant::now();
                self.window.sent(id, Message { request_id: Some(id), ..message });
            }
            (EventKind::Failed, _, error) => {
                let error = error.unwrap_or_default();
                // Only a line that is sent for the first time may get a fresh id: a replayed one could be posted twice.
                // The window never mixes the two kinds, and `numbered` exceeds `used` only for new lines.
                let needs_new_id = error.code == "request_id_expired" && self.numbered > self.used;
                if needs_new_id {
                    self.expired = Some(error.clone());
                }
                self.window.failed(id, error, event.retry || needs_new_id);
            }
            _ => {}
        }
    }

    fn push(&mut self, line: StreamLine) {
        if self.to_skip > 0 {
            self.to_skip -= 1;
            self.skipped += 1;
            self.popped += 1;
            self.last_accepted = self.popped;
            return;
        }
        if !self.window.has_unresolved() {
            self.last_progress = Instant::now();
        }
        self.numbered += 1;
        self.window.push(self.ids.of(self.numbered), line.number, line.text);
    }

    /// Assigns fresh ids to messages without an outcome. Returns false if that is unsafe.
    fn renew(&mut self) -> bool {
        if self.window.is_unknown() || !std::mem::take(&mut self.may_renew) {
            return false;
        }
        let settled = u64::try_from(self.window.settled()).unwrap_or_default();
        let ids = LineIds::after(self.client.request_id(), self.popped + settled);
        self.numbered = self.window.renew(|number| ids.of(number));
        (self.ids, self.used, self.expired) = (ids, 0, None);
        true
    }

    /// Delivers outcomes in order while the sink has capacity.
    fn deliver(&mut self) {
        while self.window.has_outcome() && self.sink.has_capacity() {
            let line = self.window.first_line();
            let Some(outcome) = self.window.pop() else { return };
            self.popped += 1;
            self.rewinds = 0;
            match outcome {
                Ok(message) => {
                    self.last_accepted = self.popped;
                    self.may_renew = true;
                    self.summary.acknowledged += 1;
                    self.sink.take(message);
                    // Time spent in the consumer does not count toward the timeout.
                    self.last_progress = Instant::now();
                }
                // The id has expired, but an earlier run completed this line, because it completed a later one.
                Err(error) if error.code == "request_id_expired" && self.numbered <= self.used => {
                    self.last_accepted = self.popped;
                    self.skipped += 1;
                }
                Err(error) => {
                    self.input_ended |= error.code == "request_id_conflict";
                    if self.summary.stopped.is_none() {
                        let stop = Stop { position: self.popped, error: error.into_error(0) };
                        (self.summary.stopped, self.stopped_at) = (Some(stop), line);
                    }
                }
            }
        }
    }

    /// Whether to read more input. All replayed lines must complete before new ones are sent.
    fn wants_input(&self) -> bool {
        !self.needs_no_more_input()
            && self.window.has_capacity()
            && (self.numbered != self.used || self.window.is_empty())
    }

    fn needs_no_more_input(&self) -> bool {
        self.input_ended || (self.summary.stopped.is_some() && self.numbered >= self.used)
    }

    fn is_finished(&self) -> bool {
        self.needs_no_more_input() && self.window.is_empty()
    }

    /// Whether the timeout has expired while waiting for a response or the first connection.
    fn has_timed_out(&self, connected_before: bool) -> bool {
        let waits = self.window.has_unresolved() || !connected_before;
        waits && self.last_progress.elapsed() >= self.client.inner.timeout
    }

    fn give_up(&mut self, detail: String) {
        self.stop(if self.window.is_unknown() {
            ClientError::Unknown { request_id: self.ids.stream(), detail }
        } else {
            ClientError::Unavailable { detail }
        });
    }

    fn stop(&mut self, error: ClientError) {
        if self.summary.stopped.is_none() {
            self.summary.stopped = Some(Stop { position: self.popped + 1, error });
            self.stopped_at = self.window.first_line();
        }
    }

    fn end(self) -> StreamEnd {
        let stop = self.summary.stopped.as_ref();
        let is_refused = stop.is_some_and(|stop| {
            matches!(stop.error, ClientError::Refused { .. })
                && !stop.error.code().starts_with("request_id_")
        });
        // A rejection is the permanent outcome of its id, so the remaining lines need new ids.
        let ids = if is_refused && !self.window.is_unknown() {
            LineIds::after(self.client.request_id(), self.last_accepted)
        } else {
            self.ids
        };
        StreamEnd {
            summary: self.summary,
            resume_id: ids.stream(),
            line: self.stopped_at,
            skipped: self.skipped,
        }
    }
}
