//! Presence and typing. Both live only in memory and need no leader.
//!
//! ```text
//! sockets ──► roster: who is connected to which node ◄──► driver ◄──► peers
//!    ▲          │ batched changes
//!    └───── subscribers: which socket watches which user or conversation
//! ```
//!
//! `roster` and `subscribers` are deterministic state machines. `Hub` adds the lock, the clock and the wakeups.
//! The service layer checks permissions.

mod packet;
mod roster;
mod subscribers;

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use chat::{AccountId, ConversationId, bots::cards::Card};
use replicated_log::{node::Broadcast, threads::broadcast::BroadcastChannels};
use serde::{Deserialize, Serialize};
use tokio::{sync::Notify, time::sleep_until};

pub(crate) use self::subscribers::{Pending, SocketId};
use self::{packet::Packet, roster::Roster, subscribers::Subscribers};
use crate::genesis::random_u128;

/// A user's presence. The greatest value among a user's sockets applies. The order is also the wire format.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum Presence {
    /// Not connected, or hidden.
    #[default]
    Offline,
    /// Connected, but idle on every socket.
    Away,
    /// Connected and active.
    Online,
}

impl Presence {
    /// The name that the API uses.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Offline => "offline",
            Self::Away => "away",
            Self::Online => "online",
        }
    }
}

/// A conversation that can be viewed and typed in.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub enum ConversationKey {
    /// A channel or group DM.
    Channel(ConversationId),
    /// A direct conversation, the lower account id first. It has no id of its own before its first message.
    Direct(AccountId, AccountId),
}

/// A bot's message that only one user sees, and that is not stored.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub struct Ephemeral {
    /// The user who sees it.
    pub user: AccountId,
    /// The conversation in which it appears.
    pub conversation: ConversationKey,
    /// The `seq` of the thread's root.
    pub thread: Option<u64>,
    /// Its Markdown.
    pub text: String,
    /// The cards that lay out the text.
    pub cards: Vec<Card>,
    /// Sent separately, because older nodes know only the other fields.
    #[serde(skip)]
    pub controls: Option<Controls>,
}

/// The buttons of an [`Ephemeral`] message, or of the one that replaces it after a click.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Controls {
    /// A random id. A later message with the same id replaces this one, or removes it if it has no text.
    pub id: u64,
    /// The buttons.
    pub buttons: Vec<chat::bots::layout::Button>,
    /// For each button, the number of cards before it; may be empty.
    pub positions: Vec<u8>,
}

/// A typing notification.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct Typing {
    pub(crate) account: AccountId,
    pub(crate) conversation: ConversationKey,
    /// The `seq` of the thread's root.
    pub(crate) thread: Option<u64>,
}

/// The signal that a socket has pending updates.
#[derive(Clone, Debug, Default)]
pub struct Wakeup(Arc<Notify>);

impl Wakeup {
    /// Waits for the signal. A signal that was sent earlier is not lost.
    pub async fn wait(&self) {
        self.0.notified().await;
    }

    fn wake(&self) {
        self.0.notify_one();
    }
}

/// The presence state of a node, shared by its sockets and its presence task.
#[derive(Debug)]
pub(crate) struct Hub {
    tables: Mutex<Tables>,
    /// Wakes the presence task when its deadline moves closer.
    rescheduled: Notify,
}

/// The state machines behind the hub's lock.
#[derive(Debug)]
pub(crate) struct Tables {
    pub(crate) roster: Roster,
    pub(crate) subscribers: Subscribers,
}

impl Tables {
    fn deadline(&self) -> Instant {
        let deadline = self.roster.deadline();
        self.subscribers.deadline().map_or(deadline, |other| other.min(deadline))
    }
}

impl Default for Hub {
    fn default() -> Self {
        let roster = Roster::new(random_u128(), now());
        let tables = Mutex::new(Tables { roster, subscribers: Subscribers::default() });
        Self { tables, rescheduled: Notify::new() }
    }
}

impl Hub {
    /// Runs `change` under the lock, with the current time.
    pub(crate) fn update<T>(&self, change: impl FnOnce(&mut Tables, Instant) -> T) -> T {
        let mut tables = self.lock();
        let before = tables.deadline();
        let result = change(&mut tables, now());
        if tables.deadline() < before {
            self.rescheduled.notify_one();
        }
        result
    }

    /// Exchanges packets with the peers and delivers changes to the sockets. Packets that are not about presence
    /// go to `other`. Never returns.
    pub(crate) async fn run(&self, mut peers: BroadcastChannels, other: impl Fn(&[u8]) + Sync) {
        loop {
            let deadline = self.lock().deadline();
            tokio::select! {
                () = sleep_until(deadline.into()) => {}
                () = self.rescheduled.notified() => {}
                Some(event) = peers.incoming.recv() => self.on_peer(event, &other),
            }
            for packet in self.tick() {
                // The peers detect a dropped update by its version.
                drop(peers.outgoing.try_send(packet.encode()));
            }
        }
    }

    fn on_peer(&self, event: Broadcast, other: impl Fn(&[u8])) {
        match event {
            Broadcast::Connected => self.lock().roster.announce(now()),
            Broadcast::Packet(bytes) => match Packet::decode(&bytes) {
                Some(packet) => self.lock().roster.receive(packet, now()),
                None => other(&bytes),
            },
        }
    }

    /// Does the work that is due, and returns the packets to broadcast.
    fn tick(&self) -> Vec<Packet> {
        let mut tables = self.lock();
        let output = tables.roster.tick(now());
        tables.subscribers.publish(&output.changes, &output.typing);
        tables.subscribers.tick(now());
        drop(tables);
        output.packets
    }

    fn lock(&self) -> MutexGuard<'_, Tables> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The time on the runtime's clock, which tests can pause.
fn now() -> Instant {
    tokio::time::Instant::now().into_std()
}

#[cfg(test)]
mod tests;
