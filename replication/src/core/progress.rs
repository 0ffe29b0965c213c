//! The leader's replication progress and flow control for one peer.
//!
//! ```text
//!           append accepted             conflict, link up
//!  Probe ────────────────► Stream ────────────────────────────────────► Probe
//!  one append at a time    a window of appends, limited in number and bytes
//! ```
//!
//! Invariants: `matched < next`. `matched` never decreases within a term, unless the peer reports that it lost
//! acknowledged entries. An entry is sent again only after a rejection or on a new link: a lane is a reliable stream,
//! so a second copy would only queue behind the first.

use std::collections::VecDeque;

use election::{Index, Micros, StoreId};

use super::{backoff::Backoff, learner::CatchingUp, shrink::FenceState};
use crate::{FetchId, Fitness, Limits};

#[derive(Debug)]
pub(crate) struct Progress {
    /// The match index: the peer's log is durable and equal to the leader's up to here.
    pub(crate) matched: Index,
    /// The next index to send.
    pub(crate) next: Index,
    pub(crate) state: ProgressState,
    inflight: VecDeque<Sent>,
    inflight_bytes: usize,
    /// The time at which the window last advanced, or was checked for dropped appends.
    advanced_at: Micros,
    check_backoff: Backoff,
    /// The pending disk read of older entries for this peer.
    pub(crate) fetch: Option<FetchId>,
    /// The commit index last sent to the peer.
    pub(crate) sent_commit: Index,
    /// The newest heartbeat round that the peer acknowledged.
    pub(crate) acked_round: u64,
    /// The time of the peer's last response.
    pub(crate) last_response: Option<Micros>,
    /// The peer's wall clock minus this node's monotonic clock, in microseconds.
    pub(crate) wall_offset: Option<i64>,
    /// The peer's last reported fitness to lead.
    pub(crate) fitness: Option<Fitness>,
    /// The feature level that the peer reported in this term; 0 until it does.
    pub(crate) level: u16,
    /// The peer lost acknowledged entries up to this index, and counts towards no quorum until it has them again.
    regressed_from: Index,
    /// The store that acknowledged an append in this term. Only the bound store does.
    pub(crate) acked_store: Option<StoreId>,
    /// The store id in the configuration.
    pub(crate) store: Option<StoreId>,
    /// Another store that claims the peer's node id, and the time of its first request.
    conflicting_store: Option<(StoreId, Micros)>,
    /// The time since which the peer has lacked entries without acknowledging a new one.
    pub(crate) stuck_since: Option<Micros>,
    /// The peer's last report on fencing and shutdown.
    pub(crate) fence_state: FenceState,
    /// Catch-up progress, if the peer is a learner.
    pub(crate) catching_up: CatchingUp,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum ProgressState {
    /// Searching for the point where the logs match.
    Probe {
        /// The send time of the outstanding probe.
        sent: Option<Micros>,
    },
    /// The logs match, and appends are pipelined.
    Stream,
}

#[derive(Debug)]
struct Sent {
    last: Index,
    bytes: usize,
}

impl Progress {
    /// The initial progress of a peer in a new term.
    pub(crate) fn new(next: Index) -> Self {
        Self {
            matched: Index(0),
            next,
            state: ProgressState::Probe { sent: None },
            inflight: VecDeque::new(),
            inflight_bytes: 0,
            advanced_at: Micros(0),
            check_backoff: Backoff::default(),
            fetch: None,
            sent_commit: Index(0),
            acked_round: 0,
            last_response: None,
            wall_offset: None,
            fitness: None,
            level: 0,
            regressed_from: Index(0),
            acked_store: None,
            store: None,
            conflicting_store: None,
            stuck_since: None,
            fence_state: FenceState::default(),
            catching_up: CatchingUp::default(),
        }
    }

    /// Whether this progress belongs to `store`. If the configuration has no store id for the peer, the store that
    /// acknowledged an append is used.
    pub(crate) fn is_of(&self, store: Option<StoreId>) -> bool {
        self.store.or(self.acked_store) == store
    }

    /// Records that another store claims the peer's node id. Returns whether the peer has responded since.
    pub(crate) fn has_conflicting_store(&mut self, now: Micros, store: StoreId) -> bool {
        let known =
            self.conflicting_store.filter(|(conflicting_store, _)| *conflicting_store == store);
        let (_, since) = *self.conflicting_store.insert(known.unwrap_or((store, now)));
        self.last_response.is_some_and(|last_response| last_response > since)
    }

    /// Starts the wait for an acknowledgement if the peer lacks entries up to `last`.
    pub(crate) fn expect_up_to(&mut self, now: Micros, last: Index) {
        if self.matched < last {
            self.stuck_since.get_or_insert(now);
        }
    }

    /// Whether the window allows another append.
    pub(crate) fn is_open(&self, limits: &Limits) -> bool {
        match self.state {
            ProgressState::Probe { sent } => sent.is_none(),
            ProgressState::Stream => {
                self.inflight.len() < limits.inflight_appends_max
                    && self.inflight_bytes < limits.inflight_bytes_max
            }
        }
    }

    /// Whether no append is in flight.
    pub(crate) fn is_idle(&self) -> bool {
        self.state == ProgressState::Stream && self.inflight.is_empty()
    }

    /// Records a sent append with entries up to `last`.
    pub(crate) fn sent(&mut self, now: Micros, last: Index, bytes: usize) {
        match &mut self.state {
            ProgressState::Probe { sent } => *sent = Some(now),
            ProgressState::Stream => {
                if self.inflight.is_empty() {
                    self.advanced_at = now;
                }
                self.inflight.push_back(Sent { last, bytes });
                self.inflight_bytes += bytes;
                self.next = last.next();
            }
        }
    }

    /// Records an acknowledgement up to `matched`.
    pub(crate) fn appended(&mut self, now: Micros, matched: Index) {
        if self.state != ProgressState::Stream && matched.next() >= self.next {
            self.state = ProgressState::Stream;
        }
        if matched <= self.matched {
            return;
        }
        self.matched = matched;
        self.next = self.next.max(matched.next());
        (self.advanced_at, self.stuck_since) = (now, None);
        self.check_backoff.reset();
        while let Some(sent) = self.inflight.pop_front_if(|sent| sent.last <= matched) {
            self.inflight_bytes -= sent.bytes;
        }
    }

    /// The match index that counts towards a quorum.
    pub(crate) fn quorum_match(&self) -> Index {
        if self.matched >= self.regressed_from { self.matched } else { Index(0) }
    }

    /// Records that the peer acknowledged up to `matched`, but its log is now intact only up to `end`.
    pub(crate) fn regressed(&mut self, matched: Index, end: Index) {
        self.regressed_from = self.regressed_from.max(matched);
        self.matched = Index(0);
        self.probe(end.next());
    }

    /// Returns to probing, starting at `next`.
    pub(crate) fn probe(&mut self, next: Index) {
        self.next = next.max(self.matched.next());
        self.state = ProgressState::Probe { sent: None };
        self.inflight.clear();
        self.inflight_bytes = 0;
        self.fetch = None;
        // The last commit index sent may have been lost as well.
        self.sent_commit = self.sent_commit.min(self.matched);
    }

    /// Treats all in-flight appends as lost.
    pub(crate) fn restart(&mut self) {
        let next =
            if self.state == ProgressState::Stream { self.matched.next() } else { self.next };
        self.probe(next);
        self.check_backoff.reset();
    }

    /// Returns whether to check now for dropped appends: the peer responds to other messages, but has acknowledged
    /// nothing for `span`. The next check then waits longer.
    pub(crate) fn start_check(&mut self, now: Micros, span: Micros) -> bool {
        let since = match &mut self.state {
            ProgressState::Probe { sent } => sent.as_mut(),
            ProgressState::Stream => (!self.inflight.is_empty()).then_some(&mut self.advanced_at),
        };
        let Some(since) = since else { return false };
        let is_due = self.last_response >= Some(*since)
            && now.since(*since) >= self.check_backoff.apply(span);
        if is_due {
            *since = now;
            self.check_backoff.grow();
        }
        is_due
    }

    /// Backs off because the entries to send are unavailable.
    pub(crate) fn pause(&mut self, now: Micros) {
        self.probe(self.next);
        self.state = ProgressState::Probe { sent: Some(now) };
    }
}
