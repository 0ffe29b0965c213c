//! A slash command is sent at most once.

use super::*;

/// A node that lists no commands, and reacts to running one with `reply`.
async fn node(reply: fn() -> Reply) -> Node {
    Node::start(move |_, request| {
        let is_read = request.line.starts_with("GET");
        if is_read { Reply::Respond(200, r#"{"items":[]}"#.to_owned()) } else { reply() }
    })
    .await
}

fn runs(node: &Node) -> usize {
    node.requests().iter().filter(|request| request.line.starts_with("POST")).count()
}

#[tokio::test]
async fn a_slash_command_is_never_retried() {
    let cases: [(fn() -> Reply, u8); 5] = [
        (|| Reply::Close, 5),
        (|| Reply::Respond(503, error_body("no_quorum")), 5),
        (|| Reply::Respond(504, error_body("outcome_unknown")), 5),
        (|| Reply::Respond(429, error_body("rate_limited")), 1),
        (|| Reply::Respond(409, error_body("request_id_ahead")), 1),
    ];
    for (reply, exit_code) in cases {
        let (first, second) = (node(reply).await, node(reply).await);
        let client = client(vec![first.endpoint.clone(), second.endpoint.clone()], 10_000);
        let error = client.run_slash_command("deploy", &bob(), "").await.unwrap_err();
        assert_eq!((error.exit_code(), runs(&first) + runs(&second)), (exit_code, 1), "{error:?}");
    }
}

#[tokio::test]
async fn a_slash_command_goes_to_a_node_that_responds() {
    let crashing = Node::start(|_, _| Reply::Close).await;
    let healthy = node(|| Reply::Respond(200, r#"{"posted":true}"#.to_owned())).await;
    let client = client(vec![crashing.endpoint.clone(), healthy.endpoint.clone()], 10_000);
    assert!(client.run_slash_command("deploy", &bob(), "").await.unwrap().posted);
    assert_eq!((runs(&crashing), runs(&healthy)), (0, 1));
}
