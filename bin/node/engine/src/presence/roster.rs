//! The users who are connected to each node, as a state machine without clocks or I/O.
//!
//! Each node owns the list of its own users and broadcasts numbered changes to it. A peer that misses a version
//! requests the whole list. A list expires when its node stops sending heartbeats.
//!
//! Invariants:
//! - a hidden user's presence and typing never leave this node;
//! - while nothing changes, the only work is one heartbeat per [`HEARTBEAT_INTERVAL`].

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    time::{Duration, Instant},
};

use chat::AccountId;

use super::{
    Presence, Typing,
    packet::{Packet, SourceId},
};

/// The longest interval between two updates to the peers.
pub(super) const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(2);
/// A node's users go offline this long after its last packet.
pub(super) const SOURCE_TIMEOUT: Duration = Duration::from_secs(8);
/// A closed socket still counts for this long, so that a reload or a failover does not show.
pub(super) const GRACE_PERIOD: Duration = Duration::from_secs(5);
/// Presence changes are collected for this long.
pub(super) const BATCH_DELAY: Duration = Duration::from_millis(200);
/// Typing notifications are collected for this long. It is short because they should precede the message.
pub(super) const TYPING_DELAY: Duration = Duration::from_millis(100);
/// The minimum interval between a user's typing notifications.
pub(super) const TYPING_INTERVAL: Duration = Duration::from_secs(3);
/// The minimum interval between two broadcasts of the whole list.
pub(super) const SNAPSHOT_INTERVAL: Duration = Duration::from_secs(1);
/// Users in one node's list, which must fit into a packet. Further users appear offline.
pub(super) const USERS_PER_NODE_MAX: usize = 32_768;
/// Lists of other nodes, including those of their previous runs. Further ones are ignored until one expires.
pub(super) const SOURCES_MAX: usize = 64;
/// Typing notifications in one batch, from this node and from its peers each. Further ones are dropped.
pub(super) const TYPING_BATCH_MAX: usize = 1_024;

/// The presence of all users, as one node knows it.
#[derive(Debug)]
pub(crate) struct Roster {
    id: SourceId,
    local: BTreeMap<AccountId, LocalUser>,
    /// The ends of the grace periods, at most one per user.
    grace_ends: BTreeSet<(Instant, AccountId)>,
    /// This node's list, as last broadcast.
    announced: UserList,
    sources: BTreeMap<SourceId, Source>,
    /// The users whose presence may have changed since the last batch.
    changed: BTreeSet<AccountId>,
    local_typing: Vec<Typing>,
    remote_typing: Vec<Typing>,
    heartbeat_at: Instant,
    batch_at: Option<Instant>,
    typing_at: Option<Instant>,
    /// The time at which to request the lists that are incomplete.
    request_at: Option<Instant>,
    snapshot_at: Option<Instant>,
    snapshot_allowed_at: Instant,
}

/// A user with an open or recently closed socket on this node.
#[derive(Debug, Default)]
struct LocalUser {
    sockets: usize,
    idle_sockets: usize,
    is_hidden: bool,
    /// The end of the grace period, and the presence of the sockets that closed.
    grace: Option<(Instant, Presence)>,
    typed_at: Option<Instant>,
}

/// The users of one node who are not offline.
#[derive(Debug, Default)]
struct UserList {
    version: u64,
    users: BTreeMap<AccountId, Presence>,
}

/// This node's copy of a peer's list.
#[derive(Debug)]
struct Source {
    list: UserList,
    /// Whether an update was missed since the last snapshot.
    has_gap: bool,
    expires_at: Instant,
}

/// The result of [`Roster::tick`].
#[derive(Debug, Default)]
pub(super) struct Output {
    /// Packets for all peers.
    pub(super) packets: Vec<Packet>,
    /// The presence of the users for whom it may have changed.
    pub(super) changes: Vec<(AccountId, Presence)>,
    /// Typing notifications for this node's sockets.
    pub(super) typing: Vec<Typing>,
}

impl LocalUser {
    fn presence(&self) -> Presence {
        let open = match self.sockets {
            _ if self.is_hidden => return Presence::Offline,
            0 => Presence::Offline,
            sockets if sockets == self.idle_sockets => Presence::Away,
            _ => Presence::Online,
        };
        self.grace.map_or(open, |(_, closed)| open.max(closed))
    }
}

impl UserList {
    /// Sets a user's presence, unless the list is full. Returns whether the list changed.
    fn set(&mut self, account: AccountId, presence: Presence) -> bool {
        if presence == Presence::Offline {
            return self.users.remove(&account).is_some();
        }
        let fits = self.users.len() < USERS_PER_NODE_MAX || self.users.contains_key(&account);
        fits && self.users.insert(account, presence) != Some(presence)
    }
}

impl Roster {
    pub(super) fn new(id: SourceId, now: Instant) -> Self {
        Self {
            id,
            local: BTreeMap::new(),
            grace_ends: BTreeSet::new(),
            announced: UserList::default(),
            sources: BTreeMap::new(),
            changed: BTreeSet::new(),
            local_typing: Vec::new(),
            remote_typing: Vec::new(),
            heartbeat_at: now,
            batch_at: None,
            typing_at: None,
            request_at: None,
            snapshot_at: None,
            snapshot_allowed_at: now,
        }
    }

    /// A user's presence in the whole cluster.
    pub(crate) fn presence(&self, account: AccountId) -> Presence {
        let remote = self.sources.values().filter_map(|source| source.list.users.get(&account));
        remote.copied().fold(self.local_presence(account), Presence::max)
    }

    fn local_presence(&self, account: AccountId) -> Presence {
        self.local.get(&account).map_or(Presence::Offline, LocalUser::presence)
    }

    /// Adds an active socket.
    pub(crate) fn connect(&mut self, account: AccountId, is_hidden: bool, now: Instant) {
        self.update_user(account, now, |user| {
            user.sockets += 1;
            user.is_hidden = is_hidden;
        });
    }

    /// Removes a socket. With `may_return`, it still counts during the grace period.
    pub(crate) fn disconnect(
        &mut self,
        account: AccountId,
        was_idle: bool,
        may_return: bool,
        now: Instant,
    ) {
        self.update_user(account, now, |user| {
            user.sockets -= 1;
            user.idle_sockets -= usize::from(was_idle);
            let closed = if was_idle { Presence::Away } else { Presence::Online };
            let presence = user.grace.map_or(closed, |(_, earlier)| earlier.max(closed));
            user.grace = may_return.then_some((now + GRACE_PERIOD, presence));
        });
    }

    /// Records that an active socket became idle, or the reverse.
    pub(crate) fn set_idle(&mut self, account: AccountId, is_idle: bool, now: Instant) {
        self.update_user(account, now, |user| {
            if is_idle {
                user.idle_sockets += 1;
                // The report is newer than the state of any socket that has closed.
                user.grace = None;
            } else {
                user.idle_sockets -= 1;
            }
        });
    }

    /// Sets whether a connected user appears offline.
    pub(crate) fn set_hidden(&mut self, account: AccountId, is_hidden: bool, now: Instant) {
        self.update_user(account, now, |user| user.is_hidden = is_hidden);
    }

    fn update_user(
        &mut self,
        account: AccountId,
        now: Instant,
        change: impl FnOnce(&mut LocalUser),
    ) {
        let user = self.local.entry(account).or_default();
        let before = user.presence();
        if let Some((end, _)) = user.grace {
            self.grace_ends.remove(&(end, account));
        }
        change(user);
        let after = user.presence();
        if let Some((end, _)) = user.grace {
            self.grace_ends.insert((end, account));
        } else if user.sockets == 0 {
            self.local.remove(&account);
        }
        if after != before {
            self.mark_changed([account], now);
        }
    }

    fn mark_changed(&mut self, accounts: impl IntoIterator<Item = AccountId>, now: Instant) {
        self.changed.extend(accounts);
        if !self.changed.is_empty() {
            self.batch_at.get_or_insert(now + BATCH_DELAY);
        }
    }

    /// Queues a connected user's typing notification, unless the user is hidden or over the rate limit.
    pub(crate) fn typing(&mut self, typing: Typing, now: Instant) {
        let Some(user) = self.local.get_mut(&typing.account) else { return };
        let is_too_soon = user.typed_at.is_some_and(|typed_at| now < typed_at + TYPING_INTERVAL);
        if user.is_hidden || is_too_soon || self.local_typing.len() == TYPING_BATCH_MAX {
            return;
        }
        user.typed_at = Some(now);
        self.local_typing.push(typing);
        self.typing_at.get_or_insert(now + TYPING_DELAY);
    }

    /// Sends the next heartbeat at once, so that a new peer learns of this node.
    pub(super) fn announce(&mut self, now: Instant) {
        self.heartbeat_at = now;
    }

    /// Handles a peer's packet.
    pub(super) fn receive(&mut self, packet: Packet, now: Instant) {
        match packet {
            Packet::Update { source, version, mut changes } => {
                let Some(source) = self.refresh_source(source, now) else { return };
                let expected = source.list.version.wrapping_add(u64::from(!changes.is_empty()));
                source.has_gap |= version != expected;
                source.list.version = version;
                changes.retain(|(account, presence)| source.list.set(*account, *presence));
                if source.has_gap {
                    self.request_at = Some(now);
                }
                self.mark_changed(changes.into_iter().map(|(account, _)| account), now);
            }
            Packet::Snapshot { source, version, users } => {
                let Some(source) = self.refresh_source(source, now) else { return };
                let users = users.into_iter().take(USERS_PER_NODE_MAX).collect();
                let old = mem::replace(&mut source.list, UserList { version, users }).users;
                source.has_gap = false;
                let new = &source.list.users;
                let accounts = old.keys().chain(new.keys()).copied();
                let changed: Vec<_> = accounts.filter(|id| old.get(id) != new.get(id)).collect();
                self.mark_changed(changed, now);
            }
            Packet::SnapshotRequest { source } => {
                if source == self.id {
                    self.snapshot_at = Some(self.snapshot_allowed_at.max(now));
                }
            }
            Packet::Typing(typing) => {
                let capacity = TYPING_BATCH_MAX - self.remote_typing.len();
                self.remote_typing.extend(typing.into_iter().take(capacity));
                // The sender has already batched them.
                self.typing_at = Some(now);
            }
        }
    }

    /// Postpones a list's expiry and returns it. An unknown list starts empty at version 0, as on its own node.
    fn refresh_source(&mut self, id: SourceId, now: Instant) -> Option<&mut Source> {
        if !self.sources.contains_key(&id) {
            if self.sources.len() == SOURCES_MAX {
                return None;
            }
            self.announce(now);
        }
        let empty = || Source { list: UserList::default(), has_gap: false, expires_at: now };
        let source = self.sources.entry(id).or_insert_with(empty);
        source.expires_at = now + SOURCE_TIMEOUT;
        Some(source)
    }

    /// The time at which [`tick`](Self::tick) next has work.
    pub(super) fn deadline(&self) -> Instant {
        let timers = [self.batch_at, self.typing_at, self.request_at, self.snapshot_at];
        let expiries = self.sources.values().map(|source| source.expires_at);
        let grace_end = self.grace_ends.first().map(|(end, _)| *end);
        let all = timers.into_iter().flatten().chain(expiries).chain(grace_end);
        all.fold(self.heartbeat_at, Instant::min)
    }

    /// Does the work that is due.
    pub(super) fn tick(&mut self, now: Instant) -> Output {
        self.expire(now);
        let is_due = |timer: &mut Option<Instant>| timer.take_if(|at| *at <= now).is_some();
        let mut output = Output::default();
        let mut changes = Vec::new();
        if is_due(&mut self.batch_at) {
            for account in mem::take(&mut self.changed) {
                output.changes.push((account, self.presence(account)));
                let local = self.local_presence(account);
                if self.announced.set(account, local) {
                    changes.push((account, local));
                }
            }
        }
        if !changes.is_empty() || self.heartbeat_at <= now {
            self.announced.version += u64::from(!changes.is_empty());
            self.heartbeat_at = now + HEARTBEAT_INTERVAL;
            let (source, version) = (self.id, self.announced.version);
            output.packets.push(Packet::Update { source, version, changes });
        }
        if is_due(&mut self.snapshot_at) {
            self.snapshot_allowed_at = now + SNAPSHOT_INTERVAL;
            let (source, version) = (self.id, self.announced.version);
            let users = self.announced.users.clone().into_iter().collect();
            output.packets.push(Packet::Snapshot { source, version, users });
        }
        if is_due(&mut self.request_at) {
            let incomplete = self.sources.iter().filter(|(_, source)| source.has_gap);
            output
                .packets
                .extend(incomplete.map(|(id, _)| Packet::SnapshotRequest { source: *id }));
        }
        if is_due(&mut self.typing_at) {
            output.typing = mem::take(&mut self.remote_typing);
            if !self.local_typing.is_empty() {
                output.typing.extend(&self.local_typing);
                output.packets.push(Packet::Typing(mem::take(&mut self.local_typing)));
            }
        }
        output
    }

    /// Ends the grace periods that are over, and drops the lists of unresponsive nodes.
    fn expire(&mut self, now: Instant) {
        while let Some(&(_, account)) = self.grace_ends.first().filter(|(end, _)| *end <= now) {
            self.update_user(account, now, |user| user.grace = None);
        }
        let expired = self.sources.extract_if(.., |_, source| source.expires_at <= now);
        let users: Vec<_> = expired.flat_map(|(_, source)| source.list.users.into_keys()).collect();
        self.mark_changed(users, now);
    }
}
