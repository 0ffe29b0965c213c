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
async fn a_slow_commit_gets_more_time_at_the_second_node() {
    let first = Node::start(|_, _| Reply::Hang).await;
    let second = Node::start(|_, _| Reply::NoContentAfter(Duration::from_secs(2))).await;
    let third = Node::start(|_, _| Reply::Hang).await;
    let client = client(vec![first.endpoint, second.endpoint, third.endpoint.clone()], 10_000);
    client.join("general").await.unwrap();
    assert!(third.requests().is_empty());
}
