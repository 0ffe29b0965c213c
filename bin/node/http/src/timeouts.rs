//! Connection timeouts that hyper does not provide. Without them, a client could hold a connection permit forever.
//! - For the first bytes: they determine the HTTP version, and no other timeout runs until they arrive.
//! - For an idle HTTP/2 connection: a client with no request in flight is idle even if it responds to pings.

use std::{
    future::Future as _,
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use axum_server::accept::Accept;
use futures_util::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Sleep, sleep},
};

use super::in_flight::{Counted, Requests};

/// The HTTP/2 connection preface.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";

/// An acceptor that applies the first-bytes and idle timeouts to every connection.
#[derive(Clone, Debug)]
pub(crate) struct TimeoutAcceptor<A> {
    inner: A,
    timeout: Duration,
}

impl<A> TimeoutAcceptor<A> {
    pub(crate) fn new(inner: A, timeout: Duration) -> Self {
        Self { inner, timeout }
    }
}

impl<A, I, S> Accept<I, S> for TimeoutAcceptor<A>
where
    A: Accept<I, S>,
    A::Future: Send + 'static,
{
    type Stream = TimeoutStream<A::Stream>;
    type Service = Counted<A::Service>;
    type Future = BoxFuture<'static, io::Result<(Self::Stream, Self::Service)>>;

    fn accept(&self, stream: I, service: S) -> Self::Future {
        let timeout = self.timeout;
        let accepted = self.inner.accept(stream, service);
        let add_timeouts = move |(stream, service)| {
            let requests = Requests::default();
            let timed = TimeoutStream::new(stream, timeout, requests.clone());
            (timed, Counted::new(service, requests))
        };
        accepted.map_ok(add_timeouts).boxed()
    }
}

/// A stream that closes if its first bytes, or its next HTTP/2 request, do not arrive in time.
#[derive(Debug)]
pub(crate) struct TimeoutStream<I> {
    stream: I,
    timeout: Duration,
    /// The timer; `None` once the connection is known to be HTTP/1, which has its own timeouts.
    timer: Option<Pin<Box<Sleep>>>,
    /// The number of preface bytes received.
    preface_bytes: usize,
    requests: Requests,
}

impl<I> TimeoutStream<I> {
    fn new(stream: I, timeout: Duration, requests: Requests) -> Self {
        Self { stream, timeout, timer: Some(Box::pin(sleep(timeout))), preface_bytes: 0, requests }
    }

    const fn is_http2(&self) -> bool {
        self.preface_bytes >= PREFACE.len()
    }

    fn check_preface(&mut self, bytes: &[u8]) {
        let expected = PREFACE.get(self.preface_bytes..).unwrap_or_default();
        let is_preface = bytes.iter().zip(expected).all(|(byte, expected)| byte == expected);
        self.preface_bytes += bytes.len();
        if !is_preface {
            self.timer = None;
        }
    }
}

impl<I: AsyncRead + Unpin> AsyncRead for TimeoutStream<I> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let poll = Pin::new(&mut self.stream).poll_read(context, buffer);
        let (is_http2, timeout) = (self.is_http2(), self.timeout);
        if poll.is_ready() {
            if self.timer.is_some() && !is_http2 {
                self.check_preface(buffer.filled().get(before..).unwrap_or_default());
            }
            return poll;
        }
        let this = &mut *self;
        let Some(timer) = &mut this.timer else {
            return poll;
        };
        while timer.as_mut().poll(context).is_ready() {
            if !is_http2 {
                return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
            }
            match this.requests.idle_at(timeout) {
                Some(later) => timer.as_mut().reset(later),
                // Report EOF, as if the client had disconnected.
                None => return Poll::Ready(Ok(())),
            }
        }
        Poll::Pending
    }
}

impl<I: AsyncWrite + Unpin> AsyncWrite for TimeoutStream<I> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, bytes)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, duplex};

    use super::*;

    const TIMEOUT: Duration = Duration::from_millis(50);

    /// Returns how a connection ends that receives these chunks and nothing more.
    async fn end_of(chunks: &[&[u8]]) -> io::ErrorKind {
        end_with(chunks, Requests::default()).await
    }

    async fn end_with(chunks: &[&[u8]], requests: Requests) -> io::ErrorKind {
        let (mut client, node) = duplex(64);
        let mut timed = TimeoutStream::new(node, TIMEOUT, requests);
        for chunk in chunks {
            client.write_all(chunk).await.unwrap();
            let mut read = vec![0; chunk.len()];
            timed.read_exact(&mut read).await.unwrap();
            assert_eq!(read, *chunk);
        }
        let outcome = tokio::time::timeout(TIMEOUT * 4, timed.read_u8()).await;
        outcome.map_or(io::ErrorKind::WouldBlock, |read| read.unwrap_err().kind())
    }

    #[tokio::test]
    async fn times_out_before_the_http_version_is_known() {
        let cases: [&[&[u8]]; 4] =
            [&[], &[b"P"], &[b"PRI * ", b"HTTP/2.0\r\n"], &[b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r"]];
        for chunks in cases {
            assert_eq!(end_of(chunks).await, io::ErrorKind::TimedOut, "{chunks:?}");
        }
    }

    #[tokio::test]
    async fn http1_is_left_to_its_own_timeouts() {
        let cases: [&[&[u8]]; 2] = [&[b"G"], &[b"PRI", b" / "]];
        for chunks in cases {
            assert_eq!(end_of(chunks).await, io::ErrorKind::WouldBlock, "{chunks:?}");
        }
    }

    #[tokio::test]
    async fn idle_http2_connection_is_closed() {
        let cases: [&[&[u8]]; 2] = [&[PREFACE], &[b"PRI * HTTP/2.0\r\n", b"\r\nSM\r\n\r\nmore"]];
        for chunks in cases {
            assert_eq!(end_of(chunks).await, io::ErrorKind::UnexpectedEof, "{chunks:?}");
            let requests = Requests::default();
            let guard = requests.begin();
            assert_eq!(end_with(chunks, requests.clone()).await, io::ErrorKind::WouldBlock);
            drop(guard);
            assert_eq!(end_with(chunks, requests).await, io::ErrorKind::UnexpectedEof);
        }
    }
}
