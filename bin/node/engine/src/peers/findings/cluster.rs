//! The findings that follow from the nodes' reports: membership, links, disks, checkpoints, clocks and fencing.

use replicated_log::peers::{
    ForkView,
    failover::FenceFailure,
    links::{Cause, LinkView},
};

use super::{Code, NodeFinding};
use crate::{
    clock::FrozenTimestamps,
    peers::{ClusterView, NodeView, health_summary::nodes},
    program_name::PROGRAM,
    readmission,
    units::format_size,
};

// The supported range of docs/operations/networks.md, with room for the noise of a measurement.
const RTT_MS_MAX: f64 = 330.0;
const LOSS_PERCENT_MAX: f64 = 3.0;
const FSYNC_MS_MAX: f64 = 60.0;

pub(crate) fn find(view: &ClusterView) -> Vec<NodeFinding> {
    let mut found = Vec::from_iter(full_disks(view));
    found.extend(view.forks.iter().map(fork));
    found.extend(view.joiners.iter().map(|id| joiner(view, *id).on(*id)));
    for node in &view.nodes {
        let all = [absence(view, node), clock(node), speed(node), drain(node)];
        let all = all.into_iter().flatten().chain(storage(node)).chain(fence(view, node));
        found.extend(all.map(|it| it.on(node.id)));
    }
    found.extend(view.problems.iter().filter(|it| !is_down(it.cause)).map(|it| {
        let code = if it.cause == Cause::Disk { Code::DiskStalled } else { Code::LinkDown };
        code.finding(&it.detail, it.fix).on(it.node)
    }));
    found.extend(level(view));
    found.extend(view.times_stand.as_ref().map(frozen));
    if view.nodes.len() == 2 && view.mode != "fenced" {
        let fix = format!("add a third with `{PROGRAM} invite HOST`");
        found.push(Code::TwoNodes.finding("two nodes do not tolerate every single failure", fix));
    }
    found
}

const fn is_down(cause: Cause) -> bool {
    matches!(cause, Cause::Process | Cause::Host)
}

/// Admitting a node needs a quorum. Unlike `serves`, this does not flicker with an election or a late report.
const fn can_admit(view: &ClusterView) -> bool {
    view.needs.is_empty() && !view.needs_recovery
}

/// Reports a node that does not take part, unless a more specific finding explains that.
fn absence(view: &ClusterView, node: &NodeView) -> Option<NodeFinding> {
    let (id, level) = (node.id, view.level);
    if node.too_old {
        let detail = format!("node {id} is too old for feature level {level}, and cannot rejoin");
        return Some(Code::NodeTooOld.finding(detail, "upgrade it"));
    }
    let problem = view.problems.iter().find(|it| it.node == id);
    let is_explained = problem.is_some_and(|it| !is_down(it.cause))
        || view.joiners.contains(&id)
        || view.forks.iter().any(|it| it.node == id);
    if node.reachable || id == view.node || is_explained {
        return None;
    }
    let detail = problem.map_or_else(|| format!("node {id} is down"), |it| it.detail.clone());
    let mut fix = problem.map_or("start it", |it| it.fix).to_owned();
    if can_admit(view) {
        fix += &format!(
            "; if its host is lost, run `{PROGRAM} invite HOST --replace` on another node's host, and \
             `{PROGRAM} join` on the new one"
        );
    }
    Some(Code::NodeDown.finding(detail, fix))
}

fn joiner(view: &ClusterView, id: u64) -> NodeFinding {
    let (code, what, fix) = if view.nodes.iter().any(|node| node.id == id) {
        let fix = format!(
            "if a former host of node {id} is running, stop that; if its disk is lost, {}",
            readmission::of_empty_member(id)
        );
        (Code::DiskLost, "has an empty data directory", fix)
    } else if Some(id) <= view.highest_node_id {
        let detail = format!("node {id} is running, but is no member, and its id is not new");
        return Code::NodeWaiting.finding(detail, "stop it: it was probably removed");
    } else {
        let fix = if readmission::can_invite() {
            "if you expect it, follow the steps in its log".to_owned()
        } else {
            format!(
                "run `chatctl cluster add {id} --peer HOST:PORT --client URL`, as its log shows"
            )
        };
        (Code::NodeWaiting, "is waiting to be added", fix)
    };
    let fix = if can_admit(view) { &fix } else { "it cannot be admitted while chat is down" };
    code.finding(format!("node {id} {what}"), fix)
}

fn fork(&ForkView { node, index }: &ForkView) -> NodeFinding {
    let detail = format!(
        "node {node} has a forked history: its committed entries differ from the cluster's at index {index}"
    );
    let fix = format!(
        "on node {node}, save its messages with `{PROGRAM} salvage`; then {}",
        readmission::of_member(node)
    );
    Code::HistoryForked.finding(detail, fix).on(node).failed_if(true).without_command()
}

fn full_disks(view: &ClusterView) -> Option<NodeFinding> {
    let is_full = |node: &&NodeView| matches!(node.room, Some("low" | "none"));
    let full: Vec<u64> = view.nodes.iter().filter(is_full).map(|node| node.id).collect();
    let (disks, are) = match full.len() {
        0 => return None,
        1 => ("disk", "is"),
        _ => ("disks", "are"),
    };
    let voters = || view.nodes.iter().filter(|node| node.part == "voter");
    let writable = voters().filter(|node| node.reachable && node.room != Some("none")).count();
    let rejects_messages = view.leader.is_some_and(|leader| full.contains(&leader))
        || voters().filter(is_full).count() * 2 > voters().count()
        || writable * 2 <= voters().count();
    let effect = if rejects_messages { "nothing can be sent: " } else { "" };
    let detail = format!("{effect}the {disks} of {} {are} full", nodes(&full, "and"));
    let on_hosts = Vec::from_iter(view.nodes.iter().filter_map(|node| {
        Some(format!("{} on the host of node {}", format_size(node.bytes_to_free?), node.id))
    }));
    let fix = if on_hosts.is_empty() {
        "free up disk space, on the host or by deleting channels or files; the node resumes automatically once \
         more than its reserve is left (storage.reserve_bytes)".to_owned()
    } else {
        format!(
            "free up disk space: {}; too little is left there for deleting content to help",
            on_hosts.join(", ")
        )
    };
    Some(Code::DiskFull.finding(detail, fix).failed_if(rejects_messages))
}

fn storage(node: &NodeView) -> impl Iterator<Item = NodeFinding> {
    let NodeView { id, faulty, .. } = *node;
    let failure = node.checkpoint_failure.as_ref().map(|it| {
        let detail = format!(
            "checkpoints fail their check on node {id}, so its log grows and erasure waits: {}",
            it.reason
        );
        let fix = "nothing is lost; until then, keep disk space free and keep your older backups";
        Code::CheckpointFailing.finding(detail, fix).failed_if(true)
    });
    let difference = node.checkpoint_warning.as_ref().filter(|_| failure.is_none()).map(|warning| {
        let fix = "a damaged state is rebuilt automatically, and erasure waits until then. If this lasts, start all \
                   nodes and run the same version on them; keep your older backups, and report this bug";
        Code::CheckpointDiffers.finding(format!("node {id} reports that {warning}"), fix)
    });
    let damage = (faulty > 0).then(|| {
        let entries = if faulty == 1 { "entry" } else { "entries" };
        let detail = format!("node {id} cannot read {faulty} {entries} of its log");
        Code::LogDamaged.finding(detail, "the other nodes repair it, so start any that is down")
    });
    [failure, difference, damage].into_iter().flatten()
}

/// Release 0.6.0 reports some clock gaps as a doubt.
fn clock(node: &NodeView) -> Option<NodeFinding> {
    let doubt = node.clock_doubt.as_ref().map(|it| (&it.with_offset, &it.host));
    let (from, to) = node.clock_gap.as_ref().map(|it| (&it.from, &it.to)).or(doubt)?;
    Some(Code::ClockUntrusted.finding(
        format!("the clock of node {} jumped from {from} to {to}, and is not trusted yet", node.id),
        "if that time is wrong, correct the clock; if it is right, start another node, run `chatctl cluster \
         confirm-time --date DATE` as an owner with today's date, or wait 24 hours",
    ))
}

fn frozen(FrozenTimestamps { since, until }: &FrozenTimestamps) -> NodeFinding {
    Code::TimestampsFrozen.finding(
        format!(
            "timestamps are frozen: the clocks were ahead and were corrected at {since}; new messages get that \
             timestamp until {until}"
        ),
        "no action needed: messages are still delivered in order and expire by uptime, and timestamps resume \
         automatically",
    )
}

fn speed(node: &NodeView) -> Option<NodeFinding> {
    let is_poor =
        |it: &LinkView| it.rtt_ms > Some(RTT_MS_MAX) || it.loss_percent > Some(LOSS_PERCENT_MAX);
    (node.links.iter().any(is_poor) || node.fsync_ms > Some(FSYNC_MS_MAX)).then(|| {
        Code::NodeSlow.finding(
            format!("a link or the disk of node {} is outside the supported range", node.id),
            "use hosts with at most 300 ms between them, 2 % loss and 50 ms per fsync",
        )
    })
}

fn drain(&NodeView { id, draining, .. }: &NodeView) -> Option<NodeFinding> {
    draining.then(|| {
        let fix = format!("restart it, or run `chatctl cluster drain {id} --undo`");
        Code::NodeDrained.finding(format!("node {id} is drained, so it does not lead"), fix)
    })
}

fn fence(view: &ClusterView, node: &NodeView) -> Vec<NodeFinding> {
    let (id, Some(fence)) = (node.id, &node.fence) else { return Vec::new() };
    let failures = fence.failures.iter().filter(|it| view.nodes.iter().any(|n| n.id == it.node));
    let failures = failures.map(|FenceFailure { node: target, error }| {
        let detail =
            format!("the fence command of node {id} failed against node {target} ({error})");
        let fix = format!("fix it, then run `chatctl cluster fence {target} --from {id}`");
        Code::FenceFailed.finding(detail, fix).failed_if(true).without_command()
    });
    let unset = fence.timeout_ms.is_none().then(|| {
        Code::FenceTimeoutUnset.finding(
            format!(
                "fence_timeout_ms is not set on node {id}: a fence command that takes longer than 2 s can switch \
                 off both nodes of a partitioned pair"
            ),
            "set it under [cluster] in node.toml, above the command's slowest run",
        )
    });
    failures.chain(unset).collect()
}

fn level(view: &ClusterView) -> Option<NodeFinding> {
    let level = view.level;
    let (detail, fix) = if view.level_held {
        (format!("is held at {level}"), "to get new features and give up the rollback,")
    } else if view.level_awaits.is_empty() {
        return None;
    } else {
        let absent = nodes(&view.level_awaits, "or");
        (format!("stays at {level}, because {absent} may hold it"), "start all nodes, or")
    };
    let fix = format!("{fix} run `chatctl cluster release-level`");
    Some(Code::LevelHeld.finding(format!("the feature level {detail}"), fix))
}
