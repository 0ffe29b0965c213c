//! Keeps an HTTP/1 connection usable after a response that has not read the request's body, such as a refusal.
//!
//! The server would close the connection without saying so, and the client's next request on it would fail.

use std::{
    mem,
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use axum::{
    body::{Body, Bytes, to_bytes},
    extract::Request,
    http::{HeaderValue, Version, header},
    middleware::Next,
    response::Response,
};
use http_body::{Body as _, Frame, SizeHint};
use tokio::{sync::oneshot, time::timeout};

/// The rest of a body that is read and discarded. With more than this, or after the timeout, the connection closes.
pub(crate) const DISCARDED_BYTES_MAX: usize = 64 << 10;
const DISCARD_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) async fn middleware(request: Request, next: Next) -> Response {
    if request.version() > Version::HTTP_11 || request.body().is_end_stream() {
        return next.run(request).await;
    }
    // Reading would invite the body that such a client still holds back.
    let waits = request.headers().contains_key(header::EXPECT);
    let (owner, mut returned) = oneshot::channel();
    let mut response =
        next.run(request.map(|body| Body::new(Lent { body, owner: Some(owner) }))).await;
    let Ok(rest) = returned.try_recv() else { return response };
    let is_small = !waits && rest.size_hint().lower() <= DISCARDED_BYTES_MAX as u64;
    let discard = timeout(DISCARD_TIMEOUT, to_bytes(rest, DISCARDED_BYTES_MAX));
    if !is_small || !matches!(discard.await, Ok(Ok(_))) {
        response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

/// A body that returns to the middleware if it is dropped before its end.
struct Lent {
    body: Body,
    owner: Option<oneshot::Sender<Body>>,
}

impl http_body::Body for Lent {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        let frame = ready!(Pin::new(&mut self.body).poll_frame(context));
        if frame.is_none() || self.body.is_end_stream() {
            self.owner = None;
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for Lent {
    fn drop(&mut self) {
        if let Some(owner) = self.owner.take() {
            drop(owner.send(mem::take(&mut self.body)));
        }
    }
}
