//! Overflow queue in front of the WAL writer's bounded queue.
//!
//! Invariants: operations are submitted in ticket order. While any is in the overflow queue, log readers lag behind
//! the core.

use std::collections::VecDeque;

use election::Ticket;
use wal::{Busy, Op, Writer};

/// The WAL writer and its overflow queue. The core's flow control limits the queue's length.
#[derive(Debug)]
pub struct WalQueue {
    writer: Writer,
    waiting: VecDeque<(Ticket, Op)>,
}

impl WalQueue {
    /// Creates an empty queue in front of the writer.
    pub const fn new(writer: Writer) -> Self {
        Self { writer, waiting: VecDeque::new() }
    }

    /// Submits an operation to the writer, or queues it if the writer is full.
    pub(crate) fn submit(&mut self, ticket: Ticket, op: Op) {
        self.waiting.push_back((ticket, op));
        if self.waiting.len() == 1 {
            self.advance();
        }
    }

    /// Retries queued operations. The writer has capacity again after an fsync.
    pub(crate) fn advance(&mut self) {
        while let Some((ticket, op)) = self.waiting.pop_front() {
            if let Err(Busy(op)) = self.writer.submit(ticket.0, op) {
                self.waiting.push_front((ticket, op));
                return;
            }
        }
    }

    /// Returns the bytes in the writer's queue and the operations in both queues.
    pub(crate) fn queued(&self) -> (usize, usize) {
        let (bytes, operations) = self.writer.queued();
        (bytes, operations + self.waiting.len())
    }

    /// Whether the overflow queue is empty, so that readers see every submitted operation.
    pub(crate) fn is_drained(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Flushes the writer's queue and closes the log. Operations in the overflow queue were never acknowledged.
    pub(crate) fn stop(self) -> Result<(), wal::Error> {
        self.writer.stop()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use bytes::Bytes;
    use wal::{Entry, EntryKind};

    use super::*;
    use crate::testkit;

    fn append(index: u64) -> Op {
        let payload = Bytes::from(vec![7; 3_000]);
        Op::Append(vec![Entry::new(index, 1, EntryKind::Command, payload)])
    }

    #[test]
    fn overflow_is_invisible_to_readers_and_submitted_in_order() {
        let dir = tempfile::tempdir().unwrap();
        let log = testkit::log::create(
            dir.path(),
            wal::Options { queue_bytes_max: 4_096, ..testkit::log::options() },
        );
        let reader = log.reader();
        // The test decides how slow this disk is.
        let (durable_sender, durable) = mpsc::sync_channel(8);
        let (resume, wait) = mpsc::sync_channel::<()>(8);
        let on_durable = move |result: Result<u64, wal::Error>| {
            durable_sender.send(result.unwrap()).unwrap();
            wait.recv().unwrap();
        };
        let mut wal_queue = WalQueue::new(Writer::spawn(log, Box::new(on_durable)).unwrap());
        wal_queue.submit(Ticket(1), append(1));
        assert_eq!(durable.recv().unwrap(), 1);
        assert!(wal_queue.is_drained());
        for index in 2..=4 {
            wal_queue.submit(Ticket(index), append(index));
        }
        assert!(!wal_queue.is_drained());
        assert_eq!(reader.bounds(), (1, 2), "one fits, two wait");
        for (upto, is_drained) in [(2, false), (3, true)] {
            resume.send(()).unwrap();
            assert_eq!(durable.recv().unwrap(), upto);
            wal_queue.advance();
            assert_eq!((reader.bounds().1, wal_queue.is_drained()), (upto + 1, is_drained));
        }
        resume.send(()).unwrap();
        resume.send(()).unwrap();
        wal_queue.stop().unwrap();
        assert_eq!(reader.bounds(), (1, 4));
    }
}
