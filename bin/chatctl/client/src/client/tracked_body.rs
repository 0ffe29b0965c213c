//! Records whether a request has reached a connection. A write that is given up before that has certainly done nothing.

use std::{
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll},
};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};

struct TrackedBody {
    inner: reqwest::Body,
    is_sent: Arc<AtomicBool>,
}

/// Makes the request set `is_sent` before any of it is written.
pub(super) fn track(request: &mut reqwest::Request, is_sent: &Arc<AtomicBool>) {
    let inner = request.body_mut().take().unwrap_or_default();
    *request.body_mut() =
        Some(reqwest::Body::wrap(TrackedBody { inner, is_sent: Arc::clone(is_sent) }));
}

impl Body for TrackedBody {
    type Data = Bytes;
    type Error = reqwest::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, Self::Error>>> {
        self.is_sent.store(true, Ordering::SeqCst);
        Pin::new(&mut self.inner).poll_frame(context)
    }

    /// A connection needs this to write the headers, even if the body is empty.
    fn is_end_stream(&self) -> bool {
        self.is_sent.store(true, Ordering::SeqCst);
        self.inner.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.inner.size_hint()
    }
}
