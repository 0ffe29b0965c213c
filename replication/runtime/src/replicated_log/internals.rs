//! The parts of a node that the Holdfast server needs beyond the stable interface.

use std::{
    sync::{Arc, Weak},
    time::Duration,
};

use election::{NodeId, StoreId};
use replication::{Member, quic::Transport};
use tokio::sync::{Semaphore, mpsc, watch};
use wal::Store;

use super::{ReplicatedLog, Stopped, propose::BATCH_SLOTS, supervisor::Ending};
use crate::{
    StateMachine,
    applier::Applier,
    boot::Shared,
    check::StateCheck,
    history::History,
    node::Request,
    peers::{CoreStatus, Reports},
    threads::{Running, fence_command::Fencer, hand_over},
};

/// The state that all handles of a node share.
#[derive(Debug)]
#[doc(hidden)]
pub struct Internals<S: StateMachine> {
    pub me: NodeId,
    pub store_id: StoreId,
    /// The addresses that the operator has configured.
    pub addresses: Vec<Member>,
    pub applier: Arc<Applier<S>>,
    pub store: Store,
    pub history: History,
    /// `None` if the check is turned off.
    pub check: Option<Arc<StateCheck>>,
    pub core: watch::Receiver<CoreStatus>,
    pub reports: Arc<Reports>,
    pub fencer: Option<Arc<Fencer>>,
    /// A handle must not keep the port of a stopped node.
    pub transport: Weak<Transport>,
    pub(super) requests: mpsc::Sender<Request<S::Outcome>>,
    pub(super) batch_slots: Semaphore,
    pub(super) forks: watch::Receiver<Vec<NodeId>>,
}

impl<S: StateMachine> Internals<S> {
    pub(super) fn of(running: &Running<S>) -> Self {
        let Shared { setup, applier, store, history, check, reports, .. } = running.shared.clone();
        Self {
            me: running.me.node,
            store_id: running.me.store,
            addresses: setup.addresses.clone(),
            applier,
            store,
            history,
            check,
            core: running.status.clone(),
            reports,
            fencer: running.fencer.clone(),
            transport: Arc::downgrade(&running.transport),
            requests: running.requests.clone(),
            batch_slots: Semaphore::new(BATCH_SLOTS),
            forks: running.forks.clone(),
        }
    }
}

#[doc(hidden)]
impl<S: StateMachine> ReplicatedLog<S> {
    #[must_use]
    pub fn internals(&self) -> &Internals<S> {
        &self.inner
    }

    /// Waits until the node must serve nothing more, which can be well before it has [stopped](Self::stopped).
    pub async fn ending(&self) -> Stopped {
        self.reason_when(|ending| ending.reason.is_some()).await
    }

    /// The first half of [`leave`](Self::leave). The node still completes the requests that it has.
    pub async fn hand_over(&self, within: Duration) {
        hand_over(&self.inner.requests, self.inner.core.clone(), within).await;
    }

    /// Returns a handle of node 1 for a unit test, which responds to its requests in place of a cluster.
    pub fn with_fake_core(
        requests: mpsc::Sender<Request<S::Outcome>>,
        core: watch::Receiver<CoreStatus>,
        applier: Arc<Applier<S>>,
        store: Store,
        reports: Arc<Reports>,
        check: Option<Arc<StateCheck>>,
    ) -> Self {
        let inner = Arc::new(Internals {
            me: NodeId(1),
            store_id: StoreId(1),
            addresses: Vec::new(),
            applier,
            store,
            history: History::default(),
            check,
            core,
            reports,
            fencer: None,
            transport: Weak::new(),
            requests,
            batch_slots: Semaphore::new(BATCH_SLOTS),
            forks: watch::channel(Vec::new()).1,
        });
        Self {
            inner,
            directory: None,
            close: mpsc::channel(1).0,
            ending: watch::channel(Ending::default()).1,
        }
    }
}
