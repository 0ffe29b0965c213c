//! Load generator: many connections, each with a window of pipelined sends.
//!
//! Each send is reported twice: when it starts, and when it ends as acknowledged, rejected or unknown. A send whose
//! connection is lost is reported as unknown and not retried, as a consistency checker needs.

use std::{
    collections::BTreeMap,
    sync::{Mutex, OnceLock, PoisonError},
    time::Duration,
};

use futures_util::future::try_join_all;
use tokio::{
    sync::watch,
    task::{unconstrained, yield_now},
    time::{Instant, sleep, timeout, timeout_at},
};
use uuid::Uuid;

use crate::{
    Client, ClientError, Event, EventKind, Target,
    client::{
        backoff,
        failures::Failures,
        socket::{Socket, SocketError},
    },
};

/// Responses that one connection handles before yielding to the others.
const RESPONSES_PER_TURN: u32 = 32;

/// Parameters of a load run.
#[derive(Clone, Debug)]
pub struct Load {
    /// The recipient.
    pub to: Target,
    /// Connections.
    pub clients: u32,
    /// Sends in flight per connection.
    pub in_flight: u32,
    /// Size of each message body in bytes.
    pub size_bytes: usize,
    /// Duration of the run, from its first connection.
    pub duration: Duration,
}

/// The start or end of one send.
#[derive(Debug)]
pub struct LoadEvent {
    /// The connection, counted from 0.
    pub client: u32,
    /// The send's request id.
    pub request_id: Uuid,
    /// The outcome and latency, or `None` at the start.
    pub ended: Option<(Ended, Duration)>,
}

/// The outcome of a send.
#[derive(Debug)]
pub enum Ended {
    /// Acknowledged.
    Sent {
        /// The message's id.
        id: u64,
        /// Its sequence number in the conversation.
        seq: u64,
    },
    /// Rejected: it is not in the log.
    Refused {
        /// The stable code.
        code: String,
    },
    /// It may be in the log.
    Unknown {
        /// The reason that the outcome is unknown.
        reason: String,
    },
}

impl Client {
    /// Generates load until the duration has passed or `stop` is true. `observer` receives every event in order.
    ///
    /// # Errors
    /// Fails if a node rejects the client, or if no node is reachable within the client's timeout at the start.
    pub async fn load(
        &self,
        load: &Load,
        stop: watch::Receiver<bool>,
        observer: impl FnMut(&LoadEvent) + Send,
    ) -> Result<(), ClientError> {
        self.sync_clock().await;
        let observer = Mutex::new(observer);
        let (started, connected) = (Instant::now(), OnceLock::new());
        let workers = (0..load.clients).map(|number| {
            let worker = LoadWorker {
                client: self,
                number,
                load,
                started,
                connected: &connected,
                stop: stop.clone(),
                observer: &observer,
                in_flight: BTreeMap::new(),
            };
            // All connections share one task, and the first would exhaust tokio's cooperative budget, so they yield
            // explicitly instead.
            unconstrained(worker.run())
        });
        try_join_all(workers).await.map(drop)
    }
}

/// The load on one connection.
struct LoadWorker<'a, F> {
    client: &'a Client,
    number: u32,
    load: &'a Load,
    started: Instant,
    /// When the first of all connections opened. Connecting may take longer than a short run.
    connected: &'a OnceLock<Instant>,
    stop: watch::Receiver<bool>,
    observer: &'a Mutex<F>,
    /// Start times of the sends in flight. Ids increase, so the first is the oldest.
    in_flight: BTreeMap<Uuid, Instant>,
}

impl<F: FnMut(&LoadEvent)> LoadWorker<'_, F> {
    async fn run(mut self) -> Result<(), ClientError> {
        let endpoints = &self.client.inner.endpoints;
        let mut reasons = Failures::default();
        let mut has_connected = false;
        // Spread the connections over the nodes.
        let order: Vec<usize> = endpoints.order().collect();
        let offset = usize::try_from(self.number).unwrap_or(0);
        let mut order = order.iter().copied().cycle().skip(offset);
        let mut failures = 0_u32;
        while self.is_running() {
            let at = order.next().unwrap_or_default();
            let error = match Socket::open(self.client, at, None).await {
                Ok(socket) => {
                    (has_connected, failures) = (true, 0);
                    self.connected.get_or_init(Instant::now);
                    match self.run_connection(socket).await {
                        Ok(()) => return Ok(()),
                        Err(error) => error,
                    }
                }
                Err(error) => error,
            };
            match error {
                SocketError::Refused(error) => return Err(error),
                SocketError::Down(reason) => {
                    self.abandon_in_flight(&reason);
                    reasons.add(endpoints.get(at).to_string(), reason, false);
                }
            }
            if !has_connected && self.started.elapsed() >= self.client.inner.timeout {
                break;
            }
            failures += 1;
            let rounds = failures / u32::try_from(endpoints.len()).unwrap_or(1);
            if rounds > 0 {
                sleep(backoff(rounds)).await;
            }
        }
        if has_connected { Ok(()) } else { Err(reasons.give_up(None)) }
    }

    /// Uses one connection until it breaks, or the run is over and no send is in flight.
    async fn run_connection(&mut self, mut socket: Socket) -> Result<(), SocketError> {
        let time_limit = self.client.inner.timeout;
        for turn in 1_u32.. {
            if turn.is_multiple_of(RESPONSES_PER_TURN) {
                yield_now().await;
            }
            self.fill(&mut socket).await?;
            match timeout(time_limit, socket.flush()).await {
                Ok(flushed) => flushed?,
                Err(_elapsed) => {
                    return Err(SocketError::Down("the node is not accepting data".to_owned()));
                }
            }
            let Some((_, oldest)) = self.in_flight.first_key_value() else { return Ok(()) };
            match timeout_at(*oldest + time_limit, socket.next()).await {
                Ok(event) => self.on_event(event?).await,
                Err(_elapsed) => {
                    return Err(SocketError::Down(format!("no response within {time_limit:?}")));
                }
            }
        }
        Ok(())
    }

    async fn fill(&mut self, socket: &mut Socket) -> Result<(), SocketError> {
        let max_in_flight = usize::try_from(self.load.in_flight).unwrap_or(usize::MAX);
        while self.in_flight.len() < max_in_flight && self.is_running() {
            let id = self.client.inner.ids.next();
            let frame = serde_json::json!({
                "type": "send", "request_id": id, "to": self.load.to.to_string(),
                "text": text(id, self.load.size_bytes),
            });
            self.in_flight.insert(id, Instant::now());
            self.report(id, None);
            socket.feed(frame.to_string()).await?;
        }
        Ok(())
    }

    async fn on_event(&mut self, event: Event) {
        let Some(id) = event.request_id else { return };
        let ended = match (event.kind, event.message, event.error) {
            (EventKind::Sent, Some(message), _) => Ended::Sent { id: message.id, seq: message.seq },
            (EventKind::Failed, _, error) => {
                let error = error.unwrap_or_default();
                if error.code == "outcome_unknown" {
                    Ended::Unknown { reason: error.message }
                } else {
                    Ended::Refused { code: error.code }
                }
            }
            _ => return,
        };
        let Some(since) = self.in_flight.remove(&id) else { return };
        self.report(id, Some((ended, since.elapsed())));
        if event.retry {
            // No node accepts sends at the moment, so back off.
            sleep(backoff(0)).await;
        }
    }

    fn abandon_in_flight(&mut self, reason: &str) {
        for (id, since) in std::mem::take(&mut self.in_flight) {
            let ended = Ended::Unknown { reason: reason.to_owned() };
            self.report(id, Some((ended, since.elapsed())));
        }
    }

    fn report(&self, request_id: Uuid, ended: Option<(Ended, Duration)>) {
        let event = LoadEvent { client: self.number, request_id, ended };
        (self.observer.lock().unwrap_or_else(PoisonError::into_inner))(&event);
    }

    fn is_running(&self) -> bool {
        self.connected.get().unwrap_or(&self.started).elapsed() < self.load.duration
            && !*self.stop.borrow()
    }
}

/// A message body of the given size, starting with as much of the request id as fits.
fn text(id: Uuid, size_bytes: usize) -> String {
    let mut text = id.to_string();
    text.truncate(size_bytes);
    text.extend(std::iter::repeat_n('.', size_bytes - text.len()));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_has_the_requested_size_and_starts_with_its_id() {
        let id = Uuid::now_v7();
        for size in [1, 35, 36, 37, 16_384] {
            assert_eq!(text(id, size).len(), size);
        }
        assert!(text(id, 100).starts_with(&id.to_string()));
    }
}
