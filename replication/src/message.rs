//! What replicas say to each other. Encoding and bounds are the codec's.

use bytes::Bytes;
use election::{EntryId, Index, Micros, NodeId, StoreId, Term};
use wal::Entry;

use crate::{Change, EpochSpan, Lane, LineageReport, Refusal, Seen, Survival};

/// The newest term that is believed: a thousand elections a second reach it after a hundred million years.
pub const TERM_MAX: Term = Term(1 << 62);

/// The round of a heartbeat that asks for no answer.
pub const NO_ROUND: u64 = 0;

/// A message between replicas. The sender's identity comes from the transport, never from here.
#[derive(Clone, Debug, PartialEq)]
pub enum Message {
    /// About who leads. A refusal carries the refuser's term, and the asker adopts a higher one (trap 29).
    Election(election::Message),
    /// I lead `term`.
    Heartbeat {
        /// The leader's term.
        term: Term,
        /// Committed, as far as the leader knows that the receiver's log matches (trap 37).
        commit: Index,
        /// The round, counted from 1 by the leader within its term; answers name it. Where it is
        /// [`NO_ROUND`], only `commit` is news, and nobody waits for an answer.
        round: u64,
        /// Up to where the leader counts on the receiver's log, by what the receiver acknowledged in this
        /// term.
        matched: Index,
    },
    /// The answer to a heartbeat.
    HeartbeatAnswer {
        /// The answerer's term; when it is higher the leader steps down.
        term: Term,
        /// The round answered.
        round: u64,
        /// The answerer's wall clock, microseconds since 1970.
        wall: Micros,
        /// How fit the answerer is to lead.
        fitness: Fitness,
        /// The newest feature level that the answerer's build understands.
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
        /// Dense, ascending; empty is a probe.
        entries: Vec<Entry>,
        /// The leader's epoch up to `previous`. It tells entries of the same index and term in two histories apart.
        epoch: Option<EpochSpan>,
    },
    /// The answer to an append: the log matches the leader's up to `matched`, durably.
    Appended {
        /// The answerer's term.
        term: Term,
        /// Durable and matching up to here.
        matched: Index,
    },
    /// The answer to an append that does not fit: where to try next (Raft §5.3, fast back-up).
    Conflict {
        /// The answerer's term.
        term: Term,
        /// The `previous` that did not match.
        refused: EntryId,
        /// The answerer's entry at or below the refused index from which to go on: the last entry of a term not above the refused one.
        hint: EntryId,
    },
    /// The leader's log begins after `base`, and the receiver's does not hold that entry: only a checkpoint
    /// brings it on.
    Behind {
        /// The leader's term.
        term: Term,
        /// The entry before the leader's first.
        base: EntryId,
    },
    /// Put `body` into the log for me.
    Forward {
        /// The asker's name for it.
        id: u64,
        /// The command.
        body: Bytes,
    },
    /// Change the cluster for me; answered like [`Message::Forward`].
    Reconfigure {
        /// The asker's name for it.
        id: u64,
        /// What is to change.
        change: Change,
    },
    /// The answer to a forward: the entry stands at this place of the leader's log, or was refused.
    Forwarded {
        /// The asker's name for it.
        id: u64,
        /// Where the entry stands.
        outcome: Result<EntryId, Refusal>,
    },
    /// What is committed now? (`ReadIndex`, Raft thesis §6.4.)
    Read {
        /// The asker's name for it.
        id: u64,
    },
    /// The answer to [`Message::Read`], after a quorum round that started after the question came.
    ReadAnswer {
        /// The asker's name for it.
        id: u64,
        /// Apply at least this far; none when the answerer does not lead.
        index: Option<Index>,
    },
    /// Lead from now on: start an election in `term + 1` at once (Raft thesis §3.10).
    TimeoutNow {
        /// The term of the leader that hands over.
        term: Term,
    },
    /// Hand leadership over, and neither stand for election nor take a hand-over before this is undone
    /// or you are started again.
    Drain {
        /// You may lead again.
        undo: bool,
    },
    /// My log ends before what the leader of this term counts on: what I acknowledged is lost here.
    Regressed {
        /// That leader's term.
        term: Term,
        /// What it counted on.
        matched: Index,
        /// Up to here my log is sure of what it holds.
        end: Index,
    },
    /// I cannot read some of my entries. What have you of these, if you hold `anchor`?
    Mend {
        /// The asker's name for the question.
        id: u64,
        /// The first entry wanted.
        first: Index,
        /// The last one; below `first` when only the end of the log is asked for.
        last: Index,
        /// An entry at or above the last one whose term the asker knows: in two logs that both hold it,
        /// all entries below it are the same (log matching).
        anchor: EntryId,
        /// The asker's newest known epoch up to the anchor. A log that contradicts it does not hold the anchor.
        epoch: Option<EpochSpan>,
    },
    /// The answer to [`Message::Mend`].
    Mended {
        /// The asker's name for the question.
        id: u64,
        /// The answerer's term.
        term: Term,
        /// The end of the answerer's log, if it leads that term.
        end: Option<Index>,
        /// Does the answerer hold the anchor?
        holds: bool,
        /// The index of the first of the entries.
        first: Index,
        /// What it could read of what was asked for, dense; nothing when it does not hold the anchor.
        entries: Vec<Entry>,
    },
    /// The end of my log may be lost, and I hear no leader. How far can you read yours? Asked of every
    /// voter, in a term that asker and answerer are to persist first.
    Recall {
        /// The asker's name for the question.
        id: u64,
        /// The asker's term.
        term: Term,
    },
    /// The answer to [`Message::Recall`]: all that the answerer was ever told in a term before this one is
    /// in its log by now.
    Recalled {
        /// The asker's name for the question.
        id: u64,
        /// The answerer's term.
        term: Term,
        /// Does the answerer hear a leader? Then that leader will repair the asker, and no term was adopted.
        hears: bool,
        /// The last entry that the answerer can read.
        readable: EntryId,
        /// The last entry that was on its disk for certain, whether it can be read or not.
        held: EntryId,
        /// Where the configuration in force stands in its log.
        config_index: Index,
        /// That configuration, as it is encoded there.
        config: Bytes,
    },
    /// Remember durably that I am this disk (first start; see the crate's documentation on genesis), or
    /// say who I am by now.
    Bind {
        /// The asker came after the genesis, and is to be bound by nobody.
        joined: bool,
    },
    /// What is bound to the asker's node number here, durably.
    Bound {
        /// The asker's node number.
        node: NodeId,
        /// The disk bound to it.
        store: StoreId,
    },
    /// The answer to [`Message::Bind`] after the genesis: a configuration entry names the asker, disk
    /// and all, so what a leader sends it is for it.
    Named {
        /// The asker's disk, as it is written there.
        store: StoreId,
        /// Where that configuration stands.
        at: EntryId,
    },
    /// The configuration in force at a committed entry names the receiver no longer.
    Removed {
        /// That committed entry.
        committed: EntryId,
    },
    /// This is what the receiver's disk was seen to be, at an earlier start or in this one.
    Seen(Seen),
    /// The answer to [`Message::Seen`] when the disk holds less than that by now: it was put back from an older
    /// copy.
    Lacks {
        /// What the receiver said that it held.
        held: EntryId,
    },
    /// About who may go on when others die.
    Survival(Survival),
    /// The sender's committed history, for fork detection.
    Lineage(LineageReport),
}

impl From<election::Message> for Message {
    fn from(said: election::Message) -> Self {
        Self::Election(said)
    }
}

/// How fit a node is to lead, as it says itself with every answer to a heartbeat.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Fitness {
    /// Its log has room for more entries.
    pub has_space: bool,
    /// The node's disk has made nothing durable for too long.
    pub stalled: bool,
    /// The node is to lead no more: an operator asked so, or it cannot read all of its log.
    pub draining: bool,
}

impl Default for Fitness {
    /// The fitness of a node against which nothing speaks.
    fn default() -> Self {
        Self { has_space: true, stalled: false, draining: false }
    }
}

impl Message {
    /// The stream on which the message travels: what must never wait is apart from what may be large.
    #[must_use]
    pub const fn lane(&self) -> Lane {
        match self {
            Self::Election(_)
            | Self::Heartbeat { .. }
            | Self::HeartbeatAnswer { .. }
            | Self::Read { .. }
            | Self::ReadAnswer { .. }
            | Self::TimeoutNow { .. }
            | Self::Behind { .. }
            | Self::Regressed { .. }
            | Self::Recall { .. }
            | Self::Recalled { .. }
            | Self::Drain { .. }
            | Self::Bind { .. }
            | Self::Bound { .. }
            | Self::Named { .. }
            | Self::Removed { .. }
            | Self::Seen(_)
            | Self::Lacks { .. }
            | Self::Lineage(_)
            | Self::Survival(_) => Lane::Control,
            Self::Append { .. }
            | Self::Appended { .. }
            | Self::Conflict { .. }
            | Self::Forward { .. }
            | Self::Reconfigure { .. }
            | Self::Forwarded { .. } => Lane::Log,
            Self::Mend { .. } | Self::Mended { .. } => Lane::Bulk,
        }
    }

    /// Is the message's term one that a cluster can reach? Terms are counted up one by one; a number beyond this
    /// is an error of its sender, and adopting it would end all elections.
    pub(crate) fn is_plausible(&self) -> bool {
        let term = match self {
            Self::Election(said) => said.term(),
            Self::Heartbeat { term, .. }
            | Self::HeartbeatAnswer { term, .. }
            | Self::Append { term, .. }
            | Self::Appended { term, .. }
            | Self::Conflict { term, .. }
            | Self::TimeoutNow { term }
            | Self::Behind { term, .. }
            | Self::Regressed { term, .. }
            | Self::Recall { term, .. }
            | Self::Recalled { term, .. }
            | Self::Mended { term, .. }
            | Self::Seen(Seen { term, .. }) => *term,
            Self::Forward { .. }
            | Self::Reconfigure { .. }
            | Self::Forwarded { .. }
            | Self::Read { .. }
            | Self::ReadAnswer { .. }
            | Self::Drain { .. }
            | Self::Mend { .. }
            | Self::Bind { .. }
            | Self::Bound { .. }
            | Self::Named { .. }
            | Self::Removed { .. }
            | Self::Lineage(_)
            | Self::Lacks { .. } => Term(0),
            Self::Survival(said) => return said.is_plausible(),
        };
        term <= TERM_MAX
    }

    /// Is the message an answer to a candidate?
    pub(crate) const fn is_ballot_answer(&self) -> bool {
        matches!(self, Self::Election(said) if said.is_answer())
    }

    /// May the message go to a node of which the sender has yet to learn? So may what a leader or a candidate
    /// says, and what answers a question to one.
    pub(crate) const fn is_for_strangers(&self) -> bool {
        self.is_about_binding()
            || matches!(self, Self::Election(said) if !said.is_answer())
            || matches!(
                self,
                Self::Heartbeat { .. }
                    | Self::Append { .. }
                    | Self::Behind { .. }
                    | Self::TimeoutNow { .. }
                    | Self::Forwarded { .. }
                    | Self::ReadAnswer { .. }
                    | Self::Recalled { .. }
                    | Self::Survival(Survival::Spared { .. })
            )
    }

    /// The only messages that a node takes before it is bound, or from one that it does not know.
    pub(crate) const fn is_about_binding(&self) -> bool {
        matches!(
            self,
            Self::Bind { .. }
                | Self::Bound { .. }
                | Self::Named { .. }
                | Self::Removed { .. }
                | Self::Seen(_)
                | Self::Lacks { .. }
        )
    }
}
