//! A smoke test in Firefox.

use serde_json::Value;
use tests::{
    browser::{can_run_scenarios, run_scenario},
    cluster::Cluster,
    prerequisites::{program, report_skip},
};

use crate::PROGRAMS;

/// Covers sign-up, formatting, reactions, threads, an image upload, Ctrl+K, a failover and a reload.
#[tokio::test(flavor = "multi_thread")]
async fn web_client_works_in_firefox() {
    let firefox = program("firefox-esr", "firefox-esr")
        .or_else(|missing| program("firefox", "").or(Err(missing)));
    if let Err(missing) = firefox.and_then(|_path| program("setpriv", "util-linux")) {
        report_skip("the Firefox smoke test", &missing);
        return;
    }
    if can_run_scenarios().await {
        let mut cluster = Cluster::start(PROGRAMS, 3).await;
        run_scenario(&mut cluster, "firefox", Value::Null).await;
    }
}
