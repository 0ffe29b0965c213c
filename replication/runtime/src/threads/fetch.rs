//! Reads old entries for lagging peers on a separate thread, so that the node never blocks on the disk.
//!
//! Invariants: at most `FETCHES_MAX` reads are queued, and each accepted read gets exactly one result.

use std::{
    sync::mpsc::{Receiver, SyncSender, sync_channel},
    thread,
};

use replication::{FetchId, MEMBERS_MAX};
use tokio::sync::mpsc;
use wal::Entry;

use crate::node::Fetch;

/// Maximum queued reads: one per peer, plus those left over from this leader's previous term.
const FETCHES_MAX: usize = 2 * MEMBERS_MAX;

/// The result of a `Fetch`.
pub(super) type Fetched = (FetchId, Result<Vec<Entry>, wal::Error>);

/// Handle to the reader thread, which exits when this is dropped.
#[derive(Debug)]
pub(super) struct Fetches(SyncSender<Fetch>);

impl Fetches {
    /// Starts the thread and returns the channel that receives its results.
    pub(super) fn start(reader: wal::Reader) -> std::io::Result<(Self, mpsc::Receiver<Fetched>)> {
        let (request_sender, requests) = sync_channel(FETCHES_MAX);
        let (result_sender, results) = mpsc::channel(FETCHES_MAX);
        thread::Builder::new()
            .name("fetch".to_owned())
            .spawn(move || run(&reader, &requests, &result_sender))?;
        Ok((Self(request_sender), results))
    }

    /// Queues a read. Returns false if the queue is full.
    pub(super) fn enqueue(&self, fetch: Fetch) -> bool {
        self.0.try_send(fetch).is_ok()
    }
}

fn run(reader: &wal::Reader, requests: &Receiver<Fetch>, result_sender: &mpsc::Sender<Fetched>) {
    while let Ok(fetch) = requests.recv() {
        if result_sender.blocking_send((fetch.id, fetch.read(reader))).is_err() {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use election::Index;
    use wal::{EntryKind, Op};

    use super::*;
    use crate::testkit;

    fn fetch(id: u64, first: u64, last: u64) -> Fetch {
        let (first, last) = (Index(first), Index(last));
        Fetch { id: FetchId(id), first, last, bytes_max: 1 << 20 }
    }

    #[tokio::test]
    async fn reads_complete_in_order_and_the_queue_is_bounded() {
        let dir = tempfile::tempdir().unwrap();
        let mut log = testkit::log(dir.path());
        let entry = |index| Entry::new(index, 1, EntryKind::Command, Bytes::from_static(b"x"));
        log.stage(1, Op::Append((1..=9).map(entry).collect()));
        log.write().unwrap();
        log.sync().unwrap();
        let (fetches, mut results) = Fetches::start(log.reader()).unwrap();
        assert!(fetches.enqueue(fetch(1, 2, 4)) && fetches.enqueue(fetch(2, 9, 9)));
        for (id, indexes) in [(1, vec![2, 3, 4]), (2, vec![9])] {
            let (found, read) = results.recv().await.unwrap();
            let read: Vec<u64> = read.unwrap().iter().map(|entry| entry.index).collect();
            assert_eq!((found, read), (FetchId(id), indexes));
        }
        // The results are not consumed, so the thread blocks and further reads queue up.
        let accepted = (0..).take_while(|id| fetches.enqueue(fetch(*id, 1, 1))).count();
        assert!((FETCHES_MAX..=2 * FETCHES_MAX + 1).contains(&accepted), "{accepted}");
        drop(fetches);
        let mut completed = 0;
        while results.recv().await.is_some() {
            completed += 1;
        }
        assert_eq!(completed, accepted, "every read completed and the thread exited");
    }
}
