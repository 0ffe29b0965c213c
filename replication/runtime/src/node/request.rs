//! The requests that clients send to the node, and their responses.

use bytes::Bytes;
use election::{Index, NodeId};
use replication::{Change, Input, Outcome, ProposalId, ReadId};
use tokio::sync::oneshot;

use super::{Host, Node, OutcomeOf};
use crate::applier::{ProposeFailure, Responder, deliver};

/// The urgency of a proposal or a read.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Pace {
    /// Somebody waits for it.
    Now,
    /// It may wait for up to 250 ms, to share a round with other requests.
    Background,
}

/// A request to the node. `O` is the outcome of a command.
#[derive(Debug)]
pub enum Request<O> {
    /// Appends a command to the log. Responds once it is applied or refused.
    Propose {
        /// The encoded command.
        body: Bytes,
        /// Receives the outcome.
        responder: Responder<O>,
        /// Its urgency.
        pace: Pace,
    },
    /// Requests the read index for a linearizable read. Responds with `None` if no leader could be confirmed.
    Read {
        /// Receives the read index, or `None` without a leader.
        responder: oneshot::Sender<Option<u64>>,
        /// Its urgency.
        pace: Pace,
    },
    /// Changes the cluster configuration. Responds once the change is committed or refused.
    Reconfigure {
        /// The change.
        change: Change,
        /// Receives the outcome.
        responder: oneshot::Sender<Outcome>,
    },
    /// Drains a node so that it no longer leads, or undoes that.
    Drain {
        /// The node to drain.
        node: NodeId,
        /// Whether to end the drain instead.
        undo: bool,
    },
    /// Makes a leader append a checkpoint entry now.
    Checkpoint,
    /// Transfers leadership and stops accepting proposals.
    Leave,
    /// Stops the event loop.
    Stop,
}

impl<H: Host> Node<H> {
    pub fn on_request(&mut self, request: Request<OutcomeOf<H>>) {
        match request {
            Request::Propose { body, responder, pace } => {
                let id = ProposalId(self.allocate_id());
                self.proposals.insert(id, (responder, self.view.commit));
                self.held_proposals.push(Input::Propose { id, body }, pace, &mut self.inputs);
            }
            Request::Read { responder, pace } => {
                let id = ReadId(self.allocate_id());
                self.reads.insert(id, responder);
                self.held_reads.push(Input::Read { id }, pace, &mut self.inputs);
            }
            Request::Reconfigure { change, responder } => {
                let id = ProposalId(self.allocate_id());
                self.changes.insert(id, responder);
                self.push_input(Input::Reconfigure { id, change });
            }
            Request::Drain { node, undo } => self.push_input(Input::Drain { node, undo }),
            Request::Leave => {
                self.held_proposals.push(Input::Shutdown, Pace::Now, &mut self.inputs);
            }
            Request::Checkpoint => self.push_input(Input::Checkpoint),
            Request::Stop => self.is_stopping = true,
        }
    }

    fn allocate_id(&mut self) -> u64 {
        let id = self.next_id;
        self.next_id += 1;
        id
    }

    /// Requests the index that this node must apply before it is ready: the commit index when it first knew a
    /// leader.
    pub(super) fn request_ready_index(&mut self) {
        if self.view.ready_index.is_none()
            && self.view.leader.is_some()
            && self.ready_read.is_none()
        {
            let id = ReadId(self.allocate_id());
            self.ready_read = Some(id);
            self.push_input(Input::Read { id });
        }
    }

    pub(super) fn complete_read(&mut self, id: ReadId, index: Option<u64>) {
        if self.ready_read == Some(id) {
            self.ready_read = None;
            self.view.ready_index = index.map(Index);
        }
        if let Some(responder) = self.reads.remove(&id) {
            deliver(responder, index);
        }
    }

    pub(super) fn complete_proposal(&mut self, id: ProposalId, outcome: Outcome) {
        if let Some(responder) = self.changes.remove(&id) {
            return deliver(responder, outcome);
        }
        let Some((responder, _)) = self.proposals.remove(&id) else { return };
        self.host.proposal_ended(outcome);
        let failure = match outcome {
            Outcome::Committed(index) => {
                self.committed.push((index.0, responder));
                return;
            }
            Outcome::NotAccepted(failure) => ProposeFailure::NotAccepted(failure),
            Outcome::Unknown => ProposeFailure::Unknown,
        };
        deliver(responder, Err(failure));
    }
}
