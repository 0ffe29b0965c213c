//! The segment that is being appended to, and the space left in it.
//!
//! Invariant (F13): a batch starts and ends on a boundary of the disk's logical sectors.

use std::sync::Arc;

use crate::format::{
    batch::{HEADER_BYTES, SECTOR_BYTES},
    cursor::{len_u64, to_usize},
    seal_footer::FooterData,
    segment::{DATA_OFFSET, START_BYTES_MAX, Segment},
};

/// The smallest size of the clean-shutdown batch.
pub(super) const CLEAN_BYTES: u64 = SECTOR_BYTES as u64;

#[derive(Debug)]
pub(super) struct Active {
    pub(super) segment: Arc<Segment>,
    /// The size of the disk's logical sectors.
    pub(super) sector_bytes: usize,
    /// Offset of the next batch.
    pub(super) end: u64,
    /// Something was written since the last sync.
    pub(super) is_dirty: bool,
    pub(super) footer_data: FooterData,
}

impl Active {
    pub(super) fn new(segment: Arc<Segment>, end: u64, footer_data: FooterData) -> Self {
        segment.file.write_directly(true);
        let sector_bytes = segment.sector_bytes();
        Self { segment, sector_bytes, end, is_dirty: false, footer_data }
    }

    /// Whether another batch can be written. It cannot if the last one ends inside a sector, because an earlier
    /// release wrote it or the log was copied from a disk with smaller sectors.
    pub(super) fn has_free_sector(&self) -> bool {
        self.end.is_multiple_of(len_u64(self.sector_bytes)) && self.end < self.segment.data_end
    }

    /// Bytes available for frames in the next batch; 0 after a checkpoint. `last_seq` is the newest batch.
    pub(super) fn free_bytes(&self, last_seq: u64) -> usize {
        if self.footer_data.ends_with_checkpoint || !self.has_free_sector() {
            return 0;
        }
        // The options guarantee that the largest entry fits between the largest segment start and `CLEAN_BYTES`.
        // In that one case it may take the sector that is otherwise reserved for the clean-shutdown batch.
        let follows_largest_start = last_seq == self.footer_data.first_seq
            && self.end == DATA_OFFSET + len_u64(START_BYTES_MAX);
        let reserved = if follows_largest_start { CLEAN_BYTES } else { len_u64(self.sector_bytes) };
        let bytes = self.segment.data_end.saturating_sub(reserved + self.end);
        to_usize(bytes).saturating_sub(HEADER_BYTES)
    }
}
