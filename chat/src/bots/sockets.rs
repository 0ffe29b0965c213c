//! The bots that use Slack's API: which of a bot's sockets gets its events, and which events it has acknowledged.
//!
//! A socket may be on any node. That node logs its progress, so that the next socket continues on any other.
//!
//! Invariant: only the socket that gets the events changes the progress, and `upto` never decreases.

use alloc::{string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    apply::Entry,
    checkpoint::section::{Section, all, item},
    id::AccountId,
    limits::{SECOND_US, shrinkable},
    rejection::Rejection,
    state::State,
};

/// A socket does not get the events that were older than this when it took over.
pub const REPLAY_AGE_US_MAX: u64 = 600 * SECOND_US;
/// Events that may wait for their acknowledgement.
pub const UNACKNOWLEDGED_MAX: usize = shrinkable(1_024);
/// Unknown methods that are remembered for one bot.
pub const UNKNOWN_METHODS_MAX: usize = shrinkable(32);
/// Maximum size of a remembered method's name.
pub const METHOD_BYTES_MAX: usize = 80;

/// The random id of a socket.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct SocketId(pub u64);

/// The position of an event. A message that mentions the bot causes two.
#[derive(Clone, Copy, Debug, Default, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
pub struct Position {
    /// The entry that caused the event.
    pub index: u64,
    /// Whether it is the entry's second event.
    pub is_second: bool,
}

/// The events that a bot has received.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct Progress {
    /// The newest event that it has acknowledged.
    pub upto: Position,
    /// The older events that it has not acknowledged, in ascending order.
    pub unacknowledged: Vec<Position>,
}

/// A node's report about a bot. New variants are appended.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum SocketStep {
    /// A new socket gets the events.
    Open(SocketId),
    /// An idle socket gets the events, unless another has already taken over.
    TakeOver {
        /// The socket that has ended.
        ended: SocketId,
        /// The idle socket.
        by: SocketId,
    },
    /// A socket reports its progress.
    Acknowledge(SocketId, Progress),
    /// The bot has called a method that does not exist.
    UnknownMethod(String),
}

/// The state of a bot that uses Slack's API.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct BotClient {
    socket: Option<(SocketId, Progress)>,
    unknown_methods: Vec<String>,
}

impl Progress {
    /// Whether the bot still needs the event.
    #[must_use]
    pub fn lacks(&self, event: Position) -> bool {
        event > self.upto || self.unacknowledged.binary_search(&event).is_ok()
    }

    /// Counts all events up to the entry `index` as received.
    fn skip_to(&mut self, index: u64) {
        self.upto = self.upto.max(Position { index, is_second: true });
        self.unacknowledged.retain(|event| event.index > index);
    }

    fn is_valid(&self, applied: u64) -> bool {
        self.upto.index <= applied
            && self.unacknowledged.len() <= UNACKNOWLEDGED_MAX
            && self.unacknowledged.iter().chain([&self.upto]).is_sorted_by(|one, next| one < next)
    }
}

impl BotClient {
    fn is_new_method(&self, name: &str) -> bool {
        is_method(name)
            && self.unknown_methods.len() < UNKNOWN_METHODS_MAX
            && !self.unknown_methods.iter().any(|known| known == name)
    }
}

fn is_method(name: &str) -> bool {
    (1..=METHOD_BYTES_MAX).contains(&name.len())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'.')
}

impl State {
    pub(crate) fn apply_socket_step(
        &mut self,
        entry: Entry,
        bot: AccountId,
        step: &SocketStep,
    ) -> Result<(), Rejection> {
        if !self.bots.contains_key(&bot) {
            return Err(Rejection::NoSuchBot);
        }
        let mut client = self.bot_clients.get(&bot).cloned().unwrap_or_default();
        match (step, &mut client.socket) {
            (SocketStep::Open(new), None) => {
                let mut progress = Progress::default();
                progress.skip_to(entry.index);
                client.socket = Some((*new, progress));
            }
            (SocketStep::TakeOver { ended, .. }, Some((socket, _))) if ended != socket => {}
            (
                SocketStep::Open(new) | SocketStep::TakeOver { by: new, .. },
                Some((socket, progress)),
            ) => {
                *socket = *new;
                progress.skip_to(
                    self.last_received(bot, entry.time_us.saturating_sub(REPLAY_AGE_US_MAX)),
                );
            }
            (SocketStep::Acknowledge(by, new), Some((socket, progress))) => {
                if by == socket && new.upto >= progress.upto && new.is_valid(entry.index) {
                    progress.clone_from(new);
                }
            }
            (SocketStep::UnknownMethod(name), _) => {
                if !client.is_new_method(name) {
                    return Ok(());
                }
                client.unknown_methods.push(name.clone());
            }
            (SocketStep::TakeOver { .. } | SocketStep::Acknowledge(..), None) => return Ok(()),
        }
        self.bot_clients.insert(bot, client);
        Ok(())
    }

    /// The id of the last message that was sent to one of the bot's conversations before `time_us`, or 0.
    fn last_received(&self, bot: AccountId, time_us: u64) -> u64 {
        let last = self.account_known(bot).conversations.keys().filter_map(|id| {
            let conversation = self.conversation_known(*id);
            let post = conversation.posts.last_where(|post| post.time_us < time_us)?;
            // An imported message has an old time and a new id.
            (!conversation.is_imported(post.seq)).then_some(post.index)
        });
        last.max().unwrap_or(0)
    }

    /// The socket that gets the bot's events, with the progress. The socket may have ended.
    #[must_use]
    pub fn bot_socket(&self, bot: AccountId) -> Option<(SocketId, &Progress)> {
        self.bot_clients.get(&bot)?.socket.as_ref().map(|(socket, progress)| (*socket, progress))
    }

    pub(crate) fn unknown_methods(&self, bot: AccountId) -> &[String] {
        self.bot_clients.get(&bot).map_or(&[], |client| &client.unknown_methods)
    }

    /// Whether [`SocketStep::UnknownMethod`] would add this name.
    #[must_use]
    pub fn is_new_unknown_method(&self, bot: AccountId, name: &str) -> bool {
        self.bot_clients.get(&bot).map_or_else(|| is_method(name), |it| it.is_new_method(name))
    }
}

pub(crate) const BOT_CLIENTS: Section = Section {
    tag: 84,
    name: "bot_clients",
    items: |state| all(state.bot_clients.iter()),
    load: |state, bytes| {
        let (bot, client) = item::<(AccountId, BotClient)>(bytes)?;
        state.accounts.get(bot)?;
        state.bot_clients.push(bot, client).ok()
    },
    check: |state, policy| {
        for (&bot, BotClient { socket, unknown_methods }) in state.bot_clients.iter() {
            let mut require = policy.about(bot);
            require("missing_bot", state.bots.contains_key(&bot));
            require("invalid_progress", socket.iter().all(|it| it.1.is_valid(state.applied())));
            require("too_many_methods", unknown_methods.len() <= UNKNOWN_METHODS_MAX);
            require("invalid_name", unknown_methods.iter().all(|name| is_method(name)));
        }
    },
};
