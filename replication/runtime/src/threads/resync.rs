//! Resynchronizes a node whose log exists but whose checkpoints or history are unreadable.
//!
//! Invariants: nothing is deleted before a peer has offered a replacement; the node does not participate until the
//! transfer is complete; an interrupted transfer resumes.

use std::{collections::BTreeMap, ops::Bound, sync::Arc, time::Duration};

use election::{NodeId, VoterId};
use engine::{
    config::Config, driver::CoreError, file_error::chain, history, history::StateError,
    metrics::Metrics,
};
use replication::{
    Committed, Halt, Lane, LinkEvent, Transfer, TransferRequest, TransferResponse, TransferStep,
    codec::Packet,
    quic::{Event, Transport},
};
use tokio::time::{sleep, timeout};
use wal::{Archive, Store};

use super::{
    Signals, boot,
    join::{self, PeerEvents},
};
use crate::error::NodeError;

/// The delay before trying the next peer.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Whether a state transfer from a peer can fix this error.
pub(super) fn can_repair(config: &Config, error: &NodeError) -> bool {
    matches!(error, NodeError::Core(CoreError::State(StateError::NoState)))
        && config.cluster.nodes.len() > 1
}

/// Fetches a checkpoint and history from the peers. Returns false if a stop signal arrived.
pub(super) async fn fetch(
    config: &Config,
    signals: &mut Signals,
    cause: &NodeError,
) -> Result<bool, NodeError> {
    tracing::error!(
        reason = chain(cause),
        "the local history is lost: fetching it from the other nodes"
    );
    let waiting: Arc<str> = format!(
        "node {} has lost its history and is fetching it from the other nodes",
        config.node.id
    )
    .into();
    let fetching = async {
        tokio::select! {
            result = run_transfer(config) => result.map(|()| true),
            () = signals.stop() => Ok(false),
        }
    };
    join::serve_not_ready(config, &waiting, fetching).await
}

async fn run_transfer(config: &Config) -> Result<(), NodeError> {
    let opened = boot::Opened::new(config, &Metrics::new().disk)?;
    let reader = opened.log.reader();
    let (transport, peer_events) = join::dial(config, opened.genesis.cluster)?;
    let mut peers = PeerClient { transport, peer_events, up: BTreeMap::new(), current: NodeId(0) };
    let first = reader.bounds().0;
    while !matches!(
        peers.request(TransferRequest::Checkpoint).await,
        Some(TransferResponse::Checkpoint(Some(id))) if id.index.saturating_add(1) >= first
    ) {
        peers.next_peer().await;
    }
    let archive = match opened.archive() {
        Err(StateError::NoState) => {
            Archive::remove(&*opened.io)?;
            opened.archive()?
        }
        archive => archive?,
    };
    archive.drop_checkpoints()?;
    let mut transfer = Transfer::new(Store { archive, reader }, Committed::default());
    loop {
        match transfer.next_step()? {
            TransferStep::Done => return Ok(()),
            TransferStep::ScanState => history::scan_live_entries(&mut transfer)?,
            TransferStep::Forked(fork) => {
                let halt = Halt::Forked { by: peers.current, fork };
                return Err(CoreError::Halted { node: config.node.id, halt }.into());
            }
            TransferStep::Request(request) => {
                let response = peers.request(request).await;
                if !response.map_or(Ok(false), |response| transfer.take(response))? {
                    transfer.leave()?;
                    peers.next_peer().await;
                }
            }
        }
    }
}

/// Sends state transfer requests to one peer at a time.
struct PeerClient {
    transport: Transport,
    peer_events: PeerEvents,
    /// The nodes that are connected.
    up: BTreeMap<NodeId, VoterId>,
    /// The peer that currently receives the requests.
    current: NodeId,
}

impl PeerClient {
    /// Sends a request and returns the response, or `None` on timeout or disconnection.
    async fn request(&mut self, request: TransferRequest) -> Option<TransferResponse> {
        let mut deadline = history::ResponseDeadline::start(&self.transport, self.current);
        let mut is_sent = false;
        loop {
            if let Some(voter) = self.up.get(&self.current).filter(|_| !is_sent) {
                self.transport.send(*voter, Lane::Bulk, Packet::TransferRequest(request));
                is_sent = true;
            }
            let left = deadline.time_left(&self.transport, self.current)?;
            let Ok(event) = timeout(left, self.peer_events.recv()).await else { continue };
            match event? {
                Event::TransferResponse { response: given, .. }
                    if request.accepts_response(&given) =>
                {
                    return Some(given);
                }
                Event::Link { event: LinkEvent::Up(voter), .. } => {
                    self.up.insert(voter.node, voter);
                    if !self.up.contains_key(&self.current) {
                        self.current = voter.node;
                    }
                }
                Event::Link { peer, event: LinkEvent::Lost | LinkEvent::SteppedDown } => {
                    self.up.remove(&peer);
                    if peer == self.current {
                        return None;
                    }
                }
                Event::TransferResponse { .. }
                | Event::Message { .. }
                | Event::Report { .. }
                | Event::Presence { .. }
                | Event::GenesisRequest { .. }
                | Event::Genesis { .. }
                | Event::TransferRequest { .. }
                | Event::OldProtocol { .. }
                | Event::DuplicateProcess { .. } => {}
            }
        }
    }

    /// Switches to the next peer after a delay.
    async fn next_peer(&mut self) {
        let after = (Bound::Excluded(self.current), Bound::Unbounded);
        let next = self.up.range(after).chain(&self.up).next();
        self.current = next.map_or(self.current, |(node, _)| *node);
        sleep(RETRY_DELAY).await;
    }
}
