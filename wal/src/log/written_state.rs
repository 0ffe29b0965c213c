//! The log's state after the last written batch, from which the next header and segment start are built.
//!
//! Invariant: records are applied in exactly the order in which they are written.

use std::collections::BTreeMap;

use super::BINDINGS_MAX;
use crate::{
    Entry, FAULTY_RANGES_MAX, FaultyKind, HardState,
    format::{
        batch::{Counts, Record, batch_bytes, frame_bytes},
        payload::{FAULTY_BYTES, VOTE_BYTES},
        seal_footer::FooterData,
        segment::START_BYTES_MAX,
    },
    log::terms::Terms,
    recovery::{boundaries::Boundaries, replay::Replay},
    shared_view::{Content, Pending},
};

const _: () = assert!(
    batch_bytes(
        (BINDINGS_MAX + 1) * frame_bytes(VOTE_BYTES)
            + FAULTY_RANGES_MAX * frame_bytes(FAULTY_BYTES)
    ) <= START_BYTES_MAX,
    "a segment start must fit the hard state, all bindings and all faulty ranges"
);

/// The state after the newest batch.
#[derive(Debug)]
pub(super) struct Written {
    pub(super) seq: u64,
    pub(super) chain: u32,
    /// The epoch of that batch.
    pub(super) epoch: u32,
    pub(super) ticket: u64,
    pub(super) terms: Terms,
    pub(super) boundaries: Boundaries,
    pub(super) hard_state: HardState,
    pub(super) bindings: BTreeMap<u64, u128>,
    /// Truncations so far, wrapping.
    pub(super) truncations: u16,
}

impl Written {
    /// The state after recovery.
    pub(super) fn new(replay: &Replay) -> Self {
        Self {
            seq: replay.seq,
            chain: replay.chain,
            epoch: replay.epoch,
            ticket: 0,
            terms: replay.terms.clone(),
            boundaries: replay.boundaries.clone(),
            hard_state: replay.hard_state,
            bindings: replay.bindings.clone(),
            truncations: replay.truncations,
        }
    }

    pub(super) fn counts(&self) -> Counts {
        let bindings = u16::try_from(self.bindings.len()).expect("at most BINDINGS_MAX");
        Counts { truncations: self.truncations, bindings }
    }

    pub(super) fn append(&mut self, entry: &Entry, offset: u64, footer_data: &mut FooterData) {
        self.terms.push(entry.index, entry.term);
        footer_data.entry(entry.kind, entry.index, offset);
    }

    /// Applies a record written at `offset` in the active segment.
    pub(super) fn apply(&mut self, record: &Record, offset: u64, footer_data: &mut FooterData) {
        match record {
            Record::Entry(entry) => self.append(entry, offset, footer_data),
            Record::HardState(state) => self.hard_state = *state,
            Record::TruncateAfter(index) => {
                self.truncations = self.truncations.wrapping_add(1);
                self.terms.truncate_after(*index);
                self.boundaries.truncate_after(*index);
                footer_data.truncate_after(*index);
            }
            Record::Bind { node, store } => {
                if !self.bindings.contains_key(node) {
                    footer_data.note(offset);
                }
                self.bindings.entry(*node).or_insert(*store);
                assert!(self.bindings.len() <= BINDINGS_MAX, "too many node bindings");
            }
            Record::Repaired(entry) => {
                footer_data.records_damage = true;
                // The entry may have been purged while its repair was queued.
                if entry.index > self.terms.base.0 {
                    self.terms.repair(entry.index, entry.term);
                }
            }
            Record::Settled => {
                footer_data.records_damage = true;
                self.terms.faulty.settle();
            }
            // Any other range is already known.
            Record::Faulty(range) => {
                footer_data.records_damage = true;
                if range.kind == FaultyKind::EndUnknown {
                    self.terms.faulty.mark(*range);
                }
            }
        }
    }

    /// The records that repeat this state at the start of every segment.
    pub(super) fn start_records(&self) -> Vec<Pending> {
        let state = Record::HardState(self.hard_state);
        let bindings = self.bindings.iter();
        let bindings = bindings.map(|(&node, &store)| Record::Bind { node, store });
        let faulty = self.terms.faulty.list().into_iter().map(Record::Faulty);
        let records = [state].into_iter().chain(bindings).chain(faulty);
        records.map(|record| Pending { ticket: 0, content: Content::Record(record) }).collect()
    }
}
