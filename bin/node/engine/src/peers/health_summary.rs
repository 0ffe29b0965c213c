//! Formats cluster health as one sentence.

use advice::{list, nodes};
use replicated_log::peers::{
    failover::FailedFence,
    health::{ClusterHealth, SILENT_MS, VoterView},
    problems::NodeProblem,
};

use crate::site::site;

/// Describes the failures that are tolerated, or how to restore chat while it is down.
pub(crate) fn summary(health: &ClusterHealth, voter_view: &VoterView) -> String {
    let mut text = availability(health, voter_view);
    for FailedFence { by, node, error, .. } in &voter_view.failed_fences {
        text.push_str(&format!(
            "; the fence command of node {by} failed against node {node} ({error})"
        ));
    }
    text
}

/// Describes a cluster that cannot elect a leader without a lost disk.
fn recovery(VoterView { down, lost_disks, best_copy, .. }: &VoterView) -> String {
    let stopped = Vec::from_iter(down.iter().copied().filter(|node| !lost_disks.contains(node)));
    site().outage(&stopped, lost_disks, *best_copy, None).after(format_args!(
        "chat is down: the disk of {} is lost, and no leader can be elected without it",
        nodes(lost_disks, "and")
    ))
}

/// Describes voters that wait for their peers after a reboot.
fn wait(ClusterHealth { waiting, needs, .. }: &ClusterHealth, voter_view: &VoterView) -> String {
    let (waits, disk) =
        if waiting.len() == 1 { ("waits", "its disk is") } else { ("wait", "their disks are") };
    let stopped = named(needs).into_iter().filter(|node| voter_view.down.contains(node));
    site().awaits_peers(waiting, &Vec::from_iter(stopped), None).after(format_args!(
        "chat is down: after a reboot, {} {waits} for {} to confirm that {disk} no older copy",
        nodes(waiting, "and"),
        alternatives(needs)
    ))
}

fn availability(health: &ClusterHealth, voter_view: &VoterView) -> String {
    if !health.waiting.is_empty() {
        return wait(health, voter_view);
    }
    if health.needs_recovery {
        return recovery(voter_view);
    }
    if let Some((voter, lost)) = voter_view.fences_lost_disk().filter(|_| !health.needs.is_empty())
    {
        return format!(
            "chat is down: the disk of node {lost} is lost, and node {voter} continues alone once it has fenced \
             that node or sees it stopped"
        );
    }
    let needed = named(&health.needs);
    if let Some(problem) = needed.iter().find_map(|node| voter_view.network_problem(*node)) {
        // The others may be serving. Clients recognize an outage by the first words.
        let (needed, NodeProblem { detail, fix, .. }) = (nodes(&needed, "or"), problem);
        return format!("chat is down: this node cannot reach {needed}; {detail}: {fix}");
    }
    if !health.needs.is_empty() {
        let more = if voter_view.awaits_voter() {
            "; if it is running, it is paused or partitioned"
        } else {
            ""
        };
        return format!("chat is down: start {}{more}", alternatives(&health.needs));
    }
    if !voter_view.is_informed {
        return "this node is waiting to be admitted: ask another one for the cluster status"
            .to_owned();
    }
    if let Some(node) = voter_view.awaits_repair() {
        let why = format!("chat is down: node {node} cannot read a part of its log");
        return match voter_view.down.as_slice() {
            [] => format!(
                "{why}, and is requesting it from the other nodes; if none has it, see that node's log output"
            ),
            down => format!("{why}: start {}, which may have it", nodes(down, "and")),
        };
    }
    if !health.serves && voter_view.leader.is_none() {
        return "there is no leader: an election is in progress".to_owned();
    }
    let responsive = voter_view.responsive_within(SILENT_MS);
    if !health.serves {
        let silent =
            voter_view.voting.voters.iter().copied().filter(|node| !responsive.contains(node));
        let silent: Vec<u64> = silent.collect();
        let does = if silent.len() == 1 { "does" } else { "do" };
        return format!(
            "chat is temporarily unavailable: {} {does} not respond",
            nodes(&silent, "and")
        );
    }
    if voter_view.rejects_writes() {
        let start = if voter_view.down.is_empty() { "" } else { ": start node " };
        let others = list(&voter_view.down, "or");
        return format!("rejects writes, since each must be on two disks{start}{others}");
    }
    let mut text = tolerated_failures(health, &responsive);
    let (down, unreachable): (Vec<u64>, Vec<u64>) =
        voter_view.down.iter().partition(|node| voter_view.network_problem(**node).is_none());
    for (ids, state) in [(down, "down"), (unreachable, "unreachable")] {
        if !ids.is_empty() {
            let are = if ids.len() == 1 { "is" } else { "are" };
            text.push_str(&format!("; {} {are} {state}", nodes(&ids, "and")));
        }
    }
    text
}

fn tolerated_failures(health: &ClusterHealth, responsive: &[u64]) -> String {
    if health.survives.is_empty() {
        let next =
            health.ready_in_s.map(|s| format!("now, but survives one more failure in {s} s"));
        return format!("has no redundancy {}", next.as_deref().unwrap_or("left"));
    }
    let mut sets = health.survives.clone();
    sets.sort_unstable();
    let named = named(&sets);
    let losses = any_of(&sets, &named).unwrap_or_else(|| {
        let each = sets.iter().map(|set| match set.as_slice() {
            [one] => format!("node {one}"),
            many => format!("{} together", nodes(many, "and")),
        });
        each.collect::<Vec<_>>().join(", or of ")
    });
    let fatal: Vec<u64> = responsive.iter().copied().filter(|node| !named.contains(node)).collect();
    let not = if fatal.is_empty() {
        String::new()
    } else {
        format!("; not of node {}", list(&fatal, "or"))
    };
    format!("survives the loss of {losses}{not}")
}

/// Formats alternative sets of nodes: "node 1 or 3", "nodes 2 and 3", "any two of 1, 2 and 3".
fn alternatives(sets: &[Vec<u64>]) -> String {
    let named = named(sets);
    match sets {
        [one] => nodes(one, "and"),
        all if all.iter().all(|set| set.len() == 1) => format!("node {}", list(&named, "or")),
        all => any_of(all, &named).unwrap_or_else(|| {
            all.iter().map(|set| nodes(set, "and")).collect::<Vec<_>>().join(", or ")
        }),
    }
}

fn named(sets: &[Vec<u64>]) -> Vec<u64> {
    let mut named: Vec<u64> = sets.iter().flatten().copied().collect();
    named.sort_unstable();
    named.dedup();
    named
}

/// "any two of 1, 2 and 3", if these are all sets of two.
fn any_of(sets: &[Vec<u64>], named: &[u64]) -> Option<String> {
    let size = sets.first()?.len();
    let combinations =
        (0..size).fold(1, |product, step| product * (named.len() - step) / (step + 1));
    let is_every = sets.iter().all(|set| set.len() == size) && sets.len() == combinations;
    let count = match size {
        1 => "one".to_owned(),
        2 => "two".to_owned(),
        more => more.to_string(),
    };
    (is_every && named.len() > size).then(|| format!("any {count} of {}", list(named, "and")))
}

#[cfg(test)]
mod tests;
