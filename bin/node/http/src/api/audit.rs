//! The audit log of owner and admin actions.

use axum::Json;
use chat::{
    AuditAction, AuditView, FileRetention, RetentionPolicy, Setting,
    audit::{BotChange, ChannelChange, GroupChange, ImportChange},
};
use engine::{
    clock::utc::rfc3339,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::{settings::Registration, undo::action_name};
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::Params,
    wire::{Id, Page},
};

super::table! {
    /// List the audit log of owner and admin actions, newest first.
    get "/v1/admin/audit" => audit {
        tag = "admin", params(AuditQuery),
        responses((status = 200, description = "A page of audit log entries", body = Page<AuditEntry>)),
    }
}

async fn audit(
    call: RequestContext,
    caller: Caller,
    Params(params): Params<AuditQuery>,
) -> Result<Json<Page<AuditEntry>>, ApiError> {
    let before = params.before.map(|id| id.0);
    let (items, next) = call.audit_log(caller, before, params.limit).await?;
    let items = items.into_iter().map(AuditEntry::from).collect();
    Ok(Json(Page { items, next: next.map(|index| index.to_string()) }))
}

/// The query of the audit log.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(crate) struct AuditQuery {
    /// Return only entries before this id.
    #[cfg_attr(test, param(value_type = Option<schema::DecimalId>))]
    pub(crate) before: Option<Id>,
    #[cfg_attr(test, param(value_type = Option<schema::Limit>))]
    pub(crate) limit: Option<usize>,
}

/// An audit log entry for an action by an owner or admin, or for a backup. Fields that do not apply are absent.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[cfg_attr(test, schema(as = Audited))]
pub(crate) struct AuditEntry {
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = schema::Time))]
    time: String,
    /// The name of the user who did it; empty if the cluster did it.
    by: String,
    /// `role`, `suspend`, `readmit`, `reset`, `invite`, `revoke_invite`, `registration`, `erase_within`, `retention`,
    /// `create_channel`, `rename_channel`, `channel_title`, `channel_topic`, `archive_channel`, `unarchive_channel`,
    /// `default_channel`, `announcement_channel`, `channel_retention`, `add_moderator`, `remove_moderator`,
    /// `stop_repeating`, `remove_member`, `remove_message`, `file_limits`, `remove_emoji`, `revoke_reset`, `team_name`,
    /// `create_usergroup`, `usergroup_members`, `usergroup_bot`, `delete_usergroup` (each with the group in `user`),
    /// `channel` and `usergroup` (any change before feature level 19), `legal_hold`, `offboard`, `delete_account`,
    /// `delete_channel` (without `channel` for a private one), `backup`, `offsite_on`, `offsite_off`,
    /// `create_bot`, `delete_bot`, `transfer_bot`,
    /// `create_token`, `revoke_token`, `create_hook`, `revoke_hook`, `set_webhook`, `remove_webhook`, `pause_webhook`,
    /// `resume_webhook`, `set_command`, `remove_command`, `remove_second_factor`, `push`, `push_text`,
    /// `require_second_factor`, `password_login`, `sso_signup`, `import_begun`, `import_resumed`, `import_finished`,
    /// `import_abandoned`, `claim_links_issued`, `exported`, `drop_secrets`, `undo_within`, `undo`, `discard`,
    /// `guest_end`, `sso_refused`, `email`, `email_text`, `link_previews`, `call_url`, `make_private`,
    /// `device_snapshots`, `rename_user`, `mail_reset`, `rescue`, `take_over_channel` (with the deleted account in `user`) or
    /// `move_identity` (with the suspended account in `user`).
    act: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    user: Option<String>,
    /// The channel, under its name at that time.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    channel: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Role>))]
    role: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    invite: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    registration: Option<Registration>,
    /// The new erasure deadline in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    erase_within: Option<u64>,
    /// The requested undo period in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    undo_within: Option<u64>,
    /// The kind of pending action that was undone or discarded, as in `GET /v1/undo`.
    #[serde(skip_serializing_if = "Option::is_none")]
    action: Option<&'static str>,
    /// The new retention period in seconds: of the team, of a channel, or for `file_limits` of attachments. Absent if
    /// there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
    /// For a channel whose retention was set to something else than a period: `forever` or `default`.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention_policy: Option<&'static str>,
    /// The new name of a user, a channel or the team; empty if the team's was removed.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::TeamName>))]
    name: Option<String>,
    /// The user's or the channel's name before the change.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    former_name: Option<String>,
    /// The node that wrote the backup.
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<u64>,
    /// The last log entry that the backup covers.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    index: Option<String>,
    /// The new manager of the bot, or of an offboarded person's bots.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Name>))]
    manager: Option<String>,
    /// The API token's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    token: Option<String>,
    /// The incoming webhook's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::DecimalId>))]
    hook: Option<String>,
    /// Whether the setting was turned on.
    #[serde(skip_serializing_if = "Option::is_none")]
    enabled: Option<bool>,
    /// Whether new accounts through single sign-on are limited to a group.
    #[serde(skip_serializing_if = "Option::is_none")]
    by_group: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    link_previews: Option<super::link_previews::LinkPreviews>,
    /// The end of a guest's access; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    until: Option<String>,
    /// The number of claim links, or of transferred bots.
    #[serde(skip_serializing_if = "Option::is_none")]
    count: Option<u32>,
    /// Whether the export included other people's private conversations.
    #[serde(skip_serializing_if = "Option::is_none")]
    private: Option<bool>,
    /// The authors to whom the export was limited.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    from: Vec<String>,
    /// The public channels to which it was limited.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    channels: Vec<String>,
    /// The number of private channels to which it was limited.
    #[serde(skip_serializing_if = "Option::is_none")]
    private_channels: Option<usize>,
    /// The start of its period.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    after: Option<String>,
    /// The end of its period.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<schema::Time>))]
    before: Option<String>,
    /// True if it included deleted content.
    #[serde(skip_serializing_if = "Option::is_none")]
    include_deleted: Option<bool>,
    /// Whether the deleted account's messages are deleted too.
    #[serde(skip_serializing_if = "Option::is_none")]
    erase_messages: Option<bool>,
    /// The number of the user group's new members.
    #[serde(skip_serializing_if = "Option::is_none")]
    added: Option<u32>,
    /// The number of its former members.
    #[serde(skip_serializing_if = "Option::is_none")]
    removed: Option<u32>,
    /// The slash command, without `/`.
    #[serde(skip_serializing_if = "Option::is_none")]
    command: Option<String>,
    /// The maximum size of one file, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    file_bytes: Option<u64>,
    /// The maximum size of all files, in bytes.
    #[serde(skip_serializing_if = "Option::is_none")]
    all_bytes: Option<u64>,
}

impl From<AuditView> for AuditEntry {
    fn from(view: AuditView) -> Self {
        let export = view.export.unwrap_or_default();
        let entry = Self {
            id: view.index.to_string(),
            time: rfc3339(view.time_us),
            by: view.by,
            user: view.user,
            channel: view.channel,
            name: view.team_name,
            manager: view.manager,
            from: export.from,
            channels: export.channels,
            private_channels: Some(export.private_channels).filter(|count| *count > 0),
            after: export.after_us.map(rfc3339),
            before: export.before_us.map(rfc3339),
            include_deleted: export.includes_deleted.then_some(true),
            ..Self::default()
        };
        entry.with_action(view.action)
    }
}

impl AuditEntry {
    #[expect(clippy::too_many_lines, reason = "it has a row for every action")]
    fn with_action(self, action: AuditAction) -> Self {
        match action {
            AuditAction::RoleSet { role, .. } => self.with_role(role.as_str()),
            AuditAction::Suspended { suspended: true, .. } => Self { act: "suspend", ..self },
            AuditAction::Suspended { suspended: false, .. } => Self { act: "readmit", ..self },
            AuditAction::GuestEndSet { until_us, .. } => {
                Self { act: "guest_end", until: until_us.map(rfc3339), ..self }
            }
            AuditAction::SsoRefused { .. } => Self { act: "sso_refused", ..self },
            AuditAction::IdentityMoved { .. } => Self { act: "move_identity", ..self },
            AuditAction::UserRenamed { from, to, .. } => {
                self.with_rename("rename_user", from.as_str(), to.as_str())
            }
            AuditAction::ResetOpened { .. } => Self { act: "reset", ..self },
            AuditAction::ResetMailed { .. } => Self { act: "mail_reset", ..self },
            AuditAction::RescueOpened { .. } => Self { act: "rescue", ..self },
            AuditAction::ResetRevoked { .. } => Self { act: "revoke_reset", ..self },
            AuditAction::ChannelDeleted { .. } => Self { act: "delete_channel", ..self },
            AuditAction::CallUrlSet => Self { act: "call_url", ..self },
            AuditAction::MadePrivate { .. } => Self { act: "make_private", ..self },
            AuditAction::GuestInviteMade { invite } => self.with_guest_invite(invite),
            AuditAction::InviteMade { invite } => self.with_invite("invite", invite),
            AuditAction::InviteRevoked { invite } => self.with_invite("revoke_invite", invite),
            AuditAction::RegistrationSet { registration } => {
                Self { act: "registration", registration: Some(registration.into()), ..self }
            }
            AuditAction::EraseWithinSet { within_us } => {
                let seconds = within_us / chat::limits::SECOND_US;
                Self { act: "erase_within", erase_within: Some(seconds), ..self }
            }
            AuditAction::Set(setting) => self.with_setting(setting),
            AuditAction::SecondFactorRemoved { .. } => Self { act: "remove_second_factor", ..self },
            AuditAction::SecretsDropped => Self { act: "drop_secrets", ..self },
            AuditAction::OffsiteSet { enabled } => Self { act: offsite_act(enabled), ..self },
            AuditAction::SsoSignupSet { enabled, by_group } => {
                Self { act: "sso_signup", enabled: Some(enabled), by_group: Some(by_group), ..self }
            }
            AuditAction::BackupTaken { node, index } => {
                Self { act: "backup", node: Some(node), index: Some(index.to_string()), ..self }
            }
            AuditAction::Bot { change: change @ BotChange::Command { name, .. }, .. } => {
                Self { act: bot_act(change), command: Some(name.as_str().into()), ..self }
            }
            AuditAction::Bot { change, .. } => Self { act: bot_act(change), ..self },
            AuditAction::ChannelChanged { name, change, .. } => {
                self.with_channel(name.as_str(), change)
            }
            AuditAction::UserGroupChanged { name, change } => {
                self.with_group(name.as_str(), change)
            }
            AuditAction::CallUrlRemoved => Self { act: "call_url", enabled: Some(false), ..self },
            AuditAction::Offboarded { transfer, .. } => {
                Self { act: "offboard", count: transfer.map(|(_, count)| count), ..self }
            }
            AuditAction::AccountDeleted { erase_messages, .. } => {
                Self { act: "delete_account", erase_messages: Some(erase_messages), ..self }
            }
            AuditAction::Token { token, created, .. } => {
                let act = if created { "create_token" } else { "revoke_token" };
                Self { act, token: Some(token.to_string()), ..self }
            }
            AuditAction::Hook { hook, created, .. } => {
                let act = if created { "create_hook" } else { "revoke_hook" };
                Self { act, hook: Some(hook.to_string()), ..self }
            }
            AuditAction::Import { change } => Self { act: import_act(change), ..self },
            AuditAction::ClaimLinksIssued { count } => {
                Self { act: "claim_links_issued", count: Some(count), ..self }
            }
            AuditAction::Exported { private } => {
                Self { act: "exported", private: Some(private), ..self }
            }
            AuditAction::UserGroup { deleted, .. } => Self { act: group_act(deleted), ..self },
            AuditAction::TeamRenamed => Self { act: "team_name", ..self },
            AuditAction::FileLimitsSet { limits } => Self {
                file_bytes: Some(limits.file_bytes),
                all_bytes: Some(limits.all_bytes),
                ..self.with_file_retention(limits.keep)
            },
            AuditAction::ChannelRetentionSet { keep, .. } => self.with_channel_retention(keep),
            AuditAction::UndoPeriodEnded { subject, discarded } => {
                self.with_undo(subject, discarded)
            }
            AuditAction::ChannelTakenOver { .. } => Self { act: "take_over_channel", ..self },
            AuditAction::EmojiRemoved { .. } => Self { act: "remove_emoji", ..self },
            AuditAction::ChannelSet { .. } => Self { act: "channel", ..self },
            AuditAction::MemberRemoved { .. } => Self { act: "remove_member", ..self },
            AuditAction::MessageRemoved { message, .. } => {
                Self { act: "remove_message", message: Some(message.to_string()), ..self }
            }
        }
    }

    fn with_channel(self, name: &str, change: ChannelChange) -> Self {
        let (act, enabled) = match change {
            ChannelChange::Renamed(to) => {
                return self.with_rename("rename_channel", name, to.as_str());
            }
            ChannelChange::Retention(keep) => {
                return Self { act: "channel_retention", ..self.with_channel_retention(keep) };
            }
            ChannelChange::Created => ("create_channel", None),
            ChannelChange::Title => ("channel_title", None),
            ChannelChange::Topic => ("channel_topic", None),
            ChannelChange::Archived(true) => ("archive_channel", None),
            ChannelChange::Archived(false) => ("unarchive_channel", None),
            ChannelChange::Default(is_on) => ("default_channel", Some(is_on)),
            ChannelChange::Announcement(is_on) => ("announcement_channel", Some(is_on)),
            ChannelChange::Moderator { is_added: true, .. } => ("add_moderator", None),
            ChannelChange::Moderator { is_added: false, .. } => ("remove_moderator", None),
            ChannelChange::RepeatStopped(_) => ("stop_repeating", None),
        };
        Self { act, enabled, ..self }
    }

    fn with_group(self, name: &str, change: GroupChange) -> Self {
        let (act, counts) = match change {
            GroupChange::Created => ("create_usergroup", None),
            GroupChange::Members { added, removed } => {
                ("usergroup_members", Some((added, removed)))
            }
            GroupChange::Bot => ("usergroup_bot", None),
            GroupChange::Deleted => ("delete_usergroup", None),
        };
        let (added, removed) = counts.unzip();
        Self { act, user: Some(name.into()), added, removed, ..self }
    }

    fn with_role(self, role: &'static str) -> Self {
        Self { act: "role", role: Some(role), ..self }
    }

    fn with_guest_invite(self, invite: chat::InviteId) -> Self {
        Self { role: Some("guest"), ..self.with_invite("invite", invite) }
    }

    fn with_rename(self, act: &'static str, from: &str, to: &str) -> Self {
        Self { act, former_name: Some(from.into()), name: Some(to.into()), ..self }
    }

    fn with_invite(self, act: &'static str, invite: chat::InviteId) -> Self {
        Self { act, invite: Some(invite.to_string()), ..self }
    }

    fn with_undo(self, subject: chat::undo::Subject, discarded: bool) -> Self {
        let act = if discarded { "discard" } else { "undo" };
        Self { act, action: Some(action_name(subject)), ..self }
    }

    fn with_file_retention(self, keep: FileRetention) -> Self {
        let retention = match keep {
            FileRetention::For { within_us } => Some(within_us / chat::limits::SECOND_US),
            FileRetention::AsMessages => None,
        };
        Self { act: "file_limits", retention, ..self }
    }

    fn with_channel_retention(self, keep: RetentionPolicy) -> Self {
        let (retention, retention_policy) = match keep {
            RetentionPolicy::For { within_us } => (Some(within_us / chat::limits::SECOND_US), None),
            RetentionPolicy::Forever => (None, Some("forever")),
            RetentionPolicy::TeamDefault => (None, Some("default")),
        };
        Self { act: "channel", retention, retention_policy, ..self }
    }

    fn with_setting(self, setting: Setting) -> Self {
        let (act, enabled) = match setting {
            Setting::KeepForever => return Self { act: "retention", ..self },
            Setting::KeepFor { within_us } => {
                let seconds = within_us / chat::limits::SECOND_US;
                return Self { act: "retention", retention: Some(seconds), ..self };
            }
            Setting::UndoWithin { within_us } => {
                let seconds = within_us / chat::limits::SECOND_US;
                return Self { act: "undo_within", undo_within: Some(seconds), ..self };
            }
            Setting::LinkPreviews(scope) => {
                return Self { act: "link_previews", link_previews: Some(scope.into()), ..self };
            }
            Setting::LegalHold(is_on) => ("legal_hold", is_on),
            Setting::Push(is_on) => ("push", is_on),
            Setting::Email(is_on) => ("email", is_on),
            Setting::EmailText(is_on) => ("email_text", is_on),
            Setting::DeviceSnapshots(is_on) => ("device_snapshots", is_on),
            Setting::PushText(is_on) => ("push_text", is_on),
            Setting::RequireSecondFactor(is_on) => ("require_second_factor", is_on),
            Setting::SsoOnly(is_on) => ("password_login", !is_on),
        };
        Self { act, enabled: Some(enabled), ..self }
    }
}

const fn import_act(change: ImportChange) -> &'static str {
    match change {
        ImportChange::Begun => "import_begun",
        ImportChange::Resumed => "import_resumed",
        ImportChange::Finished => "import_finished",
        ImportChange::Abandoned => "import_abandoned",
    }
}

const fn group_act(deleted: bool) -> &'static str {
    if deleted { "delete_usergroup" } else { "usergroup" }
}

const fn offsite_act(enabled: bool) -> &'static str {
    if enabled { "offsite_on" } else { "offsite_off" }
}

const fn bot_act(change: BotChange) -> &'static str {
    match change {
        BotChange::Created => "create_bot",
        BotChange::Deleted => "delete_bot",
        BotChange::Transferred { .. } => "transfer_bot",
        BotChange::WebhookSet => "set_webhook",
        BotChange::WebhookRemoved => "remove_webhook",
        BotChange::WebhookPaused { paused: true } => "pause_webhook",
        BotChange::WebhookPaused { paused: false } => "resume_webhook",
        BotChange::CommandSet | BotChange::Command { removed: false, .. } => "set_command",
        BotChange::CommandRemoved | BotChange::Command { removed: true, .. } => "remove_command",
    }
}
