//! The output of `node recover`: the data found, possible losses, alternatives and next steps.

use std::{
    collections::BTreeMap,
    fmt::Write as _,
    path::{Path, absolute},
};

use advice::{On, Site};
use election::{Mode, NodeId};
use engine::{clock::utc, config::Config, program_name::PROGRAM, site};
use replicated_log::datadir::fork_marker::{self, ForkMarker};

use super::survey::Findings;
use crate::cli::init::Layout;

/// Maximum number of unreadable ranges that are listed.
const LISTED_MAX: usize = 8;

/// Describes the data and the planned recovery.
pub(super) fn summary(findings: &Findings, config: &Config, dir: &Path) -> String {
    let Findings { last, time_us, bodies, newest_body_us, accounts, .. } = findings;
    let (id, name, data) = (config.node.id, &config.cluster.name, config.node.data_dir.display());
    let mut text = format!("Node {id} of cluster \"{name}\", in {data}:\n");
    let mut field = |name: &str, value: &str| line(&mut text, format_args!("  {name:<13} {value}"));
    field("last entry", &format!("{}, written {}", last.index, time(*time_us)));
    field("last message", &newest_body_us.map_or_else(|| "none".to_owned(), time));
    field(
        "contains",
        &format!("{}, {}", pluralize(*accounts as u64, "account"), pluralize(*bodies, "message")),
    );
    let effects = vec![
        format!(
            "it creates a new cluster \"{name}\" in {} from this data, with node {id} as its only node",
            dir.display()
        ),
        "users must sign in again with their existing passwords; the old nodes can never join"
            .to_owned(),
        "all sessions and API tokens end".to_owned(),
        format!("it changes nothing in {data}"),
    ];
    let marker = fork_marker::read(&config.node.data_dir).ok().flatten();
    let (missing, alternatives) = match marker.filter(|marker| marker.rolled_back) {
        Some(marker) => of_older_copy(marker),
        None => (missing(findings, id), alternatives(findings, id)),
    };
    let sections = [
        (
            "Skipped entries, and later ones, which may turn out differently",
            findings.skipped.clone(),
        ),
        ("What may be missing", missing),
        ("Alternatives that lose less data", alternatives),
        (&format!("What `{PROGRAM} recover --force` does"), effects),
    ];
    for (heading, points) in sections.iter().filter(|(_, points)| !points.is_empty()) {
        line(&mut text, format_args!("\n{heading}:"));
        points.iter().for_each(|point| line(&mut text, format_args!("  - {point}")));
    }
    text.push('\n');
    text
}

/// Describes the next steps after a recovery. `access` is the notice about invites, tokens and webhooks.
pub(super) fn next_steps(
    findings: &Findings,
    config: &Config,
    layout: &Layout,
    access: &str,
) -> String {
    let (id, dir) = (config.node.id, layout.dir().display());
    let (node, site) = (absolute(layout.node(id)).unwrap_or_default(), site::of(config));
    // Suggest an id that the old cluster never used, so that ids in logs are unambiguous.
    let numbers = other_nodes(findings, NodeId(0)).into_iter().chain([id]);
    let next = numbers.map(|node| node.0).max().unwrap_or(0) + 1;
    let copies = match findings.members.settings.min_copies {
        0 | 1 => String::new(),
        copies => format!(
            "Writes are stored on only one disk for now. After adding nodes, run `chatctl cluster set \
             min_copies {copies}` again.\n"
        ),
    };
    let (grow, warning) = if crate::certs::ca_key_path(config).exists() {
        (
            site.command("invite HOST", &On::Here),
            format!("Once it runs, delete {dir}, which has copies of its keys.\n"),
        )
    } else {
        (
            format!("{PROGRAM} certs issue --dir {dir} --node {next} HOST"),
            crate::cli::init::ca_warning(layout.dir()),
        )
    };
    format!(
        "Created cluster \"{}\" of node {id} in {dir}, with the old cluster's data up to entry {}.\n\n\
         {access}\
         Do not start the old nodes: a quorum of them would resume the old cluster alongside this one. {}\n\n\
         Sign in as before:              chatctl --config {} login NAME\n\
         Add two more nodes, each with:  {grow}\n\n\
         {copies}{warning}",
        config.cluster.name,
        findings.last.index,
        site.recovered(&node),
        Site::quote(&config.file.with_file_name("chatctl.toml")),
    )
}

/// The losses and alternatives of a directory that a peer has found to be rolled back. Its own log shows none.
fn of_older_copy(ForkMarker { peer, differs_at, .. }: ForkMarker) -> (Vec<String>, Vec<String>) {
    let missing = format!(
        "everything since this directory was copied: node {peer} saw entry {differs_at} on the original"
    );
    let alternatives = [
        "put the newer data directory back, if it exists".to_owned(),
        format!("recover from the disk of node {peer}, or of another node whose log is longer"),
    ];
    (vec![missing], alternatives.into())
}

/// The data that this node may lack.
fn missing(findings: &Findings, me: NodeId) -> Vec<String> {
    let last = findings.last.index.0;
    let mut points = Vec::new();
    if !is_alone(findings, me) {
        points.push(format!(
            "anything that the other nodes acknowledged after entry {last}: this disk has no record of it"
        ));
    }
    for (node, upto) in nodes_ahead(findings, me) {
        let more = if upto - last == 1 { "entry" } else { "entries" };
        points.push(format!(
            "node {node} had {} more {more}, up to {upto}, at last contact",
            upto - last
        ));
    }
    if let Some(first) = findings.damaged_tail {
        points.push(format!(
            "the end of this disk's log is damaged: an unknown number of entries from {first} on may be missing"
        ));
    }
    if !findings.lost.is_empty() {
        let items = findings.lost.iter().map(|(first, last)| match last - first {
            0 => first.to_string(),
            _ => format!("{first} to {last}"),
        });
        points.push(format!(
            "this disk cannot read the changes in entries {}",
            join_truncated(items)
        ));
    }
    let lost = findings.lost_bodies.count(0, last);
    if lost > 0 {
        let items = findings.lost_bodies.range(0, last).map(|index| index.to_string());
        points.push(format!(
            "this disk cannot read {} (entries {}): a placeholder replaces each lost text",
            pluralize(lost, "message"),
            join_truncated(items)
        ));
    }
    if lost > 0 || !findings.lost.is_empty() {
        points.push(
            "keep your backups: they may have those entries, although they lack everything newer"
                .to_owned(),
        );
    }
    if points.is_empty() {
        points.push("nothing: this node has every acknowledged write".to_owned());
    }
    points
}

/// Alternatives that would lose less data.
fn alternatives(findings: &Findings, me: NodeId) -> Vec<String> {
    if !findings.skipped.is_empty() {
        return vec![
            "install a version that fixes the bug on all nodes: they resume with no data loss"
                .to_owned(),
        ];
    }
    let is_damaged = !findings.lost.is_empty()
        || findings.lost_bodies.next(0).is_some()
        || findings.damaged_tail.is_some();
    let voters = findings.members.voters.iter().map(|voter| voter.node);
    let voters: Vec<NodeId> = voters.collect();
    let mut points = Vec::new();
    match findings.members.mode {
        Mode::Solo | Mode::Armed { .. } if is_alone(findings, me) => points.push(format!(
            "node {me} can serve without the others: start it normally, and recover only if that fails"
        )),
        Mode::Solo => points.extend(voters.first().map(|survivor| may_have_continued(*survivor))),
        Mode::Armed { survivor } => points.push(may_have_continued(survivor)),
        Mode::Fenced => {
            points.extend(voters.iter().filter(|voter| **voter != me).map(|other| may_have_continued(*other)));
        }
        Mode::Pair => points.push(format!("start both {}: if they elect a leader, no data is lost", names(&voters))),
        Mode::Majority => points.push(format!(
            "start any {} of {}, on other machines if necessary: if they elect a leader, no data is lost",
            voters.len() / 2 + 1,
            names(&voters)
        )),
    }
    if let Some((node, _)) = nodes_ahead(findings, me).first() {
        points
            .push(format!("recover from the disk of node {node}, if it exists: its log is longer"));
    } else if !other_nodes(findings, me).is_empty() && (is_damaged || !is_alone(findings, me)) {
        points.push(
            format!("recover from another node's disk, if its log is longer: check with `{PROGRAM} wal inspect DATA_DIR`"),
        );
    }
    points
}

fn may_have_continued(survivor: NodeId) -> String {
    format!(
        "node {survivor} may have continued alone after this log ends: start node {survivor} instead, if its \
         disk exists"
    )
}

/// Whether this node could serve alone when its log ended.
fn is_alone(findings: &Findings, me: NodeId) -> bool {
    match findings.members.mode {
        Mode::Solo => findings.members.voters.iter().all(|voter| voter.node == me),
        Mode::Armed { survivor } => survivor == me,
        Mode::Majority | Mode::Pair | Mode::Fenced => false,
    }
}

/// The other nodes that the cluster had, ascending.
fn other_nodes(findings: &Findings, me: NodeId) -> Vec<NodeId> {
    let members = &findings.members;
    let all = members.voters.iter().chain(&members.learners).chain(&members.known);
    let mut nodes: Vec<NodeId> = all.map(|one| one.node).filter(|node| *node != me).collect();
    nodes.sort_unstable();
    nodes
}

/// The nodes known to have longer logs, with their last indexes, longest first.
fn nodes_ahead(findings: &Findings, me: NodeId) -> Vec<(NodeId, u64)> {
    let mut upto = BTreeMap::new();
    for (disk, seen) in findings.watermarks.disks() {
        if disk.node != me && seen.held.index > findings.last.index {
            let most = upto.entry(disk.node).or_insert(0);
            *most = seen.held.index.0.max(*most);
        }
    }
    let mut nodes_ahead: Vec<_> = upto.into_iter().collect();
    nodes_ahead.sort_by_key(|(_, upto)| std::cmp::Reverse(*upto));
    nodes_ahead
}

fn names(nodes: &[NodeId]) -> String {
    advice::nodes(&Vec::from_iter(nodes.iter().map(|node| node.0)), "and")
}

fn join_truncated(items: impl Iterator<Item = String>) -> String {
    let mut items = items.peekable();
    let shown: Vec<String> = items.by_ref().take(LISTED_MAX).collect();
    let more = if items.peek().is_some() { " …" } else { "" };
    format!("{}{more}", shown.join(", "))
}

fn pluralize(count: u64, of: &str) -> String {
    format!("{count} {of}{}", if count == 1 { "" } else { "s" })
}

fn time(us: u64) -> String {
    let shown = i64::try_from(us / 1_000_000).ok().and_then(utc::date_and_time);
    shown.map_or_else(|| format!("microsecond {us}"), |(day, time)| format!("{day} {time} UTC"))
}

fn line(text: &mut String, line: std::fmt::Arguments<'_>) {
    writeln!(text, "{line}").expect("writing to a string cannot fail");
}
