//! An HTTPS relay in front of Pebble, which lets a test act between a request and its response.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};

use axum::{
    Router,
    body::{Body, Bytes},
    http::{StatusCode, request::Parts},
    response::{IntoResponse as _, Response},
};
use axum_server::tls_rustls::RustlsConfig;
use tokio::sync::{mpsc, oneshot};

use super::pebble::Pebble;

pub(super) struct Relay {
    pub(super) address: SocketAddr,
    pub(super) requests: mpsc::Receiver<Exchange>,
}

/// A request of a node. Dropping it responds with status 502.
pub(super) struct Exchange {
    head: Parts,
    body: Bytes,
    responder: oneshot::Sender<Response>,
}

impl Relay {
    pub(super) async fn start(pebble: &Pebble) -> Self {
        let (sender, requests) = mpsc::channel(16);
        let app = Router::new().fallback(async move |head: Parts, body: Bytes| {
            let (responder, response) = oneshot::channel();
            drop(sender.send(Exchange { head, body, responder }).await);
            response.await.unwrap_or_else(|_| StatusCode::BAD_GATEWAY.into_response())
        });
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        listener.set_nonblocking(true).unwrap();
        let address = listener.local_addr().unwrap();
        let tls = RustlsConfig::from_pem_file(pebble.server_certificate(), pebble.server_key());
        let server = axum_server::from_tcp_rustls(listener, tls.await.unwrap()).unwrap();
        tokio::spawn(server.serve(app.into_make_service()));
        Self { address, requests }
    }

    /// Sends the request to Pebble, which builds its URLs from the `Host` header, and returns the response.
    pub(super) async fn forward(&self, exchange: &Exchange, pebble: &Pebble) -> Response {
        let url = format!("https://{}{}", pebble.address, exchange.path());
        let mut headers = exchange.head.headers.clone();
        headers.insert("host", self.address.to_string().parse().unwrap());
        let request = pebble.http().request(exchange.head.method.clone(), url).headers(headers);
        let received = request.body(exchange.body.clone()).send().await.unwrap();
        let (status, mut headers) = (received.status(), received.headers().clone());
        headers.remove("transfer-encoding");
        (status, headers, Body::from(received.bytes().await.unwrap())).into_response()
    }
}

impl Exchange {
    pub(super) fn path(&self) -> &str {
        self.head.uri.path()
    }

    pub(super) fn respond(self, response: Response) {
        drop(self.responder.send(response));
    }
}
