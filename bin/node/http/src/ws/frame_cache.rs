//! Cache of serialized frames for recent events that look the same to every recipient, shared by all sockets.

use std::sync::{PoisonError, RwLock};

use engine::service::subscription::DigestVersion;
use tokio_tungstenite::tungstenite::Utf8Bytes;

use crate::wire::Format;

/// Number of cache slots. A socket that lags further serializes its events again.
const SLOTS: usize = 1_024;
/// Size of the largest frame in those slots.
const BYTES_MAX: usize = 16 * 1024;
/// Slots for larger frames with parsed Markdown, so that a long message is not parsed for each subscriber.
const LARGE_SLOTS: usize = 16;
/// Slots for digests. Their frames are valid only until the next entry is applied.
const DIGEST_SLOTS: usize = 32;

/// The cached frames of each format.
#[derive(Debug)]
pub(crate) struct FrameCache {
    plain: Slots,
    rich: Slots,
    large_rich: Slots,
    digests: Slots<DigestVersion>,
}

/// A direct-mapped cache: each frame is stored at its event index or digest number, modulo the number of slots.
#[derive(Debug)]
struct Slots<K = u64>(Box<[RwLock<(K, Utf8Bytes)>]>);

impl Default for FrameCache {
    fn default() -> Self {
        Self {
            plain: Slots::new(SLOTS),
            rich: Slots::new(SLOTS),
            large_rich: Slots::new(LARGE_SLOTS),
            digests: Slots::new(DIGEST_SLOTS),
        }
    }
}

impl FrameCache {
    /// Returns the cached frame of the event at this index.
    pub(super) fn of(&self, index: u64, format: Format) -> Option<Utf8Bytes> {
        match format {
            Format::Plain => self.plain.get(index, &index),
            Format::Rich => {
                self.rich.get(index, &index).or_else(|| self.large_rich.get(index, &index))
            }
        }
    }

    /// Caches a frame, unless it is too large or its slot holds a newer one.
    pub(super) fn insert(&self, index: u64, format: Format, text: &Utf8Bytes) {
        let slots = match (format, text.len() <= BYTES_MAX) {
            (Format::Plain, true) => &self.plain,
            (Format::Plain, false) => return,
            (Format::Rich, true) => &self.rich,
            (Format::Rich, false) => &self.large_rich,
        };
        let mut slot = slots.slot(index).write().unwrap_or_else(PoisonError::into_inner);
        if slot.0 < index {
            *slot = (index, text.clone());
        }
    }

    /// Returns the cached frame of a digest.
    pub(super) fn digest(&self, version: DigestVersion) -> Option<Utf8Bytes> {
        self.digests.get(version.number, &version)
    }

    /// Caches the frame of a digest.
    pub(super) fn insert_digest(&self, version: DigestVersion, text: &Utf8Bytes) {
        let slot = self.digests.slot(version.number);
        *slot.write().unwrap_or_else(PoisonError::into_inner) = (version, text.clone());
    }
}

impl<K: Default + PartialEq> Slots<K> {
    fn new(count: usize) -> Self {
        Self((0..count).map(|_| RwLock::default()).collect())
    }

    fn get(&self, index: u64, key: &K) -> Option<Utf8Bytes> {
        let slot = self.slot(index).read().unwrap_or_else(PoisonError::into_inner);
        let (cached_key, text) = &*slot;
        (cached_key == key).then(|| text.clone())
    }

    fn slot(&self, index: u64) -> &RwLock<(K, Utf8Bytes)> {
        let slot = index % self.0.len() as u64;
        &self.0[usize::try_from(slot).unwrap_or_default()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caches_the_newest_frames_and_skips_large_ones() {
        let frame_cache = FrameCache::default();
        let newest = 7 + SLOTS as u64;
        frame_cache.insert(7, Format::Plain, &"old".into());
        assert_eq!(frame_cache.of(7, Format::Plain), Some("old".into()));
        assert_eq!(frame_cache.of(newest, Format::Plain), None);
        frame_cache.insert(newest, Format::Plain, &"new".into());
        frame_cache.insert(7, Format::Plain, &"old".into());
        assert_eq!(
            (frame_cache.of(7, Format::Plain), frame_cache.of(newest, Format::Plain)),
            (None, Some("new".into()))
        );
        for (bytes, is_cached) in [(BYTES_MAX, true), (BYTES_MAX + 1, false)] {
            frame_cache.insert(8, Format::Plain, &"x".repeat(bytes).into());
            assert_eq!(frame_cache.of(8, Format::Plain).is_some(), is_cached);
            frame_cache.insert(8 + SLOTS as u64, Format::Plain, &"".into());
        }
    }

    #[test]
    fn large_rich_frames_are_cached_apart_from_plain_ones() {
        let frame_cache = FrameCache::default();
        let large = Utf8Bytes::from("x".repeat(BYTES_MAX + 1));
        for index in 1..=LARGE_SLOTS as u64 + 1 {
            frame_cache.insert(index, Format::Rich, &large);
        }
        assert_eq!(frame_cache.of(1, Format::Rich), None, "the oldest frame is evicted");
        assert_eq!(frame_cache.of(2, Format::Rich), Some(large));
        assert_eq!(frame_cache.of(2, Format::Plain), None);
    }
}
