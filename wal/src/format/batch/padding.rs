//! Pads a batch to the logical sector size of a disk whose sectors exceed the format's 512 bytes.
//!
//! Invariants:
//! - the padding is a frame that readers of every release skip;
//! - a batch that already ends in the last 512 bytes of a disk sector gets none.

use super::{
    Encoder, FILLER, FRAME_HEADER_BYTES, FrameHead, SECTOR_BYTES, SKIPPABLE, Seed, content_checksum,
};

/// The largest logical sector that the log pads to. Slots, segment headers and footer areas are aligned to it.
pub(crate) const DISK_SECTOR_BYTES_MAX: usize = 4096;

const TYPE_PADDING: u8 = SKIPPABLE;
/// The payload is not zero, so that a lost sector is detectable.
static PAYLOAD: [u8; DISK_SECTOR_BYTES_MAX] = [FILLER; DISK_SECTOR_BYTES_MAX];

impl Encoder {
    /// Extends the batch at `batch_offset` to whole disk sectors. No frame may follow.
    #[expect(clippy::arithmetic_side_effects, reason = "limited by the segment size")]
    pub(crate) fn pad(&mut self, sector_bytes: usize, seed: Seed, batch_offset: u64) {
        let len = self.buffer.len();
        let missing = len.next_multiple_of(sector_bytes) - len;
        if missing < SECTOR_BYTES {
            return;
        }
        let payload = PAYLOAD.get(..missing - FRAME_HEADER_BYTES).expect("less than a sector");
        let checksum = content_checksum(0, 0, 0, payload);
        let head = FrameHead { types: [TYPE_PADDING, 0], checksum, index: 0, term: 0 };
        let offset = self.begin_frame(batch_offset);
        head.encode(payload, &mut self.buffer, seed, offset);
    }
}
