//! Waits for the node's own port after a start within the same process: the old socket is closed with the last
//! task that holds it, and on a busy machine that takes a while.

use std::{
    net::{SocketAddr, UdpSocket},
    time::Duration,
};

use tokio::time::{Instant, sleep};

/// After this time, startup reports the bind error.
const WAIT_MAX: Duration = Duration::from_secs(5);
const PAUSE: Duration = Duration::from_millis(10);

/// Waits until the peer port is free.
pub(super) async fn freed(listen: SocketAddr) {
    let until = Instant::now() + WAIT_MAX;
    while UdpSocket::bind(listen).is_err() && Instant::now() < until {
        sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn waits_until_the_port_is_released() {
        let held = UdpSocket::bind("127.0.0.1:0").unwrap();
        let listen = held.local_addr().unwrap();
        let waiting = tokio::spawn(freed(listen));
        sleep(5 * PAUSE).await;
        assert!(!waiting.is_finished());
        drop(held);
        waiting.await.unwrap();
        UdpSocket::bind(listen).unwrap();
    }
}
