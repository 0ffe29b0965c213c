//! Requests that take a healthy node longer than the first attempt allows a message.

use super::*;

#[tokio::test]
async fn a_slow_password_hash_is_not_repeated_on_the_next_node() {
    let busy = Node::start(|_, _| Reply::NoContentAfter(call::attempt_timeout(1))).await;
    let next = Node::start(|_, _| Reply::Respond(204, String::new())).await;
    let client = client(vec![busy.endpoint.clone(), next.endpoint.clone()], 10_000);
    client.set_password("old", "new").await.unwrap();
    assert_eq!((busy.requests().len(), next.requests().len()), (1, 0));
}

#[tokio::test]
async fn a_slow_commit_gets_more_time_at_the_same_node() {
    let first = Node::start(|count, _| match count {
        1 => Reply::Respond(504, error_body("outcome_unknown")),
        _ => Reply::NoContentAfter(Duration::from_secs(2)),
    });
    let frozen = Node::start(|_, _| Reply::Hang).await;
    let client = client(vec![first.await.endpoint, frozen.endpoint.clone()], 10_000);
    client.join("general").await.unwrap();
    assert!(frozen.requests().is_empty());
}

#[tokio::test]
async fn a_node_that_never_commits_is_left_in_time() {
    for (timeout_ms, attempts) in [(10_000, 2), (3_000, 1)] {
        let stuck = Node::start(|_, _| Reply::Respond(504, error_body("outcome_unknown"))).await;
        let healthy = Node::start(|_, _| Reply::Respond(204, String::new())).await;
        let client = client(vec![stuck.endpoint.clone(), healthy.endpoint], timeout_ms);
        client.join("general").await.unwrap();
        assert_eq!(stuck.requests().len(), attempts);
    }
}

#[tokio::test]
async fn stuck_and_frozen_nodes_leave_time_for_a_healthy_one() {
    let stuck = Node::start(|_, _| Reply::Respond(504, error_body("outcome_unknown"))).await;
    let also_stuck = Node::start(|_, _| Reply::Respond(504, error_body("outcome_unknown"))).await;
    let frozen = Node::start(|_, _| Reply::Hang).await;
    let healthy = Node::start(|_, _| Reply::Respond(204, String::new())).await;
    let endpoints = vec![stuck.endpoint, also_stuck.endpoint, frozen.endpoint, healthy.endpoint];
    client(endpoints, 6_000).join("general").await.unwrap();
}
