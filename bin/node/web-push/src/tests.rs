//! Tests of validation and headers. `tests/external/push.rs` decrypts and verifies with independent libraries.

use serde_json::{Value, json};
use web_push_native::p256::SecretKey;

use super::*;
use crate::vapid::{TOKEN_LIFETIME_S, TOKEN_REUSE_S, TOKENS_MAX};

/// The receiver's keys from RFC 8291, section 5.
const P256DH: &str =
    "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4";
const PRIVATE: &str = "q1dXpw3UpT5VOmu_cf_v6ih07Aems3njxI-JWgLcM94";
const AUTH: &str = "BTBZMqHH6r4Tts7J_aSIgg";
const ENDPOINT: &str = "https://push.test/secret";
const NOW_S: u64 = 1_800_000_000;

fn subscription(endpoint: &str) -> Subscription {
    Subscription::parse(endpoint, P256DH, AUTH).unwrap()
}

fn signer() -> Signer {
    Signer::new(KeyPair::generate(), "https://chat.test".to_owned())
}

fn notification(body: &str) -> Notification {
    let (title, navigate, tag) = ("ann".into(), "https://chat.test/".into(), "@ann".into());
    Notification { title, body: body.into(), navigate, tag, lang: "en", data: json!({}) }
}

fn decode(text: &str) -> Vec<u8> {
    BASE64_URL_SAFE_NO_PAD.decode(text).unwrap()
}

#[test]
fn subscriptions_are_validated() {
    let longest = format!("{ENDPOINT}{}", "x".repeat(ENDPOINT_BYTES_MAX - ENDPOINT.len()));
    let valid = Subscription::parse(&longest, &format!("{P256DH}="), &format!("{AUTH}==")).unwrap();
    assert_eq!(Subscription::from_bytes(&valid.to_bytes()).as_ref(), Some(&valid));
    assert_eq!(format!("{valid:?}"), "a subscription at push.test");
    let off_curve = P256DH.replace("iw4", "iw8");
    for (endpoint, p256dh, auth, expected) in [
        (&*format!("{longest}x"), P256DH, AUTH, PushError::EndpointTooLong),
        ("/secret", P256DH, AUTH, PushError::Endpoint),
        ("ftp://push.test/", P256DH, AUTH, PushError::Endpoint),
        (ENDPOINT, &off_curve, AUTH, PushError::PublicKey),
        (ENDPOINT, AUTH, AUTH, PushError::PublicKey),
        (ENDPOINT, P256DH, PRIVATE, PushError::Auth),
    ] {
        assert_eq!(Subscription::parse(endpoint, p256dh, auth), Err(expected));
    }
}

#[test]
fn the_audience_is_the_origin_with_its_port() {
    let signer = signer();
    for (endpoint, audience) in [
        ("https://Push.test:443/a", "https://push.test"),
        ("https://push.test:8443/a", "https://push.test:8443"),
        ("http://[::1]:443/a", "http://[::1]:443"),
    ] {
        let header = signer.authorization(&subscription(endpoint).origin(), NOW_S).unwrap();
        let claims: Value =
            serde_json::from_slice(&decode(header.split('.').nth(1).unwrap())).unwrap();
        let expiry = NOW_S + TOKEN_LIFETIME_S;
        assert_eq!(claims, json!({"aud": audience, "sub": "https://chat.test", "exp": expiry}));
    }
}

#[test]
fn tokens_are_cached_within_limits() {
    let signer = signer();
    let at = |now_s| signer.authorization("https://push.test", now_s).unwrap();
    let first = at(NOW_S);
    assert_eq!(at(NOW_S + TOKEN_REUSE_S - 1), first);
    assert_ne!(at(NOW_S + TOKEN_REUSE_S), first);
    let others = (0..TOKENS_MAX).map(|number| (number.to_string(), (NOW_S, String::new())));
    *signer.tokens.lock().unwrap() = others.collect();
    assert!(at(NOW_S).starts_with("vapid t="));
    assert_eq!(signer.tokens.lock().unwrap().len(), TOKENS_MAX);
}

#[test]
fn the_largest_payload_fits_a_push_service() {
    let (to, signer) = (subscription(ENDPOINT), signer());
    let send = |body: &str, topic| request(&to, &notification(body), topic, TTL, &signer, NOW_S);
    let empty = send("", 1).unwrap();
    let key = SecretKey::from_slice(&decode(PRIVATE)).unwrap();
    let plain = web_push_native::decrypt(empty.body().clone(), &key, &to.auth).unwrap();
    let body = "x".repeat(PAYLOAD_BYTES_MAX - plain.len());
    let largest = send(&body, 1).unwrap();
    assert!(largest.body().len() <= 4_096);
    assert_eq!(send(&format!("{body}x"), 1).unwrap_err(), PushError::PayloadTooLarge);
    assert_eq!(largest.headers()["topic"], empty.headers()["topic"]);
    assert_ne!(send("", 2).unwrap().headers()["topic"], empty.headers()["topic"]);
}
