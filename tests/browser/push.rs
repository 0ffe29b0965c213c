//! The service worker and Web Push.

use serde_json::Value;
use tests::{
    browser::{PUSH_CONFIG, run_scenario},
    cluster::Cluster,
};

use crate::PROGRAMS;

/// The app opens while its node is dead or a proxy fails or hangs. An upgrade replaces the cache, which holds only the
/// app shell.
#[tokio::test(flavor = "multi_thread")]
async fn app_opens_offline_and_follows_upgrades() {
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    run_scenario(&mut cluster, "offline", Value::Null).await;
}

/// Every state of the settings, and a subscription through reloads, sign-ins, a new key and its removal.
#[tokio::test(flavor = "multi_thread")]
async fn push_is_managed_in_the_account_settings() {
    let mut cluster = Cluster::start_with(PROGRAMS, 1, PUSH_CONFIG).await;
    run_scenario(&mut cluster, "push_settings", Value::Null).await;
}
