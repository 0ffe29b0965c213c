//! A small client of the local cluster's HTTP API. The client library would lengthen the first build.

use std::time::Duration;

use engine::{config::Config, file_error::chain};
use http::{Method, Request, StatusCode, header};
use outbound::{Client, Options, Source};
use serde_json::Value;
use tokio::time::{Instant, sleep};
use uuid::Uuid;

use super::READY_TIMEOUT;
use crate::NodeError;

const RETRY_PAUSE: Duration = Duration::from_millis(10);

/// Sends each request to one node after another, until one serves it.
#[derive(Clone, Debug)]
pub(super) struct Api {
    client: Client,
    /// The node in use comes first.
    urls: Vec<String>,
    pub(super) token: Option<String>,
}

impl Api {
    pub(super) fn new(nodes: &[Config]) -> Result<Self, NodeError> {
        let client = Client::new(&Options::default());
        let client = client.map_err(|error| NodeError::Failed(chain(&error)))?;
        let urls = nodes.iter().map(|node| node.own().client.to_string()).collect();
        Ok(Self { client, urls, token: None })
    }

    /// Returns the same session for one node alone.
    pub(super) fn only(&self, node: &Config) -> Self {
        Self { urls: vec![node.own().client.to_string()], ..self.clone() }
    }

    pub(super) fn use_next_node(&mut self) {
        self.urls.rotate_left(1);
    }

    pub(super) async fn get(&mut self, path: &str) -> Result<Value, NodeError> {
        self.call(Method::GET, path, String::new()).await
    }

    /// Sends a write. A `body` of null means none.
    pub(super) async fn post(&mut self, path: &str, body: Value) -> Result<Value, NodeError> {
        let body = if body.is_null() { String::new() } else { body.to_string() };
        self.call(Method::POST, path, body).await
    }

    async fn call(&mut self, method: Method, path: &str, body: String) -> Result<Value, NodeError> {
        let failed =
            |reason: String| NodeError::Failed(format!("{method} {path} failed: {reason}"));
        // All attempts have the same key, so a write takes effect once.
        let key = Uuid::now_v7().to_string();
        let deadline = Instant::now() + READY_TIMEOUT;
        loop {
            let url = self.urls.first().map_or("", String::as_str);
            let mut request = Request::builder().method(&method).uri(format!("{url}{path}"));
            if method == Method::POST {
                request = request
                    .header("idempotency-key", &key)
                    .header(header::CONTENT_TYPE, "application/json");
            }
            if let Some(token) = &self.token {
                request = request.header(header::AUTHORIZATION, format!("Bearer {token}"));
            }
            let request =
                request.body(body.clone().into()).map_err(|error| failed(chain(&error)))?;
            let (is_temporary, reason) = match self.client.send(&Source::Operator, request).await {
                Ok(response) => {
                    let status = response.status();
                    let json: Value = serde_json::from_slice(response.body()).unwrap_or_default();
                    if status.is_success() {
                        return Ok(json);
                    }
                    let is_temporary =
                        status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS;
                    (is_temporary, format!("{status}, {}", json["error"]["message"]))
                }
                Err(error) => (true, chain(&error)),
            };
            if !is_temporary || Instant::now() > deadline {
                return Err(failed(reason));
            }
            self.use_next_node();
            sleep(RETRY_PAUSE).await;
        }
    }
}
