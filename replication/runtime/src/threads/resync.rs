//! Runs the resynchronization of a node that has lost its checkpoints (`archiver/resync.rs`) over QUIC.

use std::sync::Arc;

use tokio::task::spawn_blocking;

use super::{
    Deployment, Opened,
    tasks::{Surroundings, run_archiver},
    wait_until_free,
};
use crate::{
    StateMachine,
    archiver::{Archiver, ArchiverHost, ResyncPeers},
    boot::Disk,
    clock::Clock,
    error::{CoreError, StartError},
    history::History,
    setup::Setup,
};

/// Stops the archiver when the resynchronization is cancelled.
struct StopOnDrop(History);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.stop();
    }
}

/// Fetches a checkpoint and its history from the seeds, or from a member that dials this node. It waits for as long as
/// none of them has one.
///
/// # Errors
/// The disk has failed, or the checkpoint belongs to a forked history.
pub(crate) async fn resync<S: StateMachine>(
    setup: Arc<Setup>,
    deployment: Deployment,
) -> Result<(), StartError> {
    transfer(setup, deployment, Archiver::resync::<S>).await
}

/// Not generic, so that it is compiled once for all state machines.
async fn transfer(
    setup: Arc<Setup>,
    deployment: Deployment,
    archiver: fn(&Setup, Disk, ResyncPeers, Box<dyn ArchiverHost>) -> Archiver,
) -> Result<(), StartError> {
    let disk = Opened::new(Arc::clone(&setup), deployment.clone())?.disk;
    wait_until_free(deployment.listen).await;
    let (transport, mut events) =
        deployment.dial(setup.node, setup.cluster, setup.seeds.clone())?;
    let (node, clock) = (setup.node, Arc::new(Clock::start()));
    let peers = ResyncPeers::new(&setup, Arc::clone(&clock));
    let (own, _stop) = (peers.clone(), StopOnDrop(peers.history.clone()));
    let mut transfer = spawn_blocking(move || {
        let (history, host) =
            (own.history.clone(), Box::new(Surroundings { transport, disk: None }));
        run_archiver(archiver(&setup, disk, own, host), &history, &clock, None)
    });
    let ended = loop {
        tokio::select! {
            ended = &mut transfer => break ended,
            Some(event) = events.recv() => peers.on_peer(event.into()),
        }
    };
    drop(events);
    match (ended.map_err(|_panic| CoreError::Ended("state transfer"))??, peers.halt()) {
        (true, _) => Ok(()),
        (false, Some(halt)) => Err(CoreError::Halted { node, halt }.into()),
        (false, None) => Err(CoreError::Ended("state transfer").into()),
    }
}
