//! Starts a node in stages, between which a server can bind its own ports.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::Duration,
};

use tokio::sync::{mpsc, oneshot, watch};
use wal::Archive;

use super::{
    Error, ReplicatedLog, Stopped,
    supervisor::{Ending, Observe, Stage, Supervisor},
};
use crate::{
    Observer, StateMachine,
    boot::Disk,
    clock::Clock,
    error::{CoreError, StartError},
    setup::Setup,
    threads::{Deployment, broadcast::BroadcastChannels},
};

/// The nodes of this process that may still hold their directories.
static NODES: Mutex<Vec<Registered>> = Mutex::new(Vec::new());

#[derive(Clone)]
struct Registered {
    directory: PathBuf,
    close: mpsc::WeakSender<Duration>,
    ending: watch::Receiver<Ending>,
}

type Prepare = Box<dyn Fn(&Disk, &Archive) -> Result<(), StartError> + Send>;

/// Everything that a node starts from.
#[doc(hidden)]
pub struct Launch<S> {
    pub setup: Arc<Setup>,
    pub deployment: Deployment,
    pub initial: S,
    pub clock: Arc<Clock>,
    /// Runs while the log is locked, before the state is loaded.
    pub prepare: Prepare,
    /// The last sentence in the marker file of a fork.
    pub fork_advice: String,
    /// Otherwise the application waits for [`ReplicatedLog::ending`], and closes the node when its clients are done.
    pub closes_itself: bool,
}

/// A node that is starting. Dropping this cancels the start.
pub struct Opening<S: StateMachine> {
    stages: mpsc::Receiver<Stage<S>>,
    loaded: Option<oneshot::Sender<Observe<S>>>,
    close: mpsc::Sender<Duration>,
    ending: watch::Receiver<Ending>,
}

impl<S: StateMachine> Opening<S> {
    /// Begins to load the node's data on its own thread.
    pub async fn begin(launch: Launch<S>) -> Result<Self, Error> {
        let directory = &launch.deployment.data_dir;
        let directory = directory.canonicalize().unwrap_or_else(|_| directory.clone());
        wait_for_closing_nodes(&directory).await;
        let ((close, closing), (report, stages)) = (mpsc::channel(1), mpsc::channel(3));
        let supervisor = Supervisor { launch, stages: report, ending: watch::Sender::default() };
        let ending = supervisor.ending.subscribe();
        let mut nodes = NODES.lock().unwrap_or_else(PoisonError::into_inner);
        nodes.retain(|node| node.ending.has_changed().is_ok());
        nodes.push(Registered { directory, close: close.downgrade(), ending: ending.clone() });
        // Boxed, so that the code that spawns a thread is not compiled again for each state machine.
        let run: Box<dyn FnOnce() + Send> = Box::new(move || supervisor.run(closing));
        let thread = thread::Builder::new().name("replicated-log".to_owned());
        thread.spawn(run).map_err(|error| Error::of(StartError::Thread(error)))?;
        Ok(Self { stages, loaded: None, close, ending })
    }

    /// Waits for the state. Returns false once if it must first come from a peer, which can take any time.
    pub async fn is_loaded(&mut self) -> Result<bool, Error> {
        if self.loaded.is_none()
            && let Stage::Loaded(sender) = self.stages.recv().await.ok_or_else(|| self.failure())?
        {
            self.loaded = Some(sender);
        }
        Ok(self.loaded.is_some())
    }

    /// Connects to the peers. `observe` creates the observer from the loaded state.
    pub async fn start(
        mut self,
        observe: impl FnOnce(&S) -> Arc<dyn Observer<S>> + Send + 'static,
    ) -> Result<(ReplicatedLog<S>, BroadcastChannels), Error> {
        while !self.is_loaded().await? {}
        if let Some(sender) = self.loaded.take() {
            drop(sender.send(Box::new(observe)));
        }
        let Some(Stage::Started(inner, broadcasts)) = self.stages.recv().await else {
            return Err(self.failure());
        };
        let Self { close, ending, .. } = self;
        Ok((ReplicatedLog { inner: inner.into(), directory: None, close, ending }, broadcasts))
    }

    /// The reason why the supervisor has ended. It gives none if it has panicked.
    fn failure(&self) -> Error {
        match &self.ending.borrow().reason {
            Some(Stopped::Failed(error)) => error.clone(),
            _ => Error::of(CoreError::Ended("node")),
        }
    }
}

/// A node closes in the background after its last handle is dropped. One that keeps running is not waited for.
async fn wait_for_closing_nodes(directory: &Path) {
    let nodes = NODES.lock().unwrap_or_else(PoisonError::into_inner).clone();
    for mut node in nodes.into_iter().filter(|node| node.directory == directory) {
        if node.close.upgrade().is_none_or(|close| close.capacity() == 0 || close.is_closed()) {
            drop(node.ending.wait_for(|ending| ending.is_released).await);
        }
    }
}

impl<S> fmt::Debug for Launch<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Launch").field("setup", &self.setup).finish_non_exhaustive()
    }
}

impl<S: StateMachine> fmt::Debug for Opening<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Opening").finish_non_exhaustive()
    }
}
