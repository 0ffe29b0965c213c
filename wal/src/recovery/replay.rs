//! Rebuilds the log's state batch by batch during recovery.
//!
//! Invariant: only operations that could have been staged are accepted, so the result is a state that could have
//! existed before the crash.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;

use crate::{
    Entry, EntryKind, FaultyKind, FaultyRange, HardState,
    error::Damage,
    format::{
        batch::{BatchKind, Counts, Fault, Frame, Frames, Header},
        cursor::to_usize,
        seal_footer::{FooterData, Summary},
        segment::Segment,
    },
    log::{anchor::Anchor, terms::Terms},
    reader::positions::Positions,
    recovery::boundaries::Boundaries,
    shared_view::may_follow,
};

/// The good frames of a damaged batch, each with its offset.
#[derive(Debug)]
pub(crate) struct Salvaged<'a> {
    pub(crate) frames: Vec<(u64, Frame<'a>)>,
    /// The segment that holds the batch.
    pub(crate) segment: &'a Arc<Segment>,
}

/// The segment and offset of a batch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BatchLocation<'a> {
    pub(crate) segment: &'a Arc<Segment>,
    pub(crate) offset: u64,
}

/// The state after the batches replayed so far.
#[derive(Debug, Default)]
pub(crate) struct Replay {
    pub(crate) terms: Terms,
    pub(crate) hard_state: HardState,
    pub(crate) bindings: BTreeMap<u64, u128>,
    pub(crate) configs: Vec<Entry>,
    pub(crate) positions: Positions,
    pub(crate) boundaries: Boundaries,
    /// Footer data collected for the current segment.
    pub(crate) footer_data: FooterData,
    /// Truncations so far, wrapping.
    pub(crate) truncations: u16,
    /// The newest batch, 0 when there is none.
    pub(crate) seq: u64,
    /// The header checksum of the newest batch.
    pub(crate) chain: u32,
    /// The epoch of the newest batch.
    pub(crate) epoch: u32,
    /// Whether the newest batch records a clean shutdown.
    pub(crate) is_clean: bool,
    /// Batches just before the next one are lost.
    in_gap: bool,
    /// A term or vote may have been lost, and none was read since.
    pub(crate) hard_state_unsure: bool,
    /// A binding was lost, and no segment start has repeated them all since.
    pub(crate) bindings_unsure: bool,
}

impl Replay {
    /// The state before the first batch.
    pub(crate) fn after(anchor: &Anchor) -> Self {
        Self {
            terms: anchor.terms(),
            hard_state: anchor.hard_state,
            bindings: anchor.bindings.clone(),
            truncations: anchor.truncations,
            seq: anchor.seq,
            chain: anchor.chain,
            epoch: anchor.epoch,
            ..Self::default()
        }
    }

    /// Starts a new segment and returns the footer data of the previous one.
    pub(crate) fn begin_segment(&mut self) -> FooterData {
        let (seq, last) = (self.seq.saturating_add(1), self.terms.last.0);
        std::mem::replace(&mut self.footer_data, FooterData::begin(seq, last.saturating_add(1)))
    }

    /// The footer summary of the current segment if it ended at `end`.
    pub(crate) fn summary(&self, end: u64) -> Option<Summary> {
        Some(Summary {
            first_seq: self.footer_data.first_seq,
            last_seq: self.seq,
            end,
            first_index: self.footer_data.first_index,
            last: self.terms.last,
            hard_state: self.hard_state,
            chain: self.chain,
            epoch: self.epoch,
            counts: Counts {
                truncations: self.truncations,
                bindings: u16::try_from(self.bindings.len()).ok()?,
            },
            term_runs: self.terms.runs_from(self.footer_data.first_index),
            notes: self.footer_data.offsets(),
            ends_with_checkpoint: self.footer_data.ends_with_checkpoint,
        })
    }

    /// Whether this header follows the previous batch.
    pub(crate) fn admits(&self, header: &Header) -> bool {
        Some(header.seq) == self.seq.checked_add(1)
            && header.previous_crc == self.chain
            && header.durable_seq <= self.seq
            && header.epoch >= self.epoch
    }

    /// Applies the next batch, whose checksums are valid. After an error, the log is corrupt and `self` is
    /// unusable.
    pub(crate) fn apply(
        &mut self,
        header: &Header,
        header_crc: u32,
        body: &[u8],
        location: BatchLocation<'_>,
    ) -> Result<(), Fault> {
        let BatchLocation { segment, offset } = location;
        let frames = body.get(..to_usize(u64::from(header.body_len))).ok_or(Fault::Contents)?;
        let mut count: u32 = 0;
        if header.kind == BatchKind::SegmentStart && self.bindings_unsure {
            // A segment start repeats all bindings.
            self.bindings.clear();
            self.bindings_unsure = false;
        }
        let mut first_index = self.terms.last.0.saturating_add(1);
        for frame in Frames::new(frames, segment.seed, offset) {
            let (offset, frame) = frame?;
            if let Frame::TruncateAfter(index) = frame {
                first_index = first_index.min(index.saturating_add(1));
            }
            self.apply_frame(frame, segment, offset)?;
            count = count.saturating_add(1);
        }
        let holds = count == header.frame_count
            && first_index == header.first_index
            && self.terms.last.0 == header.last_index
            && self.terms.learn_last(header.last_term)
            && self.truncations == header.counts.truncations
            && self.terms.faulty.is_end_in_doubt() == header.end_in_doubt;
        if !holds || self.terms.faulty.exceeds_limit() {
            return Err(Fault::Contents);
        }
        self.follow(header, header_crc).ok_or(Fault::Contents)
    }

    /// Advances to this batch. Returns `None` if its binding count does not match.
    fn follow(&mut self, header: &Header, header_crc: u32) -> Option<()> {
        let bindings_match = usize::from(header.counts.bindings) == self.bindings.len();
        if !bindings_match && !self.bindings_unsure {
            return None;
        }
        self.bindings_unsure = !bindings_match;
        self.in_gap = false;
        self.seq = header.seq;
        self.chain = header_crc;
        self.epoch = header.epoch;
        self.is_clean = header.kind == BatchKind::Clean;
        Some(())
    }

    /// Skips lost batches up to this header, marking their entries faulty with `kind`. Returns false if the extent
    /// of the loss is unknown.
    pub(crate) fn skip_to(&mut self, header: &Header, kind: FaultyKind) -> bool {
        let (Some(before), Some(seq)) =
            (header.first_index.checked_sub(1), header.seq.checked_sub(1))
        else {
            return false;
        };
        let follows = seq > self.seq && header.epoch >= self.epoch && header.durable_seq <= seq;
        if !follows || header.last_term < self.terms.last.1 {
            return false;
        }
        self.apply_doubt_flag(header);
        if before > self.terms.last.0 {
            if header.last_index == before {
                self.terms.push_lost((before, header.last_term), kind);
            } else {
                self.terms.push_lost_within(before, header.last_term, kind);
            }
        }
        (self.seq, self.chain) = (seq, header.previous_crc);
        self.in_gap = true;
        self.footer_data.records_damage = true;
        self.hard_state_unsure = true;
        self.bindings_unsure |= usize::from(header.counts.bindings) != self.bindings.len();
        !self.terms.faulty.exceeds_limit()
    }

    /// Replays a batch with a valid header and a corrupt body, marking unsalvaged entries faulty with `kind`.
    /// Returns false if the extent of the loss is unknown.
    pub(crate) fn apply_damaged(
        &mut self,
        header: &Header,
        header_crc: u32,
        kind: FaultyKind,
        saved: &Salvaged<'_>,
    ) -> bool {
        let truncates = header.counts.truncations != self.truncations;
        let is_complete = to_usize(header.frame_count.into()) == saved.frames.len();
        let lacks_records = !is_complete && !self.lacks_entries_only(header, saved);
        let binds = usize::from(header.counts.bindings) != self.bindings.len();
        self.bindings_unsure |= lacks_records && binds;
        self.apply_doubt_flag(header);
        let next = self.terms.last.0.saturating_add(1);
        // After lost batches, it is unknown which truncations belong to this one.
        let has_bound = if truncates { !self.in_gap } else { header.first_index == next };
        if !has_bound || header.first_index <= self.terms.base.0 || header.first_index > next {
            return false;
        }
        if truncates {
            self.truncate_after(header.first_index.saturating_sub(1));
            self.truncations = header.counts.truncations;
        }
        self.footer_data.records_damage = true;
        self.save(header, kind, saved, truncates);
        self.hard_state_unsure |= lacks_records;
        if header.last_index < self.terms.last.0 || !self.lose_up_to(header, kind) {
            return false;
        }
        self.follow(header, header_crc).is_some() && !self.terms.faulty.exceeds_limit()
    }

    /// Takes the uncertain-end flag from the header, since lost records may have changed it.
    fn apply_doubt_flag(&mut self, header: &Header) {
        let (last, last_term) = self.terms.last;
        if header.end_in_doubt {
            self.terms.faulty.doubt_end(last.saturating_add(1), last_term);
        } else {
            self.terms.faulty.settle();
        }
    }

    /// Batches before this one are lost, and they or this one truncated something.
    pub(crate) const fn may_lack_truncation(&self, header: &Header) -> bool {
        self.in_gap && header.counts.truncations != self.truncations
    }

    /// Whether this damaged batch provably lost only entries.
    pub(crate) fn lacks_entries_only(&self, header: &Header, saved: &Salvaged<'_>) -> bool {
        let is_entry = |saved: &&(u64, Frame<'_>)| matches!(saved.1, Frame::Entry { .. });
        let entries = saved.frames.iter().filter(is_entry).count();
        let held = header.last_index.saturating_sub(header.first_index).saturating_add(1);
        let lost = to_usize(u64::from(header.frame_count)).checked_sub(saved.frames.len());
        header.counts.truncations == self.truncations
            && header.last_index >= header.first_index
            && lost == to_usize(held).checked_sub(entries)
    }

    /// The damage to report when the next batch cannot be applied.
    pub(crate) fn unbounded(&self) -> Damage {
        if self.terms.faulty.exceeds_limit() {
            Damage::TooMuch
        } else if self.in_gap {
            Damage::Unbounded
        } else {
            Damage::Contents
        }
    }

    /// Applies the frames that could be saved.
    fn save(&mut self, header: &Header, kind: FaultyKind, saved: &Salvaged<'_>, truncates: bool) {
        for &(offset, frame) in &saved.frames {
            if let Frame::Entry { index, term, .. } = frame {
                let (last, last_term) = self.terms.last;
                let fits = index > last && index <= header.last_index;
                // If two entries share an index, their order is unknown.
                if truncates || !fits || !(last_term..=header.last_term).contains(&term) {
                    continue;
                }
                if index.checked_sub(1) != Some(last) {
                    self.terms.push_lost_within(index.saturating_sub(1), term, kind);
                }
            }
            if !matches!(frame, Frame::TruncateAfter(_)) {
                // Treat an invalid record as lost.
                _ = self.apply_frame(frame, saved.segment, offset);
            }
        }
    }

    /// Marks the rest of a damaged batch's entries as faulty.
    fn lose_up_to(&mut self, header: &Header, kind: FaultyKind) -> bool {
        let end = (header.last_index, header.last_term);
        if header.last_index == self.terms.last.0 {
            return self.terms.learn_last(header.last_term);
        }
        if header.last_term < self.terms.last.1 {
            return false;
        }
        self.terms.push_lost(end, kind);
        true
    }

    /// Whether this repair is plausible. The entry was faulty at the time, but may not appear so now.
    fn may_be_repaired(&self, index: u64, term: u64) -> bool {
        let is_inside = index <= self.terms.last.0;
        is_inside
            && match self.terms.faulty.get(index) {
                Some(range) => (range.term_min..=range.term_max).contains(&term),
                None => self.terms.term_of(index) == Some(term),
            }
    }

    fn truncate_after(&mut self, index: u64) {
        self.terms.truncate_after(index);
        self.positions.truncate_after(index);
        self.boundaries.truncate_after(index);
        self.footer_data.truncate_after(index);
        while self.configs.last().is_some_and(|config| config.index > index) {
            self.configs.pop();
        }
    }

    fn apply_frame(
        &mut self,
        frame: Frame<'_>,
        segment: &Arc<Segment>,
        offset: u64,
    ) -> Result<(), Fault> {
        self.footer_data.records_damage |=
            matches!(frame, Frame::Repaired { .. } | Frame::Faulty(_) | Frame::Settled);
        match frame {
            Frame::Entry { index, term, kind, checksum, payload } => {
                if !self.terms.admits(index, term) {
                    return Err(Fault::Contents);
                }
                self.terms.push(index, term);
                self.positions.extend(segment, index, &[offset]);
                self.footer_data.entry(kind, index, offset);
                if kind == EntryKind::Config {
                    let payload = Bytes::copy_from_slice(payload);
                    self.configs.push(Entry { index, term, kind, checksum, payload });
                }
            }
            Frame::HardState(state) => {
                if !may_follow(self.hard_state, state) {
                    return Err(Fault::Contents);
                }
                self.hard_state = state;
                self.hard_state_unsure = false;
            }
            Frame::TruncateAfter(index) if index < self.terms.base.0 => {
                return Err(Fault::Contents);
            }
            Frame::TruncateAfter(index) => {
                self.truncations = self.truncations.wrapping_add(1);
                self.truncate_after(index);
            }
            // An earlier, lost record may have bound this node, and the first binding stays.
            Frame::Bind { .. } if self.bindings_unsure => {}
            Frame::Bind { node, store } => {
                if !self.bindings.contains_key(&node) {
                    self.footer_data.note(offset);
                }
                self.bindings.entry(node).or_insert(store);
            }
            // The repair was still queued when the entry was purged.
            Frame::Repaired { index, .. } if index <= self.terms.base.0 => {}
            Frame::Repaired { index, term, kind, checksum, payload } => {
                if !self.may_be_repaired(index, term) {
                    return Err(Fault::Contents);
                }
                self.terms.repair(index, term);
                self.positions.repair(segment, index, offset);
                if kind == EntryKind::Config {
                    let payload = Bytes::copy_from_slice(payload);
                    self.configs.retain(|config| config.index != index);
                    let at = self.configs.partition_point(|config| config.index < index);
                    self.configs.insert(at, Entry { index, term, kind, checksum, payload });
                }
            }
            Frame::Faulty(range) if range.last <= self.terms.base.0 => {}
            Frame::Faulty(range) => {
                let first = range.first.max(self.terms.base.0.saturating_add(1));
                let range = FaultyRange { first, ..range };
                let is_end = range.kind == FaultyKind::EndUnknown;
                if !is_end && range.last > self.terms.last.0 {
                    return Err(Fault::Contents);
                }
                self.terms.faulty.mark(range);
                if self.terms.faulty.exceeds_limit() {
                    return Err(Fault::Contents);
                }
            }
            Frame::Settled => self.terms.faulty.settle(),
            Frame::Skipped => {}
        }
        Ok(())
    }
}
