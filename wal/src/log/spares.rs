//! Chooses the next segment: a small one, a zero-filled spare, or in a *burst* of large syncs an allocated spare.
//!
//! Zeros double the bytes written, while an allocated segment adds a write of metadata to each sync. The bytes per
//! sync therefore decide.
//!
//! Invariants:
//! - a listed spare is never written before the log starts it, so an allocated one is replaced and not filled;
//! - its file is removed only after the manifest durably records that.

use std::sync::{Arc, OnceLock};

use super::{
    Log,
    active::{Active, CLEAN_BYTES},
    maintenance::{Spare, SpareJob},
};
use crate::{
    Error,
    format::{
        batch::batch_bytes,
        cursor::len_u64,
        manifest::{DROPPED, MANIFEST, SEGMENTS_MAX},
        segment::{DATA_OFFSET, Fill, START_BYTES_MAX},
    },
};

/// The bytes per sync at which both kinds of segment cost about the same. `docs/benchmarks.md` has the measurement.
const BREAK_EVEN_BYTES: u64 = 64 * 1024;

static BREAK_EVEN_BYTES_FOR_TEST: OnceLock<u64> = OnceLock::new();

/// Lowers the break-even point, for a test whose emulated CPU is too slow for a real burst.
#[doc(hidden)]
pub fn set_break_even_for_test(bytes: u64) {
    BREAK_EVEN_BYTES_FOR_TEST.get_or_init(|| bytes);
}

/// Detects bursts. One begins when allocating would have saved an eighth of a segment, and ends when small syncs have
/// used up the savings, of which at most half a segment counts.
#[derive(Debug, Default)]
pub(super) struct Burst {
    is_on: bool,
    saved_bytes: u64,
    /// The bytes that the log had written at its last sync.
    synced_bytes: u64,
}

impl Log {
    /// Records a sync of the active segment.
    pub(super) fn track_burst(&mut self) {
        let (Burst { is_on, saved_bytes, synced_bytes }, segment_bytes) =
            (&mut self.burst, self.options.segment_bytes);
        let bytes = self.written_bytes - std::mem::replace(synced_bytes, self.written_bytes);
        let cost = BREAK_EVEN_BYTES_FOR_TEST.get().copied().unwrap_or(BREAK_EVEN_BYTES);
        // A sync never covers more than one segment.
        let cost = cost.min(segment_bytes / 2);
        *saved_bytes = (*saved_bytes + bytes).saturating_sub(cost).min(segment_bytes / 2);
        let threshold = if *is_on { 0 } else { segment_bytes / 8 };
        if *is_on != (*saved_bytes > threshold) {
            *is_on = !*is_on;
            self.pace.set_burst(*is_on);
        }
    }

    /// Drops the allocated spares after a burst, so that maintenance makes zero-filled ones.
    pub(super) fn drop_allocated_spares(&mut self) -> Result<(), Error> {
        if self.burst.is_on || self.unlisted.is_some() {
            return Ok(());
        }
        let allocated = self.ready.iter().filter(|spare| spare.fill == Fill::Allocated);
        let ids: Vec<u64> = allocated.map(|spare| spare.id).collect();
        if ids.is_empty() {
            return Ok(());
        }
        for listed in self.manifest.segments.iter_mut().filter(|listed| ids.contains(&listed.id)) {
            listed.first_seq = DROPPED;
        }
        self.manifest_file.store(&*self.io, &self.manifest)?;
        self.ready.retain(|spare| !ids.contains(&spare.id));
        self.shared.lock().spares = self.ready.len();
        self.dropped.extend(ids);
        Ok(())
    }

    /// Whether to leave the rest of an allocated segment unused, because its burst is over.
    pub(super) fn prefers_spare_to(&self, active: &Active) -> bool {
        !self.burst.is_on
            && active.segment.fill == Fill::Allocated
            && self.ready.front().is_some_and(|spare| spare.fill == Fill::Zeroed)
    }

    /// Fits later spares to the distance between checkpoints, if that is over half a segment. Each ends its segment, so
    /// zeros far beyond it would never be used.
    pub(super) fn fit_spares(&mut self) {
        let full = self.options.segment_bytes;
        let distance = self.checkpoint_at.map(|at| DATA_OFFSET + self.written_bytes - at);
        let is_checkpoint =
            self.active.as_ref().is_some_and(|it| it.footer_data.ends_with_checkpoint);
        if is_checkpoint {
            self.checkpoint_at = Some(self.written_bytes);
        }
        let used = distance.filter(|bytes| is_checkpoint && *bytes > full / 2).unwrap_or(full);
        self.spare_bytes =
            (used + used / 8).next_multiple_of(4096).clamp(self.options.small(), full);
    }

    /// Ensures that the next spare can hold a frame of this size.
    pub(super) fn prepare_spare(&mut self, frame_bytes: usize) -> Result<(), Error> {
        let needed =
            DATA_OFFSET + len_u64(START_BYTES_MAX + batch_bytes(frame_bytes)) + CLEAN_BYTES;
        if self.ready.front().is_none_or(|spare| spare.data_end < needed) {
            if self.manifest.segments.len() >= SEGMENTS_MAX {
                let path = self.io.path(MANIFEST.name);
                return Err(Error::TooManySegments { path, limit: SEGMENTS_MAX });
            }
            let Spare { listed, made } = self.make_small_segment();
            self.enlist(listed, made?)?;
            self.ready.rotate_right(1);
        } else if self.is_quiet() {
            match self.make_small_segment() {
                Spare { made: Err(error), .. } if error.is_full() => {}
                Spare { listed, made } => {
                    self.enlist(listed, made?)?;
                    self.ready.rotate_right(1);
                }
            }
        }
        let has_space = self.ready.front().is_some_and(|spare| spare.data_end >= needed);
        assert!(has_space, "options keep an entry below a small segment");
        Ok(())
    }

    fn make_small_segment(&mut self) -> Spare {
        // The log waits for this segment, so it is neither paced nor cancelled.
        SpareJob { pace: Arc::default(), ..self.spare_job(self.options.small()) }.run()
    }

    /// Whether a checkpoint has ended a segment that was barely used. The next one is then small too: replacing a
    /// spare would write a whole segment of zeros for every checkpoint.
    fn is_quiet(&self) -> bool {
        let small = self.options.small();
        let is_barely_used =
            |active: &Active| active.footer_data.ends_with_checkpoint && active.end <= small / 2;
        self.active.as_ref().is_some_and(is_barely_used)
            && self.ready.front().is_some_and(|spare| spare.data_end > small)
            && self.manifest.segments.len() < SEGMENTS_MAX / 2
    }
}
