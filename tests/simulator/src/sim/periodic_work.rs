//! The periodic work of a simulated driver: checking free space, scrubbing and reporting corruption.
//!
//! Invariant: corruption that the log has detected is reported to the core by the next tick. The report is never
//! made in the middle of another input, so the log has already received all operations that the core requested.

use election::{Latency, Micros, NodeId};
use replication::Input;
use wal::{Damage, Error};

use super::{
    event_loop::{Event, World},
    fault_mix::Mix,
    invariants::{Checked, violated},
    liveness::LivenessCheck,
    node::Node,
};

/// Retry delay of a fold that hit corruption.
const FOLD_RETRY_US: u64 = 20_000;
/// Per-mille probability of scrubbing at a tick when no corruption is known.
const SCRUB_PER_MILLE: u64 = 20;

impl World {
    /// Schedules a process's first tick.
    pub(super) fn begin_ticks(&mut self, id: NodeId) {
        let incarnation = self.nodes[&id].incarnation;
        let first_us = self.rng.below(self.mix.tick_us);
        self.queue.after(first_us, Event::Tick { node: id, incarnation });
    }

    /// Runs a node's periodic work.
    pub(super) fn tick(&mut self, id: NodeId, incarnation: u64) -> Checked {
        if self.process(id, incarnation).is_none() {
            return Ok(());
        }
        self.queue.after(self.mix.tick_us, Event::Tick { node: id, incarnation });
        self.report_disk_space(id)?;
        self.measure(id)?;
        self.distribute_median(id);
        self.poll_checkpoints(id)?;
        self.scrub(id)?;
        self.push_tick(id)?;
        self.import_tick(id)?;
        self.generated_tick(id)?;
        self.schedule_tick(id)?;
        self.report_corruption(id)
    }

    /// Reports RTT and fsync latency to the core: roughly right, far too high, or zero.
    fn measure(&mut self, id: NodeId) -> Checked {
        if !self.nodes[&id].is_up() {
            return Ok(());
        }
        let is_slow = self.nodes[&id].slow_until > self.queue.now() && !self.is_healed;
        let Mix { conditions, sync_us, slow_sync_us, reported_latency_percent, .. } = &self.mix;
        let fsync_us = sync_us + if is_slow { *slow_sync_us } else { 0 };
        let [rtt, fsync] = [conditions.latency_us[0] * 2, fsync_us]
            .map(|us| Micros(us * reported_latency_percent / 100));
        let before = self.running(id).replica.status().election_timeout;
        let latency = Latency { base_rtt: rtt, peak_rtt: rtt, fsync, ..Latency::default() };
        self.input(id, Input::Latency(latency))?;
        let after = self.nodes[&id].process.as_ref();
        let after = after.map_or(before, |process| process.replica.status().election_timeout);
        if after != before {
            self.trace.count("the timing changed");
        }
        Ok(())
    }

    /// Scrubs the next part of the sealed segments.
    fn scrub(&mut self, id: NodeId) -> Checked {
        if !self.nodes[&id].is_up() {
            return Ok(());
        }
        let Node { damaged_at, disk_fault, .. } = &self.nodes[&id];
        let (is_damaged, is_failing) = (damaged_at.is_some(), disk_fault.is_some());
        // A failing disk ends the process anyway.
        if is_failing || !is_damaged && !self.rng.chance(SCRUB_PER_MILLE) {
            return Ok(());
        }
        let found = self.running(id).scrub.step(1).findings;
        if let Some(first) = found.first() {
            // A repair does not overwrite the corrupt sector, and a footer may stay torn until it is rewritten. The
            // scrub may therefore find damage that loses no entry.
            let loses_no_entry = first.entries.is_none();
            if first.damage != Damage::Footer
                && !self.nodes[&id].may_find_corruption(loses_no_entry)
            {
                return violated(format!("node {id}: the scrub finds {first}"));
            }
            self.trace.count("the scrub found damage");
            self.trace_event("scrub", id, first.offset, 0);
        }
        self.scrub_archive(id)
    }

    /// Scrubs the next part of the checkpoints and history files, and queues corrupt parts for repair from peers.
    fn scrub_archive(&mut self, id: NodeId) -> Checked {
        let (checkpoint_worker, mut found) = (&mut self.running(id).checkpoint_worker, Vec::new());
        if !checkpoint_worker.corrupt_parts.is_empty() {
            return Ok(());
        }
        if let Err(error) = checkpoint_worker.scrub.step(&mut found) {
            return self.disk_failed(id, &error);
        }
        checkpoint_worker.corrupt_parts.extend(found.iter().map(|finding| finding.part));
        if let Some(finding) = found.first() {
            if !self.nodes[&id].may_find_corruption(false) {
                return violated(format!("node {id}: the scrub finds {:?}", finding.error));
            }
            self.trace.count("an archive was corrupted");
            self.schedule_checkpoint_worker(id);
        }
        Ok(())
    }

    /// Reports a change in the log's faulty ranges to the core.
    fn report_corruption(&mut self, id: NodeId) -> Checked {
        let Some(process) = self.node_mut(id).process.as_mut() else { return Ok(()) };
        let ranges = process.reader.faulty();
        if ranges == process.known {
            return Ok(());
        }
        process.known.clone_from(&ranges);
        self.trace_event(
            "damaged",
            id,
            u64::try_from(ranges.len()).expect("the number is small"),
            0,
        );
        self.trace.detail(&ranges);
        if let LivenessCheck::InProgress { leader, may_step_down, .. } = &mut self.liveness {
            *may_step_down |= *leader == id && !ranges.is_empty();
        }
        self.input(id, Input::Damaged { ranges })
    }

    /// Handles corruption found by a read. It is a violation unless corruption was injected.
    pub(super) fn detected_corruption(&mut self, id: NodeId, error: &Error) -> Checked {
        if self.nodes[&id].damaged_at.is_none() {
            return violated(format!("unexpected disk error on node {id}: {error:?}"));
        }
        self.trace.count("a running node detected corruption");
        Ok(())
    }

    /// Schedules another attempt of a fold that hit a corrupt entry, which must be repaired first.
    pub(super) fn retry_fold_later(&mut self, id: NodeId) {
        let process = self.running(id);
        process.is_folding = true;
        let incarnation = self.nodes[&id].incarnation;
        self.queue.after(FOLD_RETRY_US, Event::Fold { node: id, incarnation });
    }
}
