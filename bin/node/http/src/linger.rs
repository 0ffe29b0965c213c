//! A lingering close for connections that have carried a backup or an export.
//!
//! Such a connection looks idle, and is closed, while the end of its response still waits in the socket's buffer. Linux
//! discards the buffer of a closed socket after about five minutes, which is less than a reader may pause.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use socket2::SockRef;
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _, copy, sink},
    net::TcpStream,
    runtime::Handle,
    time::timeout,
};

use crate::limits::STREAM_STALL_TIMEOUT;

/// The bytes that a client may still send, such as the end of its TLS session.
const DISCARDED_BYTES_MAX: u64 = 4_096;

/// A connection's switch for the lingering close. Each of its requests has it as an extension.
#[derive(Clone, Debug, Default)]
pub(crate) struct Linger(Arc<AtomicBool>);

impl Linger {
    pub(crate) fn enable(&self) {
        self.0.store(true, Relaxed);
    }

    /// If it is enabled, keeps the socket and its `permits` until the client closes it too.
    pub(crate) fn on_close(&self, stream: &TcpStream, permits: impl Send + 'static) {
        if self.0.load(Relaxed)
            && let Ok(runtime) = Handle::try_current()
            && let Ok(socket) = SockRef::from(stream).try_clone()
        {
            runtime.spawn(async move {
                drop(timeout(STREAM_STALL_TIMEOUT, await_close(socket.into())).await);
                drop(permits);
            });
        }
    }
}

async fn await_close(socket: std::net::TcpStream) -> io::Result<u64> {
    let mut stream = TcpStream::from_std(socket)?;
    stream.shutdown().await?;
    copy(&mut stream.take(DISCARDED_BYTES_MAX), &mut sink()).await
}

#[cfg(test)]
mod tests {
    use tokio::{
        net::TcpListener,
        sync::oneshot::{self, error::TryRecvError},
    };

    use super::*;

    #[tokio::test]
    async fn the_socket_keeps_its_permits_until_the_client_closes_it() {
        let (listener, linger) =
            (TcpListener::bind("127.0.0.1:0").await.unwrap(), Linger::default());
        for expected in [TryRecvError::Closed, TryRecvError::Empty] {
            let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let (permit, mut released) = oneshot::channel::<()>();
            linger.on_close(&listener.accept().await.unwrap().0, permit);
            assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
            assert_eq!(released.try_recv(), Err(expected.clone()));
            drop(client);
            if expected == TryRecvError::Empty {
                timeout(STREAM_STALL_TIMEOUT / 10, released).await.unwrap().unwrap_err();
            }
            linger.enable();
        }
    }
}
