//! Event subscriptions: an account's missed messages after a cursor, followed by live events.
//!
//! Invariants:
//! - no gaps or duplicates: a subscriber reads buffered events in index order, and is disconnected if an unread one
//!   is evicted;
//! - a coalescing subscriber gets digests in place of deferred events, which its cursor may pass;
//! - nothing is delivered to a session that has ended;
//! - the cursor advances only when the gateway confirms a write.

mod client_event;
mod digest;

use std::{future::poll_fn, task::Poll};

use chat::{AccountId, Change, Event, MessageMeta, MessageView, State};
use machine::SMALL_AUDIENCE_MAX;
use tokio::sync::watch;

use self::client_event::{client_event, implied_events};
pub use self::{
    client_event::ClientEvent,
    digest::{DigestDelivery, DigestVersion, DigestView, Reactors},
};
use crate::{
    fold::{BufferedEvent, Lagged, Subscriber},
    service::{Caller, RequestContext, Service, ServiceError, error::Kind},
};

/// Messages read from the log at a time during replay.
pub const REPLAY_PAGE: usize = 128;

/// The form in which an event is delivered to one subscriber.
#[derive(Clone, Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "a box would cost an allocation for each delivered event"
)]
pub enum Delivery<T> {
    /// The event is not visible to the subscriber.
    Hidden,
    /// The gateway's cached rendering of the event.
    Cached(T),
    /// An event that the gateway must render.
    ClientEvent {
        /// The event.
        event: ClientEvent,
        /// Whether it is the same for all subscribers, now and later, and so can be cached.
        is_for_all: bool,
    },
}

/// One account's stream of events, in log order.
#[derive(Debug)]
pub struct Subscription {
    context: RequestContext,
    caller: Caller,
    subscriber: Subscriber,
    /// The index at which the subscription was opened.
    opened: u64,
    /// Events up to this index were handed to the gateway.
    dispatched: u64,
    /// Events up to this index were written to the client or are not visible to it.
    cursor: u64,
    /// Whether some events were handed out but not yet written.
    has_unwritten: bool,
    /// During a replay, the range of entries that remains after the last page, and the messages in it.
    backlog: Option<((u64, u64), chat::Backlog)>,
}

/// The start of a subscription.
#[derive(Clone, Copy, Debug, Default)]
pub struct Resume {
    /// The cursor of the last event that the client has, or `None` to start now.
    pub after: Option<u64>,
    /// Whether the client accepts digests in place of minor events with a large audience.
    pub coalesce: bool,
    /// The index up to which the client has all events, deferred or not. It implies `coalesce`, and defaults to the
    /// cursor.
    pub settled: Option<u64>,
}

impl Service {
    /// Wakes subscribers for digests and for events with a large audience, until `stop` becomes true.
    pub async fn pace_fan_out(self, mut stop: watch::Receiver<bool>) {
        tokio::select! {
            () = self.inner.fold.wake_backlog() => {}
            () = self.inner.fold.announce_digests() => {}
            _ = stop.wait_for(|stop| *stop) => {}
        }
    }
}

impl RequestContext {
    /// Subscribes to events after a cursor, or from now on without one.
    ///
    /// # Errors
    /// The cursor is beyond the end of the log, or no leader could be confirmed in time.
    pub async fn subscribe(
        &self,
        caller: Caller,
        after: Option<u64>,
    ) -> Result<Subscription, ServiceError> {
        self.resume(caller, Resume { after, ..Resume::default() }).await
    }

    /// Like [`subscribe`](Self::subscribe), for a client that may coalesce.
    ///
    /// # Errors
    /// A cursor is beyond the end of the log, or no leader could be confirmed in time.
    pub async fn resume(
        &self,
        caller: Caller,
        Resume { after, coalesce, settled }: Resume,
    ) -> Result<Subscription, ServiceError> {
        let now = self.barrier().await?;
        let cursor = after.unwrap_or(now).max(settled.unwrap_or_default());
        if cursor > now {
            return Err(cursor_ahead(cursor, now));
        }
        let may_coalesce = self.read_untracked(|state| {
            caller.check_current(state, self.service.clock_us())?;
            // Only a large team has digests, so a guest gets them only if a channel shows the same.
            Ok::<_, ServiceError>(
                !caller.is_guest || state.largest_channel_of(caller.account) > SMALL_AUDIENCE_MAX,
            )
        })?;
        let settled = settled.or_else(|| coalesce.then_some(cursor)).filter(|_| may_coalesce);
        let subscriber = self.service.inner.fold.subscribe(caller.account, cursor, settled);
        Ok(Subscription {
            context: self.clone(),
            caller,
            subscriber,
            opened: now,
            dispatched: cursor,
            cursor,
            has_unwritten: false,
            backlog: None,
        })
    }
}

impl Subscription {
    /// Returns the cursor from which a later subscription resumes.
    #[must_use]
    pub fn cursor(&self) -> u64 {
        if self.has_unwritten {
            return self.cursor;
        }
        let delivered = self.context.service.inner.fold.delivered_upto(&self.subscriber);
        self.cursor.max(self.dispatched).max(delivered.unwrap_or_default())
    }

    /// Returns the range of events that are no longer buffered, if any. Pass it to [`replay`](Self::replay).
    pub fn missed(&mut self) -> Option<Lagged> {
        self.poll_events(0).err()
    }

    /// Reads the next missed messages from the log, or none at the end. Call [`written`](Self::written) with the id
    /// of each before requesting more.
    ///
    /// # Errors
    /// The session has ended, or this node cannot read its log.
    pub async fn replay(&mut self, missed: Lagged) -> Result<Vec<MessageView>, ServiceError> {
        // Starting a backlog visits every conversation, so the last one continues if the client has all of its page.
        let previous =
            self.backlog.take().filter(|(range, _)| *range == (self.cursor, missed.upto));
        let (mut page, backlog) = self.read_state(|state| {
            let mut backlog =
                previous.map_or_else(|| state.backlog(self.caller.account, self.cursor), |it| it.1);
            (backlog.page(state, REPLAY_PAGE), backlog)
        })?;
        page.retain(|meta| meta.id.0 <= missed.upto);
        self.backlog = page.last().map(|last| ((last.id.0, missed.upto), backlog));
        if page.is_empty() {
            self.written(missed.upto);
            self.dispatched = self.dispatched.max(self.cursor);
        }
        self.context.messages(self.caller.account, &page).await
    }

    /// Waits for up to `count_max` events. The list is empty if only [digests](Self::next_digest) are pending, or
    /// after an entry that has no event but may have ended the session. Cancel safe.
    ///
    /// # Errors
    /// The subscriber lagged and events were evicted.
    pub async fn next(&mut self, count_max: usize) -> Result<Vec<BufferedEvent>, Lagged> {
        poll_fn(|task| {
            self.subscriber.register_waker(task.waker());
            let events = self.ready(count_max).transpose();
            let events = events.or_else(|| self.subscriber.next_digest().map(|_| Ok(Vec::new())));
            events.map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Returns up to `count_max` pending events without waiting.
    ///
    /// # Errors
    /// The subscriber lagged and events were evicted.
    pub fn ready(&mut self, count_max: usize) -> Result<Option<Vec<BufferedEvent>>, Lagged> {
        let events = self.poll_events(count_max)?;
        self.has_unwritten |= events.is_some();
        Ok(events)
    }

    fn poll_events(&mut self, count_max: usize) -> Result<Option<Vec<BufferedEvent>>, Lagged> {
        self.context.service.inner.fold.poll_events(
            &self.subscriber,
            &mut self.dispatched,
            count_max,
        )
    }

    /// Resolves events into their form for this account, each with its index. `cached` looks up the gateway's cached
    /// rendering at an index, either the shared one or that of a message that this client sent. Call
    /// [`written`](Self::written) for each once the client has it.
    ///
    /// # Errors
    /// The session has ended, or this node cannot read its log.
    pub async fn resolve<T: Send>(
        &self,
        events: &[BufferedEvent],
        cached: impl Fn(u64) -> Option<T> + Send,
    ) -> Result<Vec<(u64, Delivery<T>)>, ServiceError> {
        let reader = self.caller.account;
        let resolved: Vec<_> = self.read_state(|state| {
            // After a reconnect, nearly all events are of other people's channels. The last one advances the cursor.
            let last = events.last().map(|last| last.index);
            let is_needed = |it: &&BufferedEvent| {
                Some(it.index) == last
                    || state.conversation_audience(&it.event).is_none()
                    || state.sees(reader, &it.event)
            };
            events
                .iter()
                .filter(is_needed)
                .map(|it| (it, resolve_event(state, reader, self.opened, it, &cached)))
                .collect()
        })?;
        let mut deliveries = Vec::with_capacity(resolved.len());
        for (buffered, resolved) in resolved {
            let delivery = match resolved {
                Resolved::Ready(delivery) => delivery,
                Resolved::Edited(meta) => Box::pin(self.resolve_edited(buffered, meta)).await?,
            };
            if matches!(
                buffered.event,
                Event::Channel { .. }
                    | Event::AccountRenamed { .. }
                    | Event::ChannelDeleted { .. }
                    | Event::InviteAccepted { .. }
                    | Event::Member { change: Change::Left, .. }
                    | Event::Preference { .. }
            ) {
                let implied =
                    self.context.read_untracked(|state| implied_events(state, reader, buffered));
                deliveries.extend(implied.into_iter().map(|what| {
                    (buffered.index, Delivery::ClientEvent { event: what, is_for_all: false })
                }));
            }
            deliveries.push((buffered.index, delivery));
        }
        Ok(deliveries)
    }

    /// Resolves an event whose message was edited later, reading the current body from the log.
    async fn resolve_edited<T>(
        &self,
        buffered: &BufferedEvent,
        meta: MessageMeta,
    ) -> Result<Delivery<T>, ServiceError> {
        let reader = self.caller.account;
        let message = self.context.messages(reader, &[meta]).await?.pop();
        let what = self.context.read_untracked(|state| {
            client_event(state, reader, buffered.event, buffered, || message)
        });
        Ok(what.map_or(Delivery::Hidden, |what| Delivery::ClientEvent {
            event: what,
            is_for_all: false,
        }))
    }

    /// Confirms that the event or message at this index was written or skipped.
    pub fn written(&mut self, index: u64) {
        self.cursor = self.cursor.max(index);
    }

    /// Confirms that all events handed out were written.
    pub fn all_written(&mut self) {
        self.has_unwritten = false;
    }

    /// Checks that the session is still valid.
    ///
    /// # Errors
    /// It has ended.
    pub fn check_session(&self) -> Result<(), ServiceError> {
        self.read_state(|_| ())
    }

    /// Reads the state, unless the session has ended.
    fn read_state<T>(&self, read: impl FnOnce(&State) -> T) -> Result<T, ServiceError> {
        let now_us = self.context.service.clock_us();
        self.context.read_untracked(|state| {
            self.caller.check_current(state, now_us)?;
            Ok(read(state))
        })
    }
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.context.service.inner.fold.unsubscribe(&self.subscriber);
    }
}

/// The result of resolving an event against the state.
enum Resolved<T> {
    Ready(Delivery<T>),
    /// The message was edited after this event, so its current body must be read.
    Edited(MessageMeta),
}

fn resolve_event<T>(
    state: &State,
    reader: AccountId,
    opened: u64,
    buffered: &BufferedEvent,
    cached: &impl Fn(u64) -> Option<T>,
) -> Resolved<T> {
    // A non-member who connects after a channel has become private must not learn its name from an old cursor.
    let is_too_late = matches!(buffered.event, Event::MadePrivate { index, conversation }
        if index <= opened && !state.reads(reader, conversation));
    if is_too_late || !state.sees(reader, &buffered.event) {
        return Resolved::Ready(Delivery::Hidden);
    }
    let meta = buffered.event.message().and_then(|(id, seq)| state.message_at(reader, id, seq));
    if let Some(meta) = meta
        && meta.body.is_some_and(|body| body != buffered.index)
    {
        return Resolved::Edited(meta);
    }
    let is_for_all = is_same_for_all(state, reader, buffered, meta.as_ref());
    let is_own_unedited =
        meta.is_some_and(|it| it.author == reader && it.body == Some(buffered.index));
    // A cached frame still names the files that have expired since it was rendered.
    if (is_for_all || is_own_unedited)
        && !meta.is_some_and(|meta| state.has_expired_files(&meta))
        && let Some(cached) = cached(buffered.index)
    {
        return Resolved::Ready(Delivery::Cached(cached));
    }
    let message = || {
        let meta = meta?;
        state.view(reader, &meta, meta.body.map(|_this| buffered.command()).as_ref())
    };
    let what = client_event(state, reader, buffered.event, buffered, message);
    Resolved::Ready(
        what.map_or(Delivery::Hidden, |what| Delivery::ClientEvent { event: what, is_for_all }),
    )
}

/// Whether the event looks the same to all subscribers, now and later. It can differ because each side of a DM has
/// its own label, a message can be hidden for one user, and a deleted account loses its name.
fn is_same_for_all(
    state: &State,
    reader: AccountId,
    buffered: &BufferedEvent,
    meta: Option<&MessageMeta>,
) -> bool {
    let has_author = meta.is_some_and(|meta| !state.is_deleted(meta.author));
    match buffered.event {
        Event::Message { conversation, .. } | Event::Edited { conversation, .. } => {
            has_author
                && meta.is_some_and(|meta| meta.body.is_some())
                && state.is_channel(conversation)
        }
        Event::Deleted { conversation, only_for, .. } => {
            has_author && only_for.is_none() && state.is_channel(conversation)
        }
        Event::Reaction { conversation, account, .. } => {
            state.is_channel(conversation) && !state.is_deleted(account)
        }
        Event::Pins { conversation, .. } => state.is_channel(conversation),
        Event::Member { conversation, .. } => state.reads(reader, conversation),
        Event::AccountDeleted { .. } => true,
        Event::Read { .. }
        | Event::Channel { .. }
        | Event::ChannelDeleted { .. }
        | Event::AccountChanged { .. }
        | Event::AccountRenamed { .. }
        | Event::Preference { .. }
        | Event::Saved { .. }
        | Event::Scheduled { .. }
        | Event::Closed { .. }
        | Event::MadePrivate { .. }
        | Event::Emoji { .. }
        | Event::Thread { .. }
        | Event::ReadAll { .. }
        | Event::TeamChanged { .. }
        | Event::Previews { .. }
        | Event::InviteAccepted { .. }
        | Event::ImportEnded { .. }
        | Event::Expired { .. } => false,
    }
}

fn cursor_ahead(cursor: u64, now: u64) -> ServiceError {
    ServiceError::new(
        Kind::Conflict,
        "cursor_ahead",
        format!("the cursor {cursor} is beyond the log, which ends at {now}"),
        "a cursor is valid for one cluster only: subscribe without one",
    )
}
