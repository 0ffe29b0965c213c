//! Team settings: the name, registration, erasure, retention, signing in, and push notifications.

use axum::Json;
use chat::{RetentionPolicy, Setting, SettingChange, limits::SECOND_US};
use engine::{
    service,
    service::{Caller, RequestContext},
};
use serde::{Deserialize, Serialize};

use super::link_previews::LinkPreviews;
#[cfg(test)]
use crate::schema;
use crate::{
    error::ApiError,
    request::{Body, Key, Params},
    wire::{EmptyQuery, parse_id},
};

super::table! {
    /// Get the team settings. Owners and admins only.
    get "/v1/admin/settings" => show {
        tag = "admin", operation_id = "settings",
        responses((status = 200, description = "The settings", body = Settings)),
    }

    /// Change the team settings.
    ///
    /// Owners and admins can change the team's name and who may register. Only owners can change the other settings.
    patch "/v1/admin/settings" => change {
        tag = "admin", operation_id = "change_settings",
        request_body = ChangeSettings,
        responses((status = 200, description = "The updated settings", body = Settings)),
    }
}

async fn show(
    call: RequestContext,
    caller: Caller,
    _: Params<EmptyQuery>,
) -> Result<Json<Settings>, ApiError> {
    Ok(Json(call.settings(caller).await?.into()))
}

async fn change(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<ChangeSettings>,
) -> Result<Json<Settings>, ApiError> {
    Ok(Json(call.change_settings(caller, key.id, params.changes()).await?.into()))
}

/// The team settings.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(crate) struct Settings {
    /// The team's name, or the cluster's if the team has none.
    name: String,
    registration: Registration,
    /// The body of a deleted message is erased from disk within this many seconds.
    #[cfg_attr(test, schema(value_type = schema::EraseWithin))]
    erase_within: u64,
    /// The default retention period in seconds, which channels can override; absent if messages are kept forever.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
    /// The undo period in seconds.
    #[cfg_attr(test, schema(value_type = schema::UndoWithin))]
    undo_within: u64,
    /// A warning about a possibly unintended effect of these settings; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    notice: Option<&'static str>,
    /// Whether push notifications are sent.
    push: bool,
    /// Whether push notifications include message text.
    push_text: bool,
    /// Whether everyone must use two-factor authentication.
    require_second_factor: bool,
    /// Whether people other than owners can log in with a password.
    password_login: bool,
    /// Whether unknown people get an account through single sign-on.
    sso_signup: bool,
    /// The group at the provider that those people must be in; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    sso_group: Option<String>,
    /// Whether e-mail is sent. A restore turns it off. Absent if this node has no relay.
    #[serde(skip_serializing_if = "Option::is_none")]
    email: Option<bool>,
    /// Whether e-mail notifications include message text. Absent if this node has no relay.
    #[serde(skip_serializing_if = "Option::is_none")]
    email_text: Option<bool>,
    link_previews: LinkPreviews,
    /// The URL pattern of the call button; empty if there is none.
    call_url: String,
    /// Whether web clients may keep recent messages on their devices.
    device_snapshots: bool,
    /// Whether a legal hold keeps everything that is deleted, edited or expires. It stays on during the undo period of
    /// its end.
    legal_hold: bool,
}

/// The request body of `PATCH /v1/admin/settings`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct ChangeSettings {
    #[cfg_attr(test, schema(value_type = Option<schema::TeamName>))]
    name: Option<String>,
    registration: Option<Registration>,
    #[cfg_attr(test, schema(value_type = Option<schema::EraseWithin>))]
    erase_within: Option<u64>,
    #[cfg_attr(test, schema(value_type = Option<schema::Retention>))]
    retention: Option<RetentionParam>,
    /// A lower value takes effect after the current period.
    #[cfg_attr(test, schema(value_type = Option<schema::UndoWithin>))]
    undo_within: Option<u64>,
    /// Whether push notifications are sent.
    push: Option<bool>,
    /// Whether push notifications include message text.
    push_text: Option<bool>,
    /// Whether everyone must use two-factor authentication.
    require_second_factor: Option<bool>,
    /// Whether people other than owners can log in with a password.
    password_login: Option<bool>,
    /// Whether unknown people get an account through single sign-on.
    sso_signup: Option<bool>,
    /// The group at the provider that those people must be in; empty for none.
    sso_group: Option<String>,
    /// Whether e-mail is sent.
    email: Option<bool>,
    /// Whether e-mail notifications include message text.
    email_text: Option<bool>,
    /// The leader visits the links that members post there. Only owners can change it.
    link_previews: Option<LinkPreviews>,
    /// A URL with `{room}`, which the call button replaces with a random name. An empty one removes the button.
    call_url: Option<String>,
    /// Whether web clients may keep recent messages on their devices.
    device_snapshots: Option<bool>,
    /// Turns the legal hold on at once, or off after the undo period.
    legal_hold: Option<bool>,
}

/// The registration policy: open to everyone, by invite only, or closed.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
pub(crate) enum Registration {
    Open,
    Invite,
    Closed,
}

impl From<chat::Registration> for Registration {
    fn from(registration: chat::Registration) -> Self {
        match registration {
            chat::Registration::Open => Self::Open,
            chat::Registration::Invite => Self::Invite,
            chat::Registration::Closed => Self::Closed,
        }
    }
}

impl From<Registration> for chat::Registration {
    fn from(registration: Registration) -> Self {
        match registration {
            Registration::Open => Self::Open,
            Registration::Invite => Self::Invite,
            Registration::Closed => Self::Closed,
        }
    }
}

impl From<service::Settings> for Settings {
    fn from(settings: service::Settings) -> Self {
        let service::Settings {
            name,
            registration,
            erase_within_s,
            retention_s,
            undo_within_s,
            notice,
            policies,
            has_email,
            link_previews,
            call_url,
            device_snapshots,
            legal_hold,
        } = settings;
        Self {
            name,
            registration: registration.into(),
            erase_within: erase_within_s,
            retention: retention_s,
            undo_within: undo_within_s,
            notice,
            push: policies.push,
            push_text: policies.push_text,
            require_second_factor: policies.require_second_factor,
            password_login: policies.password_login,
            sso_signup: policies.sso_signup,
            email: has_email.then_some(policies.email),
            email_text: has_email.then_some(policies.email_text),
            sso_group: policies.sso_group,
            link_previews: link_previews.into(),
            call_url,
            device_snapshots,
            legal_hold,
        }
    }
}

impl ChangeSettings {
    fn changes(self) -> Vec<SettingChange> {
        let micros = |seconds: u64| seconds.saturating_mul(SECOND_US);
        let settings = [
            self.retention.map(|keep| match keep.0 {
                RetentionPolicy::For { within_us } => Setting::KeepFor { within_us },
                RetentionPolicy::Forever | RetentionPolicy::TeamDefault => Setting::KeepForever,
            }),
            self.undo_within.map(|it| Setting::UndoWithin { within_us: micros(it) }),
            self.push.map(Setting::Push),
            self.push_text.map(Setting::PushText),
            self.require_second_factor.map(Setting::RequireSecondFactor),
            self.password_login.map(|is_allowed| Setting::SsoOnly(!is_allowed)),
            self.email.map(Setting::Email),
            self.email_text.map(Setting::EmailText),
            self.link_previews.map(|it| Setting::LinkPreviews(it.into())),
            self.device_snapshots.map(Setting::DeviceSnapshots),
            self.legal_hold.map(Setting::LegalHold),
        ];
        let (enabled, group) = (self.sso_signup, self.sso_group);
        let others = [
            self.name.map(SettingChange::Name),
            self.registration.map(|it| SettingChange::Registration(it.into())),
            self.erase_within.map(|it| SettingChange::EraseWithin { within_us: micros(it) }),
            (enabled.is_some() || group.is_some())
                .then_some(SettingChange::SsoSignup { enabled, group }),
            self.call_url.map(SettingChange::CallUrl),
        ];
        settings
            .into_iter()
            .flatten()
            .map(SettingChange::Set)
            .chain(others.into_iter().flatten())
            .collect()
    }
}

/// A retention period: a number of seconds, `forever`, or `default` for the team's setting.
#[derive(Clone, Copy, Deserialize)]
#[serde(try_from = "RawRetention")]
pub(crate) struct RetentionParam(pub(crate) RetentionPolicy);

#[derive(Deserialize)]
#[serde(untagged)]
enum RawRetention {
    Text(String),
    Number(u64),
}

impl TryFrom<RawRetention> for RetentionParam {
    type Error = &'static str;

    fn try_from(text: RawRetention) -> Result<Self, Self::Error> {
        let seconds = match &text {
            RawRetention::Number(seconds) => Some(*seconds),
            RawRetention::Text(text) => match &**text {
                "forever" => return Ok(Self(RetentionPolicy::Forever)),
                "default" => return Ok(Self(RetentionPolicy::TeamDefault)),
                text => parse_id(text),
            },
        };
        let seconds =
            seconds.ok_or("retention must be a number of seconds, `forever` or `default`")?;
        let within_us = seconds.saturating_mul(SECOND_US);
        Ok(Self(RetentionPolicy::For { within_us }))
    }
}
