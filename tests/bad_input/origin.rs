//! Cross-site requests: other web sites can neither change nor read anything through a browser.

use std::assert_matches;

use serde_json::{Value, json};
use tests::cluster::PASSWORD;

use crate::{
    node_under_test::{Target, with_shared_node},
    raw_client::RawResponse,
};

const FOREIGN: &str = "https://evil.example";

/// Logs in as the node's own web client, and returns the cookie.
async fn cookie(target: &Target) -> String {
    let headers = [("Sec-Fetch-Site", "same-origin")];
    let body = json!({"name": "bob", "password": PASSWORD});
    let response = target.call("POST", "/v1/login", &headers, Some(&body)).await;
    let set = response.header("set-cookie").unwrap_or_else(|| panic!("{response:?}"));
    for attribute in ["Path=/", "Secure", "HttpOnly", "SameSite=Strict"] {
        assert!(set.contains(attribute), "{set}");
    }
    set.split(';').next().unwrap().to_owned()
}

/// Asserts that no other origin may read this response.
#[track_caller]
fn assert_not_shared(response: &RawResponse) {
    assert_eq!(response.header("access-control-allow-origin"), None, "{response:?}");
    assert_eq!(response.header("access-control-allow-credentials"), None, "{response:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn foreign_host_is_rejected() {
    with_shared_node(async |target| {
        let port = target.address.port();
        let rebound = format!("evil.example:{port}");
        let hosts = [
            "evil.example",
            &rebound,
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "127.0.0.1.nip.io",
            "evil.example#127.0.0.1",
            "127.0.0.1@evil.example",
            "user@127.0.0.1",
            "[::1].evil.example",
            "127.0.0.1:x",
            "127.0.0.1,evil.example",
            "2130706433",
            "",
            " ",
        ];
        for host in hosts {
            for path in ["/", "/assets/icon.svg", "/v1/me", "/healthz", "/v1/nowhere"] {
                let bearer = format!("Bearer {}", target.alice);
                let headers = [("Host", host), ("Authorization", bearer.as_str())];
                let response = target.call("GET", path, &headers, None).await;
                assert_matches!(response.status, 400 | 403, "{host:?} {path}: {response:?}");
                assert_not_shared(&response);
            }
        }
        let none = target.raw(b"GET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n").await;
        assert_eq!(none.first().status, 400);
        let two = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\nHost: evil.example\r\nConnection: close\r\n\r\n";
        assert_eq!(target.raw(two).await.first().status, 400);
        let url = "http://evil.example/healthz";
        let response = target.call("GET", url, &[("Host", "localhost")], None).await;
        assert_eq!(response.error_code(403), "unknown_host");
        for host in ["localhost", "LOCALHOST", &format!("127.0.0.1:{port}"), "[::1]"] {
            let response = target.call("GET", "/healthz", &[("Host", host)], None).await;
            assert_eq!(response.status, 200, "{host}: {response:?}");
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn websocket_from_a_foreign_origin_is_rejected() {
    with_shared_node(async |target| {
        let own = format!("http://{}", target.address);
        let upgrade = [
            ("Upgrade", "websocket"),
            ("Sec-WebSocket-Version", "13"),
            ("Sec-WebSocket-Key", "dGhlIHNhbXBsZSBub25jZQ=="),
        ];
        let open = async |origin: Option<&str>| {
            let mut request = format!(
                "GET /v1/events HTTP/1.1\r\nHost: {}\r\nConnection: Upgrade, close\r\n",
                target.address
            );
            for (name, value) in upgrade.into_iter().chain(origin.map(|origin| ("Origin", origin)))
            {
                request.push_str(&format!("{name}: {value}\r\n"));
            }
            // Without a `hello`, the node closes the socket by itself.
            target.raw(format!("{request}\r\n").as_bytes()).await.first()
        };
        let foreign = [
            FOREIGN,
            "null",
            "",
            "http://127.0.0.1.evil.example",
            "http://localhost:1",
            "file://",
            &format!("{own}.evil.example"),
            &format!("{own}@evil.example"),
            &format!("{own}/path"),
        ];
        for origin in foreign {
            let response = open(Some(origin)).await;
            assert_eq!(response.error_code(403), "foreign_origin", "{origin}");
            assert_not_shared(&response);
        }
        // The node's own origin is allowed, and non-browser clients send no origin.
        for origin in [Some(own.as_str()), None] {
            assert_eq!(open(origin).await.status, 101, "{origin:?}");
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cors_preflight_from_a_foreign_origin_is_rejected() {
    with_shared_node(async |target| {
        for origin in [FOREIGN, "null", "http://localhost:1"] {
            for path in ["/v1/messages", "/v1/me", "/v1/token", "/v1/login", "/v1/nowhere"] {
                let headers = [
                    ("Origin", origin),
                    ("Access-Control-Request-Method", "POST"),
                    ("Access-Control-Request-Headers", "authorization"),
                ];
                let response = target.call("OPTIONS", path, &headers, None).await;
                assert_eq!(response.error_code(403), "foreign_origin");
                assert_not_shared(&response);
            }
            let bearer = format!("Bearer {}", target.alice);
            let headers = [("Origin", origin), ("Authorization", bearer.as_str())];
            assert_not_shared(&target.call("GET", "/v1/me", &headers, None).await);
        }
        let own = format!("http://{}", target.address);
        let headers = [("Origin", own.as_str()), ("Access-Control-Request-Method", "POST")];
        let response = target.call("OPTIONS", "/v1/messages", &headers, None).await;
        assert_eq!(response.status, 204, "{response:?}");
        assert_eq!(response.header("access-control-allow-origin"), Some(own.as_str()));
        assert_eq!(response.header("access-control-allow-credentials"), None);
    })
    .await;
}

/// The cookie works only for `POST /v1/token`, and only from the node's own web client.
#[tokio::test(flavor = "multi_thread")]
async fn csrf_form_post_with_the_cookie_does_nothing() {
    with_shared_node(async |target| {
        let cookie = cookie(target).await;
        let own = format!("http://{}", target.address);
        let post = async |path: &str, site_headers: &[(&str, &str)], body: &str| {
            let mut headers = vec![("Cookie", cookie.as_str())];
            headers.extend_from_slice(site_headers);
            target.call_raw("POST", path, &headers, body.as_bytes()).await
        };
        let cross_site_headers: [&[(&str, &str)]; 8] = [
            &[("Origin", FOREIGN), ("Sec-Fetch-Site", "cross-site")],
            &[("Origin", FOREIGN)],
            &[("Origin", "null")],
            &[("Sec-Fetch-Site", "same-site"), ("Origin", &own)],
            &[("Sec-Fetch-Site", "none")],
            &[("Sec-Fetch-Site", "cross-site"), ("Origin", &own)],
            &[("Sec-Fetch-Site", "same-origin, cross-site")],
            &[],
        ];
        let form = [("Content-Type", "application/x-www-form-urlencoded")];
        let text = [("Content-Type", "text/plain")];
        for site_headers in cross_site_headers {
            // A foreign origin is rejected before authentication.
            let is_foreign = site_headers.contains(&("Origin", FOREIGN))
                || site_headers.contains(&("Origin", "null"));
            let status = if is_foreign { 403 } else { 401 };
            for kind in [form, text] {
                let site_headers = [site_headers, &kind].concat();
                post("/v1/token", &site_headers, "").await.error_code(status);
                let body = json!({"to": "@owner", "text": "forged"}).to_string();
                post("/v1/messages", &site_headers, &body).await.error_code(status);
                post("/v1/messages", &site_headers, "to=%40owner&text=forged")
                    .await
                    .error_code(status);
                post("/v1/logout", &site_headers, "").await.error_code(status);
                post("/v1/channels/general/leave", &site_headers, "").await.error_code(status);
            }
            // No other site can log a browser in as another user, or make it register an account.
            let body = json!({"name": "alice", "password": PASSWORD}).to_string();
            let response =
                target.call_raw("POST", "/v1/login", site_headers, body.as_bytes()).await;
            assert_eq!(response.header("set-cookie"), None, "{site_headers:?}: {response:?}");
            if is_foreign {
                assert_eq!(response.error_code(403), "foreign_origin");
                let body = json!({"name": "mallory", "password": PASSWORD}).to_string();
                let response =
                    target.call_raw("POST", "/v1/register", site_headers, body.as_bytes()).await;
                assert_eq!(response.error_code(403), "foreign_origin");
            }
        }
        for path in ["/v1/messages", "/v1/logout"] {
            post(path, &[("Sec-Fetch-Site", "same-origin")], "").await.error_code(401);
        }
        let opened = post("/v1/token", &[("Sec-Fetch-Site", "same-origin")], "").await;
        assert_eq!(opened.status, 200, "{opened:?}");
        let opened: Value = opened.json();
        let me = target.get("/v1/me", opened["token"].as_str().unwrap()).await;
        assert_eq!(me.json()["name"], "bob", "the cookie still works");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_cookies_are_rejected() {
    with_shared_node(async |target| {
        let cookie = cookie(target).await;
        let token = cookie.split_once('=').unwrap().1;
        let doubled = format!("{cookie}; __Host-holdfast=x");
        let wrong = [
            "__Host-holdfast=",
            "__Host-holdfast",
            "__Host-holdfast=x",
            ";;;===;;",
            &format!("holdfast={token}"),
            &format!("__Secure-holdfast={token}"),
            &format!("__host-holdfast={token}"),
            &format!("a=__Host-holdfast={token}"),
            &format!("__Host-holdfast=\"{token}\""),
            &format!("__Host-holdfast={}", "A".repeat(10_000)),
        ];
        for cookie in wrong {
            let headers = [("Cookie", cookie), ("Sec-Fetch-Site", "same-origin")];
            let response = target.call("POST", "/v1/token", &headers, None).await;
            response.error_code(401);
        }
        // With two cookies of the same name, at most one is used and the node does not crash.
        let headers = [("Cookie", doubled.as_str()), ("Sec-Fetch-Site", "same-origin")];
        let response = target.call("POST", "/v1/token", &headers, None).await;
        assert_matches!(response.status, 200 | 401, "{response:?}");
    })
    .await;
}
