//! Pushed entries, which threads and tasks wait for later, or never.

use std::{
    assert_matches, io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
        mpsc::sync_channel,
    },
    task::{Poll, Wake, Waker},
    thread::{self, Thread},
    time::Duration,
};

use tempfile::tempdir;

use super::{
    blocking_append::{begun, on_threads, one_segment},
    sync_hook::SyncHook,
};
use crate::{Error, NotAppended, Writer, writer::group_commit::Pushed};

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

/// Waits as a thread for an even `number`, and otherwise as a task, which sleeps until it is woken.
fn wait(writer: &Writer, pushed: Pushed, number: u64) -> Result<(), Error> {
    if number.is_multiple_of(2) {
        return writer.commit().wait(pushed);
    }
    let waker = Waker::from(Arc::new(Unpark(thread::current())));
    loop {
        match writer.commit().poll(pushed, &waker) {
            Poll::Ready(outcome) => return outcome,
            Poll::Pending => thread::park(),
        }
    }
}

#[test]
fn entries_that_are_pushed_before_a_wait_share_one_sync() {
    let dir = tempdir().unwrap();
    let io = SyncHook::new(dir.path(), || Ok(false));
    let writer = Writer::spawn(begun(&io, &one_segment()), Box::new(drop)).unwrap();
    for kind in 0..2 {
        // The writer thread rightly steps in if this thread is descheduled, so the best group counts.
        let syncs = (0..50).map(|_| {
            let before = io.syncs();
            let pushed = [(); 16].map(|()| writer.push(1, b"record").unwrap());
            for (index, pushed) in pushed {
                wait(&writer, pushed, kind).unwrap();
                assert!(writer.commit().durable_index() >= index);
            }
            io.syncs() - before
        });
        assert_eq!(syncs.min(), Some(1));
    }
}

#[test]
fn an_entry_that_nobody_waits_for_becomes_durable() {
    let dir = tempdir().unwrap();
    let io = SyncHook::new(dir.path(), || Ok(false));
    let (notify, durable) = sync_channel(8);
    let on_durable = move |ticket: Result<u64, Error>| notify.send(ticket.unwrap()).unwrap();
    let writer = Writer::spawn(begun(&io, &one_segment()), Box::new(on_durable)).unwrap();
    for pause_ms in [0, 0, 1, 3, 20] {
        // The pauses find the writer thread watching, about to stop, and asleep.
        thread::park_timeout(Duration::from_millis(pause_ms));
        let (index, pushed) = writer.push(1, b"record").unwrap();
        assert_eq!(durable.recv_timeout(Duration::from_secs(120)), Ok(pushed.ticket));
        assert_eq!(writer.commit().durable_index(), index);
    }
}

#[test]
fn every_thread_and_task_is_woken_by_its_sync_or_by_a_failure() {
    const GOOD_SYNCS: u64 = 200;
    let dir = tempdir().unwrap();
    let count = AtomicU64::new(0);
    let io = SyncHook::new(dir.path(), move || {
        thread::yield_now();
        let is_good = count.fetch_add(1, Ordering::Relaxed) < GOOD_SYNCS;
        if is_good { Ok(false) } else { Err(io::Error::from_raw_os_error(5)) }
    });
    let writer = Arc::new(Writer::spawn(begun(&io, &one_segment()), Box::new(drop)).unwrap());
    let work = move |number| loop {
        let (index, pushed) = match writer.push(1, b"record") {
            Ok(pushed) => pushed,
            Err(error) => return assert_matches!(error, NotAppended::Failed(_)),
        };
        thread::yield_now();
        let outcome = wait(&writer, pushed, number);
        assert_eq!(outcome.is_ok(), writer.commit().durable_index() >= index, "{outcome:?}");
    };
    on_threads(8, work);
    assert_eq!(io.syncs(), GOOD_SYNCS + 1, "nothing is tried again (F1)");
}
