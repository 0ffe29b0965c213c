//! The connection to the certificate authority, and the classification of its errors.

use std::{
    future::Future,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use chat::limits::SECOND_US;
use engine::{
    clock::{host_us, utc::parse_retry_after},
    config::Config,
};
use http_body_util::{BodyExt as _, Full};
use instant_acme::{Account, AccountBuilder, BodyWrapper, BytesResponse, HttpClient, Problem};

use crate::{NodeError, run::outbound_clients};

/// Maximum size of the reason for a failure, which is stored in the log.
const REASON_BYTES_MAX: usize = 600;
/// The longest `Retry-After` that is honored. The longest rate limit of Let's Encrypt is a week.
const RETRY_AFTER_S_MAX: u64 = 7 * 86_400;

/// An HTTP client for the authority.
#[derive(Clone, Debug)]
pub(super) struct Authority {
    client: outbound::Client,
    /// The `Retry-After` of the last error response. The library's errors omit it.
    retry_after_s: Arc<AtomicU64>,
    /// The account's contact, as a `mailto:` URL.
    pub(super) contact: Option<String>,
}

/// A failed attempt.
#[derive(Debug)]
pub(super) struct Failure {
    pub(super) reason: String,
    pub(super) lost: Lost,
}

/// The part of the record that a failure has made useless.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Lost {
    /// The next attempt continues the same order, whose certificate may already have been issued.
    Nothing,
    Order,
    AccountAndOrder,
}

impl Authority {
    pub(super) fn new(config: &Config) -> Result<Self, NodeError> {
        let client = outbound_clients::build(config, config.acme.ca_file.as_ref())?;
        let contact = config.acme.contact.as_ref().map(|address| format!("mailto:{address}"));
        Ok(Self { client, retry_after_s: Arc::default(), contact })
    }

    /// Returns the delay that the authority has asked for since the last call.
    pub(super) fn take_retry_after_s(&self) -> u64 {
        self.retry_after_s.swap(0, Ordering::Relaxed).min(RETRY_AFTER_S_MAX)
    }

    pub(super) fn account(&self) -> AccountBuilder {
        Account::builder_with_http(Box::new(self.clone()))
    }
}

impl HttpClient for Authority {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let Self { client, retry_after_s, .. } = self.clone();
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let request = http::Request::from_parts(head, body.to_bytes());
            let response = client.send(&outbound::Source::Operator, request).await;
            let response = response.map_err(|error| instant_acme::Error::Other(error.into()))?;
            let status = response.status();
            let header =
                response.headers().get(http::header::RETRY_AFTER).filter(|_| !status.is_success());
            let seconds =
                header.and_then(|it| parse_retry_after(it.to_str().ok()?, host_us() / SECOND_US));
            retry_after_s.store(seconds.unwrap_or(0), Ordering::Relaxed);
            // The library would report an HTML error page as invalid JSON.
            if !status.is_success() && !response.body().starts_with(b"{") {
                let reason = format!("the authority responded with {status}: check acme.directory");
                return Err(instant_acme::Error::Other(reason.into()));
            }
            Ok(response.map(Full::new).into())
        })
    }
}

impl Failure {
    /// The reason may come from the authority, so it is reduced to one short line.
    pub(super) fn new(reason: impl ToString, lost: Lost) -> Self {
        let mut reason = reason.to_string().replace(char::is_control, " ");
        reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
        Self { reason, lost }
    }
}

/// Describes a problem document (RFC 8555, section 6.7).
pub(super) fn describe(problem: &Problem) -> String {
    let detail = problem.detail.as_deref().unwrap_or("no reason given");
    format!("{detail} ({})", kind(problem))
}

pub(super) fn is_temporary(problem: &Problem) -> bool {
    matches!(kind(problem), "badNonce" | "rateLimited" | "serverInternal")
}

fn kind(problem: &Problem) -> &str {
    let kind = problem.r#type.as_deref().unwrap_or("unknown");
    kind.trim_start_matches("urn:ietf:params:acme:error:")
}

impl From<instant_acme::Error> for Failure {
    fn from(error: instant_acme::Error) -> Self {
        if let instant_acme::Error::Json(error) = &error {
            let reason = format!("the response is not ACME ({error}): check acme.directory");
            return Self::new(reason, Lost::Nothing);
        }
        let instant_acme::Error::Api(problem) = &error else {
            return Self::new(error, Lost::Nothing);
        };
        let lost = match kind(problem) {
            "accountDoesNotExist" | "unauthorized" => Lost::AccountAndOrder,
            _ if is_temporary(problem) => Lost::Nothing,
            _ => Lost::Order,
        };
        Self::new(format!("the authority refused: {}", describe(problem)), lost)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_line_of_limited_size() {
        let longest = "x".repeat(REASON_BYTES_MAX);
        assert_eq!(Failure::new(&longest, Lost::Order).reason, longest);
        let long = format!("a\n\u{1b}{}", "\u{fc}".repeat(REASON_BYTES_MAX));
        let reason = Failure::new(long, Lost::Order).reason;
        assert!(reason.starts_with("a  \u{fc}") && reason.len() == REASON_BYTES_MAX - 1);
    }
}
