//! State transfer client: performs the I/O for [`Transfer`].

use std::time::Duration;

use election::{Micros, VoterId};
use replication::{
    Committed, TRANSFER_WINDOW, Transfer, TransferRequest, TransferResponse, TransferStep,
};
use wal::Store;

use super::{Step, context::Context};
use crate::error::StateError;

/// Interval for checking that the peer is still connected.
const LINK_CHECK: Micros = Micros::from_millis(100);
/// Pause after an unusable response.
const PAUSE: Micros = Micros::from_millis(100);

fn payload_bytes(response: &TransferResponse) -> usize {
    match response {
        TransferResponse::Checkpoint(_) => 0,
        TransferResponse::Chunk { bytes, .. } => bytes.len(),
        TransferResponse::History { entries, .. } => {
            entries.iter().map(|it| it.payload.len()).sum()
        }
    }
}

impl Context {
    /// Downloads a newer checkpoint. Returns false if stopped or if no connected node provides one that passes its
    /// check. The core repeats its request while one is needed.
    pub(super) async fn download_checkpoint(
        &self,
        store: &Store,
        from: VoterId,
        committed: Committed,
    ) -> Result<bool, StateError> {
        let started = self.now();
        tracing::info!(leader = %from.node, "the log is too far behind: starting a state transfer");
        let mut transfer = Transfer::new(store.clone(), committed);
        let (mut peer, mut failures) = (from, 0);
        self.history.queue().window.clear();
        while !self.is_stopping() {
            match transfer.next_step()? {
                TransferStep::Done => {
                    let index = store.archive.upto();
                    let took = Duration::from_micros(self.now().since(started).0);
                    tracing::info!(index, ?took, "state transfer complete");
                    return Ok(true);
                }
                TransferStep::ScanState => {
                    if let Some(failure) = self.scan_live_entries(&mut transfer)? {
                        tracing::error!(
                            index = failure.index,
                            "a received checkpoint is refused: {}",
                            failure.reason
                        );
                        self.history.queue().check.failure = Some(failure);
                        self.sleep(self.tuning.check_backoff.0).await;
                        break;
                    }
                }
                TransferStep::Forked(fork) => {
                    self.history.queue().fork = Some((peer, fork));
                    break;
                }
                TransferStep::Request(request) => {
                    self.fill_window(peer, &transfer, request);
                    let response = self.next_response(peer).await;
                    let bytes = response.as_ref().map_or(0, payload_bytes);
                    if response.map_or(Ok(false), |response| transfer.take(response))? {
                        self.history.queue().copied_bytes += bytes as u64;
                        // Only data counts as progress: a node may offer a checkpoint that it cannot read in full.
                        failures =
                            if request == TransferRequest::Checkpoint { failures } else { 0 };
                        continue;
                    }
                    failures += 1;
                    if failures > self.reports.connected_peers().len() {
                        break;
                    }
                    transfer.leave()?;
                    self.history.queue().window.clear();
                    peer = self.next_peer(Some(peer)).unwrap_or(from);
                    self.sleep(PAUSE).await;
                }
            }
        }
        transfer.leave()?;
        Ok(false)
    }

    /// Makes the first request of the window one that serves `needed`, and sends those that follow it.
    fn fill_window(&self, peer: VoterId, transfer: &Transfer, needed: TransferRequest) {
        let (mut queue, mut unsent) = (self.history.queue(), Vec::new());
        queue.source = Some(peer.node);
        let window = &mut queue.window;
        match window.front().and_then(|(front, _)| needed.gap_before(*front)) {
            Some(gap) => unsent.extend(gap),
            None => {
                window.clear();
                unsent.push(transfer.first_part(needed));
            }
        }
        unsent.iter().for_each(|request| window.push_front((*request, None)));
        while window.len() < TRANSFER_WINDOW
            && let Some(next) = window.back().and_then(|(last, _)| transfer.request_after(*last))
        {
            window.push_back((next, None));
            unsent.push(next);
        }
        drop(queue);
        unsent.into_iter().for_each(|request| self.host.send(peer, request));
    }

    /// Sends one request and waits for its response, as [`Self::next_response`] does.
    pub(super) async fn request(
        &self,
        peer: VoterId,
        request: TransferRequest,
    ) -> Option<TransferResponse> {
        {
            let mut queue = self.history.queue();
            (queue.source, queue.window) = (Some(peer.node), [(request, None)].into());
        }
        self.host.send(peer, request);
        self.next_response(peer).await
    }

    /// Waits for the response to the first request of the window. Returns `None` if the peer is gone, or nothing has
    /// arrived for a whole timeout.
    async fn next_response(&self, peer: VoterId) -> Option<TransferResponse> {
        let (mut progress_at, mut bytes) = (self.now(), self.host.bytes_received(peer.node));
        while self.history.queue().window.front().is_some_and(|(_, response)| response.is_none())
            && !self.is_stopping()
            && self.now().since(progress_at) < self.tuning.response_timeout
            && self.reports.connected_peers().contains(&peer)
        {
            self.pause(Step::Wait(self.now().plus(LINK_CHECK))).await;
            let received = self.host.bytes_received(peer.node);
            if received > bytes {
                (progress_at, bytes) = (self.now(), received);
            }
        }
        self.history.queue().window.pop_front()?.1
    }

    /// Returns the next connected peer in round-robin order.
    pub(super) fn next_peer(&self, peer: Option<VoterId>) -> Option<VoterId> {
        let peers = self.reports.connected_peers();
        peers
            .iter()
            .find(|next| Some(next.node) > peer.map(|peer| peer.node))
            .or_else(|| peers.first())
            .copied()
    }
}
