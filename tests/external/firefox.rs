//! The web client and Web Push in Firefox.

use serde_json::Value;
use tests::{
    browser::{PUSH_CONFIG, can_run_scenarios, run_scenario},
    cluster::Cluster,
    prerequisites::{program, report_skip},
};

use crate::PROGRAMS;

/// Whether Firefox can be started. Reports that `test` is skipped otherwise.
fn has_firefox(test: &str) -> bool {
    let firefox = program("firefox-esr", "firefox-esr")
        .or_else(|missing| program("firefox", "").or(Err(missing)));
    let found = firefox.and_then(|_path| program("setpriv", "util-linux"));
    found.map_err(|missing| report_skip(test, &missing)).is_ok()
}

/// Covers sign-up, formatting, reactions, threads, an image upload, Ctrl+K, a failover and a reload.
#[tokio::test(flavor = "multi_thread")]
async fn web_client_works_in_firefox() {
    if has_firefox("the Firefox smoke test") && can_run_scenarios().await {
        let mut cluster = Cluster::start(PROGRAMS, 3).await;
        run_scenario(&mut cluster, "firefox", Value::Null).await;
    }
}

/// A mention reaches Firefox while the page is closed, and a click on its notification opens it.
#[tokio::test(flavor = "multi_thread")]
async fn pushes_reach_firefox() {
    if has_firefox("Web Push in Firefox") && can_run_scenarios().await {
        let mut cluster = Cluster::start_with(PROGRAMS, 1, PUSH_CONFIG).await;
        run_scenario(&mut cluster, "push_firefox", Value::Null).await;
    }
}
