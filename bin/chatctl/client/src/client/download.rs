//! Streamed responses: backups and attachments.

use std::time::Duration;

use reqwest::StatusCode;
use tokio::time::{Instant, sleep, timeout};

use super::{
    Client, backoff,
    call::{AttemptOutcome, Call, attempt_timeout, classify, root_cause, server_timeout_ms},
    failures::Failures,
};
use crate::ClientError;

/// Idle timeout of a download.
const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

/// A download in progress.
#[derive(Debug)]
pub struct Download {
    pub(crate) response: reqwest::Response,
    endpoint: String,
}

impl Client {
    /// Starts a download at byte `from`, failing over to other nodes.
    pub(crate) async fn start_download(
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
                match self
                    .start_download_from(at, left.min(attempt_timeout(round)), deadline, call, from)
                    .await
                {
                    Ok(download) => {
                        self.inner.endpoints.prefer(at);
                        return Ok(download);
                    }
                    Err(AttemptOutcome::TryNext { reason, .. }) => {
                        self.inner.switch_address(at);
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

    async fn start_download_from(
        &self,
        at: usize,
        limit: Duration,
        deadline: Instant,
        call: &Call<'_>,
        from: u64,
    ) -> Result<Download, AttemptOutcome> {
        let try_next = |reason| AttemptOutcome::try_next(reason, false);
        let mut request = self.request(at, call, None);
        request = request.header("holdfast-timeout-ms", server_timeout_ms(limit));
        let mut expected = StatusCode::OK;
        if from > 0 {
            request = request.header("range", format!("bytes={from}-"));
            expected = StatusCode::PARTIAL_CONTENT;
        }
        let result = self.unless_overdue(sleep(limit), deadline, request.send()).await;
        let response = result.map_err(try_next)?.map_err(|error| try_next(root_cause(&error)))?;
        self.read_headers(response.headers());
        let status = response.status();
        if status == expected {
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
