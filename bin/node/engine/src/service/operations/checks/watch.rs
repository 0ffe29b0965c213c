//! The periodic part of the findings: the costly checks, the broadcast to the other nodes, and the log.

use std::time::Duration;

use bytes::Bytes;
use tokio::{
    sync::{mpsc, watch},
    task::spawn_blocking,
    time::{Instant, sleep},
};

use crate::{
    config::Config,
    peers::findings::{
        drift::SettingHashes,
        exchange::{HostReport, INTERVAL},
        host,
    },
    seal::key_name,
    service::Service,
};

const SCAN_INTERVAL: Duration = Duration::from_mins(1);
const LOG_INTERVAL: Duration = Duration::from_hours(24);

impl Service {
    /// Keeps this node's findings current here and on its peers, until `stop` is true.
    pub async fn watch_findings(
        self,
        config: Config,
        peers: mpsc::Sender<Bytes>,
        mut stop: watch::Receiver<bool>,
    ) {
        let settings = SettingHashes::read(&config);
        let (mut scan_at, mut log_at, mut logged) = (Instant::now(), Instant::now(), Vec::new());
        loop {
            if scan_at <= Instant::now() {
                let service = self.clone();
                drop(spawn_blocking(move || service.scan()).await);
                scan_at = Instant::now() + SCAN_INTERVAL;
            }
            let (view, key) = (self.cluster_without_findings(), self.seal_key().ok());
            let mut findings = self.own_findings(&view, false);
            // Each node derives the findings about the whole cluster itself.
            findings.retain(|it| it.node.is_some());
            let report = HostReport {
                node: view.node,
                findings,
                seal_key: key.as_ref().map(|key| key_name(&key.id())),
                checksums: key.map(|key| settings.checksums(&key)).unwrap_or_default(),
                shipping: self.own_shipping(),
            };
            let packet = report.encode();
            self.receive_findings(&packet);
            drop(peers.try_send(packet));

            // A failure is logged where it occurs, but nothing occurs before an expiry.
            let expiries = host::expiries(&view, self.inner.clock.cluster_time_us());
            if expiries != logged || log_at <= Instant::now() {
                for found in &expiries {
                    tracing::warn!(code = found.code, "{}. {}", found.detail, found.fix);
                }
                (logged, log_at) = (expiries, Instant::now() + LOG_INTERVAL);
            }
            tokio::select! {
                () = sleep(INTERVAL) => {}
                _ = stop.wait_for(|stop| *stop) => return,
            }
        }
    }

    pub(crate) fn receive_findings(&self, packet: &[u8]) {
        self.checks().reports.receive(packet, std::time::Instant::now());
    }
}
