//! The audit log as admins read it, with names in place of ids.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::{AuditAction, BotChange};
use crate::{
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
}

impl State {
    /// The deletion of a private channel is audited, and the channel may since have been restored.
    fn audited_channel_name(&self, id: ConversationId) -> Option<String> {
        let is_private =
            self.has_conversation(id) && self.conversation_known(id).is_private_channel();
        self.channel_name(id).filter(|_| !is_private)
    }

    /// The channels that were made private, each with the id of that record and its last public name.
    fn last_public_names(&self) -> BTreeMap<ConversationId, (u64, Name)> {
        let names = self.audit.iter().filter_map(|(id, audited)| {
            let AuditAction::MadePrivate { conversation, name } = audited.action else {
                return None;
            };
            Some((conversation, (*id, name)))
        });
        names.collect()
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
        let public_names = self.last_public_names();
        let channel_name = |id, index| match public_names.get(&id) {
            Some((until, name)) if index <= *until => Some(name.as_str().into()),
            Some(_) | None => self.audited_channel_name(id),
        };
        let older = self.audit.iter().rev().skip_while(|(index, _)| **index >= before);
        let views = older.take(limit).map(|(&index, audited)| {
            let (account, conversation) = audited.action.affected();
            let manager =
                if let AuditAction::Bot { change: BotChange::Transferred { manager }, .. } =
                    audited.action
                {
                    self.name(manager)
                } else {
                    None
                };
            AuditView {
                manager,
                index,
                time_us: audited.time_us,
                by: self.name(audited.by).unwrap_or_default(),
                action: audited.action,
                user: account.and_then(|account| {
                    self.name(account).or_else(|| self.user_groups.name(account))
                }),
                channel: conversation.and_then(|id| channel_name(id, index)),
                team_name: self.team_names.audited.get(&index).cloned(),
            }
        });
        Ok(views.collect())
    }
}
