//! Fork detection: nodes compare their lineages (`crate::lineage`) before they exchange anything else.
//!
//! Invariants:
//! - on a new link, the nodes exchange only lineage reports until they find that their committed histories agree.
//!   Peers whose version cannot compare lineages are exempt;
//! - an epoch that cannot be read is unknown, never a mismatch;
//! - a node with a working leader never stops because of a fork. A node without one stops when a forked peer has
//!   been serving for a grace period, which lets an ordinary election in its own history finish first.
//!
//! A fork can also begin while a link is open, so the comparison is repeated. Entries are safe in the meantime,
//! because appends and repairs name their epoch (`super::follower`, `super::repair`).

use std::collections::BTreeMap;

use election::{Index, Micros, NodeId, Ticket, VoterId};

use super::Core;
use crate::{
    Effect, Effects, EpochId, EpochSpan, Fork, Halt, LINEAGE_LEVEL, LineageReport, Message, Now,
};

/// The interval between reports to a peer once the comparison is finished.
const REPORT_INTERVAL: Micros = Micros::from_millis(500);
/// A forked peer's report that it has a working leader expires after this time.
const SERVING_TIMEOUT: Micros = Micros::from_millis(2_000);
/// The grace period of a leaderless node, in election timeouts: 3 s by default.
const GRACE_ELECTIONS: u64 = 20;
/// The maximum number of messages from one peer that are buffered during the comparison. Lanes share no order, so a
/// few can overtake the report. Further ones are dropped, like lost messages.
const BUFFERED_MAX: usize = 16;

#[derive(Debug)]
pub(crate) struct Forks {
    peers: BTreeMap<NodeId, Peer>,
    /// Random bits from the driver, for the next epoch id.
    pub(crate) entropy: u128,
    /// The first index of the committed epoch that was last reported to the peers.
    reported_epoch: Option<Index>,
    /// The time since which this node has had no leader while a forked peer has one.
    leaderless_since: Option<Micros>,
}

/// The state of the comparison with one peer.
#[derive(Debug)]
struct Peer {
    id: VoterId,
    /// Whether the transport reported this link. It reports no links to guests (nodes outside the configuration).
    is_linked: bool,
    /// Whether the rest of the core was notified that the peer is trusted.
    is_open: bool,
    comparison: Comparison,
    /// The peer's commit index, once it has reported.
    commit: Option<Index>,
    /// The lowest index at which this node found a difference.
    found_fork: Option<Index>,
    /// The lowest index at which the peer found a difference.
    reported_fork: Option<Index>,
    /// The histories are equal up to this index.
    common: Index,
    /// The next report to a forked peer describes the epoch before the fork.
    reports_pre_fork_epoch: bool,
    serves_until: Micros,
    report_at: Micros,
    buffered: Vec<Message>,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Comparison {
    Pending,
    Finished,
}

/// A change in whether the core may talk to a peer.
#[derive(Debug)]
pub(crate) enum TrustChange {
    /// The histories agree. The buffered messages can now be handled.
    Opened { is_linked: bool, buffered: Vec<Message> },
    /// The histories have forked.
    Closed,
}

impl Forks {
    pub(crate) const fn new(entropy: u128) -> Self {
        Self { peers: BTreeMap::new(), entropy, reported_epoch: None, leaderless_since: None }
    }

    /// The state for this peer. Another disk under the same node id starts a new comparison.
    fn peer(&mut self, id: VoterId) -> &mut Peer {
        let peer = self.peers.entry(id.node).or_insert_with(|| Peer::new(id));
        if peer.id != id {
            *peer = Peer::new(id);
        }
        peer
    }

    fn get(&self, id: VoterId) -> Option<&Peer> {
        self.peers.get(&id.node).filter(|peer| peer.id == id)
    }
}

impl Peer {
    const fn new(id: VoterId) -> Self {
        Self {
            id,
            is_linked: false,
            is_open: false,
            comparison: Comparison::Pending,
            commit: None,
            found_fork: None,
            reported_fork: None,
            common: Index(0),
            reports_pre_fork_epoch: false,
            serves_until: Micros(0),
            report_at: Micros(0),
            buffered: Vec::new(),
        }
    }

    fn fork(&self) -> Option<Fork> {
        let differs_at = self.found_fork.into_iter().chain(self.reported_fork).min()?;
        Some(Fork { differs_at, common: self.common })
    }

    fn is_trusted(&self) -> bool {
        self.comparison != Comparison::Pending && self.fork().is_none()
    }

    fn note_fork(&mut self, at: Index) {
        if self.found_fork.is_none_or(|known| at < known) {
            (self.found_fork, self.reports_pre_fork_epoch, self.report_at) =
                (Some(at), true, Micros(0));
        }
        // A guest can restart from another disk without a link event.
        if at <= self.common {
            self.common = Index(0);
        }
    }
}

impl Core {
    /// Whether this build starts lineage comparisons. An older one only responds to them.
    pub(crate) const fn compares(&self) -> bool {
        self.supported_level >= LINEAGE_LEVEL
    }

    /// Whether anything but lineage reports may be exchanged with this peer.
    pub(crate) fn trusts(&self, id: VoterId) -> bool {
        let peer = self.forks.get(id);
        if self.compares() {
            peer.is_some_and(Peer::is_trusted)
        } else {
            peer.is_none_or(|peer| peer.fork().is_none())
        }
    }

    /// The guests that have made contact. Their links may have ended since.
    pub(super) fn guests(&self) -> impl Iterator<Item = VoterId> {
        self.forks.peers.values().filter(|peer| !peer.is_linked).map(|peer| peer.id)
    }

    /// The peers whose history differs from the local one.
    pub(crate) fn forks(&self) -> Vec<(VoterId, Fork)> {
        self.forks.peers.values().filter_map(|peer| Some((peer.id, peer.fork()?))).collect()
    }

    /// The id for the epoch that the next own entry starts; `None` below [`LINEAGE_LEVEL`]. The clock is mixed in
    /// because a snapshot of a virtual machine may contain the driver's latest random bits.
    pub(super) fn new_epoch(&self, now: Now, level: u16) -> Option<EpochId> {
        let id = self.forks.entropy ^ u128::from(now.wall.0);
        (level >= LINEAGE_LEVEL).then(|| EpochId(id.max(EpochId::GENESIS.0 + 1)))
    }

    /// The epoch of the local log around `index`, for a message to `to`; `None` until the histories are compared.
    pub(super) fn epoch_for(&self, to: NodeId, index: Index) -> Option<EpochSpan> {
        let comparison = self.forks.peers.get(&to)?.comparison;
        self.log.epoch(index).filter(|_| comparison == Comparison::Finished)
    }

    /// A link has opened. Another process may be at its end, so earlier results no longer count.
    pub(crate) fn start_comparison(&mut self, id: VoterId) {
        self.forks.peers.insert(id.node, Peer { is_linked: true, ..Peer::new(id) });
    }

    /// A link was lost. A fork stays known, for the status.
    pub(crate) fn end_comparison(&mut self, node: NodeId) {
        match self.forks.peers.get_mut(&node).filter(|peer| peer.fork().is_some()) {
            Some(peer) => (peer.is_linked, peer.serves_until) = (false, Micros(0)),
            None => drop(self.forks.peers.remove(&node)),
        }
    }

    /// Returns the message if it can be handled now. Otherwise buffers it until the comparison ends, or drops it.
    pub(crate) fn filter_message(&mut self, from: VoterId, message: Message) -> Option<Message> {
        if !self.compares() {
            return Some(message);
        }
        // A leader of the current or a later term holds every committed entry of its own history.
        let conflict = self.append_conflict(&message).filter(|at| *at <= self.commit);
        let peer = self.forks.peer(from);
        if let Some(at) = conflict {
            peer.note_fork(at);
        }
        if peer.is_trusted() {
            return Some(message);
        }
        // The watermark detects a restored disk, which must not vote. It is sent only once per link, so it gets an
        // extra slot, and is handled before a vote request that the peer sent while its own comparison was running.
        let is_watermark = matches!(message, Message::Watermark(_));
        if peer.fork().is_none() && peer.buffered.len() < BUFFERED_MAX + usize::from(is_watermark) {
            peer.buffered.insert(if is_watermark { 0 } else { peer.buffered.len() }, message);
        }
        None
    }

    fn append_conflict(&self, message: &Message) -> Option<Index> {
        let Message::Append { term, epoch: Some(epoch), entries, .. } = message else {
            return None;
        };
        self.log.append_conflict(*epoch, entries).filter(|_| *term >= self.term)
    }

    /// Compares a peer's report with the committed part of the local log.
    pub(crate) fn on_lineage_report(&mut self, now: Now, from: VoterId, report: LineageReport) {
        let shared = self.commit.min(report.commit);
        let span = report.span.map(|span| span.up_to(shared));
        let conflict = span.and_then(|span| self.log.conflict(span));
        let common = span.and_then(|span| self.log.confirms(span)).unwrap_or_default();
        let peer = self.forks.peer(from);
        let before = peer.fork().map(|fork| fork.differs_at);
        peer.commit = Some(report.commit);
        peer.common = peer.common.max(common);
        peer.reported_fork = report.fork;
        // A leader that was deposed without knowing it looks forked until its log is overwritten.
        peer.found_fork.take_if(|at| *at <= peer.common);
        if let Some(at) = conflict {
            peer.note_fork(at);
        }
        peer.serves_until =
            if report.serves { now.monotonic.plus(SERVING_TIMEOUT) } else { Micros(0) };
        let is_decisive = span.is_some_and(|span| span.covers(shared)) || report.is_unknown;
        if is_decisive || conflict.is_some() {
            peer.comparison = Comparison::Finished;
        }
        let has_changed = before != peer.fork().map(|fork| fork.differs_at);
        let is_pending = peer.comparison == Comparison::Pending && peer.fork().is_none();
        peer.reports_pre_fork_epoch |= has_changed;
        if report.needs_reply || has_changed || is_pending {
            peer.report_at = Micros(0);
        }
    }

    /// A state transfer found that the checkpoint of `from` belongs to another history.
    pub(crate) fn on_forked_checkpoint(
        &mut self,
        from: VoterId,
        fork: Fork,
        effects: &mut Effects,
    ) {
        let peer = self.forks.peer(from);
        peer.common = peer.common.max(fork.common);
        peer.note_fork(fork.differs_at);
        if self.leader == Some(from.node) {
            self.halt(Halt::Forked { by: from.node, fork }, effects);
        }
    }

    /// Halts because the leader's log contradicts the committed entry `at`.
    pub(super) fn halt_diverged(&mut self, leader: VoterId, at: Index, effects: &mut Effects) {
        // Without a comparison of lineages the peer has no state yet, and would get no report.
        self.forks.peer(leader);
        self.halt(Halt::Diverged { by: leader.node, at }, effects);
    }

    /// Reports to the peer why this node halts, so that the serving side can show the fork.
    pub(super) fn report_halt(&mut self, reason: &Halt, effects: &mut Effects) {
        let Some((by, fork)) = reason.fork() else { return };
        let Some(peer) = self.forks.peers.get_mut(&by) else { return };
        peer.note_fork(fork.differs_at);
        self.send_report(&self.forks.peers[&by], false, effects);
    }

    /// Reports whether the last input changed the trust in this peer.
    pub(crate) fn trust_change(&mut self, id: VoterId) -> Option<TrustChange> {
        let compares = self.compares();
        let peer = self.forks.peers.get_mut(&id.node).filter(|peer| compares && peer.id == id)?;
        if peer.is_open == peer.is_trusted() {
            return None;
        }
        peer.is_open = !peer.is_open;
        let (is_linked, buffered) = (peer.is_linked, std::mem::take(&mut peer.buffered));
        Some(if peer.is_open {
            TrustChange::Opened { is_linked, buffered }
        } else {
            TrustChange::Closed
        })
    }

    /// Sends the reports that are due.
    pub(crate) fn report_lineage(&mut self, now: Now, effects: &mut Effects) {
        let epoch = self.log.epoch(self.commit).map(|span| span.first);
        let is_new_epoch = std::mem::replace(&mut self.forks.reported_epoch, epoch) != epoch;
        let is_due = |peer: &Peer| is_new_epoch || peer.report_at <= now.monotonic;
        for peer in self.forks.peers.values().filter(|peer| is_due(peer)) {
            self.send_report(peer, self.serves(now), effects);
        }
        for peer in self.forks.peers.values_mut().filter(|peer| is_due(peer)) {
            // A forked peer needs several reports within its grace period.
            let interval =
                if peer.is_trusted() { REPORT_INTERVAL } else { self.timing.append_retry };
            peer.report_at = now.monotonic.plus(interval);
            peer.reports_pre_fork_epoch = !peer.reports_pre_fork_epoch;
        }
    }

    fn send_report(&self, peer: &Peer, serves: bool, effects: &mut Effects) {
        let before_fork = peer.fork().map(|fork| Index(fork.differs_at.0.saturating_sub(1)));
        // A forked peer gets two epochs in turn: the one before the fork, to find the last common entry, and the
        // current one, which can disprove the fork.
        let before_fork = before_fork.filter(|_| peer.reports_pre_fork_epoch);
        let wanted = peer.commit.into_iter().chain(before_fork).fold(self.commit, Index::min);
        let span = self.log.epoch(wanted).map(|span| span.up_to(self.commit));
        // A peer repeats a lost greeting only on this request.
        let needs_reply = peer.comparison == Comparison::Pending || self.awaits_greeting(peer.id);
        let report = LineageReport {
            commit: self.commit,
            span,
            is_unknown: peer.commit.is_some() && !span.is_some_and(|span| span.covers(wanted)),
            needs_reply: needs_reply && peer.fork().is_none(),
            fork: peer.found_fork,
            serves,
        };
        let message = Message::Lineage(report);
        // The report describes only committed entries, so it waits for no write.
        effects.push(Effect::Send { to: peer.id, lane: message.lane(), message, after: Ticket(0) });
    }

    /// Whether this node has a working leader: one that has committed in its term and can be reached.
    fn serves(&self, now: Now) -> bool {
        let is_reachable = if self.lead.is_some() {
            self.config_error(now.monotonic, self.log.config()).is_none()
        } else {
            self.follows_trusted_leader()
        };
        is_reachable && self.log.term_of(self.commit) == Some(self.term)
    }

    fn follows_trusted_leader(&self) -> bool {
        let leader = self.reachable_leader().and_then(|leader| self.identity(leader));
        leader.is_some_and(|leader| self.trusts(leader))
    }

    fn serving_fork(&self, now: Now) -> Option<(NodeId, Fork)> {
        let mut serving =
            self.forks.peers.values().filter(|peer| now.monotonic < peer.serves_until);
        serving.find_map(|peer| Some((peer.id.node, peer.fork()?)))
    }

    /// Whether this node must not campaign: another history is being served, and no other voter of the local
    /// history is connected. A sole voter would otherwise start a second service every time it is started.
    pub(crate) fn yields_to_fork(&self, now: Now) -> bool {
        let is_trusted_voter =
            |peer: &Peer| peer.is_trusted() && self.electorate.contains(peer.id.node);
        self.serving_fork(now).is_some() && !self.forks.peers.values().any(is_trusted_voter)
    }

    /// Stops this node if it has been leaderless for the grace period while another history is served.
    pub(crate) fn halt_if_forked(&mut self, now: Now, effects: &mut Effects) {
        // A follower that is still catching up does not serve yet, but it has a leader of its own history.
        let is_leaderless = || !self.serves(now) && !self.follows_trusted_leader();
        let Some((by, fork)) = self.serving_fork(now).filter(|_| is_leaderless()) else {
            self.forks.leaderless_since = None;
            return;
        };
        let since = *self.forks.leaderless_since.get_or_insert(now.monotonic);
        if now.monotonic.since(since).0 >= self.timing.election_timeout.0 * GRACE_ELECTIONS {
            self.halt(Halt::Forked { by, fork }, effects);
        }
    }

    /// The time of the next report. A forked peer gets them often enough to end the grace period on time.
    pub(crate) fn lineage_deadline(&self) -> Option<Micros> {
        self.forks.peers.values().map(|peer| peer.report_at).min()
    }
}
