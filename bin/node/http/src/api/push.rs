//! Web Push: the team's key and the caller's devices.

use axum::{Json, http::StatusCode};
use chat::{Rejection, push::SubscriptionId};
use engine::{
    clock::utc::rfc3339,
    service::{
        Caller, RequestContext,
        push::{DeviceView, NewDevice},
    },
};
use serde::{Deserialize, Serialize};

#[cfg(test)]
use crate::request::Fresh;
#[cfg(test)]
use crate::schema;
use crate::{
    auth::Reader,
    error::ApiError,
    json::Object,
    request::{Body, Key, Params, Segment},
    wire::{Page, ReadQuery, parse_id},
};

super::table! {
    /// Get the team's push settings and the key that browsers subscribe with.
    get "/v1/push" => push_status [guest] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "The push settings", body = PushStatus)),
    }

    /// Send push notifications to a device until this session ends.
    ///
    /// A request with a known endpoint updates that device.
    post "/v1/me/push" => add_push_device [guest] {
        tag = "account", request_body = NewPushDevice,
        responses((status = 200, description = "The device", body = PushDevice)),
    }

    /// List your devices that receive push notifications, oldest first.
    get "/v1/me/push" => push_devices [guest] {
        tag = "account", params(Fresh),
        responses((status = 200, description = "All devices", body = Page<PushDevice>)),
    }

    /// Stop push notifications to one of your devices.
    delete "/v1/me/push/{id}" => remove_push_device [guest] {
        tag = "account",
        params(("id" = schema::DecimalId, Path, description = "The device's id")),
        responses((status = 204, description = "The device was removed")),
    }

    /// Send a test notification to one of your devices.
    ///
    /// It is sent once per request, and ignores quiet hours.
    post "/v1/me/push/{id}/test" => test_push_device [guest] {
        tag = "account",
        params(("id" = schema::DecimalId, Path, description = "The device's id")),
        responses((status = 204, description = "The push service accepted the notification")),
    }
}

async fn push_status(
    Reader { caller, call }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<PushStatus>, ApiError> {
    let status = call.push_status(caller)?;
    Ok(Json(PushStatus {
        enabled: status.enabled,
        public_key: status.public_key,
        text: status.text,
    }))
}

async fn add_push_device(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Body(params): Body<NewPushDevice>,
) -> Result<Json<PushDevice>, ApiError> {
    Ok(Json(call.add_push_device(caller, key.id, &params.into()).await?.into()))
}

async fn push_devices(
    Reader { caller, call }: Reader,
    _: Params<ReadQuery>,
) -> Result<Json<Page<PushDevice>>, ApiError> {
    let items = call.push_devices(caller)?.into_iter().map(PushDevice::from).collect();
    Ok(Json(Page { items, next: None }))
}

async fn remove_push_device(
    call: RequestContext,
    caller: Caller,
    key: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    call.remove_push_device(caller, key.id, device_id(&id)?).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn test_push_device(
    call: RequestContext,
    caller: Caller,
    _: Key,
    Segment(id): Segment,
) -> Result<StatusCode, ApiError> {
    let Some(reason) = call.test_push_device(caller, device_id(&id)?).await? else {
        return Ok(StatusCode::NO_CONTENT);
    };
    let message = format!("the notification was not sent: {reason}");
    let hint =
        "give this message to the operator; after status 404 or 410, turn notifications on again";
    Err(ApiError::new(StatusCode::BAD_GATEWAY, "push_failed", message, hint))
}

fn device_id(text: &str) -> Result<SubscriptionId, Rejection> {
    parse_id(text).map(SubscriptionId).ok_or(Rejection::NoSuchSubscription)
}

/// The team's push settings.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct PushStatus {
    /// Whether an owner has turned push notifications on.
    enabled: bool,
    /// The `applicationServerKey`: an uncompressed P-256 key in base64url. Absent while push is off.
    #[serde(skip_serializing_if = "Option::is_none")]
    public_key: Option<String>,
    /// Whether notifications contain the text of messages.
    text: bool,
}

/// The request body of `POST /v1/me/push`: a browser's `PushSubscription`, with a time zone and a language.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(crate) struct NewPushDevice {
    /// The device's URL at its push service, of at most 2,048 bytes. It is never shown again.
    endpoint: String,
    /// Ignored. A subscription ends when its push service says so.
    #[serde(rename = "expirationTime")]
    _expiration_time: Option<f64>,
    /// The device's keys.
    #[cfg_attr(test, schema(value_type = PushKeys))]
    keys: Object<PushKeys>,
    /// The device's time zone for quiet hours, in minutes east of UTC: -840 to 840. The default is 0.
    #[cfg_attr(test, schema(minimum = -840, maximum = 840))]
    utc_offset: Option<i64>,
    /// The language of notifications, such as `de`, unless the preference `language` is set. An unknown one means `en`.
    language: Option<String>,
}

/// The keys with which notifications are encrypted for a device.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
struct PushKeys {
    /// An uncompressed P-256 public key in base64url.
    p256dh: String,
    /// The authentication secret: 16 bytes in base64url.
    auth: String,
}

impl From<NewPushDevice> for NewDevice {
    fn from(params: NewPushDevice) -> Self {
        let NewPushDevice {
            endpoint,
            keys: Object(PushKeys { p256dh, auth }),
            utc_offset,
            language,
            ..
        } = params;
        Self { endpoint, p256dh, auth, utc_offset: utc_offset.unwrap_or(0), language }
    }
}

/// A device that receives push notifications.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct PushDevice {
    /// The device's id.
    #[cfg_attr(test, schema(value_type = schema::DecimalId))]
    id: String,
    /// The browser and operating system of its session, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    device: Option<String>,
    /// The host name of its push service.
    service: String,
    /// The time at which it was added.
    #[cfg_attr(test, schema(value_type = schema::Time))]
    created: String,
    /// Whether it belongs to the session of this request.
    current: bool,
}

impl From<DeviceView> for PushDevice {
    fn from(view: DeviceView) -> Self {
        let DeviceView { id, device, service, created_us, is_current } = view;
        Self {
            id: id.0.to_string(),
            device,
            service,
            created: rfc3339(created_us),
            current: is_current,
        }
    }
}
