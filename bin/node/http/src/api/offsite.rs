//! The routes behind `holdfast offsite`. They accept only a node's signature.

use axum::{Json, http::StatusCode};
use chat::{offsite::Setting, sealed::Sealed};
use engine::service::{Operator, RequestContext};
use serde::{Deserialize, Serialize};

use crate::{
    error::ApiError,
    request::{Body, Key, Params},
    wire::EmptyQuery,
};

super::table! {
    /// Get the setting of off-site backups.
    ///
    /// This needs the signature of the node's own key. Even an owner is refused, with `host_only`.
    get "/v1/admin/offsite" => offsite {
        tag = "admin",
        responses((status = 200, description = "The setting and its newest backup", body = OffsiteRecord)),
    }

    /// Turn off-site backups on or off.
    ///
    /// This needs the signature of the node's own key. Even an owner is refused, with `host_only`.
    put "/v1/admin/offsite" => set_offsite {
        tag = "admin", request_body = SetOffsite,
        responses((status = 204, description = "The cluster has stored the setting")),
    }
}

async fn offsite(
    call: RequestContext,
    operator: Operator,
    _: Params<EmptyQuery>,
) -> Result<Json<OffsiteRecord>, ApiError> {
    let record = call.offsite(operator).await?;
    let point = record.series.point.filter(|it| it.revision == record.revision);
    Ok(Json(OffsiteRecord {
        revision: record.revision,
        setting: record.setting().cloned().map(OffsiteSetting::from),
        backup: point.map(|it| it.number),
    }))
}

async fn set_offsite(
    call: RequestContext,
    operator: Operator,
    _: Key,
    Body(params): Body<SetOffsite>,
) -> Result<StatusCode, ApiError> {
    call.set_offsite(operator, params.revision, params.setting.map(Setting::from)).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The setting of off-site backups, and its newest backup.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OffsiteRecord {
    /// The number of changes so far.
    pub revision: u64,
    /// The setting; null unless backups are on.
    pub setting: Option<OffsiteSetting>,
    /// The number of the newest backup with this revision; null if there is none yet.
    pub backup: Option<u64>,
}

/// A change of the setting of off-site backups.
#[derive(Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SetOffsite {
    /// The revision that it replaces. Any other is refused with `offsite_changed`.
    pub revision: u64,
    /// The new setting; null to turn backups off.
    #[serde(default, deserialize_with = "crate::json::optional_object")]
    pub setting: Option<OffsiteSetting>,
}

/// The place and the limits of off-site backups.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct OffsiteSetting {
    /// The fingerprint of the recovery key.
    #[cfg_attr(test, schema(value_type = Vec<u32>))]
    pub series: [u8; 8],
    /// The bucket and its credentials, encrypted with `seal.key`.
    #[cfg_attr(test, schema(value_type = Object))]
    pub target: Sealed,
    /// The interval between backups, in seconds.
    pub every_s: u64,
    /// The number of backups that are kept.
    pub keep: u64,
    /// The limit for uploads.
    pub bytes_per_s: u64,
}

impl From<Setting> for OffsiteSetting {
    fn from(Setting { series, target, every_s, keep, bytes_per_s }: Setting) -> Self {
        Self { series, target, every_s, keep, bytes_per_s }
    }
}

impl From<OffsiteSetting> for Setting {
    fn from(OffsiteSetting { series, target, every_s, keep, bytes_per_s }: OffsiteSetting) -> Self {
        Self { series, target, every_s, keep, bytes_per_s }
    }
}
