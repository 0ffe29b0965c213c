//! The trait through which the engine calls bots. The node implements it with its outbound HTTP client.

use std::{fmt::Debug, sync::Arc};

use bytes::Bytes;
use chat::bots::outgoing::Attempt;
use futures_util::future::BoxFuture;

use crate::service::{Service, ServiceError};

/// An HTTP client that enforces the address policy for URLs from admins.
pub trait HttpClient: Debug + Send + Sync {
    /// Validates a URL as far as is possible without DNS.
    ///
    /// # Errors
    /// The reason for the refusal, which names at most the URL's host.
    fn check(&self, url: &str) -> Result<(), String>;

    /// Sends a POST request once, within a time limit.
    fn post(&self, request: HttpRequest) -> BoxFuture<'static, Result<HttpResponse, HttpFailure>>;
}

/// A class of requests with its own concurrency limit, so that one class cannot delay another.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Traffic {
    /// Outgoing webhooks.
    Webhook,
    /// Slash commands.
    Command,
}

/// A signed request to a bot.
#[expect(missing_debug_implementations, reason = "the URL and the body are secrets")]
pub struct HttpRequest {
    /// Its class.
    pub traffic: Traffic,
    /// Its URL.
    pub url: String,
    /// Its headers.
    pub headers: Vec<(&'static str, String)>,
    /// Its body.
    pub body: Bytes,
}

/// A bot's response.
#[derive(Debug)]
pub struct HttpResponse {
    /// Its status code.
    pub status: u16,
    /// Its body, or `None` if that exceeds the size limit.
    pub body: Option<Bytes>,
}

/// A request that got no response.
#[derive(Debug)]
pub struct HttpFailure {
    /// The category, which admins and users see.
    pub attempt: Attempt,
    /// The cause, for the node's log. It names at most the URL's host.
    pub reason: String,
}

impl Service {
    /// Sets the client for outgoing webhooks and slash commands. Only the first call has an effect.
    pub fn set_http_client(&self, client: Arc<dyn HttpClient>) {
        self.shared.http_client.get_or_init(|| client);
    }

    pub(crate) fn http_client(&self) -> Result<&dyn HttpClient, ServiceError> {
        let missing = || ServiceError::unavailable("not_ready", "this node cannot call bots yet");
        self.shared.http_client.get().map(Arc::as_ref).ok_or_else(missing)
    }
}
