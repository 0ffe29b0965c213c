//! Presence and typing for clients: names, permissions and limits.
//!
//! Nothing here counts against an account's request rate limit, waits for a leader or writes to the log. A typing
//! notification is checked against the current permissions twice: when it is sent, and when it is delivered.

use std::time::{Duration, Instant};

use chat::{AccountId, State, Target};
use replicated_log::threads::broadcast::BroadcastChannels;
use tokio::sync::watch;

use super::{ephemeral::EphemeralView, users::lookup_username};
pub use crate::presence::Presence;
use crate::{
    presence::{ConversationKey, Hub, Pending, SocketId, Typing, Wakeup},
    service::{Caller, RequestContext, Service, ServiceError},
};

/// Users that one socket watches, or that one request names.
pub const WATCHED_USERS_MAX: usize = 500;
/// The minimum interval between two changes of a socket's watched users. In between, the newest request waits.
const WATCH_INTERVAL: Duration = Duration::from_millis(200);

/// The presence of one connection's user, and the connection's subscriptions. Dropping it ends both.
#[derive(Debug)]
pub struct PresenceSession {
    service: Service,
    caller: Caller,
    socket: SocketId,
    wakeup: Wakeup,
    is_idle: bool,
    /// The names of a `watch` request that waits for `watch_allowed_at`.
    deferred_watch: Option<Vec<String>>,
    watch_allowed_at: Instant,
}

/// The updates for one connection.
#[derive(Debug)]
pub struct PresenceUpdates {
    /// The presence of watched users, by username.
    pub users: Vec<(String, Presence)>,
    /// The members who are typing in the viewed conversation.
    pub typing: Vec<TypingView>,
    /// The messages of bots that are for this user alone.
    pub ephemeral: Vec<EphemeralView>,
}

/// A typing notification as its recipient sees it.
#[derive(Debug)]
pub struct TypingView {
    /// `#channel` or `@user`.
    pub conversation: String,
    /// The username of the member who is typing.
    pub user: String,
    /// The `seq` of the thread's root.
    pub thread: Option<u64>,
}

impl Service {
    /// Exchanges presence with the other nodes and delivers it to the connections, until `stop` is true.
    pub async fn exchange_presence(
        self,
        peers: BroadcastChannels,
        mut stop: watch::Receiver<bool>,
    ) {
        self.shared.relay.connect(peers.outgoing.clone());
        self.inner.timeline.connect(peers.outgoing.clone());
        let on_other_packet = |packet: &[u8]| {
            self.receive_signal(packet);
            self.receive_findings(packet);
            self.inner.timeline.receive(packet);
        };
        tokio::select! {
            () = self.shared.presence.run(peers, on_other_packet) => {}
            _ = stop.wait_for(|stop| *stop) => {}
        }
    }
}

impl RequestContext {
    /// Returns the username and current presence of these users, in the given order. Unknown names are omitted.
    ///
    /// # Errors
    /// There are more than [`WATCHED_USERS_MAX`] names, or the session has ended.
    pub fn presence(
        &self,
        caller: Caller,
        names: &[impl AsRef<str>],
    ) -> Result<Vec<(String, Presence)>, ServiceError> {
        check_count(names.len())?;
        let users: Vec<_> = read_in_session(&self.service, caller, |state| {
            let user = |id| Some((state.name(id)?, Some(id).filter(|id| is_visible(state, *id))));
            accounts(state, caller.account, names).filter_map(user).collect()
        })?;
        Ok(self.service.shared.presence.update(|tables, _| {
            let presence =
                |id: Option<_>| id.map_or(Presence::Offline, |id| tables.roster.presence(id));
            users.into_iter().map(|(name, id)| (name, presence(id))).collect()
        }))
    }

    /// Makes the caller online for as long as the returned session exists.
    #[must_use]
    pub fn open_presence(&self, caller: Caller) -> PresenceSession {
        let is_hidden = self.read_untracked(|state| !is_visible(state, caller.account));
        let wakeup = Wakeup::default();
        let (socket, now) = self.service.shared.presence.update(|tables, now| {
            tables.roster.connect(caller.account, is_hidden, now);
            (tables.subscribers.open(caller.account, wakeup.clone()), now)
        });
        PresenceSession {
            service: self.service.clone(),
            caller,
            socket,
            wakeup,
            is_idle: false,
            deferred_watch: None,
            watch_allowed_at: now,
        }
    }
}

impl PresenceSession {
    /// Returns the signal to call [`take_updates`](Self::take_updates).
    #[must_use]
    pub fn wakeup(&self) -> Wakeup {
        self.wakeup.clone()
    }

    /// Replaces the set of watched users. Unknown names are ignored.
    ///
    /// # Errors
    /// There are more than [`WATCHED_USERS_MAX`] names.
    pub fn watch(&mut self, names: Vec<String>) -> Result<(), ServiceError> {
        check_count(names.len())?;
        self.deferred_watch = Some(names);
        self.apply_watch();
        Ok(())
    }

    /// Applies the waiting `watch` request, or schedules a wakeup for the time when that is allowed.
    fn apply_watch(&mut self) {
        let Some(names) = &self.deferred_watch else { return };
        let is_allowed = self.hub().update(|tables, now| {
            if now < self.watch_allowed_at {
                tables.subscribers.wake_at(self.socket, self.watch_allowed_at);
            }
            now >= self.watch_allowed_at
        });
        if !is_allowed {
            return;
        }
        let watched =
            accounts(&self.service.inner.fold.state(), self.caller.account, names).collect();
        self.watch_allowed_at = self.hub().update(|tables, now| {
            tables.subscribers.watch(self.socket, watched, |id| tables.roster.presence(id));
            now + WATCH_INTERVAL
        });
        self.deferred_watch = None;
    }

    /// Sets the open conversation. One that does not exist or is not visible counts as none, without an error.
    pub fn view(&self, conversation: Option<&str>) {
        let key = conversation.and_then(|label| {
            resolve(&self.service.inner.fold.state(), self.caller.account, label)
        });
        self.hub().update(|tables, _| tables.subscribers.view(self.socket, key));
    }

    /// Reports that the user is typing. Does nothing if the user may not write there or is over the rate limit.
    pub fn typing(&self, conversation: &str, thread: Option<u64>) {
        if self.caller.scope == Some(chat::api_tokens::TokenScope::Read) {
            return;
        }
        let account = self.caller.account;
        let allowed = read_in_session(&self.service, self.caller, |state| {
            resolve(state, account, conversation).filter(|key| may_type(state, account, *key))
        });
        if let Ok(Some(conversation)) = allowed {
            let typing = Typing { account, conversation, thread };
            self.hub().update(|tables, now| tables.roster.typing(typing, now));
        }
    }

    /// Sets whether the user is idle on this connection.
    pub fn set_idle(&mut self, is_idle: bool) {
        if self.is_idle != is_idle {
            self.is_idle = is_idle;
            self.hub()
                .update(|tables, now| tables.roster.set_idle(self.caller.account, is_idle, now));
        }
    }

    /// Sets whether the connection skips the typing notifications of conversations with many viewers.
    pub fn set_quiet(&self, is_quiet: bool) {
        self.hub().update(|tables, _| tables.subscribers.set_quiet(self.socket, is_quiet));
    }

    /// Applies the user's `presence` preference. Call it whenever a preference may have changed.
    pub fn reload_preference(&self) {
        let account = self.caller.account;
        let is_hidden = !is_visible(&self.service.inner.fold.state(), account);
        self.hub().update(|tables, now| tables.roster.set_hidden(account, is_hidden, now));
    }

    /// Removes and returns the pending updates.
    ///
    /// # Errors
    /// The session has ended.
    pub fn take_updates(&mut self) -> Result<PresenceUpdates, ServiceError> {
        self.apply_watch();
        let Pending { users, typing, ephemeral } =
            self.hub().update(|tables, _| tables.subscribers.take(self.socket));
        let reader = self.caller.account;
        read_in_session(&self.service, self.caller, |state| {
            let users = users
                .into_iter()
                .filter(|(id, _)| state.knows(reader, *id))
                .filter_map(|(id, presence)| Some((state.name(id)?, presence)));
            let typing = typing.into_iter().filter_map(|typing| typing_view(state, reader, typing));
            let ephemeral = ephemeral
                .into_iter()
                .filter_map(|(bot, it)| EphemeralView::of(&self.service, state, bot, it));
            PresenceUpdates {
                users: users.collect(),
                typing: typing.collect(),
                ephemeral: ephemeral.collect(),
            }
        })
    }

    fn hub(&self) -> &Hub {
        &self.service.shared.presence
    }
}

impl Drop for PresenceSession {
    fn drop(&mut self) {
        // A user who was signed out or suspended is not about to reconnect.
        let may_return = read_in_session(&self.service, self.caller, |_| ()).is_ok();
        self.hub().update(|tables, now| {
            tables.subscribers.close(self.socket);
            tables.roster.disconnect(self.caller.account, self.is_idle, may_return, now);
        });
    }
}

/// Reads the current state, unless the session has ended.
fn read_in_session<T>(
    service: &Service,
    caller: Caller,
    read: impl FnOnce(&State) -> T,
) -> Result<T, ServiceError> {
    let (now_us, state) = (service.clock_us(), service.inner.fold.state());
    caller.check_current(&state, now_us)?;
    Ok(read(&state))
}

fn check_count(names: usize) -> Result<(), ServiceError> {
    if names <= WATCHED_USERS_MAX {
        return Ok(());
    }
    Err(ServiceError::malformed(format!(
        "presence is limited to {WATCHED_USERS_MAX} users at a time"
    )))
}

/// The accounts that have these names, of those that `reader` knows.
fn accounts(
    state: &State,
    reader: AccountId,
    names: &[impl AsRef<str>],
) -> impl Iterator<Item = AccountId> {
    names
        .iter()
        .filter_map(move |name| state.find_user(reader, &lookup_username(name.as_ref()).ok()?))
}

/// Whether others may see the account's presence and typing.
fn is_visible(state: &State, account: AccountId) -> bool {
    let is_active =
        !state.is_deleted(account) && state.account(account).is_some_and(|it| !it.suspended);
    is_active
        && !state.preferences(account).any(|(key, value)| key == "presence" && value == "hidden")
}

/// The conversation that `reader` calls `label`, if it is visible.
pub(super) fn resolve(state: &State, reader: AccountId, label: &str) -> Option<ConversationKey> {
    let target = Target::parse(label).ok()?;
    if let Target::User(name) = &target {
        let other = state.find_user(reader, name)?;
        return Some(ConversationKey::Direct(reader.min(other), reader.max(other)));
    }
    state.resolve(reader, &target).ok()?.map(ConversationKey::Channel)
}

/// The conversation's label for one of its members, or `None` for anybody else.
pub(super) fn member_label(
    state: &State,
    account: AccountId,
    key: ConversationKey,
) -> Option<String> {
    match key {
        ConversationKey::Channel(id) => {
            state.is_member(account, id).then(|| state.label(account, id))?
        }
        ConversationKey::Direct(own, other) | ConversationKey::Direct(other, own)
            if own == account =>
        {
            Some(format!("@{}", state.name(other)?))
        }
        ConversationKey::Direct(..) => None,
    }
}

/// Whether the account may write to the conversation and does not hide its typing.
fn may_type(state: &State, account: AccountId, key: ConversationKey) -> bool {
    let Some(label) = member_label(state, account, key) else { return false };
    let is_open = |name| state.channel(account, name).is_ok_and(|channel| !channel.archived);
    label.strip_prefix('#').is_none_or(is_open) && is_visible(state, account)
}

fn typing_view(state: &State, reader: AccountId, typing: Typing) -> Option<TypingView> {
    let Typing { account, conversation: key, thread } = typing;
    let (conversation, user) = (member_label(state, reader, key)?, state.name(account)?);
    (may_type(state, account, key) && state.knows(reader, account) && state.knows(account, reader))
        .then_some(TypingView { conversation, user, thread })
}
