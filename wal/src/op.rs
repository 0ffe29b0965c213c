//! What can be written to the log, and whose log it is.

use crate::Entry;

/// The cluster, node and disk that a data directory belongs to. Checked at every open, against the
/// configuration.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Identity {
    /// The cluster's number, drawn by `node init`.
    pub cluster: u128,
    /// The node's number.
    pub node: u64,
    /// The number of this disk, drawn at its first start.
    pub store: u128,
}

/// The whole identity of a voter.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Vote {
    /// The node voted for.
    pub node: u64,
    /// Its disk.
    pub store: u128,
}

/// Term and vote: one record, never two (trap 2).
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct HardState {
    /// The newest term seen.
    pub term: u64,
    /// The vote given in that term.
    pub voted_for: Option<Vote>,
}

/// One operation. Operations become durable strictly in the order of their tickets.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Op {
    /// Append entries. The first follows the last entry of the log; indexes are dense. Every one is
    /// intact: [`Entry::new`] made it, or [`Entry::is_intact`] was asked where it came in from elsewhere
    /// (decoding a message does so). The log itself checks it in debug builds only.
    Append(Vec<Entry>),
    /// Drop every entry above this index. The log gets a record of that: nothing is overwritten.
    TruncateAfter(u64),
    /// Remember term and vote.
    HardState(HardState),
    /// Remember that `node` is the disk `store`; the first binding of a node wins and stays.
    Bind {
        /// The node's number.
        node: u64,
        /// Its disk.
        store: u128,
    },
    /// Put an entry where the log lost it: only at a faulty index, and only within the terms that the lost one can
    /// have ([`Log::can_repair`](crate::Log::can_repair)). Where the log can read an entry of this term it writes
    /// nothing: the two are the same, and the sender of a repair may know less of the log than the log does.
    Repair(Entry),
    /// The log may have lost entries at its end, though nothing in it says so: another part of the node knows. The
    /// doubt is remembered like one that an opening found, until [`Op::Settle`].
    Doubt,
    /// The end of the log is no longer in doubt: whatever was lost there has been found, or is known not to
    /// matter.
    Settle,
}
