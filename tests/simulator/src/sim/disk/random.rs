//! The simulated disk's random number generator and hash functions.

use super::SECTOR_BYTES;

/// A `SplitMix64` generator, which gives the same numbers on every platform.
#[derive(Clone, Copy, Debug)]
pub(super) struct Random(pub(super) u64);

impl Random {
    pub(super) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        mix(self.0)
    }

    pub(super) fn below(&mut self, bound: usize) -> usize {
        to_usize(self.next() % bound as u64)
    }

    pub(super) fn sector(&mut self) -> [u8; SECTOR_BYTES] {
        let mut bytes = [0; SECTOR_BYTES];
        for chunk in bytes.as_chunks_mut().0 {
            *chunk = self.next().to_le_bytes();
        }
        bytes
    }
}

/// The `SplitMix64` finalizer. Every bit of the result depends on every bit of `z`.
pub(super) const fn mix(mut z: u64) -> u64 {
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

/// Hashes a byte string. The last word is padded with zeros.
pub(super) fn hash(bytes: &[u8]) -> u64 {
    let add = |hash: u64, word| {
        (hash ^ u64::from_le_bytes(word)).wrapping_mul(0x9e37_79b9_7f4a_7c15).rotate_left(29)
    };
    let (words, rest) = bytes.as_chunks();
    let hash = words.iter().copied().fold(bytes.len() as u64, add);
    let mut last = [0; 8];
    last[..rest.len()].copy_from_slice(rest);
    if rest.is_empty() { hash } else { add(hash, last) }
}

pub(super) fn to_usize(n: u64) -> usize {
    usize::try_from(n).expect("offsets in memory fit the address space")
}
