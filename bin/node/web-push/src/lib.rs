//! Web Push requests: delivery (RFC 8030), encryption (RFC 8291) and VAPID (RFC 8292). The cryptography comes from
//! `web-push-native` and `jsonwebtoken`. The crate does no I/O.
//!
//! An endpoint's path and a device's keys let anyone notify that device, so no error or `Debug` output contains them.

mod subscription;
#[cfg(test)]
mod tests;
mod vapid;

use std::time::Duration;

use base64::{Engine as _, prelude::BASE64_URL_SAFE_NO_PAD};
use http::{Request, header};
use serde::Serialize;
use sha2::{Digest as _, Sha256};

pub use self::{
    subscription::{ENDPOINT_BYTES_MAX, Subscription},
    vapid::{KeyPair, Signer},
};

/// Maximum size of a payload before encryption. Push services accept 4,096 bytes after it.
pub const PAYLOAD_BYTES_MAX: usize = 3 * 1024;
/// The usual time for which a push service keeps a push for a device that is offline.
pub const TTL: Duration = Duration::from_hours(24);

/// RFC 8030 allows 32 base64url characters.
const TOPIC_BYTES: usize = 24;
/// The record size in the header of an encrypted body (RFC 8188), and its position.
const RECORD_SIZE: (u32, std::ops::Range<usize>) = (4_096, 16..20);

/// The reason why a subscription is invalid or a request cannot be built.
#[derive(Clone, Copy, Debug, Eq, PartialEq, thiserror::Error)]
pub enum PushError {
    /// The endpoint exceeds [`ENDPOINT_BYTES_MAX`].
    #[error("the endpoint is longer than {ENDPOINT_BYTES_MAX} bytes")]
    EndpointTooLong,
    /// The endpoint is not an absolute HTTP URL.
    #[error("the endpoint is not a valid URL")]
    Endpoint,
    /// The device's public key is invalid.
    #[error("keys.p256dh is not an uncompressed P-256 public key in base64url")]
    PublicKey,
    /// The device's authentication secret is invalid.
    #[error("keys.auth is not 16 bytes in base64url")]
    Auth,
    /// The VAPID key is invalid, or signing failed.
    #[error("cannot sign with the VAPID key")]
    Signature,
    /// The payload exceeds [`PAYLOAD_BYTES_MAX`].
    #[error("the notification is larger than {PAYLOAD_BYTES_MAX} bytes")]
    PayloadTooLarge,
    /// The library could not encrypt the payload.
    #[error("cannot encrypt the notification")]
    Encryption,
}

/// A notification in the format of Declarative Web Push.
#[derive(Serialize)]
#[expect(missing_debug_implementations, reason = "it may contain a message's text")]
pub struct Notification {
    /// The first line.
    pub title: String,
    /// The text.
    pub body: String,
    /// The absolute URL that a tap opens.
    pub navigate: String,
    /// A notification replaces an earlier one with the same tag on the device.
    pub tag: String,
    /// The language of the title and the text.
    pub lang: &'static str,
    /// Data for the service worker.
    pub data: serde_json::Value,
}

/// Builds the request that delivers a notification. It replaces a push with the same `topic` that the push service
/// still holds, for at most `ttl`. The service sees only a hash of the topic, which differs between devices.
///
/// # Errors
/// The notification is too large, or the cryptography failed.
pub fn request(
    to: &Subscription,
    notification: &Notification,
    topic: u64,
    ttl: Duration,
    signer: &Signer,
    now_s: u64,
) -> Result<Request<Vec<u8>>, PushError> {
    let payload = serde_json::json!({"web_push": 8030, "notification": notification}).to_string();
    if payload.len() > PAYLOAD_BYTES_MAX {
        return Err(PushError::PayloadTooLarge);
    }
    let body = web_push_native::encrypt(payload.into(), &to.public_key, &to.auth);
    let mut body = body.or(Err(PushError::Encryption))?;
    // The library declares a record size that equals the record's length, but RFC 8291 requires a greater one.
    let (size, position) = RECORD_SIZE;
    body.get_mut(position).ok_or(PushError::Encryption)?.copy_from_slice(&size.to_be_bytes());
    let topic =
        Sha256::new().chain_update("topic").chain_update(to.auth).chain_update(topic.to_be_bytes());
    Request::post(to.endpoint.clone())
        .header(header::AUTHORIZATION, signer.authorization(&to.origin(), now_s)?)
        .header(header::CONTENT_ENCODING, "aes128gcm")
        .header(header::CONTENT_TYPE, "application/octet-stream")
        .header("ttl", ttl.as_secs())
        .header("urgency", "high")
        .header("topic", BASE64_URL_SAFE_NO_PAD.encode(&topic.finalize()[..TOPIC_BYTES]))
        .body(body)
        .or(Err(PushError::Endpoint))
}
