//! Node readiness and cluster status.

use std::sync::{MutexGuard, PoisonError};

use advice::{Advice, On};
use election::{Index, NodeId};
use replicated_log::{node::corruption, peers::links::Cause};

use crate::{
    clock::utc::rfc3339_seconds,
    config::ClientUrl,
    peers::{ClusterView, certificate::PublicCertificate, cluster_status, timeline::TimelineEvent},
    seal::key_name,
    service::{RequestContext, Service, ServiceError, error::Kind},
    site::site,
};

/// The client port of another member.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct PeerEndpoint {
    /// The member.
    pub node: NodeId,
    /// Its client URL.
    pub url: ClientUrl,
}

impl Service {
    /// Returns the cluster status as this node sees it.
    #[must_use]
    pub fn cluster(&self) -> ClusterView {
        self.with_findings(self.cluster_without_findings())
    }

    pub(in crate::service) fn cluster_without_findings(&self) -> ClusterView {
        let core = self.inner.core.borrow().clone();
        let seal_keys: Vec<_> = self.inner.fold.state().seal_keys().iter().map(key_name).collect();
        let overdue_s = self.metrics().jobs.retention_overdue.get();
        let overdue_h = overdue_s / 3_600;
        let certificates = &self.metrics().certificates;
        let mut view =
            cluster_status(&self.inner.cluster_name, self.inner.me.0, &self.inner.reports, &core);
        for node in &mut view.nodes {
            node.client = self.client_url(NodeId(node.id), &node.client);
        }
        let recorded_id = self.inner.fold.state().highest_node_id();
        let legal_hold = self.inner.fold.state().has_legal_hold();
        ClusterView {
            highest_node_id: view.nodes.iter().map(|node| node.id).chain([recorded_id]).max(),
            legal_hold,
            times_stand: self.inner.clock.frozen_timestamps(),
            expiry_delay_s: (overdue_s > 0).then_some(overdue_s),
            clock_difference_s: self.clock_difference_s(),
            public: self.inner.public.clone(),
            certificate_fault: self.certificate_fault().clone(),
            public_certificate: certificates.public().and_then(|chain| {
                let expires = rfc3339_seconds(chain.expires_s)?;
                Some(PublicCertificate { expires, chain_complete: chain.is_complete })
            }),
            node_certificate_expires: certificates.own_expiry_s().and_then(rfc3339_seconds),
            ca_expires: certificates.ca_expiry_s().and_then(rfc3339_seconds),
            acme: self.acme_status().clone(),
            sealed_with: seal_keys.first().cloned(),
            seal_keys,
            retention_overdue_h: (overdue_h > 0).then_some(overdue_h),
            backup: self.backup_status().clone(),
            offsite: self.offsite_status(),
            timeline_tag: self.inner.timeline.tag(),
            ..view
        }
    }

    /// Returns the recent failures and failovers, oldest first.
    #[must_use]
    pub fn timeline(&self) -> Vec<TimelineEvent> {
        self.inner.timeline.events()
    }

    /// The error that prevents new certificates from being used, if any.
    pub fn certificate_fault(&self) -> MutexGuard<'_, Option<String>> {
        self.shared.certificate_fault.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The public addresses of the cluster's nodes.
    #[must_use]
    pub fn clients(&self) -> Vec<String> {
        let core = self.inner.core.borrow();
        let config = &core.config;
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        members.map(|member| self.client_url(member.node, &member.client)).collect()
    }

    /// The client ports of the other members.
    #[must_use]
    pub fn peer_endpoints(&self) -> Vec<PeerEndpoint> {
        let core = self.inner.core.borrow();
        let config = &core.config;
        let members = config.voters.iter().chain(&config.learners).chain(&config.known);
        let peers = members.filter(|member| member.node != self.inner.me);
        peers
            .filter_map(|it| Some(PeerEndpoint { node: it.node, url: it.client.parse().ok()? }))
            .collect()
    }

    /// Records why a peer whose link is down cannot be reached, as far as its client port shows.
    pub fn record_probe(&self, peer: NodeId, cause: Option<Cause>) {
        self.inner.reports.set_probed(peer, cause);
    }

    /// Whether this node is in contact with a leader and has caught up. Unlike [`Self::readiness`], this does not
    /// flicker while entries are being applied.
    #[must_use]
    pub fn can_serve(&self) -> bool {
        let core = self.inner.core.borrow().clone();
        core.leader.is_some_and(|leader| !self.inner.reports.is_silent(leader))
            && core.outage().is_none()
            && core.ready_index.is_some_and(|index| self.applied_index() >= index.0)
            && !self.inner.history.is_transferring()
    }

    /// The URL to advertise for a member that has the URL `logged` in the log.
    pub(crate) fn client_url(&self, node: NodeId, logged: &str) -> String {
        let configured = self.inner.client_urls.iter().find(|(id, _)| *id == node);
        configured.map_or(logged, |(_, url)| url).to_owned()
    }

    /// Whether a leader is sending this node its data. The node learns that it is a member only from that.
    #[must_use]
    pub fn is_catching_up(&self) -> bool {
        let has_leader = self.inner.core.borrow().leader.is_some();
        has_leader || self.inner.history.is_transferring()
    }

    /// Returns admission instructions if this node has not been admitted yet.
    #[must_use]
    pub fn awaits_admission(&self) -> Option<String> {
        let is_catching_up = self.is_catching_up();
        let (me, admission, core) =
            (self.inner.me, &self.inner.admission, self.inner.core.borrow());
        let is_id_taken = core.config.member(me).is_some();
        core.is_joining.then(|| {
            if is_catching_up {
                format!("node {me} was admitted, and is copying the data")
            } else if let Some(down) = &core.down {
                // Admission needs a leader.
                format!("node {me} cannot be admitted while {down}")
            } else if is_id_taken {
                let problem = format!(
                    "node {me} waits to be admitted: the cluster knows it with another disk"
                );
                site().empty_member(me.0, On::Here).after(problem)
            } else {
                // The node knows only the founders, so the cluster may have it as a member.
                let advice = if site().can_invite {
                    site().former_disk(me.0)
                } else {
                    site().non_member(me.0, On::Here, Some(Advice::run(admission)))
                };
                advice.after(format_args!("node {me} waits to be admitted"))
            }
        })
    }

    /// Whether the node knows a leader, has caught up since startup, and has applied an entry of the leader's term.
    fn is_ready(&self) -> bool {
        let (commit, term, leader, ready_index) = {
            let core = self.inner.core.borrow();
            (core.commit, core.term, core.leader, core.ready_index)
        };
        let applied = self.inner.fold.applied();
        // A learner never campaigns, so it still knows a leader that it has lost.
        leader.is_some_and(|leader| !self.inner.reports.is_silent(leader))
            && commit > Index(0)
            && applied >= commit.0
            && ready_index.is_some_and(|ready_index| applied >= ready_index.0)
            && self.inner.store.reader.term_of(commit.0) == Some(term.0)
            && !*self.inner.draining.borrow()
            && !self.inner.history.is_transferring()
            && self.repair_reason().is_none()
            && self.inner.core.borrow().stuck.is_none()
            && self.inner.log.check_not_outvoted().is_ok()
    }

    /// Returns the reason for not being ready while part of the log is unreadable.
    fn repair_reason(&self) -> Option<String> {
        let entries = corruption::count(&self.inner.store.reader.faulty());
        let plural = if entries == 1 { "y" } else { "ies" };
        (entries > 0).then(|| {
            format!("repairing: fetching {entries} unreadable log entr{plural} from other nodes")
        })
    }

    /// Returns the reason and the fix if chat is down, or this node is stuck.
    fn down_reason(&self) -> Option<String> {
        self.inner.core.borrow().outage().as_deref().map(str::to_owned)
    }

    /// Checks that the node knows a leader and has caught up.
    ///
    /// # Errors
    /// The node is not ready. The message gives the reason and the fix.
    pub fn readiness(&self) -> Result<(), ServiceError> {
        if self.is_ready() {
            return Ok(());
        }
        let reason = [Self::awaits_admission, Self::repair_reason, Self::down_reason];
        let reason = reason.into_iter().find_map(|reason| reason(self));
        Err(ServiceError::unavailable(
            "not_ready",
            reason.unwrap_or_else(|| {
                "this node knows no leader, or has not caught up with it".to_owned()
            }),
        ))
    }
}

impl RequestContext {
    /// Returns this node's state hash as of `index`, for comparing nodes at the same index.
    ///
    /// # Errors
    /// The entry is not applied in time, or its hash is no longer kept.
    pub async fn hash_at(&self, index: u64) -> Result<u64, ServiceError> {
        self.service.applied(index, self.deadline).await?;
        self.service.inner.fold.applier.hash_at(index).ok_or_else(|| {
            ServiceError::new(
                Kind::NotFound,
                "hash_gone",
                format!("this node no longer knows the hash of its state at index {index}"),
                "use a newer index",
            )
        })
    }
}
