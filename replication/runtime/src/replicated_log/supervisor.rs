//! The thread that starts a node, waits for its end, and releases everything that it held.

use std::{sync::Arc, time::Duration};

use tokio::{
    runtime::Builder,
    sync::{mpsc, oneshot, watch},
};

use super::{Error, Internals, Launch, sharing_level, stored_commands};
use crate::{
    Observer, StateMachine,
    datadir::fork_marker::{self, ForkMarker},
    error::{CoreError, StartError},
    file_error::chain,
    threads::{
        Booted, Ended, Opened, Running, broadcast::BroadcastChannels, hand_over, resync::resync,
        wait_until_free,
    },
};

/// Time to wait for the runtime's blocking tasks at the end.
const RUNTIME_STOP_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for a leadership transfer before a node closes by itself, or restarts after a state transfer or damage.
pub(crate) const LEAVE_TIMEOUT: Duration = Duration::from_secs(2);

/// The reason why a node has stopped.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Stopped {
    /// It was closed.
    Closed,
    /// It has a better state on its disk than the one that it runs with. Open it again to continue from that state.
    /// Either it was too far behind and has copied another node's, or it has found its own to be damaged.
    Transferred,
    /// It has failed.
    Failed(Error),
}

/// The progress of a node toward its end.
#[derive(Clone, Debug, Default)]
pub(super) struct Ending {
    /// Set as soon as the node must serve nothing more.
    pub(super) reason: Option<Stopped>,
    /// Its directory and its port are free.
    pub(super) is_released: bool,
}

/// Creates the observer of the entries after this state.
pub(super) type Observe<S> = Box<dyn FnOnce(&S) -> Arc<dyn Observer<S>> + Send>;

/// The stages of a start, in order.
pub(super) enum Stage<S: StateMachine> {
    Resyncing,
    /// The node sends nothing until it has its observer.
    Loaded(oneshot::Sender<Observe<S>>),
    Started(Box<Internals<S>>, BroadcastChannels),
}

pub(super) struct Supervisor<S: StateMachine> {
    pub(super) launch: Launch<S>,
    pub(super) stages: mpsc::Sender<Stage<S>>,
    pub(super) ending: watch::Sender<Ending>,
}

impl<S: StateMachine> Supervisor<S> {
    /// `closing` receives the time for transferring leadership, or ends with the last handle.
    pub(super) fn run(self, mut closing: mpsc::Receiver<Duration>) {
        let runtime = Builder::new_multi_thread()
            .thread_name("consensus")
            .worker_threads(1)
            .enable_all()
            .build();
        let ended = runtime.map_err(StartError::Thread).and_then(|runtime| {
            let ended = runtime.block_on(async {
                let running = tokio::select! {
                    running = self.start() => running?,
                    _ = closing.recv() => return Ok(Stopped::Closed),
                };
                Ok(self.wait_and_close(running, closing).await)
            });
            // The port is free once the runtime's tasks are gone.
            runtime.shutdown_timeout(RUNTIME_STOP_TIMEOUT);
            ended
        });
        let reason = Some(ended.unwrap_or_else(|error| self.failed(error)));
        self.ending.send_replace(Ending { reason, is_released: true });
    }

    async fn start(&self) -> Result<Running<S>, StartError> {
        let Launch { setup, deployment, .. } = &self.launch;
        if let Some(halt) = fork_marker::read(&deployment.data_dir)?.map(ForkMarker::halt) {
            return Err(CoreError::Halted { node: setup.node, halt }.into());
        }
        let booted = match self.load() {
            Err(error) if error.needs_resync() && !setup.seeds.is_empty() => {
                tracing::error!(
                    reason = chain(&error),
                    "the local history is lost: fetching it from the other nodes"
                );
                self.report(Stage::Resyncing);
                resync::<S>(Arc::clone(setup), deployment.clone()).await?;
                self.load()
            }
            loaded => loaded,
        }?;
        let (sender, observe) = oneshot::channel();
        self.report(Stage::Loaded(sender));
        let observe = observe.await.map_err(|_cancelled| CoreError::Ended("node"))?;
        let observer = observe(&booted.loaded.start.state);
        wait_until_free(deployment.listen).await;
        let (running, broadcasts) = Running::start(booted, observer)?;
        self.report(Stage::Started(Box::new(Internals::of(&running)), broadcasts));
        Ok(running)
    }

    fn load(&self) -> Result<Booted<S>, StartError> {
        let Launch { setup, deployment, initial, clock, prepare, .. } = &self.launch;
        let opened = Opened::new(Arc::clone(setup), deployment.clone())?;
        let archive = opened.disk.archive()?;
        prepare(&opened.disk, &archive)?;
        let booted = opened.load(archive, initial.clone(), Arc::clone(clock))?;
        // The core refuses data above this version's level, with the better advice.
        let (directory, level) = (&deployment.data_dir, booted.loaded.level());
        if level <= setup.level {
            stored_commands::check(directory, &booted.loaded)?;
            sharing_level::check::<S>(directory, level)?;
            sharing_level::record::<S>(directory, setup.level)?;
        }
        Ok(booted)
    }

    fn report(&self, stage: Stage<S>) {
        // If the caller has given up, there is no handle, which closes the node.
        drop(self.stages.try_send(stage));
    }

    async fn wait_and_close(
        &self,
        mut running: Running<S>,
        mut closing: mpsc::Receiver<Duration>,
    ) -> Stopped {
        let (stopped, mut within) = tokio::select! {
            within = closing.recv() => (Stopped::Closed, within.unwrap_or_default()),
            ended = running.ended() => match ended {
                Ended::Transferred => (Stopped::Transferred, LEAVE_TIMEOUT),
                Ended::Failed(error) => (self.failed(running.with_reason(error).await.into()), Duration::ZERO),
            },
        };
        if self.launch.closes_itself {
            closing.close();
        }
        if !matches!(stopped, Stopped::Closed) {
            self.ending.send_modify(|ending| ending.reason = Some(stopped.clone()));
            within = closing.recv().await.map_or(within, |requested| requested.min(within));
        }
        if !within.is_zero() {
            hand_over(&running.requests, running.status.clone(), within).await;
        }
        match running.close().await {
            Err(error) if !matches!(stopped, Stopped::Failed(_)) => self.failed(error.into()),
            Ok(()) | Err(_) => stopped,
        }
    }

    fn failed(&self, error: StartError) -> Stopped {
        if let StartError::Core(CoreError::Halted { halt, .. }) = &error {
            fork_marker::write_if_forked(
                &self.launch.deployment.data_dir,
                halt,
                &self.launch.fork_advice,
            );
        }
        Stopped::Failed(Error::of(error))
    }
}
