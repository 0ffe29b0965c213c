//! Collects the [findings](crate::peers::findings), and derives those that need the state or the service.

mod team;
mod watch;

use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Instant,
};

use advice::{Action, Advice, On};
use chat::{Role, State, Usage, limits::SECOND_US};
use election::Micros;
use replicated_log::{addresses::differences, check::Memory as _, threads::memory::HostMemory};
use tokio::task::spawn_blocking;
use wal::IndexSet;

use crate::{
    clock::host_us,
    peers::{
        findings::{Code, NodeFinding, cluster, drift, exchange::HostReports, host, offsite},
        offsite::{OffsiteStatus, Shipping, Uploading},
    },
    program_name::PROGRAM,
    service::{Caller, ClusterView, ReadError, RequestContext, Service, ServiceError},
    site::site,
};

/// The lost entries that a report describes.
const DESCRIBED_MAX: usize = 8;
/// The use of a fixed limit at which the warning begins.
const USED_PERCENT_MAX: usize = 80;
const MAIL_WAIT_US_MAX: u64 = 600 * SECOND_US;

/// The inputs of the findings that [`Service::watch_findings`] keeps current.
#[derive(Debug, Default)]
pub(crate) struct Checks {
    /// The node is about to store its new address.
    pub(super) is_moving: bool,
    /// The off-site backups of this node, while it leads.
    pub(crate) uploading: Arc<Mutex<Uploading>>,
    /// The findings about this host's former data directories.
    pub(super) old_data: Vec<NodeFinding>,
    /// The result of the last [`Service::scan`].
    scanned: Vec<NodeFinding>,
    reports: HostReports,
}

impl RequestContext {
    /// Returns the findings about this node and the team, with the names and errors that only admins may read.
    ///
    /// # Errors
    /// The caller is not an admin.
    pub async fn node_findings(&self, caller: Caller) -> Result<Vec<NodeFinding>, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let service = self.service.clone();
        let findings = spawn_blocking(move || {
            service.scan();
            let state = service.inner.fold.state().clone();
            let own = service.own_findings(&service.cluster_without_findings(), true);
            [own, service.team_findings(&state, caller.account)].concat()
        });
        Ok(findings.await.map_err(|error| ReadError::Log(error.to_string()))?)
    }
}

impl Service {
    pub(crate) fn checks(&self) -> MutexGuard<'_, Checks> {
        self.shared.checks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the findings of all nodes, and their keyed checksums.
    pub(super) fn with_findings(&self, mut view: ClusterView) -> ClusterView {
        let mut of_hosts = self.own_findings(&view, false);
        let (checks, now) = (self.checks(), Instant::now());
        let own_key = checks.reports.get(view.node, now).map(|it| &it.seal_key);
        for node in view.nodes.iter_mut().filter(|node| node.reachable) {
            let Some(report) = checks.reports.get(node.id, now) else { continue };
            // Under another key every checksum differs, and that key is the finding.
            if Some(&report.seal_key) == own_key {
                node.config.get_or_insert_default().extend(report.checksums.clone());
            }
            if node.id != view.node {
                of_hosts.extend_from_slice(&report.findings);
            }
        }
        drop(checks);
        let findings = [cluster::find(&view), self.core_findings(), of_hosts, drift::find(&view)];
        ClusterView { findings: findings.concat(), ..view }
    }

    /// Runs the checks that are too costly for each request of the status.
    fn scan(&self) {
        let state = self.inner.fold.state().clone();
        let free = [HostMemory.available(), HostMemory.unthrottled()];
        let memory = host::memory(self.inner.me.0, free, self.inner.history.checkpoint_bytes());
        let limits = state.fixed_limits().into_iter().filter_map(limit);
        self.checks().scanned = limits.chain(memory).collect();
    }

    fn core_findings(&self) -> Vec<NodeFinding> {
        let (core, least) = (self.inner.core.borrow().clone(), self.min_delay());
        let settings = core.config.settings;
        let delays = [("dead_after", settings.dead_after), ("solo_after", settings.solo_after)];
        let low = core.storage.room_under_pressure.map(|_| {
            let detail = "a node's disk is nearly full, so each account has a daily quota";
            Code::DiskLow.finding(
                detail,
                Action::FreeSpace(
                    "wherever little is left, delete other files or enlarge the disk".to_owned(),
                )
                .on(On::All),
            )
        });
        delays
            .into_iter()
            .filter_map(|(name, it)| short_delay(name, it, least))
            .chain(low)
            .collect()
    }

    /// The findings about this node's host and state.
    fn own_findings(&self, view: &ClusterView, for_admin: bool) -> Vec<NodeFinding> {
        let (parts, id) = (&self.inner, view.node);
        let (config, now_us) = (parts.core.borrow().clone().config, parts.clock.cluster_time_us());
        let mut found = host::find(view, now_us, host_us());
        found.extend_from_slice(&self.checks().scanned);
        found.extend_from_slice(&self.checks().old_data);
        // The entries of other nodes are only hints for dialing. A node that is catching up has outdated addresses.
        let is_settled = !self.checks().is_moving && self.can_serve();
        let moved =
            differences(&parts.addresses, &config).into_iter().find(|it| it.node == parts.me);
        found.extend(moved.filter(|_| is_settled).map(|it| {
            Code::AddressChanged.finding(it.to_string(), site().move_node(id.into())).on(id)
        }));
        found.extend(self.recheck_finding(for_admin));
        found.extend(self.offsite_findings(view, now_us));
        let lost = parts.history.lost();
        let state = parts.fold.state();
        found.extend(describe_lost(&state, &lost).map(|lost| {
            let lost = if for_admin { &lost } else { "some messages or files" };
            damage(id, lost, config.is_single_node())
        }));
        found.extend(state.awaits_confirmation().then(|| {
            let detail = "no date is confirmed: existing messages and files expire only after a whole period of uptime";
            Code::RetentionUnconfirmed.finding(detail, Advice::confirm_date())
        }));
        found.extend(view.retention_overdue_h.map(|hours| {
            let detail =
                format!("retention is overdue by {hours} h, because downtime does not count");
            Code::RetentionOverdue.finding(detail, Advice::confirm_date())
        }));
        if self.mailer().is_ok() {
            let oldest_us = state.waiting_mails(now_us).next().map(|(_, mail)| mail.created_us);
            let waited_us = oldest_us.map_or(0, |it| now_us.saturating_sub(it));
            found.extend(mail_queue(state.settings().email_paused, waited_us));
            found.extend(state.alert_recipients().next().is_none().then(|| {
                let detail = "no owner has a confirmed e-mail address, so nobody gets alerts";
                Code::NoAlertRecipient
                    .finding(detail, "an owner must add one in their account settings")
            }));
        }
        found
    }

    pub(super) fn offsite_status(&self) -> Option<OffsiteStatus> {
        let shipping = self.own_shipping().or_else(|| self.reported_shipping());
        OffsiteStatus::of(&self.offsite(), shipping, self.inner.clock.cluster_time_us())
    }

    pub(crate) fn reported_shipping(&self) -> Option<Shipping> {
        self.checks().reports.shipping(Instant::now())
    }

    fn own_shipping(&self) -> Option<Shipping> {
        let uploading = Arc::clone(&self.checks().uploading);
        uploading.lock().unwrap_or_else(PoisonError::into_inner).shipping
    }

    fn offsite_findings(&self, view: &ClusterView, now_us: u64) -> Vec<NodeFinding> {
        // A node that is catching up has an outdated record.
        if !self.can_serve() {
            return Vec::new();
        }
        let is_exposed = view.backup.as_ref().is_some_and(|it| it.shares_data_disk);
        let (record, uploading) = (self.offsite(), Arc::clone(&self.checks().uploading));
        let mut found = offsite::of_cluster(&record, is_exposed, now_us);
        if self.is_leader() {
            let uploading = uploading.lock().unwrap_or_else(PoisonError::into_inner);
            found.extend(offsite::of_leader(&record, &uploading, view.node, now_us));
        }
        found
    }

    fn recheck_finding(&self, for_admin: bool) -> Option<NodeFinding> {
        let sso = self.sso().ok()?;
        let error = sso.recheck_error.lock().unwrap_or_else(PoisonError::into_inner).clone()?;
        let detail =
            if for_admin { &error } else { "a recheck at the single sign-on provider has failed" };
        let fix =
            "nobody loses access while the check fails; check the provider, and [sso] or [ldap]";
        Some(Code::RecheckFailing.finding(detail, fix).on(self.inner.me.0))
    }
}

/// Names the messages to which these entries belong. Returns `None` if there are none, or they are all deleted.
pub(super) fn describe_lost(state: &State, lost: &IndexSet) -> Option<String> {
    let mut indexes = lost.range(0, u64::MAX);
    let described = indexes.by_ref().take(DESCRIBED_MAX);
    let mut items: Vec<_> = described.filter_map(|index| state.describe_live(index)).collect();
    items.dedup();
    let more = indexes.count();
    items.extend((more > 0).then(|| format!("{more} more messages or file chunks")));
    (!items.is_empty()).then(|| items.join(", "))
}

fn damage(id: u64, lost: &str, is_single_node: bool) -> NodeFinding {
    let first = if is_single_node {
        ""
    } else {
        "start any node that is down, which repairs it. Otherwise, "
    };
    let detail = format!(
        "the disk of node {id} cannot read {lost}, and no running node has a copy; new backups may lack that, and \
         while a history file has read errors, the erasure of deleted content in it waits"
    );
    let fix = format!(
        "{first}keep your last complete backup, and have each such message deleted by its author or with `chatctl delete \
         --everyone ID`. `{PROGRAM} recover` copies all other data to a new disk"
    );
    Code::ContentDamaged.finding(detail, fix).on(id).failed_if(true)
}

/// Older releases accepted delays that the heartbeat cannot support.
fn short_delay(name: &str, delay: Micros, least: Micros) -> Option<NodeFinding> {
    (delay < least).then(|| {
        Code::DelayTooShort.finding(
            format!("{name} is {} ms, so healthy nodes can count as failed", delay.0 / 1_000),
            Advice::run(format!("chatctl cluster set {name} {}ms", least.0 / 1_000)),
        )
    })
}

fn mail_queue(is_paused: bool, waited_us: u64) -> Option<NodeFinding> {
    if is_paused {
        let detail = "e-mail is paused, as it is after a restore, so owners get no alerts";
        let fix = Advice::run("chatctl admin settings --email on");
        return Some(Code::MailPaused.finding(detail, fix));
    }
    (waited_us > MAIL_WAIT_US_MAX).then(|| {
        let fix =
            Advice::run("chatctl admin email").then("correct the cause in the relay's response");
        Code::MailDelayed.finding("a mail has waited for more than 10 minutes", fix)
    })
}

fn limit(Usage { what, used, limit }: Usage) -> Option<NodeFinding> {
    let detail = format!("the team has {used} of {limit} supported {what}");
    let fix = "see /help/operations/sizing#fixed-limits";
    (used >= limit / 100 * USED_PERCENT_MAX).then(|| Code::LimitNear.finding(detail, fix))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_begin_before_a_limit_runs_out() {
        let warns = |used| limit(Usage { what: "files", used, limit: 1_000 }).is_some();
        assert_eq!([799, 800].map(warns), [false, true]);
    }

    #[test]
    fn a_stored_delay_below_the_minimum_is_found() {
        let found =
            |ms| short_delay("dead_after", Micros::from_millis(ms), Micros::from_millis(200));
        assert_eq!(found(1).unwrap().command.unwrap(), "chatctl cluster set dead_after 200ms");
        assert_eq!(found(200), None);
    }

    #[test]
    fn a_pause_explains_a_long_wait_of_mail() {
        assert_eq!(mail_queue(false, MAIL_WAIT_US_MAX), None);
        assert_eq!(mail_queue(false, MAIL_WAIT_US_MAX + 1).unwrap().code, "mail_delayed");
        assert_eq!(mail_queue(true, MAIL_WAIT_US_MAX + 1).unwrap().code, "mail_paused");
    }
}
