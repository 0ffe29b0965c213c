//! Messages between replicas. The codec defines their encoding and size limits.

use bytes::Bytes;
use election::{EntryId, Index, Micros, NodeId, StoreId, Term};
use wal::Entry;

use crate::{Change, EpochSpan, Lane, LineageReport, ProposeError, ShrinkMessage, Watermark};

/// The highest term accepted. A thousand elections a second would reach it in a hundred million years.
pub const TERM_MAX: Term = Term(1 << 62);

/// The round number of a heartbeat that needs no response.
pub const NO_ROUND: u64 = 0;

/// A message between replicas. The sender's identity comes from the transport, never from here.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// A vote or pre-vote message. A rejection carries the sender's term, which the candidate adopts if it is
    /// higher (trap 29).
    Election(election::Message),
    /// The leader's heartbeat.
    Heartbeat {
        /// The leader's term.
        term: Term,
        /// The commit index, capped at the receiver's match index (trap 37).
        commit: Index,
        /// The round number, from 1 in each term, which the response repeats. With [`NO_ROUND`] the heartbeat only
        /// carries `commit`, and needs no response.
        round: u64,
        /// The receiver's match index, from its acknowledgements in this term.
        matched: Index,
    },
    /// The response to a heartbeat.
    HeartbeatResponse {
        /// The responder's term. If it is higher, the leader steps down.
        term: Term,
        /// The heartbeat's round number.
        round: u64,
        /// The responder's wall clock, in microseconds since 1970.
        wall: Micros,
        /// The responder's fitness to lead.
        fitness: Fitness,
        /// The newest feature level that the responder supports, or the current one while it holds the level.
        level: u16,
    },
    /// Append `entries` after `previous` (Raft §5.3).
    Append {
        /// The leader's term.
        term: Term,
        /// The entry before the first.
        previous: EntryId,
        /// The leader's commit index.
        commit: Index,
        /// Contiguous entries; empty in a probe.
        entries: Vec<Entry>,
        /// The leader's epoch up to `previous`. It distinguishes entries with the same index and term in two
        /// histories.
        epoch: Option<EpochSpan>,
    },
    /// Acknowledges an append: the log is durable and matches the leader's up to `matched`.
    Appended {
        /// The responder's term.
        term: Term,
        /// Durable and matching up to here.
        matched: Index,
    },
    /// Rejects an append, with a hint for the next probe (Raft §5.3, fast log backtracking).
    Conflict {
        /// The responder's term.
        term: Term,
        /// The `previous` that did not match.
        refused: EntryId,
        /// The responder's last entry whose index and term are not above those of `refused`.
        hint: EntryId,
    },
    /// The leader's log starts after `base`, which the receiver lacks, so the receiver needs a checkpoint.
    Behind {
        /// The leader's term.
        term: Term,
        /// The entry before the leader's first.
        base: EntryId,
    },
    /// A proposal forwarded to the leader.
    Forward {
        /// The request id.
        id: u64,
        /// The command.
        body: Bytes,
    },
    /// Several proposals forwarded to the leader. The transport sends them one by one to a peer that does not know
    /// this message.
    ForwardBatch {
        /// The request id of the first. Those of the others follow it.
        id: u64,
        /// The commands.
        bodies: Vec<Bytes>,
    },
    /// The response to consecutive proposals of a [`Message::ForwardBatch`] that became consecutive entries. One that
    /// is rejected gets a [`Message::Forwarded`].
    ForwardedBatch {
        /// The request id of the first.
        id: u64,
        /// The position of its entry in the leader's log.
        at: EntryId,
        /// The number of proposals.
        count: u16,
    },
    /// A change forwarded to the leader. The response is the same as for [`Message::Forward`].
    Reconfigure {
        /// The request id.
        id: u64,
        /// The change.
        change: Change,
    },
    /// The response to a forwarded proposal or change.
    Forwarded {
        /// The request id.
        id: u64,
        /// The entry's position in the leader's log, or the reason for rejecting it.
        outcome: Result<EntryId, ProposeError>,
    },
    /// A `ReadIndex` request (Raft thesis §6.4).
    Read {
        /// The request id.
        id: u64,
    },
    /// The response to [`Message::Read`], after a quorum round that started after the request arrived.
    ReadResponse {
        /// The request id.
        id: u64,
        /// The index to apply before reading; `None` if the responder is not the leader.
        index: Option<Index>,
    },
    /// Leadership transfer: the receiver campaigns in `term + 1` immediately (Raft thesis §3.10).
    TimeoutNow {
        /// The current leader's term.
        term: Term,
    },
    /// Drains the receiver. It transfers leadership, and neither campaigns nor accepts a transfer until this is
    /// undone or it restarts.
    Drain {
        /// Whether to undo the drain.
        undo: bool,
    },
    /// The sender has lost entries that it acknowledged to the current leader.
    Regressed {
        /// That leader's term.
        term: Term,
        /// The match index that the leader had recorded.
        matched: Index,
        /// The last index whose term the sender still knows.
        end: Index,
    },
    /// Requests entries that the sender cannot read, from a log that has `anchor`.
    RepairRequest {
        /// The request id.
        id: u64,
        /// The first entry requested.
        first: Index,
        /// The last entry requested. It is below `first` if only the end of the log is requested.
        last: Index,
        /// An entry at or after `last` whose term the sender knows. Two logs that both have it are equal up to it
        /// (log matching).
        anchor: EntryId,
        /// The sender's newest known epoch up to the anchor. A log that contradicts it does not have the anchor.
        epoch: Option<EpochSpan>,
    },
    /// The response to [`Message::RepairRequest`].
    RepairResponse {
        /// The request id.
        id: u64,
        /// The responder's term.
        term: Term,
        /// The end of the responder's log, if it is the leader.
        end: Option<Index>,
        /// Whether the responder has the anchor.
        holds: bool,
        /// The index of the first of the entries.
        first: Index,
        /// The requested entries that are readable, contiguous. Empty if the responder lacks the anchor.
        entries: Vec<Entry>,
    },
    /// Asks how far the receiver can read its log. A damaged node without a leader sends it to every voter. Both
    /// sides persist the term first.
    RecoveryRequest {
        /// The request id.
        id: u64,
        /// The sender's term.
        term: Term,
    },
    /// The response to [`Message::RecoveryRequest`]. Everything that the responder accepted in earlier terms is in
    /// its log by now.
    RecoveryResponse {
        /// The request id.
        id: u64,
        /// The responder's term.
        term: Term,
        /// Whether the responder has a leader. If so, it adopted no term, and that leader will do the repair.
        has_leader: bool,
        /// The last entry that the responder can read.
        readable: EntryId,
        /// The last entry known to have been on its disk, readable or not.
        held: EntryId,
        /// The index of its active configuration.
        config_index: Index,
        /// That configuration, encoded.
        config: Bytes,
    },
    /// Requests a durable binding of the sender's store to its node id, or the current binding (see
    /// `core::binding`).
    Bind {
        /// Whether the sender joined after the genesis, and so must not get a genesis binding.
        joined: bool,
    },
    /// The responder's durable binding for the requester's node id.
    Bound {
        /// The requester's node id.
        node: NodeId,
        /// The store bound to it.
        store: StoreId,
    },
    /// The response to [`Message::Bind`] after the genesis: a configuration names the requester's store, so it may
    /// accept a leader's messages.
    Named {
        /// The requester's store id in that configuration.
        store: StoreId,
        /// The position of that configuration.
        at: EntryId,
    },
    /// The receiver is no longer a member as of a committed entry.
    Removed {
        /// That committed entry.
        committed: EntryId,
    },
    /// The sender's watermark for the receiver's store, from this start or an earlier one.
    Watermark(Watermark),
    /// The response to [`Message::Watermark`] if the store now holds less, because it was restored from an older
    /// copy.
    RolledBack {
        /// The entry that the receiver reported.
        held: EntryId,
    },
    /// A message about shrinking the cluster or becoming sole voter.
    Shrink(ShrinkMessage),
    /// The sender's committed history, for fork detection.
    Lineage(LineageReport),
}

impl From<election::Message> for Message {
    fn from(inner: election::Message) -> Self {
        Self::Election(inner)
    }
}

/// A node's fitness to lead, which it reports in every heartbeat response.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Fitness {
    /// Whether its disk has enough free space.
    pub has_space: bool,
    /// Whether its disk has completed no write for too long.
    pub stalled: bool,
    /// Whether it must not lead, because it is drained, shutting down or has a damaged log.
    pub draining: bool,
}

impl Default for Fitness {
    /// The fitness of a healthy node.
    fn default() -> Self {
        Self { has_space: true, stalled: false, draining: false }
    }
}

impl Message {
    /// The stream for this message. Urgent messages are kept apart from large ones. That includes the responses to
    /// appends: behind a follower's forwarded uploads, they would delay commits and make it look stuck.
    #[must_use]
    pub const fn lane(&self) -> Lane {
        match self {
            Self::Election(_)
            | Self::Heartbeat { .. }
            | Self::HeartbeatResponse { .. }
            | Self::Appended { .. }
            | Self::Conflict { .. }
            | Self::Read { .. }
            | Self::ReadResponse { .. }
            | Self::TimeoutNow { .. }
            | Self::Behind { .. }
            | Self::Regressed { .. }
            | Self::RecoveryRequest { .. }
            | Self::RecoveryResponse { .. }
            | Self::Drain { .. }
            | Self::Bind { .. }
            | Self::Bound { .. }
            | Self::Named { .. }
            | Self::Removed { .. }
            | Self::Watermark(_)
            | Self::RolledBack { .. }
            | Self::Lineage(_)
            | Self::Shrink(_) => Lane::Control,
            Self::Append { .. }
            | Self::Forward { .. }
            | Self::Reconfigure { .. }
            | Self::ForwardBatch { .. }
            | Self::ForwardedBatch { .. }
            | Self::Forwarded { .. } => Lane::Log,
            Self::RepairRequest { .. } | Self::RepairResponse { .. } => Lane::Bulk,
        }
    }

    /// Whether the message forwards proposals to the leader.
    #[must_use]
    pub const fn is_forward(&self) -> bool {
        matches!(self, Self::Forward { .. } | Self::ForwardBatch { .. })
    }

    /// Whether the message's term is reachable. Terms increase one at a time, so a larger value is a sender bug,
    /// and adopting it would end all elections.
    pub(crate) fn is_plausible(&self) -> bool {
        let term = match self {
            Self::Election(inner) => inner.term(),
            Self::Heartbeat { term, .. }
            | Self::HeartbeatResponse { term, .. }
            | Self::Append { term, .. }
            | Self::Appended { term, .. }
            | Self::Conflict { term, .. }
            | Self::TimeoutNow { term }
            | Self::Behind { term, .. }
            | Self::Regressed { term, .. }
            | Self::RecoveryRequest { term, .. }
            | Self::RecoveryResponse { term, .. }
            | Self::RepairResponse { term, .. }
            | Self::Watermark(Watermark { term, .. }) => *term,
            Self::Forward { .. }
            | Self::Reconfigure { .. }
            | Self::Forwarded { .. }
            | Self::ForwardBatch { .. }
            | Self::ForwardedBatch { .. }
            | Self::Read { .. }
            | Self::ReadResponse { .. }
            | Self::Drain { .. }
            | Self::RepairRequest { .. }
            | Self::Bind { .. }
            | Self::Bound { .. }
            | Self::Named { .. }
            | Self::Removed { .. }
            | Self::Lineage(_)
            | Self::RolledBack { .. } => Term(0),
            Self::Shrink(inner) => return inner.is_plausible(),
        };
        term <= TERM_MAX
    }

    /// Whether this is a vote or pre-vote response.
    pub(crate) const fn is_vote_response(&self) -> bool {
        matches!(self, Self::Election(inner) if inner.is_response())
    }

    /// Whether the message is accepted from an unknown identity. That applies to messages from a leader or
    /// candidate, including their responses.
    pub(crate) const fn is_accepted_from_unknown(&self) -> bool {
        self.is_about_binding()
            || matches!(self, Self::Election(inner) if !inner.is_response())
            || matches!(
                self,
                Self::Heartbeat { .. }
                    | Self::Append { .. }
                    | Self::Behind { .. }
                    | Self::TimeoutNow { .. }
                    | Self::Forwarded { .. }
                    | Self::ForwardedBatch { .. }
                    | Self::ReadResponse { .. }
                    | Self::RecoveryResponse { .. }
                    | Self::Shrink(ShrinkMessage::Released { .. })
            )
    }

    /// Whether the message requests a service that is reserved for members. A transport drops it if a guest sent it.
    #[must_use]
    pub const fn is_service_request(&self) -> bool {
        matches!(
            self,
            Self::Forward { .. }
                | Self::ForwardBatch { .. }
                | Self::Reconfigure { .. }
                | Self::Read { .. }
                | Self::Drain { .. }
        )
    }

    /// Whether the message concerns identity. Only these are accepted before this node is bound.
    pub(crate) const fn is_about_binding(&self) -> bool {
        matches!(
            self,
            Self::Bind { .. }
                | Self::Bound { .. }
                | Self::Named { .. }
                | Self::Removed { .. }
                | Self::Watermark(_)
                | Self::RolledBack { .. }
        )
    }
}
