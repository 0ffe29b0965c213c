//! Resynchronizes a node whose log exists but whose checkpoints or history are unreadable.
//!
//! Invariants: nothing is deleted before a peer has offered a replacement; the node does not participate until the
//! transfer is complete; an interrupted transfer resumes.

use std::{rc::Rc, sync::Arc};

use election::{Micros, VoterId};
use replication::{Committed, Halt, LinkEvent, TransferRequest, TransferResponse, codec::Packet};
use wal::{Archive, Store};

use super::{Archiver, ArchiverHost, Step, context::Context};
use crate::{
    StateMachine, boot::Disk, clock::Clock, error::StateError, history::History, node::PeerEvent,
    peers::Reports, setup::Setup,
};

/// The delay before trying the next peer.
const RETRY_DELAY: Micros = Micros::from_millis(200);

/// Receives the network events of a node that resynchronizes, and therefore has no [`Node`](crate::node::Node).
#[derive(Clone, Debug)]
pub struct ResyncPeers {
    pub history: History,
    reports: Arc<Reports>,
    clock: Arc<Clock>,
}

impl ResyncPeers {
    #[must_use]
    pub fn new(setup: &Setup, clock: Arc<Clock>) -> Self {
        let reports = Arc::new(Reports::new(setup.node, setup.level, Arc::clone(&clock)));
        Self { history: History::default(), reports, clock }
    }

    pub fn on_peer(&self, event: PeerEvent) {
        if let PeerEvent::Link(peer, _) = event {
            self.history.on_link_change(peer);
        }
        match event {
            PeerEvent::Link(_, LinkEvent::Up(voter)) => self.reports.connected(voter),
            PeerEvent::Link(peer, LinkEvent::Lost | LinkEvent::SteppedDown) => {
                self.reports.lost(peer);
            }
            PeerEvent::Packet(peer, Packet::TransferResponse(response)) => {
                self.history.on_response(peer.node, response);
            }
            PeerEvent::Packet(..) | PeerEvent::DuplicateProcess(_) => {}
        }
    }

    /// The reason for [`Step::Stopped`], if the peer's checkpoint belongs to another history.
    #[must_use]
    pub fn halt(&self) -> Option<Halt> {
        self.history.take_fork().map(|(peer, fork)| Halt::Forked { by: peer.node, fork })
    }
}

impl Archiver {
    /// Creates an archiver whose only job is to fetch a checkpoint and its history. It never purges.
    pub fn resync<S: StateMachine>(
        setup: &Setup,
        disk: Disk,
        peers: ResyncPeers,
        host: Box<dyn ArchiverHost>,
    ) -> Self {
        let context = Context::new::<S>(setup, peers.history, peers.reports, peers.clock, host);
        Self { mailbox: Rc::clone(&context.mailbox), jobs: Box::pin(resync(context, disk)) }
    }
}

async fn resync(context: Context, disk: Disk) -> Result<Step, StateError> {
    context.history.queue().databases = disk.databases(context.is_on_disk)?;
    let reader = disk.log.reader();
    let (mut peer, mut store) = (None, None);
    while let Some(source) = find_source(&context, peer, reader.bounds().0).await {
        peer = Some(source);
        let store = match &store {
            Some(store) => store,
            None => {
                store.insert(Store { archive: emptied_archive(&disk)?, reader: reader.clone() })
            }
        };
        if context.download_checkpoint(store, source, Committed::default()).await? {
            return Ok(Step::Transferred);
        } else if context.history.queue().fork.is_some() {
            break;
        }
        context.sleep(RETRY_DELAY).await;
    }
    Ok(Step::Stopped)
}

/// Asks the peers after `peer` in turn, until one has a checkpoint that the log can continue. Returns `None` if
/// stopped.
async fn find_source(context: &Context, mut peer: Option<VoterId>, first: u64) -> Option<VoterId> {
    while !context.is_stopping() {
        peer = context.next_peer(peer);
        if let Some(peer) = peer
            && let Some(TransferResponse::Checkpoint(Some(id))) =
                context.request(peer, TransferRequest::Checkpoint).await
            && id.index.saturating_add(1) >= first
        {
            return Some(peer);
        }
        context.sleep(RETRY_DELAY).await;
    }
    None
}

/// Opens the archive without its checkpoints. It is replaced by an empty one if it cannot be opened.
fn emptied_archive(disk: &Disk) -> Result<Archive, StateError> {
    let archive = match disk.archive() {
        Err(StateError::NoState) => {
            Archive::remove(&*disk.io)?;
            disk.archive()?
        }
        archive => archive?,
    };
    archive.drop_checkpoints()?;
    Ok(archive)
}
