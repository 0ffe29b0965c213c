//! Driver statistics for metrics, and the reports exchanged with peers.

use std::sync::Arc;

use election::{Index, VoterId};
use replication::{Lane, Status, codec::Packet};

use super::{Driver, corruption};
use crate::{
    metrics::QueueLengths,
    peers::{Report, VolatileStats, Votes},
};

/// Intervals after which an unchanged report is sent as a keepalive.
const KEEPALIVE_INTERVALS: u32 = 4;

impl Driver {
    /// Handles a peer's report.
    pub(super) fn on_report(&mut self, from: VoterId, bytes: &[u8]) {
        let Some(volatile) = self.parts.reports.on_report(from.node, bytes) else { return };
        let VolatileStats { clock_us, disk, own_clock_us } = volatile;
        let timeout_ms = self.parts.reports.fence_timeout_ms(from.node);
        if let Some(input) = self.parts.fencing.peer_timeout(from.node, timeout_ms) {
            self.push_input(input);
        }
        if let Some(peer_us) = own_clock_us {
            self.parts.clock.on_peer_time(peer_us);
        }
        if let Some(clock_us) = clock_us.filter(|_| self.view.leader == Some(from.node)) {
            self.parts.clock.on_leader_median(clock_us);
        }
        if let Some(disk) = disk {
            self.parts.watermarks.merge(from, disk);
        }
    }

    pub(super) fn report(&mut self) {
        let status = self.parts.replica.status();
        let clock_us = self.parts.replica.clock_us(self.parts.clock.now());
        let clock_us = clock_us.filter(|median_us| self.parts.clock.on_own_median(*median_us));
        self.parts.clock.log_changes();
        self.sample(&status);
        let links = self.measure_links(&status);
        self.detect_stuck(links.is_disk_stalled);
        self.update_level_hold(&status.config);
        self.log_lost_entries(&status);
        let (applied_and_hash, hash_sample) =
            (self.parts.fold.applied_and_hash(), self.parts.fold.newest_hash_sample());
        let votes = self.votes(&status);
        let unreachable = self.parts.reports.unreachable(&votes, &status);
        let report =
            Report::of(&self.view, status.durable, status.draining, applied_and_hash, hash_sample)
                .with_faulty(corruption::count(&status.faulty))
                .with_seal_key(self.parts.reports.seal_key(self.parts.me.node))
                .with_storage(*self.parts.space.borrow(), self.parts.history.activity())
                .with_forks(self.parts.watermarks.forks())
                .with_links(links)
                .with_setup(&self.parts.reports)
                .with_votes(votes, unreachable)
                .with_failover(self.parts.fencing.report(), self.parts.clock.gap());
        self.intervals_since_report += 1;
        if self.intervals_since_report >= KEEPALIVE_INTERVALS
            || self.parts.reports.has_changed(&report)
        {
            self.intervals_since_report = 0;
            self.broadcast(report, clock_us);
        }
        self.publish_health();
        self.view.storage = self.parts.reports.storage(&self.view);
    }

    fn broadcast(&self, report: Report, clock_us: Option<u64>) {
        let disk = Some(self.parts.replica.watermark());
        let own_clock_us = Some(self.parts.clock.unconfirmed_us());
        let bytes = report.encode(VolatileStats { clock_us, disk, own_clock_us });
        let connected_peers = self.parts.reports.connected_peers().into_iter();
        for member in connected_peers.filter(|member| self.parts.replica.trusts(*member)) {
            self.parts.transport.send(member, Lane::Control, Packet::Report(bytes.clone()));
        }
        self.parts.reports.set_own(report);
    }

    fn votes(&self, status: &Status) -> Votes {
        let reader = &self.parts.reader;
        let (first, _) = reader.bounds();
        // Purged entries have at most the term of the log's base. Entries that are not yet readable have the
        // current term.
        let oldest = reader.term_of(first - 1).unwrap_or(0);
        let term = |index: Index| {
            let other = if index.0 < first { oldest } else { status.term.0 };
            reader.term_of(index.0).unwrap_or(other)
        };
        self.parts.reports.votes(
            status,
            term(status.config_index),
            term(status.commit),
            self.parts.clock.now().monotonic,
        )
    }

    /// Publishes whether chat is available, so that clients immediately get an error with the fix when it is not.
    fn publish_health(&mut self) {
        let health = self.parts.reports.health(&self.view);
        self.parts.metrics.health.sample(&health, self.view.config.target_size);
        let down = (!health.needs.is_empty()).then_some(health.summary.as_str());
        if self.view.down.as_deref() != down {
            match down {
                Some(down) => tracing::warn!("{down}"),
                None => tracing::info!("chat is available again, or will be shortly"),
            }
            self.view.down = down.map(Arc::from);
        }
    }

    pub(super) fn sample(&self, status: &Status) {
        let (queue_bytes, queue_ops) = self.parts.wal_queue.queued();
        let waiting = QueueLengths { queue_bytes, queue_ops, proposals: self.proposals.len() };
        self.parts.metrics.core.sample(status, waiting, |peer| self.parts.transport.rtt(peer));
    }
}
