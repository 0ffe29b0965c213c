//! `cluster verify`: checks that all nodes have the same state.
//!
//! Each node returns its state hash at the highest index that any node has applied, after catching up to it. The
//! comparison is therefore exact even on a busy cluster. Nodes with the same state then compare their
//! message bodies and files, which are not part of the state.

mod bodies;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use comfy_table::{Table, presets};
use futures_util::future::join_all;
use serde_json::json;
use tokio::time::timeout;

use self::bodies::Bodies;
use crate::{
    Client, ClientError, Endpoint, Finding, NodeStatus,
    app::App,
    output::{columns, visible_line},
};

/// Timeout for a node that is reported as down.
const DOWN_NODE_TIMEOUT: Duration = Duration::from_secs(1);

/// The result for one node.
struct NodeResult {
    node: u64,
    result: Result<String, String>,
    /// `None` unless the node has the common state.
    bodies: Option<Bodies>,
}

impl NodeResult {
    fn has_other_bodies(&self) -> bool {
        self.bodies == Some(Bodies::Differ)
    }

    /// The reason that the node could not be fully compared.
    fn error(&self) -> Option<&str> {
        let of_bodies =
            if let Some(Bodies::Failed(error)) = &self.bodies { Some(error) } else { None };
        self.result.as_ref().err().or(of_bodies).map(String::as_str)
    }

    fn is_same(&self, common: Option<&str>) -> bool {
        self.result.as_deref().ok() == common && !self.has_other_bodies() && self.error().is_none()
    }
}

pub(super) async fn verify(app: &App) -> Result<(), ClientError> {
    let client = app.client()?;
    let status = client.cluster().await?;
    check_separate_urls(&status.nodes)?;
    check_undisputed(&status.nodes)?;
    let newest = status.nodes.iter().filter_map(|node| node.applied).max().unwrap_or(0);
    let mut compared =
        join_all(status.nodes.iter().map(|node| fetch_hash(client, node, newest))).await;
    let common = common(&compared);
    let same = status.nodes.iter().zip(&compared).filter(|(_, it)| it.is_same(common.as_deref()));
    let same = same.filter_map(|(node, _)| Some((node.id, client_of(client, node).ok()?)));
    let mut bodies = bodies::compare(same.collect(), newest).await;
    // JSON output reserves stderr for the error object, and reports a skipped comparison as `bodies_same: null`.
    if !app.output.is_json()
        && let Some(Bodies::Skipped(reason)) =
            bodies.values().find(|it| matches!(it, Bodies::Skipped(_)))
    {
        app.output.note(&format!("message bodies and files were not compared: {reason}"));
    }
    for node in &mut compared {
        node.bodies = bodies.remove(&node.node);
    }
    show(app, newest, &compared, common.as_deref())?;
    check_result(newest, &compared, common.as_deref())?;
    check_policy(client).await
}

/// All nodes have the same state, so one of them checks its rules.
async fn check_policy(client: &Client) -> Result<(), ClientError> {
    let violations = match client.policy_violations().await {
        // The user is no admin.
        Err(ClientError::Refused { status: 403, .. }) => Vec::new(),
        violations => violations?,
    };
    if violations.is_empty() {
        return Ok(());
    }
    Err(ClientError::Found {
        finding: Finding::Unhealthy,
        message: format!(
            "the nodes agree, but their state breaks a rule: {}",
            visible_line(&violations.join("; "))
        ),
        hint: Some(
            "no data is lost; finish any upgrade, and report this as a bug if it remains"
                .to_owned(),
        ),
    })
}

/// The hash covers only the outcomes of commands, so nodes whose checkpoints differ can have the same one.
fn check_undisputed(all: &[NodeStatus]) -> Result<(), ClientError> {
    let disputed = all.iter().filter(|node| node.more.contains_key("checkpoint_warning"));
    let disputed = Vec::from_iter(disputed.map(|node| node.id));
    if disputed.is_empty() {
        return Ok(());
    }
    Err(ClientError::Found {
        finding: Finding::Damaged,
        message: format!("the checkpoints of {} differ from another node's", nodes(&disputed)),
        hint: Some(
            "a damaged state is rebuilt automatically, so verify again in a minute; if this lasts, run `chatctl doctor`"
                .to_owned(),
        ),
    })
}

/// Behind one proxy or load balancer, any node may respond, so a node could be compared with itself.
fn check_separate_urls(nodes: &[NodeStatus]) -> Result<(), ClientError> {
    let mut seen = BTreeSet::new();
    match nodes.iter().filter_map(|node| node.client.as_deref()).find(|url| !seen.insert(*url)) {
        Some(url) => Err(ClientError::usage_hint(
            format!(
                "the nodes cannot be compared, because they share the URL {}",
                visible_line(url)
            ),
            "give each node its own `client` URL in [[cluster.nodes]], with a route in the proxy",
        )),
        None => Ok(()),
    }
}

/// A client that talks to this node only.
fn client_of(client: &Client, node: &NodeStatus) -> Result<Client, String> {
    let text = node.client.as_deref().ok_or("it has no client address")?;
    let endpoint: Endpoint = text.parse().map_err(|error: ClientError| error.to_string())?;
    Ok(client.only(&endpoint))
}

async fn fetch_hash(client: &Client, node: &NodeStatus, index: u64) -> NodeResult {
    let hash = async {
        match client_of(client, node)?.state_hash(index).await {
            Ok(reported) => Ok(reported.hash),
            Err(ClientError::Unavailable { detail }) => Err(detail),
            Err(error) => Err(error.to_string()),
        }
    };
    // A node that its peers cannot reach is still queried, with a short timeout.
    let time_limit = if node.reachable { Duration::MAX } else { DOWN_NODE_TIMEOUT };
    let result = match timeout(time_limit, hash).await {
        Ok(result) => result,
        Err(_elapsed) => Err("it is down".to_owned()),
    };
    NodeResult { node: node.id, result, bodies: None }
}

/// The most frequent hash; `None` if there is none or there is a tie.
fn common(compared: &[NodeResult]) -> Option<String> {
    most_common(compared.iter().filter_map(|node| node.result.as_deref().ok())).map(str::to_owned)
}

fn most_common<'a>(hashes: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let mut counts = BTreeMap::<&str, usize>::new();
    for hash in hashes {
        *counts.entry(hash).or_default() += 1;
    }
    let most = counts.values().copied().max()?;
    let mut largest = counts.iter().filter(|(_, count)| **count == most);
    let (hash, _) = largest.next()?;
    largest.next().is_none().then_some(*hash)
}

fn show(
    app: &App,
    index: u64,
    compared: &[NodeResult],
    common: Option<&str>,
) -> Result<(), ClientError> {
    let is_same = compared.iter().all(|node| node.is_same(common));
    if app.output.is_json() {
        let nodes: Vec<_> = compared
            .iter()
            .map(|node| {
                json!({
                    "id": node.node, "index": index, "hash": node.result.as_ref().ok(),
                    "same": node.error().is_none().then(|| node.is_same(common)),
                    "bodies_same": match node.bodies {
                        Some(Bodies::Same) => Some(true),
                        Some(Bodies::Differ) => Some(false),
                        Some(Bodies::Failed(_) | Bodies::Skipped(_)) | None => None,
                    },
                    "error": node.error(),
                })
            })
            .collect();
        return app.output.item(&json!({"index": index, "same": is_same, "nodes": nodes}), "");
    }
    if is_same && !app.output.confirms() {
        return Ok(());
    }
    let mut table = Table::new();
    table.load_style(presets::NOTHING).set_header(["node", "index", "state", "verdict"]);
    for node in compared {
        let (hash, verdict) = match &node.result {
            Ok(hash) if node.is_same(common) => (visible_line(hash), "same"),
            Ok(hash) if node.has_other_bodies() => (visible_line(hash), "BODIES DIFFER"),
            Ok(hash) if node.error().is_some() => (visible_line(hash), "bodies not compared"),
            Ok(hash) => (visible_line(hash), "DIFFERS"),
            Err(_) => ("-".to_owned(), "not compared"),
        };
        table.add_row([node.node.to_string(), index.to_string(), hash, verdict.to_owned()]);
    }
    app.output.line(&columns(&table))
}

fn check_result(
    index: u64,
    compared: &[NodeResult],
    common: Option<&str>,
) -> Result<(), ClientError> {
    let different: Vec<u64> = compared
        .iter()
        .filter(|node| node.result.as_deref().is_ok_and(|hash| Some(hash) != common))
        .map(|node| node.node)
        .collect();
    if !different.is_empty() {
        return Err(ClientError::Found {
            finding: Finding::Damaged,
            message: match different.as_slice() {
                [one] => format!("at index {index} the state of node {one} differs"),
                many => format!("at index {index} the states of {} differ", nodes(many)),
            },
            hint: Some(
                "restart the affected nodes, which rebuilds a damaged state; if they still differ, stop them and check \
                 their logs with `node wal verify DATA_DIR`"
                    .to_owned(),
            ),
        });
    }
    let with_other_bodies: Vec<u64> =
        compared.iter().filter(|node| node.has_other_bodies()).map(|node| node.node).collect();
    if !with_other_bodies.is_empty() {
        return Err(ClientError::Found {
            finding: Finding::Damaged,
            message: format!(
                "message bodies or files on {} are corrupt or differ from the other nodes'",
                nodes(&with_other_bodies)
            ),
            hint: Some(repair_hint(compared)),
        });
    }
    let missing: Vec<u64> =
        compared.iter().filter(|node| node.error().is_some()).map(|node| node.node).collect();
    if missing.is_empty() && !compared.is_empty() {
        return Ok(());
    }
    let mut reasons: Vec<&str> = compared.iter().filter_map(NodeResult::error).collect();
    reasons.dedup();
    Err(ClientError::Found {
        finding: Finding::Incomplete,
        message: format!(
            "{} could not be compared at index {index}: {}",
            nodes(&missing),
            reasons.join("; ")
        ),
        hint: Some(
            "the other nodes agree; start the nodes that are down and verify again".to_owned(),
        ),
    })
}

/// Suggests replacing a node's data only if another node has just read and checked all of its own.
fn repair_hint(compared: &[NodeResult]) -> String {
    let step = match compared.iter().find(|node| node.bodies == Some(Bodies::Same)) {
        Some(NodeResult { node, .. }) => format!(
            "node {node} has a good copy: for one affected node at a time, stop it, run `holdfast invite HOST \
             --replace` on another node's host, and then `holdfast join` on its own"
        ),
        None => "no node is known to have a good copy: keep every data directory and your backups, start any node \
                 that is down, and read the nodes' logs"
            .to_owned(),
    };
    format!(
        "nodes repair disk corruption from each other, so verify again in a minute. If the problem persists, {step}"
    )
}

fn nodes(ids: &[u64]) -> String {
    let plural = if ids.len() == 1 { "node" } else { "nodes" };
    format!("{plural} {}", advice::list(ids, "and"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compared(hashes: &[Option<&str>]) -> Vec<NodeResult> {
        let result = |hash: &Option<&str>| hash.map(str::to_owned).ok_or_else(|| "down".to_owned());
        (1..)
            .zip(hashes)
            .map(|(node, hash)| NodeResult { node, result: result(hash), bodies: None })
            .collect()
    }

    fn code(hashes: &[Option<&str>]) -> (u8, String) {
        let compared = compared(hashes);
        match check_result(7, &compared, common(&compared).as_deref()) {
            Ok(()) => (0, String::new()),
            Err(error) => (error.exit_code(), error.to_string()),
        }
    }

    #[test]
    fn data_is_replaced_only_from_a_verified_copy() {
        let down = Bodies::Failed("down".to_owned());
        for (other, replaces) in [(Bodies::Differ, false), (down, false), (Bodies::Same, true)] {
            let mut nodes = compared(&[Some("a"), Some("a")]);
            (nodes[0].bodies, nodes[1].bodies) = (Some(Bodies::Differ), Some(other));
            assert_eq!(repair_hint(&nodes).contains("--replace"), replaces);
            assert!(repair_hint(&nodes[..1]).contains("keep every data directory"));
        }
    }

    #[test]
    fn differing_nodes_are_named() {
        assert_eq!(code(&[Some("a"), Some("a"), Some("a")]).0, 0);
        let (exit, text) = code(&[Some("a"), Some("b"), Some("a")]);
        assert_eq!((exit, text.as_str()), (4, "at index 7 the state of node 2 differs"));
        let (exit, text) = code(&[Some("a"), None, Some("b")]);
        assert_eq!((exit, text.as_str()), (4, "at index 7 the states of nodes 1 and 3 differ"));
        let (exit, text) = code(&[Some("a"), None, Some("a")]);
        assert_eq!(exit, 3);
        assert!(text.starts_with("node 2 could not be compared at index 7"), "{text}");
        assert_eq!(
            code(&[Some("a"), None, Some("b"), Some("a")]).0,
            4,
            "corruption takes precedence"
        );
    }
}
