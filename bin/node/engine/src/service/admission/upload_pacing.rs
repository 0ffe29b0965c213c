//! Paces uploads into the log, so that they do not delay messages.
//!
//! A message waits behind every chunk that was submitted before it. A node therefore submits one batch of chunks at a
//! time. Batches grow while they take about as long as the distance to the other nodes requires, and shrink when they
//! queue at a link or a disk.

use std::{sync::Arc, time::Duration};

use tokio::{
    sync::{Mutex, OwnedMutexGuard},
    time::{Instant, sleep_until},
};

/// The largest batch on a local network, in chunks.
const LOCAL_CHUNKS_MAX: usize = 4;
/// The limit grows by one chunk for each of these in the round-trip time, which allows 20 MB/s.
const RTT_PER_CHUNK: Duration = Duration::from_millis(3);
/// The largest batch at any distance.
const CHUNKS_MAX: usize = 32;
/// The limits of the time that a batch may spend in queues before it stops growing. At twice that time, it is halved.
const QUEUEING_MIN: Duration = Duration::from_millis(5);
const QUEUEING_MAX: Duration = Duration::from_millis(500);
/// Maximum pause. A batch that waited for a leader is a poor measure of disk speed.
const PAUSE_MAX: Duration = Duration::from_millis(100);

/// Serializes and paces upload batches. Each running upload holds a clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct UploadPacer {
    batch: Arc<Mutex<Batch>>,
    /// Counts the clones.
    uploads: Arc<()>,
}

/// The size and earliest start of the next batch.
#[derive(Debug)]
pub(crate) struct Batch {
    chunks: Option<usize>,
    start_at: Instant,
}

impl Default for Batch {
    fn default() -> Self {
        Self { chunks: None, start_at: Instant::now() }
    }
}

fn chunks_max(rtt: Duration) -> usize {
    let chunks = usize::try_from(rtt.as_micros() / RTT_PER_CHUNK.as_micros());
    chunks.unwrap_or(usize::MAX).clamp(LOCAL_CHUNKS_MAX, CHUNKS_MAX)
}

impl UploadPacer {
    /// The number of chunks that one upload may buffer. The running uploads share the largest batch, which bounds
    /// their memory.
    pub(crate) fn buffered_chunks_max(&self, rtt: Duration) -> usize {
        let uploads = (Arc::strong_count(&self.uploads) - 1).max(1);
        (chunks_max(rtt) / uploads).max(LOCAL_CHUNKS_MAX)
    }

    /// Waits for the next batch slot, in FIFO order.
    pub(crate) async fn next_batch(&self) -> OwnedMutexGuard<Batch> {
        let batch = Arc::clone(&self.batch).lock_owned().await;
        sleep_until(batch.start_at).await;
        batch
    }
}

impl Batch {
    /// The number of chunks to submit. `rtt` is the longest round trip on the way to a commit.
    pub(crate) fn chunks(&self, rtt: Duration) -> usize {
        let max = chunks_max(rtt);
        self.chunks.unwrap_or(max / 8).clamp(1, max)
    }

    /// Records that a batch of `submitted` chunks has just ended.
    pub(crate) fn record(&mut self, submitted: usize, duration: Duration, rtt: Duration) {
        // A commit through a follower takes two round trips, and QUIC's slow start takes about two more on each.
        let queueing = duration.saturating_sub(rtt * 2);
        let allowed = (rtt * 5).clamp(QUEUEING_MIN, QUEUEING_MAX);
        if queueing > allowed * 2 {
            self.chunks = Some(submitted / 2);
        } else if queueing < allowed {
            self.chunks = Some(self.chunks(rtt).max(submitted * 2));
        }
        // The disks get as much time for messages as the batch took. On a long link, they have had it meanwhile.
        let pause = if rtt < RTT_PER_CHUNK { duration } else { queueing.saturating_sub(allowed) };
        self.start_at = Instant::now() + pause.min(PAUSE_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the sizes of batches that take these times, and checks the pause after each.
    fn sizes(rtt_ms: u64, times: &[(u64, u64)]) -> Vec<usize> {
        let (mut batch, rtt) = (Batch::default(), Duration::from_millis(rtt_ms));
        let mut sizes = vec![batch.chunks(rtt)];
        for &(millis, pause) in times {
            let (before, pause) = (Instant::now(), Duration::from_millis(pause));
            batch.record(batch.chunks(rtt), Duration::from_millis(millis), rtt);
            assert!((before + pause..=Instant::now() + pause).contains(&batch.start_at));
            sizes.push(batch.chunks(rtt));
        }
        sizes
    }

    #[test]
    fn fast_batches_grow_and_each_is_followed_by_a_pause() {
        let times = [(1, 1), (1, 1), (1, 1), (7, 7), (11, 11), (30, 30), (400, 100)];
        assert_eq!(sizes(0, &times), [1, 2, 4, 4, 4, 2, 1, 1]);
    }

    #[test]
    fn distance_is_not_taken_for_a_queue() {
        let times = [(400, 0), (400, 0), (400, 0), (400, 0), (900, 100), (1_300, 100)];
        assert_eq!(sizes(100, &times), [4, 8, 16, CHUNKS_MAX, CHUNKS_MAX, CHUNKS_MAX, 16]);
    }

    #[test]
    fn uploads_share_the_buffer() {
        let pacer = UploadPacer::default();
        for (count, chunks) in [(1, CHUNKS_MAX), (2, CHUNKS_MAX / 2), (64, LOCAL_CHUNKS_MAX)] {
            let uploads = vec![pacer.clone(); count];
            assert_eq!(uploads[0].buffered_chunks_max(Duration::MAX), chunks);
        }
    }
}
