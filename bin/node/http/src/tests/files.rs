//! Files: single-request and resumable uploads, attachments, range requests and safe content types.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use chat::{FileId, limits::CHUNK_BYTES_MAX};
use engine::{genesis::token_hash, seal::SealKey, service::UPLOADS_PER_ACCOUNT_MAX};
use reqwest::{Method, RequestBuilder, StatusCode, header};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    fresh_key,
    harness::{Node, OWNER_TOKEN, PASSWORD, TestResponse, recv_frame},
};

/// Returns bytes whose values depend on their offset.
fn bytes(count: usize) -> Vec<u8> {
    (0..count).map(|at| u8::try_from(at * 7 / 3 % 251).unwrap()).collect()
}

fn metadata(pairs: &[(&str, &str)]) -> String {
    let pairs = pairs.iter().map(|(key, value)| format!("{key} {}", STANDARD.encode(value)));
    pairs.collect::<Vec<_>>().join(",")
}

pub(super) async fn upload(node: &Node, token: &str, name: &str, body: Vec<u8>) -> TestResponse {
    let request = node.request(Method::POST, "/v1/files").bearer_auth(token);
    let about = metadata(&[("filename", name), ("filetype", "image/png")]);
    TestResponse::of(request.header("Upload-Metadata", about).body(body)).await
}

/// The header of a PNG image of this width and height, followed by `rest`.
pub(super) fn png(side: u32, rest: &str) -> Vec<u8> {
    let side = side.to_be_bytes();
    [&b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR"[..], &side, &side, rest.as_bytes()].concat()
}

async fn send(node: &Node, token: &str, text: &str, files: &[&Value]) -> TestResponse {
    node.post("/v1/messages", token, json!({"to": "#general", "text": text, "files": files})).await
}

/// Creates `#general` with Ann (its creator) and Bob, and returns their tokens.
async fn general(node: &Node) -> (String, String) {
    let (ann, bob) = super::harness::two_users(node).await;
    node.post("/v1/channels", &ann, json!({"name": "general"})).await;
    node.call(Method::POST, "/v1/channels/general/join", Some(&bob), None).await;
    (ann, bob)
}

fn get(node: &Node, token: &str, path: &str) -> RequestBuilder {
    node.request(Method::GET, path).bearer_auth(token)
}

#[tokio::test]
async fn uploaded_file_can_be_attached_and_downloaded() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let sent = bytes(5 * CHUNK_BYTES_MAX + 9);
    let file = upload(&node, &ann, "../tabl\u{e9} 1.png", sent.clone()).await;
    assert_eq!(file.status, StatusCode::CREATED, "{}", file.json);
    let id = &file.json["id"];
    let reported =
        json!({"id": id, "name": "tabl\u{e9} 1.png", "type": "image/png", "bytes": sent.len()});
    assert_eq!(file.json, reported);
    let path = format!("/v1/files/{}", id.as_str().unwrap());
    assert_eq!(file.header("location"), path);
    assert_eq!(node.get(&path, &bob).await.code(), "no_such_file", "the file is not attached yet");

    let (mut of_bob, _) = node.follow(&bob, None).await;
    let message = send(&node, &ann, "", &[id]).await;
    assert_eq!(message.status, StatusCode::CREATED, "{}", message.json);
    assert_eq!(message.json["files"], json!([reported]));
    assert_eq!(recv_frame(&mut of_bob).await["message"]["files"], json!([reported]));
    let history = node.get("/v1/channels/general/messages", &bob).await;
    assert_eq!(history.json["items"][0]["files"], json!([reported]));

    let response = get(&node, &bob, &path).send().await.unwrap();
    let head = response.headers().clone();
    assert_eq!(response.bytes().await.unwrap(), sent);
    for (name, value) in [
        ("content-type", "image/png"),
        (
            "content-disposition",
            "inline; filename=\"table 1.png\"; filename*=UTF-8''tabl%C3%A9%201.png",
        ),
        ("x-content-type-options", "nosniff"),
        ("cache-control", "private, no-cache"),
        ("accept-ranges", "bytes"),
    ] {
        assert_eq!(head[name], value);
    }
    assert!(head["content-security-policy"].to_str().unwrap().starts_with("sandbox;"));
    // Deleting the message removes the file immediately.
    let gone = format!("/v1/messages/{}", message.json["id"].as_str().unwrap());
    node.call(Method::DELETE, &gone, Some(&ann), None).await;
    for token in [&ann, &bob] {
        assert_eq!(node.get(&path, token).await.code(), "no_such_file");
    }
}

#[tokio::test]
async fn range_and_conditional_requests_are_supported() {
    let node = Node::start();
    let (ann, _) = general(&node).await;
    let sent = bytes(2 * CHUNK_BYTES_MAX + 9);
    let file = upload(&node, &ann, "a.png", sent.clone()).await;
    let path = file.header("location").to_owned();
    let end = sent.len();
    for (first, last) in
        [(0, 0), (5, CHUNK_BYTES_MAX), (CHUNK_BYTES_MAX, end - 1), (end - 1, end - 1)]
    {
        let part = get(&node, &ann, &path).header(header::RANGE, format!("bytes={first}-{last}"));
        let part = part.send().await.unwrap();
        assert_eq!(part.status(), StatusCode::PARTIAL_CONTENT);
        assert_eq!(part.headers()["content-range"], format!("bytes {first}-{last}/{end}"));
        assert_eq!(part.bytes().await.unwrap(), sent[first..=last], "{first} to {last}");
    }
    let beyond = get(&node, &ann, &path).header(header::RANGE, format!("bytes={end}-"));
    let beyond = TestResponse::of(beyond).await;
    assert_eq!((beyond.status.as_u16(), beyond.code()), (416, "range_invalid"));
    assert_eq!(beyond.header("content-range"), format!("bytes */{end}"));
    let whole = TestResponse::of(get(&node, &ann, &path)).await;
    let known = get(&node, &ann, &path).header(header::IF_NONE_MATCH, whole.header("etag"));
    assert_eq!(TestResponse::of(known).await.status, StatusCode::NOT_MODIFIED);
}

#[tokio::test]
async fn upload_resumes_at_its_offset() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let sent = bytes(3 * CHUNK_BYTES_MAX);
    let begin = node.request(Method::POST, "/v1/files").bearer_auth(&ann);
    let begin = begin
        .header("Tus-Resumable", "1.0.0")
        .header("Upload-Length", sent.len())
        .header("Upload-Metadata", metadata(&[("filename", "a.bin")]));
    let creation = TestResponse::of(begin).await;
    assert_eq!((creation.status, creation.header("upload-offset")), (StatusCode::CREATED, "0"));
    let path = creation.header("location").to_owned();
    let upload_chunk = async |token: &str, offset: usize, body: &[u8]| {
        let part = node.request(Method::PATCH, &path).bearer_auth(token);
        let part = part.header("Upload-Offset", offset).body(body.to_vec());
        TestResponse::of(part.header(header::CONTENT_TYPE, "application/offset+octet-stream")).await
    };
    // Chunks both smaller and larger than one log entry.
    let mut at = 0;
    for size in [1, 999, CHUNK_BYTES_MAX, 70_000, usize::MAX] {
        let end = sent.len().min(at + size.min(sent.len()));
        let part = upload_chunk(&ann, at, &sent[at..end]).await;
        assert_eq!(part.status, StatusCode::NO_CONTENT, "{}", part.json);
        assert_eq!(part.header("upload-offset"), end.to_string());
        let head = node.request(Method::HEAD, &path).bearer_auth(&ann).send().await.unwrap();
        assert_eq!(head.headers()["upload-offset"], end.to_string());
        assert_eq!(head.headers()["upload-length"], sent.len().to_string());
        at = end;
    }
    assert_eq!(get(&node, &ann, &path).send().await.unwrap().bytes().await.unwrap(), sent);
    assert_eq!(upload_chunk(&ann, 5, b"x").await.code(), "file_gap");
    assert_eq!(upload_chunk(&ann, sent.len(), b"x").await.code(), "too_large");
    assert_eq!(upload_chunk(&bob, sent.len(), b"").await.code(), "no_such_file");
    let old = node.request(Method::PATCH, &path).bearer_auth(&ann).header("Tus-Resumable", "0.2.2");
    let old = TestResponse::of(old.header("Upload-Offset", 0)).await;
    assert_eq!((old.code(), old.header("tus-version")), ("tus_version", "1.0.0"));
}

#[tokio::test]
async fn retried_upload_creates_one_file() {
    let node = Node::start();
    let (ann, _) = general(&node).await;
    let (key, sent) = (fresh_key(), bytes(CHUNK_BYTES_MAX + 1));
    let again = async || {
        let request = node.request(Method::POST, "/v1/files").bearer_auth(&ann);
        TestResponse::of(request.header("Idempotency-Key", &key).body(sent.clone())).await
    };
    let (first, second) = (again().await, again().await);
    assert_eq!((first.status, second.status), (StatusCode::CREATED, StatusCode::OK));
    assert_eq!(first.json, second.json);
    assert_eq!(first.json["type"], "application/octet-stream");
    // An unattached file can be deleted.
    let path = first.header("location").to_owned();
    let gone = node.call(Method::DELETE, &path, Some(&ann), None).await;
    assert_eq!(gone.status, StatusCode::NO_CONTENT);
    assert_eq!(node.get(&path, &ann).await.code(), "no_such_file");
}

#[tokio::test]
async fn only_images_are_inline_and_thumbnails_are_limited() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    for (kind, served) in [
        ("image/gif", "image/gif"),
        ("image/svg+xml", "application/octet-stream"),
        ("text/html", "application/octet-stream"),
        ("application/pdf", "application/octet-stream"),
    ] {
        let request = node.request(Method::POST, "/v1/files").bearer_auth(&ann);
        let body = "<script>alert(1)</script>";
        let file = TestResponse::of(request.header(header::CONTENT_TYPE, kind).body(body)).await;
        assert_eq!(file.json["type"], kind);
        let read = TestResponse::of(get(&node, &ann, file.header("location"))).await;
        assert_eq!(read.header("content-type"), served, "{kind}");
        let is_shown = read.header("content-disposition").starts_with("inline");
        assert_eq!(is_shown, served == "image/gif", "{kind}");
    }
    let file = upload(&node, &ann, "a.png", bytes(5)).await;
    let path = format!("{}/preview", file.header("location"));
    assert_eq!(node.get(&path, &ann).await.code(), "not_found");
    let put = async |kind: &str, body: Vec<u8>| {
        let request = node.request(Method::PUT, &path).bearer_auth(&ann);
        TestResponse::of(request.header(header::CONTENT_TYPE, kind).body(body)).await
    };
    assert_eq!(put("image/svg+xml", bytes(9)).await.code(), "file_invalid");
    assert_eq!(put("image/webp", bytes(CHUNK_BYTES_MAX + 1)).await.code(), "too_large");
    assert_eq!(put("image/webp", bytes(9)).await.code(), "not_a_picture");
    assert_eq!(put("image/png", png(60_000, "")).await.code(), "not_a_picture");
    assert_eq!(put("image/webp", png(1, "")).await.status, StatusCode::NO_CONTENT);
    let message = send(&node, &ann, "look", &[&file.json["id"]]).await;
    assert_eq!(message.json["files"][0]["preview"], path);
    let small = get(&node, &bob, &path).send().await.unwrap();
    assert_eq!(small.headers()["content-type"], "image/webp");
    assert_eq!(small.bytes().await.unwrap(), png(1, ""));
}

#[tokio::test]
async fn invalid_uploads_and_attachments_are_rejected() {
    let node = Node::start();
    let (ann, _) = general(&node).await;
    let begin = async |length: &str, about: &str| {
        let request = node.request(Method::POST, "/v1/files").bearer_auth(&ann);
        TestResponse::of(request.header("Upload-Length", length).header("Upload-Metadata", about))
            .await
    };
    let large = begin("26214401", "").await;
    assert_eq!((large.status.as_u16(), large.code()), (422, "file_too_large"));
    assert!(large.json["error"]["message"].as_str().unwrap().contains("26214400 bytes"));
    assert_eq!(begin("many", "").await.code(), "malformed");
    assert_eq!(begin("5", "filename !").await.code(), "malformed");
    let half = begin("5", "").await;
    let id = half.json["id"].clone();
    assert_eq!(send(&node, &ann, "", &[&id]).await.code(), "file_not_whole");
    assert_eq!(node.get(half.header("location"), &ann).await.code(), "file_not_whole");
    assert_eq!(send(&node, &ann, "", &[]).await.code(), "text_empty");
    assert_eq!(send(&node, &ann, "", &[&json!("999")]).await.code(), "no_such_file");
}

#[tokio::test]
async fn a_ticket_downloads_one_file_while_its_session_may() {
    let node = Node::start();
    node.service.set_seal_key(Some(SealKey::generate()));
    let (ann, bob) = general(&node).await;
    let [file, other] =
        [upload(&node, &ann, "a.png", bytes(9)).await, upload(&node, &ann, "b", bytes(1)).await];
    let [id, other_id] = [&file, &other].map(|it| it.json["id"].as_str().unwrap());
    let ticket = async |token| node.get(&format!("/v1/files/{id}/ticket"), token).await;
    assert_eq!(ticket(&bob).await.code(), "no_such_file");
    let message = send(&node, &ann, "", &[&file.json["id"], &other.json["id"]]).await;
    let [anns, bobs] = [ticket(&ann).await, ticket(&bob).await];
    let [anns, bobs] = [&anns, &bobs].map(|it| it.json["url"].as_str().unwrap());

    let response =
        node.request(Method::GET, bobs).header("range", "bytes=2-").send().await.unwrap();
    assert_eq!(response.headers()["content-type"], "application/octet-stream");
    assert!(response.headers()["content-disposition"].as_bytes().starts_with(b"attachment"));
    assert_eq!(response.bytes().await.unwrap(), bytes(9)[2..]);

    let status = async |url: &str| node.request(Method::GET, url).send().await.unwrap().status();
    let moved = bobs.replacen(&format!("/{id}/"), &format!("/{other_id}/"), 1);
    assert_eq!(status(&moved).await, StatusCode::UNAUTHORIZED);
    let as_token = format!("hfa_{}", bobs.split_once('=').unwrap().1);
    assert_eq!(node.get("/v1/me", &as_token).await.status, StatusCode::UNAUTHORIZED);
    node.call(Method::POST, "/v1/logout", Some(&bob), None).await;
    assert_eq!(
        (status(bobs).await, status(anns).await),
        (StatusCode::UNAUTHORIZED, StatusCode::OK)
    );
    let path = format!("/v1/messages/{}", message.json["id"].as_str().unwrap());
    node.call(Method::DELETE, &path, Some(&ann), None).await;
    assert_eq!(status(anns).await, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn admins_see_file_usage_and_set_file_limits() {
    let node = Node::start();
    let body = json!({"name": "owner", "password": PASSWORD, "invite": OWNER_TOKEN});
    let owner = node.call(Method::POST, "/v1/register", None, Some(body)).await;
    let owner = owner.json["token"].as_str().unwrap().to_owned();
    node.write(&owner, "PATCH /v1/admin/settings", json!({"undo_within": 0})).await;
    let (ann, _) = general(&node).await;
    let (large, small) = (
        upload(&node, &ann, "a.png", bytes(3_000)).await,
        upload(&node, &ann, "b", bytes(1)).await,
    );
    send(&node, &ann, "", &[&large.json["id"]]).await;
    let path = "/v1/admin/files";
    let reported = node.get(path, &owner).await.json;
    let limits = json!([25 << 20, 10_u64 << 30, null, null]);
    let of = |reported: &Value| {
        ["file_bytes", "all_bytes", "retention", "warning"].map(|key| reported[key].clone())
    };
    assert_eq!(json!(of(&reported)), limits);
    assert_eq!((&reported["files"], &reported["bytes"]), (&json!(2), &json!(3_001)));
    let largest = &reported["largest"];
    assert_eq!(largest[0]["name"], "a.png");
    assert_eq!(
        (&largest[0]["user"], &largest[0]["conversation"]),
        (&json!("ann"), &json!("#general"))
    );
    assert_eq!(largest[1]["id"], small.json["id"]);
    assert!(largest[1].get("name").is_none(), "an unattached file's name is private");

    let change =
        async |token: &str, body| node.call(Method::PATCH, path, Some(token), Some(body)).await;
    let body = json!({"file_bytes": 2_000, "all_bytes": 3_700, "retention": 86_400});
    assert_eq!(change(&ann, body.clone()).await.code(), "not_allowed");
    let reported = change(&owner, body).await.json;
    assert_eq!(reported["retention"], 86_400);
    assert!(reported["warning"].as_str().unwrap().contains("81%"), "{reported}");
    assert_eq!(reported["percent"], 81);
    assert_eq!(upload(&node, &ann, "c", bytes(2_001)).await.code(), "file_too_large");
    assert_eq!(upload(&node, &ann, "c", bytes(1)).await.code(), "your_files_full");
    assert_eq!(change(&owner, json!({"all_bytes": u64::MAX})).await.code(), "file_limits_invalid");
    let metrics = node.service.metrics_text();
    assert!(metrics.contains("holdfast_files_size_bytes 3001"), "{metrics}");
}

#[tokio::test]
async fn slow_uploads_of_one_account_do_not_block_others() {
    let node = Node::start();
    let (ann, bob) = general(&node).await;
    let file = upload(&node, &ann, "a.png", bytes(5)).await;
    let file = FileId(file.json["id"].as_str().unwrap().parse().unwrap());
    let call = node.service.request_context(Instant::now() + Duration::from_secs(30));
    let caller = call.caller(token_hash(&ann)).await.unwrap();
    let mut slow_uploads = Vec::new();
    for _ in 0..UPLOADS_PER_ACCOUNT_MAX {
        slow_uploads.push(call.upload(caller, file, None).await.unwrap());
    }
    assert_eq!(upload(&node, &ann, "b.png", bytes(5)).await.code(), "busy");
    assert_eq!(upload(&node, &bob, "b.png", bytes(5)).await.status, StatusCode::CREATED);
    slow_uploads.pop();
    assert_eq!(upload(&node, &ann, "b.png", bytes(5)).await.status, StatusCode::CREATED);
}
