//! A fault-tolerant upload client: sends files in resumable chunks through any node that responds.
//!
//! Invariant: an upload that makes no progress for [`WAIT_TIMEOUT`] fails the test.

use std::time::Duration;

use reqwest::{Client, Method, RequestBuilder, Response, StatusCode};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, WAIT_TIMEOUT};

/// The delay between retries.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Maximum number of bytes per upload request.
const CHUNK_BYTES: usize = 4 << 20;

/// A client that uploads and downloads files.
#[derive(Clone, Debug)]
pub struct Uploader {
    http: Client,
    token: String,
    urls: Vec<String>,
}

/// Returns pseudorandom bytes that begin with `prefix`.
#[must_use]
pub fn random_bytes(prefix: &str, count: usize) -> Vec<u8> {
    let mut state =
        prefix.bytes().fold(7_u64, |state, byte| state.wrapping_mul(31) ^ u64::from(byte));
    let more = std::iter::repeat_with(|| {
        state =
            state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (state >> 33).to_le_bytes()
    });
    prefix
        .bytes()
        .chain(more.flat_map(|bytes| [bytes[0], bytes[1], bytes[2]]))
        .take(count)
        .collect()
}

impl Uploader {
    /// Creates an uploader for these nodes with a session token.
    #[must_use]
    pub fn new(cluster: &Cluster, ids: &[u64], token: &str) -> Self {
        let urls = ids.iter().map(|id| cluster.url(*id).to_owned()).collect();
        Self { http: cluster.http(), token: token.to_owned(), urls }
    }

    fn request(&self, at: usize, method: Method, path: &str) -> RequestBuilder {
        let url = format!("{}{path}", self.urls[at % self.urls.len()]);
        self.http.request(method, url).bearer_auth(&self.token).timeout(WAIT_TIMEOUT)
    }

    /// Tries each node in turn until one responds with this status.
    ///
    /// # Panics
    /// When none does in time, or one rejects the request permanently.
    pub async fn request_with_retry(
        &self,
        method: Method,
        path: &str,
        expected: StatusCode,
        customize: impl Fn(RequestBuilder) -> RequestBuilder,
    ) -> Response {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        for at in 0.. {
            assert!(Instant::now() < deadline, "{method} {path}: no node succeeded in time");
            match customize(self.request(at, method.clone(), path)).send().await {
                Ok(response) if response.status() == expected => return response,
                Ok(response) if !response.status().is_server_error() => {
                    let status = response.status();
                    panic!(
                        "{method} {path}: {status} {}",
                        response.text().await.unwrap_or_default()
                    )
                }
                Ok(_) | Err(_) => sleep(RETRY_DELAY).await,
            }
        }
        unreachable!("the loop has no end")
    }

    /// Uploads a whole file and returns its id.
    ///
    /// # Panics
    /// When the upload stalls.
    pub async fn send(&self, bytes: &[u8]) -> String {
        let id = self.begin(bytes.len()).await;
        self.upload_rest(&id, bytes).await;
        id
    }

    /// Starts an upload of this size and returns its id.
    ///
    /// # Panics
    /// On timeout.
    pub async fn begin(&self, bytes: usize) -> String {
        let length = |request: RequestBuilder| request.header("Upload-Length", bytes);
        let started: Value = self
            .request_with_retry(Method::POST, "/v1/files", StatusCode::CREATED, length)
            .await
            .json()
            .await
            .expect("JSON");
        started["id"].as_str().expect("an id").to_owned()
    }

    /// Uploads the part of `bytes` that the server does not have yet.
    ///
    /// # Panics
    /// When the upload stalls.
    pub async fn upload_rest(&self, id: &str, bytes: &[u8]) {
        let path = format!("/v1/files/{id}");
        let (mut before, mut deadline) = (0, Instant::now() + WAIT_TIMEOUT);
        for at in 0.. {
            let head = self
                .request_with_retry(Method::HEAD, &path, StatusCode::OK, |request| request)
                .await;
            let offset = head.headers()["upload-offset"].to_str().expect("text");
            let offset: usize = offset.parse().expect("a number");
            if offset == bytes.len() {
                return;
            }
            if offset > before {
                (before, deadline) = (offset, Instant::now() + WAIT_TIMEOUT);
            }
            assert!(
                Instant::now() < deadline,
                "the upload stalled at {offset} of {} bytes",
                bytes.len()
            );
            let chunk = bytes[offset..bytes.len().min(offset + CHUNK_BYTES)].to_vec();
            let sent = self.request(at, Method::PATCH, &path).header("Upload-Offset", offset);
            if !sent.body(chunk).send().await.is_ok_and(|response| response.status().is_success()) {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    /// Sends a message with attachments and returns it.
    ///
    /// # Panics
    /// On timeout.
    pub async fn post(&self, to: &str, text: &str, files: &[&str]) -> Value {
        let body = json!({"to": to, "text": text, "files": files});
        let sent = self
            .request_with_retry(Method::POST, "/v1/messages", StatusCode::CREATED, |request| {
                request.json(&body)
            })
            .await;
        sent.json().await.expect("JSON")
    }

    /// Downloads a file.
    ///
    /// # Panics
    /// On timeout.
    pub async fn get(&self, id: &str) -> Vec<u8> {
        let path = format!("/v1/files/{id}");
        let deadline = Instant::now() + WAIT_TIMEOUT;
        loop {
            let response = self
                .request_with_retry(Method::GET, &path, StatusCode::OK, |request| request)
                .await;
            if let Ok(bytes) = response.bytes().await {
                return bytes.into();
            }
            assert!(Instant::now() < deadline, "the download of {path} did not complete in time");
            sleep(RETRY_DELAY).await;
        }
    }
}
