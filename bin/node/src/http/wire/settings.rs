//! JSON types for the team settings.

use serde::{Deserialize, Serialize};
#[cfg(test)]
use utoipa::ToSchema;

#[cfg(test)]
use super::super::schema::{EraseWithin, Retention};
use super::Keep;
use crate::service;

/// The team settings.
#[derive(Serialize)]
#[cfg_attr(test, derive(ToSchema))]
pub(in crate::http) struct Settings {
    registration: Registration,
    /// The body of a deleted message is erased from disk within this many seconds.
    #[cfg_attr(test, schema(value_type = EraseWithin))]
    erase_within: u64,
    /// The default retention period in seconds, which channels can override; absent if messages are kept forever.
    #[serde(skip_serializing_if = "Option::is_none")]
    retention: Option<u64>,
    /// A warning about a possibly unintended effect of these settings; absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    notice: Option<&'static str>,
}

/// The request body of `PATCH /v1/admin/settings`. Omitted fields are unchanged.
#[derive(Deserialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct ChangeSettings {
    registration: Option<Registration>,
    #[cfg_attr(test, schema(value_type = Option<EraseWithin>))]
    erase_within: Option<u64>,
    #[cfg_attr(test, schema(value_type = Option<Retention>))]
    retention: Option<Keep>,
}

/// The registration policy: open to everyone, by invite only, or closed.
#[derive(Clone, Copy, Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(ToSchema))]
#[serde(rename_all = "lowercase")]
pub(in crate::http) enum Registration {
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
        let service::Settings { registration, erase_within_s, retention_s, notice } = settings;
        let (registration, erase_within) = (registration.into(), erase_within_s);
        Self { registration, erase_within, retention: retention_s, notice }
    }
}

impl From<ChangeSettings> for service::ChangeSettings {
    fn from(params: ChangeSettings) -> Self {
        let ChangeSettings { registration, erase_within, retention } = params;
        let (registration, keep) = (registration.map(Into::into), retention.map(|keep| keep.0));
        Self { registration, erase_within_s: erase_within, keep }
    }
}
