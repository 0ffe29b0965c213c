//! Describes a node's links and disk, for `cluster status` and `doctor`.

use crate::{LinkStatus, NodeStatus, output::visible_line};

/// Returns a line such as "fsync 1.2 ms; to node 2: 98 ms, 1 % loss; to node 3: down (udp)", if the node reports it.
pub(in crate::command) fn measurements(node: &NodeStatus) -> Option<String> {
    let fsync = node.fsync_ms().map(|ms| format!("fsync {}", millis(ms)));
    let links =
        node.links().into_iter().map(|link| format!("to node {}: {}", link.node, state(&link)));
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
