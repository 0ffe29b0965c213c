//! A connection that can be ended from outside the task that serves it.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use futures_util::{FutureExt as _, future::BoxFuture};
use tokio::io::{AsyncRead, ReadBuf, ReadHalf};

use crate::acceptor::Connection;

/// Returns a connection whose reads fail once `close` has completed.
pub(super) fn closable(
    stream: Box<dyn Connection>,
    close: impl Future<Output = ()> + Send + 'static,
) -> impl Connection {
    let (stream, writer) = tokio::io::split(stream);
    tokio::io::join(Reader { stream, close: Some(close.boxed()) }, writer)
}

struct Reader {
    stream: ReadHalf<Box<dyn Connection>>,
    /// `None` once it has completed.
    close: Option<BoxFuture<'static, ()>>,
}

impl AsyncRead for Reader {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.close.take_if(|close| close.poll_unpin(context).is_ready());
        if self.close.is_none() {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}
