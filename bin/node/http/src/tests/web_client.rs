//! The web client: embedded assets, security headers, cookies and cross-origin protection.

use std::{fs, path::Path};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use reqwest::{Method, StatusCode, header::HeaderMap};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::net::TcpStream;
use tokio_tungstenite::{client_async, tungstenite::client::IntoClientRequest as _};

use super::{
    super::{Options, web_client::ASSETS},
    harness::{Node, PASSWORD, TestResponse, options},
};

/// The test node's client URL in the cluster configuration.
const KNOWN: &str = "http://127.0.0.1:7411";

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../assets");

/// Returns the paths of the web client's files, relative to [`DIRECTORY`].
fn source_files() -> Vec<String> {
    let root = Path::new(DIRECTORY).to_owned();
    let mut directories = vec![root.clone()];
    let mut files = Vec::new();
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else {
                files.push(path.strip_prefix(&root).unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    files
}

#[test]
fn every_file_that_is_not_inlined_is_embedded() {
    let mut files = source_files();
    files.retain(|name| {
        !name.starts_with("lang/")
            && ![".css", ".html", ".js"].iter().any(|end| name.ends_with(end))
    });
    let mut embedded: Vec<&str> = ASSETS.iter().map(|(name, ..)| *name).collect();
    files.sort();
    embedded.sort_unstable();
    assert_eq!(files, embedded);
}

#[tokio::test]
async fn security_headers_restrict_the_web_client_to_its_cluster() {
    let node = Node::start();
    let response = node.request(Method::GET, "/").send().await.unwrap();
    assert_eq!(response.status(), StatusCode::OK);
    let headers = response.headers().clone();
    let header = |name: &str| headers.get(name).unwrap().to_str().unwrap();
    assert_eq!(header("content-type"), "text/html; charset=utf-8");
    assert_eq!(header("cache-control"), "no-cache");
    assert_eq!(header("x-content-type-options"), "nosniff");
    assert_eq!(header("referrer-policy"), "no-referrer");
    assert_eq!(header("cross-origin-opener-policy"), "same-origin");
    assert!(header("permissions-policy").contains("camera=()"));
    let policy = header("content-security-policy");
    for part in [
        "default-src 'none'",
        "base-uri 'none'",
        "form-action 'none'",
        "frame-ancestors 'none'",
        "require-trusted-types-for 'script'",
        "trusted-types service-worker clipboard",
        "worker-src 'self'",
        "connect-src 'self' http://127.0.0.1:7411 ws://127.0.0.1:7411 http://localhost:7411",
    ] {
        assert!(policy.split("; ").any(|reported| reported == part), "{part} is not in {policy}");
    }
    let page = response.text().await.unwrap();
    assert!(page.contains(&format!("content=\"{KNOWN}\"")), "{page}");
    let head = page.split("<style>").next().unwrap();
    assert!(!head.contains("{{"), "{head}");
    // Only the built-in script and stylesheet are allowed.
    for (kind, tag) in [("script", "<script type=\"module\">"), ("style", "<style>")] {
        assert_eq!(page.matches(&format!("<{kind}")).count(), 1, "one {kind}");
        let text = page.split_once(tag).unwrap().1.split_once(&format!("</{kind}>")).unwrap().0;
        let rule = format!("{kind}-src 'sha256-{}'", STANDARD.encode(Sha256::digest(text)));
        assert!(policy.split("; ").any(|reported| reported == rule), "{rule} is not in {policy}");
    }
}

#[tokio::test]
async fn web_client_is_one_compressed_response() {
    let node = Node::start();
    let get = || node.request(Method::GET, "/");
    let plain = get().header("accept-encoding", "zstd, br;q=0, gzip;q=0").send().await.unwrap();
    assert!(!plain.headers().contains_key("content-encoding"));
    let page = plain.text().await.unwrap();
    let is_module = |name: &str| name.ends_with(".js") && name != "service-worker.js";
    for name in source_files().into_iter().filter(|name| is_module(name)) {
        let content = fs::read_to_string(Path::new(DIRECTORY).join(&name)).unwrap();
        let is_code = |line: &&str| line.len() > 20 && !line.trim_start().starts_with(['/', '*']);
        let last = content.lines().rfind(is_code).unwrap();
        assert!(
            page.contains(last.trim_start().trim_start_matches("export ")),
            "{name} is not in the bundle"
        );
    }
    let loads = |line: &&str| line.starts_with("import ") || line.starts_with("export ");
    assert_eq!(page.lines().find(loads), None, "nothing is loaded later");

    let smallest = get().header("accept-encoding", "gzip, br").send().await.unwrap();
    assert_eq!(smallest.headers()["content-encoding"], "br");
    let (smallest, mut decoded) = (smallest.bytes().await.unwrap(), Vec::new());
    brotli::BrotliDecompress(&mut &smallest[..], &mut decoded).unwrap();
    assert!(decoded == page.as_bytes());

    let small = get().header("accept-encoding", "zstd, gzip").send().await.unwrap();
    assert_eq!(small.headers()["content-encoding"], "gzip");
    let tag = small.headers()["etag"].clone();
    let small = small.bytes().await.unwrap();
    assert!(small.len() * 3 < page.len(), "{} of {} bytes", small.len(), page.len());
    let (deflated, end) = small[10..].split_at(small.len() - 18);
    assert_eq!(miniz_oxide::inflate::decompress_to_vec(deflated).unwrap(), page.as_bytes());
    assert_eq!(end[..4], crc32fast::hash(page.as_bytes()).to_le_bytes());
    assert_eq!(end[4..], u32::try_from(page.len()).unwrap().to_le_bytes());
    let again = get().header("accept-encoding", "gzip").header("if-none-match", tag);
    assert_eq!(again.send().await.unwrap().status(), StatusCode::NOT_MODIFIED);
}

#[tokio::test]
async fn cluster_status_reports_the_web_client_build() {
    let node = Node::start();
    let ann = node.register("ann").await;
    let cluster =
        TestResponse::of(node.request(Method::GET, "/v1/cluster").bearer_auth(&ann)).await;
    let page = node.request(Method::GET, "/").send().await.unwrap().text().await.unwrap();
    let name = cluster.json["page"].as_str().unwrap();
    assert!(page.contains(&format!("<meta name=\"holdfast-page\" content=\"{name}\">")));
}

#[tokio::test]
async fn service_worker_and_app_shell_name_their_build() {
    let node = Node::start();
    let get = async |path| node.request(Method::GET, path).send().await.unwrap();
    let page = get("/").await;
    let build = page.headers()["holdfast-page"].to_str().unwrap().to_owned();
    assert!(page.text().await.unwrap().contains(&format!("content=\"{build}\"")));
    assert_eq!(get("/assets/icon.svg").await.headers()["holdfast-page"], build);

    let worker = get("/service-worker.js").await;
    assert_eq!(worker.headers()["content-type"], "text/javascript; charset=utf-8");
    assert_eq!(worker.headers()["cache-control"], "no-cache");
    let policy = "default-src 'none'; connect-src 'self'; img-src 'self'";
    assert_eq!(worker.headers()["content-security-policy"], policy);
    assert!(worker.text().await.unwrap().ends_with(&format!("// Build {build}\n")));
}

#[tokio::test]
async fn sso_callback_serves_the_page_without_caching_or_referrer() {
    let node = Node::start();
    let get = async |path| node.request(Method::GET, path).send().await.unwrap();
    let (page, callback) = (get("/").await, get("/sso/callback?code=a&state=b").await);
    let headers = callback.headers();
    assert_eq!(
        [&headers["cache-control"], &headers["referrer-policy"]],
        ["no-store", "no-referrer"]
    );
    assert_eq!(headers["content-security-policy"], page.headers()["content-security-policy"]);
    assert_eq!(callback.text().await.unwrap(), page.text().await.unwrap());
}

#[tokio::test]
async fn cached_assets_return_304() {
    let node = Node::start();
    let get = async |path: &str, held: Option<&str>| {
        let request = node.request(Method::GET, path);
        TestResponse::of(match held {
            Some(held) => request.header("if-none-match", held),
            None => request,
        })
        .await
    };
    let paths = ASSETS.iter().map(|(name, ..)| format!("/assets/{name}"));
    for path in paths.chain(["/".to_owned(), "/service-worker.js".to_owned()]) {
        let first = get(&path, None).await;
        assert_eq!(first.status, StatusCode::OK, "{path}");
        let tag = first.header("etag").to_owned();
        for held in [tag.clone(), format!("\"other\", W/{tag}"), "*".to_owned()] {
            let again = get(&path, Some(&held)).await;
            assert_eq!(again.status, StatusCode::NOT_MODIFIED, "{path}, {held}");
            assert_eq!(again.header("etag"), tag);
        }
        assert_eq!(get(&path, Some("\"other\"")).await.status, StatusCode::OK, "{path}");
    }
}

#[tokio::test]
async fn asset_paths_cannot_escape_the_asset_table() {
    let node = Node::start();
    let paths = [
        "/assets/",
        "/assets/index.html",
        "/assets/main.js",
        "/assets/style.css",
        "/assets/..%2fnode.toml",
        "/assets/..%2f..%2f..%2fetc%2fpasswd",
        "/assets/%2fetc%2fpasswd",
        "/assets/icon.svg%00",
        "/assets/./icon.svg%2f..",
        "/assets/ICON.SVG",
    ];
    for path in paths {
        let response = TestResponse::of(node.request(Method::GET, path)).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::NOT_FOUND, "not_found"),
            "{path}"
        );
    }
}

#[tokio::test]
async fn node_serves_only_its_own_host_names() {
    let node = Node::with(&Options { names: vec!["chat.example.org".to_owned()], ..options() });
    let get = async |host: &str| {
        TestResponse::of(node.request(Method::GET, "/healthz").header("host", host)).await
    };
    let known = [
        "127.0.0.1:1",
        "localhost",
        "LOCALHOST:7411",
        "[::1]:7411",
        "10.0.0.9",
        "chat.example.org:1",
    ];
    for host in known {
        assert_eq!(get(host).await.status, StatusCode::OK, "{host}");
    }
    for host in
        ["evil.example.org", "localhost.evil.example.org", "chat.example.org.evil", "127.1x"]
    {
        let response = get(host).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::FORBIDDEN, "unknown_host"),
            "{host}"
        );
    }
    for host in ["", "a b", "me@localhost"] {
        let response = get(host).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::BAD_REQUEST, "malformed"),
            "{host}"
        );
    }
}

/// All nodes share the team's public name, which may have its own port on a proxy.
#[tokio::test]
async fn every_node_accepts_the_public_url() {
    let public = "https://chat.example.org:8443".parse().unwrap();
    let node = Node::with(&Options { public: Some(public), ..options() });
    let send_request = async |origin: &str| {
        let request = node.request(Method::POST, "/v1/login").header("host", "chat.example.org");
        let login = json!({"name": "nobody", "password": PASSWORD});
        TestResponse::of(request.header("origin", origin).json(&login)).await.code().to_owned()
    };
    assert_eq!(send_request("https://chat.example.org:8443").await, "bad_credentials");
    assert_eq!(send_request("https://chat.example.org:8444").await, "foreign_origin");
    assert_eq!(send_request("http://chat.example.org:8443").await, "foreign_origin");
}

#[tokio::test]
async fn cors_allows_only_the_clusters_origins() {
    let node = Node::start();
    let send_request = async |method: Method, origin: &str| {
        let request = node.request(method, "/v1/me").header("origin", origin);
        TestResponse::of(request.header("access-control-request-method", "GET")).await
    };
    for origin in [KNOWN, "http://localhost:7411", "http://[::1]:7411"] {
        let preflight = send_request(Method::OPTIONS, origin).await;
        assert_eq!(preflight.status, StatusCode::NO_CONTENT, "{origin}");
        assert_eq!(preflight.header("access-control-allow-origin"), origin);
        assert!(preflight.header("access-control-allow-headers").contains("authorization"));
        assert!(preflight.header("access-control-allow-methods").contains("DELETE"));
        // Errors are readable too, because the web client needs to show them.
        let response = send_request(Method::GET, origin).await;
        assert_eq!(response.status, StatusCode::UNAUTHORIZED);
        assert_eq!(response.header("access-control-allow-origin"), origin);
        let exposed = response.header("access-control-expose-headers");
        for name in ["holdfast-index", "holdfast-time", "idempotency-key", "retry-after"] {
            assert!(exposed.contains(name), "{exposed}");
        }
        assert_eq!(response.header("vary"), "origin");
        assert!(!response.headers.contains_key("access-control-allow-credentials"));
    }
    for origin in ["http://127.0.0.1:7412", "https://127.0.0.1:7411", "http://evil:7411", "null"] {
        let preflight = send_request(Method::OPTIONS, origin).await;
        assert_eq!((preflight.status, preflight.code()), (StatusCode::FORBIDDEN, "foreign_origin"));
        let response = send_request(Method::GET, origin).await;
        assert!(!response.headers.contains_key("access-control-allow-origin"), "{origin}");
    }
}

#[tokio::test]
async fn websocket_accepts_only_the_clusters_origins() {
    let node = Node::start();
    let open = async |origin: Option<&str>| {
        let stream = TcpStream::connect(node.address).await.unwrap();
        let url = format!("ws://{}/v1/events", node.address);
        let mut request = url.into_client_request().unwrap();
        if let Some(origin) = origin {
            request.headers_mut().insert("origin", origin.parse().unwrap());
        }
        client_async(request, stream).await.is_ok()
    };
    let own = format!("http://{}", node.address);
    for origin in [None, Some(own.as_str()), Some(KNOWN), Some("http://localhost:7411")] {
        assert!(open(origin).await, "{origin:?}");
    }
    for origin in ["https://evil.example.org", "null", "http://127.0.0.1:1"] {
        assert!(!open(Some(origin)).await, "{origin}");
    }
}

#[tokio::test]
async fn proxy_that_changes_host_or_drops_upgrade_is_diagnosed() {
    let node = Node::start();
    let login = async |marks: &[(&str, &str)]| {
        let mut request = node.request(Method::POST, "/v1/login").header("host", "localhost");
        for (name, value) in marks {
            request = request.header(*name, *value);
        }
        let response =
            TestResponse::of(request.json(&json!({"name": "ann", "password": PASSWORD}))).await;
        assert_eq!((response.status, response.code()), (StatusCode::FORBIDDEN, "foreign_origin"));
        response.json["error"]["message"].as_str().unwrap().to_owned()
    };
    let portless = login(&[("origin", "https://localhost:8443")]).await;
    assert!(portless.contains("proxy") && portless.contains("including the port"), "{portless}");
    let foreign = login(&[("origin", "https://evil.example.org:8443")]).await;
    assert!(!foreign.contains("proxy"), "{foreign}");

    let events = async |marks: &[(&str, &str)]| {
        let mut request = node.request(Method::GET, "/v1/events");
        for (name, value) in marks {
            request = request.header(*name, *value);
        }
        let response = TestResponse::of(request).await;
        let message = response.json["error"]["message"].as_str().unwrap().to_owned();
        (response.code().to_owned(), message.contains("drops `Upgrade`"))
    };
    assert_eq!(events(&[]).await, ("not_a_websocket".to_owned(), false));
    let stripped = [("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ=="), ("connection", "close")];
    assert_eq!(events(&stripped).await, ("not_a_websocket".to_owned(), true));
    assert_eq!(events(&[]).await, ("not_a_websocket".to_owned(), false));
    let page = [("sec-fetch-site", "same-origin")];
    assert_eq!(
        events(&page).await,
        ("upgrade_dropped".to_owned(), true),
        "the web client can probe for the cause"
    );
}

#[tokio::test]
async fn plaintext_loopback_gets_a_cookie_without_secure() {
    let node = Node::start();
    let own = format!("http://{}", node.address);
    let send_request = async |path: &str, cookie: &str, body: Value| {
        let request = node.request(Method::POST, path).header("origin", &own);
        let response = TestResponse::of(request.header("cookie", cookie).json(&body)).await;
        let cookies = response.headers.get_all("set-cookie").iter();
        let cookies: Vec<_> = cookies.map(|one| one.to_str().unwrap().to_owned()).collect();
        (response, cookies)
    };
    let (issued, cookies) =
        send_request("/v1/register", "", json!({"name": "ann", "password": PASSWORD})).await;
    let token = issued.json["token"].as_str().unwrap();
    assert!(cookies[0].starts_with(&format!("holdfast-loopback={token}; ")), "{cookies:?}");
    assert!(!cookies[0].contains("Secure"), "{cookies:?}");
    assert!(cookies[1].starts_with("__Host-holdfast=; "), "the old cookie is cleared");
    // It takes precedence over a cookie with the old name, which still works.
    let bob = node.register("bob").await;
    for (cookie, name) in [
        (format!("holdfast-loopback={token}"), "ann"),
        (format!("__Host-holdfast={bob}; holdfast-loopback={token}"), "ann"),
        (format!("__Host-holdfast={bob}"), "bob"),
    ] {
        let (opened, _) = send_request("/v1/token", &cookie, Value::Null).await;
        assert_eq!(opened.json["user"]["name"], name, "{cookie}: {}", opened.json);
    }
    // Over TLS it is ignored, because a network attacker could have set it.
    let request = node.request(Method::POST, "/v1/token").header("sec-fetch-site", "same-origin");
    let request = request.header("origin", format!("https://{}", node.address));
    let rejected =
        TestResponse::of(request.header("cookie", format!("holdfast-loopback={token}"))).await;
    assert_eq!(rejected.status, StatusCode::UNAUTHORIZED);
}

#[tokio::test]
async fn only_the_nodes_own_web_client_gets_a_cookie() {
    let node = Node::start();
    let own = format!("http://{}", node.address);
    let register = async |name: &str, marks: &[(&str, &str)]| {
        let mut request = node.request(Method::POST, "/v1/register");
        for (name, value) in marks {
            request = request.header(*name, *value);
        }
        let response =
            TestResponse::of(request.json(&json!({"name": name, "password": PASSWORD}))).await;
        assert_eq!(response.status, StatusCode::CREATED, "{}", response.json);
        response
    };
    let issued = register("ann", &[("sec-fetch-site", "same-origin")]).await;
    let token = issued.json["token"].as_str().unwrap();
    let cookie = issued.header("set-cookie");
    let rest = cookie.strip_prefix(&format!("__Host-holdfast={token}; ")).unwrap();
    let (attributes, age_s) = rest.rsplit_once('=').unwrap();
    assert_eq!(attributes, "Path=/; Secure; HttpOnly; SameSite=Strict; Max-Age");
    let lifetime_s = chat::limits::SESSION_LIFETIME_US / chat::limits::SECOND_US;
    assert!((lifetime_s - 60..=lifetime_s).contains(&age_s.parse().unwrap()), "{age_s}");
    // A browser without `Sec-Fetch-Site` sends `Origin`.
    let issued = register("bob", &[("origin", &own)]).await;
    assert!(issued.headers.contains_key("set-cookie"));

    for (name, marks) in [
        ("cid", &[][..]),
        ("dan", &[("sec-fetch-site", "same-site"), ("origin", &own)]),
        ("eve", &[("sec-fetch-site", "cross-site")]),
        ("fay", &[("origin", "http://localhost:7411")]),
    ] {
        assert!(!register(name, marks).await.headers.contains_key("set-cookie"), "{name}");
    }
}

#[tokio::test]
async fn logout_clears_the_cookie() {
    let node = Node::start();
    let cookie = |headers: &HeaderMap| {
        headers.get("set-cookie").map(|cookie| cookie.to_str().unwrap().to_owned())
    };
    let (first, second) = (node.register("ann").await, node.register("bob").await);
    let logout = |token: &str| node.request(Method::POST, "/v1/logout").bearer_auth(token);
    let page = TestResponse::of(logout(&first).header("sec-fetch-site", "same-origin")).await;
    assert_eq!(page.status, StatusCode::NO_CONTENT);
    let gone = "__Host-holdfast=; Path=/; Secure; HttpOnly; SameSite=Strict; Max-Age=0";
    assert_eq!(cookie(&page.headers).as_deref(), Some(gone));
    let script = TestResponse::of(logout(&second)).await;
    assert_eq!((script.status, cookie(&script.headers)), (StatusCode::NO_CONTENT, None));
}

#[tokio::test]
async fn cookie_does_not_authenticate_other_routes() {
    let node = Node::start();
    let ann = node.register("ann").await;
    for path in ["/v1/me", "/v1/conversations", "/v1/cluster", "/v1/users"] {
        let request = node.request(Method::GET, path);
        let request = request.header("sec-fetch-site", "same-origin");
        let response =
            TestResponse::of(request.header("cookie", format!("__Host-holdfast={ann}"))).await;
        assert_eq!(
            (response.status, response.code()),
            (StatusCode::UNAUTHORIZED, "unauthenticated")
        );
    }
}

#[tokio::test]
async fn own_web_client_exchanges_its_cookie_for_a_short_lived_token() {
    let node = Node::start();
    let (ann, bob) = (node.register("ann").await, node.register("bob").await);
    let own = format!("http://{}", node.address);
    let open = async |marks: &[(&str, &str)]| {
        let mut request = node.request(Method::POST, "/v1/token");
        for (name, value) in marks {
            request = request.header(*name, *value);
        }
        TestResponse::of(request).await
    };
    let cookie = format!("other=1; __Host-holdfast={ann}; more=2");
    for mark in [("sec-fetch-site", "same-origin"), ("origin", own.as_str())] {
        let issued = open(&[("cookie", &cookie), mark]).await;
        assert_eq!(issued.status, StatusCode::OK, "{}", issued.json);
        let token = issued.json["token"].as_str().unwrap();
        assert_ne!(token, ann);
        assert_eq!(issued.json["user"]["name"], "ann", "the response names the token's user");
        assert_eq!(node.get("/v1/me", token).await.json["name"], "ann");
        // After failing over to another node, the web client renews with the token it has.
        let renewed = node.call(Method::POST, "/v1/token", Some(token), None).await;
        assert_eq!(renewed.status, StatusCode::OK, "{}", renewed.json);
    }
    // A bearer token takes precedence over the cookie.
    let bearer = format!("Bearer {bob}");
    let marks =
        [("cookie", &*cookie), ("sec-fetch-site", "same-origin"), ("authorization", &bearer)];
    let issued = open(&marks).await.json;
    assert_eq!(issued["user"]["name"], "bob");
    let issued = issued["token"].as_str().unwrap();
    assert_eq!(node.get("/v1/me", issued).await.json["name"], "bob");

    let foreign: [&[(&str, &str)]; 5] = [
        &[("cookie", &cookie)],
        &[("cookie", &cookie), ("sec-fetch-site", "same-site")],
        &[("cookie", &cookie), ("sec-fetch-site", "cross-site"), ("origin", &own)],
        &[("cookie", &cookie), ("origin", "http://localhost:7411")],
        &[("cookie", "__Host-holdfast=wrong"), ("sec-fetch-site", "same-origin")],
    ];
    for marks in foreign {
        let rejected = open(marks).await;
        assert_eq!(rejected.status, StatusCode::UNAUTHORIZED, "{marks:?}");
    }
    node.call(Method::POST, "/v1/logout", Some(&ann), None).await;
    let ended = open(&[("cookie", &cookie), ("sec-fetch-site", "same-origin")]).await;
    assert_eq!((ended.status, ended.code()), (StatusCode::UNAUTHORIZED, "session_ended"));
}

#[tokio::test]
async fn the_cookie_works_for_the_page_of_another_node_only_on_the_same_host() {
    let node = Node::start();
    let cookie = format!("holdfast-loopback={}", node.register("ann").await);
    for (origin, host, path, status) in [
        (KNOWN, "127.0.0.1:1", "/v1/token", 200),
        ("http://localhost:7411", "localhost:1", "/v1/token", 200),
        (KNOWN, "localhost:1", "/v1/token", 401),
        (KNOWN, "127.0.0.1:1", "/v1/logout", 401),
        ("http://127.0.0.1:7412", "127.0.0.1:1", "/v1/token", 403),
    ] {
        let request =
            node.request(Method::POST, path).header("origin", origin).header("host", host);
        let request = request.header("sec-fetch-site", "same-site").header("cookie", &cookie);
        let response = TestResponse::of(request).await;
        assert_eq!(response.status, status, "{origin} to {host}{path}");
        for name in ["access-control-allow-credentials", "set-cookie"] {
            assert_eq!(response.headers.contains_key(name), status == 200, "{origin}: {name}");
        }
    }
}

#[path = "../../build/template_literals.rs"]
mod template_literals;

#[test]
fn the_build_finds_template_literals_that_span_lines() {
    for line in ["const a = `one", "f(`it's ${b}`, `two", "x.replace(/'/, `a"] {
        assert!(template_literals::leaves_template_open(line), "{line}");
    }
    for line in ["f(`a ${g(`b`)}`);", "wrap(input, '`');", "`\\``; // a ` here", "x.split(/['/]/)"]
    {
        assert!(!template_literals::leaves_template_open(line), "{line}");
    }
}
