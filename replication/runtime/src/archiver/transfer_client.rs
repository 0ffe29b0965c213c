//! State transfer client: performs the I/O for [`Transfer`].

use std::time::{Duration, Instant};

use election::{NodeId, VoterId};
use replication::{
    Committed, Lane, Transfer, TransferRequest, TransferResponse, TransferStep, codec::Packet,
    quic::Transport,
};

use super::{CheckpointWorker, StateError, load_checkpoint::read_state};

/// The time without progress after which another node is tried.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// Interval for checking that the peer is still connected.
const LINK_CHECK: Duration = Duration::from_millis(100);
/// Pause after an unusable response.
const PAUSE: Duration = Duration::from_millis(100);

/// The deadline of a response, which moves while a large one is arriving.
#[derive(Debug)]
pub struct ResponseDeadline {
    at: Instant,
    bulk_bytes: Option<u64>,
}

impl ResponseDeadline {
    /// Starts the wait for a response from `peer`.
    #[must_use]
    pub fn start(transport: &Transport, peer: NodeId) -> Self {
        Self {
            at: Instant::now() + RESPONSE_TIMEOUT,
            bulk_bytes: transport.bulk_bytes_received(peer),
        }
    }

    /// Returns the time left, or `None` if nothing has arrived for a whole timeout.
    pub fn time_left(&mut self, transport: &Transport, peer: NodeId) -> Option<Duration> {
        if transport.bulk_bytes_received(peer) > self.bulk_bytes {
            *self = Self::start(transport, peer);
        }
        self.at.checked_duration_since(Instant::now())
    }
}

/// Passes the live entries of the downloaded checkpoint to the transfer.
pub fn scan_live_entries(transfer: &mut Transfer) -> Result<(), StateError> {
    let (head, state) = read_state(|offset, bytes_max| transfer.checkpoint(offset, bytes_max))?;
    transfer.scanned(&head, state.live().collect());
    Ok(())
}

fn payload_bytes(response: &TransferResponse) -> usize {
    match response {
        TransferResponse::Checkpoint(_) => 0,
        TransferResponse::Chunk { bytes, .. } => bytes.len(),
        TransferResponse::History { entries, .. } => {
            entries.iter().map(|it| it.payload.len()).sum()
        }
    }
}

impl CheckpointWorker {
    /// Downloads a newer checkpoint. Returns false if stopped or if no connected node provides one. The core
    /// repeats its request while one is needed.
    pub(super) fn download_checkpoint(
        &self,
        from: VoterId,
        committed: Committed,
    ) -> Result<bool, StateError> {
        let started = Instant::now();
        tracing::info!(leader = %from.node, "the log is too far behind: starting a state transfer");
        let mut transfer = Transfer::new(self.parts.store.clone(), committed);
        let (mut peer, mut failures) = (from, 0);
        while !self.is_stopping() {
            match transfer.next_step()? {
                TransferStep::Done => {
                    let index = self.parts.store.archive.upto();
                    tracing::info!(index, took = ?started.elapsed(), "state transfer complete");
                    return Ok(true);
                }
                TransferStep::ScanState => scan_live_entries(&mut transfer)?,
                TransferStep::Forked(fork) => {
                    self.shared.queue().fork = Some((peer, fork));
                    break;
                }
                TransferStep::Request(request) => {
                    let response = self.send_request(peer, request);
                    let bytes = response.as_ref().map_or(0, payload_bytes);
                    if response.map_or(Ok(false), |response| transfer.take(response))? {
                        self.shared.queue().copied_bytes += bytes as u64;
                        // Only data counts as progress: a node may offer a checkpoint that it cannot read in full.
                        failures =
                            if request == TransferRequest::Checkpoint { failures } else { 0 };
                        continue;
                    }
                    failures += 1;
                    if failures > self.parts.reports.connected_peers().len() {
                        break;
                    }
                    transfer.leave()?;
                    peer = self.next_peer(peer).unwrap_or(from);
                    self.sleep(PAUSE);
                }
            }
        }
        transfer.leave()?;
        Ok(false)
    }

    /// Sends a request and waits for the response. Returns `None` on timeout.
    pub(super) fn send_request(
        &self,
        peer: VoterId,
        request: TransferRequest,
    ) -> Option<TransferResponse> {
        let mut queue = self.shared.queue();
        (queue.in_flight, queue.response) = (Some(request), None);
        self.parts.transport.send(peer, Lane::Bulk, Packet::TransferRequest(request));
        let mut deadline = ResponseDeadline::start(&self.parts.transport, peer.node);
        let mut has_time = || deadline.time_left(&self.parts.transport, peer.node).is_some();
        let is_up = || self.parts.reports.connected_peers().contains(&peer);
        while queue.response.is_none() && !queue.is_stopping && has_time() && is_up() {
            queue = self.shared.wait(queue, LINK_CHECK);
        }
        queue.in_flight = None;
        queue.response.take()
    }

    /// Returns the next connected peer in round-robin order.
    fn next_peer(&self, peer: VoterId) -> Option<VoterId> {
        let peers = self.parts.reports.connected_peers();
        peers.iter().find(|next| next.node > peer.node).or_else(|| peers.first()).copied()
    }
}
