//! The web client and Web Push in Firefox.

use serde_json::Value;
use tests::{
    browser::{PUSH_CONFIG, run_scenario},
    cluster::Cluster,
    prerequisites::{program, require},
};

use crate::PROGRAMS;

fn require_firefox() {
    require(program("firefox", "").or_else(|_missing| program("firefox-esr", "firefox-esr")));
    require(program("setpriv", "util-linux"));
}

/// Covers sign-up, formatting, reactions, threads, an image upload, Ctrl+K, a failover and a reload.
#[tokio::test(flavor = "multi_thread")]
async fn web_client_works_in_firefox() {
    require_firefox();
    let mut cluster = Cluster::start(PROGRAMS, 3).await;
    run_scenario(&mut cluster, "firefox", Value::Null).await;
}

/// A mention reaches Firefox while the page is closed, and a click on its notification opens it.
#[tokio::test(flavor = "multi_thread")]
async fn pushes_reach_firefox() {
    require_firefox();
    let mut cluster = Cluster::start_with(PROGRAMS, 1, PUSH_CONFIG).await;
    run_scenario(&mut cluster, "push_firefox", Value::Null).await;
}
