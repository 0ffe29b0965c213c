//! Fuzz targets for Web Push: subscriptions, and the preferences that the leader reads.

use chat::push::due::NotifyLevel;
use machine::duties::preferences::QuietHours;
use web_push::{ENDPOINT_BYTES_MAX, Subscription};

use super::Target;

/// The keys from RFC 8291, section 5.
const KEYS: &str = "BCVxsr7N_eNgVRqvHtD0zTZsEc6-VV-JvLexhqUzORcxaOzi6-AYWXvTBHm4bjyPjs7Vd8pZGH6SRpkNtoIAiw4 \
    BTBZMqHH6r4Tts7J_aSIgg";

/// The input is the public key, the authentication secret and the endpoint, separated by spaces.
pub(super) const SUBSCRIPTION: Target = Target {
    name: "push_subscription",
    run: subscription,
    seeds: || {
        let endpoints = [
            "https://push.test/wpush/v2/a-b_c",
            "http://[::1]:8080/w/?token=a%2b",
            "https://Push.test",
        ];
        endpoints.map(|endpoint| format!("{KEYS} {endpoint}").into_bytes()).into()
    },
    // Invalid bytes triple in size.
    allocation_max: |len| 8 * len + 1_024,
    rounds: 500,
};

pub(super) const PREFERENCES: Target = Target {
    name: "push_preferences",
    run: preferences,
    seeds: || ["22:00-07:00", "00:00-24:00", "mentions", "all", "none"].map(Vec::from).into(),
    allocation_max: |len| 8 * len + 1_024,
    rounds: 2_000,
};

fn subscription(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let [p256dh, auth, endpoint] = text.splitn(3, ' ').collect::<Vec<_>>()[..] else {
        return false;
    };
    let Ok(parsed) = Subscription::parse(endpoint, p256dh, auth) else { return false };
    assert!(parsed.endpoint().len() <= ENDPOINT_BYTES_MAX && !parsed.host().is_empty());
    assert_eq!(Subscription::from_bytes(&parsed.to_bytes()), Some(parsed), "it can be stored");
    true
}

fn preferences(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let Some(hours) = QuietHours::parse(&text) else { return NotifyLevel::parse(&text).is_some() };
    let (from, to) = text.split_once('-').expect("a period has two times");
    let rest = QuietHours::parse(&format!("{to}-{from}")).expect("both times are valid");
    for (time_us, offset) in [(0, i16::MIN), (1_800_000_000_000_000, 0), (u64::MAX, i16::MAX)] {
        let (is_quiet, is_rest) = (hours.contains(time_us, offset), rest.contains(time_us, offset));
        assert_eq!(is_quiet != is_rest, from != to, "the reversed period is the rest of the day");
    }
    true
}
