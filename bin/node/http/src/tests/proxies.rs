//! `listen.trusted_proxies`: the forwarded client address, and the limits that use it.

use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use axum::{
    body::Body,
    extract::{ConnectInfo, Request},
    http::{HeaderMap, HeaderValue},
};
use reqwest::{Method, StatusCode};
use serde_json::json;
use tokio::{
    net::TcpStream,
    sync::{mpsc, watch},
};
use tokio_tungstenite::{
    client_async,
    tungstenite::{Error, client::IntoClientRequest as _},
};
use tower_service::Service as _;

use super::harness::{Node, Socket, TestResponse, hello, options, recv_frame, send_frame};
use crate::{
    Api, Options,
    forwarded::{TrustedProxies, X_FORWARDED_FOR},
    limits::FORWARDED_HOPS_MAX,
    router,
};

fn trusting(network: &str) -> Options {
    Options { trusted_proxies: vec![network.parse().unwrap()], ..options() }
}

fn client_address(peer: &str, lines: &[&[u8]]) -> String {
    let value = |line: &&[u8]| (X_FORWARDED_FOR, HeaderValue::from_bytes(line).unwrap());
    let headers: HeaderMap = lines.iter().map(value).collect();
    let proxies = TrustedProxies::new(&trusting("10.0.0.0/8"));
    proxies.client_address(peer.parse().unwrap(), &headers).to_string()
}

#[test]
fn the_client_is_the_rightmost_untrusted_address() {
    let cases: [(&[&[u8]], &str); 14] = [
        (&[], "10.0.0.1"),
        (&[b"192.0.2.1"], "192.0.2.1"),
        (&[b"192.0.2.9, 192.0.2.1,\t10.0.0.2"], "192.0.2.1"),
        (&[b"192.0.2.9", b"192.0.2.1", b"::ffff:10.0.0.2"], "192.0.2.1"),
        (&[b"10.0.0.3, 10.0.0.2"], "10.0.0.3"),
        (&[b"192.0.2.1:4711"], "192.0.2.1"),
        (&[b"::ffff:192.0.2.1"], "192.0.2.1"),
        (&[b"2001:db8::1"], "2001:db8::1"),
        (&[b"[2001:db8::1]"], "2001:db8::1"),
        (&[b"[2001:db8::1]:4711"], "2001:db8::1"),
        (&[b"\xff\"[, 192.0.2.1"], "192.0.2.1"),
        (&[b"192.0.2.9, unknown"], "10.0.0.1"),
        (&[b"192.0.2.9, unknown, 10.0.0.2"], "10.0.0.2"),
        (&[b"192.0.2.9", b""], "10.0.0.1"),
    ];
    for (lines, expected) in cases {
        assert_eq!(client_address("10.0.0.1", lines), expected, "{lines:?}");
        assert_eq!(client_address("::ffff:10.0.0.1", lines), expected, "{lines:?}");
        assert_eq!(client_address("192.0.2.7", lines), "192.0.2.7", "{lines:?}");
    }
}

#[test]
fn the_number_of_hops_is_limited() {
    let behind = |proxies| format!("192.0.2.1{}", ", 10.0.0.2".repeat(proxies));
    let client = |proxies| client_address("10.0.0.1", &[behind(proxies).as_bytes()]);
    assert_eq!(client(FORWARDED_HOPS_MAX - 1), "192.0.2.1");
    assert_eq!(client(FORWARDED_HOPS_MAX), "10.0.0.2");
}

/// The router is called directly, because a real connection from this test could only come from loopback.
#[tokio::test]
async fn plain_http_from_the_network_needs_a_trusted_proxy() {
    let node = Node::start();
    let options = Options { listen: ([10, 0, 0, 11], 7411).into(), ..trusting("10.0.0.1/32") };
    let (_shutdown, stop) = watch::channel(false);
    let mut router = router(Api::new(node.service.clone(), &options, stop, mpsc::channel(1).0));
    for (peer, path, is_served) in [
        ("10.0.0.1", "/", true),
        ("::ffff:127.0.0.1", "/", true),
        ("10.0.0.2", "/healthz", true),
        ("10.0.0.2", "/readyz", true),
        ("10.0.0.2", "/", false),
        ("10.0.0.2", "/v1/events", false),
        ("10.0.0.2", "/metrics", false),
        ("10.0.0.2", "/missing", false),
    ] {
        let request = Request::get(path)
            .header("host", "10.0.0.11:7411")
            .header(X_FORWARDED_FOR, "10.0.0.1")
            .extension(ConnectInfo(SocketAddr::new(peer.parse::<IpAddr>().unwrap(), 4711)));
        let response = router.call(request.body(Body::empty()).unwrap()).await.unwrap();
        if is_served {
            assert_ne!(response.status(), StatusCode::FORBIDDEN, "{peer} {path}");
        } else {
            assert_eq!(response.status(), StatusCode::FORBIDDEN, "{peer} {path}");
            let body = axum::body::to_bytes(response.into_body(), 4096).await.unwrap();
            let body = str::from_utf8(&body).unwrap();
            assert!(body.contains(peer) && body.contains("listen.trusted_proxies"), "{body}");
        }
    }
}

#[tokio::test]
async fn login_limits_use_the_header_only_from_a_trusted_proxy() {
    for (network, other_client) in [("127.0.0.1/32", "bad_credentials"), ("10.0.0.0/8", "too_fast")]
    {
        let mut options = trusting(network);
        options.limits.failed_logins_per_address = 1;
        let node = Node::with(&options);
        let login = async |client: &str| {
            let request = node.request(Method::POST, "/v1/login").header(X_FORWARDED_FOR, client);
            let body = json!({"name": "ann", "password": "wrong password"});
            TestResponse::of(request.json(&body)).await.code().to_owned()
        };
        assert_eq!(login("192.0.2.1").await, "bad_credentials");
        assert_eq!(login("192.0.2.9, 192.0.2.1").await, "too_fast");
        assert_eq!(login("192.0.2.2").await, other_client);
    }
}

async fn open_websocket(node: &Node, client: &str) -> Result<Socket, Error> {
    let mut request = format!("ws://{}/v1/events", node.address).into_client_request().unwrap();
    request.headers_mut().insert(X_FORWARDED_FOR, client.parse().unwrap());
    let stream = TcpStream::connect(node.address).await.unwrap();
    Ok(client_async(request, stream).await?.0)
}

#[tokio::test]
async fn the_connection_limit_applies_to_each_client_and_not_to_the_proxy() {
    let mut options = trusting("127.0.0.1/32");
    options.limits.connections_per_address = 2;
    options.timeouts.hello = Duration::from_secs(600);
    let node = Node::with(&options);
    let token = node.register("ann").await;
    let mut sockets = Vec::new();
    for _signed_in in 0..3 {
        let mut socket = open_websocket(&node, "192.0.2.1").await.unwrap();
        send_frame(&mut socket, &hello(&token, None)).await;
        assert_eq!(recv_frame(&mut socket).await["type"], "ready");
        sockets.push(socket);
    }
    for client in ["192.0.2.1", "192.0.2.1", "192.0.2.2", "127.0.0.1", "127.0.0.1", "127.0.0.1"] {
        sockets.push(open_websocket(&node, client).await.unwrap());
    }
    let Err(Error::Http(response)) = open_websocket(&node, "192.0.2.1").await else {
        panic!("the third anonymous WebSocket of one client must be refused")
    };
    assert_eq!(response.status(), StatusCode::TOO_MANY_REQUESTS);
}

#[tokio::test]
async fn a_plain_http_origin_is_foreign_behind_a_tls_proxy() {
    let node = Node::with(&Options {
        names: vec!["chat.test".to_owned()],
        public: Some("https://chat.test".parse().unwrap()),
        ..trusting("127.0.0.1/32")
    });
    for (origin, is_allowed) in [("https://chat.test", true), ("http://chat.test", false)] {
        let request = node.request(Method::GET, "/healthz").header("origin", origin);
        let headers = TestResponse::of(request).await.headers;
        assert_eq!(headers.contains_key("access-control-allow-origin"), is_allowed, "{origin}");
    }
}
