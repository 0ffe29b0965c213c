//! Access control and contents of `/metrics`.

use engine::{config::Limits, genesis::token_hash};
use reqwest::{Method, StatusCode, header::CONTENT_TYPE};

use super::{
    super::Options,
    harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse, options},
};

const TOKEN: &str = "0123456789abcdef";

fn with_token() -> Options {
    Options { metrics_token: Some(token_hash(TOKEN)), ..options() }
}

async fn scrape(node: &Node, token: &str) -> (StatusCode, String) {
    let response = node.request(Method::GET, "/metrics").bearer_auth(token).send().await.unwrap();
    (response.status(), response.text().await.unwrap())
}

#[tokio::test]
async fn metrics_require_the_metrics_token_or_a_session() {
    let node = Node::with(&with_token());
    let member = node.register("ann").await;
    let response = node.request(Method::GET, "/metrics").bearer_auth(TOKEN).send().await.unwrap();
    assert_eq!(response.status(), StatusCode::OK);
    let kind = response.headers().get(CONTENT_TYPE).unwrap().to_str().unwrap();
    assert!(kind.starts_with("application/openmetrics-text; version=1.0.0"), "{kind}");
    assert!(response.text().await.unwrap().ends_with("# EOF\n"));
    assert_eq!(scrape(&node, &member).await.0, StatusCode::OK);
    for (token, status) in [
        ("0123456789abcdeg", StatusCode::UNAUTHORIZED),
        ("0123456789abcde", StatusCode::UNAUTHORIZED),
        (OWNER_TOKEN, StatusCode::UNAUTHORIZED),
    ] {
        let response =
            TestResponse::of(node.request(Method::GET, "/metrics").bearer_auth(token)).await;
        assert_eq!(response.status, status, "{token}");
        assert_ne!(response.code(), "");
    }
    let nobody = TestResponse::of(node.request(Method::GET, "/metrics")).await;
    assert_eq!((nobody.status, nobody.code()), (StatusCode::UNAUTHORIZED, "unauthenticated"));
}

#[tokio::test]
async fn no_metrics_token_is_accepted_if_none_is_configured() {
    let node = Node::start();
    for token in ["", TOKEN] {
        assert_eq!(scrape(&node, token).await.0, StatusCode::UNAUTHORIZED);
    }
}

#[tokio::test]
async fn metrics_are_served_without_a_leader_and_under_overload() {
    let node = Node::with(&Options {
        limits: Limits { in_flight_bytes: 1, ..Limits::DEFAULT },
        ..with_token()
    });
    node.core.pause(true);
    let (status, text) = scrape(&node, TOKEN).await;
    assert_eq!(status, StatusCode::OK);
    assert!(text.contains("\nholdfast_http_connections "), "{text}");
}

#[tokio::test]
async fn loopback_metrics_listener_serves_only_metrics() {
    let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let node = Node::with(&Options { metrics_listen: Some(free), ..options() });
    let get =
        async |path: &str| node.client.get(format!("http://{free}{path}")).send().await.unwrap();
    let response = get("/metrics").await;
    assert_eq!(response.status(), StatusCode::OK);
    assert!(response.text().await.unwrap().ends_with("# EOF\n"));
    for path in ["/", "/v1/me", "/v1/cluster", "/healthz"] {
        assert_eq!(get(path).await.status(), StatusCode::NOT_FOUND, "{path}");
    }
    let taken = super::super::bind(&Options { metrics_listen: Some(free), ..options() });
    assert!(taken.unwrap_err().to_string().contains(&free.to_string()));
    node.stop().await;
}

#[tokio::test]
async fn requests_are_counted_by_route_pattern_without_user_data() {
    let node = Node::with(&with_token());
    let register = async |name| {
        let body = serde_json::json!({"name": name, "password": PASSWORD});
        let response = node.call(Method::POST, "/v1/register", None, Some(body)).await;
        response.json["token"].as_str().unwrap().to_owned()
    };
    let (ann, bob) = (register("annabel").await, register("bobby").await);
    node.send(&ann, "@bobby", "a secret text").await;
    node.get("/v1/direct/bobby/messages", &ann).await;
    node.get("/v1/direct/nobody-known/messages", &ann).await;
    node.get("/v1/some/path/of/nobody", &ann).await;
    node.call(Method::PUT, "/v1/messages", None, None).await;
    let (_, text) = scrape(&node, TOKEN).await;
    for line in [
        "{method=\"POST\",route=\"/v1/register\",code=\"201\"} 2",
        "{method=\"POST\",route=\"/v1/messages\",code=\"201\"} 1",
        "{method=\"PUT\",route=\"/v1/messages\",code=\"405\"} 1",
        "{method=\"GET\",route=\"/v1/direct/{user}/messages\",code=\"200\"} 1",
        "{method=\"GET\",route=\"/v1/direct/{user}/messages\",code=\"404\"} 1",
        "{method=\"GET\",route=\"none\",code=\"404\"} 1",
    ] {
        assert!(
            text.contains(&format!("\nholdfast_http_requests_total{line}\n")),
            "{line}\n{text}"
        );
    }
    for word in ["annabel", "bobby", "nobody", "secret", PASSWORD, TOKEN, OWNER_TOKEN, &ann, &bob] {
        assert!(!text.contains(word), "{word} in\n{text}");
    }
}
