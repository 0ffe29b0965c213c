//! A connection that can be ended from outside the task that serves it.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll},
};

use futures_util::{FutureExt as _, future::BoxFuture};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::acceptor::Connection;

/// Returns a connection whose reads fail once `close` has completed. After such a read its writes fail too, so that no
/// handler can blame the client for the request that was cut short. The client only sees its connection close.
pub(super) fn closable(
    stream: Box<dyn Connection>,
    close: impl Future<Output = ()> + Send + 'static,
) -> impl Connection {
    Closable { stream, close: Some(close.boxed()) }
}

struct Closable {
    stream: Box<dyn Connection>,
    /// `None` once it has completed.
    close: Option<BoxFuture<'static, ()>>,
}

impl Closable {
    fn stream(&mut self) -> io::Result<Pin<&mut Box<dyn Connection>>> {
        self.close.as_ref().ok_or(io::ErrorKind::ConnectionAborted)?;
        Ok(Pin::new(&mut self.stream))
    }
}

impl AsyncRead for Closable {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.close.take_if(|close| close.poll_unpin(context).is_ready());
        self.stream()?.poll_read(context, buffer)
    }
}

impl AsyncWrite for Closable {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream()?.poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.stream()?.poll_write_vectored(context, parts)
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

    #[tokio::test]
    async fn no_response_follows_a_request_that_was_cut_short() {
        let (mut client, server) = duplex(64);
        let mut connection = closable(Box::new(server), std::future::ready(()));
        connection.read_u8().await.unwrap_err();
        connection.write_all(b"HTTP/1.1 400").await.unwrap_err();
        drop(connection);
        assert_eq!(client.read_to_end(&mut Vec::new()).await.unwrap(), 0);
    }
}
