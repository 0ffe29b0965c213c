//! HTTP requests to a node on this host.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};

use engine::config::{Config, TlsClient};
use reqwest::{Client, Method, RequestBuilder, StatusCode, header::HOST, redirect::Policy};
use serde_json::Value;

/// The largest response that is read.
const RESPONSE_BYTES_MAX: usize = 1 << 20;

/// A node's response.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: StatusCode,
    /// `None` if the body is not JSON.
    pub(crate) json: Option<Value>,
}

impl Response {
    /// The message of an API error, or else the status.
    pub(crate) fn reason(&self) -> String {
        let message = self.json.as_ref().and_then(|it| it["error"]["message"].as_str());
        message.map_or_else(|| format!("unexpected response {}", self.status), str::to_owned)
    }
}

/// The address at which this host reaches a listener.
pub(crate) fn local_address(listen: SocketAddr) -> SocketAddr {
    // Both wildcards cover IPv4, and a container may have no IPv6.
    let ip = if listen.ip().is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { listen.ip() };
    SocketAddr::new(ip, listen.port())
}

/// The base URL of the node with this configuration.
pub(crate) fn url(config: &Config) -> String {
    let scheme = if config.tls.client == TlsClient::Off { "http" } else { "https" };
    format!("{scheme}://{}", local_address(config.listen.client))
}

/// Begins a request.
pub(crate) fn request(method: Method, url: &str, timeout: Duration) -> io::Result<RequestBuilder> {
    // It fails only if a provider is installed already.
    drop(tls_common::crypto_provider().install_default());
    // The request stays on this host and has no reusable secret, and the certificate may be for a public name, from
    // any CA.
    let builder = Client::builder().tls_danger_accept_invalid_certs(true).no_proxy();
    let client = builder.redirect(Policy::none()).timeout(timeout).build().map_err(cause)?;
    Ok(client.request(method, url).header(HOST, "localhost"))
}

/// Sends a request, and reads the response.
pub(crate) async fn send(request: RequestBuilder) -> io::Result<Response> {
    let (mut response, mut body) = (request.send().await.map_err(cause)?, Vec::new());
    while let Some(chunk) = response.chunk().await.map_err(cause)? {
        if body.len() + chunk.len() > RESPONSE_BYTES_MAX {
            return Err(io::Error::other(format!(
                "the response exceeds {RESPONSE_BYTES_MAX} bytes"
            )));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Response { status: response.status(), json: serde_json::from_slice(&body).ok() })
}

/// Requests `/readyz` below a base URL.
pub(crate) async fn readiness(url: &str, timeout: Duration) -> io::Result<Response> {
    send(request(Method::GET, &format!("{url}/readyz"), timeout)?).await
}

/// The innermost error. The outer ones only say that the request has failed.
fn cause(error: reqwest::Error) -> io::Error {
    let outer: Box<dyn std::error::Error> = error.into();
    let chain = std::iter::successors(Some(&*outer), |it| it.source());
    io::Error::other(chain.last().map(ToString::to_string).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt as _, AsyncWriteExt as _},
        net::TcpListener,
    };

    use super::*;

    async fn response_with(body: &str) -> io::Result<Response> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let url = format!("http://{}", listener.local_addr()?);
        let text = format!("HTTP/1.1 503 Busy\r\ncontent-length: {}\r\n\r\n{body}", body.len());
        tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await?;
            assert_ne!(stream.read(&mut [0; 1024]).await?, 0);
            stream.write_all(text.as_bytes()).await
        });
        readiness(&url, Duration::from_mins(1)).await
    }

    #[tokio::test]
    async fn a_response_is_read_up_to_its_limit() {
        response_with(&"x".repeat(RESPONSE_BYTES_MAX)).await.unwrap();
        let error = response_with(&"x".repeat(RESPONSE_BYTES_MAX + 1)).await.unwrap_err();
        assert!(error.to_string().contains("exceeds"), "{error}");
    }

    #[tokio::test]
    async fn the_reason_is_the_error_message_or_the_status() {
        let reason = async |body| response_with(body).await.unwrap().reason();
        assert_eq!(reason(r#"{"error":{"message":"no leader"}}"#).await, "no leader");
        assert_eq!(reason("<html>").await, "unexpected response 503 Service Unavailable");
    }
}
