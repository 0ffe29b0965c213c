//! The check for nodes whose history has forked.

use serde_json::Value;

use super::{CheckResult, Verdict};
use crate::ClusterStatus;

/// One failed check for each forked node.
pub(super) fn lines(status: &ClusterStatus) -> impl Iterator<Item = CheckResult> {
    let forks = status.more.get("forks").and_then(Value::as_array).into_iter().flatten();
    forks.filter_map(|fork| {
        let (node, index) = (fork["node"].as_u64()?, fork["index"].as_u64()?);
        let detail = format!(
            "node {node} has a forked history: its committed entries differ from the cluster's at index {index}"
        );
        Some(CheckResult::new("history", "cluster", Verdict::Fail, detail).fix(format!(
            "on node {node}, save its messages with `node salvage`, move its data directory aside and create an \
             empty one; then run `chatctl cluster replace {node}` and start it"
        )))
    })
}
