//! A confirmation of the date that loses its quorum halfway.

use chat::limits::DAY_US;
use reqwest::{Method, StatusCode};
use serde_json::json;

use super::harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse};

#[tokio::test]
async fn a_failed_confirmation_is_a_503_only_if_it_ended_no_gap() {
    let node = Node::at_newest_level();
    let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let ann = node.call(Method::POST, "/v1/register", None, Some(owner)).await.json;
    let confirm = || {
        let request = node.request(Method::POST, "/v1/admin/cluster/confirm-time");
        let request = request.bearer_auth(ann["token"].as_str().unwrap());
        TestResponse::of(request.header("Holdfast-Timeout-Ms", "500"))
    };
    let clock = &node.core.clock;
    let mut stored = replication::Watermarks::default();
    stored.last_ran_us = clock.cluster_time_us() - 90 * DAY_US;
    clock.restore(&stored, 0);
    assert!(clock.gap().is_some());
    node.core.refuse_proposals();

    assert_eq!(confirm().await.code(), "outcome_unknown");
    assert!(clock.gap().is_none());
    assert_eq!(confirm().await.status, StatusCode::SERVICE_UNAVAILABLE);
}
