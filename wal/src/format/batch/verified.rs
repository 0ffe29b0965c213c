//! Decodes frames without their own checksums, for a scan that has verified them already.

use super::{Cursor, FRAME_HEADER_BYTES, TYPE_ENTRY, frame_bytes};
use crate::{EntryKind, EntryRef};

/// Decodes the frame at the start of `bytes`, which the checksum of its batch has verified. Returns its entry, unless
/// it is another record, and its size.
#[inline]
pub(crate) fn verified_entry(bytes: &[u8]) -> Option<(Option<EntryRef<'_>>, usize)> {
    let (head, rest) = bytes.split_first_chunk::<FRAME_HEADER_BYTES>()?;
    let mut head = Cursor::new(head);
    let (len, _) = head.u32().zip(head.u32())?;
    let [frame_type, kind, _, _] = head.array()?;
    let (checksum, index, term) = (head.u32()?, head.u64()?, head.u64()?);
    let payload = rest.get(..usize::try_from(len).ok()?)?;
    let kind = EntryKind::from_u8(kind).filter(|_| frame_type == TYPE_ENTRY);
    let entry = kind.map(|kind| EntryRef { index, term, kind, checksum, payload });
    Some((entry, frame_bytes(payload.len())))
}
