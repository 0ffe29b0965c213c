//! The tree of all histories that leaders have written, against which every node's entries are checked.
//!
//! A history is identified by a running hash over its entries. Only a leader extends the tree. A node that mixes
//! two histories therefore arrives at a hash that is not in it.

use std::collections::BTreeMap;

use election::{NodeId, Term};
use replicated_log::{shared_entry::Commands, start::level_of};
use replication::STAMP_BYTES;
use wal::{Entry, EntryKind};

use super::{sharing::SHARING_LEVEL, state::next_hash};
use crate::sim::{
    invariants::{Checked, violated},
    trace::hash_bytes,
};

/// The end of a history.
#[derive(Clone, Copy, Debug, Default, Eq, Ord, PartialEq, PartialOrd)]
pub(super) struct Tip {
    pub(super) index: u64,
    pub(super) hash: u64,
    /// The value of the state machine there.
    pub(super) state: u64,
    /// The number of its commands and markers.
    pub(super) count: u64,
    /// Whether a configuration in it has the level that shares entries.
    shares: bool,
}

impl Tip {
    /// This history, followed by `entry`.
    pub(super) fn then(self, entry: &Entry) -> Self {
        let stamped = entry
            .payload
            .split_at_checked(STAMP_BYTES)
            .filter(|_| entry.kind == EntryKind::Command);
        match stamped
            .and_then(|(stamp, body)| Some((stamp, Commands::of(body).filter(|_| self.shares)?)))
        {
            Some((stamp, commands)) => {
                commands.fold(self, |tip, it| tip.then_single(entry, &[stamp, it].concat()))
            }
            None => self.then_single(entry, &entry.payload),
        }
    }

    /// This history, followed by a marker or by one command of `entry`, with its timestamp.
    pub(super) fn then_single(self, entry: &Entry, payload: &[u8]) -> Self {
        // A command must not pass for one of the previous entry.
        let position = if entry.index == self.index { &b"+"[..] } else { b"" };
        let bytes =
            [&self.hash.to_le_bytes()[..], position, &entry.term.to_le_bytes(), payload].concat();
        let command = payload.get(STAMP_BYTES..).filter(|_| entry.kind == EntryKind::Command);
        Self {
            index: entry.index,
            hash: hash_bytes(&bytes),
            state: next_hash(self.state, command.unwrap_or_default()),
            count: self.count + 1,
            shares: self.shares
                || entry.kind == EntryKind::Config && level_of(entry) >= SHARING_LEVEL,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Histories {
    /// The predecessor of each tip.
    parents: BTreeMap<Tip, Tip>,
    /// For each node, the tips that its log had just before a truncation or a shutdown.
    former_tips: BTreeMap<NodeId, Vec<Tip>>,
    /// The term in which each entry was first applied.
    commit_terms: BTreeMap<Tip, Term>,
}

impl Histories {
    /// Records that a leader extended the history `parent` to `tip`.
    pub(super) fn extend(&mut self, parent: Tip, tip: Tip) {
        self.parents.insert(tip, parent);
    }

    /// Records that a node in `term` applied the last entry of `tip`.
    pub(super) fn commit(&mut self, tip: Tip, term: Term) {
        self.commit_terms.entry(tip).or_insert(term);
    }

    /// Records the tip of a node's log before the log is truncated or the node stops.
    pub(super) fn remember(&mut self, node: NodeId, tip: Tip) {
        self.former_tips.entry(node).or_default().push(tip);
    }

    pub(super) fn former_tips(&self, node: NodeId) -> impl Iterator<Item = Tip> {
        self.former_tips.get(&node).into_iter().flatten().copied()
    }

    /// Checks that a node's state results from a single history, not from a mix of several.
    pub(super) fn check_state(&self, node: NodeId, tip: Tip) -> Checked {
        if tip.index == 0 || self.parents.contains_key(&tip) {
            return Ok(());
        }
        violated(format!("one history: node {node} applies entry {} of another history", tip.index))
    }

    /// Checks that these entries, in ascending order, belong to the history that ends at `tip`.
    pub(super) fn check_entries(&self, node: NodeId, mut tip: Tip, entries: &[Entry]) -> Checked {
        for entry in entries.iter().rev() {
            let parent = self.ancestor(tip, entry.index - 1);
            if parent.then(entry) != self.ancestor(tip, entry.index) {
                return violated(format!(
                    "one history: node {node} serves entry {} of another history",
                    entry.index
                ));
            }
            tip = parent;
        }
        Ok(())
    }

    /// Whether neither history is a prefix of the other.
    pub(super) fn differ(&self, one: Tip, other: Tip) -> bool {
        self.ancestor(one, other.index) != self.ancestor(other, one.index)
    }

    /// Whether the log that ends at `own` in `last_term` has forked from the history `other`.
    ///
    /// Logs can also differ without a fork, when a deposed leader leaves an uncommitted tail. It is a fork in two
    /// cases:
    /// - the first differing entry of `own` was committed at some time, even if the node has forgotten that;
    /// - the first differing entry of `other` was committed in `last_term` or earlier, so the leader that wrote
    ///   `own` should have had it.
    pub(super) fn is_fork(&self, own: Tip, last_term: Term, other: Tip) -> bool {
        let mut tips = (self.ancestor(own, other.index), self.ancestor(other, own.index));
        let mut first_difference = None;
        while tips.0 != tips.1 {
            first_difference = Some(tips);
            let previous = tips.0.index.saturating_sub(1);
            tips = (self.ancestor(tips.0, previous), self.ancestor(tips.1, previous));
        }
        first_difference.is_some_and(|(own, other)| {
            self.commit_terms.contains_key(&own)
                || self.commit_terms.get(&other).is_some_and(|term| *term <= last_term)
        })
    }

    /// Returns the prefix of a history that ends at `index`, or the whole history if it is shorter.
    pub(super) fn ancestor(&self, mut tip: Tip, index: u64) -> Tip {
        while tip.index > index {
            tip = self.parents.get(&tip).copied().unwrap_or_default();
        }
        tip
    }
}
