//! Encodes a frame of any type.

use super::{Aligned, Entry, FRAME_ALIGN, FRAME_HEADER_BYTES, Seed, len_u32, put};

/// The fields of a frame's header that do not depend on its position.
#[derive(Clone, Copy, Debug)]
pub(super) struct FrameHead {
    /// The type of the frame, and the kind of its entry or 0.
    pub(super) types: [u8; 2],
    pub(super) checksum: u32,
    pub(super) index: u64,
    pub(super) term: u64,
}

impl FrameHead {
    /// Reuses the entry's checksum, which was computed or verified when it arrived.
    pub(super) const fn of(frame_type: u8, entry: &Entry) -> Self {
        let Entry { index, term, kind, checksum, .. } = *entry;
        Self { types: [frame_type, kind as u8], checksum, index, term }
    }

    pub(super) fn encode(self, payload: &[u8], buffer: &mut Aligned, seed: Seed, offset: u64) {
        let mut head = [0; FRAME_HEADER_BYTES];
        put(&mut head, 0, &len_u32(payload.len()).to_le_bytes());
        put(&mut head, 8, &self.types);
        put(&mut head, 12, &self.checksum.to_le_bytes());
        put(&mut head, 16, &self.index.to_le_bytes());
        put(&mut head, 24, &self.term.to_le_bytes());
        let crc = head.first_chunk().map_or(0, |head| seed.frame_crc(offset, head));
        put(&mut head, 4, &crc.to_le_bytes());
        buffer.extend(&head);
        buffer.extend(payload);
        buffer.resize(buffer.len().next_multiple_of(FRAME_ALIGN), 0);
    }
}
