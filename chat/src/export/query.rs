//! The filters of a team export, and their record in the audit log.

use alloc::{string::String, vec::Vec};
use core::ops::Range;

use serde::{Deserialize, Serialize};

use crate::{
    apply::{Entry, ExecResult},
    audit::AuditAction,
    checkpoint::section::{Section, all, item},
    id::{AccountId, ConversationId},
    limits::shrinkable,
    outcome::CommandResponse,
    permissions::Permission,
    rejection::Rejection,
    state::State,
};

/// The people, and the channels, that one export can name.
pub const FILTER_NAMES_MAX: usize = shrinkable(100);

/// The messages that an export selects within its scope. The default selects all that are readable.
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
pub struct ExportQuery {
    /// Only the messages of these accounts, unless it is empty.
    pub from: Vec<AccountId>,
    /// Only the messages in these channels, unless it is empty.
    pub channels: Vec<ConversationId>,
    /// Only the messages that were posted at or after this time, in microseconds since 1970.
    pub after_us: Option<u64>,
    /// Only those before this time.
    pub before_us: Option<u64>,
    /// Whether it adds what a legal hold keeps, and the channels in their undo period.
    pub includes_deleted: bool,
}

/// An export's filters, without the names of private channels.
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
pub(crate) struct AuditedExport {
    /// It has no channels.
    query: ExportQuery,
    /// The public channels, under their names at that time.
    channels: Vec<String>,
    private_channels: usize,
}

/// An export's filters, as admins read them.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ExportView {
    /// The usernames of the authors.
    pub from: Vec<String>,
    /// The names of the public channels.
    pub channels: Vec<String>,
    /// The number of private channels.
    pub private_channels: usize,
    /// As in [`ExportQuery`].
    pub after_us: Option<u64>,
    /// As in [`ExportQuery`].
    pub before_us: Option<u64>,
    /// As in [`ExportQuery`].
    pub includes_deleted: bool,
}

impl ExportQuery {
    /// Whether it can leave out a message.
    #[must_use]
    pub const fn is_narrow(&self) -> bool {
        !self.from.is_empty()
            || !self.channels.is_empty()
            || self.after_us.is_some()
            || self.before_us.is_some()
    }

    /// Checks the limits, and that the period is not empty.
    ///
    /// # Errors
    /// [`Rejection::ExportFilterInvalid`].
    pub fn validate(&self) -> Result<(), Rejection> {
        let is_short = self.from.len().max(self.channels.len()) <= FILTER_NAMES_MAX;
        (is_short && !self.period_us().is_empty()).ok_or(Rejection::ExportFilterInvalid)
    }

    pub(super) fn period_us(&self) -> Range<u64> {
        self.after_us.unwrap_or(0)..self.before_us.unwrap_or(u64::MAX)
    }
}

impl AuditedExport {
    pub(crate) fn view(&self, state: &State) -> ExportView {
        let ExportQuery { ref from, after_us, before_us, includes_deleted, .. } = self.query;
        ExportView {
            from: from.iter().filter_map(|id| state.name(*id)).collect(),
            channels: self.channels.clone(),
            private_channels: self.private_channels,
            after_us,
            before_us,
            includes_deleted,
        }
    }
}

impl State {
    pub(crate) fn record_export(
        &mut self,
        entry: Entry,
        by: AccountId,
        private: bool,
        query: Option<&ExportQuery>,
    ) -> ExecResult {
        self.check_permission(by, Permission::Export)?;
        if let Some(query) = query {
            query.validate()?;
            let public = query.channels.iter().filter(|id| self.is_or_was_public(**id));
            let channels: Vec<_> =
                public.filter_map(|id| Some(self.channel_at(*id)?.name.clone())).collect();
            let audited = AuditedExport {
                query: ExportQuery { channels: Vec::new(), ..query.clone() },
                private_channels: query.channels.len() - channels.len(),
                channels,
            };
            self.audited_exports.insert(self.next_audit_id(entry), audited);
        }
        self.audit(entry, by, AuditAction::Exported { private });
        Ok((CommandResponse::SettingChanged, None))
    }
}

pub(crate) const AUDITED_EXPORTS: Section = Section {
    tag: 116,
    name: "audited_exports",
    items: |state| all(state.audited_exports.iter()),
    load: |state, bytes| {
        let (id, audited) = item::<(u64, AuditedExport)>(bytes)?;
        state.audited_exports.push(id, audited).ok()
    },
    check: |state, policy| {
        for &id in state.audited_exports.keys() {
            let action = state.audit.get(&id).map(|it| it.action);
            policy.require(id, "not_audited", matches!(action, Some(AuditAction::Exported { .. })));
        }
    },
};
