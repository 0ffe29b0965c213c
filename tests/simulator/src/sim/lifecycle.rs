//! Starts and ends the processes of the main scenario, and passes events to them.

use std::io::ErrorKind;

use election::{Micros, NodeId};
use replicated_log::{
    error::{CoreError, StateError},
    node::{PeerEvent, Request},
};
use replication::{Message, codec};
use wal::TailVerdict;

use super::{
    event_loop::World,
    fault_mix::Mix,
    invariants::{Checked, violated},
    network::Packet,
    node::{BootSummary, DiskFault, Failure, Node, Process},
    runtime::{Delays, Moment, Timer},
    trace::hash_bytes,
};

impl World {
    /// Starts or restarts a node.
    pub(super) fn start(&mut self, id: NodeId) -> Checked {
        if self.nodes[&id].has_process() || !self.may_start(id) {
            return Ok(());
        }
        self.choose_build(id);
        let mut rng = self.rng.fork();
        self.boot_clocks(id, &mut rng);
        let now = self.moment(id);
        let node = self.nodes.get_mut(&id).expect("nodes are never removed");
        let found = match node.boot(&now, &self.checkers, rng) {
            Ok(Some(found)) => found,
            Ok(None) => {
                self.trace_event("resync", id, 0, 0);
                return self.handle_outputs(id);
            }
            Err(Failure::Disk(error)) if self.nodes[&id].is_disk_working() => {
                return self.handle_unopenable_log(id, &error);
            }
            Err(Failure::Disk(error)) => return self.disk_failed(id, &error),
            Err(Failure::Invariant(violation)) => return Err(violation),
        };
        self.check_restored_time(id)?;
        let BootSummary { lost, tail, at } = found;
        self.trace_event("start", id, self.nodes[&id].incarnation, u64::from(lost > 0));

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
        self.handle_outputs(id)
    }

    /// Kills a node's process. Usually the machine loses power too, which may lose unsynced writes.
    pub(super) fn stop(&mut self, id: NodeId) {
        let machine_too = self.rng.chance(800);
        let mut is_garbled = machine_too && self.garbles();
        if is_garbled && self.is_sole_voter(id) {
            // It may need an operator, which would end the run. So a copy of its disk gets the garbage.
            is_garbled = false;
            if self.nodes[&id].refuses_garbled_copy(self.queue.now().0) {
                self.trace.count("a sole voter refused a garbled log that had lost nothing");
            }
        }
        let node = self.node_mut(id);
        (node.process, node.resync) = (None, None);
        node.paused_until = Micros(0);
        let machine_too = machine_too || node.disk_fault == Some(DiskFault::PowerCut);
        node.disk_fault = None;
        node.disk.clear_faults();
        if machine_too {
            if is_garbled {
                node.garble();
            }
            node.disk.crash();
            node.watermarks.own = None;
            node.disk.set_garbage(false);
        } else {
            node.disk.kill();
        }
        self.network.node_down(id, &mut self.queue);
        self.trace_event("stop", id, u64::from(machine_too), 0);
    }

    /// Handles the error that ends a process.
    pub(super) fn failed(&mut self, id: NodeId, error: CoreError) -> Checked {
        match error {
            CoreError::Halted { halt, .. } => self.halted(id, halt),
            CoreError::State(StateError::Log(error)) => self.disk_failed(id, &error),
            CoreError::State(_)
            | CoreError::LogFailed(_)
            | CoreError::DivergedState { .. }
            | CoreError::SplitState { .. }
            | CoreError::Ended(_) => violated(format!("node {id} fails: {error}")),
        }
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

    /// Shuts a node down cleanly: closes its log and notifies its peers.
    pub(super) fn close(&mut self, id: NodeId) -> Checked {
        self.trace_event("close", id, 0, 0);
        let node = self.node_mut(id);
        match node.process.take().map(|process| process.runtime.close()).transpose() {
            Ok(Some((durable, watermarks))) => {
                node.shadow.mark_durable(durable);
                node.watermarks = watermarks;
            }
            Ok(None) => {}
            Err(error) => return self.disk_failed(id, &error),
        }
        self.network.node_closes(id, &mut self.queue);
        Ok(())
    }

    /// Returns the current time and speed of a node's surroundings.
    pub(super) fn moment(&self, id: NodeId) -> Moment {
        let (at, node) = (self.queue.now(), &self.nodes[&id]);
        let Mix { conditions, sync_us, slow_sync_us, reported_latency_percent, .. } = &self.mix;
        let slow_us = if node.slow_until > at { *slow_sync_us } else { 0 };
        // A disk that stalls permanently completes no fsync that could be measured.
        let measured_us =
            [conditions.latency_us[0] * 2, sync_us + if self.is_healed { 0 } else { slow_us }];
        let delays = Delays {
            sync_us: (sync_us / 4 + slow_us, sync_us + slow_us),
            thread_us: self.mix.apply_us,
            archive_us: self.mix.checkpoint_step_us,
            measured_us: measured_us.map(|us| us * reported_latency_percent / 100).into(),
        };
        Moment { at, clocks: node.clocks, delays }
    }

    pub(super) fn on_timer(&mut self, id: NodeId, incarnation: u64, timer: Timer) -> Checked {
        let (now, node) = (self.moment(id), self.node_mut(id));
        match (&mut node.process, &mut node.resync) {
            _ if node.incarnation != incarnation => {}
            (Some(process), _) => process.runtime.on_timer(&now, timer),
            (None, Some(resync)) => resync.on_timer(&now, timer),
            (None, None) => {}
        }
        self.handle_outputs(id)
    }

    pub(super) fn on_peer(&mut self, id: NodeId, event: PeerEvent) -> Checked {
        let (now, node) = (self.moment(id), self.node_mut(id));
        match (&mut node.process, &mut node.resync) {
            (Some(process), _) => process.runtime.on_peer(&now, event),
            (None, Some(resync)) => resync.on_peer(&now, event),
            (None, None) => {}
        }
        self.handle_outputs(id)
    }

    /// Passes a request to a node, if it is running.
    pub(super) fn request(&mut self, id: NodeId, request: Request<chat::Outcome>) -> Checked {
        let now = self.moment(id);
        if let Some(process) = &mut self.node_mut(id).process {
            process.runtime.on_request(&now, request);
        }
        self.handle_outputs(id)
    }

    /// Decodes a packet and delivers it to its node.
    pub(super) fn receive(&mut self, Packet { from, to, bytes, .. }: Packet) -> Checked {
        self.trace_event("receive", to.node, from.node.0, hash_bytes(&bytes));
        let is_for_another_store = self.nodes[&to.node].link_identity() != Some(to);
        match codec::decode(bytes) {
            // The real transport drops every packet for another store. Of the core's messages, only this one relies on
            // that.
            Ok(codec::Packet::Core(Message::Removed { .. })) if is_for_another_store => Ok(()),
            Ok(packet) if is_for_another_store && !matches!(packet, codec::Packet::Core(_)) => {
                Ok(())
            }
            Ok(packet) if self.nodes[&to.node].peers.drops(from.node, &packet) => Ok(()),
            Ok(packet) => self.on_peer(to.node, PeerEvent::Packet(from, packet)),
            Err(error) => violated(format!("{from} sent an undecodable packet: {error}")),
        }
    }

    pub(super) fn process(&mut self, id: NodeId, incarnation: u64) -> Option<&mut Process> {
        let node = self.node_mut(id);
        if node.incarnation == incarnation { node.process.as_mut() } else { None }
    }

    pub(super) fn running(&mut self, id: NodeId) -> &mut Process {
        self.node_mut(id).process.as_mut().expect("only a running process has effects")
    }
}
