//! The driver of a simulated node. It passes inputs to the `Replica` and executes the resulting effects, following
//! the contract in `Replica`'s documentation.
//!
//! Operations go to the log in ticket order and are synced in groups. A message is sent only after the ticket that
//! it depends on is durable.

use std::{collections::VecDeque, io::ErrorKind};

use bytes::Bytes;
use election::{EntryId, Index, Micros, NodeId, StoreId, Term, Ticket, VoterId};
use replication::{ClusterConfig, Effect, Effects, Input, Lane, LinkEvent, Message, Role, codec};
use wal::{Entry, EntryKind, Op, TailVerdict};

use super::{
    event_loop::{Event, World},
    invariants::{Checked, CommitAdvance, Violation, violated},
    network::{Packet, Route},
    node::{BootSummary, DiskFault, Failure, HeldSend, Node, Process},
    shadow_log::Mark,
    trace::hash_bytes,
};

impl World {
    /// Starts or restarts a node.
    pub(super) fn start(&mut self, id: NodeId) -> Checked {
        if self.nodes[&id].is_up() || !self.may_start(id) {
            return Ok(());
        }
        self.choose_build(id);
        let now = self.queue.now();
        let mut rng = self.rng.fork();
        let node = self.nodes.get_mut(&id).expect("nodes are never removed");
        let found = match node.boot(now, &self.checkers, &mut rng) {
            Ok(found) => found,
            Err(Failure::Disk(error)) if self.nodes[&id].is_disk_working() => {
                return self.handle_unopenable_log(id, &error);
            }
            Err(Failure::Disk(error)) => return self.disk_failed(id, &error),
            Err(Failure::Invariant(violation)) => return Err(violation),
        };
        let BootSummary { lost, tail, at } = found;
        self.trace_event("start", id, self.nodes[&id].incarnation, u64::from(lost > 0));
        self.trace.detail(&self.nodes[&id].process.as_ref().map(|process| &process.known));
        if lost > 0 {
            self.trace.count("a crash lost unsynced writes");
        }
        if at > 0 {
            self.trace.count("a node started from a checkpoint");
        }
        match tail {
            TailVerdict::Torn { cut_bytes: 1.. } => self.trace.count("a torn tail was truncated"),
            TailVerdict::Unknown => self.trace.count("a log tail was in doubt"),
            TailVerdict::Torn { .. } | TailVerdict::CleanEnd | TailVerdict::Stopped => {}
        }
        self.begin_ticks(id);
        self.schedule_checkpoint_worker(id);
        self.report_disk_space(id)?;
        self.input(id, Input::Wake)
    }

    /// Kills a node's process. Usually the machine loses power too, which may lose unsynced writes.
    pub(super) fn stop(&mut self, id: NodeId) {
        let machine_too = self.rng.chance(800);
        let is_garbled = machine_too && self.garbles() && !self.is_sole_voter(id);
        let node = self.node_mut(id);
        node.process = None;
        node.paused_until = Micros(0);
        let machine_too = machine_too || node.disk_fault == Some(DiskFault::PowerCut);
        node.disk_fault = None;
        node.disk.clear_faults();
        if machine_too {
            if is_garbled {
                node.garble();
            }
            node.disk.crash();
            node.disk.set_garbage(false);
        } else {
            node.disk.kill();
        }
        self.network.node_down(id, &mut self.queue);
        self.trace_event("stop", id, u64::from(machine_too), 0);
    }

    /// Handles a disk error by ending the process without a retry. It is a violation unless a fault was injected.
    pub(super) fn disk_failed(&mut self, id: NodeId, error: &wal::Error) -> Checked {
        let node = &self.nodes[&id];
        let Node { disk_fault, damaged_at, disk, .. } = node;
        // A checkpoint may have been corrupted long ago and only be read now, after the log was repaired.
        let was_corrupted =
            matches!(error, wal::Error::Rotten { .. }) && node.may_find_corruption(false);
        let is_disk_full = matches!(error, wal::Error::Io { source, .. }
            if source.kind() == ErrorKind::StorageFull);
        self.trace.count(if is_disk_full && disk.free_bytes().is_some() {
            "a full disk ended a process"
        } else if disk_fault.is_some() {
            "a failed disk ended a process"
        } else if damaged_at.is_some() || was_corrupted {
            "damage ended a process"
        } else {
            return violated(format!("unexpected disk error on node {id}: {error:?}"));
        });
        self.crash(id);
        Ok(())
    }

    /// Handles a node's timer, unless a later request has replaced it.
    pub(super) fn wake(&mut self, id: NodeId, incarnation: u64, number: u64) -> Checked {
        let current = |process: &&mut Process| process.wakes == number;
        let Some(process) = self.process(id, incarnation).filter(current) else {
            return Ok(());
        };
        process.wake_at = None;
        self.trace_event("wake", id, 0, 0);
        self.input(id, Input::Wake)
    }

    /// Notifies a node of a new connection.
    pub(super) fn connected(&mut self, id: NodeId, peer: VoterId) -> Checked {
        self.trace_event("link up", id, peer.node.0, 0);
        self.record_peer(id, peer)?;
        self.input(id, Input::Link { peer: peer.node, event: LinkEvent::Up(peer) })
    }

    /// Notifies a node that a connection was lost, or was closed by a peer that is shutting down.
    pub(super) fn link_lost(&mut self, id: NodeId, peer: NodeId, stepped_down: bool) -> Checked {
        self.trace_event("link lost", id, peer.0, u64::from(stepped_down));
        let event = if stepped_down { LinkEvent::SteppedDown } else { LinkEvent::Lost };
        self.input(id, Input::Link { peer, event })
    }

    /// Starts a node's graceful shutdown.
    pub(super) fn drain(&mut self, id: NodeId) -> Checked {
        self.trace_event("leave", id, 0, 0);
        self.input(id, Input::Shutdown)
    }

    /// Shuts a node down cleanly: closes its log and notifies its peers.
    pub(super) fn close(&mut self, id: NodeId) -> Checked {
        self.trace_event("close", id, 0, 0);
        let node = self.node_mut(id);
        if let Some(process) = node.process.take()
            && let Err(error) = process.log.close()
        {
            return self.disk_failed(id, &error);
        }
        node.shadow.mark_all_durable();
        self.network.node_closes(id, &mut self.queue);
        Ok(())
    }

    /// Decodes a packet and delivers it to its node.
    pub(super) fn receive(&mut self, packet: &Packet) -> Checked {
        let node = packet.to.node;
        self.trace_event("receive", node, packet.from.node.0, hash_bytes(&packet.bytes));
        match codec::decode(packet.bytes.clone()) {
            // The real transport drops every message for another store. Only this one relies on that.
            Ok(codec::Packet::Core(Message::Removed { .. }))
                if self.nodes[&node].identity() != Some(packet.to) =>
            {
                Ok(())
            }
            Ok(codec::Packet::Core(message)) => {
                self.input(node, Input::Message { from: packet.from, message })
            }
            Ok(other) => violated(format!("{} sent {other:?}", packet.from)),
            Err(error) => violated(format!("{} sent an undecodable packet: {error}", packet.from)),
        }
    }

    /// Completes a node's fsync and reports the durable ticket to its replica.
    pub(super) fn synced(&mut self, id: NodeId, incarnation: u64) -> Checked {
        let Some(process) = self.process(id, incarnation) else {
            return Ok(());
        };
        process.is_syncing = false;
        let ticket = match process.log.sync() {
            Ok(ticket) => Ticket(ticket),
            Err(error) => return self.disk_failed(id, &error),
        };
        if ticket <= process.durable {
            return violated(format!("node {id}: a sync made nothing durable after {ticket:?}"));
        }
        process.durable = ticket;
        self.node_mut(id).shadow.mark_durable(ticket);
        self.trace_event("durable", id, ticket.0, 0);
        self.check_vote(id)?;
        self.release(id)?;
        self.input(id, Input::Durable(ticket))
    }

    /// Passes an input to a replica and executes the effects.
    pub(super) fn input(&mut self, id: NodeId, input: Input) -> Checked {
        let at = self.queue.now();
        let mut inputs = VecDeque::from([input]);
        while let Some(input) = inputs.pop_front() {
            let node = self.node_mut(id);
            let now = node.clocks.now(at);
            let Some(process) = node.process.as_mut() else {
                return Ok(());
            };
            let mut effects = Effects::new();
            process.replica.handle(now, input, &mut effects);
            for effect in effects {
                if !self.nodes[&id].is_up() {
                    return Ok(());
                }
                if let Some(next) = self.execute_effect(id, effect)? {
                    inputs.push_back(next);
                }
            }
        }
        self.schedule_work(id)?;
        self.begin_write(id)
    }

    /// Executes one effect. For a fetch, returns the input that answers it.
    fn execute_effect(&mut self, id: NodeId, effect: Effect) -> Result<Option<Input>, Violation> {
        match effect {
            Effect::Persist { ticket, op } => self.persist(id, ticket, op)?,
            Effect::Send { to, lane, message, after } => {
                if after <= self.running(id).durable {
                    self.transmit(id, to, lane, message)?;
                } else {
                    self.running(id).held.push_back(HeldSend { to, lane, message, after });
                }
            }
            Effect::Role { role, term, leader } => {
                let leader = leader.map_or(0, |leader| leader.0);
                self.trace_event("role", id, term.0, leader);
                self.count_role(id, role, term);
                let process = self.running(id);
                (process.role, process.term) = (role, term.0);
                if role == Role::Leader {
                    self.check_own_vote(id, term.0)?;
                    let log = &self.nodes[&id].shadow.requested;
                    if self.checkers.leads(id, term.0, log)? {
                        self.trace.count("a new leader");
                        self.count_old_majorities(id);
                        self.count_non_voting_leader(id);
                        self.maybe_isolate(id, self.mix.isolate_per_mille[0]);
                        self.schedule_leader_crash(id);
                    }
                }
            }
            Effect::Commit(index) => self.commit(id, index.0)?,
            Effect::ReadReady { id: read, index } => self.read_ready(id, read, index.0)?,
            Effect::ReadFailed { id: read } => self.read_failed(id, read)?,
            Effect::Reply { id: proposal, outcome } => self.reply(id, proposal, outcome)?,
            Effect::Fetch { fetch, first, last, bytes_max } => {
                let bytes_max = usize::try_from(bytes_max).expect("a `u32` fits in `usize`");
                let entries = match self.running(id).reader.read(first.0, last.0, bytes_max) {
                    Ok(entries) => entries,
                    Err(error @ wal::Error::Faulty { .. }) => {
                        self.detected_corruption(id, &error)?;
                        Vec::new()
                    }
                    Err(wal::Error::Purged { .. }) => Vec::new(),
                    Err(error) => return self.disk_failed(id, &error).map(|()| None),
                };
                self.trace.count("a leader fetched old entries");
                return Ok(Some(Input::Fetched { fetch, entries }));
            }
            Effect::Config(config) => {
                self.trace_event("config", id, config.predecessor.0, 0);
                let wanted = usize::from(config.target_size);
                self.node_mut(id).clocks.set_voter_count(config.voters.len(), wanted);
                self.trace.detail(&config);
            }
            Effect::Transfer { .. } => {
                let process = self.running(id);
                process.checkpoint_worker.begin_transfer(|| process.replica.committed());
                self.schedule_checkpoint_worker(id);
            }
            Effect::Fence(about) => self.request_fence(id, about),
            Effect::ShutdownAllowed => self.finish_shutdown(id),
            Effect::Halt(why) => self.halted(id, why)?,
        }
        Ok(None)
    }

    /// Queues an operation for the log.
    fn persist(&mut self, id: NodeId, ticket: Ticket, op: Op) -> Checked {
        let node = self.nodes.get_mut(&id).expect("nodes are never removed");
        let commit = node.process.as_ref().map_or(0, |process| process.commit);
        let before = node.shadow.requested.last();
        if let Op::TruncateAfter(last) = op {
            self.count_truncation(id, last);
        }
        let shadow = &mut self.node_mut(id).shadow;
        shadow
            .request(ticket, &op)
            .map_err(|Violation(reason)| Violation(format!("node {id}: {reason}")))?;
        match &op {
            Op::Append(entries) => self.check_appended(id, before, entries)?,
            Op::TruncateAfter(last) if *last < commit => {
                return violated(format!("node {id} truncates to {last}, committed {commit}"));
            }
            Op::TruncateAfter(_) => self.trace.count("a suffix was truncated"),
            Op::Repair(entry) => {
                let mark = Mark { term: entry.term, checksum: entry.checksum };
                self.checkers.repaired(id, entry.index, mark)?;
                self.trace.count("a lost entry was repaired");
            }
            Op::Doubt => self.trace.count("a node marked its log tail as in doubt"),
            Op::Settle => self.trace.count("a log tail in doubt was resolved"),
            Op::HardState(_) | Op::Bind { .. } => {}
        }
        self.trace.detail(&op);
        let process = self.running(id);
        process.log.stage(ticket.0, op);
        process.staged += 1;
        self.trace_event("persist", id, ticket.0, before);
        Ok(())
    }

    /// Checks entries that are appended after index `before`.
    fn check_appended(&mut self, id: NodeId, before: u64, entries: &[Entry]) -> Checked {
        let mut previous = self.nodes[&id].shadow.requested.at(before).map(|mark| mark.term);
        if before == 0 {
            previous = Some(0);
        }
        for entry in entries {
            let mark = Mark { term: entry.term, checksum: entry.checksum };
            self.checkers.appended(id, entry.index, mark, previous)?;
            previous = Some(entry.term);
            if entry.kind == EntryKind::Config {
                let config = ClusterConfig::decode(&entry.payload)
                    .map_err(|error| Violation(format!("node {id} appends {error}")))?;
                let at = EntryId { term: Term(entry.term), index: Index(entry.index) };
                self.check_config(id, at, &config)?;
                let log = &self.nodes[&id].shadow.requested;
                self.checkers.configured(id, at, &config, log)?;
            }
        }
        Ok(())
    }

    /// Writes the staged operations and schedules the completion of their fsync. Does nothing while another fsync
    /// is in progress.
    fn begin_write(&mut self, id: NodeId) -> Checked {
        let now = self.queue.now();
        let mut sync_us = self.rng.within(self.mix.sync_us / 4, self.mix.sync_us);
        let slow_sync_us = self.mix.slow_sync_us;
        let node = self.node_mut(id);
        if node.slow_until > now {
            sync_us += slow_sync_us;
        }
        let incarnation = node.incarnation;
        let Some(process) = node.process.as_mut() else {
            return Ok(());
        };
        if process.is_syncing || process.staged == 0 {
            return Ok(());
        }
        process.staged = 0;
        process.is_syncing = true;
        let prepared = process.log.upkeep();
        if let Err(error) = prepared.and_then(|()| process.log.write()) {
            return self.disk_failed(id, &error);
        }
        self.queue.after(sync_us, Event::Synced { node: id, incarnation });
        Ok(())
    }

    /// Sends the held messages whose ticket is durable.
    fn release(&mut self, id: NodeId) -> Checked {
        let process = self.running(id);
        let durable = process.durable;
        let (free, held) = std::mem::take(&mut process.held)
            .into_iter()
            .partition::<VecDeque<_>, _>(|send| send.after <= durable);
        process.held = held;
        for HeldSend { to, lane, message, .. } in free {
            self.transmit(id, to, lane, message)?;
        }
        Ok(())
    }

    /// Checks that a durable vote is the only one in its term, even if it was never sent.
    fn check_vote(&mut self, id: NodeId) -> Checked {
        let node = &self.nodes[&id];
        let wal::HardState { term, voted_for } = node.shadow.durable.hard_state;
        let Some((me, vote)) = node.identity().zip(voted_for) else { return Ok(()) };
        let candidate = VoterId { node: NodeId(vote.node), store: StoreId(vote.store) };
        self.checkers.votes(me, term, candidate)
    }

    /// Checks that a leader's vote for itself is durable.
    fn check_own_vote(&self, id: NodeId, term: u64) -> Checked {
        let node = &self.nodes[&id];
        let me = node.identity().expect("the node has started");
        let vote = wal::Vote { node: me.node.0, store: me.store.0 };
        let durable = node.shadow.durable.hard_state;
        if durable != (wal::HardState { term, voted_for: Some(vote) }) {
            return violated(format!("{me} leads term {term}, and its disk has {durable:?}"));
        }
        Ok(())
    }

    #[expect(
        clippy::wildcard_enum_match_arm,
        reason = "only a few messages are checked or counted"
    )]
    fn transmit(&mut self, id: NodeId, to: VoterId, lane: Lane, message: Message) -> Checked {
        self.trace.detail(&message);
        self.count_message(id, to, &message);
        let from = self.nodes[&id].identity().expect("the node has started");
        if let Some(term) = promised_term(&message) {
            let node = self.node_mut(id);
            node.promised_term = node.promised_term.max(term);
        }
        match &message {
            Message::Election(election::Message::VoteResponse { term, granted: true }) => {
                self.checkers.votes(from, term.0, to)?;
            }
            Message::HeartbeatResponse { term, level, .. } => {
                self.levels.record_report(from, term.0, *level);
            }
            Message::Conflict { .. } => self.trace.count("a follower reported a log conflict"),
            Message::Forward { .. } => self.trace.count("a write was forwarded"),
            _ => {}
        }
        let bytes: Bytes = codec::encode(&codec::Packet::Core(message)).map_err(|error| {
            Violation(format!("node {id} sends a message that cannot be encoded: {error}"))
        })?;
        self.trace_event("send", id, to.node.0, hash_bytes(&bytes));
        self.network.send(Route { from, to, lane }, bytes, &mut self.queue);
        Ok(())
    }

    /// Checks and records that a node's commit index has advanced to `index`.
    fn commit(&mut self, id: NodeId, index: u64) -> Checked {
        let process = self.running(id);
        let (before, term) = (process.commit, process.term);
        if index <= before {
            return violated(format!(
                "the commit index of node {id} does not advance: {before} to {index}"
            ));
        }
        process.commit = index;
        let nodes = &self.nodes;
        let durable = |node: NodeId, index, mark| nodes[&node].held(index, mark);
        let log = &nodes[&id].shadow.requested;
        self.checkers.committed(
            CommitAdvance { node: id, term, from: before, to: index },
            log,
            durable,
        )?;
        self.trace_event("commit", id, index, term);
        Ok(())
    }

    /// Completes the reads that are due, and schedules the next fold and wake-up.
    pub(super) fn schedule_work(&mut self, id: NodeId) -> Checked {
        let now = self.queue.now();
        let fold_us = self.rng.within(self.mix.apply_us / 4, self.mix.apply_us);
        let node = self.node_mut(id);
        let (incarnation, clocks) = (node.incarnation, node.clocks);
        let Some(process) = node.process.as_mut() else {
            return Ok(());
        };
        let folds = process.folded < process.commit && !process.is_folding;
        process.is_folding |= folds;
        let deadline = process.replica.deadline();
        let wake_at = (deadline.0 < u64::MAX).then(|| clocks.when(deadline).max(now));
        // Only an earlier deadline replaces the timer. A later one is scheduled after the current timer has fired.
        let wakes = wake_at.filter(|&at| process.wake_at.is_none_or(|set| at < set));
        if wakes.is_some() {
            process.wake_at = wakes;
            process.wakes += 1;
        }
        let number = process.wakes;
        if folds {
            self.queue.after(fold_us, Event::Fold { node: id, incarnation });
        }
        if let Some(at) = wakes {
            self.queue.at(at, Event::Wake { node: id, incarnation, number });
        }
        self.respond_to_reads(id)
    }

    pub(super) fn process(&mut self, id: NodeId, incarnation: u64) -> Option<&mut Process> {
        let node = self.node_mut(id);
        if node.incarnation == incarnation { node.process.as_mut() } else { None }
    }

    pub(super) fn running(&mut self, id: NodeId) -> &mut Process {
        self.node_mut(id).process.as_mut().expect("only a running process has effects")
    }
}

/// Returns the term that must be durable before this message is sent, because the receiver relies on it.
fn promised_term(message: &Message) -> Option<u64> {
    match message {
        Message::Election(election::Message::VoteResponse { term, .. })
        | Message::Heartbeat { term, .. }
        | Message::HeartbeatResponse { term, .. }
        | Message::Append { term, .. }
        | Message::Appended { term, .. }
        | Message::Conflict { term, .. }
        | Message::Behind { term, .. }
        | Message::Regressed { term, .. }
        | Message::RecoveryRequest { term, .. }
        | Message::RecoveryResponse { term, .. }
        | Message::RepairResponse { term, .. } => Some(term.0),
        // A pre-vote carries a term that no node has entered yet. A candidate may request votes while its own vote
        // is still being persisted (see `check_own_vote`). The other messages do not depend on the sender's term.
        Message::Election(election::Message::PreVote { .. })
        | Message::Election(election::Message::Vote { .. })
        | Message::Election(election::Message::PreVoteResponse { .. })
        | Message::Forward { .. }
        | Message::Forwarded { .. }
        | Message::Read { .. }
        | Message::ReadResponse { .. }
        | Message::TimeoutNow { .. }
        | Message::Drain { .. }
        | Message::RepairRequest { .. }
        | Message::Bind { .. }
        | Message::Bound { .. }
        | Message::Reconfigure { .. }
        | Message::Named { .. }
        | Message::Removed { .. }
        | Message::Watermark(_)
        | Message::RolledBack { .. }
        | Message::Lineage(_)
        | Message::Shrink(_) => None,
    }
}

pub(super) fn responded_twice(id: NodeId, number: u64) -> Violation {
    Violation(format!("node {id} responds twice to request {number}"))
}
