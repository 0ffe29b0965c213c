//! Cache of serialized frames for recent events that look the same to every recipient, shared by all sockets.

use std::sync::{PoisonError, RwLock};

use tokio_tungstenite::tungstenite::Utf8Bytes;

/// Number of cache slots. A socket that lags further serializes its events again.
const KEPT_MAX: usize = 1_024;
/// Size of the largest frame that is cached.
const BYTES_MAX: usize = 16 * 1024;

/// A direct-mapped cache: each frame is stored at its event index modulo the number of slots.
#[derive(Debug)]
pub(in crate::http) struct Rendered(Box<[RwLock<(u64, Utf8Bytes)>]>);

impl Default for Rendered {
    fn default() -> Self {
        Self((0..KEPT_MAX).map(|_| RwLock::default()).collect())
    }
}

impl Rendered {
    /// Returns the cached frame of the event at this index.
    pub(super) fn of(&self, index: u64) -> Option<Utf8Bytes> {
        let place = self.place(index).read().unwrap_or_else(PoisonError::into_inner);
        let (found, text) = &*place;
        (*found == index).then(|| text.clone())
    }

    /// Caches a frame, unless it is too large or its slot holds a newer one.
    pub(super) fn keep(&self, index: u64, text: &Utf8Bytes) {
        if text.len() > BYTES_MAX {
            return;
        }
        let mut place = self.place(index).write().unwrap_or_else(PoisonError::into_inner);
        if place.0 < index {
            *place = (index, text.clone());
        }
    }

    fn place(&self, index: u64) -> &RwLock<(u64, Utf8Bytes)> {
        let place = index % KEPT_MAX as u64;
        &self.0[usize::try_from(place).unwrap_or_default()]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn caches_the_newest_frames_and_skips_large_ones() {
        let rendered = Rendered::default();
        let newest = 7 + KEPT_MAX as u64;
        rendered.keep(7, &"old".into());
        assert_eq!(rendered.of(7), Some("old".into()));
        assert_eq!(rendered.of(newest), None);
        rendered.keep(newest, &"new".into());
        rendered.keep(7, &"old".into());
        assert_eq!((rendered.of(7), rendered.of(newest)), (None, Some("new".into())));
        for (bytes, is_kept) in [(BYTES_MAX, true), (BYTES_MAX + 1, false)] {
            rendered.keep(8, &"x".repeat(bytes).into());
            assert_eq!(rendered.of(8).is_some(), is_kept);
            rendered.keep(8 + KEPT_MAX as u64, &"".into());
        }
    }
}
