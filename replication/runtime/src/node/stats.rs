//! The reports that a node exchanges with its peers.

use std::sync::Arc;

use election::{Index, VoterId};
use replication::{Lane, Now, Status, codec::Packet};

use super::{Host, Node, Sample, corruption};
use crate::{
    notice::Notice,
    peers::{Report, VolatileStats, Votes, failover::FailoverReport},
};

/// Intervals after which an unchanged report is sent as a keepalive.
const KEEPALIVE_INTERVALS: u32 = 4;

impl<H: Host> Node<H> {
    /// Handles a peer's report.
    pub(super) fn on_report(&mut self, from: VoterId, bytes: &[u8]) {
        let Some(volatile) = self.shared.reports.on_report(from.node, bytes) else { return };
        let VolatileStats { clock_us, disk, own_clock_us, .. } = volatile;
        self.update_fence_timeout(from.node);
        if let Some(peer_us) = own_clock_us {
            let has_gap = self.shared.reports.has_clock_gap(from.node);
            self.shared.clock.on_peer_time(peer_us, has_gap);
            if has_gap && self.view.config.voters.iter().any(|voter| voter.node == from.node) {
                self.shared.clock.on_unconfirmed_voter_time(peer_us);
            }
        }
        if let Some(clock_us) = clock_us.filter(|_| self.view.leader == Some(from.node)) {
            self.shared.clock.on_leader_median(clock_us);
        }
        if let Some(disk) = disk {
            self.watermarks.merge(from, disk);
        }
    }

    /// Tells the clock which timestamp an entry would get now.
    pub(super) fn publish_timestamp(&mut self, now: Now) {
        let stamp_us = self.replica.timestamp_us(now);
        self.has_timestamp = stamp_us.is_some();
        self.shared.clock.on_own_timestamp(stamp_us);
    }

    pub(super) fn report(&mut self) {
        let status = self.replica.status();
        let now = self.shared.clock.now();
        self.publish_timestamp(now);
        let clock_us = self.replica.clock_us(now);
        let clock_us = clock_us.and_then(|median_us| self.shared.clock.on_own_median(median_us));
        self.shared.clock.log_changes();

        let links = self.measure_links(&status);
        self.detect_stuck(links.is_disk_stalled);
        self.update_level_hold(&status.config);
        self.log_lost_entries(&status);
        let (applied_and_hash, hash_sample) =
            (self.shared.applier.applied_and_hash(), self.shared.applier.newest_hash_sample());
        let votes = self.votes(&status);
        let unreachable = self.shared.reports.unreachable(&votes, &status);
        let failover = FailoverReport {
            heartbeat_ms: self.shared.setup.timing.heartbeat.0 / 1_000,
            ..self.host.failover()
        };
        let clock_gap = self.check_clock_gap();
        let report = self
            .shared
            .reports
            .report(&self.view, status.durable, status.draining, applied_and_hash, hash_sample)
            .with_faulty(corruption::count(&status.faulty))
            .with_key_id(self.shared.reports.key_id(status.me.node))
            .with_storage(self.space, self.shared.history.activity())
            .with_bytes_to_free(
                self.space.bytes_to_free(self.shared.history.next_checkpoint_bytes()),
            )
            .with_check(self.shared.history.check_report(), self.shared.history.comparison_report())
            .with_dispute(self.shared.history.is_disputed())
            .with_forks(self.watermarks.forks())
            .with_change(&self.replica, now)
            .with_links(links)
            .with_setup(&self.shared.reports)
            .with_votes(votes, unreachable)
            .with_failover(failover, clock_gap);
        self.intervals_since_report += 1;
        if self.intervals_since_report >= KEEPALIVE_INTERVALS
            || self.shared.reports.has_changed(&report)
        {
            self.intervals_since_report = 0;
            self.send_report(report, clock_us);
        }
        self.publish_outage();
        self.view.storage = self.shared.reports.storage(&self.view);
        let (overflow, proposals) = (self.wal_queue.len(), self.pending_commands);
        self.host.sample(Sample {
            status: &status,
            view: &self.view,
            reports: &self.shared.reports,
            has_leader_contact: std::mem::take(&mut self.has_leader_contact),
            overflow,
            proposals,
        });
    }

    fn send_report(&mut self, report: Report, clock_us: Option<u64>) {
        let disk = Some(self.replica.watermark());
        let own_clock_us = Some(self.shared.clock.unconfirmed_us());
        let host_us = Some(self.shared.clock.host_us());
        let bytes = report.encode(VolatileStats {
            clock_us,
            disk,
            own_clock_us,
            unverified: None,
            host_us,
        });
        let connected_peers = self.shared.reports.connected_peers().into_iter();
        for member in connected_peers.filter(|member| self.replica.trusts(*member)) {
            self.host.send(member, Lane::Control, Packet::Report(bytes.clone()));
        }
        self.shared.reports.set_own(report);
    }

    fn votes(&self, status: &Status) -> Votes {
        let reader = &self.shared.store.reader;
        let (first, _) = reader.bounds();
        // Purged entries have at most the term of the log's base. Entries that are not yet readable have the
        // current term.
        let oldest = reader.term_of(first - 1).unwrap_or(0);
        let term = |index: Index| {
            let other = if index.0 < first { oldest } else { status.term.0 };
            reader.term_of(index.0).unwrap_or(other)
        };
        self.shared.reports.votes(
            status,
            term(status.config_index),
            term(status.commit),
            self.shared.clock.monotonic(),
        )
    }

    /// Publishes whether the cluster is down, so that clients immediately get an error with the fix when it is.
    fn publish_outage(&mut self) {
        let voters = self.shared.reports.voters(&self.view);
        let down = (!voters.needs().is_empty())
            .then(|| self.host.describe_outage(&voters.health(), &voters));
        if self.view.down.as_deref() != down.as_deref() {
            self.host.notice(Notice::Outage(down.as_deref()));
            self.view.down = down.map(Arc::from);
        }
    }
}
