//! The points at which the archiver's jobs pause, and what they need to reach the outside.

use std::{cell::Cell, future::poll_fn, rc::Rc, sync::Arc, task::Poll};

use election::{Micros, NodeId};
use replication::Transfer;

use super::{ArchiverHost, Step};
use crate::{
    CheckpointFailure, IndexSet, StateMachine,
    check::StateCheck,
    clock::Clock,
    database::Scratch,
    error::StateError,
    history::History,
    peers::Reports,
    setup::{Setup, Tuning},
    start::{Levels, Start, read_header},
};

/// The values that pass between a paused job and the caller of [`Archiver::step`](super::Archiver::step).
#[derive(Default)]
pub(super) struct Mailbox {
    pub(super) step: Cell<Option<Step>>,
    pub(super) purged: Cell<Option<Result<u64, wal::Error>>>,
}

pub(super) struct Context {
    pub(super) node: NodeId,
    pub(super) mailbox: Rc<Mailbox>,
    pub(super) history: History,
    pub(super) reports: Arc<Reports>,
    pub(super) host: Box<dyn ArchiverHost>,
    pub(super) tuning: Tuning,
    pub(super) check: Option<Arc<StateCheck>>,
    pub(super) is_on_disk: bool,
    clock: Arc<Clock>,
    levels: Levels,
    scan: fn(&mut Transfer, Levels) -> Result<Option<CheckpointFailure>, StateError>,
}

impl Context {
    pub(super) fn new<S: StateMachine>(
        setup: &Setup,
        history: History,
        reports: Arc<Reports>,
        clock: Arc<Clock>,
        host: Box<dyn ArchiverHost>,
    ) -> Self {
        let scan = |transfer: &mut Transfer, levels| {
            let Some(id) = transfer.checkpoint_id() else { return Ok(None) };
            let read = |offset, bytes_max| transfer.checkpoint(offset, bytes_max);
            // It has no live entries, and the restart compares it when it builds the database.
            if S::IS_ON_DISK {
                transfer.scanned(&read_header(read)?.0, IndexSet::default());
                return Ok(None);
            }
            let received = Start::<S>::load(id, levels, &Scratch::default(), read)?;
            if let Err(error) = received.compare_with(id) {
                return Ok(Some(CheckpointFailure::new(id.index, &error)));
            }
            transfer.scanned(&received.head, received.state.live());
            Ok(None)
        };
        Self {
            node: setup.node,
            mailbox: Rc::default(),
            history,
            reports,
            host,
            tuning: setup.tuning,
            check: None,
            is_on_disk: S::IS_ON_DISK,
            clock,
            levels: setup.levels(),
            scan,
        }
    }

    pub(super) fn now(&self) -> Micros {
        self.clock.monotonic()
    }

    pub(super) fn is_stopping(&self) -> bool {
        self.history.queue().is_stopping
    }

    /// Passes the live entries of the downloaded checkpoint to the transfer, unless it fails its check: a state
    /// that has lost something may name too few of them.
    pub(super) fn scan_live_entries(
        &self,
        transfer: &mut Transfer,
    ) -> Result<Option<CheckpointFailure>, StateError> {
        self.history.distrust_database()?;
        let mut scan = || (self.scan)(transfer, self.levels);
        if let Some(check) = &self.check { check.exclusively(scan) } else { scan() }
    }

    /// Ends the current step with this result.
    pub(super) async fn pause(&self, step: Step) {
        self.mailbox.step.set(Some(step));
        // The archiver takes the step out of the mailbox before it polls again.
        poll_fn(
            |_| if self.mailbox.step.get().is_some() { Poll::Pending } else { Poll::Ready(()) },
        )
        .await;
    }

    /// Waits for `span` or until stopped.
    pub(super) async fn sleep(&self, span: Micros) {
        let until = self.now().plus(span);
        while self.now() < until && !self.is_stopping() {
            self.pause(Step::Wait(until)).await;
        }
    }

    /// Makes the log durable and purges it. Returns its first index.
    pub(super) async fn purge(&self, upto: u64) -> Result<u64, wal::Error> {
        self.pause(Step::Purge(upto)).await;
        self.mailbox.purged.take().expect("the caller purges before the next step")
    }
}
