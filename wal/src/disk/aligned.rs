//! Aligned buffers for direct I/O.
//!
//! Invariant: after [`Aligned::begin`], the bytes start at a multiple of [`ALIGN`]. A reallocation may lose the
//! alignment until the next `begin`, which only costs speed.

use std::ops::Range;

use memmap2::MmapMut;

use crate::disk::platform;

/// The largest alignment that a device requires.
pub(crate) const ALIGN: usize = 4096;
/// The sizes of the writes that are copied to a [`HugePage`]. Smaller ones gain nothing, and larger ones are mostly
/// background work.
pub(crate) const CONTIGUOUS_BYTES: Range<usize> = 2 * ALIGN..1 << 20;
const HUGE_PAGE_BYTES: usize = 2 << 20;

/// Memory that is physically contiguous, if the kernel grants it. A device takes it as one segment instead of one per
/// page, which on a virtual disk saves more time than the copy costs.
#[derive(Debug)]
pub(crate) struct HugePage(MmapMut);

impl HugePage {
    pub(crate) fn new() -> Option<Self> {
        // Twice the size always contains an aligned page. The rest is never touched.
        platform::huge_pages(2 * HUGE_PAGE_BYTES).map(Self)
    }

    /// Returns a copy of `bytes`, if they fit.
    pub(crate) fn copy(&mut self, bytes: &[u8]) -> Option<&[u8]> {
        let start = self.0.as_ptr().align_offset(HUGE_PAGE_BYTES);
        let copy = self.0.get_mut(start..)?.get_mut(..bytes.len())?;
        copy.copy_from_slice(bytes);
        Some(copy)
    }
}

/// A reusable, growable buffer.
#[derive(Debug, Default)]
pub(crate) struct Aligned {
    bytes: Vec<u8>,
    start: usize,
}

impl Aligned {
    /// A buffer of this many zeros.
    pub(crate) fn zeros(len: usize) -> Self {
        let mut zeros = Self { bytes: Vec::with_capacity(len.saturating_add(ALIGN)), start: 0 };
        zeros.begin();
        zeros.resize(len, 0);
        zeros
    }

    /// Clears and realigns the buffer.
    pub(crate) fn begin(&mut self) {
        self.bytes.clear();
        self.bytes.reserve(ALIGN);
        // Fall back to an unaligned buffer.
        self.start =
            Some(self.bytes.as_ptr().align_offset(ALIGN)).filter(|&n| n < ALIGN).unwrap_or(0);
        self.bytes.resize(self.start, 0);
    }

    pub(crate) const fn len(&self) -> usize {
        self.bytes.len().saturating_sub(self.start)
    }

    pub(crate) fn extend(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
    }

    pub(crate) fn resize(&mut self, len: usize, value: u8) {
        self.bytes.resize(self.start.saturating_add(len), value);
    }

    pub(crate) fn as_slice(&self) -> &[u8] {
        self.bytes.get(self.start..).unwrap_or_default()
    }

    pub(crate) fn as_mut_slice(&mut self) -> &mut [u8] {
        self.bytes.get_mut(self.start..).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keeps_contents_and_is_aligned_on_reuse() {
        let mut aligned = Aligned::default();
        for round in 0..3 {
            aligned.begin();
            assert_eq!(aligned.len(), 0);
            aligned.extend(&[7; 100]);
            aligned.as_mut_slice()[3] = 9;
            aligned.extend(&[8; 50_000]);
            aligned.resize(60_000, 6);
            let bytes = aligned.as_slice();
            assert_eq!((aligned.len(), bytes.len()), (60_000, 60_000));
            assert_eq!((bytes[2], bytes[3], bytes[100], bytes[59_999]), (7, 9, 8, 6));
            assert!(round == 0 || bytes.as_ptr().addr().is_multiple_of(ALIGN));
        }
        let zeros = Aligned::zeros(1 << 20);
        assert!(zeros.as_slice().as_ptr().addr().is_multiple_of(ALIGN));
        assert_eq!(zeros.as_slice(), vec![0; 1 << 20]);
    }
}
