//! The audit log as admins read it, with names in place of ids.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::AuditAction;
use crate::{
    export::ExportView,
    id::{AccountId, ConversationId},
    limits,
    name::Name,
    permissions::Permission,
    rejection::Rejection,
    state::State,
};

/// An audit log entry.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct AuditView {
    /// Its id, which is at least the index of its entry.
    pub index: u64,
    /// Its log time.
    pub time_us: u64,
    /// The name of the user who did it; empty if the cluster did it.
    pub by: String,
    /// The action.
    pub action: AuditAction,
    /// The affected user's name.
    pub user: Option<String>,
    /// The affected channel's name, without `#`.
    pub channel: Option<String>,
    /// The team's new name; empty if it was removed.
    pub team_name: Option<String>,
    /// The username of a bot's new manager.
    pub manager: Option<String>,
    /// The filters of an export that had any.
    pub export: Option<ExportView>,
}

impl State {
    /// The deletion of a private channel is audited, and the channel may since have been restored.
    fn audited_channel_name(&self, id: ConversationId) -> Option<String> {
        let is_private =
            self.has_conversation(id) && self.conversation_known(id).is_private_channel();
        self.channel_name(id).filter(|_| !is_private)
    }

    /// The audit log before the entry `before`, newest first.
    ///
    /// # Errors
    /// [`Rejection::NotAllowed`], [`Rejection::LimitInvalid`].
    pub fn audit_log(
        &self,
        reader: AccountId,
        before: Option<u64>,
        limit: usize,
    ) -> Result<Vec<AuditView>, Rejection> {
        self.check_permission(reader, Permission::ViewAuditLog)?;
        let limit = limits::page(limit)?;
        let before = before.unwrap_or(u64::MAX);
        // A record shows the next name that was stored, which is the one that the channel had at its time.
        let mut names = BTreeMap::new();
        let newest_first = self.audit.iter().rev().map(|(&index, audited)| {
            names.extend(audited.action.named_channel());
            let (account, conversation) = audited.action.affected();
            (index, audited, account, conversation.map(|id| (id, names.get(&id).copied())))
        });
        let channel_name = |(id, name): (_, Option<Name>)| {
            name.map(|it| it.as_str().into()).or_else(|| self.audited_channel_name(id))
        };
        let older = newest_first.skip_while(|(index, ..)| *index >= before);
        let views = older.take(limit).map(|(index, audited, account, conversation)| AuditView {
            manager: audited.action.manager().and_then(|id| self.name(id)),
            export: self.audited_exports.get(&index).map(|it| it.view(self)),
            index,
            time_us: audited.time_us,
            by: self.name(audited.by).unwrap_or_default(),
            action: audited.action,
            user: account
                .and_then(|account| self.name(account).or_else(|| self.user_groups.name(account))),
            channel: conversation.and_then(channel_name),
            team_name: self.team_names.audited.get(&index).cloned(),
        });
        Ok(views.collect())
    }
}
