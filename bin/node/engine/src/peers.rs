//! The cluster status that clients receive, built from the reports of the replicated log.

pub(crate) mod acme;
pub(crate) mod backup;
pub(crate) mod certificate;
pub(crate) mod findings;
pub(crate) mod health_summary;
pub(crate) mod offsite;
pub mod timeline;
mod view;

use std::collections::{BTreeMap, BTreeSet};

use election::Term;
use replicated_log::peers::{
    CoreStatus, ForkView, MemberOverview, Overview, Report, ReportedDiskSpace, ReportedRole,
    Reports, SetupReport,
    health::{ClusterHealth, VoterView},
    links::LinksReport,
};
use replication::{ClusterConfig, Member};

pub use self::view::{ClusterView, NodeView};
use crate::{
    config::{Config, Sso},
    seal::key_name,
};

/// The sections of `node.toml` that should be the same on all nodes.
const SECTIONS: [&str; 3] = ["sso", "outbound", "push"];

/// Builds the cluster status of node `me`.
pub(crate) fn cluster_status(
    cluster: &str,
    me: u64,
    reports: &Reports,
    view: &CoreStatus,
) -> ClusterView {
    let Overview { voters, members, forks, joiners } = reports.overview(view);
    let commit = members
        .iter()
        .filter_map(|it| Some(it.report.as_ref()?.commit))
        .fold(view.commit.0, u64::max);
    let health = voters.health();
    let summary = with_warning(health_summary::summary(&health, &voters), &forks);
    let ClusterHealth {
        serves, copies, survives, ready_in_s, needs, needs_recovery, waiting, ..
    } = health;
    let nodes = members.iter().map(|MemberOverview { member, report, level, .. }| NodeView {
        part: membership(&view.config, &voters, member),
        host_us: report.as_ref().and_then(|_| reports.host_us(member.node)),
        too_old: level.is_some_and(|level| level < view.level),
        ..node_view(member, report.as_ref(), view.term, commit)
    });
    ClusterView {
        cluster: cluster.to_owned(),
        node: me,
        leader: view.leader.map(|node| node.0),
        term: view.term.0,
        mode: voters.voting.mode_name(),
        level: view.level,
        level_held: reports.newest_hold().is_held,
        level_awaits: reports.level_awaits(&view.config),
        survives,
        ready_in_s,
        serves,
        needs,
        needs_recovery,
        waiting,
        copies,
        summary,
        forks,
        nodes: nodes.collect(),
        best_copy: voters.best_copy,
        lost_disks: voters.lost_disks,
        problems: voters.problems,
        joiners,
        highest_node_id: None,
        offsite: None,
        legal_hold: false,
        times_stand: None,
        expiry_delay_s: None,
        clock_difference_s: None,
        public: None,
        certificate_fault: None,
        public_certificate: None,
        node_certificate_expires: None,
        ca_expires: None,
        findings: Vec::new(),
        acme: None,
        sealed_with: None,
        seal_keys: Vec::new(),
        retention_overdue_h: None,
        backup: None,
        page: None,
        timeline_tag: None,
    }
}

/// The status summary, preceded by a warning for each fork.
fn with_warning(summary: String, forks: &[ForkView]) -> String {
    let warnings = forks.iter().map(|ForkView { node, index }| {
        format!("node {node} has a forked history (it differs at index {index})")
    });
    warnings.chain([summary]).collect::<Vec<_>>().join("; ")
}

/// Builds a member's status, relative to the newest known term and commit index.
fn node_view(member: &Member, report: Option<&Report>, term: Term, commit: u64) -> NodeView {
    let role = match report.map(|report| report.role) {
        None => "absent",
        // A leader of an older term is deposed, though it may not know yet.
        Some(ReportedRole::Leader) if report.is_some_and(|report| report.term == term.0) => {
            "leader"
        }
        Some(ReportedRole::Follower | ReportedRole::Leader) => "follower",
        Some(ReportedRole::Candidate) => "candidate",
        Some(ReportedRole::Learner) => "learner",
    };
    let applied = report.map_or(0, |report| report.applied);
    let failover = report.and_then(|report| report.extension.failover.as_ref());
    let links = report.and_then(|report| report.extension.links.as_ref());
    NodeView {
        id: member.node.0,
        role,
        part: "voter",
        draining: report.is_some_and(|report| report.draining),
        reachable: report.is_some(),
        term: report.map_or(0, |report| report.term),
        commit: report.map_or(0, |report| report.commit),
        applied,
        durable: report.map_or(0, |report| report.durable),
        faulty: report.map_or(0, |report| report.faulty),
        room: report.and_then(|report| report.extension.disk_space).map(|space| match space {
            ReportedDiskSpace::Enough => "enough",
            ReportedDiskSpace::Low => "low",
            ReportedDiskSpace::None => "none",
        }),
        checkpoint_failure: report.and_then(|report| report.extension.check.failure.clone()),
        bytes_to_free: report.and_then(|report| report.extension.bytes_to_free),
        checkpoint_warning: report.and_then(|report| report.extension.comparison.warning.clone()),
        lag: commit.saturating_sub(applied),
        copied_bytes: report.and_then(|report| report.extension.storage.activity.copied_bytes),
        version: report.map_or_else(String::new, |report| report.version.clone()),
        level: report.map_or(0, |report| report.level),
        hash: report.map_or_else(String::new, |report| format!("{:016x}", report.hash)),
        hash_index: applied,
        too_old: false,
        host_us: None,
        config: report.and_then(|it| it.extension.setup).map(section_checksums),
        peer: None,
        disk: member.store.map(|store| format!("{:032x}", store.0)),
        client: member.client.clone(),
        fence: failover.and_then(|failover| failover.fence.clone()),
        clock_gap: failover.and_then(|failover| failover.clock_gap.clone()),
        seal_key: report.and_then(|report| report.extension.key_id.as_ref()).map(key_name),
        links: links.map(LinksReport::views).unwrap_or_default(),
        fsync_ms: links.and_then(|links| links.fsync_us).map(|us| us as f64 / 1e3),
    }
}

/// Returns the member's kind of membership, given the voters of the newest configuration.
fn membership(config: &ClusterConfig, voters: &VoterView, member: &Member) -> &'static str {
    if voters.voting.voters.contains(&member.node.0) && !voters.is_being_promoted(member.node.0) {
        "voter"
    } else if config.learners.contains(member) || voters.is_being_promoted(member.node.0) {
        "learner"
    } else {
        "known"
    }
}

fn section_checksums(setup: SetupReport) -> BTreeMap<String, String> {
    SECTIONS
        .map(str::to_owned)
        .into_iter()
        .zip(setup.checksums.map(|sum| format!("{sum:08x}")))
        .collect()
}

/// Returns a checksum of each section that should be the same on all nodes.
/// Leaves out the order of lists, and the paths and proxy addresses, which may differ between hosts.
#[must_use]
pub fn checksums(Config { sso, outbound, push, .. }: &Config) -> [u32; 3] {
    let recheck =
        sso.iter().filter_map(|sso| Some(format!("recheck {}", sso.recheck?.as_millis())));
    let sso = sso.iter().flat_map(|Sso { client, required_group, .. }| {
        [&client.issuer, &client.client_id, &client.groups_claim]
            .into_iter()
            .chain(&client.scopes)
            .chain(&client.trusted_audiences)
            .chain(required_group)
    });
    let networks = outbound.allowed_networks.iter().map(ToString::to_string);
    let options = format!("{} {}", outbound.proxy.is_some(), outbound.ca_file.is_some());
    let sections: [BTreeSet<String>; 3] = [
        sso.cloned().chain(recheck).collect(),
        networks.chain(outbound.allowed_hosts.iter().cloned()).chain([options]).collect(),
        push.hosts.iter().cloned().chain([push.delay.as_millis().to_string()]).collect(),
    ];
    sections.map(|values| crc32fast::hash(Vec::from_iter(values).join("\n").as_bytes()))
}
