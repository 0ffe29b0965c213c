//! Large requests to the operator's own URLs. They may take any time, as long as they make progress.

use std::{
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use http_body::{Body, Frame, SizeHint};
use tokio::time::{Instant, Sleep, sleep, timeout};

use crate::{Client, Error, policy};

/// The bytes that are sent at once. On a link of 10 Mbit/s, another packet waits at most 3 ms behind them.
const BURST_BYTES_MIN: u64 = 4 << 10;
/// Timers have a resolution of a millisecond, so a fast transfer sends the bytes of this time at once.
const BURST_TIME: Duration = Duration::from_millis(2);
/// The progress of an unlimited upload is seen in steps of this size.
const BURST_BYTES_MAX: u64 = 256 << 10;

/// The limits of [`Client::transfer`].
#[derive(Clone, Copy, Debug)]
pub struct Transfer {
    /// The speed at which the request's body is sent, or `None` for no limit.
    pub bytes_per_s: Option<u64>,
    /// The size of the response's body.
    pub response_bytes_max: usize,
    /// The transfer fails after this long without progress, or at most twice that.
    pub stall_timeout: Duration,
}

impl Client {
    /// Sends a request to a URL of the operator, and reads the whole response, whatever its status code is.
    ///
    /// # Errors
    /// The server cannot be reached, or a limit is exceeded.
    pub async fn transfer(
        &self,
        request: http::Request<Bytes>,
        limits: Transfer,
    ) -> Result<http::Response<Bytes>, Error> {
        let (parts, rest) = request.into_parts();
        let url = policy::parse(&parts.uri.to_string())?;
        let (route, host) = (self.inner.routes.select(&url), policy::host_of(&url).to_owned());
        let (has_moved, has_proxy) = (Arc::new(AtomicBool::new(false)), route.policy.has_proxy);
        let mut request = route.any.request(parts.method, url).headers(parts.headers);
        if !rest.is_empty() {
            let (pause, has_moved) = (Box::pin(sleep(Duration::ZERO)), Arc::clone(&has_moved));
            request = request.body(reqwest::Body::wrap(Paced {
                rest,
                bytes_per_s: limits.bytes_per_s,
                pause,
                has_moved,
            }));
        }
        let failed = |error| Error::from_transport(host.clone(), has_proxy, error);
        let mut exchange = pin!(async {
            let mut incoming = request.send().await.map_err(failed)?;
            let (status, bytes_max) = (incoming.status(), limits.response_bytes_max);
            let expected = incoming.content_length().and_then(|it| usize::try_from(it).ok());
            let mut body = BytesMut::with_capacity(expected.unwrap_or(0).min(bytes_max));
            while let Some(chunk) = incoming.chunk().await.map_err(failed)? {
                if body.len() + chunk.len() > bytes_max {
                    return Err(Error::ResponseTooLarge {
                        host: host.clone(),
                        status: status.as_u16(),
                        bytes_max,
                    });
                }
                body.extend_from_slice(&chunk);
                has_moved.store(true, Relaxed);
            }
            let mut response = http::Response::new(body.freeze());
            *response.status_mut() = status;
            *response.headers_mut() = std::mem::take(incoming.headers_mut());
            Ok(response)
        });
        loop {
            match timeout(limits.stall_timeout, &mut exchange).await {
                Ok(result) => return result,
                Err(_) if has_moved.swap(false, Relaxed) => {}
                Err(_) => {
                    let cause =
                        format!("it has made no progress for {} s", limits.stall_timeout.as_secs());
                    return Err(Error::Transport { host: host.clone(), has_proxy, cause });
                }
            }
        }
    }
}

/// A body that is sent evenly. A pause between whole requests would still fill the link's queue during each.
struct Paced {
    rest: Bytes,
    bytes_per_s: Option<u64>,
    pause: Pin<Box<Sleep>>,
    has_moved: Arc<AtomicBool>,
}

impl Body for Paced {
    type Data = Bytes;
    type Error = !;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, !>>> {
        if self.rest.is_empty() {
            return Poll::Ready(None);
        }
        let mut burst = BURST_BYTES_MAX;
        if let Some(rate) = self.bytes_per_s.map(|it| it.max(1)) {
            ready!(self.pause.as_mut().poll(context));
            burst = (rate / 1_000 * u64::from(BURST_TIME.subsec_millis()))
                .clamp(BURST_BYTES_MIN, burst);
            // A late timer is made up for, but a stall is not.
            let since = self.pause.deadline().max(Instant::now() - BURST_TIME);
            self.pause.as_mut().reset(since + Duration::from_micros(burst * 1_000_000 / rate));
        }
        self.has_moved.store(true, Relaxed);
        let length = usize::try_from(burst).unwrap_or(usize::MAX).min(self.rest.len());
        Poll::Ready(Some(Ok(Frame::data(self.rest.split_to(length)))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty()
    }

    fn size_hint(&self) -> SizeHint {
        SizeHint::with_exact(self.rest.len() as u64)
    }
}
