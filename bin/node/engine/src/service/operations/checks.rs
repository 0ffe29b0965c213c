//! The problems that a node finds in itself and in the state, for `chatctl doctor`.

mod team;

use chat::{AccountId, Role, State, Usage};
use replicated_log::{addresses::differences, check::Memory as _};
use serde::Serialize;
use tokio::task::spawn_blocking;
use wal::IndexSet;

use crate::{
    allocator::NodeMemory,
    program_name::PROGRAM,
    service::{Caller, ReadError, RequestContext, Service, ServiceError},
    units::format_size,
    wording,
};

/// The lost entries that a report describes.
const DESCRIBED_MAX: usize = 8;
/// The use of a fixed limit at which the warning begins.
const USED_PERCENT_MAX: usize = 80;
/// The free memory that a node should have per byte of its checkpoint: the copy of the state that checks it takes a
/// little over two, and the rest leaves time to add more.
const MEMORY_PER_CHECKPOINT_BYTE: u64 = 4;
const MEMORY_BYTES_MIN: u64 = 64 << 20;

/// A problem on one node.
#[derive(Debug, Serialize, utoipa::ToSchema)]
pub struct NodeFinding {
    /// `damage`, `address`, `memory` or `limits`; for the whole team `bots`, `email`, `sign-in`, `invites` or `expiry`.
    pub check: &'static str,
    /// Whether something is broken. Otherwise this is a warning.
    pub failed: bool,
    /// The problem, in English.
    pub detail: String,
    /// Its fix, in English.
    pub fix: String,
}

impl RequestContext {
    /// Checks this node for damage, changed addresses, and limits that are near.
    ///
    /// # Errors
    /// The caller is not an admin.
    pub async fn node_findings(&self, caller: Caller) -> Result<Vec<NodeFinding>, ServiceError> {
        self.require_role(caller, Role::Admin).await?;
        let service = self.service.clone();
        let findings = spawn_blocking(move || service.findings(caller.account)).await;
        Ok(findings.map_err(|error| ReadError::Log(error.to_string()))?)
    }
}

impl Service {
    fn findings(&self, admin: AccountId) -> Vec<NodeFinding> {
        let (parts, core) = (&self.inner, self.inner.core.borrow().clone());
        let state = parts.fold.state().clone();
        let lost = describe_lost(&state, &parts.history.lost());
        let addresses = differences(&parts.addresses, &core.config).into_iter();
        let memory =
            NodeMemory.available().and_then(|it| memory(it, parts.history.checkpoint_bytes()));
        lost.map(|lost| damage(&lost, core.config.is_single_node()))
            .into_iter()
            .chain(
                addresses.map(|it| warning("address", it.to_string(), &wording::address_fix(it))),
            )
            .chain(memory)
            .chain(state.fixed_limits().into_iter().filter_map(limit))
            .chain(self.team_findings(&state, admin))
            .chain(self.expiry_finding(&state))
            .collect()
    }

    fn expiry_finding(&self, state: &State) -> Option<NodeFinding> {
        let is_logged = state.uptime().is_some();
        let detail = if !is_logged && state.uncertain_since_us().is_some() {
            "release 0.6.0 has left the time uncertain: newer messages do not expire, and no undo period ends"
        } else if !self.awaits_confirmation(state) {
            return None;
        } else if is_logged {
            "no date is confirmed: existing messages and files expire only after a whole period of uptime"
        } else {
            "below feature level 17, retention waits for a whole period after each restart of the leader"
        };
        Some(warning(
            "expiry",
            detail.to_owned(),
            "check the date, and run `chatctl cluster confirm-time` as an owner",
        ))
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

fn damage(lost: &str, is_single_node: bool) -> NodeFinding {
    let first = if is_single_node {
        ""
    } else {
        "start any node that is down, which repairs it. Otherwise, "
    };
    NodeFinding {
        check: "damage",
        failed: true,
        detail: format!(
            "the disk cannot read {lost}, and no running node has a copy; new backups may lack that"
        ),
        fix: format!(
            "{first}keep your last complete backup, and have each such message deleted by its author or with `chatctl delete \
             --everyone ID`. `{PROGRAM} recover` copies all other data to a new disk"
        ),
    }
}

fn memory(available: u64, checkpoint_bytes: u64) -> Option<NodeFinding> {
    let wanted = checkpoint_bytes * MEMORY_PER_CHECKPOINT_BYTE + MEMORY_BYTES_MIN;
    let (has, needs) = (format_size(available), format_size(wanted));
    let detail =
        format!("{has} of memory are available, and a state of this size should have {needs}");
    (available < wanted)
        .then(|| warning("memory", detail, "add memory before checkpoints fail their check"))
}

fn limit(Usage { what, used, limit }: Usage) -> Option<NodeFinding> {
    let detail = format!("the team has {used} of {limit} supported {what}");
    let fix = "see \"Fixed limits\" in the manual's page on sizing";
    (used >= limit / 100 * USED_PERCENT_MAX).then(|| warning("limits", detail, fix))
}

fn warning(check: &'static str, detail: String, fix: &str) -> NodeFinding {
    NodeFinding { check, failed: false, detail, fix: fix.to_owned() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warnings_begin_before_memory_or_a_limit_runs_out() {
        let warns = |used| limit(Usage { what: "files", used, limit: 1_000 }).is_some();
        assert_eq!([799, 800].map(warns), [false, true]);
        assert_eq!([3, 5].map(|gib: u64| memory(gib << 30, 1 << 30).is_some()), [true, false]);
    }
}
