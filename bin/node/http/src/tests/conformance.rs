//! Conformance: every route reports a bad request with the same error object, status and headers, and only in ways
//! that the OpenAPI document describes.

use reqwest::{Method, StatusCode, header::HeaderMap};
use serde_json::{Value, json};

use super::{
    super::{api, limits, openapi},
    harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse},
};

/// Routes that need no token. The WebSocket may receive one later, in a frame.
const OPEN: [&str; 16] = [
    "/v1/reset/request",
    "/v1/email/unsubscribe/{token}",
    "/v1/files/{id}/download",
    "/v1/export/download",
    "/healthz",
    "/readyz",
    "/v1/openapi.json",
    "/v1/register",
    "/v1/login",
    "/v1/reset",
    "/v1/setup",
    "/v1/ldap/login",
    "/v1/sso/start",
    "/v1/sso/finish",
    "/v1/sso/verify",
    "/v1/events",
];
/// Health checks accept any parameters that a prober adds.
const PROBES: [&str; 2] = ["/healthz", "/readyz"];

/// A node with some users and content, and its OpenAPI document.
struct Fixture {
    node: Node,
    token: String,
    document: Value,
}

#[derive(Clone, Copy)]
struct Route {
    method: &'static str,
    path: &'static str,
}

impl Route {
    fn all() -> impl Iterator<Item = Self> {
        api::rows().map(|(method, path)| Self { method, path })
    }

    /// Every route but the one that follows Slack's conventions, which the `hooks` tests cover.
    fn standard() -> impl Iterator<Item = Self> {
        Self::all().filter(|route| route.name() != "post /v1/hooks/{id}")
    }

    fn is_open(self) -> bool {
        OPEN.contains(&self.path) || self.method == "options"
    }

    fn is_write(self) -> bool {
        !matches!(self.method, "get" | "options")
    }

    /// Returns the path with its parameters set to existing resources.
    fn filled(self) -> String {
        let id = match self.path {
            path if path.contains("messages") => "5",
            path if path.contains("files") => "6",
            _ => "1",
        };
        let path = self
            .path
            .replace("{name}/totp", "bob/totp")
            .replace("{token}", &format!("1.{}", "A".repeat(43)))
            .replace("{button}", "5-0")
            .replace("{name}", "general")
            .replace("{user}", "bob")
            .replace("{node}", "1")
            .replace("{key}", "quiet")
            .replace("{emoji}", "%F0%9F%91%8D");
        let query = match self.path {
            "/v1/cluster/hash" => "?index=1",
            "/v1/files/{id}/download" | "/v1/export/download" => "?ticket=invalid",
            "/v1/presence" => "?users=bob",
            "/v1/search" => "?q=hello",
            _ => "",
        };
        path.replace("{id}", id) + query
    }

    fn name(self) -> String {
        format!("{} {}", self.method, self.path)
    }
}

impl Fixture {
    async fn start() -> Self {
        let node = Node::start();
        node.service.set_seal_key(Some(engine::seal::SealKey::generate()));
        node.service.configure_email(
            "chat@example.org",
            std::sync::Arc::new(super::email::Outbox::default()),
        );
        node.core.report();
        let owner = json!({"name": "ann", "password": PASSWORD, "invite": OWNER_TOKEN});
        let owner = node.call(Method::POST, "/v1/register", None, Some(owner)).await;
        let token = owner.json["token"].as_str().unwrap().to_owned();
        node.register("bob").await;
        let created = node.post("/v1/channels", &token, json!({"name": "general"})).await;
        assert_eq!(created.status, StatusCode::CREATED);
        node.send(&token, "@bob", "hello").await;
        let file = node.request(Method::POST, "/v1/files").bearer_auth(&token);
        let file = TestResponse::of(file.body("hello")).await;
        assert_eq!(file.json["id"], "6");
        let preview = node.request(Method::PUT, "/v1/files/6/preview").bearer_auth(&token);
        let preview = TestResponse::of(
            preview.header("content-type", "image/png").body(super::files::png(1, "")),
        )
        .await;
        assert_eq!(preview.status, StatusCode::NO_CONTENT);
        Self { node, token, document: openapi::document() }
    }

    fn operation(&self, route: Route) -> &Value {
        &self.document["paths"][route.path][route.method]
    }

    /// Returns the schema of the route's body, if it has one.
    fn body_schema(&self, route: Route) -> Option<&Value> {
        let body = &self.operation(route)["requestBody"]["content"]["application/json"];
        let reference = body["schema"]["$ref"].as_str()?;
        self.document.pointer(reference.strip_prefix('#').unwrap())
    }

    fn accepts(&self, route: Route, parameter: &str) -> bool {
        let parameters = self.operation(route)["parameters"].as_array().unwrap();
        parameters.iter().any(|known| known["name"] == parameter)
    }

    /// Returns a valid request for the route, with a token and a body.
    fn request(&self, route: Route, path: &str) -> reqwest::RequestBuilder {
        let method = Method::from_bytes(route.method.to_uppercase().as_bytes()).unwrap();
        let request = self.node.request(method, path).bearer_auth(&self.token);
        match (route.name().as_str(), self.body_schema(route)) {
            (_, Some(schema)) => request.json(&body_of(schema)),
            ("patch /v1/files/{id}", None) => request.header("Upload-Offset", 5),
            ("put /v1/files/{id}/preview", None) => {
                request.header("Content-Type", "image/png").body(super::files::png(1, ""))
            }
            (_, None) => request,
        }
    }

    /// Sends the request and asserts that it fails with this status and code, in the standard format.
    async fn assert_rejected(
        &self,
        route: Route,
        request: reqwest::RequestBuilder,
        status: u16,
        code: &str,
    ) -> TestResponse {
        let response = TestResponse::of(request).await;
        let what = format!("{}: {response:?}", route.name());
        assert_eq!(response.status.as_u16(), status, "{what}");
        assert_eq!(response.code(), code, "{what}");
        assert_error_format(&response, &what);
        let described = &self.operation(route)["responses"];
        assert!(!described[status.to_string()].is_null(), "{what}: not documented");
        response
    }
}

/// Appends a query parameter to a path.
fn with(path: &str, parameter: &str) -> String {
    format!("{path}{}{parameter}", if path.contains('?') { '&' } else { '?' })
}

/// Asserts the properties that all error responses share.
fn assert_error_format(response: &TestResponse, what: &str) {
    let object = response.json.as_object().unwrap();
    assert_eq!(object.keys().collect::<Vec<_>>(), ["error"], "{what}");
    let error = object["error"].as_object().unwrap();
    assert_eq!(error.keys().collect::<Vec<_>>(), ["code", "hint", "message"], "{what}");
    assert_eq!(response.header("content-type"), "application/json", "{what}");
    assert_eq!(response.header("cache-control"), "no-store", "{what}");
    assert!(response.header("holdfast-index").parse::<u64>().is_ok(), "{what}");
    assert!(response.header("holdfast-time").ends_with('Z'), "{what}");
    let has = |name: &str| response.headers.contains_key(name);
    let status = response.status.as_u16();
    assert_eq!(has("retry-after"), matches!(status, 429 | 503), "{what}");
    assert_eq!(has("www-authenticate"), status == 401, "{what}");
    assert_eq!(has("allow"), status == 405, "{what}");
}

/// Returns a valid body for a schema, choosing values by field name.
pub(super) fn body_of(schema: &Value) -> Value {
    let has = |field: &str| schema["properties"][field].is_object();
    let value = |field: &String| match field.as_str() {
        "name" => json!("carol"),
        // A single sign-on login takes no password.
        "password" if has("purpose") && !has("name") => json!(null),
        "password" | "new_password" => json!(PASSWORD),
        // `to` is numeric when it is a node id.
        "to" if schema["properties"]["to"]["minimum"] == 0 => json!(null),
        "to" => json!("@bob"),
        "user" => json!("bob"),
        "manager" => json!("ann"),
        "channel" => json!("general"),
        "bot" => json!("general"),
        "label" => json!("CI"),
        "password_login" | "push" | "push_text" | "require_second_factor" => json!(null),
        "email" if has("push") => json!(null),
        "email" => json!("ann@example.org"),
        "recipients" => json!([{"user": "bob", "email": "bob@example.org"}]),
        "guest" | "notifications" => json!(false),
        "device_snapshots" | "email_text" | "sso_group" | "sso_signup" => json!(null),
        "code" => json!("287082"),
        "scope" => json!("read"),
        "url" => json!("https://bot.test/hook"),
        "on" => json!("all"),
        "paused" | "share_confirmation" => json!(false),
        "endpoint" => json!("https://push.test/device"),
        "keys" => json!({"p256dh": "", "auth": ""}),
        "expirationTime" | "utc_offset" | "language" => json!(null),
        "description" => json!("Deploy"),
        "text" => json!("hi"),
        "at" => json!("2020-01-01T00:00:00Z"),
        "until" | "message" | "posting" | "every" | "zone" => json!(null),
        "items" => json!({"quiet": "off"}),
        "keywords" => json!(["outage"]),
        "upto" => json!(1),
        "node" => json!(2),
        "peer" => json!("b.example.org:7410"),
        "client" => json!("https://b.example.org:7411"),
        "disk" | "new_disk" | "id" | "keep" | "time" | "setting" => json!(null),
        "erase_messages" | "include_deleted" | "private" | "thread_only" => json!(false),
        "account_password" | "invite" | "reply_to" | "after_request" => json!(null),
        "title" | "topic" | "job_title" | "time_zone" | "call_url" => json!(""),
        "link_previews" => json!("off"),
        "registration" => json!("open"),
        "erase_within" | "undo_within" => json!(3600),
        "auto_shrink" | "report" => json!(true),
        "dead_after_ms" | "solo_after_ms" => json!(700),
        "min_copies" => json!(1),
        "file_bytes" | "all_bytes" => json!(1 << 20),
        "uses" | "expires_in" | "status" | "status_until" | "role" => json!(null),
        "channels" | "files" | "from" | "steps" | "origins" | "profiles" => json!([]),
        "import" => json!("1"),
        "first" | "revision" => json!(0),
        "after" | "before" | "as_of" | "legal_hold" => json!(null),
        "file" => json!("6"),
        "display_name" => json!("Ann"),
        "retention" => json!("forever"),
        "button" | "token" | "value" | "ticket" | "state" => json!("AAAA"),
        "purpose" => json!("login"),
        "token_hash" | "digest" => json!("0a".repeat(32)),
        "users" => json!(["bob", "ann"]),
        "leave_hidden_channels" | "suspended" | "archived" | "newcomers" => json!(false),
        other => panic!("no sample value for the field {other}"),
    };
    let fields = schema["properties"].as_object().unwrap().keys();
    fields.map(|field| (field.clone(), value(field))).collect()
}

#[tokio::test]
async fn routes_require_a_valid_token() {
    let fixture = Fixture::start().await;
    for route in Route::standard().filter(|route| !route.is_open()) {
        let plain = |headers: HeaderMap| fixture.request(route, &route.filled()).headers(headers);
        let with = |token: &str| {
            let mut headers = HeaderMap::new();
            headers.insert("authorization", token.parse().unwrap());
            plain(headers)
        };
        fixture.assert_rejected(route, with("Basic YTpi"), 401, "unauthenticated").await;
        fixture.assert_rejected(route, with("Bearer AAAA"), 401, "session_ended").await;
        let method = Method::from_bytes(route.method.to_uppercase().as_bytes()).unwrap();
        let bare = fixture.node.request(method, &route.filled());
        fixture.assert_rejected(route, bare, 401, "unauthenticated").await;
    }
}

#[tokio::test]
async fn headers_and_queries_are_parsed_strictly() {
    let fixture = Fixture::start().await;
    for route in Route::standard().filter(|route| !PROBES.contains(&route.path)) {
        let request = |path: &str| fixture.request(route, path);
        let path = route.filled();
        fixture.assert_rejected(route, request(&with(&path, "colour=red")), 400, "malformed").await;
        for time in ["soon", "-1", "1.5", ""] {
            let request = request(&path).header("Holdfast-Timeout-Ms", time);
            fixture.assert_rejected(route, request, 400, "malformed").await;
        }
        if route.is_write() {
            let request = request(&path).header("Idempotency-Key", "7");
            fixture.assert_rejected(route, request, 400, "request_id_malformed").await;
        }
        if fixture.accepts(route, "consistency") {
            for index in ["soon", "-1", ""] {
                let request = request(&path).header("Holdfast-Min-Index", index);
                fixture.assert_rejected(route, request, 400, "malformed").await;
            }
            fixture
                .assert_rejected(
                    route,
                    request(&with(&path, "consistency=often")),
                    400,
                    "malformed",
                )
                .await;
        }
        if fixture.accepts(route, "limit") {
            for (limit, (status, code)) in [
                ("0", (422, "limit_invalid")),
                ("201", (422, "limit_invalid")),
                ("many", (400, "malformed")),
                ("-1", (400, "malformed")),
            ] {
                let request = request(&with(&path, &format!("limit={limit}")));
                fixture.assert_rejected(route, request, status, code).await;
            }
            let most = TestResponse::of(request(&with(&path, "limit=200"))).await;
            // No import is running here.
            let expected =
                if route.path.starts_with("/v1/import/") && !route.path.ends_with("earlier") {
                    404
                } else {
                    200
                };
            assert_eq!(most.status.as_u16(), expected, "{}", route.name());
        }
    }
}

#[tokio::test]
async fn bodies_are_parsed_strictly() {
    let fixture = Fixture::start().await;
    for route in Route::all() {
        let Some(schema) = fixture.body_schema(route) else { continue };
        let path = route.filled();
        let good = body_of(schema);
        let send = |body: String| fixture.request(route, &path).body(body);
        let is_required = fixture.operation(route)["requestBody"]["required"] != false;
        let absent = ["", "null"].into_iter().filter(|_| is_required);
        for body in absent.chain(["{", "[]", "7", "{} {}"]) {
            fixture.assert_rejected(route, send(body.to_owned()), 400, "malformed").await;
        }
        let mut bodies = vec![];
        for field in good.as_object().unwrap().keys() {
            let mut body = good.clone();
            body[field] = json!({"of": ["another type"]});
            bodies.push(body);
        }
        for field in schema["required"].as_array().into_iter().flatten() {
            let mut body = good.clone();
            body.as_object_mut().unwrap().remove(field.as_str().unwrap());
            bodies.push(body);
        }
        let mut with_unknown_field = good.clone();
        with_unknown_field["colour"] = "red".into();
        bodies.push(with_unknown_field);
        for body in bodies {
            fixture.assert_rejected(route, send(body.to_string()), 400, "malformed").await;
        }
        let large = " ".repeat(engine::config::size(engine::config::Limits::DEFAULT.body_bytes))
            + &good.to_string();
        fixture.assert_rejected(route, send(large), 413, "too_large").await;
    }
}

#[tokio::test]
async fn invalid_values_return_422_with_a_specific_code() {
    let fixture = Fixture::start().await;
    let cases = [
        ("post", "/v1/register", "name", json!("no name"), "name_invalid"),
        ("post", "/v1/register", "password", json!("short"), "password_invalid"),
        ("post", "/v1/channels", "name", json!(""), "name_invalid"),
        ("post", "/v1/channels", "title", json!("x".repeat(241)), "title_invalid"),
        ("post", "/v1/channels", "topic", json!("x".repeat(1025)), "topic_invalid"),
        ("post", "/v1/messages", "to", json!("@no name"), "name_invalid"),
        ("post", "/v1/messages", "text", json!(""), "text_empty"),
        ("post", "/v1/messages", "text", json!("\u{7}"), "text_control"),
        ("post", "/v1/messages", "text", json!("x".repeat(16385)), "text_too_long"),
        ("post", "/v1/messages", "reply_to", json!("1"), "reply_unknown"),
        ("put", "/v1/me/password", "new_password", json!("short"), "password_invalid"),
        ("patch", "/v1/admin/settings", "name", json!("a\nb"), "team_name_invalid"),
        ("patch", "/v1/admin/settings", "erase_within", json!(4), "erase_within_invalid"),
        ("patch", "/v1/admin/settings", "erase_within", json!(u64::MAX), "erase_within_invalid"),
    ];
    for (method, path, field, value, code) in cases {
        let route = Route { method, path };
        let mut body = body_of(fixture.body_schema(route).unwrap());
        body[field] = value;
        let request = fixture.request(route, path).json(&body);
        fixture.assert_rejected(route, request, 422, code).await;
    }
}

#[tokio::test]
async fn unknown_methods_and_paths_use_the_standard_error_format() {
    let fixture = Fixture::start().await;
    for route in Route::all() {
        let mut known: Vec<_> = Route::all()
            .filter(|other| other.path == route.path)
            .map(|other| other.method.to_uppercase())
            .collect();
        if known.iter().any(|method| method == "GET") {
            known.push("HEAD".to_owned());
        }
        known.sort();
        for method in ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "BREW"] {
            if known.iter().any(|known| known == method) {
                continue;
            }
            let method = Method::from_bytes(method.as_bytes()).unwrap();
            let response = TestResponse::of(fixture.node.request(method, &route.filled())).await;
            let what = format!("{}: {response:?}", route.name());
            assert_eq!((response.status.as_u16(), response.code()), (405, "method_not_allowed"));
            assert_error_format(&response, &what);
            let mut allowed: Vec<_> = response.header("allow").split(',').map(str::trim).collect();
            allowed.sort_unstable();
            assert_eq!(allowed, known, "{what}");
        }
        let beyond = format!("{}/beyond/it", route.filled().split('?').next().unwrap());
        let response = TestResponse::of(fixture.node.request(Method::GET, &beyond)).await;
        assert_eq!((response.status.as_u16(), response.code()), (404, "not_found"), "{beyond}");
        assert_error_format(&response, &beyond);
    }
}

#[tokio::test]
async fn requests_fail_within_their_timeout_without_a_leader() {
    let fixture = Fixture::start().await;
    fixture.node.core.set_leaderless(true);
    // Run concurrently, because each request waits for a leader until its timeout.
    let routes = Route::standard().filter(|route| route.path != "/v1/events");
    futures_util::future::join_all(routes.map(|route| without_a_leader(&fixture, route))).await;
}

async fn without_a_leader(fixture: &Fixture, route: Route) {
    let alone = [
        "/healthz",
        "/v1/openapi.json",
        "/v1/cluster",
        "/v1/cluster/hash",
        "/v1/cluster/timeline",
        "/v1/channel-name",
        "/v1/preview",
        "/metrics",
    ];
    let request = |path: &str| fixture.request(route, path).header("Holdfast-Timeout-Ms", "1500");
    if alone.contains(&route.path) {
        let response = TestResponse::of(request(&route.filled())).await;
        assert_eq!(response.status, StatusCode::OK, "{}: it needs no leader", route.name());
    } else if route.method == "options" {
        let response = TestResponse::of(request(&route.filled())).await;
        assert_eq!(response.status, StatusCode::NO_CONTENT, "{}: it needs no leader", route.name());
    } else if route.name() == "get /v1/email/unsubscribe/{token}" {
        let response = request(&route.filled()).send().await.unwrap();
        assert_eq!(response.url().path(), "/", "its redirect needs no leader");
    } else if route.path.ends_with("/download") {
        let ticket = fixture.node.get("/v1/files/6/ticket?consistency=stale", &fixture.token).await;
        let request = request(ticket.json["url"].as_str().unwrap());
        fixture.assert_rejected(route, request, 503, "unavailable").await;
    } else if route.path.starts_with("/v1/sso/") || route.path == "/v1/ldap/login" {
        let request = request(route.path);
        fixture.assert_rejected(route, request, 409, "sso_not_configured").await;
    } else if route.path.ends_with("/continue-alone") {
        // It exists for a node without a leader, so it refuses an account at once.
        fixture.assert_rejected(route, request(route.path), 403, "host_only").await;
    } else if route.path != "/readyz" {
        // Readiness depends on the known leader, which the test harness does not clear.
        let started_at = std::time::Instant::now();
        fixture.assert_rejected(route, request(&route.filled()), 503, "unavailable").await;
        assert!(started_at.elapsed() < limits::REQUEST_TIMEOUT, "{}", route.name());
    }
    if fixture.accepts(route, "consistency") {
        let stale = with(&route.filled(), "consistency=stale");
        let response = TestResponse::of(request(&stale)).await;
        assert_eq!(response.status, StatusCode::OK, "{}: {response:?}", route.name());
        response.header("holdfast-age-ms").parse::<u64>().unwrap();
    }
}
