//! The newest events as JSON, for those that everyone is told alike: made once for all sockets.

use std::sync::{PoisonError, RwLock};

use tokio_tungstenite::tungstenite::Utf8Bytes;

/// Texts that are kept, at most. For a socket that is further behind, the text is made again.
const KEPT_MAX: usize = 1_024;
/// Bytes of the longest text that is kept.
const BYTES_MAX: usize = 16 * 1024;

/// The newest texts, each at its event's index modulo their number.
#[derive(Debug)]
pub(in crate::http) struct Rendered(Box<[RwLock<(u64, Utf8Bytes)>]>);

impl Default for Rendered {
    fn default() -> Self {
        Self((0..KEPT_MAX).map(|_| RwLock::default()).collect())
    }
}

impl Rendered {
    /// The text that was made of the event at this index.
    pub(super) fn of(&self, index: u64) -> Option<Utf8Bytes> {
        let place = self.place(index).read().unwrap_or_else(PoisonError::into_inner);
        let (found, text) = &*place;
        (*found == index).then(|| text.clone())
    }

    /// Keeps the text of the event at this index, unless it is large or older than the one there.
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
    fn the_newest_are_kept_and_none_that_is_large() {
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
