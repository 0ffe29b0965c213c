//! The requirements that tus 1.0 places on a server: its core, and each extension that the node announces.

use chat::limits::{FILE_BYTES_DEFAULT, UPLOAD_METADATA_BYTES_MAX};
use jiff::{SignedDuration, Timestamp, fmt::rfc2822};
use reqwest::{Method, StatusCode};
use serde_json::json;

use super::{
    fresh_key,
    harness::{Node, TestResponse},
};

const CHUNK: (&str, &str) = ("Content-Type", "application/offset+octet-stream");
const FILES: &str = "/v1/files";

/// A logged-in tus client.
struct Client {
    node: Node,
    token: String,
}

impl Client {
    async fn start() -> Self {
        let node = Node::start();
        Self { token: node.register("ann").await, node }
    }

    /// Sends a request with `Tus-Resumable`, and checks that the response has it too.
    async fn send(
        &self,
        method: Method,
        path: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> TestResponse {
        let mut request = self.node.request(method, path).bearer_auth(&self.token);
        if !headers.iter().any(|(name, _)| *name == "Tus-Resumable") {
            request = request.header("Tus-Resumable", "1.0.0");
        }
        let request = headers.iter().fold(request, |it, (name, value)| it.header(*name, *value));
        let response = TestResponse::of(request.body(body.to_owned())).await;
        assert_eq!(response.header("tus-resumable"), "1.0.0", "{response:?}");
        response
    }

    /// Creates an upload of five bytes, and returns its path.
    async fn create(&self, headers: &[(&str, &str)]) -> String {
        let headers = [&[("Upload-Length", "5")], headers].concat();
        let created = self.send(Method::POST, FILES, &headers, "").await;
        assert_eq!(created.status, StatusCode::CREATED, "{created:?}");
        created.header("location").to_owned()
    }

    async fn head(&self, path: &str) -> TestResponse {
        self.send(Method::HEAD, path, &[], "").await
    }

    async fn patch(&self, path: &str, offset: &str, body: &str) -> TestResponse {
        self.send(Method::PATCH, path, &[CHUNK, ("Upload-Offset", offset)], body).await
    }
}

#[tokio::test]
async fn options_lists_the_capabilities_and_ignores_the_version() {
    let node = Node::start();
    for path in [FILES, "/v1/files/7"] {
        let request = node.request(Method::OPTIONS, path).header("Tus-Resumable", "0.2.2");
        let response = TestResponse::of(request).await;
        assert_eq!(response.status, StatusCode::NO_CONTENT);
        assert_eq!(response.header("tus-version"), "1.0.0");
        assert_eq!(response.header("tus-max-size"), FILE_BYTES_DEFAULT.to_string());
        let extensions = "creation,creation-with-upload,expiration,termination";
        assert_eq!(response.header("tus-extension"), extensions);
    }
}

#[tokio::test]
async fn a_request_of_another_version_is_not_processed() {
    let client = Client::start().await;
    let path = client.create(&[]).await;
    let before = client.node.service.applied_index();
    let headers =
        [("Tus-Resumable", "0.2.2"), ("Upload-Length", "5"), ("Upload-Offset", "0"), CHUNK];
    for method in [Method::POST, Method::HEAD, Method::PATCH, Method::DELETE] {
        let path = if method == Method::POST { FILES } else { &path };
        let response = client.send(method, path, &headers, "").await;
        assert_eq!((response.status.as_u16(), response.header("tus-version")), (412, "1.0.0"));
    }
    assert_eq!(client.node.service.applied_index(), before);
}

#[tokio::test]
async fn head_reports_offset_length_and_metadata_and_is_never_cached() {
    let client = Client::start().await;
    let metadata = "type dGV4dC9wbGFpbg==,is_confidential,Digest /w==,name YS50eHQ=";
    let path = client.create(&[("Upload-Metadata", metadata)]).await;
    for (offset, chunk) in [("0", "he"), ("2", "llo"), ("5", "")] {
        let head = client.head(&path).await;
        let names = ["upload-offset", "upload-length", "upload-metadata", "cache-control"];
        assert_eq!(names.map(|name| head.header(name)), [offset, "5", metadata, "no-store"]);
        assert_eq!(client.patch(&path, offset, chunk).await.status, StatusCode::NO_CONTENT);
    }
    // Readers of the message do not see what the uploader's client stored.
    let id = path.rsplit('/').next().unwrap();
    client.node.register("bob").await;
    let message = json!({"to": "@bob", "text": "", "files": [id]});
    let sent = client.node.post("/v1/messages", &client.token, message).await;
    assert_eq!(sent.json["files"][0]["name"], "a.txt");
    for path in [path, client.create(&[]).await] {
        assert!(!client.head(&path).await.headers.contains_key("upload-metadata"));
    }
    let missing = client.head("/v1/files/999").await;
    assert_eq!(missing.status, StatusCode::NOT_FOUND);
    assert!(!missing.headers.contains_key("upload-offset"));
}

#[tokio::test]
async fn metadata_is_limited() {
    let client = Client::start().await;
    let longest = "k".repeat(UPLOAD_METADATA_BYTES_MAX);
    let path = client.create(&[("Upload-Metadata", &longest)]).await;
    assert_eq!(client.head(&path).await.header("upload-metadata"), longest);
    let headers = [("Upload-Length", "5"), ("Upload-Metadata", &format!("{longest}k"))];
    assert_eq!(client.send(Method::POST, FILES, &headers, "").await.code(), "malformed");
}

#[tokio::test]
async fn a_bad_patch_leaves_the_upload_unchanged() {
    let client = Client::start().await;
    let path = client.create(&[]).await;
    let at_start = ("Upload-Offset", "0");
    for (headers, body, status) in [
        (&[CHUNK, ("Upload-Offset", "1")][..], "x", 409),
        (&[CHUNK, ("Upload-Offset", "-1")], "x", 400),
        (&[CHUNK], "x", 400),
        (&[at_start], "x", 415),
        (&[at_start, ("Content-Type", "text/plain")], "x", 415),
        (&[CHUNK, at_start, ("Upload-Length", "1")], "x", 400),
        (&[CHUNK, at_start], "too long", 413),
    ] {
        let response = client.send(Method::PATCH, &path, headers, body).await;
        assert_eq!(response.status.as_u16(), status, "{headers:?}");
        assert_eq!(client.head(&path).await.header("upload-offset"), "0");
    }
    assert_eq!(client.patch("/v1/files/999", "0", "x").await.status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn a_creation_that_would_store_the_wrong_bytes_is_rejected() {
    let client = Client::start().await;
    let length = ("Upload-Length", "5");
    let too_large = (FILE_BYTES_DEFAULT + 1).to_string();
    for (headers, body, expected) in [
        (&[][..], "", (400, "malformed")),
        (&[CHUNK], "he", (400, "malformed")),
        (&[length, CHUNK, ("Upload-Offset", "2")], "llo", (400, "malformed")),
        (&[("Upload-Defer-Length", "1")], "", (400, "upload_unsupported")),
        (&[length, ("Upload-Concat", "partial")], "", (400, "upload_unsupported")),
        (&[("Upload-Concat", "final;/v1/files/1")], "", (400, "upload_unsupported")),
        (&[("Upload-Complete", "?0")], "", (400, "upload_unsupported")),
        (&[("Content-Range", "bytes 0-1/5")], "he", (400, "upload_unsupported")),
        (&[length], "he", (415, "content_type_unsupported")),
        (&[("Content-Type", "Multipart/Form-Data; a=b")], "--b", (415, "content_type_unsupported")),
        (&[("Upload-Length", &too_large)], "", (413, "file_too_large")),
    ] {
        let response = client.send(Method::POST, FILES, headers, body).await;
        assert_eq!((response.status.as_u16(), response.code()), expected, "{headers:?}");
    }
    assert_eq!(client.node.core.query(|state| state.file_usage().files), 0);
}

#[tokio::test]
async fn creation_takes_a_first_chunk_and_announces_the_expiry() {
    let client = Client::start().await;
    let key = fresh_key();
    let headers = [("Upload-Length", "5"), ("Idempotency-Key", &key), CHUNK];
    let created = client.send(Method::POST, FILES, &headers, "he").await;
    let retried = client.send(Method::POST, FILES, &headers, "he").await;
    for response in [&created, &retried] {
        assert_eq!((response.status.as_u16(), response.header("upload-offset")), (201, "2"));
    }
    let patched = client.patch(created.header("location"), "2", "l").await;
    assert_eq!(patched.header("upload-expires"), created.header("upload-expires"));
    let expires = rfc2822::parse(created.header("upload-expires")).unwrap().timestamp();
    let now: Timestamp = created.header("holdfast-time").parse().unwrap();
    let lifetime = SignedDuration::from_hours(23)..=SignedDuration::from_hours(24);
    assert!(lifetime.contains(&expires.duration_since(now)), "{expires}");
}

#[tokio::test]
async fn the_method_override_replaces_the_actual_method() {
    let client = Client::start().await;
    let path = client.create(&[]).await;
    let overridden = async |actual, method, body| {
        let headers = [("X-HTTP-Method-Override", method), ("Upload-Offset", "0"), CHUNK];
        client.send(actual, &path, &headers, body).await
    };
    assert_eq!(overridden(Method::POST, "PATCH", "hello").await.header("upload-offset"), "5");
    assert_eq!(overridden(Method::DELETE, "HEAD", "").await.header("upload-offset"), "5");
    assert_eq!(overridden(Method::POST, "NO METHOD", "").await.code(), "malformed");
    assert_eq!(overridden(Method::POST, "DELETE", "").await.status, StatusCode::NO_CONTENT);
    assert_eq!(client.head(&path).await.status, StatusCode::NOT_FOUND);
}
