//! The requests that clients send to the node, and their responses.

use bytes::Bytes;
use election::{Index, NodeId};
use replication::{BatchInput, Change, CommittedBatch, Input, Outcome, ProposalId, ReadId};
use tokio::sync::oneshot;

use super::{Host, Node, OutcomeOf};
use crate::applier::{ProposeFailure, Proposers, Responder, deliver};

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
    /// The same for several commands, in order.
    ProposeAll {
        /// Each command, and the receiver of its outcome.
        commands: Vec<(Bytes, Responder<O>)>,
        /// Their urgency.
        pace: Pace,
    },
    /// Requests the read index for a linearizable read. Responds with `None` if no leader could be confirmed, or
    /// this node is outvoted.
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
    /// Ends the wait for peers after a reboot.
    ContinueAlone {
        /// Receives whether the node was waiting.
        responder: oneshot::Sender<bool>,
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
                self.held_proposals.extend([(body, responder)], pace, &mut self.open_batch);
            }
            Request::ProposeAll { commands, pace } => {
                self.held_proposals.extend(commands, pace, &mut self.open_batch);
            }
            Request::Read { responder, .. } if self.view.is_outvoted => deliver(responder, None),
            Request::Read { responder, pace } => {
                let id = ReadId(self.allocate_id());
                self.reads.insert(id, responder);
                self.held_reads.extend([Input::Read { id }.into()], pace, &mut self.inputs);
            }
            Request::Reconfigure { change, responder } => {
                let id = ProposalId(self.allocate_id());
                self.changes.insert(id, responder);
                self.push_in_order(Input::Reconfigure { id, change });
            }
            Request::Drain { node, undo } => self.push_in_order(Input::Drain { node, undo }),
            Request::ContinueAlone { responder } => {
                let was_waiting = self.replica.continue_alone();
                if was_waiting {
                    tracing::warn!(
                        "continuing without the other nodes, as the operator has requested"
                    );
                    self.push_input(Input::Wake);
                }
                deliver(responder, was_waiting);
            }
            Request::Leave => {
                self.held_proposals.extend([], Pace::Now, &mut self.open_batch);
                self.push_in_order(Input::Shutdown);
            }
            Request::Checkpoint => self.push_in_order(Input::Checkpoint),
            Request::Stop => self.is_stopping = true,
        }
    }

    /// Queues an input after the proposals that have arrived before it.
    fn push_in_order(&mut self, input: Input) {
        self.close_batch();
        self.push_input(input);
    }

    /// Turns the proposals that have arrived into one input.
    pub(super) fn close_batch(&mut self) {
        if self.open_batch.is_empty() {
            return;
        }
        let (bodies, proposers) = self.take_entries();
        if !bodies.is_empty() {
            let first = ProposalId(self.next_id);
            self.next_id += bodies.len() as u64;
            self.proposals.insert(first, proposers, self.view.commit);
            self.inputs.push(BatchInput::Proposals { first, bodies });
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
            deliver(responder, index.filter(|_| !self.view.is_outvoted));
        }
    }

    /// The core may join several batches, and membership changes between them.
    pub(super) fn complete_batch(&mut self, batch: CommittedBatch) {
        let mut done = 0;
        while done < batch.count {
            let outcome = Outcome::Committed(Index(batch.index.0 + done));
            done += self.complete_proposals(
                ProposalId(batch.first.0 + done),
                batch.count - done,
                outcome,
            );
        }
    }

    /// Completes the proposal `first`, and up to `count` in all. Returns their number.
    pub(super) fn complete_proposals(
        &mut self,
        first: ProposalId,
        count: u64,
        outcome: Outcome,
    ) -> u64 {
        let Some(responders) = self.proposals.take(first, count) else {
            if let Some(responder) = self.changes.remove(&first) {
                deliver(responder, outcome);
            }
            return 1;
        };
        let count = responders.len() as u64;
        let commands: usize = responders.iter().map(Proposers::count).sum();
        self.pending_commands -= commands;
        self.host.proposals_ended(outcome, commands as u64);
        let failure = match outcome {
            Outcome::Committed(index) if !self.view.is_outvoted => {
                self.committed.push((index.0, responders));
                return count;
            }
            Outcome::NotAccepted(failure) => ProposeFailure::NotAccepted(failure),
            // An outvoted state may compute a wrong outcome.
            Outcome::Committed(_) | Outcome::Unknown => ProposeFailure::Unknown,
        };
        for responder in responders.into_iter().flat_map(Proposers::into_responders) {
            deliver(responder, Err(failure));
        }
        count
    }
}
