//! Closed DMs over HTTP and WebSockets.

use reqwest::Method;
use serde_json::{Value, json};

use super::harness::{Node, recv_frame, two_users};

#[tokio::test]
async fn a_closed_dm_is_marked_on_every_device_until_its_next_message() {
    let node = Node::start();
    let (ann, bob) = two_users(&node).await;
    node.register("cat").await;
    let group = node.write(&ann, "POST /v1/groups", json!({"users": ["bob", "cat"]})).await;
    let name = group["name"].as_str().unwrap();
    let flag = async |token: &str| {
        node.get("/v1/conversations", token).await.json["items"][0].get("closed").cloned()
    };
    for (path, label, of_bob) in [
        (format!("/v1/channels/{name}/closed"), format!("#{name}"), format!("#{name}")),
        ("/v1/direct/bob/closed".to_owned(), "@bob".to_owned(), "@ann".to_owned()),
    ] {
        node.send(&bob, &of_bob, "first").await;
        let (mut own, _) = node.follow(&ann, None).await;
        let (mut other, _) = node.follow(&bob, None).await;
        for (method, closed) in [("PUT", true), ("DELETE", false), ("PUT", true)] {
            node.write(&ann, &format!("{method} {path}"), Value::Null).await;
            let cursor = node.service.applied_index().to_string();
            assert_eq!(
                recv_frame(&mut own).await,
                json!({"type": "closed", "conversation": label, "closed": closed, "cursor": cursor})
            );
            assert_eq!((flag(&ann).await, flag(&bob).await), (closed.then_some(json!(true)), None));
        }
        node.send(&bob, &of_bob, "second").await;
        for socket in [&mut own, &mut other] {
            assert_eq!(recv_frame(socket).await["message"]["text"], "second");
        }
        assert_eq!(flag(&ann).await, None);
    }
    node.write(&ann, "POST /v1/channels", json!({"name": "ops"})).await;
    let refused = node.call(Method::PUT, "/v1/channels/ops/closed", Some(&ann), None).await;
    assert_eq!((refused.status.as_u16(), refused.code()), (409, "not_closable"));
}
