//! Even with `log.level = "trace"`, the node's log contains no message bodies or credentials.

use holdfast_client::{Client, Target as To};
use serde_json::json;
use tests::{
    cluster::{Cluster, PASSWORD},
    workload::outgoing,
};

use crate::{PROGRAMS, node_under_test::Target, raw_client::with_timeout, websocket::Socket};

const TRACE: &str = "[log]\nlevel = \"trace\"\n";
const TEXT: &str = "meet me at the old harbour";

/// Asserts that the log has debug output but none of these secrets, as text, hex or a byte list.
#[track_caller]
fn assert_no_secrets(log: &str, secrets: &[&str]) {
    assert!(log.contains("DEBUG node::"), "the log has debug output:\n{log}");
    for secret in secrets {
        assert!(!secret.is_empty());
        let bytes = secret.as_bytes();
        let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        let list = format!("{bytes:?}");
        for form in [secret, hex.as_str(), list.trim_matches(['[', ']'])] {
            let line = log.lines().find(|line| line.contains(form));
            assert_eq!(line, None, "{secret}");
        }
    }
}

async fn send(client: &Client) {
    let to = To::Channel("harbour".to_owned());
    client.send(&outgoing(to, TEXT)).await.unwrap();
}

/// Covers TLS from clients and QUIC between nodes.
#[tokio::test(flavor = "multi_thread")]
async fn cluster_trace_log_contains_no_secrets() {
    let cluster = Cluster::start_with(PROGRAMS, 3, TRACE).await;
    let owner = cluster.owner().await;
    let token = owner.token().unwrap();
    let invite = cluster.owner_token();
    owner.create_channel("harbour", false, None).await.unwrap();
    for id in cluster.ids() {
        let client = cluster.client_with(&[id], Some(token.clone()));
        let mut follow = client.follow(Some(0));
        send(&client).await;
        let comes = Box::pin(async {
            while !format!("{:?}", follow.next().await.unwrap()).contains(TEXT) {}
        });
        with_timeout("the message arrives", comes).await;
    }
    for id in cluster.ids() {
        assert_no_secrets(&cluster.log(id), &[TEXT, PASSWORD, &token, &invite]);
    }
}

/// An error may quote the input to its sender, but never in the log.
#[tokio::test(flavor = "multi_thread")]
async fn trace_log_does_not_quote_rejected_input() {
    let target = Target::start(TRACE).await;
    for path in ["/v1/messages", "/v1/login"] {
        target.post(path, &target.alice, &json!(TEXT)).await.error_code(400);
        target.post(path, &target.alice, &json!({TEXT: PASSWORD})).await.error_code(400);
    }
    for frame in [json!(TEXT), json!({"type": TEXT}), json!({"type": "send", TEXT: 1})] {
        let mut socket = Socket::authenticated(&target).await;
        socket.send_frame(&frame).await;
        socket.assert_closes_with("an invalid frame", "malformed").await;
    }
    assert_no_secrets(&target.cluster.log(1), &[TEXT, PASSWORD, &target.alice]);
}
