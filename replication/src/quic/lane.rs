//! One lane of a link: a bounded send queue with its writer, and the reader of the peer's stream.
//!
//! Frames are written immediately. Those that arrive during a write are batched into the next.

use std::{
    collections::VecDeque,
    mem,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use quinn::{RecvStream, SendStream};
use tokio::sync::Notify;

use super::error::LinkError;
use crate::codec::{self, Packet};

/// The per-frame overhead counted against the queue limit.
const FRAME_OVERHEAD_BYTES: usize = 64;

/// The maximum number of chunks, each from one datagram, that are read from a stream at once.
const READ_CHUNKS: usize = 16;

/// The frames that wait to be written to one lane.
#[derive(Debug)]
pub(super) struct Queue {
    bytes_max: usize,
    waiting: Mutex<QueuedFrames>,
    wake: Notify,
}

/// The queue is full, so the lane must be reset.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) struct Full;

#[derive(Debug, Default)]
struct QueuedFrames {
    frames: VecDeque<Bytes>,
    /// The size of the queued frames, including those being written.
    bytes: usize,
}

impl Queue {
    pub(super) fn new(bytes_max: usize) -> Self {
        Self { bytes_max, waiting: Mutex::default(), wake: Notify::new() }
    }

    /// Queues a frame, unless that would exceed the limit.
    pub(super) fn push(&self, frame: Bytes) -> Result<(), Full> {
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        let bytes = waiting.bytes + frame.len() + FRAME_OVERHEAD_BYTES;
        if bytes > self.bytes_max {
            return Err(Full);
        }
        waiting.bytes = bytes;
        waiting.frames.push_back(frame);
        drop(waiting);
        self.wake.notify_one();
        Ok(())
    }

    /// Writes queued frames to `stream` until an error occurs.
    pub(super) async fn write_to(&self, mut stream: SendStream) -> LinkError {
        loop {
            let mut batch = self.take();
            if batch.is_empty() {
                self.wake.notified().await;
                continue;
            }
            let bytes: usize = batch.iter().map(|frame| frame.len() + FRAME_OVERHEAD_BYTES).sum();
            if let Err(error) = stream.write_all_chunks(batch.make_contiguous()).await {
                return error.into();
            }
            self.waiting.lock().unwrap_or_else(PoisonError::into_inner).bytes -= bytes;
        }
    }

    fn take(&self) -> VecDeque<Bytes> {
        mem::take(&mut self.waiting.lock().unwrap_or_else(PoisonError::into_inner).frames)
    }
}

/// The packets of one incoming stream.
#[derive(Debug)]
pub(super) struct Reader {
    stream: RecvStream,
    buffer: BytesMut,
    /// The bytes that follow the buffer.
    chunks: VecDeque<Bytes>,
    /// The bytes read so far, including those of an incomplete frame.
    pub(super) received: Arc<AtomicU64>,
}

impl Reader {
    pub(super) fn new(stream: RecvStream) -> Self {
        Self { stream, buffer: BytesMut::new(), chunks: VecDeque::new(), received: Arc::default() }
    }

    /// The next packet.
    pub(super) async fn next(&mut self) -> Result<Packet, LinkError> {
        loop {
            if let Some(frame) = codec::split(&mut self.buffer)? {
                return Ok(codec::decode(frame)?);
            }
            if let Some(chunk) = self.chunks.front_mut() {
                // The buffer has room for one frame. Growing it for the next would copy this one again.
                let room = self.buffer.capacity() - self.buffer.len();
                let count = if room == 0 { chunk.len() } else { chunk.len().min(room) };
                self.buffer.put(chunk.take(count));
                self.chunks.pop_front_if(|chunk| chunk.is_empty());
                continue;
            }
            let mut chunks = [const { Bytes::new() }; READ_CHUNKS];
            let count =
                self.stream.read_chunks(&mut chunks).await?.ok_or(LinkError::StreamEnded)?;
            for chunk in chunks.into_iter().take(count) {
                self.received.fetch_add(chunk.len() as u64, Ordering::Relaxed);
                self.chunks.push_back(chunk);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::{FRAME_OVERHEAD_BYTES, Full, Queue};

    #[test]
    fn queue_accepts_frames_up_to_its_limit() {
        let frame = || Bytes::from_static(&[7; 100]);
        let queue = Queue::new(2 * (100 + FRAME_OVERHEAD_BYTES));
        assert_eq!(queue.push(frame()), Ok(()));
        assert_eq!(queue.push(frame()), Ok(()));
        assert_eq!(queue.push(Bytes::new()), Err(Full));
        // Frames that the writer holds still count, since they still use memory.
        assert_eq!(queue.take().len(), 2);
        assert_eq!(queue.push(frame()), Err(Full));
    }
}
