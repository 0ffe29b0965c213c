//! Aligned buffers for direct I/O.
//!
//! Invariant: after [`Aligned::begin`], the bytes start at a multiple of [`ALIGN`]. A reallocation may lose the
//! alignment until the next `begin`, which only costs speed.

use std::{
    ops::Range,
    sync::{Mutex, OnceLock},
};

use memmap2::MmapMut;

use crate::disk::platform;

/// The largest alignment that a device requires.
pub(crate) const ALIGN: usize = 4096;
/// The sizes of the writes that are copied to a [`SharedHugePage`]. Smaller ones gain nothing, and larger ones are mostly
/// background work.
pub(crate) const CONTIGUOUS_BYTES: Range<usize> = 2 * ALIGN..1 << 20;
const HUGE_PAGE_BYTES: usize = 2 << 20;

/// Memory that is physically contiguous, if the kernel grants it. A device takes it as one segment instead of one per
/// page, which on a virtual disk saves more time than the copy costs.
///
/// All files of a directory share one.
#[derive(Debug, Default)]
pub(crate) struct SharedHugePage(OnceLock<Option<Mutex<MmapMut>>>);

impl SharedHugePage {
    /// Allocates the page unless it exists, and touches it. A fault on a huge page may reclaim and compact memory,
    /// so no write must be the first access.
    pub(crate) fn allocate(&self) {
        self.0.get_or_init(|| {
            // Twice the size always contains an aligned page. The rest is never touched.
            let mut map = platform::huge_pages(2 * HUGE_PAGE_BYTES)?;
            aligned_part(&mut map, CONTIGUOUS_BYTES.end)?.fill(0);
            Some(Mutex::new(map))
        });
    }

    /// Calls `write` with a copy of `bytes` in the page. Passes `bytes` themselves if their size gains nothing, or
    /// if the page is missing or in use: a commit never waits for a background write.
    pub(crate) fn with_copy<T>(&self, bytes: &[u8], write: impl FnOnce(&[u8]) -> T) -> T {
        let page = self.0.get().and_then(Option::as_ref);
        let page = page.filter(|_| CONTIGUOUS_BYTES.contains(&bytes.len()));
        let mut map = page.and_then(|page| page.try_lock().ok());
        match map.as_mut().and_then(|map| aligned_part(map, bytes.len())) {
            Some(copy) => {
                copy.copy_from_slice(bytes);
                write(copy)
            }
            None => write(bytes),
        }
    }

    /// The first `len` bytes of the page, if it is allocated.
    #[cfg(test)]
    pub(crate) fn contents(&self, len: usize) -> Option<Vec<u8>> {
        let mut map = self.0.get()?.as_ref()?.lock().ok()?;
        aligned_part(&mut map, len).map(|part| part.to_vec())
    }
}

/// The first `len` bytes of the huge page within `map`.
fn aligned_part(map: &mut [u8], len: usize) -> Option<&mut [u8]> {
    let start = map.as_ptr().align_offset(HUGE_PAGE_BYTES);
    map.get_mut(start..)?.get_mut(..len)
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
