//! Opens the golden data of earlier releases, and compares a node's responses with the recorded ones.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use std::{
    collections::BTreeMap,
    fs,
    net::UdpSocket,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::{
    api::{Api, ApiResponse, text},
    cluster::{Cluster, Programs, WAIT_TIMEOUT},
    operator_cli::stdout_of,
    s3::S3,
};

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

    /// Puts its off-site backups into a bucket, under the prefix `team`.
    #[must_use]
    pub fn fill_bucket(self, bucket: S3) -> S3 {
        let archive = self.file("offsite.tar.gz");
        stdout_of(Command::new("tar").arg("-xzf").arg(archive).current_dir(bucket.dir()));
        bucket
    }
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
pub struct Sessions {
    api: Api,
    /// The token of each user.
    pub tokens: BTreeMap<&'static str, String>,
}

impl Sessions {
    /// Creates a client without sessions.
    pub fn new(cluster: &Cluster) -> Self {
        Self { api: cluster.api(1), tokens: BTreeMap::new() }
    }

    /// Sends a request that must succeed, and returns its body. A user without a token is anonymous.
    pub async fn request(&self, user: &str, line: &str, body: Value) -> Vec<u8> {
        let api = self.api.with_token(self.tokens.get(user).map_or("", String::as_str));
        let response =
            ApiResponse::of(api.request_with(line, &body, None).timeout(WAIT_TIMEOUT)).await;
        assert!(response.status.is_success(), "{user}, {line}: {}", response.text());
        response.body
    }

    /// Sends a GET request.
    pub async fn get(&self, user: &str, path: &str) -> Value {
        serde_json::from_slice(&self.request(user, &format!("GET {path}"), Value::Null).await)
            .unwrap()
    }

    /// Sends a POST request.
    pub async fn post(&self, user: &str, path: &str, body: Value) -> Value {
        serde_json::from_slice(&self.request(user, &format!("POST {path}"), body).await).unwrap()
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
            let digest =
                Sha256::digest(self.request(user, &format!("GET {path}"), Value::Null).await);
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
