//! Client requests on a simulated node: proposals, reads and responses, and the check of applied entries against a
//! reference state.
//!
//! A write gets its response only after its own entry has been folded on this node.

use chat::{Accepted, AccountId, Command, CommandResponse, RequestId, Target, Window};
use election::NodeId;
use replicated_log::{Pace, ProposeFailure, Submitted, node::Request, start::level_of};
use replication::{ProposeError, Role, split_stamp};
use tokio::sync::oneshot::{self, Receiver, error::TryRecvError};
use wal::{Entry, EntryKind};

use super::{
    event_loop::{Event, World},
    invariants::{Checked, Violation, violated},
    linearizability::ReadResult,
    node::{Failure, PendingRead, Proposal},
    request_ledger::EntryEffect,
    shadow_log::Mark,
    workload::{AttemptId, ClientEvent, ClientRequest, LOBBY, Reply, uploads},
};

/// Per-mille probability that a request may wait to share a round with others.
const BACKGROUND_PER_MILLE: u64 = 30;

impl World {
    /// Delivers a client request to a node.
    pub(super) fn handle_request(
        &mut self,
        id: NodeId,
        key: AttemptId,
        client_request: ClientRequest,
    ) -> Checked {
        let pace = if self.rng.chance(BACKGROUND_PER_MILLE) { Pace::Background } else { Pace::Now };
        let visible = self.reference.applied();
        let Some(process) = self.node_mut(id).process.as_mut() else {
            self.respond(key, Reply::Retry);
            return Ok(());
        };
        let request = match client_request {
            ClientRequest::Write { request, body } => {
                let (responder, response) = oneshot::channel();
                process.calls.proposals.push((
                    Proposal { term: process.term, key, request, body: body.clone() },
                    response,
                ));
                self.workload.ledger.proposed(request);
                Request::Propose { body, responder, pace }
            }
            ClientRequest::Read { reader } => {
                let (responder, response) = oneshot::channel();
                process.calls.reads.push((PendingRead { key, reader, visible }, response));
                Request::Read { responder, pace }
            }
        };
        self.trace_event("ask", id, key.operation, key.client as u64);
        self.request(id, request)
    }

    /// Passes a node's responses on to the clients.
    pub(super) fn poll_responses(&mut self, id: NodeId) -> Checked {
        let process = self.running(id);
        let (calls, leads) = (&mut process.calls, process.role == Role::Leader);
        let (writes, reads, changes) = (
            take_responses(&mut calls.proposals),
            take_responses(&mut calls.reads),
            take_responses(&mut calls.changes),
        );
        for (call, response) in writes {
            self.respond_to_write(id, &call, response.unwrap_or(Err(ProposeFailure::Unknown)))?;
        }
        for (read, index) in reads {
            let Some(index) = index.flatten() else {
                self.respond(read.key, Reply::Retry);
                continue;
            };
            if index < read.visible {
                return violated(format!(
                    "linearizable reads: node {id} confirms index {index} for a read that arrived after {} was applied",
                    read.visible
                ));
            }
            self.running(id).calls.confirmed.entry(index).or_default().push(read);
            self.trace.count("a read was confirmed");
            self.trace.add("a follower served a read", u64::from(!leads));
        }
        changes
            .into_iter()
            .filter_map(|((), outcome)| outcome)
            .for_each(|outcome| self.count_change_outcome(outcome));
        self.respond_to_reads(id)
    }

    fn respond_to_write(
        &mut self,
        id: NodeId,
        call: &Proposal,
        response: Result<Submitted<chat::Outcome>, ProposeFailure>,
    ) -> Checked {
        let reply = match response {
            Ok(Submitted { index, outcome, .. }) => {
                let is_own = self
                    .commands
                    .get(&index)
                    .is_some_and(|known| known.0 == call.body && known.1 == outcome);
                if !is_own || self.running(id).folded < index {
                    return violated(format!(
                        "node {id} reports {:?} at {index}, where it has not applied that command",
                        call.key
                    ));
                }
                self.count_committed(id, call);
                Reply::Outcome { index, outcome }
            }
            Err(ProposeFailure::NotAccepted(error)) => {
                self.trace.count("a write was rejected");
                self.trace.add(
                    "a write was rejected for lack of space",
                    u64::from(error == ProposeError::NoSpace),
                );
                self.workload.ledger.not_appended(call.request)?;
                Reply::Retry
            }
            Err(ProposeFailure::Unknown) => {
                self.trace.count("a write had an unknown outcome");
                Reply::Retry
            }
        };
        self.respond(call.key, reply);
        Ok(())
    }

    /// Checks an entry that a node has applied.
    pub(super) fn check_applied(
        &mut self,
        id: NodeId,
        entry: &Entry,
        outcome: Option<chat::Outcome>,
        hash: u64,
    ) -> Checked {
        let (index, mark) = (entry.index, Mark { term: entry.term, checksum: entry.checksum });
        let written = self.nodes[&id].shadow.requested.at(index);
        if written != Some(mark) || !entry.is_intact() {
            return violated(format!(
                "node {id} reads {mark:?} at {index}, where it wrote {written:?}"
            ));
        }
        let process = self.running(id);
        if index != process.folded + 1 || index > process.commit {
            return violated(format!(
                "node {id} applies {index} after {}, with {} committed",
                process.folded, process.commit
            ));
        }
        process.folded = index;
        process.unwritten.extend((entry.kind == EntryKind::Checkpoint).then_some(index));
        self.trace_event("fold", id, index, 0);
        if self.checkers.folded(id, index, hash)? {
            self.fold_reference(entry)?;
            self.checkers.folded(NodeId(0), index, self.reference.hash())?;
        }
        let expected = self.commands.get(&index).map(|(_, outcome)| *outcome);
        if outcome != expected {
            return violated(format!(
                "node {id} has the outcome {outcome:?} at {index}, not {expected:?}"
            ));
        }
        Ok(())
    }

    /// Applies an entry to the reference state, and checks its effect there.
    fn fold_reference(&mut self, entry: &Entry) -> Checked {
        let (index, state) = (entry.index, &mut self.reference);
        match entry.kind {
            EntryKind::Command => {}
            EntryKind::Checkpoint => state.pass_checkpoint(index),
            EntryKind::Config => state.pass_level(index, level_of(entry)),
            EntryKind::NoOp => state.skip(index),
        }
        if entry.kind != EntryKind::Command {
            return Ok(());
        }
        let (stamp, body) = split_stamp(&entry.payload)
            .ok_or_else(|| Violation(format!("the command at {index} has no stamp")))?;
        let command = Command::decode(&body)
            .map_err(|error| Violation(format!("the command at {index}: {error}")))?;
        let count = |usage: chat::FileUsage| usage.files + usage.link_images;
        let files = count(state.file_usage());
        let outcome = state.apply(index, stamp, &command).outcome;
        let (has_lost_files, time_us) = (count(state.file_usage()) < files, state.time_us());
        self.commands.insert(index, (body, outcome));
        self.check_log_time(index, time_us)?;
        self.check_duties(&command, outcome)?;
        self.check_pushes(outcome)?;
        self.check_scheduled(entry, &command, outcome)?;
        self.check_import_step(&command, outcome)?;
        self.record_generated(&command, outcome);
        let request = command.request();
        if self.is_duty_request(request)
            || self.is_import_request(request)
            || self.is_generated(request)
            || self.is_planned(request)
        {
            return Ok(());
        }
        self.record_effect(index, &command, outcome, has_lost_files)
    }

    /// Checks and counts a command when the first node has folded it.
    fn record_effect(
        &mut self,
        index: u64,
        command: &Command,
        outcome: chat::Outcome,
        has_lost_files: bool,
    ) -> Checked {
        self.workload.ledger.committed(command.request())?;
        match self.workload.ledger.folded(index, command, outcome)? {
            EntryEffect::Effect => {
                self.trace.count("a request took effect");
                let of_file = uploads::done(command.body());
                for what in outcome.ok().and_then(change).into_iter().chain(of_file) {
                    self.trace.count(what);
                }
                if has_lost_files && of_file.is_none() {
                    self.trace.count("an attachment was deleted with its message");
                }
            }
            EntryEffect::Repeated => {
                self.trace.count("a retry was answered by the first outcome");
            }
            EntryEffect::Rejected(rejection) => self.trace.count(rejection.code()),
        }
        Ok(())
    }

    /// Responds to the confirmed reads whose index has been folded.
    fn respond_to_reads(&mut self, id: NodeId) -> Checked {
        let process = self.running(id);
        let folded = process.folded;
        if process.calls.confirmed.first_key_value().is_none_or(|(index, _)| *index > folded) {
            return Ok(());
        }
        let later = process.calls.confirmed.split_off(&(folded + 1));
        let due = std::mem::replace(&mut process.calls.confirmed, later);
        for PendingRead { key, reader, .. } in due.into_values().flatten() {
            let lobby = match reader.map(|reader| self.lobby(id, reader)).transpose() {
                Ok(lobby) => lobby.flatten(),
                Err(Failure::Invariant(violation)) => return Err(violation),
                Err(Failure::Disk(wal::Error::Faulty { .. } | wal::Error::Rotten { .. })) => {
                    self.detected_corruption(id)?;
                    self.respond(key, Reply::Retry);
                    continue;
                }
                Err(Failure::Disk(error)) => return self.disk_failed(id, &error),
            };
            self.respond(key, Reply::Read { folded, lobby });
        }
        Ok(())
    }

    /// Returns `reader`'s view of the lobby, with the message body read from this node's disk.
    fn lobby(
        &self,
        id: NodeId,
        reader: AccountId,
    ) -> Result<Option<ReadResult<RequestId>>, Failure> {
        let process =
            self.nodes[&id].process.as_ref().expect("only a running process serves reads");
        let Ok(Some(conversation)) =
            process.runtime.state().resolve(reader, &Target::channel(LOBBY))
        else {
            return Ok(None);
        };
        let Ok(page) = process.runtime.state().history(reader, conversation, Window::Newest, 1)
        else {
            return Ok(None);
        };
        let Some(last) = page.items.last() else {
            return Ok(Some(ReadResult { count: 0, last: None }));
        };
        let request = self.request_at(process, last.id.0)?;
        Ok(Some(ReadResult { count: last.seq, last: Some(request) }))
    }

    /// Sends a response to a client. It may be lost.
    pub(super) fn respond(&mut self, key: AttemptId, reply: Reply) {
        self.trace.detail(&reply);
        if !self.is_healed && self.rng.chance(30) {
            self.trace.count("a response was lost");
            return;
        }
        let travel_us = self.rng.within(50, 2_000);
        self.queue.after(travel_us, Event::Client(ClientEvent::CommandResponse { key, reply }));
    }
}

/// Returns the coverage counter for an edit or deletion.
fn change(accepted: Accepted) -> Option<&'static str> {
    let response = accepted.response;
    if let CommandResponse::Deleted { only_for_me, .. } = response {
        let counters = ["a message was deleted for everyone", "a message was deleted for one user"];
        return Some(counters[usize::from(only_for_me)]);
    }
    if let CommandResponse::Edited { .. } = response {
        return Some("a message was edited");
    }
    if let CommandResponse::ChannelDeleted { .. } = response {
        return Some("a channel was deleted");
    }
    matches!(response, CommandResponse::AccountDeleted { .. }).then_some("an account was deleted")
}

/// Removes the requests whose channels have a response, or `None` if the node has dropped them.
pub(super) fn take_responses<R, T>(pending: &mut Vec<(R, Receiver<T>)>) -> Vec<(R, Option<T>)> {
    let (mut responses, mut position) = (Vec::new(), 0);
    while let Some((_, receiver)) = pending.get_mut(position) {
        match receiver.try_recv() {
            Err(TryRecvError::Empty) => position += 1,
            response => responses.push((pending.remove(position).0, response.ok())),
        }
    }
    responses
}
