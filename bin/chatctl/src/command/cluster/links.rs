//! Describes a node's links and disk, for `cluster status` and `doctor`.

use crate::{LinkStatus, NodeStatus, output::visible_line};

/// Returns a line such as "fsync 1.2 ms; to node 2: 98 ms, 1 % loss; to node 3: down (udp)", if the node reports it.
pub(in crate::command) fn measurements(node: &NodeStatus) -> Option<String> {
    let fsync = node.fsync_ms.map(|ms| format!("fsync {}", millis(ms)));
    let links = node.links.iter().map(|link| format!("to node {}: {}", link.node, state(link)));
    let parts: Vec<String> = fsync.into_iter().chain(links).collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}

fn state(link: &LinkStatus) -> String {
    match link.rtt_ms.zip(link.loss_percent) {
        Some((rtt_ms, loss)) => format!("{}, {loss} % loss", millis(rtt_ms)),
        None => format!("down ({})", visible_line(link.cause.as_deref().unwrap_or("no response"))),
    }
}

fn millis(ms: f64) -> String {
    format!("{ms:.*} ms", usize::from(ms < 10.0))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_short_times_have_a_decimal() {
        let links = json!([{"node": 1, "up": true, "rtt_ms": 300, "loss_percent": 1.5}]);
        let node = serde_json::from_value(json!({"id": 2, "fsync_ms": 0.31, "links": links}));
        assert_eq!(
            measurements(&node.unwrap()).unwrap(),
            "fsync 0.3 ms; to node 1: 300 ms, 1.5 % loss"
        );
    }
}
