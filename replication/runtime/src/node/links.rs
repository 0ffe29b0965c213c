//! The node's links: the peers to dial, and the measurements for the core and for the status.

use std::time::Duration;

use election::{Latency, Micros, NodeId};
use replication::{ClusterConfig, Input, LinkMeter, Role, Status};

use super::{Host, Node};
use crate::{
    addresses::differences,
    notice::Notice,
    peers::links::{LinkState, LinksReport},
};

/// The interval at which fsync times and the placement of the leader are evaluated.
const SLOW_INTERVAL: Micros = Micros::from_millis(1_000);

#[derive(Debug, Default)]
pub(super) struct Measurements {
    meter: LinkMeter,
    /// The values that the core has.
    latency: Latency,
    fsync_median: Option<Micros>,
    slow_at: Micros,
}

impl<H: Host> Node<H> {
    pub(super) fn connect(&mut self, config: &ClusterConfig) {
        let me = self.shared.setup.node;
        // The voters in a joining node's configuration may have been removed long ago.
        let unknown = |seed: &&(NodeId, String)| config.member(seed.0).is_none();
        // An old configuration may have this node's id for a former disk.
        let store = self.replica.status().me.store;
        let is_member = config.member(me).is_some_and(|member| member.store == Some(store));
        let seeds = self.shared.setup.seeds.iter().filter(unknown).filter(|_| !is_member).cloned();
        let differences = differences(&self.shared.setup.addresses, config);
        // A node that is catching up passes through configurations that are long outdated.
        for difference in differences.iter().filter(|_| is_member) {
            self.host.notice(Notice::Address(*difference));
        }
        let moved = differences.iter().filter(|it| it.kind == "peer" && it.node != me);
        let stored = config
            .voters
            .iter()
            .chain(&config.learners)
            .chain(&config.known)
            .filter(|member| member.node != me)
            .map(|member| (member.node, member.peer.clone()));
        let peers = moved
            .map(|it| (it.node, it.configured.to_owned()))
            .chain(stored)
            .chain(seeds)
            .collect();
        self.host.set_peers(peers);
    }

    /// Samples the links, and passes their latency to the core as soon as it changes: a queue can build up within a
    /// few heartbeats.
    pub(super) fn measure_links(&mut self, status: &Status) -> LinksReport {
        let (now, config) = (self.shared.clock.monotonic(), &status.config);
        let is_member: &dyn Fn(NodeId) -> bool = &|node| config.member(node).is_some();
        self.links.meter.advance(now, is_member);
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        let peers = members.map(|member| member.node).filter(|node| *node != status.me.node);
        let links = peers.map(|peer| (peer.0, self.measure_link(peer))).collect();
        let mut fsync = self.links.latency.fsync;
        if now >= self.links.slow_at {
            self.links.slow_at = now.plus(SLOW_INTERVAL);
            let (p99, median) = self.host.fsync_times();
            (fsync, self.links.fsync_median) = (micros(p99), median.map(micros));
            if status.role == Role::Leader {
                self.push_input(Input::QuorumRtts(self.shared.reports.quorum_rtts(config)));
            }
        }
        let worst = self.links.meter.latency(fsync, None);
        let is_lossy = worst.is_lossy || self.shared.reports.has_inbound_loss();
        // Status reports arrive on every link.
        self.shared.reports.set_slack(Latency { is_lossy, ..worst }.slack());
        let latency = Latency { is_lossy, ..self.links.meter.latency(fsync, status.leader) };
        if std::mem::replace(&mut self.links.latency, latency) != latency {
            self.push_input(Input::Latency(latency));
        }
        let fsync_us = self.links.fsync_median.map(|median| median.0);
        LinksReport { links, fsync_us, is_disk_stalled: status.stalled }
    }

    fn measure_link(&mut self, peer: NodeId) -> LinkState {
        let (sample, rtts) = match self.host.measure_link(peer) {
            Ok(measured) => measured,
            Err(cause) => {
                return LinkState::Down(cause.or_else(|| self.shared.reports.probed(peer)));
            }
        };
        let quality = self.links.meter.record_with(peer, sample, rtts);
        LinkState::Up { rtt_us: quality.base_rtt.0, loss_per_mille: quality.loss_per_mille }
    }
}

fn micros(span: Duration) -> Micros {
    Micros(u64::try_from(span.as_micros()).unwrap_or(u64::MAX))
}
