//! The thread of a handle. It runs the timers, and opens the node again when that has a better state on its disk.

use std::{path::Path, pin::pin, sync::Arc, thread, time::Duration};

use tokio::{
    runtime::Builder,
    sync::watch,
    time::{sleep, timeout},
};

use super::{
    Log, Node,
    last_result::{self, LastResult},
};
use crate::{
    App, Error, Options, Pace, ReplicatedLog, Stopped, app::Machine, error::StartError,
    replicated_log::LEAVE_TIMEOUT,
};

/// The interval of the timers.
const TICK: Duration = Duration::from_secs(1);

/// The result of a node, once it has stopped and does not open again.
pub(super) type Ended = watch::Receiver<Option<Result<(), Error>>>;

/// Starts the thread. It ends when `closing` becomes true, or its sender is dropped.
pub(super) fn spawn<A: App>(
    node: Arc<Node<A>>,
    options: Options,
    closing: watch::Receiver<bool>,
) -> Result<Ended, Error> {
    let (ending, ended) = watch::channel(None);
    let failed = |error| Error::of(StartError::Thread(error));
    let run = move || {
        let runtime = Builder::new_current_thread().enable_time().build().map_err(failed);
        ending.send_replace(Some(
            runtime.and_then(|it| it.block_on(supervise(&node, &options, closing))),
        ));
    };
    thread::Builder::new().name("replicated-app".to_owned()).spawn(run).map_err(failed)?;
    Ok(ended)
}

async fn supervise<A: App>(
    node: &Node<A>,
    options: &Options,
    mut closing: watch::Receiver<bool>,
) -> Result<(), Error> {
    let directory = &options.directory;
    let mut closed = pin!(async { closing.wait_for(|is_closing| *is_closing).await.is_ok() });
    loop {
        let log = node.log();
        tokio::select! {
            stopped = log.stopped() => if !matches!(stopped, Stopped::Transferred) {
                return result_of(stopped, directory);
            },
            () = run_timers(node, &log, directory) => {}
            is_graceful = &mut closed => {
                if is_graceful && let Some(last) = LastResult::of(&log, true).await {
                    last.write(directory);
                }
                return result_of(log.leave(LEAVE_TIMEOUT).await, directory);
            }
        }
        last_result::remove(directory);
        let opened = tokio::select! {
            opened = ReplicatedLog::open(options.clone(), Machine::default()) => Arc::new(opened?),
            _ = &mut closed => return Ok(()),
        };
        // `log` keeps the old state, which may be large, until the lock is released.
        let mut current = node.current();
        current.reopenings += 1;
        current.log = opened;
    }
}

fn result_of(stopped: Stopped, directory: &Path) -> Result<(), Error> {
    match stopped {
        Stopped::Closed => Ok(()),
        // The results before a panic are right. After any other stop, the state may have been wrong.
        Stopped::Failed(error) if error.command().is_some() => Err(error),
        Stopped::Failed(error) => {
            last_result::remove(directory);
            Err(error)
        }
        Stopped::Transferred => {
            last_result::remove(directory);
            Ok(())
        }
    }
}

/// Records the node's result, and drops the replies of its last calls. It never returns.
async fn run_timers<A: App>(node: &Node<A>, log: &Log<A>, directory: &Path) {
    let mut recorded = 0;
    loop {
        sleep(TICK).await;
        if log.status().applied > recorded
            && let Some(last) = LastResult::of(log, false).await
        {
            last.write(directory);
            recorded = last.index;
        }
        let release = node.current().caller.tick();
        if let Some(release) = release
            && let Ok(Ok(_)) = timeout(TICK, log.propose(release.clone(), Pace::Background)).await
        {
            node.current().caller.on_released(&release);
        }
    }
}
