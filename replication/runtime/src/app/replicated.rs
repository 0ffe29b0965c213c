//! The handle of an [`App`]: runs its calls and reads on tokio.

mod last_result;
mod operations;
mod supervisor;

use std::{
    fmt,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        atomic::{AtomicU16, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::watch,
    task::spawn_blocking,
    time::{Instant, timeout, timeout_at},
};

use super::{App, Call, CallError, Caller, Cause, Limits, Machine, Next, level_of, version_at};
use crate::{
    Consistency, Error, ErrorKind, LEVEL_MIN, Options, Pace, ReplicatedLog, Stopped,
    replicated_log::{RETRY_PAUSE, deadline, has_time_to_retry},
};

const TIMEOUT: Duration = Duration::from_secs(30);

type Log<A> = Arc<ReplicatedLog<Machine<A>>>;

/// One node of a replicated [`App`]. Clones are handles to the same node, which stops when the last one is dropped.
///
/// Every method works on every node. The node has its own threads, and the methods need a tokio runtime with timers.
pub struct Replicated<A: App> {
    owner: Arc<Owner<A>>,
    timeout: Duration,
}

/// The part that only the handles share. Dropping it stops the node.
struct Owner<A: App> {
    node: Arc<Node<A>>,
    /// Becomes true when the node is to close.
    closing: watch::Sender<bool>,
    ended: supervisor::Ended,
}

struct Node<A: App> {
    current: Mutex<Current<A>>,
    /// The version that all nodes run, as last seen in the state.
    version: AtomicU16,
}

struct Current<A: App> {
    log: Log<A>,
    /// The session outlasts a reopening, so the calls that wait are still applied once.
    caller: Caller,
    reopenings: u64,
}

/// Ends its call when it is dropped.
struct Running<'a, A: App>(&'a Node<A>, Call);

impl<A: App> Replicated<A> {
    /// Recovers the node's data and starts it. This does not wait for the other nodes.
    ///
    /// # Errors
    /// The options, the directory or the address cannot be used, or `A` would drop or misread the stored data.
    pub async fn open(mut options: Options) -> Result<Self, Error> {
        const { assert!(A::VERSION > 0, "`App::VERSION` begins at 1") };
        if options.level != LEVEL_MIN {
            return Err(Error::invalid("set `App::VERSION` instead of `Options::level`"));
        }
        options.level = level_of(A::VERSION);
        let directory = options.directory.clone();
        let checked = spawn_blocking(move || last_result::check::<A>(&directory)).await;
        checked.unwrap_or_else(|error| std::panic::resume_unwind(error.into_panic()))?;
        let log = Arc::new(
            ReplicatedLog::open(options.clone(), Machine::default())
                .await
                .map_err(with_version::<A>)?,
        );
        // The replay can fail after the node has started.
        if log.is_stopped()
            && let Stopped::Failed(error) = log.stopped().await
        {
            return Err(with_version::<A>(error));
        }
        let current = Current { log, caller: Caller::new::<A>(Limits::default()), reopenings: 0 };
        let node = Arc::new(Node { current: Mutex::new(current), version: 0.into() });
        let closing = watch::Sender::new(false);
        let ended = supervisor::spawn(Arc::clone(&node), options, closing.subscribe())?;
        Ok(Self { owner: Arc::new(Owner { node, closing, ended }), timeout: TIMEOUT })
    }

    /// Returns a handle whose calls, reads and changes of the cluster give up after this time, instead of 30 seconds.
    #[must_use]
    pub fn with_timeout(&self, timeout: Duration) -> Self {
        Self { owner: Arc::clone(&self.owner), timeout }
    }

    /// Applies a command exactly once, and returns its reply when it is on the disks of a quorum. This retries through
    /// failovers. If the future is dropped, the command takes effect once or not at all.
    ///
    /// # Errors
    /// See [`CallError`]. To repeat a call after `Unknown` could apply it twice, unless it is a `call_once`.
    pub async fn call(&self, command: &A::Command) -> Result<A::Reply, CallError> {
        self.run(Call::new::<A>(command, None)?).await
    }

    /// Like [`call`](Self::call), but a repetition with the same key returns the first reply, on any node and after
    /// restarts, for [`App::KEY_LIFETIME`]. Use it for requests that a remote client may send again.
    ///
    /// # Errors
    /// As `call`. A key is refused if it is empty, was used with another command, or does not fit any more.
    pub async fn call_once(&self, key: &str, command: &A::Command) -> Result<A::Reply, CallError> {
        self.run(Call::new::<A>(command, Some(key.as_bytes()))?).await
    }

    /// Passes a state to `read` that includes every call which has returned before, on any node. No command is applied
    /// while `read` runs.
    ///
    /// # Errors
    /// No quorum was reached in time, or the node has stopped.
    pub async fn read<T>(&self, read: impl FnOnce(&A) -> T) -> Result<T, CallError> {
        self.read_with(Consistency::Linearizable, read).await
    }

    /// Like [`read`](Self::read), but works without a quorum, and may miss recent calls.
    ///
    /// # Errors
    /// The node has stopped, or knows that its state is wrong.
    pub async fn read_stale<T>(&self, read: impl FnOnce(&A) -> T) -> Result<T, CallError> {
        self.read_with(Consistency::Stale, read).await
    }

    /// Waits until a state meets the condition, without a timeout. It begins with a state as for [`read`](Self::read),
    /// and checks again after each batch of commands. Another call may have changed the state by the time this returns.
    ///
    /// # Errors
    /// The node has stopped.
    pub async fn wait_until(&self, mut condition: impl FnMut(&A) -> bool) -> Result<(), CallError> {
        let mut consistency = Consistency::Linearizable;
        loop {
            match self.log().read(consistency).await {
                Ok(machine) if condition(machine.state()) => return Ok(()),
                Ok(machine) => {
                    consistency = Consistency::AtLeast(machine.index() + 1);
                    continue;
                }
                Err(_) => {}
            }
            self.pause().await.map_err(CallError::Stopped)?;
        }
    }

    /// Hands over the leadership, and closes the node for all handles. Its directory and its port are then free.
    pub async fn close(&self) {
        self.owner.closing.send_replace(true);
        drop(self.stopped().await);
    }

    /// Waits until the node has stopped. A server selects on this, and exits with the error.
    ///
    /// # Errors
    /// The node has failed, and was not closed. The text says why, and how to fix it.
    pub async fn stopped(&self) -> Result<(), Error> {
        let mut ended = self.owner.ended.clone();
        let ended = ended.wait_for(Option::is_some).await;
        ended.ok().and_then(|ended| ended.clone()).unwrap_or(Ok(())).map_err(with_version::<A>)
    }

    async fn run(&self, call: Call) -> Result<A::Reply, CallError> {
        let deadline = deadline(self.timeout);
        let Running(node, call) = &mut Running(&self.owner.node, call);
        let stopped = timeout_at(deadline, async {
            loop {
                let version = node.version_for(call).await;
                let attempt =
                    node.with(|it| Some((it.caller.attempt(call, version)?, Arc::clone(&it.log))));
                if let Some((request, log)) = attempt {
                    let response = log.propose(request, Pace::Now).await.map(|it| it.outcome);
                    match node.with(|it| it.caller.on_response::<A>(call, response)) {
                        Next::Attempt => continue,
                        Next::Pause => {}
                        Next::Done(result) => return Some(result),
                    }
                }
                if !has_time_to_retry(deadline) {
                    return None;
                } else if let Err(reason) = self.pause().await {
                    return Some(Err(call.failure(Cause::Stopped(reason))));
                }
            }
        });
        stopped.await.ok().flatten().unwrap_or_else(|| Err(call.failure(self.delay(call.since()))))
    }

    async fn read_with<T>(
        &self,
        consistency: Consistency,
        read: impl FnOnce(&A) -> T,
    ) -> Result<T, CallError> {
        let deadline = deadline(self.timeout);
        while Instant::now() < deadline {
            if let Ok(Ok(machine)) = timeout_at(deadline, self.log().read(consistency)).await {
                return Ok(read(machine.state()));
            }
            self.pause().await.map_err(CallError::Stopped)?;
        }
        Err(CallError::NotApplied(self.delay(0)))
    }

    /// Waits before a retry, unless the node has stopped for the returned reason.
    async fn pause(&self) -> Result<(), String> {
        match timeout(RETRY_PAUSE, self.stopped()).await {
            Err(_elapsed) => Ok(()),
            Ok(Ok(())) => Err("it was closed".to_owned()),
            Ok(Err(error)) => Err(error.to_string()),
        }
    }

    /// Explains a timeout of a request that needs this version.
    fn delay(&self, since: u16) -> Cause {
        let status = self.status();
        let is_behind = since > 1 && version_at(status.level) < since;
        let is_old = |level: Option<u16>| level.is_none_or(|it| version_at(it) < since);
        let old = status.members.iter().filter(|member| is_old(member.level));
        let nodes = Vec::from_iter(old.map(|member| member.node.0));
        let text = match status.outage {
            Some(outage) => outage,
            None if is_behind && !nodes.is_empty() => return Cause::OldNodes { since, nodes },
            None if is_behind && status.is_level_held => {
                format!(
                    "the command needs version {since}, but the version is held: call `hold_version(false)`"
                )
            }
            None if status.is_available => "the cluster is too slow or too busy".to_owned(),
            None => "this node does not reach a leader with a majority of the nodes".to_owned(),
        };
        Cause::Timeout(text)
    }

    fn log(&self) -> Log<A> {
        self.owner.node.log()
    }
}

impl<A: App> Node<A> {
    fn current(&self) -> MutexGuard<'_, Current<A>> {
        self.current.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn log(&self) -> Log<A> {
        Arc::clone(&self.current().log)
    }

    fn with<T>(&self, work: impl FnOnce(&mut Current<A>) -> T) -> T {
        work(&mut self.current())
    }

    /// Returns the version that all nodes run, and reads it again unless it suffices for this call.
    async fn version_for(&self, call: &Call) -> u16 {
        if self.version.load(Ordering::Relaxed) < call.since() {
            let log = self.log();
            let version = Box::pin(log.read(Consistency::Stale)).await.map_or(0, |it| it.version());
            self.version.fetch_max(version, Ordering::Relaxed);
        }
        self.version.load(Ordering::Relaxed)
    }
}

/// The log's errors name feature levels, which an application knows as versions.
fn with_version<A: App>(error: Error) -> Error {
    if error.kind() != ErrorKind::TooOld {
        return error;
    }
    error.with_note(&format!(
        "This program has `VERSION` {}, which is feature level {}",
        A::VERSION,
        level_of(A::VERSION)
    ))
}

impl<A: App> Drop for Running<'_, A> {
    fn drop(&mut self) {
        self.0.current().caller.end(&mut self.1);
    }
}

impl<A: App> Drop for Owner<A> {
    /// The supervisor would close the node too, but only after an `open` that follows at once has found it running.
    fn drop(&mut self) {
        self.node.log().begin_to_leave(Duration::ZERO);
    }
}

impl<A: App> Clone for Replicated<A> {
    fn clone(&self) -> Self {
        self.with_timeout(self.timeout)
    }
}

impl<A: App> fmt::Debug for Replicated<A> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Replicated").field(&self.log()).finish()
    }
}
