//! Findings: the conditions that need an operator, each with its fix. Clients, the metric and the owners' mail all show
//! this one list.
//!
//! `cluster`, `clocks` and `drift` derive findings from the reports that every node has. `host` derives those that only their own
//! node can see, and `exchange` carries them to the others.
//!
//! Invariants:
//! - A released code keeps its meaning.
//! - Members can read the cluster status, so its findings name no person, address or message.
//! - A text changes only with its condition, because each change is a frame to every browser.

pub(crate) mod clocks;
pub(crate) mod cluster;
pub(crate) mod drift;
pub(crate) mod exchange;
pub(crate) mod host;
pub(crate) mod offsite;

use advice::Advice;
use serde::{Deserialize, Serialize};

/// The urgency of a finding.
#[derive(Clone, Copy, Debug, Deserialize, Eq, PartialEq, Serialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum Severity {
    /// It is only listed.
    Notice,
    /// Owners see a banner.
    Warning,
    /// Owners also get a mail, once it has lasted for 15 minutes.
    Serious,
}

/// A condition that needs an operator.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize, utoipa::ToSchema)]
pub struct NodeFinding {
    /// The stable name of the condition, such as `node_down`. Later releases add codes.
    pub code: String,
    /// Its urgency.
    pub severity: Severity,
    /// The check under which `chatctl doctor` lists it, such as `damage`.
    pub check: String,
    /// Whether something is broken, so that `chatctl doctor` fails.
    pub failed: bool,
    /// The affected node; null for the whole cluster.
    pub node: Option<u64>,
    /// The problem, in English.
    pub detail: String,
    /// Its fix, in English.
    pub fix: String,
    /// The command with which `fix` begins; null unless it has no condition and loses nothing.
    pub command: Option<String>,
}

macro_rules! codes {
    ($($variant:ident $name:literal $severity:ident $check:literal;)*) => {
        #[derive(Clone, Copy, Debug)]
        pub(crate) enum Code { $($variant),* }

        /// The name, severity and check of each [`Code`], in the same order.
        pub(crate) const CODES: &[(&str, Severity, &str)] = &[$(($name, Severity::$severity, $check)),*];
    };
}

codes! {
    NodeDown "node_down" Serious "network";
    LinkDown "link_down" Serious "network";
    NodeSlow "node_slow" Notice "links";
    NodeDrained "node_drained" Notice "nodes";
    NodeWaiting "node_waiting" Notice "nodes";
    TwoNodes "two_nodes" Notice "nodes";
    NodeTooOld "node_too_old" Serious "level";
    LevelTooLow "level_too_low" Serious "level";
    LevelHeld "level_held" Notice "level";
    AddressChanged "address_changed" Warning "address";
    HistoryForked "history_forked" Serious "history";
    ForkUnsalvaged "fork_unsalvaged" Warning "old-data";
    OldDataKept "old_data_kept" Notice "old-data";
    DiskLost "disk_lost" Serious "nodes";
    DiskLow "disk_low" Serious "disk";
    DiskFull "disk_full" Serious "disk";
    DiskStalled "disk_stalled" Serious "disk";
    LogDamaged "log_damaged" Serious "repair";
    ContentDamaged "content_damaged" Serious "damage";
    CheckpointFailing "checkpoint_failing" Serious "state";
    CheckpointDiffers "checkpoint_differs" Serious "state";
    MemoryLow "memory_low" Serious "memory";
    MemoryThrottled "memory_throttled" Warning "memory";
    LimitNear "limit_near" Warning "limits";
    FenceFailed "fence_failed" Serious "fence";
    FenceTimeoutUnset "fence_timeout_unset" Notice "fence";
    DelayTooShort "delay_too_short" Notice "settings";
    ClocksDiffer "clocks_differ" Serious "clock";
    ClockUntrusted "clock_untrusted" Warning "clock";
    TimestampsFrozen "timestamps_frozen" Notice "times";
    RetentionUnconfirmed "retention_unconfirmed" Warning "expiry";
    RetentionOverdue "retention_overdue" Warning "expiry";
    ConfigDrift "config_drift" Warning "config";
    SealKeyDiffers "seal_key_differs" Serious "seal";
    SealKeyMissing "seal_key_missing" Serious "seal";
    CertificateExpiring "certificate_expiring" Serious "tls";
    CertificateUnusable "certificate_unusable" Serious "reload";
    PublicCertificateDue "public_certificate_due" Warning "public";
    PublicCertificateExpiring "public_certificate_expiring" Serious "public";
    ChainMissing "chain_missing" Warning "chain";
    AcmePending "acme_pending" Notice "acme";
    AcmeFailed "acme_failed" Serious "acme";
    BackupPending "backup_pending" Notice "backup";
    BackupFailed "backup_failed" Serious "backup";
    BackupOverdue "backup_overdue" Serious "backup";
    BackupRepaired "backup_repaired" Notice "backup";
    BackupBroken "backup_broken" Serious "backup";
    OffsiteUnset "offsite_unset" Notice "offsite";
    OffsiteLapsed "offsite_lapsed" Serious "offsite";
    OffsitePending "offsite_pending" Notice "offsite";
    OffsiteFailed "offsite_failed" Serious "offsite";
    OffsiteOverdue "offsite_overdue" Serious "offsite";
    OffsiteBehind "offsite_behind" Serious "offsite";
    OffsiteDamaged "offsite_damaged" Serious "offsite";
    OffsiteConflict "offsite_conflict" Serious "offsite";
    OffsiteNotDeleting "offsite_not_deleting" Warning "offsite";
    OffsiteOtherSeries "offsite_other_series" Notice "offsite";
    MailPaused "mail_paused" Notice "email";
    MailDelayed "mail_delayed" Warning "email";
    NoAlertRecipient "no_alert_recipient" Notice "alerts";
    RecheckFailing "recheck_failing" Warning "recheck";
    BotProblem "bot_problem" Notice "bots";
    MailProblem "mail_problem" Notice "email";
    SignInProblem "sign_in_problem" Notice "sign-in";
    InviteProblem "invite_problem" Notice "invites";
}

impl Severity {
    pub(crate) const fn name(self) -> &'static str {
        match self {
            Self::Notice => "notice",
            Self::Warning => "warning",
            Self::Serious => "serious",
        }
    }
}

impl Code {
    pub(crate) const fn check(self) -> &'static str {
        CODES[self as usize].2
    }

    /// Creates a finding about the whole cluster.
    pub(crate) fn finding(self, detail: impl Into<String>, fix: impl Into<Advice>) -> NodeFinding {
        let ((code, severity, check), fix) = (CODES[self as usize], fix.into());
        NodeFinding {
            code: code.to_owned(),
            severity,
            check: check.to_owned(),
            failed: false,
            node: None,
            detail: detail.into(),
            command: fix.command().map(str::to_owned),
            fix: fix.to_string(),
        }
    }
}

impl NodeFinding {
    pub(crate) fn on(self, node: u64) -> Self {
        Self { node: Some(node), ..self }
    }

    pub(crate) fn failed_if(self, failed: bool) -> Self {
        Self { failed, ..self }
    }
}

#[cfg(test)]
mod tests;
