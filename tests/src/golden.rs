//! Opens the golden data of earlier releases, and compares a node's responses with the recorded ones.

#![expect(clippy::unwrap_used, clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::{
    collections::BTreeMap,
    fs,
    net::UdpSocket,
    path::{Path, PathBuf},
    time::Duration,
};

use reqwest::Method;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::cluster::{Cluster, PASSWORD, Programs, WAIT_TIMEOUT};

/// The directory `tests/golden/vN-node`.
#[derive(Clone, Copy, Debug)]
pub struct Release(pub u8);

impl Release {
    /// Returns the path of one of its files.
    #[must_use]
    pub fn file(self, name: &str) -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("golden/v{}-node/{name}", self.0))
    }

    /// Parses a file with one JSON value per line.
    #[must_use]
    pub fn json_lines(self, name: &str) -> Vec<Value> {
        let text = fs::read_to_string(self.file(name)).unwrap();
        let lines: Vec<Value> =
            text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert!(!lines.is_empty(), "{name} is empty");
        lines
    }

    /// Returns a port of the loopback address in its configuration files.
    #[must_use]
    pub fn address(self, port: u16) -> String {
        format!("127.74.{}0.1:{port}", self.0)
    }

    /// Reserves that address until the result is dropped.
    pub async fn lock_address(self) -> UdpSocket {
        // Other tests hold the address for their whole run, which can exceed the timeout of `eventually`.
        for _ in 0..3_000 {
            if let Ok(lock) = UdpSocket::bind(self.address(7409)) {
                return lock;
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
        panic!("{} stays in use", self.address(7409));
    }

    /// Unpacks its stopped single-node cluster.
    #[must_use]
    pub fn unpack(self, programs: Programs) -> Cluster {
        self.unpack_file(programs, "team.tar.gz")
    }

    /// Unpacks the cluster in one of its archives.
    #[must_use]
    pub fn unpack_file(self, programs: Programs, name: &str) -> Cluster {
        Cluster::unpack(programs, &self.file(name), &format!("https://{}", self.address(7411)))
    }
}

/// Returns a JSON string.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap()
}

/// Asserts that `actual` has everything in `expected`. Later releases may add keys to objects.
fn assert_contains(actual: &Value, expected: &Value, path: &str) {
    match (actual, expected) {
        (Value::Object(_), Value::Object(fields)) => {
            for (key, value) in fields {
                assert_contains(&actual[key], value, &format!("{path}.{key}"));
            }
        }
        (Value::Array(actual), Value::Array(expected)) if actual.len() == expected.len() => {
            for (index, (actual, expected)) in actual.iter().zip(expected).enumerate() {
                assert_contains(actual, expected, &format!("{path}[{index}]"));
            }
        }
        _ => assert_eq!(actual, expected, "{path}"),
    }
}

/// An HTTP client with a session for each user whose responses were recorded.
#[derive(Debug)]
pub struct Api {
    http: reqwest::Client,
    url: String,
    /// The token of each user.
    pub tokens: BTreeMap<&'static str, String>,
}

impl Api {
    /// Creates a client without sessions.
    pub fn new(cluster: &Cluster) -> Self {
        Self { http: cluster.http(), url: cluster.url(1).to_owned(), tokens: BTreeMap::new() }
    }

    /// Logs in ann and bob.
    pub async fn log_in(cluster: &Cluster) -> Self {
        let mut api = Self::new(cluster);
        for user in ["ann", "bob"] {
            let client = cluster.client(&[1]);
            client.login(user, PASSWORD).await.unwrap();
            api.tokens.insert(user, client.token().unwrap());
        }
        api
    }

    /// Sends a request that must succeed, and returns its body. A user without a token is anonymous.
    pub async fn request(&self, user: &str, method: Method, path: &str, body: Value) -> Vec<u8> {
        let mut request = self.http.request(method, format!("{}{path}", self.url));
        if let Some(token) = self.tokens.get(user) {
            request = request.bearer_auth(token);
        }
        if !body.is_null() {
            request = request.json(&body);
        }
        let response = request.timeout(WAIT_TIMEOUT).send().await.unwrap();
        let (status, bytes) = (response.status(), response.bytes().await.unwrap());
        assert!(status.is_success(), "{user}, {path}: {}", String::from_utf8_lossy(&bytes));
        bytes.into()
    }

    /// Sends a GET request.
    pub async fn get(&self, user: &str, path: &str) -> Value {
        serde_json::from_slice(&self.request(user, Method::GET, path, Value::Null).await).unwrap()
    }

    /// Sends a POST request.
    pub async fn post(&self, user: &str, path: &str, body: Value) -> Value {
        serde_json::from_slice(&self.request(user, Method::POST, path, body).await).unwrap()
    }

    /// Checks the responses that are recorded in this file.
    pub async fn assert_responses(&self, release: Release, file: &str) {
        for recorded in release.json_lines(file) {
            let (user, path) = (text(&recorded["user"]), text(&recorded["path"]));
            let actual = self.get(user, path).await;
            assert_contains(&actual, &recorded["body"], &format!("{user}: {path} "));
        }
    }

    /// Checks the digests of all files.
    pub async fn assert_downloads(&self, release: Release) {
        for recorded in release.json_lines("downloads.jsonl") {
            let (user, path) = (text(&recorded["user"]), text(&recorded["path"]));
            let digest = Sha256::digest(self.request(user, Method::GET, path, Value::Null).await);
            let digest: Vec<String> = digest.iter().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(digest.concat(), recorded["sha256"], "{path}");
        }
    }

    /// Messages, threads, reactions, pins, profiles, settings, the audit log, files, avatars and emoji.
    pub async fn assert_all_data(&self, release: Release) {
        self.assert_responses(release, "responses.jsonl").await;
        self.assert_downloads(release).await;
    }
}
