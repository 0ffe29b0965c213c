//! An HTTP client for tests that need a route, header or status that the client library hides.
//!
//! A request is written as a line such as `GET /v1/me`, and a null body is left out.
//!
//! Invariants:
//! - all attempts of a write have the same idempotency key;
//! - a 500 and a connection error are never retried.

#![expect(clippy::missing_panics_doc, reason = "a failed step fails the test")]

use holdfast_client::Client;
use jiff::Timestamp;
use reqwest::{RequestBuilder, StatusCode, header::HeaderMap};
use serde_json::{Value, json};
use uuid::{NoContext, Uuid};

use crate::cluster::{Cluster, eventually};

/// One user's requests to one node. Clones share their connections.
#[derive(Clone, Debug)]
pub struct Api {
    http: reqwest::Client,
    urls: Vec<String>,
    node: u64,
    token: String,
    secret: Option<&'static str>,
    also_retries: fn(&ApiResponse) -> bool,
}

/// A complete response.
#[derive(Debug)]
pub struct ApiResponse {
    /// The status code.
    pub status: StatusCode,
    /// The headers.
    pub headers: HeaderMap,
    /// The body.
    pub body: Vec<u8>,
}

impl Cluster {
    /// Returns an anonymous HTTP client for a node, with connections of its own.
    pub fn api(&self, node: u64) -> Api {
        let urls = self.ids().into_iter().map(|id| self.url(id).to_owned()).collect();
        let (http, token) = (self.http(), String::new());
        Api { http, urls, node, token, secret: None, also_retries: |_| false }
    }

    /// Like [`Self::api`], in the session of `user`.
    pub fn api_as(&self, user: &Client, node: u64) -> Api {
        self.api(node).with_token(&user.token().unwrap())
    }
}

impl Api {
    /// Returns the same client for another node.
    pub fn on(&self, node: u64) -> Self {
        Self { node, ..self.clone() }
    }

    /// Returns the same client with another token. An empty token makes it anonymous.
    pub fn with_token(&self, token: &str) -> Self {
        Self { token: token.to_owned(), ..self.clone() }
    }

    /// Returns the same client with the token in a response.
    pub fn with_session(&self, response: &Value) -> Self {
        self.with_token(
            response["token"].as_str().unwrap_or_else(|| panic!("no token: {response}")),
        )
    }

    /// Makes [`Self::fails`] assert that no error contains `secret`.
    pub fn with_secret(self, secret: &'static str) -> Self {
        Self { secret: Some(secret), ..self }
    }

    /// Retries the responses that meet `condition`, in addition to 503 and 504.
    pub fn also_retrying(self, condition: fn(&ApiResponse) -> bool) -> Self {
        Self { also_retries: condition, ..self }
    }

    /// Builds a raw request, which has no idempotency key and is not retried.
    pub fn request(&self, line: &str) -> RequestBuilder {
        let (method, path) = line.split_once(' ').unwrap();
        let url = &self.urls[usize::try_from(self.node - 1).unwrap()];
        let request = self.http.request(method.parse().unwrap(), format!("{url}{path}"));
        if self.token.is_empty() { request } else { request.bearer_auth(&self.token) }
    }

    /// Like [`Self::request`], with a JSON body and an optional idempotency key.
    pub fn request_with(&self, line: &str, body: &Value, key: Option<Uuid>) -> RequestBuilder {
        let mut request = self.request(line);
        if let Some(key) = key.filter(|_| !line.starts_with("GET ")) {
            request = request.header("Idempotency-Key", key.to_string());
        }
        if body.is_null() { request } else { request.json(body) }
    }

    /// Sends a request once, without an idempotency key.
    pub async fn send_once(&self, line: &str, body: Value) -> ApiResponse {
        ApiResponse::of(self.request_with(line, &body, None)).await
    }

    /// Sends a GET request once, asserts that it succeeds, and returns the body.
    pub async fn download(&self, path: &str) -> Vec<u8> {
        let response = self.send_once(&format!("GET {path}"), Value::Null).await;
        assert!(response.status.is_success(), "{path}: {} {}", response.status, response.text());
        response.body
    }

    /// Sends a request with this idempotency key, and retries it while the cluster is unavailable.
    pub async fn send_with_key(&self, line: &str, body: &Value, key: Uuid) -> ApiResponse {
        let mut last = None;
        eventually(line, async || {
            let response =
                last.insert(ApiResponse::of(self.request_with(line, body, Some(key))).await);
            assert_ne!(response.status, 500, "{line}: {}", response.text());
            !matches!(response.status.as_u16(), 503 | 504) && !(self.also_retries)(response)
        })
        .await;
        last.unwrap()
    }

    /// Like [`Self::send_with_key`], with a new key from this host's clock, or else from the cluster's time. That is
    /// behind during a clock gap, which old data has unless this host's clock is synchronized.
    pub async fn send(&self, line: &str, body: Value) -> ApiResponse {
        let response = self.send_with_key(line, &body, Uuid::now_v7()).await;
        if response.status != 409 || !response.text().contains("request_id_ahead") {
            return response;
        }
        let time: Timestamp = response.headers["holdfast-time"].to_str().unwrap().parse().unwrap();
        let time = uuid::Timestamp::from_unix(NoContext, time.as_second().try_into().unwrap(), 0);
        self.send_with_key(line, &body, Uuid::new_v7(time)).await
    }

    /// Like [`Self::send`], but returns only the JSON, which may be an error.
    pub async fn call(&self, line: &str, body: Value) -> Value {
        self.send(line, body).await.json()
    }

    /// Sends a request that must succeed, and returns its JSON.
    pub async fn ok(&self, line: &str, body: Value) -> Value {
        let response = self.send(line, body).await;
        let (status, json) = (response.status, response.json());
        assert!(status.is_success() && outcome(&json) == "ok", "{line}: {status} {json}");
        json
    }

    /// Sends a request that must fail with `code`, and returns the error's message.
    pub async fn fails(&self, line: &str, body: Value, code: &str) -> String {
        let json = self.call(line, body).await;
        assert_eq!(json["error"]["code"], code, "{line}: {json}");
        assert!(self.secret.is_none_or(|secret| !json.to_string().contains(secret)), "{json}");
        text(&json["error"]["message"]).to_owned()
    }

    /// Like [`Self::ok`], for a GET request.
    pub async fn get(&self, path: &str) -> Value {
        self.ok(&format!("GET {path}"), Value::Null).await
    }

    /// Posts a message, and returns it.
    pub async fn post_message(&self, to: &str, text: &str) -> Value {
        self.ok("POST /v1/messages", json!({"to": to, "text": text})).await
    }
}

impl ApiResponse {
    /// Sends a request once, and reads the response.
    pub async fn of(request: RequestBuilder) -> Self {
        let response = request.send().await.unwrap();
        let (status, headers) = (response.status(), response.headers().clone());
        Self { status, headers, body: response.bytes().await.unwrap().into() }
    }

    /// Returns the body as text.
    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.body).into_owned()
    }

    /// Parses the body, which must be JSON or empty. An empty body is null.
    pub fn json(&self) -> Value {
        if self.body.is_empty() {
            return Value::Null;
        }
        serde_json::from_slice(&self.body).unwrap_or_else(|_| panic!("not JSON: {}", self.text()))
    }

    /// Parses a numeric header.
    pub fn number(&self, header: &str) -> u64 {
        self.headers[header].to_str().unwrap().parse().unwrap()
    }
}

/// Returns the error code in a response's JSON, or `ok`.
pub fn outcome(response: &Value) -> &str {
    response["error"]["code"].as_str().unwrap_or("ok")
}

/// Returns a JSON string.
#[track_caller]
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("{value} is not a string"))
}
