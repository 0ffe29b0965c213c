//! The thread that writes the file `SEEN`, and the boot record.

use std::{
    io,
    sync::mpsc::{SyncSender, sync_channel},
    thread::{self, JoinHandle},
};

use replication::Watermarks;

use super::boot_record::BootRecord;
use crate::datadir::peer_watermarks::WatermarkFile;

/// The thread and its queue of one state. It is `None` if the thread could not be started.
#[derive(Debug)]
pub(super) struct WatermarkWriter(Option<(SyncSender<Watermarks>, JoinHandle<()>)>);

impl WatermarkWriter {
    pub(super) fn start((mut file, record): (Option<WatermarkFile>, Option<BootRecord>)) -> Self {
        let (states, updates) = sync_channel::<Watermarks>(1);
        let write = move || {
            let mut was_failing = false;
            for watermarks in updates {
                if let Some((record, own)) = record.as_ref().zip(watermarks.own) {
                    let result = record.write(own);
                    if let (Err(error), false) = (&result, was_failing) {
                        tracing::warn!(
                            %error,
                            directory = %record.directory().display(),
                            "cannot write the boot record, so a restart counts as a reboot: set RUNTIME_DIRECTORY to \
                             a writable directory"
                        );
                    }
                    was_failing = result.is_err();
                }
                file.take_if(|file| {
                    file.write(&watermarks).inspect_err(log_write_failure).is_err()
                });
            }
        };
        let thread = thread::Builder::new().name("seen".to_owned()).spawn(write);
        Self(thread.inspect_err(log_write_failure).ok().map(|thread| (states, thread)))
    }

    /// Queues a write. Returns false if the disk is still busy with an earlier one.
    pub(super) fn try_store(&self, watermarks: &Watermarks) -> bool {
        self.0.as_ref().is_none_or(|(states, _)| states.try_send(watermarks.clone()).is_ok())
    }

    /// Writes the file a final time, and waits for that.
    pub(super) fn close(self, watermarks: Watermarks) {
        let Some((states, thread)) = self.0 else { return };
        drop(states.send(watermarks));
        drop(states);
        drop(thread.join());
    }
}

/// Logs a write failure. The WAL is on the same disk, and its error explains the fix.
fn log_write_failure(error: &io::Error) {
    tracing::warn!(%error, "cannot save the peers' watermarks; not retrying until the next start");
}
