//! Guests and e-mail, against a real SMTP server.

use serde_json::json;
use tests::{browser::run_scenario, cluster::Cluster, mailpit::Mailpit};

use crate::PROGRAMS;

/// She is invited by mail, is mentioned while away, gets the mail, and loses access, while two leaders are killed.
#[tokio::test(flavor = "multi_thread")]
async fn guest_joins_by_mail_and_loses_access_across_failovers() {
    with_mailpit(3, "guest").await;
}

/// Covers the address, notifications, password resets and claim links, and a change of role on an open page.
#[tokio::test(flavor = "multi_thread")]
async fn mailed_links_and_role_changes_work() {
    with_mailpit(1, "email").await;
}

/// Runs a scenario on nodes whose relay accepts only the domains that the scenarios use.
async fn with_mailpit(nodes: usize, scenario: &str) {
    let recipients = ["--smtp-allowed-recipients", r"@(example\.org|customer\.example)$"];
    let mailpit = Mailpit::start_with("starttls", &recipients).await;
    let mut cluster = Cluster::start_with(PROGRAMS, nodes, &mailpit.config("1s")).await;
    let settings =
        json!({ "mailpit": mailpit.api_url(""), "refusedAddress": "nobody@refused.example" });
    run_scenario(&mut cluster, scenario, settings).await;
}
