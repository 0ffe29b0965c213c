//! One request to a push service, and the meaning of its response.

use std::{
    fmt::Debug,
    sync::{Arc, PoisonError},
    time::Duration,
};

use bytes::Bytes;
use chat::{Rejection, limits::SECOND_US};
use futures_util::future::BoxFuture;
use push_schedule::Outcome;
use web_push::{KeyPair, Notification, Signer, Subscription};

use crate::{
    seal::{Purpose, SealError},
    service::{Service, ServiceError, features::settings::is_loopback},
};

/// The VAPID subject of a cluster without an HTTPS address that others can reach.
const NO_CONTACT: &str = "mailto:operator@holdfast.invalid";

/// An HTTP client that enforces the address policy for URLs from members. Its errors name at most the URL's host.
pub trait PushClient: Debug + Send + Sync {
    /// Validates an endpoint as far as is possible without DNS.
    ///
    /// # Errors
    /// The reason for the refusal.
    fn check(&self, endpoint: &str) -> Result<(), String>;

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
    fn outcome(&self, now_s: u64) -> Outcome {
        match self.status {
            200..=299 => Outcome::Sent,
            404 | 410 => Outcome::Gone,
            408 | 429 | 500.. => {
                let seconds =
                    self.retry_after.as_deref().and_then(|it| parse_retry_after(it, now_s));
                Outcome::Failed { retry_after: Duration::from_secs(seconds.unwrap_or(0)) }
            }
            _ => Outcome::Refused,
        }
    }
}

/// Parses a number of seconds or an HTTP date.
fn parse_retry_after(value: &str, now_s: u64) -> Option<u64> {
    value.parse().ok().or_else(|| {
        let until = jiff::fmt::rfc2822::DateTimeParser::new().parse_timestamp(value).ok()?;
        u64::try_from(until.as_second()).ok()?.checked_sub(now_s)
    })
}

/// Apple refuses a subject on `localhost`.
fn subject(address: String) -> String {
    if address.starts_with("https://") && !is_loopback(&address) {
        address
    } else {
        NO_CONTACT.to_owned()
    }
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
    ) -> Result<Attempt, ServiceError> {
        let now_s = self.inner.clock.cluster_time_us() / SECOND_US;
        let request = match web_push::request(to, notification, topic, &*self.signer()?, now_s) {
            Ok(request) => request.map(Bytes::from),
            Err(error) => {
                return Ok(Attempt { outcome: Outcome::Refused, problem: Some(error.to_string()) });
            }
        };
        Ok(match self.push_client()?.send(request).await {
            Ok(response) => {
                let outcome = response.outcome(now_s);
                let problem = || format!("{} responded with status {}", to.host(), response.status);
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
        let signer = Arc::new(Signer::new(pair, subject(self.address())));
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
            PushResponse { status, retry_after: retry_after.map(str::to_owned) }.outcome(30)
        };
        let failed = |seconds| Outcome::Failed { retry_after: Duration::from_secs(seconds) };
        assert_eq!(outcome(201, None), Outcome::Sent);
        assert_eq!([404, 410].map(|status| outcome(status, None)), [Outcome::Gone; 2]);
        assert_eq!([301, 400, 403, 413].map(|status| outcome(status, None)), [Outcome::Refused; 4]);
        assert_eq!(outcome(429, Some("7")), failed(7));
        assert_eq!(outcome(503, Some("Thu, 01 Jan 1970 00:02:00 GMT")), failed(90));
        assert_eq!(outcome(500, Some("-1")), failed(0));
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
