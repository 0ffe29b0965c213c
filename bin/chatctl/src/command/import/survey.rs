//! Compares a plan with the team that it is imported into.

use std::collections::{BTreeMap, BTreeSet};

use chat::{
    import::ConversationKind,
    limits::{FILES_MAX, SECOND_US},
};
use importer::{
    Namespace,
    plan::{Plan, PlannedConversation},
};

use super::archive_error;
use crate::{
    Channel, Client, ClientError, FileQuota, PAGE_ITEMS_MAX, PendingAction, TeamSettings, Usage,
    app::all_pages, output::format_size,
};

/// An existing public channel with at most this many messages gives its name to an imported one.
pub(super) const REPLACED_MESSAGES_MAX: u64 = 100;

/// The state of the team, as far as it affects an import.
#[derive(Debug)]
pub(super) struct Survey {
    /// The owner who begins or began the import.
    pub(super) owner: String,
    pub(super) settings: TeamSettings,
    pub(super) quota: FileQuota,
    /// The channels that an imported one replaces, by name.
    pub(super) replaced: BTreeMap<String, Replaced>,
    usernames: BTreeSet<String>,
    /// The channels that the owner can see.
    channels: BTreeSet<String>,
    usage: Vec<Usage>,
    /// The actions in their undo period. A shorter retention among them will apply to the imported messages too.
    pending: Vec<PendingAction>,
}

/// An existing channel that an imported one replaces.
#[derive(Clone, Copy, Debug)]
pub(super) struct Replaced {
    pub(super) messages: u64,
    retention_s: Option<u64>,
}

/// The names that the cluster is expected to assign, in step order.
#[derive(Debug)]
pub(super) struct ExpectedNames {
    pub(super) accounts: Vec<String>,
    /// Only new channels have one.
    pub(super) conversations: Vec<Option<String>>,
}

impl Survey {
    pub(super) async fn take(
        client: &Client,
        plan: &Plan,
        owner: &str,
    ) -> Result<Self, ClientError> {
        let limit = Some(PAGE_ITEMS_MAX);
        let users =
            all_pages(async |after| client.filter_people(&[], after, PAGE_ITEMS_MAX).await).await?;
        let channels = all_pages(async |after| client.channels(None, after, limit).await).await?;
        // A channel that was renamed at the source keeps its name here, even if a new one has taken it there.
        let continued = plan.matches().conversations.iter().flatten();
        let continued: BTreeSet<_> = continued.filter_map(|it| it.name.strip_prefix('#')).collect();
        let replacing =
            created(plan).filter(|it| may_replace(it) && !continued.contains(&*it.name));
        let replacing: BTreeSet<_> = replacing.map(|it| &it.name).collect();
        let replaced = (channels.iter().filter(|channel| replacing.contains(&channel.name)))
            .filter_map(|channel| Some((channel.name.clone(), replaceable(channel)?)))
            .collect();
        Ok(Self {
            owner: owner.to_owned(),
            quota: client.file_quota().await?,
            replaced,
            usernames: users.into_iter().map(|user| user.name).collect(),
            channels: channels.into_iter().map(|channel| channel.name).collect(),
            usage: client.usage().await?,
            pending: all_pages(async |after| {
                Ok(client.pending_actions(after, PAGE_ITEMS_MAX).await?.page)
            })
            .await?,
            settings: client.team_settings().await?,
        })
    }

    /// Whether this imported conversation takes the place of an existing channel.
    pub(super) fn replaces(&self, conversation: &PlannedConversation) -> bool {
        may_replace(conversation) && self.replaced.contains_key(&conversation.name)
    }

    /// Applies the cluster's rule for taken names. A name that the owner cannot see may still cause a suffix.
    pub(super) fn expected_names(&self, plan: &Plan) -> ExpectedNames {
        let (roster, matches) = (plan.roster(), plan.matches());
        let take = |taken: &mut Namespace, name: &str| {
            taken.take_free(name).unwrap_or_else(|| name.to_owned())
        };
        let [mut usernames, mut channels] =
            [&self.usernames, &self.channels].map(|names| names.iter().cloned().collect());
        let accounts = roster.accounts.iter().zip(&matches.accounts).map(|(it, earlier)| {
            if let Some(earlier) = earlier {
                earlier.name.trim_start_matches('@').to_owned()
            } else if it.is_merged(&self.owner) {
                it.name.clone()
            } else {
                take(&mut usernames, &it.name)
            }
        });
        let imported = roster
            .conversations
            .iter()
            .zip(&matches.conversations)
            .filter(|(it, _)| it.left_out.is_none());
        let conversations = imported.map(|(it, earlier)| {
            let name =
                || if self.replaces(it) { it.name.clone() } else { take(&mut channels, &it.name) };
            (it.is_channel() && earlier.is_none()).then(name)
        });
        ExpectedNames { accounts: accounts.collect(), conversations: conversations.collect() }
    }

    /// The total size of the files that the team accepts.
    pub(super) fn file_bytes(&self, plan: &Plan) -> u64 {
        plan.file_sizes().filter(|bytes| *bytes <= self.quota.file_bytes).sum()
    }

    pub(super) const fn free_file_bytes(&self) -> u64 {
        self.quota.all_bytes.saturating_sub(self.quota.bytes)
    }

    /// Fails if the import is certain to stop halfway.
    pub(super) fn check(&self, plan: &Plan) -> Result<(), ClientError> {
        let accounts = plan.roster().accounts.iter().zip(&plan.matches().accounts);
        let accounts = accounts.filter(|(_, earlier)| earlier.is_none()).map(|(it, _)| it);
        let (merged, new): (Vec<_>, Vec<_>) =
            accounts.partition(|account| account.is_merged(&self.owner));
        if let Some(account) = merged.iter().find(|it| !self.usernames.contains(&it.name)) {
            return Err(ClientError::usage_hint(
                format!("the mapping merges a user with @{}, which does not exist", account.name),
                "set `name` to an existing username, or remove `merge = true`",
            ));
        }
        let channels = created(plan).filter(|it| it.kind != ConversationKind::Direct).count();
        for (what, needed) in [("accounts", new.len()), ("channels", channels)] {
            let usage = self.usage.iter().find(|usage| usage.what == what);
            check_count(what, needed as u64, usage.map(|it| it.limit.saturating_sub(it.used)))?;
        }
        let files = plan.counts(self.quota.file_bytes).files;
        check_count("files", files, Some((FILES_MAX as u64).saturating_sub(self.quota.files)))?;
        let (needed, free) = (self.file_bytes(plan), self.free_file_bytes());
        if needed > free {
            return Err(ClientError::usage_hint(
                format!(
                    "the files need {}, but only {} of the team's file space is free; nothing was imported",
                    format_size(needed),
                    format_size(free)
                ),
                "raise the team's limit with `chatctl admin files --all SIZE`",
            ));
        }
        Ok(())
    }

    /// Counts the imported messages that are older than the current or a pending retention allows.
    pub(super) fn expiring_messages(
        &self,
        plan: &mut Plan,
        now_us: u64,
    ) -> Result<u64, ClientError> {
        let pending_s = |action: &str, channel: Option<&str>| {
            let is_it =
                |it: &&PendingAction| it.action == action && it.channel.as_deref() == channel;
            self.pending.iter().find(is_it)?.period
        };
        if self.settings.retention.is_none()
            && self.pending.is_empty()
            && self.replaced.values().all(|it| it.retention_s.is_none())
        {
            return Ok(0);
        }
        let cutoff_us = |conversation: &PlannedConversation| {
            // Only an empty channel is reused, and so keeps its own setting.
            let reused = self.replaced.get(&conversation.name);
            let reused = reused.filter(|it| it.messages == 0 && self.replaces(conversation));
            let periods_s = [
                reused.map_or(self.settings.retention, |channel| channel.retention_s),
                reused.and_then(|_| pending_s("channel_retention", Some(&conversation.name))),
                pending_s("retention", None),
            ];
            periods_s
                .into_iter()
                .flatten()
                .min()
                .map_or(0, |seconds| now_us.saturating_sub(seconds.saturating_mul(SECOND_US)))
        };
        plan.count_older(cutoff_us).map_err(archive_error)
    }
}

/// The imported conversations that continue no earlier one.
fn created(plan: &Plan) -> impl Iterator<Item = &PlannedConversation> {
    let all = plan.roster().conversations.iter().zip(&plan.matches().conversations);
    all.filter(|(it, earlier)| it.left_out.is_none() && earlier.is_none()).map(|(it, _)| it)
}

/// An archived channel never replaces one, because the team could no longer write there.
fn may_replace(conversation: &PlannedConversation) -> bool {
    conversation.kind == ConversationKind::Public && !conversation.archived
}

fn replaceable(channel: &Channel) -> Option<Replaced> {
    let &Channel { last_seq, retention, .. } = channel;
    let messages = Some(last_seq).filter(|it| *it <= REPLACED_MESSAGES_MAX && !channel.private)?;
    Some(Replaced { messages, retention_s: retention })
}

fn check_count(what: &str, needed: u64, free: Option<u64>) -> Result<(), ClientError> {
    let Some(free) = free.filter(|free| needed > *free) else { return Ok(()) };
    Err(ClientError::usage_hint(
        format!("the archive has {needed} {what}, but the team can have only {free} more"),
        "skip conversations in the mapping, or export a shorter period",
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_public_channel_with_few_messages_is_replaceable() {
        let is_replaceable = |private: bool, last_seq: u64| {
            let channel = json!({"name": "general", "private": private, "last_seq": last_seq});
            replaceable(&serde_json::from_value(channel).unwrap()).is_some()
        };
        assert!(is_replaceable(false, REPLACED_MESSAGES_MAX));
        assert!(!is_replaceable(false, REPLACED_MESSAGES_MAX + 1));
        assert!(!is_replaceable(true, 0));
    }
}
