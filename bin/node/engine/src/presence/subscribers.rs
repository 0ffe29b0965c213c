//! The users and the conversation that each socket of this node subscribes to, and its pending updates.
//!
//! A change costs work only for the sockets that subscribe to it. A socket that does not read holds at most one
//! pending value per watched user, and [`PENDING_TYPING_MAX`] typing notifications.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
    time::Instant,
};

use chat::AccountId;

use super::{ConversationKey, Ephemeral, Presence, Typing, Wakeup};

/// Typing notifications that wait for one socket. Further ones are dropped.
pub(super) const PENDING_TYPING_MAX: usize = 32;
/// Ephemeral messages that wait for one socket. Further ones are dropped.
pub(super) const PENDING_EPHEMERAL_MAX: usize = 16;
/// A conversation with more viewers on this node shows quiet sockets no typing.
pub(super) const TYPING_VIEWERS_MAX: usize = 100;

/// The id of a socket on this node.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct SocketId(u64);

/// The updates that wait for a socket.
#[derive(Debug, Default, Eq, PartialEq)]
pub(crate) struct Pending {
    pub(crate) users: BTreeMap<AccountId, Presence>,
    pub(crate) typing: Vec<Typing>,
    /// Each with its bot.
    pub(crate) ephemeral: Vec<(AccountId, Arc<Ephemeral>)>,
}

/// All sockets and their subscriptions.
#[derive(Debug, Default)]
pub(crate) struct Subscribers {
    next_id: u64,
    sockets: BTreeMap<SocketId, Subscriber>,
    /// The sockets that watch each user, with the presence that was last queued for them.
    watchers: BTreeMap<AccountId, BTreeMap<SocketId, Presence>>,
    viewers: BTreeSet<(ConversationKey, SocketId)>,
    /// The sockets that requested a later wakeup.
    timers: BTreeSet<(Instant, SocketId)>,
}

#[derive(Debug)]
struct Subscriber {
    account: AccountId,
    /// In ascending order.
    watched: Vec<AccountId>,
    viewing: Option<ConversationKey>,
    /// Whether the client has reported what it views, and so expects frames that are not in the log.
    has_view: bool,
    is_quiet: bool,
    pending: Pending,
    wakeup: Wakeup,
}

impl Subscribers {
    pub(crate) fn open(&mut self, account: AccountId, wakeup: Wakeup) -> SocketId {
        let id = SocketId(self.next_id);
        self.next_id += 1;
        let (watched, pending) = (Vec::new(), Pending::default());
        self.sockets.insert(
            id,
            Subscriber {
                account,
                watched,
                viewing: None,
                has_view: false,
                is_quiet: false,
                pending,
                wakeup,
            },
        );
        id
    }

    pub(crate) fn close(&mut self, id: SocketId) {
        self.watch(id, Vec::new(), |_| Presence::Offline);
        self.view(id, None);
        self.sockets.remove(&id);
    }

    /// Replaces the users that a socket watches, and queues the `current` presence of the new ones.
    pub(crate) fn watch(
        &mut self,
        id: SocketId,
        mut accounts: Vec<AccountId>,
        current: impl Fn(AccountId) -> Presence,
    ) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        accounts.sort_unstable();
        accounts.dedup();
        for removed in socket.watched.iter().filter(|old| accounts.binary_search(old).is_err()) {
            socket.pending.users.remove(removed);
            if let Some(watchers) = self.watchers.get_mut(removed) {
                watchers.remove(&id);
                if watchers.is_empty() {
                    self.watchers.remove(removed);
                }
            }
        }
        for added in accounts.iter().filter(|new| socket.watched.binary_search(new).is_err()) {
            let presence = current(*added);
            self.watchers.entry(*added).or_default().insert(id, presence);
            socket.pending.users.insert(*added, presence);
        }
        socket.watched = accounts;
        if !socket.pending.users.is_empty() {
            socket.wakeup.wake();
        }
    }

    /// Sets the conversation whose typing notifications a socket receives.
    pub(crate) fn view(&mut self, id: SocketId, conversation: Option<ConversationKey>) {
        let Some(socket) = self.sockets.get_mut(&id) else { return };
        socket.has_view = true;
        if let Some(old) = mem::replace(&mut socket.viewing, conversation) {
            self.viewers.remove(&(old, id));
        }
        self.viewers.extend(conversation.map(|new| (new, id)));
        socket.pending.typing.retain(|typing| Some(typing.conversation) == conversation);
    }

    pub(crate) fn set_quiet(&mut self, id: SocketId, is_quiet: bool) {
        self.sockets.entry(id).and_modify(|socket| socket.is_quiet = is_quiet);
    }

    /// Removes and returns a socket's pending updates.
    pub(crate) fn take(&mut self, id: SocketId) -> Pending {
        self.sockets.get_mut(&id).map(|socket| mem::take(&mut socket.pending)).unwrap_or_default()
    }

    /// Queues updates for the sockets that subscribe to them.
    pub(super) fn publish(&mut self, changes: &[(AccountId, Presence)], typing: &[Typing]) {
        for (account, presence) in changes {
            for (id, last) in self.watchers.get_mut(account).into_iter().flatten() {
                if mem::replace(last, *presence) != *presence
                    && let Some(socket) = self.sockets.get_mut(id)
                {
                    socket.pending.users.insert(*account, *presence);
                    socket.wakeup.wake();
                }
            }
        }
        for typing in typing {
            let key = typing.conversation;
            let viewers = self.viewers.range((key, SocketId(0))..=(key, SocketId(u64::MAX)));
            let is_large = viewers.clone().nth(TYPING_VIEWERS_MAX).is_some();
            for (_, id) in viewers {
                if let Some(socket) = self.sockets.get_mut(id)
                    && socket.account != typing.account
                    && !(is_large && socket.is_quiet)
                    && socket.pending.typing.len() < PENDING_TYPING_MAX
                {
                    socket.pending.typing.push(*typing);
                    socket.wakeup.wake();
                }
            }
        }
    }

    /// Queues a bot's message for the sockets of its user.
    pub(crate) fn show(&mut self, bot: AccountId, message: &Arc<Ephemeral>) {
        for socket in
            self.sockets.values_mut().filter(|it| it.account == message.user && it.has_view)
        {
            if socket.pending.ephemeral.len() < PENDING_EPHEMERAL_MAX {
                socket.pending.ephemeral.push((bot, Arc::clone(message)));
                socket.wakeup.wake();
            }
        }
    }

    /// Wakes a socket at a later time.
    pub(crate) fn wake_at(&mut self, id: SocketId, at: Instant) {
        self.timers.insert((at, id));
    }

    /// The time at which [`tick`](Self::tick) next has work.
    pub(super) fn deadline(&self) -> Option<Instant> {
        self.timers.first().map(|(at, _)| *at)
    }

    /// Wakes the sockets whose timers are due.
    pub(super) fn tick(&mut self, now: Instant) {
        for (_, id) in self.timers.extract_if(..=(now, SocketId(u64::MAX)), |_| true) {
            if let Some(socket) = self.sockets.get(&id) {
                socket.wakeup.wake();
            }
        }
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.sockets.is_empty() && self.watchers.is_empty() && self.viewers.is_empty()
    }
}
