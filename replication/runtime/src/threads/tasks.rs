//! The node's task, and the threads of the applier and the archiver.
//!
//! Their work is boxed, so that the code that spawns it is compiled once, and not again for each state machine.

use std::{io, pin::Pin, sync::Arc, thread};

use election::{NodeId, VoterId};
use replication::{Lane, TransferRequest, codec::Packet, quic::Transport};
use tokio::{
    sync::mpsc,
    task::{JoinHandle, spawn_blocking},
};
use wal::Purger;

use super::{disk_space::DataDisk, event_loop, host::ThreadHost, system_time::time_until};
use crate::{
    StateMachine,
    archiver::{Archiver, ArchiverHost, Step},
    boot::Shared,
    clock::Clock,
    datadir::free_space::FreeSpace,
    error::{CoreError, StateError},
    history::History,
    node::Node,
};

/// The reason why a node cannot go on.
#[derive(Debug)]
pub(crate) enum Ended {
    /// A transferred checkpoint is ahead of the log, or the state is wrong. The node must be closed and started again.
    Transferred,
    /// The node must not respond to anything.
    Failed(CoreError),
}

#[derive(Debug)]
pub(super) struct Tasks {
    node: JoinHandle<()>,
    threads: [thread::JoinHandle<()>; 2],
    ended: mpsc::Receiver<Ended>,
}

/// The archiver's access to the peers and the disk.
pub(super) struct Surroundings {
    pub(super) transport: Arc<Transport>,
    pub(super) disk: Option<DataDisk>,
}

impl Tasks {
    pub(super) fn start<S: StateMachine>(
        node: Node<ThreadHost<S>>,
        shared: &Shared<S>,
        disk: DataDisk,
    ) -> io::Result<Self> {
        // Each of the three sends at most once.
        let (sender, ended) = mpsc::channel(3);
        let (applier, clock, shared) =
            (Arc::clone(&shared.applier), Arc::clone(&shared.clock), shared.clone());
        let (purger, transport) = (node.host.writer.purger(), Arc::clone(&node.host.transport));
        let archive = move || {
            let archiver =
                Archiver::new(&shared, Box::new(Surroundings { transport, disk: Some(disk) }));
            run_archiver(archiver, &shared.history, &shared.clock, Some(&purger))
        };
        let threads = [
            spawn("fold", sender.clone(), Box::new(move || applier.run().map(|()| false)))?,
            spawn("history", sender.clone(), Box::new(archive))?,
        ];
        let node = spawn_node(sender, Box::pin(async move { event_loop::run(node, &clock).await }));
        Ok(Self { node, threads, ended })
    }

    pub(super) async fn ended(&mut self) -> Ended {
        self.ended.recv().await.unwrap_or(Ended::Failed(CoreError::Ended("core")))
    }

    /// Waits for a failure that is not just a consequence of the stopped log.
    pub(super) async fn other_failure(&mut self) -> Option<CoreError> {
        loop {
            match self.ended.recv().await? {
                Ended::Transferred
                | Ended::Failed(CoreError::State(StateError::Log(wal::Error::Poisoned))) => {}
                Ended::Failed(error) => return Some(error),
            }
        }
    }

    /// Waits for all of them to exit after a stop request.
    pub(super) async fn join(mut self) -> Result<(), CoreError> {
        self.node.await.map_err(|_panic| CoreError::Ended("core"))?;
        let joined =
            spawn_blocking(move || self.threads.into_iter().all(|thread| thread.join().is_ok()));
        if !joined.await.unwrap_or(false) {
            return Err(CoreError::Ended("core"));
        }
        while let Ok(ended) = self.ended.try_recv() {
            if let Ended::Failed(error) = ended {
                return Err(error);
            }
        }
        Ok(())
    }
}

impl ArchiverHost for Surroundings {
    fn send(&self, to: VoterId, request: TransferRequest) {
        self.transport.send(to, Lane::Bulk, Packet::TransferRequest(request));
    }

    fn bytes_received(&self, peer: NodeId) -> Option<u64> {
        self.transport.bulk_bytes_received(peer)
    }

    fn free_space(&self) -> Option<FreeSpace> {
        self.disk.as_ref()?.measure().ok()
    }
}

/// Takes an archiver's steps on this thread. Returns whether the node must restart.
pub(super) fn run_archiver(
    mut archiver: Archiver,
    history: &History,
    clock: &Clock,
    purger: Option<&Purger>,
) -> Result<bool, StateError> {
    loop {
        match archiver.step()? {
            Step::Worked(_) => {}
            Step::Wait(until) => history.wait_for_change(time_until(clock, until)),
            Step::Purge(upto) => {
                archiver.purged(purger.map_or(Err(wal::Error::Poisoned), |it| it.purge(upto)));
            }
            Step::Transferred | Step::Rebuild => return Ok(true),
            Step::Stopped => return Ok(false),
        }
    }
}

/// A guard that aborts the process if its thread or task panics.
struct AbortOnPanic;

impl Drop for AbortOnPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            std::process::abort();
        }
    }
}

fn spawn_node(
    ended: mpsc::Sender<Ended>,
    work: Pin<Box<dyn Future<Output = Result<(), CoreError>> + Send>>,
) -> JoinHandle<()> {
    tokio::spawn(async move {
        let _guard = AbortOnPanic;
        if let Err(error) = work.await {
            // The receiver is gone during shutdown.
            drop(ended.try_send(Ended::Failed(error)));
        }
    })
}

/// Spawns a thread whose `work` returns whether the node must restart.
fn spawn(
    name: &str,
    ended: mpsc::Sender<Ended>,
    work: Box<dyn FnOnce() -> Result<bool, StateError> + Send>,
) -> io::Result<thread::JoinHandle<()>> {
    thread::Builder::new().name(name.to_owned()).spawn(move || {
        let _guard = AbortOnPanic;
        // The receiver is gone during shutdown.
        match work() {
            Ok(false) => {}
            Ok(true) => drop(ended.try_send(Ended::Transferred)),
            Err(error) => drop(ended.try_send(Ended::Failed(error.into()))),
        }
    })
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// The archiver can notice the closed log before the node has reported why it stopped.
    #[tokio::test]
    async fn a_failure_is_found_behind_its_consequences() {
        let (sender, ended) = mpsc::channel(3);
        let threads = [thread::spawn(|| {}), thread::spawn(|| {})];
        let mut tasks = Tasks { node: tokio::spawn(async {}), threads, ended };
        for error in [StateError::Log(wal::Error::Poisoned), StateError::NoState] {
            sender.try_send(Ended::Failed(error.into())).unwrap();
        }
        let found = tasks.other_failure().await;
        assert_matches!(found, Some(CoreError::State(StateError::NoState)));
    }
}
