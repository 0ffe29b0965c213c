//! The reasons why a link gets no preview or no image, and their rate-limited log.
//!
//! Invariant: a log line has a link's host, but neither its path nor any text from the site. Both may be private.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use chat::link_previews::IMAGE_BYTES_MAX;
use engine::service::images::ImageError;
use http::StatusCode;
use outbound::Refusal;

use super::REDIRECTS_MAX;

/// The period in which a host's failure is logged once.
const LOG_PERIOD: Duration = Duration::from_mins(10);
/// The lines in one period, because any member can cause them.
const LOG_LINES_MAX: usize = 32;

/// The reason why a page or an image is unusable.
#[derive(Debug, Eq, PartialEq, thiserror::Error)]
pub(super) enum Failure {
    #[error("its address is not public; to allow it, add it to previews.allow in node.toml")]
    NotPublic,
    #[error(transparent)]
    Request(outbound::Error),
    #[error("the response has status {0}{hint}", hint = hint_for(*.0))]
    Status(StatusCode),
    #[error("the URL, or that of a redirect, is invalid")]
    InvalidUrl,
    #[error("it redirects more than {REDIRECTS_MAX} times")]
    TooManyRedirects,
    #[error("the response is compressed with an algorithm that was not requested")]
    Coding,
    #[error("the response is incomplete")]
    Incomplete,
    #[error("the image is larger than {} KB", IMAGE_BYTES_MAX >> 10)]
    ImageTooLarge,
    #[error(transparent)]
    Image(ImageError),
    #[error("the response is neither a page with a title nor a supported image")]
    NoContent,
}

fn hint_for(status: StatusCode) -> &'static str {
    if status == StatusCode::PROXY_AUTHENTICATION_REQUIRED {
        "; check outbound.proxy_credentials_file in node.toml"
    } else {
        ""
    }
}

impl From<outbound::Error> for Failure {
    fn from(error: outbound::Error) -> Self {
        // That error's own advice names `outbound.allow`, which does not apply to links.
        if matches!(error, outbound::Error::Refused { reason: Refusal::NotPublic, .. }) {
            Self::NotPublic
        } else {
            Self::Request(error)
        }
    }
}

/// A fixed-window rate limiter for the log lines.
#[derive(Debug, Default)]
pub(super) struct FailureLog(Mutex<Window>);

#[derive(Debug, Default)]
struct Window {
    end: Option<Instant>,
    /// The hosts and reasons that were logged.
    logged: BTreeSet<(String, String)>,
}

impl FailureLog {
    pub(super) fn record(&self, host: &str, failure: &Failure) {
        let (reason, message) = (failure.to_string(), "cannot fetch a link preview");
        if !self.admits(host, &reason, Instant::now()) {
            tracing::debug!(host, reason, "{message}");
        } else if matches!(failure, Failure::NoContent | Failure::ImageTooLarge) {
            // A link to a document or a photo is no fault.
            tracing::info!(host, reason, "{message}");
        } else {
            tracing::warn!(host, reason, "{message}");
        }
    }

    fn admits(&self, host: &str, reason: &str, now: Instant) -> bool {
        let mut window = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if window.end.is_none_or(|end| end <= now) {
            *window = Window { end: Some(now + LOG_PERIOD), logged: BTreeSet::new() };
        }
        window.logged.len() < LOG_LINES_MAX && window.logged.insert((host.into(), reason.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_is_logged_once_in_a_period_and_the_lines_are_limited() {
        let (log, start) = (FailureLog::default(), Instant::now());
        assert!(log.admits("a.test", "403", start));
        assert!(!log.admits("a.test", "403", start + LOG_PERIOD / 2));
        assert!((1..LOG_LINES_MAX).all(|number| log.admits("a.test", &number.to_string(), start)));
        assert!(!log.admits("b.test", "403", start));
        assert!(log.admits("a.test", "403", start + LOG_PERIOD));
    }
}
