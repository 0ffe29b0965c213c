//! Client requests on a simulated node: proposals, reads, folding committed entries, and responses.
//!
//! A write gets its response only after its own entry has been folded on this node.

use chat::{Accepted, AccountId, Command, CommandResponse, RequestId, Target, Window};
use election::NodeId;
use replication::{
    ClusterConfig, Input, Outcome, ProposalId, ProposeError, ReadId, Role, split_stamp,
};
use wal::{Entry, EntryKind};

use super::{
    clock::wall_max_us,
    driver::responded_twice,
    event_loop::{Event, World},
    invariants::{Checked, Violation, violated},
    linearizability::ReadResult,
    node::{Failure, PendingRead, Proposal},
    request_ledger::EntryEffect,
    shadow_log::Mark,
    workload::{AttemptId, ClientEvent, ClientRequest, LOBBY, Reply, uploads},
};

/// Approximate number of bytes that one fold step reads.
const FOLD_BYTES: usize = 16 * 1024;

impl World {
    /// Delivers a client request to a node.
    pub(super) fn handle_request(
        &mut self,
        id: NodeId,
        key: AttemptId,
        client_request: ClientRequest,
    ) -> Checked {
        let Some(process) = self.node_mut(id).process.as_mut() else {
            self.respond(key, Reply::Retry);
            return Ok(());
        };
        let number = process.calls.number();
        let input = match client_request {
            ClientRequest::Write { request, body } => {
                let id = ProposalId(number);
                let term = process.term;
                let proposal = Proposal { term, key, request, body: body.clone() };
                process.calls.proposals.insert(id, proposal);
                self.workload.ledger.proposed(request);
                Input::Propose { id, body }
            }
            ClientRequest::Read { reader } => {
                let id = ReadId(number);
                process.calls.reads.insert(id, PendingRead { key, reader });
                Input::Read { id }
            }
        };
        self.trace_event(
            "ask",
            id,
            number,
            u64::try_from(key.client).expect("the number is small"),
        );
        self.input(id, input)
    }

    /// Folds the next batch of committed entries.
    pub(super) fn fold(&mut self, id: NodeId, incarnation: u64) -> Checked {
        let Some(process) = self.process(id, incarnation) else {
            return Ok(());
        };
        process.is_folding = false;
        let (first, last) = (process.folded + 1, process.commit);
        let entries = match process.reader.read(first, last, FOLD_BYTES) {
            Ok(entries) => entries,
            Err(error @ wal::Error::Faulty { .. }) => {
                self.retry_fold_later(id);
                return self.detected_corruption(id, &error);
            }
            Err(error) => return self.disk_failed(id, &error),
        };
        if first <= last && entries.is_empty() {
            return violated(format!("node {id} committed {last} and cannot read {first}"));
        }
        for entry in entries {
            self.fold_entry(id, &entry)?;
        }
        self.trace_event("fold", id, self.nodes[&id].folded().unwrap_or(0), 0);
        self.schedule_checkpoint_worker(id);
        self.schedule_work(id)
    }

    /// Handles the core's outcome for a proposal.
    pub(super) fn reply(&mut self, id: NodeId, proposal: ProposalId, outcome: Outcome) -> Checked {
        if self.count_change_outcome(id, proposal, outcome) {
            return Ok(());
        }
        let calls = &mut self.running(id).calls;
        if calls.unawaited.remove(&proposal) {
            return Ok(());
        }
        let call =
            calls.proposals.remove(&proposal).ok_or_else(|| responded_twice(id, proposal.0))?;
        match outcome {
            Outcome::Committed(index) => {
                self.count_committed(id, &call);
                let folded = self.running(id).folded;
                if index.0 <= folded {
                    // Lanes are not ordered relative to each other: the entry arrived before its index was
                    // reported.
                    self.trace.count("a write was folded before its index was known");
                    return self.respond_to_write(id, index.0, call);
                }
                self.running(id).calls.committed.entry(index.0).or_default().push(call);
            }
            Outcome::NotAccepted(error) => {
                self.trace.count("a write was rejected");
                if error == ProposeError::NoSpace {
                    self.trace.count("a write was rejected for lack of space");
                }
                self.workload.ledger.not_appended(call.request)?;
                self.respond(call.key, Reply::Retry);
            }
            Outcome::Unknown => {
                self.trace.count("a write had an unknown outcome");
                self.respond(call.key, Reply::Retry);
            }
        }
        Ok(())
    }

    fn fold_entry(&mut self, id: NodeId, entry: &Entry) -> Checked {
        let index = entry.index;
        let mark = Mark { term: entry.term, checksum: entry.checksum };
        let written = self.nodes[&id].shadow.requested.at(index);
        if written != Some(mark) || !entry.is_intact() {
            return violated(format!(
                "node {id} reads {mark:?} at {index}, where it wrote {written:?}"
            ));
        }
        let process = self.running(id);
        if index != process.folded + 1 {
            return violated(format!("node {id} reads {index} after {}", process.folded));
        }
        process.folded = index;
        let applied = match entry.kind {
            EntryKind::Command => {
                let (stamp, body) = split_stamp(&entry.payload)
                    .ok_or_else(|| Violation(format!("the command at {index} has no stamp")))?;
                let command = Command::decode(&body)
                    .map_err(|error| Violation(format!("the command at {index}: {error}")))?;
                let files = process.state.file_usage().files;
                let applied = process.state.apply(index, stamp, &command);
                process.calls.outcomes.insert(index, (body, applied.outcome));
                let has_lost_files = process.state.file_usage().files < files;
                Some((command, applied.outcome, has_lost_files))
            }
            EntryKind::Checkpoint => {
                process.state.pass_checkpoint(index);
                process.checkpoint_worker.queue_checkpoint(entry, &process.state);
                None
            }
            EntryKind::Config => {
                process.checkpoint_worker.record(entry);
                process.state.pass_level(index, level_of(entry));
                None
            }
            EntryKind::NoOp => {
                process.checkpoint_worker.record(entry);
                process.state.skip(index);
                None
            }
        };
        let (hash, time_us) = (process.state.hash(), process.state.time_us());
        let calls = process.calls.committed.remove(&index).unwrap_or_default();
        let is_first = self.checkers.folded(id, index, hash)?;
        let latest_us = wall_max_us(self.queue.now());
        if time_us > latest_us {
            return violated(format!(
                "log time {time_us} us is ahead of every correct clock at {index}"
            ));
        }
        if let (true, Some((command, outcome, _))) = (is_first, &applied) {
            self.check_pushes(id, *outcome)?;
            self.check_scheduled(entry, command, *outcome)?;
            self.check_import_step(command, *outcome)?;
            self.record_generated(id, command, *outcome);
        }
        let is_clients = |request| {
            !self.is_push_request(request)
                && !self.is_import_request(request)
                && !self.is_generated(request)
                && !self.is_planned(request)
        };
        let applied = applied.filter(|(command, ..)| is_clients(command.request()));
        if let (true, Some((command, outcome, has_lost_files))) = (is_first, applied) {
            self.record_effect(index, &command, outcome, has_lost_files)?;
        }
        calls.into_iter().try_for_each(|call| self.respond_to_write(id, index, call))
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

    /// Responds to a write whose index has been folded.
    fn respond_to_write(&mut self, id: NodeId, index: u64, call: Proposal) -> Checked {
        let Proposal { key, body, .. } = call;
        match self.running(id).calls.outcomes.get(&index) {
            Some(&(ref found, outcome)) if *found == body => {
                self.respond(key, Reply::Outcome { index, outcome });
                Ok(())
            }
            Some(_) | None => violated(format!(
                "node {id} reports {key:?} at {index}, which holds another command"
            )),
        }
    }

    /// Queues a confirmed read, which gets its response once `index` is folded.
    pub(super) fn read_ready(&mut self, id: NodeId, read: ReadId, index: u64) -> Checked {
        let process = self.running(id);
        let leads = process.role == Role::Leader;
        let pending = process.calls.reads.remove(&read);
        let pending = pending.ok_or_else(|| responded_twice(id, read.0))?;
        process.calls.confirmed.entry(index).or_default().push(pending);
        self.trace.count("a read was confirmed");
        if !leads {
            self.trace.count("a follower served a read");
        }
        Ok(())
    }

    /// Makes the client retry a read that the core could not confirm.
    pub(super) fn read_failed(&mut self, id: NodeId, read: ReadId) -> Checked {
        let pending = self.running(id).calls.reads.remove(&read);
        let PendingRead { key, reader: _ } = pending.ok_or_else(|| responded_twice(id, read.0))?;
        self.respond(key, Reply::Retry);
        Ok(())
    }

    /// Responds to the confirmed reads whose index has been folded.
    pub(super) fn respond_to_reads(&mut self, id: NodeId) -> Checked {
        let process = self.running(id);
        let folded = process.folded;
        let later = process.calls.confirmed.split_off(&(folded + 1));
        let due = std::mem::replace(&mut process.calls.confirmed, later);
        for PendingRead { key, reader } in due.into_values().flatten() {
            let lobby = match reader.map(|reader| self.lobby(id, reader)).transpose() {
                Ok(lobby) => lobby.flatten(),
                Err(Failure::Invariant(violation)) => return Err(violation),
                Err(Failure::Disk(
                    error @ (wal::Error::Faulty { .. } | wal::Error::Rotten { .. }),
                )) => {
                    self.detected_corruption(id, &error)?;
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
        let Ok(Some(conversation)) = process.state.resolve(reader, &Target::channel(LOBBY)) else {
            return Ok(None);
        };
        let Ok(page) = process.state.history(reader, conversation, Window::Newest, 1) else {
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

/// Returns the feature level in a configuration entry.
pub(super) fn level_of(entry: &Entry) -> u16 {
    ClusterConfig::decode(&entry.payload).expect("a node wrote valid data").level
}
