//! Linearizable reads, which a handle repeats until one succeeds.

use election::NodeId;
use replicated_log::{Pace, node::Request};
use tokio::sync::oneshot::{self, Receiver, error::TryRecvError};

use super::{AppWorld, Event, calls::RETRY_PAUSE_US};
use crate::sim::invariants::Checked;

/// The state of a read.
#[derive(Debug)]
pub(super) enum Read {
    Paused,
    Requested(Receiver<Option<u64>>),
    /// It waits until the node has applied this index.
    Confirmed(u64),
}

impl AppWorld {
    /// Begins a read on a node that has a handle.
    pub(super) fn begin_read(&mut self, node: NodeId) -> Checked {
        let id = self.workload.next_id();
        self.handle(node).expect("only a program reads").reads.insert(id, Read::Paused);
        self.ledger.history.read_begins(id);
        self.attempt_read(node, id)
    }

    pub(super) fn attempt_read(&mut self, node: NodeId, id: u64) -> Checked {
        let Some(read) = self.handle(node).and_then(|it| it.reads.get_mut(&id)) else {
            return Ok(());
        };
        let (responder, response) = oneshot::channel();
        *read = Read::Requested(response);
        self.request(node, Request::Read { responder, pace: Pace::Now })
    }

    pub(super) fn poll_reads(&mut self, node: NodeId) -> Checked {
        let host = self.hosts.get_mut(&node).expect("hosts are never removed");
        let Some(handle) = &mut host.handle else { return Ok(()) };
        let state = host.process.as_ref().map(|it| it.runtime.state());
        for (id, read) in &mut handle.reads {
            let index = match read {
                Read::Paused => continue,
                Read::Confirmed(index) => Some(*index),
                Read::Requested(response) => match response.try_recv() {
                    Err(TryRecvError::Empty) => continue,
                    response => response.ok().flatten(),
                },
            };
            *read = index.filter(|_| state.is_some()).map_or(Read::Paused, Read::Confirmed);
            if matches!(read, Read::Paused) {
                self.queue.after(RETRY_PAUSE_US, Event::Read(node, *id));
            }
        }
        let Some(state) = state else { return Ok(()) };
        let is_ready = |read: &Read| matches!(read, Read::Confirmed(it) if *it <= state.index());
        for (id, _) in handle.reads.extract_if(.., |_, read| is_ready(read)) {
            let seen = self.ledger.check_state(state.summary())?;
            self.ledger.history.read_returns(id, seen);
            self.trace.count("an app was read");
        }
        Ok(())
    }
}
