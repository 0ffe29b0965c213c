//! The thread that writes the file `SEEN`.

use std::{
    io,
    sync::mpsc::{SyncSender, sync_channel},
    thread::{self, JoinHandle},
};

use replication::Watermarks;

use crate::datadir::peer_watermarks::WatermarkFile;

/// The thread and its queue of one state. It is `None` if there is no file.
#[derive(Debug)]
pub(super) struct WatermarkWriter(Option<(SyncSender<Watermarks>, JoinHandle<()>)>);

impl WatermarkWriter {
    pub(super) fn start(file: Option<WatermarkFile>) -> Self {
        let Some(mut file) = file else { return Self(None) };
        let (states, updates) = sync_channel::<Watermarks>(1);
        let write = move || {
            if let Some(error) = updates.iter().find_map(|watermarks| file.write(&watermarks).err())
            {
                log_write_failure(&error);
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
        // A failed writer has already logged its error.
        drop(states.send(watermarks));
        drop(states);
        drop(thread.join());
    }
}

/// Logs a write failure. The WAL is on the same disk, and its error explains the fix.
fn log_write_failure(error: &io::Error) {
    tracing::warn!(%error, "cannot save the peers' watermarks; not retrying until the next start");
}
