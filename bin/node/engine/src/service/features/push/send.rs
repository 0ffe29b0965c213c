//! One request to a push service, and the meaning of its response.

use std::{
    fmt::Debug,
    sync::{Arc, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use chat::{Rejection, limits::SECOND_US};
use futures_util::future::BoxFuture;
use machine::duties::push::Outcome;
use web_push::{KeyPair, Notification, Signer, Subscription};

use super::notification::one_line;
use crate::{
    clock::utc::parse_retry_after,
    seal::{Purpose, SealError},
    service::{Service, ServiceError},
};

/// The VAPID subject without `push.contact` and a public HTTPS address. Apple refuses the domain `.invalid`.
const NO_CONTACT: &str = "mailto:operator@example.com";
/// Maximum length of a push service's reason for a refusal.
const REASON_CHARS_MAX: usize = 200;

/// An HTTP client that enforces the address policy for URLs from members. Its errors name at most the URL's host.
pub trait PushClient: Debug + Send + Sync {
    /// Validates an endpoint as far as is possible without DNS.
    ///
    /// # Errors
    /// The reason for the refusal.
    fn check(&self, endpoint: &str) -> Result<(), String>;

    /// The value of `push.contact`.
    fn contact(&self) -> Option<String>;

    /// Sends a request once, within a time limit.
    fn send(
        &self,
        request: http::Request<Bytes>,
    ) -> BoxFuture<'static, Result<PushResponse, String>>;
}

/// A push service's response.
#[derive(Debug)]
pub struct PushResponse {
    /// Its status code.
    pub status: u16,
    /// Its `Retry-After` header.
    pub retry_after: Option<String>,
    /// Its body.
    pub body: Bytes,
}

/// The result of one request.
#[derive(Debug)]
pub(crate) struct Attempt {
    pub(crate) outcome: Outcome,
    /// The reason why the push was not accepted.
    pub(crate) problem: Option<String>,
}

impl Attempt {
    pub(crate) const fn failed(problem: Option<String>) -> Self {
        Self { outcome: Outcome::Failed { retry_after: Duration::ZERO }, problem }
    }
}

impl PushResponse {
    /// Describes a refusal. `target` is the endpoint, whose path is a secret that the body may repeat.
    fn problem(&self, target: &http::Uri) -> String {
        let secrets = target.path_and_query().map_or("", |it| it.as_str()).split(['/', '?', '=']);
        let body = String::from_utf8_lossy(&self.body).into_owned();
        let body = secrets
            .filter(|part| part.len() >= 8)
            .fold(body, |body, secret| body.replace(secret, "…"));
        let reason = one_line(&body, REASON_CHARS_MAX);
        let separator = if reason.is_empty() { "" } else { ": " };
        let fix = if reason.contains("BadJwtToken") {
            "; the operator should set push.contact"
        } else {
            ""
        };
        format!(
            "{} responded with status {}{separator}{reason}{fix}",
            target.host().unwrap_or_default(),
            self.status
        )
    }

    fn outcome(&self, now_s: u64) -> Outcome {
        match self.status {
            200..=299 => Outcome::Sent,
            404 | 410 => Outcome::Gone,

            // Windows uses 406 for throttling.
            406 | 408 | 429 | 500.. => {
                let seconds =
                    self.retry_after.as_deref().and_then(|it| parse_retry_after(it, now_s));
                Outcome::Failed { retry_after: Duration::from_secs(seconds.unwrap_or(0)) }
            }
            _ => Outcome::Refused,
        }
    }
}

/// Apple refuses a subject on `localhost`.
fn subject(address: String) -> String {
    if address.starts_with("https://") && !is_loopback(&address) {
        address
    } else {
        NO_CONTACT.to_owned()
    }
}

/// Whether the address is a loopback address.
fn is_loopback(address: &str) -> bool {
    let (_, rest) = address.split_once("://").unwrap_or(("", address));
    ["localhost", "127.", "[::1]"].iter().any(|prefix| rest.starts_with(prefix))
}

impl Service {
    /// Sets the client for push services. Only the first call has an effect.
    pub fn set_push_client(&self, client: Arc<dyn PushClient>) {
        self.shared.push.client.get_or_init(|| client);
    }

    pub(crate) fn push_client(&self) -> Result<&dyn PushClient, ServiceError> {
        let missing = || {
            ServiceError::unavailable("not_ready", "this node cannot send push notifications yet")
        };
        self.shared.push.client.get().map(Arc::as_ref).ok_or_else(missing)
    }

    /// Encrypts, signs and sends a notification.
    pub(crate) async fn send_push(
        &self,
        to: &Subscription,
        notification: &Notification,
        topic: u64,
        ttl: Duration,
    ) -> Result<Attempt, ServiceError> {
        let now_s = self.inner.clock.estimate_us() / SECOND_US;
        let request = match web_push::request(to, notification, topic, ttl, &*self.signer()?, now_s)
        {
            Ok(request) => request.map(Bytes::from),
            Err(error) => {
                return Ok(Attempt { outcome: Outcome::Refused, problem: Some(error.to_string()) });
            }
        };
        let target = request.uri().clone();
        Ok(match self.push_client()?.send(request).await {
            Ok(response) => {
                let outcome = response.outcome(now_s);
                let problem = || response.problem(&target);
                Attempt { outcome, problem: (outcome != Outcome::Sent).then(problem) }
            }
            Err(reason) => Attempt::failed(Some(reason)),
        })
    }

    fn signer(&self) -> Result<Arc<Signer>, ServiceError> {
        let key = self.inner.fold.state().push_key().cloned().ok_or(Rejection::PushDisabled)?;
        let mut cached = self.shared.push.signer.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, signer)) = cached.as_ref().filter(|(public, _)| *public == key.public) {
            return Ok(Arc::clone(signer));
        }
        let private = self.unseal(Purpose::VapidKey, &key.private)?.try_into().ok();
        let pair =
            private.as_ref().and_then(KeyPair::from_private).ok_or(SealError::NotAuthentic)?;
        let contact = self.push_client()?.contact().unwrap_or_else(|| subject(self.address()));
        let signer = Arc::new(Signer::new(pair, contact));
        *cached = Some((key.public, Arc::clone(&signer)));
        Ok(signer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_status_decides_the_outcome() {
        let outcome = |status, retry_after: Option<&str>| {
            PushResponse { status, retry_after: retry_after.map(str::to_owned), body: Bytes::new() }
                .outcome(30)
        };
        let failed = |seconds| Outcome::Failed { retry_after: Duration::from_secs(seconds) };
        assert_eq!(outcome(201, None), Outcome::Sent);
        assert_eq!([404, 410].map(|status| outcome(status, None)), [Outcome::Gone; 2]);
        assert_eq!([301, 400, 403, 413].map(|status| outcome(status, None)), [Outcome::Refused; 4]);
        assert_eq!(outcome(406, None), failed(0));
        assert_eq!(outcome(429, Some("7")), failed(7));
        assert_eq!(outcome(503, Some("Thu, 01 Jan 1970 00:02:00 GMT")), failed(90));
        assert_eq!(outcome(500, Some("-1")), failed(0));
    }

    #[test]
    fn a_refusal_has_the_reason_but_not_the_endpoint() {
        let body =
            format!("BadJwtToken\nfor /v1/device-secret {}", "x".repeat(REASON_CHARS_MAX)).into();
        let response = PushResponse { status: 403, retry_after: None, body };
        let problem = response.problem(&"https://push.test/v1/device-secret".parse().unwrap());
        assert!(
            problem.starts_with("push.test responded with status 403: BadJwtToken for /v1/… x"),
            "{problem}"
        );
        assert!(problem.ends_with("x…; the operator should set push.contact"), "{problem}");
    }

    #[test]
    fn the_subject_is_never_localhost() {
        let addresses = ["https://chat.test", "https://localhost:7411", "http://chat.test"];
        assert_eq!(
            addresses.map(|it| subject(it.to_owned())),
            ["https://chat.test", NO_CONTACT, NO_CONTACT]
        );
    }
}
