//! Readiness probe: polls `/readyz` over loopback until it succeeds.

use std::{net::SocketAddr, time::Duration};

use election::NodeId;
use rustix::process::Signal;
use tokio::sync::mpsc;

use super::Event;
use crate::cli::local_http::readiness;

const POLL_INTERVAL: Duration = Duration::from_millis(50);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// Sends `Ready` once the node is ready, unless its process exits first (`process` closes).
pub(super) async fn watch(
    node: NodeId,
    address: SocketAddr,
    process: mpsc::Sender<Signal>,
    events: mpsc::Sender<Event>,
) {
    let mut ticks = tokio::time::interval(POLL_INTERVAL);
    loop {
        tokio::select! {
            () = process.closed() => return,
            _ = ticks.tick() => {}
        }
        let response = readiness(&format!("http://{address}"), PROBE_TIMEOUT).await;
        if response.is_ok_and(|it| it.status.is_success()) {
            // A send fails only when the parent is exiting.
            drop(events.send(Event::Ready { node }).await);
            return;
        }
    }
}
