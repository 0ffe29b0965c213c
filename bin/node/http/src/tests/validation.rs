//! Invalid input is rejected with the standard error object and has no effect.

use std::{assert_matches, net::SocketAddr};

use engine::config::Limits;
use reqwest::{Method, StatusCode};
use serde_json::json;

use super::{
    super::{HttpError, Identity, Options, Tls, bind},
    harness::{Node, PASSWORD, TestResponse, client, options, tls_client},
};

#[tokio::test]
async fn unexpected_json_is_malformed() {
    let node = Node::start();
    let ann = node.register("ann").await;
    let bodies = [
        "",
        "{",
        "[]",
        "null",
        r#"{"to":"@ann"}"#,
        r#"{"to":"@ann","text":1}"#,
        r#"{"to":"@ann","text":"a","colour":"red"}"#,
        r#"{"to":"@ann","to":"@ann","text":"a"}"#,
        r#"{"to":"@ann","text":"a"} "more""#,
        r#"{"to":"@ann","text":"a","reply_to":"seven"}"#,
        "{\"to\":\"@ann\",\"text\":\"\u{1}\"}",
    ];
    for body in bodies {
        let request = node.request(Method::POST, "/v1/messages").bearer_auth(&ann);
        let response = TestResponse::of(request.body(body)).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::BAD_REQUEST, "malformed"),
            "{body}"
        );
    }
    let request = node.request(Method::POST, "/v1/messages").bearer_auth(&ann);
    let response = TestResponse::of(request.body(vec![0xff, 0xfe])).await;
    assert_eq!(response.code(), "malformed");
}

#[tokio::test]
async fn body_is_accepted_at_the_limit_and_rejected_above_it() {
    let node = Node::start();
    let (ann, _) = (node.register("ann").await, node.register("bob").await);
    // The longest message body, with every character in its longest JSON encoding.
    let text = r"\u0061".repeat(chat::limits::TEXT_BYTES_MAX);
    let mut body = format!(r#"{{"to":"@bob","text":"{text}"}}"#);
    body.push_str(&" ".repeat(engine::config::size(Limits::DEFAULT.body_bytes) - body.len()));
    let send = async |body: String| {
        TestResponse::of(node.request(Method::POST, "/v1/messages").bearer_auth(&ann).body(body))
            .await
    };
    let taken = send(body.clone()).await;
    assert_eq!(taken.status, StatusCode::CREATED, "{}", taken.json);
    body.push(' ');
    let rejected = send(body).await;
    assert_eq!((rejected.status, rejected.code()), (StatusCode::PAYLOAD_TOO_LARGE, "too_large"));
    let long = "a".repeat(chat::limits::TEXT_BYTES_MAX + 1);
    let rejected = node.post("/v1/messages", &ann, json!({"to": "@bob", "text": long})).await;
    assert_eq!(
        (rejected.status, rejected.code()),
        (StatusCode::UNPROCESSABLE_ENTITY, "text_too_long")
    );
}

#[tokio::test]
async fn invalid_values_have_specific_error_codes() {
    let node = Node::start();
    let ann = node.register("ann").await;
    let send = async |to: &str, text: &str| {
        node.post("/v1/messages", &ann, json!({"to": to, "text": text})).await
    };
    assert_eq!(send("bob", "a").await.code(), "target_malformed");
    assert_eq!(send("@b b", "a").await.code(), "name_invalid");
    assert_eq!(send("@bob", "a").await.code(), "no_such_user");
    assert_eq!(send("@ann", "a").await.status, 201, "a note to oneself is valid");
    assert_eq!(send("#none", "a").await.code(), "no_such_channel");
    node.register("bob").await;
    assert_eq!(send("@bob", "").await.code(), "text_empty");
    assert_eq!(send("@bob", "\u{7}").await.code(), "text_control");
    let register = async |name: &str, password: &str| {
        let body = json!({"name": name, "password": password});
        node.call(Method::POST, "/v1/register", None, Some(body)).await
    };
    assert_eq!(register("-x", PASSWORD).await.code(), "name_invalid");
    assert_eq!(register(&"x".repeat(33), PASSWORD).await.code(), "name_invalid");
    assert_eq!(register("carl", "short").await.code(), "password_invalid");
    assert_eq!(register("ann", PASSWORD).await.code(), "name_taken");
    for query in ["limit=201", "limit=0"] {
        let response = node.get(&format!("/v1/users?{query}"), &ann).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::UNPROCESSABLE_ENTITY, "limit_invalid")
        );
    }
}

#[tokio::test]
async fn query_is_validated_like_a_body() {
    let node = Node::start();
    let (ann, _) = (node.register("ann").await, node.register("bob").await);
    let paths = [
        "/v1/users?limit=many",
        "/v1/users?colour=red",
        "/v1/me?consistency=perhaps",
        "/v1/direct/bob/messages?before=1&after=2",
        "/v1/direct/bob/messages?before=-1",
        "/v1/direct/%ff/messages",
    ];
    for path in paths {
        let response = node.get(path, &ann).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::BAD_REQUEST, "malformed"),
            "{path}"
        );
    }
    for path in
        ["/v1/direct/b%20b/messages", "/v1/messages/0", "/v1/messages/x", "/v1/messages/99999"]
    {
        let response = node.get(path, &ann).await;
        assert_eq!(response.status, StatusCode::NOT_FOUND, "{path}: {}", response.code());
    }
}

#[tokio::test]
async fn an_unknown_path_and_a_wrong_method_get_the_error_object() {
    let node = Node::start();
    let nowhere = node.call(Method::GET, "/v1/nowhere", None, None).await;
    assert_eq!((nowhere.status, nowhere.code()), (StatusCode::NOT_FOUND, "not_found"));
    let put = node.call(Method::PUT, "/v1/messages", None, None).await;
    assert_eq!((put.status, put.code()), (StatusCode::METHOD_NOT_ALLOWED, "method_not_allowed"));
    let plain = node.call(Method::GET, "/v1/events", None, None).await;
    assert_eq!(plain.code(), "not_a_websocket");
}

#[tokio::test]
async fn idempotency_key_must_be_a_version_7_uuid() {
    let node = Node::start();
    let ann = node.register("ann").await;
    for key in ["", "x", "7f5e0f0e-2f3b-4c1d-9a5e-111111111111", "{\"a\":1}"] {
        let request = node.request(Method::POST, "/v1/logout").bearer_auth(&ann);
        let response = TestResponse::of(request.header("Idempotency-Key", key)).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::BAD_REQUEST, "request_id_malformed")
        );
    }
    assert_eq!(node.get("/v1/me", &ann).await.status, StatusCode::OK, "the logout had no effect");
}

#[tokio::test]
async fn invalid_token_is_rejected() {
    let node = Node::start();
    node.register("ann").await;
    for header in [
        "Bearer",
        "Bearer x",
        "Basic YTpi",
        "bearer \u{7f}x",
        "Bearer AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
    ] {
        let value = reqwest::header::HeaderValue::from_bytes(header.as_bytes());
        let Ok(value) = value else { continue };
        let response =
            TestResponse::of(node.request(Method::GET, "/v1/me").header("Authorization", value))
                .await;
        assert_eq!(response.status, StatusCode::UNAUTHORIZED, "{header}");
        assert_matches!(response.code(), "unauthenticated" | "session_ended");
        assert_eq!(response.header("www-authenticate"), "Bearer");
    }
}

#[tokio::test]
async fn session_read_of_an_unreached_index_returns_503() {
    let node = Node::start();
    let ann = node.register("ann").await;
    let request = node.request(Method::GET, "/v1/me").bearer_auth(&ann);
    let request = request.header("Holdfast-Timeout-Ms", "50");
    let response = TestResponse::of(request.header("Holdfast-Min-Index", "1000000")).await;
    assert_eq!((response.status, response.code()), (StatusCode::SERVICE_UNAVAILABLE, "behind"));
    assert_eq!(response.header("retry-after"), "1");
    let request = node.request(Method::GET, "/v1/me").bearer_auth(&ann);
    let response = TestResponse::of(request.header("Holdfast-Min-Index", "soon")).await;
    assert_eq!(response.code(), "malformed");
    let request = node.request(Method::GET, "/v1/me").bearer_auth(&ann);
    let response = TestResponse::of(request.header("Holdfast-Timeout-Ms", "soon")).await;
    assert_eq!(response.code(), "malformed");
}

#[tokio::test]
async fn requests_over_the_in_flight_limit_get_busy() {
    let node = Node::with(&Options {
        limits: Limits { in_flight_bytes: 1, ..Limits::DEFAULT },
        ..options()
    });
    let response = node.call(Method::GET, "/v1/cluster", None, None).await;
    assert_eq!((response.status, response.code()), (StatusCode::SERVICE_UNAVAILABLE, "busy"));
    let alive = node.call(Method::GET, "/healthz", None, None).await;
    assert_eq!(alive.status, StatusCode::OK, "a busy node is still healthy");
}

#[tokio::test]
async fn account_is_rate_limited() {
    let node = Node::with(&Options {
        limits: Limits { requests_per_s: 1, ..Limits::DEFAULT },
        ..options()
    });
    let ann = node.register("ann").await;
    let mut codes = Vec::new();
    for _ in 0..8 {
        codes.push(node.get("/v1/me", &ann).await.status);
    }
    assert!(codes.contains(&StatusCode::TOO_MANY_REQUESTS), "{codes:?}");
}

#[tokio::test]
async fn connection_over_the_limit_is_closed() {
    let node =
        Node::with(&Options { limits: Limits { connections: 1, ..Limits::DEFAULT }, ..options() });
    let held = node.connect().await;
    node.request(Method::GET, "/healthz").send().await.unwrap_err();
    drop(held);
}

#[tokio::test]
async fn bind_error_names_the_port_in_use() {
    let node = Node::start();
    let error = bind(&Options { listen: node.address, ..options() }).unwrap_err();
    assert!(error.to_string().contains(&node.address.to_string()), "{error}");
}

#[test]
fn plain_http_is_only_allowed_on_loopback() {
    let everywhere = SocketAddr::from(([0, 0, 0, 0], 0));
    let error = bind(&Options::new(everywhere, Tls::Off)).unwrap_err();
    assert_matches!(error, HttpError::PlainOutsideLoopback { address } if address == everywhere);
}

/// Browsers use the team's public name. `chatctl` and other nodes' web clients use this node's own name or address.
#[tokio::test]
async fn certificate_is_selected_by_server_name() {
    let dir = tempfile::tempdir().unwrap();
    let issue = |file: &str, name: &str| {
        let created = rcgen::generate_simple_self_signed([name.to_owned()]).unwrap();
        let identity = Identity { cert: dir.path().join(file), key: dir.path().join(name) };
        std::fs::write(&identity.cert, created.cert.pem()).unwrap();
        std::fs::write(&identity.key, created.signing_key.serialize_pem()).unwrap();
        let mut roots = rustls::RootCertStore::empty();
        roots.add(created.cert.der().clone()).unwrap();
        (identity, client(roots))
    };
    let (public, browser) = issue("public.pem", "localhost");
    let (own, chatctl) = issue("node.pem", "127.0.0.1");
    let listener = bind(&Options { tls: Tls::ByName([public, own]), ..options() }).unwrap();
    let port = listener.address().port();
    let node = Node::on(listener);
    let by_name = format!("https://localhost:{port}/healthz");
    let by_address = format!("https://127.0.0.1:{port}/healthz");
    assert_eq!(browser.get(&by_name).send().await.unwrap().status(), StatusCode::OK);
    assert_eq!(chatctl.get(&by_address).send().await.unwrap().status(), StatusCode::OK);
    browser.get(&by_address).send().await.unwrap_err();
    chatctl.get(&by_name).send().await.unwrap_err();
    node.stop().await;
}

#[tokio::test]
async fn serves_tls_and_reloads_a_renewed_certificate() {
    let dir = tempfile::tempdir().unwrap();
    let (cert, key) = (dir.path().join("cert.pem"), dir.path().join("key.pem"));
    let issue = || {
        let created = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        std::fs::write(&cert, created.cert.pem()).unwrap();
        std::fs::write(&key, created.signing_key.serialize_pem()).unwrap();
        let mut roots = rustls::RootCertStore::empty();
        roots.add(created.cert.der().clone()).unwrap();
        client(roots)
    };
    let trusting = issue();
    let tls = Tls::Files { cert: cert.clone(), key: key.clone() };
    let listener = bind(&Options { tls, ..options() }).unwrap();
    let reload = listener.certificate();
    let url = format!("https://localhost:{}/healthz", listener.address().port());
    let node = Node::on(listener);
    assert_eq!(trusting.get(&url).send().await.unwrap().status(), StatusCode::OK);
    client(rustls::RootCertStore::empty()).get(&url).send().await.unwrap_err();
    let renewed = issue();
    reload.reload().unwrap();
    assert_eq!(renewed.get(&url).send().await.unwrap().status(), StatusCode::OK);
    std::fs::write(&cert, "no certificate").unwrap();
    let error = reload.reload().unwrap_err();
    assert!(error.to_string().contains("cert.pem"), "{error}");
    assert_eq!(renewed.get(&url).send().await.unwrap().status(), StatusCode::OK);
    node.stop().await;
}

/// Like a browser, the client offers P-384 too, but sends only a key share for X25519.
#[tokio::test]
async fn a_tls_handshake_takes_one_round_trip() {
    let dir = tempfile::tempdir().unwrap();
    let (cert, key) = (dir.path().join("cert.pem"), dir.path().join("key.pem"));
    let created = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    std::fs::write(&cert, created.cert.pem()).unwrap();
    std::fs::write(&key, created.signing_key.serialize_pem()).unwrap();
    let listener = bind(&Options { tls: Tls::Files { cert, key }, ..options() }).unwrap();
    let address = listener.address();
    let node = Node::on(listener);

    let mut roots = rustls::RootCertStore::empty();
    roots.add(created.cert.der().clone()).unwrap();
    let connector = tokio_rustls::TlsConnector::from(std::sync::Arc::new(tls_client(roots)));
    let tcp = tokio::net::TcpStream::connect(address).await.unwrap();
    let stream = connector.connect("localhost".try_into().unwrap(), tcp).await.unwrap();
    assert_eq!(stream.get_ref().1.handshake_kind(), Some(rustls::HandshakeKind::Full));
    drop(stream);
    node.stop().await;
}
