//! Actions that a node proposes on its own behalf, without a session.

use alloc::{boxed::Box, string::String, vec::Vec};

use serde::{Deserialize, Serialize};

use crate::{
    acme::AcmeRecord,
    apply::Entry,
    bots::{outgoing::Attempt, sockets::SocketStep},
    cleanup::CleanupCursor,
    command::class::{Class, ERASES, RESERVE},
    delivery::{Delivered, StreamId},
    email::{AlertTime, MailKey, MailStep},
    id::{AccountId, TokenHash},
    limits::{
        LEVEL_10, LEVEL_11, LEVEL_12, LEVEL_14, LEVEL_15, LEVEL_16, LEVEL_17, LEVEL_18, LEVEL_19,
    },
    link_previews::PreviewStep,
    offsite::OffsiteStep,
    outcome::{Applied, CommandResponse},
    push::{Pushed, VapidKey},
    scheduled::RepeatDue,
    sso::{DirectoryEntry, Rechecked},
    state::State,
    uncertain_time::UncertainTime,
    uptime::Uptime,
};

/// An action of a node. Each may be applied twice without harm, because its request id is not remembered.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub enum SystemAction {
    /// Replace the ACME record, if this is its next revision.
    Acme(Box<AcmeRecord>),
    /// Advance the delivery cursors.
    Delivered(Delivered),
    /// Add a backup to the audit log.
    BackupTaken {
        /// The owner who requested it, or `None` for a scheduled backup.
        by: Option<AccountId>,
        /// The node that wrote it.
        node: u64,
        /// The last entry that it covers.
        index: u64,
    },
    /// Record the latest attempt of each of these outgoing webhooks.
    WebhookAttempts(Vec<(StreamId, Attempt)>),
    /// Set the VAPID key, unless there is one.
    PushKey(VapidKey),
    /// Advance the push cursor, and remove subscriptions that have ended.
    Pushed(Pushed),
    /// After a restore, hold the overdue scheduled messages for their authors.
    HoldOverdue,
    /// Delete this account's ended scheduled items that have outlived the retention period.
    ExpireScheduled(AccountId),
    /// Perform this pending action, whose undo period has ended.
    EndUndoPeriod(u64),
    /// After a restore, give the pending actions a whole undo period again.
    RestartUndoPeriods,
    /// Fire a repeating reminder, and set its next time.
    Repeat(RepeatDue),
    /// Suspend this guest, whose access has ended.
    EndGuest(AccountId),
    /// Queue a mail for somebody without a session, or record the progress of sending.
    Mail(MailStep),
    /// Record the result of a recheck at the single sign-on provider.
    Rechecked(Rechecked),
    /// Record a change of this bot's sockets.
    Socket(AccountId, SocketStep),
    /// Begin or end a period of uncertain timestamps.
    UncertainTime(UncertainTime),
    /// Record that the single sign-on provider has accepted this account, or else the reason why its recheck fails.
    LastCheck(AccountId, Option<String>),
    /// Record the reason why a mail was not sent, or that it no longer applies.
    MailFailure(MailKey, Option<String>),
    /// Record progress with the links of the text in this entry.
    Preview(u64, PreviewStep),
    /// Add to the cluster's uptime, and possibly confirm the date.
    Uptime(Uptime),
    /// Record or withdraw an alert to the owners.
    Alert(AlertTime),
    /// Raise the highest node id to this one.
    NodeId(u64),
    /// Change the setting of off-site backups, or record their progress.
    Offsite(Box<OffsiteStep>),
    /// Record a person's display name and address at the single sign-on provider.
    DirectoryEntry(Box<DirectoryEntry>),
    /// Record the hash of the issuer of the refresh tokens that name none. Only the first one counts.
    BindOldTokens(TokenHash),
    /// Create a rescue link for this account, with this hash of its token. Only a request from a member's host does that.
    Rescue(AccountId, TokenHash),
    /// Continue to remove what large deletions have left.
    CleanUp(CleanupCursor),
}

impl SystemAction {
    pub(crate) const fn class(&self) -> Class {
        match self {
            Self::Acme(_) => Class(LEVEL_10, RESERVE),
            Self::Delivered(_) => Class(LEVEL_10, RESERVE),
            Self::BackupTaken { .. } => Class(LEVEL_10, RESERVE),
            Self::WebhookAttempts(_) => Class(LEVEL_11, RESERVE),
            Self::PushKey(_) => Class(LEVEL_12, RESERVE),
            Self::Pushed(_) => Class(LEVEL_12, RESERVE),
            Self::HoldOverdue => Class(LEVEL_14, RESERVE),
            Self::ExpireScheduled(_) => Class(LEVEL_15, RESERVE),
            Self::EndUndoPeriod(_) => Class(LEVEL_15, RESERVE),
            Self::RestartUndoPeriods => Class(LEVEL_15, RESERVE),
            Self::Repeat(_) => Class(LEVEL_15, RESERVE),
            Self::EndGuest(_) => Class(LEVEL_15, RESERVE),
            Self::Mail(_) => Class(LEVEL_15, RESERVE),
            Self::Rechecked(_) => Class(LEVEL_15, RESERVE),
            Self::Socket(..) => Class(LEVEL_15, RESERVE),
            Self::UncertainTime(_) => Class(LEVEL_16, RESERVE),
            Self::LastCheck(..) => Class(LEVEL_16, RESERVE),
            Self::MailFailure(..) => Class(LEVEL_16, RESERVE),
            Self::Preview(..) => Class(LEVEL_16, RESERVE),
            Self::Uptime(_) => Class(LEVEL_17, RESERVE),
            Self::Alert(_) => Class(LEVEL_17, RESERVE),
            Self::NodeId(_) => Class(LEVEL_18, RESERVE),
            Self::Offsite(_) => Class(LEVEL_18, RESERVE),
            Self::DirectoryEntry(_) => Class(LEVEL_18, RESERVE | ERASES),
            Self::BindOldTokens(_) => Class(LEVEL_19, RESERVE),
            Self::Rescue(..) => Class(LEVEL_19, RESERVE),
            Self::CleanUp(_) => Class(LEVEL_19, RESERVE),
        }
    }
}

impl State {
    pub(crate) fn apply_system(&mut self, entry: Entry, action: &SystemAction) -> Applied {
        let result = match action {
            SystemAction::Acme(record) => self.replace_acme(record),
            SystemAction::Delivered(delivered) => {
                self.record_delivered(entry, delivered);
                Ok(())
            }
            SystemAction::BackupTaken { by, node, index } => {
                self.audit_backup(entry, *by, *node, *index)
            }
            SystemAction::WebhookAttempts(attempts) => {
                self.record_attempts(entry, attempts);
                Ok(())
            }
            SystemAction::HoldOverdue => self.hold_overdue(entry),
            SystemAction::ExpireScheduled(account) => {
                return Applied::fresh(self.expire_scheduled(entry, *account));
            }
            SystemAction::Repeat(due) => return Applied::fresh(self.apply_repeat(entry, *due)),
            SystemAction::EndUndoPeriod(id) => {
                return Applied::fresh(self.end_undo_period(entry, *id));
            }
            SystemAction::EndGuest(account) => {
                return Applied::fresh(self.end_guest(entry, *account));
            }
            SystemAction::Rechecked(result) => {
                return Applied::fresh(self.record_recheck(entry, result));
            }
            SystemAction::DirectoryEntry(new) => {
                return Applied::fresh(self.record_directory_entry(entry, new));
            }
            SystemAction::Preview(body, step) => {
                return Applied::fresh(self.apply_preview_step(entry, *body, step));
            }
            SystemAction::Socket(bot, step) => self.apply_socket_step(entry, *bot, step),
            SystemAction::Mail(step) => self.apply_mail_step(entry, *step),
            SystemAction::RestartUndoPeriods => self.restart_undo_periods(entry),
            SystemAction::UncertainTime(period) => {
                self.record_uncertain_time(entry.time_us, *period);
                Ok(())
            }
            SystemAction::Uptime(uptime) => self.add_uptime(entry, *uptime),
            SystemAction::LastCheck(account, failure) => {
                self.record_last_check(entry, *account, failure.as_deref())
            }
            SystemAction::MailFailure(key, reason) => {
                self.record_mail_failure(*key, reason.as_deref())
            }
            SystemAction::Alert(time) => self.set_alert_time(*time),
            SystemAction::BindOldTokens(issuer) => self.bind_old_tokens(*issuer),
            SystemAction::Rescue(account, token) => self.open_rescue(entry, *account, *token),
            SystemAction::CleanUp(cursor) => self.apply_cleanup(entry, *cursor),
            SystemAction::NodeId(id) => self.record_node_id(*id),
            SystemAction::Offsite(step) => self.apply_offsite_step(entry, step),
            SystemAction::PushKey(key) => self.offer_push_key(key),
            SystemAction::Pushed(pushed) => {
                self.record_pushed(entry, pushed);
                Ok(())
            }
        };
        Applied::fresh(result.map(|()| (CommandResponse::SettingChanged, None)))
    }
}
