//! What a node remembers of the disks that it was linked to, and how far it knew its own log to be
//! committed.
//!
//! A disk that is put back from an older copy has forgotten votes and entries that counted, and cannot know it.
//! The others do. Each node says with its reports what its disk holds for good ([`Seen`]); they keep the newest of
//! it on disk ([`Memory`]), and tell it when they are linked again ([`Message::Seen`](crate::Message)). A node
//! that so learns that its disk has held more treats its log as one that lost its end (`core/older.rs`).
//!
//! What always holds: all that is kept of a disk was durable on it, and committed, or a term that it had written.
//! So a disk that has lost nothing is never told otherwise.

use std::collections::BTreeMap;

use election::{EntryId, Index, NodeId, StoreId, Term, VoterId};
use serde::{Deserialize, Serialize};

use crate::MEMBERS_MAX;

/// The most disks that are remembered: several generations of the largest cluster.
pub const DISKS_MAX: usize = 64;

/// The format written, and the newest read.
const FORMAT: u8 = 1;

/// What was seen of a disk.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Seen {
    /// Which start of the data directory that was: how often the directory had been opened, above 32 bits that
    /// were drawn then, so that two copies of one directory differ. 0 when that is not known.
    pub run: u64,
    /// A term that the disk had written.
    pub term: Term,
    /// An entry that the disk held durably, and that was committed.
    pub held: EntryId,
}

impl Seen {
    /// Append these values to `bytes`: they are a part of a driver's report.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "plain structs always encode into memory")]
    pub fn append_to(self, bytes: Vec<u8>) -> Vec<u8> {
        postcard::to_extend(&SeenV1::from(self), bytes)
            .expect("plain structs always encode into memory")
    }

    /// Read what [`Self::append_to`] wrote, and give what follows it.
    #[must_use]
    pub fn read_from(bytes: &[u8]) -> Option<(Self, &[u8])> {
        postcard::take_from_bytes::<SeenV1>(bytes).ok().map(|(seen, rest)| (seen.into(), rest))
    }

    /// Was this another start than `run`, and no earlier one? Then `run` is the start of an older copy.
    pub(crate) fn is_no_earlier_than(&self, run: u64) -> bool {
        let opened = |run: u64| run >> 32;
        opened(self.run) > 0 && self.run != run && opened(self.run) >= opened(run)
    }
}

/// What a node remembers from one start to the next.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Memory {
    /// The newest entry that was known to be committed, and durable here.
    pub committed: EntryId,
    /// How far the median of the cluster's clocks was ahead of this host's, in seconds.
    pub clock_ahead_s: i64,
    /// The last trusted time at which the node ran, in microseconds since 1970; 0 if unknown.
    pub last_ran_us: u64,
    disks: BTreeMap<VoterId, Seen>,
    /// The disks that were found to hold another history, with an index at which it differs.
    forks: BTreeMap<NodeId, (StoreId, Index)>,
}

impl Memory {
    /// A disk says what it holds. Returns whether that is news.
    pub fn hear(&mut self, disk: VoterId, now: Seen) -> bool {
        let before = self.disks.get(&disk).copied();
        let known = before.unwrap_or_default();
        let newest = Seen {
            run: if now.run == 0 { known.run } else { now.run },
            term: known.term.max(now.term),
            held: known.held.max(now.held),
        };
        if before == Some(newest) {
            return false;
        }
        if before.is_none() && self.disks.len() >= DISKS_MAX {
            // The disk that was left behind longest is forgotten.
            let oldest = self.disks.iter().min_by_key(|(_, seen)| seen.held).map(|(disk, _)| *disk);
            oldest.and_then(|disk| self.disks.remove(&disk));
        }
        self.disks.insert(disk, newest);
        true
    }

    /// What was last seen of this disk, if anything.
    #[must_use]
    pub fn of(&self, disk: VoterId) -> Option<Seen> {
        self.disks.get(&disk).copied()
    }

    /// All disks that are remembered, with what was seen of them.
    pub fn disks(&self) -> impl Iterator<Item = (VoterId, Seen)> {
        self.disks.iter().map(|(disk, seen)| (*disk, *seen))
    }

    /// Records that a disk holds another history, or with `None` that it does not. Returns whether that is new.
    pub fn set_fork(&mut self, disk: VoterId, differs_at: Option<Index>) -> bool {
        let Some(index) = differs_at else { return self.forks.remove(&disk.node).is_some() };
        let has_room = self.forks.len() < MEMBERS_MAX || self.forks.contains_key(&disk.node);
        let fork = (disk.store, index);
        has_room && self.forks.insert(disk.node, fork) != Some(fork)
    }

    /// The disks that hold another history, each with an index at which it differs.
    pub fn forks(&self) -> impl Iterator<Item = (VoterId, Index)> {
        self.forks.iter().map(|(&node, &(store, index))| (VoterId { node, store }, index))
    }

    /// The memory as bytes, with their format in front.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "plain structs always encode into memory")]
    pub fn encode(&self) -> Vec<u8> {
        let disks = self.disks.iter().map(|(disk, seen)| DiskV1 {
            node: disk.node.0,
            store: disk.store.0.to_be_bytes(),
            seen: (*seen).into(),
        });
        let EntryId { term, index } = self.committed;
        let memory = MemoryV1 { committed: (term.0, index.0), disks: disks.collect() };
        let bytes = postcard::to_extend(&memory, vec![FORMAT]);
        // Builds that do not know the clock skip it.
        let bytes = bytes.and_then(|bytes| postcard::to_extend(&self.clock_ahead_s, bytes));
        let forks =
            self.forks().map(|(disk, index)| (disk.node.0, disk.store.0.to_be_bytes(), index.0));
        let bytes = bytes.and_then(|bytes| {
            postcard::to_extend(&(self.last_ran_us, forks.collect::<Vec<ForkV1>>()), bytes)
        });
        bytes.expect("plain structs always encode into memory")
    }

    /// The reverse of [`Self::encode`]; none for what this version cannot read.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (_, body) = bytes.split_first().filter(|(format, _)| **format == FORMAT)?;
        let (memory, rest) = postcard::take_from_bytes(body).ok()?;
        let MemoryV1 { committed: (term, index), disks } = memory;
        let disk = |DiskV1 { node, store, seen }| {
            let store = StoreId(u128::from_be_bytes(store));
            (VoterId { node: NodeId(node), store }, seen.into())
        };
        let (clock_ahead_s, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let (last_ran_us, forks): (u64, Vec<ForkV1>) =
            postcard::from_bytes(rest).unwrap_or_default();
        let fork = |(node, store, index)| {
            (NodeId(node), (StoreId(u128::from_be_bytes(store)), Index(index)))
        };
        Some(Self {
            committed: EntryId { term: Term(term), index: Index(index) },
            clock_ahead_s,
            last_ran_us,
            forks: forks.into_iter().take(MEMBERS_MAX).map(fork).collect(),
            disks: disks.into_iter().take(DISKS_MAX).map(disk).collect(),
        })
    }
}

/// The values as they are written, to peers and to disk. Frozen.
#[derive(Deserialize, Serialize)]
pub(crate) struct SeenV1 {
    run: u64,
    term: u64,
    held: (u64, u64),
}

/// Node, store id and index. Frozen.
type ForkV1 = (u64, [u8; 16], u64);

#[derive(Deserialize, Serialize)]
struct DiskV1 {
    node: u64,
    store: [u8; 16],
    seen: SeenV1,
}

#[derive(Deserialize, Serialize)]
struct MemoryV1 {
    committed: (u64, u64),
    disks: Vec<DiskV1>,
}

impl From<Seen> for SeenV1 {
    fn from(Seen { run, term, held }: Seen) -> Self {
        Self { run, term: term.0, held: (held.term.0, held.index.0) }
    }
}

impl From<SeenV1> for Seen {
    fn from(SeenV1 { run, term, held: (held, index) }: SeenV1) -> Self {
        Self { run, term: Term(term), held: EntryId { term: Term(held), index: Index(index) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(store: u128) -> VoterId {
        VoterId { node: NodeId(1), store: StoreId(store) }
    }

    fn seen(run: u64, term: u64, index: u64) -> Seen {
        let held = EntryId { term: Term(term), index: Index(index) };
        Seen { run, term: Term(term), held }
    }

    #[test]
    fn the_newest_of_a_disk_is_kept_and_the_start_heard_last() {
        let mut memory = Memory::default();
        assert!(memory.hear(disk(1), seen(2 << 32, 3, 10)));
        assert!(!memory.hear(disk(1), seen(2 << 32, 2, 9)), "less is no news");
        assert!(memory.hear(disk(1), seen(1 << 32, 2, 9)), "another start is");
        assert_eq!(memory.of(disk(1)), Some(seen(1 << 32, 3, 10)));
        assert!(!memory.hear(disk(1), seen(0, 1, 1)), "an older build does not say which start");
        assert_eq!(memory.of(disk(2)), None);
    }

    #[test]
    fn a_start_is_older_than_one_that_came_as_late_or_later() {
        let start = |opened: u64, drawn: u64| opened << 32 | drawn;
        let is_older = |run, seen_run| seen(seen_run, 1, 1).is_no_earlier_than(run);
        assert!(is_older(start(3, 7), start(3, 8)), "two copies of one directory");
        assert!(is_older(start(3, 7), start(4, 1)));
        assert!(!is_older(start(3, 7), start(3, 7)), "the same process");
        assert!(!is_older(start(3, 7), start(2, 9)), "as it should be");
        assert!(!is_older(start(3, 7), 0), "not known");
    }

    #[test]
    fn forks_are_stored_up_to_the_limit_and_can_be_cleared() {
        let mut memory = Memory::default();
        let node = |node| VoterId { node: NodeId(node), store: StoreId(7) };
        for id in 0..=MEMBERS_MAX as u64 {
            assert_eq!(memory.set_fork(node(id), Some(Index(9))), id < MEMBERS_MAX as u64);
        }
        assert!(!memory.set_fork(node(1), Some(Index(9))), "the same fork is not new");
        assert!(memory.set_fork(node(0), None));
        assert_eq!(memory.forks().next(), Some((node(1), Index(9))));
        assert_eq!(Memory::decode(&memory.encode()), Some(memory));
    }

    #[test]
    fn no_more_than_the_bound_are_remembered_and_the_bytes_are_read_back() {
        let committed = seen(0, 4, 77).held;
        let mut memory = Memory { committed, clock_ahead_s: -1, ..Memory::default() };
        for store in 0..=DISKS_MAX as u64 {
            memory.hear(disk(store.into()), seen(1 << 32, 1, 5 + store));
        }
        assert_eq!((memory.disks.len(), memory.of(disk(0))), (DISKS_MAX, None));
        let bytes = memory.encode();
        assert_eq!(Memory::decode(&bytes), Some(memory.clone()));
        let with_time = Memory { last_ran_us: 1 << 50, ..memory.clone() };
        assert!(
            with_time.encode().starts_with(&bytes[..bytes.len() - 2]),
            "release 0.2.0 ignores the suffix"
        );
        assert_eq!(Memory::decode(&with_time.encode()), Some(with_time));
        let older = &bytes[..bytes.len() - 3];
        let without_clock = Memory { clock_ahead_s: 0, ..memory };
        assert_eq!(Memory::decode(older), Some(without_clock), "as it was written before");
        let newer = [&[FORMAT + 1], &bytes[1..]].concat();
        for wrong in [&older[..older.len() - 1], &newer, &[]] {
            assert_eq!(Memory::decode(wrong), None);
        }
    }
}
