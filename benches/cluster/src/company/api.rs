//! A browser's API requests, as `api.js` makes them: over the WebSocket to a crowded node, otherwise on an HTTP/2
//! connection of its own, and with retries on other nodes.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use anyhow::{Context as _, Result, bail};
use bytes::Bytes;
use h2::client::SendRequest;
use http::{Method, Request, StatusCode};
use serde_json::json;
use tokio::time::{Instant, sleep, timeout};

use super::{NODES, browser::Browser};
use crate::kit::endpoint::number_in;

const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);
const SOCKET_ATTEMPT_TIMEOUT: Duration = Duration::from_secs(60);
const PATIENCE: Duration = Duration::from_secs(20);
const RETRY_PAUSE: Duration = Duration::from_millis(150);
/// The initial flow-control window of a stream in Chromium.
const WINDOW_BYTES: u32 = 6 << 20;

/// The state that a browser keeps between requests.
#[derive(Default)]
pub(super) struct Connection {
    /// The node and the connection to it, which stays open until the node closes it.
    open: Option<(usize, SendRequest<Bytes>)>,
    /// The nodes and paths whose CORS preflight is cached.
    preflights: BTreeSet<(usize, String)>,
}

/// A request that keeps its idempotency key through all attempts.
struct Call<'a> {
    method: Method,
    path: &'a str,
    key: Option<String>,
    min_index: Option<usize>,
    body: Bytes,
}

impl Browser {
    pub(super) async fn get(&self, path: &str) -> Option<String> {
        self.call(Method::GET, path, String::new()).await
    }

    /// Makes a request and returns the response's body. A final failure is recorded in the tally.
    pub(super) async fn call(&self, method: Method, path: &str, body: String) -> Option<String> {
        let key = (method != Method::GET).then(|| self.company.request_id());
        // As in `known_index.js`.
        let is_channel = path.strip_prefix("/v1/channels/").is_some_and(|rest| !rest.contains('/'));
        let is_followed = is_channel || path.starts_with("/v1/conversations");
        let min_index = self.page().cursor.filter(|_| is_followed);
        let call = Call { method, path, key, min_index, body: body.into() };
        let deadline = Instant::now() + PATIENCE;
        for tries in 1.. {
            let node = self.page().node;
            let (status, cause) = match Box::pin(self.attempt(node, &call)).await {
                Ok((status, body)) if status.is_success() => return Some(body),
                Ok((status, body)) => (status.as_u16(), body),
                Err(error) => (0, error.to_string()),
            };
            if !matches!(status, 0 | 429 | 502..=504) || Instant::now() > deadline {
                self.company.tally().fail(cause);
                break;
            }
            self.company.tally().retry(cause);
            if matches!(status, 0 | 503) {
                self.leave(node);
            }
            if status != 0 || tries as usize >= NODES {
                let pause = RETRY_PAUSE * tries;
                sleep(pause / 2 + self.company.random_delay(pause)).await;
            }
        }
        None
    }

    async fn attempt(&self, node: usize, call: &Call<'_>) -> Result<(StatusCode, String)> {
        match timeout(SOCKET_ATTEMPT_TIMEOUT, self.attempt_on_socket(node, call)).await?? {
            Some(response) => Ok(response),
            None => timeout(ATTEMPT_TIMEOUT, Box::pin(self.attempt_over_http(node, call))).await?,
        }
    }

    async fn attempt_over_http(
        &self,
        node: usize,
        call: &Call<'_>,
    ) -> Result<(StatusCode, String)> {
        let sender = self.sender(node).await?;
        let endpoint = &self.company.endpoint;
        let request = |method: &Method| {
            let uri = format!("https://{}{}", endpoint.address(node), call.path);
            let origin = format!("https://{}", endpoint.address(self.number));
            Request::builder().method(method).uri(uri).header("origin", origin)
        };
        let is_cross_origin = node != self.number % NODES;
        if is_cross_origin && self.http.lock().await.preflights.insert((node, call.path.into())) {
            let preflight = request(&Method::OPTIONS)
                .header("access-control-request-method", call.method.as_str());
            self.exchange(&sender, preflight.body(())?, Bytes::new()).await?;
        }
        let mut head = request(&call.method)
            .header("authorization", format!("Bearer {}", self.page().token))
            .header("holdfast-timeout-ms", "4500");
        if let Some(key) = &call.key {
            head = head.header("idempotency-key", key);
        }
        if let Some(index) = call.min_index {
            head = head.header("holdfast-min-index", index);
        }
        if !call.body.is_empty() {
            head = head.header("content-type", "application/json");
            head = head.header("content-length", call.body.len());
        }
        self.exchange(&sender, head.body(())?, call.body.clone()).await
    }

    /// Returns `None` if the request must use HTTP.
    async fn attempt_on_socket(
        &self,
        node: usize,
        call: &Call<'_>,
    ) -> Result<Option<(StatusCode, String)>> {
        let mut frame = json!({"type": "request", "method": call.method.as_str(), "path": call.path,
            "headers": {"Authorization": format!("Bearer {}", self.page().token), "Holdfast-Timeout-Ms": "4500"}});
        if let Some(key) = &call.key {
            frame["headers"]["Idempotency-Key"] = key.as_str().into();
        }
        if let Some(index) = call.min_index {
            frame["headers"]["Holdfast-Min-Index"] = index.to_string().into();
        }
        if !call.body.is_empty() {
            frame["headers"]["Content-Type"] = "application/json".into();
            frame["body"] = serde_json::from_slice(&call.body)?;
        }
        let Some(response) = self.request_on_socket(node, frame) else { return Ok(None) };
        let Ok(response) = response.await else { return Ok(None) };
        let status = number_in(&response, r#""status":"#).context("a response has a status")?;
        let (_, body) = response.split_once(r#""body":"#).context("a response has a body")?;
        Ok(Some((StatusCode::from_u16(status.try_into()?)?, body.to_owned())))
    }

    async fn exchange(
        &self,
        sender: &SendRequest<Bytes>,
        head: Request<()>,
        body: Bytes,
    ) -> Result<(StatusCode, String)> {
        self.company.tally().requests += 1;
        let mut sender = sender.clone().ready().await?;
        let (response, mut stream) = sender.send_request(head, body.is_empty())?;
        if !body.is_empty() {
            stream.send_data(body, true)?;
        }
        let (head, mut chunks) = response.await?.into_parts();
        let mut body = Vec::new();
        while let Some(chunk) = chunks.data().await.transpose()? {
            chunks.flow_control().release_capacity(chunk.len())?;
            body.extend_from_slice(&chunk);
        }
        Ok((head.status, String::from_utf8(body)?))
    }

    /// Returns the open connection to a node, or opens one.
    async fn sender(&self, node: usize) -> Result<SendRequest<Bytes>> {
        let mut http = self.http.lock().await;
        if let Some((_, sender)) = http.open.take().filter(|(open, _)| *open == node)
            && let Ok(sender) = sender.ready().await
        {
            http.open = Some((node, sender.clone()));
            return Ok(sender);
        }
        let stream = self.company.endpoint.connect(node, "h2").await?;
        if stream.get_ref().1.alpn_protocol() != Some(b"h2") {
            bail!("the node does not offer HTTP/2");
        }
        let mut builder = h2::client::Builder::new();
        builder.initial_window_size(WINDOW_BYTES).initial_connection_window_size(WINDOW_BYTES);
        let (sender, connection) = builder.handshake(stream).await?;
        let company = Arc::clone(&self.company);
        let mut tally = self.company.tally();
        tally.http_connections += 1;
        tally.http_connections_max = tally.http_connections_max.max(tally.http_connections);
        // A connection for which this process has no file descriptor to spare closes after its request.
        if tally.http_connections <= company.http_connections_kept {
            http.open = Some((node, sender.clone()));
        }
        drop((tally, http));
        tokio::spawn(async move {
            // Its requests report the error.
            drop(connection.await);
            company.tally().http_connections -= 1;
        });
        Ok(sender)
    }
}
