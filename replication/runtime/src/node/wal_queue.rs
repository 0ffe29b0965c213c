//! Overflow queue in front of the WAL writer's bounded queue.
//!
//! Invariants: operations are submitted in ticket order. While any is in the overflow queue, log readers lag behind
//! the core.

use std::collections::VecDeque;

use election::Ticket;
use wal::{Busy, Op};

/// The operations that found no room in the writer's queue. The core's flow control limits their number.
#[derive(Debug, Default)]
pub(super) struct WalQueue {
    waiting: VecDeque<(Ticket, Op)>,
}

impl WalQueue {
    /// Submits an operation to the writer, or queues it if the writer is full.
    pub(super) fn submit(
        &mut self,
        ticket: Ticket,
        op: Op,
        writer: impl FnMut(Ticket, Op) -> Result<(), Busy>,
    ) {
        self.waiting.push_back((ticket, op));
        if self.waiting.len() == 1 {
            self.advance(writer);
        }
    }

    /// Retries queued operations. The writer has capacity again after an fsync.
    pub(super) fn advance(&mut self, mut writer: impl FnMut(Ticket, Op) -> Result<(), Busy>) {
        while let Some((ticket, op)) = self.waiting.pop_front() {
            if let Err(Busy(op)) = writer(ticket, op) {
                self.waiting.push_front((ticket, op));
                return;
            }
        }
    }

    pub(super) fn len(&self) -> usize {
        self.waiting.len()
    }

    /// Whether the overflow queue is empty, so that readers see every submitted operation.
    pub(super) fn is_drained(&self) -> bool {
        self.waiting.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use bytes::Bytes;
    use wal::{Entry, EntryKind, Writer};

    use super::*;
    use crate::testkit;

    fn append(index: u64) -> Op {
        let payload = Bytes::from(vec![7; 3_000]);
        Op::Append(vec![Entry::new(index, 1, EntryKind::Command, payload)])
    }

    #[test]
    fn overflow_is_invisible_to_readers_and_submitted_in_order() {
        let dir = tempfile::tempdir().unwrap();
        let log = testkit::log(dir.path());
        let reader = log.reader();
        // The test decides how slow this disk is.
        let (durable_sender, durable) = mpsc::sync_channel(8);
        let (resume, wait) = mpsc::sync_channel::<()>(8);
        let on_durable = move |result: Result<u64, wal::Error>| {
            durable_sender.send(result.unwrap()).unwrap();
            wait.recv().unwrap();
        };
        let (mut wal_queue, writer) =
            (WalQueue::default(), Writer::spawn(log, Box::new(on_durable)).unwrap());
        let submit = |ticket: Ticket, op| writer.submit(ticket.0, op);
        wal_queue.submit(Ticket(1), append(1), submit);
        assert_eq!(durable.recv().unwrap(), 1);
        assert!(wal_queue.is_drained());
        for index in 2..=4 {
            wal_queue.submit(Ticket(index), append(index), submit);
        }
        assert!(!wal_queue.is_drained());
        assert_eq!(reader.bounds(), (1, 2), "one fits, two wait");
        for (upto, is_drained) in [(2, false), (3, true)] {
            resume.send(()).unwrap();
            assert_eq!(durable.recv().unwrap(), upto);
            wal_queue.advance(submit);
            assert_eq!((reader.bounds().1, wal_queue.is_drained()), (upto + 1, is_drained));
        }
        resume.send(()).unwrap();
        resume.send(()).unwrap();
        writer.stop().unwrap();
        assert_eq!(reader.bounds(), (1, 4));
    }
}
