//! Streamed responses: backups and attachments.

use std::time::Duration;

use reqwest::StatusCode;
use tokio::time::{Instant, sleep, timeout};

use super::{
    Client, backoff,
    call::{
        AttemptOutcome, Call, Failures, attempt_timeout, classify, root_cause, server_timeout_ms,
    },
};
use crate::ClientError;

/// Idle timeout of a download.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A download in progress.
#[derive(Debug)]
pub struct Download {
    pub(super) response: reqwest::Response,
    endpoint: String,
}

impl Client {
    /// Starts a download at byte `from`, failing over to other nodes.
    pub(super) async fn begin_reading(
        &self,
        call: &Call<'_>,
        from: u64,
    ) -> Result<Download, ClientError> {
        let deadline = Instant::now() + self.inner.timeout;
        let mut reasons = Failures::default();
        for round in 0_u32.. {
            for at in self.inner.endpoints.order() {
                let left = deadline.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    return Err(reasons.give_up(None));
                }
                match self.begin_at(at, left.min(attempt_timeout(round)), call, from).await {
                    Ok(download) => {
                        self.inner.endpoints.prefer(at);
                        return Ok(download);
                    }
                    Err(AttemptOutcome::TryNext { reason, .. }) => {
                        reasons.add(self.inner.endpoints.get(at).to_string(), reason, false);
                    }
                    Err(AttemptOutcome::Final(error) | AttemptOutcome::RateLimited(_, error)) => {
                        return Err(error);
                    }
                    Err(AttemptOutcome::Done(_) | AttemptOutcome::ClockSkew(_)) => {}
                }
            }
            sleep(backoff(round).min(deadline.saturating_duration_since(Instant::now()))).await;
        }
        Err(reasons.give_up(None))
    }

    async fn begin_at(
        &self,
        at: usize,
        limit: Duration,
        call: &Call<'_>,
        from: u64,
    ) -> Result<Download, AttemptOutcome> {
        let elsewhere = |reason| AttemptOutcome::TryNext { reason, maybe: false };
        let mut request = self.request(at, call, None);
        request = request.header("holdfast-timeout-ms", server_timeout_ms(limit));
        let mut wanted = StatusCode::OK;
        if from > 0 {
            request = request.header("range", format!("bytes={from}-"));
            wanted = StatusCode::PARTIAL_CONTENT;
        }
        let asked = timeout(limit, request.send()).await;
        let response = asked
            .map_err(|_elapsed| elsewhere(format!("no response within {limit:?}")))?
            .map_err(|error| elsewhere(root_cause(&error)))?;
        self.learn(response.headers());
        let status = response.status();
        if status == wanted {
            let endpoint = self.inner.endpoints.get(at).to_string();
            return Ok(Download { response, endpoint });
        }
        let body = response.bytes().await.unwrap_or_default();
        Err(classify(status, &body, None, false))
    }
}

impl Download {
    /// The node that it comes from.
    #[must_use]
    pub fn endpoint(&self) -> &str {
        &self.endpoint
    }

    /// Returns the next chunk, or `None` at the end.
    ///
    /// # Errors
    /// Fails if the connection breaks or stalls.
    pub async fn next(&mut self) -> Result<Option<impl AsRef<[u8]> + use<>>, String> {
        let next = timeout(IDLE_TIMEOUT, self.response.chunk()).await;
        next.map_err(|_elapsed| format!("no data received for {IDLE_TIMEOUT:?}"))?
            .map_err(|error| root_cause(&error))
    }
}
