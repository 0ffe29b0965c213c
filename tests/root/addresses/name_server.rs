//! A slow DNS server for which every name has the one address 127.0.0.1.

use std::{fs::File, os::fd::AsFd as _, sync::Arc, thread, time::Duration};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tokio::{net::UdpSocket, task::JoinSet, time::sleep};

/// The end of a question for an A record: its type and class (RFC 1035 §4.1.2).
const A_QUESTION: [u8; 4] = [0, 1, 0, 1];
/// A pointer to the name in the question, type, class, a time to live of 0, and the address with its length.
const A_RECORD: [u8; 16] = [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1];

/// Serves until it is dropped.
pub(super) struct NameServer {
    _task: JoinSet<()>,
}

impl NameServer {
    /// Listens on 127.0.0.53 in the network namespace of this process.
    pub(super) fn start(pid: u32, delay: Duration) -> Self {
        // A socket stays in the namespace of the thread that created it.
        let bind = thread::spawn(move || {
            let namespace = File::open(format!("/proc/{pid}/ns/net")).unwrap();
            move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network)).unwrap();
            std::net::UdpSocket::bind("127.0.0.53:53").unwrap()
        });
        let socket = bind.join().unwrap();
        socket.set_nonblocking(true).unwrap();
        let mut task = JoinSet::new();
        task.spawn(serve(Arc::new(UdpSocket::from_std(socket).unwrap()), delay));
        Self { _task: task }
    }
}

async fn serve(socket: Arc<UdpSocket>, delay: Duration) {
    let (mut query, mut pending) = ([0; 512], JoinSet::new());
    while let Ok((length, client)) = socket.recv_from(&mut query).await {
        let (socket, response) = (Arc::clone(&socket), response_to(&query[..length]));
        pending.spawn(async move {
            sleep(delay).await;
            socket.send_to(&response, client).await
        });
    }
}

fn response_to(query: &[u8]) -> Vec<u8> {
    let mut response = query.to_vec();
    // The flags of a recursive response without an error.
    response[2..4].copy_from_slice(&[0x81, 0x80]);
    if query.ends_with(&A_QUESTION) {
        // The number of answers.
        response[7] = 1;
        response.extend(A_RECORD);
    }
    response
}
