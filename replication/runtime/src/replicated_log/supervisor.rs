//! The thread that starts a node, waits for its end, and releases everything that it held.

use std::{sync::Arc, thread, time::Duration};

use tokio::{
    runtime::Builder,
    sync::{mpsc, oneshot, watch},
};

use super::{Error, Options, ReplicatedLog, identity::record_log};
use crate::{
    Observer, StateMachine,
    clock::Clock,
    datadir::fork_marker::{self, ForkMarker},
    error::{CoreError, StartError},
    file_error::chain,
    setup::Setup,
    threads::{Deployment, Ended, Opened, Running, resync::resync},
};

/// Time to wait for the runtime's blocking tasks at the end.
const RUNTIME_STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a leadership transfer before the restart that follows a state transfer.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The reason why a node has stopped.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Stopped {
    /// It was closed.
    Closed,
    /// It was too far behind, and has copied the state of another node. Open it again to continue from that state.
    Transferred,
    /// It has failed.
    Failed(Error),
}

type Opening<S> = oneshot::Sender<Result<ReplicatedLog<S>, Error>>;

pub(super) async fn start<S: StateMachine>(
    options: Options,
    initial: S,
    observer: Arc<dyn Observer<S>>,
) -> Result<ReplicatedLog<S>, Error> {
    let (setup, deployment) = options.resolve()?;
    let (opening, opened) = oneshot::channel();
    let run = move || supervise(&setup, &deployment, &initial, &observer, opening);
    thread::Builder::new()
        .name("replicated-log".to_owned())
        .spawn(run)
        .map_err(|error| Error::of(StartError::Thread(error)))?;
    opened.await.unwrap_or_else(|_panic| Err(Error::of(CoreError::Ended("node"))))
}

fn supervise<S: StateMachine>(
    setup: &Arc<Setup>,
    deployment: &Deployment,
    initial: &S,
    observer: &Arc<dyn Observer<S>>,
    mut opening: Opening<S>,
) {
    let runtime = match Builder::new_multi_thread()
        .thread_name("consensus")
        .worker_threads(1)
        .enable_all()
        .build()
    {
        Ok(runtime) => runtime,
        Err(error) => return drop(opening.send(Err(Error::of(StartError::Thread(error))))),
    };
    let (stopping, stopped) = watch::channel(None);
    let started = runtime.block_on(async {
        tokio::select! {
            running = open(setup, deployment, initial, observer) => running,
            () = opening.closed() => Err(CoreError::Ended("node").into()),
        }
    });
    let (ended, opening) = match started {
        Ok(running) => {
            let (close, closing) = mpsc::channel(1);
            let (shared, requests, status) =
                (running.shared.clone(), running.requests.clone(), running.status.clone());
            let forks = running.forks.clone();
            // If the caller has given up, this drops the only handle, which closes the node.
            drop(opening.send(Ok(ReplicatedLog {
                shared,
                requests,
                status,
                forks,
                close,
                stopped,
            })));
            (runtime.block_on(run(running, closing)).map_err(StartError::from), None)
        }
        Err(error) => (Err(error), Some(opening)),
    };
    // The port is free once the runtime's tasks are gone.
    runtime.shutdown_timeout(RUNTIME_STOP_TIMEOUT);
    if let Err(StartError::Core(CoreError::Halted { halt, .. })) = &ended {
        fork_marker::write_if_forked(
            &deployment.data_dir,
            halt,
            "It does not start while this file exists.",
        );
    }
    match (ended.map_err(Error::of), opening) {
        (Err(error), Some(opening)) => drop(opening.send(Err(error))),
        (ended, _) => drop(stopping.send_replace(Some(ended.unwrap_or_else(Stopped::Failed)))),
    }
}

async fn open<S: StateMachine>(
    setup: &Arc<Setup>,
    deployment: &Deployment,
    initial: &S,
    observer: &Arc<dyn Observer<S>>,
) -> Result<Running<S>, StartError> {
    if let Some(halt) = fork_marker::read(&deployment.data_dir)?.map(ForkMarker::halt) {
        return Err(CoreError::Halted { node: setup.node, halt }.into());
    }
    let start = || {
        let opened = Opened::new(Arc::clone(setup), deployment.clone())?;
        record_log(&deployment.data_dir)?;
        let archive = opened.disk.archive()?;
        let booted = opened.load(archive, initial.clone(), Arc::new(Clock::start()))?;
        Running::start(booted, Arc::clone(observer)).map(|(running, _broadcasts)| running)
    };
    match start() {
        Err(error) if error.needs_resync() && !setup.seeds.is_empty() => {
            tracing::error!(
                reason = chain(&error),
                "the local history is lost: fetching it from the other nodes"
            );
            resync::<S>(Arc::clone(setup), deployment.clone()).await?;
            start()
        }
        started => started,
    }
}

async fn run<S: StateMachine>(
    mut running: Running<S>,
    mut closing: mpsc::Receiver<Duration>,
) -> Result<Stopped, CoreError> {
    let (stopped, within) = tokio::select! {
        within = closing.recv() => (Ok(Stopped::Closed), within.unwrap_or_default()),
        ended = running.ended() => match ended {
            Ended::Transferred => (Ok(Stopped::Transferred), LEAVE_TIMEOUT),
            Ended::Failed(error) => (Err(running.with_reason(error).await), Duration::ZERO),
        },
    };
    if !within.is_zero() {
        running.leave(within).await;
    }
    let closed = running.close().await;
    stopped.and_then(|stopped| closed.map(|()| stopped))
}
