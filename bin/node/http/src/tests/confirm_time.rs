//! Confirmations of the date that name another time, or lose their quorum halfway.

use chat::limits::{DAY_US, SECOND_US};
use engine::clock::utc::rfc3339;
use reqwest::{Method, StatusCode};
use serde_json::json;

use super::harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse};

#[tokio::test]
async fn a_failed_confirmation_is_a_503_only_if_it_ended_no_gap() {
    let node = Node::start();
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

#[tokio::test]
async fn a_node_confirms_only_the_time_that_the_owner_has_seen() {
    const PATH: &str = "/v1/admin/cluster/confirm-time";
    let node = Node::start();
    let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
    let ann = node.call(Method::POST, "/v1/register", None, Some(owner)).await.json;
    let (ann, clock) = (ann["token"].as_str().unwrap(), &node.core.clock);
    let now_us = clock.cluster_time_us();
    let mut stored = replication::Watermarks::default();
    stored.last_ran_us = now_us - 90 * DAY_US;
    clock.restore(&stored, 0);

    let index = node.service.applied_index();
    for time_us in [stored.last_ran_us, now_us - 360 * SECOND_US, now_us + 360 * SECOND_US] {
        let refused = node.post(PATH, ann, json!({"time": rfc3339(time_us)})).await;
        assert_eq!((refused.status, refused.code()), (StatusCode::CONFLICT, "time_differs"));
    }
    assert!(clock.gap().is_some() && node.service.applied_index() == index);
    let confirmed = node.post(PATH, ann, json!({"time": rfc3339(now_us - 240 * SECOND_US)})).await;
    assert!(confirmed.json["confirmed"] == true && clock.gap().is_none());
}
