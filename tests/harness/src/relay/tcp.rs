//! Relays connections. The kernel acknowledges their segments locally, so they have no slow start and no loss.

use std::io;

use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{
        TcpListener, TcpStream,
        tcp::{ReadHalf, WriteHalf},
    },
    sync::mpsc,
    time::{Instant, sleep, sleep_until},
};

use super::{IN_FLIGHT_MAX, Network, Port};

const READ_BYTES: usize = 4_096;

pub(super) fn listen(network: &Network, port: Port) {
    let listener = std::net::TcpListener::bind(port.public).expect("the node's port is free");
    listener.set_nonblocking(true).expect("a new socket");
    let (listener, network) =
        (TcpListener::from_std(listener).expect("a new socket"), network.clone());
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(relay(network.clone(), client, port));
        }
    });
}

async fn relay(network: Network, mut client: TcpStream, port: Port) -> io::Result<((), ())> {
    let handshake = network.state().conditions.rtt;
    sleep(handshake).await;
    let mut server = TcpStream::connect(port.hidden).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((requests, to_client), (responses, to_server)) = (client.split(), server.split());
    tokio::try_join!(
        copy(&network, requests, to_server, port.node),
        copy(&network, responses, to_client, 0)
    )
}

async fn copy(
    network: &Network,
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    node: u64,
) -> io::Result<()> {
    let (link, mut in_flight) = mpsc::channel(IN_FLIGHT_MAX);
    let send = async move {
        let (mut buffer, mut busy_until) = (vec![0; READ_BYTES], Instant::now());
        while let Ok(length @ 1..) = from.read(&mut buffer).await {
            *network.state().bytes_to.entry(node).or_default() += length as u64;
            let arrival = network.state().conditions.arrival(&mut busy_until, length);
            link.send((arrival, buffer[..length].to_vec())).await.map_err(io::Error::other)?;
        }
        Ok(())
    };
    let deliver = async {
        while let Some((arrival, bytes)) = in_flight.recv().await {
            sleep_until(arrival).await;
            to.write_all(&bytes).await?;
        }
        to.shutdown().await
    };
    tokio::try_join!(send, deliver).map(drop)
}
