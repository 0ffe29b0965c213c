//! The scrub's thread. It runs at the lowest priority, and exits before the next step once its handle is dropped.

use std::{
    io,
    sync::{
        Arc,
        mpsc::{RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
    time::Instant,
};

use wal::Store;

use super::Deployment;
use crate::{
    history::History,
    notice::Notice,
    scrub::{ScrubPacer, ScrubPass},
};

/// A handle that stops the thread when dropped. The thread is not joined: it only reads, and a read from a failing disk
/// may take long.
#[derive(Debug)]
pub(super) struct ScrubThread {
    _stop: SyncSender<()>,
}

impl ScrubThread {
    /// Starts the thread, unless the rate is 0.
    pub(super) fn start(
        store: &Store,
        history: &History,
        deployment: &Deployment,
    ) -> io::Result<Option<Self>> {
        let (bytes_per_s, monitor) =
            (deployment.scrub_bytes_per_s, Arc::clone(&deployment.monitor));
        if bytes_per_s == 0 {
            return Ok(None);
        }
        let mut pass = ScrubPass::new(store, history.clone());
        let (stop, stopped) = sync_channel::<()>(0);
        let run = move || {
            super::platform::lower_thread_priority(19);
            let (started, mut pacer, mut is_cached) =
                (Instant::now(), ScrubPacer::new(bytes_per_s), false);
            loop {
                let step = pass.step(pacer.step_bytes());
                monitor.scrubbed(&step);
                if step.is_cached && !std::mem::replace(&mut is_cached, true) {
                    tracing::warn!(
                        "the data directory's file system does not support O_DIRECT: the scrub may read cached data \
                         and find corruption late"
                    );
                }
                step.findings.iter().for_each(|found| monitor.notice(Notice::Damage(found)));
                if stopped.recv_timeout(pacer.after(started.elapsed(), &step))
                    != Err(RecvTimeoutError::Timeout)
                {
                    return;
                }
            }
        };
        thread::Builder::new().name("scrub".to_owned()).spawn(run)?;
        Ok(Some(Self { _stop: stop }))
    }
}
