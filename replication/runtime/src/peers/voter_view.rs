//! Builds this node's view of the voters. It comes from the leader, which is in constant contact with them, or from
//! the nodes' own reports while there is no leader.

use std::collections::{BTreeMap, BTreeSet};

use election::{Micros, NodeId};
use replication::{Now, Replica, Role, Status};
use serde::{Deserialize, Serialize};

use super::{
    CoreStatus, PeerRecord, Report, ReportedDiskSpace, Reports,
    failover::failed_fences,
    health::{DOWN_MS, PeerWait, SILENT_MS, VoterView, Voting, VotingMode},
    is_other_store,
    problems::{self, NodeProblem},
    reported,
};

/// Time without a report after which a node is unresponsive. Nodes report at least five times a second, and
/// whenever a voter stops responding.
const REPORTS_SILENT_MS: u64 = 350;
/// Granularity of reported silence. Without it, every report would differ from the last.
const STEP_MS: u64 = 100;

/// The voter information in a node's report.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
pub struct Votes {
    voting: Voting,
    /// Sent by the leader only.
    leader_info: Option<LeaderInfo>,
    /// The voters of a fenced pair that may continue as sole voter with proof that the other is down, as far as the
    /// leader knows.
    may_go_solo: Vec<u64>,
}

#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
struct LeaderInfo {
    /// The leader's configuration is committed, so it can propose another.
    is_settled: bool,
    /// Unresponsive voters and the duration of their silence.
    silent_ms: Vec<(u64, u64)>,
}

/// The configuration change that a node has begun or plans. Sent as postcard, which is positional.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Serialize)]
pub struct ChangeReport {
    previous_voters: Option<Vec<u64>>,
    plans_pair_change: bool,
}

impl Report {
    pub(crate) fn with_change(mut self, replica: &Replica, now: Now) -> Self {
        let ids = |voters: Vec<NodeId>| voters.into_iter().map(|node| node.0).collect();
        self.extension.change = ChangeReport {
            previous_voters: replica.previous_voters().map(ids),
            plans_pair_change: replica.plans_pair_change(now),
        };
        self
    }

    const fn cannot_go_solo(&self) -> bool {
        self.faulty > 0 || self.draining || self.extension.change.plans_pair_change
    }
}

impl VoterView {
    /// Adds the configuration change that is in progress, according to the leader's report and this node's log.
    fn with_change(mut self, nodes: &BTreeMap<NodeId, PeerRecord>, view: &CoreStatus) -> Self {
        let report = self.leader.and_then(|leader| nodes.get(&NodeId(leader))?.report.as_ref());
        let Some((report, _)) = report else { return self };
        self.previous_voters.clone_from(&report.extension.change.previous_voters);
        // A report is older than the log, even on the leader. Only a majority is unaffected by a change that keeps
        // its voters.
        let own = Voting::new(&view.config, self.voting.at);
        self.has_unknown_change = view.config.predecessor.0 >= self.voting.at.1
            && (own.mode != VotingMode::Majority || own.voters != self.voting.voters);
        self
    }
}

impl Reports {
    /// Builds this node's voter information. The terms are those of the configuration entry and of the newest
    /// committed entry.
    pub fn votes(&self, status: &Status, config_term: u64, commit_term: u64, now: Micros) -> Votes {
        let voting = Voting::new(&status.config, (config_term, status.config_index.0));
        let own = status.has_solo_right.then_some(status.me.node);
        let others = status.peers.iter().filter(|peer| peer.has_solo_right).map(|peer| peer.node);
        let may_go_solo = own.into_iter().chain(others).map(|node| node.0).collect();
        let leader_info = (status.role == Role::Leader).then(|| LeaderInfo {
            is_settled: status.config_index <= status.commit && commit_term == status.term.0,
            silent_ms: self.silent(status, &voting, now),
        });
        Votes { voting, leader_info, may_go_solo }
    }

    /// Returns the voters that may be running but that this node receives nothing from, or that have not responded
    /// since it became leader.
    pub fn unreachable(&self, votes: &Votes, status: &Status) -> Vec<u64> {
        let silent = self.silences(&self.nodes(), &votes.voting, REPORTS_SILENT_MS);
        let leads = status.role == Role::Leader;
        let no_response =
            status.peers.iter().filter(|peer| leads && peer.voter && peer.last_response.is_none());
        let unreachable: BTreeSet<u64> =
            silent.into_keys().chain(no_response.map(|peer| peer.node.0)).collect();
        unreachable.into_iter().collect()
    }

    fn silent(&self, status: &Status, voting: &Voting, now: Micros) -> Vec<(u64, u64)> {
        let nodes = self.nodes();
        // Longer silences are all reported as this value.
        let ms_max = voting.dead_after_ms.saturating_add(10 * DOWN_MS);
        let silence = status.peers.iter().filter(|peer| peer.voter).map(|peer| {
            let no_response = || self.ms_since_report(&nodes, peer.node.0);
            let ms = peer
                .last_response
                .map_or_else(no_response, |last| self.without_slack(now.since(last).0 / 1_000));
            (peer.node.0, ms.min(ms_max) / STEP_MS * STEP_MS)
        });
        silence.filter(|(_, ms)| *ms >= SILENT_MS).collect()
    }

    /// Returns the time since `node` last reported.
    fn ms_since_report(&self, nodes: &BTreeMap<NodeId, PeerRecord>, node: u64) -> u64 {
        if node == self.me.0 {
            return 0;
        }
        let last = nodes.get(&NodeId(node)).and_then(|record| record.last);
        self.without_slack(self.ms_since(last.unwrap_or(self.started)))
    }

    /// The part of a silence that a slow link does not explain.
    fn without_slack(&self, ms: u64) -> u64 {
        ms.saturating_sub(self.slack().0 / 1_000)
    }

    fn ms_since(&self, moment: Micros) -> u64 {
        self.age(moment).0 / 1_000
    }

    fn problems(&self, nodes: &BTreeMap<NodeId, PeerRecord>) -> Vec<NodeProblem> {
        let reports = nodes.iter().filter_map(|(node, record)| Some((node.0, record.links()?)));
        problems::find(self.me.0, &reports.collect())
    }

    pub(super) fn voter_view(
        &self,
        nodes: &BTreeMap<NodeId, PeerRecord>,
        view: &CoreStatus,
    ) -> VoterView {
        let own = || Voting::new(&view.config, (0, 0));
        let votes_of = |node: &NodeId| nodes.get(node).and_then(PeerRecord::votes);
        let all_votes = || nodes.values().filter_map(PeerRecord::votes);
        let newest = all_votes().max_by_key(|it| it.0.voting.at);
        let newest = newest.map_or_else(own, |it| it.0.voting.clone());
        let lost_disks = self.lost_disks(nodes, view, &newest);
        let is_lost = lost_disks.iter().any(|(node, _)| *node == self.me.0);
        let is_voter = newest.voters.contains(&self.me.0) && !is_lost;
        // A non-voter may just have returned and not know its leader yet.
        let leader =
            view.leader.or_else(|| leader_of(nodes, self.clock.monotonic()).filter(|_| !is_voter));
        let mut voter_view = VoterView {
            voting: newest,
            leader: None,
            is_settled: false,
            previous_voters: None,
            has_unknown_change: false,
            silent_ms: BTreeMap::new(),
            may_go_solo: all_votes().flat_map(|it| it.0.may_go_solo.clone()).collect(),
            full: reported(nodes, |report| {
                matches!(report.extension.disk_space, Some(ReportedDiskSpace::None))
            }),
            cannot_go_solo: reported(nodes, Report::cannot_go_solo),
            corrupt: reported(nodes, |report| report.faulty > 0),
            unreachable: unreachable_pairs(nodes),
            down: Vec::new(),
            is_informed: true,
            lost_disks: lost_disks.iter().map(|(node, _)| *node).collect(),
            best_copy: None,
            waits: self.waits(nodes),
            problems: self.problems(nodes),
            failed_fences: failed_fences(nodes, &view.config),
        };
        match leader.map(|leader| (leader, votes_of(&leader))) {
            Some((
                leader,
                Some((Votes { voting, leader_info: Some(leader_info), may_go_solo }, when)),
            )) => {
                voter_view.leader = Some(leader.0);
                let age_ms = self.without_slack(self.ms_since(when));
                voter_view.is_settled = leader_info.is_settled;
                voter_view.voting = voting.clone();
                voter_view.may_go_solo.clone_from(may_go_solo);
                voter_view.silent_ms =
                    leader_info.silent_ms.iter().map(|(node, ms)| (*node, ms + age_ms)).collect();
                if leader != self.me && age_ms >= REPORTS_SILENT_MS {
                    voter_view.silent_ms.insert(leader.0, age_ms);
                }
            }
            // The leader was just elected and does not know yet which voters respond.
            Some((_, Some(_))) | None => {
                voter_view.silent_ms = self.silences(nodes, &voter_view.voting, 0);
            }
            // Older leaders do not report unresponsive voters, so treat nodes that reported within the last second
            // as up.
            Some((leader, None)) => {
                voter_view.leader = Some(leader.0);
                voter_view.silent_ms = self.silences(nodes, &voter_view.voting, DOWN_MS);
            }
        }
        // Reports from a node's new disk say nothing about the voter, which is the old disk.
        for (node, silent_ms) in lost_disks {
            let known_ms = voter_view.silent_ms.entry(node).or_default();
            *known_ms = silent_ms.max(*known_ms);
        }
        voter_view.best_copy = best_copy(nodes, &voter_view.lost_disks);
        voter_view.down = self.down(nodes, view, &voter_view);
        voter_view.is_informed = !view.is_joining || voter_view.leader.is_some() || is_lost;
        voter_view.with_change(nodes, view)
    }

    /// Returns the nodes that wait for their peers. This node first gives those a moment to connect.
    fn waits(&self, nodes: &BTreeMap<NodeId, PeerRecord>) -> BTreeMap<u64, PeerWait> {
        let is_starting = self.without_slack(self.ms_since(self.started)) < DOWN_MS;
        let nodes = nodes.iter().filter(|(node, _)| **node != self.me || !is_starting);
        nodes.filter_map(|(node, record)| Some((node.0, record.wait()?.clone()))).collect()
    }

    /// Returns the voters that run on a different store than the configuration names, or have stopped on an older copy
    /// of it, each with the minimum time for which the configured store has been silent.
    fn lost_disks(
        &self,
        nodes: &BTreeMap<NodeId, PeerRecord>,
        view: &CoreStatus,
        voting: &Voting,
    ) -> Vec<(u64, u64)> {
        let joiners = self.joiners(&view.config);
        let silence = |node: u64| {
            if node == self.me.0 {
                // A joining node knows only the genesis until a peer reports the current voters.
                return (view.is_joining && voting.at > (0, 0))
                    .then(|| self.ms_since(self.started));
            }
            let record = nodes.get(&NodeId(node));
            if record.is_none_or(|it| it.voter.is_none()) {
                let witnesses = reported(nodes, |it| it.extension.rolled_back.contains(&node));
                // Only a sole voter stops for that, and no other node need have seen a pair's last change.
                let has_stopped = !witnesses.is_empty() && voting.voters.len() <= 2;
                return has_stopped.then(|| self.ms_since_report(nodes, node));
            }
            let record = record?;
            let is_other_store =
                is_other_store(view.config.member(NodeId(node))?, record.voter?.store);
            record
                .linked
                .filter(|_| is_other_store && joiners.contains(&node))
                .map(|linked| self.ms_since(linked))
        };
        voting.voters.iter().filter_map(|node| Some((*node, DOWN_MS + silence(*node)?))).collect()
    }

    /// Returns the voters that have been silent for at least `from_ms`, with the durations.
    fn silences(
        &self,
        nodes: &BTreeMap<NodeId, PeerRecord>,
        voting: &Voting,
        from_ms: u64,
    ) -> BTreeMap<u64, u64> {
        let silences = voting.voters.iter().map(|node| (*node, self.ms_since_report(nodes, *node)));
        silences.filter(|(node, ms)| *node != self.me.0 && *ms >= from_ms).collect()
    }

    fn down(
        &self,
        nodes: &BTreeMap<NodeId, PeerRecord>,
        view: &CoreStatus,
        voter_view: &VoterView,
    ) -> Vec<u64> {
        let config = &view.config;
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        let responsive = voter_view.responsive_within(SILENT_MS);
        let mut down: Vec<u64> = members
            .map(|member| member.node.0)
            .filter(|node| {
                if voter_view.voting.voters.contains(node) {
                    !responsive.contains(node)
                } else {
                    self.ms_since_report(nodes, *node) >= DOWN_MS / 2
                }
            })
            .collect();
        down.sort_unstable();
        down
    }
}

impl PeerRecord {
    pub(super) fn wait(&self) -> Option<&PeerWait> {
        self.report.as_ref()?.0.extension.wait.as_ref()
    }

    /// Returns the node's last voter information and when it arrived.
    fn votes(&self) -> Option<(&Votes, Micros)> {
        let (report, when) = self.report.as_ref()?;
        Some((report.extension.votes.as_ref()?, *when))
    }
}

/// The pairs of nodes in which the first reports that it receives nothing from the second.
fn unreachable_pairs(nodes: &BTreeMap<NodeId, PeerRecord>) -> Vec<(u64, u64)> {
    nodes
        .iter()
        .filter_map(|(node, record)| {
            Some((node.0, &record.report.as_ref()?.0.extension.unreachable))
        })
        .flat_map(|(node, others)| others.iter().map(move |other| (node, *other)))
        .collect()
}

/// The reachable node that has the most committed entries on its disk.
fn best_copy(nodes: &BTreeMap<NodeId, PeerRecord>, lost_disks: &[u64]) -> Option<u64> {
    let intact = nodes.iter().filter(|(node, _)| !lost_disks.contains(&node.0));
    let copies = intact.filter_map(|(node, record)| {
        let (report, _) = record.report.as_ref()?;
        Some(((report.commit, report.durable), node.0))
    });
    copies.max().map(|(_, node)| node)
}

/// Returns the node that reports itself as leader in the highest term.
fn leader_of(nodes: &BTreeMap<NodeId, PeerRecord>, now: Micros) -> Option<NodeId> {
    let leads = |record: &PeerRecord| {
        let (votes, when) = record.votes()?;
        let age_ms = now.since(when).0 / 1_000;
        let (report, _) = record.report.as_ref()?;
        (votes.leader_info.is_some() && age_ms < REPORTS_SILENT_MS).then_some(report.term)
    };
    let leaders = nodes.iter().filter_map(|(node, record)| Some((leads(record)?, *node)));
    leaders.max().map(|(_, node)| node)
}
