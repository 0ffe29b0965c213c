//! A simulated disk, and the boot state derived from it.

use std::collections::{BTreeMap, VecDeque};

use election::{EntryId, Index, NodeId, StoreId, Term, Ticket, VoterId};
use replication::{Boot, ClusterConfig, Limits, Lineage, Member, Settings, Timing};
use wal::{Entry, EntryKind, Faulty, FaultyKind, FaultyRange, Op};

/// A disk's synced state and its pending operations.
#[derive(Clone, Debug, Default)]
pub(super) struct Disk {
    pub(super) entries: Vec<Entry>,
    pub(super) hard_state: election::HardState,
    pub(super) bindings: BTreeMap<NodeId, StoreId>,
    pub(super) pending: VecDeque<(Ticket, Op)>,
    /// Entries up to here are purged: the checkers see them, the replica does not.
    pub(super) base: Index,
    /// Whether the log may have been longer than `entries`.
    pub(super) end_in_doubt: bool,
    /// Entries that cannot be read: the checkers see them, the replica does not.
    pub(super) lost: Faulty,
}

impl Disk {
    pub(super) fn apply(&mut self, op: Op) {
        match op {
            Op::Append(entries) => {
                for entry in entries {
                    assert_eq!(entry.index, self.entries.len() as u64 + 1, "no gap on disk");
                    self.entries.push(entry);
                }
            }
            Op::TruncateAfter(index) => {
                assert!(index >= self.base.0, "purged entries are never truncated");
                self.entries.truncate(index as usize);
                self.lost.truncate_after(index);
            }
            Op::HardState(hard_state) => {
                let voted_for = hard_state.voted_for;
                self.hard_state = election::HardState {
                    term: Term(hard_state.term),
                    voted_for: voted_for
                        .map(|v| VoterId { node: NodeId(v.node), store: StoreId(v.store) }),
                };
            }
            Op::Bind { node, store } => {
                self.bindings.entry(NodeId(node)).or_insert(StoreId(store));
            }
            Op::Doubt => self.end_in_doubt = true,
            Op::Settle => self.end_in_doubt = false,
            Op::Repair(entry) => {
                let lost = &self.entries[entry.index as usize - 1];
                assert_eq!(&entry, lost, "the repaired entry equals the lost one");
                self.lost.repair(entry.index, entry.term);
            }
        }
    }

    /// Marks these entries as unreadable. Their terms remain known.
    pub(super) fn lose(&mut self, first: u64, last: u64) {
        for entry in &self.entries[first as usize - 1..last as usize] {
            let (first, last) = (entry.index, entry.index);
            let (term_min, term_max) = (entry.term, entry.term);
            let kind = FaultyKind::Corrupt;
            self.lost.mark(FaultyRange { first, last, term_min, term_max, kind });
        }
    }

    pub(super) fn sync(&mut self, ticket: Ticket) {
        while let Some((_, op)) = self.pending.pop_front_if(|(at, _)| *at <= ticket) {
            self.apply(op);
        }
    }

    /// The last synced index that no pending operation truncates.
    pub(super) fn settled(&self) -> Index {
        let cuts = self.pending.iter().filter_map(|(_, op)| match op {
            Op::TruncateAfter(index) => Some(*index),
            _ => None,
        });
        Index(cuts.fold(self.entries.len() as u64, u64::min))
    }

    /// The log as reads see it, including unsynced operations.
    pub(super) fn view(&self) -> Vec<Entry> {
        let mut copy = self.clone();
        copy.sync(Ticket(u64::MAX));
        copy.entries
    }
}

pub(super) fn genesis(nodes: u64) -> ClusterConfig {
    let member = |node| Member {
        node: NodeId(node),
        store: None,
        peer: format!("10.0.0.{node}:7000"),
        client: format!("http://10.0.0.{node}"),
    };
    ClusterConfig::genesis((1..=nodes).map(member).collect(), Settings::default())
}

pub(super) fn voter(node: u64) -> VoterId {
    VoterId { node: NodeId(node), store: StoreId(u128::from(node) + 0xa0) }
}

/// Builds the boot state from a disk.
pub(super) fn boot(me: VoterId, genesis: &ClusterConfig, disk: &Disk, seed: u64) -> Boot {
    let mut term_runs: Vec<(Index, Term)> = Vec::new();
    let mut configs = Vec::new();
    let mut lineage = Lineage::default();
    for entry in &disk.entries {
        let is_base = entry.index == disk.base.0;
        if is_base {
            term_runs.clear();
        }
        if term_runs.last().is_none_or(|run| run.1.0 < entry.term) {
            term_runs.push((Index(entry.index), Term(entry.term)));
        }
        if entry.index <= disk.base.0 || disk.lost.get(entry.index).is_none() {
            lineage.record(entry);
        }
        if entry.kind == EntryKind::Config && disk.lost.get(entry.index).is_none() {
            configs.push((Index(entry.index), ClusterConfig::decode(&entry.payload).unwrap()));
        }
    }
    let last = disk.entries.last();
    let doubt = disk.end_in_doubt.then(|| FaultyRange {
        first: last.map_or(1, |entry| entry.index + 1),
        last: u64::MAX,
        term_min: last.map_or(0, |entry| entry.term),
        term_max: u64::MAX,
        kind: FaultyKind::EndUnknown,
    });
    Boot {
        me,
        genesis: genesis.clone(),
        hard_state: disk.hard_state,
        bindings: disk.bindings.clone(),
        joined: false,
        first: disk.base.next(),
        commit: disk.base,
        committed: EntryId::default(),
        run: 1 << 32,
        last: last.map_or_else(EntryId::default, |entry| EntryId {
            term: Term(entry.term),
            index: Index(entry.index),
        }),
        term_runs,
        configs,
        lineage,
        faulty: disk.lost.list().into_iter().chain(doubt).collect(),
        ticket: Ticket(0),
        seed,
        level: 1,
        timing: Timing::default(),
        limits: Limits::default(),
    }
}
