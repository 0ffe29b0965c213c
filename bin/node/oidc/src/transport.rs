//! The injected HTTP client and clock.

use futures_util::{FutureExt as _, future::BoxFuture};
use http::StatusCode;
use openidconnect::{AsyncHttpClient, HttpRequest, HttpResponse};

/// An HTTP client. It must limit the time and size of a response, and must not follow redirects.
pub trait HttpClient: Send + Sync {
    /// Sends a request. A response with any status is a success. An error must not quote the request.
    fn send(&self, request: HttpRequest) -> BoxFuture<'static, Result<HttpResponse, String>>;
}

/// A source of the current time, in microseconds since 1970.
pub type Clock = Box<dyn Fn() -> u64 + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub(crate) enum TransportError {
    /// The server may have processed the request.
    #[error("{0}")]
    Lost(String),
    #[error("HTTP status 400 without a reason")]
    EmptyBadRequest,
    #[error("{0}")]
    Status(String),
}

/// Adapts an [`HttpClient`] to the library. An overloaded or failing server counts as unreachable.
pub(crate) struct Transport(pub(crate) Box<dyn HttpClient>);

impl<'c> AsyncHttpClient<'c> for Transport {
    type Error = TransportError;
    type Future = BoxFuture<'c, Result<HttpResponse, TransportError>>;

    fn call(&'c self, request: HttpRequest) -> Self::Future {
        let check = |response: Result<HttpResponse, String>| {
            let response = response.map_err(TransportError::Lost)?;
            let status = response.status();
            // A proxy reports its own timeout or lost connection like this.
            if [StatusCode::BAD_GATEWAY, StatusCode::GATEWAY_TIMEOUT].contains(&status) {
                return Err(TransportError::Lost(format!("HTTP status {status}")));
            }
            if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS {
                return Err(TransportError::Status(format!("HTTP status {status}")));
            }
            if status == StatusCode::BAD_REQUEST && response.body().is_empty() {
                return Err(TransportError::EmptyBadRequest);
            }
            // Auth0 reports a wrong client secret like this, which must not count as the refusal of a person.
            if status == StatusCode::UNAUTHORIZED
                && String::from_utf8_lossy(response.body()).contains("access_denied")
            {
                return Err(TransportError::Status(format!(
                    "HTTP status {status}: check the client secret"
                )));
            }
            Ok(response)
        };
        self.0.send(request).map(check).boxed()
    }
}
