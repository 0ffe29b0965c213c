//! Fast recovery from the footer of a full segment, or of the last one after a clean shutdown.
//!
//! Invariants:
//! - a footer is trusted only if the next segment's first batch, or the closing `CLEAN` batch, proves that it
//!   describes these batches;
//! - any mismatch falls back to a scan;
//! - the result equals that of a scan.

#![warn(clippy::indexing_slicing, clippy::arithmetic_side_effects)]

use std::sync::Arc;

use bytes::Bytes;

use crate::{
    Entry, EntryKind,
    error::Error,
    format::{
        batch::{
            BatchKind, FRAME_HEADER_BYTES, Frame, HEADER_BYTES, Header, SECTOR_BYTES, is_zero,
            padding::DISK_SECTOR_BYTES_MAX,
        },
        cursor::{len_u64, to_usize},
        seal_footer::{
            FooterData, Sparse, Summary, TRAILER_BYTES, Trailer, sparse_at, sparse_count,
        },
        segment::{DATA_OFFSET, START_BYTES_MAX, Segment},
    },
    reader::positions::{FrameIndex, Run},
    recovery::replay::Replay,
    shared_view::may_follow,
};

/// Bytes read from the end of a segment: usually enough for the summary and trailer.
const TAIL_BYTES: usize = 4096;
/// Bytes read for a frame; usually enough for all of it.
const FRAME_BYTES: usize = 1024;

/// Evidence that a footer describes the segment's batches.
#[derive(Clone, Copy, Debug)]
pub(super) enum FooterProof<'a> {
    /// The next segment begins with this batch, which is intact.
    Next(&'a Header),
    /// The segment is the last one, and ends with a `CLEAN` batch of this epoch, the manifest's.
    Stopped(u32),
}

/// A verified footer, with the records that it points to.
#[derive(Debug)]
pub(super) struct Footer {
    summary: Summary,
    notes: Vec<(u32, Note)>,
    frame_index: FrameIndex,
    trailer: Trailer,
}

/// A record whose offset a summary lists.
#[derive(Debug)]
enum Note {
    Config(Entry),
    Bind { node: u64, store: u128 },
}

/// Whether a segment's first batch is intact, given its header and first sector.
pub(super) fn is_start_intact(
    segment: &Segment,
    header: &Header,
    sector: Vec<u8>,
) -> Result<bool, Error> {
    let size = to_usize(header.batch_bytes());
    if size > START_BYTES_MAX {
        return Ok(false);
    }
    let batch = if size > sector.len() { segment.read(DATA_OFFSET, size)? } else { sector };
    let body = batch.get(HEADER_BYTES..).unwrap_or_default();
    Ok(header.body_is_valid(body, segment.seed, DATA_OFFSET))
}

impl Footer {
    /// Reads and verifies the footer of the segment that begins with `start`.
    pub(super) fn read(
        segment: &Segment,
        start: &Header,
        replay: &Replay,
        proof: FooterProof<'_>,
    ) -> Option<Self> {
        // Treat an unreadable footer as absent; the scan reports disk errors.
        let tail_at = segment.capacity.checked_sub(len_u64(TAIL_BYTES))?;
        let tail = segment.read(tail_at, TAIL_BYTES).ok()?;
        let trailer_from = TAIL_BYTES.checked_sub(TRAILER_BYTES)?;
        let trailer = Trailer::decode(tail.get(trailer_from..)?, segment.area())?;
        let summary = match trailer_from.checked_sub(trailer.summary_len()) {
            Some(from) => Summary::decode(tail.get(from..trailer_from)?, &trailer, segment.area())?,
            None => {
                let at = trailer.summary_at(segment.area());
                let bytes = segment.read(at, trailer.summary_len()).ok()?;
                Summary::decode(&bytes, &trailer, segment.area())?
            }
        };
        if !replay.admits(start) || start.seq != summary.first_seq || !follows(&summary, replay) {
            return None;
        }
        let frame_index = match proof {
            FooterProof::Next(next) => {
                let follows = summary.last_seq.checked_add(1) == Some(next.seq)
                    && next.previous_crc == summary.chain
                    && next.durable_seq <= summary.last_seq
                    && next.epoch >= summary.epoch;
                follows.then_some(FrameIndex::Footer)?
            }
            FooterProof::Stopped(epoch) => {
                let stopped = summary.epoch == epoch
                    && ends_clean(segment, &summary)
                    && nothing_follows(segment, &summary);
                // The last segment will be written to again, so it is not mapped, and its index is read now.
                let index = stopped.then(|| sparse_index(segment, &trailer))??;
                FrameIndex::Sparse(Arc::new(index))
            }
        };
        let notes = summary.notes.iter();
        let notes = notes.map(|&offset| Some((offset, note(segment, &summary, offset)?)));
        let notes: Vec<_> = notes.collect::<Option<_>>()?;
        Some(Self { summary, notes, frame_index, trailer })
    }

    /// Applies the footer instead of the segment's batches, and returns their end offset. On a mismatch, returns
    /// `None` and leaves `replay` unchanged.
    pub(super) fn apply(self, replay: &mut Replay, segment: &Arc<Segment>) -> Option<u64> {
        let Self { summary, notes, frame_index, trailer } = self;
        let mut bindings = replay.bindings.clone();
        let mut footer_data = FooterData::begin(summary.first_seq, summary.first_index);
        footer_data.ends_with_checkpoint = summary.ends_with_checkpoint;
        let mut configs = Vec::new();
        for (offset, note) in notes {
            match note {
                Note::Config(entry) => {
                    footer_data.entry(EntryKind::Config, entry.index, u64::from(offset));
                    configs.push(entry);
                }
                Note::Bind { node, store } => {
                    footer_data.note(u64::from(offset));
                    bindings.entry(node).or_insert(store);
                }
            }
        }
        if bindings.len() != usize::from(summary.counts.bindings)
            || !configs.is_sorted_by(|a, b| a.index < b.index)
        {
            return None;
        }
        let below = summary.first_index.saturating_sub(1);
        replay.bindings = bindings;
        replay.truncations = summary.counts.truncations;
        replay.hard_state = summary.hard_state;
        replay.hard_state_unsure = false;
        replay.terms.truncate_after(below);
        for (index, term) in &summary.term_runs {
            replay.terms.push(*index, *term);
        }
        replay.terms.last = summary.last;
        replay.configs.retain(|config| config.index <= below);
        replay.configs.extend(configs);
        replay.positions.truncate_after(below);
        replay.boundaries.truncate_after(below);
        let is_full = matches!(frame_index, FrameIndex::Footer);
        let (first, last) = (summary.first_index, summary.last.0);
        replay.positions.push_run(Run { segment: Arc::clone(segment), first, last, frame_index });
        (replay.seq, replay.chain) = (summary.last_seq, summary.chain);
        (replay.epoch, replay.is_clean) = (summary.epoch, !is_full);
        replay.footer_data = footer_data;
        if is_full {
            segment.seal(Some(trailer));
        } else {
            segment.trust_cache_below(summary.end);
        }
        Some(summary.end)
    }
}

/// Whether a segment with this summary could come next.
fn follows(summary: &Summary, replay: &Replay) -> bool {
    let Some(below) = summary.first_index.checked_sub(1) else { return false };
    let Some(term_below) = replay.terms.term_of(below) else { return false };
    let (last_index, last_term) = summary.last;
    // Terms must increase up to the last one, and each must start within the segment.
    let mut terms = (below, term_below);
    for &(index, term) in &summary.term_runs {
        let is_first = terms.0 == below;
        let rises = if is_first { term >= terms.1 } else { term > terms.1 };
        if index <= terms.0 || !rises || (is_first && index != summary.first_index) {
            return false;
        }
        terms = (index, term);
    }
    summary.last_seq >= summary.first_seq
        && summary.epoch >= replay.epoch
        && may_follow(replay.hard_state, summary.hard_state)
        && last_index >= terms.0
        && last_term == terms.1
        && (last_index == below) == summary.term_runs.is_empty()
}

/// Whether the segment ends with the `CLEAN` batch that the summary names. That batch takes one sector of the disk
/// on which it was written, which need not be this one.
fn ends_clean(segment: &Segment, summary: &Summary) -> bool {
    (SECTOR_BYTES.ilog2()..=DISK_SECTOR_BYTES_MAX.ilog2())
        .any(|exponent| ends_with_clean_of(segment, summary, 2_usize.pow(exponent)))
}

fn ends_with_clean_of(segment: &Segment, summary: &Summary, sector_bytes: usize) -> bool {
    let size = len_u64(sector_bytes);
    let Some(offset) = summary.end.checked_sub(size) else { return false };
    if offset < DATA_OFFSET || summary.end > segment.data_end {
        return false;
    }
    let Ok(sector) = segment.read(offset, sector_bytes) else { return false };
    let Ok(header) = Header::decode(&sector, segment.seed, offset) else { return false };
    header.kind == BatchKind::Clean
        && header.batch_bytes() == size
        && (header.seq, header.epoch) == (summary.last_seq, summary.epoch)
        && (header.last_index, header.last_term) == summary.last
        && header.counts == summary.counts
        && Header::crc_of(&sector) == Some(summary.chain)
        && header.body_is_valid(
            sector.get(HEADER_BYTES..).unwrap_or_default(),
            segment.seed,
            offset,
        )
}

/// Whether no batch follows the `CLEAN` one. One may if the manifest is stale.
fn nothing_follows(segment: &Segment, summary: &Summary) -> bool {
    let left = segment.data_end.saturating_sub(summary.end);
    let len = to_usize(left.min(len_u64(SECTOR_BYTES)));
    segment.read(summary.end, len).is_ok_and(|bytes| is_zero(&bytes))
}

fn sparse_index(segment: &Segment, trailer: &Trailer) -> Option<Vec<Sparse>> {
    let bytes = segment.read(segment.data_end, trailer.index_len()).ok()?;
    if !trailer.index_is_valid(&bytes, segment.area()) {
        return None;
    }
    (0..sparse_count(&bytes)).map(|number| sparse_at(&bytes, number)).collect()
}

/// Reads a frame that the summary lists; `None` if a summary should not list that kind of frame.
fn note(segment: &Segment, summary: &Summary, offset: u32) -> Option<Note> {
    let at = u64::from(offset);
    let left = to_usize(summary.end.min(segment.data_end).checked_sub(at)?);
    if at < DATA_OFFSET || left < FRAME_HEADER_BYTES {
        return None;
    }
    let mut bytes: Bytes = segment.read(at, left.min(FRAME_BYTES)).ok()?.into();
    if Frame::decode(&bytes, segment.seed, at).is_err() {
        let size = Frame::size(&bytes).filter(|size| *size > bytes.len() && *size <= left)?;
        bytes = segment.read(at, size).ok()?.into();
    }
    let (frame, _) = Frame::decode(&bytes, segment.seed, at).ok()?;
    match frame {
        Frame::Entry { index, term, kind: EntryKind::Config, checksum, payload } => {
            let is_live = (summary.first_index..=summary.last.0).contains(&index)
                && summary.term_of(index) == term;
            // Copy the payload so that it does not keep the whole read buffer alive.
            let payload = Bytes::copy_from_slice(payload);
            let kind = EntryKind::Config;
            is_live.then_some(Note::Config(Entry { index, term, kind, checksum, payload }))
        }
        Frame::Bind { node, store } => Some(Note::Bind { node, store }),
        Frame::Entry { .. }
        | Frame::HardState(_)
        | Frame::TruncateAfter(_)
        | Frame::Repaired { .. }
        | Frame::Faulty(_)
        | Frame::Settled
        | Frame::Skipped => None,
    }
}
