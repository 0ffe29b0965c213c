//! JSON types for team administration, profiles, preferences and channel changes.

use std::collections::BTreeMap;

use chat::{AuditAction, AuditView, FileId, InviteView, Setting};
use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::{IntoParams, ToSchema};

#[cfg(test)]
use super::super::schema::{
    DecimalId, DisplayName, FilePath, GroupMembers, InviteChannels, InviteLifetime, InviteUses,
    Limit, Name, Password, PreferenceValue, Retention, Role, StatusText, Time, Token,
};
use super::{super::error::ApiError, Id, Registration, parse_id, rfc3339};
use crate::{clock::utc, service};

/// The request body of `POST /v1/admin/invites`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct NewInvite {
    /// The maximum number of registrations, from 1 to 10000. Default: 1.
    #[cfg_attr(test, schema(value_type = Option<InviteUses>))]
    uses: Option<u32>,
    /// The lifetime in seconds. Default: one week.
    #[cfg_attr(test, schema(value_type = Option<InviteLifetime>))]
    expires_in: Option<u64>,
    /// The channels that the new users join automatically.
    #[serde(default)]
    #[cfg_attr(test, schema(value_type = InviteChannels))]
    channels: Vec<String>,
}

/// An invite. Its token and link are returned only once, when it is created.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Invitation {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Token>))]
    token: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    link: Option<String>,
    #[cfg_attr(test, schema(value_type = Name))]
    by: String,
    uses: u32,
    used: u32,
    #[cfg_attr(test, schema(value_type = Time))]
    expires: String,
    #[cfg_attr(test, schema(value_type = Vec<Name>))]
    channels: Vec<String>,
}

/// A single-use link.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Link {
    #[cfg_attr(test, schema(value_type = Token))]
    token: String,
    link: String,
    #[cfg_attr(test, schema(value_type = Time))]
    expires: String,
}

/// The request body of `PATCH /v1/admin/users/{name}`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ChangeUser {
    #[cfg_attr(test, schema(value_type = Option<Role>))]
    role: Option<RoleName>,
    suspended: Option<bool>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase")]
enum RoleName {
    Member,
    Admin,
    Owner,
}

/// The request body of `POST /v1/reset`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct Reset {
    /// The token from the password-reset link, or the whole link.
    #[cfg_attr(test, schema(value_type = Token))]
    pub(in crate::http) token: String,
    #[cfg_attr(test, schema(value_type = Password))]
    pub(in crate::http) new_password: String,
}

/// The query of the audit log.
#[derive(Deserialize)]
#[cfg_attr(test, derive(IntoParams))]
#[serde(deny_unknown_fields)]
#[cfg_attr(test, into_params(parameter_in = Query))]
pub(in crate::http) struct AuditQuery {
    /// Return only entries before this id.
    #[cfg_attr(test, param(value_type = Option<DecimalId>))]
    pub(in crate::http) before: Option<Id>,
    #[cfg_attr(test, param(value_type = Option<Limit>))]
    pub(in crate::http) limit: Option<usize>,
}

/// An audit log entry for an action by an owner or admin. Fields that do not apply to the action are absent.
#[derive(Default, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[cfg_attr(test, schema(as = Audited))]
pub(in crate::http) struct AuditEntry {
    #[cfg_attr(test, schema(value_type = DecimalId))]
    id: String,
    #[cfg_attr(test, schema(value_type = Time))]
    time: String,
    #[cfg_attr(test, schema(value_type = Name))]
    by: String,
    /// `role`, `suspend`, `readmit`, `reset`, `invite`, `revoke_invite`, `registration`, `erase_within`, `retention`,
    /// `channel`, `remove_member`, `remove_message`, `file_limits`, `remove_emoji`, `revoke_reset` or `delete_channel`
    /// (without `channel` for a private one).
    act: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Name>))]
    user: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Name>))]
    channel: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Role>))]
    role: Option<&'static str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    invite: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<DecimalId>))]
    message: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    registration: Option<Registration>,
    /// The new erasure deadline in seconds.
    #[serde(skip_serializing_if = "Option::is_none")]
    erase_within: Option<u64>,
    /// The new retention period in seconds; absent for "forever".
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
}

/// The usage and limit of one quota.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Usage {
    /// `accounts`, `channels` or `invites`.
    what: &'static str,
    used: usize,
    limit: usize,
}

impl From<chat::Usage> for Usage {
    fn from(usage: chat::Usage) -> Self {
        let chat::Usage { what, used, limit } = usage;
        Self { what, used, limit }
    }
}

/// The request body of `PATCH /v1/me`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SetProfile {
    #[cfg_attr(test, schema(value_type = Option<DisplayName>))]
    pub(in crate::http) display_name: Option<String>,
    #[cfg_attr(test, schema(value_type = Option<StatusText>))]
    status: Option<String>,
    /// The time at which the status expires. By default it stays until it is changed.
    #[cfg_attr(test, schema(value_type = Option<Time>))]
    status_until: Option<String>,
}

/// A user's display name, status and avatar. Unset fields are absent.
#[derive(Clone, Debug, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Profile {
    /// The display name; absent if the user has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<DisplayName>))]
    display_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<StatusText>))]
    status: Option<String>,
    /// The time at which the status expires, which may be in the past.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<Time>))]
    status_until: Option<String>,
    /// The URL path of the avatar.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[cfg_attr(test, schema(value_type = Option<FilePath>))]
    picture: Option<String>,
}

/// Your preferences.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Preferences {
    /// A map from key to value. Clients define their meaning.
    pub(in crate::http) items: BTreeMap<String, String>,
}

/// The request body of `PUT /v1/me/preferences/{key}`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct SetPreference {
    /// A single line of at most 256 UTF-8 bytes. An empty value removes the preference.
    #[cfg_attr(test, schema(value_type = PreferenceValue))]
    pub(in crate::http) value: String,
}

/// The request body of `POST /v1/groups`.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct OpenGroup {
    /// The usernames of the other members: 2 to 15.
    #[cfg_attr(test, schema(value_type = GroupMembers))]
    pub(in crate::http) users: Vec<String>,
}

/// The request body of `PATCH /v1/channels/{name}`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ChangeChannel {
    #[cfg_attr(test, schema(value_type = Option<Name>))]
    name: Option<String>,
    #[cfg_attr(test, schema(value_type = Option<super::Topic>))]
    topic: Option<String>,
    /// Whether the channel is archived (read-only).
    archived: Option<bool>,
    /// Whether this is a default channel, which new users join automatically.
    newcomers: Option<bool>,
    #[cfg_attr(test, schema(value_type = Option<Retention>))]
    retention: Option<Keep>,
}

/// A retention period: a number of seconds, `forever`, or `default` for the team's setting.
#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "KeepText")]
pub(in crate::http) struct Keep(pub(in crate::http) chat::Keep);

#[derive(Deserialize)]
#[serde(untagged)]
enum KeepText {
    Text(String),
    Number(u64),
}

impl TryFrom<KeepText> for Keep {
    type Error = &'static str;

    fn try_from(text: KeepText) -> Result<Self, Self::Error> {
        let seconds = match &text {
            KeepText::Number(seconds) => Some(*seconds),
            KeepText::Text(text) => match &**text {
                "forever" => return Ok(Self(chat::Keep::Forever)),
                "default" => return Ok(Self(chat::Keep::AsAll)),
                text => parse_id(text),
            },
        };
        let seconds =
            seconds.ok_or("retention must be a number of seconds, `forever` or `default`")?;
        let within_us = seconds.saturating_mul(chat::limits::SECOND_US);
        Ok(Self(chat::Keep::For { within_us }))
    }
}

impl From<NewInvite> for service::NewInvite {
    fn from(params: NewInvite) -> Self {
        Self { uses: params.uses, lifetime_s: params.expires_in, channels: params.channels }
    }
}

impl Invitation {
    pub(in crate::http) fn of(invite: InviteView, link: Option<service::Link>) -> Self {
        let (token, link) = link.map(|link| (link.token, link.url)).unzip();
        Self {
            id: invite.id.to_string(),
            token,
            link,
            by: invite.by,
            uses: invite.uses,
            used: invite.used,
            expires: rfc3339(invite.expires_us),
            channels: invite.channels,
        }
    }
}

impl From<service::Link> for Link {
    fn from(link: service::Link) -> Self {
        Self { token: link.token, link: link.url, expires: rfc3339(link.expires_us) }
    }
}

impl From<ChangeUser> for service::ChangeUser {
    fn from(params: ChangeUser) -> Self {
        let role = params.role.map(|role| match role {
            RoleName::Member => chat::Role::Member,
            RoleName::Admin => chat::Role::Admin,
            RoleName::Owner => chat::Role::Owner,
        });
        Self { role, suspended: params.suspended }
    }
}

impl From<ChangeChannel> for service::ChangeChannel {
    fn from(params: ChangeChannel) -> Self {
        let ChangeChannel { name, topic, archived, newcomers, retention } = params;
        let keep = retention.map(|keep| keep.0);
        Self { name, topic, archived, for_newcomers: newcomers, keep }
    }
}

impl SetProfile {
    /// Takes the requested status. Fails if `status_until` is invalid or given without `status`.
    pub(in crate::http) fn read_status(&mut self) -> Result<Option<chat::Status>, ApiError> {
        let no_time = || ApiError::malformed("`status_until` must be an RFC 3339 timestamp");
        let until = self.status_until.as_deref().map(utc::from_rfc3339);
        let until_us = until.map(|until| until.ok_or_else(no_time)).transpose()?;
        match self.status.take() {
            None if until_us.is_some() => {
                Err(ApiError::malformed("`status_until` requires `status`"))
            }
            text => Ok(text.map(|text| chat::Status { text, until_us })),
        }
    }
}

impl Profile {
    pub(in crate::http) fn of(
        display_name: Option<String>,
        status: Option<chat::Status>,
        picture: Option<FileId>,
    ) -> Self {
        let status_until = status.as_ref().and_then(|status| status.until_us).map(rfc3339);
        let (status, picture) =
            (status.map(|status| status.text), picture.map(|file| format!("/v1/files/{file}")));
        Self { display_name, status, status_until, picture }
    }
}

impl From<AuditView> for AuditEntry {
    fn from(view: AuditView) -> Self {
        let entry = Self {
            id: view.index.to_string(),
            time: rfc3339(view.time_us),
            by: view.by,
            user: view.user,
            channel: view.channel,
            ..Self::default()
        };
        match view.deed {
            AuditAction::RoleSet { role, .. } => {
                Self { act: "role", role: Some(role.as_str()), ..entry }
            }
            AuditAction::Suspended { suspended: true, .. } => Self { act: "suspend", ..entry },
            AuditAction::Suspended { suspended: false, .. } => Self { act: "readmit", ..entry },
            AuditAction::ResetOpened { .. } => Self { act: "reset", ..entry },
            AuditAction::ResetRevoked { .. } => Self { act: "revoke_reset", ..entry },
            AuditAction::ChannelDeleted { .. } => Self { act: "delete_channel", ..entry },
            AuditAction::InviteMade { invite } => {
                Self { act: "invite", invite: Some(invite.to_string()), ..entry }
            }
            AuditAction::InviteRevoked { invite } => {
                Self { act: "revoke_invite", invite: Some(invite.to_string()), ..entry }
            }
            AuditAction::RegistrationSet { registration } => {
                Self { act: "registration", registration: Some(registration.into()), ..entry }
            }
            AuditAction::EraseWithinSet { within_us } => {
                let seconds = within_us / chat::limits::SECOND_US;
                Self { act: "erase_within", erase_within: Some(seconds), ..entry }
            }
            AuditAction::Set(Setting::KeepForever) => Self { act: "retention", ..entry },
            AuditAction::Set(Setting::KeepFor { within_us }) => {
                let seconds = within_us / chat::limits::SECOND_US;
                Self { act: "retention", retention: Some(seconds), ..entry }
            }
            AuditAction::FileLimitsSet { .. } => Self { act: "file_limits", ..entry },
            AuditAction::EmojiRemoved { .. } => Self { act: "remove_emoji", ..entry },
            AuditAction::ChannelSet { .. } => Self { act: "channel", ..entry },
            AuditAction::MemberRemoved { .. } => Self { act: "remove_member", ..entry },
            AuditAction::MessageRemoved { message, .. } => {
                Self { act: "remove_message", message: Some(message.to_string()), ..entry }
            }
        }
    }
}
