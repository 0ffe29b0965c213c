//! Records the replicated log's measurements as metrics and a timeline, and words its log messages for a chat node.

use std::{sync::Arc, time::Duration};

use advice::{Action, Advice, On, When};
use election::NodeId;
use replicated_log::{
    clock::ClockGap,
    datadir::free_space::FreeSpace,
    node::Sample,
    notice::{Notice, describe_unreadable},
    peers::health::{ClusterHealth, VoterView},
    threads::{Leadership, Monitor, QueueLengths, timed_io::FileKind},
};
use replication::{DiskSpace, Lane, Outcome};
use wal::{Finding, Op, Reader, ScrubStep};

use crate::{
    clock::Clock,
    metrics::Metrics,
    peers::{health_summary::summary, timeline::Timeline},
    program_name::PROGRAM,
    site::site,
};

/// The monitor of one node.
#[derive(Clone, Debug)]
pub struct NodeMonitor {
    /// The node's metrics.
    pub metrics: Metrics,
    /// The node's clocks.
    pub clock: Arc<Clock>,
    /// The node's timeline of failures.
    pub timeline: Arc<Timeline>,
}

impl Monitor for NodeMonitor {
    fn opened(&self, took: Duration, scanned_bytes: u64, log: Reader) {
        self.metrics.disk.record_open(took, scanned_bytes, log);
    }

    fn submitted(&self, ticket: u64, op: &Op) {
        self.metrics.disk.record_submit(ticket, op);
    }

    fn role_changed(&self, before: Leadership, after: Leadership) {
        self.metrics.core.record_role(before, after);
    }

    fn sent(&self, lane: Lane) {
        self.metrics.core.record_sent(lane);
    }

    fn proposals_ended(&self, outcome: Outcome, count: u64) {
        self.metrics.core.record_outcomes(outcome, count);
    }

    fn durable(&self, ticket: u64) {
        self.metrics.disk.record_sync(ticket);
    }

    fn synced(&self, kind: FileKind, took: Duration, written: u64) {
        self.metrics.disk.record_file_sync(kind, took, written);
    }

    fn free_space(&self, bytes: u64) {
        self.metrics.disk.free.set(bytes);
    }

    fn scrubbed(&self, step: &ScrubStep) {
        self.metrics.disk.scrub.record_step(step);
    }

    fn sample(
        &self,
        sample: Sample<'_>,
        queues: QueueLengths,
        rtt: &dyn Fn(NodeId) -> Option<Duration>,
    ) {
        let Sample { status, view, reports, .. } = sample;
        self.clock.log_changes();
        self.metrics.core.sample(status, queues, rtt);
        let overview = reports.overview(view);
        self.timeline.observe(sample, &overview, self.clock.client_us());
        self.metrics.health.sample(&overview.voters.health(), view.config.target_size);
        self.metrics.health.forks.set(reports.fork_count(&view.config));
        self.metrics.health.checkpoint_failing.set(reports.has_checkpoint_failure().into());
    }

    fn notice(&self, notice: Notice<'_>) {
        match notice {
            Notice::EntriesLost { lost, is_sole_voter: true } => {
                let recover = Action::Stop.on(On::All).then(site().recover(On::Here, ""));
                let advice = Advice::default().or(When::QuorumLost, recover);
                tracing::error!("{}", advice.after(describe_unreadable(lost, true)));
            }
            Notice::ClockGap(ClockGap { from, to }) => tracing::warn!(
                from,
                to,
                "the clock has jumped by more than 7 days, or was wrong in the last run, so it is not trusted yet. {}",
                Advice::clock_gap(On::Here)
            ),
            Notice::Outage(None) => tracing::info!("chat is available again, or will be shortly"),
            // Other nodes' addresses are only hints, and this node's own is a finding.
            Notice::Address(difference) => tracing::debug!("{difference}"),
            Notice::Damage(found) => log_finding(found),
            Notice::Space(space @ FreeSpace { free_bytes, reserve_bytes, .. })
                if space.level() != DiskSpace::Enough =>
            {
                tracing::warn!(
                    free_bytes,
                    reserve_bytes,
                    room = ?space.level(),
                    "too little free space: new content is refused until there is more (storage.reserve_bytes)"
                );
            }
            Notice::EntriesLost { .. } | Notice::Outage(Some(_)) | Notice::Space(_) => notice.log(),
        }
    }

    fn describe_outage(&self, health: &ClusterHealth, voters: &VoterView) -> String {
        summary(health, voters)
    }
}

fn log_finding(found: &Finding) {
    let (file, byte) = (found.path.display(), found.offset);
    let entries = found
        .entries
        .map_or_else(|| "none".to_owned(), |(first, last)| format!("{first} to {last}"));
    tracing::error!(%file, byte, entries, "damage was found: {}; run `{PROGRAM} wal verify` when this node is stopped", found.damage);
}
