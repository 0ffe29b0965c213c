//! Kills nodes, and checks that the cluster tolerates each failure that its status reported as tolerable.
//!
//! The status is trusted only [`SETTLED`] after the last change, because failure detection takes time.

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use holdfast_client::ClusterStatus;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    clients::Sender,
    cluster::{ChaosCluster, CheckResult, POLL_INTERVAL, status_summary},
    plan::{Fault, Fencing, Kind, Removal, Shrink},
};

/// Time limit for serving every node's clients after a tolerated failure. Stalls of the test machine are excluded.
const SERVED_WITHIN: Duration = Duration::from_millis(1_500);
/// A failover waits for this many fsyncs in a row on each member of the new quorum: the one in progress, the vote,
/// the new leader's first entry, and the message. An injected fsync delay counts once for each of them.
const FAILOVER_FSYNCS: u32 = 4;
/// The round trips of a failover behind a relay: four to notice the failure, two for each of two ranks, five for the
/// election and the message, and seven for lost packets and a batch of an upload.
const FAILOVER_ROUND_TRIPS: u32 = 20;
/// The follower starts its fence command this much later than the leader would: the fence timeout plus a margin.
const FENCE_COMMAND_DELAY: Duration = Duration::from_millis(super::fence::TIMEOUT_MS + 2_000);
/// A client that is not served within this time is assumed to use a node without a quorum.
const READY_WITHIN: Duration = Duration::from_secs(3);
/// The longest time for which a client waits for a node that does not respond, before it tries the next.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(6);
/// Maximum wait for an acknowledgement.
const WAIT_MAX: Duration = Duration::from_secs(10);
/// Time after which the status is accurate: nodes report every 50 ms, and this machine may be busy.
const SETTLED: Duration = Duration::from_millis(500);
/// Interval between graceful shutdowns.
const SHUTDOWN_INTERVAL: Duration = Duration::from_secs(1);
/// Time for which the other nodes run without the sole voter.
const SOLE_VOTER_DOWNTIME: Duration = Duration::from_secs(3);
/// Time limit for the status to report that another failure is tolerated.
const NEXT_WITHIN: Duration = Duration::from_secs(20);

impl ChaosCluster {
    /// The time after which the status shows a fault. On slow links, nodes first wait for retransmissions.
    pub(super) fn settle_time(&self) -> Duration {
        SETTLED + self.rtt * 6
    }

    /// Kills `failed_nodes` simultaneously, then measures a send through every node that is not in `disturbed`, the
    /// nodes with another active fault. With `only_if_survived`, does nothing unless the status reports the failure
    /// as tolerated. Returns whether the nodes were killed.
    pub(super) async fn kill_and_measure(
        &mut self,
        failed_nodes: &[u64],
        disturbed: &[u64],
        only_if_survived: bool,
    ) -> CheckResult<bool> {
        let senders = self.connected_senders(disturbed, disturbed).await;
        let unaware = if disturbed.is_empty() {
            Vec::new()
        } else {
            self.connected_senders(disturbed, &[]).await
        };
        let claim = self.status_tolerating(failed_nodes, disturbed).await;
        if only_if_survived && claim.is_none() {
            return Ok(false);
        }
        self.cluster.kill_all(failed_nodes);
        let killed = Instant::now();
        self.counters.count_fault(Kind::Kill);
        let Some(claim) = claim else {
            self.report(format_args!(
                "  kill -9 of {failed_nodes:?}, which no status reported as tolerated"
            ));
            return Ok(true);
        };
        self.report(format_args!("  kill -9 of {failed_nodes:?}, tolerated: {claim}"));
        if senders.is_empty() {
            return Err(format!("no client was served, although {claim}"));
        }
        let (waits, unaware) =
            tokio::join!(send_once_each(senders, killed), send_once_each(unaware, killed));
        let (node, wait) = waits.iter().copied().max_by_key(|(_, wait)| *wait).unwrap_or_default();
        self.counters.record_wait(wait);
        let stalled = self.stall_monitor.stalled_since(killed);
        self.report(format_args!(
            "  served after {}; by node: {waits:.1?}",
            format_wait(wait, stalled)
        ));
        let by_command =
            self.failure_detection.fencing == Fencing::Command && claim.contains("(fenced");
        let more = if by_command { FENCE_COMMAND_DELAY } else { Duration::ZERO };
        let injected = self.fsync_delay_except(failed_nodes) * FAILOVER_FSYNCS;
        let limit = SERVED_WITHIN + more + injected + stalled + self.rtt * FAILOVER_ROUND_TRIPS;
        // A client that also knows the disturbed nodes may fail over to a paused one first.
        let late = unaware.into_iter().find(|(_, wait)| *wait > limit + CLIENT_TIMEOUT);
        let Some((node, wait)) = (wait > limit).then_some((node, wait)).or(late) else {
            return Ok(true);
        };
        Err(format!(
            "{claim} tolerates the loss of {failed_nodes:?}, but a client of node {node} was not served for {}",
            format_wait(wait, stalled)
        ))
    }

    /// Removes nodes one by one until one is left or no further failure is tolerated, then restarts them all.
    pub(super) async fn shrink(&mut self, shrink: Shrink) -> CheckResult {
        let all: BTreeSet<u64> = self.cluster.ids().into_iter().collect();
        let mut live = all.clone();
        for fault in shrink.between {
            if let Some(fault) = fault {
                self.inject_and_undo(fault, &live).await?;
            }
            let gone = match shrink.removal {
                _ if live.len() == 1 => break,
                Removal::Killed => self.kill_next(&live).await?,
                Removal::Stopped => Some(self.stop_leader(&live).await?),
            };
            let Some(gone) = gone else { break };
            live.remove(&gone);
        }
        if live.len() > 1 || !self.is_solo().await {
            let status = self.owner.cluster().await;
            let summary =
                status.map_or_else(|error| error.to_string(), |status| status_summary(&status));
            return Err(format!(
                "the cluster did not shrink to one node: {live:?} were left; {summary}"
            ));
        }
        self.counters.solo += 1;
        self.report(format_args!("  {live:?} served alone"));
        if shrink.is_last_lost {
            self.restart_without_sole_voter(&all, &live).await?;
        }
        for node in all {
            self.restore(node).await;
        }
        self.wait_for_recovery().await
    }

    /// Kills the sole voter and starts the other nodes, which must not acknowledge anything.
    async fn restart_without_sole_voter(
        &mut self,
        all: &BTreeSet<u64>,
        last: &BTreeSet<u64>,
    ) -> CheckResult {
        let failed_nodes: Vec<u64> = last.iter().copied().collect();
        self.cluster.kill_all(&failed_nodes);
        self.counters.count_fault(Kind::Kill);
        // Its last acknowledgements may still be in flight.
        sleep(self.settle_time()).await;
        let before = self.call_log.acknowledged();
        for node in all.difference(last) {
            self.restore(*node).await;
        }
        sleep(SOLE_VOTER_DOWNTIME).await;
        let served = self.call_log.acknowledged() - before;
        self.report(format_args!("  {failed_nodes:?} killed as well; the others served {served}"));
        if served > 0 {
            return Err(format!(
                "sole voter {failed_nodes:?} was down, but {served} sends were acknowledged"
            ));
        }
        Ok(())
    }

    /// Injects a fault into one of the remaining nodes, and undoes it after its duration.
    async fn inject_and_undo(&mut self, fault: Fault, live: &BTreeSet<u64>) -> CheckResult {
        let index = usize::try_from(fault.rank).expect("a few nodes") % live.len();
        let node = live.iter().copied().nth(index).expect("the index is in range");
        self.inject(fault, node).await?;
        sleep(fault.duration).await;
        self.restore(node).await;
        Ok(())
    }

    /// Waits until the status tolerates losing a live node, then kills it. Prefers the leader.
    async fn kill_next(&mut self, live: &BTreeSet<u64>) -> CheckResult<Option<u64>> {
        let waiting_since = Instant::now();
        sleep(self.settle_time()).await;
        while waiting_since.elapsed() < NEXT_WITHIN {
            self.check_no_exits().await?;
            if let Ok(status) = self.owner.cluster().await {
                let is_expendable = |node: &u64| live.contains(node) && survives(&status, &[*node]);
                let others = live.iter().copied();
                let next = status.leader.into_iter().chain(others).find(is_expendable);
                if let Some(next) = next
                    && self.kill_and_measure(&[next], &[], true).await?
                {
                    return Ok(Some(next));
                }
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(None)
    }

    /// Sends SIGTERM to the leader and checks that the others keep serving.
    async fn stop_leader(&mut self, live: &BTreeSet<u64>) -> CheckResult<u64> {
        sleep(SHUTDOWN_INTERVAL).await;
        let leader = self.cluster.leader(&self.owner).await;
        if !live.contains(&leader) {
            return Err(format!("node {leader} is stopped, and status says that it leads"));
        }
        let senders = self.connected_senders(&[], &[]).await;
        let (stopped, has_exited) = (Instant::now(), Arc::new(AtomicBool::new(false)));
        let off = Arc::clone(&has_exited);
        let ended = async {
            let code = self.cluster.terminate(leader).await;
            off.store(true, Ordering::Relaxed);
            code
        };
        let (code, (node, wait)) = tokio::join!(ended, longest_gap(senders, has_exited));
        if code != Some(0) {
            return Err(format!("node {leader} ended with {code:?} after SIGTERM"));
        }
        self.counters.count_fault(Kind::Restart);
        let stalled = self.stall_monitor.stalled_since(stopped);
        let waited = format_wait(wait, stalled);
        self.report(format_args!("  node {leader} stopped; clients waited for {waited}"));
        if wait > SERVED_WITHIN + stalled + self.rtt * FAILOVER_ROUND_TRIPS {
            return Err(format!(
                "node {leader} was stopped, and a client of node {node} was not served for {waited}"
            ));
        }
        Ok(leader)
    }

    /// Returns a new connected sender for each node that is not `disturbed` and is serving. It never fails over to
    /// those in `avoided`.
    async fn connected_senders(
        &mut self,
        disturbed: &[u64],
        avoided: &[u64],
    ) -> Vec<(u64, Sender)> {
        let mut sends = JoinSet::new();
        for node in self.cluster.ids() {
            if !disturbed.contains(&node) {
                let mut sender = self.sender(node, avoided);
                sends.spawn(async move {
                    let stopping = AtomicBool::new(false);
                    let served = timeout(READY_WITHIN, sender.send_next(&stopping)).await;
                    served.ok().map(|()| (node, sender))
                });
            }
        }
        sends.join_all().await.into_iter().flatten().collect()
    }

    /// Returns the status of a node that reports this failure as tolerated.
    async fn status_tolerating(&self, failed_nodes: &[u64], disturbed: &[u64]) -> Option<String> {
        for node in self.cluster.ids() {
            if disturbed.contains(&node) || !self.cluster.is_started(node) {
                continue;
            }
            let endpoint = self.cluster.url(node).parse().expect("an endpoint");
            let status = self.owner.only(&endpoint).cluster().await.ok();
            if let Some(status) = status.filter(|status| survives(status, failed_nodes)) {
                return Some(format!("node {node} reported ({})", status_summary(&status)));
            }
        }
        None
    }

    /// Waits for the cluster to reach `solo` mode.
    async fn is_solo(&self) -> bool {
        let waiting_since = Instant::now();
        while waiting_since.elapsed() < NEXT_WITHIN {
            if self.owner.cluster().await.is_ok_and(|status| status.mode == "solo") {
                return true;
            }
            sleep(POLL_INTERVAL).await;
        }
        false
    }
}

/// Sends once from every sender. Returns each sender's node and its wait since `since`.
async fn send_once_each(senders: Vec<(u64, Sender)>, since: Instant) -> Vec<(u64, Duration)> {
    let mut sends = JoinSet::new();
    for (node, mut sender) in senders {
        sends.spawn(async move {
            let stopping = AtomicBool::new(false);
            drop(timeout(WAIT_MAX, sender.send_next(&stopping)).await);
            (node, since.elapsed())
        });
    }
    sends.join_all().await
}

/// Sends until the node is down, and once more. Returns the longest single wait, with its node.
async fn longest_gap(senders: Vec<(u64, Sender)>, has_exited: Arc<AtomicBool>) -> (u64, Duration) {
    let mut sends = JoinSet::new();
    for (node, mut sender) in senders {
        let has_exited = Arc::clone(&has_exited);
        sends.spawn(async move {
            let (stopping, mut longest) = (AtomicBool::new(false), Duration::ZERO);
            loop {
                let (is_last, began) = (has_exited.load(Ordering::Relaxed), Instant::now());
                drop(timeout(WAIT_MAX, sender.send_next(&stopping)).await);
                longest = longest.max(began.elapsed());
                if is_last {
                    return (node, longest);
                }
            }
        });
    }
    let waits = sends.join_all().await;
    waits.into_iter().max_by_key(|(_, wait)| *wait).unwrap_or_default()
}

/// Formats a wait, and the part of it in which the machine stalled.
fn format_wait(wait: Duration, stalled: Duration) -> String {
    let (wait, stalled) = (wait.as_millis(), stalled.as_millis());
    if stalled == 0 {
        format!("{wait} ms")
    } else {
        format!("{wait} ms ({stalled} ms of it machine stalls)")
    }
}

fn survives(status: &ClusterStatus, lost: &[u64]) -> bool {
    let all_in = |set: &Vec<u64>| lost.iter().all(|node| set.contains(node));
    status.survives.iter().any(all_in)
}
