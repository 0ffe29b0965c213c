//! Checks that all nodes have the same seal key, and that it opens all secrets. A cluster without any key needs none.

use super::{CheckResult, Verdict};
use crate::{ClusterStatus, NodeStatus, command::cluster::secrets};

pub(super) fn check(status: &ClusterStatus) -> Vec<CheckResult> {
    let nodes: Vec<&NodeStatus> = status.nodes.iter().filter(|node| node.reachable).collect();
    let holders = |key: &str| nodes.iter().filter(|node| node.seal_key() == Some(key)).count();
    // Of equally common keys, `max_by_key` returns the last, so this prefers the first node's.
    let keys = nodes.iter().rev().filter_map(|node| node.seal_key());
    let needed = status.seal_keys().into_iter().rev().max_by_key(|key| holders(key));
    let Some(expected) = needed.or_else(|| keys.max_by_key(|key| holders(key))) else {
        return Vec::new();
    };
    let holder = nodes.iter().find(|node| node.seal_key() == Some(expected));
    let source = holder
        .map_or_else(|| "your copy of the keys".to_owned(), |node| format!("node {}", node.id));
    let (verdict, reason) = match status.sealed_with() {
        Some(_) => (Verdict::Fail, format!("the cluster's secrets need key {expected}")),
        None => (Verdict::Warn, format!("{source} has key {expected}")),
    };
    let differing = nodes.iter().filter(|node| node.seal_key() != Some(expected)).map(|node| {
        let own = node.seal_key();
        let own = own.map_or_else(|| "no seal key".to_owned(), |key| format!("seal key {key}"));
        let detail = format!("it has {own}, but {reason}");
        CheckResult::new("seal", &format!("node {}", node.id), verdict, detail)
            .fix(format!("copy seal.key from {source} into the directory of this node's node.key"))
    });
    let mut lines: Vec<_> = differing.collect();
    lines.extend(secrets::missing_keys(status).into_iter().map(|key| {
        let detail = format!("some secrets need seal key {key}, which no running node has");
        CheckResult::new("seal", "cluster", Verdict::Fail, detail)
            .fix("if that key is lost or was replaced, run `chatctl cluster drop-secrets`")
    }));
    if lines.is_empty() {
        let detail = format!("every running node has seal key {expected}");
        lines.push(CheckResult::new("seal", "cluster", Verdict::Pass, detail));
    }
    lines
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// The result for three running nodes with these keys, and a fourth that is down.
    fn verdicts(sealed_with: Option<&str>, keys: [Option<&str>; 3]) -> Vec<String> {
        let node = |(id, key)| json!({"id": id, "reachable": true, "seal_key": key});
        let nodes: Vec<_> = (1..).zip(keys).map(node).chain([json!({"id": 4})]).collect();
        let status = json!({"cluster": "x", "sealed_with": sealed_with, "nodes": nodes});
        let lines = check(&serde_json::from_value(status).unwrap());
        lines.iter().map(|line| format!("{} {:?}", line.subject, line.verdict)).collect()
    }

    #[test]
    fn a_node_with_another_key_or_none_is_named() {
        let (a, b) = (Some("aa"), Some("bb"));
        assert!(verdicts(None, [None; 3]).is_empty());
        assert_eq!(verdicts(a, [a; 3]), ["cluster Pass"]);
        assert_eq!(verdicts(None, [b, a, a]), ["node 1 Warn"]);
        assert_eq!(verdicts(None, [None, a, None]), ["node 1 Warn", "node 3 Warn"]);
        assert_eq!(verdicts(b, [b, a, a]), ["node 2 Fail", "node 3 Fail"]);
        assert_eq!(
            verdicts(a, [None; 3]),
            ["node 1 Fail", "node 2 Fail", "node 3 Fail", "cluster Fail"]
        );
    }
}
