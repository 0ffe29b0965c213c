//! Carries clicks, commands and ephemeral messages between nodes, outside the log.
//!
//! A signal goes to all peers, in the packets that also carry presence. It arrives at most once.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use chat::{AccountId, bots::sockets::SocketId};
use serde::{Deserialize, Serialize};
use tokio::{
    sync::{mpsc, oneshot},
    time::timeout,
};

use super::Interaction;
use crate::{
    presence::{Controls, Ephemeral},
    service::{Service, ServiceError, features::session::random},
};

/// The first byte of a signal. No presence packet begins with it, so nodes that know no signals ignore them.
const MARKER: u8 = 0x7f;
/// Interactions that wait for one socket. Further ones get no answer.
const QUEUED_CALLS_MAX: usize = 64;

/// The random id that matches an answer with its call.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct CallId(pub u64);

/// A packet between nodes, encoded with postcard. New variants are appended.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) enum Signal {
    /// An interaction for a socket. Without one, it asks whether the socket is still open.
    Call(SocketId, CallId, Option<Interaction>),
    /// The bot's acknowledgement, with its reply in Slack's format.
    Answer(CallId, String),
    /// A message of this bot.
    Ephemeral(AccountId, Ephemeral),
    /// The same with buttons.
    WithControls(AccountId, Ephemeral, Controls),
}

/// This node's sockets, and its calls that wait for an answer.
#[derive(Debug, Default)]
pub(crate) struct Relay {
    peers: OnceLock<mpsc::Sender<Bytes>>,
    tables: Mutex<Tables>,
}

#[derive(Debug, Default)]
struct Tables {
    sockets: BTreeMap<SocketId, mpsc::Sender<(CallId, Interaction)>>,
    calls: BTreeMap<CallId, oneshot::Sender<String>>,
}

impl Relay {
    pub(crate) fn connect(&self, peers: mpsc::Sender<Bytes>) {
        self.peers.get_or_init(|| peers);
    }

    pub(super) fn open(&self, socket: SocketId) -> mpsc::Receiver<(CallId, Interaction)> {
        let (sender, receiver) = mpsc::channel(QUEUED_CALLS_MAX);
        self.tables().sockets.insert(socket, sender);
        receiver
    }

    pub(super) fn close(&self, socket: SocketId) {
        self.tables().sockets.remove(&socket);
    }

    fn tables(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Service {
    /// Calls a socket on any node. Returns its answer, or `None` if there is none in time.
    pub(super) async fn call_socket(
        &self,
        socket: SocketId,
        interaction: Option<Interaction>,
        patience: Duration,
    ) -> Result<Option<String>, ServiceError> {
        let (id, (sender, answer)) = (CallId(u64::from_le_bytes(random()?)), oneshot::channel());
        {
            let calls = &mut self.shared.relay.tables().calls;
            // These have timed out, or their requests were dropped.
            calls.retain(|_, waiting| !waiting.is_closed());
            calls.insert(id, sender);
        }
        self.signal(Signal::Call(socket, id, interaction));
        Ok(timeout(patience, answer).await.ok().and_then(Result::ok))
    }

    /// Sends a signal to the nodes that may need it, including this one.
    pub(crate) fn signal(&self, signal: Signal) {
        let packet = postcard::serialize_with_flavor(&signal, vec![MARKER]).unwrap_or_default();
        if !self.handle_signal(signal)
            && let Some(peers) = self.shared.relay.peers.get()
        {
            drop(peers.try_send(packet.into()));
        }
    }

    /// Handles a peer's packet. One that cannot be decoded may come from a newer version.
    pub(crate) fn receive_signal(&self, packet: &[u8]) {
        if let Some(Ok(signal)) = packet.strip_prefix(&[MARKER]).map(postcard::from_bytes) {
            self.handle_signal(signal);
        }
    }

    /// Returns whether the signal was for this node alone.
    fn handle_signal(&self, signal: Signal) -> bool {
        let relay = &self.shared.relay;
        match signal {
            Signal::Call(socket, id, interaction) => {
                let Some(socket) = relay.tables().sockets.get(&socket).cloned() else {
                    return false;
                };
                match interaction {
                    Some(interaction) => drop(socket.try_send((id, interaction))),
                    None => self.signal(Signal::Answer(id, String::new())),
                }
                true
            }
            Signal::Answer(id, reply) => {
                let waiting = relay.tables().calls.remove(&id);
                waiting.map(|it| it.send(reply)).is_some()
            }
            Signal::WithControls(bot, message, controls) => self.handle_signal(Signal::Ephemeral(
                bot,
                Ephemeral { controls: Some(controls), ..message },
            )),
            Signal::Ephemeral(bot, message) => {
                self.shared
                    .presence
                    .update(|tables, _| tables.subscribers.show(bot, &Arc::new(message)));
                false
            }
        }
    }
}
