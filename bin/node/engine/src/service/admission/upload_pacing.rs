//! Paces uploads into the log, so that they do not delay messages.
//!
//! Invariant: a node submits one batch of 1 to [`BATCH_CHUNKS_MAX`] chunks at a time, then pauses for as long as it took.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{Mutex, OwnedMutexGuard},
    time::{Instant, sleep_until},
};

/// Maximum chunks per batch.
pub(crate) const BATCH_CHUNKS_MAX: usize = 4;
/// A batch slower than this halves the batch size.
const SLOW_BATCH: Duration = Duration::from_millis(10);
/// A batch faster than this doubles the batch size.
const FAST_BATCH: Duration = Duration::from_millis(5);
/// Maximum pause. A batch that waited for a leader is a poor measure of disk speed.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Serializes and paces upload batches.
#[derive(Clone, Debug, Default)]
pub(crate) struct UploadPacer(Arc<Mutex<Batch>>);

/// The size and earliest start of the next batch.
#[derive(Debug)]
pub(crate) struct Batch {
    pub(crate) chunks: usize,
    start_at: Instant,
}

impl Default for Batch {
    fn default() -> Self {
        Self { chunks: 1, start_at: Instant::now() }
    }
}

impl UploadPacer {
    /// Waits for the next batch slot, in FIFO order.
    pub(crate) async fn next_batch(&self) -> OwnedMutexGuard<Batch> {
        let batch = Arc::clone(&self.0).lock_owned().await;
        sleep_until(batch.start_at).await;
        batch
    }
}

impl Batch {
    /// Records the duration of the batch that just ended.
    pub(crate) fn record_duration(&mut self, duration: Duration) {
        if duration > SLOW_BATCH {
            self.chunks = (self.chunks / 2).max(1);
        } else if duration < FAST_BATCH {
            self.chunks = (self.chunks * 2).min(BATCH_CHUNKS_MAX);
        }
        self.start_at = Instant::now() + duration.min(PAUSE_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_batches_grow_and_each_is_followed_by_a_pause() {
        let mut batch = Batch::default();
        let mut sizes = Vec::new();
        for (millis, pause) in [(1, 1), (1, 1), (1, 1), (7, 7), (11, 11), (30, 30), (400, 100)] {
            sizes.push(batch.chunks);
            let before = Instant::now();
            batch.record_duration(Duration::from_millis(millis));
            let pause = Duration::from_millis(pause);
            assert!((before + pause..=Instant::now() + pause).contains(&batch.start_at));
        }
        assert_eq!((sizes, batch.chunks), (vec![1, 2, 4, 4, 4, 2, 1], 1));
    }
}
