//! The public certificate by ACME (RFC 8555): the leader orders one for the cluster, and every node serves it.
//!
//! ```text
//! leader:     schedule ──due──► order ◄──HTTPS──► authority
//!                                 │ each step          │ TLS-ALPN-01, to any node
//!                                 ▼                    ▼
//! every node:          the ACME record in the log ──► serving
//! ```
//!
//! Invariants:
//! - The account key and the certificate's key enter the log only sealed.
//! - An attempt is logged before the authority is contacted, so restarts and failovers do not reset the back-off.
//! - An order and its key are logged before it is finalized, so a new leader finishes it instead of ordering again.

mod authority;
mod order;
mod schedule;
mod serving;

use std::{sync::Arc, time::Duration};

use chat::{acme::AcmeRecord, limits::SECOND_US};
use engine::{
    clock::utc::rfc3339,
    config::{Config, TlsClient},
    service::{AcmeStatus, Service},
};
use tokio::{sync::watch, time::sleep};

use self::{
    authority::Authority,
    order::Attempt,
    schedule::{Wanted, next_attempt_s},
    serving::Serving,
};
use crate::NodeError;

/// Interval between checks for due work, a new certificate and lost leadership.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The ACME worker of one node.
#[derive(Debug)]
pub(crate) struct Acme {
    service: Service,
    wanted: Wanted,
    authority: Authority,
    serving: Arc<Serving>,
}

impl Acme {
    /// Makes `listener` serve the certificate and the challenge. Returns `None` if the node does not use ACME.
    pub(crate) fn new(
        config: &Config,
        service: &Service,
        listener: &http_api::Reload,
    ) -> Result<Option<Self>, NodeError> {
        let (TlsClient::Acme, Some(public)) = (&config.tls.client, &config.cluster.public) else {
            return Ok(None);
        };
        let wanted = Wanted {
            name: public.at.host.clone(),
            directory: config.acme.directory.clone(),
            retry_s: config.acme.retry_s,
        };
        let serving = Arc::new(Serving::new(service, &wanted.name, &config.node.data_dir));
        listener.serve_acme(Arc::<Serving>::clone(&serving));
        let authority = Authority::new(config)?;
        Ok(Some(Self { service: service.clone(), wanted, authority, serving }))
    }

    /// Orders and serves certificates until `shutdown` is true.
    pub(crate) async fn run(self, mut shutdown: watch::Receiver<bool>) {
        tokio::select! {
            () = self.serve() => {}
            () = self.order() => {}
            _ = shutdown.wait_for(|is_shutting_down| *is_shutting_down) => {}
        }
    }

    async fn serve(&self) {
        let mut logged = None;
        loop {
            let record = self.service.acme_record();
            let serving_problem = self.serving.update(&record).await.err();
            // A node that is catching up still has an old feature level and old keys, which need no correction.
            let obstacle = self.service.readiness().ok().and_then(|()| self.obstacle());
            // Nodes disagree about the key for a moment after every start, so the log reports only lasting problems.
            if serving_problem != logged {
                if let Some(reason) = &serving_problem {
                    tracing::warn!(reason, "cannot serve the ACME certificate");
                }
                logged.clone_from(&serving_problem);
            }
            *self.service.acme_status() = Some(self.status(&record, serving_problem.or(obstacle)));
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn order(&self) {
        loop {
            sleep(POLL_INTERVAL).await;
            let record = self.service.acme_record();
            let is_due = || self.next_attempt_s(&record) <= now_s(&self.service);
            if !self.service.is_leader() || !is_due() || self.obstacle().is_some() {
                continue;
            }
            let attempt = Attempt::new(&self.service, &self.wanted, &self.authority, &record);
            tokio::select! {
                () = Box::pin(attempt.run()) => {}
                () = self.deposed() => {}
            }
        }
    }

    async fn deposed(&self) {
        while self.service.is_leader() {
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Explains why this node could not order a certificate as the leader.
    fn obstacle(&self) -> Option<String> {
        if let Err(error) = self.service.sealing_key() {
            return Some(error.to_string());
        }
        (!self.service.has_floor()).then(|| self.service.level_refusal().to_string())
    }

    fn next_attempt_s(&self, record: &AcmeRecord) -> u64 {
        let key = self.service.sealing_key().ok().map(|key| key.id());
        let are_all_up = self.service.cluster().nodes.iter().all(|node| node.reachable);
        next_attempt_s(record, &self.wanted, key, are_all_up)
    }

    fn status(&self, record: &AcmeRecord, local_problem: Option<String>) -> AcmeStatus {
        let (now_s, next_s) = (now_s(&self.service), self.next_attempt_s(record));
        let current = self.wanted.adapt(record);
        let certificate = record.certificate.as_ref().filter(|it| it.name == self.wanted.name);
        let last_error = Some(current.attempts.error).filter(|error| !error.is_empty());
        AcmeStatus {
            name: self.wanted.name.clone(),
            directory: self.wanted.directory.clone(),
            issued: certificate.is_some_and(|certificate| certificate.expires_s > now_s),
            ordering: current.order.is_some(),
            failures: current.attempts.failures,
            error: local_problem.or(last_error),
            next_attempt: (next_s > now_s).then(|| rfc3339(next_s.saturating_mul(SECOND_US))),
        }
    }
}

fn now_s(service: &Service) -> u64 {
    service.clock_us() / SECOND_US
}
