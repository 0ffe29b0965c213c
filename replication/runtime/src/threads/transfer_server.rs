//! Serves state transfer requests on a separate thread, so that the node never blocks on the disk.
//!
//! Invariants:
//! - at most `REQUESTS_MAX` requests are queued, and a peer whose request is dropped retries;
//! - a response fits the lane;
//! - the thread is busy at most half of the time.

use std::{
    sync::{
        Arc,
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    thread,
    time::Instant,
};

use election::VoterId;
use replication::{
    Lane, MEMBERS_MAX, TRANSFER_WINDOW, TransferRequest, codec::Packet, quic::Transport,
    serve_transfer,
};
use wal::Store;

/// Maximum queued requests: one window per peer.
const REQUESTS_MAX: usize = MEMBERS_MAX * TRANSFER_WINDOW;

/// Handle to the server thread, which exits when this is dropped.
#[derive(Debug)]
pub(super) struct TransferServer(SyncSender<(VoterId, TransferRequest)>);

impl TransferServer {
    /// Starts the thread.
    pub(super) fn start(store: Store, transport: Arc<Transport>) -> std::io::Result<Self> {
        let (sender, requests) = sync_channel(REQUESTS_MAX);
        thread::Builder::new()
            .name("answers".to_owned())
            .spawn(move || run(&store, &transport, &requests))?;
        Ok(Self(sender))
    }

    /// Queues a peer's request.
    pub(super) fn enqueue(&self, from: VoterId, request: TransferRequest) {
        let _queue_full = self.0.try_send((from, request));
    }
}

fn run(store: &Store, transport: &Transport, requests: &Receiver<(VoterId, TransferRequest)>) {
    while let Ok((from, request)) = requests.recv() {
        let started = Instant::now();
        match serve_transfer(&store.archive, &store.reader, request) {
            Ok(response) => transport.send(from, Lane::Bulk, Packet::TransferResponse(response)),
            // The WAL writer will hit the same error and stop the node.
            Err(error) => tracing::error!(%error, "cannot serve a state transfer request"),
        }
        // Sleep as long as the response took, to leave disk and CPU time for other work.
        thread::park_timeout(started.elapsed());
    }
}
