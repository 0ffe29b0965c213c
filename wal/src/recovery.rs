//! Crash recovery: reads every batch, classifies any damage and truncates a torn tail.
//!
//! Invariants:
//! - nothing is changed until everything has been read and classified;
//! - only unacknowledged data is truncated (F16), and nothing is if there is corruption;
//! - lost entries are marked faulty, and the others stay readable;
//! - a loss of unknown extent fails recovery and changes nothing;
//! - a crash at any step leaves a log that recovers to the same contents;
//! - no free space is needed (F20), unless `VOTE` (8 KiB) or `MANIFEST` (128 KiB) is missing;
//! - a vote is never invented (F17).
//!
//! The classification rules are in `verdict`.

pub(crate) mod boundaries;
mod from_footer;
mod live_segments;
mod metadata;
pub(crate) mod replay;
pub(crate) mod salvage;
mod scan;
mod sector_scan;
pub(crate) mod verdict;

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    path::PathBuf,
    sync::Arc,
};

pub(crate) use self::metadata::Metadata;
use self::{
    scan::Scan,
    sector_scan::{Chunks, visit_sectors},
};
use crate::{
    Entry, FaultyRange, HardState, Identity,
    disk::io::Io,
    error::{Damage, Error},
    format::{
        batch::{Header, SEQ_END},
        cursor::{len_u64, to_usize},
        manifest::{MANIFEST, Manifest},
        segment,
        segment::{DATA_OFFSET, Fill, Segment},
        vote::VOTE,
    },
    log::maintenance::FooterJob,
    recovery::replay::Replay,
    shared_view::may_follow,
};

/// The state of the log's tail at recovery.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TailVerdict {
    /// Clean shutdown: nothing can be missing.
    Stopped,
    /// A crash, with nothing written beyond the last batch.
    CleanEnd,
    /// A crash during an unacknowledged write, which was truncated.
    Torn {
        /// Bytes cut, in whole sectors; 0 if there is corruption elsewhere, or if the write shares a disk sector
        /// with earlier batches.
        cut_bytes: u64,
    },
    /// Entries may have been lost from the end.
    Unknown,
}

/// A corrupt location.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Found {
    /// The file.
    pub path: PathBuf,
    /// The byte offset.
    pub offset: u64,
    /// The kind of corruption.
    pub damage: Damage,
}

/// The log's contents at recovery.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Recovery {
    /// The log's identity. The caller compares it with its configuration.
    pub identity: Identity,
    /// Term and vote.
    pub hard_state: HardState,
    /// Node id to store id.
    pub bindings: BTreeMap<u64, u128>,
    /// The first index that the log can hold: the one after the base.
    pub first_index: u64,
    /// Index and term of the last purged entry; (0, 0) if the log was never purged.
    pub base: (u64, u64),
    /// Index and term of the last entry, or of the base if the log is empty.
    pub last: (u64, u64),
    /// The (first index, term) of each term, ascending, starting with the base if any.
    pub term_runs: Vec<(u64, u64)>,
    /// Every configuration entry in the log, and so above the base, ascending.
    pub configs: Vec<Entry>,
    /// The faulty ranges, ascending; [`FaultyKind::EndUnknown`](crate::FaultyKind) comes last.
    pub faulty: Vec<FaultyRange>,
    /// The first corrupt locations, including those where no data was lost.
    pub found: Vec<Found>,
    /// `MANIFEST` or `VOTE`, if it was unusable and was rebuilt from the other files.
    pub rebuilt: Vec<Found>,
    /// The state of the tail.
    pub tail: TailVerdict,
    /// The number of times that this log has been opened, including this one.
    pub epoch: u32,
    /// Bytes read by recovery.
    pub scanned_bytes: u64,
}

impl Recovery {
    /// Whether the log has no faulty ranges.
    #[must_use]
    pub const fn is_whole(&self) -> bool {
        self.faulty.is_empty()
    }

    /// Fails unless the log is intact, for callers that cannot repair it.
    ///
    /// # Errors
    /// [`Error::Damaged`] or [`Error::Faulty`] if it has a faulty range.
    pub fn check_whole(&self) -> Result<(), Error> {
        match self.found.first() {
            _ if self.is_whole() => Ok(()),
            Some(Found { path, offset, damage }) => {
                Err(Error::Damaged { path: path.clone(), offset: *offset, damage: *damage })
            }
            None => {
                let range = self.faulty[0];
                Err(Error::Faulty { index: range.first, range })
            }
        }
    }
}

/// The internal state that recovery passes to the log.
#[derive(Debug)]
pub(crate) struct Recovered {
    pub(crate) replay: Replay,
    pub(crate) tail: TailVerdict,
    pub(crate) scanned_bytes: u64,
    /// The active segment and the offset of its next batch; `None` in a new log.
    pub(crate) active: Option<(Arc<Segment>, u64)>,
    /// Segments in use, in the order of their batches.
    pub(crate) used: Vec<Arc<Segment>>,
    /// Segments not yet used.
    pub(crate) ready: Vec<Arc<Segment>>,
    /// Full segments without a footer that can be used, oldest first.
    pub(crate) unsealed: Vec<FooterJob>,
    /// First batch of each segment in use, by segment number.
    pub(crate) first_seqs: BTreeMap<u64, u64>,
    pub(crate) found: Vec<Found>,
    pub(crate) rebuilt: Vec<Found>,
    /// The next batch goes to a fresh segment (F20).
    pub(crate) must_rotate: bool,
    /// Unused segments that contain data. They are never used, and are ignored once the uncertain end is recorded.
    pub(crate) set_aside: Vec<u64>,
}

/// Selects whether recovery uses seal footers.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Footers {
    /// A valid footer replaces the scan of its segment.
    Used,
    /// Every batch is read.
    Ignored,
}

/// Scans the log, classifies any damage and truncates a torn tail.
pub(crate) fn recover(
    io: &dyn Io,
    metadata: &Metadata,
    footers: Footers,
) -> Result<Recovered, Error> {
    let Metadata { manifest, vote, .. } = metadata;
    let metadata_seq = vote.durable_seq.max(manifest.durable_seq);
    let mut scan = Scan::open(io, manifest, metadata_seq)?;
    scan.walk(footers)?;
    if scan.replay.seq >= SEQ_END / 2 || manifest.epoch == u32::MAX {
        // No real log reaches this number, so treat it as corruption. This also keeps the counters from
        // overflowing.
        let (path, damage) = (io.path(MANIFEST.name), Damage::OutOfSequence);
        return Err(Error::Damaged { path, offset: 0, damage });
    }
    let damaged = |damage| Err(Error::Damaged { path: io.path(VOTE.name), offset: 0, damage });
    if scan.replay.bindings_unsure || len_u64(scan.replay.bindings.len()) < vote.bindings {
        return damaged(Damage::LostBinding);
    }
    let may_lack_vote = scan.end_unknown || scan.replay.hard_state_unsure;
    let is_stale = vote.epoch < scan.replay.epoch;
    let vote_damage = metadata.vote_damage.or_else(|| is_stale.then_some(Damage::Stale));
    if let Some(damage) = vote_damage
        && (may_lack_vote || !scan.torn_ranges.is_empty())
    {
        // Only the log has the vote, and it may have lost it (F17).
        return damaged(damage);
    }
    if may_lack_vote && may_follow(scan.replay.hard_state, vote.hard_state) {
        scan.replay.hard_state = vote.hard_state;
    }
    // The vote file is written after the log, so it cannot be newer; and no entry has a term above the hard
    // state's.
    let is_older = may_lack_vote && scan.replay.hard_state.term < scan.replay.terms.last.1;
    if is_older || !may_follow(vote.hard_state, scan.replay.hard_state) {
        return damaged(Damage::LostTail);
    }
    // Truncate nothing if there is any corruption.
    let is_torn = !scan.torn_ranges.is_empty();
    let torn_ranges =
        if scan.found.is_empty() { std::mem::take(&mut scan.torn_ranges) } else { Vec::new() };
    // Zeroing must not rewrite a sector that also holds durable batches (F13). Such a tail stays in place.
    let (torn_ranges, kept): (Vec<_>, Vec<_>) =
        torn_ranges.into_iter().partition(TornRange::starts_at_sector);
    for torn in &torn_ranges {
        torn.apply()?;
    }
    let tail = match torn_ranges.iter().map(|torn| torn.to - torn.from).sum() {
        _ if scan.end_unknown => TailVerdict::Unknown,
        0 if scan.stopped => TailVerdict::Stopped,
        0 if !is_torn => TailVerdict::CleanEnd,
        cut_bytes => TailVerdict::Torn { cut_bytes },
    };
    let (ready, set_aside) = scan.unused();
    let lists_more = !scan.found.is_empty() && !scan.replay.terms.faulty.is_empty();
    // Bytes that were not truncated must not be overwritten either.
    let must_rotate = lists_more
        || !kept.is_empty()
        || (!scan.found.is_empty() && (is_torn || scan.is_active_damaged()));
    let used = scan.used_segments();
    let rebuilt = [(MANIFEST, metadata.manifest_damage), (VOTE, vote_damage)].into_iter();
    let rebuilt = rebuilt.filter_map(|(kind, damage)| {
        Some(Found { path: io.path(kind.name), offset: 0, damage: damage? })
    });
    let rebuilt = rebuilt.collect();
    let Scan { replay, scanned_bytes, active, unsealed, first_seqs, found, .. } = scan;
    Ok(Recovered {
        replay,
        tail,
        scanned_bytes,
        active,
        used,
        ready,
        unsealed,
        first_seqs,
        found,
        rebuilt,
        must_rotate,
        set_aside,
    })
}

/// Finds unlisted segment files, left by a crash during their creation. One that contains a batch is an error,
/// because the manifest must be wrong.
pub(crate) fn orphans(io: &dyn Io, manifest: &Manifest) -> Result<Vec<u64>, Error> {
    let listed: BTreeSet<u64> = manifest.segments.iter().map(|segment| segment.id).collect();
    let names = io.list().map_err(Error::io("list", &io.path("")))?;
    let mut orphans = Vec::new();
    for id in names.iter().filter_map(|name| segment::id_of(name)) {
        if listed.contains(&id) {
            continue;
        }
        if let Some(damage) = unlisted_batch(io, id)? {
            return Err(damage);
        }
        orphans.push(id);
    }
    Ok(orphans)
}

/// Returns an error value if this unlisted segment contains a batch. The batch magic is enough: the segment header
/// may be corrupt too, and an interrupted creation never leaves that magic.
pub(crate) fn unlisted_batch(io: &dyn Io, id: u64) -> Result<Option<Error>, Error> {
    let segment = Segment::open_any(io, id)?;
    let mut found = None;
    let mut visit = |offset, sector: &[u8]| {
        if found.is_none() && Header::is_magic(sector) {
            found = Some(segment.damaged(offset, Damage::Unlisted));
        }
    };
    visit_sectors(&mut Chunks::new(&segment), DATA_OFFSET, segment.data_end, &mut visit)?;
    Ok(found)
}

/// Sectors to be zeroed.
#[derive(Debug)]
struct TornRange {
    segment: Arc<Segment>,
    from: u64,
    to: u64,
}

impl TornRange {
    fn starts_at_sector(&self) -> bool {
        self.from.is_multiple_of(len_u64(self.segment.sector_bytes()))
    }

    /// The parts to overwrite. In an allocated segment, a sector of zeros may be unwritten, and would need space.
    fn written_parts(&self) -> Result<Vec<Range<u64>>, Error> {
        let Self { ref segment, from, to } = *self;
        let mut runs = Vec::new();
        match segment.fill {
            Fill::Zeroed => runs.push(from..to),
            Fill::Allocated => {
                visit_sectors(&mut Chunks::new(segment), from, to, &mut |offset, sector| {
                    let start =
                        runs.pop_if(|run| run.end == offset).map_or(offset, |run| run.start);
                    runs.push(start..offset + len_u64(sector.len()));
                })?;
            }
        }
        Ok(runs)
    }

    fn apply(&self) -> Result<(), Error> {
        let segment = &self.segment;
        let failed = Error::io("truncate the torn tail of", &segment.path);
        for Range { start, end } in self.written_parts()? {
            segment.file.write_at(&vec![0; to_usize(end - start)], start).map_err(&failed)?;
        }
        segment.file.sync_data().map_err(&failed)
    }
}
