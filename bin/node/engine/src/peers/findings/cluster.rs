//! The findings that follow from the nodes' reports: membership, links, disks, checkpoints and fencing.

use advice::{Action, Advice, On, When, nodes};
use replicated_log::peers::{
    ForkView,
    failover::FenceFailure,
    links::{Cause, LinkView},
};

use super::{Code, NodeFinding, clocks};
use crate::{
    feature_level::{FLOOR_LEVEL, floor},
    peers::{ClusterView, NodeView},
    site::site,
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
        let all = [absence(view, node), speed(node), drain(node)];
        let all = all.into_iter().flatten().chain(storage(node)).chain(fence(view, node));
        found.extend(all.map(|it| it.on(node.id)));
    }
    found.extend(view.problems.iter().filter(|it| !is_down(it.cause)).map(|it| {
        if it.cause == Cause::Disk {
            Code::DiskStalled.finding(&it.detail, Action::RepairDisk.on(it.node)).on(it.node)
        } else {
            let fix = Advice::broken_link([it.seen_by, it.node], it.fix);
            Code::LinkDown.finding(&it.detail, fix).on(it.node)
        }
    }));
    found.extend(if view.level < floor() { below_floor(view) } else { level(view) });
    found.extend(clocks::find(view));
    // A third cannot join while they do not both work.
    if view.nodes.len() == 2 && view.mode != "fenced" && view.nodes.iter().all(|it| it.reachable) {
        let detail = "two nodes do not tolerate every single failure";
        found.push(Code::TwoNodes.finding(detail, site().add_host()));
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
        return Some(Code::NodeTooOld.finding(detail, Action::Upgrade.on(id)));
    }
    let problem = view.problems.iter().find(|it| it.node == id);
    let is_explained = problem.is_some_and(|it| !is_down(it.cause))
        || view.joiners.contains(&id)
        || view.forks.iter().any(|it| it.node == id);
    if node.reachable || id == view.node || is_explained {
        return None;
    }
    let detail = problem.map_or_else(|| format!("node {id} is down"), |it| it.detail.clone());
    let seen_by =
        problem.map_or(Some(view.node), |it| (it.cause == Cause::Host).then_some(it.seen_by));
    let fix = if !can_admit(view) {
        outage(view, seen_by.map(|seen_by| [seen_by, id]))
    } else if node.disk.is_none() && node.part != "voter" {
        Advice::never_joined(id)
    } else if node.part == "learner" {
        site().learner_down(id, seen_by)
    } else {
        site().node_down(id, seen_by)
    };
    Some(Code::NodeDown.finding(detail, fix))
}

/// The steps while no node can be admitted.
fn outage(view: &ClusterView, link: Option<[u64; 2]>) -> Advice {
    let absent = view.nodes.iter().filter(|it| !it.reachable && !view.joiners.contains(&it.id));
    let mut stopped =
        Vec::from_iter(absent.map(|it| it.id).filter(|id| !view.lost_disks.contains(id)));
    stopped.sort_unstable();
    if !view.waiting.is_empty() {
        return site().awaits_peers(&view.waiting, &stopped, link);
    }
    site().outage(&stopped, &view.lost_disks, view.best_copy, link)
}

fn joiner(view: &ClusterView, id: u64) -> NodeFinding {
    let (code, what, fix) = if view.nodes.iter().any(|node| node.id == id) {
        (Code::DiskLost, "has an empty data directory", site().empty_member(id, id.into()))
    } else if Some(id) <= view.highest_node_id {
        (Code::NodeWaiting, "is running, but was removed", site().non_member(id, id.into(), None))
    } else {
        let add = format!("run `chatctl cluster add {id}` with the addresses that its log shows");
        (
            Code::NodeWaiting,
            "is waiting to be added",
            site().non_member(id, id.into(), Some(add.into())),
        )
    };
    code.finding(
        format!("node {id} {what}"),
        if can_admit(view) { fix } else { outage(view, None) },
    )
}

fn fork(&ForkView { node, index }: &ForkView) -> NodeFinding {
    let detail = format!(
        "node {node} has a forked history: its committed entries differ from the cluster's at index {index}; if it \
         still serves, first choose one of the two histories, as /help/operations/forks describes"
    );
    Code::HistoryForked
        .finding(detail, site().forked(node, node.into(), index))
        .on(node)
        .failed_if(true)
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
    let how = if on_hosts.is_empty() && view.legal_hold {
        "delete other files there, or enlarge the disk, until more than storage.reserve_bytes is left; deleting in \
         the chat frees nothing during the legal hold"
            .to_owned()
    } else if on_hosts.is_empty() {
        "delete other files there, or channels or files in the chat, until more than storage.reserve_bytes is left; \
         a deleted channel keeps its space until an owner runs `chatctl admin undo ID --discard`"
            .to_owned()
    } else {
        format!(
            "at least {}, where too little is left for deleting content to help",
            on_hosts.join(", ")
        )
    };
    let fix = Action::FreeSpace(how).on(On::Nodes(full));
    Some(Code::DiskFull.finding(detail, fix).failed_if(rejects_messages))
}

fn storage(node: &NodeView) -> impl Iterator<Item = NodeFinding> {
    let NodeView { id, faulty, .. } = *node;
    let failure = node.checkpoint_failure.as_ref().map(|it| {
        let detail = format!(
            "checkpoints fail their check on node {id}, so its log grows and erasure waits: {}",
            it.reason
        );
        let fix = Advice::wait("nothing is lost, and the node retries, but needs free disk space and your older backups")
            .or(When::Lasts, Action::Upgrade.on(On::All));
        Code::CheckpointFailing.finding(detail, fix).failed_if(true)
    });
    let difference =
        node.checkpoint_warning.as_ref().filter(|_| failure.is_none()).map(|warning| {
            Code::CheckpointDiffers
                .finding(format!("node {id} reports that {warning}"), Advice::states_differ())
        });
    let damage = (faulty > 0).then(|| {
        let entries = if faulty == 1 { "entry" } else { "entries" };
        let detail = format!("node {id} cannot read {faulty} {entries} of its log");
        Code::LogDamaged.finding(
            detail,
            Action::Start.on(On::All).then(Advice::wait("the other nodes repair it")),
        )
    });
    [failure, difference, damage].into_iter().flatten()
}

fn speed(node: &NodeView) -> Option<NodeFinding> {
    let is_poor =
        |it: &LinkView| it.rtt_ms > Some(RTT_MS_MAX) || it.loss_percent > Some(LOSS_PERCENT_MAX);
    let (id, range) = (node.id, "use hosts with at most 300 ms between them and 2 % loss");
    let (what, fix) = if node.fsync_ms > Some(FSYNC_MS_MAX) {
        ("the disk", Action::RepairDisk)
    } else {
        node.links
            .iter()
            .any(is_poor)
            .then(|| ("a link", Action::RepairNetwork(range.to_owned())))?
    };
    Some(
        Code::NodeSlow
            .finding(format!("{what} of node {id} is outside the supported range"), fix.on(id)),
    )
}

fn drain(&NodeView { id, draining, .. }: &NodeView) -> Option<NodeFinding> {
    draining.then(|| {
        let fix = Advice::run(format!("chatctl cluster drain {id} --undo"));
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
        Code::FenceFailed.finding(detail, fix).failed_if(true)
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

/// Names the members that keep the level below the floor. Without any, it is about to rise.
pub(crate) fn below_floor(view: &ClusterView) -> Option<NodeFinding> {
    // A release that is too old for the peer protocol is refused.
    let is_refused =
        |id| view.problems.iter().any(|it| it.node == id && it.cause == Cause::Refused);
    // A voter that was dropped for its silence is not waited for.
    let late = view.nodes.iter().filter(|it| it.level < FLOOR_LEVEL && it.part != "known");
    let (old, absent): (Vec<_>, Vec<_>) = late.partition(|it| it.reachable || is_refused(it.id));
    let [old, absent] = [old, absent].map(|all| Vec::from_iter(all.iter().map(|it| it.id)));
    let upgrade = (!old.is_empty()).then(|| {
        (format!("upgraded on {}", nodes(&old, "and")), Action::Upgrade.on(On::Nodes(old)))
    });
    let start = absent.first().map(|first| {
        let remove = Advice::run(format!("chatctl cluster remove {first}"));
        let fix = Action::Start.on(On::Nodes(absent.clone())).or(When::Lasts, remove);
        (format!("started on {}", nodes(&absent, "and")), fix)
    });
    let (what, fix) =
        upgrade.into_iter().chain(start).reduce(|(one, first), (other, second)| {
            (format!("{one} and {other}"), first.then(second))
        })?;
    let detail = format!(
        "the cluster refuses writes at feature level {}, and reaches {FLOOR_LEVEL} only once Holdfast is {what}",
        view.level
    );
    Some(Code::LevelTooLow.finding(detail, fix).failed_if(true))
}

fn level(view: &ClusterView) -> Option<NodeFinding> {
    let level = view.level;
    let (detail, fix) = if view.level_held {
        let release = Advice::run("chatctl cluster release-level");
        (
            format!("is held at {level}, without the new features"),
            release.losing("going back to the previous release"),
        )
    } else if view.level_awaits.is_empty() {
        return None;
    } else {
        let (absent, start) = (
            nodes(&view.level_awaits, "or"),
            Action::Start.on(On::Nodes(view.level_awaits.clone())),
        );
        let fix = start.or(When::Lasts, Advice::run("chatctl cluster release-level"));
        (format!("stays at {level}, because {absent} may hold it"), fix)
    };
    Some(Code::LevelHeld.finding(format!("the feature level {detail}"), fix))
}
