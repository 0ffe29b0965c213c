//! Durable watermarks of peers' stores, and the local commit hint.
//!
//! A store restored from an older copy has lost votes and entries that counted, and cannot detect that itself. So
//! each node reports its durable state ([`Watermark`]). Its peers persist the highest values ([`Watermarks`]), and
//! send them back when it reconnects ([`Message::Watermark`](crate::Message)). A node that learns that its store
//! once held more treats its log as having lost its end (`core/disk_rollback.rs`).
//!
//! Invariant: every recorded term was durable on that store, and every recorded entry was durable and committed. So
//! an intact store is never reported as rolled back.

use std::collections::BTreeMap;

use election::{EntryId, Index, NodeId, StoreId, Term, VoterId};
use serde::{Deserialize, Serialize};

use crate::MEMBERS_MAX;

/// The maximum number of stores remembered: several generations of the largest cluster.
pub const DISKS_MAX: usize = 64;

/// The format that this build writes, and the newest that it can read.
const FORMAT: u8 = 1;

/// The durable state that a store is known to have reached.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Watermark {
    /// Identifies a start of the data directory. The high 32 bits count its starts, and the low 32 are random, so
    /// that two copies differ. 0 if unknown.
    pub run: u64,
    /// A term that the store had persisted.
    pub term: Term,
    /// A committed entry that the store held durably.
    pub held: EntryId,
}

impl Watermark {
    /// Appends the encoded values to `bytes`, as part of a driver's report.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "plain structs always encode into memory")]
    pub fn append_to(self, bytes: Vec<u8>) -> Vec<u8> {
        postcard::serialize_with_flavor(&WatermarkV1::from(self), bytes)
            .expect("plain structs always encode into memory")
    }

    /// Decodes what [`Self::append_to`] wrote. Also returns the remaining bytes.
    #[must_use]
    pub fn read_from(bytes: &[u8]) -> Option<(Self, &[u8])> {
        postcard::take_from_bytes::<WatermarkV1>(bytes).ok().map(|(seen, rest)| (seen.into(), rest))
    }

    /// Whether this watermark is from another start whose counter is at least that of `run`. If so, `run` belongs
    /// to an older copy of the data directory.
    pub(crate) fn is_no_earlier_than(&self, run: u64) -> bool {
        let opened = |run: u64| run >> 32;
        opened(self.run) > 0 && self.run != run && opened(self.run) >= opened(run)
    }
}

/// The watermarks and hints that a node persists across restarts.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Watermarks {
    /// The newest entry that was known to be committed, and durable here.
    pub committed: EntryId,
    /// The offset of the cluster's median clock from this host's, in seconds.
    pub clock_ahead_s: i64,
    /// The last trusted time at which the node ran, in microseconds since 1970; 0 if unknown.
    pub last_ran_us: u64,
    /// That time minus the host's uptime; 0 if unknown.
    pub booted_us: u64,
    /// During a clock gap, the time for which the node has run with it, and the host's clock then. Otherwise zeros.
    pub clock_gap_us: (u64, u64),
    /// This store's last [checked watermark](crate::Replica::checked_watermark) since the host has booted. It is not
    /// encoded, because it must not be restored together with the disk.
    pub own: Option<Watermark>,
    /// Whether release 0.8.0 or an earlier one wrote the file. Those keep no [`own`](Self::own) watermark.
    pub predates_own: bool,
    disks: BTreeMap<VoterId, Watermark>,
    /// The stores that were found to hold another history, with an index at which it differs.
    forks: BTreeMap<NodeId, (StoreId, Index)>,
}

impl Watermarks {
    /// Merges a store's reported watermark. Returns whether anything changed.
    pub fn merge(&mut self, disk: VoterId, now: Watermark) -> bool {
        let before = self.disks.get(&disk).copied();
        let known = before.unwrap_or_default();
        let newest = Watermark {
            run: if now.run == 0 { known.run } else { now.run },
            term: known.term.max(now.term),
            held: known.held.max(now.held),
        };
        if before == Some(newest) {
            return false;
        }
        if before.is_none() && self.disks.len() >= DISKS_MAX {
            // Evict the store with the oldest entry.
            let oldest = self.disks.iter().min_by_key(|(_, seen)| seen.held).map(|(disk, _)| *disk);
            oldest.and_then(|disk| self.disks.remove(&disk));
        }
        self.disks.insert(disk, newest);
        true
    }

    /// The watermark of this store, if any.
    #[must_use]
    pub fn of(&self, disk: VoterId) -> Option<Watermark> {
        self.disks.get(&disk).copied()
    }

    /// All remembered stores and their watermarks.
    pub fn disks(&self) -> impl Iterator<Item = (VoterId, Watermark)> {
        self.disks.iter().map(|(disk, seen)| (*disk, *seen))
    }

    /// Records that a disk holds another history, or with `None` that it does not. Returns whether that is new.
    pub fn set_fork(&mut self, disk: VoterId, differs_at: Option<Index>) -> bool {
        let Some(index) = differs_at else { return self.forks.remove(&disk.node).is_some() };
        let has_capacity = self.forks.len() < MEMBERS_MAX || self.forks.contains_key(&disk.node);
        let fork = (disk.store, index);
        has_capacity && self.forks.insert(disk.node, fork) != Some(fork)
    }

    /// The disks that hold another history, each with an index at which it differs.
    pub fn forks(&self) -> impl Iterator<Item = (VoterId, Index)> {
        self.forks.iter().map(|(&node, &(store, index))| (VoterId { node, store }, index))
    }

    /// Encodes the watermarks, with a leading format byte.
    #[must_use]
    #[expect(clippy::missing_panics_doc, reason = "plain structs always encode into memory")]
    pub fn encode(&self) -> Vec<u8> {
        let disks = self.disks.iter().map(|(disk, seen)| DiskV1 {
            node: disk.node.0,
            store: disk.store.0.to_be_bytes(),
            seen: (*seen).into(),
        });
        let EntryId { term, index } = self.committed;
        let watermarks = WatermarksV1 { committed: (term.0, index.0), disks: disks.collect() };
        let bytes = postcard::serialize_with_flavor(&watermarks, vec![FORMAT]);
        // Older builds ignore the clock offset and what follows it.
        let bytes =
            bytes.and_then(|bytes| postcard::serialize_with_flavor(&self.clock_ahead_s, bytes));
        let forks =
            self.forks().map(|(disk, index)| (disk.node.0, disk.store.0.to_be_bytes(), index.0));
        let bytes = bytes.and_then(|bytes| {
            postcard::serialize_with_flavor(
                &(self.last_ran_us, forks.collect::<Vec<ForkV1>>(), self.booted_us),
                bytes,
            )
        });
        let rest = (UnusedV1::default(), self.clock_gap_us, !self.predates_own);
        let bytes = bytes.and_then(|bytes| postcard::serialize_with_flavor(&rest, bytes));
        bytes.expect("plain structs always encode into memory")
    }

    /// The inverse of [`Self::encode`]. Returns `None` if this version cannot read the bytes.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let (_, body) = bytes.split_first().filter(|(format, _)| **format == FORMAT)?;
        let (watermarks, rest) = postcard::take_from_bytes(body).ok()?;
        let WatermarksV1 { committed: (term, index), disks } = watermarks;
        let disk = |DiskV1 { node, store, seen }| {
            let store = StoreId(u128::from_be_bytes(store));
            (VoterId { node: NodeId(node), store }, seen.into())
        };
        let (clock_ahead_s, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((last_ran_us, forks), rest): ((u64, Vec<ForkV1>), _) =
            postcard::take_from_bytes(rest).unwrap_or_default();
        let (booted_us, rest) = postcard::take_from_bytes(rest).unwrap_or_default();
        let ((_, clock_gap_us), rest): ((UnusedV1, _), _) =
            postcard::take_from_bytes(rest).unwrap_or_default();
        let keeps_own: bool = postcard::from_bytes(rest).unwrap_or_default();
        let fork = |(node, store, index)| {
            (NodeId(node), (StoreId(u128::from_be_bytes(store)), Index(index)))
        };
        Some(Self {
            committed: EntryId { term: Term(term), index: Index(index) },
            clock_ahead_s,
            last_ran_us,
            booted_us,
            clock_gap_us,
            own: None,
            predates_own: !keeps_own,
            forks: forks.into_iter().take(MEMBERS_MAX).map(fork).collect(),
            disks: disks.into_iter().take(DISKS_MAX).map(disk).collect(),
        })
    }
}

/// The wire and disk format. Frozen.
#[derive(Deserialize, Serialize)]
pub(crate) struct WatermarkV1 {
    run: u64,
    term: u64,
    held: (u64, u64),
}

/// The fields that only release 0.6.0 has used. Frozen.
type UnusedV1 = (u64, Option<(u64, u64, i64)>);

/// Node, store id and index. Frozen.
type ForkV1 = (u64, [u8; 16], u64);

#[derive(Deserialize, Serialize)]
struct DiskV1 {
    node: u64,
    store: [u8; 16],
    seen: WatermarkV1,
}

#[derive(Deserialize, Serialize)]
struct WatermarksV1 {
    committed: (u64, u64),
    disks: Vec<DiskV1>,
}

impl From<Watermark> for WatermarkV1 {
    fn from(Watermark { run, term, held }: Watermark) -> Self {
        Self { run, term: term.0, held: (held.term.0, held.index.0) }
    }
}

impl From<WatermarkV1> for Watermark {
    fn from(WatermarkV1 { run, term, held: (held, index) }: WatermarkV1) -> Self {
        Self { run, term: Term(term), held: EntryId { term: Term(held), index: Index(index) } }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(store: u128) -> VoterId {
        VoterId { node: NodeId(1), store: StoreId(store) }
    }

    fn seen(run: u64, term: u64, index: u64) -> Watermark {
        let held = EntryId { term: Term(term), index: Index(index) };
        Watermark { run, term: Term(term), held }
    }

    #[test]
    fn keeps_the_highest_watermark_and_the_last_reported_start() {
        let mut watermarks = Watermarks::default();
        assert!(watermarks.merge(disk(1), seen(2 << 32, 3, 10)));
        assert!(!watermarks.merge(disk(1), seen(2 << 32, 2, 9)), "lower values change nothing");
        assert!(watermarks.merge(disk(1), seen(1 << 32, 2, 9)), "a different start is a change");
        assert_eq!(watermarks.of(disk(1)), Some(seen(1 << 32, 3, 10)));
        assert!(!watermarks.merge(disk(1), seen(0, 1, 1)), "an older build reports no start");
        assert_eq!(watermarks.of(disk(2)), None);
    }

    #[test]
    fn start_is_stale_if_another_has_an_equal_or_higher_counter() {
        let start = |opened: u64, drawn: u64| opened << 32 | drawn;
        let is_older = |run, seen_run| seen(seen_run, 1, 1).is_no_earlier_than(run);
        assert!(is_older(start(3, 7), start(3, 8)), "two copies of one directory");
        assert!(is_older(start(3, 7), start(4, 1)));
        assert!(!is_older(start(3, 7), start(3, 7)), "the same process");
        assert!(!is_older(start(3, 7), start(2, 9)), "a normal restart");
        assert!(!is_older(start(3, 7), 0), "not known");
    }

    #[test]
    fn forks_are_stored_up_to_the_limit_and_can_be_cleared() {
        let mut watermarks = Watermarks::default();
        let node = |node| VoterId { node: NodeId(node), store: StoreId(7) };
        for id in 0..=MEMBERS_MAX as u64 {
            assert_eq!(watermarks.set_fork(node(id), Some(Index(9))), id < MEMBERS_MAX as u64);
        }
        assert!(!watermarks.set_fork(node(1), Some(Index(9))), "the same fork is not new");
        assert!(watermarks.set_fork(node(0), None));
        assert_eq!(watermarks.forks().next(), Some((node(1), Index(9))));
        assert_eq!(Watermarks::decode(&watermarks.encode()), Some(watermarks));
    }

    #[test]
    fn stores_are_limited_and_the_encoding_round_trips() {
        let committed = seen(0, 4, 77).held;
        let mut watermarks = Watermarks { committed, clock_ahead_s: -1, ..Watermarks::default() };
        for store in 0..=DISKS_MAX as u64 {
            watermarks.merge(disk(store.into()), seen(1 << 32, 1, 5 + store));
        }
        assert_eq!((watermarks.disks.len(), watermarks.of(disk(0))), (DISKS_MAX, None));
        let bytes = watermarks.encode();
        assert_eq!(Watermarks::decode(&bytes), Some(watermarks.clone()));
        let (bytes, watermarks) =
            (&bytes[..bytes.len() - 1], Watermarks { predates_own: true, ..watermarks });
        assert_eq!(Watermarks::decode(bytes), Some(watermarks.clone()), "release 0.8.0");
        let bytes = &bytes[..bytes.len() - 4];
        assert_eq!(Watermarks::decode(bytes), Some(watermarks.clone()), "release 0.7.0");
        let with_time = Watermarks {
            last_ran_us: 1 << 50,
            clock_gap_us: (7, 8),
            booted_us: 1 << 49,
            ..watermarks.clone()
        };
        assert!(
            with_time.encode().starts_with(&bytes[..bytes.len() - 3]),
            "release 0.2.0 ignores the suffix"
        );
        assert_eq!(Watermarks::decode(&with_time.encode()), Some(with_time));
        assert_eq!(
            Watermarks::decode(&bytes[..bytes.len() - 1]).as_ref(),
            Some(&watermarks),
            "release 0.5.0"
        );
        let older = &bytes[..bytes.len() - 4];
        let without_clock = Watermarks { clock_ahead_s: 0, ..watermarks };
        assert_eq!(
            Watermarks::decode(older),
            Some(without_clock),
            "the older format still decodes"
        );
        let newer = [&[FORMAT + 1], &bytes[1..]].concat();
        for wrong in [&older[..older.len() - 1], &newer, &[]] {
            assert_eq!(Watermarks::decode(wrong), None);
        }
    }
}
