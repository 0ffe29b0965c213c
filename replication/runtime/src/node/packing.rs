//! Turns the commands that have arrived for one step into entries.
//!
//! Packing here, and not in the proposers, needs no lock or yield, so a proposer that is dropped or never polled holds
//! up no other. Commands pile up in the request queue while a step runs, and that fills the entries under load.

use std::collections::VecDeque;

use bytes::Bytes;
use replication::{Limits, Outcome, ProposeError, STAMP_BYTES};

use super::{Host, Node, OutcomeOf};
use crate::{
    StateMachine,
    applier::{ProposeFailure, Proposers, Responder, deliver},
    shared_entry::{self, MARKER},
};

impl<H: Host> Node<H> {
    /// Whether this version shares entries, now or once the cluster has reached its level.
    pub(super) fn opts_in(&self) -> bool {
        H::Machine::shares_entries(self.shared.setup.level)
    }

    /// Empties the open batch, and returns the body and the proposers of each entry.
    pub(super) fn take_entries(&mut self) -> (Vec<Bytes>, VecDeque<Proposers<OutcomeOf<H>>>) {
        if self.view.is_outvoted {
            for (_, responder) in std::mem::take(&mut self.open_batch) {
                self.refuse(responder, ProposeError::Outvoted);
            }
        } else if self.opts_in() {
            self.refuse_unfit();
        }
        self.pending_commands += self.open_batch.len();
        // The applied level is committed, so it precedes these entries in any leader's log.
        if self.open_batch.len() < 2 || !self.shared.applier.sharing().has_begun() {
            return self.open_batch.drain(..).map(|(body, it)| (body, Proposers::One(it))).unzip();
        }
        let bytes_max = self.shared.setup.limits.entry_bytes_max - STAMP_BYTES;
        let (mut rest, mut entries) = (self.open_batch.drain(..), (Vec::new(), VecDeque::new()));
        loop {
            // A command that frees space must not be refused for a full disk with its neighbors.
            let bodies = rest.as_slice().iter().map(|(body, _)| &body[..]);
            let run = bodies.take_while(|body| !H::Machine::may_use_reserve(body));
            let entry = match shared_entry::pack(run, bytes_max) {
                Some((count, body)) => {
                    (body, Proposers::Many(rest.by_ref().take(count).map(|it| it.1).collect()))
                }
                None => match rest.next() {
                    Some((body, responder)) => (body, Proposers::One(responder)),
                    None => return entries,
                },
            };
            entries.extend([entry]);
        }
    }

    /// Refuses the commands that begin with the marker, and those beyond the limit, which the core sees only in entries.
    fn refuse_unfit(&mut self) {
        let Limits { pending_proposals_max, .. } = self.shared.setup.limits;
        let marked = self.open_batch.extract_if(.., |(body, _)| body.starts_with(&MARKER));
        let mut refused = Vec::from_iter(marked.map(|(_, it)| (it, ProposeError::Unsupported)));
        let admitted =
            pending_proposals_max.saturating_sub(self.pending_commands).min(self.open_batch.len());
        refused.extend(self.open_batch.drain(admitted..).map(|(_, it)| (it, ProposeError::Busy)));
        for (responder, reason) in refused {
            self.refuse(responder, reason);
        }
    }

    fn refuse(&mut self, responder: Responder<OutcomeOf<H>>, reason: ProposeError) {
        self.host.proposals_ended(Outcome::NotAccepted(reason), 1);
        deliver(responder, Err(ProposeFailure::NotAccepted(reason)));
    }
}

/// [`StateMachine::may_use_reserve`] for the bodies of a version that shares entries.
pub(super) fn may_use_reserve<S: StateMachine>(body: &[u8]) -> bool {
    !body.starts_with(&MARKER) && S::may_use_reserve(body)
}
